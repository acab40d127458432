//! Compares the published rows of a view with its second count.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use cortado_engine::FinalError;
use cortado_engine::view::View;
use cortado_stream::{Cut, Difference};
use serde_json::Value;

use super::events::Deduplicated;
use super::last_rows::{Last, LastRows};
use super::partials::{Partial, Partials};
use crate::row_key;
use crate::view_row::ViewRow;

/// Rows that the engine finishes at once.
const CHUNK: usize = 1_024;

/// Which rows are compared.
#[derive(Clone, Debug, Default)]
pub struct Extent {
    /// Only rows with an event of these times.
    pub times: Option<Range<i64>>,
    /// Events before this time have counted and are retired, so rows that may have had one are skipped.
    pub retired_ms: Option<i64>,
    /// Whether the stream has ended. Then each row has to be final, and to include all events.
    pub has_ended: bool,
}

/// The result of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Published rows that were compared.
    pub compared: u64,
    /// Published rows that were not, because some of their events may be retired, or because they lack one that fails.
    pub skipped: u64,
    /// Keys with events whose publication is still to come.
    pub pending: u64,
    /// Events that count, and for which an expression of the view fails.
    pub failed: u64,
    /// Other events that count, and have a value that does not fit its column.
    pub misfits: u64,
    /// Rows that are wrong as of their own cuts.
    pub wrong: Vec<Difference>,
    /// Keys that lack a row, or a revision, that should be published.
    pub missing: Vec<Difference>,
}

/// The second count of a view, and its published rows.
pub struct RecountedView<'r, 'v> {
    /// The view's name.
    pub name: &'r str,
    /// The events of the stream, at least those of all cuts.
    pub events: &'r Deduplicated,
    /// What they add to the view.
    pub partials: &'r Partials<'v>,
    /// The published rows.
    pub rows: &'r LastRows,
    /// A cut as of which the coordinator had published all changed rows before they were read.
    pub settled: &'r Cut,
    /// All of [`LastRows::cuts`], by their hashes.
    pub cuts: &'r HashMap<String, Cut>,
}

/// A key, and the events that have it.
struct Group<'r> {
    /// The key as rows have it.
    text: String,
    key: &'r [u8],
    partials: &'r [Partial],
}

