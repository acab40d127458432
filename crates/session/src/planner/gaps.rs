//! Errors and warnings about the events that an answer does not include.

use std::ops::Range;

use cortado_engine::sql::SqlState;
use cortado_engine::view::View;
use cortado_protocol::view::UnknownColumns;
use cortado_protocol::view::{FailedEvents, KeyRange, Snapshot, ViewStatus};
use cortado_report::grouped;
use cortado_sdk::Error;
use cortado_stream::time_text;

use super::copies::Unmatched;
use crate::views::late::reaches;
use crate::views::named::OpenView;

/// Fails if a row in this range may lack an event for which the view's query has failed.
pub(crate) fn check_whole(
    name: &str,
    OpenView { named, view, .. }: &OpenView,
    snapshot: &Snapshot,
    range: &KeyRange,
) -> Result<(), Error> {
    let mut all = snapshot.failed.get(&named.id).into_iter().flatten();
    let Some(failed) = all.find(|failed| is_read(view, range, failed)) else { return Ok(()) };
    let status = snapshot.views.iter().find(|status| status.id == named.id);
    let why = status.and_then(|status| status.error.as_deref()).unwrap_or("its query has failed");
    let (start, end) = (failed.times.start, time_text(failed.times.end));
    let (times, advice) = match start {
        i64::MIN => (format!("before {end}"), "They are retired"),
        _ => (
            format!("between {} and {end}", time_text(start)),
            match snapshot.ended {
                true => "The stream has ended, and a query can still read its events",
                false => "UPDATE or DELETE these events, or replace the view by one with a guard",
            },
        ),
    };
    let message = format!(
        "rows of the view '{name}' would lack events {times}; for one, {why}. {advice}. \
         ALTER MATERIALIZED VIEW {name} ACKNOWLEDGE WARNINGS accepts the rows without them"
    );
    Err(Error::coded(SqlState::INVALID_ARGUMENT, message))
}

/// Fails if a row in this range may lack an event whose partner was added to a joined table after the view has copied that.
pub(crate) fn check_matched(
    name: &str,
    view: &View,
    unmatched: Option<Unmatched>,
    range: &KeyRange,
) -> Result<(), Error> {
    let Some(Unmatched { table, events }) = unmatched else { return Ok(()) };
    let Some(first) = events.iter().find(|events| is_read(view, range, events)) else {
        return Ok(());
    };
    let (start, end) = (time_text(first.times.start), time_text(first.times.end));
    let message = format!(
        "rows of the view '{name}' would lack events between {start} and {end}: they have no partner in its copies, and \
         the table '{table}' has changed since. REFRESH MATERIALIZED VIEW {name} takes its present rows, unless the stream has ended. \
         ALTER MATERIALIZED VIEW {name} ACKNOWLEDGE WARNINGS accepts the rows as they are"
    );
    Err(Error::coded(SqlState::INVALID_ARGUMENT, message))
}

/// Whether some events may belong to the rows in a range, and are not acknowledged.
fn is_read(view: &View, range: &KeyRange, events: &FailedEvents) -> bool {
    let FailedEvents { times, keys, is_acknowledged, .. } = events;
    let has_key = |prefix: &Vec<u8>| {
        let own = view.first_key().hash_of(prefix);
        keys.as_ref().zip(own).is_none_or(|(keys, own)| keys.contains(&own))
    };
    !is_acknowledged && reaches(view, range, times) && range.prefixes.iter().any(has_key)
}

/// What the rows of a view in this range lack.
pub(crate) fn of_view(
    name: &str,
    view: &View,
    status: &ViewStatus,
    range: &KeyRange,
) -> Vec<String> {
    let (first, mut warnings) = (range.windows.0, Vec::new());
    if status.failed > 0 {
        let events = if status.failed == 1 { "event" } else { "events" };
        let example = status.error.as_ref().map_or(String::new(), |error| format!(": {error}"));
        warnings.push(format!(
            "the view '{name}' leaves out {} {events}, wholly or in part{example}",
            grouped(status.failed)
        ));
    }
    let is_affected = |from: &i64| view.first_whole(*from).is_none_or(|whole| first < whole);
    if let Some(from) = status.from_ms.filter(is_affected) {
        warnings.push(format!(
            "the view '{name}' lacks the events before {}, which were retired when it was created",
            time_text(from)
        ));
    }
    if let Some(end) = status.expired_ms.filter(|end| first < view.first_open(*end)) {
        warnings.push(format!(
            "the view '{name}' lacks the windows that end by {}, which are older than its retention",
            time_text(end)
        ));
    }
    warnings
}

/// What the events of a stream lack in these times.
pub(crate) fn of_stream(name: &str, snapshot: &Snapshot, times: &Range<i64>) -> Option<String> {
    let from = time_text(snapshot.from_ms.filter(|from| !times.is_empty() && times.start < *from)?);
    Some(format!(
        "the stream '{name}' lacks the events before {from}, which are older than its retention"
    ))
}

/// What the rows in this range lack since the view was replaced.
pub(crate) fn of_columns(
    name: &str,
    view: &View,
    unknown: &UnknownColumns,
    range: &KeyRange,
) -> Option<String> {
    let is_affected =
        view.first_whole(unknown.before_ms).is_none_or(|whole| range.windows.0 < whole);
    let instead = match view.window_column() {
        Some(_) => {
            "; windows that were wholly retired by then may have the values of the earlier query instead"
        }
        None => "",
    };
    is_affected.then(|| {
        format!(
            "the view '{name}' has null for {} in rows with events before {}, which were retired when its query \
             changed{instead}",
            unknown.columns.join(", "),
            time_text(unknown.before_ms)
        )
    })
}
