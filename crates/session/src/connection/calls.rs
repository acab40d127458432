//! A client's calls to its session. One that loses its node goes on as [`recovery`] says.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cortado_dataset::Depth;
use cortado_engine::sql::{SqlState, Statement};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Fate;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::frame::Channel;
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_sdk::requests::status_after;
use cortado_sdk::{Error, Reply};
use futures_util::future::BoxFuture;

use super::client_end::ClientEnd;
use super::files::{ClientFiles, prepared};
use super::recovery::{Facts, Recovery, recovery};
use crate::client::failure::Failure;
use crate::client::step::Step;
use crate::client::{Question, STALL, Told};
use crate::files::Options;
use crate::files::finder::Finder;
use crate::files::staging::Staging;
use crate::listener::{Event, Listener};
use crate::losses;
use crate::messages::{Call, Kept, Outcome, Preferences, Request, Standing, ToClient, ToNode};
use crate::port::Port;
use crate::remote::catalog::{fate, unknown_outcome};
use crate::results::answer::Answer;
use crate::results::csv::Csv;
use crate::script::Script;
use crate::statements::queries::Planned;
use crate::statements::tables::job_rows;

/// A call that loses so many sessions may be what ends their nodes.
const LOSSES: usize = 5;
/// Pause before the next node is tried.
const PAUSE: Duration = Duration::from_millis(50);

/// The nodes that can run the session of a client. As a [`Port`] they take its files.
pub trait Nodes: Port {
    /// Begins a session. If it `moves`, other nodes are preferred to that of the last one.
    fn open(&self, moves: bool) -> Reply<'_, Box<dyn Channel>>;

    /// Waits until the node of the last session answers no more, and says why.
    fn silence(&self) -> BoxFuture<'_, String>;
}

/// Runs statements in a session of a node, and gives that the files of this machine.
pub struct Connection {
    /// They hold from the next call on.
    pub preferences: Preferences,
    nodes: Arc<dyn Nodes>,
    files: ClientFiles,
    end: Option<ClientEnd>,
    /// In a transaction, whether that has failed.
    has_failed: Option<bool>,
    has_belongings: bool,
    kept: Option<Kept>,
    /// The call that has not returned.
    pending: Option<Pending>,
}

/// What is known of a call that has not returned.
#[derive(Default)]
struct Pending {
    /// Whether its changes are committed without a further statement.
    commits: bool,
    /// Whether the client has agreed to such a change.
    may_have_committed: bool,
    /// Why the last question has got no answer.
    own_error: Option<Error>,
}

/// How one session has ended a call.
enum Ended {
    Returned(Result<Outcome, Error>, Vec<Csv>),
    /// The client has left it, because its node gets no answer for this reason.
    Stalled(String),
    Lost(String),
}

impl Connection {
    /// Sends nothing yet.
    #[must_use]
    pub fn new(nodes: Arc<dyn Nodes>, finder: Arc<dyn Finder>, options: Options) -> Self {
        let (preferences, end, has_failed, has_belongings, kept, pending) = Default::default();
        let files = ClientFiles::new(finder, options);
        Self { preferences, nodes, files, end, has_failed, has_belongings, kept, pending }
    }

    /// Like [`Session::is_in_transaction`](crate::Session::is_in_transaction).
    #[must_use]
    pub const fn is_in_transaction(&self) -> bool {
        self.has_failed.is_some()
    }

    /// Like [`Session::fail_transaction`](crate::Session::fail_transaction).
    pub fn fail_transaction(&mut self) {
        self.has_failed = self.has_failed.map(|_| true);
    }

