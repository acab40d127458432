//! The status of a stream, as text.

use cortado_report::{Publisher, Stream, View};
use cortado_stream::parse_time;

use super::output::{fit, grouped, row_count, table};

/// Most publishers that a line names.
const NAMES: usize = 3;
/// A watermark that has grown since then is not said to stand still.
const STILL_MS: u64 = 1_000;
const DAY_MS: i64 = 86_400_000;

/// The text of `events status`, at a time in milliseconds since the Unix epoch.
pub(super) fn status(stream: &Stream, now_ms: i64) -> String {
    let mut text: String = lines(stream).iter().map(|line| fit(line) + "\n").collect();
    if let Some(all) = &stream.views {
        text.push_str(&format!("\n{}\n", views(all)));
    }
    if !stream.publishers.is_empty() {
        text.push('\n');
        text.push_str(&publishers(stream, now_ms));
    }
    text
}

fn lines(stream: &Stream) -> Vec<String> {
    let state = match (stream.ended, stream.stopping) {
        (true, _) => "ended",
        (false, true) => "is to end",
        (false, false) => "runs",
    };
    let is_new = stream.publishers.is_empty() && stream.retired_publishers == 0;
    let watermark = match &stream.watermark {
        Some(time) => time,
        None if is_new || stream.publishers.iter().any(holds) => "none yet",
        None => "no publisher is waited for",
    };
    let events = stream.events;
    let retired = match events.retired {
        0 => String::new(),
        retired => format!(", {} too late for retired windows", grouped(retired)),
    };
    let deleted = if events.deleted > 0 {
        format!("{} deleted, ", grouped(events.deleted))
    } else {
        String::new()
    };
    let (windows, open) = match stream.views {
        Some(_) => ("panes", "not in the views yet"),
        None => ("windows", "in open windows"),
    };
    let mut lines = vec![
        format!("the stream {} {state}", stream.stream),
        format!(
            "events: {} received, {} counted, {} duplicates, {deleted}{} dead letters, {} {open}{retired}",
            grouped(events.received),
            grouped(events.counted),
            grouped(events.duplicates),
            grouped(events.dead),
            grouped(events.open),
        ),
    ];
    if let Some(stall) = &stream.stall {
        lines.insert(
            1,
            format!("stalled for {} ({}): {}", span(stall.for_ms), stall.cause, stall.why),
        );
    }
    if let Some(rate) = stream.events_per_second {
        lines.push(format!("rate: {} events/s", number(rate)));
    }
    lines.extend([
        format!("watermark: {watermark}"),
        format!(
            "{windows}: {} open, {} closed, {} published",
            stream.open_windows,
            stream.closed_windows,
            row_count(stream.published)
        ),
    ]);
    if let Some(lag_ms) = stream.lag_ms {
        let lag = span(lag_ms);
        lines.push(format!(
            "lag: the newest published window ends {lag} before that of the newest event"
        ));
    }
    if stream.waiting > 0 {
        let batches = grouped(stream.waiting);
        lines.push(format!("backlog: {batches} batches on disk are in no published window yet"));
    }
    lines.extend(held_back(stream));
    let slowed = stream.publishers.iter().filter_map(|publisher| {
        publisher.slowed.as_ref().map(|why| format!("slowed down: {}: {why}", name(publisher)))
    });
    lines.extend(slowed.take(NAMES));
    if let Some(before) = &stream.retired_before {
        lines.push(format!("retired: windows that end by {before}; they get no revision"));
    }
    lines.extend(stream.retirement_hold.iter().flat_map(|hold| &hold.views).map(|view| {
        format!("retirement is held for the events without a partner in the view {view}: REFRESH it, or acknowledge them")
    }));
    if let Some(hold) = stream.retirement_hold.as_ref().filter(|hold| !hold.publishers.is_empty()) {
        let (names, left) = (first_names(hold.publishers.clone()), span(hold.left_ms));
        lines.push(format!(
            "retirement is held until the backfill of {names} ends, or is silent for another {left}"
        ));
    }
    if stream.retired_publishers > 0 {
        let publishers = grouped(stream.retired_publishers);
        lines.push(format!("ended publishers that are retired: {publishers}"));
    }
    if stream.kept_bytes > 0 {
        lines.push(format!("kept: {} bytes of events", grouped(stream.kept_bytes)));
    }
    for hook in &stream.webhooks {
        let error = hook.error.as_ref().map_or_else(String::new, |error| format!(" ({error})"));
        lines.push(format!(
            "webhook of {}: {}: {} delivered, {} failed, {} waiting{error}",
            hook.output,
            hook.webhook,
            row_count(hook.delivered),
            grouped(hook.failed),
            grouped(hook.waiting)
        ));
    }
    lines.extend(stream.waits_for.iter().map(|why| format!("now: {why}")));
    lines
}

/// Whether windows wait for a publisher.
fn holds(publisher: &Publisher) -> bool {
    !(publisher.ended || publisher.idle || publisher.sealed || publisher.backfill)
}

