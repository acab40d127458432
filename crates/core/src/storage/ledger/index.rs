//! The index of one job: which entries are in this node's log, and where.
//!
//! A ledger is the set {batch number → delta} of a slot. The index says where the deltas are and
//! holds none of them. Numbers stand in chunks of 64, with about 40 bytes for each number.

use std::collections::BTreeMap;
use std::ops::Range;

use cortado_protocol::entry::{EntryHead, Source};
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::stream::Floors;
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, META_SLOT, Slot, SlotSet};

use crate::storage::excerpt::Fingerprint;
use crate::storage::record::{Group, RecordRef};

mod chunk;
pub(crate) mod contents;
mod vacancy;

pub(crate) use chunk::Location;
use chunk::{Chunk, Held};

/// What all copies of an entry have in common. In place of rows, the source of a kept result has the time from which it
/// ages, and a request that is repeated may reach a node with another clock.
pub(crate) fn without_age(key: EntryKey, source: Source) -> Source {
    if key.is_kept() { Source { rows: 0, ..source } } else { source }
}

/// How an entry relates to what is held.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    /// These of its slots are new.
    New(SlotSet),
    /// All of it is held, though some of it may still be pending.
    Known,
    /// It contradicts what is held for some slots; this is the first of them.
    Conflict(Slot),
}

/// One edge of one job.
#[derive(Clone, Default)]
pub struct EdgeIndex {
    /// By number / 64, in order.
    chunks: Vec<(u64, Chunk)>,
    /// Number of records on their way into the log.
    pending: usize,
    /// Numbers whose meta slot is durable here, and all below the floor.
    meta: Coverage,
    /// Other edges than those of streams spend no memory on it.
    stream: Option<Box<OfStream>>,
}

/// What only the edges of streams have.
#[derive(Clone, Default)]
struct OfStream {
    /// Batches below this number are retired: they count as held, but are dropped.
    floor: u64,
    /// Groups of which the log has records, by number / 64.
    logged: Coverage,
    /// The vacant slots of sparse batches.
    vacant: BTreeMap<u64, SlotSet>,
    /// The same with the batch's source, while the summary of a rival is held beside it.
    contested: BTreeMap<u64, (Source, SlotSet)>,
}

impl EdgeIndex {
    /// Bytes of memory that it takes.
    fn bytes(&self) -> usize {
        let sparse = self.stream.as_ref().map_or(0, |stream| stream.vacant.len());
        self.chunks.iter().map(|(_, chunk)| chunk.bytes()).sum::<usize>()
            + sparse * size_of::<(u64, SlotSet)>()
    }

    /// Frees the memory that is reserved for further entries.
    fn shrink(&mut self) {
        self.chunks.shrink_to_fit();
        self.chunks.iter_mut().for_each(|(_, chunk)| chunk.shrink());
        // A clone has no spare capacity.
        self.meta = self.meta.clone();
    }

    /// The place of a number's chunk, or where it would be.
    fn place(&self, number: u64) -> Result<usize, usize> {
        let wanted = number / chunk::NUMBERS;
        match self.chunks.last() {
            // Records mostly arrive in order.
            Some((at, _)) if *at == wanted => Ok(self.chunks.len() - 1),
            _ => self.chunks.binary_search_by_key(&wanted, |(at, _)| *at),
        }
    }

    /// Compares an entry with what is held.
    ///
    /// Two entries of one number conflict if their sources differ, or the deltas of a slot that
    /// both contain. If the entry lacks slots of a record that is held, the deltas can't be
    /// compared one by one, and the source alone decides: equal batches are mapped to equal deltas.
    pub(crate) fn compare(&self, head: &EntryHead) -> Comparison {
        if head.key.number < self.floor() {
            return Comparison::Known;
        }
        let mut fresh = head.slots;
        for (held, slots) in self.of_number(head.key.number) {
            let both = slots.and(head.slots);
            let differs = without_age(head.key, held.source) != without_age(head.key, head.source);
            // Only copies of the meta slot lead to a verdict. So one passes, unless its vacant slots could hide lines.
            let passes =
                head.slots == SlotSet::META && (head.vacant.is_empty() || held.source.bytes == 0);
            // A sparse batch and its rival may have no slot in common here.
            let is_rival = differs
                && !passes
                && (!head.vacant.is_empty()
                    || self
                        .stream
                        .as_ref()
                        .is_some_and(|stream| stream.vacant.contains_key(&head.key.number)));
            let compared = if is_rival { head.slots } else { both };
            let Some(first) = compared.iter().next() else { continue };
            if differs || !held.agrees(slots, head) {
                return Comparison::Conflict(first);
            }
            fresh = fresh.minus(slots);
        }
        if fresh.is_empty() { Comparison::Known } else { Comparison::New(fresh) }
    }

