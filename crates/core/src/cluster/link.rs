//! Links: numbered messages to and from each peer, in order, across reconnects. The router owns
//! them.
//!
//! A sender numbers its messages for each receiver, keeps the unacknowledged ones and sends them
//! again after a reconnect. A receiver handles each number once, in order, and acknowledges all
//! numbers below one. Numbers belong to the sender's *boot*, so a restarted sender never reuses
//! one.
//!
//! A link only saves work and promises nothing: a component that needs an answer asks again (the
//! end-to-end argument, Saltzer, Reed, Clark 1984). So a link may drop messages when its window is
//! full. Outputs of slots wait for room instead, because they were expensive to compute.
//!
//! Invariants of each outbound link: the unacknowledged numbers ascend and are below `next`, and `bytes` and
//! `later_bytes` are the sums of their queues.

use std::collections::VecDeque;

use bytes::Bytes;
use cortado_catalog::Checked;
use cortado_protocol::limits::PEER_FRAME_BYTES;
use cortado_protocol::peer::{Hello, LinkFrame, PeerMessage};
use cortado_protocol::{NodeId, frame};

use crate::cluster::room::Room;
use crate::maps::SmallMap;

#[derive(Default)]
struct Outbound {
    next: u64,
    unacked: VecDeque<(u64, Bytes)>,
    bytes: usize,
    /// Messages without a number, which wait for room in the window.
    later: VecDeque<(PeerMessage, Bytes)>,
    /// Bytes of their tails.
    later_bytes: usize,
    up: bool,
    /// How often the queue, or a message in it, was dropped.
    losses: u64,
    /// The link broke because the peer called a message misbehaviour.
    refused: bool,
    /// The number of the last message that the peer called misbehaviour.
    refused_at: Option<u64>,
}

struct Inbound {
    boot: u64,
    expected: u64,
    conn: u64,
}

#[derive(Default)]
pub(crate) struct Links {
    outbound: SmallMap<NodeId, Outbound>,
    inbound: SmallMap<NodeId, Inbound>,
    /// Connections of peers that are not members yet: the newest of each.
    early: SmallMap<NodeId, (u64, Hello)>,
    /// Unacknowledged bytes to one peer beyond which no entries are queued. Beyond twice as many, the
    /// queue is dropped.
    window: usize,
    /// Most bytes that wait for room in the window of one peer. Beyond it, the queue is dropped.
    waiting: usize,
    /// A planted fault that the simulator has to find; see [`crate::PlantedBug::ReuseNumbers`].
    reuse_numbers: bool,
}

/// What happens to a message that does not fit in the window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overflow {
    /// It is queued all the same: it is short, or something waits for it.
    Queue,
    /// It waits for room, unless too much waits already.
    Wait,
    /// It waits for room, however much waits: a round of a stream may have any size, and its coordinator asks for
    /// one at a time.
    WaitAlways,
    /// It is dropped.
    Drop,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Pushed {
    /// Queued; write this frame now.
    Write(Bytes),
    /// Queued; it is written when the link is up, or has room for it.
    Waits,
    /// Not queued: too many bytes are unacknowledged.
    Dropped,
    /// Not queued: the peer would refuse the frame. Returns the message.
    TooLarge(Box<PeerMessage>),
}

impl Links {
    /// No links yet, with this window for each, and this many bytes that may wait for room in it.
    /// `reuse_numbers` is a planted fault: after a restart, numbers start from zero under the old boot.
    pub(crate) fn new(window: usize, waiting: usize, reuse_numbers: bool) -> Self {
        Self { window, waiting, reuse_numbers, ..Self::default() }
    }

    pub(crate) fn check_invariants(&self) -> Checked {
        for link in self.outbound.values() {
            let numbers = link.unacked.iter().map(|(number, _)| *number).chain([link.next]);
            numbers.is_sorted_by(|a, b| a < b).ok_or("a link has used a number twice")?;
            let unacked: usize = link.unacked.iter().map(|(_, frame)| frame.len()).sum();
            let later: usize = link.later.iter().map(|(_, tail)| tail.len()).sum();
            ((unacked, later) == (link.bytes, link.later_bytes))
                .ok_or("the bytes of a link are miscounted")?;
        }
        Ok(())
    }

    /// Most unacknowledged bytes to any peer.
    pub(crate) fn longest(&self) -> usize {
        self.outbound.values().map(|link| link.bytes).max().unwrap_or_default()
    }

