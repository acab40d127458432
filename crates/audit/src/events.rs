//! Events: which of them count, and in which metrics.

use cortado_json::{Document, Node};
use cortado_protocol::stream::{Place, Publisher, StoredEvent};
use cortado_protocol::{Edge, Rules};
use cortado_stream::{Counting, Cut, NotValid, StreamPlan, metric_ids, time_text};
use hashbrown::hash_map::{Entry, HashMap};
use rusqlite::types::{Value as Sql, ValueRef};
use rusqlite::{Connection, OptionalExtension, Statement, params};
use serde_json::Value;

use crate::corrections;
use crate::error::AuditError;
use crate::file::{AuditFile, columns};
use crate::ids::Ids;
use crate::labels::{CONFLICT, COUNTED, DEMOTE, DUPLICATE, place_of};
use crate::rekeying::Rekeying;

impl AuditFile {
    /// The number of batches of each publisher's edge whose events are in the file.
    ///
    /// # Errors
    /// If SQLite can't read the file.
    pub fn read_so_far(&self) -> Result<Cut, AuditError> {
        let all = "SELECT publisher, generation, next_batch FROM publishers";
        let mut statement = self.sql(self.db.prepare(all))?;
        let rows = statement.query_map([], |row| {
            let edge = Edge::publisher(&row.get::<_, String>(0)?, row.get(1)?);
            Ok((edge, row.get::<_, u64>(2)?))
        });
        self.sql(self.sql(rows)?.collect())
    }

    /// Adds the events of a publisher's batches. `next` is the number of the batch after them.
    ///
    /// # Errors
    /// If SQLite can't write the file, or an event does not fit the plan: then nothing was added.
    pub fn add_events(
        &mut self,
        publisher: &Publisher,
        events: &[StoredEvent],
        next: u64,
    ) -> Result<(), AuditError> {
        let Self { db, path, plan, ids, keeps_whole_events } = self;
        let failed = |source| AuditError::Sqlite { path: path.clone(), source };
        // A transaction that fails has changed the ids in memory, but not those in the file.
        let mut known = std::mem::replace(ids, Ids::new(plan));
        // The events of parts come in any order, so they are committed only together with the batches behind them.
        let is_of_parts = events.iter().any(|event| event.terms.id_hash.is_some());
        if is_of_parts && db.is_autocommit() {
            db.execute_batch("BEGIN").map_err(failed)?;
        }
        let transaction = db.savepoint().map_err(failed)?;
        let mut adding = Adding::new(&transaction, plan, *keeps_whole_events).map_err(failed)?;
        let mut rekeying = Rekeying::begin(&transaction, plan, &mut known).map_err(failed)?;
        let mut document = Document::exact();
        for event in events {
            if event.raw.is_empty() {
                corrections::note(&transaction, publisher.edge(), event, None).map_err(failed)?;
                continue;
            }
            let json = document.read(&event.raw).map_err(|error| {
                let (batch, position) = (event.batch, event.position);
                let place = Place { edge: publisher.edge(), batch, position }.to_text();
                NotValid { place, why: error.to_string() }
            })?;
            let number = adding.add(publisher, event, json, &mut known).map_err(failed)?;
            if publisher.edge().corrects_at(event.position)
                || event.terms.horizon_ms.is_some()
                || !plan.has_horizon()
            {
                corrections::note(&transaction, publisher.edge(), event, Some(number))
                    .map_err(failed)?;
            }
            if let Some(rekeying) = &mut rekeying {
                rekeying.add(number, event, &mut known).map_err(failed)?;
            }
        }
        drop(adding);
        rekeying.map_or(Ok(()), Rekeying::end).map_err(failed)?;
        known.write(&transaction).map_err(failed)?;
        let progress = params![publisher.name, publisher.generation, next];
        let put = "INSERT OR REPLACE INTO publishers VALUES (?1, ?2, ?3)";
        transaction.execute(put, progress).map_err(failed)?;
        transaction.commit().map_err(failed)?;
        *ids = known;
        Ok(())
    }
}

/// The statements of a transaction.
struct Adding<'t> {
    plan: &'t StreamPlan,
    db: &'t Connection,
    keeps_whole_events: bool,
    counting: Counting<'t>,
    /// Numbers of the metrics of events, by their number in `counting` and their window.
    metrics: HashMap<(u32, i64), Vec<i64>>,
    /// Buffer for a payload, kept for the next one.
    payload: Vec<u8>,
    repeat: Statement<'t>,
    counts: Statement<'t>,
    earliest: Statement<'t>,
    before: Statement<'t>,
    demote: Statement<'t>,
    contradict_later: Statement<'t>,
    insert: Statement<'t>,
    name: Statement<'t>,
    contribute: Statement<'t>,
}

