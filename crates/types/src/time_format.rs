//! How a column writes its times: ISO 8601, a pattern such as `%d/%m/%Y %H:%M`, or Unix time.

use jiff::tz::TimeZone;

use crate::calendar::{self, NANOS_PER_DAY};
use crate::column_type::Type;
use crate::decimal::{self, MAX_DIGITS};
use crate::instant::{self, Clock, Days};
use crate::number::Spelling;

/// How a column writes its times.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TimeFormat {
    /// `2024-01-31T10:06:50Z` and what is like it.
    Iso,
    /// Units since 1970-01-01, of which a second has `10^scale`, maybe with a fraction.
    Unix {
        /// 0 for seconds, 3 for milliseconds.
        scale: u8,
    },
    /// A pattern.
    Pattern(Vec<Item>),
    /// The first of these formats that reads a value.
    Any(Vec<Self>),
}

/// A part of a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Item {
    Year,
    ShortYear,
    Month,
    MonthName,
    Day,
    Hour,
    HalfDayHour,
    Noon,
    Minute,
    Second,
    Fraction,
    Offset,
    Blank,
    Byte(u8),
}

const MONTHS: [&[u8]; 12] = [
    b"january",
    b"february",
    b"march",
    b"april",
    b"may",
    b"june",
    b"july",
    b"august",
    b"september",
    b"october",
    b"november",
    b"december",
];
/// Longest pattern, in bytes.
const PATTERN_BYTES: usize = 100;
const DIRECTIVES: &str = "%Y %y %m %b %B %d %H %I %p %M %S %f %z %F %T %R %%";

/// Why values can't be read with a type, a format and a zone.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    #[error("a format has at most {PATTERN_BYTES} bytes")]
    TooLong,
    #[error("'{0}' has a directive that is not known; expected {DIRECTIVES}")]
    UnknownDirective(String),
    #[error(
        "'{0}' does not give a day; expected unix, unix_ms, or a pattern with year, month and day such as \
         '%d/%m/%Y %H:%M'"
    )]
    NoDay(String),
    #[error("'{0}' gives a time of day; expected the format of a date")]
    TimeInDate(String),
    #[error("'{0}' needs both %I and %p, or %H")]
    HalfDay(String),
    #[error("'{0}' is no time zone; expected a name such as 'Europe/Madrid'")]
    UnknownZone(String),
    #[error("only a timestamp that is no Unix time has a zone")]
    ZoneWithoutLocalTime,
    #[error(
        "'{0}' is no type of a stream's column; expected int, numeric, decimal(DIGITS, SCALE), double, boolean, uuid, \
         text, jsonb, date or timestamp"
    )]
    UnknownType(String),
    #[error("a column of type {0:#} has no format")]
    FormatWithoutTime(Type),
}

impl TimeFormat {
    /// Reads the format of a column of times or, with `date`, of days.
    pub fn parse(text: &str, date: bool) -> Result<Self, FormatError> {
        match text {
            "unix" => return Ok(Self::Unix { scale: 0 }),
            "unix_ms" => return Ok(Self::Unix { scale: 3 }),
            _ if text.len() > PATTERN_BYTES => return Err(FormatError::TooLong),
            _ => {}
        }
        let mut items = Vec::new();
        let mut bytes = text.bytes();
        while let Some(byte) = bytes.next() {
            match byte {
                b'%' => directive(bytes.next(), &mut items)
                    .ok_or_else(|| FormatError::UnknownDirective(text.to_owned()))?,
                b' ' => items.push(Item::Blank),
                byte => items.push(Item::Byte(byte)),
            }
        }
        let has = |any: &[Item]| items.iter().any(|item| any.contains(item));
        let day = has(&[Item::Year, Item::ShortYear]) && has(&[Item::Month, Item::MonthName]);
        if !day || !has(&[Item::Day]) {
            return Err(FormatError::NoDay(text.to_owned()));
        }
        let clock = [Item::Hour, Item::HalfDayHour, Item::Minute, Item::Second, Item::Offset];
        if date && has(&clock) {
            return Err(FormatError::TimeInDate(text.to_owned()));
        }
        if has(&[Item::HalfDayHour]) != has(&[Item::Noon]) {
            return Err(FormatError::HalfDay(text.to_owned()));
        }
        Ok(Self::Pattern(items))
    }

    /// The zone with this name, for times of this format.
    pub fn zone(&self, name: &str) -> Result<TimeZone, FormatError> {
        if matches!(self, Self::Unix { .. }) {
            return Err(FormatError::ZoneWithoutLocalTime);
        }
        TimeZone::get(name).map_err(|_| FormatError::UnknownZone(name.to_owned()))
    }

