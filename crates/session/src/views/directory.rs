//! Finds streams and views among the names of the catalog.
//!
//! The name of a client's stream begins with the client's name, as in `alice:usage`, and so do the names of the
//! stream's views. That client may leave the prefix out. The id of a stream's job names the stream, too, and `JOB:VIEW`
//! one of its views. These reach what a namesake hides.

use std::sync::Arc;

use cortado_engine::sql::PUBLIC;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Name, NameId, NameState};
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::view::ViewId;
use cortado_sdk::{Error, Requests};

use super::named::{NamedStream, NamedView};
use super::plain::have_one_origin;
use cortado_rights::{Access, Principal};

/// The streams and views at one moment, as a principal finds them.
pub(crate) struct Directory {
    access: Access,
    /// Ordered by id.
    pub(crate) names: Arc<[Name]>,
}

impl Directory {
    pub(crate) const fn new(access: Access, names: Arc<[Name]>) -> Self {
        Self { access, names }
    }

    pub(crate) const fn access(&self) -> &Access {
        &self.access
    }

    /// The same streams and views, whatever the principal's rights.
    pub(crate) fn inspected(&self) -> Self {
        Self::new(self.access.of(Principal::inspector(self.access.name())), Arc::clone(&self.names))
    }

    fn all_streams(&self) -> impl Iterator<Item = &Name> {
        self.names.iter().filter(|listed| listed.id.view.is_none())
    }

    pub(crate) fn of_job(&self, job: JobId) -> Option<&Name> {
        let at = self.names.binary_search_by_key(&NameId::of(job), |listed| listed.id).ok()?;
        Some(&self.names[at])
    }

    /// The stream with an id as its name.
    fn by_id(&self, name: &str) -> Option<&Name> {
        self.of_job(name.parse().ok()?).filter(|listed| self.access.finds((*listed).into()))
    }

    /// The stream that a name stands for: that in a schema, the caller's own, or else an admin's, or else a client's.
    fn current(&self, name: &str) -> Option<&Name> {
        let me = self.access.name();
        let among = |is_meant: &dyn Fn(&Name) -> bool| {
            let meant = self.all_streams().filter(|listed| is_meant(listed));
            Name::current(meant.filter(|listed| self.access.finds((*listed).into())))
        };
        if self.access.rights.schema_of(name).is_some() {
            return among(&|listed| listed.bare() == name);
        }
        let own = Caller::new(me, Role::Client).stream_name(name);
        among(&|listed| listed.owner == me && listed.full == own).or_else(|| {
            // No grant changes what the name of a caller's own view means.
            let is_hidden = !self.access.reads_all()
                && self.names.iter().any(|view| view.owner == me && view.full == own);
            among(&|listed| listed.full == name && listed.is_admins())
                .or_else(|| among(&|listed| listed.full == name))
                .filter(|_| !is_hidden)
        })
    }

    fn is_current(&self, stream: &Name) -> bool {
        Name::current(self.all_streams().filter(|other| other.is_namesake(stream))) == Some(stream)
    }

    pub(crate) fn stream(&self, name: &str) -> Option<NamedStream> {
        let name = name.strip_prefix(PUBLIC).unwrap_or(name);
        self.named(self.current(name).or_else(|| self.by_id(name))?)
    }

    /// The stream with a name, for a statement that needs columns. A stream without any hides no view.
    pub(crate) async fn readable_stream(
        &self,
        cluster: &dyn Requests,
        name: &str,
    ) -> Result<Option<NamedStream>, Error> {
        let Some(stream) = self.stream(name) else { return Ok(None) };
        let yields = self.view(name).is_some() && !stream.schema(cluster).await?.plan.has_columns();
        Ok((!yields).then_some(stream))
    }

    /// The stream or the view that a query reads under a name, unless a table hides it.
    pub(crate) async fn readable(
        &self,
        cluster: &dyn Requests,
        name: &str,
    ) -> Result<Option<NameId>, Error> {
        let stream = self.readable_stream(cluster, name).await?.map(|stream| stream.listed.id);
        Ok(stream.or_else(|| self.view(name).map(|view| view.name_id())))
    }

