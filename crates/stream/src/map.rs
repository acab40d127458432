//! Turns a batch of events into deltas, one for each slot: a pure function of the batch, the plan and
//! the schema set that the batch names, with its rules. Mappers call it.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use cortado_engine::{MapError, Mapped, slot_of};
use cortado_json::Document;
use cortado_protocol::epochs::Arrival;
use cortado_protocol::limits::{ENTRY_BYTES, EVENT_BYTES, EVENTS_PER_BATCH, SLOTS};
use cortado_protocol::outbox::Probe;
use cortado_protocol::stream::{EventTerms, Place, Publisher, StoredEvent, StreamHeader};
use cortado_protocol::{Edge, META_SLOT, Rules, Slot};

use crate::batch_set::Batch;
use crate::carried::{Carried, Cell};
use crate::counting::Counting;
use crate::defect::Defect;
use crate::delta::{self, Encoded};
use crate::event::{Fact, Facts};
use crate::letters::{CodedLetter, DeadLetter, DeadLetters, keeps_tag, pointer};
use crate::plan::{Field, StreamPlan, WindowKey, start_of};
use crate::schema::SchemaSet;
use crate::statement::{Record, TOMBSTONE, Target};
use crate::summary::{Summary, WindowCount};
use crate::tag::untagged;

/// Turns the batch of events with this number, one JSON object a line, into deltas for `slots` slots.
///
/// # Errors
/// If the deltas are larger than an entry.
pub fn map_events(
    plan: &StreamPlan,
    schemas: &SchemaSet,
    slots: usize,
    header: &StreamHeader,
    number: u64,
    payload: &[u8],
) -> Result<Mapped, MapError> {
    map_carrying(plan, schemas, slots, header, number, payload, false)
}

/// Like [`map_events`]. The deltas may `carry` the values of their events; their identities stay the same.
///
/// # Errors
/// Like [`map_events`].
pub fn map_carrying(
    plan: &StreamPlan,
    schemas: &SchemaSet,
    slots: usize,
    header: &StreamHeader,
    number: u64,
    payload: &[u8],
    carry: bool,
) -> Result<Mapped, MapError> {
    let lines = memchr::memchr_iter(b'\n', payload).count();
    if lines > EVENTS_PER_BATCH {
        return Err(MapError::Events(lines));
    }
    let slots = slots.clamp(1, SLOTS);
    let mut of_slots: Vec<_> = (0..slots).map(|_| Vec::with_capacity(2 * lines / slots)).collect();
    let mut windows: BTreeMap<WindowKey, u32> = BTreeMap::new();
    let mut dead = Vec::new();
    let mut valid = 0;
    // Only a stream with columns takes statements.
    let edge = header.edge();
    let is_statement = edge.is_statement() && plan.has_columns();
    let sent = Sent { edge, batch: number, at_ms: header.sent_at_ms, is_statement };
    let mut reader = Reader { carries: carry, ..Reader::new(plan, schemas, sent) };
    let (events, records) = match is_statement {
        true if edge.is_outbox() => Record::split(payload),
        true if number == 0 => (&[][..], Vec::from_iter(Record::decode(payload))),
        _ => (payload, Vec::new()),
    };
    for (position, line) in lines_of(events) {
        match reader.read(position, line) {
            Ok(event) => {
                // A tombstone is no event, but its window has to know its batch.
                let events = u32::from(!event.line.is_empty());
                valid += events;
                for (number, window) in plan.windows().iter().enumerate() {
                    let start = start_of(event.at_ms, window.every_ms);
                    *windows.entry((number as u16, start)).or_default() += events;
                }
                let slot = slot_of(reader.ids[event.id.clone()].as_bytes(), slots);
                of_slots[usize::from(slot.0)].push((position, event));
            }
            Err((line, defect)) => dead.push(dead_letter(position, line, defect)),
        }
    }
    let (rejected, dead) = (dead.len() as u32, DeadLetters::new(dead, schemas));
    let windows = windows.into_iter().map(|(key, events)| WindowCount { key, events }).collect();
    let bytes = u32::try_from(payload.len()).unwrap_or(u32::MAX);
    let received = valid + rejected;
    let summary =
        Summary { header: header.clone(), received, valid, bytes, windows, dead, records };
    let (encoded, summary) = (reader.deltas(&of_slots), summary.encode());
    // Whether a batch fits must not depend on the compressor.
    if summary.len() + encoded.iter().map(|(_, delta)| delta.plain_bytes).sum::<usize>()
        > ENTRY_BYTES / 2
    {
        return Err(MapError::Output(payload.len()));
    }
    let identities =
        encoded.iter().filter_map(|(slot, delta)| Some((*slot, delta.identity?))).collect();
    let deltas = encoded.into_iter().map(|(slot, delta)| (slot, delta.bytes));
    let deltas = deltas.chain([(META_SLOT, summary)]).collect();
    Ok(Mapped { deltas, identities, rows: received, rejected })
}

