//! Watches the free space of the log's disk, so that a full one shows before a write is refused.

use std::time::Duration;

use cortado_core::Input;
use cortado_log::LogReader;
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::JoinSet;

/// Pause between two looks.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The log refuses a record that would reach into the reserve, so a disk is full this much earlier.
const MARGIN_BYTES: u64 = 2 << 20;

/// Reports whenever the disk reaches its reserve, or has room again. Dropping the result ends the watch.
pub(crate) fn watch(
    log: LogReader,
    reserve_bytes: u64,
    reports: UnboundedSender<Input>,
) -> JoinSet<()> {
    let (mut task, mut was_full) = (JoinSet::new(), false);
    task.spawn(async move {
        loop {
            let log = log.clone();
            // The log's writer ends the process if the disk fails.
            if let Ok(Ok(free)) = tokio::task::spawn_blocking(move || log.free_bytes()).await {
                let is_full = free < reserve_bytes.saturating_add(MARGIN_BYTES);
                if std::mem::replace(&mut was_full, is_full) != is_full {
                    // Fails only while the process ends.
                    let _ = reports.send(Input::DiskFull(is_full));
                }
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    });
    task
}
