//! State files: the small files beside the log that have changed. Each is written whole, and a newer version
//! replaces an older one; only the files of the catalog take appends. The router calls it.
//!
//! The consequences of a change wait until the file is on disk. The shell gets a file once for all
//! changes of one input, so a burst of changes costs one write. A large file is not even encoded while its
//! last version is being written.
//!
//! Promises, tombstones, revocations and the roster are such files, and no records. The log drops a damaged
//! record and waits for peers to replace it, but no peer knows what this node has promised. Tombstones are
//! divided among 64 files, so a new one rewrites few others.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_catalog::Journal;
use cortado_protocol::{Edge, JobId, NodeId};

use crate::effect::{Effect, StateFile};
use crate::maps::SmallMap;
use crate::outbox::Outbox;

/// An action that waits until a file is on disk.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Then {
    /// Send this node's agreement to the proposer.
    Agree { job: JobId, by: NodeId, number: u64 },
    /// Drop the job, which enough members agreed to, and send the proof to all members.
    Forget(JobId),
    /// The log may drop the job's records.
    DropRecords(JobId),
    /// Tell a stream's coordinator what this node has promised.
    SayRetiring { job: JobId, to: NodeId, granted_ms: Option<i64> },
    /// Tell a stream's coordinator that this node takes no new batch of a publisher.
    SayFrozen { job: JobId, to: NodeId, question: Question },
    /// Drop the retired batches of a stream.
    DropRetired(JobId),
    /// The floors of a stream are on disk: purge the log for this coordinator.
    Purge(JobId, NodeId),
    /// Go on with the erasure of the catalog's files.
    Erase(Erasure),
    /// The roster is on disk with these members.
    RosterWritten(BTreeMap<NodeId, u64>),
    /// Ask the members for their proofs: this node's recovery is on disk.
    BeginRefill,
    /// Begin the proof for the map of this epoch, which is on disk.
    BeginSpreading(u64),
    /// Tell all members how far this disk has come.
    TellDiskStatus,
    /// This file of the catalog is on disk.
    CatalogSaved(StateFile),
    /// Tell all members the roster.
    TellRoster,
    /// Tell a member that the fact with this number, for which a client waits, is on this disk.
    SayKept { to: NodeId, number: u64 },
}

/// The end of a vacuum at this node. The files of the catalog have had the events of small commits, and two checkpoints erase
/// what a file has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Erasure {
    pub(crate) job: JobId,
    pub(crate) coordinator: NodeId,
    pub(crate) before_ms: i64,
    /// The files to write, in this order.
    pub(crate) left: &'static [StateFile],
}

impl Erasure {
    pub(crate) const WRITES: &[StateFile] =
        &[StateFile::Catalog, StateFile::Catalog, StateFile::CatalogCopy, StateFile::CatalogCopy];
}

/// What a coordinator asks of a publisher that it wants to seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Question {
    /// The publisher's edge.
    pub(crate) edge: Edge,
    /// The first batch of interest.
    pub(crate) from: u64,
    /// The answer repeats it.
    pub(crate) round: u64,
}

/// The changed files, and the actions that wait for them.
#[derive(Default)]
pub(crate) struct StateFiles {
    dirty: SmallMap<StateFile, Vec<Then>>,
    /// In the order of their tickets.
    under_way: Vec<(u64, StateFile, Vec<Then>)>,
    /// What the files of the catalog have.
    journals: SmallMap<StateFile, Journal>,
}

impl StateFiles {
    /// Marks a file as changed; `then` follows once it is on disk.
    pub(crate) fn save(&mut self, file: StateFile, then: Option<Then>) {
        self.dirty.get_or_default(file).extend(then);
    }

    /// Returns `then` if the file on disk is up to date. If it is being written, `then` follows that.
    pub(crate) fn once_saved(&mut self, file: StateFile, then: Then) -> Option<Then> {
        let written = self.under_way.iter_mut().rfind(|(_, other, _)| *other == file);
        match self.dirty.get_mut(&file).or(written.map(|(.., thens)| thens)) {
            Some(thens) => thens.push(then),
            None => return Some(then),
        }
        None
    }

    /// The changed files that are to be [written](Self::write) now.
    pub(crate) fn due(&self) -> Vec<StateFile> {
        let changed = self.dirty.keys().copied();
        changed.filter(|file| !(file.is_large() && self.is_under_way(*file))).collect()
    }

    /// What the next write of a file of the catalog may build on. The shell may skip a write that is under way.
    pub(crate) fn journal(&mut self, file: StateFile) -> &mut Journal {
        if self.is_under_way(file) {
            self.forget_journal(file);
        }
        self.journals.get_or_default(file)
    }

