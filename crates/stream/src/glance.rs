//! A publisher's quick look at a line: whether it is one JSON object, and its time. Only the members that may hold
//! the time are kept, so a glance costs a fraction of the validation.

use std::borrow::Cow;
use std::fmt;

use cortado_protocol::Rules;
use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::plan::{Field, Json, StreamPlan, Timing};

/// The time that an event claims. The event may still be a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claimed {
    /// It has none that can be read.
    Nothing,
    /// This one, in milliseconds since the Unix epoch.
    At(i64),
    /// That of its batch.
    Arrival,
}

impl Claimed {
    /// The time, in a batch that is sent at `sent_at_ms`.
    #[must_use]
    pub fn in_batch(self, sent_at_ms: i64) -> Option<i64> {
        match self {
            Self::Nothing => None,
            Self::At(at_ms) => Some(at_ms),
            Self::Arrival => Some(sent_at_ms),
        }
    }
}

/// The time of the event in a line, by these rules; `None` if the line is not one JSON object.
#[must_use]
pub fn glance(plan: &StreamPlan, rules: Rules, line: &[u8]) -> Option<Claimed> {
    let time = plan.event_time();
    let mut json = serde_json::Deserializer::from_slice(line);
    let kept = Keep(time.field()).deserialize(&mut json).ok()?;
    json.end().ok()?;
    let own = time.own(KeptJson::Event(&kept), rules);
    Some(own.map_or(Claimed::Nothing, |own| own.map_or(Claimed::Arrival, Claimed::At)))
}

/// Whether the event in a line gets the time of its arrival.
#[must_use]
pub fn is_timed_by_arrival(plan: &StreamPlan, line: &[u8]) -> bool {
    match plan.timing() {
        Timing::Own => false,
        Timing::OwnOrArrival => glance(plan, Rules::NEWEST, line) == Some(Claimed::Arrival),
        Timing::Arrival => true,
    }
}

/// The members of an event that have the name of a field, or the first key of its path.
type Kept<'f> = [Option<(&'f str, Value)>; 2];

/// The kept members of an event, or a value in them.
#[derive(Clone, Copy)]
enum KeptJson<'e> {
    Event(&'e Kept<'e>),
    Value(&'e Value),
}

impl<'e> Json<'e> for KeptJson<'e> {
    fn member(self, name: &str) -> Option<Self> {
        match self {
            Self::Event(kept) => {
                kept.iter().flatten().find(|member| member.0 == name).map(|member| &member.1)
            }
            Self::Value(value) => value.get(name),
        }
        .map(Self::Value)
    }

    fn as_plain(self) -> Option<cortado_json::Plain<'e>> {
        if let Self::Value(value) = self { value.as_plain() } else { None }
    }

    fn to_json(self) -> String {
        if let Self::Value(value) = self { value.to_json() } else { String::new() }
    }
}

/// The name of a member, which is copied only if it has escapes.
#[derive(Deserialize)]
struct Name<'l>(#[serde(borrow)] Cow<'l, str>);

/// Reads an object, and keeps what a field needs. Of several members with one name the last one counts, as on the
/// nodes.
struct Keep<'f>(Option<&'f Field>);

impl<'de, 'f> DeserializeSeed<'de> for Keep<'f> {
    type Value = Kept<'f>;

    fn deserialize<D: Deserializer<'de>>(self, object: D) -> Result<Kept<'f>, D::Error> {
        object.deserialize_map(self)
    }
}

impl<'de, 'f> Visitor<'de> for Keep<'f> {
    type Value = Kept<'f>;

    fn expecting(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str("an event")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Kept<'f>, A::Error> {
        let first_key = self.0.and_then(|field| field.path().first()).map(String::as_str);
        let wanted = [self.0.map(Field::name), first_key];
        let mut kept = [None, None];
        while let Some(Name(name)) = members.next_key()? {
            match wanted.iter().zip(&mut kept).find(|(wanted, _)| **wanted == Some(&name)) {
                Some((Some(name), kept)) => *kept = Some((*name, members.next_value()?)),
                _ => drop(members.next_value::<IgnoredAny>()?),
            }
        }
        Ok(kept)
    }
}
