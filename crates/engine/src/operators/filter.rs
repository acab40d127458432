//! Filter: the rows for which all conditions are true.

use super::expressions::Expressions;
use crate::batch::{NULL, VALUE, Values};
use crate::chunk::{Chunk, rows_where};
use crate::error::FinalError;

/// The places of these rows. A condition that is false or null guards the others against errors.
pub(crate) fn passing(conditions: &Expressions, chunk: &Chunk) -> Result<Vec<u32>, FinalError> {
    let mut passes = vec![true; chunk.rows];
    conditions.evaluate(chunk, &mut |of| {
        let passes = &mut passes[of.start..][..of.chunk.rows];
        for condition in conditions.roots.iter().map(|node| of.evaluation.column(*node)) {
            let Values::Numbers(values) = &condition.values else { continue };
            if condition.states.is_empty() {
                passes.iter_mut().zip(values).for_each(|(passes, value)| *passes &= *value != 0);
                continue;
            }
            for ((passes, value), state) in passes.iter_mut().zip(values).zip(&condition.states) {
                *passes &= *state != NULL && (*state != VALUE || *value != 0);
            }
        }
        conditions
            .roots
            .iter()
            .try_for_each(|node| conditions.check(&of, *node, |row| passes[row]))?;
        Ok(true)
    })?;
    Ok(rows_where(passes.into_iter()))
}
