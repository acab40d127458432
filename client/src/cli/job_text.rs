//! The state of a job, as text.

use cortado_protocol::job::{JobState, JobStatus, TableStatus};

use super::output::{bytes, grouped, table};

pub(super) fn status(status: &JobStatus) -> String {
    let row = |table: &TableStatus| {
        let declared = table.declared.map_or_else(|| "?".into(), grouped);
        // Headers belong to no batch, so the bytes of all batches never reach the total.
        let whole = table.declared == Some(table.batches);
        let percent = table.bytes.saturating_mul(100).checked_div(table.total_bytes).unwrap_or(0);
        vec![
            table.name.clone(),
            format!("{}/{declared}", grouped(table.batches)),
            grouped(table.rows),
            bytes(table.bytes),
            format!("{} %", if whole { 100 } else { percent.min(99) }),
        ]
    };
    let rows = status.tables.iter().map(row).collect();
    let tables = table(&["TABLE", "BATCHES", "ROWS", "SIZE", "SENT"], &[1, 2, 3, 4], rows);
    let mut text = format!(
        "job          {}\nplan         {}\nstate        {}\ncoordinator  {}\n\n{tables}",
        status.job,
        status.plan,
        status.state.name(),
        status.coordinator
    );
    if !status.stages.is_empty() {
        let rows = status
            .stages
            .iter()
            .map(|stage| vec![stage.name.clone(), format!("{}/{}", stage.complete, stage.total)])
            .collect();
        text.push_str(&format!("\n\n{}", table(&["STAGE", "SLOTS"], &[1], rows)));
    }
    text.push_str(&format!("\n\n{}", explain(status)));
    text
}

/// What has become of the rows that a job has computed for a statement.
pub(super) fn outcome(table: Option<String>) -> String {
    const ABSENT: &str = "done, and no table has rows that it has inserted: its statement inserts none, \
                          has not committed, or its rows were deleted since";
    table.map_or_else(|| ABSENT.into(), |table| format!("done: the table '{table}' has its rows"))
}

/// What the job waits for, as one sentence.
pub(super) fn explain(status: &JobStatus) -> String {
    let waits = |what: &str| match &status.waits_for {
        Some(reason) => format!("{what}: {reason}"),
        None => format!("{what}, waiting for nothing in particular"),
    };
    match &status.state {
        JobState::Queued { position } => format!("queued at place {position} until other jobs end"),
        JobState::Uploading => waits("uploading"),
        JobState::Running => waits("running"),
        JobState::Finishing => waits("finishing"),
        JobState::Done if status.job.is_writer() => format!(
            "done: its rows count if its statement has committed; see `cortado explain {}`",
            status.job
        ),
        JobState::Done => "done: it waits for nothing".into(),
        JobState::Failed { message } => format!("failed: {message}"),
        JobState::Cancelled => "cancelled".into(),
    }
}
