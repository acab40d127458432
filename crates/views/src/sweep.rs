//! Sweeps: publish the rows of a view that have changed, all as of one cut, in steps of limited size.

use cortado_engine::view::View;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Slot, SlotSet};
use cortado_stream::Cut;
use serde::{Deserialize, Serialize};

use crate::block::Record;
use crate::cursor::Cursor;
use crate::digests::{DIGESTS, Digests, Owed, digest_of};
use crate::error::TreeError;
use crate::marks::Marks;
use crate::revisions::{Label, state_of};
use crate::rows::Rows;
use crate::run::{self, Addition, NewSegments, Reading, Run, RunWriter};
use crate::scan::{Group, Scan};
use crate::shard::{Reached, Remaining};

/// A step ends when its look-ups have opened so many blocks beyond one of each run.
const LOOKUP_BLOCKS: usize = 128;

/// How far a view is. Times are milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The stamp of the last change.
    pub stamp: u64,
    /// Windows that end by this time are closed.
    pub closed_ms: i64,
    /// Windows that end by this time are final. With `i64::MAX`, so are rows without a window.
    pub final_ms: i64,
}

impl Default for Progress {
    fn default() -> Self {
        Self { stamp: 0, closed_ms: i64::MIN, final_ms: i64::MIN }
    }
}

impl Progress {
    /// The first window that is not closed, and the first that is not final.
    pub(crate) fn frontiers(self, view: &View) -> [i128; 2] {
        [self.closed_ms.max(self.final_ms), self.final_ms].map(|at| match at {
            i64::MIN => i64::MIN.into(),
            i64::MAX => i128::from(i64::MAX) + 1,
            at => view.first_open(at).into(),
        })
    }
}

/// A sweep in progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sweep {
    /// The runs, as they were when it began.
    pub runs: Vec<Run>,
    /// The batches that they include.
    pub cut: Cut,
    pub(crate) since: Progress,
    pub(crate) until: Progress,
    /// Windows that end by this time may have lost records.
    pub(crate) purged_ms: Option<i64>,
    /// What is left to do.
    pub remaining: Remaining,
    pub(crate) digests: Digests,
    /// [`Digests::shown`] for the next sweep.
    pub(crate) next_shown: Option<u64>,
    /// If it is a *farewell*, which publishes all keys as deleted: the view that is about to take this one's place.
    pub successor: Option<ViewId>,
    pub(crate) marks: Marks,
}

/// What a host has done in a step.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Swept {
    pub(crate) reached: Reached,
    /// The digests of the rows.
    pub(crate) digests: Addition,
}

/// What a step has made and spent so far.
struct StepOutput {
    rows: Vec<String>,
    digests: RunWriter,
    read: usize,
    row_bytes: usize,
    opened: usize,
}