    /// The first number that is not retired.
    pub fn floor(&self) -> u64 {
        self.stream.as_ref().map_or(0, |stream| stream.floor)
    }

    /// The number behind the last one of which anything is here, or on its way.
    pub(crate) fn end(&self) -> u64 {
        let last = self.chunks.last().and_then(|(at, chunk)| Some((at, chunk.last()?)));
        last.map_or(0, |(at, low)| at * chunk::NUMBERS + u64::from(low) + 1).max(self.floor())
    }

    /// Retires the batches below this number: drops the durable ones. Those on their way are dropped once
    /// they are durable.
    fn retire(&mut self, floor: u64) {
        if floor <= self.floor() {
            return;
        }
        let stream = self.stream.get_or_insert_default();
        (stream.floor, stream.vacant) = (floor, stream.vacant.split_off(&floor));
        stream.contested = stream.contested.split_off(&floor);
        for (at, chunk) in &mut self.chunks {
            let first = *at * chunk::NUMBERS;
            if first < floor {
                chunk.drop_below(floor - first);
            }
        }
        self.chunks.retain(|(_, chunk)| !chunk.is_empty());
        self.meta.insert_range(0, floor);
    }

    /// Drops the durable records of a number.
    fn drop_number(&mut self, number: u64) {
        let held = self.of_number(number).filter_map(|(held, _)| held.durable());
        for record in held.collect::<Vec<_>>() {
            self.remove(number, Location::Durable(record));
        }
    }

    /// A record with this key is in the log, or on its way there.
    pub(crate) fn log(&mut self, key: &EntryKey) {
        if key.edge.is_of_stream() {
            self.stream.get_or_insert_default().logged.insert(key.number / chunk::NUMBERS);
        }
    }

