//! Turns the rows of a statement's query into checked events.

use std::ops::RangeInclusive;
use std::sync::Arc;

use cortado_engine::sql::SqlState;
use cortado_engine::zoned::{self, TimeZone};
use cortado_engine::{Type, instant};
use cortado_protocol::outbox::Probe;

use cortado_protocol::limits::EVENT_BYTES;
use cortado_sdk::{Error, blocking};

use cortado_stream::statement::Target;
use cortado_stream::{
    Assigner, Defect, SchemaSet, Timing, ValueError, check_inserted, hidden_columns, parse_time,
};

use crate::Rows;
use crate::views::named::StreamSchema;

/// Most events of a transaction that inserts keys into a stream. Each takes about 70 bytes of memory.
pub(crate) const INDEXED: u64 = 10_000_000;
/// Fewer bytes of rows take less time than the way to another thread.
const FEW_BYTES: usize = 4 << 10;

/// The error for more than [`INDEXED`] events.
pub(crate) fn too_many() -> Error {
    let message = format!(
        "a transaction inserts at most {INDEXED} keys into a stream; insert fewer at once, or use `cortado events publish`"
    );
    Error::coded(SqlState::LIMIT, message)
}

/// Adds an event to those whose ids are looked up.
pub(crate) fn add_probe(probes: &mut Vec<Probe>, target: &Target) -> Result<(), Error> {
    probes.push(Probe { id: target.id.clone(), at_ms: target.at_ms });
    if probes.len() as u64 <= INDEXED { Ok(()) } else { Err(too_many()) }
}

/// What the rows of a query are.
#[derive(Clone)]
pub(crate) enum Form {
    /// The values of these columns, for new events.
    Values(Vec<String>),
    /// The hidden columns, last in the row, of events that are copied as they are.
    Copies,
    /// The new values of these columns, and then the hidden columns. Without any, the events are deleted. The rows of
    /// one event are neighbours.
    Corrections(Vec<String>),
    /// The hidden columns of new events that were checked before.
    Checked,
}

/// What a line does to the events with its id.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    /// It counts like a post.
    Inserts,
    /// It is new, and counts whatever was posted or deleted.
    Outranks,
    Updates,
    Deletes,
}

/// An event that a statement writes, or the one that it deletes.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) target: Target,
    pub(crate) json: Vec<u8>,
    pub(crate) effect: Effect,
}

/// What checks the events of a stream.
pub(crate) struct Validator {
    pub(crate) schema: StreamSchema,
    /// The number of its schema set.
    pub(crate) set: u32,
    pub(crate) schemas: SchemaSet,
}

impl Validator {
    /// The times of the events that have to do with this one, if they have its id.
    pub(crate) fn horizon(&self, target: &Target) -> RangeInclusive<i64> {
        let horizon_ms = target.horizon_ms.unwrap_or(self.schema.plan.horizon_ms());
        target.at_ms.saturating_sub(horizon_ms)..=target.at_ms.saturating_add(horizon_ms)
    }
}

/// Rows that stand for events. Each visit gives the same events.
#[derive(Clone)]
pub(crate) struct Events {
    pub(crate) validator: Arc<Validator>,
    pub(crate) results: Vec<Arc<Rows>>,
    pub(crate) form: Form,
    /// That of their local times.
    pub(crate) zone: TimeZone,
    /// The `now()` of their transaction, and when they are checked, in milliseconds since the Unix epoch.
    pub(crate) arrival_ms: i64,
    pub(crate) now_ms: i64,
}

/// Why a row gives no event.
#[derive(Debug, thiserror::Error)]
enum BadRow {
    #[error("'{0:.80}' is no time")]
    NoTime(String),
    #[error("the event would have more than {EVENT_BYTES} bytes")]
    TooLong,
    #[error("the query has not named its event")]
    NoTarget,
    /// The event would read it as that default.
    #[error("the column '{0}' has a default, and so takes no null; write DEFAULT, or use coalesce")]
    NullForDefault(String),
    /// A value does not fit its column.
    #[error("{0}")]
    Misfit(ValueError),
    /// A post of the event would be a dead letter.
    #[error("{reason}{}", if path.is_empty() { String::new() } else { format!(" (at {path})") })]
    Invalid { reason: String, path: String, is_null: bool },
}

impl BadRow {
    const fn code(&self) -> SqlState {
        match self {
            Self::Misfit(ValueError::Check(_)) => SqlState::CHECK,
            Self::Misfit(ValueError::Null { .. } | ValueError::NullAt { .. })
            | Self::NullForDefault(_)
            | Self::Invalid { is_null: true, .. } => SqlState::NOT_NULL,
            _ => SqlState::INVALID_ARGUMENT,
        }
    }
}

