//! Functions of intervals.

use cortado_types::interval::{DAY, Interval};
use cortado_types::wire::Cell;
use cortado_types::zoned::TimeZone;
use cortado_types::{Type, array, steps};

use super::ROW_STEPS;
use super::rowwise::{Computed, Row, value};
use super::texts::RESULT_BYTES;
use crate::function::Unit;
use crate::unit;

/// The zone in which the time in the second argument has its days.
pub(crate) fn zone_of(row: &Row<'_>) -> TimeZone {
    row.zone(0).filter(|_| row.types()[1] == Type::Timestamp).cloned().unwrap_or(TimeZone::UTC)
}

/// The arguments are years, months, weeks, days, hours, minutes and seconds.
pub(crate) fn make<'a>(row: &Row<'a>) -> Computed<'a> {
    let [years, months, weeks, days, hours, minutes, micros] =
        std::array::from_fn(|at| row.number(at));
    let nanos =
        micros.checked_mul(1_000)?.checked_add((60 * hours + minutes) * Unit::Minute.nanos())?;
    value(Interval::new(12 * years + months, 7 * weeks + days, nanos)?.encode()?)
}

/// Its nanoseconds, if a year has 365.25 days.
pub(crate) fn epoch(interval: Interval) -> i128 {
    interval.length() + i128::from(interval.months / 12) * 21 * DAY / 4
}

/// The part with the name in the second argument. Seconds and less are the microseconds of the minute.
pub(crate) fn part<'a>(row: &Row<'a>) -> Computed<'a> {
    let Interval { months, days, nanos } = row.interval(0)?;
    match unit::unit(row.text(1))? {
        Unit::Year => value(months / 12),
        Unit::Quarter => value(months % 12 / 3 + 1),
        Unit::Month => value(months % 12),
        Unit::Week => None,
        Unit::Day => value(days),
        Unit::Hour => value(nanos / Unit::Hour.nanos()),
        Unit::Minute => value(nanos / Unit::Minute.nanos() % 60),
        Unit::Second | Unit::Millisecond | Unit::Microsecond => {
            value(nanos % Unit::Minute.nanos() / 1_000)
        }
    }
}

pub(crate) fn truncate<'a>(row: &Row<'a>) -> Computed<'a> {
    let interval = row.interval(0)?;
    let months = |step| Interval { months: interval.months / step * step, ..Interval::default() };
    let truncated = match unit::unit(row.text(1))? {
        Unit::Year => months(12),
        Unit::Quarter => months(3),
        Unit::Month => months(1),
        Unit::Week => return None,
        Unit::Day => Interval { nanos: 0, ..interval },
        unit => Interval { nanos: interval.nanos - interval.nanos % unit.nanos(), ..interval },
    };
    value(truncated.encode()?)
}

/// The arguments are the zone, the start, the end and the step. Each time is the one before it plus the step.
pub(crate) fn series<'a>(row: &Row<'a>) -> Computed<'a> {
    let (zone, step, mut times) = (zone_of(row), row.interval(3)?, Vec::new());
    let (direction, mut next) =
        (Some(step.length().cmp(&0)).filter(|direction| direction.is_ne())?, Some(row.narrow(1)));
    while let Some(time) =
        next.filter(|time| time.cmp(&row.narrow(2)) != direction && times.len() <= RESULT_BYTES)
    {
        steps::take(ROW_STEPS).ok()?;
        array::push(Some(Cell::Number(time.into())), &mut times);
        next = step.after_in(time, &zone);
    }
    value(times)
}

/// Whether two spans of time overlap. A span has its start, and not its end. Its ends come in any order.
pub(crate) fn overlap(row: &Row<'_>) -> Option<bool> {
    let span = |at| match (row.cell(at), row.cell(at + 1)) {
        (Some(one), Some(other)) => Some((one.min(other), Some(one.max(other)))),
        (one, other) => Some((one.or(other)?, None)),
    };
    let (one, other) = (span(0)?, span(2)?);
    let (first, second) = (one.min(other), one.max(other));
    if first.0 < second.0 && second.0 < first.1? {
        return Some(true);
    }
    first.1.and(second.1).map(|_| first.0 == second.0)
}
