//! Makes the text of a job's plan.

use super::catalog::Catalog;
use super::error::{SqlError, Unprepared};
use super::spec::Work;
use crate::plan::Plan;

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
pub fn prepare(_name: &str, _work: &Work, _catalog: &Catalog) -> Result<Prepared, Unprepared> {
    Err(SqlError::new("queries can't be planned", None).into())
}