type Values<'r> = [Option<&'r [u8]>];

impl Events {
    /// Does some work with them: on another thread, unless they are few.
    pub(crate) async fn work<T: Send + 'static>(
        self,
        work: impl FnOnce(Self) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        if self.are_few() { work(self) } else { blocking(move || work(self)).await }
    }

    fn are_few(&self) -> bool {
        matches!(&self.results[..], [rows] if rows.bytes_in_memory().is_some_and(|bytes| bytes <= FEW_BYTES))
    }

    /// The ids and the times of some of them.
    pub(crate) fn probes(&self, is_wanted: impl Fn(&Target) -> bool) -> Result<Vec<Probe>, Error> {
        let mut probes = Vec::new();
        self.visit(
            |Event { target, .. }| {
                if is_wanted(&target) { add_probe(&mut probes, &target) } else { Ok(()) }
            },
        )?;
        Ok(probes)
    }

    /// Gives `take` each event.
    ///
    /// # Errors
    /// If a row gives no valid event; the first error of `take`.
    pub(crate) fn visit(
        &self,
        mut take: impl FnMut(Event) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let (mut number, mut before) = (0_u64, None::<Event>);
        for rows in &self.results {
            let writer = Writer::new(self, rows)?;
            let mut add = |values: &Values<'_>| {
                number += 1;
                let refused = |why: BadRow| {
                    Error::coded(why.code(), format!("row {number}: {why}; nothing was stored"))
                };
                let event = writer.event_in_zone(values).map_err(refused)?;
                match before.as_ref().filter(|before| {
                    before.target == event.target && matches!(self.form, Form::Corrections(_))
                }) {
                    Some(before) if *before == event => Ok(()),
                    Some(_) => Err(Error::coded(
                        SqlState::CARDINALITY,
                        "the join gives one event several new values; nothing was stored",
                    )),
                    None => before.replace(event).map_or(Ok(()), &mut take),
                }
            };
            let mut outcome = Ok(());
            rows.visit(usize::MAX, |row| {
                if outcome.is_ok() {
                    outcome = add(&Vec::from_iter(row.fields()));
                }
            })?;
            outcome?;
        }
        before.map_or(Ok(()), take)
    }
}

struct Writer<'s> {
    events: &'s Events,
    assigner: Assigner<'s>,
    /// The place of the time of arrival among the values, if a statement gives it.
    arrival: Option<usize>,
    /// The places and the names of the values whose columns have a number as their default.
    defaulted: Vec<(usize, &'s String)>,
    /// The places and the types of the values that become instants by the zone, or texts of instants.
    local: Vec<(usize, Type)>,
}

impl<'s> Writer<'s> {
    fn new(events: &'s Events, rows: &Rows) -> Result<Self, Error> {
        let schema = &events.validator.schema;
        let names = match &events.form {
            Form::Values(names) | Form::Corrections(names) => &names[..],
            Form::Copies | Form::Checked => &[],
        };
        let mut wanted: Vec<(&str, Type)> =
            names.iter().zip(&rows.columns).map(|(name, (_, ty))| (&**name, *ty)).collect();
        let is_local = |(name, ty): (&str, Type)| {
            let other = if ty == Type::Timestamp { Type::Text } else { Type::Timestamp };
            schema.columns.find(name).is_ok_and(|column| column.ty() == other)
        };
        let local = (0..wanted.len())
            .filter(|at| events.zone != TimeZone::UTC && is_local(wanted[*at]))
            .map(|at| (at, wanted[at].1))
            .collect();
        let has_default = |(_, name): &(usize, &String)| {
            schema.columns.find(name).is_ok_and(|column| column.default_number().is_some())
        };
        let defaulted = names.iter().enumerate().filter(has_default).collect();
        let time = schema.columns.time().filter(|_| schema.plan.timing() == Timing::Arrival);
        let arrival = wanted
            .iter()
            .position(|(name, _)| time.is_some_and(|time| time.eq_ignore_ascii_case(name)));
        arrival.into_iter().for_each(|at| _ = wanted.remove(at));
        let assigner = Assigner::new(&schema.columns, &wanted)
            .map_err(|why| Error::coded(SqlState::UNDEFINED_COLUMN, why.message))?;
        Ok(Self { events, assigner, arrival, defaulted, local })
    }

