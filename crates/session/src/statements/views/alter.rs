//! `ALTER`, `REFRESH` and `CREATE OR REPLACE` of a materialized view, and `DELETE` from one.
//!
//! Only options change in place. For anything else a successor is filled beside the view, inherits what that one keeps
//! of retired events, and then takes its place.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::sql::{Change, NewView, Query, SqlState, ViewChange, quoted};
use cortado_engine::view::View;
use cortado_protocol::view::{ViewOptions, ViewRequest};

use super::definition::{define_view, draft_view};
use super::successors::{ChangedView, changed_view, install_successor};
use crate::Error;
use crate::answer::Answer;
use crate::context::StatementContext;
use crate::kind::Kind;
use crate::names::{claim_name, missing_message};
use crate::runner::Runner;
use crate::sources::KEYS_OF;
use crate::statements::dependents::{NewColumns, check_readers, check_renaming};
use crate::transaction::Transaction;
use crate::views::{options, requests};

/// Most keys that one successor forgets.
const FORGOTTEN: usize = 20_000;

pub(crate) async fn alter_view(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    name: &str,
    change: &ViewChange,
) -> Result<Answer, Error> {
    let Some(old) = changed_view(txn, cx, name).await? else {
        return Err(Error::coded(
            SqlState::UNDEFINED_TABLE,
            missing_message(txn, Kind::View, name).await?,
        ));
    };
    let (port, named) = (Arc::clone(&txn.remote()?.port), &old.0);
    match change {
        ViewChange::Set(settings) => {
            let options = options::changes(settings).map_err(|error| cx.script.mistake(&error))?;
            // A first webhook gets all rows, as that of a new view does.
            match options.webhook.is_some() && named.options(&*port).await?.webhook.is_none() {
                true => install_successor(txn, cx, &old, options, Bytes::new(), Vec::new()).await?,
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
            claim_name(txn, cx, Kind::View, &named.stream.name_of(new)).await?;
            check_renaming(txn, runner.planner(), cx, named).await?;
            let options = ViewOptions { name: Some(new.clone()), ..ViewOptions::default() };
            install_successor(txn, cx, &old, options, Bytes::new(), Vec::new()).await?;
            return Ok(Answer::AlteredView(named.stream.name_of(new)));
        }
        ViewChange::Refresh => {
            // The stream may have another name by now.
            let query = Query::generated(old.1.view.query().to_owned());
            let job = named.stream.job().to_string();
            let alias = Some((old.1.view.stream(), &*job));
            let (draft, _) = draft_view(
                txn,
                runner.planner(),
                StatementContext { alias, settings: Some(old.1.view.settings()), ..cx },
                &query,
            )
            .await?;
            let definition = define_view(txn, runner, cx, draft).await?;
            install_successor(txn, cx, &old, ViewOptions::default(), definition, Vec::new())
                .await?;
        }
    }
    Ok(Answer::AlteredView(named.name()))
}

pub(super) async fn replace_view(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    old: ChangedView,
    new: &NewView,
) -> Result<Answer, Error> {
    let options = options::changes(&new.options).map_err(|error| cx.script.mistake(&error))?;
    let (draft, source) = draft_view(txn, runner.planner(), cx, &new.query).await?;
    if source.stream.job() != old.0.stream.job() {
        let (name, stream) = (old.0.name(), &old.0.stream.name);
        let message = format!(
            "the view '{name}' belongs to the stream '{stream}'; DROP MATERIALIZED VIEW {name} first, which deletes its rows"
        );
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    cx.warn_all(draft.warnings());
    let definition = define_view(txn, runner, cx, draft).await?;
    let view = View::open(&definition).map_err(Error::BadInput)?;
    check_readers(txn, runner.planner(), cx, old.0.name_id(), NewColumns::OfView(&view)).await?;
    install_successor(txn, cx, &old, options, definition, Vec::new()).await?;
    Ok(Answer::AlteredView(old.0.name()))
}

/// Deletes what a view keeps of retired events for the keys of some rows.
pub(crate) async fn forget_rows(
    txn: &mut Transaction,
    runner: &mut Runner,
    cx: StatementContext<'_>,
    old: ChangedView,
    change: &Change,
) -> Result<Answer, Error> {
    let (Change { name, alias, assignments, others, condition, .. }, view) = (change, &old.1.view);
    if !assignments.is_empty() {
        let message =
            format!("'{name}' is a view; UPDATE the events of the stream '{}'", old.0.stream.name);
        return Err(Error::coded(SqlState::WRONG_KIND, message));
    }
    let places = BTreeSet::from_iter(view.key_columns().into_iter().chain(view.window_column()));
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
    runner.rows_aside(txn, cx, query.clone()).await?.visit(usize::MAX, |row| {
        keys.push(View::hash_of_key_texts(row.fields().take(places.len())))
    })?;
    for some in keys.chunks(FORGOTTEN) {
        let old = changed_view(txn, cx, name).await?.ok_or_else(Error::stale)?;
        install_successor(txn, cx, &old, ViewOptions::default(), Bytes::new(), some.to_vec())
            .await?;
    }
    let left =
        if keys.is_empty() { 0 } else { runner.rows_aside(txn, cx.aside(), query).await?.count };
    if left > 0 {
        let warning = format!(
            "{left} of these rows have lost only their retired events; DELETE FROM {} removes the others",
            old.0.stream.name
        );
        cx.warn(&warning);
    }
    Ok(Answer::Deleted { table: old.0.name(), rows: (keys.len() as u64).saturating_sub(left) })
}
