//! `POST /api/v1/sql`.

use std::future::pending;
use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use bytes::BytesMut;
use cortado_protocol::rights::Right;
use futures_util::FutureExt;
use tokio::sync::oneshot;
use tracing::Instrument;

use super::failure::SqlProblem;
use super::format::Format;
use super::outcome::SqlResult;
use super::permits::{Account, RequestPermit};
use super::request::{BRIEF_BYTES, Choices, LONG_BYTES, SqlRequest, too_long};
use super::running::Running;
use super::threads;
use crate::answer::Refused;
use crate::body::{self, BODY_BYTES, BODY_TIME};
use crate::visit::{Params, Visit};

/// Runs SQL over stored tables, streams, views and the caller's datasets on this node, and returns the rows of the last
/// statement. A statement is cancelled if the connection closes.
#[utoipa::path(post, path = "/api/v1/sql", tag = "sql",
    params(Choices,
        ("Idempotency-Key" = Option<String>, Header, min_length = 1, max_length = 255, description = "a request that is repeated with it within a day changes its tables once")),
    request_body(content((String = "text/plain"), (SqlRequest = "application/json"))),
    security((), ("token" = [])),
    responses(
        (status = 200, description = "the rows, as `Accept` asks",
            content((SqlResult = "application/json"), (String = "text/csv"), (String = "application/x-ndjson")),
            headers(
                ("Cortado-Job" = String, description = "the job of the last statement, if it has one"),
                ("Cortado-Cut" = String, description = "STREAM=CUT for each stream that the last statement has read"),
                ("Cortado-Rows" = u64, description = "the rows of the whole result"),
                ("Cortado-Rejected-Rows" = u64, description = "the malformed records of the files"),
                ("Cortado-Warnings" = u64, description = "the number of warnings, whose texts only JSON has"),
            )),
        (status = 400, body = SqlProblem, description = "a statement or its files have a mistake"),
        (status = 401, body = SqlProblem, description = "no token, or it was revoked"),
        (status = 403, body = SqlProblem, description = "the role or the grants of the caller do not allow it"),
        (status = 404, body = SqlProblem, description = "there is no such dataset on this node"),
        (status = 406, body = SqlProblem, description = "`Accept` allows none of the formats"),
        (status = 408, body = SqlProblem, description = "the body came too slowly"),
        (status = 409, body = SqlProblem, description = "the job has failed or timed out, a name or a key is taken, transactions conflict, or a file is incomplete"),
        (status = 413, body = SqlProblem, description = "more than 128 KiB of SQL or 512 KiB in all, beside 16 MiB of rows of VALUES"),
        (status = 503, body = SqlProblem, description = "too many statements run, the cluster takes no jobs now, or an answer might lack events"),
        (status = 507, body = SqlProblem, description = "this node's disk has no room for the rows"),
    )
)]
pub(crate) async fn sql(
    visit: Visit,
    choices: Result<Params<Choices>, Refused>,
    mut body: Body,
) -> Result<Response, Refused> {
    let began = Instant::now();
    let (text, permit) =
        read(&visit, &mut body).await.inspect_err(|_| body::drop_meanwhile(body))?;
    let (Visit { site, caller, token, headers }, permit) = (visit, Arc::new(permit));
    let Params(choices) = choices?;
    let mut format = Format::accepted(&headers)?;
    if choices.spreadsheet == Some(true) {
        format = format.for_spreadsheets()?;
    }
    if choices.max_rows.is_some() && format != Format::Json {
        return Err(Refused::bad(
            "max_rows is for JSON, which can say that rows are left out; use LIMIT",
        ));
    }
    let (sql, options, max_rejects) = SqlRequest::read(&text)?;
    let (respond, response) = oneshot::channel();
    let key = headers.get("idempotency-key").map(|key| str::from_utf8(key.as_bytes()));
    let key = key.transpose().map_err(|_| Refused::bad("the Idempotency-Key is no UTF-8 text"))?;
    let (idempotency_key, revoked) = (key.map(str::to_owned), site.until_revoked(&token));
    let site = Arc::clone(&site);
    let running = Running {
        site,
        caller,
        choices,
        format,
        idempotency_key,
        max_rejects,
        permit,
        began,
        respond,
    };
    let answering = async move { running.answer(&sql, options).await };
    // It may go on after its response has begun.
    let answering = threads::begin_here(answering.in_current_span()).then(|_| pending());
    let stops = || Refused::new(StatusCode::SERVICE_UNAVAILABLE, "the node stops");
    tokio::select! {
        biased;
        is_revoked = revoked => Err(match is_revoked {
            true => Refused::new(StatusCode::UNAUTHORIZED, "the token was revoked, or has expired"),
            false => stops(),
        }),
        never = answering => never,
        response = response => response.map_err(|_| stops()),
    }
}

/// Reads a body, and takes the permit of its request. Only rows make a body long.
async fn read(visit: &Visit, body: &mut Body) -> Result<(BytesMut, RequestPermit), Refused> {
    let (Visit { site, caller, headers, .. }, subject) = (visit, visit.token.subject());
    let most =
        if caller.may(Right::Write).is_ok() && subject.is_none() { LONG_BYTES } else { BODY_BYTES };
    let (mut text, declared) = (BytesMut::new(), body::declared_len(headers));
    if declared > most {
        return Err(too_long());
    }
    let is_brief = body::read_on(body, &mut text, BRIEF_BYTES, BODY_TIME).await?;
    let permit = site.permits.take(Account::new(&caller.name, subject)).await?;
    if is_brief {
        return Ok((text, permit));
    }
    permit.enter_slow_queue().await?;
    let rest = body::read_on(body, &mut text, BODY_BYTES, BODY_TIME);
    if permit.wait_for_client(BODY_BYTES, rest).await? {
        return Ok((text, permit));
    }
    if most > BODY_BYTES {
        permit.upload().await?;
        let rest = body::read_on(body, &mut text, most, BODY_TIME);
        if permit.wait_for_client(if declared > 0 { declared } else { most }, rest).await? {
            return Ok((text, permit));
        }
    }
    Err(too_long())
}
