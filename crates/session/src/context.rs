//! What a statement may read of its session, and where it reports to.

pub(crate) mod input;
pub(crate) mod with_scope;
pub(crate) mod work;

use std::collections::BTreeMap;
use std::path::Path;

use cortado_dataset::Depth;
use cortado_engine::MaxRejects;
use cortado_engine::sql::{
    Constraints, OnConflict, Settings, SqlState, Statement, StoredTable, Variables,
};
use cortado_protocol::JobId;
use cortado_sdk::Error;
use serde::{Deserialize, Serialize};

use self::input::Input;
use self::with_scope::WithScope;
use crate::Script;
use crate::files::Options;
use crate::listener::{Event, Listener};
use crate::tables::Table;

/// Which statements leave their results under the ids of jobs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Keeping {
    /// None.
    Nothing,
    /// Queries and small inserts, but no look-ups by key that need no receipt.
    #[default]
    Queries,
    /// Those look-ups, too.
    LookUps,
}

/// What the caller has given a session. Statements only read it.
#[derive(Default)]
pub(crate) struct Environment {
    pub(crate) options: Options,
    pub(crate) max_rejects: MaxRejects,
    pub(crate) keeping: Keeping,
    /// Whether more scripts may follow, so that an option which names nothing so far is no mistake.
    pub(crate) is_open_ended: bool,
    pub(crate) variables: Variables,
    pub(crate) idempotency_key: Option<String>,
    /// Whether the caller carries the rows of `COPY`, and keeps those of cursors.
    pub(crate) is_served: bool,
    /// Whether rows need no receipt, unless the cluster keeps them.
    pub(crate) omits_receipts: bool,
    /// The rows for the present `COPY … FROM STDIN`.
    pub(crate) input: Option<Input>,
    pub(crate) cursors: Vec<Cursor>,
}

/// A cursor or a portal of the PostgreSQL port.
pub struct Cursor {
    /// Its name.
    pub name: String,
    /// Its query.
    pub script: Script,
    /// Whether it outlasts its transaction.
    pub is_held: bool,
}

impl Environment {
    /// Whether it has nothing to do with files, with the rows of a `COPY`, or with jobs that outlast the session.
    pub(crate) fn is_plain(&self) -> bool {
        let Options { types, read, detach, .. } = &self.options;
        types.is_empty() && read.is_empty() && !detach && self.input.is_none()
    }
}

/// The statement that runs. A step of it runs with a changed copy.
#[derive(Clone, Copy)]
pub(crate) struct StatementContext<'a> {
    pub(crate) env: &'a Environment,
    pub(crate) script: &'a Script,
    /// Its index in the script.
    pub(crate) at: usize,
    pub(crate) listener: &'a dyn Listener,
    /// Whether it follows `BEGIN`.
    pub(crate) is_in_block: bool,
    /// How much of its files is read for their types.
    pub(crate) depth: Depth,
    /// The tables that a generated query reads under hidden names.
    pub(crate) sources: Option<&'a BTreeMap<String, StoredTable>>,
    /// What follows this step of a load.
    pub(crate) rest: Option<&'a Rest>,
    /// Whether the user has not asked for this step.
    pub(crate) is_aside: bool,
    /// Whether its query is only described, and so needs no rows.
    pub(crate) only_binds: bool,
    /// A name in the query, and the name of the stream that it stands for.
    pub(crate) alias: Option<(&'a str, &'a str)>,
    /// The stream that gets the query's rows without a list of columns, and so expects whole events from its snapshots.
    pub(crate) restored: Option<&'a crate::views::named::NamedStream>,
    /// Those of its text, if they are not the session's.
    pub(crate) settings: Option<&'a Settings>,
    /// The part that runs, if it is a [`Statement::With`].
    pub(crate) with: Option<&'a WithScope<'a>>,
    /// The statement with the schemas of its names, if these are not written.
    pub(crate) qualified: Option<&'a Statement>,
    /// The statement or its part with the values of calls such as `nextval`, if it has any.
    pub(crate) performed: Option<&'a Statement>,
}

/// What a statement does with its staged rows.
#[derive(Serialize, Deserialize)]
pub(crate) enum Rest {
    Create { replaces: bool, constraints: Vec<Constraints> },
    Insert { table: JobId, alias: String, conflict: Option<OnConflict> },
}

impl<'a> StatementContext<'a> {
    /// The context of a statement that tells nobody of its steps.
    pub(crate) fn new(env: &'a Environment, script: &'a Script, at: usize) -> Self {
        Self {
            env,
            script,
            at,
            listener: &(),
            is_in_block: false,
            depth: Depth::Sample,
            sources: None,
            rest: None,
            is_aside: false,
            only_binds: false,
            alias: None,
            restored: None,
            settings: None,
            with: None,
            qualified: None,
            performed: None,
        }
    }

    /// The statement, or the part of it that runs.
    pub(crate) fn statement(self) -> Option<&'a Statement> {
        let whole = self.qualified.or(self.script.statements().get(self.at));
        self.performed.or(self.with.map(|with| &with.part.statement)).or(whole)
    }

    /// What its text means.
    pub(crate) fn settings(self) -> Settings {
        self.settings.cloned().unwrap_or_else(|| self.env.variables.settings())
    }

    /// The schemas in which its names are looked up, unless that is `public` alone. A stored text has no search path.
    pub(crate) fn search_path(self) -> Option<Vec<&'a str>> {
        self.env.variables.search_path().filter(|_| self.settings.is_none())
    }

    /// A table as it was before the statement, if an earlier part of that has changed it.
    pub(crate) fn original(self, table: JobId) -> Option<&'a Table> {
        self.with?.earlier.originals.get(&table)
    }

    /// The context of a step that the user has not asked for, and hears nothing of.
    pub(crate) fn aside(self) -> Self {
        Self { listener: &(), is_aside: true, ..self }
    }

    /// The folder for the files that hold rows.
    pub(crate) fn folder(self) -> &'a Path {
        &self.env.options.temporary
    }

    /// Whether the statement commits by itself, and with nothing else.
    pub(crate) const fn is_alone(self) -> bool {
        !self.is_in_block && self.env.idempotency_key.is_none() && self.with.is_none()
    }

    /// Whether it reads streams at a cut that holds for all of its transaction, and that its commit depends on.
    pub(crate) fn needs_one_moment(self) -> bool {
        let changes_rows = matches!(
            self.statement(),
            Some(Statement::Insert(_) | Statement::Change(_) | Statement::CreateTable(_))
        );
        self.is_in_block || self.with.is_some() || self.performed.is_some() || changes_rows
    }

    pub(crate) fn note(self, note: &str) {
        self.listener.tell(Event::Note(note));
    }

    pub(crate) fn warn(self, warning: &str) {
        self.listener.tell(Event::Warning(warning));
    }

    pub(crate) fn warn_all(self, warnings: impl IntoIterator<Item = impl AsRef<str>>) {
        warnings.into_iter().for_each(|warning| self.warn(warning.as_ref()));
    }

    /// Checks that nothing expects a change of a stream or of its views to be part of a transaction.
    pub(crate) fn check_outside_of_transactions(self) -> Result<(), Error> {
        if self.is_in_block {
            let message =
                "ROLLBACK could not take this change back; run it outside of the transaction";
            return Err(Error::coded(SqlState::IN_TRANSACTION, message));
        }
        if self.env.idempotency_key.is_some() || self.env.options.detach {
            let message = "this change takes no idempotency key and no --detach; run it without";
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        Ok(())
    }
}
