//! The payloads of the batches that a transaction writes to one stream. [`cortado_stream::statement`] describes them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use cortado_protocol::catalog::Keys;
use cortado_protocol::limits::{EVENTS_BATCH_BYTES, EVENTS_PER_BATCH};
use cortado_protocol::wide_hash;
use cortado_sdk::Error;
use cortado_sdk::publisher::now_ms;
use cortado_stream::statement::{RECORD_BYTES, Record, Target};
use cortado_stream::{StreamPlan, time_text};

use super::events::{Effect, Event};
use super::events::{INDEXED, too_many};
use crate::lock;
use crate::results::temporary;
use crate::views::named::NamedStream;

/// A transaction can bring back the keys that it has deleted with its first so many events.
const TOMBSTONES: u64 = 200_000;

/// What has a key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Taken {
    ByTombstone,
    ByEvent,
}

/// Events as lines. Full batches lie in a temporary file. A clone is a savepoint: lines that are added to it replace the
/// later ones.
#[derive(Clone, Default)]
pub(crate) struct Lines {
    folder: PathBuf,
    file: Option<Arc<File>>,
    /// Those of the payloads in the file.
    lengths: Vec<usize>,
    /// The last payload, and its number of lines.
    open: (String, usize),
    /// Whether each line has to say when it has arrived.
    has_arrival_times: bool,
    has_key: bool,
    ids: Arc<Mutex<Ids>>,
    pub(crate) events: u64,
    /// In a group, the kinds of statements and the number of events of each earlier transaction.
    earlier: Vec<(Arc<str>, u64)>,
    /// The kinds of statements that have written the other events.
    statements: BTreeSet<&'static str>,
    /// The hashes of their ids.
    pub(crate) keys: Keys,
    /// The time of the oldest one, and of the newest inserted one, in milliseconds since the Unix epoch.
    pub(crate) oldest_ms: i64,
    pub(crate) newest_ms: Option<i64>,
}

/// Checked events that are not sent yet.
#[derive(Clone)]
pub(crate) struct NewEvents {
    pub(crate) stream: NamedStream,
    /// The schema set that has checked them.
    pub(crate) set: u32,
    /// The clock of that check, in milliseconds since the Unix epoch.
    pub(crate) checked_at_ms: i64,
    pub(crate) lines: Lines,
}

/// The inserted and the deleted events. Savepoints share them.
#[derive(Default)]
struct Ids {
    /// By id, time and number.
    all: BTreeMap<(u128, i64, u64), Taken>,
    events: u64,
}

/// The key by which transactions that write an id conflict.
pub(crate) fn key_of(id: &str) -> u64 {
    wide_hash(id.as_bytes()) as u64
}

impl Lines {
    pub(crate) fn new(folder: &Path, plan: &StreamPlan) -> Self {
        Self {
            folder: folder.to_owned(),
            has_arrival_times: plan.has_arrival_times(),
            has_key: !plan.id_fields().is_empty(),
            oldest_ms: i64::MAX,
            ..Self::default()
        }
    }

    pub(crate) fn push(&mut self, Event { target, json, effect }: &Event) -> Result<(), Error> {
        let (mut line, is_correction) = (Vec::new(), *effect != Effect::Inserts);
        if is_correction {
            target.write(&mut line);
        } else if self.has_arrival_times {
            Target { at_ms: target.at_ms, ..Target::default() }.write(&mut line);
        }
        line.extend(json.iter().filter(|_| *effect != Effect::Deletes));
        let line = String::from_utf8(line)
            .map_err(|_| Error::bad_input("an event is no UTF-8; nothing was stored"))?;
        if self.open.1 + 2 > EVENTS_PER_BATCH
            || self.open.0.len() + line.len() + (2 + self.earlier.len()) * RECORD_BYTES
                > EVENTS_BATCH_BYTES
        {
            self.spill()?;
        }
        let blank = (is_correction != (self.open.1 % 2 == 1)).then_some("");
        for line in blank.into_iter().chain([&*line]) {
            self.open.0.extend([line, "\n"]);
            self.open.1 += 1;
        }
        self.note(target, *effect);
        Ok(())
    }

