//! The routes at which other products take events. The token says which stream gets them.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};

use super::product::lago::{LagoAnswer, LagoBatchAnswer, LagoBatchRequest};
use super::product::stripe::MeterEvent;
use super::request::{self, Order};
use crate::answer::Refused;
use crate::guard::Holder;
use crate::products::{LagoProblem, ProblemDetails, Product, StripeProblem};
use crate::site::{Shown, Site};

/// Takes CloudEvents as OpenMeter does, or `{"event": …}` as Lago does. The token is a publisher's for exactly one
/// stream, which gets the events. An invalid event becomes a dead letter, and the others count.
#[utoipa::path(post, path = "/api/v1/events", tag = "other products",
    request_body(content(
        (Object = "application/cloudevents+json"),
        ([Object] = "application/cloudevents-batch+json"),
        (Object = "application/json"),
    )),
    security(("token" = [])),
    responses(
        (status = 200, body = LagoAnswer, description = "Lago's event is durable"),
        (status = 204, description = "the CloudEvents are durable"),
        (status = 400, body = ProblemDetails, content_type = "application/problem+json", description = "an invalid CloudEvent, or no JSON"),
        (status = 422, body = LagoProblem, description = "Lago's event is not valid"),
        (status = 401, body = ProblemDetails, content_type = "application/problem+json", description = "no token"),
        (status = 403, body = ProblemDetails, content_type = "application/problem+json", description = "the token is not a publisher's for exactly one stream"),
        (status = 404, body = ProblemDetails, content_type = "application/problem+json", description = "there is no such stream"),
        (status = 408, body = ProblemDetails, content_type = "application/problem+json", description = "the body came too slowly"),
        (status = 409, body = ProblemDetails, content_type = "application/problem+json", description = "the stream has ended, or is to end"),
        (status = 413, body = ProblemDetails, content_type = "application/problem+json", description = "more than the node takes"),
        (status = 415, body = ProblemDetails, content_type = "application/problem+json", description = "an unknown media type, charset or content encoding"),
        (status = 429, body = ProblemDetails, content_type = "application/problem+json", description = "in place of 503, unless the media type is one of CloudEvents"),
        (status = 503, body = ProblemDetails, content_type = "application/problem+json", description = "the events may not be durable: send them again"),
    )
)]
pub(crate) async fn openmeter_or_lago(site: State<Arc<Site>>, request: Request) -> Response {
    serve(Product::OpenMeter, site, request).await
}

/// Takes up to 10,000 events as Lago does. The token is a publisher's for exactly one stream, which gets the events.
/// An invalid event becomes a dead letter, and the others count.
#[utoipa::path(post, path = "/api/v1/events/batch", tag = "other products",
    request_body = LagoBatchRequest,
    security(("token" = [])),
    responses(
        (status = 200, body = LagoBatchAnswer),
        (status = 400, body = LagoProblem, description = "no batch in JSON"),
        (status = 422, body = LagoProblem, description = "an invalid event"),
        (status = 401, body = LagoProblem, description = "no token"),
        (status = 403, body = LagoProblem, description = "the token is not a publisher's for exactly one stream"),
        (status = 404, body = LagoProblem, description = "there is no such stream"),
        (status = 408, body = LagoProblem, description = "the body came too slowly"),
        (status = 409, body = LagoProblem, description = "the stream has ended, or is to end"),
        (status = 413, body = LagoProblem, description = "more than the node takes"),
        (status = 415, body = LagoProblem, description = "an unknown media type, charset or content encoding"),
        (status = 429, body = LagoProblem, description = "the events may not be durable: send them again"),
    )
)]
pub(crate) async fn lago_batch(site: State<Arc<Site>>, request: Request) -> Response {
    serve(Product::LagoBatch, site, request).await
}

