//! Plans a statement, and looks up the files, tables, streams and views that the planner asks for.

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_dataset::{Depth, Survey};
use cortado_engine::sql::{
    AtSnapshot, Catalog, INPUT, Language, SqlError, SqlState, Statement, StreamCut, StreamTable,
    TEMPORARY, Unprepared,
};
use cortado_protocol::catalog::{NameId, ObjectKind, Stripes};
use cortado_stream::{hidden_columns, implied_columns};

use super::pins::{REPLACEMENTS, why_gone};
use super::{Lookup, Session, Turn};
use crate::Error;
use crate::files::Files;
use crate::input::Input;
use crate::kind::Kind;
use crate::listener::Event;
use crate::sources::{EVENTS_OF, Sources, StreamSource, view_name};
use crate::system::Layout;
use crate::tables::Table;
use crate::views::named::OpenView;

impl Session {
    /// Calls `prepare` until the catalog has all that it needs, beginning with the `expected` names. There is no plan for a
    /// load whose query has to run first.
    pub(super) async fn plan<T>(
        &mut self,
        turn: Turn<'_>,
        mut lookup: Lookup,
        expected: &[String],
        prepare: impl Fn(&Catalog) -> Result<T, Unprepared>,
    ) -> Result<Option<(T, Sources)>, Error> {
        let (options, finder) = (self.options.clone(), Arc::clone(&self.finder));
        let catalog = Catalog {
            parameters: options.parameters.clone(),
            settings: turn.settings.cloned().unwrap_or_else(|| self.variables.settings()),
            stored: turn.sources.cloned().unwrap_or_default(),
            temporary: self.hiding_names(turn),
            ..Catalog::default()
        };
        let mut sources = Sources { catalog, ..Sources::default() };
        let mut files = Files::new(&options, &*finder);
        let is_query = !options.detach && matches!(turn.statement(), Some(Statement::Query(_)));
        if !sources.catalog.settings.is_default()
            && Language::of(self.backend.rules().await?) < Language::V2
        {
            return Err(Error::coded(
                SqlState::UNSUPPORTED,
                "a dialect or a time zone needs all nodes to run this release; see `cortado nodes`",
            ));
        }
        for name in expected {
            self.look_up(turn, name, lookup, &mut sources).await?;
        }
        let planned = loop {
            match prepare(&sources.catalog) {
                // This process computes it, so the nodes need not know its language.
                Ok(planned) if is_query && sources.has_only_views() => break Ok(planned),
                Ok(planned) => match Language::of(self.backend.rules().await?) {
                    language if language == sources.catalog.language => break Ok(planned),
                    older => sources.catalog.language = older,
                },
                Err(Unprepared::NeedsContext) => self.add_context(turn, &mut sources).await?,
                Err(Unprepared::Indirect) => return Ok(None),
                // Another view may have the name by now.
                Err(Unprepared::Wrong(_)) if sources.is_cached => {
                    sources.views.clear();
                    sources.catalog.views.clear();
                    (sources.is_cached, lookup) = (false, Lookup::Fresh);
                }
                Err(Unprepared::Wrong(error)) => match self.backend.rules().await.map(Language::of)
                {
                    Ok(older) if older != sources.catalog.language => {
                        sources.catalog.language = older
                    }
                    _ => break Err(turn.script.mistake(&error)),
                },
                Err(Unprepared::NeedsFiles(pattern) | Unprepared::NeedsAllRows(pattern)) => {
                    self.backend.lengthen().await?;
                    let is_sampled = sources.catalog.sampled.contains(&pattern);
                    let depth = if is_sampled { Depth::AllRows } else { turn.depth };
                    let survey = Survey { depth, rules: self.backend.rules().await? };
                    files.add(pattern, survey, &mut self.pipes, &mut sources.catalog).await?;
                }
                Err(Unprepared::NeedsTable(name, error)) => {
                    if !self.look_up(turn, &name, lookup, &mut sources).await? {
                        let message = match why_gone(&name) {
                            Some(why) => why,
                            None => self.missing(Kind::Table, &name).await?,
                        };
                        return Err(turn.script.mistake(&SqlError { message, ..error }));
                    }
                }
            }
        };
        self.learn_columns(&sources.catalog);
        // How the files were read may explain a mistake.
        files.tell(&mut self.seen, turn.listener);
        let planned = planned?;
        match self.seen.unused(&options).filter(|_| !turn.is_aside) {
            Some(unused) if self.is_open_ended && !files.is_empty() => {
                turn.listener.tell(Event::Warning(&unused));
            }
            Some(unused) if !self.is_open_ended && !turn.script.may_name_files_after(turn.at) => {
                return Err(Error::BadInput(unused));
            }
            _ => {}
        }
        if files.root != options.data && self.backend.port().is_some() && sources.views.is_empty() {
            let root = files.root.display();
            turn.listener.tell(Event::Note(&format!("the job's dataset is the folder {root}")));
        }
        Ok(Some((planned, Sources { root: files.root, ..sources })))
    }

