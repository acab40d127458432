//! The types of a statement's parameters and columns, without a plan.

use std::collections::BTreeMap;

use cortado_expr::Declared;
use cortado_expr::fuel::{self, Budget};
use cortado_logical::{Logical, StoredColumn};
use cortado_types::Type;

use crate::binder::bind;
use crate::catalog::Catalog;
use crate::error::{SqlError, Unprepared};
use crate::lineage::declarations;
use crate::spec::Work;

/// What a statement takes and gives.
#[derive(Clone, Debug, Default)]
pub struct Description {
    /// The types that its [open](crate::Parameter::Open) parameters have met, by their places. The others are texts.
    pub parameters: BTreeMap<usize, Type>,
    /// The names and types of its columns.
    pub columns: Vec<(String, Type)>,
    /// By their places, the digits or the length of the columns that pass on those of a table.
    pub declared: BTreeMap<usize, Declared>,
}

impl Description {
    /// Its columns, as a table would have them.
    #[must_use]
    pub fn stored_columns(&self) -> Vec<StoredColumn> {
        let column = |(at, (name, ty)): (usize, &(String, Type))| StoredColumn {
            declared: self.declared.get(&at).copied(),
            ..StoredColumn::new(name, *ty)
        };
        self.columns.iter().enumerate().map(column).collect()
    }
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
            .flat_map(|output| output.select)
            .map(|(name, id)| (name, plan.scalars.column_type(id)))
            .collect(),
    };
    fuel::run(Budget::NEW, || bind(work, catalog).map(|(plan, _)| described(plan)))
        .map_err(|stopped| SqlError::new(stopped.to_string(), None))?
}

fn declared(plan: &Logical) -> BTreeMap<usize, Declared> {
    let Some(output) = plan.outputs.first() else { return BTreeMap::new() };
    let all = declarations(plan, &output.relation);
    let declared =
        |id: &usize| all.get(id).filter(|(ty, _)| *ty == plan.scalars.column_type(*id))?.1;
    output.select.iter().enumerate().filter_map(|(at, (_, id))| Some((at, declared(id)?))).collect()
}
