//! Days and times of the proleptic Gregorian calendar, years 0000 to 9999, without zones.
//!
//! Day numbers follow Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms".

use std::io::Write as _;

use crate::number::are_digits;

pub const NANOS_PER_SECOND: i64 = 1_000_000_000;
pub const NANOS_PER_DAY: i64 = 86_400 * NANOS_PER_SECOND;

/// Days since 1970-01-01 of a date in the years 0 to 9999. The count starts one era of 400 years
/// early, so that no number is negative and the compiler can turn divisions into multiplications.
#[inline]
pub const fn days_from_civil(year: u32, month: u32, day: u32) -> i64 {
    let year = year + 400 - if month <= 2 { 1 } else { 0 };
    let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    let days = year * 365 + year / 4 - year / 100 + year / 400 + day_of_year;
    days as i64 - (719_468 + 146_097)
}

/// Year, month and day of a day number.
#[inline]
pub const fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let shifted = days.saturating_add(719_468);
    let era = shifted.div_euclid(146_097);
    let day_of_era = shifted.rem_euclid(146_097);
    let year_of_era =
        (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let shifted_month = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * shifted_month + 2) / 5 + 1;
    let month = if shifted_month < 10 { shifted_month + 3 } else { shifted_month - 9 };
    let year = year_of_era + era * 400 + if month <= 2 { 1 } else { 0 };
    (year, month, day)
}

/// The number of a day in its year, from 1.
pub const fn day_of_year(days: i64) -> i64 {
    const BEFORE_MONTH: [i64; 12] = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334];
    let (year, month, day) = civil_from_days(days);
    let leap_day = month > 2 && is_leap(year);
    BEFORE_MONTH[month as usize - 1] + day + leap_day as i64
}

#[inline]
const fn is_leap(year: i64) -> bool {
    year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
}

/// The day so many months later, or the last one of that month if it is shorter; `None` if that is
/// not in the years 0 to 9999.
pub fn add_months(days: i64, months: i64) -> Option<i64> {
    let (year, month, day) = civil_from_days(days);
    let months = (year * 12 + month - 1).checked_add(months)?;
    let year = u32::try_from(months.div_euclid(12)).ok().filter(|year| *year <= 9_999)?;
    let month = months.rem_euclid(12) as u32 + 1;
    let last = DAYS_IN_MONTH[month as usize - 1] + u32::from(month == 2 && is_leap(year.into()));
    Some(days_from_civil(year, month, last.min(day as u32)))
}

/// Reads a number of exactly `N` digits.
#[inline]
pub(crate) fn digits<const N: usize>(bytes: &[u8]) -> Option<u32> {
    let mut value = 0;
    let mut valid = true;
    for byte in bytes.first_chunk::<N>()? {
        let digit = byte.wrapping_sub(b'0');
        valid &= digit <= 9;
        value = value * 10 + u32::from(digit);
    }
    valid.then_some(value)
}

const DAYS_IN_MONTH: [u32; 12] = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

/// Reads `2024-02-29`, `2024/02/29` or `2024.02.29` as days since 1970-01-01.
#[inline]
pub fn parse_date(field: &[u8]) -> Option<i64> {
    if field.len() != 10 || !matches!(field[4], b'-' | b'/' | b'.') || field[7] != field[4] {
        return None;
    }
    let year = digits::<4>(field)?;
    let month = digits::<2>(&field[5..])?;
    let day = digits::<2>(&field[8..])?;
    day_number(year, month, day)
}

/// Days since 1970-01-01 of a date in the years 0 to 9999; `None` if there is no such day.
#[inline]
pub fn day_number(year: u32, month: u32, day: u32) -> Option<i64> {
    let leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    let last =
        *DAYS_IN_MONTH.get((month as usize).wrapping_sub(1))? + u32::from(leap && month == 2);
    (1..=last).contains(&day).then(|| days_from_civil(year, month, day))
}

