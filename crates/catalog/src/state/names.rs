//! The names of streams and materialized views.
//!
//! A coordinator reserves a name, writes the definition into the stream's log, and reports it here. That report is the
//! commit: it fails if the name was taken meanwhile. A reservation keeps other streams and views waiting for a while,
//! so that usually no definition is written in vain. A report without a reservation adopts what exists already.
//!
//! In a stream's log, a view replaces its namesakes with smaller ids. So a view's reservation needs the stream's greatest
//! id, and ends those of its namesakes: a definition that is written in vain never replaces one that is committed.

use cortado_protocol::JobId;
use cortado_protocol::catalog::{Name, NameId, NameState};
use cortado_protocol::limits::exceeds_share;
use cortado_protocol::view::ViewId;

use super::State;
use crate::change::Conflict;
use crate::entry::NameEntry;

/// Most streams and views. Their names fit one answer beside those of the tables.
const NAMES: usize = 8_000;
/// The dropped ones and the reservations that are remembered.
const REMEMBERED: usize = 1_024;
/// The periods for which a reservation keeps others waiting.
const PERIODS: u8 = 2;

impl State {
    /// The streams and views, ordered by id.
    pub fn names(&self) -> impl Iterator<Item = &Name> {
        self.names.values().map(|entry| &entry.name).filter(|name| is_listed(name))
    }

    /// The number of an owner's streams and views, if that is more than its share.
    #[must_use]
    pub fn names_beyond_share(&self, owner: &str) -> Option<u64> {
        let own = self.names().filter(|name| name.owner == owner).count() as u64;
        exceeds_share(own, NAMES.saturating_sub(self.names().count()) as u64).then_some(own)
    }

    /// A stream or a view in any state.
    #[must_use]
    pub fn name(&self, id: NameId) -> Option<&Name> {
        self.names.get(&id).map(|entry| &entry.name)
    }

    /// Whether a stream or a view was dropped. The views of a stream are forgotten as soon as its drop begins.
    #[must_use]
    pub fn is_dropped(&self, id: NameId) -> bool {
        let state_of = |id| self.name(id).map(|name| name.state);
        match (id.view, state_of(NameId::of(id.stream))) {
            (_, Some(NameState::Dropped)) | (Some(_), Some(NameState::Cancelled)) => true,
            _ => state_of(id) == Some(NameState::Dropped),
        }
    }

    /// A stream and then its views, in any state.
    pub fn names_of(&self, stream: JobId) -> impl Iterator<Item = &Name> {
        let names = self.names.range(NameId::of(stream)..).map(|(_, entry)| &entry.name);
        names.take_while(move |name| name.id.stream == stream)
    }

    /// The greatest id of a stream's views, in any state.
    #[must_use]
    pub fn last_view(&self, stream: JobId) -> Option<ViewId> {
        self.names_of(stream).last()?.id.view
    }

    /// Whether a stream or a view has the name that a table wants.
    pub(super) fn is_of_stream(&self, owner: &str, name: &str) -> bool {
        self.names().any(|other| other.is_called(owner, name) && self.holds(other))
    }

    /// Whether a stream or a view keeps others from its name.
    fn holds(&self, name: &Name) -> bool {
        let streams =
            self.names().filter(|other| other.id.view.is_none() && other.is_namesake(name));
        name.state == NameState::Live
            || name.state.has_data() && Name::current(streams) == Some(name)
    }

    /// A new stream may follow one that has ended.
    fn is_taken(&self, name: &Name, is_of_sql: bool) -> bool {
        let competes = |other: &Name| match (name.id.view, other.id.view) {
            (None, None) => other.state == NameState::Live,
            _ => is_of_sql && self.holds(other),
        };
        let mut objects = self.objects.values().map(|object| &object.named);
        self.names().any(|other| other.is_namesake(name) && competes(other))
            || is_of_sql && objects.any(|object| name.is_called(&object.owner, &object.name))
    }

