//! The owner of a stream.

use std::cell::{Cell, Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::Rules;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::entry::{Entry, EntryHead};
use cortado_protocol::job::{JobEntry, JobSpec};
use cortado_protocol::stream::{
    Cursor, Place, Row, RowPages, Seal, StoredEvent, StreamRequest, StreamResponse, StreamStatus,
};
use cortado_protocol::{Edge, JobId, META_SLOT, frame};
use serde_json::Value;

use super::asking::Asking;
use super::lasting::Progress;
use super::published::{Generation, Published};
use super::views::Journal;
use super::{plans, schemas};
use crate::scenario::Retention;

/// How long the owner of a stream that forgets waits for that before it ends the stream.
const LINGER: Duration = Duration::from_secs(5);

enum Owning {
    Submit,
    PutSchemas,
    /// Reads and waits for the publishers, then stops.
    Read,
    Look,
    /// Reads events of a publisher.
    Events,
    Stop,
    /// Reads to the end.
    Drain,
    /// Asks how the stream stood at its end.
    Last,
    Over,
}

/// How the owner of a stream with columns agrees with its analyst on the end of the stream.
#[derive(Default)]
pub(crate) struct Ending {
    /// All publishers have ended, or have gone for good.
    pub(super) is_due: Cell<bool>,
    /// The analyst has seen the rows of their events.
    pub(super) is_allowed: Cell<bool>,
    pub(super) has_come: Cell<bool>,
}

/// A client that makes the stream, reads it and ends it.
pub(crate) struct StreamOwner {
    job: JobId,
    pub(super) published: Rc<RefCell<Published>>,
    slots: u8,
    step: Owning,
    asking: Asking,
    stopping: bool,
    /// Which output is read, and how far each was.
    output: usize,
    cursors: [Cursor; OUTPUTS.len()],
    pages: [RowPages; OUTPUTS.len()],
    /// What it wants to see under lasting load.
    pub(crate) progress: Option<Progress>,
    /// Rows by their place, of each output.
    pub(super) rows: [BTreeMap<(Edge, u64, u32), Value>; OUTPUTS.len()],
    ended: [bool; OUTPUTS.len()],
    /// Events that were read, and the batch of each publisher up to which they were.
    pub(super) events: BTreeMap<Place, (String, String)>,
    read: Vec<u64>,
    /// Events that are on no disk any more: of batches that were not acknowledged.
    pub(super) lost: u64,
    /// Whether the stream keeps its events for a few seconds only, and then alerts have nothing to compare
    /// with.
    pub(super) retention: Retention,
    /// Whether the stream has a horizon.
    pub(super) has_horizon: bool,
    /// Only of windows without a horizon. The analyst has that of views.
    pub(super) journal: Journal,
    /// Batches of rows and of events that were gone before they were read.
    pub(super) gone: [u64; 2],
    /// The newest schema set, and when each later one is put in force.
    pub(super) set: u32,
    reloads: Vec<Duration>,
    /// Whether these sets also change the options and the columns.
    alters: bool,
    /// When all publishers were seen to have ended.
    ended_at: Option<Duration>,
    /// How the stream stood at its end.
    pub(super) end: Option<StreamStatus>,
    /// Which batches count of publishers that were sealed.
    pub(super) seals: BTreeMap<Edge, Seal>,
    /// The publisher whose events are read.
    reads: usize,
    /// Only a stream with columns has it.
    ending: Option<Rc<Ending>>,
    pub(crate) failed: Option<String>,
}

/// More batches than any feed has.
const NUMBERS: u64 = 1 << 20;
const OUTPUTS: [&str; 3] = ["rows", "deadletter.validation", "sums"];

impl StreamOwner {
    pub(crate) fn new(job: JobId, slots: u8, retention: Retention) -> Self {
        Self {
            retention,
            has_horizon: true,
            journal: Journal::default(),
            gone: [0; 2],
            set: 0,
            reloads: Vec::new(),
            alters: false,
            ended_at: None,
            end: None,
            seals: BTreeMap::new(),
            job,
            read: Vec::new(),
            events: BTreeMap::new(),
            reads: 0,
            ending: None,
            lost: 0,
            published: Rc::default(),
            slots,
            step: Owning::Submit,
            asking: Asking::default(),
            stopping: false,
            output: 0,
            cursors: Default::default(),
            pages: Default::default(),
            progress: None,
            rows: Default::default(),
            ended: Default::default(),
            failed: None,
        }
    }

    /// The same, but it puts further schema sets in force at these times.
    pub(crate) fn reloading(self, reloads: Vec<Duration>) -> Self {
        Self { reloads, ..self }
    }

    /// The same, of a stream with columns. Of the outputs, it reads only the dead letters.
    pub(crate) fn with_columns(self, ending: Rc<Ending>, alters: bool) -> Self {
        Self { alters, ending: Some(ending), output: 1, ended: [true, false, true], ..self }
    }

    pub(super) fn has_columns(&self) -> bool {
        self.ending.is_some()
    }

    pub(crate) fn job(&self) -> JobId {
        self.job
    }

    /// Whether the stream is there, with its first schema set.
    pub(crate) fn has_begun(&self) -> bool {
        !matches!(self.step, Owning::Submit | Owning::PutSchemas)
    }

    pub(crate) fn is_over(&self) -> bool {
        matches!(self.step, Owning::Over)
    }

    pub(crate) fn describe(&self) -> String {
        let step = match self.step {
            Owning::Submit => "submitting",
            Owning::PutSchemas => "putting schemas",
            Owning::Read => "reading",
            Owning::Look => "looking",
            Owning::Events => "reading events",
            Owning::Stop => "stopping",
            Owning::Drain => "draining",
            Owning::Last => "asking for the end",
            Owning::Over => "over",
        };
        format!("owner of the stream {step}, {} rows", self.rows[0].len())
    }

    fn generation(&self, at: usize) -> Ref<'_, Generation> {
        Ref::map(self.published.borrow(), |published| &published.generations[at])
    }

    pub(crate) fn poll(&mut self, now: Duration) -> Option<ClientRequest> {
        self.read.resize(self.published.borrow().generations.len(), 0);
        if matches!(self.step, Owning::Events) && self.read.is_empty() {
            self.step = self.after_events();
        }
        if self.is_over() || !self.asking.may_ask(now) {
            return None;
        }
        if matches!(self.step, Owning::Read)
            && self.reloads.get(self.set as usize).is_some_and(|at| now >= *at)
        {
            self.set += 1;
            self.step = Owning::PutSchemas;
        }
        let request = match &self.step {
            Owning::Submit => {
                let (job, slots, tables) = (self.job, self.slots, Vec::new());
                let has_schemas = !self.reloads.is_empty();
                let plan = match self.has_columns() {
                    true => plans::with_columns(self.retention, has_schemas),
                    false => plans::with_windows(self.retention, has_schemas),
                };
                let plan_toml = if self.has_horizon { plan } else { plans::without_horizon(&plan) };
                let plan_name = "sim".to_owned();
                let owner = String::new();
                let spec = JobSpec { job, owner, plan_name, plan_toml, slots, tables };
                return self.asking.ask(now, ClientRequest::Submit(Rules::V1, spec));
            }
            Owning::PutSchemas => {
                let (set, has_schemas) = (self.set, !self.reloads.is_empty());
                let files = if has_schemas { schemas::files(set) } else { Vec::new() };
                let files = if self.alters {
                    plans::altered(self.retention, set, files, self.progress.is_some())
                } else {
                    files
                };
                StreamRequest::PutSchemas(Rules::V1, set, files)
            }
            Owning::Look | Owning::Last => StreamRequest::Status,
            Owning::Events => {
                let (edge, from) = (self.generation(self.reads).edge, self.read[self.reads]);
                StreamRequest::Events { edge, from, batches: 3 }
            }
            Owning::Stop => StreamRequest::Stop,
            Owning::Read | Owning::Drain | Owning::Over => {
                let output = OUTPUTS[self.output].to_owned();
                let after = self.cursors[self.output].clone();
                StreamRequest::Rows { output, after }
            }
        };
        self.asking.ask(now, ClientRequest::Stream(self.job, request))
    }

    pub(crate) fn on_response(&mut self, now: Duration, response: ClientResponse, tail: &Bytes) {
        match self.asking.answered(now, &response) {
            Ok(true) => {}
            Ok(false) => return,
            // A coordinator that others do not see may lack the newest set. The user tries again.
            Err(message) if message.contains("next schema set") => {
                self.asking.rest_until = now + Duration::from_millis(500);
                return;
            }
            // Scans and the published rows show what the parts have.
            Err(message)
                if matches!(self.step, Owning::Events) && message.contains("compacted") =>
            {
                let gone =
                    StreamResponse::Events { next: NUMBERS, prefix: NUMBERS, lost: 0, gone: 1 };
                return self.on_answer(now, ClientResponse::Stream(gone), &Bytes::new());
            }
            Err(message) => {
                self.failed = Some(message);
                return;
            }
        }
        self.on_answer(now, response, tail);
    }

    fn on_answer(&mut self, now: Duration, response: ClientResponse, tail: &Bytes) {
        if let ClientResponse::Stream(StreamResponse::Status(status)) = &response {
            let sealed = status.publishers.iter();
            let sealed =
                sealed.filter_map(|listed| Some((listed.publisher.edge(), listed.sealed.clone()?)));
            self.seals.extend(sealed);
        }
        match (&self.step, response) {
            (Owning::Submit, ClientResponse::Status(_)) => self.step = Owning::PutSchemas,
            (Owning::PutSchemas, ClientResponse::Status(_)) => self.step = Owning::Read,
            (Owning::Look, ClientResponse::Stream(StreamResponse::Status(status))) => {
                let Published { generations, running, .. } = &*self.published.borrow();
                let whole = generations.iter().filter(|generation| generation.is_whole());
                let whole = BTreeSet::from_iter(whole.map(|generation| generation.edge));
                let ended = status.publishers.iter().filter(|listed| listed.ended);
                let ended = ended.filter(|listed| whole.contains(&listed.publisher.edge())).count();
                let over = status.retired.map_or(0, |retired| retired.publishers) as usize;
                let counts = status.events;
                let found =
                    counts.counted + counts.duplicates + counts.dead + counts.open + counts.retired;
                if counts.received != found {
                    self.failed = Some(format!("events are lost: {counts:?}"));
                }
                let open = running + whole.len().saturating_sub(ended + over);
                let all_ended = open == 0;
                match &mut self.progress {
                    Some(progress) if all_ended => progress.give_up(),
                    Some(progress) if open == 1 => {
                        self.failed = self.failed.take().or(progress.look(now, &status).err());
                    }
                    _ => {}
                }
                // A stream that forgets is given a while to do so.
                let forgets = self.retention != Retention::None;
                let lingers = forgets && over == 0;
                let since = *self.ended_at.get_or_insert(now);
                if !all_ended {
                    self.ended_at = None;
                }
                let is_allowed = self.ending.as_ref().is_none_or(|ending| {
                    ending.is_due.set(all_ended);
                    ending.is_allowed.get()
                });
                self.step = match all_ended && is_allowed && !(lingers && now < since + LINGER) {
                    true => Owning::Stop,
                    false => Owning::Events,
                };
            }
            (
                Owning::Events,
                ClientResponse::Stream(StreamResponse::Events { next, prefix: _, lost, gone }),
            ) => {
                self.lost += lost;
                self.gone[1] += gone;
                if let Err(message) = self.take_events(next, tail) {
                    self.failed = Some(message);
                }
                self.step = self.after_events();
            }
            // A coordinator that has just begun may not know yet that the stream has ended, nor its publishers.
            (Owning::Last, ClientResponse::Stream(StreamResponse::Status(status)))
                if !status.ended =>
            {
                self.asking.rest_until = now + Duration::from_millis(150);
            }
            (Owning::Last, ClientResponse::Stream(StreamResponse::Status(status))) => {
                (self.end, self.step) = (Some(*status), Owning::Events);
                self.ending.iter().for_each(|ending| ending.has_come.set(true));
                if self.has_all_events() {
                    self.step = Owning::Over;
                }
            }
            (Owning::Stop, ClientResponse::Status(_)) => {
                (self.stopping, self.step) = (true, Owning::Drain);
            }
            (
                Owning::Read | Owning::Drain,
                ClientResponse::Stream(StreamResponse::Rows { ended, cursor, gone }),
            ) => {
                self.gone[0] += gone;
                let Ok(rows) = frame::from_postcard::<Vec<Row>>(tail) else {
                    self.failed = Some("rows that can't be read".to_owned());
                    return;
                };
                let which = self.output;
                self.pages[which].add(rows, &cursor);
                for row in self.pages[which].take() {
                    let json = serde_json::from_str(&row.json).unwrap_or_default();
                    if self.rows[which].insert((row.edge, row.batch, row.row), json).is_some() {
                        self.failed = Some("a row came twice".to_owned());
                    }
                }
                (self.cursors[which], self.ended[which]) = (cursor, ended);
                if !self.has_columns() {
                    self.output = (which + 1) % OUTPUTS.len();
                }
                self.asking.rest_until = now + Duration::from_millis(150);
                self.step = if self.stopping { Owning::Events } else { Owning::Look };
            }
            _ => {}
        }
    }

    fn after_events(&self) -> Owning {
        match (self.stopping, self.ended.iter().all(|ended| *ended)) {
            (false, _) => Owning::Read,
            (true, true) if self.end.is_none() => Owning::Last,
            (true, true) if self.has_all_events() => Owning::Over,
            (true, true) => Owning::Events,
            (true, false) => Owning::Drain,
        }
    }

    /// Takes events in that were read, and turns to the next publisher of which some are missing.
    fn take_events(&mut self, next: u64, tail: &Bytes) -> Result<(), String> {
        let edge = self.generation(self.reads).edge;
        let parts = if tail.is_empty() {
            Vec::new()
        } else {
            frame::from_postcard::<Vec<Bytes>>(tail).map_err(|error| error.to_string())?
        };
        for part in parts {
            let events = StoredEvent::decode_all(&part).map_err(|error| error.to_string())?;
            for StoredEvent { batch, position, id, raw, .. } in events {
                let place = Place { edge, batch, position };
                let event = (id, String::from_utf8_lossy(&raw).into_owned());
                if self.events.insert(place, event).is_some() {
                    return Err("an event came twice".to_owned());
                }
            }
        }
        self.read[self.reads] = next;
        let count = self.read.len();
        let others = (1..=count).map(|turn| (self.reads + turn) % count);
        self.reads = others.into_iter().find(|at| !self.has_events(*at)).unwrap_or(self.reads);
        Ok(())
    }

    /// The rows of windows that were read.
    pub(crate) fn rows(&self) -> impl Iterator<Item = String> {
        self.rows[0].values().map(Value::to_string)
    }

    /// A node appends a record to its log. A sealed publisher may leave the status before anybody has looked.
    pub(crate) fn note(&mut self, record: &Bytes) {
        if !self.has_horizon && !self.has_columns() {
            self.journal.note(record);
        }
        if EntryHead::decode(record)
            .is_ok_and(|head| (head.key.job, head.key.edge) == (self.job, Edge::JOB))
            && let Some(meta) = Entry::decode(record).ok().and_then(|entry| entry.delta(META_SLOT))
        {
            match frame::from_postcard(&meta) {
                Ok(JobEntry::Seal { edge, seal }) => _ = self.seals.entry(edge).or_insert(seal),
                Ok(JobEntry::Verdicts(all)) => {
                    all.iter().for_each(|verdict| self.published.borrow_mut().follow(verdict))
                }
                _ => {}
            }
        }
    }

    /// Which batches of a publisher count, if it was sealed.
    fn seal_of(&self, edge: Edge) -> Option<&Seal> {
        self.seals.get(&edge)
    }

    /// Whether a batch of a generation counts in the end.
    pub(super) fn counts(&self, at: usize, batch: u64) -> bool {
        let seal = self.seal_of(self.generation(at).edge);
        batch < self.end_of(at) && seal.is_none_or(|seal| seal.counts(batch))
    }

    /// Whether nothing was kept of a publisher in the end.
    pub(super) fn has_left(&self, at: usize) -> bool {
        let edge = self.generation(at).edge;
        let is_gone = |end: &StreamStatus| {
            end.publishers.iter().all(|listed| listed.publisher.edge() != edge)
        };
        self.generation(at).is_open && self.end.as_ref().is_some_and(is_gone)
    }

    /// Whether it is known of all publishers which batches count.
    pub(super) fn is_sure(&self) -> bool {
        (0..self.read.len()).all(|at| {
            let is_known = self.seal_of(self.generation(at).edge).is_some();
            !self.has_left(at) || is_known || self.generation(at).is_whole()
        })
    }

    /// How many batches there are of a publisher in the end: none if it never opened its edge.
    fn end_of(&self, at: usize) -> u64 {
        let edge = self.generation(at).edge;
        match (&self.end, self.seal_of(edge)) {
            (_, Some(seal)) => seal.end,
            (Some(end), None)
                if !self.has_left(at)
                    && end.publishers.iter().all(|listed| listed.publisher.edge() != edge) =>
            {
                0
            }
            _ => self.generation(at).end() + 1,
        }
    }

    fn has_events(&self, at: usize) -> bool {
        self.read[at] >= self.end_of(at) || self.has_left(at)
    }

    fn has_all_events(&self) -> bool {
        (0..self.read.len()).all(|at| self.has_events(at))
    }
}