/// The events that are not valid in a batch that is sent at this time: the same that [`map_events`] finds.
#[must_use]
pub fn dead_letters(
    plan: &StreamPlan,
    schemas: &SchemaSet,
    sent_at_ms: i64,
    payload: &[u8],
) -> Vec<DeadLetter> {
    let mut reader = Reader::new(plan, schemas, Sent::at(sent_at_ms));
    let dead = |(position, line)| {
        let (line, defect) = reader.read(position, line).err()?;
        Some(dead_letter(position, line, defect).explain(schemas))
    };
    lines_of(payload).filter_map(dead).collect()
}

/// Why a line of an `INSERT` that is sent at this time is not valid, or else its event.
///
/// # Errors
/// The dead letter that it would be.
pub fn check_inserted(
    plan: &StreamPlan,
    schemas: &SchemaSet,
    sent_at_ms: i64,
    line: &[u8],
) -> Result<Target, CodedLetter> {
    let mut reader =
        Reader::new(plan, schemas, Sent { is_statement: true, ..Sent::at(sent_at_ms) });
    reader
        .read(0, line)
        .map(|Event { at_ms, horizon_ms, .. }| Target { at_ms, id: reader.ids, horizon_ms })
        .map_err(|(line, defect)| dead_letter(0, line, defect))
}

/// The deltas of batches that a transaction has not committed yet. Their places follow those of all stored events.
///
/// # Errors
/// Like [`map_events`].
pub fn map_uncommitted(
    plan: &StreamPlan,
    schemas: &SchemaSet,
    slots: usize,
    payloads: &[String],
) -> Result<Vec<(Batch, Mapped)>, MapError> {
    let Publisher { name: publisher, generation, .. } =
        Publisher::of_outbox(Some(Edge::GENERATIONS), 0);
    let header = StreamHeader {
        publisher,
        generation,
        schema_set: 0,
        low_watermark_ms: i64::MIN,
        sent_at_ms: i64::MAX,
        last: false,
    };
    let map = |(number, payload): (u64, &String)| {
        let mapped = map_events(plan, schemas, slots, &header, number, payload.as_bytes())?;
        Ok(((header.edge(), number), mapped))
    };
    (0..).zip(payloads).map(map).collect()
}

/// Whether a line is a valid event of a batch that is sent at this time.
#[must_use]
pub fn is_valid(plan: &StreamPlan, schemas: &SchemaSet, sent_at_ms: i64, line: &[u8]) -> bool {
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    Reader::new(plan, schemas, Sent::at(sent_at_ms)).read(0, line).is_ok()
}

/// The event that is stored for a line of a batch that is sent at this time, without a place; `None` if it is not valid.
#[must_use]
pub fn valid_event(
    plan: &StreamPlan,
    schemas: &SchemaSet,
    sent_at_ms: i64,
    line: &Bytes,
) -> Option<StoredEvent> {
    let mut reader = Reader::new(plan, schemas, Sent::at(sent_at_ms));
    let Event { line: raw, at_ms, content, horizon_ms, .. } = reader.read(0, line).ok()?;
    let (id, raw) = (reader.ids, line.slice_ref(raw));
    let terms = EventTerms { horizon_ms, ..EventTerms::default() };
    Some(StoredEvent { batch: 0, position: 0, at_ms, id, content, raw, terms })
}

