//! Parts of times, and calculations with them.

use std::cell::RefCell;
use std::collections::BTreeMap;

use cortado_types::Type;
use cortado_types::batch::{Column, ERROR, Texts, VALUE, Values};
use cortado_types::calendar::{self, NANOS_PER_DAY, NANOS_PER_SECOND, carried};
use cortado_types::instant::{self, Clock, Days};
use cortado_types::time_format::TimeFormat;
use cortado_types::zoned::{self, START, offset_at};
use jiff::SignedDuration;
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::TimeZone;

use super::dates::day_from_monday;
use super::{Operand, characters, checked, combine, map};
use crate::arena::{Built, StringArena};
use crate::arguments::Arguments;
use crate::function::{ClockPart, Interval, Unit};

const MINUTE: i64 = 60 * NANOS_PER_SECOND;
const HOUR: i64 = 60 * MINUTE;

/// A part of a time of day in nanoseconds.
pub(crate) fn clock(part: ClockPart, operand: Operand<'_>, rows: usize) -> Column {
    map(operand, rows, |nanos| match part {
        ClockPart::Hour => nanos / HOUR,
        ClockPart::Minute => nanos % HOUR / MINUTE,
        ClockPart::Second => nanos % MINUTE / NANOS_PER_SECOND,
        ClockPart::Millisecond => nanos % MINUTE / 1_000_000,
        ClockPart::Microsecond => nanos % MINUTE / 1_000,
    })
}

/// Nanoseconds since 1970-01-01, which is seconds with nine fractional digits.
pub(crate) fn epoch(operand: Operand<'_>, rows: usize, ty: Type) -> Column {
    checked(operand.states().to_vec(), rows, ty, |row| Some(since_1970(operand.narrow(row))))
}

fn since_1970(time: i64) -> i128 {
    let (day, nanos) = instant::parts(time);
    i128::from(day) * i128::from(NANOS_PER_DAY) + i128::from(nanos)
}

/// The timestamps of nanoseconds since 1970-01-01.
pub(crate) fn from_epoch(operand: Operand<'_>, rows: usize) -> Column {
    checked(operand.states().to_vec(), rows, Type::Timestamp, |row| {
        instant::from_nanos(operand.number(row)).map(i128::from)
    })
}

