//! Gives deduplicated events the shape of [`WindowPartial`]s.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::view::Counter;
use cortado_protocol::frame;
use cortado_stream::{
    Conflict, Cut, Dedup, History, Outcome, SEPARATOR, Seen, Sighting, Standing, StreamPlan,
    WindowKey,
};

use crate::request::Request;
use crate::text_list::TextList;
use crate::texts::EventTexts;
use crate::totals::WindowPartial;

/// The output and the part of its rows that a path stands for; `None` if it stands for a metric.
#[must_use]
pub fn part_of<'p>(plan: &'p StreamPlan, path: &'p str) -> Option<(&'p str, &'p str)> {
    let mut texts = path.split(SEPARATOR);
    let rollup = plan.rollups().get(texts.next()?.parse::<usize>().ok()?)?;
    let part = texts.nth(rollup.per.len())?;
    texts.next().is_none().then_some((&rollup.output, part))
}

/// The events with one id in one wanted window.
struct Copies<'c> {
    kind: usize,
    /// The number of the window.
    window: usize,
    id: &'c str,
    /// In order; at least one.
    events: &'c [Sighting],
}

/// A slot's partial results of the wanted windows, while they are made.
pub(crate) struct Partials<'p> {
    request: &'p Request<'p>,
    texts: &'p EventTexts,
    /// For each text, whether it is the path of a roll-up's part.
    is_part: Vec<bool>,
    partials: Vec<WindowPartial<'p, String>>,
    /// For each kind of windows, the events that count by window and keys. And the same by window and path.
    by_keys: Vec<Counter>,
    by_path: Counter,
    /// What the fields of a part with these names get, by window.
    added: Vec<BTreeMap<u32, TextList>>,
    touches: BTreeMap<(usize, WindowKey), Cut>,
    /// Room for [`Copies::events`].
    buffer: Vec<Sighting>,
}

impl<'p> Partials<'p> {
    pub(crate) fn new(request: &'p Request<'p>, texts: &'p EventTexts) -> Self {
        let (plan, windows) = (request.plan, &request.wanted.windows);
        let by_keys = plan.windows().iter().map(|kind| Counter::new(1 + kind.group_by.len()));
        Self {
            request,
            texts,
            is_part: texts.dictionary.all().map(|text| part_of(plan, text).is_some()).collect(),
            partials: windows.iter().map(|_| WindowPartial::default()).collect(),
            by_keys: by_keys.collect(),
            by_path: Counter::new(2),
            added: vec![BTreeMap::new(); windows.len()],
            touches: BTreeMap::new(),
            buffer: Vec::new(),
        }
    }

    /// Adds the events of an id, in each window whose first one belongs to the operator's batches.
    pub(crate) fn add(&mut self, history: History<'_>, dedup: &Dedup<'_>) {
        if !self.request.plan.has_horizon() {
            return self.add_by_arrival(history, dedup);
        }
        let (request, mut events) = (self.request, std::mem::take(&mut self.buffer));
        for kind in 0..self.by_keys.len() {
            let key_of = |seen: &Seen| request.key_of(kind, &seen.event);
            for of_window in history.events.chunk_by(|a, b| key_of(a) == key_of(b)) {
                let mut wanted = of_window
                    .iter()
                    .filter_map(|seen| Some((seen, request.window_of(kind, &seen.event)?)));
                let Some((first, window)) = wanted.next() else { continue };
                self.touch(window, of_window, history);
                let Some(number) = first.subject() else { continue };
                events.clear();
                events.push(first.event);
                events.extend(wanted.map(|(seen, _)| seen.event));
                let copies = Copies { kind, window, id: dedup.id(number), events: &events };
                let original = &history.events[history.original(&first.event)].event;
                if original.place == first.event.place {
                    self.count(&copies, number);
                }
                if history.events.len() > 1 {
                    self.judge(&copies, original);
                }
            }
        }
        self.buffer = events;
    }

    /// The same in a stream without a horizon. There the copies of any window may come first, so each is judged alone.
    fn add_by_arrival(&mut self, history: History<'_>, dedup: &Dedup<'_>) {
        let (request, mut events) = (self.request, std::mem::take(&mut self.buffer));
        for seen in history.events {
            let (event, original) = (&seen.event, &history.events[history.original(&seen.event)]);
            for kind in 0..self.by_keys.len() {
                let key = request.key_of(kind, event);
                if original.subject().is_some()
                    && let Some(window) = request.window_of(kind, &original.event)
                    && request.wanted.windows[window].key != key
                {
                    self.touch_by(window, key, &original.event);
                }
                let Some((number, window)) = seen.subject().zip(request.window_of(kind, event))
                else {
                    continue;
                };
                let id = dedup.id(number);
                match history.judge(event).0 {
                    Outcome::Counted => {
                        let all = history.events.iter().map(|seen| seen.event);
                        events.clear();
                        events.extend(all.filter(|copy| request.key_of(kind, copy) == key));
                        self.count(&Copies { kind, window, id, events: &events }, number);
                    }
                    Outcome::Duplicate => self.partials[window].duplicates += 1,
                    // Of the events in kept windows, only conflicts are ever erased.
                    Outcome::Conflict | Outcome::Deleted => {
                        self.add_conflict((window, id), event, &original.event, false);
                    }
                }
            }
        }
        self.buffer = events;
    }

