//! Chooses the format of the rows by `Accept` (RFC 9110 §12.5.1).

use axum::http::header::ACCEPT;
use axum::http::{HeaderMap, StatusCode};

use crate::answer::Refused;

/// The format of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Json,
    Csv,
    /// CSV in which no text is a formula.
    Spreadsheet,
    Ndjson,
}

/// The names of the formats. Among equals, the first one wins.
const NAMES: [(&str, Format); 5] = [
    ("application/json", Format::Json),
    ("text/csv", Format::Csv),
    ("application/x-ndjson", Format::Ndjson),
    ("application/ndjson", Format::Ndjson),
    ("application/jsonl", Format::Ndjson),
];

impl Format {
    /// The format that a request prefers.
    pub(super) fn accepted(headers: &HeaderMap) -> Result<Self, Refused> {
        let values = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
        Self::best(&values.collect::<Vec<_>>().join(",").to_ascii_lowercase()).ok_or_else(|| {
            let message = "Accept must allow application/json, text/csv or application/x-ndjson";
            Refused::new(StatusCode::NOT_ACCEPTABLE, message)
        })
    }

    /// The same for a spreadsheet, which only reads CSV.
    pub(super) fn for_spreadsheets(self) -> Result<Self, Refused> {
        match self {
            Self::Csv | Self::Spreadsheet => Ok(Self::Spreadsheet),
            Self::Json | Self::Ndjson => {
                Err(Refused::bad("spreadsheet=true is for CSV: send `Accept: text/csv`"))
            }
        }
    }

    fn best(accept: &str) -> Option<Self> {
        let accept = if accept.trim().is_empty() { "*/*" } else { accept };
        let rated = NAMES.iter().filter_map(|(name, format)| {
            let (exactness, weight) =
                accept.split(',').filter_map(|range| rate(range, name)).max()?;
            (weight > 0).then_some(((weight, exactness), *format))
        });
        rated.rev().max_by_key(|(rating, _)| *rating).map(|(_, format)| format)
    }

    pub(super) const fn content_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Csv | Self::Spreadsheet => "text/csv; charset=utf-8",
            Self::Ndjson => "application/x-ndjson",
        }
    }
}

/// How exactly a range names a media type, and its weight in thousandths; `None` if it does not cover the type.
fn rate(range: &str, name: &str) -> Option<(u8, u16)> {
    let mut parts = range.split(';').map(str::trim);
    let exactness = match parts.next()? {
        "*/*" => 0,
        range if range == name => 2,
        range if range.strip_suffix("/*") == name.split('/').next() => 1,
        _ => return None,
    };
    let weight = parts.find_map(|part| part.strip_prefix("q=")?.parse::<f32>().ok());
    Some((exactness, (weight.unwrap_or(1.0) * 1000.0) as u16))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weights_decide_and_then_the_more_exact_name() {
        for (accept, format) in [
            ("", Some(Format::Json)),
            ("text/html, */*;q=0.8", Some(Format::Json)),
            ("*/*, text/csv; charset=utf-8", Some(Format::Csv)),
            ("text/*", Some(Format::Csv)),
            ("text/csv;q=0.5, application/jsonl", Some(Format::Ndjson)),
            ("application/json;q=0, */*", Some(Format::Csv)),
            ("text/html", None),
        ] {
            assert_eq!(Format::best(accept), format, "{accept}");
        }
    }
}
