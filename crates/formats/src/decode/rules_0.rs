//! The spellings that jobs under [`cortado_protocol::Rules::V0`] accept: plain decimals of 64 bits, ISO dates,
//! and times without an offset, to the microsecond. Later rules read these alike and accept more, so this
//! file only rejects. It is frozen: a change here changes the results of stored jobs.

use cortado_types::Type;
use cortado_types::calendar::{parse_date, parse_time};
use cortado_types::number::parse_decimal;

use super::value::ValueProblem;

/// The length of `10:06:50` and of `10:06:50.123456`.
const TIME_LENGTHS: std::ops::RangeInclusive<usize> = 8..=15;

/// Why these rules reject a field, if they do and later rules may not.
pub(super) fn problem(ty: Type, field: &[u8]) -> Option<ValueProblem> {
    let is_right = match ty {
        _ if field.is_empty() => true,
        Type::Int | Type::Decimal(_) => {
            return parse_decimal(field, ty.scale()?).err().map(ValueProblem::from);
        }
        Type::Date => is_date(field),
        Type::Timestamp => is_timestamp(field),
        _ => true,
    };
    (!is_right).then_some(ValueProblem::Malformed)
}

fn is_date(field: &[u8]) -> bool {
    field.get(4) == Some(&b'-') && parse_date(field).is_some()
}

fn is_timestamp(field: &[u8]) -> bool {
    let Some((date, [b' ' | b'T', time @ ..])) = field.split_at_checked(10) else { return false };
    is_date(date) && TIME_LENGTHS.contains(&time.len()) && parse_time(time).is_some()
}

#[cfg(test)]
mod tests {
    use super::ValueProblem::{Malformed, OutOfRange, TooPrecise};
    use super::*;

    #[test]
    fn only_plain_spellings_pass() {
        for (ty, field, expected) in [
            (Type::Decimal(2), "-3.5", None),
            (Type::Decimal(2), "", None),
            (Type::Decimal(2), "1.5e2", Some(Malformed)),
            (Type::Decimal(2), "(3.75)", Some(Malformed)),
            (Type::Decimal(2), "1.005", Some(TooPrecise)),
            (Type::Decimal(2), "123456789012345678901.00", Some(OutOfRange)),
            (Type::Int, "7.0", None),
            (Type::Int, "7-", Some(Malformed)),
            (Type::Date, "2024-01-31", None),
            (Type::Date, "2024/01/31", Some(Malformed)),
            (Type::Timestamp, "2024-01-31T10:06:50.123456", None),
            (Type::Timestamp, "2024-01-31 10:06:50.1234567", Some(Malformed)),
            (Type::Timestamp, "2024-01-31 10:06:50Z", Some(Malformed)),
            (Type::Timestamp, "2024-01-31 10:06", Some(Malformed)),
            (Type::Timestamp, "2024-01-31", Some(Malformed)),
            (Type::Text, "anything", None),
        ] {
            assert_eq!(problem(ty, field.as_bytes()), expected, "{field}");
        }
    }
}
