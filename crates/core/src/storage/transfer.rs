//! Transfer: entries that peers fetch from this node's log. The router calls it.
//!
//! Only as much is read as the link to the peer takes now. A link drops what does not fit, and the peer would
//! conclude that this node has no more. The fetches of one peer take turns, so that a long one does not delay
//! the others. A fetch that is not urgent gets a small part of the link.

use std::collections::{BTreeMap, VecDeque};

use cortado_protocol::entry::Entry;
use cortado_protocol::peer::{EdgeCoverage, PeerMessage};
use cortado_protocol::{Coverage, EntryKey, NodeId, SlotSet};

use crate::cluster::room::Room;
use crate::facts::Facts;
use crate::jobs::purpose::{Fetch, Purpose};
use crate::jobs::task::{Task, TaskOutput};
use crate::maps::SmallMap;
use crate::outbox::Outbox;
use crate::storage::excerpt::Excerpt;

/// Bytes sent for one fetch; the peer fetches the rest again.
const FETCH_BYTES: usize = 24 << 20;
/// A fetch that is not urgent gets one of this many parts of the link's window. Other messages to the peer
/// wait behind these bytes, on the link and at its disk.
const PARTS: usize = 32;
/// Most bytes of a frame beside its entry.
const FRAME_BYTES: usize = 128;

/// A fetch, and the part of it that was not read yet.
struct Open {
    fetch: Fetch,
    wanted: VecDeque<EdgeCoverage>,
    /// Bytes that may still be sent for it.
    left: usize,
    /// The entries that are being read, and their bytes.
    reading: Vec<(EntryKey, SlotSet)>,
    bytes: usize,
}

/// The requests of peers for entries that are being served.
#[derive(Default)]
pub(crate) struct Transfers {
    /// Fetches of each peer, the next one first.
    waiting: SmallMap<NodeId, VecDeque<Open>>,
    /// Those of all peers for which entries are being read.
    reading: Vec<Open>,
}

impl Transfers {
    /// A peer wants entries.
    pub(crate) fn fetch(
        &mut self,
        facts: &Facts,
        fetch: Fetch,
        wanted: &[EdgeCoverage],
        urgent: bool,
    ) {
        let left = if urgent { FETCH_BYTES } else { facts.config.memory.link.div_ceil(PARTS) };
        let wanted = wanted.iter().cloned().collect();
        let open = Open { fetch, wanted, left, reading: Vec::new(), bytes: 0 };
        self.waiting.get_or_default(fetch.from).push_back(open);
    }

    /// Peers with unfinished fetches.
    pub(crate) fn peers(&self) -> Vec<NodeId> {
        self.waiting.keys().copied().collect()
    }

    /// Reads entries for a peer, as far as its link has room. Returns the fetches that are complete.
    pub(crate) fn serve(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (peer, mut room): (NodeId, Room),
    ) -> Vec<Fetch> {
        let mut ended = Vec::new();
        let Some(waiting) = self.waiting.get_mut(&peer) else { return ended };
        let reading = self.reading.iter().filter(|open| open.fetch.from == peer);
        room.taken += reading.map(|open| open.bytes).sum::<usize>();
        while let Some(mut open) = waiting.pop_front() {
            let entries = open.next(facts, &mut room);
            if !entries.is_empty() {
                out.run(Task::Excerpts(entries), Purpose::Fetch(open.fetch));
                self.reading.push(open);
            } else if open.wanted.is_empty() || open.left == 0 {
                ended.push(open.fetch);
            } else {
                waiting.push_front(open);
                break;
            }
        }
        if waiting.is_empty() {
            self.waiting.remove(&peer);
        }
        ended
    }

    /// Entries were read: sends those for which the link still has room. The others are read again.
    pub(crate) fn send(&mut self, out: &mut Outbox, fetch: Fetch, output: TaskOutput, room: Room) {
        let Some(at) = self.reading.iter().position(|open| open.fetch == fetch) else { return };
        let mut open = self.reading.swap_remove(at);
        let asked = std::mem::take(&mut open.reading);
        open.bytes = 0;
        match output {
            TaskOutput::Entries(entries) => open.send(out, entries, room),
            // The damaged ones are known now. The others are read again.
            TaskOutput::Unreadable(_) => asked.iter().for_each(|located| open.put_back(*located)),
            other => tracing::error!(?other, "reading entries gave something else"),
        }
        self.waiting.get_or_default(fetch.from).push_back(open);
    }

