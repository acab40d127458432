//! One round of work on a set of slots: the worker of each slot, and the outputs that have arrived.
//!
//! Once other workers have shown how long a slot takes, the next owner of each slot that a slow
//! worker still has is asked too ([`slow`]). The first
//! output of a slot is used; all owners compute the same bytes.
//!
//! Work that stores something under a name is *exclusive*: no second node may do it. If its worker fails, the round is *broken*,
//! and the work begins again under another name.
//!
//! Invariants: workers have only `open` slots, no slot is both `open` and `done`, and `bytes` is the sum over `chunks`
//! and `done`.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use cortado_core::Checked;
use cortado_core::coordinator::slow::{self, ASK_AGAIN_AFTER};
use cortado_core::coordinator::{Destination, Facts, Outbox, ShardRequest};
use cortado_protocol::peer::{EdgeCoverage, PeerMessage, Work};
use cortado_protocol::{Coverage, Edge, JobId, NodeId, Slot, SlotSet, frame};
use cortado_views::FoldRequest;
use serde::{Deserialize, Serialize};

use crate::turns::Turns;

/// The least time before a fold for views is slow. Another owner has to read the ids of a whole horizon first.
const VIEWS_PATIENCE: Duration = Duration::from_secs(2);

/// A request to one worker.
#[derive(Debug)]
pub(crate) struct WorkRequest {
    pub(crate) node: NodeId,
    /// Slots that the worker has not answered yet.
    pub(crate) slots: SlotSet,
    pub(crate) at: Duration,
    /// Whether another worker was asked for these slots too, or this request is the backup.
    pub(crate) backed_up: bool,
}

/// Some work, and the slots of each worker.
#[derive(Serialize, Deserialize)]
pub(crate) struct Assignment {
    work: Work,
    wanted: Bytes,
    workers: Vec<(NodeId, SlotSet)>,
}

/// Which owner of a slot is asked first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum First {
    /// Its first worker.
    #[default]
    Worker,
    ThisNode,
    /// The first worker that is not this node.
    Another,
}

/// One round of work on a set of slots.
#[derive(Debug)]
pub(crate) struct SlotRound {
    pub(crate) work: Work,
    /// The tail of each request.
    wanted: Bytes,
    pub(crate) open: SlotSet,
    pub(crate) asked: BTreeMap<u64, WorkRequest>,
    first: First,
    pub(crate) turns: Turns,
    /// Chunks of outputs, by attempt and slot.
    chunks: BTreeMap<(u64, Slot), Vec<Option<Bytes>>>,
    pub(crate) done: BTreeMap<Slot, Bytes>,
    /// Bytes of the chunks and of the complete outputs.
    pub(crate) bytes: usize,
    total: u32,
    began: Option<Duration>,
    /// The time after which an unfinished worker is slow.
    slow_at: Option<Duration>,
    /// For work on shards: the host, the shards and the request, by the slot of the output.
    hosts: BTreeMap<Slot, (NodeId, SlotSet, Bytes)>,
    /// If the work is exclusive: the most slots that a worker has at a time.
    exclusive: Option<usize>,
    pub(crate) is_broken: bool,
}

impl SlotRound {
    /// A fold of windows of a stream; `wanted` goes with each request.
    pub(crate) fn windows(slots: SlotSet, wanted: Bytes) -> Self {
        Self::new(Work::Windows, wanted, slots)
    }

    /// A fold for the views of a stream. Without a destination, its data is in the outputs.
    pub(crate) fn views(slots: SlotSet, request: &FoldRequest, to: Option<Destination>) -> Self {
        match to {
            Some(to) => Self::new(Work::Direct, frame::to_postcard(&(request, to)), slots),
            None => Self::new(Work::Views, frame::to_postcard(request), slots),
        }
    }

    /// One request for each of some hosts and their shards.
    pub(crate) fn at_hosts(
        requests: impl IntoIterator<Item = (NodeId, SlotSet, ShardRequest)>,
    ) -> Self {
        let hosts =
            BTreeMap::from_iter(requests.into_iter().filter_map(|(host, shards, request)| {
                Some((shards.iter().next()?, (host, shards, frame::to_postcard(&request))))
            }));
        let round = Self::new(Work::Shards, Bytes::new(), hosts.keys().copied().collect());
        Self { hosts, ..round.exclusive(1) }
    }

