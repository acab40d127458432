//! Versions of the meaning of SQL.

use cortado_protocol::Rules;

/// What the text of a query means. A job and a view keep the version that they were made with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Language {
    /// The SQL of rules 2, and the expressions of all TOML plans.
    V1 = 1,
    /// PostgreSQL's tokens and precedence, numerics, quotients that keep their digits, and local times.
    #[default]
    V2 = 2,
}

impl Language {
    /// The newest version that every node with these rules knows.
    pub fn of(rules: Rules) -> Self {
        if rules >= Rules::V3 { Self::V2 } else { Self::V1 }
    }

    /// The version with this number in stored texts.
    pub fn numbered(number: u32) -> Option<Self> {
        [Self::V1, Self::V2].into_iter().find(|language| *language as u32 == number)
    }
}
