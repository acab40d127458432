//! Divisors, buckets, sizes, and times that are made of numbers.

use cortado_types::calendar::{self, NANOS_PER_DAY, NANOS_PER_SECOND};
use cortado_types::{Numeric, Type, instant};

use crate::kernels::rowwise::Row;

/// The greatest common divisor, by Euclid's algorithm.
pub(crate) fn gcd(mut one: i128, mut other: i128) -> Option<i64> {
    while other != 0 {
        (one, other) = (other, one % other);
    }
    one.abs().try_into().ok()
}

pub(crate) fn lcm(one: i128, other: i128) -> Option<i64> {
    (one * other).abs().checked_div(gcd(one, other)?.into()).unwrap_or(0).try_into().ok()
}

/// Each factorial that fits 128 bits also fits a decimal.
pub(crate) fn factorial(number: i128) -> Option<i128> {
    (1..=number).try_fold(1, i128::checked_mul).filter(|_| number >= 0)
}

/// The arguments are a value, the ends of a range, and the number of its buckets. It is exact unless it has a float.
pub(crate) fn bucket(row: &Row<'_>) -> Option<i128> {
    let count = Some(row.number(3)).filter(|count| (1..i64::MAX.into()).contains(count))?;
    if row.types().contains(&Type::Float) {
        let float = |at| row.numeric(at).map(Numeric::to_float);
        let (value, start, end) = (float(0)?, float(1)?, float(2)?);
        let place = count as f64 * (value - start) / (end - start);
        let place = if value == end { count } else { (place.floor() as i128).clamp(-1, count) };
        return (start != end && (end - start).is_finite()).then_some(place + 1);
    }
    let from_start = |at| row.numeric(at)?.plus(row.numeric(1)?.negated());
    let (passed, width) = (from_start(0)?, from_start(2)?);
    if passed.sign() * width.sign() < 0 {
        return Some(0);
    }
    let (place, _) = passed.times(Numeric::of_decimal(count, 0))?.divided_whole(width)?;
    Some(place.to_decimal(0).map_or(count, |place| place.min(count)) + 1)
}

/// A number of bytes in the first unit of which it has less than 10,240, or in petabytes.
pub(crate) fn size(bytes: i128) -> String {
    let rounded = |power: u32| (2 * bytes / 1_024_i128.pow(power) + bytes.signum()) / 2;
    let mut units = (0..).zip(["bytes", "kB", "MB", "GB", "TB"]);
    let (power, unit) =
        units.find(|(power, _)| rounded(*power).abs() < 10_240).unwrap_or((5, "PB"));
    format!("{} {unit}", rounded(power))
}

/// The nanoseconds of the hours, minutes and seconds from this argument on, rounded to microseconds.
fn clock(row: &Row<'_>, at: usize) -> Option<i64> {
    let (hour, minute, second) = (row.narrow(at), row.narrow(at + 1), row.float(at + 2));
    ((0..=24).contains(&hour) && (0..60).contains(&minute) && (0.0..=60.0).contains(&second))
        .then(|| {
            (hour * 60 + minute) * 60 * NANOS_PER_SECOND + libm::rint(second * 1e6) as i64 * 1_000
        })
        .filter(|nanos| *nanos <= NANOS_PER_DAY)
}

pub(crate) fn time(row: &Row<'_>) -> Option<i128> {
    clock(row, 0).filter(|nanos| *nanos < NANOS_PER_DAY).map(i128::from)
}

pub(crate) fn timestamp(row: &Row<'_>) -> Option<i128> {
    let [year, month, day] = [0, 1, 2].map(|at| u32::try_from(row.narrow(at)).ok());
    let day = calendar::day_number(year.filter(|year| (1..=9_999).contains(year))?, month?, day?)?;
    let (day, nanos) = calendar::carried(day, clock(row, 3)?);
    instant::from_parts(day, nanos).map(i128::from)
}

/// `None` if the number has a fraction, or more than 64 bits.
pub(crate) fn whole(number: Numeric) -> Option<i64> {
    number.to_decimal(0)?.try_into().ok()
}