    /// The peer can't be reached, or was restarted: drops its fetches.
    pub(crate) fn give_up(&mut self, peer: NodeId) {
        self.waiting.remove(&peer);
        self.reading.retain(|open| open.fetch.from != peer);
    }
}

impl Open {
    /// The next entries, as many as there is room for.
    fn next(&mut self, facts: &Facts, room: &mut Room) -> Vec<Excerpt> {
        // One record may be wanted for several groups of slots; it is sent only once.
        let mut found: BTreeMap<_, (EntryKey, SlotSet)> = BTreeMap::new();
        while let Some(part) = self.wanted.front_mut() {
            let job = self.fetch.job;
            let records =
                facts.ledger.edge(job, part.edge).into_iter().flat_map(|e| e.wanted(part));
            let mut stopped_at = None;
            for (number, record, slots) in records {
                let len = record.len as usize + FRAME_BYTES;
                let is_new = !found.contains_key(&record);
                if is_new && (self.bytes >= self.left || !room.take(len)) {
                    stopped_at = Some(number);
                    break;
                }
                self.bytes += if is_new { len } else { 0 };
                let key = EntryKey { job, edge: part.edge, number };
                let (_, all) = found.entry(record).or_insert((key, SlotSet::EMPTY));
                *all = all.or(slots);
            }
            let Some(number) = stopped_at else {
                self.wanted.pop_front();
                continue;
            };
            // If another record of this number was chosen before, it is sent twice.
            part.coverage = part.coverage.minus(&Coverage::range(0, number));
            break;
        }
        self.reading = found.values().copied().collect();
        let excerpt = |(record, (key, slots)): (_, (EntryKey, _))| {
            let edge = facts.ledger.edge(key.job, key.edge);
            let fingerprint = edge.and_then(|edge| edge.fingerprint(key.number, record));
            Excerpt { located: (key, record, slots), fingerprint }
        };
        found.into_iter().map(excerpt).collect()
    }

    /// An entry was not sent: it is read again.
    fn put_back(&mut self, (key, slots): (EntryKey, SlotSet)) {
        let coverage = Coverage::range(key.number, key.number + 1);
        self.wanted.push_front(EdgeCoverage { edge: key.edge, slots, coverage });
    }

    fn send(&mut self, out: &mut Outbox, entries: Vec<Entry>, mut room: Room) {
        for entry in entries {
            let (key, slots) = (entry.head.key, entry.head.slots);
            let bytes = entry.encode();
            let len = bytes.len() + FRAME_BYTES;
            if !room.take(len) {
                self.put_back((key, slots));
                continue;
            }
            self.left = self.left.saturating_sub(len);
            out.send_with(self.fetch.from, PeerMessage::Moved, bytes);
        }
    }
}

