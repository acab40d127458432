//! Makes the text of a job's plan.

use cortado_protocol::Rules;
use cortado_sql::{Catalog, Unprepared, Work};
use cortado_types::Language;

use crate::plan::{self, Plan};

/// A plan and its text, from which [`Plan::parse`] makes the same plan.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// The plan. Its tables are the file patterns that it reads, with the needed columns.
    pub plan: Plan,
    /// Its text, for the job's specification.
    pub text: String,
}

/// Plans a job with this name.
///
/// # Errors
/// What the catalog lacks, or what is wrong.
pub fn prepare(name: &str, work: &Work, catalog: &Catalog) -> Result<Prepared, Unprepared> {
    let (compiled, text) = plan::sql::write(name, work, catalog)?;
    let rules = if catalog.language == Language::V1 { Rules::V2 } else { Rules::NEWEST };
    Ok(Prepared { plan: Plan::of(compiled, &text).under(rules), text })
}