    /// Makes the next write of a file of the catalog a checkpoint.
    pub(crate) fn forget_journal(&mut self, file: StateFile) {
        self.journals.remove(&file);
    }

    /// Passes a file that is due to the shell.
    pub(crate) fn write(&mut self, out: &mut Outbox, file: StateFile, offset: usize, bytes: Bytes) {
        let ticket = out.fresh_id();
        self.under_way.push((ticket, file, self.dirty.remove(&file).unwrap_or_default()));
        out.effect(Effect::Save { ticket, file, offset, bytes });
    }

    fn is_under_way(&self, file: StateFile) -> bool {
        self.under_way.iter().any(|(_, other, _)| *other == file)
    }

    /// The version of a file with this ticket, or a newer one, is on disk: returns the actions that
    /// waited for it.
    pub(crate) fn saved(&mut self, ticket: u64) -> Vec<Then> {
        let Some(at) = self.under_way.iter().position(|(own, ..)| *own == ticket) else {
            return Vec::new();
        };
        let file = self.under_way[at].1;
        let over = self.under_way.extract_if(..=at, |(_, other, _)| *other == file);
        over.flat_map(|(.., thens)| thens).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outbox::Out;

    fn flush(state_files: &mut StateFiles, out: &mut Outbox) -> Vec<(u64, StateFile)> {
        for file in state_files.due() {
            state_files.write(out, file, 0, Bytes::new());
        }
        let saved = |out| match out {
            Out::Effect(Effect::Save { ticket, file, .. }) => Some((ticket, file)),
            _ => None,
        };
        std::iter::from_fn(|| out.next()).filter_map(saved).collect()
    }

    #[test]
    fn a_newer_file_on_disk_stands_for_those_before_and_for_no_other() {
        let (mut state_files, mut out) = (StateFiles::default(), Outbox::new(1));
        let tell_roster = || Then::TellRoster;
        let drop_records = |job| Some(Then::DropRecords(JobId(job)));
        state_files.save(StateFile::Retention, drop_records(1));
        state_files.save(StateFile::Retention, drop_records(2));
        let first = flush(&mut state_files, &mut out);
        assert_eq!(first.len(), 1, "one write for a burst");
        state_files.save(StateFile::Retention, drop_records(3));
        state_files.save(StateFile::Members, Some(tell_roster()));
        let second = flush(&mut state_files, &mut out);
        let (gone, members) = (second[1], second[0]);
        assert_eq!((gone.1, members.1), (StateFile::Retention, StateFile::Members));
        assert_eq!(state_files.saved(members.0), [tell_roster()]);
        let all: Vec<_> = (1..4).filter_map(drop_records).collect();
        assert_eq!(state_files.saved(gone.0), all, "the first write is worth nothing by itself");
        assert_eq!(state_files.saved(first[0].0), []);
        assert_eq!(flush(&mut state_files, &mut out), []);
    }

    #[test]
    fn changes_of_a_large_file_gather_while_it_is_written() {
        let (mut state_files, mut out) = (StateFiles::default(), Outbox::new(1));
        let then = |job| Then::DropRecords(JobId(job));
        let mut writes = Vec::new();
        for job in 0..100 {
            state_files.save(StateFile::Tombstones(0), Some(then(job)));
            writes.extend(flush(&mut state_files, &mut out));
        }
        let [(first, _)] = writes[..] else { panic!("{writes:?}") };
        assert_eq!(state_files.saved(first), [then(0)]);
        let [(second, _)] = flush(&mut state_files, &mut out)[..] else { panic!("one file") };
        assert_eq!(state_files.saved(second), (1..100).map(then).collect::<Vec<_>>());
    }

    #[test]
    fn what_waits_for_a_file_waits_for_its_last_change_only() {
        let (mut state_files, mut out) = (StateFiles::default(), Outbox::new(1));
        let file = StateFile::Access;
        let kept = |number| Then::SayKept { to: "a".parse().unwrap(), number };
        assert_eq!(state_files.once_saved(file, kept(1)), Some(kept(1)), "nothing changed");
        state_files.save(file, None);
        assert_eq!(state_files.once_saved(file, kept(2)), None);
        let [(ticket, _)] = flush(&mut state_files, &mut out)[..] else { panic!("one file") };
        assert_eq!(state_files.once_saved(file, kept(3)), None);
        assert_eq!(state_files.once_saved(StateFile::Members, kept(4)), Some(kept(4)));
        assert_eq!(state_files.saved(ticket), [kept(2), kept(3)]);
        assert_eq!(state_files.once_saved(file, kept(5)), Some(kept(5)));
    }
}
