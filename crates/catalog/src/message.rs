//! What replicas send each other. A message may be lost, repeated or late.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;
use serde::{Deserialize, Serialize};

use crate::adoption::Released;
use crate::change::Change;
use crate::state::State;
use crate::terms::{Position, Terms};
use crate::voter_id::{Configuration, VoterId};

/// The number of an epoch, and of the attempt to begin it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Ballot {
    pub(crate) number: u64,
    pub(crate) founder: VoterId,
}

/// One Raft group of one catalog.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Epoch {
    /// A random number, which all epochs of a catalog share.
    pub(crate) catalog: u64,
    pub(crate) ballot: Ballot,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Entry {
    Term(u64),
    Configuration(Configuration),
    Change(Change),
}

/// The outcome of the log up to a committed entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) position: Position,
    pub(crate) config: Configuration,
    pub(crate) state: State,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Envelope {
    pub(crate) voter_id: VoterId,
    pub(crate) epoch: Option<Epoch>,
    /// Whether the sender changes tables only through the catalog.
    pub(crate) is_in_force: bool,
    pub(crate) message: Message,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// Only the envelope counts. A later epoch answers with its snapshot.
    Hello,
    Snapshot(Box<Snapshot>, Terms),
    Founding(Founding),
    Raft(Raft),
    /// Whether the receiver would vote for a log with this end.
    PreVote(Position),
    WouldVote,
    /// Asks the leader to append these changes, and to name an index that includes all earlier ones.
    Ask {
        id: u64,
        changes: Vec<Change>,
    },
    Answer {
        id: u64,
        index: u64,
    },
    /// Whether the receiver knows no later term.
    Confirm {
        term: u64,
        round: u64,
    },
    Confirmed {
        term: u64,
        round: u64,
    },
    /// Whether the sender lags.
    Lag(Option<Lag>),
    /// An [`Message::Ask`] without changes, whose sender confirms that it knows no later term.
    Read {
        id: u64,
        term: u64,
    },
    Synced(Synced),
}

/// The leader's disk has its log up to `last`. That part takes effect as soon as the disk of `voter` has it, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Synced {
    pub(crate) voter: VoterId,
    pub(crate) last: Position,
    /// The request of that voter which is answered then.
    pub(crate) answers: Option<u64>,
}

/// Why a replica can't answer, although the catalog has a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Lag {
    /// It lacks commits, and gets them.
    #[error("it catches up with the catalog")]
    Behind,
    /// It has applied entries that the leader lacks, which happens only if disks forget what they have acknowledged.
    #[error("its catalog contradicts the leader's")]
    Diverged,
}

/// The messages of Raft itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Raft {
    RequestVote { term: u64, last: Position },
    Vote { term: u64, candidate: VoterId, is_granted: bool },
    Append { term: u64, commit: u64, after: Position, entries: Vec<Entry> },
    Appended { term: u64, last: Position },
}

/// The steps that begin an epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Founding {
    /// Asks for a report, and binds nobody.
    Probe(u64),
    Probed(u64, Box<Report>),
    /// Asks for the promise to take no part in earlier epochs.
    Prepare(Ballot),
    Promised(Box<Report>, Released),
    /// Asks the member with the newest log to begin. Without a log, it takes the adopted state.
    Begin {
        ballot: Ballot,
        voters: BTreeSet<VoterId>,
        adopted: Box<State>,
        may_lack: bool,
    },
}

/// What a member has of the catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) voter_id: VoterId,
    pub(crate) promised: Ballot,
    /// Whether its log comes from a copy of its folder, and has not followed a leader since.
    pub(crate) is_copy: bool,
    pub(crate) has_parts: bool,
    /// The number of members that it knows.
    pub(crate) members: usize,
    /// The size of the cluster when it was set up, less the members that have left.
    pub(crate) made_for: usize,
    pub(crate) log: Option<Held>,
}

/// The end of a member's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Held {
    pub(crate) epoch: Epoch,
    pub(crate) last: Position,
    /// The configuration at its last applied entry, and all later ones.
    pub(crate) configs: Vec<Configuration>,
    /// See [`Lag::Diverged`].
    pub(crate) has_diverged: bool,
}

/// Messages with their receivers.
pub(crate) type Outgoing = Vec<(NodeId, Message)>;
