//! Retention: what this node has promised about the windows of streams, and which batches of a
//! stream are retired.
//!
//! When a window's time of retention is over, it gets one last revision, the same on all nodes, and then
//! its events are dropped. No single node decides that: another coordinator may be about to publish a
//! revision. So the coordinator asks all known members to *promise* that they store no revision of
//! windows that end by a given time. A member writes the promise down and answers with the outputs that
//! it holds. Once a quorum has promised (a majority, and at least N − W + 1 members), no other revision can reach W members any more, and the coordinator
//! knows all revisions that were stored. It reads these and publishes a checkpoint: what is left of the
//! windows. As soon as the checkpoint is durable, all members drop the batches below its floors.
//!
//! ```text
//! coordinator                          member
//!  │ Retire {before} ──────────────────▶ │ write the promise down; take no revision from here on
//!  │ ◀──────── Retiring {before, outputs} │
//!  │ a quorum? read their outputs,       │
//!  │ write the checkpoint on W nodes     │
//!  │ Retired {floors} ─────────────────▶ │ write the floors down, drop what is below them
//! ```
//!
//! The watermark says which windows are old, but a clock that is ahead can move it. So the coordinator retires nothing that is
//! young by the [time of the cluster](cortado_protocol::time), and its request names the time at which the windows are due. Each
//! member checks that against its own clock, so the clocks of a quorum have passed it.
//!
//! Publishers are dropped, too, once they have ended and nothing of them is kept. Their names are forgotten
//! then, so an old batch of a dropped publisher must not count for a new publisher with the same name.
//! Therefore each edge contains its generation, and the floors name all edges of earlier generations that are
//! still kept; every other one is over ([`Floors::is_over`]). For that a coordinator has to know all
//! publishers of these generations. So members also promise to accept only publishers of later generations,
//! and list those that they know. A checkpoint relies on the promises made before the previous checkpoint: an
//! entry that was being moved between members then has arrived since.
//!
//! A publisher that is gone is *sealed* in the same way: members promise to take no new batch of it, and
//! from then on their copies of its batches do not change. A batch that is complete in all slots is copied
//! to W members and counts; any other one never does (`crates/coordinator/src/sealing.rs`).
//!
//! Promises only grow: a member keeps the latest time that it was asked for. Two quorums may know different
//! revisions that never reached W disks, so the time is also a ballot, as in Paxos: a coordinator counts only
//! promises that are new, and asks for a millisecond more if another one was first. Members refuse a checkpoint
//! whose time is not the latest ([`cortado_stream::Fence`]). Seals have ballots of their own ([`crate::streams::vote`]).
//! Publishers are dropped only by a promise of all members. A node that joins later receives the promises before it gets the
//! job's log, and without that log it neither coordinates the stream nor takes batches of clients.
//!
//! Invariants:
//! - The promised time and generation are at least those of the floors.
//! - Only a frozen publisher has a vote, and no vote has accepted a seal under a higher ballot than it has promised.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use cortado_catalog::Checked;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::Floors;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, frame};
use serde::{Deserialize, Serialize};

use crate::maps::SmallMap;
use crate::streams::vote::{Proposal, Vote};

/// The promises of this node about one stream.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Kept {
    /// Windows that end by this time get no revision any more.
    promised_ms: Option<i64>,
    /// Only publishers with this generation or a later one are accepted.
    generation: u32,
    /// What is retired.
    floors: Option<Floors>,
    /// Publishers of which no new batch is taken.
    frozen: BTreeSet<Edge>,
}

/// The promise of a member, and the entries that it holds and the coordinator has to read before
/// windows are retired.
pub struct Promised {
    /// Windows that end by this time get no revision any more.
    pub before_ms: i64,
    /// Only publishers with this generation or a later one are accepted.
    pub generation: u32,
    /// For each edge of outputs, the number behind the last batch.
    pub outputs: Vec<(Edge, u64)>,
    /// Entries of the job log that open publishers.
    pub publishers: Coverage,
    /// The time that was asked for, if the member had not promised as much before.
    pub granted_ms: Option<i64>,
}

