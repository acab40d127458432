//! The types of a statement's parameters and columns, without a plan.

use std::collections::BTreeMap;

use cortado_expr::Declared;
use cortado_expr::fuel::{self, Budget};
use cortado_logical::{ColumnId, Logical, Relation, Table};
use cortado_types::Type;

use crate::binder::bind;
use crate::catalog::Catalog;
use crate::error::{SqlError, Unprepared};
use crate::spec::Work;

/// What a statement takes and gives.
#[derive(Clone, Debug, Default)]
pub struct Description {
    /// The types that its [open](crate::Parameter::Open) parameters have met, by their places. The others are texts.
    pub parameters: BTreeMap<usize, Type>,
    /// The names and types of its columns.
    pub columns: Vec<(String, Type)>,
    /// For each column of a query, the length or the digits of the table's column that it shows unchanged.
    pub declared: Vec<Option<Declared>>,
}

/// Describes the query of some work.
///
/// # Errors
/// What the catalog lacks, or what is wrong.
pub fn describe(work: &Work, catalog: &Catalog) -> Result<Description, Unprepared> {
    let described = |plan: Logical| Description {
        declared: declared(&plan),
        parameters: plan
            .scalars
            .program
            .remarks
            .parameters
            .values()
            .filter_map(|(place, ty)| Some((*place, (*ty)?)))
            .collect(),
        columns: plan
            .outputs
            .into_iter()
            .flat_map(|of| of.select)
            .map(|(name, id)| (name, plan.scalars.column_type(id)))
            .collect(),
    };
    fuel::run(Budget::NEW, || bind(work, catalog).map(|(plan, _)| described(plan)))
        .map_err(|why| SqlError::new(why, None))?
}

fn declared(plan: &Logical) -> Vec<Option<Declared>> {
    let (mut open, mut downward) =
        (Vec::from_iter(plan.outputs.iter().map(|of| &of.relation)), Vec::new());
    while let Some(relation) = open.pop() {
        open.extend(relation.inputs());
        downward.push(relation);
    }
    let mut known = BTreeMap::<ColumnId, Declared>::new();
    for relation in downward.into_iter().rev() {
        match relation {
            Relation::Stored { table, columns } => {
                let Some(Table::Stored(table)) = plan.tables.get(*table) else { continue };
                known.extend(
                    columns
                        .iter()
                        .filter_map(|(id, at)| Some((*id, table.columns.get(*at)?.declared?))),
                );
            }
            Relation::Project { columns, .. } | Relation::Aggregate { keys: columns, .. } => {
                for (id, node) in columns {
                    let passed =
                        plan.scalars.as_column(*node).and_then(|from| known.get(&from).copied());
                    known.extend(passed.map(|declared| (*id, declared)));
                }
            }
            _ => {}
        }
    }
    plan.outputs.iter().flat_map(|of| &of.select).map(|(_, id)| known.get(id).copied()).collect()
}
