//! Runs statements one after the other.
//!
//! The ways into a session return boxed futures. Each crate that awaits an `async fn` compiles it again, with all that it calls.

mod block;
mod groups;
mod services;
mod serving;
mod transactions;

use std::future::pending;
use std::sync::Arc;

use cortado_dataset::Depth;
use cortado_engine::MaxRejects;
use cortado_engine::sql::{
    Assigned, Discarded, Lifetime, Parameter, SqlState, Statement, Variables,
};
use cortado_protocol::job::JobStatus;
use cortado_sdk::{Error, Reply};
use tokio::time::Instant;

use self::block::Block;
use crate::context::Keeping;
use crate::context::{Cursor, Environment, StatementContext};
use crate::files::Options;
use crate::files::finder::Finder;
use crate::files::machine::Machine;
use crate::listener::{Event, Listener};
use crate::remote::Remote;
use crate::shared::{Shared, running};
use crate::statements::execute;
use crate::statements::queries::BEGINS_AGAIN;
use crate::{Answer, Port, Run, Runner, Script, Transaction};

/// Runs statements, each in a transaction of its own unless it follows `BEGIN`.
pub struct Session {
    env: Environment,
    txn: Transaction,
    runner: Runner,
    /// What has followed `BEGIN`.
    block: Option<Block>,
    /// Whether [`Session::prefer`] was called.
    has_preferences: bool,
}

/// A statement as the caller has given it. Unlike its context, this does not borrow the session.
#[derive(Clone, Copy)]
struct Call<'a> {
    script: &'a Script,
    at: usize,
    listener: &'a dyn Listener,
    depth: Depth,
}

impl<'a> Call<'a> {
    /// A call that tells nobody of its steps.
    const fn silent(script: &'a Script, at: usize) -> Self {
        Self { script, at, listener: &(), depth: Depth::Sample }
    }

    fn statement(self) -> Option<&'a Statement> {
        self.script.statements().get(self.at)
    }
}

impl Session {
    /// A session whose jobs and tables are in a cluster. It shares its caches with other sessions of that cluster.
    #[must_use]
    pub fn new(
        port: Arc<dyn Port>,
        finder: Arc<dyn Finder>,
        shared: Arc<Shared>,
        options: Options,
    ) -> Self {
        let remote = Remote::new(port, Arc::clone(&shared), options.temporary.clone());
        Self::on(Transaction::new(Some(remote), shared), options).finding(finder)
    }

    /// A session that computes in this process. Its tables are in memory, and end with it.
    #[must_use]
    pub fn in_process(options: Options) -> Self {
        Self::on(Transaction::new(None, Arc::default()), options)
    }

    fn on(txn: Transaction, options: Options) -> Self {
        let env = Environment { options, ..Environment::default() };
        Self { env, txn, runner: Runner::default(), block: None, has_preferences: false }
    }

    /// Gives the session another way to its files.
    #[must_use]
    pub fn finding(mut self, finder: Arc<dyn Finder>) -> Self {
        self.runner.planner.machine = Machine::own(finder);
        self
    }

    /// Which statements leave their results.
    #[must_use]
    pub const fn keeping(mut self, keeping: Keeping) -> Self {
        self.env.keeping = keeping;
        self
    }

    /// Lets a statement leave out so many malformed rows of its files. By default, one fails it.
    #[must_use]
    pub const fn rejecting(mut self, most: MaxRejects) -> Self {
        self.env.max_rejects = most;
        self
    }

    /// If a script runs again with this key within a day, its changes happen once.
    #[must_use]
    pub fn idempotent(mut self, key: Option<String>) -> Self {
        self.env.idempotency_key = key;
        self
    }

    /// Makes a session for the PostgreSQL port, which carries the rows of `COPY`. Its queries keep no results.
    #[must_use]
    pub fn served(mut self) -> Self {
        self.env.is_served = true;
        self.keeping(Keeping::Nothing).without_receipts()
    }

    /// Lets the rows of a query come without a receipt, unless the cluster keeps them. A look-up by key then needs no stages.
    #[must_use]
    pub const fn without_receipts(mut self) -> Self {
        self.env.omits_receipts = true;
        self
    }

    /// Makes it the session of a derived token, which only queries what is granted.
    #[must_use]
    pub fn for_subject(mut self, subject: Option<String>) -> Self {
        self.txn.subject = subject;
        self
    }

    /// Gives variables their first values, to which `RESET` returns.
    #[must_use]
    pub fn beginning_with(mut self, values: impl IntoIterator<Item = Assigned>) -> Self {
        values.into_iter().for_each(|value| self.env.variables.set(value, Lifetime::Initial));
        self
    }

    /// What `SHOW` gives.
    #[must_use]
    pub const fn variables(&self) -> &Variables {
        &self.env.variables
    }

    /// Whether a statement has named files, or the options say how to read files.
    pub fn concerns_files(&self) -> bool {
        let Options { types, read, .. } = &self.env.options;
        self.runner.planner.seen.has_files || !types.is_empty() || !read.is_empty()
    }

    /// Sets the values of `$1`, `$2` and so on.
    pub fn bind(&mut self, parameters: Vec<Parameter>) {
        self.env.options.parameters = parameters;
    }

    /// Runs the statement of a script that has this index. After dropping the future, call [`Session::cancel`].
    ///
    /// # Errors
    /// [`Error::Mistake`] for the statement, [`Error::BadInput`] for its files, [`Error::Ended`] if its job fails; otherwise
    /// like [`Requests::ask`](crate::Requests::ask).
    pub async fn execute(
        &mut self,
        script: &Script,
        at: usize,
        listener: &dyn Listener,
    ) -> Result<Answer, Error> {
        self.execute_until(script, at, listener, pending()).await
    }

