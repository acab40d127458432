//! Queries, `DESCRIBE`, `EXPLAIN`, and scripts of reports.

use std::path::PathBuf;

use cortado_dataset::Depth;
use cortado_engine::Type;
use cortado_engine::sql::{self, Catalog, Prepared, Query, SqlError, Statement, Work};
use cortado_protocol::job::TableFiles;
use cortado_sdk::Error;

use crate::Run;
use crate::context::work::{PLAN, columns_of, work_of};
use crate::files::staging::Staging;
use crate::job::{Job, Purpose};
use crate::results::answer::{Answer, Stage};
use crate::results::rows::{Rows, type_name};
use crate::runner::jobs::detach_job;

pub(crate) const BEGINS_AGAIN: &str = "a value does not fit the type that was guessed, so the statement begins again, with the types of all rows";

/// A job that is ready to be submitted.
#[derive(Clone, Debug)]
pub struct Planned {
    /// Its plan.
    pub prepared: Prepared,
    /// Its files.
    pub tables: Vec<TableFiles>,
    /// The folder from which they are named.
    pub root: PathBuf,
    /// Keeps that folder, if it is a temporary one with the rows of views.
    pub staging: Option<Staging>,
}

/// Plans one job with this name for a script of `COPY` statements, so that it reads each file once.
pub(crate) async fn plan_reports(run: &mut Run<'_>, name: &str) -> Result<Planned, Error> {
    let script = run.cx.script;
    let refused = |message: String, place| script.mistake(&SqlError::new(message, place));
    let report = |(number, statement): (usize, &Statement)| match statement {
        Statement::Copy { query, to } if to.ends_with(".csv") => Ok((to.clone(), query.clone())),
        Statement::Copy { query, to } => Err(refused(
            format!("the report '{to}' needs a name that ends with .csv; --format converts it"),
            query.place,
        )),
        _ => Err(refused(
            format!(
                "statement {number} is no COPY (query) TO 'name.csv', and so makes no report; \
                 `cortado sql -f FILE` runs any statements"
            ),
            None,
        )),
    };
    let reports: Vec<_> = (1..).zip(script.statements()).map(report).collect::<Result<_, _>>()?;
    if reports.is_empty() {
        return Err(refused("expected COPY (query) TO 'name.csv'".to_owned(), None));
    }
    run.txn.begin_statement();
    if run.cx.depth == Depth::AfterMisfit {
        run.cx.note(BEGINS_AGAIN);
    }
    let ready = run.ready(name, Work::Reports(reports)).await?;
    ready.check_public()?;
    if run.runner.planner.seen.has_copies {
        let message = "only `cortado sql` reads pipes and S3; write the input into a file";
        return Err(refused(message.to_owned(), None));
    }
    let Job { prepared, root, staging, tables, .. } = run.job_of(ready, true).await?;
    Ok(Planned { prepared, tables, root, staging })
}

pub(super) async fn run_query(
    run: &mut Run<'_>,
    query: &Query,
    answer: impl FnOnce(Rows) -> Answer,
) -> Result<Answer, Error> {
    let work = work_of(query);
    if let Some(rows) = run.look_up(&work).await? {
        return Ok(answer(rows));
    }
    run.txn.leave_connection().await;
    if run.cx.env.options.detach {
        let ready = run.ready(PLAN, work).await?;
        ready.check_public()?;
        run.txn.check_own_job()?;
        let job = run.job_of(ready, false).await?;
        return detach_job(run, &job, Purpose::Query).await;
    }
    Box::pin(run.query(work)).await.map(answer)
}

pub(super) async fn describe_query(run: &mut Run<'_>, query: &Query) -> Result<Answer, Error> {
    // It gives no values, so what files leave in doubt is only told.
    let work = work_of(query);
    let prepare = |catalog: &Catalog| {
        let mut sure = catalog.clone();
        sure.remarks.values_mut().for_each(|remarks| remarks.doubts.clear());
        sql::prepare(PLAN, &work, &sure)
    };
    let (prepared, sources) = run.plan(&prepare).await?;
    for doubt in sources.catalog.remarks.values().flat_map(|remarks| &remarks.doubts) {
        run.cx.warn(&doubt.message);
    }
    let columns = columns_of(&prepared).into_iter();
    let rows = columns.map(|(name, ty)| vec![Some(name), Some(type_name(ty))]);
    run.show(&[("column_name", Type::Text), ("column_type", Type::Text)], rows)
}

pub(super) async fn explain(
    run: &mut Run<'_>,
    query: &Query,
    analyze: bool,
) -> Result<Answer, Error> {
    if !analyze {
        let prepared = run.plan_query(query).await?;
        return check_explained(run).map(|()| Answer::Plan(stages_of(&prepared)));
    }
    let (prepared, mut done) = run.plan_and_compute(work_of(query)).await?;
    check_explained(run)?;
    if let (Some(remote), Some(job)) = (run.txn.cluster(), done.job.filter(|job| !job.is_query())) {
        done.stages = remote.profile(job).await?;
    }
    if done.stages.is_empty() {
        let warning = "the job's coordinator has changed, so its rows and times are not known";
        run.cx.warn(warning);
    }
    let mut stages = stages_of(&prepared);
    for (stage, (rows, millis)) in stages.iter_mut().zip(done.stages) {
        (stage.rows, stage.millis) = (Some(rows), millis);
    }
    Ok(Answer::Plan(stages))
}

fn check_explained(run: &Run<'_>) -> Result<(), Error> {
    let message = "permission denied: the plan would tell of rows that a view hides, so only the view's owner gets it";
    if run.txn.is_veiled() { Err(Error::forbidden(message)) } else { Ok(()) }
}

fn stages_of(prepared: &Prepared) -> Vec<Stage> {
    prepared.plan.explain().into_iter().map(|text| Stage { text, ..Stage::default() }).collect()
}
