//! Repeats rows for the values of their sets. The values are made chunk by chunk, so a series may have any length.

use std::iter::successors;

use cortado_logical::{Expansion, Set};
use cortado_types::array::{self, Item};
use cortado_types::wire::Cell;
use cortado_types::{Field, Numeric, SqlState};

use crate::chunk::{Builder, Chunk, Emit};
use crate::error::FinalError;
use crate::spill::Space;

/// Emits the `kept` columns of a chunk, and then those of an expansion whose arguments are places in the chunk.
/// `fields` are all of these.
pub fn expand(
    (kept, expansion): (&[usize], &Expansion),
    fields: &[Field],
    chunk: &Chunk,
    space: &Space<'_>,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    let (mut added, mut rows) = (Builder::new(&fields[kept.len()..]), Vec::new());
    let mut flush = |added: &mut Builder, rows: &mut Vec<u32>| {
        space.between()?;
        let mut all = chunk.pick(kept).gather(&std::mem::take(rows));
        all.vectors.extend(added.take().vectors);
        emit(all)
    };
    let (mut sets, mut values) = (Vec::new(), Vec::new());
    for row in 0..chunk.rows {
        sets.clear();
        for (_, set) in &expansion.sets {
            sets.push(members(*set, chunk, row)?.map(Iterator::fuse));
        }
        for ordinality in 1.. {
            values.clear();
            for set in &mut sets {
                values.push(set.as_mut().and_then(Iterator::next).transpose()?);
            }
            let has_values = values.iter().any(Option::is_some);
            if !(has_values || ordinality == 1 && expansion.keeps_empty) {
                break;
            }
            let cells = values.iter().map(|value| value.as_ref()?.as_ref().map(Item::cell));
            added.push(cells.chain([has_values.then_some(Cell::Number(ordinality))]));
            rows.push(row as u32);
            if added.is_full() {
                flush(&mut added, &mut rows)?;
            }
        }
    }
    if rows.is_empty() { Ok(()) } else { flush(&mut added, &mut rows) }
}

/// The values of a set, which may be null.
type Members<'c> = Box<dyn Iterator<Item = Result<Option<Item<'c>>, FinalError>> + 'c>;

/// `None` if an argument is null.
fn members(set: Set, chunk: &Chunk, row: usize) -> Result<Option<Members<'_>>, FinalError> {
    use Cell::{Number, Text};
    let cell = |column: usize| chunk.vectors[column].cell(row);
    match set {
        Set::Items(array) => match cell(array) {
            Some(Text(array)) => Ok(Some(Box::new(array::items(array).map(Ok)))),
            _ => Ok(None),
        },
        Set::Series(arguments) => match arguments.map(cell) {
            [Some(Number(start)), Some(Number(end)), Some(Number(step))] => {
                numbers(start, end, step).map(Some)
            }
            [Some(Text(start)), Some(Text(end)), Some(Text(step))] => {
                numerics(start, end, step).map(Some)
            }
            _ => Ok(None),
        },
    }
}

fn numbers<'c>(start: i128, end: i128, step: i128) -> Result<Members<'c>, FinalError> {
    let beyond = direction(step)?;
    let all = successors(Some(start), move |last| last.checked_add(step));
    Ok(Box::new(
        all.take_while(move |next| next.cmp(&end) != beyond)
            .map(|next| Ok(Some(Item::Number(next)))),
    ))
}

/// The bytes of numerics have their order.
fn numerics<'c>(start: &[u8], end: &'c [u8], step: &[u8]) -> Result<Members<'c>, FinalError> {
    let step = Numeric::decode(step).ok_or(FinalError::Damaged)?;
    let (beyond, mut next) = (direction(step.sign())?, Numeric::decode(start));
    Ok(Box::new(std::iter::from_fn(move || {
        let Some(value) = next else {
            let message = "a number of generate_series has too many digits; round its arguments";
            return Some(Err(FinalError::Rows(SqlState::OUT_OF_RANGE.with(message))));
        };
        let item = Item::from(value);
        next = value.plus(step);
        (item.bytes().cmp(end) != beyond).then_some(Ok(Some(item)))
    })))
}

fn direction(step: i128) -> Result<std::cmp::Ordering, FinalError> {
    if step == 0 {
        let message = "the step of generate_series can't be zero";
        return Err(FinalError::Rows(SqlState::INVALID_ARGUMENT.with(message)));
    }
    Ok(step.cmp(&0))
}
