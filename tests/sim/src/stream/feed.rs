//! The events of a publisher, drawn from a seed.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::{Place, Publisher, Seal, StreamHeader};
use cortado_protocol::{Edge, content_hash};
use cortado_stream::statement::{Record, Target};
use cortado_stream::{parse_time, time_text};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use super::clock::{Clock, FUTURE_MS, SENT_AFTER_MS, START_MS};
use super::lasting::Progress;
use super::letters::REPLAY;
use super::schemas;
use crate::scenario::{Lasting, Scenario};

/// The events of one publisher, cut into batches.
#[derive(Clone)]
pub(crate) struct Feed {
    publisher: Publisher,
    batches: Vec<(Vec<Line>, i64)>,
    clock: Clock,
    /// What ends its batches early, if they are lasting load.
    lasting: Option<Progress>,
    /// What the publisher has learned, which the owner needs to know, too.
    pub(super) learned: Arc<Learned>,
}

/// See [`Feed::learned`].
#[derive(Default)]
pub(super) struct Learned {
    /// The generation with which it was opened: the cluster says which.
    pub(super) generation: AtomicU32,
    /// When it was opened, after the beginning of the run, in milliseconds: zero if its clock stands still.
    pub(super) opened_ms: AtomicI64,
    /// The schema set that its batches name: the one that was in force then.
    pub(super) set: AtomicU32,
    /// Batches below this number may have been sent.
    pub(super) sent: AtomicU64,
    /// How many batches it has, if the others are sent in the next generation.
    end: OnceLock<u64>,
    /// Whether it was opened.
    pub(super) is_open: AtomicBool,
    /// Whether all its batches are acknowledged.
    pub(super) is_whole: AtomicBool,
    /// Whether it will stand still, or does, and then goes on.
    pub(super) is_away: AtomicBool,
    /// Whether it was left open, and its publisher goes on under another name.
    pub(super) is_left: AtomicBool,
    /// What it sends in the next generation, or under another name, if it goes on there.
    pub(super) next: OnceLock<Feed>,
}

/// A line of a batch.
#[derive(Clone)]
pub(super) enum Line {
    /// An event.
    Event { id: u64, content: u64, at_ms: i64 },
    /// The new content of the event with this id and time. `None` deletes the event.
    Correction { id: u64, content: Option<u64>, at_ms: i64 },
    /// It can't be read.
    Bad,
    /// It has a value that does not fit its column.
    Misfit,
}

/// The text of [`Line::Misfit`]. If it were taken for an event, it would displace others with its id.
const MISFIT: &str = r#"{"id":"e9","at":"2023-11-14T22:13:20Z","key":"k0","n":1.5}"#;

/// Dead letters in a batch, if they are sent again.
const LETTERS: usize = 7;

/// From this content on an event's time is another one than that of most events with its id.
const MOVED: u64 = 1_000;

/// From this content on events have one of many keys.
const CROWDED: u64 = 10_000;
/// Ids that differ by a multiple of this have the same time.
const SAME_TIME: u64 = 100_000;
/// Batches of lasting load, and the shortest pause between two: less than that between two rounds.
const LASTING: u64 = 1_500;
const LASTING_PACE: Duration = Duration::from_millis(80);
const DECADES_MS: i64 = 1_200_000_000_000;

/// The key of an event with this content.
pub(super) fn key_of(content: u64) -> String {
    format!("k{}", if content < CROWDED { content % 3 } else { content % 300 })
}

/// Most events with an id have one time, and so have all equal copies.
fn time_of(id: u64, content: u64) -> i64 {
    let moved = content.checked_sub(MOVED).filter(|_| content < CROWDED);
    START_MS + (id % SAME_TIME) as i64 * 97 + moved.map_or(0, |by| (by as i64 - 6) * 371)
}

impl Line {
    pub(super) fn text(&self) -> String {
        match self {
            Self::Event { id, content, at_ms } => {
                let (at, key) = (time_text(*at_ms), key_of(*content));
                format!("{{\"id\":\"e{id}\",\"at\":\"{at}\",\"key\":\"{key}\",\"n\":{content}}}")
            }
            &Self::Correction { id, content, at_ms } => {
                let mut line = Vec::new();
                Target { at_ms, id: format!("e{id}"), horizon_ms: None }.write(&mut line);
                String::from_utf8_lossy(&line).into_owned()
                    + &content
                        .map(|content| Self::Event { id, content, at_ms }.text())
                        .unwrap_or_default()
            }
            Self::Bad => "{\"id\":".to_owned(),
            Self::Misfit => MISFIT.to_owned(),
        }
    }

