//! Spans of time, as plans write them.

/// The longest span that a plan can name.
const LONGEST_MS: i64 = 366 * 24 * 3_600_000;

/// Reads a span such as `5s`.
pub(super) fn span_ms(text: &str, least: i64) -> Result<i64, String> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = match &text[digits.len()..] {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 24 * 3_600_000,
        _ => 0,
    };
    let span = digits.parse::<i64>().ok().and_then(|number| number.checked_mul(unit));
    span.filter(|ms| unit > 0 && (least..=LONGEST_MS).contains(ms)).ok_or_else(|| {
        format!("'{text}' is not a span: expected a number and ms, s, m, h or d, such as 5s")
    })
}
