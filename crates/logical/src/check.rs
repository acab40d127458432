//! `CHECK` constraints.

use std::fmt;

use cortado_expr::identifier;
use cortado_types::Settings;
use serde::{Deserialize, Serialize};

/// A condition that is false for no row of a table, or for no event of a stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Check {
    /// Its name. A statement may leave that empty.
    pub name: String,
    /// An expression of SQL.
    pub condition: String,
    /// The names of the columns that it reads.
    #[serde(default)]
    pub columns: Vec<String>,
    /// The dialect and the zone in which it was made.
    #[serde(default, skip_serializing_if = "Settings::is_default")]
    pub settings: Settings,
}

/// As `CREATE TABLE` has it.
impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CONSTRAINT {} CHECK ({})", identifier(&self.name), self.condition)
    }
}