    fn event_in_zone(&self, values: &Values<'_>) -> Result<Event, BadRow> {
        if self.local.is_empty() {
            return self.event(values);
        }
        let zone = &self.events.zone;
        let converted = |(at, ty): &(usize, Type)| {
            let mut text = Vec::new();
            match ty {
                Type::Timestamp => zoned::write(instant::parse(values[*at]?)?, zone, &mut text),
                _ => Type::Timestamp
                    .write(zoned::parse(values[*at]?.trim_ascii(), zone)?.into(), &mut text),
            }
            Some((*at, text))
        };
        let (times, mut values) =
            (Vec::from_iter(self.local.iter().filter_map(converted)), values.to_vec());
        times.iter().for_each(|(at, text)| values[*at] = Some(text));
        self.event(&values)
    }

    fn event(&self, values: &Values<'_>) -> Result<Event, BadRow> {
        if let Some((_, name)) = self.defaulted.iter().find(|(at, _)| values[*at].is_none()) {
            return Err(BadRow::NullForDefault((*name).clone()));
        }
        let (target, json) = match &self.events.form {
            Form::Values(_) => {
                let own = values
                    .iter()
                    .enumerate()
                    .filter(|(at, _)| Some(*at) != self.arrival)
                    .map(|(_, value)| *value);
                let arrived = self.arrival.and_then(|at| values[at]).map(String::from_utf8_lossy);
                let at_ms = arrived.map_or(Ok(self.events.arrival_ms), |text| {
                    parse_time(&text)
                        .or_else(|| parse_time(&(text.replacen(' ', "T", 1) + "Z")))
                        .ok_or_else(|| BadRow::NoTime(text.to_string()))
                })?;
                (
                    Target { at_ms, ..Target::default() },
                    self.assigner.event(b"{}", own).map_err(BadRow::Misfit)?,
                )
            }
            Form::Copies => hidden(values).map(|(target, old)| {
                (Target { at_ms: target.at_ms, ..Target::default() }, old.to_vec())
            })?,
            Form::Corrections(names) if !names.is_empty() => {
                let (target, old) = hidden(values)?;
                let new =
                    self.assigner.event(old, values.iter().copied()).map_err(BadRow::Misfit)?;
                self.check_update(&target, old, &new)?;
                (target, new)
            }
            Form::Corrections(_) | Form::Checked => {
                hidden(values).map(|(target, json)| (target, json.to_vec()))?
            }
        };
        if json.len() > EVENT_BYTES {
            return Err(BadRow::TooLong);
        }
        let (target, effect) = match &self.events.form {
            Form::Values(_) | Form::Copies => (self.check(&target, &json)?, Effect::Inserts),
            Form::Corrections(names) if names.is_empty() => (target, Effect::Deletes),
            Form::Corrections(_) => (target, Effect::Updates),
            Form::Checked => (target, Effect::Outranks),
        };
        Ok(Event { target, json, effect })
    }

    /// Checks a new event that has arrived at the time of a target. Returns its id, its time and its horizon.
    fn check(&self, arrival: &Target, json: &[u8]) -> Result<Target, BadRow> {
        let Validator { schema, schemas, .. } = &*self.events.validator;
        let mut line = Vec::new();
        if schema.plan.has_arrival_times() {
            arrival.write(&mut line);
        }
        line.extend(json);
        check_inserted(&schema.plan, schemas, self.events.now_ms, &line).map_err(|letter| {
            if let Defect::Check { constraint, .. } = letter.defect {
                return BadRow::Misfit(ValueError::Check(constraint));
            }
            let is_null = matches!(letter.defect, Defect::NoValue { .. });
            let letter = letter.explain(schemas);
            BadRow::Invalid { reason: letter.reason, path: letter.path, is_null }
        })
    }

    /// Checks an updated event like a new one. One that is older than a column or a schema may keep what does not fit
    /// these, so that it can still be corrected.
    fn check_update(&self, target: &Target, old: &[u8], new: &[u8]) -> Result<(), BadRow> {
        let check = |json| self.check(target, json);
        let Err(why) = check(new) else { return Ok(()) };
        let columns = &self.events.validator.schema.columns;
        columns.check_update(old, new, target.at_ms).map_err(BadRow::Misfit)?;
        if check(old).is_ok() { Err(why) } else { Ok(()) }
    }
}

/// The event whose hidden columns end a row, and its line.
fn hidden<'r>(values: &Values<'r>) -> Result<(Target, &'r [u8]), BadRow> {
    let number = |text: &[u8]| std::str::from_utf8(text).ok()?.parse().ok();
    let read = || {
        let &[id, at_ms, horizon_ms, line] =
            values.get(values.len().checked_sub(hidden_columns().len())?..)?
        else {
            return None;
        };
        let id = String::from_utf8(id?.to_vec()).ok()?;
        Some((
            Target { at_ms: number(at_ms?)?, id, horizon_ms: horizon_ms.and_then(number) },
            line.unwrap_or_default(),
        ))
    };
    read().ok_or(BadRow::NoTarget)
}
