//! `cortado run` and `resume`.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cortado_dataset::Depth;
use cortado_engine::sql::SqlState;
use cortado_engine::{MaxRejects, Plan};
use cortado_protocol::job::{JobSpec, TableFiles};
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::{JobId, Rules};
use cortado_session::{Answer, Options, Planned, Script, Session};
use serde_json::json;

use super::args::{EndArguments, ResumeArguments, RunArguments, Types};
use super::destination::Destination;
use super::output::{self, Output, quoted};
use super::progress_bar::ProgressBar;
use super::read_options::{ReadOption, overrule};
use super::rejects;
use super::results::finish;
use super::signals::{self, Signals};
use super::spool::Spool;
use super::sql_progress::SqlProgress;
use crate::dataset::Sniffed;
use crate::job::{self, PlanSource};
use crate::sql::connect;
use crate::{Cluster, Error, dataset, files};

/// The arguments for the steps after the submission.
struct Rest {
    data: PathBuf,
    to: Destination,
    detach: bool,
    max_rejects: Option<MaxRejects>,
    /// Whether the job is done, so that its input is not needed any more.
    done: Cell<bool>,
    /// Whether the cluster is known to have the job.
    submitted: Cell<bool>,
}

/// What `run` submits.
struct Work<'a> {
    /// The plan and the options for its files, as they were typed.
    name: &'a str,
    options: String,
    source: PlanSource,
    /// The files of SQL, at which the planner has looked already.
    tables: Option<Vec<TableFiles>>,
}

impl Rest {
    fn new(data: PathBuf, out: Option<PathBuf>, end: EndArguments, output: Output) -> Self {
        let EndArguments { detach, reports, max_rejects } = end;
        let to = Destination::new(out, reports, output);
        Self { data, to, detach, max_rejects, done: false.into(), submitted: false.into() }
    }

    /// Prints the job's id, which is the first line of standard output unless that is a report.
    fn announce(&self, job: JobId, output: Output) -> Result<(), Error> {
        if output.json {
            output.line(&json!({ "job": job }).to_string())
        } else {
            output.or_note(self.to.is_pipe() && !self.detach, &job.to_string())
        }
    }
}

pub(super) async fn run(
    cluster: Arc<Cluster>,
    arguments: RunArguments,
    output: Output,
) -> Result<(), Error> {
    // A job that is left to the cluster, or whose id is given, can't begin again.
    let may_begin_again = arguments.job.is_none() && !arguments.end.detach;
    let depth = if may_begin_again { Depth::Sample } else { Depth::AllRows };
    match attempt(Arc::clone(&cluster), arguments.clone(), depth, output).await {
        Err(Error::Ended(why)) if may_begin_again && why.code == Some(SqlState::WRONG_GUESS) => {
            attempt(cluster, arguments, Depth::AfterMisfit, output).await
        }
        outcome => outcome,
    }
}

async fn attempt(
    cluster: Arc<Cluster>,
    arguments: RunArguments,
    depth: Depth,
    output: Output,
) -> Result<(), Error> {
    let RunArguments { plan, data, out, read, types, job, end } = arguments;
    let id = job.unwrap_or_else(job::new_job_id);
    let mut rest = Rest::new(data, out, end, output);
    // Finds every mistake in plan, data and output folder before anything is sent.
    let typed = types.iter().map(|types| format!(" --types {}", quoted(types.text.as_ref())));
    let options: String = read.iter().map(|option| format!(" {option}")).chain(typed).collect();
    let mut staged = None;
    let extension = Path::new(&plan).extension().unwrap_or_default();
    let (source, tables) = if extension.eq_ignore_ascii_case("sql") {
        let Planned { prepared, tables, root, staging } =
            plan_sql(&cluster, &plan, &rest.data, (read, types, rest.max_rejects), (depth, job))
                .await?;
        (rest.data, staged) = (root, staging);
        (PlanSource { plan: prepared.plan, text: prepared.text }, Some(tables))
    } else if types.is_empty() {
        (overrule(PlanSource::load(&plan)?, &read, &plan)?, None)
    } else {
        let message = format!("--types is for SQL; {plan} says the types of its columns itself");
        return Err(Error::bad_input(message));
    };
    rest.to.check(source.plan.outputs().count(), output.json)?;
    let mut spool = Spool::of(id, &rest.data);
    if Spool::is_meant(&rest.data) {
        let filled = receive(id, &source.plan).await?;
        rest.data = filled.path().to_owned();
        spool = Some(filled);
    }
    let work = Work { name: &plan, options, source, tables };
    let result = submit(&cluster, (id, job), work, &rest, output).await;
    if let (Some(staging), Err(Error::Unreachable(_) | Error::Detached(_))) = (&staged, &result) {
        staging.keep();
    }
    settle(spool, &rest, result)
}

