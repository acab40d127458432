//! DuckDB or PostgreSQL behind a process of Python.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Command, Stdio};

use cortado_types::Dialect;

use super::tables::Tables;

pub(super) type Rows = Vec<Vec<Option<String>>>;

pub(super) struct Peer {
    python: String,
    /// The folder of PostgreSQL's programs; `None` for DuckDB.
    postgres: Option<String>,
    child: Child,
    /// The tables that it has.
    tables: Option<Tables>,
}

impl Peer {
    pub(super) fn start(python: &str, postgres: Option<String>) -> Self {
        let child = Command::new(python)
            .arg("-B")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/values/answers.py"))
            .args(&postgres)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        Self { python: python.to_owned(), postgres, child: child.unwrap(), tables: None }
    }

    /// The dialect in which Cortado has its answers.
    pub(super) fn dialect(&self) -> Dialect {
        if self.postgres.is_some() { Dialect::Postgres } else { Dialect::Cortado }
    }

    pub(super) fn name(&self) -> &'static str {
        if self.postgres.is_some() { "PostgreSQL" } else { "DuckDB" }
    }

    /// The rows of a query, computed with DuckDB's optimizer or without it.
    pub(super) fn rows(
        &mut self,
        tables: &Tables,
        query: &str,
        optimized: bool,
    ) -> Result<Rows, String> {
        if self.tables.as_ref() != Some(tables) {
            self.ask(&tables.statements()).unwrap();
            self.tables = Some(tables.clone());
        }
        if self.postgres.is_some() {
            return self.ask(&[query.to_owned()]);
        }
        let pragma = if optimized { "pragma enable_optimizer" } else { "pragma disable_optimizer" };
        let answer = self.ask(&[pragma.to_owned(), query.to_owned()]);
        if answer
            .as_ref()
            .is_err_and(|error| error.starts_with("INTERNAL") || error.starts_with("FATAL"))
        {
            *self = Self::start(&self.python, None);
        }
        answer
    }

    fn ask(&mut self, statements: &[String]) -> Result<Rows, String> {
        let line = serde_json::to_string(statements).unwrap() + "\n";
        self.child.stdin.as_mut().unwrap().write_all(line.as_bytes()).unwrap();
        let mut answer = String::new();
        BufReader::new(self.child.stdout.as_mut().unwrap()).read_line(&mut answer).unwrap();
        serde_json::from_str(&answer)
            .unwrap_or_else(|_| Err("FATAL: the process has ended".to_owned()))
    }
}

impl Drop for Peer {
    /// Closes its input, which ends it.
    fn drop(&mut self) {
        self.child.wait().unwrap();
    }
}