    /// The room for entries to the peer.
    pub(crate) fn room(&self, peer: NodeId) -> Room {
        let taken = self.outbound.get(&peer).map_or(0, |link| link.bytes);
        Room { taken, window: self.window }
    }

    /// The room for messages that wait for it. The other half of the window is left to new batches.
    fn room_of_waiting(&self, peer: NodeId) -> Room {
        let Room { taken, window } = self.room(peer);
        Room { taken, window: window / 2 }
    }

    /// Numbers and queues a message.
    pub(crate) fn push(
        &mut self,
        peer: NodeId,
        message: PeerMessage,
        tail: &Bytes,
        overflow: Overflow,
    ) -> Pushed {
        match overflow {
            Overflow::Queue => {}
            Overflow::Drop if self.room(peer).take(tail.len()) => {}
            Overflow::Drop => return Pushed::Dropped,
            Overflow::Wait | Overflow::WaitAlways => {
                let fits = self.room_of_waiting(peer).take(tail.len());
                let link = self.outbound.get_or_default(peer);
                if !fits || !link.later.is_empty() {
                    if overflow == Overflow::WaitAlways
                        || link.later_bytes + tail.len() <= self.waiting
                    {
                        link.later_bytes += tail.len();
                        link.later.push_back((message, tail.clone()));
                        return Pushed::Waits;
                    }
                    link.clear();
                }
            }
        }
        self.queue(peer, message, tail)
    }

    fn queue(&mut self, peer: NodeId, message: PeerMessage, tail: &[u8]) -> Pushed {
        let link = self.outbound.get_or_default(peer);
        let seq = link.next;
        let head = LinkFrame::Message { seq, message };
        let bytes = frame::encode(&head, tail);
        if !frame::fits(&bytes, PEER_FRAME_BYTES) {
            let LinkFrame::Message { message, .. } = head else { return Pushed::Dropped };
            return Pushed::TooLarge(Box::new(message));
        }
        if link.bytes + tail.len() > 2 * self.window {
            link.clear();
        }
        link.next += 1;
        link.bytes += bytes.len();
        link.unacked.push_back((seq, bytes.clone()));
        if link.up { Pushed::Write(bytes) } else { Pushed::Waits }
    }

    /// The lowest number that this node still has for the peer; its hello names it.
    pub(crate) fn resume(&self, peer: NodeId) -> u64 {
        self.outbound.get(&peer).map_or(0, |l| l.unacked.front().map_or(l.next, |(seq, _)| *seq))
    }

    /// The link to the peer is ready. Returns the frames to write, oldest first, and a message that is
    /// dropped because the peer called it misbehaviour twice.
    pub(crate) fn up(&mut self, peer: NodeId, expected: u64) -> (Vec<Bytes>, Option<PeerMessage>) {
        let link = self.outbound.get_or_default(peer);
        link.up = true;
        link.acked(expected);
        let refused = link.take_refused(expected);
        if !self.reuse_numbers {
            link.renumber(expected);
        }
        // All of the queue is written below.
        self.queue_waiting(peer);
        let queued = self.outbound.get(&peer).into_iter().flat_map(|link| &link.unacked);
        (queued.map(|(_, bytes)| bytes.clone()).collect(), refused)
    }

    /// Queues waiting messages while there is room. Returns the frames to write.
    fn queue_waiting(&mut self, peer: NodeId) -> Vec<Bytes> {
        let mut frames = Vec::new();
        loop {
            let mut room = self.room_of_waiting(peer);
            let Some(link) = self.outbound.get_mut(&peer) else { return frames };
            let fitting = link.later.pop_front_if(|(_, tail)| room.take(tail.len()));
            let Some((message, tail)) = fitting else { return frames };
            link.later_bytes -= tail.len();
            match self.queue(peer, message, &tail) {
                Pushed::Write(frame) => frames.push(frame),
                Pushed::Waits | Pushed::Dropped => {}
                // Outputs travel in parts, each of which fits.
                Pushed::TooLarge(message) => tracing::error!(%peer, ?message, "too large to send"),
            }
        }
    }

    /// The link to the peer broke. `refused`: the peer called a message misbehaviour.
    pub(crate) fn down(&mut self, peer: NodeId, refused: bool) {
        if let Some(link) = self.outbound.get_mut(&peer) {
            link.up = false;
            link.refused |= refused;
        }
    }

