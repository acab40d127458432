//! Events by `POST`: reads the whole request, passes its events to this node's publisher for the client, and
//! answers once all are durable. If one of them does not count, the answer is 422. Any other 4xx stores nothing.

mod cloud_event;
mod form;
mod framed;
mod ids;
mod product;
pub(crate) mod product_routes;
mod receipt;
mod request;

use axum::body::Body;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Response;
use cortado_protocol::rights::Role;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::answer::{Problem, Refused};
use crate::visit::{Params, Visit};
use receipt::{Receipt, StrictProblem};
use request::Order;

/// How events are taken.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct How {
    /// Whether these are old data: windows do not wait for them.
    #[serde(default)]
    backfill: bool,
    /// Whether a request with an event that is invalid or too late is refused, so that it leaves no dead letter.
    #[serde(default)]
    strict: bool,
}

/// Takes events, and answers once they are durable. The body is NDJSON, JSON objects, an array of them, or
/// CloudEvents 1.0 in structured, batch or binary mode. A repetition is harmless: events with one id count once, within
/// the stream's `horizon` if it has one. With a header `Idempotency-Key`, events without an id get one that
/// is the same for all requests of a client with this key and these events.
#[utoipa::path(post, path = "/api/v1/streams/{name}/events", tag = "streams",
    params(
        ("name" = String, Path, description = "the stream's name"),
        How,
        ("Idempotency-Key" = Option<String>, Header, description = "1 to 255 characters"),
        ("Content-Encoding" = Option<String>, Header, description = "gzip, deflate, zstd or identity"),
    ),
    request_body(content(
        (String = "application/x-ndjson"),
        (Object = "application/json"),
        (Object = "application/cloudevents+json"),
        ([Object] = "application/cloudevents-batch+json"),
    )),
    responses(
        (status = 200, body = Receipt, description = "all events are durable and valid"),
        (status = 400, body = StrictProblem, description = "no JSON object, a damaged body, a wrong parameter or header, or an invalid event in a strict request"),
        (status = 403, body = Problem, description = "the token may not post to this stream"),
        (status = 408, body = Problem, description = "the body came too slowly"),
        (status = 409, body = Problem, description = "the stream has ended, or is to end"),
        (status = 413, body = Problem, description = "more than the node takes: by default 16 MiB, before and after decompression, and 262,144 events"),
        (status = 415, body = Problem, description = "an unknown media type, charset or content encoding"),
        (status = 422, body = Receipt, description = "some events do not count, and are dead letters. The others count if they have ids of their own"),
        (status = 503, body = Problem, description = "the events may not be durable, too many wait, or the stream is full: post them again"),
    )
)]
pub(crate) async fn events(
    visit: Visit,
    Path(name): Path<String>,
    how: Result<Params<How>, Refused>,
    body: Body,
) -> Result<Response, Refused> {
    let order = visit.holder().and_then(|caller| {
        if caller.role == Role::Publisher && !visit.site.streams_of(&visit.token).contains(&name) {
            let message = "this token does not post to a stream of this name: `cortado tokens` shows its streams";
            return Err(Refused::new(StatusCode::FORBIDDEN, message));
        }
        let Params(How { backfill, strict }) = how?;
        Ok(Order { stream: name, backfill, is_strict: strict, product: None })
    });
    request::serve(&visit, order, body).await
}
