//! Spans of time, as plans write them.

use std::ops::RangeInclusive;

pub(super) const HOUR_MS: i64 = 3_600_000;
pub(super) const DAY_MS: i64 = 24 * HOUR_MS;
/// The longest span that most keys can name.
const LONGEST_MS: i64 = 366 * DAY_MS;

/// Reads a span such as `5s` or `400d`, of up to 100 years, as milliseconds.
///
/// # Errors
/// A sentence that says what was expected.
pub fn parse_span(text: &str) -> Result<i64, String> {
    span_within(text, 0..=100 * LONGEST_MS)
}

/// Reads a span of up to a year.
pub(super) fn span_ms(text: &str, least: i64) -> Result<i64, String> {
    span_within(text, least..=LONGEST_MS)
}

fn span_within(text: &str, allowed: RangeInclusive<i64>) -> Result<i64, String> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = match &text[digits.len()..] {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => HOUR_MS,
        "d" => DAY_MS,
        _ => 0,
    };
    let span = digits.parse::<i64>().ok().and_then(|number| number.checked_mul(unit));
    span.filter(|ms| unit > 0 && allowed.contains(ms)).ok_or_else(|| {
        let days = allowed.end() / DAY_MS;
        format!("'{text}' is not a span: expected a number and ms, s, m, h or d, such as 5s, up to {days}d")
    })
}
