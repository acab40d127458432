//! Comparisons and logic.

use cortado_types::batch::{Column, ERROR, NULL, Span, Texts, VALUE, Values};
use cortado_types::steps;

use super::{Operand, combine, numbers, truths, zip};
use crate::program::Comparison;

pub(crate) fn compare(
    op: Comparison,
    l: Operand<'_>,
    r: Operand<'_>,
    rows: usize,
    texts: Texts<'_>,
) -> Column {
    let states = combine(l, r);
    if l.is_text() {
        return match op {
            Comparison::Equal => equal_texts(true, [l, r], states, rows, texts),
            Comparison::NotEqual => equal_texts(false, [l, r], states, rows, texts),
            _ => truths(states, rows, |row| {
                holds(op, texts.get(l.span(row)), texts.get(r.span(row)))
            }),
        };
    }
    if l.is_wide() || r.is_wide() {
        return truths(states, rows, |row| holds(op, l.number(row), r.number(row)));
    }
    let values = match op {
        Comparison::Less => zip(l, r, rows, |l, r| i64::from(l < r)),
        Comparison::LessEqual => zip(l, r, rows, |l, r| i64::from(l <= r)),
        Comparison::Equal => zip(l, r, rows, |l, r| i64::from(l == r)),
        Comparison::NotEqual => zip(l, r, rows, |l, r| i64::from(l != r)),
        Comparison::GreaterEqual => zip(l, r, rows, |l, r| i64::from(l >= r)),
        Comparison::Greater => zip(l, r, rows, |l, r| i64::from(l > r)),
    };
    numbers(values, states)
}

fn holds<T: Ord>(op: Comparison, l: T, r: T) -> bool {
    let ordering = l.cmp(&r);
    match op {
        Comparison::Less => ordering.is_lt(),
        Comparison::LessEqual => ordering.is_le(),
        Comparison::Equal => ordering.is_eq(),
        Comparison::NotEqual => ordering.is_ne(),
        Comparison::GreaterEqual => ordering.is_ge(),
        Comparison::Greater => ordering.is_gt(),
    }
}

/// Whether texts are equal or, without `wanted`, different.
fn equal_texts(
    wanted: bool,
    [l, r]: [Operand<'_>; 2],
    states: Vec<u8>,
    rows: usize,
    texts: Texts<'_>,
) -> Column {
    let (spans, literal) = match (l, r) {
        (Operand::Column(Column { values: Values::Texts(spans), .. }), Operand::Text(literal))
        | (Operand::Text(literal), Operand::Column(Column { values: Values::Texts(spans), .. })) => {
            (spans, texts.get(literal))
        }
        _ => {
            let equal = |row| texts.get(l.span(row)) == texts.get(r.span(row));
            return truths(states, rows, |row| equal(row) == wanted);
        }
    };
    // Most texts differ in their length or in their first eight bytes, and those are compared without a branch.
    let known = literal.len().min(8);
    let mut first = [0; 8];
    first[..known].copy_from_slice(&literal[..known]);
    let first = u64::from_le_bytes(first);
    let mask = u64::MAX.checked_shr(64 - 8 * known as u32).unwrap_or(0);
    let equal = |span: Span| {
        let Some(start) = texts.onwards(span).first_chunk() else {
            return texts.get(span) == literal;
        };
        let alike = ((span.1 - span.0) as usize == literal.len())
            & (u64::from_le_bytes(*start) & mask == first);
        if literal.len() == known {
            alike
        } else {
            alike && steps::take(literal.len()).is_ok() && texts.get(span) == literal
        }
    };
    truths(states, rows, |row| equal(spans[row]) == wanted)
}

/// Whether two values are equal or both null.
pub(crate) fn same([l, r]: [Operand<'_>; 2], rows: usize, texts: Texts<'_>) -> Column {
    let equal = compare(Comparison::Equal, l, r, rows, texts);
    if equal.states.is_empty() {
        return equal;
    }
    truths(errors(&equal.states), rows, |row| match equal.state(row) {
        VALUE => Operand::Column(&equal).narrow(row) != 0,
        _ => l.state(row) == r.state(row),
    })
}

/// `and` (dominant value 0) and `or` (dominant value 1): the dominant value wins over null and
/// error, an error wins over null.
pub(crate) fn logic(l: Operand<'_>, r: Operand<'_>, rows: usize, dominant: i64) -> Column {
    if l.states().is_empty() && r.states().is_empty() {
        let values = if dominant == 0 {
            zip(l, r, rows, |l, r| l & r)
        } else {
            zip(l, r, rows, |l, r| l | r)
        };
        return numbers(values, Vec::new());
    }
    let mut won = vec![false; rows];
    for side in [l, r] {
        let (values, states) = (side.all_narrow(rows), side.all_states(rows));
        for ((won, value), state) in won.iter_mut().zip(&*values).zip(&*states) {
            *won |= (*state == VALUE) & (*value == dominant);
        }
    }
    let mut states = combine(l, r);
    states.iter_mut().zip(&won).for_each(|(state, won)| *state = if *won { VALUE } else { *state });
    numbers(won.iter().map(|won| dominant ^ i64::from(!won)).collect(), states)
}

pub(crate) fn may_hold(condition: Operand<'_>, rows: usize) -> Column {
    let mut values = condition.all_narrow(rows).into_owned();
    for (value, state) in values.iter_mut().zip(condition.states()) {
        *value = if *state == VALUE { *value } else { i64::from(*state == ERROR) };
    }
    numbers(values, Vec::new())
}

pub(crate) fn is_null(operand: Operand<'_>, rows: usize) -> Column {
    let states = operand.states();
    if states.is_empty() {
        return numbers(vec![0; rows], Vec::new());
    }
    numbers(states.iter().map(|state| i64::from(*state == NULL)).collect(), errors(states))
}

/// The states of a result that is never null.
fn errors(states: &[u8]) -> Vec<u8> {
    let error = |state: &u8| if *state == ERROR { ERROR } else { VALUE };
    if states.contains(&ERROR) { states.iter().map(error).collect() } else { Vec::new() }
}
