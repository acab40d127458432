//! Sweeps: publish the rows of a view that have changed, all as of one cut, in steps of limited size.

use cortado_engine::view::View;
use cortado_protocol::view::ViewId;
use cortado_stream::Cut;
use serde::{Deserialize, Serialize};

use crate::block::Record;
use crate::cursor::Cursor;
use crate::digests::{DIGESTS, Digests, Owed, digest_of};
use crate::error::TreeError;
use crate::revisions::{Label, state_of};
use crate::rows::Rows;
use crate::run::{Reading, Run};
use crate::scan::{Group, Scan};

/// A step ends when its look-ups have opened so many blocks beyond one of each run. Queries wait for a step.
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sweep {
    /// The runs, as they were when it began.
    pub runs: Vec<Run>,
    /// The batches that they include.
    pub cut: Cut,
    pub(crate) since: Progress,
    pub(crate) until: Progress,
    /// Windows that end by this time may have lost records.
    pub(crate) purged_ms: Option<i64>,
    /// The key of the next step.
    pub(crate) from: Vec<u8>,
    pub(crate) digests: Digests,
    /// [`Digests::shown`] for the next sweep.
    pub(crate) next_shown: Option<u64>,
    /// If it is a *farewell*, which publishes all keys as deleted: the view that is about to take this one's place.
    pub successor: Option<ViewId>,
}

/// What a step has made.
#[derive(Debug, Default)]
pub struct Swept {
    /// JSON objects.
    pub rows: Vec<String>,
    /// The key of the next step; `None` at the end.
    pub next: Option<Vec<u8>>,
    /// The digests of the rows.
    pub digests: Run,
}

impl Sweep {
    /// Computes the next step. Only runs with changes are scanned; in the others, the
    /// changed keys are looked up.
    ///
    /// # Errors
    /// If a run can't be read.
    pub fn step(&self, label: Label<'_>, reading: Reading<'_>) -> Result<Swept, TreeError> {
        let view = reading.view;
        let (before, now) = (self.since.frontiers(view), self.until.frontiers(view));
        let kept = self.purged_ms.map_or(i64::MIN, |at| view.first_open(at));
        let passed = before.into_iter().zip(now).filter(|(from, to)| from < to);
        let passed: Vec<_> = passed.map(|(from, to)| (from as i64, (to - 1) as i64)).collect();
        let Digests { are_kept, are_doubted, owed, shown } = self.digests;
        let has_news = |run: &&Run| {
            owed > Owed::Changes
                || !run.has_digests()
                    && (run.bounds.stamp > self.since.stamp
                        || passed.iter().any(|windows| run.bounds.meets(*windows)))
        };
        let (scanned, others): (Vec<_>, Vec<_>) = self.runs.iter().partition(has_news);
        let mut scan = Scan::new(scanned, &self.from, reading)?;
        let mut others: Vec<_> = others.into_iter().map(|run| Cursor::new(run, reading)).collect();
        let (mut rows, mut group, mut read) = (Rows::new(view), Group::default(), 0);
        // For each row, whether it may have changed, whether its digest is in doubt, and that digest.
        let mut known = Vec::new();
        let (mut opened, most_opened) = (0, others.len() + LOOKUP_BLOCKS);
        while read < 8 * reading.step_bytes
            && opened < most_opened
            && rows.bytes() <= reading.step_bytes
            && scan.next(&mut group)?
        {
            let window = View::window_of(&group.key);
            let is_changed =
                owed == Owed::Rows || group.parts.iter().any(|part| part.stamp > self.since.stamp);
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
                let is_doubted = are_doubted
                    || shown.is_some_and(|at| group.parts.iter().any(|part| part.stamp > at));
                let (_, digest) = group.digest.take().unwrap_or_default();
                known.push((is_changed || is_passed, is_doubted, digest));
            }
            read += group.bytes();
        }
        let json = match self.successor {
            Some(successor) => label.json_before(successor, view, &rows, &self.cut, now)?,
            None => label.json(view, &rows, &self.cut, now)?,
        };
        let all = rows.all();
        let next = all.get(json.len()).map(|(key, _)| *key).or(scan.peek()).map(<[u8]>::to_vec);
        let (mut published, mut digests) = (Vec::new(), Vec::new());
        for ((json, (key, _)), (may_differ, is_doubted, before)) in
            json.into_iter().zip(&all).zip(known)
        {
            let digest = digest_of(&json);
            let differs = digest != before;
            published.extend((may_differ && (differs || is_doubted || !are_kept)).then_some(json));
            digests.extend((differs && are_kept).then_some((*key, digest)));
        }
        let stamp = self.until.stamp;
        let records =
            digests.iter().map(|(key, state)| Record { key, pane: DIGESTS, stamp, state });
        Ok(Swept { rows: published, next, digests: Run::of_records(records)? })
    }
}
