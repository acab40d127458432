//! A publisher: it opens its edge, compares what has arrived, and sends the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use cortado_membership::ring;
use cortado_protocol::client::{BatchOutcome, BatchReply, ClientRequest, ErrorKind};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::{Publisher, Seal, StreamRequest};
use cortado_protocol::{Edge, JobId, NodeId};

use super::asking::{Asking, PATIENCE};
use super::feed::Feed;
use super::letters::Letters;
use crate::client::Sent;

/// Batches of a publisher without an answer.
const WINDOW: usize = 4;
/// Pause between two batches of a publisher that looks for new schema sets, and between two such looks.
const PACE: Duration = Duration::from_millis(150);
const LOOK_EVERY: Duration = Duration::from_millis(400);

/// What a publisher does.
pub(super) enum Publishing {
    /// The stream is not there yet.
    Look,
    Open,
    Compare {
        from: u64,
    },
    Send,
    /// A newer schema set is in force, and all batches that were sent are acknowledged: asks for the next
    /// generation, and opens it.
    Follow(Option<Publisher>),
    /// A batch was refused because the publisher was silent: asks whether it was sealed.
    Refused,
    Over,
}

/// A publisher.
pub(crate) struct SimPublisher {
    job: JobId,
    pub(super) feed: Feed,
    pub(super) step: Publishing,
    pub(super) asking: Asking,
    pub(super) todo: BTreeSet<u64>,
    in_flight: BTreeMap<u64, Duration>,
    tries: BTreeMap<u64, usize>,
    /// It goes for good after so many acknowledgements.
    pub(super) leaves: Option<usize>,
    /// It does not begin before.
    begins: Duration,
    /// It stands still after so many acknowledgements, for so long.
    rests: Option<(usize, Duration)>,
    /// The dead letters that it will send again, while it gathers them.
    pub(super) letters: Option<Letters>,
    /// The newest schema set that it knows.
    pub(super) set: u32,
    /// Whether it looks for newer ones, and goes on in the next generation then. It takes its time.
    pub(super) watches: bool,
    /// The pause between two batches, if it has one of its own.
    pace: Option<Duration>,
    next_at: Duration,
    look_at: Duration,
    pub(crate) failed: Option<String>,
    pub(crate) life: u64,
    acknowledged: BTreeSet<u64>,
    /// Its earlier edges, and what was acknowledged of them.
    before: Vec<(Edge, BTreeSet<u64>)>,
    /// All edges that it has asked to open.
    opened: BTreeSet<Edge>,
}

impl SimPublisher {
    pub(crate) fn new(job: JobId, feed: Feed, leaves: Option<usize>, begins: Duration) -> Self {
        Self {
            begins,
            rests: None,
            letters: None,
            set: 0,
            watches: false,
            pace: None,
            next_at: Duration::ZERO,
            look_at: Duration::ZERO,
            job,
            feed,
            leaves,
            step: Publishing::Look,
            asking: Asking::default(),
            todo: BTreeSet::new(),
            in_flight: BTreeMap::new(),
            tries: BTreeMap::new(),
            failed: None,
            life: 0,
            acknowledged: BTreeSet::new(),
            before: Vec::new(),
            opened: BTreeSet::new(),
        }
    }

    /// The same, but it stands still in the middle. Until then it does not send one of its batches.
    pub(crate) fn resting(mut self, rests: Option<(usize, Duration)>) -> Self {
        self.feed.learned.is_away.store(rests.is_some(), Relaxed);
        self.rests = rests;
        self
    }

    /// A client that sends the dead letters of a stream again.
    pub(crate) fn replaying(job: JobId, feed: Feed, begins: Duration) -> Self {
        feed.learned.is_left.store(true, Relaxed);
        feed.learned.is_away.store(true, Relaxed);
        Self { letters: Some(Letters::default()), ..Self::new(job, feed, None, begins) }
    }

    /// The same, of a stream whose schemas may change.
    pub(crate) fn watching(self, watches: bool) -> Self {
        Self { watches, ..self }
    }

    /// The same, with a pause between two batches.
    pub(crate) fn paced(self, pace: Option<Duration>) -> Self {
        Self { pace, ..self }
    }

    pub(crate) fn job(&self) -> JobId {
        self.job
    }

    pub(crate) fn edge(&self) -> Edge {
        self.feed.edge()
    }

    pub(crate) fn edges(&self) -> Vec<Edge> {
        self.opened.iter().copied().collect()
    }

    pub(crate) fn batch(&self, number: u64) -> (BatchHeader, Bytes) {
        self.feed.batch(number)
    }

