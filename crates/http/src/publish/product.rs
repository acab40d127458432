//! Translates the requests of other products' clients into events, and gives the answers that these clients expect.
//!
//! An adapter checks only what its product requires. The stream validates the events like those of any strict post.

mod event;
pub(super) mod lago;
mod openmeter;
pub(super) mod stripe;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use cortado_stream::StreamPlan;

use super::framed::{Framed, Limits};
use super::ids::Key;
use crate::answer::Refused;
use crate::invalid::{Flaw, Invalid};
use crate::products::Product;
use event::Event;

/// What a request has said, beside the events for its stream.
pub(super) struct Translation {
    pub(super) product: Product,
    /// The events that its product does not allow.
    pub(super) invalid: Invalid,
    /// The others, if the answer repeats them.
    events: Vec<Event>,
}

/// The events in the text of a request.
pub(super) fn translate(
    product: Product,
    plan: &StreamPlan,
    text: &[u8],
    key: Option<&Key>,
    limits: Limits,
) -> Result<(Framed, Translation), Refused> {
    let product = match product {
        Product::OpenMeter if lago::is_event(text) => Product::Lago,
        other => other,
    };
    let (mut framed, mut invalid, mut events) = (Framed::default(), Invalid::default(), Vec::new());
    let take = |event: Result<Event, Flaw>| match event
        .and_then(|event| Ok((event.json_for(plan)?, event)))
    {
        Ok((json, event)) => {
            framed.push(plan, &json);
            events.extend((product != Product::OpenMeter).then_some(event));
            invalid.push(None);
        }
        Err(flaw) => invalid.push(Some(flaw)),
    };
    match product {
        Product::OpenMeter => openmeter::events(text, limits)?.for_each(take),
        Product::Lago => [lago::event(text)?].into_iter().for_each(take),
        Product::LagoBatch => lago::events(text, limits)?.for_each(take),
        Product::StripeV1 => [stripe::of_form(text, key)].into_iter().for_each(take),
        Product::StripeV2 => [stripe::of_json(text, key)?].into_iter().for_each(take),
    }
    Ok((framed, Translation { product, invalid, events }))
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
