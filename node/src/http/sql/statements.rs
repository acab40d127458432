//! `POST /api/v1/sql`.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Extension, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use cortado_protocol::rights::Caller;
use tokio::sync::oneshot;

use super::failure::SqlProblem;
use super::format::Format;
use super::outcome::SqlResult;
use super::request::{Choices, SqlRequest};
use super::running::Running;
use crate::http::answer::Refused;
use crate::http::body;
use crate::http::site::{Shown, Site};

/// Runs SQL over stored tables, streams, views and the caller's datasets on this node, and returns the rows of the last
/// statement. A query is a job unless it names only views. It is cancelled if the connection closes.
#[utoipa::path(post, path = "/api/v1/sql", tag = "sql",
    params(Choices),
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
        (status = 403, body = SqlProblem, description = "a reader submits no jobs"),
        (status = 404, body = SqlProblem, description = "there is no such dataset on this node"),
        (status = 406, body = SqlProblem, description = "`Accept` allows none of the formats"),
        (status = 408, body = SqlProblem, description = "the body came too slowly"),
        (status = 409, body = SqlProblem, description = "the job has failed, the name is taken, or a file is incomplete"),
        (status = 413, body = SqlProblem, description = "more than 128 KiB of SQL, or 512 KiB in all"),
        (status = 503, body = SqlProblem, description = "the cluster takes no jobs now, or an answer might lack events"),
        (status = 507, body = SqlProblem, description = "this node's disk has no room for the rows"),
    )
)]
pub(in super::super) async fn sql(
    State(site): State<Arc<Site>>,
    (Extension(caller), Extension(token)): (Extension<Caller>, Extension<Shown>),
    choices: Result<Query<Choices>, QueryRejection>,
    headers: HeaderMap,
    mut body: Body,
) -> Result<Response, Refused> {
    let turn = site.turns.take(&caller.name).await;
    let text = body::read(&headers, &mut body).await.inspect_err(|_| body::drop_meanwhile(body))?;
    let Query(choices) = choices.map_err(|error| Refused::bad(error.body_text()))?;
    let format = Format::accepted(&headers)?;
    if choices.max_rows.is_some() && format != Format::Json {
        return Err(Refused::bad(
            "max_rows is for JSON, which can say that rows are left out; use LIMIT",
        ));
    }
    let (sql, options) = SqlRequest::read(&text)?;
    let (respond, response) = oneshot::channel();
    let running = Running { site: Arc::clone(&site), caller, choices, format, respond };
    let span = tracing::Span::current();
    tokio::task::spawn_blocking(move || {
        span.in_scope(|| running.answer(&sql, options));
        drop(turn);
    });
    let stops = || Refused::new(StatusCode::SERVICE_UNAVAILABLE, "the node stops");
    tokio::select! {
        biased;
        is_revoked = site.until_revoked(token) => Err(match is_revoked {
            true => Refused::new(StatusCode::UNAUTHORIZED, "the token was revoked"),
            false => stops(),
        }),
        response = response => response.map_err(|_| stops()),
    }
}