/// Takes a meter event as version 1 of Stripe's API does: a form with `event_name` and `payload[KEY]`, and perhaps
/// `identifier` and `timestamp`. The token is a publisher's for exactly one stream, which gets the event.
#[utoipa::path(post, path = "/v1/billing/meter_events", tag = "other products",
    params(
        ("Idempotency-Key" = Option<String>, Header, description = "1 to 255 characters"),
        ("Stripe-Account" = Option<String>, Header, description = "a connected account, which has identifiers of its own"),
    ),
    request_body(content = Object, content_type = "application/x-www-form-urlencoded"),
    security(("token" = [])),
    responses(
        (status = 200, body = MeterEvent),
        (status = 400, body = StripeProblem, description = "the event is not valid, and is a dead letter"),
        (status = 401, body = StripeProblem, description = "no token"),
        (status = 403, body = StripeProblem, description = "the token is not a publisher's for exactly one stream"),
        (status = 404, body = StripeProblem, description = "there is no such stream"),
        (status = 408, body = StripeProblem, description = "the body came too slowly"),
        (status = 409, body = StripeProblem, description = "the stream has ended, or is to end"),
        (status = 413, body = StripeProblem, description = "more than the node takes"),
        (status = 415, body = StripeProblem, description = "an unknown media type, charset or content encoding"),
        (status = 503, body = StripeProblem, description = "the events may not be durable: send them again"),
    )
)]
pub(crate) async fn stripe_v1(site: State<Arc<Site>>, request: Request) -> Response {
    serve(Product::StripeV1, site, request).await
}

/// Takes a meter event as version 2 of Stripe's API does: an object with `event_name` and `payload`, and perhaps
/// `identifier` and `timestamp`. The token is a publisher's for exactly one stream, which gets the event.
#[utoipa::path(post, path = "/v2/billing/meter_events", tag = "other products",
    params(
        ("Idempotency-Key" = Option<String>, Header, description = "1 to 255 characters"),
        ("Stripe-Account" = Option<String>, Header, description = "a connected account, which has identifiers of its own"),
    ),
    request_body(content = Object, content_type = "application/json"),
    security(("token" = [])),
    responses(
        (status = 200, body = MeterEvent),
        (status = 400, body = StripeProblem, description = "the event is not valid, and is a dead letter"),
        (status = 401, body = StripeProblem, description = "no token"),
        (status = 403, body = StripeProblem, description = "the token is not a publisher's for exactly one stream"),
        (status = 404, body = StripeProblem, description = "there is no such stream"),
        (status = 408, body = StripeProblem, description = "the body came too slowly"),
        (status = 409, body = StripeProblem, description = "the stream has ended, or is to end"),
        (status = 413, body = StripeProblem, description = "more than the node takes"),
        (status = 415, body = StripeProblem, description = "an unknown media type, charset or content encoding"),
        (status = 503, body = StripeProblem, description = "the events may not be durable: send them again"),
    )
)]
pub(crate) async fn stripe_v2(site: State<Arc<Site>>, request: Request) -> Response {
    serve(Product::StripeV2, site, request).await
}

async fn serve(product: Product, State(site): State<Arc<Site>>, request: Request) -> Response {
    let (mut head, body) = request.into_parts();
    let order = Holder::from_request_parts(&mut head, &site).await.and_then(|Holder(caller)| {
        let streams = head.extensions.get::<Shown>().map(|token| site.streams_of(token));
        let [stream] = streams.unwrap_or_default().try_into().map_err(|_| {
            let message = "this route names no stream, so it takes only the token of a publisher for exactly one: \
                           `cortado init token NAME --role publisher --stream STREAM` makes one";
            Refused::new(StatusCode::FORBIDDEN, message)
        })?;
        Ok(Order { caller, stream, backfill: false, is_strict: false, product: Some(product) })
    });
    let answer = request::serve(&site, order, &head.headers, body).await;
    answer.unwrap_or_else(|refused| match refused.status() {
        // Lago's clients repeat a request only after 429.
        StatusCode::SERVICE_UNAVAILABLE if may_be_lago(product, &head.headers) => {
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