/// This node's promises and floors, for all streams.
#[derive(Debug, Default)]
pub struct Retention {
    streams: BTreeMap<JobId, Kept>,
    /// Votes on the seals of publishers.
    votes: BTreeMap<(JobId, Edge), Vote>,
    /// Floors that are on disk and that the ledger does not follow yet, with the time at which it will. Not stored.
    lingering: SmallMap<JobId, VecDeque<(Duration, Floors)>>,
    /// The last time that was granted, and the node that has asked for it. Not stored.
    granted: SmallMap<JobId, (i64, NodeId)>,
    /// The ticket of each purge in progress, its coordinator and the time of its floors. Not stored.
    purges: SmallMap<JobId, (u64, (NodeId, i64))>,
}

/// How long batches and parts stay after a compaction has replaced them. A reader that takes longer begins again.
const LINGER: Duration = Duration::from_secs(30);

impl Retention {
    pub(crate) fn check_invariants(&self) -> Checked {
        for (job, floors) in self.all_floors() {
            (self.promised(job) >= Some(floors.before_ms)
                && self.generation(job) >= floors.generation)
                .ok_or("more is retired than was promised")?;
        }
        self.votes.iter().try_for_each(|((job, edge), Vote { promised, accepted })| {
            self.is_frozen(*job, *edge).ok_or("a publisher with a vote is not frozen")?;
            accepted.iter().all(|(ballot, _)| ballot <= promised).ok_or("a seal lacks its promise")
        })
    }

    /// Windows that end by this time get no revision any more.
    pub fn promised(&self, job: JobId) -> Option<i64> {
        self.streams.get(&job)?.promised_ms
    }

    /// Promises to store no revision of windows that end by a time, and to accept only publishers of a
    /// generation or later ones. Earlier promises that go further stay.
    pub(crate) fn promise(&mut self, job: JobId, before_ms: i64, generation: u32) {
        let kept = self.streams.entry(job).or_default();
        kept.promised_ms = kept.promised_ms.max(Some(before_ms));
        kept.generation = kept.generation.max(generation);
    }

    /// The lowest generation with which publishers are accepted.
    pub fn generation(&self, job: JobId) -> u32 {
        self.streams.get(&job).map_or(0, |kept| kept.generation)
    }

    /// Asks another node to promise the same about the stream's windows, if anything was promised.
    pub(crate) fn request(&self, job: JobId) -> Option<PeerMessage> {
        let before_ms = self.promised(job)?;
        Some(PeerMessage::Retire { job, before_ms, generation: self.generation(job), due_ms: None })
    }

    /// A node has asked for a time that was not promised before.
    pub(crate) fn grant(&mut self, job: JobId, before_ms: i64, to: NodeId) {
        self.granted.insert(job, (before_ms, to));
    }

    /// That request, if the promise has no checkpoint yet and the node may not know of it.
    pub(crate) fn unfinished(&self, job: JobId, node: NodeId) -> Option<PeerMessage> {
        let promised_ms = self.promised(job)?;
        let is_finished = self.floors(job).is_some_and(|floors| floors.before_ms >= promised_ms);
        let is_known = self.granted.get(&job) == Some(&(promised_ms, node));
        self.request(job).filter(|_| !is_finished && !is_known)
    }

    /// From now on, no new batch of a publisher is taken.
    pub(crate) fn freeze(&mut self, job: JobId, edge: Edge) {
        self.streams.entry(job).or_default().frozen.insert(edge);
    }

    /// Takes in a coordinator's proposal about the seal of a publisher.
    pub(crate) fn consider(&mut self, job: JobId, edge: Edge, proposal: Proposal) {
        let vote = Vote::after(self.votes.remove(&(job, edge)), proposal);
        self.votes.insert((job, edge), vote);
    }

    /// This node's vote on the seal of a publisher.
    pub fn vote(&self, job: JobId, edge: Edge) -> Option<&Vote> {
        self.votes.get(&(job, edge))
    }

    /// Whether no new batch of a publisher is taken.
    pub fn is_frozen(&self, job: JobId, edge: Edge) -> bool {
        self.streams.get(&job).is_some_and(|kept| kept.frozen.contains(&edge))
    }