    /// The first requests of a new round, for another node to send.
    pub(crate) fn assignment(&mut self, facts: &Facts, job: JobId) -> Assignment {
        let requests = self.next_requests(facts, job).into_iter();
        let workers = requests.map(|((_, node), slots)| (node, slots)).collect();
        Assignment { work: self.work.clone(), wanted: self.wanted.clone(), workers }
    }

    /// An exclusive round with the workers that another node has chosen.
    pub(crate) fn assigned(
        out: &mut Outbox,
        Assignment { work, wanted, workers }: Assignment,
    ) -> Self {
        let open = workers.iter().fold(SlotSet::EMPTY, |all, (_, slots)| all.or(*slots));
        let due = |(node, slots)| {
            (out.fresh_id(), WorkRequest { node, slots, at: Duration::ZERO, backed_up: false })
        };
        let asked = workers.into_iter().map(due).collect();
        Self { asked, ..Self::new(work, wanted, open).exclusive(open.len()) }
    }

    /// Makes the work exclusive. A worker gets so many slots at a time.
    pub(crate) fn exclusive(self, slots: usize) -> Self {
        Self { exclusive: Some(slots), ..self }
    }

    pub(crate) fn beginning_with(self, first: First) -> Self {
        Self { first, ..self }
    }

    /// The outputs in the order of their slots.
    pub(crate) fn outputs<T: serde::de::DeserializeOwned>(
        &self,
    ) -> Result<Vec<T>, frame::FrameError> {
        self.done.values().map(|bytes| frame::from_postcard(bytes)).collect()
    }

    /// A read of the events of some batches of a stream.
    pub(crate) fn events(slots: SlotSet, edge: Edge, batches: &Coverage) -> Self {
        Self::events_before(slots, edge, batches, None)
    }

    /// The same, without the events from a time on.
    pub(crate) fn events_before(
        slots: SlotSet,
        edge: Edge,
        batches: &Coverage,
        before_ms: Option<i64>,
    ) -> Self {
        Self::new(Work::Events, frame::to_postcard_with_tail(&(edge, batches), &before_ms), slots)
    }

    /// A check whether an owner of each slot has some batches of a stream, or can fetch them. It begins
    /// with the owner of this number.
    pub(crate) fn complete(slots: SlotSet, turn: usize, edge: Edge, batches: &Coverage) -> Self {
        let turns = Turns::beginning_at(slots, turn);
        Self { work: Work::Complete, turns, ..Self::events(slots, edge, batches) }
    }

    fn new(work: Work, wanted: Bytes, open: SlotSet) -> Self {
        let (asked, turns, chunks, done, hosts) = Default::default();
        let (bytes, began, slow_at, exclusive, is_broken) = Default::default();
        Self {
            work,
            wanted,
            open,
            asked,
            first: First::Worker,
            turns,
            chunks,
            done,
            bytes,
            total: open.len() as u32,
            began,
            slow_at,
            hosts,
            exclusive,
            is_broken,
        }
    }

    pub(crate) fn check_invariants(&self) -> Checked {
        let is_open = |asked: &WorkRequest| self.open.contains_all(asked.slots);
        self.asked.values().all(is_open).ok_or("a worker has a slot that is not open")?;
        self.done.keys().all(|slot| !self.open.contains(*slot)).ok_or("an open slot is done")?;
        let all = self.chunks.values().flatten().flatten().chain(self.done.values());
        (all.map(Bytes::len).sum::<usize>() == self.bytes).ok_or("outputs are miscounted")
    }

    /// Open slots that no worker has.
    fn unasked(&self) -> SlotSet {
        self.asked.values().fold(self.open, |open, asked| open.minus(asked.slots))
    }