/// The publishers whose watermark open windows wait for, and since when.
fn held_back(stream: &Stream) -> Option<String> {
    let by: Vec<_> = stream.publishers.iter().filter(|publisher| publisher.holds_windows).collect();
    let still_ms = by.iter().map(|publisher| publisher.still_ms).max()?;
    let since = span(still_ms);
    let names = first_names(by.iter().map(|publisher| name(publisher)).collect());
    Some(match by[0].watermark {
        Some(_) if still_ms < STILL_MS => format!("open windows wait for the watermark of {names}"),
        Some(_) => format!(
            "open windows wait for the watermark of {names}, which has stood still for {since}"
        ),
        None => format!("open windows wait for {names}: no event has come for {since}"),
    })
}

fn first_names(mut names: Vec<String>) -> String {
    if names.len() > NAMES {
        let more = names.split_off(NAMES).len();
        names.push(format!("{more} more"));
    }
    names.join(", ")
}

fn views(views: &[View]) -> String {
    if views.is_empty() {
        return "no views: CREATE MATERIALIZED VIEW adds one".to_owned();
    }
    let row = |view: &View| {
        let filling = |batches| format!("filling, {} batches left", grouped(batches));
        let from = view.complete_from.as_deref().max(view.expired_before.as_deref());
        vec![
            view.name.clone(),
            view.filling.map_or_else(|| "ready".to_owned(), filling),
            from.unwrap_or("-").to_owned(),
            grouped(view.failed),
            view.error.clone().unwrap_or_default(),
        ]
    };
    table(
        &["VIEW", "STATE", "COMPLETE FROM", "FAILED", "ERROR"],
        &[3],
        views.iter().map(row).collect(),
    )
}

fn publishers(stream: &Stream, now_ms: i64) -> String {
    let row = |publisher: &Publisher| {
        let state = match publisher {
            _ if publisher.sealed => "sealed",
            _ if publisher.ended => "ended",
            _ if publisher.beyond_gap > 0 && publisher.idle => "has a gap",
            _ if publisher.slowed.is_some() => "slowed",
            _ if publisher.idle => "idle",
            _ => "open",
        };
        let behind_ms = publisher.watermark.as_deref().and_then(parse_time).map(|at| now_ms - at);
        let watermark = match (&publisher.watermark, behind_ms) {
            // The time is enough for a watermark of the last day, and the date for others.
            (Some(time), Some(0..DAY_MS)) => time.get(11..19),
            (Some(time), _) => time.get(..10),
            (None, _) => None,
        };
        let lag = behind_ms.filter(|_| holds(publisher)).map(|ms| span(ms.max(0).unsigned_abs()));
        vec![
            name(publisher),
            state.into(),
            grouped(publisher.prefix),
            grouped(publisher.events),
            publisher.events_per_second.map_or_else(|| "-".to_owned(), number),
            grouped(publisher.dead),
            watermark.unwrap_or("-").to_owned(),
            lag.unwrap_or_else(|| "-".to_owned()),
        ]
    };
    let header = ["PUBLISHER", "STATE", "BATCHES", "EVENTS", "PER S", "DEAD", "WATERMARK", "LAG"];
    table(&header, &[2, 3, 4, 5, 7], stream.publishers.iter().map(row).collect())
}

fn name(publisher: &Publisher) -> String {
    match publisher.generation {
        0 => publisher.name.clone(),
        generation => format!("{} ({generation})", publisher.name),
    }
}

fn number(rate: f64) -> String {
    if rate > 0.0 && rate < 10.0 { format!("{rate:.1}") } else { grouped(rate.round() as u64) }
}

