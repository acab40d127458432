//! Filter: the rows for which all conditions are true.

use cortado_expr::NodeId;
use cortado_types::batch::{ERROR, NULL, VALUE, Values};
use cortado_types::rows_where;

use super::expressions::{Evaluated, Expressions};
use crate::chunk::Chunk;
use crate::error::FinalError;

/// The places of these rows. A condition that is false or null guards the others against errors.
pub fn passing(conditions: &Expressions, chunk: &Chunk) -> Result<Vec<u32>, FinalError> {
    let mut passes = vec![true; chunk.rows];
    conditions.evaluate(chunk, &mut |evaluated| {
        let passes = &mut passes[evaluated.start..][..evaluated.chunk.rows];
        narrow(&conditions.roots, &evaluated, passes);
        conditions
            .roots
            .iter()
            .try_for_each(|node| conditions.check(&evaluated, *node, |row| passes[row]))?;
        Ok(true)
    })?;
    Ok(rows_where(passes.into_iter()))
}

/// For each row, whether an expression fails although none of the guards among them is false or null.
pub fn failing(
    expressions: &Expressions,
    guards: &[NodeId],
    chunk: &Chunk,
) -> Result<Vec<bool>, FinalError> {
    let mut fails = vec![false; chunk.rows];
    expressions.evaluate(chunk, &mut |evaluated| {
        let fails = &mut fails[evaluated.start..][..evaluated.chunk.rows];
        for node in &expressions.roots {
            memchr::memchr_iter(ERROR, &evaluated.evaluation.column(*node).states)
                .for_each(|row| fails[row] = true);
        }
        narrow(guards, &evaluated, fails);
        Ok(true)
    })?;
    Ok(fails)
}

/// Clears the rows for which a condition is false or null.
fn narrow(conditions: &[NodeId], evaluated: &Evaluated<'_>, passes: &mut [bool]) {
    for condition in conditions.iter().map(|node| evaluated.evaluation.column(*node)) {
        let Values::Numbers(values) = &condition.values else { continue };
        if condition.states.is_empty() {
            passes.iter_mut().zip(values).for_each(|(passes, value)| *passes &= *value != 0);
            continue;
        }
        for ((passes, value), state) in passes.iter_mut().zip(values).zip(&condition.states) {
            *passes &= *state != NULL && (*state != VALUE || *value != 0);
        }
    }
}
