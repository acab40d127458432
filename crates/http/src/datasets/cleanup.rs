//! Cleanup: the work on datasets that no request causes.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use cortado_protocol::JobId;
use cortado_protocol::rights::{Caller, Role};
use cortado_session::inside::Inside;

use super::disk::on_disk;
use super::folder::{self, KEPT};
use super::sending::Sending;
use super::store::Datasets;

/// Pause between two searches for old datasets.
const LOOK_EVERY: Duration = Duration::from_secs(10 * 60);

/// Continues the jobs that read datasets when the last process ended, and deletes old datasets, until the
/// node ends. The `abandoned` jobs are not continued.
pub(crate) async fn clean_up(datasets: Arc<Datasets>, inside: Inside, abandoned: Vec<JobId>) {
    let root = datasets.root.clone();
    let unfinished = on_disk(move || {
        let mut all = Vec::new();
        for (owner, dataset) in folder::all(&root)? {
            for job in dataset.jobs()? {
                if abandoned.contains(&job) {
                    dataset.end(job, None)?;
                } else {
                    all.push((owner.clone(), dataset.clone(), job));
                }
            }
        }
        Ok(all)
    });
    let unfinished =
        unfinished.await.inspect_err(|error| tracing::error!(?error, "datasets can't be read"));
    for (owner, dataset, job) in unfinished.unwrap_or_default() {
        let inside = inside.acting_as(Caller::new(owner, Role::Client));
        let sending = Sending::new(inside, job, dataset.path.clone(), &datasets.reads);
        tokio::spawn(sending.run(dataset));
    }
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let root = datasets.root.clone();
        if let Err(error) = on_disk(move || forget_old(&root)).await {
            tracing::warn!(?error, "old datasets can't be deleted");
        }
    }
}

/// Deletes datasets that did not change for long and that no job reads.
fn forget_old(root: &Path) -> io::Result<()> {
    for (owner, dataset) in folder::all(root)? {
        let (_, changed) = dataset.files()?;
        let age = SystemTime::now().duration_since(changed).unwrap_or_default();
        if age > KEPT && dataset.jobs()?.is_empty() {
            std::fs::remove_dir_all(&dataset.path)?;
            tracing::info!(owner, dataset = dataset.name, "deleted: nobody has used it for a day");
        }
    }
    Ok(())
}
