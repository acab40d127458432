//! Ids for events that have none, made from a request's `Idempotency-Key`.
//!
//! An id depends on the client, the key, all events of the request and the event's number. So the same request
//! gets the same ids at any node, and another request with the same key gets others. Under rules 1 an id depends on
//! the event's line instead of the events, because nodes of earlier releases may get the same request.

use axum::http::HeaderMap;
use cortado_protocol::Rules;
use cortado_sdk::publisher::{Events, Line};
use cortado_stream::{StreamPlan, tag};
use ring::digest::{Context, SHA256, digest};
use serde_json::Value;
use uuid::{Builder, Uuid};

use super::framed::Framed;
use crate::answer::Refused;

/// Longest key of a request.
const KEY_CHARS: usize = 255;

/// The key of a request, behind the name of its client.
#[derive(Clone)]
pub(super) struct Key(Vec<u8>);

impl Key {
    /// The key in the headers, if there is one.
    pub(super) fn of(headers: &HeaderMap, client: &str) -> Result<Option<Self>, Refused> {
        let Some(key) = headers.get("idempotency-key") else { return Ok(None) };
        let key = key.as_bytes();
        if !(1..=KEY_CHARS).contains(&String::from_utf8_lossy(key).chars().count()) {
            return Err(Refused::bad(format!(
                "an Idempotency-Key has 1 to {KEY_CHARS} characters"
            )));
        }
        Ok(Some(Self([client.as_bytes(), key].join(&0))))
    }

    /// The same events, with an id for each that lacks one.
    pub(super) fn identify(&self, plan: &StreamPlan, rules: Rules, framed: Framed) -> Framed {
        let mut content = Context::new(&SHA256);
        framed.batches.iter().for_each(|events| content.update(events.payload()));
        let content = data_encoding::HEXLOWER.encode(content.finish().as_ref());
        let Framed { batches: before, lines, mut made_ids } = framed;
        let (mut batches, mut numbers) = (Vec::new(), lines.iter().enumerate());
        for events in before {
            for (line, (number, &at)) in events.lines().zip(&mut numbers) {
                let id = || match (rules, number - lines.partition_point(|other| *other < at)) {
                    (Rules::V1, 0) => self.id(&format!("{}", at - 1)),
                    (Rules::V1, in_line) => self.id(&format!("{}.{in_line}", at - 1)),
                    _ => self.id(&format!("{content}.{number}")),
                };
                let text = line.claimed.and_then(|_| with_id(plan, rules, line.text, id));
                made_ids.extend(text.is_some().then_some(number));
                let text = text.as_deref().unwrap_or(line.text);
                Events::push_to(&mut batches, Line { text, ..line });
            }
        }
        Framed { batches, lines, made_ids }
    }

    /// An id from the key, and from what tells an event from the others.
    pub(super) fn id(&self, event: &str) -> Uuid {
        uuid_of([event.as_bytes(), &self.0].join(&0))
    }
}

/// A UUID of version 8 (RFC 9562), from the hash of a text.
pub(super) fn uuid_of(text: impl AsRef<[u8]>) -> Uuid {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&digest(&SHA256, text.as_ref()).as_ref()[..16]);
    Builder::from_custom_bytes(bytes).into_uuid()
}

/// An object with an id; `None` if it has one. Of a compound id only the last field is added.
fn with_id(
    plan: &StreamPlan,
    rules: Rules,
    object: &[u8],
    id: impl FnOnce() -> Uuid,
) -> Option<Vec<u8>> {
    let Some(field) = plan.id_fields().last() else {
        return Some([tag(id().as_u128()).as_bytes(), object].concat());
    };
    let event: Value = serde_json::from_slice(object).ok()?;
    if field.find(&event, rules).is_some() {
        return None;
    }
    let comma = if event.as_object()?.is_empty() { "" } else { "," };
    let start = format!("{{{}:\"{}\"{comma}", Value::from(field.key()), id());
    Some([start.as_bytes(), object.trim_ascii_start().strip_prefix(b"{")?].concat())
}

#[cfg(test)]
mod tests {
    use super::super::form::Form;
    use super::super::framed::Limits;
    use super::*;

    /// The events of a body, under a plan with this `id`.
    fn identified(id: &str, rules: Rules, key: &str, body: &'static str) -> Vec<String> {
        let plan = format!(
            "name = 's'\n[stream]\nid = {id}\ntime = 't'\n[[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']"
        );
        let (plan, form) =
            (StreamPlan::parse(&plan).unwrap(), Form::of(&HeaderMap::new()).unwrap());
        let framed = Framed::of(&plan, &form, body.into(), Limits::SMALL).unwrap();
        let framed = Key(key.into()).identify(&plan, rules, framed);
        framed.events().map(|line| String::from_utf8_lossy(line.text).into_owned()).collect()
    }

    #[test]
    fn under_rules_1_an_id_depends_on_the_key_and_the_line() {
        let events =
            identified("'i'", Rules::V1, "c\0k", "{}\n\n {\"a\":1}\n{\"i\":7}\nx\n[{},{}]");
        // SHA-256 of "0\0c\0k" and of "2\0c\0k", with the bits of version and variant.
        assert_eq!(events[0], r#"{"i":"e130e297-1ac1-8536-adf9-3cd801e45e01"}"#);
        assert_eq!(events[1], r#"{"i":"ba0e9775-17ca-86a9-ad61-458b503aa6f7","a":1}"#);
        assert_eq!(events[2..4], [r#"{"i":7}"#, "x"]);
        assert_ne!(events[4], events[5]);
    }

    #[test]
    fn an_id_depends_on_the_key_and_on_all_events_but_not_on_their_form() {
        for id in ["'i'", "['s', 'm.i']", "false"] {
            let events = |key, body| identified(id, Rules::V2, key, body);
            let first = events("k", "{}\n{}\n{\"a\":1}");
            assert_eq!(first, events("k", "[{}, {}, {\"a\":1}]"));
            assert_ne!(first[0], first[1]);
            assert_ne!(first[0], events("k", "{}\n{}\n{\"a\":2}")[0]);
            assert_ne!(first[0], events("l", "{}\n{}\n{\"a\":1}")[0]);
        }
        let nested = identified("['s', 'm.i']", Rules::V2, "k", "{\"m\":{}}{\"m\":{\"i\":1}}");
        assert!(
            nested[0].starts_with("{\"m.i\":\"") && nested[1] == "{\"m\":{\"i\":1}}",
            "{nested:?}"
        );
    }
}
