//! What a request with SQL says: its statements, their parameters, and how its files are read.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use cortado_engine::MaxRejects;
use cortado_engine::sql::{Parameter, bytes_beside_rows};
use cortado_session::{Options, Reading};
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use crate::answer::Refused;
use crate::body::BODY_BYTES;

/// Most bytes of all statements of a request, beside rows. Their tokens take a hundred times as much memory.
pub(crate) const SQL_BYTES: usize = 128 << 10;
/// A longer body takes long to plan.
pub(crate) const BRIEF_BYTES: usize = 16 << 10;
/// Most bytes of a body with 16 MiB of rows, which JSON may have escaped.
pub(crate) const LONG_BYTES: usize = 20 << 20;

/// What the URL says.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Choices {
    /// The dataset in which the paths of files begin. Without it, each path begins with the name of its dataset.
    pub(super) dataset: Option<String>,
    /// Most rows of a response in JSON. Its `row_count` is still that of the whole result.
    #[param(maximum = 65535)]
    pub(super) max_rows: Option<u16>,
    /// Whether the cluster keeps the result of a query or a small insert under a `job`. By default it keeps all but those of
    /// look-ups by key. `false` is much faster.
    pub(super) keep: Option<bool>,
    /// For CSV: puts an apostrophe before each text that a spreadsheet would run as a formula.
    pub(super) spreadsheet: Option<bool>,
}

/// Statements with their parameters.
#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SqlRequest {
    /// Statements, separated by semicolons.
    #[serde(alias = "statement", alias = "query")]
    #[schema(example = "SELECT 1 + 1 AS two")]
    sql: String,
    /// The values of `$1`, `$2` and so on: texts, numbers, booleans and nulls. Numbers keep all their digits.
    #[serde(default, alias = "params")]
    #[schema(value_type = Vec<serde_json::Value>)]
    parameters: Vec<Box<RawValue>>,
    /// Types of the files' columns instead of guessed ones, like `--types`.
    #[serde(default)]
    types: BTreeMap<String, String>,
    /// How the files are written, like `--read`.
    #[serde(default)]
    #[schema(value_type = Object)]
    read: toml::Table,
    /// How many malformed rows of files are left out, like `--max-rejects`. With more, a statement fails.
    #[serde(default)]
    max_rejects: u32,
}

/// The same without all that takes memory.
#[derive(Deserialize)]
struct RawSql<'t> {
    #[serde(borrow, alias = "statement", alias = "query")]
    sql: &'t RawValue,
}

pub(super) fn too_long() -> Refused {
    let message = "a request has at most 128 KiB of SQL and 512 KiB in all, beside 16 MiB of rows of INSERT … \
                   VALUES; send long lists as files";
    Refused::new(StatusCode::PAYLOAD_TOO_LARGE, message)
}

impl SqlRequest {
    /// Reads a body: the statements, and the options for them. The content decides on its form, because `curl -d`
    /// calls everything a form, and no statement begins with a brace.
    pub(super) fn read(body: &[u8]) -> Result<(String, Options, MaxRejects), Refused> {
        let text = str::from_utf8(body).map_err(|_| Refused::bad("the body is no UTF-8 text"))?;
        let text = text.trim_start_matches('\u{feff}');
        let Self { sql, parameters, types, read, max_rejects } =
            if text.trim_start().starts_with('{') {
                if text.len() > BODY_BYTES
                    && serde_json::from_str(text)
                        .map_or(true, |RawSql { sql }| text.len() - sql.get().len() > BODY_BYTES)
                {
                    return Err(too_long());
                }
                let expected = r#"expected {"sql": "…", "parameters": […]}"#;
                serde_json::from_str(text)
                    .map_err(|error| Refused::bad(format!("{expected}: {error}")))?
            } else {
                Self { sql: text.to_owned(), ..Self::default() }
            };
        if sql.len() > SQL_BYTES && bytes_beside_rows(&sql) > SQL_BYTES {
            return Err(too_long());
        }
        let parameters = (1..).zip(parameters).map(|(number, json)| {
            let wrong = || Refused::bad(format!("${number} is no text, number, boolean or null"));
            parameter(json.get()).ok_or_else(wrong)
        });
        let reading = |(key, value)| Reading { pattern: None, key, value };
        let options = Options {
            parameters: parameters.collect::<Result<_, _>>()?,
            types: types.into_iter().collect(),
            read: read.into_iter().map(reading).collect(),
            ..Options::default()
        };
        Ok((sql, options, MaxRejects::Rows(max_rejects.into())))
    }
}

/// The value of valid JSON. A number stays as it is written.
fn parameter(json: &str) -> Option<Parameter> {
    Some(match json.as_bytes().first()? {
        b'n' => Parameter::Null,
        b't' | b'f' => Parameter::Bool(json == "true"),
        b'"' => Parameter::Text(serde_json::from_str(json).ok()?),
        b'[' | b'{' => return None,
        _ => Parameter::Number(json.to_owned()),
    })
}
