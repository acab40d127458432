//! The status of a job, as clients receive it.

use cortado_engine::thousands;
use cortado_protocol::client::TableCoverage;
use cortado_protocol::job::{JobState, JobStatus, ListedJob, Manifest, StageStatus, TableStatus};
use cortado_protocol::{Coverage, Edge, JobId, limits};

use crate::cluster::placement::names_of;
use crate::facts::Facts;
use crate::jobs::log::JobLog;
use crate::jobs::progress::{MissingLoad, Progress, ProgressOf, StageProgress, Step};

/// The status of a job, if this node knows the job.
pub(crate) fn of(facts: &Facts, progress: ProgressOf<'_>, job: JobId) -> Option<JobStatus> {
    let log = facts.jobs.get(job)?;
    let brief = log.brief.as_ref()?;
    let progress = progress(job);
    let progress = progress.as_ref();
    let state = state(facts, job, log, progress);
    let table = |(place, files)| table(facts, job, log, progress, place, files);
    let tables: Vec<_> = brief.tables.iter().cloned().enumerate().map(table).collect();
    let manifest =
        log.manifest().filter(|_| !is_closing(progress) && !facts.is_uncommitted(job)).cloned();
    let waits_for = waits_for(facts, job, &state, &tables, progress);
    let coordinator = facts.coordinator(job);
    Some(JobStatus {
        job,
        owner: brief.owner().to_owned(),
        plan: brief.plan_name().to_owned(),
        state,
        coordinator,
        tables,
        stages: progress.map(stages).unwrap_or_default(),
        waits_for,
        manifest,
    })
}

/// The state of a job without its progress, if this node knows the job.
pub(crate) fn listed(facts: &Facts, progress: ProgressOf<'_>, job: JobId) -> Option<ListedJob> {
    let log = facts.jobs.get(job)?;
    let brief = log.brief.as_ref()?;
    Some(ListedJob {
        job,
        owner: brief.owner().to_owned(),
        plan: brief.plan_name().to_owned(),
        is_stream: brief.is_stream,
        state: state(facts, job, log, progress(job).as_ref()),
        coordinator: facts.coordinator(job),
    })
}

/// Whether the job's end is being written to the replicas. Clients do not learn of it until then.
fn is_closing(progress: Option<&Progress>) -> bool {
    progress.is_some_and(|progress| progress.step == Step::Close)
}

fn state(facts: &Facts, job: JobId, log: &JobLog, progress: Option<&Progress>) -> JobState {
    let closing = is_closing(progress);
    let verdict = log.verdict().filter(|_| !closing);
    match log.manifest().filter(|_| !closing) {
        Some(Manifest::Done { .. }) if facts.is_uncommitted(job) => JobState::Finishing,
        Some(Manifest::Done { .. }) => JobState::Done,
        Some(Manifest::Failed { message }) => JobState::Failed { message: message.clone() },
        None if log.cancelled => JobState::Cancelled,
        None if log.is_stream() => JobState::Running,
        None if verdict.is_some() => JobState::Failed { message: verdict.unwrap_or_default() },
        None => match progress.and_then(|progress| progress.place) {
            Some(0) if log.all_ends().is_some() => JobState::Finishing,
            Some(0) => JobState::Uploading,
            None if progress.is_some_and(|p| p.silent_for.is_some()) => JobState::Uploading,
            place => JobState::Queued { position: place.unwrap_or(0) },
        },
    }
}

fn table(
    facts: &Facts,
    job: JobId,
    log: &JobLog,
    progress: Option<&Progress>,
    table: usize,
    (name, total_bytes): (String, u64),
) -> TableStatus {
    let mut status =
        TableStatus { name, declared: log.ends.of(table), total_bytes, ..TableStatus::default() };
    if let Some(Manifest::Done { tables, .. }) = log.manifest() {
        let total = tables.get(table).copied().unwrap_or_default();
        (status.batches, status.rows, status.bytes) = (total.batches, total.rows, total.bytes);
        return status;
    }
    let edge = Edge::table(table);
    let end = status.declared.unwrap_or(limits::NUMBERS);
    let sources = facts.ledger.edge(job, edge).into_iter().flat_map(|held| held.sources(0));
    for (_, source) in sources.take_while(|(number, _)| *number < end) {
        status.batches += 1;
        status.rows += u64::from(source.rows);
        status.bytes += u64::from(source.bytes);
    }
    let missing = progress.iter().flat_map(|progress| &progress.missing);
    for gap in missing.filter(|gap| gap.edge == edge) {
        status.missing.union(&gap.coverage);
    }
    status
}