    /// The first number of each group of which the log has records.
    fn groups(&self) -> impl Iterator<Item = u64> + '_ {
        let logged = self.stream.iter().flat_map(|stream| stream.logged.intervals());
        logged.flat_map(|(start, end)| *start..*end).map(|group| group * chunk::NUMBERS)
    }

    /// The first number of each group that is not needed any more, because all its numbers are
    /// retired. Returns each group once.
    pub(crate) fn take_retired(&mut self) -> Vec<u64> {
        let retired = Coverage::range(0, self.floor() / chunk::NUMBERS);
        let groups =
            self.groups().take_while(|first| first + chunk::NUMBERS <= self.floor()).collect();
        if let Some(stream) = &mut self.stream {
            stream.logged = stream.logged.minus(&retired);
        }
        groups
    }

    fn of_number(&self, number: u64) -> impl Iterator<Item = (&Held, SlotSet)> {
        let chunk = self.place(number).ok().map(|at| &self.chunks[at].1);
        chunk.into_iter().flat_map(move |chunk| chunk.of(number))
    }

    /// Takes an entry into the index. It must speak for no slot that is held already.
    pub(crate) fn insert(&mut self, head: &EntryHead, place: Location) {
        debug_assert!(self.slots(head.key.number, false).and(head.slots).is_empty());
        let number = head.key.number;
        self.log(&head.key);
        let at = self.place(number).unwrap_or_else(|at| {
            self.chunks.insert(at, (number / chunk::NUMBERS, Chunk::default()));
            at
        });
        self.take_vacant(head);
        self.chunks[at].1.insert(head, place);
        match place {
            Location::Pending(_) => self.pending += 1,
            Location::Durable(_) => self.note_meta(head.key.number),
        }
    }

    /// Takes in a record at a start, in log order. Of two copies of a delta the later one is used, as before the
    /// start: it may have been fetched because the earlier one is damaged, which a footer does not show. Returns
    /// `false` if the record contradicts an earlier one.
    pub(crate) fn restore(&mut self, head: &EntryHead, record: RecordRef) -> bool {
        let (number, compared) = (head.key.number, self.compare(head));
        let agrees = !matches!(compared, Comparison::Conflict(_));
        if head.slots.is_empty() || !agrees {
            self.log(&head.key);
            return agrees;
        }
        if compared != Comparison::New(head.slots)
            && let Ok(at) = self.place(number)
        {
            self.chunks[at].1.drop_slots(head.slots, Some(number));
        }
        self.insert(head, Location::Durable(record));
        true
    }

    /// Updates whether the meta slot of a number is durable here.
    fn note_meta(&mut self, number: u64) {
        if number < self.floor() || self.slots(number, true).contains(META_SLOT) {
            self.meta.insert(number);
        } else {
            self.meta.remove(number);
        }
    }

    /// The record of a ticket is in the log now.
    pub(crate) fn durable(&mut self, number: u64, ticket: u64, record: RecordRef) {
        if self.replace(number, Location::Pending(ticket), Some(Location::Durable(record))) {
            self.pending -= 1;
            self.note_meta(number);
        }
    }

    /// The record never reached the log, or can't be read any more. Returns whether it was here.
    pub(crate) fn remove(&mut self, number: u64, place: Location) -> bool {
        let removed = self.replace(number, place, None);
        if removed && matches!(place, Location::Pending(_)) {
            self.pending -= 1;
        }
        self.note_meta(number);
        self.doubt_vacant(number);
        self.end_contest(number);
        removed
    }

    /// A record has another place now. Returns whether it was here.
    pub(crate) fn moved(&mut self, number: u64, from: RecordRef, to: RecordRef) -> bool {
        self.replace(number, Location::Durable(from), Some(Location::Durable(to)))
    }

    fn replace(&mut self, number: u64, from: Location, to: Option<Location>) -> bool {
        let Ok(at) = self.place(number) else { return false };
        let chunk = &mut self.chunks[at].1;
        let replaced = chunk.replace(number, from, to);
        if chunk.is_empty() {
            self.chunks.remove(at);
        }
        replaced
    }

    /// Slots held of a number.
    pub(crate) fn slots(&self, number: u64, durable_only: bool) -> SlotSet {
        let held = self.of_number(number).filter(|(held, _)| !durable_only || held.is_durable());
        held.fold(SlotSet::EMPTY, |all, (_, slots)| all.or(slots))
    }

    /// Coverage of the given slots; slots with the same coverage are grouped, and slots with no
    /// coverage are left out.
    pub(crate) fn coverage(
        &self,
        edge: Edge,
        slots: SlotSet,
        durable_only: bool,
    ) -> Vec<EdgeCoverage> {
        self.coverage_within(edge, slots, &[(0, u64::MAX)], durable_only)
    }

    /// The chunks that hold any of these numbers, and the first number of each.
    fn chunks(&self, numbers: Range<u64>) -> impl Iterator<Item = (u64, &Chunk)> {
        let from = self.chunks.partition_point(|(at, _)| *at < numbers.start / chunk::NUMBERS);
        let chunks = self.chunks[from..].iter().map(|(at, chunk)| (at * chunk::NUMBERS, chunk));
        chunks.take_while(move |(first, _)| *first < numbers.end)
    }

    /// Visits no record between the intervals. Where batches have home slots, each slot has intervals all over the edge.
    fn coverage_within(
        &self,
        edge: Edge,
        slots: SlotSet,
        intervals: &[(u64, u64)],
        durable_only: bool,
    ) -> Vec<EdgeCoverage> {
        let mut runs = Vec::new();
        for &(start, end) in intervals {
            for (first, chunk) in self.chunks(start..end) {
                chunk.runs(first, start..end, durable_only, |run, held| {
                    let held = held.and(slots);
                    if !held.is_empty() {
                        runs.push((run, held));
                    }
                });
            }
        }
        by_coverage(edge, &runs)
    }

    /// The part of an offer that is held.
    pub(crate) fn held_of(&self, offer: &EdgeCoverage, durable_only: bool) -> Vec<EdgeCoverage> {
        let intervals = offer.coverage.intervals();
        let mut held = self.coverage_within(offer.edge, offer.slots, intervals, durable_only);
        let retired = Coverage::range(0, self.floor()).and(&offer.coverage);
        if !retired.is_empty() {
            let mut rest = offer.slots;
            for part in &mut held {
                part.coverage.union(&retired);
                rest = rest.minus(part.slots);
            }
            if !rest.is_empty() {
                held.push(EdgeCoverage { edge: offer.edge, slots: rest, coverage: retired });
            }
        }
        held
    }

    /// The numbers whose meta slot is durable here.
    pub fn meta(&self) -> &Coverage {
        &self.meta
    }

    /// Numbers from `from` on whose meta slot is durable here, and the records, in number order.
    pub fn meta_from(&self, from: u64) -> impl Iterator<Item = (u64, RecordRef)> + '_ {
        let of_meta = self.within(from..u64::MAX).filter(|(_, _, slots)| slots.contains(META_SLOT));
        of_meta.filter_map(|(number, held, _)| Some((number, held.durable()?)))
    }

    /// Whether the meta slot is durable here for all numbers below `end`.
    pub(crate) fn has_meta_below(&self, end: u64) -> bool {
        end == 0 || self.meta.is_complete(end)
    }

    /// The part of `wanted` that is neither held nor vacant; pending records count as held.
    pub(crate) fn missing(&self, wanted: &[EdgeCoverage]) -> Vec<EdgeCoverage> {
        let mut all = Vec::new();
        for part in wanted {
            let dense = self.sift_sparse(part, &mut all);
            all.extend(self.not_held(&dense));
        }
        all
    }

    /// The part of an offer that is neither held nor pending.
    pub(crate) fn not_held(&self, offer: &EdgeCoverage) -> Vec<EdgeCoverage> {
        let (mut all, mut rest) = (Vec::new(), offer.slots);
        for part in self.held_of(offer, false) {
            rest = rest.minus(part.slots);
            all.push(EdgeCoverage { coverage: offer.coverage.minus(&part.coverage), ..part });
        }
        all.push(EdgeCoverage { slots: rest, ..offer.clone() });
        all.retain(|part| !part.slots.is_empty() && !part.coverage.is_empty());
        all
    }

    fn within(&self, numbers: Range<u64>) -> impl Iterator<Item = (u64, &Held, SlotSet)> {
        let chunks = self.chunks(numbers.clone());
        chunks.flat_map(move |(first, chunk)| chunk.within(first, numbers.clone()))
    }

    /// Durable records of the wanted numbers, in number order, each with the wanted slots for which
    /// it is used. A record may contain more slots; another record is used for those.
    pub(crate) fn wanted(
        &self,
        wanted: &EdgeCoverage,
    ) -> impl Iterator<Item = (u64, RecordRef, SlotSet)> {
        self.records_of(wanted).filter_map(|(number, held, slots)| {
            held.durable().map(|record| (number, record, slots))
        })
    }

    /// The fingerprint of a durable record of this number.
    pub fn fingerprint(&self, number: u64, record: RecordRef) -> Option<Fingerprint> {
        let (held, slots) =
            self.of_number(number).find(|(held, _)| held.durable() == Some(record))?;
        held.fingerprint(slots)
    }

    /// The durable record with a slot of a number, and its fingerprint.
    pub(crate) fn record_of(
        &self,
        number: u64,
        slot: Slot,
    ) -> Option<(RecordRef, Option<Fingerprint>)> {
        let (held, slots) = self.of_number(number).find(|(_, slots)| slots.contains(slot))?;
        Some((held.durable()?, held.fingerprint(slots)))
    }

    /// Whether a record of these numbers and slots is on its way into the log.
    pub(crate) fn awaits(&self, part: &EdgeCoverage) -> bool {
        self.pending > 0 && self.records_of(part).any(|(_, held, _)| !held.is_durable())
    }

    /// Records of some numbers, and for which of some slots they speak.
    fn records_of(&self, part: &EdgeCoverage) -> impl Iterator<Item = (u64, &Held, SlotSet)> {
        let intervals = part.coverage.intervals().iter();
        let held = intervals.flat_map(|&(start, end)| self.within(start..end));
        held.filter_map(|(number, held, own)| {
            let slots = own.and(part.slots);
            (!slots.is_empty()).then_some((number, held, slots))
        })
    }

    /// Whether a record of these slots is on its way into the log.
    pub fn has_pending(&self, slots: SlotSet) -> bool {
        let pending = |(_, held, own): (u64, &Held, SlotSet)| {
            !held.is_durable() && !own.and(slots).is_empty()
        };
        self.pending > 0 && self.within(0..u64::MAX).any(pending)
    }

    /// Numbers from `from` on whose meta slot is durable here, and their sources, in number order.
    pub fn sources(&self, from: u64) -> impl Iterator<Item = (u64, Source)> + '_ {
        self.within(from..u64::MAX)
            .filter(|(_, held, slots)| held.is_durable() && slots.contains(META_SLOT))
            .map(|(number, held, _)| (number, held.source))
    }

    /// All slots of which anything is held.
    pub(crate) fn all_slots(&self) -> SlotSet {
        self.chunks.iter().fold(SlotSet::EMPTY, |all, (_, chunk)| all.or(chunk.all_slots()))
    }

    /// Drops these slots from the index. Records stay in the log until their group is forgotten.
    fn drop_slots(&mut self, slots: SlotSet) {
        self.chunks.iter_mut().for_each(|(_, chunk)| chunk.drop_slots(slots, None));
        self.chunks.retain(|(_, chunk)| !chunk.is_empty());
        if slots.contains(META_SLOT) {
            self.meta = Coverage::range(0, self.floor());
        }
    }
}

