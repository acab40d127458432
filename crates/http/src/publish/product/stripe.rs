//! Stripe's meter events: a form in version 1 of its API, and JSON in version 2. Both give the same event.

use std::collections::BTreeMap;

use axum::Json;
use axum::response::{IntoResponse, Response};
use cortado_protocol::Rules;
use cortado_sdk::publisher::Flaw;
use cortado_stream::{StreamPlan, time_text};
use percent_encoding::percent_decode;
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;
use uuid::Uuid;

use super::event::{Event, check_size, parse};
use crate::answer::Refused;
use crate::publish::ids::Key;

const PARAMETERS: [&str; 4] = ["event_name", "identifier", "payload", "timestamp"];
/// It asks for related objects in the answer, and a meter event has none.
const EXPAND: &str = "expand";

/// The field for the connected account on whose behalf an event is sent.
const ACCOUNT: &str = "account";

/// What the headers `Idempotency-Key` and `Stripe-Account` say.
#[derive(Clone, Copy)]
pub(in crate::publish) struct Sender<'s> {
    pub(in crate::publish) key: Option<&'s Key>,
    pub(in crate::publish) account: Option<&'s str>,
}

impl Sender<'_> {
    /// What a dead letter keeps of a request. With an account it is no event, so no replay stores it without that.
    pub(super) fn as_sent(self, body: &[u8]) -> Vec<u8> {
        let head = self.account.map(|account| format!("Stripe-Account: {account} "));
        [head.unwrap_or_default().as_bytes(), body].concat()
    }
}

/// The event of a form such as `event_name=tokens&payload[value]=25`.
pub(super) fn of_form(text: &[u8], plan: &StreamPlan, sender: Sender<'_>) -> Result<Event, Flaw> {
    check_size(text.len())?;
    let (mut event, mut payload) = (Event::default(), BTreeMap::new());
    for pair in text.trim_ascii().split(|byte| *byte == b'&').filter(|pair| !pair.is_empty()) {
        let mut parts = pair.splitn(2, |byte| *byte == b'=').map(decoded);
        let (name, value) = (
            parts.next().transpose()?.unwrap_or_default(),
            parts.next().transpose()?.unwrap_or_default(),
        );
        let is_repeated = match name.strip_suffix(']').and_then(|name| name.split_once('[')) {
            Some((EXPAND, _)) => false,
            Some(("payload", inner)) if inner.is_empty() || inner.contains(['[', ']']) => {
                return Err(Flaw::at(
                    "payload",
                    format!("'{name:.80}' is no plain value: expected payload[KEY]=TEXT"),
                ));
            }
            Some(("payload", inner)) => payload.insert(inner.to_owned(), value).is_some(),
            _ => {
                let is_repeated = event.get(&name).is_some();
                event.set(&name, &value);
                is_repeated
            }
        };
        if is_repeated {
            return Err(Flaw::new(format!("the parameter '{name:.80}' is given twice")));
        }
    }
    event.check_object("payload")?;
    if !payload.is_empty() {
        event.set("payload", &payload);
    }
    checked(event, plan, sender)
}

/// A name or a value of a form. Bytes that are no UTF-8 are refused: replacing them could merge two ids.
fn decoded(text: &[u8]) -> Result<String, Flaw> {
    let spaced = Vec::from_iter(text.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }));
    let text = percent_decode(&spaced).decode_utf8();
    text.map(String::from).map_err(|_| Flaw::new("the form is not percent-encoded UTF-8"))
}

pub(super) fn of_json(
    text: &[u8],
    plan: &StreamPlan,
    sender: Sender<'_>,
) -> Result<Result<Event, Flaw>, Refused> {
    Ok(Event::of(parse(text, "a meter event in JSON")?)
        .and_then(|event| checked(event, plan, sender)))
}

/// Stripe's clients repeat a request with the same `Idempotency-Key`, so an event without an identifier gets one from that.
fn checked(mut event: Event, plan: &StreamPlan, sender: Sender<'_>) -> Result<Event, Flaw> {
    event.remove(EXPAND);
    if let Some(name) = event.names().find(|name| !PARAMETERS.contains(name)) {
        let (name, known) = (format!("{name:.80}"), PARAMETERS.join(", "));
        return Err(Flaw::at(
            &name,
            format!("a meter event has no parameter '{name}': expected {known}"),
        ));
    }
    // An older stream has ids that depend on the whole event and on no account, and a retry must get the same one.
    let is_as_stripe = plan.rules() >= Rules::V4;
    if event.get("identifier").is_none() {
        let of_key = |key: &Key| key.id(&if is_as_stripe { String::new() } else { event.json() });
        event.set("identifier", &sender.key.map_or_else(Uuid::new_v4, of_key).to_string());
    }
    event.require(&["event_name", "identifier"])?;
    if let Some(account) = sender.account {
        event.set(ACCOUNT, &account);
        if let Some(own) = event.text("identifier").filter(|_| is_as_stripe) {
            event.set("identifier", &format!("{account}/{own}"));
        }
    }
    event.get("payload").ok_or_else(|| Flaw::at("payload", "'payload' is missing"))?;
    event.check_object("payload")?;
    event.read_timestamp()?;
    Ok(event)
}

/// A meter event that is durable.
#[derive(Serialize, ToSchema)]
pub(crate) struct MeterEvent<'e> {
    /// `billing.meter_event`, or `v2.billing.meter_event`.
    object: &'static str,
    /// The one that was sent, or else a UUID.
    identifier: Option<String>,
    event_name: Option<String>,
    #[schema(value_type = Object)]
    payload: Option<&'e RawValue>,
    /// Its own time, or else `created`.
    timestamp: StripeTime,
    /// The time of this request's arrival.
    created: StripeTime,
    /// Always true.
    livemode: bool,
}

/// A time.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
pub(crate) enum StripeTime {
    /// In version 1, seconds since the Unix epoch.
    Seconds(i64),
    /// In version 2, RFC 3339.
    Text(String),
}

pub(super) fn answer_v1(arrived: (&Event, i64)) -> Response {
    answer("billing.meter_event", arrived, |ms| StripeTime::Seconds(ms.div_euclid(1_000)))
}

pub(super) fn answer_v2(arrived: (&Event, i64)) -> Response {
    answer("v2.billing.meter_event", arrived, |ms| StripeTime::Text(time_text(ms)))
}

fn answer(
    object: &'static str,
    (event, arrival_ms): (&Event, i64),
    time: fn(i64) -> StripeTime,
) -> Response {
    let prefix = event.text(ACCOUNT).map(|account| account + "/").unwrap_or_default();
    let as_sent = |stored: String| stored.strip_prefix(&prefix).unwrap_or(&stored).to_owned();
    let answer = MeterEvent {
        object,
        identifier: event.text("identifier").map(as_sent),
        event_name: event.text("event_name"),
        payload: event.get("payload"),
        timestamp: time(event.time_or(arrival_ms)),
        created: time(arrival_ms),
        livemode: true,
    };
    Json(answer).into_response()
}
