//! Makes a time of the fields that a text has.

use cortado_types::calendar::{self, NANOS_PER_SECOND};
use cortado_types::{instant, zoned};
use jiff::tz::TimeZone;

use super::layout::Kind;

/// Its methods give `None` for a value that is out of range, or that contradicts another one.
#[derive(Default)]
pub(super) struct Found {
    values: Vec<(Kind, u32)>,
    /// Whether the offset is negative.
    pub(super) is_west: bool,
}

impl Found {
    pub(super) fn set(&mut self, kind: Kind, value: u32) -> Option<()> {
        self.get(kind).is_none_or(|known| known == value).then(|| self.values.push((kind, value)))
    }

    fn get(&self, kind: Kind) -> Option<u32> {
        self.values.iter().find(|(known, _)| *known == kind).map(|(_, value)| *value)
    }

    /// A missing value is the least one.
    fn within(&self, kind: Kind, least: u32, most: u32) -> Option<u32> {
        Some(self.get(kind).unwrap_or(least)).filter(|value| (least..=most).contains(value))
    }

    pub(super) fn day(&self) -> Option<i64> {
        let year = self.within(Kind::Year, 0, 9_999)?.max(self.within(Kind::IsoYear, 0, 9_999)?);
        if self.get(Kind::IsoWeek).is_some() {
            // 4 January is always in the first week.
            let fourth = calendar::day_number(year, 1, 4)?;
            let days =
                7 * self.within(Kind::IsoWeek, 1, 53)? + self.within(Kind::IsoWeekday, 1, 7)?;
            let day = fourth - (fourth + 3).rem_euclid(7) + i64::from(days) - 8;
            return instant::is_day(day).then_some(day);
        }
        let first = calendar::day_number(year, 1, 1)?;
        let (month, day) = (self.within(Kind::Month, 1, 12)?, self.within(Kind::Day, 1, 31)?);
        let named = calendar::day_number(year, month, day)?;
        let Some(number) = self.get(Kind::DayOfYear) else { return Some(named) };
        let counted = first + i64::from(number) - 1;
        let is_in_year = (first..=calendar::day_number(year, 12, 31)?).contains(&counted);
        (is_in_year && [first, counted].contains(&named)).then_some(counted)
    }

    /// In nanoseconds of the day.
    pub(super) fn clock(&self) -> Option<i64> {
        let hour = match (self.get(Kind::HourOfTwelve), self.get(Kind::Meridiem)) {
            (None, None) => self.within(Kind::Hour, 0, 23)?,
            (hour, half) => {
                let hour = hour.or(self.get(Kind::Hour)).filter(|hour| (1..=12).contains(hour))?;
                hour % 12 + if half == Some(2) { 12 } else { 0 }
            }
        };
        let minutes = hour * 60 + self.within(Kind::Minute, 0, 59)?;
        let named = minutes * 60 + self.within(Kind::Second, 0, 59)?;
        let seconds = self.get(Kind::SecondOfDay).unwrap_or(named);
        let nanos = i64::from(self.get(Kind::Fraction).unwrap_or(0));
        (seconds < 86_400 && [0, seconds].contains(&named))
            .then(|| i64::from(seconds) * NANOS_PER_SECOND + nanos)
    }

    /// A time without an offset is one of the zone.
    pub(super) fn instant(&self, zone: &TimeZone) -> Option<i64> {
        let (day, nanos) = (self.day()?, self.clock()?);
        let (day, nanos) =
            if self.get(Kind::OffsetHours).or(self.get(Kind::OffsetMinutes)).is_some() {
                let hours = self.within(Kind::OffsetHours, 0, 15)?;
                let minutes = hours * 60 + self.within(Kind::OffsetMinutes, 0, 59)?;
                let offset = i64::from(minutes) * 60 * NANOS_PER_SECOND;
                calendar::carried(day, if self.is_west { nanos + offset } else { nanos - offset })
            } else {
                zoned::to_utc(zone, day, nanos)?
            };
        instant::from_parts(day, nanos)
    }
}