/// The id that a dead letter has or would get, and its time as far as that can be read.
#[must_use]
pub fn key_of_letter(
    plan: &StreamPlan,
    sent_at_ms: i64,
    line: &[u8],
    tag: impl FnOnce() -> String,
) -> Option<Probe> {
    let (mut document, mut id, rules) = (Document::exact(), String::new(), Rules::NEWEST);
    let event = document.read(line).ok().filter(|event| event.is_object())?;
    match plan.id_fields() {
        [] => id = tag(),
        _ => plan.event_id().write(event, rules, &mut Vec::new(), &mut id).ok()?,
    }
    Some(Probe { id, at_ms: plan.event_time().of(event, rules, sent_at_ms).unwrap_or(sent_at_ms) })
}

/// The lines of a batch that are not blank, with their positions.
fn lines_of(payload: &[u8]) -> impl Iterator<Item = (u32, &[u8])> {
    let ends = memchr::memchr_iter(b'\n', payload).chain([payload.len()]);
    let lines = ends.scan(0, |start, end| Some(&payload[std::mem::replace(start, end + 1)..end]));
    let lines = lines.enumerate();
    let lines =
        lines.map(|(position, line)| (position as u32, line.strip_suffix(b"\r").unwrap_or(line)));
    lines.filter(|(_, line)| !line.iter().all(u8::is_ascii_whitespace))
}

fn dead_letter(position: u32, line: &[u8], defect: Defect) -> CodedLetter {
    CodedLetter { position, defect, raw: Bytes::copy_from_slice(line) }
}

/// Marks a text that is not in the delta.
const NONE: u32 = u32::MAX;

/// An event's line, and what windows need of it.
struct Event<'b> {
    line: &'b [u8],
    /// The place of its id in [`Reader::ids`].
    id: Range<usize>,
    at_ms: i64,
    content: u64,
    /// The number of the texts by which it is counted; see [`Counting`].
    counted: u32,
    horizon_ms: Option<i64>,
    /// The place of its values in [`Reader::cells`].
    cells: Range<usize>,
}

/// Where and when a batch was sent.
#[derive(Clone, Copy)]
struct Sent {
    edge: Edge,
    batch: u64,
    at_ms: i64,
    is_statement: bool,
}

impl Sent {
    /// For checks alone: whether an event is valid does not depend on its place.
    fn at(at_ms: i64) -> Self {
        Self { edge: Edge::JOB, batch: 0, at_ms, is_statement: false }
    }
}

/// Reads and validates the events of a batch.
struct Reader<'b> {
    plan: &'b StreamPlan,
    schemas: &'b SchemaSet,
    sent: Sent,
    counting: Counting<'b>,
    event: Document<'b>,
    /// Buffer for the hashed form of an event, kept for the next one.
    text: Vec<u8>,
    /// The ids of all valid events, one behind the other.
    ids: String,
    /// Whether it keeps their values, and those.
    carries: bool,
    cells: Vec<u8>,
}

impl<'b> Reader<'b> {
    fn new(plan: &'b StreamPlan, schemas: &'b SchemaSet, sent: Sent) -> Self {
        let counting = Counting::new(plan, schemas.rules());
        let (text, ids, cells) = Default::default();
        // Events with equal content must have equal values in every column, also in one that is added later.
        let event = if plan.has_columns() { Document::exact() } else { Document::default() };
        Self { plan, schemas, sent, counting, event, text, ids, carries: false, cells }
    }

