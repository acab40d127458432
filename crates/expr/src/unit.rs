//! Names of units and parts of time, and the text of intervals.

use cortado_types::calendar::NANOS_PER_SECOND;
use cortado_types::decimal::{self, MAX_DIGITS};
use cortado_types::number::Spelling;

use crate::function::{ClockPart, Interval, Unit};
use crate::program::DatePart;

/// The units of `date_trunc`, `date_diff` and intervals, for messages.
pub(super) const UNITS: &str =
    "year, quarter, month, week, day, hour, minute, second, millisecond or microsecond";

/// The parts of `extract`, for messages.
pub(super) const PARTS: &str = "year, isoyear, half, quarter, month, week, day, dayofweek, isodow, dayofyear, hour, \
                                minute, second, millisecond, microsecond or epoch";

/// A part that `extract` can name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extracted {
    Date(DatePart),
    Clock(ClockPart),
    Epoch,
}

/// The unit of this name, in the singular or plural.
pub(super) fn unit(name: &str) -> Option<Unit> {
    let name = name.to_ascii_lowercase();
    Some(match name.strip_suffix('s').unwrap_or(&name) {
        "year" => Unit::Year,
        "quarter" => Unit::Quarter,
        "month" => Unit::Month,
        "week" => Unit::Week,
        "day" => Unit::Day,
        "hour" => Unit::Hour,
        "minute" => Unit::Minute,
        "second" => Unit::Second,
        "millisecond" => Unit::Millisecond,
        "microsecond" => Unit::Microsecond,
        _ => return None,
    })
}

/// The part of this name.
pub(super) fn part(name: &str) -> Option<Extracted> {
    let name = name.to_ascii_lowercase();
    let date = match name.as_str() {
        "isoyear" => DatePart::IsoYear,
        "half" => DatePart::Half,
        "dow" | "dayofweek" => DatePart::DayOfWeek,
        "isodow" => DatePart::IsoDayOfWeek,
        "doy" | "dayofyear" => DatePart::DayOfYear,
        "epoch" => return Some(Extracted::Epoch),
        _ => match unit(&name)? {
            Unit::Year => DatePart::Year,
            Unit::Quarter => DatePart::Quarter,
            Unit::Month => DatePart::Month,
            Unit::Week => DatePart::Week,
            Unit::Day => DatePart::Day,
            Unit::Hour => return Some(Extracted::Clock(ClockPart::Hour)),
            Unit::Minute => return Some(Extracted::Clock(ClockPart::Minute)),
            Unit::Second => return Some(Extracted::Clock(ClockPart::Second)),
            Unit::Millisecond => return Some(Extracted::Clock(ClockPart::Millisecond)),
            Unit::Microsecond => return Some(Extracted::Clock(ClockPart::Microsecond)),
        },
    };
    Some(Extracted::Date(date))
}

/// Reads the intervals that all versions of the language know: `90` with a unit after it, or `1 month -2 days 03:30`. `None` if it is
/// none, or too long.
pub(super) fn interval(text: &str, after: Option<Unit>) -> Option<Interval> {
    let mut interval = Interval::default();
    if let Some(unit) = after {
        add(&mut interval, text, unit)?;
        return Some(interval);
    }
    let mut words = text.split_whitespace().peekable();
    words.peek()?;
    while let Some(word) = words.next() {
        if word.contains(':') {
            let (negative, time) = match word.strip_prefix('-') {
                Some(time) => (true, time),
                None => (false, word),
            };
            let nanos = i128::from(cortado_types::calendar::parse_time(time.as_bytes())?);
            interval.nanos += if negative { -nanos } else { nanos };
        } else {
            add(&mut interval, word, unit(words.next()?)?)?;
        }
    }
    Some(interval)
}

impl Unit {
    /// Its length. Months have 30 days here.
    pub fn nanos(self) -> i128 {
        let day = cortado_types::calendar::NANOS_PER_DAY;
        i128::from(match self {
            Self::Year => 360 * day,
            Self::Quarter => 90 * day,
            Self::Month => 30 * day,
            Self::Week => 7 * day,
            Self::Day => day,
            Self::Hour => 3_600 * NANOS_PER_SECOND,
            Self::Minute => 60 * NANOS_PER_SECOND,
            Self::Second => NANOS_PER_SECOND,
            Self::Millisecond => 1_000_000,
            Self::Microsecond => 1_000,
        })
    }

    /// Whether it is shorter than a day.
    pub(super) fn is_of_clock(self) -> bool {
        self.nanos() < Self::Day.nanos()
    }
}

/// Adds so many units. Only those of a time of day can have a fraction.
fn add(to: &mut Interval, count: &str, unit: Unit) -> Option<()> {
    /// Far beyond all years, and far from an overflow.
    const MOST: i64 = 1_000_000_000;
    if !unit.is_of_clock() {
        let count: i64 = count.trim().parse().ok()?;
        let count = (-MOST..=MOST).contains(&count).then_some(count)?;
        match unit {
            Unit::Year => to.months += 12 * count,
            Unit::Quarter => to.months += 3 * count,
            Unit::Month => to.months += count,
            Unit::Week => to.days += 7 * count,
            _ => to.days += count,
        }
        return Some(());
    }
    let spelling = Spelling::PLAIN;
    let count = decimal::parse(count.trim().as_bytes(), 9, MAX_DIGITS, spelling).ok()?;
    let scaled = count.checked_mul(unit.nanos())?;
    let billion = i128::from(NANOS_PER_SECOND);
    let limit = i128::from(MOST) * i128::from(cortado_types::calendar::NANOS_PER_DAY);
    let nanos = scaled / billion;
    let exact = scaled % billion == 0 && nanos.abs() <= limit;
    exact.then(|| to.nanos += nanos)
}
