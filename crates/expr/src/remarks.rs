//! What the compiler and the binder know about a query, beside its plan.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cortado_types::{Context, Settings, Type};

#[derive(Clone, Debug, Default)]
pub struct Remarks {
    /// The columns of tables that are [padded](crate::Declared::Padded), or [vectors](crate::Declared::Vector).
    pub declared: BTreeMap<usize, crate::Declared>,
    /// What the user may mean otherwise than it is read.
    pub warnings: BTreeSet<String>,
    pub corrections: BTreeSet<Correction>,
    /// By column, the node that computes its timestamps.
    pub times: BTreeMap<usize, usize>,
    /// Those of the text that is being compiled.
    pub settings: Settings,
    pub context: Option<Context>,
    /// Whether the last error is for lack of the context.
    pub needs_context: bool,
    /// Whether the plan is to hold for all values of its [parameters](crate::Parameters).
    pub is_generic: bool,
    /// Whether `token_subject()` is one of them. Otherwise it is null.
    pub has_subject: bool,
    /// How many calls of it were compiled.
    pub subject_calls: usize,
    /// The number of the parameters that are given.
    pub given: usize,
    /// Those that follow: the place of a text that is compared with a column, and the type of that column.
    pub converted: Vec<(usize, Type)>,
    /// Whether a text stands for another type in any other place, which only a literal can.
    pub needs_values: bool,
    /// By its node, the place of each parameter without a value, and the type that it has first met.
    pub parameters: BTreeMap<usize, (usize, Option<Type>)>,
}

/// A construct for which [`Language::V1`](cortado_types::Language::V1) can give a wrong result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Correction {
    Syntax,
    Quotient,
    NumericCast,
    DateCast,
    LocalTime,
    Pattern,
    Order,
    Case,
    Assignment,
}

/// What that language does with the construct.
impl fmt::Display for Correction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Syntax => {
                "reads a literal, a comment or the order of operators unlike PostgreSQL"
            }
            Self::Quotient => "rounds each quotient to the digits that it shows",
            Self::NumericCast => "rounds a cast to numeric to 9 fractional digits",
            Self::DateCast => "takes the date of a text with an offset in UTC",
            Self::LocalTime => "takes a local time for one in UTC",
            Self::Pattern => "misreads a pattern of substring or to_char",
            Self::Order => "ignores a key in parentheses, or the order of a subquery",
            Self::Case => "prefers a name in capitals to the same name in lower case",
            Self::Assignment => "rounds inserted numbers to the scale of their columns",
        })
    }
}
