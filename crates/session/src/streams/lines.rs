//! The payloads of the batches that a transaction writes to one stream. [`cortado_stream::statement`] describes them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use cortado_protocol::catalog::Keys;
use cortado_protocol::limits::{EVENTS_BATCH_BYTES, EVENTS_PER_BATCH};
use cortado_protocol::outbox::{PREVIEWED, Probe};
use cortado_protocol::wide_hash;
use cortado_sdk::Error;
use cortado_sdk::publisher::now_ms;
use cortado_stream::statement::{RECORD_BYTES, Record, Target};
use cortado_stream::time_text;

use super::events::{Effect, Event};
use super::events::{INDEXED, too_many};
use crate::{lock, temporary};

/// Most bytes of an id in [`Lines::probes`].
const PROBED_ID_BYTES: usize = 1 << 10;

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
    ids: Arc<Mutex<Ids>>,
    pub(crate) events: u64,
    /// In a group, the kinds of statements and the number of events of each earlier transaction.
    earlier: Vec<(Arc<str>, u64)>,
    /// The kinds of statements that have written the other events.
    statements: BTreeSet<&'static str>,
    /// Whether some may not count.
    pub(crate) may_repeat: bool,
    /// The first ones with short ids.
    pub(crate) probes: Vec<Probe>,
    /// The hashes of their ids.
    pub(crate) keys: Keys,
    /// The time of the oldest one, and of the newest inserted one, in milliseconds since the Unix epoch.
    pub(crate) oldest_ms: i64,
    pub(crate) newest_ms: Option<i64>,
}

/// The first [`INDEXED`] events. Savepoints share them.
#[derive(Default)]
struct Ids {
    /// The number of the first event with each id and time.
    first: BTreeMap<(u128, i64), u64>,
    events: u64,
}

/// The key by which transactions that write an id conflict.
pub(crate) fn key_of(id: &str) -> u64 {
    wide_hash(id.as_bytes()) as u64
}

impl Lines {
    pub(crate) fn new(folder: &Path, has_arrival_times: bool) -> Self {
        Self {
            folder: folder.to_owned(),
            has_arrival_times,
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
        if self.events < INDEXED {
            let mut ids = lock(&self.ids);
            if std::mem::replace(&mut ids.events, self.events + 1) > self.events {
                ids.first.retain(|_, number| *number < self.events);
            }
            ids.first.entry((wide_hash(target.id.as_bytes()), target.at_ms)).or_insert(self.events);
        }
        if self.probes.len() < PREVIEWED && target.id.len() <= PROBED_ID_BYTES {
            self.probes.push(Probe { id: target.id.clone(), at_ms: target.at_ms });
        }
        self.keys.extend([key_of(&target.id)]);
        (self.events, self.oldest_ms) = (self.events + 1, self.oldest_ms.min(target.at_ms));
        self.may_repeat |= effect == Effect::Inserts;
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

    /// Whether an event or a tombstone of these times has an id.
    pub(crate) fn has(&self, id: &str, times: RangeInclusive<i64>) -> Result<bool, Error> {
        let (id, ids) = (wide_hash(id.as_bytes()), lock(&self.ids));
        let has = ids
            .first
            .range((id, *times.start())..=(id, *times.end()))
            .any(|(_, number)| *number < self.events);
        if self.events <= INDEXED { Ok(has) } else { Err(too_many()) }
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
