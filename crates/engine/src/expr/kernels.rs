//! The inner loops: one operation over whole columns.

pub(super) mod casts;
pub(super) mod choices;
pub(super) mod numbers;
pub(super) mod texts;
pub(super) mod times;

use super::program::{Arithmetic, Comparison, DatePart};
use crate::batch::{Column, ERROR, NULL, Span, Texts, VALUE, Values};
use crate::types::Type;
use crate::{calendar, number};

/// The numbers of 38 digits end here.
const LIMIT: u128 = 10u128.pow(crate::decimal::MAX_DIGITS as u32);

/// A column, or one value for every row.
#[derive(Clone, Copy)]
pub(super) enum Operand<'a> {
    Number(i128),
    Text(Span),
    Column(&'a Column),
}

impl Operand<'_> {
    pub(super) fn states(&self) -> &[u8] {
        match self {
            Self::Column(column) => &column.states,
            _ => &[],
        }
    }

    fn state(&self, row: usize) -> u8 {
        self.states().get(row).copied().unwrap_or(VALUE)
    }

    fn column(&self) -> Option<&[i64]> {
        match self {
            Self::Column(Column { values: Values::Numbers(values), .. }) => Some(values),
            _ => None,
        }
    }

    /// Whether a value may need 128 bits.
    fn is_wide(&self) -> bool {
        match self {
            Self::Number(value) => i64::try_from(*value).is_err(),
            Self::Column(column) => matches!(column.values, Values::Wide(_)),
            Self::Text(_) => false,
        }
    }

    /// The number of a row; the compiler has checked that the operand has numbers.
    pub(super) fn number(&self, row: usize) -> i128 {
        match self {
            Self::Number(value) => *value,
            Self::Column(Column { values: Values::Numbers(values), .. }) => i128::from(values[row]),
            Self::Column(Column { values: Values::Wide(values), .. }) => values[row],
            _ => 0,
        }
    }

    /// The number of a row, if no value needs 128 bits.
    pub(super) fn narrow(&self, row: usize) -> i64 {
        match self {
            Self::Number(value) => *value as i64,
            Self::Column(Column { values: Values::Numbers(values), .. }) => values[row],
            _ => 0,
        }
    }

    fn span(&self, row: usize) -> Span {
        match self {
            Self::Text(span) => *span,
            Self::Column(Column { values: Values::Texts(spans), .. }) => spans[row],
            _ => (0, 0),
        }
    }

    fn is_text(&self) -> bool {
        matches!(self, Self::Text(_) | Self::Column(Column { values: Values::Texts(_), .. }))
    }
}

fn numbers(values: Vec<i64>, states: Vec<u8>) -> Column {
    Column { values: Values::Numbers(values), states }
}

/// For each row, the worse state of both sides.
pub(super) fn combine(l: Operand<'_>, r: Operand<'_>) -> Vec<u8> {
    match (l.states(), r.states()) {
        ([], states) | (states, []) => states.to_vec(),
        (left, right) => left.iter().zip(right).map(|(l, r)| *l.max(r)).collect(),
    }
}

/// Applies `f` to every number, with a loop per shape so that the compiler can vectorise it.
fn zip(l: Operand<'_>, r: Operand<'_>, rows: usize, f: impl Fn(i64, i64) -> i64) -> Vec<i64> {
    match (l.column(), r.column()) {
        (Some(left), Some(right)) => left.iter().zip(right).map(|(l, r)| f(*l, *r)).collect(),
        (Some(left), None) => {
            let right = r.narrow(0);
            left.iter().map(|l| f(*l, right)).collect()
        }
        _ => (0..rows).map(|row| f(l.narrow(row), r.narrow(row))).collect(),
    }
}

/// Compares every number, with 64 bits if they suffice.
fn zip_ordered(
    l: Operand<'_>,
    r: Operand<'_>,
    rows: usize,
    narrow: impl Fn(i64, i64) -> bool,
    wide: impl Fn(&i128, &i128) -> bool,
) -> Vec<i64> {
    if l.is_wide() || r.is_wide() {
        return (0..rows).map(|row| i64::from(wide(&l.number(row), &r.number(row)))).collect();
    }
    zip(l, r, rows, |l, r| i64::from(narrow(l, r)))
}

pub(super) fn compare(
    op: Comparison,
    l: Operand<'_>,
    r: Operand<'_>,
    rows: usize,
    texts: Texts<'_>,
) -> Column {
    let states = combine(l, r);
    if l.is_text() {
        let compare = |row| {
            let ordering = texts.get(l.span(row)).cmp(texts.get(r.span(row)));
            i64::from(match op {
                Comparison::Less => ordering.is_lt(),
                Comparison::LessEqual => ordering.is_le(),
                Comparison::Equal => ordering.is_eq(),
                Comparison::NotEqual => ordering.is_ne(),
                Comparison::GreaterEqual => ordering.is_ge(),
                Comparison::Greater => ordering.is_gt(),
            })
        };
        let valid = |row: usize| states.get(row).is_none_or(|state| *state == VALUE);
        let values = (0..rows).map(|row| if valid(row) { compare(row) } else { 0 }).collect();
        return numbers(values, states);
    }
    let values = match op {
        Comparison::Less => zip_ordered(l, r, rows, |l, r| l < r, i128::lt),
        Comparison::LessEqual => zip_ordered(l, r, rows, |l, r| l <= r, i128::le),
        Comparison::Equal => zip_ordered(l, r, rows, |l, r| l == r, i128::eq),
        Comparison::NotEqual => zip_ordered(l, r, rows, |l, r| l != r, i128::ne),
        Comparison::GreaterEqual => zip_ordered(l, r, rows, |l, r| l >= r, i128::ge),
        Comparison::Greater => zip_ordered(l, r, rows, |l, r| l > r, i128::gt),
    };
    numbers(values, states)
}

