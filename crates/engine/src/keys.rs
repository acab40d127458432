//! The primary keys on which the result of a plan depends, whether or not its tables have rows with them.
//!
//! A scan goes by key if each column of the key is equated to literals, or joined to the few rows of a table without a key.
//! Such a table counts as read whole, so no two scans narrow each other.

use std::collections::BTreeSet;

use cortado_exec::chunk::Chunk;
use cortado_exec::spill::Block;
use cortado_exec::stored::{StoredBatch, in_memory};
use cortado_expr::{Comparison, Function, NodeId, Op};
use cortado_logical::{
    ColumnId, Join, JoinKind, Logical, Relation, Scalars, Side, StoredTable, Table, key_of,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;

/// Most operators and conditions that are searched for values. Further scans count as reading all keys.
const STEPS: usize = 8_192;
/// Most levels of one such search.
const DEPTH: usize = 64;

/// Gives a block by its part and number, if it is in this process.
pub type BlockAtHand<'b> = &'b dyn Fn(JobId, u64) -> Option<Block>;

/// The scans of a plan's stored tables that have keys.
#[derive(Debug, Default)]
pub(crate) struct KeyScans(Vec<KeyScan<BTreeSet<u64>>>);

#[derive(Debug)]
pub(crate) struct KeyScan<L> {
    /// Its place among the stored tables.
    pub(crate) table: usize,
    /// For each column of the key, the values of the rows that matter.
    pub(crate) key: Option<Vec<Values<L>>>,
}

#[derive(Clone, Debug)]
pub(crate) enum Values<L = BTreeSet<NodeId>> {
    /// Those of some expressions that read no column.
    Listed(L),
    /// Those in a column of a stored table.
    Stored { table: usize, column: usize },
}

/// What decides whether the rows of an operator matter.
#[derive(Clone, Copy)]
enum Guard<'p> {
    /// This is true.
    Condition(NodeId),
    /// The column has a value that the expression has in the other side of a join.
    Joined(ColumnId, NodeId, &'p Relation),
}

struct Search<'p> {
    plan: &'p Logical,
    is_known: &'p dyn Fn(NodeId) -> bool,
    steps_left: usize,
}

impl<L> KeyScan<L> {
    /// The scans of a plan. `list` keeps the expressions that a key is equated to, if each of them `is_known`.
    pub(crate) fn all(
        plan: &Logical,
        is_known: &dyn Fn(NodeId) -> bool,
        list: impl Fn(BTreeSet<NodeId>) -> Option<L>,
    ) -> Vec<Self> {
        let (mut search, mut scans) = (Search { plan, is_known, steps_left: STEPS }, Vec::new());
        let mut open =
            Vec::from_iter(plan.outputs.iter().map(|output| (&output.relation, Vec::new())));
        while let Some((relation, mut guards)) = open.pop() {
            match relation {
                Relation::Stored { table, columns } => {
                    scans.extend(search.scan(*table, columns, &guards))
                }
                Relation::Filter { input, conditions } => {
                    guards.extend(conditions.iter().copied().map(Guard::Condition));
                    open.push((input, guards));
                }
                Relation::Bloom { input, .. } => open.push((input, guards)),
                Relation::Project { input, columns } => {
                    let below = |guard| {
                        let Guard::Joined(column, node, other) = guard else { return None };
                        Some(Guard::Joined(
                            plan.scalars.as_column(of_column(columns, column)?)?,
                            node,
                            other,
                        ))
                    };
                    open.push((input, guards.into_iter().filter_map(below).collect()));
                }
                Relation::Join(join) => open
                    .extend([Side::Left, Side::Right].map(|side| search.side(join, side, &guards))),
                _ => open.extend(relation.inputs().into_iter().map(|input| (input, Vec::new()))),
            }
        }
        let kept = |values| match values {
            Values::Listed(nodes) => list(nodes).map(Values::Listed),
            Values::Stored { table, column } => Some(Values::Stored { table, column }),
        };
        scans
            .into_iter()
            .map(|KeyScan { table, key }| Self {
                table,
                key: key.and_then(|key| key.into_iter().map(kept).collect()),
            })
            .collect()
    }
}

