//! Lists the entries of a stream for a backup: those above its floors that the coordinator has read. They are what a new
//! coordinator would find after a crash of all nodes at this moment.

use std::collections::BTreeMap;

use cortado_core::coordinator::{Answer, Facts, Origin, Outbox, Purpose, ViewTask};
use cortado_protocol::backup::{Extent, Heritage, Image};
use cortado_protocol::client::ClientError;
use cortado_protocol::job::JobEntry;
use cortado_protocol::stream::Floors;
use cortado_protocol::{Coverage, Edge, JobId, PartOf, SlotSet, frame};
use cortado_stream::Cut;

use super::answer::not_ended;
use super::views::run;
use crate::reading;
use crate::stream::{Step, Stream};

/// About how many bytes of events become one byte of an entry.
const COMPRESSION: u32 = 3;

/// The number behind the last entry of each publisher, and of each edge of outputs.
type Ends = (Cut, BTreeMap<Edge, u64>);

pub(super) fn answer(
    facts: &Facts,
    out: &mut Outbox,
    origin: Origin,
    job: JobId,
    stream: Option<&Stream>,
) -> Result<Answer, ClientError> {
    let listing = Listing { facts, job, floors: facts.retention.floors(job) };
    let ends = match not_ended(&facts.jobs[job]) {
        Ok(()) => stream.and_then(|stream| listing.read_by(stream)),
        Err(_) if facts.jobs[job].is_done() => Some(listing.held()),
        Err(ended) => return Err(ended),
    };
    let unread = "the stream's coordinator has not read all of it yet: see `cortado events status`";
    let image = ends
        .and_then(|ends| listing.image(ends, stream))
        .ok_or_else(|| ClientError::unavailable(unread))?;
    let saved =
        stream.and_then(|stream| stream.state.views.saved_at(stream.state.checkpoint_ballot()));
    let manifests = saved.into_iter().chain(listing.floors.map(|floors| floors.checkpoint));
    let manifests: Option<_> =
        manifests.map(|(edge, number)| facts.located_at(job, edge, number)).collect();
    let manifests = manifests.ok_or_else(|| ClientError::unavailable(unread))?;
    let ends =
        if facts.jobs[job].is_done() { reading::last_outputs(facts, job) } else { Vec::new() };
    Ok(run(out, job, ViewTask::Image { image, manifests, ends }, Purpose::Rows(origin)))
}

#[derive(Clone, Copy)]
struct Listing<'l> {
    facts: &'l Facts,
    job: JobId,
    floors: Option<&'l Floors>,
}

