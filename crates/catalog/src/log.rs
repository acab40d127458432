//! The log of one epoch, and the state that it gives. The crate `noraft` decides about terms and positions, and this
//! file keeps the changes at these positions.
//!
//! Invariants: the applied position is in the log, and each command behind it has its change.

use std::collections::BTreeMap;

use noraft::Message::{AppendEntriesCall, AppendEntriesReply, RequestVoteCall, RequestVoteReply};
use noraft::{ClusterConfig, LogEntries, LogEntry, LogIndex, LogPosition, Node, Term};
use serde::{Deserialize, Serialize};

use crate::batch::{BatchSize, encoded_len};
use crate::change::Change;
use crate::checked::Checked;
use crate::message::{Entry, Raft, Snapshot};
use crate::state::State;
use crate::terms::{self, Position, Terms};
use crate::voter_id::{Configuration, VoterId};

/// Applied entries that are kept for followers. One that is further behind gets a snapshot.
const KEPT: u64 = 1_024;
/// Most bytes of these entries.
const KEPT_BYTES: usize = 16 << 20;
/// A leader takes no changes while it has so many bytes of them to apply. So its file has a bound.
const BACKLOG_BYTES: usize = 8 << 20;

/// The leader's log contradicts what this node has applied.
pub(crate) struct Diverged;

/// A log as it is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredLog {
    pub(crate) term: u64,
    pub(crate) vote: Option<VoterId>,
    pub(crate) snapshot: Snapshot,
    pub(crate) entries: Vec<Entry>,
    /// Those of the snapshot. The [file](crate::storage::FileLog) has them behind the log.
    #[serde(skip)]
    pub(crate) terms: Terms,
}

impl StoredLog {
    pub(crate) const fn of(snapshot: Snapshot, terms: Terms) -> Self {
        Self { term: snapshot.position.term, vote: None, snapshot, entries: Vec::new(), terms }
    }

    /// Moves the entries up to an index into the snapshot.
    pub(crate) fn apply(&mut self, index: u64) {
        let Self { snapshot, entries, terms, .. } = self;
        let count = index.saturating_sub(snapshot.position.index).min(entries.len() as u64);
        for entry in entries.drain(..count as usize) {
            snapshot.position.index += 1;
            match entry {
                Entry::Term(term) => snapshot.position.term = term,
                Entry::Configuration(config) => snapshot.config = config,
                Entry::Change(change) => snapshot.state.apply(&change),
            }
            terms.note(snapshot.position);
        }
    }

    /// The state after all entries, committed or not.
    pub(crate) fn into_last_state(mut self) -> State {
        self.apply(u64::MAX);
        self.snapshot.state
    }
}

pub(crate) struct Log {
    pub(crate) raft: Node,
    /// By index, with their lengths. An index that holds no command any more may have an old one.
    changes: BTreeMap<u64, (Change, usize)>,
    applied: Snapshot,
    pub(crate) terms: Terms,
    /// The bytes of the applied ones among these changes.
    applied_bytes: usize,
}

impl Log {
    pub(crate) fn open(
        voter_id: VoterId,
        StoredLog { term, vote, snapshot, entries, mut terms }: StoredLog,
    ) -> Self {
        terms.note(snapshot.position);
        let log = noraft::Log::new((&snapshot.config).into(), places(snapshot.position, &entries));
        let raft = Node::restart(voter_id.id(), Term::new(term), vote.map(VoterId::id), log);
        let places = raft.log().entries().clone();
        let mut log =
            Self { raft, changes: BTreeMap::new(), applied: snapshot, terms, applied_bytes: 0 };
        log.keep(&places, entries);
        log
    }

    pub(crate) fn check_invariants(&self) -> Checked {
        self.contains(self.applied.position).ok_or("an entry is applied that the log lacks")?;
        let mut commands = self.unapplied().filter(|index| self.is_change(*index));
        commands.all(|index| self.changes.contains_key(&index)).ok_or("a command has no change")?;
        self.applied.state.check_invariants()
    }