/// The order of events with one id: time, then place.
type Origin = (i64, Place);

impl<'t> Adding<'t> {
    fn new(
        db: &'t Connection,
        plan: &'t StreamPlan,
        keeps_whole_events: bool,
    ) -> rusqlite::Result<Self> {
        let columns = columns(plan.audit_columns());
        let values = ", ?".repeat(plan.audit_columns().len());
        Ok(Self {
            plan,
            db,
            keeps_whole_events,
            counting: Counting::new(plan, Rules::NEWEST),
            metrics: HashMap::new(),
            payload: Vec::new(),
            repeat: db.prepare("UPDATE events_in SET repeated = 1 WHERE event = ?1 AND NOT repeated")?,
            counts: db.prepare(
                "SELECT publisher, generation, batch, position, at_ms, content FROM events_in
                 WHERE repeated AND event_id = ?1 AND window_ms = ?2 AND contribution_type = 'counted'",
            )?,
            earliest: db.prepare(
                "SELECT min(at_ms) FROM events_in WHERE repeated AND event_id = ?1 AND window_ms = ?2",
            )?,
            before: db.prepare(
                "SELECT content FROM events_in WHERE repeated AND event_id = ?1 AND at_ms >= ?2 AND at_ms < ?3
                 ORDER BY at_ms LIMIT 1",
            )?,
            demote: db.prepare(DEMOTE)?,
            contradict_later: db.prepare(
                "UPDATE events_in SET contribution_type = iif(content = ?4, 'duplicate', 'conflict')
                 WHERE repeated AND event_id = ?1 AND contribution_type != 'too_late'
                 AND window_ms IN (SELECT window_ms FROM events_in
                     WHERE repeated AND event_id = ?1 AND at_ms >= ?2 AND at_ms <= ?3
                     AND contribution_type = 'counted')",
            )?,
            insert: db.prepare(&format!(
                "INSERT INTO events_in ({columns} event_id, timestamp, payload_json, publisher, batch, \
                 position, generation, contribution_type, window_ms, at_ms, content, repeated)
                 VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?{values})"
            ))?,
            name: db.prepare(
                "INSERT INTO metric_names (metric_id) VALUES (?1)
                 ON CONFLICT DO UPDATE SET metric_id = metric_id RETURNING metric",
            )?,
            contribute: db.prepare("INSERT INTO event_metrics VALUES (?1, ?2)")?,
        })
    }

    /// Whether a repeated event counts, and how that changes other events with its id. The first one counts, by
    /// time and place, and those that follow closely do not (see `cortado_windows::fold_windows`).
    fn kind(&mut self, id: &str, origin: Origin, content: i64) -> rusqlite::Result<&'static str> {
        let (at_ms, horizon) = (origin.0, self.plan.horizon_ms());
        let window = self.plan.span_of(at_ms, at_ms);
        let latest = at_ms.saturating_add(horizon);
        self.contradict_later.execute(params![id, window.end, latest, content])?;
        let counts = self.counts.query_row(params![id, window.start], |row| {
            Ok(((row.get::<_, i64>(4)?, place_of(row)?), row.get::<_, i64>(5)?))
        });
        let counts = counts.optional()?;
        let earliest =
            self.earliest.query_row(params![id, window.start], |row| row.get::<_, Option<i64>>(0));
        let first_ms = earliest?.unwrap_or(at_ms).min(at_ms);
        let from = first_ms.saturating_sub(horizon);
        let before =
            self.before.query_row(params![id, from, window.start], |row| row.get::<_, i64>(0));
        if let Some(first) = before.optional()? {
            if counts.is_some() {
                self.demote.execute(params![id, window.start, first])?;
            }
            // Equal events are in different windows only if their time is that of their arrival.
            return Ok(if first == content { DUPLICATE } else { CONFLICT });
        }
        Ok(match counts {
            None => COUNTED,
            Some((other, _)) if origin < other => {
                self.demote.execute(params![id, window.start, content])?;
                COUNTED
            }
            Some((_, counted)) if counted == content => DUPLICATE,
            Some(_) => CONFLICT,
        })
    }

    /// Adds an event, and returns its number.
    fn add(
        &mut self,
        publisher: &Publisher,
        event: &StoredEvent,
        json: Node<'_>,
        ids: &mut Ids,
    ) -> rusqlite::Result<i64> {
        let StoredEvent { batch, position, at_ms, ref id, content, ref raw, .. } = *event;
        let (window, content, horizon) =
            (self.plan.span_of(at_ms, at_ms), content as i64, self.plan.horizon_ms());
        let near = window.start.saturating_sub(horizon)..=window.end.saturating_add(horizon);
        // Without a horizon, the labels follow from the exceptions.
        let has_horizon = self.plan.has_horizon();
        let others = if has_horizon { ids.find(self.db, id, near)? } else { Vec::new() };
        for other in &others {
            self.repeat.execute([other])?;
        }
        let repeated = !others.is_empty();
        let origin = || (at_ms, Place { edge: publisher.edge(), batch, position });
        let kind = if repeated { self.kind(id, origin(), content)? } else { COUNTED };
        self.payload.clear();
        let field = self.plan.audit_payload_field().filter(|_| !self.keeps_whole_events);
        match field.map(|field| field.find(json, Rules::NEWEST)) {
            Some(Some(payload)) => payload.write(&mut self.payload),
            Some(None) => self.payload.extend_from_slice(b"null"),
            None => self.payload.extend_from_slice(raw),
        }
        let columns = self.plan.audit_columns();
        for (at, value) in (1..).zip(columns.iter().map(|name| json.get(name))) {
            match value.and_then(Node::text) {
                Some(text) => self.insert.raw_bind_parameter(at, text)?,
                None => {
                    self.insert.raw_bind_parameter(at, value.map_or(Sql::Null, exact_sql_of))?
                }
            }
        }
        let (time, payload) = (time_text(at_ms), ValueRef::Text(&self.payload));
        let (name, generation, start) = (&publisher.name, publisher.generation, window.start);
        let own = params![
            id, time, payload, name, batch, position, generation, kind, start, at_ms, content,
            repeated
        ];
        for (at, value) in (columns.len() + 1..).zip(own) {
            self.insert.raw_bind_parameter(at, value)?;
        }
        self.insert.raw_execute()?;
        let number = self.db.last_insert_rowid();
        if has_horizon {
            ids.add(self.db, id, at_ms, number as u64)?;
        }
        self.trace(number, json, window.start)?;
        Ok(number)
    }

    /// Adds an event of a window to its metrics.
    fn trace(&mut self, event: i64, json: Node<'_>, window_ms: i64) -> rusqlite::Result<()> {
        let Ok(counted) = self.counting.of(json) else { return Ok(()) };
        let metrics = match self.metrics.entry((counted, window_ms)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let names = metric_ids(self.plan, &json.value(), window_ms).into_iter();
                let numbers = names.map(|name| self.name.query_row([name], |row| row.get(0)));
                place.insert(numbers.collect::<Result<_, _>>()?)
            }
        };
        metrics.iter().try_for_each(|metric| self.contribute.execute([*metric, event]).map(drop))
    }
}

