//! Events that came after their window was retired. Only the stream's dead letters say which ones did.

use std::collections::BTreeSet;

use cortado_protocol::stream::{Cursor, Place, Row};
use cortado_stream::LetterCause;
use rusqlite::{Connection, params};
use serde_json::Value;

use crate::error::AuditError;
use crate::file::{AuditFile, put_cursor};
use crate::labels::{COUNTED, DEMOTE, LABEL, TOO_LATE, place_of};

/// The events that the dead letters up to a position report as too late.
#[derive(Clone, Debug, Default)]
pub struct LateLetters {
    /// The places of the events.
    pub places: BTreeSet<Place>,
    /// The position behind the dead letters.
    pub cursor: Cursor,
}

impl LateLetters {
    /// The output that has these dead letters.
    pub const OUTPUT: &str = "deadletter.validation";

    /// Takes the next rows of that output. `cursor` is the reader's position after them.
    pub fn take(&mut self, rows: &[Row], cursor: Cursor) {
        let place = |row: &Row| {
            let letter: Value = serde_json::from_str(&row.json).ok()?;
            let is_late =
                LetterCause::of_reason(letter.get("reason")?.as_str()?) == LetterCause::TooLate;
            Place::from_text(letter.get("dead_id")?.as_str()?).filter(|_| is_late)
        };
        self.places.extend(rows.iter().filter_map(place));
        self.cursor = cursor;
    }
}

impl AuditFile {
    /// Labels events as `too_late`. Add their batches first: events that are not in the file are passed over.
    ///
    /// # Errors
    /// If SQLite can't write the file: then nothing was changed.
    pub fn add_late(&mut self, late: &LateLetters) -> Result<(), AuditError> {
        self.apply_corrections()?;
        let transaction = self.sql(self.db.unchecked_transaction())?;
        self.sql(label(&transaction, &late.places))?;
        self.sql(put_cursor(&transaction, LateLetters::OUTPUT, &late.cursor))?;
        self.sql(transaction.commit())
    }
}

fn label(db: &Connection, places: &BTreeSet<Place>) -> rusqlite::Result<()> {
    let mut displacing = db.prepare(
        "SELECT event_id, window_ms FROM events_in
         WHERE event = ?1 AND repeated AND contribution_type = 'counted'",
    )?;
    let (mut label, mut vacant) = (db.prepare(LABEL)?, Vec::new());
    for event in find(db, places)? {
        for found in
            displacing.query_map([event], |row| Ok((row.get::<_, String>(0)?, row.get(1)?)))?
        {
            vacant.push(found?);
        }
        label.execute(params![event, TOO_LATE])?;
    }
    vacant.iter().try_for_each(|(id, window_ms)| count_first(db, id, *window_ms))
}

/// The numbers of the events at these places. No index has places, but late events are among the newest.
fn find(db: &Connection, places: &BTreeSet<Place>) -> rusqlite::Result<Vec<i64>> {
    let mut newest = db.prepare(
        "SELECT publisher, generation, batch, position, event FROM events_in ORDER BY event DESC",
    )?;
    let (mut rows, mut found) = (newest.query([])?, Vec::new());
    while found.len() < places.len()
        && let Some(row) = rows.next()?
    {
        if places.contains(&place_of(row)?) {
            found.push(row.get(4)?);
        }
    }
    Ok(found)
}

/// A late event was taken for the first one with its id in a window: the first one that came in time counts.
fn count_first(db: &Connection, id: &str, window_ms: i64) -> rusqlite::Result<()> {
    let mut in_time = db.prepare(
        "SELECT publisher, generation, batch, position, at_ms, event, content FROM events_in
         WHERE repeated AND event_id = ?1 AND window_ms = ?2 AND contribution_type != 'too_late'",
    )?;
    let events = in_time.query_map(params![id, window_ms], |row| {
        Ok((row.get(4)?, place_of(row)?, row.get(5)?, row.get(6)?))
    })?;
    let events: Vec<(i64, Place, i64, i64)> = events.collect::<Result<_, _>>()?;
    let Some((_, _, event, content)) = events.into_iter().min() else { return Ok(()) };
    db.execute(DEMOTE, params![id, window_ms, content])?;
    db.execute(LABEL, params![event, COUNTED]).map(drop)
}