    /// The peer has handled everything below `next`. Returns frames that fit now, to write.
    pub(crate) fn acked(&mut self, peer: NodeId, next: u64) -> Vec<Bytes> {
        if let Some(link) = self.outbound.get_mut(&peer) {
            link.acked(next);
        }
        self.queue_waiting(peer)
    }

    /// The peer is down: drops its queue, whose messages would be outdated later.
    pub(crate) fn give_up(&mut self, peer: NodeId) {
        if let Some(link) = self.outbound.get_mut(&peer) {
            link.clear();
        }
    }

    /// How often queued messages to the peer were dropped. While the number stays the same, all
    /// queued messages arrive, unless the peer is restarted.
    pub(crate) fn losses(&self, peer: NodeId) -> u64 {
        self.outbound.get(&peer).map_or(0, |link| link.losses)
    }

    /// Number of the first message that the peer has not acknowledged, if there is one.
    pub(crate) fn oldest_unacknowledged(&self, peer: NodeId) -> Option<u64> {
        self.outbound.get(&peer)?.unacked.front().map(|(seq, _)| *seq)
    }

    /// Keeps an inbound hello until its peer is a member.
    pub(crate) fn keep_early(&mut self, conn: u64, hello: Hello) {
        self.early.insert(hello.node, (conn, hello));
    }

    /// Removes and returns the hellos kept of these peers.
    pub(crate) fn take_early(&mut self, members: &[NodeId]) -> Vec<(u64, Hello)> {
        members.iter().filter_map(|member| self.early.remove(member)).collect()
    }

    pub(crate) fn closed(&mut self, conn: u64) {
        self.early.retain(|_, (early, _)| *early != conn);
    }

    /// Accepts an inbound hello; returns the next expected number.
    pub(crate) fn accept(&mut self, conn: u64, hello: &Hello) -> u64 {
        let known = self.inbound.get(&hello.node).filter(|link| link.boot == hello.boot);
        let expected = known.map_or(hello.seq, |link| link.expected.max(hello.seq));
        self.inbound.insert(hello.node, Inbound { boot: hello.boot, expected, conn });
        expected
    }

    /// Whether to handle a message with this number; if so, advances the expected number. Numbers
    /// that were handled before, and messages of a replaced connection, are not handled.
    pub(crate) fn expects(&mut self, conn: u64, from: NodeId, seq: u64) -> bool {
        match self.inbound.get_mut(&from) {
            Some(link) if link.conn == conn && seq >= link.expected => {
                link.expected = seq + 1;
                true
            }
            _ => false,
        }
    }

    /// The next expected number of a peer, for the acknowledgement.
    pub(crate) fn expected(&self, from: NodeId) -> u64 {
        self.inbound.get(&from).map_or(0, |link| link.expected)
    }
}

/// The message in a queued frame, and its tail.
fn queued(frame: &Bytes) -> Option<(PeerMessage, Bytes)> {
    match frame::decode(&frame.slice(frame::PREFIX_BYTES..)) {
        Ok((LinkFrame::Message { message, .. }, tail)) => Some((message, tail)),
        _ => None,
    }
}

impl Outbound {
    fn acked(&mut self, next: u64) {
        while let Some((_, bytes)) = self.unacked.pop_front_if(|(seq, _)| *seq < next) {
            self.bytes -= bytes.len();
        }
    }

    /// Removes the message that the peer called misbehaviour at the same number twice, because the
    /// peer would do so again.
    fn take_refused(&mut self, expected: u64) -> Option<PeerMessage> {
        if !std::mem::take(&mut self.refused) || self.refused_at.replace(expected) != Some(expected)
        {
            return None;
        }
        self.refused_at = None;
        let (_, bytes) = self.unacked.pop_front_if(|(seq, _)| *seq == expected)?;
        self.bytes -= bytes.len();
        self.losses += 1;
        queued(&bytes).map(|(message, _)| message)
    }

    /// Closes the gap in the numbers after the queue was dropped. The peer never handled a number
    /// from `expected` on and ignores older connections, so these numbers are free.
    fn renumber(&mut self, expected: u64) {
        let first = self.unacked.front().map_or(self.next, |(seq, _)| *seq);
        if first == expected {
            return;
        }
        self.next = expected;
        self.bytes = 0;
        for (seq, bytes) in &mut self.unacked {
            let Some((message, tail)) = queued(bytes) else { continue };
            *seq = self.next;
            *bytes = frame::encode(&LinkFrame::Message { seq: self.next, message }, &tail);
            self.next += 1;
            self.bytes += bytes.len();
        }
    }