/// A span of time in its largest sensible unit.
fn span(ms: u64) -> String {
    let seconds = ms / 1_000;
    match seconds {
        0..10 => format!("{} s", format!("{:.1}", ms as f64 / 1_000.0).trim_end_matches(".0")),
        10..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cortado_protocol::JobId;
    use cortado_protocol::stream::{PublisherStatus, Refusal, StreamStatus};

    use super::*;

    const NOW_MS: i64 = 1_790_000_000_000;

    fn publisher(name: &str, watermark_ms: Option<i64>) -> PublisherStatus {
        PublisherStatus {
            publisher: cortado_protocol::stream::Publisher {
                name: name.into(),
                opened_ms: NOW_MS - 60_000,
                ..Default::default()
            },
            prefix: 300,
            beyond_gap: 0,
            watermark_ms,
            events: 60_000,
            dead: 601,
            ended: false,
            idle: false,
            sealed: None,
            waiting: 9,
            still_ms: 200,
            late_ms: 80,
            refused: None,
        }
    }

    fn stream(publishers: Vec<PublisherStatus>) -> StreamStatus {
        let watermark_ms =
            publishers.iter().map(|publisher| publisher.watermark_ms).min().flatten();
        StreamStatus {
            publishers,
            watermark_ms,
            open_windows: 2,
            lag_ms: Some(10_000),
            ..StreamStatus::default()
        }
    }

    fn report(status: &StreamStatus) -> Stream {
        Stream::new("events", JobId(1), status)
    }

    fn has(text: &str, line: &str) {
        assert!(text.lines().any(|shown| shown == line), "no line '{line}' in\n{text}");
    }

    #[test]
    fn the_lag_the_backlog_and_what_windows_wait_for_have_a_line_each() {
        let slowest = PublisherStatus { still_ms: 12_345, ..publisher("b", Some(NOW_MS - 15_000)) };
        let all = vec![publisher("a", Some(NOW_MS - 1_500)), slowest];
        let text = status(&report(&stream(all.clone())), NOW_MS);
        has(&text, "lag: the newest published window ends 10 s before that of the newest event");
        has(&text, "backlog: 18 batches on disk are in no published window yet");
        has(&text, "open windows wait for the watermark of b, which has stood still for 12 s");
        let moving = status(&report(&stream(vec![publisher("a", Some(NOW_MS))])), NOW_MS);
        has(&moving, "open windows wait for the watermark of a");
        // Without open windows, and without a lag, there is nothing to say.
        let calm = StreamStatus { open_windows: 0, lag_ms: None, ..stream(all.clone()) };
        let text = status(&report(&calm), NOW_MS);
        assert!(!text.contains("open windows wait") && !text.contains("lag:"), "{text}");
        // One that has sent nothing holds back all windows, and one that is silent none.
        let fresh = PublisherStatus { still_ms: 3_000, ..publisher("c", None) };
        let idle = PublisherStatus { idle: true, ..publisher("d", None) };
        let text = status(&report(&stream([all, vec![fresh, idle]].concat())), NOW_MS);
        has(&text, "open windows wait for c: no event has come for 3 s");
    }

    #[test]
    fn rates_are_those_between_two_answers() {
        let before = stream(vec![publisher("a", Some(NOW_MS)), publisher("b", Some(NOW_MS))]);
        let mut after = before.clone();
        (after.events.received, after.publishers[0].events) = (4_010, 64_000);
        after.publishers[1].events += 1;
        let after = report(&after).since(&report(&before), Duration::from_secs(2));
        let text = status(&after, NOW_MS);
        has(&text, "rate: 2,005 events/s");
        let rates = |text: &str| {
            let rows = text.lines().skip_while(|line| !line.starts_with("PUBLISHER")).skip(1);
            let rate = |row: &str| row.split_whitespace().nth(4).map(str::to_owned);
            rows.filter_map(rate).collect::<Vec<_>>()
        };
        assert_eq!(rates(&text), ["2,000", "0.5"]);
        assert_eq!(rates(&status(&report(&before), NOW_MS)), ["-", "-"]);
    }

    #[test]
    fn publishers_that_are_slowed_down_are_named_with_the_reason() {
        let (lack, for_ms) = ("its disk is full: free space there".to_owned(), 12_000);
        let refusal = Refusal { node: "node-3".parse().unwrap(), lack, for_ms };
        // No node takes its batches, so it seems to be silent.
        let refused = Some(refusal);
        let refused = PublisherStatus { refused, idle: true, ..publisher("a", Some(NOW_MS)) };
        let late = PublisherStatus { late_ms: 35_000, ..publisher("b", Some(NOW_MS)) };
        let ended = PublisherStatus { late_ms: 35_000, ended: true, ..publisher("c", None) };
        let text = status(&report(&stream(vec![refused, late, ended])), NOW_MS);
        has(
            &text,
            "slowed down: a: node-3 has refused its batches for 12 s: its disk is full: free space there",
        );
        has(
            &text,
            "slowed down: b: its batches are 35 s late: it catches up, or has more events than the nodes take",
        );
        let states = |state: &str| text.lines().filter(|line| line.contains(state)).count();
        assert_eq!((states(" slowed "), states(" ended ")), (2, 1), "{text}");
    }

    #[test]
    fn the_table_fits_80_columns() {
        let old = publisher("import-2024", Some(NOW_MS - 300 * DAY_MS));
        let large = PublisherStatus { events: 123_456_789, ..publisher("north", Some(NOW_MS)) };
        let before =
            report(&stream(vec![old.clone(), PublisherStatus { events: 0, ..large.clone() }]));
        let after = report(&stream(vec![old, large])).since(&before, Duration::from_secs(1_000));
        let text = status(&after, NOW_MS);
        let rows: Vec<_> = text.lines().skip_while(|line| !line.starts_with("PUBLISHER")).collect();
        assert!(rows.iter().all(|row| row.len() <= 80), "{text}");
        assert!(rows[1].contains(" 2025-11-25 ") && rows[1].ends_with(" 300 days"), "{text}");
        assert!(rows[2].contains(" 14:13:20 ") && rows[2].ends_with(" 0 s"), "{text}");
    }
}
