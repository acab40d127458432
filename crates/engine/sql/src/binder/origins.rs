//! Finds the columns of files that go into a table as they are. The table's type then wins over the guessed one.

use std::collections::BTreeSet;

use cortado_expr::{Function, Op, fuel};
use cortado_logical::{ColumnId, Relation, StoredColumn};
use cortado_types::Type;

use super::Binder;
use super::findings::{Loss, Retyped};
use super::scope::Rows;

/// The way of some columns from the files to the result.
struct Lineage {
    /// Their ids on that way.
    same: BTreeSet<ColumnId>,
    /// The columns that are aggregated or ordered.
    used: BTreeSet<ColumnId>,
    /// Their files, their places there, and their guessed types.
    origins: Vec<(usize, usize, Type)>,
}

impl Binder<'_> {
    pub(super) fn prefer_declared(&mut self, rows: &Rows, targets: &[&StoredColumn]) {
        let pairs = || rows.columns.iter().zip(targets).map(|(from, to)| (from.id, to.ty));
        let (scalars, reads_twice) =
            (&self.plan.scalars, self.used.scans > self.plan.files.len() + self.plan.tables.len());
        let calculations =
            scalars.program.nodes.iter().filter(|node| !matches!(node.op, Op::IsNull(_)));
        let mut needed = BTreeSet::from_iter(
            calculations
                .flat_map(|node| node.op.operands())
                .filter_map(|node| scalars.as_column(node)),
        );
        needed.extend(
            rows.order
                .iter()
                .map(|key| key.column)
                .filter(|_| rows.limit.is_some() || rows.offset > 0),
        );
        let typed = pairs().filter(|(_, to)| *to != Type::Text).map(|(id, _)| id);
        let typed = self.lineage(rows, typed.collect()).same;
        for (from, to) in pairs() {
            let loss = match (scalars.column_type(from), to) {
                (_, Type::Text) => Loss::Characters,
                (Type::Timestamp, Type::Date | Type::LocalTimestamp) => Loss::Offsets,
                (Type::Float, to) if to.shown_scale().is_some() => Loss::Digits,
                _ => continue,
            };
            let Lineage { same, used, mut origins } = self.lineage(rows, [from].into());
            origins.retain(|(.., guessed)| match loss {
                Loss::Offsets => *guessed == Type::Timestamp,
                _ => !matches!(guessed, Type::Text | Type::Uuid),
            });
            let is_computed = reads_twice || !same.is_disjoint(&needed) || !same.is_disjoint(&used);
            let is_used = match loss {
                Loss::Characters => is_computed || !same.is_disjoint(&typed),
                Loss::Offsets => is_computed,
                Loss::Digits => false,
            };
            self.found.retyped.extend(origins.into_iter().map(|(files, column, _)| Retyped {
                pattern: self.plan.files[files].name.clone(),
                column,
                loss,
                is_used,
            }));
        }
    }

    fn lineage(&self, rows: &Rows, mut same: BTreeSet<ColumnId>) -> Lineage {
        let scalars = &self.plan.scalars;
        fuel::spend(scalars.program.nodes.len() / 8);
        let column_of = |node| match scalars.op(node) {
            Op::Call(Function::Cast { .. }, value) if scalars.ty(node) == Type::Text => {
                scalars.as_column(value[0])
            }
            _ => scalars.as_column(node),
        };
        let (mut open, mut used, mut origins) = (vec![&rows.relation], BTreeSet::new(), Vec::new());
        while let Some(relation) = open.pop() {
            match relation {
                Relation::Project { columns, .. } => {
                    let passed = columns.iter().filter(|(id, _)| same.contains(id));
                    same.extend(Vec::from_iter(passed.filter_map(|(_, node)| column_of(*node))));
                }
                Relation::Union { columns, inputs } => {
                    let places = Vec::from_iter(
                        (0..columns.len()).filter(|at| same.contains(&columns[*at])),
                    );
                    same.extend(
                        inputs.iter().flat_map(|(_, ids)| places.iter().map(|at| ids[*at])),
                    );
                }
                Relation::Files { table, columns } => origins.extend(
                    columns
                        .iter()
                        .filter(|(id, _)| same.contains(id))
                        .map(|(id, place)| (*table, *place, scalars.column_type(*id))),
                ),
                Relation::Aggregate { aggregates, .. } => used.extend(
                    scalars.columns_of(aggregates.iter().flat_map(|(_, of)| of.arguments())),
                ),
                Relation::Top { .. } | Relation::Window { .. } => used.extend(relation.columns()),
                _ => {}
            }
            open.extend(relation.inputs());
        }
        Lineage { same, used, origins }
    }
}
