//! Decorrelates any subquery, after Neumann and Kemper, "Unnesting Arbitrary Queries" (BTW 2015).
//!
//! The *domain* has the different values of the outer columns. The subquery is computed for all of them at once,
//! carries them as columns, and is joined with the outer side by them.

use std::collections::BTreeMap;

use cortado_expr::Op;
use cortado_logical::{ColumnId, Join, JoinKey, JoinKind, Relation, Scalars};

use super::tree::{Columns, bottom_up, check_fuel, columns, correlated, definitions, redirect};
use crate::SqlError;

/// Most operators that are copied for the domains of one plan.
pub(super) const MOST_COPIED: usize = 4096;

/// A relation, and its columns that hold the values of the outer columns.
type Carrying = (Relation, Vec<ColumnId>);

struct Domain<'a> {
    source: &'a Relation,
    outer: &'a Columns,
    scalars: &'a mut Scalars,
    room: &'a mut usize,
    /// By number, the recursions whose rows carry the outer values, and the place of the first one.
    recursions: BTreeMap<usize, usize>,
}

/// Makes the right side independent of the `outer` columns of the left one.
pub(super) fn unnest(
    join: &mut Join,
    outer: &Columns,
    scalars: &mut Scalars,
    room: &mut usize,
) -> Result<(), SqlError> {
    let source = &source_of(&join.left, outer, scalars);
    let mut domain = Domain { source, outer, scalars, room, recursions: BTreeMap::new() };
    let (right, carried) = domain.push(join.right.take())?;
    let keys = domain.keys(&Vec::from_iter(outer.iter().copied()), &carried);
    join.right = right;
    join.keys.extend(keys);
    Ok(())
}

/// The outer side without the topmost joins that keep all its rows and have no `needed` column. Otherwise each subquery
/// would copy the earlier ones.
fn source_of(relation: &Relation, needed: &Columns, scalars: &Scalars) -> Relation {
    match relation {
        Relation::Join(join)
            if matches!(join.kind, JoinKind::Left | JoinKind::Single | JoinKind::Mark(_))
                && (needed & &columns(relation)).is_subset(&columns(&join.left)) =>
        {
            source_of(&join.left, needed, scalars)
        }
        Relation::Project { input, columns } => {
            let kept: Vec<_> =
                columns.iter().copied().filter(|(id, _)| needed.contains(id)).collect();
            source_of(input, &scalars.columns_of(kept.iter().map(|(_, node)| *node)), scalars)
                .project(kept)
        }
        _ => relation.clone(),
    }
}

