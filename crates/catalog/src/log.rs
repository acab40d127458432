//! The log of one epoch, and the state that it gives. The crate `noraft` decides about terms and positions, and this
//! file keeps the changes at these positions.

use std::collections::BTreeMap;

use noraft::Message::{AppendEntriesCall, AppendEntriesReply, RequestVoteCall, RequestVoteReply};
use noraft::{ClusterConfig, LogEntries, LogEntry, LogIndex, LogPosition, Node, Term};
use serde::{Deserialize, Serialize};

use crate::change::Change;
use crate::message::{Entry, Position, Raft, Snapshot};
use crate::state::State;
use crate::voter_id::{Configuration, VoterId};

/// Applied entries that are kept for followers. One that is further behind gets a snapshot.
const KEPT: u64 = 64;

/// A log as it is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredLog {
    pub(crate) term: u64,
    pub(crate) vote: Option<VoterId>,
    pub(crate) snapshot: Snapshot,
    pub(crate) entries: Vec<Entry>,
}

impl StoredLog {
    pub(crate) const fn of(snapshot: Snapshot) -> Self {
        Self { term: snapshot.position.term, vote: None, snapshot, entries: Vec::new() }
    }

    /// The state after all entries, committed or not.
    pub(crate) fn into_last_state(self) -> State {
        let mut state = self.snapshot.state;
        for entry in self.entries {
            if let Entry::Change(change) = entry {
                state.apply(&change);
            }
        }
        state
    }
}

pub(crate) struct Log {
    pub(crate) raft: Node,
    /// By index. An index that holds no command any more may have an old one.
    changes: BTreeMap<u64, Change>,
    applied: Snapshot,
}

impl Log {
    pub(crate) fn open(
        voter_id: VoterId,
        StoredLog { term, vote, snapshot, entries }: StoredLog,
    ) -> Self {
        let log = noraft::Log::new((&snapshot.config).into(), places(snapshot.position, &entries));
        let raft = Node::restart(voter_id.id(), Term::new(term), vote.map(VoterId::id), log);
        let places = raft.log().entries().clone();
        let mut log = Self { raft, changes: BTreeMap::new(), applied: snapshot };
        log.keep(&places, entries);
        log
    }

    pub(crate) fn stored(&self) -> StoredLog {
        let (term, vote, _) = self.hard_state();
        StoredLog {
            term,
            vote,
            snapshot: self.applied.clone(),
            entries: self.after(self.applied.position),
        }
    }

    /// What has to be on disk before a message leaves.
    pub(crate) fn hard_state(&self) -> (u64, Option<VoterId>, Position) {
        (self.term(), self.raft.voted_for().map(|id| VoterId(id.get())), self.last())
    }

    pub(crate) fn voter_id(&self) -> VoterId {
        VoterId(self.raft.id().get())
    }

    pub(crate) fn term(&self) -> u64 {
        self.raft.current_term().get()
    }

    pub(crate) fn last(&self) -> Position {
        self.raft.log().last_position().into()
    }

    pub(crate) fn config(&self) -> Configuration {
        self.raft.config().into()
    }

    pub(crate) const fn applied(&self) -> &Snapshot {
        &self.applied
    }

    pub(crate) fn contains(&self, position: Position) -> bool {
        self.raft.log().entries().contains(position.into())
    }

    /// The entries behind a position; none if the log lacks it.
    pub(crate) fn after(&self, position: Position) -> Vec<Entry> {
        self.raft
            .log()
            .entries()
            .since(position.into())
            .map_or_else(Vec::new, |rest| self.entries(&rest))
    }

    /// The state after all entries, but for those of the last term that are not applied.
    pub(crate) fn state_before_last_term(&self) -> State {
        let mut stored = self.stored();
        let begin = stored.entries.iter().rposition(|entry| matches!(entry, Entry::Term(_)));
        stored.entries.truncate(begin.unwrap_or(0));
        stored.into_last_state()
    }

    /// Whether the entry with this index changes the state.
    pub(crate) fn is_change(&self, index: u64) -> bool {
        self.raft.log().entries().get_entry(LogIndex::new(index)) == Some(LogEntry::Command)
    }

    /// Whether the log has a position, and neither a new term nor a new configuration behind it.
    pub(crate) fn has_only_changes_after(&self, position: Position) -> bool {
        self.contains(position)
            && (position.index..self.last().index).all(|index| self.is_change(index + 1))
    }

    pub(crate) fn propose(&mut self, change: Change) {
        let position = self.raft.propose_command();
        if !position.is_invalid() {
            self.changes.insert(position.index.get(), change);
        }
    }

