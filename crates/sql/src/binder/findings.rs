//! What the binder finds beside the plan.

use std::collections::{BTreeMap, BTreeSet};

use cortado_logical::{Misfit, StoredColumn};
use cortado_types::Type;
use sqlparser::tokenizer::Span;

use crate::spec::TargetColumn;

/// What the queries of a job need of its files, and give to its table.
#[derive(Debug, Default)]
pub struct Findings {
    /// Whether a query takes all columns of something, whichever those are.
    pub has_wildcard: bool,
    /// Whether a name means an alias or an outer column, which a further column of a file would hide.
    pub has_open_name: bool,
    /// The columns of the table that gets the rows.
    pub columns: Vec<StoredColumn>,
    /// Behind these columns, a load has a truth value for each of these: whether the row does not fit that column.
    pub checks: Vec<(usize, Misfit)>,
    /// The columns of files that are better read with the types of that table.
    pub retyped: Vec<Retyped>,
    /// The columns of files that go into a stream's columns with a format or a zone.
    pub times: Vec<FileTimes>,
    /// By pattern and place, the most that the queries need of some columns of files.
    pub uses: BTreeMap<(String, usize), Use>,
    /// The columns of decimals that they only cast to texts.
    pub as_spelled: BTreeSet<(String, usize)>,
    /// Those that go into columns of integers as they are.
    pub as_integers: BTreeSet<(String, usize)>,
    /// The patterns in which a row of nulls may change a result.
    pub with_null_rows: BTreeSet<String>,
    /// The patterns with several currencies whose amounts a query adds up.
    pub summed: BTreeSet<String>,
    /// The time of its [context](crate::Catalog::context).
    pub now_us: Option<i64>,
    /// By their places, the declared digits of the result's decimals.
    pub digits: BTreeMap<usize, u8>,
    /// Where the views that the query names have the names of their sources.
    pub mentions: Vec<Mention>,
}

impl Findings {
    /// Notes that the queries need no more than this of some columns.
    pub(super) fn note(&mut self, columns: impl IntoIterator<Item = (String, usize)>, most: Use) {
        for column in columns {
            self.uses.entry(column).and_modify(|known| *known = most.min(*known)).or_insert(most);
        }
    }
}

/// What queries need of a column of files, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    /// Its characters.
    Characters,
    /// A cast that makes misfits null.
    Tried,
    /// Any cast, or a column of numbers that gets it.
    Cast,
    /// Its values in the guessed type.
    Value,
}

/// A name in `FROM`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mention {
    /// What it means, as a key of the catalog.
    pub key: String,
    pub(crate) span: Span,
    /// Its last part, unless an alias follows.
    pub(crate) known_as: Option<String>,
}

/// A column of a file pattern, and the type that keeps its values.
#[derive(Debug)]
pub struct Retyped {
    /// The key of the pattern in the catalog.
    pub pattern: String,
    /// The place of the column.
    pub column: usize,
    /// What the guessed type would lose.
    pub loss: Loss,
    /// Whether the query also calculates with the guessed type, or orders by it.
    pub is_used: bool,
}

/// A column of a file pattern, and the column of a stream that says how its times are written.
#[derive(Debug)]
pub struct FileTimes {
    /// The key of the pattern in the catalog.
    pub pattern: String,
    /// The place of the column.
    pub column: usize,
    /// The stream's column.
    pub target: TargetColumn,
    /// Whether the query also calculates with the values, or gives them to another column.
    pub is_used: bool,
}

/// What a guessed type loses of the values of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// How they are written.
    Characters,
    /// The local times, which an instant lacks.
    Offsets,
    /// The digits that a float lacks.
    Digits,
}

impl Loss {
    /// The type that avoids it.
    pub const fn remedy(self) -> Type {
        match self {
            Self::Characters | Self::Offsets => Type::Text,
            Self::Digits => Type::Numeric(0),
        }
    }
}