    /// Reads a time; `days` remembers the day of the field before. A time without an offset is one of
    /// the zone.
    #[inline]
    pub fn timestamp(&self, field: &[u8], days: &mut Days, zone: Option<&TimeZone>) -> Option<i64> {
        match self {
            Self::Iso => days.parse(field, zone),
            Self::Any(all) => all.iter().find_map(|format| format.timestamp(field, days, zone)),
            Self::Unix { scale } => instant::from_nanos(unix(field, *scale)?),
            Self::Pattern(items) => {
                let (day, clock) = Parsed::read(items, field)?;
                clock.on(day, zone)
            }
        }
    }

    /// Reads a day.
    #[inline]
    pub fn date(&self, field: &[u8]) -> Option<i64> {
        match self {
            Self::Iso => calendar::parse_date(field),
            Self::Any(all) => all.iter().find_map(|format| format.date(field)),
            Self::Unix { scale } => {
                let instant = instant::from_nanos(unix(field, *scale)?)?;
                Some(instant::parts(instant).0)
            }
            Self::Pattern(items) => Some(Parsed::read(items, field)?.0),
        }
    }
}

/// Reads a number of units as nanoseconds.
fn unix(field: &[u8], scale: u8) -> Option<i128> {
    let spelling = Spelling::PLAIN;
    let nanos = decimal::parse(field, 9 - scale, MAX_DIGITS, spelling).ok()?;
    let limit = i128::from(NANOS_PER_DAY) * 4_000_000;
    (-limit..limit).contains(&nanos).then_some(nanos)
}

/// Appends the items of a directive.
fn directive(byte: Option<u8>, items: &mut Vec<Item>) -> Option<()> {
    let item = match byte? {
        b'Y' => Item::Year,
        b'y' => Item::ShortYear,
        b'm' => Item::Month,
        b'b' | b'B' | b'h' => Item::MonthName,
        b'd' | b'e' => Item::Day,
        b'H' | b'k' => Item::Hour,
        b'I' | b'l' => Item::HalfDayHour,
        b'p' | b'P' => Item::Noon,
        b'M' => Item::Minute,
        b'S' => Item::Second,
        b'f' => Item::Fraction,
        b'z' => Item::Offset,
        b'%' => Item::Byte(b'%'),
        b'F' => {
            items.extend([Item::Year, Item::Byte(b'-'), Item::Month, Item::Byte(b'-')]);
            Item::Day
        }
        b'T' => {
            items.extend([Item::Hour, Item::Byte(b':'), Item::Minute, Item::Byte(b':')]);
            Item::Second
        }
        b'R' => {
            items.extend([Item::Hour, Item::Byte(b':')]);
            Item::Minute
        }
        _ => return None,
    };
    items.push(item);
    Some(())
}

/// What a pattern has found so far.
struct Parsed<'f> {
    rest: &'f [u8],
    year: u32,
    month: u32,
    day: u32,
    afternoon: Option<bool>,
    clock: Clock,
}

impl<'f> Parsed<'f> {
    /// The day and the time of day of a whole field.
    fn read(items: &[Item], field: &'f [u8]) -> Option<(i64, Clock)> {
        let clock = Clock::MIDNIGHT;
        let mut parts = Self { rest: field, year: 0, month: 0, day: 0, afternoon: None, clock };
        for item in items {
            parts.item(*item)?;
        }
        if !parts.rest.is_empty() {
            return None;
        }
        let day = calendar::day_number(parts.year, parts.month, parts.day)?;
        let mut clock = parts.clock;
        if let Some(afternoon) = parts.afternoon {
            if !(1..=12).contains(&clock.hour) {
                return None;
            }
            clock.hour = clock.hour % 12 + if afternoon { 12 } else { 0 };
        }
        Some((day, clock))
    }

    fn item(&mut self, item: Item) -> Option<()> {
        match item {
            Item::Year => self.year = self.number(4, 4)?,
            Item::ShortYear => {
                // As POSIX has it: 69 to 99 are of the last century.
                let year = self.number(2, 2)?;
                self.year = if year < 69 { 2000 + year } else { 1900 + year };
            }
            Item::Month => self.month = self.number(1, 2)?,
            Item::MonthName => self.month = self.month_name()?,
            Item::Day => self.day = self.number(1, 2)?,
            Item::Hour | Item::HalfDayHour => self.clock.hour = self.number(1, 2)?,
            Item::Minute => self.clock.minute = self.number(1, 2)?,
            Item::Second => self.clock.second = self.number(1, 2)?,
            Item::Fraction => self.clock.nanos = calendar::fraction(self.take(u8::is_ascii_digit))?,
            Item::Noon => {
                let (word, rest) = self.rest.split_at_checked(2)?;
                self.afternoon = Some(match &word.to_ascii_lowercase()[..] {
                    b"am" => false,
                    b"pm" => true,
                    _ => return None,
                });
                self.rest = rest;
            }
            Item::Offset => {
                // It reaches as far as its characters do.
                let of_offset = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-:".contains(byte);
                self.clock.offset = Some(instant::parse_offset(self.take(of_offset))?);
            }
            Item::Blank => _ = self.take(u8::is_ascii_whitespace).first()?,
            Item::Byte(byte) => self.rest = self.rest.strip_prefix(&[byte])?,
        }
        Some(())
    }

