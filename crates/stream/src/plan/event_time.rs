//! Where events have their times.

use cortado_engine::{CompileError, TimeReader};
use cortado_json::Plain;
use cortado_protocol::Rules;
use serde::Deserialize;
use toml::Value;

use super::columns::{Column, ColumnTable, named};
use super::field::{Field, Json, Reading};
use super::identity::needs_upgrade;
use crate::defect::Defect;
use crate::time::parse_time;

/// Which times the events of a stream get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    /// Their own. An event without one is a dead letter.
    Own,
    /// Their own, and an event without one gets that of its arrival: `DEFAULT now()`.
    OwnOrArrival,
    /// Those of their arrival.
    Arrival,
}

/// Where the time of an event comes from.
#[derive(Debug)]
pub(crate) enum EventTime {
    /// A field, with the plan's `format` and `zone` if it names them.
    Field {
        field: Field,
        format: Option<String>,
        zone: Option<String>,
        reader: TimeReader,
        /// Whether an event that lacks the field, or has null there, gets the time at which its batch was sent. That
        /// time is not written into the event, so a retry has the same content.
        is_optional: bool,
    },
    /// The time at which its batch was sent.
    Arrival,
}

/// The key `time` as a table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TimeTable {
    field: Option<String>,
    format: Option<String>,
    zone: Option<String>,
    #[serde(default)]
    arrival: bool,
}

/// The forms of the key `time`.
const TIME_FORMS: &str = "'time' names a field, or is { field = \"…\", format = \"…\", zone = \"…\" }, or \
                          { arrival = true }";

impl TimeTable {
    fn new(time: &Value, rules: Rules) -> Result<Self, CompileError> {
        match time {
            Value::String(name) => {
                Ok(Self { field: Some(name.clone()), format: None, zone: None, arrival: false })
            }
            _ if rules == Rules::V1 => Err(needs_upgrade("this form of 'time'").into()),
            table => table.clone().try_into().map_err(|_| TIME_FORMS.into()),
        }
    }
}

impl EventTime {
    /// Reads the key `time`, and finds the column that it names. That column gets the key's format and zone.
    pub(super) fn new(
        time: &Value,
        columns: &mut [Column],
        rules: Rules,
    ) -> Result<(Self, Option<usize>), CompileError> {
        match TimeTable::new(time, rules)? {
            TimeTable { field: None, format: None, zone: None, arrival: true } => {
                Ok((Self::Arrival, None))
            }
            TimeTable { field: Some(name), format, zone, arrival } if !columns.is_empty() => {
                let at = named(columns, &name).ok_or_else(|| {
                    format!("'time' is '{name}': expected the name of a timestamp column")
                })?;
                let table = columns[at].table.clone();
                let (format, zone) = (agreed(format, table.format)?, agreed(zone, table.zone)?);
                let (field, is_optional) =
                    (columns[at].field.clone(), columns[at].defaults_to_now());
                if arrival && is_optional {
                    return Err("arrival = true ignores the times of events, and DEFAULT now() keeps them: \
                                choose one of the two".into());
                }
                let time = Self::in_field(field, format.clone(), zone.clone(), is_optional)?;
                columns[at] = Column::new(ColumnTable { format, zone, ..table })?;
                Ok((if arrival { Self::Arrival } else { time }, Some(at)))
            }
            TimeTable { field: Some(name), format, zone, arrival: false } if !name.is_empty() => {
                let field = Field::under(&name, rules, Reading::Key)?;
                Ok((Self::in_field(field, format, zone, false)?, None))
            }
            _ => Err(TIME_FORMS.into()),
        }
    }

    fn in_field(
        field: Field,
        format: Option<String>,
        zone: Option<String>,
        is_optional: bool,
    ) -> Result<Self, CompileError> {
        let reader = TimeReader::new(format.as_deref(), zone.as_deref())?;
        Ok(Self::Field { field, format, zone, reader, is_optional })
    }

    pub(crate) const fn timing(&self) -> Timing {
        match self {
            Self::Field { is_optional: false, .. } => Timing::Own,
            Self::Field { is_optional: true, .. } => Timing::OwnOrArrival,
            Self::Arrival => Timing::Arrival,
        }
    }

    pub(crate) fn field(&self) -> Option<&Field> {
        match self {
            Self::Field { field, .. } => Some(field),
            Self::Arrival => None,
        }
    }

    /// The time of an event of a batch that was sent at `sent_at_ms`, in milliseconds since the Unix epoch.
    pub(crate) fn of<'e>(
        &self,
        event: impl Json<'e>,
        rules: Rules,
        sent_at_ms: i64,
    ) -> Result<i64, Defect> {
        Ok(self.own(event, rules)?.unwrap_or(sent_at_ms))
    }

    /// The time that an event has; `None` if it gets that of its arrival.
    pub(crate) fn own<'e>(
        &self,
        event: impl Json<'e>,
        rules: Rules,
    ) -> Result<Option<i64>, Defect> {
        let Self::Field { field, format, reader, is_optional, .. } = self else { return Ok(None) };
        let value = field.find(event, rules);
        if *is_optional
            && value.is_none_or(|value| value.as_plain().is_none() && value.to_json() == "null")
        {
            return Ok(None);
        }
        let at_ms = match value.and_then(Json::as_plain) {
            Some(Plain::Text(text)) if rules == Rules::V1 => parse_time(text),
            // RFC 3339 has spellings that a column does not read, such as a second 60 in any minute.
            Some(Plain::Text(text)) if format.is_none() => {
                reader.unix_ms(text.as_bytes()).or_else(|| parse_time(text))
            }
            Some(Plain::Text(text)) => reader.unix_ms(text.as_bytes()),
            Some(Plain::Number(number)) if format.is_some() => {
                reader.unix_ms(number.to_string().as_bytes())
            }
            _ => None,
        };
        at_ms.map(Some).ok_or_else(|| match (rules, value) {
            (Rules::V1, _) => Defect::Time { field: field.name().to_owned() },
            (_, None) => Defect::NoTime { path: field.path().to_vec() },
            (_, Some(_)) => {
                Defect::TimeFormat { path: field.path().to_vec(), format: format.clone() }
            }
        })
    }
}

/// The format or the zone of times, which `time` or its column may name.
fn agreed(
    of_time: Option<String>,
    of_column: Option<String>,
) -> Result<Option<String>, CompileError> {
    match (of_time, of_column) {
        (Some(one), Some(other)) if one != other => {
            Err(format!("'time' says '{one}', and its column says '{other}': keep one of them")
                .into())
        }
        (of_time, of_column) => Ok(of_time.or(of_column)),
    }
}
