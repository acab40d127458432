//! Finds the values that a guessed type would read, but change. Nobody has asked for that type, so `007` must not
//! become 7.

use crate::batch::{Span, Texts};
use crate::csv::Dialect;
use crate::decimal;
use crate::number::{NumberError, Spelling};
use crate::plan::{ColumnSchema, FileOptions};
use crate::types::Type;

/// A float holds so many digits of any number. Fewer digits are never taken for the noise of a float.
const FLOAT_DIGITS: usize = 15;
/// A float prints as at most so many.
const PRINTED_DIGITS: usize = 17;
/// With a plus before it, a whole number of so many digits is a phone number.
const PHONE_DIGITS: usize = 7;
/// The length of a UUID with hyphens.
const UUID_BYTES: usize = 36;

/// Reports the rows whose value would change. Values that can't be read at all may be among them.
pub(super) fn check(
    (column, files, dialect): (&ColumnSchema, &FileOptions, Dialect),
    spans: &[Span],
    texts: Texts<'_>,
    mut on_change: impl FnMut(usize),
) {
    let ty = column.ty.ty;
    if !(ty.is_number() || matches!(ty, Type::Bool | Type::Uuid)) {
        return;
    }
    let (nulls, spelling) = (files.null.as_deref().unwrap_or_default(), files.spelling());
    for (row, span) in spans.iter().enumerate() {
        let text = texts.get(*span);
        let is_usual = matches!(text, [] | [b'1'..=b'9', ..] | [b'0'] | [b'0', b'.', ..]);
        if is_usual && text.len() < FLOAT_DIGITS && ty.is_number() {
            continue;
        }
        let text = dialect.trimmed(text);
        if changes(ty, text, spelling) && !nulls.iter().any(|word| word.as_bytes() == text) {
            on_change(row);
        }
    }
}

fn changes(ty: Type, text: &[u8], spelling: Spelling) -> bool {
    match ty {
        _ if text.is_empty() => false,
        Type::Bool => !(text.eq_ignore_ascii_case(b"true") || text.eq_ignore_ascii_case(b"false")),
        Type::Uuid => text.len() != UUID_BYTES || text.iter().any(u8::is_ascii_uppercase),
        _ if is_code(text, spelling.decimal) => true,
        _ if text.len() < FLOAT_DIGITS => false,
        _ => match ty.scale() {
            Some(scale) => {
                decimal::parse_exact(text, scale, spelling) == Err(NumberError::TooPrecise)
            }
            None => exceeds_floats(text, spelling.decimal),
        },
    }
}

/// Whether a text only looks like a number: `007` or `+4930123456`.
pub(crate) fn is_code(text: &[u8], point: u8) -> bool {
    let start = text.iter().position(|byte| byte.is_ascii_digit() || *byte == point);
    let digits = &text[start.unwrap_or(0)..];
    matches!(digits, [b'0', b'0'..=b'9', ..])
        || (text.starts_with(b"+")
            && digits.len() >= PHONE_DIGITS
            && digits.iter().all(u8::is_ascii_digit))
}

fn exceeds_floats(text: &[u8], point: u8) -> bool {
    let digits = text.iter().filter(|byte| byte.is_ascii_digit());
    let most = if text.contains(&point) { PRINTED_DIGITS } else { FLOAT_DIGITS };
    !text.iter().any(|byte| matches!(byte, b'e' | b'E'))
        && digits.skip_while(|byte| **byte == b'0').count() > most
}