/// Reads `06:00`, `06:00:30` or `06:00:30.25` as nanoseconds of the day.
pub fn parse_time(field: &[u8]) -> Option<i64> {
    if let Ok(usual) = field.try_into() {
        return parse_clock(usual);
    }
    if field.len() < 5 || field[2] != b':' {
        return None;
    }
    let hour = digits::<2>(field)?;
    let minute = digits::<2>(&field[3..])?;
    let (second, nanos) = match &field[5..] {
        [] => (0, 0),
        [b':', rest @ ..] => match rest.get(2..).unwrap_or_default() {
            [] => (digits::<2>(rest)?, 0),
            [b'.', after @ ..] => (digits::<2>(rest)?, fraction(after)?),
            _ => return None,
        },
        _ => return None,
    };
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    Some(i64::from((hour * 60 + minute) * 60 + second) * NANOS_PER_SECOND + i64::from(nanos))
}

/// Reads `06:00:30`, all digits at once.
#[inline]
pub(crate) fn parse_clock(field: [u8; 8]) -> Option<i64> {
    let values = u64::from_le_bytes(field) ^ u64::from_le_bytes(*b"00:00:00");
    let digits = values & 0xffff_00ff_ff00_ffff;
    // The digits must be 0 to 9, and there must be a colon at each place of a colon.
    if !are_digits(digits) || digits != values {
        return None;
    }
    let pairs = digits * 10 + (digits >> 8);
    let (hour, minute, second) = (pairs & 0xff, pairs >> 24 & 0xff, pairs >> 48 & 0xff);
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    Some(((hour * 60 + minute) * 60 + second) as i64 * NANOS_PER_SECOND)
}

/// Reads the digits of a fraction of a second, one to nine, as nanoseconds.
pub(crate) fn fraction(digits: &[u8]) -> Option<u32> {
    if !(1..=9).contains(&digits.len()) || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let padded = digits.iter().chain(std::iter::repeat(&b'0')).take(9);
    Some(padded.fold(0, |value, byte| value * 10 + u32::from(byte - b'0')))
}

/// Reads `2024-01` as months since year 0.
pub(crate) fn parse_year_month(field: &[u8]) -> Option<i64> {
    if field.len() != 7 || field[4] != b'-' {
        return None;
    }
    let month = digits::<2>(&field[5..])?;
    (1..=12).contains(&month).then_some(i64::from(digits::<4>(field)? * 12 + month - 1))
}

/// Reads `2024-H1` as halves since year 0.
pub(crate) fn parse_year_half(field: &[u8]) -> Option<i64> {
    if field.len() != 7 || &field[4..6] != b"-H" {
        return None;
    }
    let half = digits::<1>(&field[6..])?;
    (1..=2).contains(&half).then_some(i64::from(digits::<4>(field)? * 2 + half - 1))
}

// Writing to a vector can't fail, so the results of `write!` are dropped below.

/// The digits of a number from 0 to 99.
const fn two_digits(number: i64) -> [u8; 2] {
    [b'0' + number as u8 / 10, b'0' + number as u8 % 10]
}

/// Appends a number of days since 1970-01-01 as `2024-01-01`.
pub fn write_date(days: i64, out: &mut Vec<u8>) {
    let (year, month, day) = civil_from_days(days);
    let ([m, n], [d, e]) = (two_digits(month), two_digits(day));
    if (0..10_000).contains(&year) {
        let ([a, b], [y, z]) = (two_digits(year / 100), two_digits(year % 100));
        return out.extend_from_slice(&[a, b, y, z, b'-', m, n, b'-', d, e]);
    }
    let _ = write!(out, "{year:04}-{month:02}-{day:02}");
}

