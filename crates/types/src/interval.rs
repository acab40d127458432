//! Spans of time, and their arithmetic. Where units must be compared, a month has 30 days and a day 24 hours.

mod text;

use serde::{Deserialize, Serialize};

use crate::calendar::{self, NANOS_PER_DAY, carried};
use crate::instant;
use crate::number::Rounding;
use crate::numeric::Numeric;
use crate::ordered::{put_number, take_number};
use crate::zoned::{self, TimeZone};

/// In nanoseconds.
pub const DAY: i128 = NANOS_PER_DAY as i128;

/// Months, days and nanoseconds are added to a time in this order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Interval {
    pub months: i64,
    pub days: i64,
    pub nanos: i128,
}

impl Interval {
    /// `None` beyond PostgreSQL's range: 32 bits of months and of days, and 64 bits of microseconds.
    pub fn new(months: i128, days: i128, nanos: i128) -> Option<Self> {
        i64::try_from(nanos / 1_000).ok()?;
        Some(Self {
            months: i32::try_from(months).ok()?.into(),
            days: i32::try_from(days).ok()?.into(),
            nanos,
        })
    }

    /// Its bytes in a column, which tables and views store: its length, its months and its days.
    pub fn encode(self) -> Option<Vec<u8>> {
        let (months, days, mut bytes) = (self.months.into(), self.days.into(), Vec::new());
        for number in [Self::new(months, days, self.nanos)?.length(), months, days] {
            put_number(number, &mut bytes);
        }
        Some(bytes)
    }

    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        let [length, months, days] = [(); 3].map(|()| take_number(&mut bytes));
        Self::new(months?, days?, length?.checked_sub(Self::new(months?, days?, 0)?.length())?)
    }

    /// In nanoseconds.
    pub fn length(self) -> i128 {
        i128::from(30 * self.months + self.days) * DAY + self.nanos
    }

    pub fn negated(self) -> Self {
        Self { months: -self.months, days: -self.days, nanos: -self.nanos }
    }

    pub fn plus(self, other: Self) -> Option<Self> {
        Self::new(
            (self.months + other.months).into(),
            (self.days + other.days).into(),
            self.nanos + other.nanos,
        )
    }

    /// Multiplies or divides each unit. A fraction goes to the next unit, and what is left is rounded to microseconds.
    pub fn scaled(self, scale: impl Fn(Numeric) -> Option<Numeric>) -> Option<Self> {
        let number = |whole: i128| Numeric::of_decimal(whole, 0);
        let split = |all: Numeric, next: i128| {
            let whole = all.rounded(Rounding::Even, 15)?.rounded(Rounding::TowardZero, 0)?;
            Some((
                whole.to_decimal(0)?,
                all.plus_approximately(whole.negated())?.times_approximately(number(next))?,
            ))
        };
        let micros = |nanos: Numeric| nanos.rounded(Rounding::Even, -3)?.to_decimal(0);
        let (months, of_months) = split(scale(number(self.months.into()))?, 30)?;
        // PostgreSQL keeps six digits of these days.
        let (more_days, of_months) = split(of_months.rounded(Rounding::Even, 6)?, DAY)?;
        let (days, of_days) = split(scale(number(self.days.into()))?, DAY)?;
        let rest = micros(of_months.plus_approximately(of_days)?)?;
        Self::new(
            months,
            days.checked_add(more_days + rest / DAY)?,
            micros(scale(number(self.nanos))?)?.checked_add(rest % DAY)?,
        )
    }

    /// The day and the nanosecond that lie so much later by the clocks.
    pub fn after(self, day: i64, nanos: i64) -> Option<(i64, i64)> {
        let day = calendar::add_months(day, self.months)?.checked_add(self.days)?;
        let nanos = i128::from(nanos) + self.nanos;
        Some((
            day.checked_add(i64::try_from(nanos.div_euclid(DAY)).ok()?)?,
            nanos.rem_euclid(DAY) as i64,
        ))
    }

    /// The instant that lies so much later. Months and days are those of the zone.
    pub fn after_in(self, mut time: i64, zone: &TimeZone) -> Option<i64> {
        for (months, days) in
            [(self.months, 0), (0, self.days)].into_iter().filter(|step| *step != (0, 0))
        {
            let (day, nanos) = instant::parts(time);
            let (day, nanos) = carried(day, nanos + zoned::offset_at(zone, day, nanos)?);
            let (day, nanos) = Self { months, days, nanos: 0 }.after(day, nanos)?;
            let (day, nanos) = zoned::to_utc(zone, day, nanos)?;
            time = instant::from_parts(day, nanos)?;
        }
        let (day, nanos) = instant::parts(time);
        Self { months: 0, days: 0, ..self }
            .after(day, nanos)
            .and_then(|(day, nanos)| instant::from_parts(day, nanos))
    }

    /// From one timestamp to another, in days of 24 hours.
    pub fn between(start: i64, end: i64) -> Self {
        let (start, end) = (instant::parts(start), instant::parts(end));
        Self { months: 0, days: end.0 - start.0, nanos: (end.1 - start.1).into() }.with_whole_days()
    }

    /// From one timestamp to another, by the calendar. A borrowed month is that of the earlier time.
    pub fn age(start: i64, end: i64) -> Self {
        if start > end {
            return Self::age(end, start).negated();
        }
        let (start, end) = (instant::parts(start), instant::parts(end));
        let (from, to) = (calendar::civil_from_days(start.0), calendar::civil_from_days(end.0));
        let (mut months, (mut days, nanos)) =
            (12 * (to.0 - from.0) + to.1 - from.1, carried(to.2 - from.2, end.1 - start.1));
        if days < 0 {
            let first = start.0 + 1 - from.2;
            (months, days) =
                (months - 1, days + calendar::add_months(first, 1).map_or(31, |next| next - first));
        }
        Self { months, days, nanos: nanos.into() }
    }

    /// With a day for each 24 hours.
    pub fn with_whole_days(self) -> Self {
        let nanos = Self { months: 0, ..self }.length();
        Self { days: (nanos / DAY) as i64, nanos: nanos % DAY, ..self }
    }

    /// With a month for each 30 days.
    pub fn with_whole_months(self) -> Self {
        let days = 30 * self.months + self.days;
        Self { months: days / 30, days: days % 30, ..self }
    }
}