    /// Measures the round, and sets `slow_at` when enough slots are done.
    fn watch(&mut self, now: Duration) {
        let began = *self.began.get_or_insert(now);
        let patience = slow::patience(self.done.len() as u64, self.total.into(), now - began);
        let is_of_views = matches!(self.work, Work::Views | Work::Direct);
        let least = if is_of_views { VIEWS_PATIENCE } else { Duration::ZERO };
        self.slow_at = self.slow_at.or(patience.map(|patience| began + patience.max(least)));
    }

    /// Each slow worker without a backup, and its open slots.
    fn take_slow(&mut self, now: Duration) -> Vec<(NodeId, SlotSet)> {
        if self.slow_at.is_none_or(|at| now < at) || self.exclusive.is_some() {
            return Vec::new();
        }
        let slow = self.asked.values_mut().filter(|asked| !asked.backed_up);
        slow.map(|asked| {
            asked.backed_up = true;
            (asked.node, asked.slots)
        })
        .collect()
    }

    pub(crate) fn take(&mut self, attempt: u64, slot: Slot, chunk: (u32, u32), bytes: Bytes) {
        let (chunk, chunks) = (chunk.0 as usize, chunk.1 as usize);
        let asked = self.asked.get(&attempt);
        if asked.is_none_or(|asked| !asked.slots.contains(slot))
            || chunk >= chunks
            || chunks > 1 << 16
        {
            return;
        }
        let received = self.chunks.entry((attempt, slot)).or_default();
        received.resize(chunks, None);
        self.bytes += bytes.len();
        let before = received[chunk].replace(bytes);
        self.bytes -= before.map_or(0, |before| before.len());
        if received.iter().any(Option::is_none) {
            return;
        }
        let mut received = self.chunks.remove(&(attempt, slot)).unwrap_or_default();
        let whole = if let [Some(only)] = &mut received[..] {
            std::mem::take(only)
        } else {
            let mut whole = BytesMut::new();
            received.iter().flatten().for_each(|chunk| whole.extend_from_slice(chunk));
            whole.freeze()
        };
        // The other workers' outputs are not needed any more.
        self.leave_out(SlotSet::one(slot));
        self.done.insert(slot, whole);
    }

    /// Gives up an attempt whose worker lacks something, and returns the slots for which it lacks it:
    /// their next owners have to be asked. The worker is asked again for its other slots, because it may
    /// be the only one that can complete them.
    pub(crate) fn pass_on(&mut self, attempt: u64, missing: &[EdgeCoverage]) -> Option<SlotSet> {
        let asked = self.asked.get(&attempt)?.slots;
        let lacked = missing.iter().fold(SlotSet::EMPTY, |all, gap| all.or(gap.slots)).and(asked);
        // A worker without the specification can do nothing.
        let nothing_works = missing.iter().any(|gap| gap.edge == Edge::JOB);
        let slots = if nothing_works || lacked.is_empty() { asked } else { lacked };
        self.turns.pass_on(slots);
        self.give_up(attempt);
        Some(slots)
    }

    /// Whether no owner could complete some slot. Perhaps a publisher that is gone has to be sealed first.
    pub(crate) fn has_tried_all_owners(&self, facts: &Facts) -> bool {
        !self.is_broken && !self.turns.exhausted(facts).is_empty()
    }

    /// Waits no longer for outputs of these slots.
    pub(crate) fn leave_out(&mut self, slots: SlotSet) {
        self.open = self.open.minus(slots);
        self.asked.values_mut().for_each(|asked| asked.slots = asked.slots.minus(slots));
        self.asked.retain(|_, asked| !asked.slots.is_empty());
        self.drop_chunks(|(_, slot)| slots.contains(slot));
    }

    /// Gives up an attempt; its slots are asked for again.
    pub(crate) fn give_up(&mut self, attempt: u64) -> bool {
        self.drop_chunks(|(share, _)| share == attempt);
        let was_asked = self.asked.remove(&attempt).is_some();
        self.is_broken |= was_asked && self.exclusive.is_some();
        was_asked
    }

    /// Gives up all attempts at these nodes.
    pub(crate) fn give_up_of(&mut self, gone: impl Fn(NodeId) -> bool) {
        let asked = self.asked.iter().filter(|(_, asked)| gone(asked.node));
        let attempts: Vec<_> = asked.map(|(attempt, _)| *attempt).collect();
        for attempt in attempts {
            self.give_up(attempt);
        }
    }

