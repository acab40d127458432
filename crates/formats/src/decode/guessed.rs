//! Finds the values that a guessed type would read, but change. Nobody has asked for that type, so `007` must not
//! become 7.

use cortado_types::batch::{Span, Texts};
use cortado_types::number::{NumberError, Spelling};
use cortado_types::{Type, decimal};

use crate::csv::Dialect;
use crate::schema::{ColumnSchema, FileOptions};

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
    let (nulls, spelling) = (files.null.as_deref().unwrap_or_default(), column.spelling(files));
    for (row, span) in spans.iter().enumerate() {
        if ty.is_number() && is_usual(*span, texts.payload) {
            continue;
        }
        let text = dialect.trimmed(texts.get(*span));
        if changes(ty, text, spelling) && !nulls.iter().any(|word| word.as_bytes() == text) {
            on_change(row);
        }
    }
}

/// Whether a number is empty, or short and without a zero before other digits. No branch depends on the values.
#[inline]
fn is_usual((start, end): Span, payload: &[u8]) -> bool {
    let Some(&[first, second]) = payload.get(start as usize..start as usize + 2) else {
        return false;
    };
    let len = (end - start) as usize;
    (len < 2)
        | (len < FLOAT_DIGITS)
            & first.is_ascii_digit()
            & ((first != b'0') | !second.is_ascii_digit())
}

fn changes(ty: Type, text: &[u8], spelling: Spelling) -> bool {
    match ty {
        _ if text.is_empty() => false,
        Type::Bool => !(text.eq_ignore_ascii_case(b"true") || text.eq_ignore_ascii_case(b"false")),
        Type::Uuid => <&[u8; UUID_BYTES]>::try_from(text).ok().is_none_or(|text| {
            text.iter().fold(false, |found, byte| found | byte.is_ascii_uppercase())
        }),
        _ if is_code(text, spelling.decimal) => true,
        _ if text.len() < FLOAT_DIGITS => false,
        _ => match ty.scale() {
            Some(scale) => {
                decimal::parse_exact(text, scale, spelling) == Err(NumberError::TooPrecise)
            }
            None => ty == Type::Float && exceeds_floats(text, spelling.decimal),
        },
    }
}

/// Whether a text only looks like a number: `007` or `+4930123456`.
pub fn is_code(text: &[u8], point: u8) -> bool {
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

/// Whether a number would have given its column another type than a decimal with this scale, even if it fits one.
#[inline]
pub(super) fn widens(text: &[u8], point: u8, scale: u8) -> bool {
    let mut digits = 0;
    for byte in text.iter().rev() {
        match byte {
            b'0'..=b'9' => digits += 1,
            b'e' | b'E' => return true,
            _ if *byte == point => return digits > usize::from(scale),
            _ => {}
        }
    }
    false
}
