//! `CREATE MATERIALIZED VIEW`, `DROP MATERIALIZED VIEW` and `SHOW VIEWS`.

use bytes::Bytes;
use cortado_engine::Type;
use cortado_engine::sql::{NewView, Query, SqlState};
use cortado_engine::view::{Draft, View};
use cortado_protocol::catalog::{NameId, ObjectKind};
use cortado_protocol::rights::Right;
use cortado_protocol::view::{ViewRequest, ViewSpec, ViewStatus};
use cortado_stream::time_text;

use super::temporary::check_lasting;
use super::{Lookup, PLAN, Session, Turn, not_planned, unrounded};
use crate::Error;
use crate::answer::Answer;
use crate::kind::Kind;
use crate::listener::Event;
use crate::rows::Rows;
use crate::sources::StreamSource;
use crate::views::named::NamedView;
use crate::views::{options, requests};

/// The columns of `SHOW VIEWS`.
const COLUMNS: [(&str, Type); 12] = [
    ("name", Type::Text),
    ("stream", Type::Text),
    ("window", Type::Text),
    ("keys", Type::Text),
    ("values", Type::Text),
    ("sums", Type::Text),
    ("state", Type::Text),
    ("failed", Type::Int),
    ("error", Type::Text),
    ("complete_from", Type::Text),
    ("query", Type::Text),
    ("warning", Type::Text),
];

impl Session {
    pub(super) async fn create_view(
        &mut self,
        turn: Turn<'_>,
        new: &NewView,
    ) -> Result<Answer, Error> {
        if new.replaces
            && let Some(old) = self.changed_view(&new.name).await?
        {
            return self.replace_view(turn, old, new).await;
        }
        let spec = options::spec_of(new).map_err(|error| turn.script.mistake(&error))?;
        let (port, _) = self.backend.streams().await?;
        let (draft, StreamSource { stream, retention_ms, .. }) =
            self.draft(turn, &new.query).await?;
        port.caller().may_with(Right::Change, &stream.listed.owner)?;
        let name = stream.name_of(&new.name);
        if !self.may_create(turn, Kind::View, &name, new.if_not_exists).await? {
            return Ok(Answer::Unchanged);
        }
        stream.check_running()?;
        if spec.retention_ms.is_some_and(|own| retention_ms.is_none_or(|of_stream| own < of_stream))
        {
            let warning = "the view's retention is shorter than its stream's; it keeps each window at least as long \
                           as the stream keeps the window's events";
            turn.listener.tell(Event::Warning(warning));
        }
        turn.warn(draft.warnings());

        let definition = self.define(turn, draft).await?;
        let joined = View::open(&definition).map_err(Error::BadInput)?.joined_tables();
        let spec = ViewSpec { definition, ..spec };
        self.free_name(&name).await?;
        if let Err(error) = requests::record(&*port, stream.job(), ViewRequest::Create(spec)).await
        {
            return self.not_created(turn, Kind::View, &name, new.if_not_exists, error).await;
        }
        for table in joined {
            let note = format!(
                "the view keeps the present rows of the table '{table}', and its queries warn of later changes"
            );
            turn.listener.tell(Event::Note(&note));
        }
        Ok(Answer::Defined { kind: Kind::View, name })
    }

