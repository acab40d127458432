//! Lets another client finish a `CREATE TABLE` or an `INSERT` that uploads files and is no plain load.
//!
//! The plan of its job says what is left to do with the job's rows. The catalog keeps these rows, and takes one commit
//! of them.
//!
//! Such a statement stays open in the catalog without a lease, until a commit closes it or its job expires.

use cortado_engine::Plan;
use cortado_engine::blocks::Written;
use cortado_engine::sql::{Settings, StoredColumn, Write};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Fate, Keys, ObjectKind};
use cortado_protocol::rights::Right;
use cortado_sdk::Error;
use serde::Deserialize;

use super::insert::{add_rows, answer_of_load, create_with};
use crate::context::Rest;
use crate::job::loaded;
use crate::runner::Intake;
use crate::runner::writes::{check_values, forgotten, warn_of_values};
use crate::statements::names::make_room;
use crate::tables::Table;
use crate::transaction::attempts::Attempts;
use crate::{Answer, Run, StatementContext};

/// Commits the statement of a job that is done, and whose session has ended. A load has committed itself.
pub(crate) async fn resume(run: &mut Run<'_>, job: JobId) -> Result<Answer, Error> {
    let (plan, done) = run.txn.remote()?.result_of(job).await?;
    crate::runner::rejects::check(&done.receipt, run.cx.env.max_rejects)?;
    if job.is_load() {
        let mut table = Table { name: plan.name().to_owned(), ..Table::default() };
        return answer_of_load(run.cx, &mut table, &done, job.creates_table());
    }
    let (write, new) = (resumable(job, &plan)?, done.loaded()?);
    let mut attempts = Attempts::new(true);
    loop {
        let answer = finish_statement(run, write, &new).await;
        if !attempts.again(run.txn, answer.as_ref().err()).await? {
            return answer?.ok_or_else(Error::stale);
        }
    }
}

/// What the plan of a job writes, if another client can finish its statement.
pub(crate) fn resumable(job: JobId, plan: &Plan) -> Result<&Write, Error> {
    plan.write().filter(|write| write.rest.is_some() && write.writer.job() == job).ok_or_else(
        || {
            Error::bad_input(format!(
                "only the statement of job {job} can commit its rows; run that statement again"
            ))
        },
    )
}

/// What is left to do, the tables that the statement has read, and what its text means.
#[derive(Deserialize)]
struct Left(Rest, Vec<JobId>, #[serde(default)] Settings);

/// `None` if the rows do not fit the tables any more.
async fn finish_statement(
    run: &mut Run<'_>,
    write: &Write,
    new: &Written,
) -> Result<Option<Answer>, Error> {
    let job = write.writer.job();
    run.txn.catalog().await?.close(job);
    match run.txn.remote()?.catalog.fate(job).await? {
        Fate::Open => {}
        Fate::Committed => {
            run.cx.note("the statement has stored these rows already");
            return Ok(Some(Answer::Unchanged));
        }
        Fate::Unknown => return Err(forgotten(job)),
        Fate::GivenUp | Fate::Overtaken => {
            return Err(Error::ended(format!(
                "the statement of job {job} was given up, and has stored nothing; run it again"
            )));
        }
    }
    let Left(rest, reads, settings) = loaded(write.rest.as_deref().unwrap_or_default().as_bytes())?;
    let run = &mut run.with(StatementContext { settings: Some(&settings), ..run.cx });
    let transaction = run.txn.catalog().await?;
    for id in reads {
        if transaction.object(id).is_none_or(|object| object.changed > job.version()) {
            return Ok(None);
        }
        transaction.read(id, &Keys::All);
    }
    run.runner.begin_statement(Intake { load: Some(write.writer), ..Intake::default() });
    let answer = match rest {
        Rest::Create { replaces, constraints } => {
            let (name, owner) = (write.target.name.clone(), write.owner.clone());
            if owner != run.txn.me() {
                return Err(Error::forbidden(format!(
                    "only '{owner}' can resume the creation of its table"
                )));
            }
            make_room(run, ObjectKind::Table, &name, false, replaces).await?;
            let mut table = Table { id: job, name, owner, ..Table::default() };
            table.widen(&new.columns)?;
            create_with(run, table, &constraints, new).await?
        }
        Rest::Insert { table, alias, conflict } => {
            if run.txn.catalog().await?.object(table).is_none() {
                return Ok(None);
            }
            let mut table = run.txn.table(table, &Keys::NONE).await?;
            // Any client can submit a plan that names this table.
            run.txn.principal().caller.may_with(Right::Change, &table.owner)?;
            if !are_alike(&table.columns, &write.target.columns)
                || table.checks != write.target.checks
            {
                return Ok(None);
            }
            check_values(run.cx, &table, new)?;
            table.widen(&new.columns)?;
            warn_of_values(run.cx, &table, &new.misfits);
            add_rows(run, &mut table, (new, None), &alias, conflict.as_ref()).await?
        }
    };
    run.txn.commit().await.map(|_| Some(answer))
}

/// Whether rows that were checked against some columns fit these.
fn are_alike(now: &[StoredColumn], then: &[StoredColumn]) -> bool {
    let is_alike = |(a, b): (&StoredColumn, &StoredColumn)| {
        (&a.name, a.declared, &a.constraints) == (&b.name, b.declared, &b.constraints)
            && a.widest(b).is_some()
    };
    now.len() == then.len() && now.iter().zip(then).all(is_alike)
}
