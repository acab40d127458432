//! Revisions of rows, and the ids of views from which they start.
//!
//! A revision is a base, plus three for each batch of the row's cut, plus the row's state. The base follows from the
//! ids of the view and its stream, so all coordinators agree on it:
//!
//! - A later view of a stream has a greater id and no smaller cut, so its revisions are greater whatever the clocks say.
//! - The bases of streams are a thousand apart for each millisecond between their creations. No stream takes batches
//!   that fast, so a stream that is made again begins above the earlier one.
//! - After a restore, a stream counts as if it was made again at that time.
//!
//! Revisions stay below 2^53, which JSON readers keep exact, for two centuries.

use cortado_engine::view::{LACKS_EVENT, View, needs_escapes};
use cortado_protocol::JobId;
use cortado_protocol::backup::Jumps;
use cortado_protocol::view::ViewId;
use cortado_stream::{Cut, with_keys};
use serde_json::json;

use crate::error::TreeError;
use crate::marks::Marks;
use crate::rows::Rows;

/// The states of a row, in their order. A row may change its state without a new batch.
const STATES: [&str; 3] = ["open", "closed", "final"];
/// The bit in the id of a view whose revisions have a base. A view of release 0.1 has none.
const BASED: u64 = 1 << 43;

/// The id of a view that is made at this time, in a stream whose greatest id is `last`.
#[must_use]
pub fn next_view_id(last: Option<ViewId>, wall_ms: u64) -> ViewId {
    ViewId(last.map_or(0, |last| last.0.saturating_add(1)).max(wall_ms | BASED))
}

/// The revision of a view's rows before any batch.
#[must_use]
fn revision_base(stream: JobId, ViewId(view): ViewId) -> u64 {
    if view & BASED == 0 {
        return 0;
    }
    let view_ms = view % BASED;
    // A UUIDv7 begins with its time. The client that chose it may have a clock that is ahead.
    let stream_ms = ((stream.0 >> 80) as u64).min(view_ms);
    1_000 * stream_ms + STATES.len() as u64 * (view_ms - stream_ms)
}

/// Bytes of rows after which a step ends.
const JSON_BYTES: usize = 16 << 20;

/// What the rows of a view are published as.
#[derive(Clone, Copy, Debug)]
pub struct Label<'l> {
    /// The view's name.
    pub name: &'l str,
    /// The ids of its stream and of the view.
    pub ids: (JobId, ViewId),
    /// Those of its stream.
    pub jumps: &'l Jumps,
}

impl Label<'_> {
    /// The revision of an open row whose cut has so many batches.
    fn revision(self, batches: u64) -> u64 {
        let ((stream, view), states) = (self.ids, STATES.len() as u64);
        let view_age_ms = (view.0 % BASED).saturating_sub(stream.unix_ms());
        let restored = |(since, age_ms): (u64, u64)| {
            // Older views keep their order by the second.
            let rank = view_age_ms.min(age_ms) / 1_000 + view_age_ms.saturating_sub(age_ms);
            1_000 * (stream.unix_ms() + age_ms) + states * (rank + since)
        };
        let unrestored = revision_base(stream, view) + states * batches;
        self.jumps.passed(batches).map(restored).fold(unrestored, u64::max)
    }

    /// The JSON objects of rows as of a cut. `frontiers` are the first window that is not closed, and the first that
    /// is not final. If the rows are long, it returns only the first ones.
    ///
    /// With a `successor`, no row is marked, and all have one revision: above all rows of this view, and below those of
    /// the successor.
    pub(crate) fn json(
        self,
        view: &View,
        rows: &Rows<'_>,
        (cut, marks): (&Cut, &Marks),
        frontiers: [i128; 2],
        successor: Option<ViewId>,
    ) -> Result<Vec<String>, TreeError> {
        let (groups, batches, cut) = (rows.all(), cut.batches(), cut.hash_text());
        let last = successor.map(|successor| {
            Label { ids: (self.ids.0, successor), ..self }.revision(batches).saturating_sub(1)
        });
        let marks = if successor.is_some() { &Marks::default() } else { marks };
        let end = |(state, revision): (&str, u64)| {
            let revision = last.unwrap_or(revision);
            [&*cut, ""]
                .map(|cut| format!(r#","revision":{revision},"cut":"{cut}","state":"{state}"}}"#))
        };
        let ends: Vec<_> = STATES.into_iter().zip(self.revision(batches)..).map(end).collect();
        let (mut json, mut key) = (Vec::with_capacity(groups.len()), String::new());
        let mut add = |at: usize, values: &[String], members: &str| {
            key = row_key_in(std::mem::take(&mut key), self.name, values);
            let is_marked = members.ends_with(&LACKS_EVENT[1..]);
            let state = state_of(frontiers, View::window_of(groups[at].0));
            let end = &ends[state][usize::from(is_marked)];
            json.push(match needs_escapes(&key) {
                true => ["{", members, r#","key":"#, &json!(key).to_string(), end].concat(),
                false => ["{", members, r#","key":""#, &key, "\"", end].concat(),
            });
        };
        view.first_json_rows(&groups, JSON_BYTES, &marks.test(view), &mut add)?;
        Ok(json)
    }
}

/// The `key` of a row of the view with this name: the same for all its revisions.
#[must_use]
pub fn row_key(name: &str, values: &[String]) -> String {
    row_key_in(String::new(), name, values)
}

/// The same in the memory of another text.
fn row_key_in(mut key: String, name: &str, values: &[String]) -> String {
    key.clear();
    key.push_str(name);
    key.extend((!values.is_empty()).then_some('/'));
    with_keys(key, values)
}

/// The place of a window's state in [`STATES`].
pub(crate) fn state_of(frontiers: [i128; 2], window: i64) -> usize {
    frontiers.iter().filter(|frontier| i128::from(window) < **frontier).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;

    #[test]
    fn a_later_view_begins_higher_although_the_clock_goes_back() {
        for stream in [JobId(1), JobId::v7(NOW - 5, 0), JobId(u128::MAX)] {
            let mut last = ViewId(NOW);
            assert_eq!(revision_base(stream, last), 0);
            for wall_ms in [NOW, NOW, NOW - 60_000, 4 * NOW] {
                let next = next_view_id(Some(last), wall_ms);
                let bases = revision_base(stream, last) + STATES.len() as u64..1 << 53;
                assert!(bases.contains(&revision_base(stream, next)));
                last = next;
            }
        }
    }

    #[test]
    fn a_new_stream_begins_above_a_busy_one_whose_view_is_as_new() {
        let (view, day_ms) = (next_view_id(None, NOW), 86_400_000);
        let reached = revision_base(JobId::v7(NOW - day_ms, 0), view) + 3 * 100 * day_ms;
        assert!(revision_base(JobId::v7(NOW, 0), view) > reached);
    }

    #[test]
    fn a_restored_stream_passes_one_that_had_its_name_meanwhile() {
        const YEAR: u64 = 365 * 86_400_000;
        let revision = |made_ms: u64, jumps: &Jumps, batches| {
            let ids = (JobId(u128::from(made_ms) << 80), next_view_id(None, made_ms + 5));
            Label { name: "", ids, jumps }.revision(batches)
        };
        let restored = revision(50 * YEAR, &Jumps::NONE.with(1 << 30, YEAR), (1 << 30) + 1);
        assert!(revision(51 * YEAR - 100, &Jumps::NONE, 1_000) < restored);
        assert!(restored < revision(51 * YEAR + 100, &Jumps::NONE, 0));
    }
}
