//! Picks one of two values for each row.

use super::Operand;
use crate::batch::{Column, ERROR, NULL, Texts, VALUE, Values};

/// The second operand where the first one is true, otherwise the third.
pub(in crate::expr) fn choose([condition, then, other]: [Operand<'_>; 3], rows: usize) -> Column {
    let holds = |row| condition.state(row) == VALUE && condition.narrow(row) != 0;
    let picks: Vec<_> = (0..rows).map(holds).collect();
    let mut column = pick(&picks, then, other);
    if condition.states().contains(&ERROR) {
        column.states.resize(rows, VALUE);
        for (state, condition) in column.states.iter_mut().zip(condition.states()) {
            if *condition == ERROR {
                *state = ERROR;
            }
        }
    }
    column
}

/// The greater or the lesser of two values; a null does not count.
pub(in crate::expr) fn extreme(
    greatest: bool,
    [l, r]: [Operand<'_>; 2],
    rows: usize,
    texts: Texts<'_>,
) -> Column {
    let is_left = |row| match (l.state(row), r.state(row)) {
        (ERROR, _) | (_, NULL) => true,
        (_, ERROR) | (NULL, _) => false,
        _ => {
            let ordering = if l.is_text() {
                texts.get(l.span(row)).cmp(texts.get(r.span(row)))
            } else {
                l.number(row).cmp(&r.number(row))
            };
            ordering.is_ge() == greatest
        }
    };
    let picks: Vec<_> = (0..rows).map(is_left).collect();
    pick(&picks, l, r)
}

/// The first operand where `picks` is true, otherwise the second.
fn pick(picks: &[bool], first: Operand<'_>, second: Operand<'_>) -> Column {
    let sides = || picks.iter().map(|pick| if *pick { first } else { second }).enumerate();
    let states = if first.states().is_empty() && second.states().is_empty() {
        Vec::new()
    } else {
        sides().map(|(row, side)| side.state(row)).collect()
    };
    let values = if first.is_text() || second.is_text() {
        Values::Texts(sides().map(|(row, side)| side.span(row)).collect())
    } else if first.is_wide() || second.is_wide() {
        Values::Wide(sides().map(|(row, side)| side.number(row)).collect())
    } else {
        Values::Numbers(sides().map(|(row, side)| side.narrow(row)).collect())
    };
    Column { values, states }
}