impl Sweep {
    /// Tells it from the other sweeps of its view.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.until.stamp
    }

    /// What the host of some shards needs for a step.
    #[must_use]
    pub fn within(&self, shards: SlotSet) -> Self {
        let (runs, remaining) = (run::within(&self.runs, shards), self.remaining.within(shards));
        Self { runs, remaining, cut: self.cut.clone(), marks: self.marks.clone(), ..*self }
    }

    /// The runs with keys that may have changed, and the others.
    pub(crate) fn changed_runs(&self, view: &View) -> (Vec<&Run>, Vec<&Run>) {
        let (before, now) = (self.since.frontiers(view), self.until.frontiers(view));
        let passed = before.into_iter().zip(now).filter(|(from, to)| from < to);
        let passed: Vec<_> = passed.map(|(from, to)| (from as i64, (to - 1) as i64)).collect();
        let needs_all = self.digests.owed > Owed::Changes || self.marks.stamp() > self.since.stamp;
        self.runs.iter().partition(|run| {
            needs_all
                || !run.has_digests()
                    && (run.bounds.stamp > self.since.stamp
                        || passed.iter().any(|windows| run.bounds.meets(*windows)))
        })
    }

    /// Computes the next step: its rows as JSON objects, and their digests. Only runs with changes are scanned; in the others, the
    /// changed keys are looked up.
    ///
    /// # Errors
    /// If a run can't be read.
    pub fn step(
        &self,
        label: Label<'_>,
        reading: Reading<'_>,
    ) -> Result<(Vec<String>, Swept, NewSegments), TreeError> {
        let (digests, mut reached) = (RunWriter::new(None), Reached::new());
        let mut output = StepOutput { rows: Vec::new(), digests, read: 0, row_bytes: 0, opened: 0 };
        for (&shard, from) in &self.remaining.0 {
            let next = self.step_in(shard, from, label, reading, &mut output)?;
            let is_full = next.is_some()
                || output.rows.iter().map(String::len).sum::<usize>() > 16 * reading.step_bytes;
            reached.push((shard, next));
            if is_full {
                break;
            }
        }
        let (digests, segments) = output.digests.finish()?;
        Ok((output.rows, Swept { reached, digests }, segments))
    }

    /// Goes on in one shard while the step has room. Returns the key of the next step there.
    fn step_in(
        &self,
        shard: Slot,
        from: &[u8],
        label: Label<'_>,
        reading: Reading<'_>,
        output: &mut StepOutput,
    ) -> Result<Option<Vec<u8>>, TreeError> {
        let view = reading.view;
        let (before, now) = (self.since.frontiers(view), self.until.frontiers(view));
        let kept = self.purged_ms.map_or(i64::MIN, |at| view.first_open(at));
        let Digests { are_kept, are_doubted, owed, shown } = self.digests;
        let (scanned, others) = self.changed_runs(view);
        let mut scan = Scan::new(scanned, shard, from, reading)?;
        let mut others =
            Vec::from_iter(others.into_iter().map(|run| Cursor::new(run, shard, reading)));
        let (mut rows, mut group) = (Rows::new(view), Group::default());
        // For each row, whether it may have changed, whether its digest is in doubt, and that digest.
        let mut known = Vec::new();
        let (mut opened, most_opened) = (0, others.len() + LOOKUP_BLOCKS);
        while output.read < 8 * reading.step_bytes
            && output.opened + opened < most_opened
            && output.row_bytes + rows.bytes() <= reading.step_bytes
            && scan.next(&mut group)?
        {
            let window = View::window_of(&group.key);
            let marked = self.marks.stamp_of(view, &group.key);
            let is_newer =
                |group: &Group, at| marked > at || group.parts.iter().any(|part| part.stamp > at);
            let is_changed = owed == Owed::Rows || is_newer(&group, self.since.stamp);
            let is_passed = group.has_state() && state_of(before, window) != state_of(now, window);
            if (is_changed || is_passed || owed == Owed::Digests) && window >= kept {
                for cursor in
                    others.iter_mut().filter(|cursor| cursor.run.bounds.meets((window, window)))
                {
                    cursor.seek(&group.key)?;
                    group.take_from(cursor)?;
                }
                opened = others.iter().map(|cursor| cursor.opened).sum();
                if self.successor.is_some() {
                    group.parts.clear();
                }
                rows.push(&group)?;
                let is_doubted = are_doubted || shown.is_some_and(|at| is_newer(&group, at));
                let (_, digest) = group.digest.take().unwrap_or_default();
                known.push((is_changed || is_passed, is_doubted, digest));
            }
            output.read += group.bytes();
        }
        output.opened += opened;
        output.row_bytes += rows.bytes();
        let json = label.json(view, &rows, (&self.cut, &self.marks), now, self.successor)?;
        let all = rows.all();
        let next = all.get(json.len()).map(|(key, _)| *key).or(scan.peek()).map(<[u8]>::to_vec);
        let stamp = self.until.stamp;
        for ((json, (key, _)), (may_differ, is_doubted, before)) in
            json.into_iter().zip(&all).zip(known)
        {
            let digest = digest_of(&json);
            let differs = digest != before;
            if may_differ && (differs || is_doubted || !are_kept) {
                output.rows.push(json);
            }
            if differs && are_kept {
                let record = Record { key, pane: DIGESTS, stamp, state: &digest };
                output.digests.push(shard, &record)?;
            }
        }
        Ok(next)
    }
}
