//! Other products whose clients can send events: their routes, and the forms in which they refuse a request.

use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use cortado_sdk::publisher::Flaw;
use serde::Serialize;
use serde_json::{Map, Value};
use utoipa::ToSchema;

use crate::answer::{Refused, refusal};

/// A product, or one of its routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Product {
    /// It shares its path with [`Product::Lago`], and stands for both until the body is read.
    OpenMeter,
    Lago,
    LagoBatch,
    StripeV1,
    StripeV2,
}

impl Product {
    /// The product that takes events at a path.
    pub(crate) fn at(path: &str) -> Option<Self> {
        match path {
            "/api/v1/events" => Some(Self::OpenMeter),
            "/api/v1/events/batch" => Some(Self::LagoBatch),
            "/v1/billing/meter_events" => Some(Self::StripeV1),
            "/v2/billing/meter_events" => Some(Self::StripeV2),
            _ => None,
        }
    }

    /// A refusal in its form.
    pub(crate) fn refuse(self, refused: Refused) -> Response {
        let (status, message) = (refused.status(), refused.into_message());
        match self {
            Self::OpenMeter => ProblemDetails::answer(status, message),
            Self::Lago | Self::LagoBatch => {
                let problem = LagoProblem {
                    status: status.as_u16(),
                    error: message,
                    code: None,
                    error_details: None,
                };
                refusal(status, &problem)
            }
            Self::StripeV1 | Self::StripeV2 => StripeProblem::answer(status, message, None),
        }
    }

    /// The refusal of a request with invalid events, in its form. Each flaw has the place of its event.
    pub(crate) fn refuse_events(
        self,
        message: String,
        flaws: impl Iterator<Item = (usize, Flaw)>,
    ) -> Response {
        match self {
            Self::OpenMeter => ProblemDetails::answer(StatusCode::BAD_REQUEST, message),
            Self::Lago | Self::LagoBatch => {
                LagoProblem::of_events(message, flaws, self == Self::LagoBatch)
            }
            Self::StripeV1 | Self::StripeV2 => {
                let mut keys = flaws.take(1).flat_map(|(_, flaw)| Vec::from_iter(flaw.keys()));
                let param =
                    keys.next().map(|first| keys.fold(first, |all, key| format!("{all}[{key}]")));
                StripeProblem::answer(StatusCode::BAD_REQUEST, message, param)
            }
        }
    }
}

/// Whether a path lies in Stripe's API.
pub(crate) fn is_of_stripe(path: &str) -> bool {
    path.starts_with("/v1/") || path.starts_with("/v2/")
}

/// A refusal in the form that the clients of a path read. Those of Stripe fail on any other, whatever they have asked for.
pub(crate) fn refuse_at(path: &str, refused: Refused) -> Response {
    match Product::at(path).or(is_of_stripe(path).then_some(Product::StripeV1)) {
        Some(product) => product.refuse(refused),
        None => refused.into_response(),
    }
}

/// A refusal as OpenMeter's clients read it (RFC 9457).
#[derive(Serialize, ToSchema)]
pub(crate) struct ProblemDetails {
    /// Always `about:blank`.
    r#type: &'static str,
    /// The name of the status.
    title: &'static str,
    status: u16,
    /// What happened and what to do, as a sentence.
    detail: String,
    /// The path of the request.
    instance: &'static str,
    /// The same as `detail`, for Lago's clients.
    error: String,
}

impl ProblemDetails {
    fn answer(status: StatusCode, detail: String) -> Response {
        let problem = Self {
            r#type: "about:blank",
            title: status.canonical_reason().unwrap_or_default(),
            status: status.as_u16(),
            error: detail.clone(),
            detail,
            instance: "/api/v1/events",
        };
        let mut response = refusal(status, &problem);
        response
            .headers_mut()
            .insert(CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
        response
    }
}

/// A refusal as Lago's clients read it.
#[derive(Serialize, ToSchema)]
pub(crate) struct LagoProblem {
    status: u16,
    /// What happened and what to do, as a sentence.
    error: String,
    /// `validation_errors`, for invalid events.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<&'static str>,
    /// The reasons by the fields of the event. For a batch, that by the events' places in it, from 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    error_details: Option<Map<String, Value>>,
}

impl LagoProblem {
    fn of_events(
        error: String,
        flaws: impl Iterator<Item = (usize, Flaw)>,
        is_batch: bool,
    ) -> Response {
        let by_field = |flaw: &Flaw| {
            let field = flaw.keys().next().unwrap_or_else(|| "event".to_owned());
            Map::from_iter([(field, Value::from([flaw.reason.as_str()]))])
        };
        let all = flaws.map(|(at, flaw)| (at.to_string(), by_field(&flaw)));
        let details = match is_batch {
            true => all.map(|(at, reasons)| (at, reasons.into())).collect(),
            false => all.flat_map(|(_, reasons)| reasons).collect(),
        };
        let status = StatusCode::UNPROCESSABLE_ENTITY;
        let code = Some("validation_errors");
        refusal(
            status,
            &Self { status: status.as_u16(), error, code, error_details: Some(details) },
        )
    }
}

/// A refusal as Stripe's clients read it.
#[derive(Serialize, ToSchema)]
pub(crate) struct StripeProblem {
    error: StripeError,
}

/// What went wrong.
#[derive(Serialize, ToSchema)]
pub(crate) struct StripeError {
    /// `invalid_request_error`, or `api_error` if the request may be repeated.
    r#type: &'static str,
    /// What happened and what to do, as a sentence.
    message: String,
    /// The parameter that is not valid, such as `payload[value]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    param: Option<String>,
}

impl StripeProblem {
    fn answer(status: StatusCode, message: String, param: Option<String>) -> Response {
        let kind = if status.is_client_error() { "invalid_request_error" } else { "api_error" };
        let mut response =
            refusal(status, &Self { error: StripeError { r#type: kind, message, param } });
        // Its clients would repeat a request after 409, although the stream has ended.
        let is_passing = status.is_server_error() || status == StatusCode::REQUEST_TIMEOUT;
        let should_retry = HeaderValue::from_static(if is_passing { "true" } else { "false" });
        response.headers_mut().insert("stripe-should-retry", should_retry);
        response
    }
}