    fn drop_chunks(&mut self, which: impl Fn((u64, Slot)) -> bool) {
        let dropped = self.chunks.extract_if(.., |share, _| which(*share));
        let chunks = dropped.flat_map(|(_, chunks)| chunks).flatten();
        self.bytes -= chunks.map(|chunk| chunk.len()).sum::<usize>();
    }

    /// Sends each open slot that no worker has to one of its owners, beginning with the first, and
    /// repeats the requests that are due.
    pub(crate) fn ask(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let mut open = self.hosts.iter().filter(|(slot, _)| self.open.contains(**slot));
        self.is_broken |= open.any(|(_, (host, ..))| facts.members.is_lost(*host));
        if self.is_broken {
            return;
        }
        self.watch(facts.now);
        for ((backed_up, node), share) in self.next_requests(facts, job) {
            // At time zero, the request is due at once.
            let (attempt, at) = (out.fresh_id(), Duration::ZERO);
            self.asked.insert(attempt, WorkRequest { node, slots: share, at, backed_up });
        }
        let is_due =
            |asked: &WorkRequest| asked.at.is_zero() || facts.now >= asked.at + ASK_AGAIN_AFTER;
        for (&attempt, asked) in self.asked.iter_mut().filter(|(_, asked)| is_due(asked)) {
            asked.at = facts.now;
            let own = asked.slots.iter().next().and_then(|slot| self.hosts.get(&slot));
            let (slots, tail) =
                own.map_or((asked.slots, &self.wanted), |(_, shards, request)| (*shards, request));
            let work = self.work.clone();
            let message = PeerMessage::Work { job, attempt, slots, ends: Vec::new(), work };
            out.send_with(asked.node, message, tail.clone());
        }
    }

