//! The file of a replica. No message leaves before all that it may depend on is in that file.
//!
//! The file is written one version at a time. So the changes that arrive during a write share the next.
//!
//! A leader sends changes while it writes them, since it applies only what its own disk has (D. Ongaro, "Consensus:
//! Bridging Theory and Practice", 2014, section 10.2.1). Reads wait for no such write, either.
//!
//! The file is no part of the node's log, so a damaged record there costs no vote. Its two halves take the writes in
//! turns; after damage, the other half counts as an old copy. A lone node writes two such files.

use cortado_protocol::NodeId;
use serde::{Deserialize, Serialize};

use crate::log::{Log, StoredLog};
use crate::message::{Ballot, Envelope, Epoch, Message, Raft};
use crate::terms::{Position, Terms};
use crate::voter_id::VoterId;

/// Most messages that wait for the disk. Further ones are lost, as on a network.
const WAITING: usize = 4_096;

/// A checkpoint: the state, and the entries that are not applied yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct File {
    pub(crate) identity: Identity,
    pub(crate) log: FileLog,
}

/// The log in a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FileLog {
    /// The node has joined no epoch.
    None,
    /// Up to state 5.
    WithoutTerms(Epoch, StoredLog),
    WithTerms(Epoch, StoredLog, Terms),
}

impl FileLog {
    pub(crate) fn of(epoch: Epoch, mut log: StoredLog) -> Self {
        let terms = std::mem::take(&mut log.terms);
        Self::WithTerms(epoch, log, terms)
    }

    pub(crate) fn into_log(self) -> Option<(Epoch, StoredLog)> {
        match self {
            Self::None => None,
            Self::WithoutTerms(epoch, mut log) => {
                log.terms.note(log.snapshot.position);
                Some((epoch, log))
            }
            Self::WithTerms(epoch, log, terms) => Some((epoch, StoredLog { terms, ..log })),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// `None` until this history of the disk has spoken.
    pub(crate) voter_id: Option<VoterId>,
    /// This node takes no part in earlier epochs.
    pub(crate) promised: Ballot,
    /// See [`crate::message::Report`].
    pub(crate) is_copy: bool,
}

/// What tells two versions of the file apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) identity: Identity,
    pub(crate) epoch: Epoch,
    pub(crate) term: u64,
    pub(crate) vote: Option<VoterId>,
    pub(crate) last: Position,
    /// The applied index that is worth a write of its own.
    pub(crate) applied: u64,
}

pub(crate) type Letters = Vec<(NodeId, Envelope)>;

#[derive(Default)]
pub(crate) struct Storage {
    pub(crate) durable: Version,
    /// The version that is being written, and the messages that wait for it.
    writing: Option<(Version, Letters)>,
    /// The messages that wait for a later one.
    later: Letters,
    /// The messages that may leave.
    pub(crate) free: Letters,
}

impl Storage {
    /// Takes the messages of a replica that is at this version. Returns whether to write the file now.
    pub(crate) fn hold(
        &mut self,
        version: Version,
        log: Option<&Log>,
        letters: impl Iterator<Item = (NodeId, Envelope)>,
    ) -> bool {
        let Version { last, applied, .. } = self.durable;
        let lacks_only_changes = Version { last, applied, ..version } == self.durable
            && log.is_some_and(|log| log.has_only_changes_after(last));
        for (to, envelope) in letters {
            // The leader would answer each outdated end of the log with its entries, and get another one for these.
            if tells_end(&envelope.message) {
                self.later.retain(|(peer, older)| *peer != to || !tells_end(&older.message));
            }
            if lacks_only_changes && vouches_for_no_change(&envelope.message) {
                self.free.push((to, envelope));
            } else if self.later.len() < WAITING {
                self.later.push((to, envelope));
            }
        }
        match &mut self.writing {
            Some(_) => {}
            None if version == self.durable => self.free.append(&mut self.later),
            None => {
                self.writing = Some((version, std::mem::take(&mut self.later)));
                return true;
            }
        }
        false
    }

    pub(crate) fn saved(&mut self) {
        if let Some((version, letters)) = self.writing.take() {
            self.durable = version;
            self.free.extend(letters);
        }
    }
}

const fn tells_end(message: &Message) -> bool {
    matches!(message, Message::Raft(Raft::Appended { .. }))
}

/// Whether a message stays true if its sender loses the changes that are not on its disk yet.
const fn vouches_for_no_change(message: &Message) -> bool {
    matches!(
        message,
        Message::Raft(Raft::Append { .. })
            | Message::Lag(_)
            | Message::Ask { .. }
            | Message::Read { .. }
            | Message::Synced(_)
            | Message::Answer { .. }
            | Message::Confirm { .. }
            | Message::Confirmed { .. }
    )
}
