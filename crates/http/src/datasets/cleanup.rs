//! Cleanup: the work on datasets that no request causes.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use cortado_protocol::JobId;
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::clock::cluster_time;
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
    let root = datasets.root.clone();
    let mut seen = on_disk(move || look(&root, &Seen::new(), None)).await.unwrap_or_default();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let passed = cluster_time(&inside).await.ok().and_then(|time| time.passed_ms());
        let passed = passed.map(|unix_ms| UNIX_EPOCH + Duration::from_millis(unix_ms));
        let (root, before) = (datasets.root.clone(), seen.clone());
        let forget = move || {
            let seen = look(&root, &before, Some(Instant::now()))?;
            passed.map_or(Ok(()), |passed| forget_old(&root, &seen, passed)).map(|()| seen)
        };
        match on_disk(forget).await {
            Ok(now) => seen = now,
            Err(error) => tracing::warn!(?error, "old datasets can't be deleted"),
        }
    }
}

/// For each dataset, the time of its last change, and when this process noticed that change; `None` if it was earlier.
type Seen = BTreeMap<PathBuf, (SystemTime, Option<Instant>)>;

/// Notes which datasets have changed since the last look.
fn look(root: &Path, before: &Seen, now: Option<Instant>) -> io::Result<Seen> {
    let mut seen = Seen::new();
    for (_, dataset) in folder::all(root)? {
        let (_, changed) = dataset.files()?;
        let known = before.get(&dataset.path).filter(|(known, _)| *known == changed);
        seen.insert(dataset.path.clone(), known.copied().unwrap_or((changed, now)));
    }
    Ok(seen)
}

/// Deletes datasets that did not change for long and that no job reads. This node's clock has dated their files, and may have
/// been behind. So a change that this process has seen also has to be old by the monotonic time.
fn forget_old(root: &Path, seen: &Seen, passed: SystemTime) -> io::Result<()> {
    for (owner, dataset) in folder::all(root)? {
        let is_old = seen.get(&dataset.path).is_some_and(|(changed, noticed)| {
            *changed + KEPT < passed && noticed.is_none_or(|at| at.elapsed() > KEPT)
        });
        if is_old && dataset.jobs()?.is_empty() {
            std::fs::remove_dir_all(&dataset.path)?;
            tracing::info!(owner, dataset = dataset.name, "deleted: nobody has used it for a day");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dataset_goes_by_the_time_of_the_cluster_and_outlasts_a_clock_that_was_behind() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        let make = |name: &str| {
            let path = folder::home(root, "ann").join(name);
            std::fs::create_dir_all(&path).unwrap();
            std::fs::File::open(&path).unwrap().set_modified(UNIX_EPOCH).unwrap();
            path
        };
        let old = make("old");
        let seen = look(root, &Seen::new(), None).unwrap();
        let misdated = make("misdated");
        let seen = look(root, &seen, Some(Instant::now())).unwrap();
        let left_at = |passed| {
            forget_old(root, &seen, passed).unwrap();
            [old.exists(), misdated.exists()]
        };
        assert_eq!(left_at(UNIX_EPOCH + KEPT), [true, true]);
        assert_eq!(left_at(UNIX_EPOCH + 2 * KEPT), [false, true]);
    }
}