/// `and` (dominant value 0) and `or` (dominant value 1): the dominant value wins over null and
/// error, an error wins over null.
pub(super) fn logic(l: Operand<'_>, r: Operand<'_>, rows: usize, dominant: i64) -> Column {
    if l.states().is_empty() && r.states().is_empty() {
        let values = if dominant == 0 {
            zip(l, r, rows, |l, r| l & r)
        } else {
            zip(l, r, rows, |l, r| l | r)
        };
        return numbers(values, Vec::new());
    }
    let decided =
        |side: &Operand<'_>, row| side.state(row) == VALUE && side.narrow(row) == dominant;
    let (mut values, mut states) = (Vec::with_capacity(rows), Vec::with_capacity(rows));
    for row in 0..rows {
        let won = decided(&l, row) || decided(&r, row);
        values.push(if won { dominant } else { 1 - dominant });
        states.push(if won { VALUE } else { l.state(row).max(r.state(row)) });
    }
    numbers(values, states)
}

pub(super) fn map(operand: Operand<'_>, rows: usize, f: impl Fn(i64) -> i64) -> Column {
    let values = zip(operand, Operand::Number(0), rows, |value, _| f(value));
    numbers(values, operand.states().to_vec())
}

pub(super) fn is_null(operand: Operand<'_>, rows: usize) -> Column {
    let states = operand.states();
    if states.is_empty() {
        return numbers(vec![0; rows], Vec::new());
    }
    let values = states.iter().map(|state| i64::from(*state == NULL)).collect();
    let errors = states.contains(&ERROR);
    let error = |state: &u8| if *state == ERROR { ERROR } else { VALUE };
    numbers(values, if errors { states.iter().map(error).collect() } else { Vec::new() })
}

pub(super) fn coalesce(l: Operand<'_>, r: Operand<'_>, rows: usize) -> Column {
    let pick = |row| if l.state(row) == NULL { r } else { l };
    let states = if l.states().is_empty() {
        Vec::new()
    } else {
        (0..rows).map(|row| pick(row).state(row)).collect()
    };
    let values = if l.is_text() {
        Values::Texts((0..rows).map(|row| pick(row).span(row)).collect())
    } else if l.is_wide() || r.is_wide() {
        Values::Wide((0..rows).map(|row| pick(row).number(row)).collect())
    } else {
        Values::Numbers((0..rows).map(|row| pick(row).narrow(row)).collect())
    };
    Column { values, states }
}

/// Calculates in 128 bits; a whole number beyond 64 bits or a decimal beyond 38 digits is an error. A
/// quotient first multiplies its numerator by `10^shift`.
pub(super) fn arithmetic(
    op: Arithmetic,
    l: Operand<'_>,
    r: Operand<'_>,
    rows: usize,
    shift: u8,
    ty: Type,
) -> Column {
    let factor = number::power_of_ten(shift);
    checked(combine(l, r), rows, ty, |row| {
        let (l, r) = (l.number(row), r.number(row));
        match op {
            Arithmetic::Add => l.checked_add(r),
            Arithmetic::Subtract => l.checked_sub(r),
            Arithmetic::Multiply => l.checked_mul(r),
            Arithmetic::Remainder => l.checked_rem(r),
            Arithmetic::Divide => number::quotient(l, factor?, r),
        }
    })
}

pub(super) fn rescale(operand: Operand<'_>, rows: usize, factor: i128, ty: Type) -> Column {
    let states = operand.states().to_vec();
    checked(states, rows, ty, |row| operand.number(row).checked_mul(factor))
}

/// Multiplies mantissas so that they can be compared with those of more fractional digits. What leaves 128
/// bits stays at their end: that is beyond the other side, which has at most 38 digits.
pub(super) fn align(operand: Operand<'_>, rows: usize, factor: i128) -> Column {
    let aligned = |row| operand.number(row).saturating_mul(factor);
    let narrow = (0..rows).map(|row| i64::try_from(aligned(row))).collect();
    let values = match narrow {
        Ok(values) => Values::Numbers(values),
        Err(_) => Values::Wide((0..rows).map(aligned).collect()),
    };
    Column { values, states: operand.states().to_vec() }
}

fn checked(
    mut states: Vec<u8>,
    rows: usize,
    ty: Type,
    f: impl Fn(usize) -> Option<i128>,
) -> Column {
    let whole = ty == Type::Int;
    let mut values = vec![0; rows];
    let mut wide = Vec::new();
    for (row, value) in values.iter_mut().enumerate() {
        if states.get(row).is_some_and(|state| *state != VALUE) {
            continue;
        }
        let result = f(row);
        match result.map(|result| (result, i64::try_from(result))) {
            Some((_, Ok(result))) => *value = result,
            Some((result, Err(_))) if !whole && result.unsigned_abs() < LIMIT => {
                wide.push((row, result));
            }
            _ => {
                states.resize(rows, VALUE);
                states[row] = ERROR;
            }
        }
    }
    Column { values: Values::widened(values, &wide), states }
}

/// Parts of dates. Neighbouring rows mostly have the same day, so it keeps the last one.
pub(super) fn date_part(part: DatePart, operand: Operand<'_>, rows: usize) -> Column {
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
        DatePart::Year => |day| civil_from_days(day).0,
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
fn day_from_monday(day: i64) -> i64 {
    (day + 3).rem_euclid(7)
}