    /// Like [`Session::execute`](crate::Session::execute).
    pub fn execute<'a>(
        &'a mut self,
        script: &'a Script,
        at: usize,
        listener: &'a dyn Listener,
    ) -> Reply<'a, Answer> {
        Box::pin(async move {
            if self.is_in_transaction() && self.end.is_none() {
                return self.end_lost_transaction(script.statements().get(at));
            }
            let request = Request::Execute { at, adopted: None };
            let called = self.call(request, Some(script), listener).await;
            self.end_call(at + 1 < script.statements().len());
            answer_of(called?)
        })
    }

    /// Like [`Session::resume`](crate::Session::resume).
    pub fn resume<'a>(&'a mut self, job: JobId, listener: &'a dyn Listener) -> Reply<'a, Answer> {
        Box::pin(async move { answer_of(self.call(Request::Resume(job), None, listener).await?) })
    }

    /// Like [`Session::names`](crate::Session::names).
    pub fn names(&mut self) -> Reply<'_, BTreeSet<String>> {
        Box::pin(async move {
            if self.is_in_transaction() && self.end.is_none() {
                return Ok(BTreeSet::new());
            }
            match self.call(Request::Names, None, &()).await?.0 {
                Outcome::Names(names) => Ok(names),
                _ => Err(Error::unexpected()),
            }
        })
    }

    /// Like [`Session::loss_of`](crate::Session::loss_of).
    pub fn loss_of<'a>(&'a mut self, script: &'a Script, at: usize) -> Reply<'a, Option<String>> {
        Box::pin(async move {
            // A transaction refuses such statements.
            match script.statements().get(at).is_some_and(losses::may_lose)
                && self.has_failed.is_none()
            {
                true => self.text(Request::LossOf(at), Some(script)).await,
                false => Ok(None),
            }
        })
    }

    /// Like [`Session::table_of_job`](crate::Session::table_of_job).
    pub fn table_of_job(&mut self, job: JobId) -> Reply<'_, Option<String>> {
        Box::pin(self.text(Request::TableOfJob(job), None))
    }

    /// Like [`Session::delete_job`](crate::Session::delete_job).
    pub fn delete_job(&mut self, job: JobId) -> Reply<'_, ()> {
        Box::pin(async move {
            job_rows::delete_job(&*Arc::clone(&self.nodes), job, self.table_of_job(job)).await
        })
    }

    /// Like [`Session::plan_reports`](crate::Session::plan_reports).
    pub fn plan_reports<'a>(
        &'a mut self,
        name: &'a str,
        script: &'a Script,
        depth: Depth,
        listener: &'a dyn Listener,
    ) -> Reply<'a, Planned> {
        Box::pin(async move {
            let request = Request::PlanReports(name.to_owned(), depth);
            let Outcome::Reports { plan, rules, tables, root } =
                self.call(request, Some(script), listener).await?.0
            else {
                return Err(Error::unexpected());
            };
            let staging = self.files.staging.take();
            Ok(Planned { prepared: prepared(plan, rules)?, tables, root: root.into(), staging })
        })
    }

    /// Like [`Session::cancel`](crate::Session::cancel).
    pub fn cancel(&mut self) -> Reply<'_, Option<JobStatus>> {
        Box::pin(async move {
            let Some(may_have_committed) =
                self.pending.as_ref().map(|call| call.may_have_committed)
            else {
                return Ok(None);
            };
            let status = match (self.cancel_at_node().await, &self.files.job) {
                (Some(status), _) => status,
                (None, Some((spec, _))) => {
                    status_after(&*self.nodes, ClientRequest::Cancel(spec.job)).await.map(Some)
                }
                // A session that has lost its client cancels its job.
                (None, None) => Ok(None),
            };
            self.pending = None;
            self.end_call(false);
            match status {
                Ok(None) if may_have_committed => Err(unknown_outcome("the commit was under way")),
                status => status,
            }
        })
    }

    /// `None` if the session is gone.
    async fn cancel_at_node(&mut self) -> Option<Result<Option<JobStatus>, Error>> {
        let mut end = self.end.take()?;
        self.fail_transaction();
        end.send(&ToNode::Cancel).await;
        loop {
            let (message, _) = end.receive(&self.files.options.temporary).await.ok()??;
            if let ToClient::Cancelled(cancelled) = message {
                let (status, standing) = *cancelled;
                self.end = Some(end);
                self.learn(standing);
                return Some(status.map_err(Error::from));
            }
        }
    }

    async fn text(
        &mut self,
        request: Request,
        script: Option<&Script>,
    ) -> Result<Option<String>, Error> {
        match self.call(request, script, &()).await?.0 {
            Outcome::Text(text) => Ok(text),
            _ => Err(Error::unexpected()),
        }
    }

    /// Whether only the present session can go on.
    const fn is_bound(&self) -> bool {
        self.has_failed.is_some() || self.has_belongings
    }

    fn learn(&mut self, Standing { has_failed, has_belongings, kept }: Standing) {
        (self.has_failed, self.has_belongings) = (has_failed, has_belongings);
        self.kept = kept.or(self.kept.take());
    }

    /// A connection has few streams, so an idle session gives its own up if it can.
    fn end_call(&mut self, has_more: bool) {
        self.files.end_statement();
        if !(has_more || self.is_bound() || self.preferences.is_open_ended) {
            self.end = None;
        }
    }

    /// Answers a statement of a transaction that has ended with its session.
    fn end_lost_transaction(&mut self, statement: Option<&Statement>) -> Result<Answer, Error> {
        if matches!(statement, Some(Statement::Commit | Statement::Rollback)) {
            self.has_failed = None;
        }
        if statement == Some(&Statement::Rollback) {
            return Ok(Answer::RolledBack);
        }
        let message = "the transaction has failed, and is rolled back; end it with ROLLBACK";
        Err(Error::coded(SqlState::FAILED_TRANSACTION, message))
    }

    async fn call(
        &mut self,
        request: Request,
        script: Option<&Script>,
        listener: &dyn Listener,
    ) -> Result<(Outcome, Vec<Csv>), Error> {
        if self.pending.is_some() {
            // Its caller has given the last one up, and has not asked what has become of it.
            drop(self.cancel().await);
        }
        let called = self.call_anywhere(request, script, listener).await;
        self.pending = None;
        called
    }

    /// Makes a call at one node after the other.
    async fn call_anywhere(
        &mut self,
        mut request: Request,
        script: Option<&Script>,
        listener: &dyn Listener,
    ) -> Result<(Outcome, Vec<Csv>), Error> {
        let statement = match request {
            Request::Execute { at, .. } => script.and_then(|script| script.statements().get(at)),
            _ => None,
        };
        let commits = statement.is_some_and(|statement| {
            *statement == Statement::Commit || statement.is_change() && !self.is_in_transaction()
        });
        let (mut patience, mut losses, mut moves) = (self.nodes.patience(), 0, false);
        self.pending = Some(Pending { commits, ..Pending::default() });
        loop {
            let was_in_doubt = self.pending.as_ref().is_some_and(|call| call.may_have_committed);
            let ended = self.exchange(&request, script, (moves, patience), listener).await;
            let pending = self.pending.get_or_insert_default();
            let (may_have_committed, own_error) =
                (pending.may_have_committed, pending.own_error.take());
            let why = match ended {
                Ok(Ended::Returned(Ok(Outcome::Answer(Answer::Unchanged)), rows))
                    if statement.is_some() && matches!(request, Request::Resume(_)) =>
                {
                    let done = "stored the rows; their number was lost with the session's node";
                    return Ok((Outcome::Answer(Answer::Done(done.to_owned())), rows));
                }
                Ok(Ended::Returned(Ok(outcome), rows)) => return Ok((outcome, rows)),
                // This session may not have come far enough to see the commit of the last one.
                Ok(Ended::Returned(Err(error), _)) if was_in_doubt => {
                    return Err(self.give_up(error, statement, listener));
                }
                Ok(Ended::Returned(Err(error), _)) => {
                    return Err(self.worded(error, own_error, script));
                }
                Ok(Ended::Stalled(why)) => {
                    patience -= STALL;
                    why
                }
                Ok(Ended::Lost(why)) => {
                    losses += 1;
                    why
                }
                Err(error) => {
                    self.lose(statement);
                    return Err(self.give_up(error, statement, listener));
                }
            };
            // A call that only commits a job can always run again.
            let is_statement = matches!(request, Request::Execute { .. });
            let job = self.files.job.clone().filter(|_| is_statement);
            let is_detached =
                |(spec, _): &(Arc<JobSpec>, _)| self.files.options.detach && !spec.job.is_writer();
            let facts = Facts {
                is_bound: self.is_bound(),
                may_have_committed: may_have_committed && is_statement,
                has_idempotency_key: self.preferences.idempotency_key.is_some(),
                has_detached_job: job.as_ref().is_some_and(is_detached),
                has_storing_job: is_statement && self.files.stores(),
            };
            let had_belongings = self.has_belongings;
            self.lose(statement);
            if !facts.is_bound
                && let Some(error @ Error::Unreachable(_)) = own_error
            {
                return Err(self.give_up(error, statement, listener));
            }
            match (recovery(facts), job) {
                (Recovery::Fail, _) => return Err(lost_session(&why, had_belongings)),
                (Recovery::Doubt, _) => return Err(unknown_outcome(&why)),
                (Recovery::Detach, Some((spec, root))) => {
                    let sent = self.nodes.upload(&spec, &root, listener).await;
                    sent.map_err(|error| self.give_up(error, statement, listener))?;
                    return Ok((Outcome::Answer(Answer::Detached(spec.job)), Vec::new()));
                }
                (Recovery::Finish, Some((spec, root))) => {
                    let done = async {
                        self.nodes.upload(&spec, &root, listener).await?;
                        self.nodes.wait(&spec, &root, listener).await
                    };
                    match done.await {
                        Ok(_) => request = Request::Resume(spec.job),
                        // The job has stored nothing, and the next session reads the files again.
                        Err(error) if self.is_void(spec.job, &error).await => {
                            self.files.job = None;
                            self.pending = Some(Pending { commits, ..Pending::default() });
                        }
                        Err(error) => return Err(self.give_up(error, statement, listener)),
                    }
                }
                (_, job) => {
                    if let Request::Execute { adopted, .. } = &mut request {
                        *adopted = job.map(|(spec, _)| spec.job);
                    }
                }
            }
            if losses == LOSSES {
                return Err(self.give_up(self.nodes.unreachable(&why), statement, listener));
            }
            listener.tell(Event::Again);
            tokio::time::sleep(PAUSE).await;
            moves = true;
        }
    }

    /// Whether a job has failed because its types were guessed wrongly, or its table was replaced or rewritten meanwhile.
    async fn is_void(&self, job: JobId, error: &Error) -> bool {
        let may_be_overtaken =
            job.is_load() && matches!(error, Error::Ended(_) | Error::NotFound(_));
        error.code() == SqlState::WRONG_GUESS
            || may_be_overtaken && matches!(fate(&*self.nodes, job).await, Ok(Fate::Overtaken))
    }

    /// Ends the session, and with it all that it has.
    fn lose(&mut self, statement: Option<&Statement>) {
        let ends = matches!(statement, Some(Statement::Commit | Statement::Rollback));
        self.has_failed = self.has_failed.filter(|_| !ends).map(|_| true);
        (self.end, self.has_belongings) = (None, false);
    }

    /// The error of a call that can't go on. Says how to go on with its job, if the cluster can't be reached.
    fn give_up(&self, error: Error, statement: Option<&Statement>, to: &dyn Listener) -> Error {
        let is_query = matches!(statement, Some(Statement::Query(_) | Statement::Copy { .. }));
        let may_have_committed = self.pending.as_ref().is_some_and(|call| call.may_have_committed);
        match (&error, &self.files.job) {
            (Error::Unreachable(_), Some((spec, data))) if is_query || self.files.stores() => {
                self.files.staging.iter().for_each(Staging::keep);
                to.tell(Event::Left { job: spec.job, data });
                error
            }
            // A job that has failed has stored nothing.
            (Error::Ended(_), Some(_)) if self.files.stores() => error,
            _ if may_have_committed => unknown_outcome(&error.diagnostic().message),
            _ => error,
        }
    }

    /// An error of the session, with what only the client knows.
    fn worded(&self, error: Error, own: Option<Error>, script: Option<&Script>) -> Error {
        match (error, own, script) {
            (error, Some(own), _)
                if own.code() == error.code()
                    && matches!(own, Error::Io { .. } | Error::Unreachable(_)) =>
            {
                own
            }
            (Error::Mistake { error, .. }, _, Some(script)) => script.mistake(&error),
            (Error::Unreachable(why), ..) if why.code.is_none() => {
                self.nodes.unreachable(&why.message)
            }
            (error, ..) => error,
        }
    }

    /// Makes a call in one session, and answers its questions.
    async fn exchange(
        &mut self,
        request: &Request,
        script: Option<&Script>,
        (moves, patience): (bool, Duration),
        listener: &dyn Listener,
    ) -> Result<Ended, Error> {
        let (is_bound, is_repeatable) =
            (self.is_bound(), self.preferences.idempotency_key.is_some());
        let Self { nodes, files, end, pending, preferences, .. } = self;
        let pending = pending.get_or_insert_default();
        let end = match end {
            Some(end) => end,
            None if is_bound => return Ok(Ended::Lost("the session has ended".to_owned())),
            None => end.insert(ClientEnd::new(nodes.open(moves).await?)),
        };
        let is_sent = |script: &&Script| {
            end.script.as_ref().is_some_and(|last| std::ptr::eq(last.text(), script.text()))
        };
        let unsent = script.filter(|script| !is_sent(script));
        let Options { data, types, read, detach, parameters, .. } = &files.options;
        let mut message = Some(ToNode::Call(Box::new(Call {
            text: unsent.map(|script| script.text().to_owned()),
            request: request.clone(),
            preferences: preferences.clone(),
            data: data.into(),
            types: types.clone(),
            read: read.clone(),
            detach: *detach && matches!(request, Request::Execute { .. }),
            parameters: parameters.clone(),
            patience,
            kept: self.kept.clone().filter(|_| !end.has_kept),
            has_failed: self.has_failed == Some(true),
        })));
        // The node has the script only if it admits the call.
        let known = unsent.cloned().or(end.script.take());
        let gone = || Ok(Ended::Lost("the node of the session is gone".to_owned()));
        loop {
            if let Some(message) = message.take()
                && !end.send(&message).await
            {
                return gone();
            }
            let can_move =
                !is_bound && (!pending.may_have_committed || is_repeatable || files.stores());
            let received = tokio::select! {
                biased;
                received = end.receive(&files.options.temporary) => received?,
                why = nodes.silence(), if can_move => return Ok(Ended::Lost(why)),
            };
            match received {
                None => return gone(),
                // The last session says best why there is no answer.
                Some((ToClient::Told(Told::Stalled(why)), _))
                    if can_move && patience > 2 * STALL =>
                {
                    return Ok(Ended::Stalled(why));
                }
                Some((ToClient::Told(Told::Stalled(_)) | ToClient::Cancelled(..), _)) => {}
                Some((ToClient::Told(Told::Step(step)), _)) => {
                    match step {
                        Step::Again => files.job = None,
                        Step::Left(..) => files.staging.iter().for_each(Staging::keep),
                        _ => {}
                    }
                    step.tell(listener);
                }
                Some((ToClient::Told(Told::Question(number, question)), rows)) => {
                    pending.may_have_committed |=
                        pending.commits && matches!(question, Question::Consent);
                    let reply = files.reply(question, rows, &**nodes, listener).await;
                    let sent = reply.as_ref().map(String::clone).map_err(Failure::from);
                    (message, pending.own_error) = (Some(ToNode::Reply(number, sent)), reply.err());
                }
                Some((ToClient::Returned(returned), rows)) => {
                    end.script = known.filter(|_| returned.outcome.is_ok());
                    end.has_kept |=
                        returned.standing.kept.is_some() || returned.standing.has_failed.is_some();
                    self.learn(returned.standing);
                    return Ok(Ended::Returned(returned.outcome.map_err(Error::from), rows));
                }
            }
        }
    }
}

fn answer_of((outcome, mut rows): (Outcome, Vec<Csv>)) -> Result<Answer, Error> {
    Ok(match (outcome, rows.pop()) {
        (Outcome::Rows(head, None), Some(csv)) => Answer::Rows(head.with(csv)),
        (Outcome::Rows(head, Some(to)), Some(csv)) => Answer::Copy { rows: head.with(csv), to },
        (Outcome::Plan(stages), _) => Answer::Plan(stages),
        (Outcome::Answer(answer), _) => answer,
        _ => return Err(Error::unexpected()),
    })
}

/// The error of a statement whose session has ended with a transaction, or with temporary tables or locks.
fn lost_session(why: &str, had_belongings: bool) -> Error {
    match had_belongings {
        false => Error::Conflict(SqlState::SERIALIZATION.with(format!(
            "{why}, so the transaction is rolled back; nothing was stored, so run it again"
        ))),
        true => Error::unreachable(format!(
            "{why}, and with it its temporary tables and advisory locks; the statement has stored nothing"
        )),
    }
}
