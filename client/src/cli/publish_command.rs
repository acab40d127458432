//! `cortado events publish`.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cortado_engine::MaxRejects;
use cortado_report::{escaped_inline, text_of};
use cortado_session::lock;
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

use super::args::{GeneratorArguments, PublishArguments};
use super::output::{self, Output, grouped};
use super::publish_input::{Origin, convert};
use crate::generate::events::{Bursts, EventOptions};
use crate::job::new_job_id;
use crate::publish::outcome::{Run, TooLate};
use crate::publish::{Options, Source, now_ms, publish, synthetic};
use crate::{Cluster, Error, Observer, Progress, history, stream};

/// The totals of a publisher, for its last line.
#[derive(Default)]
pub(super) struct Counts {
    events: AtomicU64,
    dead: AtomicU64,
    known: AtomicU64,
    /// Microseconds from the first sending of each batch to its acknowledgement.
    took: Mutex<Vec<u32>>,
    printed: Mutex<Option<Instant>>,
}

/// Number of batches whose times are kept.
const TIMES: usize = 1 << 20;
/// Bytes of events that are printed at once.
const PRINTED_BYTES: usize = 64 << 10;
/// Dead letters whose reasons are printed.
const SHOWN: usize = 5;
/// Pause between two lines of progress.
const LINE_EVERY: Duration = Duration::from_secs(5);

impl Observer for Counts {
    fn note(&self, progress: Progress<'_>) {
        match progress {
            Progress::Durable { rows, rejected, took, .. } => {
                let mut all = lock(&self.took);
                if all.len() < TIMES {
                    all.push(took.as_micros().try_into().unwrap_or(u32::MAX));
                }
                drop(all);
                self.events.fetch_add(rows, Ordering::Relaxed);
                self.dead.fetch_add(rejected, Ordering::Relaxed);
            }
            Progress::Known { .. } => {
                self.known.fetch_add(1, Ordering::Relaxed);
            }
            Progress::Waiting(reason) => return self.line(&format!("waits: {reason}")),
            _ => return,
        }
        let events = self.events.load(Ordering::Relaxed);
        self.line(&format!("{} events on disk", grouped(events)));
    }
}

impl Counts {
    /// The time in milliseconds within which this share of the batches was acknowledged.
    fn within(&self, share: f64) -> f64 {
        let mut all = lock(&self.took);
        all.sort_unstable();
        let at = (all.len() as f64 * share) as usize;
        let micros = all.get(at.min(all.len().saturating_sub(1))).copied().unwrap_or_default();
        f64::from(micros) / 1_000.0
    }

    fn line(&self, text: &str) {
        let mut printed = lock(&self.printed);
        if printed.is_none_or(|at| at.elapsed() >= LINE_EVERY) {
            *printed = Some(Instant::now());
            output::note(text);
        }
    }
}

/// A name that no publisher has.
pub(super) fn new_name(prefix: &str) -> String {
    format!("{prefix}{:08x}", new_job_id().0 as u32)
}

/// Prints events, one a line.
fn print(events: &EventOptions, count: Option<u64>, output: Output) -> Result<(), Error> {
    let mut text = String::new();
    for n in 0..count.unwrap_or(u64::MAX) {
        text.push_str(&events.event(n).line);
        text.push('\n');
        if text.len() >= PRINTED_BYTES {
            output.bytes(text.as_bytes())?;
            text.clear();
        }
    }
    output.bytes(text.as_bytes())
}

pub(super) async fn run(
    cluster: Arc<Cluster>,
    stream: Option<&str>,
    arguments: PublishArguments,
    output: Output,
) -> Result<(), Error> {
    let GeneratorArguments {
        rate,
        lasts,
        count,
        seed,
        duplicates,
        invalid,
        burst_probability,
        burst_size,
        regions,
        strict,
        dry_run,
    } = arguments.generator;
    let named = arguments.publisher.is_some();
    let disorder_ms = (arguments.out_of_order * 1_000.0) as i64;
    let publisher = arguments.publisher.unwrap_or_else(|| new_name("publisher-"));
    let count = count.or_else(|| lasts.map(|seconds| (seconds * rate) as u64));
    let bursts = Bursts { probability: burst_probability, size: burst_size };
    let generated = EventOptions {
        seed,
        publisher: publisher.clone(),
        start_ms: now_ms(),
        rate,
        duplicates,
        invalid,
        disorder_ms,
        bursts,
        regions,
    };
    if dry_run {
        return print(&generated, count, output);
    }
    let types = arguments.types.into_iter().flat_map(|types| types.pairs).collect();
    let file = arguments.file.or(arguments.from);
    let origin = file.map(|file| Origin::of(file, &arguments.read, types)).transpose()?;
    let (_, job) = stream::choose(&cluster, stream).await?;
    let (plan, mut converted) = (history::plan(&cluster, job).await?, None);
    let source = match origin {
        Some(Origin::Json(input)) => Some(Source::Input(input)),
        Some(Origin::Table(pattern, options)) => {
            let events = converted.insert(
                convert(&cluster, (job, &plan), &pattern, (options, arguments.max_rejects)).await?,
            );
            if events.is_empty() {
                output::warn(&format!("'{pattern}' has no rows"));
                Some(Source::Lines(Default::default()))
            } else {
                Some(Source::Input(events.input()))
            }
        }
        None if plan.has_columns() => {
            let message = "synthetic events are for the plan `events`, and this stream has columns of its own: name the \
                           file of your events, or - for standard input";
            return Err(Error::bad_input(message));
        }
        None => None,
    };
    let expects_invalid = source.is_none() && invalid > 0.0 && !strict;
    if !named {
        output::note(&format!("publisher {publisher}"));
    }
    let (counts, run) = (Counts::default(), Run::begin(&cluster, job, &publisher).await?);
    let failed = |error| Error::io("wait for", "signals".as_ref(), error);
    let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
    let backfill = arguments.backfill;
    let publishing = async {
        let Some(source) = source else {
            return synthetic::publish(&cluster, job, (&generated, count), backfill, &counts).await;
        };
        let options = Options { publisher: publisher.clone(), backfill, disorder_ms, source };
        publish(&cluster, job, &options, &counts).await
    };
    let done = tokio::select! {
        done = publishing => done,
        _ = interrupt.recv() => {
            output::note(&format!(
                "interrupted: publisher {publisher} has not ended. To go on, use the same command with \
                 --publisher {publisher}"
            ));
            Err(Error::Detached(job))
        }
    };
    done?;
    let valid = counts.events.load(Ordering::Relaxed) - counts.dead.load(Ordering::Relaxed);
    let late = match plan.retention_ms() {
        None => Ok(TooLate::default()),
        Some(_) => tokio::select! {
            late = run.too_late(valid) => late,
            _ = interrupt.recv() => Err(Error::Interrupted),
        },
    };
    let too_late = late.as_ref().ok().map(|late| late.events + late.earlier);
    report(&publisher, &counts, &run, late, output).await?;
    let sent = counts.dead.load(Ordering::Relaxed);
    let invalid = match counts.known.load(Ordering::Relaxed) {
        _ if expects_invalid => 0,
        0 => sent,
        _ => sent.max(run.invalid().await?),
    };
    let (events, rejected) =
        (counts.events.load(Ordering::Relaxed), converted.map_or(0, |events| events.rejected));
    Losses { events, invalid, too_late, rejected }.check(arguments.max_rejects)
}

