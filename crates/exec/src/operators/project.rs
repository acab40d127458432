//! Projection: a column for each expression.

use std::rc::Rc;

use cortado_types::Field;
use cortado_types::batch::VALUE;

use super::expressions::Expressions;
use crate::chunk::{Builder, Chunk, Emit, Vector};
use crate::error::FinalError;

/// Emits the rows of a chunk with these of its columns, and then a column for each expression.
pub fn project(
    columns: (&[usize], &Expressions),
    chunk: &Chunk,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    project_some(columns, &|_| true, chunk, emit)
}

/// The same, with nulls for the expressions whose places are not wanted. These can't fail.
pub fn project_some(
    (kept, computed): (&[usize], &Expressions),
    is_wanted: &dyn Fn(usize) -> bool,
    chunk: &Chunk,
    emit: Emit<'_>,
) -> Result<(), FinalError> {
    computed.evaluate(chunk, &mut |evaluated| {
        let copied =
            computed.roots.iter().map(|node| evaluated.evaluation.column(*node).copied_bytes());
        if copied.sum::<usize>() > computed.text_bytes {
            return Ok(false);
        }
        let mut projected = evaluated.chunk.pick(kept);
        for (at, node) in computed.roots.iter().enumerate() {
            if !is_wanted(at) {
                let nulls = Vector::nulls(computed.program.ty(*node).ty, evaluated.chunk.rows);
                projected.vectors.push(Rc::new(nulls));
                continue;
            }
            computed.check(&evaluated, *node, |_| true)?;
            let mut column = evaluated.evaluation.column(*node).clone();
            if column.states.iter().all(|state| *state == VALUE) {
                column.states.clear();
            }
            projected.vectors.push(Rc::new(Vector::owning(column, evaluated.evaluation.texts())));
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
