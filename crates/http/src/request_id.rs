//! Gives each request an id. The answer contains it, and so do all log lines about the request.

use std::time::Instant;

use axum::extract::Request;
use axum::http::{HeaderName, HeaderValue};
use axum::middleware::Next;
use axum::response::Response;
use tracing::Instrument;
use uuid::Uuid;

const HEADER: HeaderName = HeaderName::from_static("x-request-id");
/// Longest id of a client that is used, in bytes.
const LONGEST: usize = 64;

/// Marks a response that is not worth a line in the log.
#[derive(Clone, Copy)]
pub(crate) struct Routine;

/// Gives a request its id, and logs its answer; at `info` if the request may change something, unless it is a post
/// or a query that has succeeded. Thousands of those come in a second.
pub(crate) async fn identify(request: Request, next: Next) -> Response {
    let shown = request.headers().get(&HEADER).and_then(|shown| shown.to_str().ok());
    let id = shown.filter(|shown| is_plain(shown)).map(str::to_owned);
    let id = id.unwrap_or_else(|| Uuid::new_v4().simple().to_string());
    // The highest level, so that the span exists with every filter.
    let span = tracing::error_span!("http", request = &*id);
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    let began = Instant::now();
    let mut response = next.run(request).instrument(span.clone()).await;
    let (status, took_ms) = (response.status().as_u16(), began.elapsed().as_millis() as u64);
    span.in_scope(|| match method.is_safe() || response.extensions().get::<Routine>().is_some() {
        true => tracing::debug!(%method, path, status, took_ms, "answered over HTTP"),
        false => tracing::info!(%method, path, status, took_ms, "answered over HTTP"),
    });
    if let Ok(id) = HeaderValue::from_str(&id) {
        response.headers_mut().insert(HEADER, id);
    }
    response
}

/// Whether a client's id can be used: it must be readable in the log as it is.
fn is_plain(id: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    (1..=LONGEST).contains(&id.len()) && id.bytes().all(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_short_and_plain_ids_are_taken_over() {
        for id in ["1", "a-B_9.c", &"x".repeat(64)] {
            assert!(is_plain(id), "{id}");
        }
        for id in ["", "a b", "ñ", "a\"", "a,b", &"x".repeat(65)] {
            assert!(!is_plain(id), "{id}");
        }
    }
}
