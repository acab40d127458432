//! Timestamps as 64-bit numbers: exact to the nanosecond in the years 1700 to 2199, and to the
//! microsecond in all other years from 0 to 9999. The numbers are in the order of the times: they
//! count nanoseconds since 1970-01-01 within the fine years, and microseconds beyond their ends.
//!
//! 64 bits hold 584 years of nanoseconds only, but exports also contain times such as
//! `9999-12-31 23:59:59`.

use jiff::civil;
use jiff::tz::{AmbiguousOffset, TimeZone};

use crate::calendar::{self, NANOS_PER_DAY, NANOS_PER_SECOND, days_from_civil};

/// First day of the years with nanoseconds.
const FINE_FROM: i64 = days_from_civil(1700, 1, 1);
/// The day after the last of these years.
const FINE_TO: i64 = days_from_civil(2200, 1, 1);
pub(crate) const FIRST_DAY: i64 = days_from_civil(0, 1, 1);
pub(crate) const LAST_DAY: i64 = days_from_civil(9999, 12, 31);
const MICROS_PER_DAY: i64 = NANOS_PER_DAY / 1_000;

/// The first number of the years with nanoseconds.
const FINE_START: i64 = FINE_FROM * NANOS_PER_DAY;
/// How many numbers follow it in these years.
const FINE_LEN: u64 = (FINE_TO - FINE_FROM) as u64 * NANOS_PER_DAY as u64;

/// Whether a day is in the years 0 to 9999.
#[inline]
pub const fn is_day(day: i64) -> bool {
    FIRST_DAY <= day && day <= LAST_DAY
}

/// The number of a day's start, if its year has nanoseconds: then those of the day may be added.
#[inline]
const fn fine_start(day: i64) -> Option<i64> {
    if FINE_FROM <= day && day < FINE_TO { Some(day * NANOS_PER_DAY) } else { None }
}

/// The number of a time; `None` if the year is out of range, or the time is too fine for its year.
#[inline]
pub const fn from_parts(day: i64, nanos: i64) -> Option<i64> {
    if let Some(start) = fine_start(day) {
        return Some(start + nanos);
    }
    if day < FIRST_DAY || day > LAST_DAY || nanos % 1_000 != 0 {
        return None;
    }
    let edge = if day < FINE_FROM { FINE_FROM } else { FINE_TO };
    Some(edge * NANOS_PER_DAY + (day - edge) * MICROS_PER_DAY + nanos / 1_000)
}

/// The day of a time, and its nanosecond of the day.
#[inline]
pub const fn parts(instant: i64) -> (i64, i64) {
    const PER_DAY: u64 = NANOS_PER_DAY as u64;
    let fine = instant.wrapping_sub(FINE_START) as u64;
    if fine < FINE_LEN {
        return (FINE_FROM + (fine / PER_DAY) as i64, (fine % PER_DAY) as i64);
    }
    let edge = if instant < FINE_START { FINE_FROM } else { FINE_TO };
    let micros = instant - edge * NANOS_PER_DAY;
    (edge + micros.div_euclid(MICROS_PER_DAY), micros.rem_euclid(MICROS_PER_DAY) * 1_000)
}

/// The number of a time in nanoseconds since 1970-01-01.
pub fn from_nanos(nanos: i128) -> Option<i64> {
    let per_day = i128::from(NANOS_PER_DAY);
    let day = i64::try_from(nanos.div_euclid(per_day)).ok()?;
    from_parts(day, nanos.rem_euclid(per_day) as i64)
}

/// The number of a time in milliseconds since 1970-01-01.
pub const fn from_unix_ms(unix_ms: i64) -> Option<i64> {
    from_parts(unix_ms.div_euclid(86_400_000), unix_ms.rem_euclid(86_400_000) * 1_000_000)
}

/// The millisecond since 1970-01-01 in which a time lies.
pub const fn to_unix_ms(instant: i64) -> i64 {
    let (day, nanos) = parts(instant);
    day * 86_400_000 + nanos / 1_000_000
}

/// Appends a time as `2024-01-01 10:06:50`, with a fraction if it has one.
pub fn write(instant: i64, out: &mut Vec<u8>) {
    let (day, nanos) = parts(instant);
    calendar::write_date(day, out);
    out.push(b' ');
    calendar::write_time(nanos, out);
}