    pub(crate) fn stored(&self) -> StoredLog {
        let (term, vote, _) = self.hard_state();
        let (snapshot, entries) = (self.applied.clone(), self.after(self.applied.position));
        StoredLog { term, vote, snapshot, entries, terms: self.terms.clone() }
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

    /// Whether a candidate whose log ends here is recent enough for this node's vote.
    ///
    /// A node can't campaign once its log has the configuration that removes it. But those that have only the joint one need its
    /// vote. It gives that vote although its log is longer: the joint configuration is committed, so whatever has been committed
    /// since is on a majority of the new voters, and the candidate needs such a majority, too.
    pub(crate) fn may_elect(&self, last: Position) -> bool {
        let me = self.raft.id();
        let is_leaving = |(position, config): (LogPosition, &ClusterConfig)| {
            position == last.into()
                && config.is_joint_consensus()
                && !config.new_voters.contains(&me)
        };
        let at_last = self.raft.log().get_position_and_config(LogIndex::new(last.index));
        last >= self.last()
            || !self.config().votes(self.voter_id()) && at_last.is_some_and(is_leaving)
    }

    /// The entries behind a position; none if the log lacks it.
    pub(crate) fn after(&self, position: Position) -> Vec<Entry> {
        let rest = self.raft.log().entries().since(position.into());
        rest.map_or_default(|rest| self.entries(&rest).collect())
    }

    /// The configuration at the last applied entry, and all later ones.
    pub(crate) fn configs(&self) -> Vec<Configuration> {
        let later = self.unapplied().filter_map(|index| match self.place(index)? {
            LogEntry::ClusterConfig(config) => Some((&config).into()),
            LogEntry::Term(_) | LogEntry::Command => None,
        });
        [self.applied.config.clone()].into_iter().chain(later).collect()
    }

    /// The last change that is not applied, of those with some property.
    pub(crate) fn last_unapplied(&self, counts: impl Fn(&Change) -> bool) -> Option<Position> {
        let index =
            self.unapplied().rfind(|at| self.is_change(*at) && counts(&self.changes[at].0))?;
        let term = self.raft.log().entries().get_term(LogIndex::new(index))?.get();
        Some(Position { term, index })
    }

    /// Whether a leader may append further changes.
    pub(crate) fn has_room(&self) -> bool {
        self.unapplied().map(|index| self.bytes_at(index)).sum::<usize>() < BACKLOG_BYTES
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
        self.place(index) == Some(LogEntry::Command)
    }

    /// Whether the log has a position, and neither a new term nor a new configuration behind it.
    pub(crate) fn has_only_changes_after(&self, position: Position) -> bool {
        self.contains(position)
            && (position.index..self.last().index).all(|index| self.is_change(index + 1))
    }

    /// Begins an election in a later term, which follows from a random number.
    pub(crate) fn campaign(&mut self, random: u64) {
        // `raft` adds one to the greatest term of which another node has told it.
        let (from, term) = (VoterId(!self.voter_id().0).id(), self.term() + random % terms::STEP);
        let refusal = RequestVoteReply { from, term: Term::new(term), vote_granted: false };
        if self.handle(&refusal).is_ok() {
            self.raft.handle_election_timeout();
        }
    }

    pub(crate) fn propose(&mut self, change: Change) {
        let position = self.raft.propose_command();
        if !position.is_invalid() {
            self.insert(position, change);
        }
    }

    /// Applies the committed entries up to an index.
    pub(crate) fn apply(&mut self, index: u64) {
        self.apply_committed(index.min(self.raft.commit_index().get()));
    }

    /// Applies the entries up to an index that is committed, whether `raft` knows that or not.
    pub(crate) fn apply_committed(&mut self, index: u64) {
        while self.applied.position.index < index
            && let Some(place) = self.place(self.applied.position.index + 1)
        {
            self.applied.position.index += 1;
            match place {
                LogEntry::Term(term) => self.applied.position.term = term.get(),
                LogEntry::ClusterConfig(config) => self.applied.config = (&config).into(),
                LogEntry::Command => {
                    let (change, bytes) = &self.changes[&self.applied.position.index];
                    self.applied.state.apply(change);
                    self.applied_bytes += bytes;
                }
            }
            self.terms.note(self.applied.position);
        }
    }

    /// Forgets old entries. No message may wait in `raft`.
    pub(crate) fn compact(&mut self) {
        let before = self.raft.log().snapshot_position().index.get();
        let (mut forgotten, mut bytes) = (before, self.applied_bytes);
        while forgotten + KEPT < self.applied.position.index || bytes > KEPT_BYTES {
            forgotten += 1;
            bytes -= self.bytes_at(forgotten);
        }
        if forgotten > before
            && let Some((position, config)) =
                self.raft.log().get_position_and_config(LogIndex::new(forgotten))
            && self.raft.handle_snapshot_installed(position, config.clone())
        {
            self.changes.extract_if(..=forgotten, |_, _| true).for_each(drop);
            self.applied_bytes = bytes;
        }
    }

    /// Takes a snapshot, if it is a later one. The entries behind it stay, because the leader may have counted them.
    pub(crate) fn install(&mut self, snapshot: Snapshot, terms: Terms) -> Result<(), Diverged> {
        let common = snapshot.position.index.min(self.applied.position.index);
        if terms.at(common).is_some_and(|term| self.contradicts(common, term)) {
            return Err(Diverged);
        }
        if snapshot.position.index == common {
            return Ok(());
        }
        let (term, vote, _) = self.hard_state();
        let (vote, term) =
            (vote.filter(|_| term >= snapshot.position.term), term.max(snapshot.position.term));
        let entries = self.after(snapshot.position);
        *self = Self::open(self.voter_id(), StoredLog { term, vote, snapshot, entries, terms });
        Ok(())
    }

    pub(crate) fn receive(&mut self, from: VoterId, message: Raft) -> Result<(), Diverged> {
        let from = from.id();
        match message {
            Raft::RequestVote { term, last } => {
                let last = if self.may_elect(last) { last.max(self.last()) } else { last };
                let (term, last_position) = (Term::new(term), last.into());
                self.handle(&RequestVoteCall { from, term, last_position })
            }
            Raft::Vote { term, candidate, is_granted } => {
                let vote_granted = is_granted && candidate == self.voter_id();
                self.handle(&RequestVoteReply { from, term: Term::new(term), vote_granted })
            }
            Raft::Append { term, commit, after, entries } => {
                let (places, commit_index) = (places(after, &entries), LogIndex::new(commit));
                if term >= self.term() && self.is_contradicted_by(&places) {
                    return Err(Diverged);
                }
                self.handle(&AppendEntriesCall {
                    from,
                    term: Term::new(term),
                    commit_index,
                    entries: places.clone(),
                })?;
                self.keep(&places, entries);
                self.apply(commit);
                Ok(())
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
                entries: self.first_batch(entries),
            },
            AppendEntriesReply { last_position, .. } => {
                Raft::Appended { term, last: (*last_position).into() }
            }
        }
    }

    fn handle(&mut self, message: &noraft::Message) -> Result<(), Diverged> {
        self.raft.handle_message(message).map_err(|noraft::Error::LocalSnapshotMismatch| Diverged)
    }

    /// Whether another log differs at an applied entry. `raft` would replace that entry, and the state would keep it.
    fn is_contradicted_by(&self, other: &LogEntries) -> bool {
        let index = self.applied.position.index.min(other.last_position().index.get());
        other.get_term(LogIndex::new(index)).is_some_and(|term| self.contradicts(index, term.get()))
    }

    /// Whether an applied entry is known to have another term.
    fn contradicts(&self, index: u64, term: u64) -> bool {
        self.terms.at(index).map_or(term > self.applied.position.term, |own| own != term)
    }

    fn unapplied(&self) -> impl DoubleEndedIterator<Item = u64> {
        self.applied.position.index + 1..=self.last().index
    }

    fn place(&self, index: u64) -> Option<LogEntry> {
        self.raft.log().entries().get_entry(LogIndex::new(index))
    }

    fn bytes_at(&self, index: u64) -> usize {
        self.changes.get(&index).filter(|_| self.is_change(index)).map_or(0, |(_, bytes)| *bytes)
    }

    fn insert(&mut self, position: LogPosition, change: Change) {
        let bytes = encoded_len(&change);
        self.changes.insert(position.index.get(), (change, bytes));
    }

    /// Keeps the unapplied changes whose places the log has.
    fn keep(&mut self, places: &LogEntries, entries: Vec<Entry>) {
        for ((position, _), entry) in places.iter_with_positions().zip(entries) {
            if let Entry::Change(change) = entry
                && position.index.get() > self.applied.position.index
                && self.contains(position.into())
            {
                self.insert(position, change);
            }
        }
    }

    /// As many of these entries as one message takes. The follower's answer asks for the rest.
    fn first_batch(&self, places: &LogEntries) -> Vec<Entry> {
        let mut size = BatchSize::default();
        let lengths = places.iter_with_positions().map(|(at, _)| self.bytes_at(at.index.get()));
        self.entries(places).take(lengths.take_while(|bytes| size.admits(*bytes)).count()).collect()
    }

    fn entries(&self, places: &LogEntries) -> impl Iterator<Item = Entry> {
        let entry = |(position, place): (LogPosition, LogEntry)| match place {
            LogEntry::Term(term) => Entry::Term(term.get()),
            LogEntry::ClusterConfig(config) => Entry::Configuration((&config).into()),
            LogEntry::Command => Entry::Change(self.changes[&position.index.get()].0.clone()),
        };
        places.iter_with_positions().map(entry)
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

#[cfg(test)]
mod tests {
    use super::*;

    fn config(voters: &[u64], next: &[u64]) -> Configuration {
        let [voters, next] = [voters, next].map(|ids| ids.iter().copied().map(VoterId).collect());
        Configuration { voters, next, ..Configuration::default() }
    }

    /// Whether a voter grants its vote to a log that ends at an index. Its own has so many of the two steps that remove voter 4.
    fn votes(voter: u64, steps: usize, index: u64) -> bool {
        let changes = [config(&[1, 2, 3, 4], &[1, 2, 3]), config(&[1, 2, 3], &[])];
        let mut entries = Vec::from_iter(changes.map(Entry::Configuration));
        entries.splice(steps.., [Entry::Term(2)]);
        let (position, config) = (Position { term: 1, index: 1 }, config(&[1, 2, 3, 4], &[]));
        let snapshot = Snapshot { position, config, state: State::default() };
        let stored = StoredLog { term: 2, entries, ..StoredLog::of(snapshot, Terms::default()) };
        let mut log = Log::open(VoterId(voter), stored);
        let request = Raft::RequestVote { term: 3, last: Position { term: 1, index } };
        assert!(log.receive(VoterId(1), request).is_ok());
        log.hard_state().1 == Some(VoterId(1))
    }

    #[test]
    fn a_removed_voter_elects_a_shorter_log_only_if_that_has_the_committed_joint_configuration() {
        assert!(votes(4, 2, 2));
        assert!(!votes(4, 2, 1), "the candidate lacks the joint configuration");
        assert!(!votes(4, 1, 2), "this voter can still campaign");
        assert!(!votes(3, 2, 2), "this voter stays");
    }
}