impl KeyScans {
    /// It spends no fuel, so all releases accept the same plans.
    pub(crate) fn of(plan: &Logical) -> Self {
        let literal = |node| plan.scalars.program.literal(node);
        Self(KeyScan::all(plan, &|node| literal(node).is_some(), |nodes| {
            Some(nodes.into_iter().map(|node| Chunk::value_hash(literal(node))).collect())
        }))
    }

    /// The keys that the scans read of one of the `stored` tables.
    pub(crate) fn keys(
        &self,
        stored: &[StoredTable],
        table: &StoredTable,
        block: BlockAtHand<'_>,
    ) -> Keys {
        let longer = |hashes: Vec<u64>, values: &Values<BTreeSet<u64>>| {
            let values = match values {
                Values::Listed(values) => values.clone(),
                Values::Stored { table, column } => {
                    BTreeSet::from_iter(value_hashes(&stored[*table], *column, block)?)
                }
            };
            let product = hashes
                .iter()
                .flat_map(|hash| values.iter().map(|value| Chunk::add_to_hash(*hash, *value)));
            (hashes.len() * values.len() <= Keys::MOST).then(|| product.collect())
        };
        let scans = self.0.iter().filter(|scan| stored[scan.table] == *table);
        let hashes: Option<Vec<_>> =
            scans.map(|scan| scan.key.as_ref()?.iter().try_fold(vec![0], longer)).collect();
        hashes
            .filter(|scans| !scans.is_empty())
            .map_or(Keys::All, |scans| scans.into_iter().flatten().collect())
    }
}

/// The keys in the parts of a table. They count as all keys unless they are few, and at hand.
#[must_use]
pub fn keys_in(table: &StoredTable, block: BlockAtHand<'_>) -> Keys {
    let columns: Option<Vec<_>> = key_of(&table.columns)
        .into_iter()
        .map(|column| value_hashes(table, column, block))
        .collect();
    let Some(columns @ [first, ..]) = columns.as_deref() else { return Keys::All };
    (0..first.len())
        .map(|row| columns.iter().map(|values| values[row]).fold(0, Chunk::add_to_hash))
        .collect()
}

/// A hash for each row in the parts of a small table.
fn value_hashes(table: &StoredTable, column: usize, block: BlockAtHand<'_>) -> Option<Vec<u64>> {
    let (ty, mut hashes) = (table.columns.get(column)?.ty, Vec::new());
    for load in &table.loads {
        if load.rows > Keys::MOST.saturating_sub(hashes.len()) as u64 {
            return None;
        }
        for number in 0..load.batches {
            let bytes = block(load.job, number)?.read().ok()?;
            let parts = in_memory(&bytes);
            let batch = StoredBatch::open(&parts).ok()?;
            let values = batch.column(load.place(column, table.columns.len())?, ty).ok()?;
            hashes.extend((0..batch.rows().ok()?).map(|row| Chunk::value_hash(values.cell(row))));
        }
    }
    Some(hashes)
}

/// The values in a condition `column = value` or `column IN (values)`.
pub(crate) fn equated_to(
    scalars: &Scalars,
    condition: NodeId,
    column: ColumnId,
) -> Option<&[NodeId]> {
    let is_column = |node: &NodeId| scalars.as_column(*node) == Some(column);
    match scalars.op(condition) {
        Op::Compare(Comparison::Equal, own, value) | Op::Compare(Comparison::Equal, value, own)
            if is_column(own) =>
        {
            Some(std::slice::from_ref(value))
        }
        Op::Call(Function::In, operands) if operands.first().is_some_and(is_column) => {
            Some(&operands[1..])
        }
        _ => None,
    }
}

fn of_column<T: Copy>(columns: &[(ColumnId, T)], column: ColumnId) -> Option<T> {
    columns.iter().find(|(id, _)| *id == column).map(|(_, found)| *found)
}

impl<'p> Search<'p> {
    /// The place of a table among the stored ones, and the places of its key.
    fn stored(&self, table: usize) -> Option<(usize, Vec<usize>)> {
        let Table::Stored(stored) = &self.plan.tables[table] else { return None };
        let earlier =
            self.plan.tables[..table].iter().filter(|other| matches!(other, Table::Stored(_)));
        Some((earlier.count(), key_of(&stored.columns)))
    }