/// Appends a number of nanoseconds since midnight as `10:06:50`, with a fraction if it has one.
pub fn write_time(nanos: i64, out: &mut Vec<u8>) {
    let seconds = nanos.div_euclid(NANOS_PER_SECOND);
    let parts @ [hours, minutes, seconds] = [seconds / 3600, seconds / 60 % 60, seconds % 60];
    if nanos >= 0 && hours < 100 {
        let [[a, b], [c, d], [e, f]] = parts.map(two_digits);
        out.extend_from_slice(&[a, b, b':', c, d, b':', e, f]);
    } else {
        let _ = write!(out, "{hours:02}:{minutes:02}:{seconds:02}");
    }
    let mut rest = nanos.rem_euclid(NANOS_PER_SECOND);
    if rest > 0 {
        let mut width = 9;
        while rest % 10 == 0 {
            rest /= 10;
            width -= 1;
        }
        let _ = write!(out, ".{rest:0width$}");
    }
}

pub(crate) fn write_year_month(months: i64, out: &mut Vec<u8>) {
    let _ = write!(out, "{:04}-{:02}", months.div_euclid(12), months.rem_euclid(12) + 1);
}

pub(crate) fn write_year_half(halves: i64, out: &mut Vec<u8>) {
    let _ = write!(out, "{:04}-H{}", halves.div_euclid(2), halves.rem_euclid(2) + 1);
}

/// The same time with a nanosecond within its day.
pub const fn carried(day: i64, nanos: i64) -> (i64, i64) {
    (day + nanos.div_euclid(NANOS_PER_DAY), nanos.rem_euclid(NANOS_PER_DAY))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(write: fn(i64, &mut Vec<u8>), value: i64) -> String {
        let mut out = Vec::new();
        write(value, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn every_day_of_the_calendar_round_trips() {
        let days_from_civil = |year: i64, month: i64, day: i64| {
            days_from_civil(year as u32, month as u32, day as u32)
        };
        let first = days_from_civil(0, 1, 1);
        let last = days_from_civil(9999, 12, 31);
        assert_eq!(days_from_civil(1970, 1, 1), 0);
        assert_eq!(days_from_civil(2024, 2, 29), 19_782);
        let mut previous = (-1, 12, 31);
        for days in first..=last {
            let date = civil_from_days(days);
            assert!(date > previous);
            assert_eq!(days_from_civil(date.0, date.1, date.2), days);
            previous = date;
        }
        assert_eq!(previous, (9999, 12, 31));
    }

    #[test]
    fn dates_that_begin_with_the_year_are_read_with_any_usual_separator() {
        for date in ["2024-01-31", "2024/01/31", "2024.01.31"] {
            assert_eq!(parse_date(date.as_bytes()), Some(19_753), "{date}");
        }
    }

    #[test]
    fn impossible_dates_and_times_are_refused() {
        for bad in [
            "2023-02-29",
            "1900-02-29",
            "2024-13-01",
            "2024-00-01",
            "2024-01-00",
            "2024-1-01",
            "2024/01-01",
            "2024:01:01",
            "2024-04-31",
            "20240101",
            "",
            "2024-01-1x",
        ] {
            assert_eq!(parse_date(bad.as_bytes()), None, "{bad}");
        }
        for bad in [
            "24:00:00",
            "06:60:00",
            "06:00:60",
            "06:00:",
            "6:00",
            "06:00:00.",
            "06:00:1",
            "06:00:00.1234567891",
            "06:00:00.1x",
        ] {
            assert_eq!(parse_time(bad.as_bytes()), None, "{bad}");
        }
    }

    #[test]
    fn values_are_written_as_they_are_read() {
        assert_eq!(written(write_time, parse_time(b"10:06:50.250").unwrap()), "10:06:50.25");
        assert_eq!(written(write_date, parse_date(b"0000-02-29").unwrap()), "0000-02-29");
        assert_eq!(written(write_year_month, parse_year_month(b"2024-12").unwrap()), "2024-12");
        assert_eq!(written(write_year_half, parse_year_half(b"2025-H2").unwrap()), "2025-H2");
        assert_eq!(written(write_time, parse_time(b"23:00").unwrap()), "23:00:00");
    }
}