    /// The names that mean temporary tables. These hide nothing from the queries that the session makes for itself.
    fn hiding_names(&self, turn: Turn<'_>) -> BTreeSet<String> {
        let is_given = |name: &String| {
            turn.settings.is_some()
                || turn.sources.is_some_and(|all| all.contains_key(name))
                || turn.alias.is_some_and(|(alias, _)| alias == name)
        };
        self.backend
            .temporary()
            .objects()
            .map(|of| of.name.clone())
            .filter(|name| !is_given(name))
            .collect()
    }

    /// Adds what has a name to the sources. Returns whether there is such a thing.
    async fn look_up(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        lookup: Lookup,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        match sources.pinned.get(name).copied() {
            Some(NameId { stream, view: None }) => {
                return self.add_stream(name, &stream.to_string(), sources).await;
            }
            Some(pinned) => {
                return Ok(self.add_cached(name, lookup, Some(pinned), sources)
                    || self.add_materialized(name, Some(pinned), sources).await?);
            }
            None => {}
        }
        // Only what the caller owns hides a system relation.
        if let Some(layout) = Layout::named(name)
            && (name.contains('.')
                || self.backend.kind_of(&format!("{}:{name}", self.backend.me())).await?.is_none())
        {
            return Box::pin(self.add_system(turn, (name, layout), sources)).await.map(|()| true);
        }
        self.add_made(turn, name, lookup, sources).await
    }

    /// The same for what users have made.
    async fn add_made(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        lookup: Lookup,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        if let Some(at) = AtSnapshot::of(name) {
            return Box::pin(self.add_member(turn, at, sources)).await.map(|()| true);
        }
        if let Some(Input::Blocks(rows)) = self.input.clone().filter(|_| name == INPUT) {
            sources
                .catalog
                .stored
                .insert(name.to_owned(), self.input_table(name, &rows).await?.stored());
            sources.has_private = true;
            return Ok(true);
        }
        if name.starts_with(TEMPORARY)
            && let Some(table) = self.backend.temporary().named(name)
        {
            sources.catalog.stored.insert(name.to_owned(), Table::of(table, &[])?.stored());
            sources.has_private = true;
            return Ok(true);
        }
        let alias = turn.alias.filter(|(alias, _)| *alias == name).map(|(_, stream)| stream);
        if let Some(stream) = alias.or_else(|| name.strip_prefix(EVENTS_OF)) {
            return self.add_stream(name, stream, sources).await;
        }
        if self.add_cached(name, lookup, None, sources) {
            return Ok(true);
        }
        if let Some(object) = self.backend.resolve_public(name).await?.filter(|of| of.exists) {
            match object.kind {
                ObjectKind::Table => {
                    let table = self.backend.table(object.id, Stripes::ALL).await?.stored();
                    sources.catalog.stored.insert(name.to_owned(), table);
                }
                ObjectKind::Snapshot => return Ok(false),
                ObjectKind::View => {
                    let view = Box::pin(self.resolve_query(object.id)).await?;
                    sources.catalog.queries.insert(name.to_owned(), view.query);
                    sources.pinned.extend(view.ids);
                }
            }
            sources.full_names.insert(name.to_owned(), object.full_name());
            return Ok(true);
        }
        Ok(self.backend.port().is_some()
            && (self.add_stream(name, name, sources).await?
                || self.add_materialized(name, None, sources).await?))
    }