    fn clear(&mut self) {
        self.losses += u64::from(!self.unacked.is_empty());
        self.unacked.clear();
        self.later.clear();
        (self.bytes, self.later_bytes) = (0, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{self, node};

    const WINDOW: usize = 1 << 20;

    fn links() -> Links {
        Links::new(WINDOW, 4 * WINDOW, false)
    }

    /// Sends a message to `b`.
    fn push(links: &mut Links, message: PeerMessage, tail: &[u8], overflow: Overflow) -> Pushed {
        links.push(node("b"), message, &Bytes::copy_from_slice(tail), overflow)
    }

    fn store(links: &mut Links, tail: &[u8]) -> Pushed {
        push(links, PeerMessage::Store, tail, Overflow::Drop)
    }

    fn hello(boot: u64, log: u128, seq: u64) -> Hello {
        Hello { boot, seq, ..testing::hello("b", log) }
    }

    #[test]
    fn unacknowledged_messages_are_written_again_after_a_reconnect() {
        let mut links = links();
        let peer = node("b");
        assert_eq!(store(&mut links, b"0"), Pushed::Waits);
        assert_eq!(links.up(peer, 0).0.len(), 1);
        assert!(matches!(store(&mut links, b"1"), Pushed::Write(_)));
        links.acked(peer, 1);
        links.down(peer, false);
        assert_eq!(links.resume(peer), 1);
        assert_eq!(links.up(peer, 1).0.len(), 1);
        assert_eq!(links.up(peer, 2).0.len(), 0);
        assert_eq!(links.resume(peer), 2);
    }

    #[test]
    fn a_queue_that_was_given_up_leaves_no_gap() {
        let mut links = links();
        let peer = node("b");
        store(&mut links, b"0");
        store(&mut links, b"1");
        links.give_up(peer);
        store(&mut links, b"2");
        let (frames, _) = links.up(peer, 0);
        let (head, tail): (LinkFrame, Bytes) = frame::decode(&frames[0].slice(4..)).unwrap();
        assert_eq!(head, LinkFrame::Message { seq: 0, message: PeerMessage::Store });
        assert_eq!(&tail[..], b"2");
        assert_eq!(links.resume(peer), 0);
        assert!(matches!(store(&mut links, b"3"), Pushed::Write(_)));
        links.acked(peer, 2);
        assert_eq!(links.resume(peer), 2);
    }

    #[test]
    fn each_number_is_handled_once_and_only_on_the_newest_connection() {
        let mut links = links();
        let from = node("b");
        assert_eq!(links.accept(1, &hello(1, 1, 0)), 0);
        assert!(links.expects(1, from, 0));
        assert!(!links.expects(1, from, 0));
        assert_eq!(links.accept(2, &hello(1, 1, 0)), 1);
        assert!(!links.expects(1, from, 1));
        assert!(links.expects(2, from, 1));
        assert_eq!(links.accept(3, &hello(2, 1, 0)), 0, "another boot counts anew");
    }

    #[test]
    fn an_early_connection_waits_until_its_node_is_a_member_or_it_closes() {
        let mut links = links();
        links.keep_early(1, hello(1, 1, 0));
        assert_eq!(links.take_early(&[node("a")]), []);
        links.keep_early(2, hello(2, 1, 0));
        links.closed(1);
        assert_eq!(links.take_early(&[node("a"), node("b")]), [(2, hello(2, 1, 0))]);
        links.keep_early(3, hello(2, 1, 0));
        links.closed(3);
        assert_eq!(links.take_early(&[node("b")]), []);
    }

    #[test]
    fn a_frame_that_the_peer_would_refuse_is_not_queued_and_uses_no_number() {
        let mut links = links();
        let peer = node("b");
        links.up(peer, 0);
        let tail = vec![0; PEER_FRAME_BYTES];
        assert!(matches!(store(&mut links, &tail), Pushed::TooLarge(_)));
        let message = "x".repeat(cortado_protocol::limits::HEAD_BYTES);
        let failed =
            PeerMessage::WorkFailed { job: cortado_protocol::JobId(1), attempt: 1, message };
        let pushed = push(&mut links, failed.clone(), b"", Overflow::Queue);
        assert_eq!(pushed, Pushed::TooLarge(Box::new(failed)));
        assert!(matches!(
            push(&mut links, PeerMessage::Ping, b"", Overflow::Queue),
            Pushed::Write(_)
        ));
        assert_eq!(links.resume(peer), 0);
        links.acked(peer, 1);
        assert_eq!(links.resume(peer), 1);
    }

    #[test]
    fn what_a_peer_calls_misbehaviour_twice_is_not_sent_a_third_time() {
        let mut links = links();
        let peer = node("b");
        push(&mut links, PeerMessage::Ping, b"", Overflow::Queue);
        store(&mut links, b"bad");
        store(&mut links, b"good");
        links.up(peer, 0);
        for _ in 0..3 {
            // A link that breaks without a refusal does not count.
            links.down(peer, false);
            assert_eq!(links.up(peer, 1).1, None);
        }
        links.down(peer, true);
        let (frames, refused) = links.up(peer, 1);
        assert_eq!((frames.len(), refused), (2, None));
        links.down(peer, true);
        let (frames, refused) = links.up(peer, 1);
        assert_eq!((frames.len(), refused), (1, Some(PeerMessage::Store)));
        let (head, tail): (LinkFrame, Bytes) = frame::decode(&frames[0].slice(4..)).unwrap();
        assert_eq!(head, LinkFrame::Message { seq: 1, message: PeerMessage::Store });
        assert_eq!((&tail[..], links.losses(peer)), (&b"good"[..], 1));
        // Another number is counted from the beginning.
        links.down(peer, true);
        assert_eq!(links.up(peer, 1).1, None);
    }

    #[test]
    fn the_window_drops_bulk_and_keeps_control() {
        let mut links = links();
        let big = vec![0; WINDOW / 4 + 1];
        for _ in 0..3 {
            assert_eq!(store(&mut links, &big), Pushed::Waits);
        }
        assert_eq!(store(&mut links, &big), Pushed::Dropped);
        assert_eq!(push(&mut links, PeerMessage::Store, b"x", Overflow::Queue), Pushed::Waits);
    }

    /// A part of an output.
    fn output(part: u32) -> PeerMessage {
        let (job, slot) = (cortado_protocol::JobId(1), cortado_protocol::Slot(0));
        PeerMessage::Output { job, attempt: 1, slot, part, parts: 20 }
    }

    #[test]
    fn outputs_wait_for_room_arrive_in_order_and_leave_room_for_entries() {
        let mut links = links();
        let peer = node("b");
        links.up(peer, 0);
        let piece = vec![0; WINDOW / 8];
        let mut written = Vec::new();
        for part in 0..20 {
            match push(&mut links, output(part), &piece, Overflow::Wait) {
                Pushed::Write(frame) => written.push(frame),
                other => assert_eq!(other, Pushed::Waits),
            }
        }
        assert!(written.len() < 20);
        assert!(matches!(store(&mut links, &piece), Pushed::Write(_)));
        // The link breaks and comes back meanwhile.
        links.down(peer, false);
        assert_eq!(links.up(peer, 0).0.len(), written.len() + 1);
        for next in 1..=21 {
            assert!(links.longest() <= WINDOW);
            written.extend(links.acked(peer, next));
        }
        let parts = written.iter().map(|frame| match queued(frame) {
            Some((PeerMessage::Output { part, .. }, _)) => part,
            other => panic!("{other:?}"),
        });
        assert!(parts.eq(0..20));
        assert_eq!((links.losses(peer), links.longest()), (0, 0));
    }

    #[test]
    fn more_outputs_than_may_wait_are_dropped_with_the_queue_and_counted() {
        let mut links = links();
        let piece = vec![0; WINDOW];
        for part in 0..5 {
            assert_eq!(push(&mut links, output(part), &piece, Overflow::Wait), Pushed::Waits);
        }
        assert_eq!(links.losses(node("b")), 0);
        assert_eq!(push(&mut links, output(5), &piece, Overflow::Wait), Pushed::Waits);
        assert_eq!(links.losses(node("b")), 1);
        assert_eq!(links.up(node("b"), 0).0.len(), 1, "only the last one is left");
    }
}