/// What follows an instant in a result.
pub const OFFSET: &[u8] = b"+00";

/// Respells an instant of a result for JSON, as `2024-01-01T10:06:50Z`. One without its offset stays.
pub fn to_rfc_3339(text: &mut Vec<u8>) {
    if text.ends_with(OFFSET)
        && let Some(separator) = text.get_mut("2024-01-01".len())
    {
        *separator = b'T';
        text.truncate(text.len() - OFFSET.len());
        text.push(b'Z');
    }
}

/// A time of day and what follows it: its offset from UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    pub(crate) hour: u32,
    pub(crate) minute: u32,
    pub(crate) second: u32,
    pub(crate) nanos: u32,
    /// Seconds east of UTC, if it is written.
    pub(crate) offset: Option<i64>,
}

impl Clock {
    /// The start of a day.
    pub const MIDNIGHT: Self = Self { hour: 0, minute: 0, second: 0, nanos: 0, offset: None };

    /// The number of this time on a day; without an offset it is a time of the zone. `24:00:00` is the start of the next day. A leap second (the
    /// second 60 of 23:59 UTC) is read as the second before it, so that it stays in its day, month
    /// and year; elsewhere there is no second 60.
    pub fn on(self, day: i64, zone: Option<&TimeZone>) -> Option<i64> {
        let Self { hour, minute, second, nanos, offset } = self;
        let midnight = hour == 24 && minute == 0 && second == 0 && nanos == 0;
        if (hour > 23 && !midnight) || minute > 59 || second > 60 {
            return None;
        }
        let leap = second == 60;
        let second = i64::from(second) - i64::from(leap);
        let local = (i64::from(hour) * 60 + i64::from(minute)) * 60 + second;
        let offset = match (offset, zone) {
            (Some(offset), _) => offset,
            (None, Some(zone)) => offset_of(zone, day, local)?,
            (None, None) => 0,
        };
        let seconds = local - offset;
        let (days, seconds) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
        if leap && seconds != 86_399 {
            return None;
        }
        from_parts(day + days, seconds * NANOS_PER_SECOND + i64::from(nanos))
    }
}

/// The offset of a zone at a second of a local day. A time that the clocks show twice is the first of
/// both; one that they skip is as far behind the skip as it stands in it (as in RFC 5545).
fn offset_of(zone: &TimeZone, day: i64, second: i64) -> Option<i64> {
    let (day, second) = (day + second.div_euclid(86_400), second.rem_euclid(86_400));
    let (year, month, day) = calendar::civil_from_days(day);
    let date = civil::Date::new(year as i16, month as i8, day as i8).ok()?;
    let (hour, minute) = ((second / 3_600) as i8, (second / 60 % 60) as i8);
    let time = date.at(hour, minute, (second % 60) as i8, 0);
    let offset = match zone.to_ambiguous_timestamp(time).offset() {
        AmbiguousOffset::Unambiguous { offset } => offset,
        AmbiguousOffset::Gap { before, .. } | AmbiguousOffset::Fold { before, .. } => before,
    };
    Some(i64::from(offset.seconds()))
}

/// Reads `2024-01-01`, `2024-01-01 10:06`, `2024-01-01T10:06:50.123456789+02:00` (RFC 3339 and what is
/// like it). A time without an offset is taken as UTC.
pub fn parse(field: &[u8]) -> Option<i64> {
    Days::default().parse(field, None)
}

/// Like [`parse`], but it takes the day and the time of day as they are written, whatever offset follows them.
pub fn parse_local(field: &[u8]) -> Option<i64> {
    let instant = parse(field)?;
    let offset = offset_in(field).unwrap_or(0);
    let (day, nanos) = parts(instant);
    let (day, nanos) = crate::calendar::carried(day, nanos + offset * NANOS_PER_SECOND);
    from_parts(day, nanos)
}

/// Reads timestamps one after the other. Neighbouring rows mostly have the same day, so it keeps the
/// last one.
pub struct Days {
    text: [u8; 10],
    day: i64,
    /// The number of the day's start, if its year has nanoseconds.
    start: Option<i64>,
}

impl Default for Days {
    fn default() -> Self {
        Self { text: *b"1970-01-01", day: 0, start: Some(0) }
    }
}

