//! Makes the binder's errors.

use std::fmt::Display;

use cortado_expr::suggestion::nearest;
use cortado_logical::HIDDEN;
use cortado_types::SqlState;
use sqlparser::ast::Expr;
use sqlparser::tokenizer::Span;

use crate::{SqlError, Unprepared};

/// Most names that a message lists.
const LISTED: usize = 20;

pub(super) type Binding<T> = Result<T, Unprepared>;

pub(super) fn wrong(message: impl ToString, at: Span) -> Unprepared {
    coded(SqlState::INVALID_STATEMENT, message, at)
}

pub(super) fn coded(code: SqlState, message: impl ToString, at: Span) -> Unprepared {
    SqlError::at(code, message.to_string(), at.start).into()
}

/// Values have types that do not fit each other, or their place.
pub(super) fn mismatch(message: impl ToString, at: Span) -> Unprepared {
    coded(SqlState::TYPE_MISMATCH, message, at)
}

pub(super) fn duplicate(column: &str, at: Span) -> Unprepared {
    let message = format!("two columns are named '{column}'; rename one with AS");
    coded(SqlState::DUPLICATE_COLUMN, message, at)
}

/// The code for an expression that can't be compiled, although all its parts can.
pub(super) fn code_of(expr: &Expr) -> SqlState {
    match expr {
        Expr::Value(_) => SqlState::OUT_OF_RANGE,
        Expr::Cast { .. } | Expr::TypedString(_) => SqlState::CANNOT_CAST,
        Expr::Case { .. } => SqlState::TYPE_MISMATCH,
        // PostgreSQL also says this of operators, and of arguments with other types.
        _ => SqlState::UNDEFINED_FUNCTION,
    }
}

pub(super) fn unsupported(construct: impl Display, at: Span) -> Unprepared {
    coded(SqlState::UNSUPPORTED, format!("{construct} is not supported"), at)
}

/// Fails for the first of these constructs that is present.
pub(super) fn refuse(constructs: &[(bool, &str)], at: impl FnOnce() -> Span) -> Binding<()> {
    match constructs.iter().find(|(is_present, _)| *is_present) {
        Some((_, construct)) => Err(unsupported(construct, at())),
        None => Ok(()),
    }
}

/// The error for a name that is not known. It suggests the nearest one, or lists some.
pub(super) fn unknown(kind: &str, name: &str, known: &[&str], at: Span) -> Unprepared {
    let known = Vec::from_iter(known.iter().copied().filter(|name| !name.starts_with(HIDDEN)));
    let hint = match nearest(name, known.iter().copied()) {
        Some(near) => format!("; did you mean '{near}'?"),
        None if known.is_empty() => String::new(),
        None if known.len() > LISTED => format!("; expected {}, …", known[..LISTED].join(", ")),
        None => format!("; expected {}", known.join(", ")),
    };
    let code = match kind {
        "column" => SqlState::UNDEFINED_COLUMN,
        "table" => SqlState::UNDEFINED_TABLE,
        _ => SqlState::UNDEFINED_OBJECT,
    };
    let error = SqlError::at(code, format!("unknown {kind} '{name}'{hint}"), at.start);
    let unknown_column = (code == SqlState::UNDEFINED_COLUMN).then(|| name.into());
    SqlError { unknown_column, ..error }.into()
}