    /// The deltas of the slots that have events. Each event comes with its position in the batch.
    fn deltas(&self, of_slots: &[Vec<(u32, Event<'_>)>]) -> Vec<(Slot, Encoded)> {
        let mut places = vec![NONE; self.counting.texts.all().count()];
        let layout = self.schemas.columns(self.plan).layout();
        let (mut all, mut deltas) = (Facts::default(), Vec::new());
        let arrival = (!self.plan.has_horizon())
            .then_some(Arrival { since_ms: i64::MIN, stamp_ms: self.sent.at_ms });
        for (slot, events) in (0..).zip(of_slots).filter(|(_, events)| !events.is_empty()) {
            // A delta contains only the texts of its own events, in the order of their first use.
            let mut list = |numbers: &[u32]| {
                for number in numbers {
                    let place = &mut places[*number as usize];
                    if *place == NONE {
                        *place = all.texts.len() as u32;
                        all.texts.push(self.counting.texts.value(*number));
                    }
                    all.numbers.push(*place);
                }
                all.numbers.len() - numbers.len()..all.numbers.len()
            };
            for &(position, Event { ref id, ref cells, at_ms, content, counted, horizon_ms, .. }) in
                events
            {
                let (keys, paths) = match counted {
                    NONE => Default::default(),
                    _ => self.counting.numbers(counted),
                };
                let fact = Fact::new(&self.ids[id.clone()], at_ms, content, position);
                let carried = Carried { layout, cells: &self.cells[cells.clone()] };
                let (keys, paths) = (list(keys), list(paths));
                all.facts.push(Fact { keys, paths, horizon_ms, arrival, carried, ..fact });
            }
            let lines = events.iter().map(|(_, event)| event.line);
            deltas.push((Slot(slot), delta::encode(self.schemas.rules(), &all, lines)));
            places.fill(NONE);
            all.texts.clear();
            all.facts.clear();
            all.numbers.clear();
        }
        deltas
    }

    /// Reads the line at a position of the batch.
    fn read(&mut self, position: u32, line: &'b [u8]) -> Result<Event<'b>, (&'b [u8], Defect)> {
        let (target, line) = match Target::split(line).filter(|_| self.sent.is_statement) {
            Some((target, event)) => (Some(target), event),
            None => (None, line),
        };
        if self.sent.is_statement && self.sent.edge.corrects_at(position) {
            let target = target.ok_or((line, Defect::NotJson))?;
            return self.read_correction(&target, line).map_err(|defect| (line, defect));
        }
        let ((tag, event), rules) = (untagged(self.plan, line), self.schemas.rules());
        self.read_untagged(position, tag, target.map(|target| target.at_ms), event).map_err(
            |defect| (if rules > Rules::V2 && keeps_tag(&defect) { line } else { event }, defect),
        )
    }

    /// The session has checked the values that a correction changes. The others stay, whatever the schemas say now.
    fn read_correction(&mut self, target: &Target, line: &'b [u8]) -> Result<Event<'b>, Defect> {
        if line.len() > EVENT_BYTES {
            return Err(Defect::TooLarge { limit: EVENT_BYTES });
        }
        if target.id.is_empty()
            || !line.is_empty() && !self.event.read(line).is_ok_and(|event| event.is_object())
        {
            return Err(Defect::NotObject);
        }
        let (id, first) = (self.plan.event_id(), self.ids.len());
        self.ids.push_str(&if id.may_be_spelled() {
            id.by_value(&target.id)
        } else {
            target.id.clone()
        });
        let content = match self.event.read(line) {
            Ok(event) => self.plan.content(event, self.schemas.rules(), &mut self.text),
            Err(_) => TOMBSTONE,
        };
        let Target { at_ms, horizon_ms, .. } = *target;
        let id = first..self.ids.len();
        Ok(Event { line, id, at_ms, content, counted: NONE, horizon_ms, cells: 0..0 })
    }

    /// An `INSERT` may say when an event has `arrived`.
    fn read_untagged(
        &mut self,
        position: u32,
        tag: Option<&str>,
        arrived: Option<i64>,
        line: &'b [u8],
    ) -> Result<Event<'b>, Defect> {
        let Self { plan, schemas, sent, counting, event, text, ids, carries, cells } = self;
        let Sent { edge, batch, at_ms: sent_at_ms, .. } = *sent;
        if line.len() > EVENT_BYTES {
            return Err(Defect::TooLarge { limit: EVENT_BYTES });
        }
        let event = event.read(line).map_err(|_| Defect::NotJson)?;
        if !event.is_object() {
            return Err(Defect::NotObject);
        }
        schemas.check(plan, event)?;
        let (rules, first) = (schemas.rules(), ids.len());
        match (plan.id_fields(), tag) {
            ([], Some(tag)) => ids.push_str(tag),
            ([], None) => ids.push_str(&Place { edge, batch, position }.to_text()),
            _ => plan.event_id().write(event, rules, text, ids)?,
        }
        let at_ms = plan.event_time().of(event, rules, arrived.unwrap_or(sent_at_ms))?;
        let columns = schemas.columns(plan);
        if at_ms
            > sent_at_ms.saturating_add(columns.future_ms().unwrap_or(plan.future_under(rules)))
        {
            let field = match plan.event_time().field() {
                Some(field) if rules > Rules::V1 => pointer(field.path()),
                field => field.map_or("", Field::name).to_owned(),
            };
            return Err(Defect::Future { field, sent_at_ms });
        }
        let (start, mut has_all) = (cells.len(), *carries);
        columns.check(event, at_ms, text, |ty, value| {
            has_all =
                has_all && Cell::of(value, ty, at_ms, line).map(|cell| cell.put(cells)).is_some();
        })?;
        // So the values of a batch take no more room than its lines.
        if !has_all || cells.len() - start > line.len() {
            cells.truncate(start);
        }
        let counted = counting.of(event)?;
        let content = plan.content(event, rules, text);
        let horizon_ms = columns.horizon_ms(at_ms);
        let (id, cells) = (first..ids.len(), start..cells.len());
        Ok(Event { line, id, at_ms, content, counted, horizon_ms, cells })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::delta::Delta;
    use crate::letters::{NOT_JSON, TIME};
    use crate::{EVENTS, EVENTS_SCHEMAS, Kind, Reason};
    use cortado_protocol::Rules;

    fn schemas(plan: &StreamPlan) -> SchemaSet {
        schemas_under(plan, Rules::NEWEST)
    }

    fn schemas_under(plan: &StreamPlan, rules: Rules) -> SchemaSet {
        let files = EVENTS_SCHEMAS.map(|(name, text)| cortado_protocol::stream::SchemaFile {
            name: name.to_owned(),
            text: text.to_owned(),
        });
        SchemaSet::compile(plan, &files, rules).unwrap()
    }

    /// A plan whose windows group by `g`, and its empty schema set.
    fn without_schemas() -> (StreamPlan, SchemaSet) {
        let text = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n[[windows]]\noutput = 'w'\n\
                    every = '1s'\ngroup_by = ['g']\n";
        let plan = StreamPlan::parse(text).unwrap();
        let none = SchemaSet::compile(&plan, &[], Rules::NEWEST).unwrap();
        (plan, none)
    }

    fn header() -> StreamHeader {
        StreamHeader {
            publisher: "p".into(),
            generation: 0,
            schema_set: 0,
            low_watermark_ms: 0,
            sent_at_ms: crate::parse_time("2024-01-01T12:00:00Z").unwrap(),
            last: false,
        }
    }

    const VALID: &str = r#"{"event_id":"01890a5d-ac96-774b-bcce-b302099a8057","timestamp":"2024-01-01T11:59:58Z","region":"norte","source":"migration.case","schema_version":"1.0","payload":{"case_id":"c","case_type":"asylum","status":"pending","origin_country":"Xanadu","application_date":"2023-12-30"}}"#;

    fn summary(payload: &[u8]) -> Summary {
        let plan = StreamPlan::parse(EVENTS).unwrap();
        let mapped = map_events(&plan, &schemas(&plan), 4, &header(), 0, payload).unwrap();
        let (slot, bytes) = mapped.deltas.last().unwrap();
        assert_eq!(*slot, META_SLOT);
        Summary::decode(bytes).unwrap()
    }

    /// The reason and the path for which a line becomes a dead letter.
    fn dead(line: &[u8]) -> (String, String) {
        let summary = summary(line);
        assert_eq!((summary.received, summary.valid), (1, 0), "{}", String::from_utf8_lossy(line));
        let plan = StreamPlan::parse(EVENTS).unwrap();
        let alone = dead_letters(&plan, &schemas(&plan), header().sent_at_ms, line);
        assert!(matches!(summary.dead, DeadLetters::Coded(_)));
        assert_eq!(summary.dead.explain(&schemas(&plan)), alone);
        let older =
            map_events(&plan, &schemas_under(&plan, Rules::V1), 4, &header(), 0, line).unwrap();
        let older = Summary::decode(&older.deltas.last().unwrap().1).unwrap();
        assert_eq!(older.dead, DeadLetters::Explained(alone.clone()));
        let DeadLetter { reason, path, raw, .. } = alone[0].clone();
        assert_eq!(raw, line);
        (reason, path)
    }

    #[test]
    fn a_valid_event_is_counted_whatever_the_spelling_of_its_id_and_the_order_of_its_fields() {
        let plan = StreamPlan::parse(EVENTS).unwrap();
        let map = |text: &str| {
            let mapped =
                map_events(&plan, &schemas(&plan), 4, &header(), 0, text.as_bytes()).unwrap();
            mapped.deltas[0].1.clone()
        };
        let delta = map(VALID);
        let delta = Delta::open(&delta).unwrap();
        let facts = delta.facts().unwrap();
        assert_eq!(facts.facts.len(), 1);
        assert_eq!(facts.texts[..2], ["norte", "migration.case"]);
        assert!(facts.texts.iter().any(|text| text.ends_with("by_status\u{1f}pending")));
        let reordered = format!(
            "{{{}, \"region\": \"norte\"}}",
            VALID[1..VALID.len() - 1].replace("\"region\":\"norte\",", "")
        );
        let upper = reordered.replace("ac96-774b-bcce-b302099a8057", "AC96-774B-BCCE-B302099A8057");
        assert_eq!(Delta::open(&map(&reordered)).unwrap().facts().unwrap(), facts);
        assert_eq!(
            Delta::open(&map(&upper)).unwrap().facts().unwrap().facts[0].id,
            facts.facts[0].id
        );
    }

    #[test]
    fn each_bad_line_costs_itself_and_says_why() {
        let with = |from: &str, to: &str| {
            assert!(VALID.contains(from));
            VALID.replace(from, to).into_bytes()
        };
        for (line, part, path) in [
            (b"{\"a\": 1".to_vec(), "not a JSON object", ""),
            (b"[1]".to_vec(), "not a JSON object", ""),
            (b"{\"a\": \"\xff\"}".to_vec(), "not a JSON object", ""),
            (br#"{"a": "\ud800"}"#.to_vec(), "not a JSON object", ""),
            ([b"[".repeat(2_000), b"]".repeat(2_000)].concat(), "not a JSON object", ""),
            (with("\"region\":\"norte\",", ""), "region", ""),
            (with("norte", "atlantis"), "atlantis", "/region"),
            (with("migration.case", "weather.report"), "weather.report", "/source"),
            (with("\"1.0\"", "\"9.0\""), "9.0", ""),
            (with("pending", "lost"), "lost", "/payload/status"),
            (with("2023-12-30", "2023-02-30"), "date", "/payload/application_date"),
            (with("01890a5d-", "x"), "uuid", "/event_id"),
            (with("11:59:58Z", "25:00:00Z"), "date-time", "/timestamp"),
            (with("2024-01-01T11", "2025-01-01T11"), "future", "/timestamp"),
            (with("Xanadu", &"x".repeat(EVENT_BYTES)), "at most", ""),
        ] {
            let (reason, at) = dead(&line);
            assert!(reason.contains(part), "{reason} / {part}");
            assert!(at.starts_with(path), "{at} / {path}");
        }
        let mixed = [VALID.as_bytes(), b"\r\n\n{\n  \n", VALID.as_bytes(), b"\n"].concat();
        let summary = summary(&mixed);
        assert_eq!((summary.received, summary.valid), (3, 2));
        assert_eq!((summary.dead.count(), summary.dead.at(2).count()), (1, 1));
        assert_eq!(summary.windows.iter().map(|window| window.events).sum::<u32>(), 2);
    }

    /// The classes have the names of `Reason`; a plan without schemas meets all but one of them.
    #[test]
    fn each_dead_letter_has_the_class_of_its_reason() {
        let plan = without_schemas().0;
        let none = SchemaSet::compile(&plan, &[], Rules::V1).unwrap();
        let classes = |plan: &StreamPlan, schemas: &SchemaSet, lines: &str| {
            let mapped = map_events(plan, schemas, 4, &header(), 0, lines.as_bytes()).unwrap();
            let summary = Summary::decode(&mapped.deltas.last().unwrap().1).unwrap();
            let classes = Reason::of(&summary.dead);
            assert_eq!(Reason::of(&DeadLetters::Explained(summary.dead.explain(schemas))), classes);
            classes
        };
        let long = format!("{{\"i\":\"{}\"}}", "x".repeat(EVENT_BYTES));
        let lines = [
            &long,
            "{",
            "[]",
            r#"{"i":"","t":"2024-01-01T11:00:00Z","g":"a"}"#,
            r#"{"i":"x","t":"not a JSON object","g":"a"}"#,
            r#"{"i":"x","t":"2025-01-01T11:00:00Z","g":"a"}"#,
            r#"{"i":"x","t":"2024-01-01T11:00:00Z","g":[]}"#,
            r#"{"i":"x","t":"2024-01-01T11:00:00Z","g":"a"}"#,
        ];
        use Reason::{Field, Future, Id, NotJson, Schema, Time, TooLarge};
        let found = classes(&plan, &none, &lines.join("\n"));
        assert_eq!(found, [TooLarge, NotJson, NotJson, Id, Time, Future, Field]);
        let events = StreamPlan::parse(EVENTS).unwrap();
        // A schema's reason repeats the value, whatever that is.
        for value in [NOT_JSON, TIME, "atlantis"] {
            let line = VALID.replace("norte", value);
            assert_eq!(classes(&events, &schemas(&events), &line), [Schema], "{value}");
        }
        let line = VALID.replace("migration.case", "weather.report");
        assert_eq!(classes(&events, &schemas(&events), &line), [Schema]);
    }

    #[test]
    fn numbers_of_any_size_are_texts_to_group_by_and_of_two_equal_keys_the_last_one_counts() {
        let (plan, none) = without_schemas();
        let counted = |value: &str| {
            let line = format!(r#"{{"g":"x","i":"a","t":"2024-01-01T11:00:00Z","g":{value}}}"#);
            let mapped = map_events(&plan, &none, 1, &header(), 0, line.as_bytes()).unwrap();
            let summary = Summary::decode(&mapped.deltas.last().unwrap().1).unwrap();
            match summary.dead.explain(&none).first() {
                Some(dead) => dead.reason.clone(),
                None => {
                    Delta::open(&mapped.deltas[0].1).unwrap().facts().unwrap().texts[0].to_string()
                }
            }
        };
        assert_eq!(counted("9223372036854775808"), "9223372036854775808");
        assert_eq!(counted("18446744073709551616"), "1.8446744073709552e+19");
        assert_eq!(counted("-9223372036854775809"), "-9.223372036854776e+18");
        assert!(counted("1e400").contains("number out of range"), "{}", counted("1e400"));
    }

    #[test]
    fn under_the_first_rules_what_a_window_groups_by_must_be_there() {
        let text = EVENTS.replacen("\"region\", \"source\"", "\"region\", \"payload.severity\"", 1);
        let plan = StreamPlan::parse(&text).unwrap();
        let first = schemas_under(&plan, Rules::V1);
        let mapped = map_events(&plan, &first, 4, &header(), 0, VALID.as_bytes()).unwrap();
        let summary = Summary::decode(&mapped.deltas.last().unwrap().1).unwrap();
        let dead = summary.dead.explain(&schemas(&plan));
        assert_eq!((dead[0].kind, &*dead[0].path), (Kind::Processing, "/payload/severity"));
    }

    #[test]
    fn a_summary_with_codes_stores_no_words_of_the_parser_or_the_validator() {
        let plan = StreamPlan::parse(EVENTS).unwrap();
        for line in ["{\"a\": 1".to_owned(), VALID.replace("norte", "atlantis")] {
            let reason = dead(line.as_bytes()).0;
            let words = &reason.as_bytes()[reason.len() - 12..];
            let stores_words = |rules| {
                let schemas = schemas_under(&plan, rules);
                let mapped = map_events(&plan, &schemas, 4, &header(), 0, line.as_bytes()).unwrap();
                memchr::memmem::find(&mapped.deltas.last().unwrap().1, words).is_some()
            };
            assert!(stores_words(Rules::V1) && !stores_words(Rules::V2), "{reason}");
        }
    }
}
