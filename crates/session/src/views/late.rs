//! Warnings about the acknowledged events that an answer leaves out: those that came too late, and conflicts.

use std::ops::Range;

use cortado_engine::view::View;
use cortado_protocol::stream::{LateSpan, LateTimes};
use cortado_protocol::view::{KeyRange, Snapshot};
use cortado_report::grouped;
use cortado_stream::time_text;

/// Those that the rows of a view in this range may lack.
pub(crate) fn of_view(name: &str, view: &View, range: &KeyRange, cut: &Snapshot) -> Vec<String> {
    warnings(&format!("the view '{name}'"), cut, |times| reaches(view, range, times))
}

/// Whether the windows of a range may have events of these times.
pub(crate) fn reaches(view: &View, range: &KeyRange, times: &Range<i64>) -> bool {
    let (first, last) = range.windows;
    (times.start == i64::MIN || view.first_open(times.start) <= last)
        && view.first_whole(times.end).is_none_or(|whole| first < whole)
}

/// Those that a scan of these times lacks.
pub(crate) fn of_stream(name: &str, read: &Range<i64>, cut: &Snapshot) -> Vec<String> {
    warnings(&format!("the stream '{name}'"), cut, |times| {
        times.start.max(read.start) < times.end.min(read.end)
    })
}

fn warnings(source: &str, cut: &Snapshot, is_read: impl Fn(&Range<i64>) -> bool) -> Vec<String> {
    let late = in_words(&cut.late, &is_read).map(|(events, times)| {
        format!(
            "{source} leaves out {events} that came too late for the retired windows {times} (retries included)"
        )
    });
    let conflicts = in_words(&cut.conflicts.open(), &is_read).map(|(events, times)| {
        format!(
            "{source} leaves out {events} {times} with the key of another event, and other content: see the dead letters"
        )
    });
    late.into_iter().chain(conflicts).collect()
}

/// The number and the times of the events that are read, if there are any.
fn in_words(all: &LateTimes, is_read: impl Fn(&Range<i64>) -> bool) -> Option<(String, String)> {
    let spans: Vec<&LateSpan> = all.spans().iter().filter(|span| is_read(&span.times)).collect();
    let times = match (spans.first()?.times.start, time_text(spans.last()?.times.end)) {
        (i64::MIN, end) => format!("before {end}"),
        (start, end) => format!("between {} and {end}", time_text(start)),
    };
    let events = match spans.iter().map(|span| span.events).fold(0, u64::saturating_add) {
        1 => "1 event".to_owned(),
        events => format!("{} events", grouped(events)),
    };
    Some((events, times))
}
