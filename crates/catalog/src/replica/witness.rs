//! A quorum read of a stream's outbox. It needs no leader, so it fits into the round of the stream's read barrier.
//!
//! A commit is in the logs of a majority of the voters. So voters that meet every majority know of it: one of them has
//! applied it, or has it among its later entries. They also prove that they still are the voters, because any change of these
//! is in the logs of a majority, too.

use cortado_protocol::JobId;
use cortado_protocol::outbox;
use serde::{Deserialize, Serialize};

use super::Replica;
use crate::change::Change;
use crate::group::Group;
use crate::message::Epoch;
use crate::terms::Position;
use crate::voter_id::{VoterId, hash};

/// What one replica knows of the commits that write to a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Witness {
    voter: VoterId,
    /// The hash of its epoch and its voters.
    group: u64,
    commits: Commits,
}

/// The commits that write to a stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commits {
    /// The place behind those that have taken effect.
    pub end: Option<outbox::Position>,
    /// The last one that may have.
    pub undecided: Option<Undecided>,
}

/// An entry of the log that a witness has not applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Undecided(Epoch, Position);

fn hash_of(group: &Group) -> u64 {
    hash(&(group.epoch, &group.log.applied().config.voters))
}

impl Replica {
    /// `None` while its voters change.
    #[must_use]
    pub fn witness(&self, stream: JobId) -> Option<Witness> {
        let group @ Group { epoch, log, .. } = self.running()?;
        let (voters, state) = (&log.applied().config.voters, &log.applied().state);
        let appends = |change: &Change| {
            change.transaction().is_some_and(|asked| asked.appended().any(|to| to == stream))
        };
        let commits = Commits {
            end: state.outbox(stream).and_then(|outbox| outbox.status.end),
            undecided: log.last_unapplied(appends).map(|at| Undecided(*epoch, at)),
        };
        let is_steady =
            log.configs().iter().all(|config| config.voters == *voters && config.next.is_empty());
        is_steady.then(|| Witness { voter: self.voter_id(), group: hash_of(group), commits })
    }

    /// All commits that had taken effect before the first of these witnesses spoke; `None` if they are too few to tell.
    #[must_use]
    pub fn commits_seen_by(&self, witnesses: &[Witness]) -> Option<Commits> {
        let group = self.running()?;
        let (config, own) = (&group.log.applied().config, hash_of(group));
        let peers = || witnesses.iter().filter(|witness| witness.group == own);
        let are_enough =
            config.next.is_empty() && config.need(|voter| peers().any(|peer| peer.voter == voter));
        are_enough.then(|| Commits {
            end: peers().filter_map(|peer| peer.commits.end).max(),
            undecided: peers().filter_map(|peer| peer.commits.undecided).max(),
        })
    }

    /// Whether its state has such an entry, or else never will. Terms do not fall along a log.
    #[must_use]
    pub fn has_decided(&self, Undecided(epoch, position): Undecided) -> bool {
        self.running()
            .is_some_and(|group| (group.epoch, group.log.applied().position) >= (epoch, position))
    }
}
