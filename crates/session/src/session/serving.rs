//! Answers the calls of a [connection](crate::connection).

use std::sync::Arc;

use cortado_engine::sql::{Assigned, Lifetime, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::rights::Right;
use cortado_sdk::{Error, requests};
use futures_util::future::BoxFuture;

use super::Session;
use crate::client::Client;
use crate::client::failure::Failure;
use crate::context::Keeping;
use crate::files::machine::Machine;
use crate::messages::{Call, Kept, Outcome, Preferences, Request, Returned, Standing};
use crate::{Answer, Planned, Rows, Script};

impl Session {
    /// Makes it the session of a client, which has its files.
    #[must_use]
    pub fn serving(mut self, client: Arc<Client>) -> Self {
        self.runner.planner.machine = Machine::Client(client);
        self
    }

    /// Takes what its user has chosen. Only the first call sets the dialect.
    ///
    /// # Errors
    /// If there is no such dialect.
    pub fn prefer(&mut self, preferences: &Preferences) -> Result<(), Error> {
        let Preferences { max_rejects, keeps_nothing, is_open_ended, dialect, idempotency_key } =
            preferences.clone();
        (self.env.max_rejects, self.env.idempotency_key) = (max_rejects, idempotency_key);
        self.env.keeping = if keeps_nothing { Keeping::Nothing } else { Keeping::Queries };
        self.env.is_open_ended = is_open_ended;
        if !std::mem::replace(&mut self.has_preferences, true) && dialect.is_some() {
            let dialect = Assigned::new("dialect", dialect.as_deref())?;
            self.env.variables.set(dialect, Lifetime::Initial);
        }
        Ok(())
    }

    /// Answers a call with the script that it names. After dropping the future, call [`Session::cancel`].
    pub fn serve<'a>(
        &'a mut self,
        call: Call,
        script: Result<Script, Error>,
        client: &'a Client,
    ) -> BoxFuture<'a, Returned> {
        Box::pin(async move {
            client.begin_call(call.patience);
            let request = call.request.clone();
            let script = match script.and_then(|script| self.take_over(call).map(|()| script)) {
                Ok(script) => script,
                Err(error) => return self.refuse(&error),
            };
            let outcome = self.answer(request, &script, client).await;
            if outcome.is_err() && !client.has_job() {
                // Nobody could continue its job. The statement's own error says more than that of this step.
                let _ = self.cancel().await;
            }
            let (outcome, rows) = match outcome {
                Ok((outcome, rows)) => (Ok(outcome), rows),
                Err(error) => (Err(Failure::from(&error)), None),
            };
            Returned { outcome, standing: self.standing(), rows }
        })
    }

    /// The outcome of a call that has not run.
    pub(crate) fn refuse(&mut self, why: &Error) -> Returned {
        self.fail_transaction();
        Returned { outcome: Err(why.into()), standing: self.standing(), rows: None }
    }

    pub(crate) fn standing(&self) -> Standing {
        let all = self.env.variables.all();
        let kept = (self.block.is_none() && self.has_preferences).then(|| Kept {
            variables: all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            seen: self.runner.planner.seen.clone(),
            numbers: self.runner.effects.current.clone().into_iter().collect(),
            last_sequence: self.runner.effects.last,
        });
        Standing {
            has_failed: self.block.as_ref().map(|block| block.has_failed),
            has_belongings: self.txn.temporary().objects().len() > 0
                || !self.runner.effects.locks.is_empty(),
            kept,
        }
    }

    /// Takes the options of a call, and what an earlier session has kept.
    fn take_over(&mut self, call: Call) -> Result<(), Error> {
        self.prefer(&call.preferences)?;
        let options = &mut self.env.options;
        (options.data, options.types, options.read) = (call.data.into(), call.types, call.read);
        (options.detach, options.parameters) = (call.detach, call.parameters);
        if call.has_failed {
            self.fail_transaction();
        }
        let Some(Kept { variables, seen, numbers, last_sequence }) = call.kept else {
            return Ok(());
        };
        for (name, value) in variables {
            // Some can't be set, and may differ between nodes.
            let differs = self.env.variables.all().any(|(own, had)| own == name && had != value);
            if let Some(Ok(assigned)) = differs.then(|| Assigned::new(&name, Some(&value))) {
                self.env.variables.set(assigned, Lifetime::Session);
            }
        }
        self.runner.planner.seen = seen;
        (self.runner.effects.current, self.runner.effects.last) =
            (numbers.into_iter().collect(), last_sequence);
        Ok(())
    }

    async fn answer(
        &mut self,
        request: Request,
        script: &Script,
        client: &Client,
    ) -> Result<(Outcome, Option<Rows>), Error> {
        if matches!(request, Request::Resume(_) | Request::TableOfJob(_) | Request::PlanReports(..))
        {
            // These end the transaction, or commit it.
            if self.block.is_some() {
                return Err(Error::coded(SqlState::IN_TRANSACTION, "end the transaction first"));
            }
            self.txn.begin_next();
        }
        let answer = match request {
            Request::Execute { at, adopted } => {
                self.txn.remote()?.adopted = adopted;
                self.execute(script, at, client).await?
            }
            Request::Resume(job) => {
                self.check_job(job, Right::Change).await?;
                self.resume(job, client).await?
            }
            Request::TableOfJob(job) => {
                self.check_job(job, Right::Look).await?;
                return Ok((Outcome::Text(self.table_of_job(job).await?), None));
            }
            Request::LossOf(at) => {
                return Ok((Outcome::Text(self.loss_of(script, at).await?), None));
            }
            Request::Names => return Ok((Outcome::Names(self.names().await?), None)),
            Request::PlanReports(name, depth) => {
                self.txn.principal().caller.may(Right::Submit)?;
                let Planned { prepared, tables, root, .. } =
                    self.plan_reports(&name, script, depth, client).await?;
                let (rules, root) = (prepared.plan.rules(), root.into());
                return Ok((Outcome::Reports { plan: prepared.text, rules, tables, root }, None));
            }
        };
        Ok(match answer {
            Answer::Rows(rows) => (Outcome::Rows(rows.head(), None), Some(rows)),
            Answer::Copy { rows, to } => (Outcome::Rows(rows.head(), Some(to)), Some(rows)),
            Answer::Plan(stages) => (Outcome::Plan(stages), None),
            other => (Outcome::Answer(other), None),
        })
    }

    /// Checks a right to a job that the client has named, since the session asks the nodes as an admin.
    async fn check_job(&mut self, job: JobId, right: Right) -> Result<(), Error> {
        let port = &*self.txn.remote()?.port;
        port.caller().may(right)?;
        Ok(port.caller().may_with(right, &requests::spec(port, job).await?.owner)?)
    }
}
