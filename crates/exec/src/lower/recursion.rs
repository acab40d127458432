//! Lowers a recursion. All tasks compute the parts that are the same in each round, once, and send their rows to the
//! one task that computes the rest.

use cortado_expr::CompileError;
use cortado_logical::{ColumnId, Recursion, Relation};

use super::flow::{Flow, Reads, lost_column};
use super::lowering::{Lowering, Needed};
use crate::dataflow::{Does, Kind};
use crate::operators::recursion::Rounds;

impl Lowering<'_> {
    pub(super) fn recursion(&mut self, recursion: &Recursion) -> Result<Flow, CompileError> {
        let Recursion { number, name, columns, round, inputs, is_distinct } = recursion;
        self.recursions.push((*number, columns.clone()));
        let [start, step] = inputs.each_ref().map(|(input, own)| {
            self.lower(input, &own.iter().copied().collect())?.pick(self.scalars, own.clone())
        });
        self.recursions.pop();
        let (start, step) = (start?, step?);
        let rounds = Rounds { number: *number, name: name.clone(), is_distinct: *is_distinct };
        let does = Does::Recursive(Box::new([start.operator, step.operator]), rounds);
        let columns = [&columns[..], &[*round]].concat();
        Ok(Flow::new(self.scalars, columns, does, start.reads.and(step.reads)))
    }

    pub(super) fn previous(
        &self,
        number: usize,
        columns: &[(ColumnId, usize)],
    ) -> Result<Flow, CompileError> {
        let (_, all) =
            self.recursions.iter().rfind(|(other, _)| *other == number).ok_or_else(lost_column)?;
        let (ids, places) = columns.iter().copied().unzip();
        let flow = Flow::new(self.scalars, all.clone(), Does::Previous(number), Reads::default());
        Ok(flow.then(self.scalars, ids, |input| Does::Pick(input, places)))
    }

    /// A part that is the same in each round.
    pub(super) fn kept(
        &mut self,
        relation: &Relation,
        needed: &Needed,
    ) -> Result<Flow, CompileError> {
        let around = std::mem::take(&mut self.recursions);
        let flow = self.exactly(relation, needed)?;
        self.recursions = around;
        let (columns, exchange) = (flow.columns.clone(), self.hashed(flow, &[])?);
        let reads = Reads::exchange(exchange, Kind::Join);
        Ok(Flow::new(self.scalars, columns, Does::Kept(exchange), reads))
    }
}