/// Turns ascending runs of numbers, each with some slots, into one part for all slots that have the same numbers.
fn by_coverage(edge: Edge, runs: &[(Range<u64>, SlotSet)]) -> Vec<EdgeCoverage> {
    let mut parts = vec![EdgeCoverage { edge, slots: SlotSet::ALL, coverage: Coverage::default() }];
    for (numbers, slots) in runs {
        for at in 0..parts.len() {
            let (inside, outside) = (parts[at].slots.and(*slots), parts[at].slots.minus(*slots));
            if inside.is_empty() {
                continue;
            }
            if !outside.is_empty() {
                parts.push(EdgeCoverage { slots: outside, ..parts[at].clone() });
                parts[at].slots = inside;
            }
            parts[at].coverage.insert_range(numbers.start, numbers.end);
        }
    }
    parts.retain(|part| !part.coverage.is_empty());
    parts.sort_unstable_by_key(|part| part.slots);
    parts
}

/// Deltas in coverages: numbers, for all slots together.
pub(crate) fn numbers(parts: &[EdgeCoverage]) -> u64 {
    parts.iter().map(|part| part.coverage.count() * part.slots.len() as u64).sum()
}

#[derive(Clone, Default)]
pub(crate) struct JobIndex {
    /// Ordered by edge. A job has few.
    edges: Vec<(Edge, EdgeIndex)>,
    /// Whether the job is done: then nothing of its tables is held.
    complete: bool,
    /// Publishers that have left a stream.
    over: Option<Box<Over>>,
    /// Bytes of memory that it took when they were counted last.
    pub(super) counted: usize,
}