    /// The stream with an id, or else the only one that a restore has made of it.
    pub(crate) fn stream_or_copy(&self, job: JobId) -> Option<NamedStream> {
        self.of_job(job).and_then(|listed| self.named(listed)).or_else(|| {
            let mut copies = self
                .all_streams()
                .filter(|listed| listed.state.has_data() && have_one_origin(listed.id.stream, job));
            self.named(copies.next().filter(|_| copies.next().is_none())?)
        })
    }

    pub(crate) fn view_by_id(&self, stream: JobId, view: ViewId) -> Option<NamedView> {
        self.views_where(|listed| listed.id == NameId { stream, view: Some(view) }).pop()
    }

    /// A stream with its shortest name, if it has data.
    fn named(&self, listed: &Name) -> Option<NamedStream> {
        let is_short =
            self.current(listed.bare()).is_some_and(|current| current.is_namesake(listed));
        let name = if is_short { listed.bare() } else { &listed.full };
        let is_in_schema = self.access.rights.schema_of(listed.bare()).is_some();
        listed.state.has_data().then(|| NamedStream {
            is_in_schema,
            has_short_views: is_short && (!is_in_schema || listed.owner == self.access.name()),
            name: name.to_owned(),
            listed: listed.clone(),
            is_replaced: !self.is_current(listed),
        })
    }

    /// The streams that have their names or run, the oldest first.
    pub(crate) fn streams(&self) -> Vec<NamedStream> {
        let shown = self
            .all_streams()
            .filter(|listed| self.access.lists((*listed).into()))
            .filter(|listed| listed.state == NameState::Live || self.is_current(listed));
        shown.filter_map(|listed| self.named(listed)).collect()
    }

    /// The streams that the caller holds, and that queries can read, also by their ids.
    pub(crate) fn with_data(&self) -> Vec<NamedStream> {
        self.all_streams()
            .filter(|listed| self.access.holds((*listed).into()))
            .filter_map(|listed| self.named(listed))
            .collect()
    }

    /// All streams that have had a name. The one that has it now is the last.
    pub(crate) fn history(&self, name: &str) -> Vec<&Name> {
        let Some(last) = self.current(name) else {
            return Vec::from_iter(self.by_id(name));
        };
        let earlier = self.all_streams().filter(|other| other.is_namesake(last) && *other != last);
        earlier.chain([last]).collect()
    }

    /// The view with a name. Of several, the caller's own has it, or else that of the oldest stream with its name.
    pub(crate) fn view(&self, name: &str) -> Option<NamedView> {
        let name = name.strip_prefix(PUBLIC).unwrap_or(name);
        let (prefix, bare) = name.split_at(Name::prefix(name).len());
        let job = prefix.trim_end_matches(':').parse().ok();
        let views = self
            .views_where(|listed| listed.bare() == bare && self.access.finds(listed.into()))
            .into_iter();
        views
            .filter(|view| {
                view.name() == name || view.full_name() == name || Some(view.stream.job()) == job
            })
            .min_by_key(|view| {
                let stream = &view.stream.listed;
                let replaced = view.stream.is_replaced.then_some(std::cmp::Reverse(stream.id));
                (stream.owner != self.access.name(), !stream.is_admins(), replaced)
            })
    }

    /// The views of all streams. `events start` can take the name of an ended stream, whose views stay.
    pub(crate) fn views(&self) -> Vec<NamedView> {
        self.views_where(|listed| self.access.lists(listed.into()))
    }

    pub(crate) fn views_of(&self, stream: JobId) -> Vec<NamedView> {
        self.views_where(|listed| listed.id.stream == stream)
    }

    /// The names of the views of all streams that have had a name.
    pub(crate) fn views_under(&self, name: &str) -> Vec<String> {
        let streams = self.history(name).into_iter().map(|listed| listed.id.stream);
        streams.flat_map(|stream| self.views_of(stream)).map(|view| view.name()).collect()
    }

    fn views_where(&self, is_wanted: impl Fn(&Name) -> bool) -> Vec<NamedView> {
        let named = |listed: &Name| {
            Some(NamedView {
                id: listed.id.view?,
                stream: self.named(self.of_job(listed.id.stream)?)?,
                bare: listed.bare().to_owned(),
            })
        };
        self.names.iter().filter(|listed| is_wanted(listed)).filter_map(named).collect()
    }
}
