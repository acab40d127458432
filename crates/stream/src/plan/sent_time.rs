//! Times that other products' clients send, written as a stream reads them.

use cortado_engine::view::{Value, ValueReader};
use cortado_engine::{Type, instant};

use super::StreamPlan;
use super::columns::{Column, ColumnTable};
use super::event_time::EventTime;

const UNIX: &str = "unix";

/// A time with all its digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentTime(i64);

impl SentTime {
    /// Reads seconds since the Unix epoch, which may have a fraction, or ISO 8601.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        [Some(UNIX), None].into_iter().find_map(|format| {
            match ValueReader::new("timestamp", format, None).ok()?.read(text.as_bytes())? {
                Value::Number(time) => time.try_into().ok().map(Self),
                _ => None,
            }
        })
    }

    /// In milliseconds since the Unix epoch, rounded down.
    #[must_use]
    pub const fn unix_ms(self) -> i64 {
        instant::to_unix_ms(self.0)
    }

    /// The JSON that a stream reads as this time at a top-level key: in the format that the stream began with, as
    /// seconds for a column of numbers, and otherwise in RFC 3339. `None` if the format can't say this time.
    #[must_use]
    pub fn json_for(self, plan: &StreamPlan, key: &str) -> Option<String> {
        let column = plan.columns().iter().find(|column| column.field.path() == [key]);
        let (format, zone) = match (plan.event_time(), column) {
            (EventTime::Field { field, format, zone, .. }, _) if field.path() == [key] => {
                (format.clone(), zone.clone())
            }
            (_, Some(column)) if column.ty() == Type::Timestamp => {
                (column.table.format.clone(), column.table.zone.clone())
            }
            (_, Some(column)) if column.ty().is_number() => (Some(UNIX.to_owned()), None),
            _ => (None, None),
        };
        let (name, ty) = (key.to_owned(), "timestamp".to_owned());
        let writer = Column::new(ColumnTable { name, ty, format, zone, ..ColumnTable::default() });
        let (writer, time) = (writer.ok()?, Value::Number(self.0.into()));
        let json = writer.json_of(time)?;
        let text = serde_json::from_str(&json).unwrap_or_else(|_| json.clone());
        (writer.reader.read(text.as_bytes()) == Some(time)).then_some(json)
    }

    /// The top-level key of a stream's time, if an event with its time at this other key would get that of its arrival.
    #[must_use]
    pub fn key_beside<'p>(plan: &'p StreamPlan, key: &str) -> Option<&'p str> {
        let time = plan.columns().iter().find(|column| {
            column.defaults_to_now() && Some(column.name()) == plan.columns().time()
        })?;
        let is_read = plan.columns().iter().any(|column| column.field.path() == [key]);
        match time.field.path() {
            [own] if !is_read => Some(own),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_written_as_its_stream_reads_it() {
        let (own, other) = (
            "time = 't'\n[[columns]]\nname = 't'",
            "time = { arrival = true }\n[[columns]]\nname = 't'",
        );
        let windows = "[[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']";
        for (rest, json) in [
            (format!("{own}\ntype = 'timestamp'"), r#""2022-04-29T13:59:51.123456Z""#),
            (format!("{own}\ntype = 'timestamp'\nformat = 'unix'"), "1651240791.123456"),
            (format!("{other}\ntype = 'timestamp'\nformat = 'unix_ms'"), "1651240791123.456"),
            (format!("{other}\ntype = 'numeric'"), "1651240791.123456"),
            (format!("time = {{ field = 't', format = 'unix' }}\n{windows}"), "1651240791.123456"),
        ] {
            let plan =
                StreamPlan::parse(&format!("name = 's'\n[stream]\nid = 'i'\n{rest}")).unwrap();
            for sent in ["1651240791.123456", "2022-04-29T15:59:51.123456+02:00"] {
                let time = SentTime::parse(sent).unwrap();
                assert_eq!(time.unix_ms(), 1_651_240_791_123);
                assert_eq!(time.json_for(&plan, "t").unwrap(), json, "{rest}");
            }
        }
        let local = "type = 'timestamp'\nformat = '%Y-%m-%d %H:%M:%S'\nzone = 'Europe/Berlin'";
        let plan = StreamPlan::parse(&format!("name = 's'\n[stream]\nid = 'i'\n{other}\n{local}"))
            .unwrap();
        // The clocks go back between these.
        let json = |sent| SentTime::parse(sent).unwrap().json_for(&plan, "t");
        assert_eq!(
            (json("1792888200").as_deref(), json("1792891800")),
            (Some(r#""2026-10-25 02:30:00""#), None)
        );
        for wrong in ["", "soon", "1651240791123000", "2022-02-30T00:00:00Z"] {
            assert_eq!(SentTime::parse(wrong), None, "{wrong}");
        }
    }
}
