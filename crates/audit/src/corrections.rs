//! The labels of a stream whose events were corrected, whose horizon has changed, or that has none.
//!
//! The table `exceptions` has what `events_in` can't say: corrections, erased events, horizons and arrivals. If it has any row,
//! all labels are decided again, by the rules of the second count.

use std::collections::HashMap;

use cortado_protocol::Edge;
use cortado_protocol::stream::StoredEvent;
use cortado_stream::StreamPlan;
use cortado_views::recount::KeptEvents;
use rusqlite::{Connection, params};

use crate::labels::{CONFLICT, COUNTED, DELETED, DUPLICATE, LABEL, place_of};
use crate::{AuditError, AuditFile};

const EVENTS: &str =
    "SELECT publisher, generation, batch, position, event, at_ms, event_id, content, payload_json,
    contribution_type FROM events_in WHERE contribution_type != 'too_late'";

/// Notes an event, with its row in `events_in` if it has one.
pub(crate) fn note(
    db: &Connection,
    edge: Edge,
    event: &StoredEvent,
    row: Option<i64>,
) -> rusqlite::Result<()> {
    db.execute_batch("CREATE TABLE IF NOT EXISTS exceptions (edge INTEGER NOT NULL, event INTEGER, facts BLOB NOT NULL)")?;
    let facts =
        StoredEvent::encode_all(&[StoredEvent { raw: Default::default(), ..event.clone() }]);
    db.execute(
        "INSERT INTO exceptions VALUES (?1, ?2, ?3)",
        params![edge.0.cast_signed(), row, &facts[..]],
    )
    .map(drop)
}

impl AuditFile {
    /// The plan of its stream.
    #[must_use]
    pub fn plan(&self) -> &StreamPlan {
        &self.plan
    }

    /// Gives the events their last labels, and commits those of parts. It follows each round of
    /// [`AuditFile::add_events`].
    ///
    /// # Errors
    /// If SQLite can't write the file.
    pub fn apply_corrections(&mut self) -> Result<(), AuditError> {
        if self.sql(self.db.table_exists(None, "exceptions"))? {
            self.sql(self.db.execute_batch(if self.db.is_autocommit() { "BEGIN" } else { "" }))?;
            self.sql(self.relabel())?;
        }
        self.sql(self.db.execute_batch(if self.db.is_autocommit() { "" } else { "COMMIT" }))
    }

    fn relabel(&self) -> rusqlite::Result<()> {
        let (mut kept, mut terms, mut labels) = (KeptEvents::default(), HashMap::new(), Vec::new());
        // The number of events with each content.
        let mut copies = HashMap::<u64, u32>::new();
        let mut exceptions = self.db.prepare("SELECT edge, event, facts FROM exceptions")?;
        for row in exceptions.query_map([], |row| row.try_into())? {
            let (edge, number, facts): (i64, Option<i64>, Vec<u8>) = row?;
            let events = StoredEvent::decode_all(&facts)
                .map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
            match number {
                Some(number) => terms.extend(events.iter().map(|event| (number, event.terms))),
                None => {
                    kept.add(&self.plan, Edge(edge.cast_unsigned()), &events);
                    events.iter().for_each(|event| *copies.entry(event.content).or_default() += 1);
                    labels.extend(events.iter().map(|_| None));
                }
            }
        }
        let mut all = self.db.prepare(EVENTS)?;
        let mut rows = all.query([])?;
        while let Some(row) = rows.next()? {
            let (place, number): (_, i64) = (place_of(row)?, row.get(4)?);
            let event = StoredEvent {
                batch: place.batch,
                position: place.position,
                at_ms: row.get(5)?,
                id: row.get(6)?,
                content: row.get::<_, i64>(7)?.cast_unsigned(),
                raw: row.get::<_, String>(8)?.into(),
                terms: terms.get(&number).copied().unwrap_or_default(),
            };
            let content = event.content;
            *copies.entry(content).or_default() += 1;
            kept.add(&self.plan, place.edge, &[event]);
            labels.push(Some((number, content, row.get_ref(9)?.as_str()? == COUNTED)));
        }
        let (events, mut label) = (kept.finish(None), self.db.prepare(LABEL)?);
        for (at, row) in labels.into_iter().enumerate() {
            let Some((number, content, was_counted)) = row else { continue };
            let outcome = match events.outcome(at) {
                // Without a horizon, the original of a repeat may be pruned.
                (true, _) if !was_counted && self.plan.has_horizon() => COUNTED,
                (false, true) => DELETED,
                (false, false) if was_counted => {
                    let is_conflict = events.is_conflict(at).unwrap_or(copies[&content] == 1);
                    if is_conflict { CONFLICT } else { DUPLICATE }
                }
                _ => continue,
            };
            label.execute(params![number, outcome])?;
        }
        Ok(())
    }
}
