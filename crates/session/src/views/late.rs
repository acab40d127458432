//! Warnings about the events that came too late for the windows of an answer.

use std::ops::Range;

use cortado_engine::view::View;
use cortado_protocol::stream::{LateSpan, LateTimes};
use cortado_protocol::view::KeyRange;
use cortado_report::grouped;
use cortado_stream::time_text;

/// The late events that the rows of a view in this range may lack.
pub(crate) fn of_view(
    name: &str,
    view: &View,
    range: &KeyRange,
    late: &LateTimes,
) -> Option<String> {
    warning(&format!("the view '{name}'"), late, |times| reaches(view, range, times))
}

/// Whether the windows of a range may have events of these times.
pub(super) fn reaches(view: &View, range: &KeyRange, times: &Range<i64>) -> bool {
    let (first, last) = range.windows;
    (times.start == i64::MIN || view.first_open(times.start) <= last)
        && view.first_whole(times.end).is_none_or(|whole| first < whole)
}

/// The late events that a scan of these times lacks.
pub(crate) fn of_stream(name: &str, read: &Range<i64>, late: &LateTimes) -> Option<String> {
    warning(&format!("the stream '{name}'"), late, |times| {
        times.start.max(read.start) < times.end.min(read.end)
    })
}

fn warning(
    source: &str,
    late: &LateTimes,
    is_read: impl Fn(&Range<i64>) -> bool,
) -> Option<String> {
    let spans: Vec<&LateSpan> = late.spans().iter().filter(|span| is_read(&span.times)).collect();
    let times = match (spans.first()?.times.start, time_text(spans.last()?.times.end)) {
        (i64::MIN, end) => format!("before {end}"),
        (start, end) => format!("between {} and {end}", time_text(start)),
    };
    let events = match spans.iter().map(|span| span.events).fold(0, u64::saturating_add) {
        1 => "1 event".to_owned(),
        events => format!("{} events", grouped(events)),
    };
    Some(format!(
        "{source} leaves out {events} that came too late for the retired windows {times} (retries included)"
    ))
}
