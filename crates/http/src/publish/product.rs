//! Translates the requests of other products' clients into events, and gives the answers that these clients expect.
//!
//! An adapter checks only what its product requires. What it refuses becomes a dead letter, like what the stream refuses.

mod event;
pub(super) mod lago;
mod openmeter;
pub(super) mod stripe;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use cortado_sdk::publisher::Flaw;
use cortado_stream::{StreamPlan, refused_line};
use serde_json::value::RawValue;

use super::framed::{Framed, Limits};
use crate::answer::Refused;
use crate::products::Product;
use event::Event;

/// What a request has said, beside the events for its stream.
pub(super) struct Translation {
    pub(super) product: Product,
    /// The events that its product allows, if the answer repeats them.
    events: Vec<Event>,
}

/// The events in the text of a request.
pub(super) fn translate(
    product: Product,
    plan: &StreamPlan,
    text: &[u8],
    sender: stripe::Sender<'_>,
    limits: Limits,
) -> Result<(Framed, Translation), Refused> {
    let product = match product {
        Product::OpenMeter if lago::is_event(text) => Product::Lago,
        other => other,
    };
    let (mut framed, mut events) = (Framed::default(), Vec::new());
    let mut take = |sent: &[u8], event: Result<Event, Flaw>| match event
        .and_then(|event| Ok((event.json_for(plan)?, event)))
    {
        Ok((json, event)) => {
            framed.push(plan, json.as_bytes());
            events.extend((product != Product::OpenMeter).then_some(event));
        }
        Err(Flaw { reason, path, .. }) => framed.push(plan, &refused_line(&reason, &path, sent)),
    };
    let mut take_all = |all: Vec<&RawValue>, read: fn(&RawValue) -> Result<Event, Flaw>| {
        all.into_iter().for_each(|json| take(json.get().as_bytes(), read(json)));
    };
    match product {
        Product::OpenMeter => take_all(openmeter::events(text, limits)?, openmeter::checked),
        Product::Lago => take_all(vec![lago::event(text)?], lago::checked),
        Product::LagoBatch => take_all(lago::events(text, limits)?, lago::checked),
        Product::StripeV1 => take(&sender.as_sent(text), stripe::of_form(text, plan, sender)),
        Product::StripeV2 => take(&sender.as_sent(text), stripe::of_json(text, plan, sender)?),
    }
    Ok((framed, Translation { product, events }))
}

impl Translation {
    /// The answer once the events are durable. They have arrived at these times, in milliseconds since the Unix epoch.
    pub(super) fn answer(&self, arrivals: impl Iterator<Item = i64>) -> Response {
        let mut events = self.events.iter().zip(arrivals);
        let answer = match self.product {
            Product::OpenMeter => None,
            Product::Lago => events.next().map(lago::answer),
            Product::LagoBatch => Some(lago::batch_answer(events)),
            Product::StripeV1 => events.next().map(stripe::answer_v1),
            Product::StripeV2 => events.next().map(stripe::answer_v2),
        };
        answer.unwrap_or_else(|| StatusCode::NO_CONTENT.into_response())
    }
}