    /// Runs a statement, and gives it up when `cancelled` ends.
    ///
    /// # Errors
    /// Like [`Session::execute`].
    pub async fn execute_until(
        &mut self,
        script: &Script,
        at: usize,
        listener: &dyn Listener,
        cancelled: impl Future<Output = ()>,
    ) -> Result<Answer, Error> {
        if self.env.options.detach && self.txn.port().is_none() {
            let message = "--detach needs a cluster: name its profile with --cluster";
            return Err(Error::bad_input(message.to_owned()));
        }
        let is_query = matches!(script.statements().get(at), Some(Statement::Query(_)));
        if !is_query || script.may_have_effects || self.block.is_some() {
            self.leave_connection().await;
        }
        self.runner.planner.machine.drop_downloads();
        // Nobody is left to begin a detached job again.
        let depth = if self.env.options.detach { Depth::AllRows } else { Depth::Sample };
        let (owner, shared) = (self.txn.me(), Arc::clone(self.txn.shared()));
        let began = Instant::now();
        let listed = running::Statement { owner, began, script: script.clone(), at, job: None };
        let _listed =
            self.txn.cluster().map(|remote| shared.running.add(remote.catalog.session, listed));
        let call = Call { script, at, listener, depth };
        let mut answer = self.transact_in_time(call, cancelled).await;
        if let Ok(Answer::Rows(rows) | Answer::Copy { rows, .. }) = &mut answer
            && self.txn.is_veiled()
        {
            (rows.job, rows.receipt) = (None, None);
        }
        let answer = answer.map_err(|error| self.txn.censored(error));
        self.env.input = None;
        self.runner.planner.machine.drop_downloads();
        self.txn.end_statement();
        answer
    }

    /// See [`Port::leave_connection`](crate::Port::leave_connection).
    pub async fn leave_connection(&mut self) {
        self.txn.leave_connection().await;
    }

    /// Cancels the job of a statement that was given up. Returns its state, if a cluster has it: it may be done.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub fn cancel(&mut self) -> Reply<'_, Option<JobStatus>> {
        Box::pin(async move {
            self.end_unless_in_block();
            if self.block.as_ref().is_none_or(Block::is_doomed) {
                self.txn.free().await;
            }
            self.txn.cancel().await
        })
    }

    /// Runs a statement in the present transaction, and once more if it has guessed a type wrongly.
    async fn run(&mut self, call: Call<'_>) -> Result<Answer, Error> {
        let intake = self.runner.intake;
        match self.dispatch(call).await {
            Err(error) if error.code() == SqlState::WRONG_GUESS => {
                let error = self.runner.give_up(&mut self.txn, error).await;
                if error.code() != SqlState::WRONG_GUESS {
                    return Err(error);
                }
                self.runner.begin_statement(intake);
                call.listener.tell(Event::Note(BEGINS_AGAIN));
                self.dispatch(Call { depth: Depth::AfterMisfit, ..call }).await
            }
            answer => answer,
        }
    }

    /// Runs the statements that change the session itself, and passes the others on.
    async fn dispatch(&mut self, call: Call<'_>) -> Result<Answer, Error> {
        self.txn.begin_statement();
        let (variables, txn) = (&mut self.env.variables, &mut self.txn);
        match call.statement() {
            Some(Statement::Set(_, Lifetime::Transaction)) if self.block.is_none() => {
                let warning = "SET LOCAL has no effect outside of a transaction";
                call.listener.tell(Event::Warning(warning));
            }
            Some(Statement::Set(assigned, lifetime)) => self.set(assigned.clone(), *lifetime),
            Some(Statement::Discard(Discarded::Variables)) => variables.end(Lifetime::Session),
            Some(Statement::Discard(Discarded::All)) => {
                variables.end(Lifetime::Session);
                txn.discard_temporary();
                std::mem::take(&mut self.runner.effects).locks.unlock(None).await;
            }
            Some(Statement::Discard(_)) => {}
            Some(Statement::DiscardTemporary) => txn.discard_temporary(),
            Some(Statement::Savepoint(name)) => {
                let saved = txn.save().await?;
                Block::required(&mut self.block)?.save(name, saved, variables.clone())?;
            }
            Some(Statement::Release(name)) => Block::required(&mut self.block)?.release(name)?,
            Some(Statement::RollbackTo(name)) => {
                Block::required(&mut self.block)?.roll_back_to(name, txn, variables)?
            }
            _ => {
                let run = &mut self.lend(call);
                let answer = (Box::pin(execute(run)) as Reply<'_, Answer>).await?;
                for (assigned, lifetime) in std::mem::take(&mut self.runner.effects.assigned) {
                    self.set(assigned, lifetime);
                }
                return Ok(answer);
            }
        }
        Ok(Answer::Set)
    }

    fn set(&mut self, assigned: Assigned, lifetime: Lifetime) {
        self.env.variables.set(assigned, lifetime);
        if self.block.is_none() {
            self.env.variables.end(Lifetime::Transaction);
        }
    }

    /// Tells `pg_cursors` what the caller keeps.
    pub fn set_cursors(&mut self, cursors: Vec<Cursor>) {
        self.env.cursors = cursors;
    }

    /// What a statement gets of its session.
    fn lend<'a>(&'a mut self, Call { script, at, listener, depth }: Call<'a>) -> Run<'a> {
        let cx = StatementContext::new(&self.env, script, at);
        let cx = StatementContext { listener, depth, is_in_block: self.block.is_some(), ..cx };
        Run { txn: &mut self.txn, runner: &mut self.runner, cx }
    }

    fn end_unless_in_block(&mut self) {
        if self.block.is_none() {
            self.txn.begin_next();
        }
    }
}
