//! A text of statements.

use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use cortado_engine::sql::{self, Insert, NewTable, SqlError, SqlState, Statement};
use cortado_sdk::Error;

/// Statements whose syntax is checked, and the text that errors quote.
#[derive(Clone, Debug, Default)]
pub struct Script {
    text: Arc<str>,
    /// The file that it comes from.
    name: Option<String>,
    statements: Arc<[Statement]>,
    pub(crate) may_have_effects: bool,
    pub(crate) rounds_interval: bool,
}

impl Script {
    /// Parses statements that semicolons separate.
    ///
    /// # Errors
    /// [`Error::Mistake`] with the first mistake and its place.
    pub fn parse(text: &str) -> Result<Self, Error> {
        Self::named(text, None)
    }

    /// Reads a file of statements.
    ///
    /// # Errors
    /// Like [`Script::parse`], or if the file can't be read.
    pub fn load(path: &Path) -> Result<Self, Error> {
        let file = std::fs::File::open(path).map_err(|source| Error::io("read", path, source))?;
        Self::read(file, path)
    }

    /// Reads statements to the end of the input, which has this name in messages.
    ///
    /// # Errors
    /// Like [`Script::load`].
    pub fn read(mut input: impl Read, name: &Path) -> Result<Self, Error> {
        let mut bytes = Vec::new();
        input.read_to_end(&mut bytes).map_err(|source| Error::io("read", name, source))?;
        let name = name.display().to_string();
        match String::from_utf8(bytes) {
            Ok(text) => Self::named(text.trim_start_matches('\u{feff}'), Some(name)),
            Err(_) => Err(Error::bad_input(format!("{name} is not UTF-8; save it as UTF-8"))),
        }
    }

    fn named(text: &str, name: Option<String>) -> Result<Self, Error> {
        let mut script = Self {
            text: text.into(),
            name,
            statements: Arc::default(),
            may_have_effects: sql::may_have_effects(text),
            rounds_interval: sql::rounds_interval(text),
        };
        script.statements = sql::parse(text).map_err(|error| script.mistake(&error))?.into();
        Ok(script)
    }

    /// Its statements.
    #[must_use]
    pub fn statements(&self) -> &[Statement] {
        &self.statements
    }

    /// Checks that it ends each transaction that it begins.
    ///
    /// # Errors
    /// [`Error::BadInput`] if it does not.
    pub fn check_closed(&self) -> Result<(), Error> {
        let is_limit = |statement: &&Statement| {
            matches!(statement, Statement::Begin { .. } | Statement::Commit | Statement::Rollback)
        };
        match self.statements.iter().rfind(is_limit) {
            Some(Statement::Begin { .. }) => Err(Error::coded(
                SqlState::IN_TRANSACTION,
                "BEGIN needs its COMMIT or ROLLBACK in the same script; no statement has run",
            )),
            _ => Ok(()),
        }
    }

    /// The statement with this index, without its values.
    #[must_use]
    pub fn outline(&self, at: usize) -> String {
        sql::outline(&self.text, at)
    }

    /// Its text.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Whether a statement after this one may name files, which stand in single quotes.
    pub(crate) fn may_name_files_after(&self, statement: usize) -> bool {
        self.statements.iter().skip(statement + 1).any(|statement| match statement {
            Statement::Query(query)
            | Statement::Describe(query)
            | Statement::Copy { query, .. }
            | Statement::Explain { query, .. }
            | Statement::CreateTable(NewTable { query, .. })
            | Statement::Insert(Insert { query: Some(query), .. }) => query.text.contains('\''),
            Statement::Change(_) | Statement::With(_) => true,
            _ => false,
        })
    }

    /// An error in one of its statements, with the quoted line.
    pub(crate) fn mistake(&self, error: &SqlError) -> Error {
        let name = self.name.as_ref().map_or(String::new(), |name| format!("{name}: "));
        Error::Mistake { shown: name + &error.shown(&self.text), error: error.clone() }
    }
}