impl Fetch {
    /// Sends the peer the end of its fetch.
    pub(crate) fn end(self, facts: &Facts, out: &mut Outbox, idle_ms: Option<u64>) {
        let Self { from, job, round } = self;
        let lost_log = !facts.vouches(facts.config.node);
        out.send(from, PeerMessage::Fetched { job, round, idle_ms, lost_log });
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cortado_protocol::{Edge, JobId};

    use super::*;
    use crate::outbox::Out;
    use crate::storage::record::RecordRef;
    use crate::testing::facts_of;

    const JOB: JobId = JobId(1);
    const LEN: usize = 1_000;
    const AMPLE: Room = Room { taken: 0, window: 1 << 20 };

    fn entry(number: u64) -> Entry {
        let key = EntryKey { job: JOB, edge: Edge::JOB, number };
        Entry::meta(key, Bytes::from(vec![7; LEN]))
    }

    /// Node `a`, which holds ten entries of a job, and a fetch of all of them by `b`.
    fn bench(urgent: bool) -> (Facts, Transfers, Fetch) {
        let mut facts = facts_of(&["a", "b", "c"]);
        for number in 0..10 {
            let record = RecordRef { segment: 1, offset: number as u32 * 2_000, len: LEN as u32 };
            facts.ledger.restore(&entry(number).head, record);
        }
        let fetch = Fetch { from: "b".parse().unwrap(), job: JOB, round: 1 };
        let mut transfers = Transfers::default();
        let coverage = Coverage::range(0, 100);
        let wanted = EdgeCoverage { edge: Edge::JOB, slots: SlotSet::META, coverage };
        facts.config.memory.link = PARTS * 2 * LEN;
        transfers.fetch(&facts, fetch, &[wanted], urgent);
        (facts, transfers, fetch)
    }

    /// The numbers of the entries that are to be read.
    fn read(out: &mut Outbox) -> Vec<u64> {
        match out.next() {
            Some(Out::Run(_, task, _)) => match *task {
                Task::Excerpts(all) => all.iter().map(|one| one.located.0.number).collect(),
                _ => panic!("another task"),
            },
            _ => Vec::new(),
        }
    }

    fn sent(out: &mut Outbox) -> usize {
        std::iter::from_fn(|| out.next()).filter(|out| matches!(out, Out::Send(..))).count()
    }

    /// A link with a window for three entries, of which some bytes are taken.
    fn room(taken: usize) -> Room {
        Room { taken, window: 4 * LEN }
    }

    #[test]
    fn a_fetch_ends_when_everything_was_sent_however_little_the_link_takes() {
        let (facts, mut transfers, fetch) = bench(true);
        let mut out = Outbox::new(1);
        assert!(transfers.serve(&facts, &mut out, (fetch.from, room(4 * LEN))).is_empty());
        assert_eq!(read(&mut out), [0; 0], "nothing is read that can't be sent");
        let mut numbers = Vec::new();
        let mut taken = [0, LEN, 2 * LEN, 3 * LEN].into_iter().cycle();
        let ended = loop {
            let taken = taken.next().unwrap();
            let ended = transfers.serve(&facts, &mut out, (fetch.from, room(taken)));
            if !ended.is_empty() {
                break ended;
            }
            let wanted = read(&mut out);
            let output = TaskOutput::Entries(wanted.iter().map(|number| entry(*number)).collect());
            // A part of the room was taken meanwhile.
            transfers.send(&mut out, fetch, output, room(taken + LEN));
            let count = sent(&mut out);
            numbers.extend_from_slice(&wanted[..count]);
        };
        assert_eq!(ended, [fetch]);
        numbers.sort_unstable();
        assert_eq!(numbers, (0..10).collect::<Vec<_>>());
        assert!(transfers.peers().is_empty());
    }

    #[test]
    fn a_fetch_that_is_not_urgent_leaves_most_of_the_link_to_others() {
        let (facts, mut transfers, fetch) = bench(false);
        let (mut out, room) = (Outbox::new(1), AMPLE);
        assert!(transfers.serve(&facts, &mut out, (fetch.from, room)).is_empty());
        assert_eq!(read(&mut out), [0, 1]);
        transfers.send(&mut out, fetch, TaskOutput::Entries(vec![entry(0), entry(1)]), room);
        assert_eq!(transfers.serve(&facts, &mut out, (fetch.from, room)), [fetch]);
    }

    #[test]
    fn what_could_not_be_read_together_is_read_again() {
        let (facts, mut transfers, fetch) = bench(true);
        let mut out = Outbox::new(1);
        assert!(transfers.serve(&facts, &mut out, (fetch.from, AMPLE)).is_empty());
        let wanted = read(&mut out);
        transfers.send(&mut out, fetch, TaskOutput::Unreadable(Vec::new()), room(0));
        assert!(transfers.serve(&facts, &mut out, (fetch.from, AMPLE)).is_empty());
        let mut again = read(&mut out);
        again.sort_unstable();
        assert_eq!(again, wanted);
    }
}