/// Plans one job for the `COPY` statements of a file.
async fn plan_sql(
    cluster: &Arc<Cluster>,
    path: &str,
    data: &Path,
    (read, types, max_rejects): (Vec<ReadOption>, Vec<Types>, Option<MaxRejects>),
    (depth, job): (Depth, Option<JobId>),
) -> Result<Planned, Error> {
    if Spool::is_meant(data) {
        let message = "--data - is for TOML plans: for SQL, write the input into a file";
        return Err(Error::bad_input(message));
    }
    let script = Script::load(path.as_ref())?;
    let options = Options {
        data: data.to_owned(),
        types: types.into_iter().flat_map(|types| types.pairs).collect(),
        read: read.into_iter().map(Into::into).collect(),
        ..Options::default()
    };
    let name = Path::new(path).file_stem().unwrap_or_default().to_string_lossy();
    let name = &name[..name.floor_char_boundary(NAME_BYTES)];
    let mut session = connect(Arc::clone(cluster), options);
    session.preferences.max_rejects = max_rejects.unwrap_or_default();
    if let Some(job) = job
        && let Some(spec) = existing(cluster, job).await?
    {
        // The job keeps the types with which it has begun.
        for depth in [Depth::Sample, Depth::AllRows, Depth::AfterMisfit] {
            let planned = session.plan_reports(name, &script, depth, &()).await?;
            if Sniffed::is_completion(&spec.plan_toml, &planned.prepared.text) {
                return Ok(planned);
            }
        }
    }
    session.plan_reports(name, &script, depth, &SqlProgress::new()).await
}

async fn existing(cluster: &Cluster, job: JobId) -> Result<Option<JobSpec>, Error> {
    match job::spec(cluster, job).await {
        Err(Error::NotFound(_)) => Ok(None),
        spec => spec.map(Some),
    }
}

/// Takes in standard input, unless the user interrupts it.
async fn receive(job: JobId, plan: &Plan) -> Result<Spool, Error> {
    let plan = plan.clone();
    let filled = tokio::task::spawn_blocking(move || Spool::fill(job, &plan));
    tokio::select! {
        filled = filled => filled.map_err(|error| Error::bad_input(error.to_string()))?,
        interrupted = interrupted() => {
            Spool::abandon(job);
            Err(interrupted.err().unwrap_or_else(|| signals::interrupted("nothing was sent")))
        }
    }
}

/// Deletes what arrived at standard input, unless it is still needed.
fn settle(spool: Option<Spool>, rest: &Rest, result: Result<(), Error>) -> Result<(), Error> {
    let Some(spool) = spool else { return result };
    match &result {
        Ok(()) | Err(Error::Ended(_)) => spool.remove(),
        // The command that continues it is printed.
        Err(Error::Detached(_) | Error::Unreachable(_)) => {}
        Err(_) if !rest.submitted.get() || rest.done.get() => spool.remove(),
        Err(_) => output::note(&format!("the job's input stays in {}", spool.path().display())),
    }
    result
}

/// Submits a job unless it exists, and continues it.
async fn submit(
    cluster: &Arc<Cluster>,
    (id, job): (JobId, Option<JobId>),
    work: Work<'_>,
    rest: &Rest,
    output: Output,
) -> Result<(), Error> {
    // Mistakes in the files show without a cluster. A job that exists has its own rules, and has looked at them.
    let looked = job.is_none().then(|| look(&work, &rest.data)).transpose()?;
    let exists = match job {
        Some(job) => existing(cluster, job).await?,
        None => None,
    };
    rest.submitted.set(exists.is_some());
    let again = || {
        if rest.submitted.get() {
            format!("resume {id}")
        } else {
            // The job may or may not have been submitted; this command works in both cases.
            format!("run {}{} --job {id}", quoted(work.name.as_ref()), work.options)
        }
    };
    detachable(id, rest, again, async {
        let spec = match exists {
            Some(spec) if !Sniffed::is_completion(&spec.plan_toml, &work.source.text) => {
                return Err(Error::bad_input(format!("job {id} exists and runs another plan")));
            }
            Some(_) => {
                let (spec, _) = job::open(cluster, id, &rest.data).await?;
                rest.announce(id, output)?;
                spec
            }
            None => {
                let (source, tables) = looked.map_or_else(|| look(&work, &rest.data), Ok)?;
                rest.announce(id, output)?;
                job::submit(cluster, id, &source, tables).await?
            }
        };
        rest.submitted.set(true);
        go_on(cluster, Arc::new(spec), rest, output).await
    })
    .await
}