    /// Publishers of which no new batch is taken.
    pub(crate) fn frozen(&self, job: JobId) -> impl Iterator<Item = Edge> {
        self.streams.get(&job).into_iter().flat_map(|kept| kept.frozen.iter().copied())
    }

    /// What of a stream is retired.
    pub fn floors(&self, job: JobId) -> Option<&Floors> {
        self.streams.get(&job)?.floors.as_ref()
    }

    /// What of all streams is retired.
    pub(crate) fn all_floors(&self) -> impl Iterator<Item = (JobId, &Floors)> {
        self.streams.iter().filter_map(|(job, kept)| Some((*job, kept.floors.as_ref()?)))
    }

    /// Takes floors that are later than the known ones; returns whether they are. Floors contain the
    /// promises, too.
    pub(crate) fn retire(&mut self, job: JobId, floors: Floors) -> bool {
        let kept = self.streams.entry(job).or_default();
        if kept.floors.as_ref().is_some_and(|known| known.before_ms >= floors.before_ms) {
            return false;
        }
        kept.promised_ms = kept.promised_ms.max(Some(floors.before_ms));
        kept.generation = kept.generation.max(floors.generation);
        kept.frozen.retain(|edge| !floors.is_over(*edge));
        self.votes.retain(|(stream, edge), _| *stream != job || !floors.is_over(*edge));
        kept.floors = Some(floors);
        true
    }

    /// The ledger is to follow these floors after a while.
    pub(crate) fn linger(&mut self, now: Duration, job: JobId, floors: Floors) {
        let waiting = self.lingering.get_or_default(job);
        // Floors may be long, so only the next and the newest ones are kept.
        waiting.truncate(1);
        waiting.push_back((now + LINGER, floors));
    }

    /// Takes the floors whose time has come, and the newest ones of streams that need room.
    pub(crate) fn take_lingering(
        &mut self,
        now: Duration,
        is_crowded: impl Fn(JobId) -> bool,
    ) -> Vec<(JobId, Floors)> {
        let mut all = Vec::new();
        self.lingering.retain(|job, waiting| {
            let due = match is_crowded(*job) {
                true => waiting.pop_back(),
                false => waiting.pop_front_if(|(at, _)| now >= *at),
            };
            all.extend(due.map(|(_, floors)| (*job, floors)));
            !waiting.is_empty()
        });
        all
    }

    /// The ledger follows the floors of this time, so it must not go back to earlier ones.
    pub(crate) fn stop_lingering(&mut self, job: JobId, before_ms: i64) {
        if let Some(waiting) = self.lingering.get_mut(&job) {
            waiting.retain(|(_, floors)| floors.before_ms > before_ms);
        }
    }

    /// The ticket of a purge. A repeated one keeps its ticket.
    pub(crate) fn begin_purge(&mut self, job: JobId, asked: (NodeId, i64), fresh: u64) -> u64 {
        let ticket = self
            .purges
            .get(&job)
            .filter(|(_, known)| *known == asked)
            .map_or(fresh, |(ticket, _)| *ticket);
        self.purges.insert(job, (ticket, asked));
        ticket
    }

    pub(crate) fn end_purge(&mut self, ticket: u64) -> Option<(JobId, (NodeId, i64))> {
        self.purges
            .extract_if(|_, (own, _)| *own == ticket)
            .next()
            .map(|(job, (_, asked))| (job, asked))
    }

    pub(crate) fn is_purging(&self) -> bool {
        !self.purges.is_empty()
    }

    /// The first stream after the given one, and all promises about it, for a peer's [`Self::adopt`].
    pub(crate) fn promises_after(&self, after: Option<JobId>) -> Option<(JobId, Bytes)> {
        let (job, kept) = self.streams.iter().find(|(job, _)| Some(**job) > after)?;
        let votes = kept.frozen.iter().filter_map(|edge| Some((edge, self.vote(*job, *edge)?)));
        Some((*job, frame::to_postcard(&(kept, Vec::from_iter(votes)))))
    }

