//! Lets another client finish a `CREATE TABLE` or an `INSERT` that uploads files and is no plain load.
//!
//! The plan of its job says what is left to do with the job's rows. The catalog keeps these rows, and takes one commit
//! of them.

use cortado_engine::Plan;
use cortado_engine::blocks::Written;
use cortado_engine::sql::{SqlState, StoredColumn, Write};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Fate, ObjectKind, Stripes};

use super::queries::Ready;
use super::transactions::Attempts;
use super::writing::warn;
use super::{Intake, Rest, Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::job::loaded;
use crate::listener::{Event, Listener};
use crate::rejects::check_accepted;
use crate::script::Script;
use crate::tables::Table;

impl Session {
    /// Notes the rest of a statement in its plan, with the tables and views that it reads. Returns whether the statement
    /// can be resumed.
    pub(super) async fn make_resumable(
        &mut self,
        turn: Turn<'_>,
        table: &Table,
        ready: &mut Ready,
    ) -> Result<bool, Error> {
        let plan = &ready.prepared.plan;
        // Another session would finish the statement in its own settings, and without this one's tables.
        let is_alone = self.block.is_none()
            && self.idempotency_key.is_none()
            && table.temporary.is_none()
            && !ready.sources.has_private
            && self.variables.settings().is_default();
        let has_user = self.backend.port().is_some_and(|port| port.can_resume());
        let Some(rest) = turn.rest.filter(|_| is_alone && has_user && !plan.tables().is_empty())
        else {
            return Ok(false);
        };
        self.backend.confirmed_version().await?;
        let reads_own =
            plan.stored().iter().any(|of| (&of.name, &of.owner) == (&table.name, &table.owner));
        let touched = self.backend.transaction().await?.touched();
        let reads = Vec::from_iter(touched.filter(|id| reads_own || *id != table.id));
        ready.note_rest(turn, serde_json::json!((rest, reads)).to_string())?;
        let writer = self.load_id().await?.job();
        self.backend.transaction().await?.close(writer);
        self.intake.is_resumable = true;
        Ok(true)
    }

    /// Gives up the rows of a resumable statement that has failed. The statement must not run again if another client has
    /// finished it.
    pub(super) async fn give_up(&mut self, error: Error) -> Error {
        let writer = self.intake.load.filter(|_| self.intake.is_resumable).map(|id| id.job());
        let (Some(writer), Some(remote)) = (writer, self.backend.cluster()) else { return error };
        if matches!(error, Error::Unreachable(_)) {
            return error;
        }
        let fate = async {
            remote.catalog.ask(CatalogRequest::Abort(writer)).await?;
            remote.catalog.fate(writer).await
        };
        match fate.await {
            Ok(Fate::Committed) => Error::Conflict(format!(
                "another client has resumed the job {writer} and stored its rows; do not run the statement again"
            )),
            Ok(Fate::Unknown) if error.is_stale() => forgotten(writer),
            Err(unreachable) if error.is_stale() => unreachable,
            _ => error,
        }
    }

    /// Commits the statement of a job that is done, and whose client was stopped.
    ///
    /// # Errors
    /// Those of the statement. [`Error::Conflict`] with the code 40001 if what it has read has changed.
    pub async fn resume(&mut self, job: JobId, listener: &dyn Listener) -> Result<Answer, Error> {
        let (plan, done) = self.backend.remote()?.result_of(job).await?;
        check_accepted(&done.receipt)?;
        let (write, new) = (Self::resumable(job, &plan)?, done.loaded()?);
        let (mut attempts, script) = (Attempts::new(true), Script::default());
        loop {
            let answer = self.finish(Turn::new(&script, 0, listener), write, &new).await;
            if !self.again(&mut attempts, answer.as_ref().err()).await? {
                return answer?.ok_or_else(Error::stale);
            }
        }
    }

    /// What the plan of a job writes, if another client can finish its statement.
    ///
    /// # Errors
    /// [`Error::BadInput`] if it can't.
    pub fn resumable(job: JobId, plan: &Plan) -> Result<&Write, Error> {
        plan.write().filter(|write| write.rest.is_some()).ok_or_else(|| {
            Error::BadInput(format!(
                "only the statement of job {job} can commit its rows; run that statement again"
            ))
        })
    }

    /// `None` if the rows do not fit the tables any more.
    async fn finish(
        &mut self,
        turn: Turn<'_>,
        write: &Write,
        new: &Written,
    ) -> Result<Option<Answer>, Error> {
        let job = write.writer.job();
        self.backend.transaction().await?.close(job);
        match self.backend.remote()?.catalog.fate(job).await? {
            Fate::Open => {}
            Fate::Committed => {
                turn.listener.tell(Event::Note("the statement has stored these rows already"));
                return Ok(Some(Answer::Unchanged));
            }
            Fate::Unknown => return Err(forgotten(job)),
            Fate::GivenUp | Fate::Overtaken => {
                return Err(Error::Ended(format!(
                    "the statement of job {job} was given up, and has stored nothing; run it again"
                )));
            }
        }
        let (rest, reads): (Rest, Vec<JobId>) =
            loaded(write.rest.as_deref().unwrap_or_default().as_bytes())?;
        let transaction = self.backend.transaction().await?;
        for id in reads {
            if transaction.object(id).is_none_or(|of| of.changed > job.version()) {
                return Ok(None);
            }
            transaction.read(id, Stripes::ALL);
        }
        self.intake = Intake { load: Some(write.writer), ..Intake::default() };
        let answer = match rest {
            Rest::Create { replaces, constraints } => {
                let (name, owner) = (write.target.name.clone(), write.owner.clone());
                if owner != self.backend.me() {
                    return Err(Error::Forbidden(format!(
                        "only '{owner}' can resume the creation of its table"
                    )));
                }
                self.make_room(turn, ObjectKind::Table, &name, false, replaces).await?;
                let mut table = Table { id: job, name, owner, ..Table::default() };
                table.widen(&new.columns)?;
                self.create_with(turn, table, &constraints, new).await?
            }
            Rest::Insert { table, alias, conflict } => {
                if self.backend.transaction().await?.object(table).is_none() {
                    return Ok(None);
                }
                let mut table = self.backend.table(table, Stripes::NONE).await?;
                if !are_alike(&table.columns, &write.target.columns) {
                    return Ok(None);
                }
                table.widen(&new.columns)?;
                warn(turn, &table, &new.misfits);
                self.add(turn, &mut table, new, &alias, conflict.as_ref()).await?
            }
        };
        self.backend.commit().await.map(|_| Some(answer))
    }
}

/// Whether rows that were checked against some columns fit these.
fn are_alike(now: &[StoredColumn], then: &[StoredColumn]) -> bool {
    let is_alike = |(a, b): (&StoredColumn, &StoredColumn)| {
        (&a.name, a.declared, &a.constraints) == (&b.name, b.declared, &b.constraints)
            && a.widest(b).is_some()
    };
    now.len() == then.len() && now.iter().zip(then).all(is_alike)
}

fn forgotten(job: JobId) -> Error {
    Error::Ended(SqlState::OUTCOME_UNKNOWN.tag(format!(
"the statement of job {job} has ended long ago; `cortado explain {job}` says whether a table has its rows"
)))
}