/// The edges of publishers that are over: see [`Floors::is_over`].
#[derive(Clone)]
struct Over {
    floors: Floors,
    /// Held entries of each of them: none. All their numbers count as held.
    index: EdgeIndex,
}

impl JobIndex {
    fn place(&self, edge: Edge) -> Result<usize, usize> {
        self.edges.binary_search_by_key(&edge, |(edge, _)| *edge)
    }

    /// Counts the bytes of memory that it takes.
    pub(crate) fn count(&mut self) -> usize {
        self.counted = self.edges.iter().map(|(_, held)| held.bytes()).sum();
        self.counted
    }

    /// Whether it is the edge of a publisher that is over.
    pub(crate) fn is_over(&self, edge: Edge) -> bool {
        self.over.as_ref().is_some_and(|over| over.floors.is_over(edge))
    }

    pub(crate) fn floors(&self) -> Option<&Floors> {
        self.over.as_ref().map(|over| &over.floors)
    }

    /// What is held of an edge.
    pub(crate) fn edge(&self, edge: Edge) -> Option<&EdgeIndex> {
        match &self.over {
            Some(over) if over.floors.is_over(edge) => Some(&over.index),
            _ => self.place(edge).ok().map(|at| &self.edges[at].1),
        }
    }

    /// What is held of the edges of outputs and publishers. They follow those of parts, which may be many.
    pub(crate) fn sent_edges(&self) -> impl Iterator<Item = (Edge, &EdgeIndex)> {
        let first =
            self.edges.partition_point(|(edge, _)| !edge.is_output() && !edge.is_publisher());
        self.edges[first..].iter().map(|(edge, held)| (*edge, held))
    }

    /// Drops all batches, for good.
    pub(crate) fn complete(&mut self) {
        self.complete = true;
        self.edges.retain(|(edge, _)| !edge.is_upload());
        self.edges.shrink_to_fit();
        self.edges.iter_mut().for_each(|(_, held)| held.shrink());
    }

    /// Whether they were dropped.
    pub(crate) fn is_complete(&self) -> bool {
        self.complete
    }

