//! Turns the rows of a statement's query into the lines of its batches. All are checked before the first is sent.

use std::fs::File;
use std::io::{BufWriter, Seek, SeekFrom, Write};
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::sql::SqlState;
use cortado_engine::zoned::{self, TimeZone};
use cortado_engine::{Type, instant};
use cortado_protocol::Rules;
use cortado_protocol::limits::{EVENT_BYTES, EVENTS_BATCH_BYTES, EVENTS_PER_BATCH};
use cortado_sdk::Error;
use cortado_sdk::publisher::now_ms;
use cortado_stream::statement::Target;
use cortado_stream::{Assigner, SchemaSet, ValueError, check_inserted, hidden_columns, parse_time};

use crate::rows::Rows;
use crate::temporary;
use crate::views::named::StreamSchema;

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
}

/// The payloads of a statement's batches, in a temporary file. A clone is a savepoint: lines that are added to it
/// replace the later ones.
#[derive(Clone)]
pub(crate) struct Lines {
    file: Arc<File>,
    lengths: Vec<usize>,
    /// The events of the last batch.
    in_batch: usize,
    folder: PathBuf,
    pub(crate) events: u64,
    /// The times of the events, in milliseconds since the Unix epoch.
    pub(crate) times: RangeInclusive<i64>,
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
    /// A value does not fit its column.
    #[error("{0}")]
    Misfit(ValueError),
    /// A post of the event would be a dead letter.
    #[error("{reason}{}", if path.is_empty() { String::new() } else { format!(" (at {path})") })]
    Invalid { reason: String, path: String },
}

type Values<'r> = [Option<&'r [u8]>];

impl Lines {
    pub(crate) fn new(folder: &Path) -> Result<Self, Error> {
        let file = Arc::new(temporary::file(folder)?.into_file());
        let (folder, times) = (folder.to_owned(), RangeInclusive::new(i64::MAX, i64::MIN));
        Ok(Self { file, lengths: Vec::new(), in_batch: 0, folder, events: 0, times })
    }

    /// Adds the lines of more rows, whose local times are those of the zone.
    ///
    /// # Errors
    /// If a row gives no valid event.
    pub(crate) fn with(
        self,
        results: &[Arc<Rows>],
        form: &Form,
        schema: &StreamSchema,
        zone: &TimeZone,
    ) -> Result<Self, Error> {
        let Self { file, mut lengths, mut in_batch, folder, mut events, times } = self;
        let failed = temporary::failed(&folder);
        let schemas = SchemaSet::compile(&schema.plan, &schema.files, Rules::NEWEST)
            .map_err(|error| Error::incomplete(error.to_string()))?;
        let (mut file, (mut first, mut last), mut before) =
            (BufWriter::new(file), times.into_inner(), (Target::default(), Vec::new()));
        file.seek(SeekFrom::Start(lengths.iter().sum::<usize>() as u64)).map_err(failed)?;
        for rows in results {
            let writer = Writer::new(schema, &schemas, form, rows, zone)?;
            let mut add = |values: &Values<'_>| {
                let refused = |why| {
                    Error::coded(
                        SqlState::INVALID_ARGUMENT,
                        format!("row {}: {why}; nothing was stored", events + 1),
                    )
                };
                let (target, line) = writer.line_in_zone(values).map_err(refused)?;
                if matches!(form, Form::Corrections(_))
                    && (&target.id, target.at_ms) == (&before.0.id, before.0.at_ms)
                {
                    let message = "the join gives one event several new values; nothing was stored";
                    return (line == before.1)
                        .then_some(())
                        .ok_or_else(|| Error::coded(SqlState::CARDINALITY, message));
                }
                match lengths.last_mut() {
                    Some(length)
                        if in_batch < EVENTS_PER_BATCH
                            && *length + line.len() <= EVENTS_BATCH_BYTES =>
                    {
                        *length += line.len()
                    }
                    _ => {
                        lengths.push(line.len());
                        in_batch = 0;
                    }
                }
                (events, in_batch, first, last) =
                    (events + 1, in_batch + 1, first.min(target.at_ms), last.max(target.at_ms));
                before = (target, line);
                file.write_all(&before.1).map_err(failed)
            };
            let mut outcome = Ok(());
            rows.visit(usize::MAX, |row| {
                if outcome.is_ok() {
                    outcome = add(&Vec::from_iter(row.fields()));
                }
            })?;
            outcome?;
        }
        let file = file.into_inner().map_err(|error| failed(error.into_error()))?;
        Ok(Self { file, lengths, in_batch, events, times: first..=last, folder: folder.clone() })
    }

    /// The payload of each batch.
    pub(crate) fn payloads(&self) -> impl Iterator<Item = Result<Bytes, Error>> + Send {
        let mut end = 0;
        self.lengths.iter().map(move |length| {
            let mut payload = vec![0; *length];
            self.file.read_exact_at(&mut payload, end).map_err(temporary::failed(&self.folder))?;
            end += *length as u64;
            Ok(payload.into())
        })
    }
}

