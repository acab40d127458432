//! Lowers joins and their Bloom filters.

use cortado_expr::CompileError;
use cortado_logical::{ColumnId, Join, JoinKind, Relation, Side};

use super::flow::{Flow, Reads, lost_column};
use super::lowering::{Lowering, Needed};
use crate::dataflow::{Does, Kind, Sends};
use crate::operators::join::{HashJoin, Input};

/// How a join gets the rows of a side.
enum Arrival {
    Exchange(usize),
    /// They stay in their task.
    Stay(Box<Flow>),
}

impl Lowering<'_> {
    pub(super) fn join(&mut self, join: &Join, needed: &Needed) -> Result<Flow, CompileError> {
        if join.is_dependent {
            return Err(lost_column());
        }
        let tested = self.scalars.columns_of(join.conditions.iter().copied());
        let mut lower = |side| {
            let (flow, input) = self.side(join, side, [needed, &tested])?;
            let columns = flow.columns.clone();
            Ok::<_, CompileError>((self.arrival(join, side, flow, &input.keys)?, columns, input))
        };
        // A Bloom filter is made before it is read.
        let first = join.bloom.map_or(Side::Left, |(side, _)| side);
        let mut sides = [lower(first)?, lower(first.other())?];
        if first == Side::Right {
            sides.reverse();
        }
        let both = |places: fn(&Input) -> &[usize]| -> Vec<_> {
            sides
                .iter()
                .flat_map(|(_, columns, input)| places(input).iter().map(|at| columns[*at]))
                .collect()
        };
        let mut columns = both(|input| &input.kept);
        if let JoinKind::Mark(mark) = join.kind {
            columns.push(mark);
        }
        let conditions = self.expressions(&join.conditions, &both(|input| &input.tested))?;
        let (kind, conditions) =
            (join.kind, Some(conditions).filter(|conditions| !conditions.roots.is_empty()));
        let nulls_match = join.keys.iter().map(|key| key.nulls_match).collect();
        let [(from_left, _, left), (from_right, _, right)] = sides;
        // The last round of a recursion is likely to be the smaller side.
        let builds_right = self.is_local() && join.left.open_recursions().is_empty();
        let join = Box::new(HashJoin { kind, left, right, nulls_match, conditions });
        let read = |exchange| Reads::exchange(exchange, Kind::Join);
        let (built, probing) = match (from_left, from_right) {
            (Arrival::Exchange(left), Arrival::Exchange(right)) => {
                let does = Does::PartitionedJoin { join, left, right };
                return Ok(Flow::new(self.scalars, columns, does, read(left).and(read(right))));
            }
            (Arrival::Exchange(built), Arrival::Stay(probing)) => ((Side::Left, built), probing),
            (Arrival::Stay(probing), Arrival::Exchange(built)) => ((Side::Right, built), probing),
            (Arrival::Stay(left), Arrival::Stay(right)) => {
                let (built, inputs) = match builds_right {
                    true => (Side::Right, [right.operator, left.operator]),
                    false => (Side::Left, [left.operator, right.operator]),
                };
                let does = Does::LocalJoin { join, built, inputs: Box::new(inputs) };
                return Ok(Flow::new(self.scalars, columns, does, left.reads.and(right.reads)));
            }
        };
        let does = Does::BroadcastJoin { join, built, probing: Box::new(probing.operator) };
        Ok(Flow::new(self.scalars, columns, does, probing.reads.and(read(built.1))))
    }

    /// Ends the fragment of a side, unless the other side is broadcast.
    fn arrival(
        &mut self,
        join: &Join,
        side: Side,
        flow: Flow,
        keys: &[usize],
    ) -> Result<Arrival, CompileError> {
        if self.is_local() {
            return Ok(Arrival::Stay(Box::new(flow)));
        }
        // Without keys, all rows would go to one partition.
        let mut broadcast =
            join.broadcast.into_iter().chain(keys.is_empty().then_some(Side::Right));
        let sends = match broadcast.find(|side| !join.kind.tracks(*side)) {
            None => Sends::Hashed(flow.operator, keys.to_vec()),
            Some(built) if built == side => Sends::Broadcast(flow.operator),
            Some(_) => return Ok(Arrival::Stay(Box::new(flow))),
        };
        let exchange = self.dataflow.add_fragment(sends, flow.reads)?;
        if let Some((_, number)) = join.bloom.filter(|(source, _)| *source == side) {
            self.blooms.insert(number, self.dataflow.add_keys(keys.to_vec()));
        }
        Ok(Arrival::Exchange(exchange))
    }

    /// A side of a join, with a column for each key, and those of its columns that are needed or tested.
    fn side(
        &mut self,
        join: &Join,
        side: Side,
        [needed, tested]: [&Needed; 2],
    ) -> Result<(Flow, Input), CompileError> {
        let relation = if side == Side::Left { &join.left } else { &join.right };
        let own: Needed = relation.columns().into_iter().collect();
        let kept =
            if side == Side::Left || join.kind.has_pairs() { &own & needed } else { Needed::new() };
        let tested = &own & tested;
        let (mut columns, mut keys) = (self.scalars.passed(&kept | &tested), Vec::new());
        for node in join.keys.iter().map(|key| key.of(side)) {
            let known = columns.iter().find(|(_, other)| *other == node).map(|(id, _)| *id);
            keys.push(known.unwrap_or_else(|| {
                let name = self.scalars.program.shown(node, &|column| self.scalars.name(column));
                let id = self.scalars.declare(name, self.scalars.ty(node));
                columns.push((id, node));
                id
            }));
        }
        let flow =
            self.lower(relation, &self.scalars.columns_of(columns.iter().map(|(_, node)| *node)))?;
        let flow = self.project(flow, &columns)?;
        let places = |columns: Needed| flow.places(&Vec::from_iter(columns));
        let input = Input {
            fields: flow.operator.fields.clone(),
            keys: flow.places(&keys)?,
            tested: places(tested)?,
            kept: places(kept)?,
        };
        Ok((flow, input))
    }

    pub(super) fn bloom(
        &mut self,
        input: &Relation,
        (number, keys): (usize, &[ColumnId]),
        needed: &Needed,
    ) -> Result<Flow, CompileError> {
        let mut flow = self.lower(input, &needed.iter().chain(keys).copied().collect())?;
        let exchange = self.blooms.remove(&number).ok_or_else(lost_column)?;
        let (keys, columns) = (flow.places(keys)?, flow.columns.clone());
        flow.reads = flow.reads.and(Reads::exchange(exchange, Kind::Join));
        Ok(flow.then(self.scalars, columns, |input| Does::Bloom(input, keys, exchange)))
    }
}
