//! `cortado backup`.

use std::sync::Arc;
use std::time::Duration;

use cortado_backup::{Repository, Selection, Summary, Watcher, restore};

use super::args::{BackupCommand, NameArguments, OfflineCommand};
use super::output::{self, Output, bytes, grouped, quoted, table};
use super::progress_bar::ProgressBar;
use super::signals::{Signals, interrupted};
use crate::sql::backup_session;
use crate::{Cluster, Error};

/// Commands that are shorter show no progress.
const QUIET: Duration = Duration::from_millis(400);

impl Watcher for ProgressBar {
    fn progress(&self, files: usize, total: usize, size: u64) {
        let (files, total) = (files as u64, total as u64);
        self.steps(
            files,
            total,
            format!("{} of {} files, {}", grouped(files), grouped(total), bytes(size)),
        );
    }

    fn warn(&self, warning: &str) {
        self.say(&format!("warning: {warning}"));
    }
}

impl From<NameArguments> for Selection {
    fn from(NameArguments { only, except }: NameArguments) -> Self {
        Self { only, except }
    }
}

/// Shows the progress of some work. `left` says what an interruption leaves.
async fn watch<T>(
    left: &str,
    work: impl AsyncFnOnce(&ProgressBar) -> Result<T, Error>,
) -> Result<T, Error> {
    let (bar, mut signals) = (ProgressBar::after(QUIET), Signals::catch()?);
    let outcome = tokio::select! {
        outcome = work(&bar) => Some(outcome),
        _ = signals.next() => None,
    };
    bar.finish();
    outcome.ok_or_else(|| interrupted(left))?
}

pub(super) async fn run(
    cluster: Arc<Cluster>,
    command: BackupCommand,
    output: Output,
) -> Result<(), Error> {
    let (mut session, cluster) = (backup_session(Arc::clone(&cluster)), &*cluster);
    match command {
        BackupCommand::Create { target, names } => {
            let (target, selection) = (Repository::at(&target.place)?, Selection::from(names));
            let created =
                watch("the same command goes on from the files that are written", async |bar| {
                    cortado_backup::create(cluster, &mut session, &target, &selection, bar).await
                })
                .await?;
            output.show(&created, |created| {
                format!(
                    "{}created backup {} with {}, of which {} are new",
                    lines("saved", &created.backup),
                    created.backup.id,
                    bytes(created.backup.bytes),
                    bytes(created.written_bytes.min(created.backup.bytes))
                )
            })
        }
        BackupCommand::Restore { target, backup, names, skip_existing } => {
            let (source, selection) = (Repository::at(&target.place)?, Selection::from(names));
            let source = (&source, backup.as_deref());
            let left =
                "each object is restored whole or not at all; --skip-existing restores the others";
            let work = async |bar: &ProgressBar| {
                restore(cluster, &mut session, source, &selection, skip_existing, bar).await
            };
            let restored = watch(left, work).await?;
            for stream in &restored.paused {
                output::warn(&format!(
                    "webhooks wait for: cortado events resume --stream {}",
                    quoted(stream.as_ref())
                ));
            }
            output.show(&restored, |restored| {
                format!(
                    "{}backup {} has what was acknowledged by {}",
                    lines("restored", &restored.backup),
                    restored.backup.id,
                    restored.backup.created
                )
            })
        }
        BackupCommand::Offline(command) => run_offline(command, output).await,
    }
}

pub(super) async fn run_offline(command: OfflineCommand, output: Output) -> Result<(), Error> {
    match command {
        OfflineCommand::List { target } => {
            let (backups, faults) = Repository::at(&target.place)?.list().await?;
            let row = |backup: &Summary| {
                vec![
                    backup.id.clone(),
                    backup.created.clone(),
                    backup.objects.len().to_string(),
                    bytes(backup.bytes),
                ]
            };
            output.show(&backups, |all| {
                table(&["ID", "CREATED", "OBJECTS", "SIZE"], &[2, 3], all.iter().map(row).collect())
            })?;
            check(&faults)
        }
        OfflineCommand::Verify { target, backup } => {
            let target = Repository::at(&target.place)?;
            let verified = watch("nothing has changed", async |bar| {
                target.verify(backup.as_deref(), bar).await
            })
            .await?;
            output.show(&verified, |verified| {
                verified.whole.iter().map(|id| format!("backup {id} is whole\n")).collect()
            })?;
            check(&Vec::from_iter(verified.damaged.iter().flat_map(|(id, faults)| {
                faults.iter().map(move |why| format!("backup {id}: {why}"))
            })))
        }
        OfflineCommand::Prune { target, keep } => {
            let pruned = Repository::at(&target.place)?.prune(keep.get()).await?;
            output.show(&pruned, |pruned| {
                format!(
                    "kept {} of {} backups, and freed {}",
                    pruned.kept.len(),
                    pruned.kept.len() + pruned.deleted.len(),
                    bytes(pruned.freed_bytes)
                )
            })
        }
    }
}

fn lines(verb: &str, backup: &Summary) -> String {
    backup.objects.iter().map(|item| format!("{verb} {item}\n")).collect()
}

fn check(faults: &[String]) -> Result<(), Error> {
    const ADVICE: &str = "Move any damaged file away. The next backup writes a missing file again, if the cluster still has its content";
    match faults {
        [] => Ok(()),
        _ => Err(Error::incomplete(format!("{}\n{ADVICE}", faults.join("\n")))),
    }
}