    pub(super) fn has_reserved(&self, name: &Name, is_of_sql: bool) -> Result<bool, Conflict> {
        let full = || name.full.clone();
        let keeps_waiting =
            |entry: &NameEntry| entry.periods_left > 0 && entry.name.is_namesake(name);
        match self.name(name.id) {
            Some(known) if known.is_namesake(name) => Ok(true),
            Some(_) if name.id.view.is_none() => Err(Conflict::Exists(full())),
            _ if self.is_taken(name, is_of_sql) => Err(Conflict::Exists(full())),
            Some(_) => Err(Conflict::Overtaken),
            None if self.is_stopped(name.id.stream) => Err(Conflict::Overtaken),
            None if name.id.view.is_some() && name.id.view < self.last_view(name.id.stream) => {
                Err(Conflict::Overtaken)
            }
            None if self.names.values().any(keeps_waiting) => Err(Conflict::Reserved(full())),
            None if self.names().count() >= NAMES => Err(Conflict::Crowded(NAMES)),
            None => Ok(false),
        }
    }

    /// Keeps some reserved views of a stream from being committed.
    pub(super) fn drop_reserved_views(&mut self, stream: JobId, ends: impl Fn(&Name) -> bool) {
        let lapsed = self.names_of(stream).filter(|view| {
            view.id.view.is_some() && view.state == NameState::Reserved && ends(view)
        });
        for lapsed in Vec::from_iter(lapsed.cloned()) {
            self.report(&Name { state: NameState::Dropped, ..lapsed });
        }
    }

    pub(super) fn reserve(&mut self, name: &Name, is_of_sql: bool) {
        self.drop_reserved_views(name.id.stream, |view| view.is_namesake(name));
        let name = Name { state: NameState::Reserved, ..name.clone() };
        self.put_name(NameEntry { name, changed: self.version, is_of_sql, periods_left: PERIODS });
    }

    /// Whether a report would change anything. Only a stream with data has views.
    pub(super) fn is_news(&self, Name { id, state, version, .. }: &Name) -> bool {
        self.name(*id).is_none_or(|known| {
            known.state < *state || known.state.has_data() && known.version < *version
        }) && (id.view.is_none()
            || self.name(NameId::of(id.stream)).is_some_and(|stream| stream.state.has_data()))
    }

    pub(crate) fn report(&mut self, name: &Name) {
        if !self.is_news(name) {
            return;
        }
        let reserved =
            self.names.get(&name.id).filter(|entry| entry.name.state == NameState::Reserved);
        let has_lost = reserved.is_some_and(|entry| self.is_taken(name, entry.is_of_sql));
        let name = match has_lost || name.state == NameState::Dropped {
            true => Name {
                full: String::new(),
                owner: String::new(),
                state: NameState::Dropped,
                ..*name
            },
            false => {
                let both = || self.name(name.id).into_iter().chain([name]);
                let state = both().map(|other| other.state).fold(name.state, Ord::max);
                Name { state, ..both().max_by_key(|other| other.version).unwrap_or(name).clone() }
            }
        };
        if name.id.view.is_none() && !name.state.has_data() {
            self.names.retain(|id, _| id.stream != name.id.stream);
            self.writes.forget(name.id.stream);
        }
        if name.id.view.is_none() && name.state != NameState::Live {
            self.outboxes.remove(&name.id.stream);
            self.drop_taken_events();
        }
        self.named = self.version;
        self.put_name(NameEntry { name, changed: self.version, is_of_sql: false, periods_left: 0 });
    }

    fn put_name(&mut self, entry: NameEntry) {
        self.names.insert(entry.name.id, entry);
        let unlisted = self.names.values().filter(|entry| !is_listed(&entry.name));
        if unlisted.clone().count() > REMEMBERED
            && let Some(oldest) =
                unlisted.min_by_key(|entry| entry.changed).map(|entry| entry.name.id)
        {
            self.names.remove(&oldest);
        }
    }
}

const fn is_listed(name: &Name) -> bool {
    !matches!(name.state, NameState::Reserved | NameState::Dropped)
}

#[cfg(test)]
mod tests;