impl<'r> RecountedView<'r, '_> {
    /// Compares the last row of each key with the events of its cut, and looks for missing rows.
    ///
    /// # Errors
    /// If the engine can't finish the rows.
    pub fn compare(&self, extent: &Extent) -> Result<Verdict, FinalError> {
        let (whole, nothing) = (self.events.cut(), Cut::default());
        let settled = if extent.has_ended { whole } else { self.settled };
        let groups = self.groups(extent.times.as_ref())?;
        let mut verdict = self.check_keys(&groups, extent);
        let counted = |events: &[usize]| {
            events.iter().filter(|event| self.events.counts(**event, whole)).count() as u64
        };
        (verdict.failed, verdict.misfits) =
            (counted(&self.partials.failed), counted(&self.partials.misfits));
        let (mut published, mut behind) = (Vec::new(), Vec::new());
        let is_whole = self.wholeness(extent);
        for group in &groups {
            let last = self.last(group);
            if !is_whole(group) || last.is_some_and(Last::is_marked) {
                verdict.skipped += u64::from(last.is_some());
                continue;
            }
            let cut = last.map_or(&nothing, |last| &self.cuts[&*last.cut]);
            // The view before this one has ended the key, and this one has published nothing yet.
            if *settled == nothing && last.is_some_and(Last::is_deleted) {
                verdict.pending += 1;
                continue;
            }
            // No row can be counted as of a cut before a correction whose old values are erased.
            let is_countable = |cut: &&Cut| last.is_none() || cut.reaches(self.events.erased());
            let Some(cut) = [cut, settled].into_iter().find(is_countable) else {
                verdict.pending += 1;
                continue;
            };
            let events = |cut| self.counted(group, cut).map(|partial| partial.event);
            let lacks = |other| !events(cut).eq(events(other)) && !cut.reaches(other);
            if lacks(settled) {
                behind.push((group, settled));
            } else if lacks(whole) {
                verdict.pending += 1;
            }
            published.extend(last.map(|_| (group, cut)));
        }
        verdict.compared += published.len() as u64;
        verdict.wrong.append(&mut self.differences(&published)?);
        verdict.missing = self.differences(&behind)?;
        verdict.wrong.sort_by(|a, b| a.what.cmp(&b.what));
        Ok(verdict)
    }

    /// What can be said of rows without counting: that no event has their key, or that they are not final in the end.
    fn check_keys(&self, groups: &[Group<'_>], extent: &Extent) -> Verdict {
        let mut verdict = Verdict::default();
        if extent.times.is_some() {
            return verdict;
        }
        let known: HashSet<_> = groups.iter().map(|group| group.text.as_str()).collect();
        for (key, last) in self.rows.by_key.iter().filter(|(_, last)| !last.is_deleted()) {
            let mut differs = |published, recounted| {
                verdict.wrong.push(Difference { what: key.to_string(), published, recounted });
            };
            if extent.has_ended && !last.is_final && !last.is_baseline {
                differs("not final".into(), "final".into());
            }
            match extent.retired_ms {
                _ if known.contains(&**key) => {}
                _ if !extent.has_ended && !self.settled.reaches(self.events.erased()) => {
                    verdict.pending += 1
                }
                Some(_) => verdict.skipped += 1,
                None => differs(shown(&last.columns), Value::Null),
            }
        }
        verdict
    }

    /// The numbers of the kept events that the last row of a key counts, and whether the row has no retired ones.
    ///
    /// # Errors
    /// Like [`RecountedView::compare`].
    pub fn trace(&self, key: &str, extent: &Extent) -> Result<(Vec<usize>, bool), FinalError> {
        let group = self.groups(None)?.into_iter().find(|group| group.text == key);
        let Some((group, last)) = group.zip(self.rows.by_key.get(key)) else {
            return Ok((Vec::new(), extent.retired_ms.is_none()));
        };
        let cut = if last.is_marked() { self.events.cut() } else { &self.cuts[&*last.cut] };
        let events = self.counted(&group, cut).map(|partial| partial.event);
        Ok((events.collect(), self.wholeness(extent)(&group)))
    }

    /// The rows as of all events, as JSON objects with their columns and their `key`.
    ///
    /// # Errors
    /// Like [`RecountedView::compare`].
    pub fn json_rows(&self, extent: &Extent) -> Result<Vec<String>, FinalError> {
        let (groups, mut rows) = (self.groups(extent.times.as_ref())?, Vec::new());
        let is_whole = self.wholeness(extent);
        let wanted = groups.iter().filter(|group| is_whole(group));
        let wanted: Vec<_> = wanted.map(|group| (group, self.events.cut())).collect();
        self.finish(&wanted, |group, columns| {
            if !columns.ends_with(ViewRow::DELETED) {
                rows.push(format!("{{{columns},\"key\":{}}}", Value::from(group.text.as_str())));
            }
        })?;
        Ok(rows)
    }

    /// The keys with an event of these times, ordered by their texts.
    fn groups(&self, times: Option<&Range<i64>>) -> Result<Vec<Group<'r>>, FinalError> {
        let is_wanted = |partial: &Partial| {
            times.is_none_or(|times| times.contains(&self.events.time_of(partial.event)))
        };
        let wanted =
            self.partials.by_key.iter().filter(|(_, partials)| partials.iter().any(is_wanted));
        let mut groups: Vec<_> =
            wanted.map(|(key, partials)| Group { text: String::new(), key, partials }).collect();
        for chunk in groups.chunks_mut(CHUNK) {
            let keys: Vec<_> = chunk.iter().map(|group| (group.key, &[][..])).collect();
            self.partials.view.json_rows(&keys, &mut |at, values, _| {
                chunk[at].text = row_key(self.name, values)
            })?;
        }
        groups.sort_unstable_by(|a, b| a.text.cmp(&b.text));
        Ok(groups)
    }

    fn last(&self, group: &Group<'_>) -> Option<&'r Last> {
        self.rows.by_key.get(group.text.as_str())
    }

    /// Tells whether no retired event can have had a key.
    fn wholeness(&self, extent: &Extent) -> impl Fn(&Group<'_>) -> bool {
        let first =
            extent.retired_ms.map_or(Some(i64::MIN), |at| self.partials.view.first_whole(at));
        move |group| first.is_some_and(|first| View::window_of(group.key) >= first)
    }

    fn counted<'g>(&'g self, group: &Group<'g>, cut: &'g Cut) -> impl Iterator<Item = &'g Partial> {
        group.partials.iter().filter(move |partial| self.events.counts(partial.event, cut))
    }

    /// The keys whose last rows are not those of these cuts.
    fn differences(&self, wanted: &[(&Group<'_>, &Cut)]) -> Result<Vec<Difference>, FinalError> {
        let mut differences = Vec::new();
        self.finish(wanted, |group, columns| {
            let published = self.last(group).map(|last| &*last.columns);
            // A key without a row needs no row that says so. An earlier view may have said it, with its own columns.
            let are_deleted = [published.unwrap_or(ViewRow::DELETED), columns]
                .iter()
                .all(|columns| columns.ends_with(ViewRow::DELETED));
            if published != Some(columns) && !are_deleted {
                let (published, recounted) = (published.map_or(Value::Null, shown), shown(columns));
                differences.push(Difference { what: group.text.clone(), published, recounted });
            }
        })?;
        Ok(differences)
    }

    /// Computes the columns of each key as of its cut.
    fn finish(
        &self,
        wanted: &[(&Group<'_>, &Cut)],
        mut emit: impl FnMut(&Group<'_>, &str),
    ) -> Result<(), FinalError> {
        let Partials { view, states, .. } = self.partials;
        let mut merger = view.merger();
        for chunk in wanted.chunks(CHUNK) {
            let mut merged = vec![Vec::new(); chunk.len()];
            for ((group, cut), state) in chunk.iter().zip(&mut merged) {
                let mut counted = self.counted(group, cut).peekable();
                if counted.peek().is_some() {
                    counted.try_for_each(|partial| merger.add(&states[partial.state.clone()]))?;
                    merger.take(state);
                }
            }
            let keys = chunk.iter().map(|(group, _)| group.key);
            let rows: Vec<_> = keys.zip(merged.iter().map(Vec::as_slice)).collect();
            view.json_rows(&rows, &mut |at, _, columns| emit(chunk[at].0, columns))?;
        }
        Ok(())
    }
}

/// The columns of a row as a text, which keeps their digits.
fn shown(columns: &str) -> Value {
    format!("{{{columns}}}").into()
}
