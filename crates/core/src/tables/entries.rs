//! Reads entries for a backup, and takes those of a restore.

use std::time::Duration;

use cortado_engine::sql::SqlState;
use cortado_protocol::backup::{Extent, Fragment};
use cortado_protocol::catalog::NameId;
use cortado_protocol::client::ClientError;
use cortado_protocol::entry::Entry;
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::ENTRY_BYTES;
use cortado_protocol::{Edge, EntryKey, JobId};

use super::blocks;
use crate::facts::Facts;
use crate::jobs::log::job_entry;
use crate::jobs::purpose::{Origin, Purpose};
use crate::jobs::task::{Task, TaskOutput};
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// How long the fragments of an entry wait for the next one.
const PATIENCE: Duration = Duration::from_secs(10);
/// Most bytes of all fragments that wait.
const WAITING_BYTES: usize = 8 * ENTRY_BYTES;

/// Reads the first records that this node has of an extent, if it has some of the first entry.
pub(crate) fn serve(
    facts: &Facts,
    out: &mut Outbox,
    origin: Origin,
    job: JobId,
    extent: &Extent,
    offset: usize,
) {
    let numbers = [(extent.edge, extent.numbers.iter().take(Extent::ENTRIES).collect())];
    let (mut located, mut bytes) = (facts.located(job, numbers.iter(), extent.slots), 0);
    if located.first().is_none_or(|(key, ..)| Some(key.number) != extent.numbers.iter().next()) {
        return blocks::on_read(out, origin, TaskOutput::Unreadable(Vec::new()));
    }
    located.retain(|(_, record, _)| {
        let has_room = bytes < Extent::BYTES;
        bytes += u64::from(record.len);
        has_room
    });
    out.run(Task::Export(located, extent.slots, offset), Purpose::Blocks(origin));
}

/// The entries of which clients have sent the first fragments, by their hashes.
#[derive(Default)]
pub(crate) struct Reassembly(SmallMap<u64, (Duration, Vec<u8>)>);

impl Reassembly {
    /// Returns the entry that a fragment completes.
    pub(crate) fn take(
        &mut self,
        facts: &Facts,
        fragment: &Fragment,
    ) -> Result<Option<Entry>, ClientError> {
        let not_begun = || ClientError::unavailable("the catalog has not begun");
        let state = facts.catalog.state().ok_or_else(not_begun)?;
        facts.replicas_suffice()?;
        let refused = || ClientError::bad_input("this is no entry of a restore");
        if fragment.len > ENTRY_BYTES {
            return Err(refused());
        }
        let waiting: usize = self.0.values().map(|(_, begun)| begun.capacity()).sum();
        if fragment.offset == 0 && waiting + fragment.len > WAITING_BYTES {
            return Err(ClientError::unavailable(
                "the node is busy with other entries of a restore",
            ));
        }
        let mut begun = self
            .0
            .remove(&fragment.hash)
            .map_or_else(|| Vec::with_capacity(fragment.len), |(_, begun)| begun);
        let lacking = || {
            ClientError::conflict(
                SqlState::SERIALIZATION.with("the node lacks the beginning of an entry"),
            )
        };
        if !fragment.append_to(&mut begun).ok_or_else(lacking)? {
            self.0.insert(fragment.hash, (facts.now, begun));
            return Ok(None);
        }
        let entry = Entry::decode(&begun.into()).map_err(|_| refused())?;
        let EntryKey { job, edge, number } = entry.head.key;
        let is_new_stream =
            job.is_v7() && !facts.knows(job) && state.name(NameId::of(job)).is_none();
        let is_allowed = match edge {
            Edge::JOB => {
                is_new_stream && JobEntry::is_backed_up(number) && job_entry(&entry).is_some()
            }
            _ if edge == Edge::table(0) => job.is_written(),
            _ => is_new_stream && (edge.is_of_stream() || edge == Edge::RESULT),
        };
        (is_allowed && !entry.head.slots.is_empty()).then_some(Some(entry)).ok_or_else(refused)
    }

    pub(crate) fn tick(&mut self, now: Duration) {
        self.0.retain(|_, (since, _)| now < *since + PATIENCE);
    }
}