    /// Makes the promises of a peer, too, since this node may have made and lost them. Returns whether more is retired.
    ///
    /// # Errors
    /// If they are not what [`Self::promises_after`] wrote.
    pub(crate) fn adopt(&mut self, job: JobId, promises: &[u8]) -> Result<bool, frame::FrameError> {
        let (theirs, mut votes): (Kept, BTreeMap<Edge, Vote>) = frame::from_postcard(promises)?;
        let has_retired = theirs.floors.is_some_and(|floors| self.retire(job, floors));
        if let Some(before_ms) = theirs.promised_ms {
            self.promise(job, before_ms, theirs.generation);
        }
        for edge in theirs.frozen.into_iter().filter(|edge| edge.is_publisher()) {
            if self.floors(job).is_some_and(|floors| floors.is_over(edge)) {
                continue;
            }
            self.freeze(job, edge);
            let both = self.votes.remove(&(job, edge)).into_iter().chain(votes.remove(&edge));
            self.votes.extend(both.reduce(Vote::join).map(|vote| ((job, edge), vote)));
        }
        Ok(has_retired)
    }

    /// The job was dropped; returns whether anything was known.
    pub(crate) fn forget(&mut self, job: JobId) -> bool {
        self.votes.retain(|(stream, _), _| *stream != job);
        self.lingering.remove(&job);
        self.purges.remove(&job);
        self.granted.remove(&job);
        self.streams.remove(&job).is_some()
    }

    /// The content of the file. The votes follow as a second value, if there are any.
    pub(crate) fn encode(&self) -> Bytes {
        frame::to_postcard_with_tail(&self.streams, &self.votes)
    }

    /// Reads the file.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, frame::FrameError> {
        let (streams, votes) = frame::with_optional_tail(bytes)?;
        Ok(Self { streams, votes, ..Self::default() })
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::stream::Seal;

    use super::*;
    use crate::streams::vote::Ballot;

    const JOB: JobId = JobId(1);

    #[test]
    fn adopted_promises_keep_the_highest_ballot_and_the_accepted_seal() {
        let (edge, seal) = (Edge::publisher("p", 0), Seal { end: 5, ..Seal::default() });
        let ballot = |number| Ballot { number, by: Edge::output("a".parse().unwrap(), 1) };
        let mut own = Retention::default();
        for (number, seal) in [(7, None), (3, Some(seal.clone()))] {
            let mut peer = Retention::default();
            peer.promise(JOB, number as i64, 1);
            peer.freeze(JOB, edge);
            peer.consider(JOB, edge, Proposal { ballot: ballot(number), seal });
            assert_eq!(own.adopt(JOB, &peer.promises_after(None).unwrap().1), Ok(false));
        }
        assert!(own.is_frozen(JOB, edge) && own.promised(JOB) == Some(7));
        let vote = Vote { promised: ballot(7), accepted: Some((ballot(3), seal)) };
        assert_eq!(own.vote(JOB, edge), Some(&vote));
    }

    #[test]
    fn promises_and_floors_only_grow_and_survive_a_restart() {
        let mut retention = Retention::default();
        assert_eq!(retention.promised(JOB), None);
        retention.promise(JOB, 20, 2);
        retention.promise(JOB, 10, 1);
        let (live, over) = (Edge::publisher("p", 0), Edge::publisher("q", 0));
        let floors = |before_ms| {
            let checkpoint = (Edge::output("a".parse().unwrap(), 1), 7);
            Floors { before_ms, checkpoint, generation: 1, floors: vec![(live, 3)] }
        };
        [live, over].into_iter().for_each(|edge| retention.freeze(JOB, edge));
        assert!(retention.retire(JOB, floors(30)));
        assert!(!retention.retire(JOB, floors(30)) && !retention.retire(JOB, floors(5)));
        let retention = Retention::decode(&retention.encode()).unwrap();
        assert_eq!(retention.promised(JOB), Some(30), "what is gone gets no revision either");
        assert_eq!(retention.floors(JOB), Some(&floors(30)));
        assert_eq!((retention.all_floors().count(), retention.generation(JOB)), (1, 2));
        assert!(retention.is_frozen(JOB, live) && !retention.is_frozen(JOB, over));
    }
}
