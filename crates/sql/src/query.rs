//! The text of a query.

use serde::{Deserialize, Serialize};

use crate::error::{Place, SqlError};

/// The text of a query whose syntax is checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    /// The text.
    pub text: String,
    /// Where it begins in its script, so that errors point there; `None` if no user wrote it.
    #[serde(skip)]
    pub place: Option<Place>,
}

impl Query {
    /// A query that is a script of its own.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), place: Some(Place::START) }
    }

    /// A query that no user has written.
    pub const fn generated(text: String) -> Self {
        Self { text, place: None }
    }

    /// Whether it is a list of `VALUES`.
    #[must_use]
    pub fn is_list(&self) -> bool {
        self.text.get(.."VALUES".len()).is_some_and(|word| word.eq_ignore_ascii_case("VALUES"))
    }

    /// An error in its text, as one in its script. One behind its last line gets no place.
    pub fn placed(&self, error: SqlError) -> SqlError {
        let own = error.place.filter(|at| at.line <= self.text.split('\n').count());
        SqlError { place: own.zip(self.place).map(|(at, start)| at.behind(start)), ..error }
    }
}

/// A name as SQL writes it in double quotes.
pub fn quoted(name: &str) -> String {
    ["\"", &name.replace('"', "\"\""), "\""].concat()
}

/// A text as SQL writes it in single quotes.
pub fn quoted_text(text: &str) -> String {
    ["'", &text.replace('\'', "''"), "'"].concat()
}

/// A name as statements have it, maybe behind its schema, as SQL.
pub fn quoted_key(name: &str) -> String {
    match name.split_once('.').filter(|_| !name.contains(':')) {
        Some((schema, name)) => format!("{}.{}", quoted(schema), quoted(name)),
        None => quoted(name),
    }
}

/// Says that the rows of a job do not go with it, and which statements delete them.
pub fn rows_stay(job: impl std::fmt::Display, table: &str) -> String {
    let quoted = quoted_key(table);
    format!(
        "job {job} has stored rows in the table '{table}', and only a statement deletes rows: DELETE FROM \
         {quoted} WHERE …, or DROP TABLE {quoted}"
    )
}