    /// Reads what [`Line::text`] wrote; `None` if it did not.
    fn read(text: &str) -> Option<Self> {
        let line = match serde_json::from_str::<Value>(text) {
            Ok(_) if text == MISFIT => Self::Misfit,
            Ok(event) => Self::Event {
                id: event["id"].as_str()?.strip_prefix('e')?.parse().ok()?,
                content: event["n"].as_u64()?,
                at_ms: parse_time(event["at"].as_str()?)?,
            },
            Err(_) => Self::Bad,
        };
        (line.text() == text).then_some(line)
    }
}

impl Feed {
    /// Events drawn from a seed: copies of those of other publishers, contradictions, lines that can't
    /// be read, in disorder, with promises of which some are broken.
    pub(crate) fn drawn(seed: u64, number: usize, scenario: &Scenario) -> Self {
        let short = scenario.short;
        let rng = &mut StdRng::seed_from_u64(seed ^ number as u64 ^ 0x5_7ea3);
        // Of many short ones each has later events than the one before.
        let first = if short { 2 * number as u64 } else { 0 };
        let count = first + rng.random_range(0..if short { 4 } else { 14 });
        let disorder = rng.random_range(1..40);
        let mut batches: Vec<(Vec<Line>, i64)> = Vec::new();
        for batch in first..count {
            let line = |rng: &mut StdRng| match rng.random_range(0..20) {
                0 if scenario.views.is_some() && rng.random() => Line::Misfit,
                0 => Line::Bad,
                kind => {
                    let id = batch * 6 + rng.random_range(0..disorder);
                    // Nearly all copies are equal.
                    let content = match kind {
                        1 => rng.random_range(0..9),
                        2 | 3 => MOVED + rng.random_range(0..12),
                        _ => id % MOVED,
                    };
                    Line::Event { id, content, at_ms: time_of(id, content) }
                }
            };
            let mut lines: Vec<_> = (0..rng.random_range(0..9)).map(|_| line(rng)).collect();
            if scenario.crowded.is_some() {
                // Every second publisher contradicts all these events of the others.
                lines.extend((1..rng.random_range(20..60)).map(|nth| {
                    let id = batch * 6 + nth * SAME_TIME;
                    let content = CROWDED + batch * 60 + nth + number as u64 % 2;
                    Line::Event { id, content, at_ms: time_of(id, content) }
                }));
            }
            let low = time_of(batch * 6 + rng.random_range(0..12), 0);
            batches.push((lines, low));
        }
        let (name, backfill) = (format!("p{number}"), rng.random_range(0..5) == 0);
        let publisher = Publisher { name, opened_ms: START_MS, backfill, ..Publisher::default() };
        Self::new(publisher, batches)
    }

