//! Parts of dates, and calculations with them.

use cortado_types::batch::Column;
use cortado_types::{Type, calendar, instant};

use super::{Operand, checked, combine, map, numbers, worst};
use crate::program::DatePart;

/// Parts of dates. Neighbouring rows mostly have the same day, so it keeps the last one.
pub(crate) fn part(part: DatePart, operand: Operand<'_>, rows: usize) -> Column {
    if part == DatePart::Year {
        return map(operand, rows, year);
    }
    let of_day = part_of_day(part);
    let mut last_day = 0;
    let mut last = of_day(last_day);
    let values = (0..rows).map(|row| {
        let day = operand.narrow(row);
        if day != last_day {
            last_day = day;
            last = of_day(day);
        }
        last
    });
    numbers(values.collect(), operand.states().to_vec())
}

/// The function that gives this part of a day. Rows do not choose it again.
fn part_of_day(part: DatePart) -> fn(i64) -> i64 {
    use calendar::{civil_from_days, day_of_year};
    match part {
        DatePart::Year => year,
        DatePart::Month => |day| civil_from_days(day).1,
        DatePart::Day => |day| civil_from_days(day).2,
        DatePart::Half => |day| (civil_from_days(day).1 - 1) / 6 + 1,
        DatePart::Quarter => |day| (civil_from_days(day).1 - 1) / 3 + 1,
        DatePart::YearMonth => |day| {
            let (year, month, _) = civil_from_days(day);
            year * 12 + month - 1
        },
        DatePart::YearHalf => |day| {
            let (year, month, _) = civil_from_days(day);
            year * 2 + (month - 1) / 6
        },
        DatePart::DayOfYear => day_of_year,
        DatePart::DayOfWeek => |day| (day + 4).rem_euclid(7),
        DatePart::IsoDayOfWeek => |day| day_from_monday(day) + 1,
        // The Thursday of a week decides to which year it belongs.
        DatePart::Week => |day| (day_of_year(day - day_from_monday(day) + 3) + 6) / 7,
        DatePart::IsoYear => |day| civil_from_days(day - day_from_monday(day) + 3).0,
    }
}

/// Days since the last Monday: 1970-01-01 was a Thursday.
pub(super) fn day_from_monday(day: i64) -> i64 {
    (day + 3).rem_euclid(7)
}

/// The year of a day, without a branch (Neri and Schneider, "Euclidean affine functions and their application to
/// calendar algorithms", 2022).
fn year(day: i64) -> i64 {
    // It counts from 1 March of the year -400.
    let quarters = (day as u32).wrapping_add(719_468 + 146_097).wrapping_mul(4) | 3;
    let century = quarters / 146_097;
    let product = 2_939_745 * u64::from((quarters % 146_097) | 3);
    let day_from_march = product as u32 / 2_939_745 / 4;
    i64::from(100 * century + (product >> 32) as u32 + u32::from(day_from_march >= 306)) - 400
}

pub(crate) fn add_days([date, days]: [Operand<'_>; 2], rows: usize) -> Column {
    checked(combine(date, days), rows, Type::Date, |row| {
        let day = date.narrow(row).checked_add(days.narrow(row))?;
        instant::is_day(day).then_some(i128::from(day))
    })
}

/// The day of a year, a month and a day of the month.
pub(crate) fn make(operands: [Operand<'_>; 3], rows: usize) -> Column {
    checked(worst(&operands), rows, Type::Date, |row| {
        let [year, month, day] = operands.map(|part| u32::try_from(part.narrow(row)).ok());
        let year = year.filter(|year| *year <= 9_999)?;
        calendar::day_number(year, month?, day?).map(i128::from)
    })
}

#[cfg(test)]
mod tests {
    use jiff::{ToSpan, civil};

    use super::*;

    #[test]
    fn parts_and_months_are_those_of_the_calendar() {
        let first = calendar::days_from_civil(1, 1, 1);
        let last = calendar::days_from_civil(9998, 12, 31);
        let mut date = civil::date(1, 1, 1);
        // Steps of 11 days meet each day of the week, of the month and of leap years.
        for day in (first..=last).step_by(11) {
            let part = |part| part_of_day(part)(day);
            assert_eq!(part(DatePart::Year), i64::from(date.year()), "{date}");
            let week = date.iso_week_date();
            assert_eq!(part(DatePart::Week), i64::from(week.week()), "{date}");
            assert_eq!(part(DatePart::IsoYear), i64::from(week.year()), "{date}");
            assert_eq!(part(DatePart::DayOfYear), i64::from(date.day_of_year()), "{date}");
            assert_eq!(
                (part(DatePart::IsoDayOfWeek), part(DatePart::DayOfWeek)),
                (
                    i64::from(date.weekday().to_monday_one_offset()),
                    i64::from(date.weekday().to_sunday_zero_offset())
                )
            );
            let months = day % 25 - 12;
            let moved = date.checked_add(months.months()).ok().filter(|date| date.year() >= 0);
            let expected = moved.map(|date| {
                calendar::days_from_civil(
                    date.year() as u32,
                    date.month() as u32,
                    date.day() as u32,
                )
            });
            assert_eq!(calendar::add_months(day, months), expected, "{date} + {months} months");
            date += 11.days();
        }
    }
}