    fn note(&mut self, target: &Target, effect: Effect) {
        let mut ids = lock(&self.ids);
        if std::mem::replace(&mut ids.events, self.events + 1) > self.events {
            ids.all.retain(|(.., number), _| *number < self.events);
        }
        let taken = match effect {
            _ if !self.has_key => None,
            Effect::Inserts | Effect::Outranks if self.events < INDEXED => Some(Taken::ByEvent),
            Effect::Deletes if self.events < TOMBSTONES => Some(Taken::ByTombstone),
            _ => None,
        };
        let key = (wide_hash(target.id.as_bytes()), target.at_ms, self.events);
        ids.all.extend(taken.map(|taken| (key, taken)));
        drop(ids);
        self.keys.extend([key_of(&target.id)]);
        (self.events, self.oldest_ms) = (self.events + 1, self.oldest_ms.min(target.at_ms));
        self.statements.insert(match effect {
            Effect::Inserts | Effect::Outranks => {
                self.newest_ms = self.newest_ms.max(Some(target.at_ms));
                "INSERT"
            }
            Effect::Updates => "UPDATE",
            Effect::Deletes => "DELETE",
        });
    }

    fn spill(&mut self) -> Result<(), Error> {
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(Arc::new(temporary::file(&self.folder)?.into_file())),
        };
        let ((payload, _), end) =
            (std::mem::take(&mut self.open), self.lengths.iter().sum::<usize>());
        self.lengths.push(payload.len());
        file.write_all_at(payload.as_bytes(), end as u64).map_err(temporary::failed(&self.folder))
    }

    /// What these lines have left of the events with an id and these times, if they have inserted or deleted one.
    pub(crate) fn taken(
        &self,
        id: &str,
        times: RangeInclusive<i64>,
    ) -> Result<Option<Taken>, Error> {
        if self.events >= INDEXED {
            return Err(too_many());
        }
        let (id, ids) = (wide_hash(id.as_bytes()), lock(&self.ids));
        let all = ids.all.range((id, *times.start(), 0)..=(id, *times.end(), u64::MAX));
        let own = all.filter(|((.., number), _)| *number < self.events);
        let last_by_time = BTreeMap::from_iter(own.map(|((_, at_ms, _), taken)| (at_ms, *taken)));
        Ok(last_by_time.into_values().max())
    }

    pub(crate) fn bytes(&self) -> usize {
        self.lengths.iter().sum::<usize>() + self.open.0.len()
    }

    pub(crate) const fn batches(&self) -> usize {
        self.lengths.len() + 1
    }

    /// The payload of each batch.
    pub(crate) fn payloads(&self) -> impl Iterator<Item = Result<String, Error>> + Send {
        let mut end = 0;
        let full = self.lengths.clone().into_iter().map(move |length| {
            let mut payload = vec![0; length];
            let read = self.file.iter().try_for_each(|file| file.read_exact_at(&mut payload, end));
            end += length as u64;
            read.and_then(|()| String::from_utf8(payload).map_err(std::io::Error::other))
                .map_err(temporary::failed(&self.folder))
        });
        full.chain([Ok(self.open.0.clone())])
    }

    /// Further events are those of another transaction.
    pub(crate) fn end_transaction(&mut self) {
        self.earlier.extend(self.last_transaction());
        self.statements.clear();
    }

    fn last_transaction(&self) -> Option<(Arc<str>, u64)> {
        let events = self.events - self.earlier.iter().map(|(_, events)| events).sum::<u64>();
        (events > 0)
            .then(|| (Vec::from_iter(self.statements.iter().copied()).join(", ").into(), events))
    }

    /// What the output `audit.statements` says of each transaction.
    pub(crate) fn records(&self, by: &str) -> impl Iterator<Item = Record> {
        let (all, at) =
            (self.earlier.iter().cloned().chain(self.last_transaction()), time_text(now_ms()));
        all.map(move |(kinds, events)| Record {
            statement: (*kinds).to_owned(),
            by: by.to_owned(),
            at: at.clone(),
            events,
        })
    }
}
