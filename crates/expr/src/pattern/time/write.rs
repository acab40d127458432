//! Writes a time by a pattern.

use cortado_types::calendar::{self, NANOS_PER_SECOND};
use cortado_types::instant;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::layout::{Field, Kind, Layout};
use crate::pattern::picture::{self, Case, Piece};

/// The Julian day of 1970-01-01.
const JULIAN_EPOCH: i64 = 2_440_588;

/// The parts of a time, or those of an interval, which may be negative.
#[derive(Default)]
pub(super) struct TimeFields {
    year: i64,
    month: i64,
    day: i64,
    /// Days since 1970-01-01.
    date: i64,
    seconds: i64,
    nanos: i64,
    /// In seconds.
    offset: i64,
    zone: String,
}

impl TimeFields {
    pub(super) fn of_span(months: i64, day: i64, nanos: i128) -> Option<Self> {
        let second = i128::from(NANOS_PER_SECOND);
        let (seconds, nanos) = (i64::try_from(nanos / second).ok()?, (nanos % second) as i64);
        Some(Self { year: months / 12, month: months % 12, day, seconds, nanos, ..Self::default() })
    }

    pub(super) fn local(date: i64, nanos: i64) -> Option<Self> {
        let (year, month, day) = instant::is_day(date).then(|| calendar::civil_from_days(date))?;
        Some(Self { year, month, date, ..Self::of_span(0, day, nanos.into())? })
    }

    pub(super) fn in_zone(date: i64, nanos: i64, zone: &TimeZone) -> Option<Self> {
        // The library's times end a day before ours.
        let second = (date * 86_400 + nanos / NANOS_PER_SECOND).min(Timestamp::MAX.as_second());
        let info = zone.to_offset_info(Timestamp::from_second(second).ok()?);
        let offset = i64::from(info.offset().seconds());
        let (date, nanos) = calendar::carried(date, nanos + offset * NANOS_PER_SECOND);
        Some(Self { offset, zone: info.abbreviation().to_owned(), ..Self::local(date, nanos)? })
    }

    pub(super) fn written(&self, layout: &Layout) -> Option<String> {
        let mut out = String::new();
        for piece in &layout.0 {
            match *piece {
                Piece::Plain(character) | Piece::Quoted(character) => out.push(character),
                Piece::Field(field) => out += &self.text(field)?,
            }
        }
        Some(out)
    }

    fn text(&self, field: Field) -> Option<String> {
        let (number, width) = (self.number(field), if field.is_compact { 0 } else { field.width });
        let word = |word: &str| Some(format!("{:width$}", field.case.of(word)));
        let (sign, minutes) =
            (if self.offset < 0 { '-' } else { '+' }, self.offset.abs() / 60 % 60);
        let digits = match field.kind {
            Kind::Era | Kind::Meridiem | Kind::MonthName | Kind::WeekdayName => {
                return word(field.words().nth(usize::try_from(number).ok()?)?);
            }
            Kind::RomanMonth => return word(&picture::roman(usize::try_from(number).ok()?)),
            Kind::Zone if field.case == Case::Lower => return word(&self.zone),
            Kind::Zone => return Some(self.zone.clone()),
            Kind::Fixed => return Some(String::new()),
            Kind::Offset if minutes == 0 => return Some(format!("{sign}{number:0width$}")),
            Kind::Offset => return Some(format!("{sign}{number:0width$}:{minutes:02}")),
            Kind::OffsetHours => return Some(format!("{sign}{number:02}")),
            Kind::OffsetMinutes => return Some(format!("{minutes:02}")),
            Kind::GroupedYear => format!("{},{:03}", number / 1_000, number % 1_000),
            Kind::Fraction => format!("{number:00$}", field.width),
            Kind::HourOfTwelve if width > 0 && self.seconds <= -3_600 => format!("{number:03}"),
            Kind::Day => format!("{number:0width$}"),
            _ => format!("{number:00$}", width + usize::from(number < 0)),
        };
        let suffix = field.ordinal.map(|case| case.of(picture::ordinal_suffix(&digits)));
        Some(digits + &suffix.unwrap_or_default())
    }

    /// The value of a field, or the place of its word.
    fn number(&self, Field { kind, width, .. }: Field) -> i64 {
        let (hour, weekday) = (self.seconds / 3_600, (self.date + 3).rem_euclid(7));
        // The Thursday of a week decides to which year it belongs.
        let thursday = self.date - weekday + 3;
        let week_of = |date| (calendar::day_of_year(date) + 6) / 7;
        let last_digits =
            |year: i64| if width < 4 { year % 10_i64.pow(width as u32) } else { year };
        match kind {
            Kind::Era => (self.year > 0).into(),
            Kind::Century => (self.year + 99) / 100,
            Kind::Year | Kind::GroupedYear => last_digits(self.year),
            Kind::IsoYear => last_digits(calendar::civil_from_days(thursday).0),
            Kind::Quarter => (self.month + 2) / 3,
            Kind::Month | Kind::RomanMonth => self.month,
            Kind::MonthName => self.month - 1,
            Kind::Week => week_of(self.date),
            Kind::IsoWeek => week_of(thursday),
            Kind::WeekOfMonth => (self.day + 6) / 7,
            Kind::Day => self.day,
            Kind::DayOfYear => calendar::day_of_year(self.date),
            Kind::IsoDayOfYear => (week_of(thursday) - 1) * 7 + weekday + 1,
            Kind::JulianDay => self.date + JULIAN_EPOCH,
            Kind::Weekday => (weekday + 1) % 7 + 1,
            Kind::IsoWeekday => weekday + 1,
            Kind::WeekdayName => weekday,
            Kind::Meridiem => (hour % 24 >= 12).into(),
            Kind::Hour => hour,
            Kind::HourOfTwelve if hour % 12 == 0 => 12,
            Kind::HourOfTwelve => hour % 12,
            Kind::Minute => self.seconds / 60 % 60,
            Kind::Second => self.seconds % 60,
            Kind::SecondOfDay => self.seconds,
            Kind::Fraction => self.nanos / 10_i64.pow(9 - width as u32),
            Kind::Offset | Kind::OffsetHours => self.offset.abs() / 3_600,
            Kind::OffsetMinutes | Kind::Zone | Kind::Fixed => 0,
        }
    }
}