impl Domain<'_> {
    /// The domain, over a copy of the outer side with new columns.
    fn copy(&mut self) -> Result<Carrying, SqlError> {
        let (mut copy, mut defined, mut size) = (self.source.clone(), Columns::new(), 0);
        bottom_up(&mut copy, &mut |operator| {
            defined.extend(definitions(operator).into_iter().map(|column| *column));
            size += 1;
        });
        *self.room = self.room.checked_sub(size).ok_or_else(|| {
            let message = format!(
                "the correlated subqueries need more than {MOST_COPIED} operators; write some of them as joins"
            );
            SqlError::new(message, None)
        })?;
        // The ids keep their order, since it breaks ties.
        let new: BTreeMap<_, _> =
            defined.into_iter().map(|column| (column, self.scalars.twin(column))).collect();
        bottom_up(&mut copy, &mut |operator| {
            redirect(operator, &new, self.scalars);
            definitions(operator).into_iter().for_each(|column| *column = new[column]);
        });
        let carried: Vec<_> = self.outer.iter().map(|column| new[column]).collect();
        let keys = self.scalars.passed(carried.iter().copied());
        Ok((Relation::Aggregate { input: Box::new(copy), keys, aggregates: Vec::new() }, carried))
    }

    fn keys(&mut self, left: &[ColumnId], right: &[ColumnId]) -> Vec<JoinKey> {
        let key = |(left, right): (&ColumnId, &ColumnId)| JoinKey {
            left: self.scalars.read(*left),
            right: self.scalars.read(*right),
            nulls_match: true,
        };
        left.iter().zip(right).map(key).collect()
    }

    fn new_columns(&mut self) -> Vec<ColumnId> {
        self.outer.iter().map(|column| self.scalars.twin(*column)).collect()
    }

    fn redirect(&mut self, relation: &mut Relation, carried: &[ColumnId]) {
        let to = self.outer.iter().copied().zip(carried.iter().copied()).collect();
        redirect(relation, &to, self.scalars);
    }

    fn is_correlated(&self, relation: &mut Relation) -> bool {
        !correlated(relation, self.outer, self.scalars).is_empty()
            || relation.open_recursions().iter().any(|number| self.recursions.contains_key(number))
    }

    /// The rows of the relation for each row of the domain.
    fn push(&mut self, mut relation: Relation) -> Result<Carrying, SqlError> {
        check_fuel()?;
        if !self.is_correlated(&mut relation) {
            let (domain, carried) = self.copy()?;
            return Ok((domain.join(JoinKind::Inner, relation, Vec::new()), carried));
        }
        match relation {
            Relation::Values { columns, rows } => {
                let input = |row: Vec<_>| {
                    let named: Vec<_> = columns.iter().map(|id| self.scalars.twin(*id)).collect();
                    (Relation::unit().project(named.iter().copied().zip(row).collect()), named)
                };
                let inputs = rows.into_iter().map(input).collect();
                self.push(Relation::Union { columns, inputs })
            }
            Relation::Union { mut columns, mut inputs } => {
                let carried = self.push_all(&mut columns, &mut inputs)?;
                Ok((Relation::Union { columns, inputs }, carried))
            }
            Relation::Recursive(mut recursion) => {
                self.recursions.insert(recursion.number, recursion.columns.len());
                let carried = self.push_all(&mut recursion.columns, &mut recursion.inputs)?;
                Ok((Relation::Recursive(recursion), carried))
            }
            Relation::Previous { number, mut columns } => {
                let carried = self.new_columns();
                columns.extend(carried.iter().copied().zip(self.recursions[&number]..));
                Ok((Relation::Previous { number, columns }, carried))
            }
            Relation::Join(join) => self.push_join(join),
            _ => self.push_unary(relation),
        }
    }

    /// Pushes into the inputs of a union, and returns the columns that it gains.
    fn push_all(
        &mut self,
        columns: &mut Vec<ColumnId>,
        inputs: &mut [(Relation, Vec<ColumnId>)],
    ) -> Result<Vec<ColumnId>, SqlError> {
        for (input, named) in inputs {
            let (pushed, carried) = self.push(input.take())?;
            for (outer, inner) in self.outer.iter().zip(&carried) {
                named.iter_mut().filter(|id| *id == outer).for_each(|id| *id = *inner);
            }
            *input = pushed;
            named.extend(carried);
        }
        let carried = self.new_columns();
        columns.extend(&carried);
        Ok(carried)
    }

    fn push_unary(&mut self, mut relation: Relation) -> Result<Carrying, SqlError> {
        let mut carried = Vec::new();
        for input in relation.inputs_mut() {
            (*input, carried) = self.push(input.take())?;
        }
        self.redirect(&mut relation, &carried);
        let passed = self.scalars.passed(carried.iter().copied());
        match &mut relation {
            Relation::Project { columns, .. } => columns.extend(passed),
            Relation::Window { window, .. } => window.partition.extend(&carried),
            Relation::Top { top, .. } => top.per.extend(&carried),
            Relation::Aggregate { keys, aggregates, .. } if keys.is_empty() => {
                // It has a row also for the values that no input row has.
                keys.extend(passed);
                let mut projected = self.scalars.zero_counts(aggregates);
                let (domain, all) = self.copy()?;
                projected.extend(self.scalars.passed(all.iter().copied()));
                let join = Join::new(JoinKind::Left, domain, relation, Vec::new());
                let join = Join { keys: self.keys(&all, &carried), ..join };
                return Ok((Relation::Join(Box::new(join)).project(projected), all));
            }
            Relation::Aggregate { keys, .. } => keys.extend(passed),
            _ => {}
        }
        Ok((relation, carried))
    }

    fn push_join(&mut self, mut join: Box<Join>) -> Result<Carrying, SqlError> {
        let is_full = join.kind == JoinKind::Full;
        let (left, carried) = self.push(join.left.take())?;
        join.left = left;
        let right_keys = self.scalars.columns_of(join.keys.iter().map(|key| key.right));
        let mut others = Vec::new();
        if is_full || self.is_correlated(&mut join.right) || !right_keys.is_disjoint(self.outer) {
            (join.right, others) = self.push(join.right.take())?;
            let reads = others.iter().map(|to| self.scalars.read(*to));
            let nodes = BTreeMap::from_iter(self.outer.iter().copied().zip(reads));
            for key in &mut join.keys {
                key.right =
                    self.scalars.program.substitute(key.right, |id| nodes.get(&id).copied());
            }
            join.keys.extend(self.keys(&carried, &others));
        }
        let mut relation = Relation::Join(join);
        self.redirect(&mut relation, &carried);
        if !is_full {
            return Ok((relation, carried));
        }
        let (mut projected, merged) = (self.scalars.passed(relation.columns()), self.new_columns());
        for (column, key) in merged.iter().zip(self.keys(&carried, &others)) {
            let ty = self.scalars.column_type(*column);
            projected
                .push((*column, self.scalars.program.apply(Op::Coalesce(key.left, key.right), ty)));
        }
        Ok((relation.project(projected), merged))
    }
}
