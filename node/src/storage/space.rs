//! Watches the free space of the log's disk, so that a full one shows before a write is refused.

use std::time::Duration;

use cortado_log::LogReader;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Pause between two looks.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The log refuses a record that would reach into the reserve, so a disk is full this much earlier.
const MARGIN_BYTES: u64 = 2 << 20;

/// Tells whether the disk is at its reserve. Dropping it ends the watch.
pub struct Space {
    is_full: watch::Receiver<bool>,
    _task: JoinSet<()>,
}

impl Space {
    /// Begins to watch.
    #[must_use]
    pub fn watch(log: LogReader, reserve_bytes: u64) -> Self {
        let (sender, is_full) = watch::channel(false);
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                let log = log.clone();
                // The log's writer ends the process if the disk fails.
                if let Ok(Ok(free)) = tokio::task::spawn_blocking(move || log.free_bytes()).await {
                    let is_full = free < reserve_bytes.saturating_add(MARGIN_BYTES);
                    sender.send_if_modified(|was| std::mem::replace(was, is_full) != is_full);
                }
                tokio::time::sleep(LOOK_EVERY).await;
            }
        });
        Self { is_full, _task: task }
    }

    /// Waits until the disk is full, or has room again, and says whether it is full.
    pub async fn changed(&mut self) -> Option<bool> {
        self.is_full.changed().await.ok()?;
        Some(*self.is_full.borrow_and_update())
    }
}