    pub(crate) fn is_over(&self) -> bool {
        matches!(self.step, Publishing::Over)
    }

    /// Batches acknowledged, in all generations.
    pub(crate) fn acknowledged(&self) -> usize {
        let before: usize = self.before.iter().map(|(_, numbers)| numbers.len()).sum();
        before + self.acknowledged.len()
    }

    /// Its clock is too far ahead: goes for good, or sets the clock right. Its batches name the time at which it was
    /// opened, so it needs another name then.
    pub(super) fn set_clock(&mut self) {
        match self.leaves {
            Some(_) => self.step = Publishing::Over,
            None => self.go_on(self.feed.set_right()),
        }
    }

    /// This generation has ended.
    pub(super) fn finish(&mut self) {
        match self.feed.learned.next.get().cloned() {
            Some(next) => self.go_on(next),
            None => self.step = Publishing::Over,
        }
    }

    /// Sends this in the next generation, or under another name.
    pub(super) fn go_on(&mut self, next: Feed) {
        self.feed.learned.is_away.store(false, Relaxed);
        let edge = self.edge();
        // Answers for the earlier edge are dropped.
        let fresh =
            Self::new(self.job, next, None, self.begins).watching(self.watches).paced(self.pace);
        let fresh = Self { life: self.life + 1, ..fresh };
        let Self { acknowledged, before, opened, .. } = std::mem::replace(self, fresh);
        (self.before, self.opened) = (before, opened);
        self.before.push((edge, acknowledged));
    }

    /// The process dies; the next one knows its name, and makes the same batches again. Dead letters are gathered
    /// again, and sent under another name.
    pub(crate) fn resume(&mut self) -> bool {
        if self.is_over() {
            return false;
        }
        let acknowledged = std::mem::take(&mut self.acknowledged);
        let before = std::mem::take(&mut self.before);
        let opened = std::mem::take(&mut self.opened);
        let (job, feed) = (self.job, self.feed.clone());
        let fresh = match feed.is_replay() {
            true => Self::replaying(job, feed, self.begins),
            false => Self::new(job, feed, self.leaves, self.begins),
        };
        let fresh = fresh.watching(self.watches).paced(self.pace);
        *self = Self { life: self.life + 1, acknowledged, before, opened, ..fresh };
        true
    }

    pub(crate) fn describe(&self) -> String {
        let step = match self.step {
            _ if self.letters.is_some() => "gathering dead letters",
            Publishing::Look => "looking",
            Publishing::Open => "opening",
            Publishing::Compare { .. } => "comparing",
            Publishing::Send => "sending",
            Publishing::Follow(_) => "following",
            Publishing::Refused => "refused",
            Publishing::Over => "over",
        };
        let name = self.feed.publisher().name;
        format!("publisher {name} {step}, {} to send", self.todo.len() + self.in_flight.len())
    }

    pub(crate) fn poll(&mut self, now: Duration, live: &[NodeId]) -> Vec<(Option<NodeId>, Sent)> {
        let has_rested = self.rests.is_none() && now > self.asking.rest_until;
        if self.is_over() || has_rested && matches!(self.step, Publishing::Send) {
            self.feed.learned.is_away.store(false, Relaxed);
        }
        if matches!(self.step, Publishing::Send) {
            let mut out = self.send(now, live);
            if self.watches && now >= self.look_at && self.asking.may_ask(now) {
                self.look_at = now + LOOK_EVERY;
                let status = ClientRequest::Stream(self.job, StreamRequest::Status);
                out.extend(self.asking.ask(now, status));
            }
            return out;
        }
        // A publisher that leaves at once only opens its edge.
        if matches!(self.step, Publishing::Compare { .. }) && self.leaves == Some(0) {
            self.step = Publishing::Over;
        }
        if self.is_over() || now < self.begins || !self.asking.may_ask(now) {
            return Vec::new();
        }
        let letters = self.letters.as_ref().and_then(Letters::request);
        let request = match (letters, &self.step) {
            (Some(letters), _) => letters,
            (None, Publishing::Open) => StreamRequest::Open(self.feed.publisher()),
            (None, Publishing::Follow(Some(next))) => StreamRequest::Open(next.clone()),
            (None, Publishing::Compare { from }) => {
                StreamRequest::Coverage { edge: self.edge(), from: *from, whole: true }
            }
            _ => StreamRequest::Status,
        };
        if let StreamRequest::Open(publisher) = &request {
            self.opened.insert(publisher.edge());
        }
        self.asking.ask(now, ClientRequest::Stream(self.job, request))
    }

