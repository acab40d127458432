//! An event of another product. Its values stay as they were sent, so numbers keep all their digits.

use std::collections::BTreeMap;

use cortado_protocol::limits::EVENT_BYTES;
use cortado_sdk::publisher::Flaw;
use cortado_stream::{SentTime, StreamPlan};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use crate::answer::Refused;

/// The field in which Lago and Stripe have the time.
const TIMESTAMP: &str = "timestamp";
/// Most bytes of an event as it is sent, with its indentation or its percent-encoding.
const SENT_BYTES: usize = 4 * EVENT_BYTES;

/// The fields of an event.
#[derive(Default)]
pub(super) struct Event {
    fields: BTreeMap<String, Box<RawValue>>,
    /// What [`Event::read_timestamp`] has found.
    time: Option<SentTime>,
}

impl Event {
    /// Reads a JSON object. A field that is null is left out, because one client sends what another one omits.
    pub(super) fn of(json: &RawValue) -> Result<Self, Flaw> {
        check_size(json.get().len())?;
        let mut fields: BTreeMap<String, Box<RawValue>> =
            serde_json::from_str(json.get()).map_err(|_| Flaw::new("it is not a JSON object"))?;
        fields.retain(|_, value| value.get() != "null");
        Ok(Self { fields, time: None })
    }

    pub(super) fn get(&self, name: &str) -> Option<&RawValue> {
        self.fields.get(name).map(|value| &**value)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.fields.keys().map(String::as_str)
    }

    pub(super) fn set(&mut self, name: &str, value: &impl Serialize) {
        self.fields
            .insert(name.to_owned(), to_raw_value(value).expect("texts serialize to memory"));
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.fields.remove(name);
    }

    /// The characters of a field that is a text or a number.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        let json = self.get(name)?.get();
        let is_number = json.starts_with(|first: char| first == '-' || first.is_ascii_digit());
        if is_number { Some(json.to_owned()) } else { serde_json::from_str(json).ok() }
    }

    /// Checks that each of these fields is a number, or a text that is not empty.
    pub(super) fn require(&self, names: &[&str]) -> Result<(), Flaw> {
        let missing = names.iter().find(|name| self.text(name).is_none_or(|text| text.is_empty()));
        missing.map_or(Ok(()), |name| {
            Err(Flaw::at(name, format!("'{name}' is missing, empty or no text")))
        })
    }

    /// Checks that a field is an object, if it is there.
    pub(super) fn check_object(&self, name: &str) -> Result<(), Flaw> {
        match self.get(name) {
            Some(value) if !value.get().starts_with('{') => {
                Err(Flaw::at(name, format!("'{name}' is no object")))
            }
            _ => Ok(()),
        }
    }

    /// Reads the field `timestamp`, if it is there. The stream then gets that time in its own format.
    pub(super) fn read_timestamp(&mut self) -> Result<(), Flaw> {
        if self.get(TIMESTAMP).is_some() {
            let time = self.text(TIMESTAMP).and_then(|text| SentTime::parse(&text));
            self.time = Some(time.ok_or_else(no_time)?);
        }
        Ok(())
    }

    /// Its own time, or else this one, in milliseconds since the Unix epoch.
    pub(super) fn time_or(&self, arrival_ms: i64) -> i64 {
        self.time.map_or(arrival_ms, SentTime::unix_ms)
    }

    /// Its JSON on one line, with the fields in the order of their names.
    pub(super) fn json(&self) -> String {
        let json = serde_json::to_string(&self.fields).expect("JSON serializes to memory");
        // Outside of texts these are blanks, and inside they are escaped.
        json.replace(['\n', '\r'], " ")
    }

    /// The line that a stream gets.
    pub(super) fn json_for(&self, plan: &StreamPlan) -> Result<String, Flaw> {
        let Some(time) = self.time else { return Ok(self.json()) };
        let mut fields = self.fields.clone();
        for key in std::iter::once(TIMESTAMP).chain(SentTime::key_beside(plan, TIMESTAMP)) {
            let json = time.json_for(plan, key).and_then(|json| RawValue::from_string(json).ok());
            let unsayable = || {
                Flaw::at(
                    TIMESTAMP,
                    format!("the FORMAT of the stream's '{key}' can't hold this time exactly"),
                )
            };
            fields.insert(key.to_owned(), json.ok_or_else(unsayable)?);
        }
        Ok(Self { fields, time: None }.json())
    }
}

fn no_time() -> Flaw {
    let forms =
        "expected seconds since 1970, such as 1706695610, or a time such as 2024-01-31T10:06:50Z";
    Flaw::at(TIMESTAMP, format!("'{TIMESTAMP}' is no time: {forms}"))
}

/// Refuses an event that is too large for any stream, before its fields take memory.
pub(super) fn check_size(bytes: usize) -> Result<(), Flaw> {
    if bytes <= SENT_BYTES {
        Ok(())
    } else {
        Err(Flaw::new(format!("an event has at most {EVENT_BYTES} bytes")))
    }
}

/// Reads a body that is one JSON value.
pub(super) fn parse<'t, T: Deserialize<'t>>(text: &'t [u8], expected: &str) -> Result<T, Refused> {
    serde_json::from_slice(text)
        .map_err(|error| Refused::bad(format!("the body is not {expected}: {error}")))
}

/// The elements of an array. `admit` sees their number before they take memory.
pub(super) fn elements(
    array: &RawValue,
    admit: impl FnOnce(usize) -> Result<(), Refused>,
) -> Result<Vec<&RawValue>, Refused> {
    let (text, expected) = (array.get().as_bytes(), "a batch with an array of events");
    admit(parse::<Vec<IgnoredAny>>(text, expected)?.len())?;
    parse(text, expected)
}