/// Looks at the files, and says what they are taken for. Returns the plan with what it leaves open and
/// the files tell, and the files.
fn look(
    Work { name, source, tables, .. }: &Work<'_>,
    data: &Path,
) -> Result<(PlanSource, Vec<TableFiles>), Error> {
    if let Some(tables) = tables {
        return Ok((source.clone(), tables.clone()));
    }
    let sniffed = dataset::sniff(data, &source.plan.clone().under(Rules::NEWEST))?;
    output::note(&sniffed.note);
    let PlanSource { plan, text } = match sniffed.options.is_empty() {
        true => source.clone(),
        false => PlanSource::parse(sniffed.complete(&source.text), name)?,
    };
    let plan = plan.under(Rules::NEWEST);
    let tables = dataset::scan(data, &plan)?;
    Ok((PlanSource { plan, text }, tables))
}

pub(super) async fn resume(
    cluster: Arc<Cluster>,
    arguments: ResumeArguments,
    output: Output,
) -> Result<(), Error> {
    let ResumeArguments { job, data, out, end } = arguments;
    let rest = Rest::new(data, out, end, output);
    rest.to.out.as_deref().map_or(Ok(()), files::check_folder)?;
    rest.submitted.set(true);
    if Spool::is_meant(&rest.data) {
        return Err(Error::bad_input(
            "standard input can't be read a second time: name the folder that the interrupted command \
             printed, or one with the same file",
        ));
    }
    if job.is_writer() && rest.detach {
        return Err(Error::bad_input(format!(
            "the rows of job {job} need this client until they are committed; leave out --detach"
        )));
    }
    let again = || format!("resume {job}");
    let resumed = detachable(job, &rest, again, async {
        if job.is_writer() {
            let spec = job::spec(cluster.as_ref(), job).await?;
            Session::resumable(job, &PlanSource::of_job(&spec)?.plan)?;
        }
        let (spec, _) = job::open(&cluster, job, &rest.data).await?;
        rest.announce(job, output)?;
        go_on(&cluster, Arc::new(spec), &rest, output).await
    });
    let resumed = resumed.await;
    settle(Spool::of(job, &rest.data), &rest, resumed)
}

/// Uploads missing batches, waits, and fetches the result.
async fn go_on(
    cluster: &Arc<Cluster>,
    spec: Arc<JobSpec>,
    rest: &Rest,
    output: Output,
) -> Result<(), Error> {
    let progress = ProgressBar::new();
    let status = job::status(cluster.as_ref(), spec.job, std::time::Duration::ZERO).await?;
    if let Some(error) = Error::of_job(&status) {
        return Err(error);
    }
    if !status.state.is_final() {
        let sent = job::send_missing(cluster, &spec, &rest.data, &progress).await;
        if let Err(
            Error::BadInput(_) | Error::Conflict(_) | Error::Forbidden(_) | Error::Io { .. },
        ) = &sent
        {
            progress.finish();
            output::note(&format!(
                "job {0} counts nothing and waits for the rest; give it up with: cortado cancel {0}",
                spec.job
            ));
        }
        sent?;
    }
    if rest.detach {
        progress.finish();
        output::note(&format!(
            "everything is uploaded; fetch the reports with `cortado result {} --out DIR`",
            spec.job
        ));
        return Ok(());
    }
    let status = job::wait(cluster, &spec, &rest.data, &progress).await?;
    progress.finish();
    rest.done.set(true);
    if spec.job.is_writer() {
        let mut session = connect(Arc::clone(cluster), Options::default());
        session.preferences.max_rejects = rest.max_rejects.unwrap_or_default();
        if let Answer::Created { table, rows } | Answer::Inserted { table, rows } =
            session.resume(spec.job, &SqlProgress::new()).await?
        {
            output::note(&format!("stored {} in {table}", output::row_count(rows)));
        }
    }
    let finished = finish(cluster, &status, &rest.to, output).await;
    if let Err(Error::Io { .. }) = &finished {
        output::note(&format!(
            "the job is done; fetch its results with: cortado result {} --out DIR",
            spec.job
        ));
    }
    let of_plan = Plan::parse(&spec.plan_toml).ok().and_then(|plan| plan.max_rejects());
    rejects::check(&finished?, (rest.max_rejects, of_plan), spec.job)
}

/// Ends the work, but not the job, when the user or the system interrupts it. Prints how to
/// continue, also when the cluster can't be reached.
async fn detachable(
    job: JobId,
    rest: &Rest,
    again: impl Fn() -> String,
    work: impl Future<Output = Result<(), Error>>,
) -> Result<(), Error> {
    let result = tokio::select! {
        // The signals are caught before the work starts.
        biased;
        interrupted = interrupted() => interrupted.and(Err(Error::Detached(job))),
        result = work => result,
    };
    if let Err(Error::Detached(_) | Error::Unreachable(_)) = &result {
        let (again, data) = (again(), quoted(&rest.data));
        output::note(&format!("go on with: cortado {again} --data {data}{}", rest.to));
    }
    result
}

/// Waits until the user or the system interrupts the command.
async fn interrupted() -> Result<(), Error> {
    Signals::catch()?.next().await;
    Ok(())
}