    /// A side of a join with its guards, given those of the join.
    fn side(
        &self,
        join: &'p Join,
        side: Side,
        above: &[Guard<'p>],
    ) -> (&'p Relation, Vec<Guard<'p>>) {
        let (own, other, inherits) = match side {
            Side::Left => (&join.left, &join.right, join.kind != JoinKind::Full),
            Side::Right => (&join.right, &join.left, join.kind == JoinKind::Inner),
        };
        let joined = join.keys.iter().filter(|_| join.kind.needs_match(side)).filter_map(|key| {
            Some(Guard::Joined(
                self.plan.scalars.as_column(key.of(side))?,
                key.of(side.other()),
                other,
            ))
        });
        (own, above.iter().copied().filter(|_| inherits).take(DEPTH).chain(joined).collect())
    }

    fn scan(
        &mut self,
        table: usize,
        columns: &[(ColumnId, usize)],
        guards: &[Guard<'p>],
    ) -> Option<KeyScan<BTreeSet<NodeId>>> {
        let (table, key) = self.stored(table).filter(|(_, key)| !key.is_empty())?;
        let values = |place| {
            let (column, _) = columns.iter().find(|(_, other)| *other == place)?;
            guards.iter().rev().find_map(|guard| match *guard {
                Guard::Condition(node) => self.equated(node, *column, DEPTH).map(Values::Listed),
                Guard::Joined(own, node, other) if own == *column => {
                    self.values(node, other, DEPTH)
                }
                Guard::Joined(..) => None,
            })
        };
        Some(KeyScan { table, key: key.into_iter().map(values).collect() })
    }

    /// Takes a step. Returns the depth that is left.
    fn descend(&mut self, depth: usize) -> Option<usize> {
        self.steps_left = self.steps_left.checked_sub(1)?;
        depth.checked_sub(1)
    }

    fn literals(&self, nodes: impl ExactSizeIterator<Item = NodeId>) -> Option<BTreeSet<NodeId>> {
        (nodes.len() <= Keys::MOST)
            .then_some(nodes)?
            .map(|node| (self.is_known)(node).then_some(node))
            .collect()
    }

    /// The only values of a column for which a condition can be true.
    fn equated(
        &mut self,
        condition: NodeId,
        column: ColumnId,
        depth: usize,
    ) -> Option<BTreeSet<NodeId>> {
        let (depth, scalars) = (self.descend(depth)?, &self.plan.scalars);
        match scalars.op(condition) {
            Op::And(left, right) => {
                [left, right].into_iter().find_map(|node| self.equated(*node, column, depth))
            }
            Op::Or(left, right) => {
                let both =
                    &self.equated(*left, column, depth)? | &self.equated(*right, column, depth)?;
                (both.len() <= Keys::MOST).then_some(both)
            }
            _ => self.literals(equated_to(scalars, condition, column)?.iter().copied()),
        }
    }

    /// All that an expression can be in the rows of a relation, beside null.
    fn values(&mut self, node: NodeId, relation: &Relation, depth: usize) -> Option<Values> {
        let depth = self.descend(depth)?;
        let Some(column) = self.plan.scalars.as_column(node) else {
            return self.literals([node].into_iter()).map(Values::Listed);
        };
        match relation {
            Relation::Values { columns, rows } => {
                let place = columns.iter().position(|id| *id == column)?;
                self.literals(rows.iter().map(|row| row[place])).map(Values::Listed)
            }
            Relation::Stored { table, columns } => {
                let (table, _) = self.stored(*table).filter(|(_, key)| key.is_empty())?;
                Some(Values::Stored { table, column: of_column(columns, column)? })
            }
            Relation::Project { input, columns }
            | Relation::Aggregate { input, keys: columns, .. } => {
                self.values(of_column(columns, column)?, input, depth)
            }
            Relation::Filter { input, .. }
            | Relation::Bloom { input, .. }
            | Relation::Top { input, .. } => self.values(node, input, depth),
            Relation::Join(join) => self.values(node, &join.left, depth).or_else(|| {
                self.values(node, join.kind.has_pairs().then_some(&join.right)?, depth)
            }),
            _ => None,
        }
    }
}
