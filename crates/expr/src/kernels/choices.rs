//! Picks one of two values for each row.

use cortado_types::batch::{Column, ERROR, NULL, VALUE, Values};
use cortado_types::steps;

use super::Operand;
use crate::arguments::Arguments;

/// The second operand where the first one is true, otherwise the third.
pub(crate) fn choose([condition, then, other]: [Operand<'_>; 3], rows: usize) -> Column {
    let mut picks: Vec<_> = condition.all_narrow(rows).iter().map(|value| *value != 0).collect();
    picks.iter_mut().zip(condition.states()).for_each(|(pick, state)| *pick &= *state == VALUE);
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

/// The first operand where it is not null, otherwise the second.
pub(crate) fn coalesce(l: Operand<'_>, r: Operand<'_>, rows: usize) -> Column {
    let picks: Vec<_> = l.all_states(rows).iter().map(|state| *state != NULL).collect();
    pick(&picks, l, r)
}

/// The greater or the lesser of two values; a null does not count.
pub(crate) fn extreme(greatest: bool, args: &Arguments<'_>) -> Column {
    let ([l, r], rows, texts) = (args.take(), args.rows, args.texts);
    let is_left = |row| match (l.state(row), r.state(row)) {
        (ERROR, _) | (_, NULL) => true,
        (_, ERROR) | (NULL, _) => false,
        _ if steps::take(1).is_err() => true,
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
    let rows = picks.len();
    let sides = || picks.iter().map(|pick| if *pick { first } else { second }).enumerate();
    let mut states = Vec::new();
    if !(first.states().is_empty() && second.states().is_empty()) {
        states = select(picks, &first.all_states(rows), &second.all_states(rows));
    }
    if states.iter().all(|state| *state == VALUE) {
        states.clear();
    }
    let values = if first.is_text() || second.is_text() {
        Values::Texts(sides().map(|(row, side)| side.unread_span(row)).collect())
    } else if first.is_wide() || second.is_wide() {
        Values::Wide(sides().map(|(row, side)| side.number(row)).collect())
    } else {
        Values::Numbers(select(picks, &first.all_narrow(rows), &second.all_narrow(rows)))
    };
    Column { values, states }
}

fn select<T: Copy>(picks: &[bool], first: &[T], second: &[T]) -> Vec<T> {
    let pairs = first.iter().copied().zip(second.iter().copied());
    picks
        .iter()
        .zip(pairs)
        .map(|(pick, (first, second))| if *pick { first } else { second })
        .collect()
}