    /// Applies the committed entries up to an index.
    pub(crate) fn apply(&mut self, index: u64) {
        let count =
            index.min(self.raft.commit_index().get()).saturating_sub(self.applied.position.index);
        for entry in self.after(self.applied.position).into_iter().take(count as usize) {
            self.applied.position.index += 1;
            match entry {
                Entry::Term(term) => self.applied.position.term = term,
                Entry::Configuration(config) => self.applied.config = config,
                Entry::Change(change) => self.applied.state.apply(&change),
            }
        }
    }

    /// Forgets old entries. No message may wait in `raft`.
    pub(crate) fn compact(&mut self) {
        let first = self.applied.position.index.saturating_sub(KEPT);
        if first >= self.raft.log().snapshot_position().index.get() + KEPT
            && let Some((position, config)) =
                self.raft.log().get_position_and_config(LogIndex::new(first))
            && self.raft.handle_snapshot_installed(position, config.clone())
        {
            self.changes = self.changes.split_off(&first);
        }
    }

    /// Takes a later snapshot. The entries behind it stay, because the leader may have counted them.
    pub(crate) fn install(&mut self, snapshot: Snapshot) {
        let (term, vote, _) = self.hard_state();
        let (vote, term) =
            (vote.filter(|_| term >= snapshot.position.term), term.max(snapshot.position.term));
        let entries = self.after(snapshot.position);
        *self = Self::open(self.voter_id(), StoredLog { term, vote, snapshot, entries });
    }

    pub(crate) fn receive(&mut self, from: VoterId, message: Raft) {
        let from = from.id();
        match message {
            Raft::RequestVote { term, last } => {
                let (term, last_position) = (Term::new(term), last.into());
                self.handle(&RequestVoteCall { from, term, last_position });
            }
            Raft::Vote { term, candidate, is_granted } => {
                let vote_granted = is_granted && candidate == self.voter_id();
                self.handle(&RequestVoteReply { from, term: Term::new(term), vote_granted });
            }
            Raft::Append { term, commit, after, entries } => {
                let (places, commit_index) = (places(after, &entries), LogIndex::new(commit));
                self.handle(&AppendEntriesCall {
                    from,
                    term: Term::new(term),
                    commit_index,
                    entries: places.clone(),
                });
                self.keep(&places, entries);
                self.apply(commit);
            }
            Raft::Appended { term, last } => self.handle(&AppendEntriesReply {
                from,
                term: Term::new(term),
                last_position: last.into(),
            }),
        }
    }

    /// A message of `raft` for a voter. Followers hear only of the commits that have taken effect here.
    pub(crate) fn encode(&self, to: VoterId, message: &noraft::Message) -> Raft {
        let term = message.term().get();
        match message {
            RequestVoteCall { last_position, .. } => {
                Raft::RequestVote { term, last: (*last_position).into() }
            }
            RequestVoteReply { vote_granted, .. } => {
                Raft::Vote { term, candidate: to, is_granted: *vote_granted }
            }
            AppendEntriesCall { entries, .. } => Raft::Append {
                term,
                commit: self.applied.position.index,
                after: entries.prev_position().into(),
                entries: self.entries(entries),
            },
            AppendEntriesReply { last_position, .. } => {
                Raft::Appended { term, last: (*last_position).into() }
            }
        }
    }

    fn handle(&mut self, message: &noraft::Message) {
        if let Err(error) = self.raft.handle_message(message) {
            tracing::error!(%error, "the catalog of this node differs; give it an empty data folder");
        }
    }

    /// Keeps the changes whose places the log has.
    fn keep(&mut self, places: &LogEntries, entries: Vec<Entry>) {
        for ((position, _), entry) in places.iter_with_positions().zip(entries) {
            if let Entry::Change(change) = entry
                && self.contains(position.into())
            {
                self.changes.insert(position.index.get(), change);
            }
        }
    }

    fn entries(&self, places: &LogEntries) -> Vec<Entry> {
        let entry = |(position, place): (LogPosition, LogEntry)| match place {
            LogEntry::Term(term) => Entry::Term(term.get()),
            LogEntry::ClusterConfig(config) => Entry::Configuration((&config).into()),
            LogEntry::Command => Entry::Change(self.changes[&position.index.get()].clone()),
        };
        places.iter_with_positions().map(entry).collect()
    }
}

fn places(after: Position, entries: &[Entry]) -> LogEntries {
    let place = |entry: &Entry| match entry {
        Entry::Term(term) => LogEntry::Term(Term::new(*term)),
        Entry::Configuration(config) => LogEntry::ClusterConfig(ClusterConfig::from(config)),
        Entry::Change(_) => LogEntry::Command,
    };
    LogEntries::from_iter(after.into(), entries.iter().map(place))
}

impl From<LogPosition> for Position {
    fn from(LogPosition { term, index }: LogPosition) -> Self {
        Self { term: term.get(), index: index.get() }
    }
}

impl From<Position> for LogPosition {
    fn from(Position { term, index }: Position) -> Self {
        Self::new(Term::new(term), LogIndex::new(index))
    }
}
