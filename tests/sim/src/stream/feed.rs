//! The events of a publisher, drawn from a seed.

use std::cell::Cell;

use cortado_stream::{parse_time, time_text};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use super::clock::{Clock, SENT_AFTER_MS, START_MS};
use super::lasting::Progress;
use super::letters::REPLAY;
use crate::scenario::{Lasting, Scenario};

/// The events of one publisher, cut into batches.
#[derive(Clone)]
pub(crate) struct Feed {
    pub(super) name: String,
    pub(super) backfill: bool,
    batches: Vec<(Vec<Line>, i64)>,
    pub(super) clock: Clock,
    /// What ends its batches early, if they are lasting load.
    lasting: Option<Progress>,
    /// So many batches were read. They stay, so that each process gets the same ones.
    read: Cell<usize>,
}

/// A line of a batch.
#[derive(Clone, PartialEq)]
pub(super) enum Line {
    /// An event.
    Event { id: u64, content: u64, at_ms: i64 },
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
/// Batches of lasting load.
const LASTING: u64 = 1_500;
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
        Self::new(format!("p{number}"), rng.random_range(0..5) == 0, batches)
    }

    fn new(name: String, backfill: bool, batches: Vec<(Vec<Line>, i64)>) -> Self {
        Self { name, backfill, batches, clock: Clock::default(), lasting: None, read: Cell::new(0) }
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
        Self { lasting: Some(progress), ..Self::new(name, false, batches) }
    }

    /// What stands for dead letters that will be sent again.
    pub(crate) fn replay(number: usize) -> Self {
        Self::new(format!("{REPLAY}{number}"), true, Vec::new())
    }

    /// Takes these dead letters as its lines.
    pub(super) fn fill(&mut self, letters: &[String]) -> Result<(), String> {
        let read = |text: &String| Line::read(text).ok_or(format!("nobody has sent {text}"));
        let lines: Vec<_> = letters.iter().map(read).collect::<Result<_, _>>()?;
        self.batches = lines.chunks(LETTERS).map(|lines| (lines.to_vec(), START_MS)).collect();
        Ok(())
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
        Self { clock, ..self }
    }

    /// The same events under another name, of a publisher whose clock is right.
    pub(super) fn set_right(&self) -> Self {
        Self { name: format!("{} again", self.name), ..self.clone() }.by(self.clock.right())
    }

    /// Reads its batches: the lines of each, and the promise that no older ones follow.
    pub(super) fn batches(&self) -> impl Iterator<Item = &(Vec<Line>, i64)> {
        self.batches.iter().enumerate().map_while(|(at, batch)| {
            if !self.lasting.as_ref().is_some_and(Progress::is_seen) {
                self.read.set(self.read.get().max(at + 1));
            }
            (at < self.read.get()).then_some(batch)
        })
    }

    /// The time that its batches name.
    pub(super) fn sent_at_ms(&self) -> i64 {
        START_MS + SENT_AFTER_MS + self.clock.ahead_ms
    }
}
