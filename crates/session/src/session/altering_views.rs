//! `ALTER`, `REFRESH` and `CREATE OR REPLACE` of a materialized view, and `DELETE` from one.
//!
//! Only options change in place. For anything else a successor is filled beside the view, inherits what that one keeps
//! of retired events, and then takes its place.

mod successors;
mod widening;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::sql::{Change, NewView, Query, SqlState, ViewChange, quoted};
use cortado_engine::view::View;
use cortado_protocol::rights::Right;
use cortado_protocol::view::{ViewOptions, ViewRequest};

use super::readers::NewColumns;
use super::{Session, Turn};
use crate::Error;
use crate::answer::Answer;
use crate::kind::Kind;
use crate::listener::Event;
use crate::sources::KEYS_OF;
use crate::views::named::{NamedView, OpenView};
use crate::views::{options, requests};

/// Most keys that one successor forgets.
const FORGOTTEN: usize = 20_000;

/// A view that a statement may change.
pub(super) type Changed = (NamedView, Arc<OpenView>);

impl Session {
    /// The materialized view that has a name, unless that stands for something else.
    pub(super) async fn changed_view(&mut self, name: &str) -> Result<Option<Changed>, Error> {
        if self.backend.kind_of(name).await? != Some(Kind::View) {
            return Ok(None);
        }
        let (port, directory) = self.backend.streams().await?;
        let Some(named) = directory.view(name) else { return Ok(None) };
        self.check_outside_of_transactions()?;
        port.caller().may_with(Right::Change, &named.stream.listed.owner)?;
        named.stream.check_running()?;
        self.backend.require_catalog().await?;
        self.shared.views.forget(port.caller(), name);
        let open = named.open(&*port).await?.ok_or_else(Error::stale)?;
        Ok(Some((named, open)))
    }

    pub(super) async fn alter_view(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        change: &ViewChange,
    ) -> Result<Answer, Error> {
        let Some(old) = self.changed_view(name).await? else {
            return Err(Error::coded(
                SqlState::UNDEFINED_TABLE,
                self.missing(Kind::View, name).await?,
            ));
        };
        let (port, named) = (Arc::clone(&self.backend.remote()?.port), &old.0);
        match change {
            ViewChange::Set(settings) => {
                let options =
                    options::changes(settings).map_err(|error| turn.script.mistake(&error))?;
                // A first webhook gets all rows, as that of a new view does.
                match options.webhook.is_some() && named.options(&*port).await?.webhook.is_none() {
                    true => self.succeed(turn, &old, options, Bytes::new(), Vec::new()).await?,
                    false => {
                        requests::record(
                            &*port,
                            named.stream.job(),
                            ViewRequest::Alter(named.id, options),
                        )
                        .await?
                    }
                }
            }
            ViewChange::Rename(new) => {
                self.claim_name(turn, Kind::View, &named.stream.name_of(new)).await?;
                self.check_renaming(turn, named).await?;
                let options = ViewOptions { name: Some(new.clone()), ..ViewOptions::default() };
                self.succeed(turn, &old, options, Bytes::new(), Vec::new()).await?;
                return Ok(Answer::AlteredView(named.stream.name_of(new)));
            }
            ViewChange::Refresh => {
                // The stream may have another name by now.
                let query = Query::generated(old.1.view.query().to_owned());
                let job = named.stream.job().to_string();
                let alias = Some((old.1.view.stream(), &*job));
                let (draft, _) = self
                    .draft(Turn { alias, settings: Some(old.1.view.settings()), ..turn }, &query)
                    .await?;
                let definition = self.define(turn, draft).await?;
                self.succeed(turn, &old, ViewOptions::default(), definition, Vec::new()).await?;
            }
        }
        Ok(Answer::AlteredView(named.name()))
    }

    pub(super) async fn replace_view(
        &mut self,
        turn: Turn<'_>,
        old: Changed,
        new: &NewView,
    ) -> Result<Answer, Error> {
        let options =
            options::changes(&new.options).map_err(|error| turn.script.mistake(&error))?;
        let (draft, source) = self.draft(turn, &new.query).await?;
        if source.stream.job() != old.0.stream.job() {
            let (name, stream) = (old.0.name(), &old.0.stream.name);
            let message = format!(
                "the view '{name}' belongs to the stream '{stream}'; DROP MATERIALIZED VIEW {name} first, which deletes its rows"
            );
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
        turn.warn(draft.warnings());
        let definition = self.define(turn, draft).await?;
        let view = View::open(&definition).map_err(Error::BadInput)?;
        self.check_readers(turn, old.0.name_id(), NewColumns::OfView(&view)).await?;
        self.succeed(turn, &old, options, definition, Vec::new()).await?;
        Ok(Answer::AlteredView(old.0.name()))
    }

    /// Deletes what a view keeps of retired events for the keys of some rows.
    pub(super) async fn forget_rows(
        &mut self,
        turn: Turn<'_>,
        old: Changed,
        change: &Change,
    ) -> Result<Answer, Error> {
        let (Change { name, alias, assignments, others, condition, .. }, view) =
            (change, &old.1.view);
        if !assignments.is_empty() {
            let message = format!(
                "'{name}' is a view; UPDATE the events of the stream '{}'",
                old.0.stream.name
            );
            return Err(Error::coded(SqlState::WRONG_KIND, message));
        }
        let places =
            BTreeSet::from_iter(view.key_columns().into_iter().chain(view.window_column()));
        let columns = places
            .iter()
            .map(|at| format!("{}.{}, ", quoted(alias), quoted(&view.columns()[*at].name)));
        let joined = others.as_ref().map(|others| format!(", {others}")).unwrap_or_default();
        let from = format!(
            "FROM {} AS {}{joined} WHERE {}",
            quoted(&format!("{KEYS_OF}{name}")),
            quoted(alias),
            condition.as_deref().unwrap_or("true")
        );
        let query = Query::generated(format!(
            "SELECT DISTINCT {}1 AS \"#\" {from}",
            String::from_iter(columns)
        ));
        let mut keys = Vec::new();
        self.rows_aside(turn, query.clone()).await?.visit(usize::MAX, |row| {
            keys.push(View::hash_of_key_texts(row.fields().take(places.len())))
        })?;
        for some in keys.chunks(FORGOTTEN) {
            let old = self.changed_view(name).await?.ok_or_else(Error::stale)?;
            self.succeed(turn, &old, ViewOptions::default(), Bytes::new(), some.to_vec()).await?;
        }
        let left =
            if keys.is_empty() { 0 } else { self.rows_aside(turn.aside(), query).await?.count };
        if left > 0 {
            let warning = format!(
                "{left} of these rows have lost only their retired events; DELETE FROM {} removes the others",
                old.0.stream.name
            );
            turn.listener.tell(Event::Warning(&warning));
        }
        Ok(Answer::Deleted { table: old.0.name(), rows: (keys.len() as u64).saturating_sub(left) })
    }
}
