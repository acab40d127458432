//! Lago's ingest: `{"event": …}` and `{"events": […]}`.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use cortado_sdk::publisher::Flaw;
use cortado_stream::time_text;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::event::{Event, elements, parse};
use crate::answer::Refused;
use crate::publish::framed::Limits;
use crate::publish::ids::uuid_of;

/// Most events of a batch, since the answer repeats each. Lago itself takes 100.
const BATCH_EVENTS: usize = 10_000;

#[derive(Deserialize)]
struct LagoRequest<'t> {
    #[serde(borrow)]
    event: &'t RawValue,
}

/// Events of Lago.
#[derive(Deserialize, ToSchema)]
pub(crate) struct LagoBatchRequest<'t> {
    /// Each has `transaction_id`, `external_subscription_id` and `code`, and may have `timestamp` and `properties`.
    #[serde(borrow)]
    #[schema(value_type = Vec<Object>)]
    events: &'t RawValue,
}

/// Whether a body is Lago's, and no CloudEvent with an attribute `event`.
pub(super) fn is_event(text: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Marks {
        event: Option<IgnoredAny>,
        specversion: Option<IgnoredAny>,
    }
    text.trim_ascii_start().starts_with(b"{")
        && matches!(serde_json::from_slice(text), Ok(Marks { event: Some(_), specversion: None }))
}

pub(super) fn event(text: &[u8]) -> Result<&RawValue, Refused> {
    parse(text, r#"{"event": {…}}"#).map(|LagoRequest { event }| event)
}

pub(super) fn events(text: &[u8], limits: Limits) -> Result<Vec<&RawValue>, Refused> {
    let LagoBatchRequest { events } = parse(text, r#"{"events": […]}"#)?;
    let admit = |count| {
        if count <= BATCH_EVENTS {
            return limits.check_events(count);
        }
        let message = format!("a batch has at most {BATCH_EVENTS} events: send smaller ones");
        Err(Refused::new(StatusCode::PAYLOAD_TOO_LARGE, message))
    };
    elements(events, admit)
}

pub(super) fn checked(json: &RawValue) -> Result<Event, Flaw> {
    let mut event = Event::of(json)?;
    event.require(&["transaction_id", "external_subscription_id", "code"])?;
    event.check_object("properties")?;
    event.read_timestamp()?;
    Ok(event)
}

/// An event that is durable.
#[derive(Serialize, ToSchema)]
pub(crate) struct LagoEvent<'e> {
    /// A UUID that follows from the subscription and the transaction.
    lago_id: String,
    transaction_id: String,
    external_subscription_id: String,
    code: String,
    /// Its own time, or else that of this request's arrival, in RFC 3339.
    timestamp: String,
    precise_total_amount_cents: Option<String>,
    #[schema(value_type = Object)]
    properties: &'e RawValue,
    /// Always null.
    lago_customer_id: Option<String>,
    /// Always null.
    lago_subscription_id: Option<String>,
    /// The time of this request's arrival, in RFC 3339.
    created_at: String,
}

impl<'e> LagoEvent<'e> {
    fn of((event, arrival_ms): (&'e Event, i64)) -> Self {
        let [transaction_id, external_subscription_id, code] =
            ["transaction_id", "external_subscription_id", "code"]
                .map(|name| event.text(name).unwrap_or_default());
        let none = || serde_json::from_str("{}").expect("it is JSON");
        Self {
            lago_id: uuid_of(format!("{external_subscription_id}\0{transaction_id}")).to_string(),
            transaction_id,
            external_subscription_id,
            code,
            timestamp: time_text(event.time_or(arrival_ms)),
            precise_total_amount_cents: event.text("precise_total_amount_cents"),
            properties: event.get("properties").unwrap_or_else(none),
            lago_customer_id: None,
            lago_subscription_id: None,
            created_at: time_text(arrival_ms),
        }
    }
}

/// The answer to one event of Lago.
#[derive(Serialize, ToSchema)]
pub(crate) struct LagoAnswer<'e> {
    event: LagoEvent<'e>,
}

/// The answer to a batch of Lago.
#[derive(Serialize, ToSchema)]
pub(crate) struct LagoBatchAnswer<'e> {
    events: Vec<LagoEvent<'e>>,
}

pub(super) fn answer(arrived: (&Event, i64)) -> Response {
    Json(LagoAnswer { event: LagoEvent::of(arrived) }).into_response()
}

pub(super) fn batch_answer<'e>(arrived: impl Iterator<Item = (&'e Event, i64)>) -> Response {
    Json(LagoBatchAnswer { events: arrived.map(LagoEvent::of).collect() }).into_response()
}
