//! Labels the events of a key that has both [spelled ids and ids by value](cortado_stream::rekey).
//!
//! The table `spelled_keys` is an index: it finds the events with spelled ids by their value. A program that does not
//! know the table may continue the file, so each transaction first indexes the events that the table has missed.

use cortado_protocol::stream::{Place, StoredEvent};
use cortado_stream::StreamPlan;
use cortado_stream::rekey::{Rekeyed, may_have_spelled_keys, rekeyed};
use rusqlite::{Connection, Row, Statement, params};

use crate::ids::Ids;
use crate::labels::{CONFLICT, COUNTED, DUPLICATE, LABEL, place_of};

const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS spelled_keys (event INTEGER PRIMARY KEY, key TEXT NOT NULL,
        spelling INTEGER NOT NULL, new_content INTEGER NOT NULL);
    CREATE INDEX IF NOT EXISTS spelled_by_key ON spelled_keys (key);
    CREATE TRIGGER IF NOT EXISTS prune_spelled AFTER DELETE ON events_in
        BEGIN DELETE FROM spelled_keys WHERE event = old.event; END;";

const MISSED: &str =
    "SELECT event, batch, position, at_ms, event_id, content, payload_json FROM events_in
    WHERE event > coalesce((SELECT CAST(value AS INTEGER) FROM audit WHERE key = 'rekeyed'), 0)";

const OF_KEY: &str = "
    SELECT publisher, generation, batch, position, at_ms, spelling, event, content,
        coalesce(new_content, content)
    FROM events_in LEFT JOIN spelled_keys USING (event)
    WHERE contribution_type != 'too_late' AND at_ms BETWEEN ?2 AND ?3 AND event IN (
        SELECT event FROM spelled_keys WHERE key = ?1
        UNION SELECT event FROM events_in WHERE repeated AND event_id = ?1)";

/// An event of a key. The order is that of deduplication.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Event {
    at_ms: i64,
    is_by_value: bool,
    spelling: Option<u32>,
    place: Place,
    number: i64,
    content: i64,
    new_content: i64,
}

impl Event {
    fn of(row: &Row<'_>) -> rusqlite::Result<Self> {
        let spelling: Option<u32> = row.get(5)?;
        Ok(Self {
            at_ms: row.get(4)?,
            is_by_value: spelling.is_none(),
            spelling,
            place: place_of(row)?,
            number: row.get(6)?,
            content: row.get(7)?,
            new_content: row.get(8)?,
        })
    }

    /// Its label behind an earlier event; `None` if their rules give them different keys.
    fn label_behind(&self, earlier: &Self) -> Option<&'static str> {
        let is_copy = match self.is_by_value || earlier.is_by_value {
            true => self.new_content == earlier.new_content,
            false if self.spelling == earlier.spelling => self.content == earlier.content,
            false => return None,
        };
        Some(if is_copy { DUPLICATE } else { CONFLICT })
    }
}

/// The statements of a transaction.
pub(crate) struct Rekeying<'t> {
    db: &'t Connection,
    plan: &'t StreamPlan,
    insert: Statement<'t>,
    is_spelled: Statement<'t>,
    repeat: Statement<'t>,
    of_key: Statement<'t>,
    label: Statement<'t>,
}

impl<'t> Rekeying<'t> {
    /// Brings the table up to date; `None` if the stream needs none.
    pub(crate) fn begin(
        db: &'t Connection,
        plan: &'t StreamPlan,
        ids: &mut Ids,
    ) -> rusqlite::Result<Option<Self>> {
        if !may_have_spelled_keys(plan) {
            return Ok(None);
        }
        db.execute_batch(TABLE)?;
        let mut rekeying = Self {
            db,
            plan,
            insert: db.prepare("INSERT OR REPLACE INTO spelled_keys VALUES (?1, ?2, ?3, ?4)")?,
            is_spelled: db.prepare("SELECT 1 FROM spelled_keys WHERE key = ?1")?,
            repeat: db.prepare(
                "UPDATE events_in SET repeated = 1
                 WHERE event = ?1 AND NOT EXISTS (SELECT 1 FROM spelled_keys WHERE event = ?1)",
            )?,
            of_key: db.prepare(OF_KEY)?,
            label: db.prepare(LABEL)?,
        };
        let mut missed = db.prepare(MISSED)?;
        let mut rows = missed.query([])?;
        while let Some(row) = rows.next()? {
            let (number, batch, position, at_ms, id, content, raw): (_, _, _, _, _, i64, String) =
                row.try_into()?;
            let (content, raw) = (content.cast_unsigned(), raw.into());
            let terms = Default::default();
            let event = StoredEvent { batch, position, at_ms, id, content, raw, terms };
            rekeying.add(number, &event, ids)?;
        }
        Ok(Some(rekeying))
    }

    /// Takes in the event with this number, which has its row and is among `ids`.
    pub(crate) fn add(
        &mut self,
        number: i64,
        event: &StoredEvent,
        ids: &mut Ids,
    ) -> rusqlite::Result<()> {
        match rekeyed(self.plan, event) {
            Some(Rekeyed { id, content, spelling }) => {
                self.insert.execute(params![number, id, spelling, content.cast_signed()])?;
                self.relabel(&id, event.at_ms, ids)
            }
            None if self.is_spelled.exists([&event.id])? => {
                self.relabel(&event.id, event.at_ms, ids)
            }
            None => Ok(()),
        }
    }

    /// Labels the events of a key that an event of this time may affect.
    fn relabel(&mut self, key: &str, at_ms: i64, ids: &mut Ids) -> rusqlite::Result<()> {
        let (horizon_ms, pane_ms) = (self.plan.horizon_ms(), self.plan.pane_ms());
        let reach_ms = horizon_ms.saturating_add(pane_ms);
        let (from_ms, to_ms) = (at_ms.saturating_sub(reach_ms), at_ms.saturating_add(reach_ms));
        for other in ids.find(self.db, key, from_ms..=to_ms)? {
            self.repeat.execute([other])?;
        }
        let events = self.of_key.query_map(params![key, from_ms, to_ms], Event::of)?;
        let mut events: Vec<_> = events.collect::<Result<_, _>>()?;
        if events.len() < 2 {
            return Ok(());
        }
        events.sort_unstable();
        for (at, event) in
            events.iter().enumerate().filter(|(_, other)| at_ms - other.at_ms <= pane_ms)
        {
            let mut near =
                events[..at].iter().filter(|other| event.at_ms - other.at_ms <= horizon_ms);
            let label = near.find_map(|earlier| event.label_behind(earlier)).unwrap_or(COUNTED);
            self.label.execute(params![event.number, label])?;
        }
        Ok(())
    }

    /// Notes that the table has all events of the file.
    pub(crate) fn end(self) -> rusqlite::Result<()> {
        self.db.execute_batch(
            "INSERT OR REPLACE INTO audit SELECT 'rekeyed', coalesce(max(event), 0) FROM events_in",
        )
    }
}