/// The start of the bin of `width` nanoseconds in which each time lies.
pub(crate) fn bin(width: i128, [time, origin]: [Operand<'_>; 2], rows: usize) -> Column {
    checked(combine(time, origin), rows, Type::Timestamp, |row| {
        let time = since_1970(time.narrow(row));
        let within = (time - since_1970(origin.narrow(row))).checked_rem_euclid(width)?;
        instant::from_nanos(time - within).map(i128::from)
    })
}

/// Applies `f` to the day and the nanosecond of each timestamp. `None` is an error.
fn moved(operand: Operand<'_>, rows: usize, f: impl Fn(i64, i64) -> Option<(i64, i64)>) -> Column {
    checked(operand.states().to_vec(), rows, Type::Timestamp, |row| {
        let (day, nanos) = instant::parts(operand.narrow(row));
        let (day, nanos) = f(day, nanos)?;
        instant::from_parts(day, nanos).map(i128::from)
    })
}

/// The start of each day.
pub(crate) fn midnight(operand: Operand<'_>, rows: usize) -> Column {
    let start = |row| instant::from_parts(operand.narrow(row), 0).unwrap_or_default();
    let values = (0..rows).map(start).collect();
    Column { values: Values::Numbers(values), states: operand.states().to_vec() }
}

pub(crate) fn truncate(unit: Unit, operand: Operand<'_>, rows: usize) -> Column {
    moved(operand, rows, |day, nanos| Some(start_of(unit, day, nanos)))
}

/// The start of the unit by the clocks of a zone, in UTC. An hour that the clocks show twice is two hours.
pub(crate) fn truncate_in(unit: Unit, args: &Arguments<'_>) -> Column {
    moved_in(args, |zone, day, nanos| {
        let offset = offset_at(zone, day, nanos)?;
        let (day, nanos) = carried(day, nanos + offset);
        match instant::is_day(day).then(|| start_of(unit, day, nanos))? {
            (day, nanos) if unit.is_of_clock() => Some(carried(day, nanos - offset)),
            (day, _) => Clock::MIDNIGHT.on(day, Some(zone)).map(instant::parts),
        }
    })
}

#[inline]
fn start_of(unit: Unit, day: i64, nanos: i64) -> (i64, i64) {
    let (year, month, _) = calendar::civil_from_days(day);
    let first_of = |month: i64| calendar::days_from_civil(year as u32, month as u32, 1);
    match unit {
        Unit::Year => (first_of(1), 0),
        Unit::Quarter => (first_of((month - 1) / 3 * 3 + 1), 0),
        Unit::Month => (first_of(month), 0),
        Unit::Week => (day - day_from_monday(day), 0),
        Unit::Day => (day, 0),
        Unit::Hour => (day, nanos - nanos % HOUR),
        Unit::Minute => (day, nanos - nanos % MINUTE),
        Unit::Second => (day, nanos - nanos % NANOS_PER_SECOND),
        Unit::Millisecond => (day, nanos - nanos % 1_000_000),
        Unit::Microsecond => (day, nanos - nanos % 1_000),
    }
}

/// Adds months, then days, then nanoseconds.
pub(crate) fn shift(interval: Interval, operand: Operand<'_>, rows: usize) -> Column {
    moved(operand, rows, |day, nanos| interval.after(day, nanos))
}

/// The local times of instants.
pub(crate) fn in_zone(args: &Arguments<'_>) -> Column {
    moved_in(args, |zone, day, nanos| Some(carried(day, nanos + offset_at(zone, day, nanos)?)))
}

/// The instants of local times.
pub(crate) fn from_zone(args: &Arguments<'_>) -> Column {
    moved_in(args, zoned::to_utc)
}

/// Like [`moved`], with the zone that each row names.
fn moved_in(args: &Arguments<'_>, f: impl Fn(&TimeZone, i64, i64) -> Option<(i64, i64)>) -> Column {
    let ([time, zone], zones) = (args.take(), RefCell::new(BTreeMap::new()));
    checked(combine(time, zone), args.rows, Type::Timestamp, |row| {
        let ((day, nanos), mut zones) = (instant::parts(time.narrow(row)), zones.borrow_mut());
        let zone = zones
            .entry(args.texts.get(zone.span(row)))
            .or_insert_with_key(|name| TimeZone::get(characters(name)).ok());
        let (day, nanos) = f(zone.as_ref()?, day, nanos)?;
        instant::from_parts(day, nanos).map(i128::from)
    })
}

/// Casts instants to texts, or texts to instants. The zone is a literal that the session has checked.
pub(crate) fn cast_in(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let ([value, zone], mut text) = (args.take(), Vec::new());
    let zone = TimeZone::get(characters(arena.get(zone.span(0)))).unwrap_or(TimeZone::UTC);
    if value.is_text() {
        let read =
            |row| zoned::parse(arena.get(value.span(row)).trim_ascii(), &zone).map(i128::from);
        return Ok(checked(value.states().to_vec(), args.rows, Type::Timestamp, read));
    }
    args.spans(|row| {
        text.clear();
        zoned::write(value.narrow(row), &zone, &mut text);
        arena.push(&text).map(|()| arena.close())
    })
}

/// How many starts of the unit lie between two timestamps.
pub(crate) fn difference(unit: Unit, [start, end]: [Operand<'_>; 2], rows: usize) -> Column {
    let number = |instant| {
        let (day, nanos) = instant::parts(instant);
        let (year, month, _) = calendar::civil_from_days(day);
        let clock = |unit: i64| day * (NANOS_PER_DAY / unit) + nanos / unit;
        match unit {
            Unit::Year => year,
            Unit::Quarter => year * 4 + (month - 1) / 3,
            Unit::Month => year * 12 + month,
            Unit::Week => (day + 3).div_euclid(7),
            Unit::Day => day,
            Unit::Hour => clock(HOUR),
            Unit::Minute => clock(MINUTE),
            Unit::Second => clock(NANOS_PER_SECOND),
            Unit::Millisecond => clock(1_000_000),
            Unit::Microsecond => clock(1_000),
        }
    };
    let states = combine(start, end);
    let valid = |row: usize| states.get(row).is_none_or(|state| *state == VALUE);
    let between = |row| number(end.narrow(row)) - number(start.narrow(row));
    let values = (0..rows).map(|row| if valid(row) { between(row) } else { 0 }).collect();
    Column { values: Values::Numbers(values), states }
}

/// Times as texts. The pattern is a literal that the compiler has translated.
pub(crate) fn write(args: &Arguments<'_>, arena: &mut StringArena<'_>) -> Built {
    let [time, pattern] = args.take();
    let (mut text, mut failed) = (String::new(), Vec::new());
    let mut column = args.spans(|row| {
        let pattern = arena.get(pattern.span(row));
        let time = START.checked_add(SignedDuration::from_nanos_i128(since_1970(time.narrow(row))));
        text.clear();
        if time.and_then(|time| BrokenDownTime::from(time).format(pattern, &mut text)).is_err() {
            failed.push(row);
        }
        arena.push(text.as_bytes())?;
        Ok(arena.close())
    })?;
    for row in failed {
        column.states.resize(args.rows, VALUE);
        column.states[row] = ERROR;
    }
    Ok(column)
}

/// Texts as times. The pattern is a literal that the compiler has checked.
pub(crate) fn read([text, pattern]: [Operand<'_>; 2], rows: usize, texts: Texts<'_>) -> Column {
    let format = TimeFormat::parse(characters(texts.get(pattern.span(0))), false).ok();
    checked(text.states().to_vec(), rows, Type::Timestamp, |row| {
        let text = texts.get(text.span(row)).trim_ascii();
        format.as_ref()?.timestamp(text, &mut Days::default(), None).map(i128::from)
    })
}