    /// Whether there are any.
    pub(crate) fn has_batches(&self) -> bool {
        self.edges.iter().any(|(edge, _)| edge.is_upload())
    }

    /// An edge of which something was held, to be changed.
    pub(crate) fn edge_of(&mut self, edge: Edge) -> Option<&mut EdgeIndex> {
        self.place(edge).ok().map(|at| &mut self.edges[at].1)
    }

    /// What is held of an edge, to be changed.
    pub(crate) fn edge_mut(&mut self, edge: Edge) -> &mut EdgeIndex {
        if self.is_over(edge) {
            return &mut self.over.as_mut().expect("looked at just now").index;
        }
        let at = self.place(edge).unwrap_or_else(|at| {
            self.edges.insert(at, (edge, EdgeIndex::default()));
            at
        });
        &mut self.edges[at].1
    }

    /// Coverage of the given slots on all edges.
    pub(crate) fn coverage(&self, slots: SlotSet, durable_only: bool) -> Vec<EdgeCoverage> {
        let edges = self.edges.iter();
        edges.flat_map(|(edge, held)| held.coverage(*edge, slots, durable_only)).collect()
    }

    /// The part of `offered` that is not held.
    pub(crate) fn missing(&self, offered: &[EdgeCoverage]) -> Vec<EdgeCoverage> {
        let nothing = EdgeIndex::default();
        let held = |offer: &EdgeCoverage| self.edge(offer.edge).unwrap_or(&nothing);
        offered.iter().flat_map(|offer| held(offer).missing(std::slice::from_ref(offer))).collect()
    }

    /// Batches of a stream below these floors are retired, and some publishers are over. Returns the
    /// groups of these publishers.
    pub(crate) fn retire(&mut self, job: JobId, floors: &Floors) -> Vec<Group> {
        let over = self.edges.extract_if(.., |(edge, _)| floors.is_over(*edge));
        let of_edge =
            |(edge, held): (Edge, EdgeIndex)| groups_of(job, edge, &held).collect::<Vec<_>>();
        let groups = over.flat_map(of_edge).collect();
        if floors.generation > 0 {
            let mut index = EdgeIndex::default();
            index.retire(NUMBERS);
            self.over = Some(Box::new(Over { floors: floors.clone(), index }));
        }
        for (edge, floor) in floors.floors.iter().filter(|(edge, _)| edge.is_of_stream()) {
            self.edge_mut(*edge).retire(*floor);
        }
        groups
    }

    /// Drops an entry of the job log.
    pub(crate) fn drop_entry(&mut self, number: u64) {
        if let Some(log) = self.edge_of(Edge::JOB) {
            log.drop_number(number);
        }
    }

    /// The groups of a stream's batches and publishers that are held.
    pub(crate) fn groups(&self, job: JobId) -> impl Iterator<Item = Group> + '_ {
        let edges = self.edges.iter().filter(|(edge, _)| edge.is_of_stream());
        let log = self.edge(Edge::JOB).into_iter();
        let entries = log.flat_map(|log| log.within(JobEntry::OPENING.start..u64::MAX));
        let entry = move |number| Group::of(&EntryKey { job, edge: Edge::JOB, number });
        edges
            .flat_map(move |(edge, held)| groups_of(job, *edge, held))
            .chain(entries.map(move |(number, ..)| entry(number)))
            .chain(self.block_groups(job))
    }

    /// The groups of a part's blocks, if each has its own.
    pub(crate) fn block_groups(&self, job: JobId) -> impl Iterator<Item = Group> + '_ {
        let blocks = self.edge(Edge::table(0)).into_iter().filter(move |_| Group::is_by_block(job));
        blocks
            .flat_map(|blocks| blocks.within(0..u64::MAX))
            .map(move |(number, ..)| Group::of_entry(job, number))
    }

    /// All slots of which anything is held.
    pub(crate) fn all_slots(&self) -> SlotSet {
        self.edges.iter().fold(SlotSet::EMPTY, |set, (_, held)| set.or(held.all_slots()))
    }

    pub(crate) fn drop_slots(&mut self, slots: SlotSet) {
        self.edges.iter_mut().for_each(|(_, held)| held.drop_slots(slots));
    }
}

/// The groups of an edge of a stream of which the log has records.
fn groups_of(job: JobId, edge: Edge, held: &EdgeIndex) -> impl Iterator<Item = Group> {
    held.groups().map(move |first| Group::of_stream(job, edge, first))
}

#[cfg(test)]
mod tests;
