//! Makes the output of a slot from its fold.
//!
//! A round may have thousands of parts with a few events each. So the texts of a fold are sorted once, and the
//! parts compare only their ranks.

use bytes::Bytes;
use cortado_protocol::frame;

use super::seen::{Events, OfId};
use super::{WindowFold, part_of};
use crate::text_list::TextList;
use crate::totals::{Conflict, WindowPart};

/// The texts of a fold, in order.
struct Sorted<'t> {
    /// The rank of each text, by its number.
    ranks: Vec<u32>,
    /// The texts by rank, and whether each is the path of a roll-up's part.
    texts: Vec<(&'t str, bool)>,
}

impl Sorted<'_> {
    fn ranks<'n>(&'n self, numbers: &'n [u32]) -> impl Iterator<Item = u32> + 'n {
        numbers.iter().map(|number| self.ranks[*number as usize])
    }
}

impl WindowFold<'_> {
    /// The output of the slot: its part of each window, in the order in which they are wanted.
    #[must_use]
    pub fn finish(mut self) -> Bytes {
        let windows = std::mem::take(&mut self.windows);
        let sorted = self.sorted();
        let mut parts: Vec<_> = self.wanted.windows.iter().map(|_| WindowPart::default()).collect();
        for ((kind, _), (at, mut events)) in windows {
            parts[at] = self.part((usize::from(kind), at), &mut events, &sorted);
        }
        for ((at, later), cut) in self.elsewhere.touched() {
            parts[*at].touches.push((*later, cut.clone()));
        }
        frame::to_postcard(&parts)
    }

    fn sorted(&self) -> Sorted<'_> {
        let mut texts: Vec<_> = self.texts.all().zip(0..).collect();
        texts.sort_unstable();
        let mut ranks = vec![0; texts.len()];
        (0..).zip(&texts).for_each(|(rank, (_, number))| ranks[*number] = rank);
        let texts = texts.into_iter().map(|(text, _)| (text, part_of(self.plan, text).is_some()));
        Sorted { ranks, texts: texts.collect() }
    }

    /// The part of the wanted window with the number `at`.
    fn part<'t>(
        &self,
        (kind, at): (usize, usize),
        events: &mut Events,
        sorted: &Sorted<'t>,
    ) -> WindowPart<'t, String> {
        let window = self.plan.windows().get(kind);
        let (lists_ids, keys) = window.map_or((false, 0), |of| (of.ids, of.group_by.len()));
        let split = |counted: u32| self.counted.value(counted).split_at(keys);
        let text = |rank: u32| sorted.texts[rank as usize].0;
        let wanted = &self.wanted.windows[at];
        let mut part = WindowPart::default();
        let (mut counted, mut added) = (Vec::with_capacity(events.len()), Vec::new());
        for of_id in events.by_id() {
            if !self.judge(at, of_id, &mut part) {
                continue;
            }
            counted.push(of_id.first.counted);
            if !of_id.places().any(|copy| wanted.had(&copy)) {
                let paths = sorted.ranks(split(of_id.first.counted).1);
                let parts = paths.filter(|path| sorted.texts[*path as usize].1);
                added.extend(parts.map(|path| (path, of_id.id)));
            }
            if lists_ids {
                part.ids.push(of_id.id);
            }
        }
        part.conflicts.sort_unstable();

        counted.sort_unstable();
        let mut groups = Vec::with_capacity(counted.len().min(self.counted.len()));
        let mut paths = Vec::with_capacity(groups.capacity());
        for equal in counted.chunk_by(u32::eq) {
            let ((keys, of_event), count) = (split(equal[0]), equal.len() as u64);
            groups.push((keys, count));
            paths.extend(sorted.ranks(of_event).map(|path| (path, count)));
        }
        groups.sort_unstable_by(|a, b| sorted.ranks(a.0).cmp(sorted.ranks(b.0)));
        part.counts =
            sums(&groups).map(|(keys, n)| (sorted.ranks(keys).map(text).collect(), n)).collect();
        paths.sort_unstable();
        part.paths = sums(&paths).map(|(path, count)| (text(path), count)).collect();
        added.sort_by_key(|(path, _)| *path);
        let ids = |of_path: &[(u32, &str)]| TextList::of(of_path.iter().map(|(_, id)| *id));
        let by_path = added.chunk_by(|a, b| a.0 == b.0);
        part.added = by_path.map(|of_path| (text(of_path[0].0), ids(of_path))).collect();
        part
    }

    /// Adds the copies and contradictions among the events with an id; returns whether the first one counts.
    fn judge(&self, at: usize, of_id: OfId<'_>, part: &mut WindowPart<'_, String>) -> bool {
        let (OfId { id, first, others }, wanted) = (of_id, &self.wanted.windows[at]);
        let elsewhere = self.elsewhere.first(at, id);
        let (counts, content) = elsewhere.unwrap_or((first.place, first.content));
        // If an event of this window is new, the others may have counted before, although the event in the other
        // window was there.
        let has_news = elsewhere.is_some() && !of_id.places().all(|of| wanted.had(&of));
        // Equal events are in different windows only if their time is that of their arrival.
        for seen in others.iter().chain(elsewhere.map(|_| first)) {
            if seen.content == content {
                part.duplicates += 1;
            } else {
                let is_news = has_news || !(wanted.had(&seen.place) && wanted.had(&counts));
                let (origin, id) = (seen.place, id.to_owned());
                part.conflicts.push(Conflict { origin, id, counts, is_news });
            }
        }
        elsewhere.is_none()
    }
}

/// The sum of each key of sorted counts.
fn sums<K: Copy + Eq>(counts: &[(K, u64)]) -> impl Iterator<Item = (K, u64)> {
    let by_key = counts.chunk_by(|a, b| a.0 == b.0);
    by_key.map(|of_key| (of_key[0].0, of_key.iter().map(|(_, count)| count).sum()))
}
