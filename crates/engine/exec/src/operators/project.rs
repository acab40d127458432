//! Projection: a column for each expression.

use std::rc::Rc;

use cortado_types::Field;
use cortado_types::batch::VALUE;

use super::expressions::Expressions;
use crate::chunk::{Builder, Chunk, Emit, Vector};
use crate::error::FinalError;

/// Emits the rows of a chunk with these of its columns, and then a column for each expression.
pub fn project(
    (kept, computed): (&[usize], &Expressions),
    chunk: &Chunk,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    computed.evaluate(chunk, &mut |of| {
        let copied = computed.roots.iter().map(|node| of.evaluation.column(*node).copied_bytes());
        if copied.sum::<usize>() > computed.text_bytes {
            return Ok(false);
        }
        let mut projected = of.chunk.pick(kept);
        for node in &computed.roots {
            computed.check(&of, *node, |_| true)?;
            let mut column = of.evaluation.column(*node).clone();
            if column.states.iter().all(|state| *state == VALUE) {
                column.states.clear();
            }
            projected.vectors.push(Rc::new(Vector::owning(column, of.evaluation.texts())));
        }
        emit(projected).map(|()| true)
    })
}

/// Emits a row for each list of expressions that read no column.
pub fn values(rows: &[Expressions], fields: &[Field], emit: Emit<'_>) -> Result<(), FinalError> {
    let (mut all, unit) = (Builder::new(fields), Chunk { rows: 1, vectors: Vec::new() });
    for row in rows {
        project((&[], row), &unit, &mut |row| {
            all.append(&row);
            all.emit_full(emit)
        })?;
    }
    all.emit_rest(emit)
}