struct Writer<'s> {
    schema: &'s StreamSchema,
    schemas: &'s SchemaSet,
    form: &'s Form,
    assigner: Assigner<'s>,
    /// The place of the time of arrival among the values, if a statement gives it.
    arrival: Option<usize>,
    zone: &'s TimeZone,
    /// The places and the types of the values that become instants by that zone, or texts of instants.
    local: Vec<(usize, Type)>,
}

impl<'s> Writer<'s> {
    fn new(
        schema: &'s StreamSchema,
        schemas: &'s SchemaSet,
        form: &'s Form,
        rows: &Rows,
        zone: &'s TimeZone,
    ) -> Result<Self, Error> {
        let names = match form {
            Form::Values(names) | Form::Corrections(names) => &names[..],
            Form::Copies => &[],
        };
        let mut wanted: Vec<(&str, Type)> =
            names.iter().zip(&rows.columns).map(|(name, (_, ty))| (&**name, *ty)).collect();
        let is_local = |(name, ty): (&str, Type)| {
            let other = if ty == Type::Timestamp { Type::Text } else { Type::Timestamp };
            schema.columns.find(name).is_ok_and(|column| column.ty() == other)
        };
        let local = (0..wanted.len())
            .filter(|at| *zone != TimeZone::UTC && is_local(wanted[*at]))
            .map(|at| (at, wanted[at].1))
            .collect();
        let time = schema.columns.time().filter(|_| schema.plan.has_arrival_times());
        let arrival = wanted
            .iter()
            .position(|(name, _)| time.is_some_and(|time| time.eq_ignore_ascii_case(name)));
        arrival.into_iter().for_each(|at| _ = wanted.remove(at));
        let assigner = Assigner::new(&schema.columns, &wanted)
            .map_err(|why| Error::coded(SqlState::UNDEFINED_COLUMN, why.message))?;
        Ok(Self { schema, schemas, form, assigner, arrival, zone, local })
    }

    fn line_in_zone(&self, values: &Values<'_>) -> Result<(Target, Vec<u8>), BadRow> {
        if self.local.is_empty() {
            return self.line(values);
        }
        let converted = |(at, ty): &(usize, Type)| {
            let mut text = Vec::new();
            match ty {
                Type::Timestamp => {
                    zoned::write(instant::parse(values[*at]?)?, self.zone, &mut text)
                }
                _ => Type::Timestamp
                    .write(zoned::parse(values[*at]?.trim_ascii(), self.zone)?.into(), &mut text),
            }
            Some((*at, text))
        };
        let (times, mut values) =
            (Vec::from_iter(self.local.iter().filter_map(converted)), values.to_vec());
        times.iter().for_each(|(at, text)| values[*at] = Some(text));
        self.line(&values)
    }

    /// The line of a row, and the event that it is about.
    fn line(&self, values: &Values<'_>) -> Result<(Target, Vec<u8>), BadRow> {
        let mut line = Vec::new();
        let (mut target, event) = match self.form {
            Form::Values(_) => {
                let own = values
                    .iter()
                    .enumerate()
                    .filter(|(at, _)| Some(*at) != self.arrival)
                    .map(|(_, value)| *value);
                let arrived = self.arrival.and_then(|at| values[at]).map(String::from_utf8_lossy);
                let at_ms = arrived.map_or(Ok(now_ms()), |text| {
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
            Form::Corrections(names) if names.is_empty() => (hidden(values)?.0, Vec::new()),
            Form::Corrections(_) => {
                let (target, old) = hidden(values)?;
                let new =
                    self.assigner.event(old, values.iter().copied()).map_err(BadRow::Misfit)?;
                self.check_update(&target, old, &new)?;
                (target, new)
            }
        };
        if event.len() > EVENT_BYTES {
            return Err(BadRow::TooLong);
        }
        let is_correction = matches!(self.form, Form::Corrections(_));
        if is_correction || self.schema.plan.has_arrival_times() {
            target.write(&mut line);
        }
        line.extend(event);
        if !is_correction {
            target.at_ms = self.check(&line)?;
        }
        line.push(b'\n');
        Ok((target, line))
    }

    /// Checks the line of a new event, and returns its time.
    fn check(&self, line: &[u8]) -> Result<i64, BadRow> {
        check_inserted(&self.schema.plan, self.schemas, now_ms(), line)
            .map_err(|letter| BadRow::Invalid { reason: letter.reason, path: letter.path })
    }

    /// Checks an updated event like a new one. One that is older than a column or a schema may keep what does not fit
    /// these, so that it can still be corrected.
    fn check_update(&self, target: &Target, old: &[u8], new: &[u8]) -> Result<(), BadRow> {
        let check = |event: &[u8]| {
            let mut line = Vec::new();
            target.write(&mut line);
            line.extend(event);
            self.check(&line)
        };
        let Err(why) = check(new) else { return Ok(()) };
        self.schema.columns.check_update(old, new).map_err(BadRow::Misfit)?;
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