    /// Adds the materialized view that the cache has under a name, unless a plain view has `pinned` another one.
    fn add_cached(
        &self,
        name: &str,
        lookup: Lookup,
        pinned: Option<NameId>,
        sources: &mut Sources,
    ) -> bool {
        let Some(port) = self.backend.port() else { return false };
        let is_meant = |open: &Arc<OpenView>| {
            let id = NameId { stream: open.stream.job(), view: Some(open.id) };
            lookup == Lookup::Cached && pinned.is_none_or(|pinned| pinned == id)
        };
        let Some(view) = self.shared.views.get(port.caller(), name).filter(is_meant) else {
            self.shared.views.forget(port.caller(), name);
            return false;
        };
        sources.is_cached = true;
        add_view(sources, name, view);
        true
    }

    /// Adds the materialized view that a plain view has `pinned`, or else the one with a name.
    async fn add_materialized(
        &mut self,
        name: &str,
        pinned: Option<NameId>,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        let (port, mut opened) = (Arc::clone(&self.backend.remote()?.port), None);
        // A successor may just have taken the view's place.
        for _ in 0..REPLACEMENTS {
            let found = match pinned {
                Some(NameId { stream, view: Some(view) }) => {
                    self.follow(stream, view, name).await?
                }
                _ => self.backend.streams().await?.1.view(view_name(name)),
            };
            let Some(named) = found else { break };
            opened = named.open(&*port).await?.map(|view| (named, view));
            if opened.is_some() {
                break;
            }
            self.backend.remote()?.forget_streams();
        }
        let Some((named, view)) = opened else { return Ok(false) };
        let full_name = if name == named.name() { named.full_name() } else { name.to_owned() };
        sources.full_names.insert(name.to_owned(), full_name);
        if view.stream.is_running() && view_name(name) == name && named.is_called(name) {
            self.shared.views.insert(port.caller(), name, Arc::clone(&view));
        }
        add_view(sources, name, view);
        Ok(true)
    }

    /// Adds a stream to the sources, under a name of the query.
    pub(super) async fn add_stream(
        &mut self,
        name: &str,
        stream: &str,
        sources: &mut Sources,
    ) -> Result<bool, Error> {
        let (port, directory) = self.backend.streams().await?;

        let Some(stream) = directory.readable_stream(&*port, stream).await? else {
            return Ok(false);
        };
        let (schema, schema_set) = stream.complete_schema(&*port).await?;
        let has_windows = !schema.plan.has_columns();
        let (columns, time) = if has_windows {
            self.backend.require_catalog().await?;
            let [_, time, _] = implied_columns();
            (implied_columns().into(), Some(time.name))
        } else {
            (schema.columns.typed(), schema.columns.time().map(str::to_owned))
        };
        let hidden = hidden_columns().into_iter().filter(|_| name.starts_with(EVENTS_OF));
        let table = StreamTable {
            name: name.to_owned(),
            owner: stream.listed.owner.clone(),
            job: stream.job(),
            slots: schema.slots,
            columns: columns.into_iter().chain(hidden).collect(),
            time,
            has_windows,
            cut: StreamCut::default(),
        };
        let full_name = if name == stream.name { &stream.listed.full } else { name };
        sources.full_names.insert(name.to_owned(), full_name.to_owned());
        sources.catalog.streams.insert(name.to_owned(), table);
        let retention_ms =
            schema.plan.with_options(&schema.columns).map_err(Error::Incomplete)?.retention_ms();
        sources.streams.insert(name.to_owned(), StreamSource { stream, schema_set, retention_ms });
        Ok(true)
    }

    fn learn_columns(&mut self, Catalog { stored, streams, views, .. }: &Catalog) {
        let of_tables = stored.values().flat_map(|table| table.visible()).map(|of| &of.name);
        let typed =
            streams.values().map(|of| &of.columns).chain(views.values().map(|of| &of.columns));
        self.stored_columns.extend(
            of_tables
                .chain(typed.flatten().map(|of| &of.name))
                .filter(|name| !name.starts_with('#'))
                .cloned(),
        );
    }
}

fn add_view(sources: &mut Sources, name: &str, open: Arc<OpenView>) {
    sources.catalog.views.insert(name.to_owned(), open.view.table(name));
    sources.views.insert(name.to_owned(), open);
}
