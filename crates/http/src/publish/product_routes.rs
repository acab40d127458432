//! The routes at which other products take events. The token says which stream gets them.

use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};

use super::product::lago::{LagoAnswer, LagoBatchAnswer, LagoBatchRequest};
use super::product::stripe::MeterEvent;
use super::request::{self, Order};
use crate::answer::Refused;
use crate::products::{LagoProblem, ProblemDetails, Product, StripeProblem};
use crate::visit::Visit;

/// Takes CloudEvents as OpenMeter does, or `{"event": …}` as Lago does. The token is a publisher's for exactly one
/// stream, which gets the events. An invalid event becomes a dead letter, and the others count.
#[utoipa::path(post, path = "/api/v1/events", tag = "other products",
    request_body(content(
        (Object = "application/cloudevents+json"),
        ([Object] = "application/cloudevents-batch+json"),
        (Object = "application/json"),
    )),
    responses(
        (status = 200, body = LagoAnswer, description = "Lago's event is durable"),
        (status = 204, description = "the CloudEvents are durable"),
        (status = 400, body = ProblemDetails, content_type = "application/problem+json", description = "an invalid CloudEvent, or no JSON"),
        (status = 422, body = LagoProblem, description = "Lago's event is not valid"),
        (status = 429, body = ProblemDetails, content_type = "application/problem+json", description = "in place of 503, unless the media type is one of CloudEvents"),
        (status = 503, body = ProblemDetails, content_type = "application/problem+json", description = "the events may not be durable: send them again"),
    )
)]
pub(crate) async fn openmeter_or_lago(visit: Visit, body: Body) -> Response {
    serve(Product::OpenMeter, visit, body).await
}

/// Takes up to 10,000 events as Lago does. The token is a publisher's for exactly one stream, which gets the events.
/// An invalid event becomes a dead letter, and the others count.
#[utoipa::path(post, path = "/api/v1/events/batch", tag = "other products",
    request_body = LagoBatchRequest,
    responses(
        (status = 200, body = LagoBatchAnswer),
        (status = 400, body = LagoProblem, description = "no batch in JSON"),
        (status = 422, body = LagoProblem, description = "an invalid event"),
        (status = 429, body = LagoProblem, description = "the events may not be durable: send them again"),
    )
)]
pub(crate) async fn lago_batch(visit: Visit, body: Body) -> Response {
    serve(Product::LagoBatch, visit, body).await
}

/// Takes a meter event as version 1 of Stripe's API does: a form with `event_name` and `payload[KEY]`, and perhaps
/// `identifier` and `timestamp`. The token is a publisher's for exactly one stream, which gets the event.
#[utoipa::path(post, path = "/v1/billing/meter_events", tag = "other products",
    params(
        ("Idempotency-Key" = Option<String>, Header, description = "1 to 255 characters"),
        ("Stripe-Account" = Option<String>, Header, description = "a connected account, which has identifiers of its own"),
    ),
    request_body(content = Object, content_type = "application/x-www-form-urlencoded"),
    responses(
        (status = 200, body = MeterEvent),
        (status = 400, body = StripeProblem, description = "the event is not valid, and is a dead letter"),
        (status = 503, body = StripeProblem, description = "the events may not be durable: send them again"),
    )
)]
pub(crate) async fn stripe_v1(visit: Visit, body: Body) -> Response {
    serve(Product::StripeV1, visit, body).await
}

/// Takes a meter event as version 2 of Stripe's API does: an object with `event_name` and `payload`, and perhaps
/// `identifier` and `timestamp`. The token is a publisher's for exactly one stream, which gets the event.
#[utoipa::path(post, path = "/v2/billing/meter_events", tag = "other products",
    params(
        ("Idempotency-Key" = Option<String>, Header, description = "1 to 255 characters"),
        ("Stripe-Account" = Option<String>, Header, description = "a connected account, which has identifiers of its own"),
    ),
    request_body(content = Object, content_type = "application/json"),
    responses(
        (status = 200, body = MeterEvent),
        (status = 400, body = StripeProblem, description = "the event is not valid, and is a dead letter"),
        (status = 503, body = StripeProblem, description = "the events may not be durable: send them again"),
    )
)]
pub(crate) async fn stripe_v2(visit: Visit, body: Body) -> Response {
    serve(Product::StripeV2, visit, body).await
}

async fn serve(product: Product, visit: Visit, body: Body) -> Response {
    let order = visit.holder().and_then(|_| {
        let [stream] = visit.site.streams_of(&visit.token).try_into().map_err(|_| {
            let message = "this route names no stream, so it takes only the token of a publisher for exactly one: \
                           `cortado init token NAME --role publisher --stream STREAM` makes one";
            Refused::new(StatusCode::FORBIDDEN, message)
        })?;
        Ok(Order { stream, backfill: false, is_strict: false, product: Some(product) })
    });
    let answer = request::serve(&visit, order, body).await;
    answer.unwrap_or_else(|refused| match refused.status() {
        // Lago's clients repeat a request only after 429.
        StatusCode::SERVICE_UNAVAILABLE if may_be_lago(product, &visit.headers) => {
            let refused = Refused::new(StatusCode::TOO_MANY_REQUESTS, refused.into_message());
            ([("retry-after", "1"), ("x-ratelimit-reset", "1")], product.refuse(refused))
                .into_response()
        }
        _ => product.refuse(refused),
    })
}

/// A request may be refused before its body is read, so only its media type tells Lago from OpenMeter.
fn may_be_lago(product: Product, headers: &HeaderMap) -> bool {
    let media_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    match product {
        Product::OpenMeter => media_type.is_none_or(|name| !name.contains("cloudevents")),
        other => other == Product::LagoBatch,
    }
}
