//! The inner loops: one operation over whole columns.
//!
//! They can be [interrupted](steps). Taking a text from an operand counts its bytes, and the loops over rows here look for an
//! interruption. So a kernel counts steps itself only where the work for one row is more than linear.

pub(super) mod arithmetic;
pub(super) mod arrays;
pub(super) mod casts;
pub(super) mod choices;
pub(super) mod conditions;
pub(super) mod dates;
pub(super) mod intervals;
pub(super) mod json;
pub(super) mod numbers;
pub(super) mod numerics;
pub(super) mod rowwise;
pub(super) mod searches;
pub(super) mod texts;
pub(super) mod times;

use std::borrow::Cow;

use cortado_types::batch::{Column, ERROR, Span, VALUE, Values};
use cortado_types::{Type, steps};

/// The numbers of 38 digits end here.
const LIMIT: u128 = 10u128.pow(cortado_types::decimal::MAX_DIGITS as u32);

/// The steps of a row beside those for its texts. Shorter texts count as nothing.
pub(super) const ROW_STEPS: usize = 64;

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

    pub(super) fn to_column(self, rows: usize) -> Column {
        let values = match self {
            Self::Column(column) => return column.clone(),
            Self::Number(number) => Values::repeated(number, rows),
            Self::Text(span) => Values::Texts(vec![span; rows]),
        };
        Column { values, states: Vec::new() }
    }

    pub(super) fn state(&self, row: usize) -> u8 {
        self.states().get(row).copied().unwrap_or(VALUE)
    }

    fn column(&self) -> Option<&[i64]> {
        match self {
            Self::Column(Column { values: Values::Numbers(values), .. }) => Some(values),
            _ => None,
        }
    }

    /// The numbers of all rows, if no value needs 128 bits.
    fn all_narrow(&self, rows: usize) -> Cow<'_, [i64]> {
        self.column().map_or_else(|| vec![self.narrow(0); rows].into(), Cow::from)
    }

    /// The states of all rows.
    fn all_states(&self, rows: usize) -> Cow<'_, [u8]> {
        match self.states() {
            [] => vec![VALUE; rows].into(),
            states => states.into(),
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

    /// The text of a row, which is about to be read.
    #[inline]
    pub(crate) fn span(&self, row: usize) -> Span {
        let span = self.unread_span(row);
        let len = span.1.saturating_sub(span.0) as usize;
        if len > ROW_STEPS {
            // The loop over the rows ends at an interruption.
            let _ = steps::take(len);
        }
        span
    }

    #[inline]
    fn unread_span(&self, row: usize) -> Span {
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

/// The worst state of all operands, for each row.
pub(super) fn worst(operands: &[Operand<'_>]) -> Vec<u8> {
    let mut states = Vec::new();
    for operand in operands {
        if states.is_empty() {
            states = operand.states().to_vec();
        } else if !operand.states().is_empty() {
            states.iter_mut().zip(operand.states()).for_each(|(to, from)| *to = *from.max(to));
        }
    }
    states
}

/// Applies `f` to numbers of 64 bits, with a loop per shape so that the compiler can vectorise it.
#[inline]
fn zip(
    l: Operand<'_>,
    r: Operand<'_>,
    rows: usize,
    mut f: impl FnMut(i64, i64) -> i64,
) -> Vec<i64> {
    match (l.column(), r.column()) {
        (Some(left), Some(right)) => left.iter().zip(right).map(|(l, r)| f(*l, *r)).collect(),
        (Some(left), None) => {
            let right = r.narrow(0);
            left.iter().map(|l| f(*l, right)).collect()
        }
        (None, Some(right)) => {
            let left = l.narrow(0);
            right.iter().map(|r| f(left, *r)).collect()
        }
        (None, None) => vec![f(l.narrow(0), r.narrow(0)); rows],
    }
}

pub(super) fn map(operand: Operand<'_>, rows: usize, f: impl Fn(i64) -> i64) -> Column {
    let values = zip(operand, Operand::Number(0), rows, |value, _| f(value));
    numbers(values, operand.states().to_vec())
}

/// Whether `f` holds, for the rows that have a value.
#[inline]
fn truths(states: Vec<u8>, rows: usize, f: impl Fn(usize) -> bool) -> Column {
    let f = |row| steps::take(1).is_ok() && f(row);
    let values = if states.is_empty() {
        (0..rows).map(|row| i64::from(f(row))).collect()
    } else {
        states.iter().enumerate().map(|(row, state)| i64::from(*state == VALUE && f(row))).collect()
    };
    numbers(values, states)
}

/// Turns the values of the rows for which `fails` holds into errors.
fn fail_where(mut column: Column, rows: usize, fails: impl Fn(usize) -> bool) -> Column {
    for row in 0..rows {
        if fails(row) && column.state(row) == VALUE {
            column.states.resize(rows, VALUE);
            column.states[row] = ERROR;
        }
    }
    column
}

/// The characters of a text. Columns have texts that were checked to be UTF-8.
fn characters(text: &[u8]) -> &str {
    simdutf8::basic::from_utf8(text).unwrap_or_default()
}

/// The number of characters: it counts the bytes that begin one.
fn count(text: &[u8]) -> usize {
    text.iter().filter(|byte| **byte & 0xc0 != 0x80).count()
}

/// The numbers that `f` gives for the rows that have a value. `None` is an error, and so is a number beyond the type.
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
        if steps::take(1).is_err() {
            break;
        }
        let result = f(row);
        match result.map(|result| (result, i64::try_from(result))) {
            Some((_, Ok(result))) => *value = result,
            Some((result, Err(_)))
                if ty == Type::Uuid || (!whole && result.unsigned_abs() < LIMIT) =>
            {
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