    /// A statement that corrects some events of other feeds. Its first batch has only its record.
    pub(crate) fn correcting(seed: u64, others: &[Self]) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0xc0_44ec);
        let mut events = BTreeMap::new();
        for (_, line) in others.iter().flat_map(Self::lines) {
            if let &Line::Event { id, at_ms, .. } = line
                && rng.random_bool(0.2)
                && at_ms < START_MS + SENT_AFTER_MS
            {
                events.insert(
                    id,
                    Line::Correction {
                        id,
                        content: rng.random_bool(0.5).then(|| rng.random_range(0..9)),
                        at_ms,
                    },
                );
            }
        }
        let lines = Vec::from_iter(events.into_values());
        let batches = [&[][..]]
            .into_iter()
            .chain(lines.chunks(LETTERS))
            .map(|lines| (lines.to_vec(), i64::MIN))
            .collect();
        Self::new(
            Publisher {
                name: Edge::name_of_lane(0),
                opened_ms: START_MS,
                backfill: true,
                ..Publisher::default()
            },
            batches,
        )
    }

    fn new(publisher: Publisher, batches: Vec<(Vec<Line>, i64)>) -> Self {
        Self { publisher, batches, clock: Clock::default(), lasting: None, learned: Arc::default() }
    }

    /// Batches with a line that is no valid event, until the progress is seen.
    pub(crate) fn lasting(progress: Progress) -> Self {
        let batch = |number: u64| {
            let (id, content) = (99 * SAME_TIME + number, number % 9);
            let at_ms = time_of(id, content);
            match progress.load() {
                Lasting::Mixed => (vec![Line::Bad, Line::Event { id, content, at_ms }], at_ms),
                Lasting::Invalid(_) if number % 8 < 7 => (vec![Line::Bad], START_MS),
                // A publisher may take its watermark from such a line.
                Lasting::Invalid(_) => {
                    let at_ms = at_ms + DECADES_MS;
                    (vec![Line::Event { id, content, at_ms }], at_ms)
                }
            }
        };
        let (name, batches) = ("lasting".to_owned(), (0..LASTING).map(batch).collect());
        let publisher = Publisher { name, opened_ms: START_MS, ..Publisher::default() };
        Self { lasting: Some(progress), ..Self::new(publisher, batches) }
    }

    /// The pause between two of its batches, if they are lasting load.
    pub(super) fn pace(&self) -> Option<Duration> {
        self.lasting.as_ref().map(|progress| match progress.load() {
            Lasting::Invalid(pause) => pause.max(LASTING_PACE),
            Lasting::Mixed => LASTING_PACE,
        })
    }

    /// Drops the batches that were not sent, if they are lasting load that may end. Returns whether it has.
    pub(super) fn end_early(&self) -> bool {
        let sent = self.learned.sent.load(Relaxed);
        let may_end = self.lasting.as_ref().is_some_and(Progress::is_seen) && sent <= self.end();
        may_end && self.learned.end.set(sent).is_ok()
    }

    /// What stands for dead letters that will be sent again.
    pub(crate) fn replay(number: usize) -> Self {
        let name = format!("{REPLAY}{number}");
        let publisher =
            Publisher { name, opened_ms: START_MS, backfill: true, ..Publisher::default() };
        Self::new(publisher, Vec::new())
    }

    /// Whether it sends dead letters again.
    pub(super) fn is_replay(&self) -> bool {
        self.publisher.name.starts_with(REPLAY)
    }

    /// Dead letters that are sent again, under another name; `None` if there are none.
    pub(super) fn of_letters(&self, letters: &[String], life: u64) -> Result<Option<Self>, String> {
        if letters.is_empty() {
            return Ok(None);
        }
        let name = format!("{}-{life}", self.publisher.name);
        let publisher = Publisher { name, ..self.publisher.clone() };
        let read = |text: &String| Line::read(text).ok_or(format!("nobody has sent {text}"));
        let lines: Vec<_> = letters.iter().map(read).collect::<Result<_, _>>()?;
        let batches = lines.chunks(LETTERS).map(|lines| (lines.to_vec(), START_MS)).collect();
        let next = Self { clock: self.clock, ..Self::new(publisher, batches) };
        Ok(Some(self.learned.next.get_or_init(|| next).clone()))
    }

    /// The same events, of a publisher with this clock.
    pub(crate) fn by(mut self, clock: Clock) -> Self {
        let by_ms = clock.moves_ms() - self.clock.moves_ms();
        for (lines, low) in &mut self.batches {
            *low += by_ms;
            for line in lines {
                if let Line::Event { at_ms, .. } = line {
                    *at_ms += by_ms;
                }
            }
        }
        self.publisher.opened_ms = START_MS + clock.ahead_ms;
        Self { clock, ..self }
    }

    /// The same events under another name, of a publisher whose clock is right.
    pub(super) fn set_right(&self) -> Self {
        let name = format!("{} again", self.publisher.name);
        let publisher = Publisher { name, ..self.publisher.clone() };
        let next = Self { publisher, learned: Arc::default(), ..self.clone() };
        self.learned.is_left.store(true, Relaxed);
        self.learned.next.get_or_init(|| next.by(self.clock.right())).clone()
    }

    /// The batches that do not count by a seal, for the next generation.
    pub(super) fn after(&self, seal: &Seal, generation: u32) -> Self {
        let batches = (0..).zip(self.batches()).filter(|(number, _)| !seal.counts(*number));
        let batches = batches.map(|(_, batch)| batch.clone()).collect();
        let opened_ms = self.learned.opened_ms.load(Relaxed).into();
        let learned = Learned { generation: generation.into(), opened_ms, ..Learned::default() };
        let next = Self { batches, learned: Arc::new(learned), ..self.clone() };
        self.learned.next.get_or_init(|| next).clone()
    }

    /// The batches that were not sent, for the next generation, which was opened because a newer schema set is in
    /// force.
    pub(super) fn follow(&self, next: &Publisher) -> &Self {
        let sent = next.skip - self.publisher.skip;
        let batches = self.batches[sent as usize..].to_vec();
        let publisher = Publisher { skip: next.skip, ..self.publisher.clone() };
        let learned = Learned {
            generation: next.generation.into(),
            opened_ms: (next.opened_ms - self.publisher.opened_ms).into(),
            set: next.schema_set.into(),
            is_open: true.into(),
            ..Learned::default()
        };
        let next =
            Self { clock: self.clock, learned: Arc::new(learned), ..Self::new(publisher, batches) };
        self.learned.end.get_or_init(|| sent);
        self.learned.next.get_or_init(|| next)
    }

    /// The publisher, as it was opened.
    pub(super) fn publisher(&self) -> Publisher {
        let generation = self.learned.generation.load(Relaxed);
        let schema_set = self.learned.set.load(Relaxed);
        let opened_ms = self.publisher.opened_ms + self.learned.opened_ms.load(Relaxed);
        Publisher { generation, schema_set, opened_ms, ..self.publisher.clone() }
    }

    pub(super) fn edge(&self) -> Edge {
        self.publisher().edge()
    }

    /// The last number is that of the batch that ends it.
    pub(super) fn end(&self) -> u64 {
        self.learned.end.get().copied().unwrap_or(self.batches.len() as u64)
    }

    /// It is opened now, or was opened before.
    pub(super) fn open(&self, now: Duration, known: Option<&Publisher>) {
        let now = if self.clock.runs { now } else { Duration::ZERO };
        let ms = known
            .map_or(now.as_millis() as i64, |earlier| earlier.opened_ms - self.publisher.opened_ms);
        self.learned.opened_ms.store(ms, Relaxed);
    }

    /// Its batches, without the one that ends it: the lines of each, and the promise that no older ones follow.
    pub(super) fn batches(&self) -> &[(Vec<Line>, i64)] {
        &self.batches[..self.end() as usize]
    }

    /// The lines of its batches.
    pub(super) fn lines(&self) -> impl Iterator<Item = (Place, &Line)> {
        let edge = self.edge();
        (0..).zip(self.batches()).flat_map(move |(batch, (lines, _))| {
            (0..).zip(lines).map(move |(position, line)| (Place { edge, batch, position }, line))
        })
    }

    fn sent_at_ms(&self) -> i64 {
        START_MS + SENT_AFTER_MS + self.clock.ahead_ms
    }

    /// Whether a line is a valid event.
    pub(super) fn is_valid(&self, line: &Line) -> bool {
        let Line::Event { content, at_ms, .. } = line else { return false };
        let is_future = *at_ms > self.sent_at_ms() + FUTURE_MS;
        !is_future && !schemas::refuses(self.learned.set.load(Relaxed), *content)
    }

    pub(super) fn batch(&self, number: u64) -> (BatchHeader, Bytes) {
        let mut text = String::new();
        let (mut low_watermark_ms, last) = (i64::MAX, number == self.end());
        if let Some((lines, low)) = self.batches().get(number as usize) {
            low_watermark_ms = *low;
            lines.iter().for_each(|line| writeln!(text, "{}", line.text()).expect("a text"));
        }
        let record = Record {
            statement: "UPDATE".to_owned(),
            by: "sim".to_owned(),
            at: time_text(START_MS),
            events: 0,
        };
        let payload = if self.edge().is_statement() && number == 0 {
            record.encode().into()
        } else {
            Bytes::from(text)
        };
        let Publisher { name, generation, schema_set, .. } = self.publisher();
        let stream = StreamHeader {
            publisher: name,
            generation,
            schema_set,
            low_watermark_ms,
            sent_at_ms: self.sent_at_ms(),
            last,
        };
        let header = BatchHeader::of_events(stream, number, content_hash(&payload), number);
        (header, payload)
    }
}
