//! Tells which groups fulfil a query's `having`.

use crate::batch::{Batch, Column, ERROR, VALUE, Values};
use crate::budget::MAP_BYTES;
use crate::expr::{Evaluation, Op};
use crate::plan::Having;
use crate::rows::Rows;
use crate::types::ColumnType;
use crate::wire::{DeltaError, Reader};

/// Most groups that are evaluated at once, and after how many bytes no further one is added. They bound
/// the memory, and the result does not depend on them.
const GROUPS: usize = 1 << 10;
const BYTES: usize = 1 << 20;

/// Why a condition has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Problem {
    /// It can't be computed for a group.
    Error,
    /// Its functions make more texts of these groups than there is memory for.
    Memory,
}

impl Having {
    /// Whether each of `count` groups fulfils the condition. `encode` appends a group's columns, which have
    /// these types. The query has the place `query` in its plan.
    pub(crate) fn groups(
        &self,
        (query, count): (usize, usize),
        types: &[ColumnType],
        encode: impl Fn(usize, &mut Vec<u8>),
    ) -> Result<Vec<bool>, DeltaError> {
        let (mut held, mut row, mut most) = (Vec::with_capacity(count), Vec::new(), GROUPS);
        while held.len() < count {
            let (mut rows, mut bytes) = (Rows::new(types.to_vec()), 0);
            for at in (held.len()..count).take(most) {
                row.clear();
                encode(at, &mut row);
                rows.push_encoded(&mut Reader(&row))?;
                bytes += row.len();
                if bytes > BYTES {
                    break;
                }
            }
            match self.holds(&rows) {
                Ok(more) => held.extend(more),
                Err(Problem::Memory) if rows.len() > 1 => most = rows.len() / 2,
                Err(_) => return Err(DeltaError::Having(query + 1)),
            }
        }
        Ok(held)
    }

    /// Whether each of these rows fulfils the condition.
    pub(crate) fn holds(&self, rows: &Rows) -> Result<Vec<bool>, Problem> {
        let mut side = self.program.literals.clone();
        let mut columns =
            vec![Column { values: Values::Numbers(vec![]), states: vec![] }; rows.width()];
        for node in &self.program.nodes {
            if let Op::Column(index) = node.op {
                columns[index] = rows.column(index, &mut side);
            }
        }
        let batch = Batch { payload: &[], side, rows: rows.len(), columns };
        let evaluation =
            Evaluation::new(&self.program, batch, MAP_BYTES / 3).map_err(|_| Problem::Memory)?;
        let filter = evaluation.column(self.filter);
        if filter.states.contains(&ERROR) {
            return Err(Problem::Error);
        }
        let holds = |row| match &filter.values {
            Values::Numbers(values) => filter.state(row) == VALUE && values[row] != 0,
            Values::Wide(_) | Values::Texts(_) => false,
        };
        Ok((0..rows.len()).map(holds).collect())
    }
}