impl Days {
    /// Like [`parse`]; a time without an offset is one of the zone.
    #[inline]
    pub(crate) fn parse(&mut self, field: &[u8], zone: Option<&TimeZone>) -> Option<i64> {
        let (date, rest) = field.split_first_chunk()?;
        if *date != self.text {
            self.day = calendar::parse_date(date)?;
            self.text = *date;
            self.start = fine_start(self.day);
        }
        // Nearly all times are written like `2024-01-01 10:06:50`, in UTC.
        if let (Some(start), None, [b' ' | b'T', time @ ..]) = (self.start, zone, rest)
            && let Some((usual, b"" | b"Z" | b"+00" | b"+00:00")) = time.split_first_chunk()
            && let Some(nanos) = calendar::parse_clock(*usual)
        {
            return Some(start + nanos);
        }
        on_day(self.day, rest, zone)
    }
}

/// Reads what follows a date, in any spelling.
#[inline(never)]
fn on_day(day: i64, rest: &[u8], zone: Option<&TimeZone>) -> Option<i64> {
    match rest.split_first() {
        None => Clock::MIDNIGHT.on(day, zone),
        Some((b' ' | b'T' | b't', time)) => parse_clock(time)?.on(day, zone),
        Some(_) => None,
    }
}

/// Reads `10:06`, with seconds, a fraction and an offset if there are any.
fn parse_clock(time: &[u8]) -> Option<Clock> {
    let (hour, rest) = two_digits(time)?;
    let (minute, mut rest) = two_digits(rest.strip_prefix(b":")?)?;
    let mut second = 0;
    if let Some(after) = rest.strip_prefix(b":") {
        (second, rest) = two_digits(after)?;
    }
    let mut nanos = 0;
    if let Some((b'.' | b',', after)) = rest.split_first() {
        let len = after.iter().take_while(|byte| byte.is_ascii_digit()).count();
        nanos = calendar::fraction(&after[..len])?;
        rest = &after[len..];
    }
    let offset = if rest.is_empty() { None } else { Some(parse_offset(rest)?) };
    Some(Clock { hour, minute, second, nanos, offset })
}

/// Reads `Z`, `UTC`, `+02:00`, `-0330`, `+02`, also after a blank.
pub(crate) fn parse_offset(text: &[u8]) -> Option<i64> {
    let text = text.strip_prefix(b" ").unwrap_or(text);
    let (sign, rest) = match text {
        b"Z" | b"z" | b"UTC" | b"GMT" => return Some(0),
        [b'+', rest @ ..] => (1, rest),
        [b'-', rest @ ..] => (-1, rest),
        _ => return None,
    };
    let (hours, rest) = two_digits(rest)?;
    let minutes = match rest {
        [] => 0,
        [b':', rest @ ..] | rest => two_digits(rest).filter(|(_, rest)| rest.is_empty())?.0,
    };
    (hours < 24 && minutes < 60).then(|| sign * i64::from(hours * 60 + minutes) * 60)
}

#[inline]
fn two_digits(text: &[u8]) -> Option<(u32, &[u8])> {
    let (two, rest) = text.split_first_chunk::<2>()?;
    let value = calendar::digits::<2>(two)?;
    Some((value, rest))
}

