//! `POST /api/v1/tokens`. A member's token signs [a claim](crate::claim) for each of its subjects, so the cluster stores nothing for them.

use axum::body::Body;
use axum::extract::Extension;
use axum::http::header::CACHE_CONTROL;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use cortado_protocol::access::Token;
use cortado_protocol::client::ClientError;
use cortado_protocol::rights::Role;
use cortado_sdk::ambient::Reading;
use cortado_sdk::{Requests as _, terms};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::answer::{Answer, Problem, Refused};
use crate::body;
use crate::claim::Claim;
use crate::request_id::Routine;
use crate::site::valid_token;
use crate::visit::Visit;

/// Most bytes of a subject.
const SUBJECT_BYTES: usize = 256;
/// The longest life, in seconds.
const LONGEST: u64 = 366 * 86_400;

/// The token that is wanted.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TokenRequest {
    /// What `token_subject()` gives with it: 1 to 256 bytes.
    #[schema(example = "acme")]
    subject: String,
    /// How many seconds it lasts: by default an hour, and at most 366 days.
    #[schema(minimum = 1, maximum = 31_622_400)]
    expires_in: Option<u64>,
}

/// A derived token.
#[derive(Serialize, ToSchema)]
pub(crate) struct DerivedToken {
    /// The text for the header `Authorization: Bearer TEXT`.
    token: String,
    /// When it expires, which is not after its parent does.
    expires_at: String,
}

/// Derives a token from the caller's own, which must be a member's. It only queries what is granted to that name, and ends with its parent.
#[utoipa::path(post, path = "/api/v1/tokens", tag = "sql",
    request_body = TokenRequest,
    responses(
        (status = 200, body = DerivedToken),
        (status = 400, body = Problem, description = "the body is wrong"),
        (status = 401, body = Problem, description = "no token, or it was revoked"),
        (status = 403, body = Problem, description = "the token is no member's, or is derived itself"),
        (status = 408, body = Problem, description = "the body came too slowly"),
        (status = 413, body = Problem, description = "the body is too long"),
        (status = 503, body = Problem, description = "the node reads its log"),
    )
)]
pub(crate) async fn derive(visit: Visit, mut body: Body) -> Result<Response, Refused> {
    let Visit { site, token, headers, .. } = &visit;
    let text = body::read(headers, &mut body).await.inspect_err(|_| body::drop_meanwhile(body))?;
    if visit.holder()?.role != Role::Member {
        let message = "only a member's token derives others, since it has nothing but its grants; `cortado init token NAME --role \
                       member` makes one";
        return Err(Refused::new(StatusCode::FORBIDDEN, message));
    }
    let mut claim = claim_of(&text)?;
    // A clock that is ahead would give the token a longer life.
    site.inside()?.check_clock(Reading::now()).await.map_err(ClientError::from)?;
    let access = site.access()?;
    let revoked =
        || Refused::new(StatusCode::UNAUTHORIZED, "the token was revoked, or has expired");
    let parent: &Token = token.id.and_then(|id| valid_token(&access, id)).ok_or_else(revoked)?;
    claim.expires_ms =
        claim.expires_ms.min(access.expiries().get(&parent.id).copied().unwrap_or(u64::MAX));
    let expires_at = cortado_stream::time_text(claim.expires_ms.cast_signed());
    let mut response = Answer::json(&DerivedToken { token: claim.signed_by(parent), expires_at })
        .to(&HeaderMap::new());
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok((Extension(Routine), response).into_response())
}

fn claim_of(body: &[u8]) -> Result<Claim, Refused> {
    let expected = r#"expected {"subject": "…", "expires_in": SECONDS}"#;
    let TokenRequest { subject, expires_in } = serde_json::from_slice(body)
        .map_err(|error| Refused::bad(format!("{expected}: {error}")))?;
    if !(1..=SUBJECT_BYTES).contains(&subject.len()) || subject.contains('\0') {
        return Err(Refused::bad(format!("a subject has 1 to {SUBJECT_BYTES} bytes, and no NUL")));
    }
    match expires_in.unwrap_or(3_600) {
        seconds @ 1..=LONGEST => {
            Ok(Claim { subject, expires_ms: terms::now_ms().cast_unsigned() + 1_000 * seconds })
        }
        _ => Err(Refused::bad(format!("expires_in is a number of seconds from 1 to {LONGEST}"))),
    }
}