    /// Plans the query of a view. Returns its stream, too.
    pub(super) async fn draft(
        &mut self,
        turn: Turn<'_>,
        query: &Query,
    ) -> Result<(Draft, StreamSource), Error> {
        let planned = self.plan(turn, Lookup::Fresh, &[], |catalog| Draft::new(query, catalog));
        let (draft, mut sources) = planned.await?.ok_or_else(not_planned)?;
        check_lasting(&sources)?;
        if sources.has_private {
            let message =
                "a materialized view can't read a system relation; copy it with CREATE TABLE … AS";
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        let source = sources.streams.remove(draft.stream()).ok_or_else(not_planned)?;
        if sources.catalog.streams.values().any(|table| table.has_windows) {
            return Err(source.stream.lacks_columns());
        }
        Ok((draft.with_fingerprints(&sources.catalog), source))
    }

    /// The definition of a view, with the present rows of the tables that it joins.
    pub(super) async fn define(&mut self, turn: Turn<'_>, draft: Draft) -> Result<Bytes, Error> {
        let mut results = Vec::new();
        for query in draft.queries() {
            let ready = self.ready(turn, PLAN, unrounded(query)).await?;
            results.push(self.rows(turn, ready).await?);
        }
        let results =
            results.iter().map(|rows| rows.report().open()).collect::<Result<Vec<_>, _>>()?;
        draft.define(results).map_err(|error| turn.script.mistake(&error))
    }

    pub(super) async fn drop_view(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        if_exists: bool,
        cascade: bool,
    ) -> Result<Answer, Error> {
        let (port, directory) = self.backend.streams().await?;
        let Some(view) = directory.view(name) else {
            return self.nothing_to_drop(turn, Kind::View, name, if_exists).await;
        };
        view.stream.check_running()?;
        self.drop_readers(turn, &[view.stream.job()], Some(view.name_id()), cascade).await?;
        view.delete(&*port).await?;
        Ok(Answer::Dropped { kind: Kind::View, name: name.to_owned() })
    }

    pub(super) async fn show_views(
        &mut self,
        turn: Turn<'_>,
        with_plain: bool,
    ) -> Result<Answer, Error> {
        let mut rows = if with_plain && self.backend.port().is_none() {
            Vec::new()
        } else {
            self.materialized_views(turn).await?
        };
        self.backend.transaction().await?.read_names();
        for (name, id) in
            if with_plain { self.backend.all(ObjectKind::View).await? } else { Vec::new() }
        {
            let view = self.resolve_query(id).await?;
            let mut known =
                vec![("name", name), ("state", "plain".to_owned()), ("query", view.query.text)];
            known.extend((!view.changes.is_empty()).then(|| ("warning", view.changes.join("; "))));
            rows.push(
                COLUMNS
                    .map(|(column, _)| {
                        known.iter().find(|(of, _)| *of == column).map(|(_, value)| value.clone())
                    })
                    .to_vec(),
            );
        }
        rows.sort();
        Rows::of(&self.options.temporary, &COLUMNS, rows).map(Answer::Rows)
    }

    async fn materialized_views(
        &mut self,
        turn: Turn<'_>,
    ) -> Result<Vec<Vec<Option<String>>>, Error> {
        let (port, directory) = self.backend.streams().await?;
        let (mut rows, mut stream, mut statuses) = (Vec::new(), None, Vec::new());
        for named in directory.views() {
            let job = named.stream.job();
            if stream.replace(job) != Some(job) {
                statuses = requests::list(&*port, job).await?;
            }
            let Some(status) = statuses.iter().find(|of| of.id == named.id).cloned() else {
                continue;
            };
            self.warn_if_hidden(turn, &named.name(), NameId { stream: job, view: Some(named.id) })
                .await?;
            let cached = self.shared.views.get(port.caller(), &named.name());
            let open = match cached.filter(|of| of.id == named.id && of.stream.job() == job) {
                None => named.open(&*port).await?,
                cached => cached,
            };
            rows.extend(open.map(|open| row_of(named, status, &open.view)));
        }
        Ok(rows)
    }
}

/// The warning for a view whose query has a wrong meaning in the version of SQL that it was created with.
pub(super) fn outdated(name: &str, view: &View) -> Option<String> {
    view.faults().map(|faults| format!(
            "the view '{name}' keeps the meaning of release 0.1, which {faults}; a view that is created once all \
             nodes are upgraded does not"
))
}

/// The values of [`COLUMNS`].
fn row_of(named: NamedView, status: ViewStatus, view: &View) -> Vec<Option<String>> {
    let (mut window, mut keys, mut values) = (None, Vec::new(), Vec::new());
    let key_columns = view.key_columns();
    for (at, column) in view.columns().iter().enumerate() {
        match column.name.clone() {
            name if view.window_column() == Some(at) => window = Some(name),
            name if key_columns.contains(&at) => keys.push(name),
            name => values.push(name),
        }
    }
    let sums: Vec<_> =
        view.sum_columns().into_iter().map(|at| view.columns()[at].name.clone()).collect();
    let (name, stream) = (named.name(), named.stream);
    let expired_ms = status.expired_ms.filter(|_| window.is_some());
    vec![
        Some(name.clone()),
        Some(stream.name),
        window,
        Some(serde_json::Value::from(keys).to_string()),
        Some(serde_json::Value::from(values).to_string()),
        Some(serde_json::Value::from(sums).to_string()),
        Some(if status.filling.is_some() { "filling" } else { "ready" }.to_owned()),
        Some(status.failed.to_string()),
        status.error,
        status.from_ms.max(expired_ms).map(time_text),
        Some(view.query().to_owned()),
        outdated(&name, view),
    ]
}