    /// Where this generation ends, if a newer schema set is in force. Batches that may be there in part are sent
    /// again as they were, in this one.
    fn leaves_behind(&self) -> Option<u64> {
        let sent = self.feed.learned.sent.load(Relaxed);
        let is_newer = self.watches && self.set > self.feed.learned.set.load(Relaxed);
        (is_newer && self.rests.is_none() && sent < self.feed.end()).then_some(sent)
    }

    fn send(&mut self, now: Duration, live: &[NodeId]) -> Vec<(Option<NodeId>, Sent)> {
        let late = self.in_flight.extract_if(.., |_, at| now >= *at + PATIENCE);
        self.todo.extend(late.map(|(number, _)| number));
        if self.feed.end_early() {
            self.todo.retain(|number| *number < self.feed.end());
            self.todo.insert(self.feed.end());
        }
        let is_alone = self.in_flight.is_empty() && self.todo.len() <= 1;
        if let Some((after, time)) = self.rests
            && (is_alone || self.acknowledged.len() >= after)
        {
            self.rests = None;
            self.asking.rest_until = now + time;
        }
        // The first batch of a statement commits the others.
        let waits = self.edge().is_statement() && self.todo.len() + self.in_flight.len() > 1;
        let missing = if waits { Some(0) } else { self.rests.map(|(after, _)| after as u64 / 2) };
        let end = self.leaves_behind().unwrap_or(u64::MAX);
        if self.in_flight.is_empty() && self.todo.first().is_some_and(|first| *first >= end) {
            self.step = Publishing::Follow(None);
        }
        let mut out = Vec::new();
        while now >= self.asking.rest_until.max(self.next_at) && self.in_flight.len() < WINDOW {
            let next = self.todo.range(..end).find(|number| Some(**number) != missing);
            let Some(number) = next.copied() else { break };
            self.todo.remove(&number);
            self.in_flight.insert(number, now);
            self.feed.learned.sent.fetch_max(number + 1, Relaxed);
            if let Some(pace) = self.feed.pace().or(self.pace).or(self.watches.then_some(PACE)) {
                self.next_at = now + pace;
            }
            let tries = self.tries.entry(number).or_default();
            let owners = ring::owners(ring::batch_key(self.job, 0, number), live);
            let to = owners.get(*tries % owners.len().max(1)).copied();
            *tries += 1;
            out.push((to, Sent::Batch { table: 0, number }));
        }
        out
    }

    pub(crate) fn on_batch_reply(&mut self, now: Duration, reply: BatchReply) {
        if self.in_flight.remove(&reply.number).is_none() {
            return;
        }
        match reply.outcome {
            BatchOutcome::Durable { .. } => {
                self.acknowledged.insert(reply.number);
                let is_whole = self.acknowledged.len() as u64 > self.feed.end();
                self.feed.learned.is_whole.store(is_whole, Relaxed);
                if self.leaves.is_some_and(|after| self.acknowledged.len() > after) {
                    self.step = Publishing::Over;
                }
            }
            // It has gone.
            _ if self.is_over() => {}
            BatchOutcome::Retry { .. } => {
                self.todo.insert(reply.number);
                let pause = now + Duration::from_millis(100);
                self.asking.rest_until = self.asking.rest_until.max(pause);
            }
            BatchOutcome::Refused(error) if error.message.contains("silent") => {
                self.todo.insert(reply.number);
                self.step = Publishing::Refused;
                self.asking.rest_until = now + Duration::from_millis(300);
                return;
            }
            BatchOutcome::Refused(error) if error.message.contains("clock") => {
                return self.set_clock();
            }
            // A stream that has ended has had the batch.
            BatchOutcome::Refused(error) if error.kind == ErrorKind::Ended => {}
            BatchOutcome::Refused(error) => self.failed = Some(error.message),
        }
        if self.todo.is_empty() && self.in_flight.is_empty() {
            self.finish();
        }
    }

    /// Checks that every acknowledged batch counts; the seal of a generation says which ones do, if it was
    /// sealed.
    pub(crate) fn compare<'s>(
        &self,
        seal_of: impl Fn(Edge) -> Option<&'s Seal>,
    ) -> Result<(), String> {
        let own = (self.edge(), self.acknowledged.clone());
        for (edge, acknowledged) in self.before.iter().chain([&own]) {
            let Some(seal) = seal_of(*edge) else { continue };
            if edge.is_statement() && seal.end == 0 && !acknowledged.contains(&0) {
                continue;
            }
            if let Some(lost) = acknowledged.iter().find(|number| !seal.counts(**number)) {
                let message =
                    format!("batch {lost} of {edge:?} was acknowledged and does not count");
                return Err(format!("{message}: {seal:?}"));
            }
        }
        Ok(())
    }
}
