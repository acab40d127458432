//! Prints the steps of SQL statements to standard error.

use std::time::{Duration, Instant};

use cortado_engine::Receipt;
use cortado_protocol::JobId;
use cortado_protocol::job::JobState;
use cortado_session::{Event, Listener};

use super::output::{self, bytes, grouped, quoted};
use super::progress_bar::ProgressBar;
use crate::{Observer, Progress};

/// Jobs that are shorter show no progress.
const QUIET: Duration = Duration::from_millis(400);

/// Shows the jobs of one statement.
pub(super) struct SqlProgress {
    bar: ProgressBar,
    began: Instant,
}

impl SqlProgress {
    pub(super) fn new() -> Self {
        Self { bar: ProgressBar::after(QUIET), began: Instant::now() }
    }

    /// Removes the bar.
    pub(super) fn finish(&self) {
        self.bar.finish();
    }

    fn done(&self, job: Option<JobId>, receipt: &Receipt) {
        // A receipt counts the input, and a query such as `VALUES (1)` has none.
        if receipt.tables.is_empty() && receipt.cuts.is_empty() {
            return;
        }
        let sentence = output::receipt_line(receipt);
        let has_rejects = receipt.tables.iter().any(|table| table.rows_rejected > 0);
        let text = match job {
            Some(job) if has_rejects => {
                format!("{sentence}; see the rejected rows with: cortado rejects {job}")
            }
            Some(_) => sentence,
            // No disk has acknowledged anything.
            None => sentence.split(", acknowledged").next().unwrap_or_default().to_owned(),
        };
        self.bar.say(&format!("{text} ({:.2} s)", self.began.elapsed().as_secs_f64()));
    }
}

impl Observer for SqlProgress {
    fn note(&self, progress: Progress<'_>) {
        // The receipt says that a job is done.
        if !matches!(progress, Progress::Status(status) if status.state == JobState::Done) {
            self.bar.note(progress);
        }
    }
}

impl Listener for SqlProgress {
    fn tell(&self, event: Event<'_>) {
        match event {
            Event::Note(text) => self.bar.say(text),
            Event::Warning(text) => self.bar.say(&format!("warning: {text}")),
            Event::Submitted(job) => self.bar.say(&format!("job {job}")),
            Event::Read { bytes: read, total } => {
                let text = format!("read {} of {}", bytes(read), bytes(total.max(read)));
                self.bar.steps(read, total, text);
            }
            Event::Filling { view, batches, total } => {
                let text = format!(
                    "filling the view {view}: {} of {} batches",
                    grouped(batches),
                    grouped(total)
                );
                self.bar.steps(batches, total, text);
            }
            Event::Cut { stream, cut, batches } => {
                let unit = if batches == 1 { "batch" } else { "batches" };
                self.bar
                    .say(&format!("stream {stream} as of cut {cut} ({} {unit})", grouped(batches)));
            }
            // The outcome of a small statement says all.
            Event::Again | Event::Loaded { .. } => {}
            Event::Done { job, receipt } => self.done(job, receipt),
            Event::Left { job, data } => {
                self.bar.finish();
                let rows = if job.writes_table() { "" } else { " --format csv" };
                let data = quoted(data);
                output::note(&format!("go on with: cortado resume {job} --data {data}{rows}"));
            }
        }
    }
}
