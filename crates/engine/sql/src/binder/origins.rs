//! Finds the columns of files that go into a table as they are. The table's type then wins over the guessed one.

use std::collections::BTreeSet;

use cortado_expr::{Op, fuel};
use cortado_logical::{ColumnId, Relation, StoredColumn};
use cortado_types::Type;

use super::Binder;
use super::scope::Rows;

/// A column of a file pattern, and the type that keeps its values.
#[derive(Debug)]
pub struct Retyped {
    /// The key of the pattern in the catalog.
    pub pattern: String,
    /// The place of the column.
    pub column: usize,
    /// The type.
    pub ty: Type,
    /// Whether the query also calculates with the guessed type, or orders by it.
    pub is_used: bool,
}

impl Binder<'_> {
    pub(super) fn prefer_declared(&mut self, rows: &Rows, from: ColumnId, to: &StoredColumn) {
        let scalars = &self.plan.scalars;
        let ty = match (scalars.column_type(from), to.ty) {
            (Type::Text | Type::Uuid, _) => return,
            (_, Type::Text) => Type::Text,
            (Type::Float, to) if to.shown_scale().is_some() => Type::Numeric(0),
            _ => return,
        };
        // The ids of the column on its way, and the columns whose order or arithmetic counts.
        let (mut same, mut used) = (BTreeSet::from([from]), BTreeSet::new());
        used.extend(
            rows.order
                .iter()
                .map(|key| key.column)
                .filter(|_| rows.limit.is_some() || rows.offset > 0),
        );
        let (mut open, mut origins) = (vec![&rows.relation], Vec::new());
        while let Some(relation) = open.pop() {
            match relation {
                Relation::Project { columns, .. } => {
                    let passed = columns.iter().filter(|(id, _)| same.contains(id));
                    same.extend(Vec::from_iter(
                        passed.filter_map(|(_, node)| scalars.as_column(*node)),
                    ));
                }
                Relation::Union { columns, inputs } => {
                    let place = columns.iter().position(|id| same.contains(id));
                    same.extend(inputs.iter().filter_map(|(_, ids)| Some(ids[place?])));
                }
                Relation::Files { table, columns } => origins.extend(
                    columns
                        .iter()
                        .filter(|(id, _)| same.contains(id))
                        .map(|(_, place)| (*table, *place)),
                ),
                Relation::Aggregate { aggregates, .. } => used.extend(
                    scalars.columns_of(aggregates.iter().flat_map(|(_, of)| of.arguments())),
                ),
                Relation::Top { .. } | Relation::Window { .. } => used.extend(relation.columns()),
                _ => {}
            }
            open.extend(relation.inputs());
        }
        fuel::spend(scalars.program.nodes.len());
        let calculations =
            scalars.program.nodes.iter().filter(|node| !matches!(node.op, Op::IsNull(_)));
        used.extend(
            calculations
                .flat_map(|node| node.op.operands())
                .filter_map(|node| scalars.as_column(node)),
        );
        let reads_twice = self.used.scans > self.plan.files.len() + self.plan.tables.len();
        let is_used = ty == Type::Text && (reads_twice || !same.is_disjoint(&used));
        for (files, column) in origins {
            self.found.retyped.push(Retyped {
                pattern: self.plan.files[files].name.clone(),
                column,
                ty,
                is_used,
            });
        }
    }
}
