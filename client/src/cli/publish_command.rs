//! `cortado events publish`.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cortado_engine::MaxRejects;
use cortado_report::{escaped_inline, text_of};
use cortado_session::lock;
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

use super::args::PublishArguments;
use super::output::{self, Output, grouped};
use super::publish_input::{Origin, convert};
use crate::generate::events::{Bursts, EventOptions};
use crate::job::new_job_id;
use crate::publish::outcome::{Run, TooLate};
use crate::publish::{Options, Source, now_ms, publish, synthetic};
use crate::{Cluster, Error, Observer, Progress, history, stream};

/// The totals of a publisher, for its last line.
#[derive(Default)]
struct Totals {
    events: u64,
    dead: u64,
    known: u64,
    /// Microseconds from the first sending of each batch to its acknowledgement.
    took: Vec<u32>,
    /// When the last line of progress was printed.
    printed: Option<Instant>,
}

/// Adds the progress of a publisher up, and prints it now and then.
#[derive(Default)]
pub(super) struct Counts(Mutex<Totals>);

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
        let mut totals = lock(&self.0);
        match progress {
            Progress::Durable { rows, rejected, took, .. } => {
                if totals.took.len() < TIMES {
                    totals.took.push(took.as_micros().try_into().unwrap_or(u32::MAX));
                }
                totals.events += rows;
                totals.dead += rejected;
            }
            Progress::Known { .. } => totals.known += 1,
            Progress::Waiting(reason) => return totals.line(&format!("waits: {reason}")),
            _ => return,
        }
        let events = grouped(totals.events);
        totals.line(&format!("{events} events on disk"));
    }
}

impl Totals {
    /// The time in milliseconds within which this share of the batches was acknowledged.
    fn within(&mut self, share: f64) -> f64 {
        self.took.sort_unstable();
        let at = (self.took.len() as f64 * share) as usize;
        let micros = self.took.get(at).or(self.took.last()).copied().unwrap_or_default();
        f64::from(micros) / 1_000.0
    }

    fn line(&mut self, text: &str) {
        if self.printed.is_none_or(|at| at.elapsed() >= LINE_EVERY) {
            self.printed = Some(Instant::now());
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
    let generator = arguments.generator;
    let named = arguments.publisher.is_some();
    let disorder_ms = (arguments.out_of_order * 1_000.0) as i64;
    let publisher = arguments.publisher.unwrap_or_else(|| new_name("publisher-"));
    let count =
        generator.count.or(generator.lasts.map(|seconds| (seconds * generator.rate) as u64));
    let generated = EventOptions {
        seed: generator.seed,
        publisher: publisher.clone(),
        start_ms: now_ms(),
        rate: generator.rate,
        duplicates: generator.duplicates,
        invalid: generator.invalid,
        disorder_ms,
        bursts: Bursts { probability: generator.burst_probability, size: generator.burst_size },
        regions: generator.regions,
    };
    if generator.dry_run {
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
    let expects_invalid = source.is_none() && generator.invalid > 0.0 && !generator.strict;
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
    tokio::select! {
        done = publishing => done?,
        _ = interrupt.recv() => {
            output::note(&format!(
                "interrupted: publisher {publisher} has not ended. To go on, use the same command with \
                 --publisher {publisher}"
            ));
            return Err(Error::Detached(job));
        }
    }
    let totals = std::mem::take(&mut *lock(&counts.0));
    let Totals { events, dead, known, .. } = totals;
    let late = match plan.retention_ms() {
        None => Ok(TooLate::default()),
        Some(_) => tokio::select! {
            late = run.too_late(events - dead) => late,
            _ = interrupt.recv() => Err(Error::Interrupted),
        },
    };
    let too_late = late.as_ref().ok().map(|late| late.events + late.earlier);
    report(&publisher, totals, &run, late, output).await?;
    let invalid = match known {
        _ if expects_invalid => 0,
        0 => dead,
        _ => dead.max(run.invalid().await?),
    };
    let rejected = converted.map_or(0, |events| events.rejected);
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
    mut totals: Totals,
    run: &Run<'_>,
    late: Result<TooLate, Error>,
    output: Output,
) -> Result<(), Error> {
    let Totals { events, dead, known, .. } = totals;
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
        "acknowledged_ms": { "p50": totals.within(0.5), "p99": totals.within(0.99) },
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
