//! Makes the binder's errors.

use std::fmt::Display;

use cortado_expr::suggestion::nearest;
use sqlparser::tokenizer::Span;

use crate::{Place, SqlError, Unprepared};

/// Most names that a message lists.
const LISTED: usize = 20;

pub(super) type Binding<T> = Result<T, Unprepared>;

pub(super) fn wrong(message: impl Into<String>, at: Span) -> Unprepared {
    SqlError::new(message, Place::of(at.start)).into()
}

pub(super) fn unsupported(construct: impl Display, at: Span) -> Unprepared {
    wrong(format!("{construct} is not supported"), at)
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
    let hint = match nearest(name, known.iter().copied()) {
        Some(near) => format!("; did you mean '{near}'?"),
        None if known.is_empty() => String::new(),
        None if known.len() > LISTED => format!("; expected {}, …", known[..LISTED].join(", ")),
        None => format!("; expected {}", known.join(", ")),
    };
    wrong(format!("unknown {kind} '{name}'{hint}"), at)
}
