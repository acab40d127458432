//! The types of a statement's parameters and columns, without a plan.

use std::collections::BTreeMap;

use cortado_expr::fuel::{self, Budget};
use cortado_expr::{Declared, identifier};
use cortado_logical::{Logical, StoredColumn};
use cortado_types::Type;

use crate::binder::{Findings, Mention, bind};
use crate::catalog::Catalog;
use crate::error::{SqlError, Unprepared};
use crate::lineage::declarations;
use crate::spec::Work;
use crate::syntax::Offsets;

/// What a statement takes and gives.
#[derive(Clone, Debug, Default)]
pub struct Description {
    /// The types that its [open](crate::Parameter::Open) parameters have met, by their places. The others are texts.
    pub parameters: BTreeMap<usize, Type>,
    /// The names and types of its columns.
    pub columns: Vec<(String, Type)>,
    /// By their places, the digits or the length of the columns that pass on those of a table.
    pub declared: BTreeMap<usize, Declared>,
    /// Where the view that it reads names its sources.
    pub mentions: Vec<Mention>,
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

    /// By their places, the declared digits of its decimals.
    #[must_use]
    pub fn digits(&self) -> BTreeMap<usize, u8> {
        let digits = |(at, declared): (&usize, &Declared)| match declared {
            Declared::Digits(digits) => Some((*at, *digits)),
            _ => None,
        };
        self.declared.iter().filter_map(digits).collect()
    }

    /// The text of the view that it reads, with a schema and a name for each key; `None` if a key has none.
    pub fn with_names(
        &self,
        view: &str,
        name_of: impl Fn(&str) -> Option<(String, String)>,
    ) -> Option<String> {
        let (offsets, mut edits) = (Offsets::of(view), BTreeMap::new());
        for Mention { key, span, known_as } in &self.mentions {
            let (schema, name) = name_of(key)?;
            let alias = known_as
                .iter()
                .filter(|old| **old != name)
                .map(|old| format!(" AS {}", identifier(old)));
            let (schema, alias) = (identifier(&schema), String::from_iter(alias));
            let whole = format!("{schema}.{}{alias}", identifier(&name));
            edits.insert(offsets.at(span.start), (offsets.at(span.end), whole));
        }
        let (mut text, mut done) = (String::new(), 0);
        for (start, (end, new)) in edits {
            text.extend([view.get(done..start)?, &new]);
            done = end;
        }
        Some(text + view.get(done..)?)
    }
}

/// Describes the query of some work.
///
/// # Errors
/// What the catalog lacks, or what is wrong.
pub fn describe(work: &Work, catalog: &Catalog) -> Result<Description, Unprepared> {
    let described = |(plan, found): (Logical, Findings)| {
        let open = plan.scalars.program.remarks.parameters.values();
        let selected = plan.outputs.iter().flat_map(|output| &output.select);
        Description {
            mentions: found.mentions,
            declared: declared(&plan),
            parameters: open.filter_map(|(place, ty)| Some((*place, (*ty)?))).collect(),
            columns: selected
                .map(|(name, id)| (name.clone(), plan.scalars.column_type(*id)))
                .collect(),
        }
    };
    fuel::run(Budget::NEW, || bind(work, catalog).map(described)).map_err(SqlError::from)?
}

fn declared(plan: &Logical) -> BTreeMap<usize, Declared> {
    let Some(output) = plan.outputs.first() else { return BTreeMap::new() };
    let all = declarations(plan, &output.relation);
    let declared =
        |id: &usize| all.get(id).filter(|(ty, _)| *ty == plan.scalars.column_type(*id))?.1;
    output.select.iter().enumerate().filter_map(|(at, (_, id))| Some((at, declared(id)?))).collect()
}
