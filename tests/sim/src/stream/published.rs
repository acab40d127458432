//! What the publishers of a stream have sent, and what was acknowledged. The model counts these lines.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::stream::{Place, Seal, StreamHeader, StreamRequest, StreamResponse, Verdict};
use cortado_protocol::{Edge, content_hash};
use tokio::sync::Notify;

use super::clock::FUTURE_MS;
use super::feed::Line;
use super::posting::Answer;
use super::schemas;
use crate::hosted::{Message, Returned, Witness};
use crate::opening::opened_by;

/// The publishers of a stream share one with its owner.
#[derive(Default)]
pub(super) struct Published {
    /// In the order in which their opening was first asked for.
    pub(super) generations: Vec<Generation>,
    /// The producers that have neither finished nor gone.
    pub(super) running: usize,
    /// The lines that producers have made, by their texts.
    pub(super) made: BTreeMap<String, Line>,
    /// What the senders of posts were told.
    pub(super) answers: Vec<Answer>,
    /// For each producer, the time before which its running process has learned that events are retired.
    pub(super) retired_ms: BTreeMap<usize, i64>,
    /// The payloads of which each producer was told that they count.
    pub(super) delivered: Vec<(usize, Bytes)>,
}

/// One generation of a publisher.
pub(super) struct Generation {
    pub(super) edge: Edge,
    producer: usize,
    /// Whether its opening was acknowledged.
    pub(super) is_open: bool,
    /// Those that do not end it.
    batches: BTreeMap<u64, Batch>,
    /// Those whose numbers an end has taken, unless a verdict says otherwise.
    outrun: BTreeMap<u64, Batch>,
    acknowledged: BTreeSet<u64>,
    /// The number of the batch that ends it, once that is acknowledged.
    last: Option<u64>,
}

#[derive(PartialEq)]
struct Batch {
    header: StreamHeader,
    payload: Bytes,
    lines: Vec<Line>,
}

impl Generation {
    /// The number of the batch that ends it, or would.
    pub(super) fn end(&self) -> u64 {
        self.last.unwrap_or_else(|| self.batches.keys().next_back().map_or(0, |newest| newest + 1))
    }

    /// Whether its publisher was told that it has ended. The first batch of a statement commits the others.
    pub(super) fn is_whole(&self) -> bool {
        self.last.is_some() && (!self.edge.is_statement() || self.acknowledged.contains(&0))
    }

    /// Drops the batches that were not acknowledged, and under whose numbers the nodes have an end. If that end was not
    /// acknowledged either, the next process sends another one after it.
    fn drop_outrun(&mut self, there: &[(u64, u64)]) {
        let end = content_hash(&[]);
        self.outrun.extend(self.batches.extract_if(.., |number, batch| {
            !batch.payload.is_empty()
                && !self.acknowledged.contains(number)
                && there.contains(&(*number, end))
        }));
    }

    /// The time that a batch names.
    pub(super) fn sent_at_ms(&self, batch: u64) -> i64 {
        self.batches[&batch].header.sent_at_ms
    }

    /// Its lines, and whether each is a valid event.
    pub(super) fn lines(&self) -> impl Iterator<Item = (Place, &Line, bool)> {
        self.batches.range(..self.end()).flat_map(move |(&batch, Batch { header, lines, .. })| {
            (0..).zip(lines).map(move |(position, line)| {
                let is_valid = matches!(line, Line::Event { content, at_ms, .. }
                    if *at_ms <= header.sent_at_ms + FUTURE_MS && !schemas::refuses(header.schema_set, *content));
                (Place { edge: self.edge, batch, position }, line, is_valid)
            })
        })
    }
}

impl Published {
    fn generation(&mut self, edge: Edge, producer: usize) -> &mut Generation {
        let at =
            self.generations.iter().rposition(|known| known.edge == edge).unwrap_or_else(|| {
                let (is_open, batches, outrun, acknowledged, last) = Default::default();
                self.generations.push(Generation {
                    edge,
                    producer,
                    is_open,
                    batches,
                    outrun,
                    acknowledged,
                    last,
                });
                self.generations.len() - 1
            });
        &mut self.generations[at]
    }

    /// The members have decided which of two contents counts. An end that a coordinator has shown may lose to a batch.
    pub(super) fn follow(&mut self, Verdict { edge, number, content }: &Verdict) {
        let is_batch = content.meta == 0;
        for own in self.generations.iter_mut().filter(|own| own.edge == *edge && is_batch) {
            own.batches.extend(own.outrun.remove_entry(number));
        }
    }