impl Listing<'_> {
    fn is_over(&self, edge: Edge) -> bool {
        self.floors.is_some_and(|floors| floors.is_over(edge))
    }

    fn floor(&self, edge: Edge) -> u64 {
        let floors = self.floors.map_or(&[][..], |floors| &floors.floors);
        floors.binary_search_by_key(&edge, |(known, _)| *known).map_or(0, |at| floors[at].1)
    }

    /// What a coordinator has read, if none of it refers to anything else.
    fn read_by(&self, stream: &Stream) -> Option<Ends> {
        let (Self { facts, job, floors }, cut) = (*self, stream.state.cut());
        let log = facts.jobs[job].stream();
        let is_closed = stream.is_settled_here(facts, job)
            && self.has_outputs(stream)
            && stream.state.checkpoint_ballot() == floors.map(|floors| floors.before_ms)
            && !stream.state.is_torn(&cut)
            && !stream.has_marked_end
            && log.seals.iter().all(|(edge, seal)| cut.of(*edge) >= seal.end)
            && cut.edges().all(|(edge, end)| end == 0 || log.publishers.contains_key(&edge))
            && stream.missing_of_views(facts, job).iter().all(|(edge, _)| *edge != Edge::JOB);
        is_closed.then(|| (cut, stream.state.outputs.clone()))
    }

    /// A new coordinator reads the checkpoint first, and then the outputs from their floors on. Whether that is done.
    fn has_outputs(&self, Stream { state, step, .. }: &Stream) -> bool {
        let is_reading = matches!(step, Step::Idle | Step::Read)
            && reading::published(self.facts, self.job, state).is_some();
        let checkpoint = self.floors.map(|floors| floors.checkpoint);
        !is_reading && checkpoint.is_none_or(|(edge, number)| number < state.read_of(edge))
    }

    /// What this node has of a stream that has ended. The client compares it with the stream's end.
    fn held(&self) -> Ends {
        let Self { facts, job, .. } = *self;
        let publishers = facts.ledger.edges(job, Edge::is_publisher).map(|(edge, held)| {
            let end = held.meta().end().max(self.floor(edge));
            (edge, facts.seal(job, edge).map_or(end, |seal| seal.end))
        });
        let outputs = facts.ledger.edges(job, Edge::is_output);
        let outputs =
            outputs.map(|(edge, _)| (edge, reading::run_end(facts, job, edge, self.floor(edge))));
        (publishers.collect(), outputs.collect())
    }

    fn image(&self, (cut, outputs): Ends, stream: Option<&Stream>) -> Option<Image> {
        let Self { facts, job, floors } = *self;
        let mut all = vec![(Edge::JOB, self.of_job_log()?)];
        let summaries = facts.ledger.edge(job, Edge::RESULT).filter(|_| facts.jobs[job].is_done());
        all.extend(summaries.map(|held| (Edge::RESULT, held.meta().clone())));
        for (edge, end) in cut.edges().chain(outputs).filter(|(edge, _)| !self.is_over(*edge)) {
            let kept = Coverage::range(self.floor(edge).min(end), end);
            all.push((edge, facts.not_void(job, edge, kept)));
        }
        let listed = floors.iter().flat_map(|floors| &floors.floors);
        let parts = listed.filter(|(edge, floor)| edge.is_part() && *floor == 0);
        all.extend(parts.map(|(edge, _)| (*edge, Coverage::range(0, 1))));
        let log = facts.jobs[job].stream();
        let promised = stream.map_or(0, |stream| stream.state.promised_generation());
        let generation = facts.retention.generation(job).max(promised);
        let heritage = Heritage {
            floors: floors.cloned(),
            promise: facts.retention.promised(job).map(|before_ms| (before_ms, generation)),
            jumps: log.heritage.jumps.clone(),
            has_webhooks: stream.is_some_and(|stream| {
                !stream.plan.webhooks().is_empty()
                    || log.views.all().any(|view| view.webhook.is_some())
            }),
        };
        let extents = all.iter().flat_map(|(edge, numbers)| self.extents(*edge, numbers)).collect();
        Some(Image { cut: frame::to_postcard(&cut), extents, heritage })
    }

    /// `None` while an entry is being written, since it may be in effect already.
    fn of_job_log(&self) -> Option<Coverage> {
        let held = self.facts.ledger.edge(self.job, Edge::JOB);
        let held = held.filter(|held| !held.has_pending(SlotSet::META))?;
        let log = self.facts.jobs[self.job].stream();
        let over =
            log.publishers.keys().chain(log.seals.keys()).filter(|edge| self.is_over(**edge));
        let numbers = Coverage::from_iter(
            held.meta().iter().filter(|number| JobEntry::is_backed_up(*number)),
        );
        Some(numbers.minus(&over.flat_map(|edge| JobEntry::numbers_of(*edge)).collect()))
    }

    /// Cuts entries into extents. Further entries change only the last one, so the next backup has the others.
    fn extents(&self, edge: Edge, numbers: &Coverage) -> Vec<Extent> {
        let has_events = edge.is_publisher() || edge.holds() == Some(PartOf::Events);
        let slots =
            if has_events { self.facts.jobs[self.job].slots(&self.facts.config) } else { 0 };
        let slots = SlotSet::first(slots.into()).or(SlotSet::META);
        let empty = Extent { edge, numbers: Coverage::default(), slots, check: 0 };
        let (mut all, mut open, mut filled) = (Vec::new(), empty.clone(), 0);
        for number in numbers.iter() {
            // No later backup takes a file for its own if the content is unknown here.
            let (bytes, check) = self.describe(edge, number).unwrap_or((0, self.facts.wall_ms));
            open.numbers.insert(number);
            open.check = open.check.rotate_left(1).wrapping_add(check);
            filled += u64::from(bytes).max(Extent::BYTES / Extent::ENTRIES as u64);
            if filled >= Extent::BYTES {
                all.push(std::mem::replace(&mut open, empty.clone()));
                filled = 0;
            }
        }
        all.extend((filled > 0).then_some(open));
        all
    }

    /// The size of an entry, and a hash unless its edge is unique. All nodes that have it agree on both.
    fn describe(&self, edge: Edge, number: u64) -> Option<(u32, u64)> {
        if edge.is_part() {
            return Some((0, 0));
        }
        let held = self.facts.ledger.edge(self.job, edge)?;
        let (_, record) = held.meta_from(number).next().filter(|(found, _)| *found == number)?;
        match edge {
            Edge::JOB => Some((record.len, held.fingerprint(number, record)?.check)),
            _ if edge.is_publisher() => held
                .sources(number)
                .next()
                .map(|(_, source)| (source.bytes / COMPRESSION, source.content)),
            _ => Some((record.len, 0)),
        }
    }
}