/// A sentence that says what the job waits for.
fn waits_for(
    facts: &Facts,
    job: JobId,
    state: &JobState,
    tables: &[TableStatus],
    progress: Option<&Progress>,
) -> Option<String> {
    match state {
        JobState::Done | JobState::Failed { .. } | JobState::Cancelled => return None,
        // Its own status says more.
        JobState::Running => return facts.replicas_suffice().err().map(|why| why.to_string()),
        JobState::Queued { position: 0 } => {
            return Some("waits for a place in the queue".to_owned());
        }
        JobState::Queued { position } => {
            return Some(format!("waits in the queue at place {position}"));
        }
        JobState::Uploading | JobState::Finishing => {}
    }
    if let Err(reason) = facts.replicas_suffice() {
        let away: Vec<_> =
            facts.roster.known().filter(|node| !facts.members.is_live(*node)).collect();
        let who = match &away[..] {
            [] => String::new(),
            [one] => format!("; {one} is away"),
            several => format!("; {} are away", names_of(several)),
        };
        return Some(format!("{reason}{who}"));
    }
    if facts.is_uncommitted(job) {
        return Some("is complete, but no table of the catalog has it".to_owned());
    }
    if let Some(by) = facts.jobs.closed_by(job) {
        return Some(format!(
            "its time to live was over; waits for {by}, which asked whether it is to go"
        ));
    }
    let missing: Vec<_> = tables.iter().filter(|table| !table.missing.is_empty()).collect();
    if !missing.is_empty() {
        let names = missing.iter().map(|t| format!("{} {}", t.name, ranges(&t.missing)));
        let names = names.collect::<Vec<_>>().join(", ");
        return Some(format!("waits for batches that no live node has: {names}"));
    }
    if let Some(silent) = progress.and_then(|progress| progress.silent_for) {
        let seconds = silent.as_secs();
        return Some(format!(
            "its client has sent nothing for {seconds} s, so its place is free for other jobs; \
             to go on: cortado resume {job} --data DIR"
        ));
    }
    if *state == JobState::Uploading {
        let open = tables.iter().filter(|table| table.declared.is_none());
        let open = open.map(|table| table.name.as_str()).collect::<Vec<_>>().join(", ");
        let lack = progress.and_then(|progress| progress.lack);
        let lack = lack
            .and_then(|(node, lack)| Some(format!("; {node} takes no batches: {}", lack.lack()?)));
        let lack = lack.unwrap_or_default();
        return Some(format!("waits for the client to upload {open}{lack}"));
    }
    match progress.map(|progress| &progress.step) {
        Some(Step::Copies { left }) => Some(format!(
            "waits for copies of its batches: {left} slots are on fewer than {} nodes",
            facts.min_copies()
        )),
        Some(Step::Stages(_, Some(MissingLoad { table, load, .. }))) if !load.is_part() => {
            Some(format!("waits for entries of the stream '{table}' that no live node has"))
        }
        Some(Step::Stages(_, Some(MissingLoad { table, load, batches }))) => Some(format!(
            "waits for batches of the stored table '{table}' that no live node has: {batches} of its load {load}"
        )),
        Some(Step::Stages(stages, None)) => waits_for_stages(stages),
        Some(Step::Compute) => Some("is being put together at its coordinator".to_owned()),
        Some(Step::Write { .. } | Step::Close) => {
            Some("its result is being written to the replicas".to_owned())
        }
        Some(Step::Collect | Step::Ended) | None => {
            let short = |t: &&TableStatus| t.declared.is_some_and(|end| t.batches < end);
            let behind = tables.iter().filter(short);
            let behind = behind
                .map(|t| format!("{} {} of {}", t.name, t.batches, t.declared.unwrap_or_default()));
            let behind = behind.collect::<Vec<_>>().join(", ");
            (!behind.is_empty()).then(|| format!("waits for batches: {behind}"))
        }
    }
}

/// Formats the numbers 3 to 7 and 9 as `3-7, 9`; cut after five intervals.
fn ranges(coverage: &Coverage) -> String {
    let intervals = coverage.intervals();
    let named = intervals.iter().take(5).map(|&(start, end)| match end - start {
        1 => start.to_string(),
        _ => format!("{start}-{}", end - 1),
    });
    let mut text = named.collect::<Vec<_>>().join(", ");
    if intervals.len() > 5 {
        text.push_str(", …");
    }
    text
}

/// Names the first stage that is not done and its nodes, and the rows that the stages have made.
fn waits_for_stages(stages: &[StageProgress]) -> Option<String> {
    let running = stages.iter().find(|stage| !stage.workers.is_empty());
    let StageProgress { stage, done, total, workers, .. } =
        running.or_else(|| stages.iter().find(|stage| stage.done < stage.total))?;
    let mut text = format!("waits for stage {stage}: {done} of {total} partitions done");
    if !workers.is_empty() {
        text += &format!(", the others are with {}", names_of(workers));
    }
    let made = stages
        .iter()
        .filter(|stage| stage.rows > 0)
        .map(|stage| format!("{} {}", stage.stage, thousands(stage.rows)));
    let made = made.collect::<Vec<_>>().join(", ");
    Some(if made.is_empty() { text } else { format!("{text}; rows made: {made}") })
}

fn stages(progress: &Progress) -> Vec<StageStatus> {
    let status = |stage: &StageProgress| StageStatus {
        name: stage.stage.to_string(),
        complete: stage.done,
        total: stage.total,
    };
    match &progress.step {
        Step::Stages(stages, _) => stages.iter().map(status).collect(),
        Step::Write { left } => {
            vec![StageStatus { name: "result".to_owned(), complete: 0, total: *left }]
        }
        Step::Collect | Step::Copies { .. } | Step::Compute | Step::Close | Step::Ended => {
            Vec::new()
        }
    }
}

/// The batches of a table that are here, for a client that resumes.
pub(crate) fn coverage(facts: &Facts, job: JobId, table: usize, from: u64) -> TableCoverage {
    let declared = facts.jobs.get(job).and_then(|log| log.ends.of(table));
    facts.coverage((job, Edge::table(table)), from, declared)
}