/// The value of a column that copies a field of an event. A number that SQLite would round stays a text.
fn exact_sql_of(field: Node<'_>) -> Sql {
    let value = field.value();
    if value.is_null() || value.is_boolean() || value.is_string() || value.is_i64() {
        return sql_of(Some(&value));
    }
    let mut json = Vec::new();
    field.write(&mut json);
    let json = String::from_utf8_lossy(&json).into_owned();
    let digits = |number: &str| {
        let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
        mantissa.replace(['-', '.'], "").trim_matches('0').to_owned()
    };
    match json.parse::<f64>() {
        Ok(float) if digits(&format!("{float:e}")) == digits(&json) => float.into(),
        _ => json.into(),
    }
}

/// The value of a column.
pub(crate) fn sql_of(value: Option<&Value>) -> Sql {
    match value {
        None | Some(Value::Null) => Sql::Null,
        Some(Value::Bool(truth)) => i64::from(*truth).into(),
        Some(Value::String(text)) => text.clone().into(),
        Some(number @ Value::Number(digits)) => match (digits.as_i64(), digits.as_f64()) {
            (Some(int), _) => int.into(),
            (None, Some(float)) => float.into(),
            (None, None) => number.to_string().into(),
        },
        Some(other) => other.to_string().into(),
    }
}
