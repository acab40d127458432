//! Reads statements from a terminal, with a line editor and a history.

use std::collections::BTreeSet;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use cortado_session::lock;
use rustix::termios::{self, OptionalActions};
use rustyline::error::ReadlineError;
use rustyline::history::FileHistory;
use rustyline::{Behavior, CompletionType, Config, Editor};

use super::completion::{Completion, command_of};
use super::shortcuts::statement_for;
use crate::Error;
use crate::cli::output;
use crate::cli::signals::{Interruption, Signals};

/// Statements that the history keeps.
const HISTORY: usize = 1_000;

const HELP: &str = "\
SELECT * FROM 'sales/*.csv' LIMIT 5;             files stand in single quotes
DESCRIBE 'sales/*.csv';                          their columns and types
CREATE TABLE sales AS SELECT * FROM 'a.csv';     also INSERT INTO, DROP TABLE and SHOW TABLES
CREATE STREAM usage (…) WITH (time = 'time');    also ALTER STREAM, DROP STREAM and SHOW STREAMS
CREATE MATERIALIZED VIEW hourly AS SELECT …;     also DROP MATERIALIZED VIEW and SHOW VIEWS
COPY (SELECT …) TO 'report.csv';                 also .ndjson and .parquet
EXPLAIN ANALYZE SELECT …;                        the stages of a query
\\d                                               tables, streams and views; also \\dt, \\dv and \\dm
\\d usage                                         the columns of one of them
quit                                             docs/reference/sql.md describes the language";

type LineEditor = Editor<Completion, FileHistory>;

pub(super) struct Prompt {
    editor: Arc<Mutex<LineEditor>>,
    /// The file of the history, as long as it can be written.
    history: Option<PathBuf>,
}

impl Prompt {
    pub(super) fn new(data: &Path) -> Result<Self, Error> {
        let config = Config::builder().max_history_size(HISTORY).map_err(failed)?;
        let config = config.behavior(Behavior::PreferTerm).completion_type(CompletionType::List);
        let mut editor = LineEditor::with_config(config.build()).map_err(failed)?;
        editor.set_helper(Some(Completion { data: data.to_owned(), names: BTreeSet::new() }));
        let history = history_file();
        if let Some(path) = &history {
            // There is none at the first start.
            let _ = editor.load_history(path);
        }
        Ok(Self { editor: Arc::new(Mutex::new(editor)), history })
    }

    /// Replaces the names that are completed.
    pub(super) fn learn(&mut self, names: BTreeSet<String>) {
        if let Some(completion) = lock(&self.editor).helper_mut() {
            completion.names = names;
        }
    }

    /// Waits for whole statements; `None` at the end of the input. Ctrl-C discards what is typed.
    pub(super) async fn read(&mut self, signals: &mut Signals) -> Result<Option<String>, Error> {
        loop {
            let text = match self.line(signals).await? {
                Ok(text) if !text.trim().is_empty() => text,
                Ok(_) | Err(ReadlineError::Interrupted) => continue,
                Err(ReadlineError::Eof) => return Ok(None),
                Err(error) => return Err(failed(error)),
            };
            if let Some(statement) = statement_for(&text) {
                self.remember(&text);
                return Ok(Some(statement));
            }
            match command_of(&text).as_deref() {
                Some("q" | "quit" | "exit") => return Ok(None),
                Some(_) => output::note(HELP),
                None => {
                    self.remember(&text);
                    return Ok(Some(text));
                }
            }
        }
    }

    async fn line(&self, signals: &mut Signals) -> Result<rustyline::Result<String>, Error> {
        let (editor, usual) = (Arc::clone(&self.editor), termios::tcgetattr(io::stdin()));
        let mut line = tokio::task::spawn_blocking(move || lock(&editor).readline("sql> "));
        loop {
            tokio::select! {
                line = &mut line => return line.map_err(|error| Error::incomplete(error.to_string())),
                interruption = signals.next() => if interruption == Interruption::System {
                    // The editor still waits, and leaves the terminal in its own mode.
                    let _ = usual.and_then(|mode| termios::tcsetattr(io::stdin(), OptionalActions::Now, &mode));
                    return Err(Error::Interrupted);
                },
            }
        }
    }

    fn remember(&mut self, text: &str) {
        let mut editor = lock(&self.editor);
        let added = editor.add_history_entry(text.trim());
        let Some(path) = &self.history else { return };
        let saved = added.and_then(|_| {
            DirBuilder::new().recursive(true).mode(0o700).create(path.parent().unwrap_or(path))?;
            editor.append_history(path)
        });
        if let Err(error) = saved {
            output::warn(&format!("the history is not saved to {}: {error}", path.display()));
            self.history = None;
        }
    }
}

/// The place that the XDG Base Directory Specification gives a history.
fn history_file() -> Option<PathBuf> {
    let folder = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let state = folder("XDG_STATE_HOME").or_else(|| Some(folder("HOME")?.join(".local/state")))?;
    Some(state.join("cortado/sql_history"))
}

fn failed(error: ReadlineError) -> Error {
    Error::io("read", "the terminal".as_ref(), io::Error::other(error))
}
