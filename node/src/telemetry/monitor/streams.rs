//! The metrics of streams in `/metrics`. Each node reports the streams that it coordinates.

use cortado_core::{DURATION_CLASSES_MS, Durations, StreamMetrics};
use cortado_http::Sheet;
use cortado_protocol::stream::{PublisherStatus, StallCause};

use crate::system::clock::unix_ms;

/// Metrics of a stream that this node coordinates. Unless it `is_seen` by the caller, ids and numbers stand for its names, and
/// no value of an event is shown. So the alerts work without a token.
pub(super) fn stream(metrics: &StreamMetrics, is_seen: bool, sheet: &mut Sheet) {
    let StreamMetrics { name, job, status, dead, parts, close_latency, overdue, .. } = metrics;
    let name = if is_seen { name.clone() } else { job.to_string() };
    let with = |label, value| [("stream", &*name), (label, value)];
    let events = &status.events;
    for (outcome, count) in [
        ("received", events.received),
        ("counted", events.counted),
        ("duplicate", status.duplicates()),
        ("deleted", status.deleted()),
        ("dead", events.dead),
        ("open", events.open),
        ("retired", events.retired),
    ] {
        let help = "Events of a stream, by what became of them";
        sheet.set("stream_events", help, &with("outcome", outcome), count);
    }
    for (reason, count) in dead {
        let help = "Dead letters of a stream, by class of their reasons";
        sheet.set("stream_dead_letters", help, &with("reason", reason), *count);
    }
    for ((output, part), count) in parts.iter().filter(|_| is_seen) {
        let labels = [("stream", &*name), ("output", output), ("part", part)];
        let help = "Events that count, by part of a roll-up's rows";
        sheet.set("stream_part_events", help, &labels, *count);
    }
    for (state, count) in [("open", status.open_windows), ("closed", status.closed_windows)] {
        sheet.set("stream_windows", "Windows of a stream", &with("state", state), count);
    }
    let stream = [("stream", &*name)];
    sheet.count("stream_rows", "Rows of windows that were published", &stream, status.published);
    if let Some(watermark_ms) = status.watermark_ms.filter(|ms| *ms != i64::MAX) {
        let now = i64::try_from(unix_ms()).unwrap_or(i64::MAX);
        let lag = now.saturating_sub(watermark_ms) as f64 / 1000.0;
        sheet.set("stream_watermark_lag_seconds", "How far the watermark is behind", &stream, lag);
    }
    let help = "Time from when a window could be closed until it was published";
    let (bounds, Durations { classes, sum }) =
        (DURATION_CLASSES_MS.map(|ms| ms as f64 / 1e3), close_latency);
    sheet.histogram("stream_window_close_seconds", help, &stream, &bounds, classes, *sum);
    let help = "How long a window has waited that could be closed, the longest time";
    sheet.set("stream_window_overdue_seconds", help, &stream, overdue.as_secs_f64());
    for cause in StallCause::ALL {
        let stall = status.stall.as_ref().filter(|stall| stall.cause == cause);
        let seconds = stall.map_or(0.0, |stall| stall.for_ms as f64 / 1e3);
        let help = "How long a stream has had work to do without doing it, by cause";
        sheet.set("stream_stalled_seconds", help, &with("cause", cause.name()), seconds);
    }
    let publishers = &status.publishers;
    let count_if = |is: fn(&&PublisherStatus) -> bool| publishers.iter().filter(is).count();
    for (state, count) in [
        ("open", count_if(|p| !p.ended && !p.idle)),
        // Of a publisher that sends, the missing batches are under way.
        ("gap", count_if(|p| !p.ended && p.idle && p.beyond_gap > 0)),
        ("idle", count_if(|p| !p.ended && p.idle && p.beyond_gap == 0)),
        ("ended", count_if(|p| p.ended)),
    ] {
        sheet.set("stream_publishers", "Publishers of a stream", &with("state", state), count);
    }
    for (number, webhook) in (1..).zip(&status.webhooks) {
        let output = if is_seen { webhook.output.clone() } else { format!("{number}") };
        for (outcome, count) in [
            ("delivered", webhook.delivered),
            ("failed", webhook.failed),
            ("waiting", webhook.waiting),
        ] {
            let labels = [("stream", &*name), ("output", &output), ("outcome", outcome)];
            sheet.set("stream_webhook_rows", "Rows for webhooks", &labels, count);
        }
    }
}
