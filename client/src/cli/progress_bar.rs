//! Progress on standard error: a bar on a terminal, otherwise a plain line every few seconds.

use std::io::IsTerminal;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use cortado_protocol::job::{JobState, JobStatus};
use cortado_report::escaped_inline;
use cortado_session::lock;
use indicatif::{ProgressBar as Bar, ProgressDrawTarget, ProgressStyle};

use super::output::{self, bytes, grouped};
use crate::{Observer, Progress};

/// Time between plain lines.
const LINE_EVERY: Duration = Duration::from_secs(3);
/// Most stages that a line names.
const NAMED_STAGES: usize = 6;
/// The bar of an upload, and that of other steps.
const BYTES: &str = "{bar:16} {bytes}/{total_bytes} {bytes_per_sec} ETA {eta} {wide_msg}";
const STEPS: &str = "{bar:16} {elapsed} {wide_msg}";

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar())
}

pub(super) struct ProgressBar {
    bar: Option<Bar>,
    /// Until then it shows no progress.
    quiet_until: Instant,
    state: Mutex<State>,
}

struct State {
    total_bytes: u64,
    done_bytes: u64,
    sent_bytes: u64,
    sent_rows: u64,
    began: Instant,
    last_line: Option<Instant>,
    last_text: String,
}

impl ProgressBar {
    pub(super) fn new() -> Self {
        Self::after(Duration::ZERO)
    }

    /// Shows progress only after some time, and messages at once.
    pub(super) fn after(quiet: Duration) -> Self {
        let bar = std::io::stderr().is_terminal().then(|| {
            let bar = Bar::with_draw_target(Some(0), ProgressDrawTarget::hidden());
            bar.set_style(style(BYTES));
            bar
        });
        let state = State {
            total_bytes: 0,
            done_bytes: 0,
            sent_bytes: 0,
            sent_rows: 0,
            began: Instant::now(),
            last_line: None,
            last_text: String::new(),
        };
        Self { bar, quiet_until: Instant::now() + quiet, state: Mutex::new(state) }
    }

    /// Removes the bar.
    pub(super) fn finish(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }

    /// Prints a message at once, with or without a bar.
    pub(super) fn say(&self, text: &str) {
        match &self.bar {
            Some(bar) => bar.suspend(|| output::note(text)),
            None => output::note(text),
        }
    }

    /// Shows how many steps of some work are done.
    pub(super) fn steps(&self, done: u64, total: u64, text: String) {
        self.draw(&mut lock(&self.state), (STEPS, done, total), text);
    }

    /// Shows the state of the upload.
    fn show(&self, state: &mut State, text: String) {
        self.draw(state, (BYTES, state.done_bytes, state.total_bytes), text);
    }

    /// Shows the newest state: beside the bar, or as a line when the next one is due.
    fn draw(&self, state: &mut State, (template, done, total): (&str, u64, u64), text: String) {
        if Instant::now() < self.quiet_until {
            return;
        }
        if let Some(bar) = &self.bar {
            bar.set_style(style(template));
            bar.set_length(total.max(done));
            bar.set_position(done);
            if bar.is_hidden() {
                bar.set_draw_target(ProgressDrawTarget::stderr());
            }
            bar.set_message(escaped_inline(&text));
            return;
        }
        let due = state.last_line.is_none_or(|last| last.elapsed() >= LINE_EVERY);
        if due && text != state.last_text {
            output::note(&text);
            state.last_line = Some(Instant::now());
            state.last_text = text;
        }
    }
}

impl State {
    /// The progress of the upload as a line; a bar shows the bytes itself.
    fn upload_text(&self, has_bar: bool) -> String {
        let seconds = self.began.elapsed().as_secs_f64().max(0.001);
        let rows = format!("{} rows/s", grouped((self.sent_rows as f64 / seconds) as u64));
        if has_bar {
            return rows;
        }
        let rate = self.sent_bytes as f64 / seconds;
        if self.done_bytes > self.total_bytes {
            // The sizes of compressed files say nothing about what is left.
            return format!(
                "uploaded {}, {}/s, {rows}",
                bytes(self.done_bytes),
                bytes(rate as u64)
            );
        }
        let left = self.total_bytes.saturating_sub(self.done_bytes);
        let eta = if rate < 1.0 { "?".into() } else { format!("{:.0} s", left as f64 / rate) };
        let percent = self.done_bytes.saturating_mul(100).checked_div(self.total_bytes);
        format!(
            "uploaded {} of {} ({} %), {}/s, {rows}, {eta} left",
            bytes(self.done_bytes),
            bytes(self.total_bytes),
            percent.unwrap_or(100),
            bytes(rate as u64),
        )
    }
}

impl Observer for ProgressBar {
    fn note(&self, progress: Progress<'_>) {
        let mut state = lock(&self.state);
        match progress {
            Progress::Upload { total_bytes, resumed_bytes } => {
                state.total_bytes = total_bytes;
                state.began = Instant::now();
                state.last_line = Some(state.began);
                if let Some(bar) = &self.bar {
                    bar.set_length(total_bytes);
                }
                if resumed_bytes > 0 {
                    self.say(&format!(
                        "resumed: {} of {} are there already and are compared, not sent",
                        bytes(resumed_bytes),
                        bytes(total_bytes)
                    ));
                }
            }
            Progress::Durable { bytes, rows, copies, replicas, .. } => {
                state.done_bytes += bytes;
                state.sent_bytes += bytes;
                state.sent_rows += rows;
                let text = state.upload_text(self.bar.is_some());
                self.show(&mut state, format!("{text}, fsync on {copies} of {replicas}"));
            }
            Progress::Known { bytes } => {
                state.done_bytes += bytes;
                let text = state.upload_text(self.bar.is_some());
                self.show(&mut state, text);
            }
            Progress::Waiting(reason) => self.show(&mut state, format!("waiting: {reason}")),
            Progress::Status(status) => {
                let stages = status.stages.iter();
                let done = stages.clone().map(|stage| u64::from(stage.complete)).sum();
                match stages.map(|stage| u64::from(stage.total)).sum() {
                    0 => self.show(&mut state, status_text(status)),
                    total => self.draw(&mut state, (STEPS, done, total), status_text(status)),
                }
            }
            Progress::Resend { table, batches } => {
                self.say(&format!("{table}: sending {batches} lost batches again"));
            }
        }
    }
}

fn status_text(status: &JobStatus) -> String {
    // A query may have hundreds of stages.
    let is_long = status.stages.len() > NAMED_STAGES;
    let stages = status
        .stages
        .iter()
        .filter(|stage| !is_long || stage.complete < stage.total)
        .take(NAMED_STAGES)
        .map(|stage| format!("{} {}/{}", stage.name, stage.complete, stage.total))
        .collect::<Vec<_>>()
        .join(", ");
    let waits = status.waits_for.as_deref().unwrap_or_default();
    match &status.state {
        JobState::Queued { position } => format!("queued: place {position}"),
        JobState::Done => "done".into(),
        _ if stages.is_empty() && waits.is_empty() => "finishing".into(),
        _ if stages.is_empty() => format!("finishing: {waits}"),
        _ if waits.is_empty() => format!("finishing: {stages}"),
        _ => format!("finishing: {stages}; {waits}"),
    }
}