/// The offset that the text of a timestamp names, in seconds.
pub(crate) fn offset_in(field: &[u8]) -> Option<i64> {
    parse_clock(field.get(11..)?)?.offset
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(field: &str) -> Option<String> {
        let mut out = Vec::new();
        write(parse(field.as_bytes())?, &mut out);
        Some(String::from_utf8(out).unwrap())
    }

    #[test]
    fn times_are_read_in_the_spellings_of_exports() {
        for (field, expected) in [
            ("2024-01-31T23:30:00Z", "2024-01-31 23:30:00"),
            ("2024-02-01T00:30:00+02:00", "2024-01-31 22:30:00"),
            ("2024-12-31 22:30:00-0330", "2025-01-01 02:00:00"),
            ("2024-01-31 10:06:50 +02", "2024-01-31 08:06:50"),
            ("2024-01-31 10:06:50 UTC", "2024-01-31 10:06:50"),
            ("2024-01-31t10:06:50.5z", "2024-01-31 10:06:50.5"),
            ("2024-01-31 10:06", "2024-01-31 10:06:00"),
            ("2024-01-31 10:06Z", "2024-01-31 10:06:00"),
            ("2024-01-31T10:06:50.123456789Z", "2024-01-31 10:06:50.123456789"),
            ("2024-01-31 10:06:50,25", "2024-01-31 10:06:50.25"),
            ("2024-01-31", "2024-01-31 00:00:00"),
            ("2024/01/31 10:06", "2024-01-31 10:06:00"),
            ("2024-02-29 24:00:00", "2024-03-01 00:00:00"),
            ("2016-12-31T23:59:60Z", "2016-12-31 23:59:59"),
            ("2017-01-01T08:59:60.5+09:00", "2016-12-31 23:59:59.5"),
            ("9999-12-31 23:59:59.999999", "9999-12-31 23:59:59.999999"),
            ("0000-01-01 00:00:00", "0000-01-01 00:00:00"),
            ("1969-12-31 23:59:59", "1969-12-31 23:59:59"),
        ] {
            assert_eq!(read(field).as_deref(), Some(expected), "{field}");
        }
        for field in [
            "2024-01-31 24:00:01",
            "2024-01-31 25:00:00",
            "2024-01-31 10:60:00",
            "2024-01-31 10:06:60",
            "2024-01-31 10:06:61Z",
            "2024-01-31 10:06:50.",
            "2024-01-31 10:06:50.1234567891",
            "2024-01-31 10:06:50+24:00",
            "2024-01-31 10:06:50+2",
            "2024-01-31 10:06:50 CET",
            "2024-01-31 10",
            "2024-01-31 ",
            "2024-01-31x10:00:00",
            "2024-01-31 10:00:0",
            "9999-12-31 24:00:00",
            "9999-12-31 23:59:59.9999999",
            "0000-01-01 00:00:00+00:01",
            "2023-02-29 10:00:00",
        ] {
            assert_eq!(read(field), None, "{field}");
        }
    }

    #[test]
    fn times_of_a_zone_become_utc() {
        let zone = TimeZone::get("Europe/Madrid").unwrap();
        let read = |field: &str| {
            let mut out = Vec::new();
            write(Days::default().parse(field.as_bytes(), Some(&zone))?, &mut out);
            Some(String::from_utf8(out).unwrap())
        };
        for (field, expected) in [
            ("2024-01-31 10:06:50", "2024-01-31 09:06:50"),
            ("2024-07-31 10:06:50.5", "2024-07-31 08:06:50.5"),
            ("2024-07-31", "2024-07-30 22:00:00"),
            ("2024-07-31 10:06:50Z", "2024-07-31 10:06:50"),
            ("2023-12-31 24:00:00", "2023-12-31 23:00:00"),
            // The clocks skip this hour, and show that one twice.
            ("2024-03-31 02:30:00", "2024-03-31 01:30:00"),
            ("2024-10-27 02:30:00", "2024-10-27 00:30:00"),
            ("2017-01-01 00:59:60", "2016-12-31 23:59:59"),
        ] {
            assert_eq!(read(field).as_deref(), Some(expected), "{field}");
        }
        assert_eq!(read("2017-01-01 00:00:60"), None);
    }

    proptest! {
        #[test]
        fn numbers_are_in_the_order_of_times(
            a in (FIRST_DAY..=LAST_DAY, 0..NANOS_PER_DAY), b in (FIRST_DAY..=LAST_DAY, 0..NANOS_PER_DAY),
            near in any::<bool>(),
        ) {
            let b = if near { (FINE_FROM - 1 + b.0.rem_euclid(2), b.1) } else { b };
            let coarse = |(day, nanos): (i64, i64)| (day, nanos / 1_000 * 1_000);
            let (a, b) = (coarse(a), coarse(b));
            let (x, y) = (from_parts(a.0, a.1).unwrap(), from_parts(b.0, b.1).unwrap());
            prop_assert_eq!(x.cmp(&y), a.cmp(&b));
            prop_assert_eq!((parts(x), parts(y)), (a, b));
        }

        #[test]
        fn any_number_can_be_written(instant in any::<i64>()) {
            write(instant, &mut Vec::new());
        }
    }
}