    /// Checks that every acknowledged batch counts, and all that a producer has delivered.
    pub(super) fn check(&self, seals: &BTreeMap<Edge, Seal>) -> Result<(), String> {
        let mut counted = BTreeSet::new();
        for generation @ Generation { edge, producer, batches, acknowledged, .. } in
            &self.generations
        {
            let seal = seals.get(edge);
            if edge.is_statement()
                && seal.is_some_and(|seal| seal.end == 0)
                && !acknowledged.contains(&0)
            {
                continue;
            }
            let counts = |number: u64| seal.is_none_or(|seal| seal.counts(number));
            if let Some(lost) = acknowledged.iter().find(|number| !counts(**number)) {
                return Err(format!(
                    "batch {lost} of {edge:?} was acknowledged and does not count: {seal:?}"
                ));
            }
            let batches = batches.range(..generation.end()).filter(|(number, _)| counts(**number));
            counted.extend(batches.map(|(_, batch)| (*producer, batch.payload.clone())));
        }
        match self.delivered.iter().find(|delivered| !counted.contains(delivered)) {
            Some((producer, payload)) => Err(format!("producer {producer} has lost {payload:?}")),
            None => Ok(()),
        }
    }
}

/// Records the calls of one producer.
pub(super) struct Watch {
    pub(super) published: Rc<RefCell<Published>>,
    pub(super) producer: usize,
    /// After so many more openings and batches have been acknowledged, it tells the producer to go for good.
    pub(super) leaves: Option<(usize, Rc<Notify>)>,
}

impl Witness for Watch {
    fn sent(&mut self, message: &Message) -> Result<(), String> {
        let published = &mut *self.published.borrow_mut();
        let (number, header, payload) = match message {
            Message::Request(request) => {
                opened_by(request).map(|edge| published.generation(edge, self.producer));
                return Ok(());
            }
            Message::Batch(_, header, payload) => (header.number, header.stream.clone(), payload),
        };
        // An end may ask for the number of a batch whose outcome is unknown. The nodes decide between the two.
        let Some(header) = header.filter(|header| !header.last) else { return Ok(()) };
        let edge = header.edge();
        let texts = String::from_utf8_lossy(payload);
        let lines = match texts.lines().map(|text| published.made.get(text).cloned()).collect() {
            Some(lines) => lines,
            None if edge.is_statement() && number == 0 => Vec::new(),
            None => return Err(format!("no producer has made {payload:?}")),
        };
        let batches = &mut published.generation(edge, self.producer).batches;
        match batches.insert(number, Batch { header, payload: payload.clone(), lines }) {
            Some(earlier) if earlier != batches[&number] => {
                Err(format!("batch {number} of {edge:?} has two contents"))
            }
            _ => Ok(()),
        }
    }

    fn answered(
        &mut self,
        _: Duration,
        message: &Message,
        returned: &Returned,
    ) -> Result<(), String> {
        let published = &mut *self.published.borrow_mut();
        match (message, returned.response()) {
            (Message::Request(request), Some(ClientResponse::Status(_))) => {
                let Some(edge) = opened_by(request) else { return Ok(()) };
                published.generation(edge, self.producer).is_open = true;
            }
            (_, Some(ClientResponse::Stream(StreamResponse::Status(status)))) => {
                if let Some(retired) = status.retired {
                    published.retired_ms.insert(self.producer, retired.before_ms);
                }
                return Ok(());
            }
            (Message::Request(request), Some(ClientResponse::Coverage(there)))
                if let ClientRequest::Stream(_, StreamRequest::Coverage { edge, .. }) =
                    &**request =>
            {
                let own = published.generations.iter_mut().rfind(|known| known.edge == *edge);
                own.into_iter().for_each(|generation| generation.drop_outrun(&there.batches));
                return Ok(());
            }
            (Message::Batch(_, header, _), _) if returned.is_durable() => {
                let Some(stream) = &header.stream else { return Ok(()) };
                let generation = published.generation(stream.edge(), self.producer);
                generation.acknowledged.insert(header.number);
                generation.last = generation.last.or(stream.last.then_some(header.number));
            }
            _ => return Ok(()),
        }
        match &mut self.leaves {
            Some((0, leave)) => leave.notify_one(),
            Some((left, _)) => *left -= 1,
            None => {}
        }
        Ok(())
    }
}
