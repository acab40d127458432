//! Compacts the tables while this node leads the catalog. It is a client like any other: it merges small parts itself, and
//! submits jobs for large ones. So two compactors at once only waste work. It also pins the plain views that clients of
//! release 0.2.0 have made, since it sees those of all owners, and moves the notes of changes into their table.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use cortado_engine::lend_stack;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::{JobId, NodeId};
use cortado_sdk::{Error, Requests};
use cortado_session::Session;
use cortado_session::inside::{self, Inside, Node};
use tokio::sync::oneshot;

/// The owner of its jobs. No client can have this name.
const NAME: &str = "(compactor)";
/// Its folder for temporary files, in the data folder.
const FOLDER: &str = "compaction";
/// The pause after a merge. It doubles with each look in vain.
const SHORTEST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// A table is left alone for so long after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(300);

/// So many notes of `cortado_changes` may wait in the catalog.
const WAITING_NOTES: usize = 63;

struct Compactor {
    me: NodeId,
    inside: Inside,
    folder: PathBuf,
    /// The version of the catalog at which no table was due.
    idle_at: Option<u64>,
    settled: BTreeMap<JobId, u64>,
    failed: BTreeMap<JobId, Instant>,
    /// The versions of the plain views that need no pins.
    pinned: BTreeMap<JobId, u64>,
}

/// Starts the thread. It ends when the sender is dropped.
pub(crate) fn start(
    me: NodeId,
    node: Arc<dyn Node>,
    data: &Path,
) -> io::Result<oneshot::Sender<()>> {
    let (inside, folder) = (Inside::new(node, Caller::new(NAME, Role::Admin)), data.join(FOLDER));
    let ((stop, stopped), (idle_at, settled, failed, pinned)) =
        (oneshot::channel(), Default::default());
    let compactor = Compactor {
        me,
        inside: inside.clone(),
        folder: folder.clone(),
        idle_at,
        settled,
        failed,
        pinned,
    };
    let work =
        async |session| tokio::select! { _ = stopped => {}, () = compactor.run(session) => {} };
    std::thread::Builder::new().name("compactor".into()).stack_size(inside::STACK_BYTES).spawn(
        move || {
            lend_stack();
            // It exists only if an earlier process has compacted.
            let _ = fs::remove_dir_all(&folder);
            if let Err(error) = inside::run(inside, &folder, work) {
                tracing::error!(%error, "this node can't compact tables");
            }
        },
    )?;
    Ok(stop)
}

impl Compactor {
    async fn run(mut self, mut session: Session) {
        let mut pause = LONGEST_PAUSE;
        loop {
            tokio::time::sleep(pause).await;
            let looked = self
                .look(&mut session)
                .await
                .inspect_err(|error| tracing::debug!(%error, "can't list the tables"));
            pause =
                if looked.unwrap_or(false) { SHORTEST_PAUSE } else { LONGEST_PAUSE.min(2 * pause) };
        }
    }

    /// Returns whether a table was due.
    async fn look(&mut self, session: &mut Session) -> Result<bool, Error> {
        let status = self.inside.cluster_view().await?.catalog;
        let Some(status) = status.filter(|status| {
            status.leader == Some(self.me) && self.idle_at != Some(status.version)
        }) else {
            return Ok(false);
        };
        let pinned = session.pin_views(&mut self.pinned).await;
        let pinned =
            pinned.inspect_err(|error| tracing::debug!(%error, "can't pin the plain views"));
        let moved = session.move_notes(WAITING_NOTES).await;
        let moved =
            moved.inspect_err(|error| tracing::debug!(%error, "can't move the notes of changes"));
        let mut due = session.due_tables(&mut self.settled).await?;
        self.idle_at =
            (due.is_empty() && pinned.is_ok() && moved.is_ok()).then_some(status.version);
        self.failed.retain(|_, at| at.elapsed() < RETRY_AFTER);
        due.retain(|table| !self.failed.contains_key(table));
        for table in &due {
            fs::create_dir_all(&self.folder)
                .map_err(|source| Error::io("create", &self.folder, source))?;
            if let Err(error) = session.compact(*table).await {
                tracing::warn!(%error, %table, "a compaction has failed");
                self.failed.insert(*table, Instant::now());
            }
        }
        Ok(!due.is_empty())
    }
}
