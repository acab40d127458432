//! Spans of time, as plans write them.

use std::ops::RangeInclusive;

use cortado_engine::CompileError;

pub(super) const HOUR_MS: i64 = 3_600_000;
pub(super) const DAY_MS: i64 = 24 * HOUR_MS;
/// The longest span that most keys can name.
const LONGEST_MS: i64 = 366 * DAY_MS;

const UNITS: [(&str, i64); 5] =
    [("d", DAY_MS), ("h", HOUR_MS), ("m", 60_000), ("s", 1_000), ("ms", 1)];

/// The shortest text that [`parse_span`] reads as so many milliseconds.
#[must_use]
pub fn span_text(ms: i64) -> String {
    let (name, unit) =
        UNITS.into_iter().find(|(_, unit)| ms >= *unit && ms % unit == 0).unwrap_or(("ms", 1));
    format!("{}{name}", ms / unit)
}

/// Reads a span such as `5s` or `400d`, of up to 100 years, as milliseconds.
///
/// # Errors
/// A sentence that says what was expected.
pub fn parse_span(text: &str) -> Result<i64, CompileError> {
    span_within(text, 0..=100 * LONGEST_MS)
}

/// Reads a span of up to a year.
pub(super) fn span_ms(text: &str, least: i64) -> Result<i64, CompileError> {
    span_within(text, least..=LONGEST_MS)
}

fn span_within(text: &str, allowed: RangeInclusive<i64>) -> Result<i64, CompileError> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit =
        UNITS.iter().find(|(name, _)| **name == text[digits.len()..]).map_or(0, |(_, unit)| *unit);
    let span = digits.parse::<i64>().ok().and_then(|number| number.checked_mul(unit));
    span.filter(|ms| unit > 0 && allowed.contains(ms)).ok_or_else(|| {
        let days = allowed.end() / DAY_MS;
        format!("'{text}' is not a span: expected a number and ms, s, m, h or d, such as 5s, up to {days}d").into()
    })
}