    /// Counts the first of the copies, which has this number.
    fn count(&mut self, &Copies { kind, window, id, events }: &Copies<'_>, number: usize) {
        let (request, codes) = (self.request, self.texts.of(number));
        let keys = &codes[request.keys_before(kind)..request.keys_before(kind + 1)];
        self.by_keys[kind].push([window as u32].into_iter().chain(keys.iter().copied()));
        if request.plan.windows()[kind].ids {
            self.partials[window].ids.push(id);
        }
        if kind > 0 {
            return;
        }
        let is_new = !events.iter().any(|event| request.wanted.windows[window].had(&event.place));
        for path in &codes[request.keys_before(usize::MAX)..] {
            self.by_path.push([window as u32, *path]);
            if is_new && self.is_part[*path as usize] {
                self.added[window].entry(*path).or_default().push(id);
            }
        }
    }

    /// Adds the duplicates and conflicts. All copies in a window are compared with the original of the first.
    fn judge(&mut self, &Copies { window, id, events, .. }: &Copies<'_>, original: &Sighting) {
        let had = |event: &Sighting| self.request.wanted.windows[window].had(&event.place);
        // If one is new, the others may have counted before, although the original was there.
        let has_news = *original != events[0] && !events.iter().all(had);
        for event in events {
            match Outcome::of(event, original) {
                Outcome::Counted => {}
                Outcome::Duplicate | Outcome::Deleted => self.partials[window].duplicates += 1,
                Outcome::Conflict => self.add_conflict((window, id), event, original, has_news),
            }
        }
    }

    /// A conflict is news if the last revision has lacked one of the two events, or if its window `has_news`.
    fn add_conflict(
        &mut self,
        (window, id): (usize, &str),
        event: &Sighting,
        original: &Sighting,
        has_news: bool,
    ) {
        let had = |event: &Sighting| self.request.wanted.windows[window].had(&event.place);
        let is_deleted = event.kept.is_some_and(|(.., standing)| standing == Standing::Erased);
        let is_news = !is_deleted && (has_news || !(had(event) && had(original)));
        let (origin, counts, id) = (event.place, original.place, id.to_owned());
        self.partials[window].conflicts.push(Conflict { origin, id, counts, is_news });
    }

    /// Notes the later windows with an event that a new one of this window precedes within the horizon.
    fn touch(&mut self, window: usize, of_window: &[Seen], history: History<'_>) {
        let (request, wanted) = (self.request, &self.request.wanted.windows[window]);
        let key_of = |seen: &Seen| request.key_of(wanted.key.0.into(), &seen.event);
        let end_ms = request.plan.end_of(wanted.key);
        let later =
            &history.events[history.events.partition_point(|seen| seen.event.at_ms < end_ms)..];
        for first in later.chunk_by(|a, b| key_of(a) == key_of(b)).map(|copies| &copies[0]) {
            let reaches = |seen: &&Seen| seen.event.reaches(&first.event);
            if !of_window.last().is_some_and(|last| reaches(&last)) {
                return;
            }
            let own = of_window.iter().filter(reaches).filter(|seen| seen.subject().is_some());
            own.for_each(|seen| self.touch_by(window, key_of(first), &seen.event));
        }
    }

    /// Notes that an event of a wanted window precedes one of another window, if it is new.
    fn touch_by(&mut self, window: usize, other: WindowKey, Sighting { place, .. }: &Sighting) {
        if !self.request.wanted.windows[window].had(place) {
            self.touches.entry((window, other)).or_default().include(place.edge, place.batch + 1);
        }
    }

    pub(crate) fn encode(self) -> Bytes {
        let Self { texts, mut partials, by_keys, by_path, added, touches, .. } = self;
        let text = |code: &u32| texts.dictionary.value(*code);
        for counter in by_keys {
            counter.finish(|key, count| {
                partials[key[0] as usize].counts.push((key[1..].iter().map(text).collect(), count))
            });
        }
        by_path.finish(|key, count| partials[key[0] as usize].paths.push((text(&key[1]), count)));
        for ((window, other), cut) in touches {
            partials[window].touches.push((other, cut));
        }
        for (part, added) in partials.iter_mut().zip(added) {
            part.added = added.into_iter().map(|(path, ids)| (text(&path), ids)).collect();
            part.added.sort_unstable_by_key(|(path, _)| *path);
            part.counts.sort_unstable();
            part.paths.sort_unstable();
            part.conflicts.sort_unstable();
        }
        frame::to_postcard(&partials)
    }
}