    /// Takes the next bytes, as far as they belong together.
    fn take(&mut self, belongs: impl Fn(&u8) -> bool) -> &'f [u8] {
        let len = self.rest.iter().take_while(|byte| belongs(byte)).count();
        let (taken, rest) = self.rest.split_at(len);
        self.rest = rest;
        taken
    }

    /// Reads a number of `least` to `most` digits.
    fn number(&mut self, least: usize, most: usize) -> Option<u32> {
        let digits = self.rest.iter().take(most).take_while(|byte| byte.is_ascii_digit());
        let len = digits.count();
        if len < least {
            return None;
        }
        let (digits, rest) = self.rest.split_at(len);
        self.rest = rest;
        Some(digits.iter().fold(0, |value, byte| value * 10 + u32::from(byte - b'0')))
    }

    /// Reads the English name of a month, whole or its first three letters, in any case.
    fn month_name(&mut self) -> Option<u32> {
        let word = self.take(u8::is_ascii_alphabetic);
        let is = |month: &&[u8]| {
            word.eq_ignore_ascii_case(month) || word.eq_ignore_ascii_case(&month[..3])
        };
        Some(MONTHS.iter().position(is)? as u32 + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(format: &str, field: &str) -> Option<String> {
        let format = TimeFormat::parse(format, false).unwrap();
        let mut out = Vec::new();
        instant::write(format.timestamp(field.as_bytes(), &mut Days::default(), None)?, &mut out);
        Some(String::from_utf8(out).unwrap())
    }

    #[test]
    fn times_are_read_by_pattern() {
        for (format, field, expected) in [
            ("%d/%m/%Y %H:%M", "31/01/2024 10:06", Some("2024-01-31 10:06:00")),
            ("%d/%m/%Y %H:%M", "1/2/2024  9:06", Some("2024-02-01 09:06:00")),
            ("%m/%d/%y %I:%M:%S %p", "01/31/24 12:06:50 AM", Some("2024-01-31 00:06:50")),
            ("%m/%d/%y %I:%M:%S %p", "01/31/99 12:06:50 pm", Some("1999-01-31 12:06:50")),
            ("%d.%b.%Y", "31.JAN.2024", Some("2024-01-31 00:00:00")),
            ("%B %e, %Y", "January 1, 2024", Some("2024-01-01 00:00:00")),
            ("%FT%T.%f%z", "2024-01-31T10:06:50.25+02:00", Some("2024-01-31 08:06:50.25")),
            ("%Y%m%d%H%M%S", "20240131100650", Some("2024-01-31 10:06:50")),
            ("%F %R", "2024-01-31 24:00", Some("2024-02-01 00:00:00")),
            ("%d/%m/%Y %H:%M", "31/02/2024 10:06", None),
            ("%d/%m/%Y %H:%M", "31/01/2024 10:06:50", None),
            ("%d/%m/%Y %H:%M", "31/01/24 10:06", None),
            ("%m/%d/%y %I:%M %p", "01/31/24 13:06 PM", None),
            ("unix", "1706695610", Some("2024-01-31 10:06:50")),
            ("unix", "-0.000000001", Some("1969-12-31 23:59:59.999999999")),
            ("unix", "1.706695610e9", Some("2024-01-31 10:06:50")),
            ("unix_ms", "1706695610250", Some("2024-01-31 10:06:50.25")),
            ("unix", "1706695610250000", None),
            ("unix", "today", None),
        ] {
            assert_eq!(read(format, field).as_deref(), expected, "{format} {field}");
        }
        let date = TimeFormat::parse("%d.%m.%Y", true).unwrap();
        assert_eq!(date.date(b"31.01.2024"), calendar::parse_date(b"2024-01-31"));
        let unix = TimeFormat::parse("unix_ms", true).unwrap();
        assert_eq!(unix.date(b"-1"), Some(-1));
    }

    #[test]
    fn formats_that_give_no_day_are_refused() {
        for (format, date, expected) in [
            ("%H:%M", false, "does not give a day"),
            ("%d/%m/%Q", false, "not known"),
            ("%d/%m/%", false, "not known"),
            ("%d/%m/%Y %H:%M", true, "a time of day"),
            ("%d/%m/%Y %I:%M", false, "both %I and %p"),
            ("rfc", false, "does not give a day"),
        ] {
            let message = TimeFormat::parse(format, date).unwrap_err();
            assert!(message.to_string().contains(expected), "{format}: {message}");
        }
    }
}
