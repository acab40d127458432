//! Reads a column in which all numbers have as many fractional digits as its type, and no sign. Programs
//! export most columns so, and then no point has to be searched.

use cortado_types::batch::Span;
use cortado_types::number::{are_digits, digit_values, from_digits};

/// The mantissas of all fields, each below 10^16; `None` if a field is anything else than one to eight digits,
/// followed by a `point` and `scale` digits unless the scale is 0.
pub(super) fn read(payload: &[u8], spans: &[Span], point: u8, scale: u8) -> Option<Vec<i64>> {
    if scale == 0 {
        return all(spans, |start, end| digits(payload, start, end));
    }
    let power = 10i64.checked_pow(u32::from(scale))?;
    all(spans, |start, end| {
        let at = end
            .checked_sub(usize::from(scale) + 1)
            .filter(|at| payload.get(*at) == Some(&point))?;
        let fraction = digits(payload, at + 1, end)?;
        Some(digits(payload, start, at)? * power + fraction)
    })
}

#[inline(never)]
fn all(spans: &[Span], read: impl Fn(usize, usize) -> Option<i64>) -> Option<Vec<i64>> {
    let mut values = Vec::with_capacity(spans.len());
    for (start, end) in spans {
        values.push(read(*start as usize, *end as usize)?);
    }
    Some(values)
}

/// The value of one to eight digits.
#[inline(always)]
fn digits(payload: &[u8], start: usize, end: usize) -> Option<i64> {
    let len = Some(end.wrapping_sub(start)).filter(|len| (1..=8).contains(len))?;
    let before = payload.get(..end)?;
    let values = digit_values(before.last_chunk().copied().unwrap_or_else(|| padded(before)), len);
    are_digits(values).then(|| from_digits(values))
}

#[cold]
fn padded(short: &[u8]) -> [u8; 8] {
    let mut eight = [0; 8];
    eight[8 - short.len()..].copy_from_slice(short);
    eight
}

#[cfg(test)]
mod tests {
    use cortado_types::number::parse_decimal;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn fields_of_this_form_are_read_exactly_and_no_others(
            before in "[0-9.,]{0,9}", whole in "[0-9]{0,10}|[0-9.:/-]{1,3}", fraction in "(\\.[0-9]{0,10})?",
        ) {
            let payload = format!("{before}{whole}{fraction}");
            let (span, field) = ((before.len() as u32, payload.len() as u32), &payload[before.len()..]);
            let fits = |part: &str| (1..=8).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_digit());
            for scale in 0..40 {
                let has_form = match field.split_once('.') {
                    Some((whole, fraction)) => fits(whole) && fits(fraction) && fraction.len() == usize::from(scale),
                    None => fits(field) && scale == 0,
                };
                let expected = has_form.then(|| vec![parse_decimal(field.as_bytes(), scale).unwrap()]);
                prop_assert_eq!(read(payload.as_bytes(), &[span], b'.', scale), expected);
            }
        }
    }
}
