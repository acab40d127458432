//! Finds earlier events with the id of a new one.
//!
//! Ids are random, so every transaction would rewrite most pages of an index over all of them. Instead the
//! table `ids` is only appended to, and is searched in memory: for each span of time, the hash of each id and
//! the first event with it. Events whose hashes meet are marked as `repeated`, and only these are in the index.
//! So equal hashes of different ids cost time, and change no answer.

use std::collections::btree_map::{BTreeMap, Entry};
use std::ops::RangeInclusive;

use cortado_protocol::content_hash;
use cortado_stream::StreamPlan;
use hashbrown::HashMap;
use rusqlite::{Connection, params};

/// Ids in memory beyond which spans are dropped, except those of the last [`RECENT`] transactions.
const KEPT: usize = 8 << 20;
const RECENT: u64 = 256;
/// An empty span takes as much memory as so many ids.
const SPAN_IDS: usize = 16;

/// The low 48 bits of a hash, or of an event's number.
type Short = [u8; 6];

fn short(number: u64) -> Short {
    let [low @ .., _, _] = number.to_le_bytes();
    low
}

#[derive(Default)]
struct Span {
    first: HashMap<Short, Short>,
    /// The transaction that used it last.
    used: u64,
}

/// The ids of the events in the file, by spans of time.
pub(crate) struct Ids {
    span_ms: i64,
    spans: BTreeMap<i64, Span>,
    /// Pairs of hash and event that are not in the table yet, by span.
    unwritten: BTreeMap<i64, Vec<Short>>,
    transactions: u64,
}

impl Ids {
    pub(crate) fn new(plan: &StreamPlan) -> Self {
        let span_ms = (plan.horizon_ms() / 4).max(plan.span_of(0, 0).end);
        Self { span_ms, spans: BTreeMap::new(), unwritten: BTreeMap::new(), transactions: 0 }
    }

    /// The number of the span that contains a time.
    pub(crate) fn span_of(&self, at_ms: i64) -> i64 {
        at_ms.div_euclid(self.span_ms)
    }

    /// Events that may have this id. All others with this id and one of these times are marked as repeated.
    pub(crate) fn find(
        &mut self,
        db: &Connection,
        id: &str,
        times: RangeInclusive<i64>,
    ) -> rusqlite::Result<Vec<u64>> {
        let (hash, mut found) = (short(content_hash(id.as_bytes())), Vec::new());
        for span in self.span_of(*times.start())..=self.span_of(*times.end()) {
            if let Some(&[a, b, c, d, e, f]) = self.span(db, span)?.first.get(&hash) {
                found.push(u64::from_le_bytes([a, b, c, d, e, f, 0, 0]));
            }
        }
        Ok(found)
    }

    /// Adds an event.
    pub(crate) fn add(
        &mut self,
        db: &Connection,
        id: &str,
        at_ms: i64,
        event: u64,
    ) -> rusqlite::Result<()> {
        let (span, hash, event) =
            (self.span_of(at_ms), short(content_hash(id.as_bytes())), short(event));
        if self.span(db, span)?.first.try_insert(hash, event).is_ok() {
            self.unwritten.entry(span).or_default().extend([hash, event]);
        }
        Ok(())
    }

    /// Writes what was added, at the end of a transaction.
    pub(crate) fn write(&mut self, db: &Connection) -> rusqlite::Result<()> {
        for (span, pairs) in std::mem::take(&mut self.unwritten) {
            db.execute("INSERT INTO ids VALUES (?1, ?2)", params![span, pairs.as_flattened()])?;
        }
        if self.spans.values().map(|span| span.first.len() + SPAN_IDS).sum::<usize>() > KEPT {
            // Publishers take turns, and each may be at another time.
            self.spans.retain(|_, span| span.used + RECENT > self.transactions);
        }
        self.transactions += 1;
        Ok(())
    }

    fn span(&mut self, db: &Connection, number: i64) -> rusqlite::Result<&mut Span> {
        let span = match self.spans.entry(number) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let (mut span, mut all) =
                    (Span::default(), db.prepare("SELECT pairs FROM ids WHERE span = ?1")?);
                for pairs in all.query_map([number], |row| row.get::<_, Vec<u8>>(0))? {
                    let pairs = pairs?;
                    let pairs = pairs.as_chunks().0.as_chunks().0.iter();
                    span.first.extend(pairs.map(|[hash, event]| (*hash, *event)));
                }
                place.insert(span)
            }
        };
        span.used = self.transactions;
        Ok(span)
    }
}