/// What of a publisher's input does not count.
struct Losses {
    /// All events that this run has sent.
    events: u64,
    invalid: u64,
    /// `None` if the coordinator has not said it.
    too_late: Option<u64>,
    /// Rows of a file that have given no event.
    rejected: u64,
}

impl Losses {
    /// Fails unless they are known to be within the limit.
    fn check(&self, limit: MaxRejects) -> Result<(), Error> {
        let Self { events, invalid, too_late, rejected } = *self;
        let dead = invalid + too_late.unwrap_or(events.saturating_sub(invalid));
        // The dead letters may include those of an interrupted run.
        if limit.allows(dead + rejected, events.max(dead) + rejected) {
            return Ok(());
        }
        let why = match (too_late, dead) {
            (None, _) => "it is not known whether all events came in time".to_owned(),
            (_, 0) => format!("{} of the rows were rejected", grouped(rejected)),
            _ => format!(
                "{} of the events are dead letters; see `cortado events dead`",
                grouped(dead)
            ),
        };
        Err(Error::ended(format!(
            "{why}. The valid events count; --max-rejects allows some losses"
        )))
    }
}

/// Says what became of the events. `late` has the reason if the late ones are not known.
async fn report(
    publisher: &str,
    counts: &Counts,
    run: &Run<'_>,
    late: Result<TooLate, Error>,
    output: Output,
) -> Result<(), Error> {
    let [events, dead, known] =
        [&counts.events, &counts.dead, &counts.known].map(|count| count.load(Ordering::Relaxed));
    let TooLate { events: too_late, earlier } = late.as_ref().copied().unwrap_or_default();
    let dead_count = dead + too_late;
    let letters = run.letters(dead_count).await;
    for letter in letters.iter().take(SHOWN) {
        let [id, reason, path] = ["dead_id", "reason", "path"].map(|field| text_of(letter, field));
        let at = if path.is_empty() { "" } else { " at " };
        output::note(&escaped_inline(&format!("dead letter {id}: {reason}{at}{path}")));
    }
    if let Err(why) = &late {
        output::warn(&format!(
            "the events are on disk, but some may have come too late ({why}): see `cortado events status`"
        ));
    }
    for (late, whose) in [(too_late, ""), (earlier, " of the interrupted run")] {
        if late > 0 {
            output::warn(&format!(
                "{} of the events{whose} came too late and do not count: their windows are retired. Import old events before \
                 newer ones, as one --backfill, or into a stream with a longer retention",
                grouped(late)
            ));
        }
    }
    let if_known = |count: u64| late.is_ok().then_some(count);
    let value = json!({
        "publisher": publisher, "events": events, "dead": dead, "batches_known": known,
        "accepted": if_known(events - dead_count), "dead_count": if_known(dead_count),
        "too_late": if_known(too_late), "dead_letters": letters,
        "acknowledged_ms": { "p50": counts.within(0.5), "p99": counts.within(0.99) },
    });
    output.show(&value, |_| {
        let mut text = format!(
            "publisher {publisher}: {} events sent, {} of them dead letters",
            grouped(events),
            grouped(dead_count)
        );
        text.extend((too_late > 0).then(|| format!(" ({} too late)", grouped(too_late))));
        text.extend((known > 0).then(|| format!(", {} batches were there before", grouped(known))));
        text
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_losses_that_are_known_to_be_within_the_limit_pass() {
        for (invalid, too_late, rejected, passing) in [
            (0, Some(0), 0, &["0", "2", "1%", "100%"][..]),
            (1, Some(0), 0, &["2", "1%", "100%"]),
            (1, Some(1), 0, &["2", "100%"]),
            (1, Some(1), 1, &["100%"]),
            (0, None, 0, &["100%"]),
            (500, Some(0), 0, &["100%"]),
        ] {
            let losses = Losses { events: 100, invalid, too_late, rejected };
            let passes = |limit: &&str| losses.check(limit.parse().unwrap()).is_ok();
            assert_eq!(
                Vec::from_iter(["0", "2", "1%", "100%"].into_iter().filter(passes)),
                passing
            );
        }
    }
}