    /// The next requests: slots by node, and by whether the node is a backup of a slow worker.
    fn next_requests(&mut self, facts: &Facts, job: JobId) -> BTreeMap<(bool, NodeId), SlotSet> {
        if !self.hosts.is_empty() {
            let at_host = |slot| ((false, self.hosts[&slot].0), SlotSet::one(slot));
            return self.unasked().iter().map(at_host).collect();
        }
        let placement = facts.placement(job);
        let me = facts.config.node;
        let owner = |slot, turn| placement.workers(slot).cycle().nth(turn).unwrap_or(me);
        let mut wanted: BTreeMap<_, SlotSet> = BTreeMap::new();
        for slot in self.unasked().iter() {
            let first = placement.workers(slot).position(|owner| match self.first {
                First::Worker => true,
                First::ThisNode => owner == me,
                First::Another => owner != me,
            });
            let turn = first.unwrap_or(0) + self.turns.of(slot);
            wanted.entry((false, owner(slot, turn))).or_default().insert(slot);
        }
        if let Some(most) = self.exclusive {
            wanted.retain(|(_, node), _| self.asked.values().all(|asked| asked.node != *node));
            wanted.values_mut().for_each(|share| *share = share.iter().take(most).collect());
        }
        for (slow, share) in self.take_slow(facts.now) {
            tracing::info!(%job, node = %slow, slots = share.len(), "slow: the next owners are asked too");
            for slot in share.iter() {
                let mut owners = placement.workers(slot);
                let turn = owners.position(|owner| owner == slow).unwrap_or_default();
                let next = owner(slot, turn + 1);
                if next != slow {
                    wanted.entry((true, next)).or_default().insert(slot);
                }
            }
        }
        wanted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::from_secs(7);

    fn slots(numbers: &[u8]) -> SlotSet {
        numbers.iter().map(|number| Slot(*number)).collect()
    }

    fn round_of(numbers: &[u8]) -> SlotRound {
        SlotRound::windows(slots(numbers), Bytes::new())
    }

    fn node(name: &str) -> NodeId {
        name.parse().unwrap()
    }

    fn ask(round: &mut SlotRound, attempt: u64, name: &str, numbers: &[u8], backed_up: bool) {
        let (node, slots) = (node(name), slots(numbers));
        round.asked.insert(attempt, WorkRequest { node, slots, at: START, backed_up });
    }

    #[test]
    fn slots_of_a_slow_worker_are_asked_of_others_once_and_the_first_output_is_used() {
        let mut round = round_of(&[0, 1, 2, 3]);
        ask(&mut round, 1, "a", &[0, 1], false);
        ask(&mut round, 2, "b", &[2, 3], false);
        round.watch(START);
        assert_eq!(
            round.take_slow(START + Duration::from_secs(3600)),
            [],
            "nothing to compare with"
        );
        for slot in [0, 1] {
            round.take(1, Slot(slot), (0, 1), Bytes::from_static(b"a"));
        }
        let sampled = Duration::from_secs(1);
        round.watch(START + sampled);
        let slow_at = START + 2 * 3 * sampled + slow::SLOW_AFTER;
        assert_eq!(round.take_slow(slow_at - Duration::from_millis(1)), []);
        assert_eq!(round.take_slow(slow_at), [(node("b"), slots(&[2, 3]))]);
        assert_eq!(round.take_slow(slow_at), []);
        ask(&mut round, 3, "c", &[2, 3], true);
        assert_eq!(round.take_slow(slow_at), [], "no third one");

        // Chunks of different workers are not mixed, and chunks that arrive after the output are
        // ignored.
        round.take(2, Slot(2), (0, 2), Bytes::from_static(b"b"));
        round.take(3, Slot(2), (1, 2), Bytes::from_static(b"d"));
        assert!(!round.done.contains_key(&Slot(2)));
        round.take(3, Slot(2), (0, 2), Bytes::from_static(b"c"));
        assert_eq!(round.done[&Slot(2)], "cd");
        round.take(2, Slot(2), (1, 2), Bytes::from_static(b"b"));
        assert_eq!(round.done[&Slot(2)], "cd");
        assert!(round.chunks.is_empty());
        // The slow worker may still be the first to answer the other slots.
        round.take(2, Slot(3), (0, 1), Bytes::from_static(b"b"));
        assert!(round.open.is_empty() && round.asked.is_empty());
    }

    #[test]
    fn a_slow_worker_keeps_its_slots_if_its_backup_fails() {
        let mut round = round_of(&[0, 1]);
        ask(&mut round, 1, "a", &[0, 1], true);
        ask(&mut round, 2, "b", &[0, 1], true);
        assert_eq!(round.pass_on(2, &[lacks(Edge::table(0), &[0, 1])]), Some(slots(&[0, 1])));
        assert!(round.unasked().is_empty());
        assert_eq!(round.pass_on(1, &[lacks(Edge::table(0), &[0, 1])]), Some(slots(&[0, 1])));
        assert_eq!((round.unasked(), round.turns.of(Slot(0))), (slots(&[0, 1]), 2));
    }

    fn lacks(edge: Edge, numbers: &[u8]) -> EdgeCoverage {
        EdgeCoverage { edge, slots: slots(numbers), coverage: Coverage::range(0, 1) }
    }

    /// Each of two workers lacks something of another slot. If both slots were passed on together, no
    /// worker would ever complete them.
    #[test]
    fn only_what_a_worker_lacks_is_asked_of_the_next_one() {
        let mut round = round_of(&[0, 1, 2]);
        ask(&mut round, 1, "a", &[0, 1, 2], false);
        let missing = [lacks(Edge::table(0), &[1]), lacks(Edge::table(1), &[1, 7])];
        assert_eq!(round.pass_on(1, &missing), Some(slots(&[1])));
        assert_eq!(
            (round.unasked(), &round.turns),
            (slots(&[0, 1, 2]), &Turns::beginning_at(slots(&[1]), 1))
        );

        ask(&mut round, 2, "a", &[0, 2], false);
        let without_specification = [lacks(Edge::JOB, &[])];
        assert_eq!(round.pass_on(2, &without_specification), Some(slots(&[0, 2])));
        assert_eq!(round.pass_on(2, &without_specification), None, "given up before");
    }
}
