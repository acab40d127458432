//! Why a row is rejected: a code with arguments, and the sentence for it.

use cortado_protocol::Rules;
use cortado_protocol::limits::RECORD_BYTES;
use cortado_types::{SqlState, Type};
use serde::{Deserialize, Serialize};

use super::value::ValueProblem;
use crate::schema::TableSchema;

/// Above this many columns the reason does not name the exact number, which limits the number of
/// different reasons.
pub(super) const MOST_FIELDS_TOLD: usize = 100;

/// Why a row is rejected, or is no data. Summaries store it, so variants are only appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Problem {
    /// The row has another number of columns than the header.
    Fields { expected: usize, found: usize },
    /// A quote that is never closed.
    Unclosed,
    /// The row is longer than [`RECORD_BYTES`].
    TooLong,
    /// A needed value can't be read.
    Value { column: usize, problem: ValueProblem },
    /// An expression of a pipeline can't be computed.
    Arithmetic { pipeline: usize },
    /// Text follows a closing quote.
    AfterQuote,
    /// The record is the header again.
    Header,
    /// The record has only delimiters.
    NoValues,
    /// Why the expression can't be computed with which a job of SQL fails. In a load, it may be that for a column.
    Fault { code: SqlState, column: Option<usize> },
}

impl Problem {
    /// Whether the record is no row of the table, and so no rejected one.
    pub const fn is_no_data(self) -> bool {
        matches!(self, Self::Header | Self::NoValues)
    }

    /// The reason as it appears in receipts and in `cortado rejects`. A receipt is part of a result, so the
    /// words belong to the plan's rules. `outputs_of` names the result files of a pipeline.
    pub fn reason(
        self,
        rules: Rules,
        table: &TableSchema,
        outputs_of: impl Fn(usize) -> String,
    ) -> String {
        match self {
            Self::Fields { .. } if table.files.is_converted() => {
                "not a JSON object on one line".to_owned()
            }
            Self::Fields { expected, found } if found > MOST_FIELDS_TOLD => {
                format!("expected {expected} columns, found more than {MOST_FIELDS_TOLD}")
            }
            Self::Fields { expected, found } => {
                format!("expected {expected} columns, found {found}")
            }
            Self::Unclosed if rules.checks_files() => {
                r#"a quote is never closed (if nothing quotes fields, say quote = "")"#.to_owned()
            }
            Self::AfterQuote => {
                r#"text follows a closing quote (if nothing quotes fields, say quote = ""; if \" is a quote, say escape = '\')"#.to_owned()
            }
            Self::Fault { code, .. } => code.with("a value can't be computed").into(),
            Self::Header => "the header again".to_owned(),
            Self::NoValues => "delimiters only".to_owned(),
            Self::Unclosed => "a quote is never closed".to_owned(),
            Self::TooLong => format!("longer than {RECORD_BYTES} bytes"),
            Self::Value { column, problem } => match table.columns.get(column) {
                Some(column) => format!("{}: {}", column.name, of_value(problem, column.ty.ty)),
                // Only a summary of another plan names such a column.
                None => format!("column {column} can't be read"),
            },
            Self::Arithmetic { pipeline } => {
                let outputs = outputs_of(pipeline);
                match rules {
                    Rules::V0 => format!("{outputs}: arithmetic error"),
                    _ => format!("{outputs}: a value can't be computed"),
                }
            }
        }
    }
}

fn of_value(problem: ValueProblem, ty: Type) -> String {
    match (problem, ty) {
        (ValueProblem::Empty, _) => "empty".to_owned(),
        (ValueProblem::NotUtf8, _) => "not valid UTF-8".to_owned(),
        (ValueProblem::OutOfRange, _) => "out of range".to_owned(),
        (ValueProblem::NotFinite, _) => "not a finite number".to_owned(),
        (ValueProblem::InDoubt, _) => {
            r#"the point may stand between thousands (say decimal_separator = "." or ",")"#
                .to_owned()
        }
        (ValueProblem::NoPercent, _) => "lacks the percent sign of its column".to_owned(),
        (ValueProblem::Changed, ty) => format!("would change as a value of type {ty}"),
        (ValueProblem::TooPrecise, Type::Decimal(scale)) => {
            format!("more than {scale} fractional digits")
        }
        (_, ty) => not_of_type(ty),
    }
}

fn not_of_type(ty: Type) -> String {
    match ty {
        Type::Decimal(_) => "not a decimal".to_owned(),
        Type::Int => format!("not an {ty}"),
        _ => format!("not a {ty}"),
    }
}

/// What a rejected value should have been, where a plan can say how such values are spelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Misspelled {
    /// A date or a timestamp.
    Time,
    /// An integer or a decimal.
    Number,
}

impl Misspelled {
    /// Decodes a [reason](Problem::reason), which is all that a receipt keeps of a problem.
    pub fn of_reason(reason: &str) -> Option<Self> {
        let names = |types: [Type; 2]| types.iter().any(|ty| reason.ends_with(&not_of_type(*ty)));
        if names([Type::Timestamp, Type::Date]) {
            return Some(Self::Time);
        }
        names([Type::Decimal(0), Type::Int]).then_some(Self::Number)
    }
}
