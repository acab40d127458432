//! `ALTER`, `REFRESH` and `CREATE OR REPLACE` of a materialized view.
//!
//! Only options change in place. For anything else a successor is filled beside the view, inherits what that one keeps
//! of retired events, and then takes its place.

use std::sync::Arc;

use cortado_engine::sql::{NewView, PUBLIC, Query, SqlState, ViewChange};
use cortado_engine::view::View;
use cortado_protocol::catalog::schema_of;
use cortado_protocol::view::{ViewOptions, ViewRequest};
use cortado_sdk::Error;

use super::definition::{check_frozen, define_view, draft_view};
use super::successors::{Successor, changed_view, check_webhook, install_successor};
use crate::statements::dependents::{NewColumns, check_readers, pin_readers};
use crate::statements::names::{check_new_name, claim_name};
use crate::views::named::OpenView;
use crate::views::{options, requests};
use crate::{Answer, Kind, Run, StatementContext};

pub(crate) async fn alter_view(
    run: &mut Run<'_>,
    name: &str,
    change: &ViewChange,
) -> Result<Answer, Error> {
    let Some(old) = changed_view(run, name).await? else {
        return run.txn.undefined(Kind::View, name).await;
    };
    let (port, named) = (Arc::clone(&run.txn.remote()?.port), &old.named);
    match change {
        ViewChange::Set(settings) => {
            let options =
                options::changes(settings).map_err(|error| run.cx.script.mistake(&error))?;
            check_webhook(run, &named.stream, options.webhook.as_ref())?;
            // A first webhook gets all rows, as that of a new view does.
            if options.webhook.is_some() && named.options(&*port).await?.webhook.is_none() {
                install_successor(run, &old, Successor { options, ..Successor::default() }).await?;
            } else {
                let request = ViewRequest::Alter(named.id, options);
                requests::record(&*port, named.stream.job(), request)
                    .await
                    .map_err(requests::stale_if_gone)?;
            }
        }
        ViewChange::Rename(new) => {
            let new = schema_of(&named.bare)
                .map_or_else(|| new.clone(), |schema| format!("{schema}.{new}"));
            return rename_view(run, &old, &new).await.map(Answer::AlteredView);
        }
        ViewChange::Refresh => {
            let access = run.txn.access().await?;
            let mut joined = old.view.joined_tables().into_iter();
            if !access.keeps(named.target())
                && let Some(table) = joined.find(|table| !table.contains(['.', ':']))
            {
                let keeper = named.target().keeper;
                return Err(Error::conflict(format!(
                    "the view joins the table '{table}' of '{keeper}'; use CREATE OR REPLACE to let it join \"{keeper}:{table}\", or another table"
                )));
            }
            // The stream may have another name by now.
            let query = Query::generated(old.view.query().to_owned());
            let job = named.stream.job().to_string();
            let written = old.view.stream();
            let alias = Some((written.strip_prefix(PUBLIC).unwrap_or(written), &*job));
            let as_created =
                StatementContext { alias, settings: Some(old.view.settings()), ..run.cx };
            let (draft, _) = draft_view(&mut run.with(as_created), &query).await?;
            let definition = define_view(run, draft).await?;
            install_successor(run, &old, Successor { definition, ..Successor::default() }).await?;
        }
    }
    Ok(Answer::AlteredView(named.name()))
}

/// Returns the name by which the caller finds the view now.
pub(crate) async fn rename_view(
    run: &mut Run<'_>,
    old: &OpenView,
    new: &str,
) -> Result<String, Error> {
    let (named, stream) = (&old.named, &old.named.stream);
    check_new_name(run.txn, stream, new).await?;
    claim_name(run, Kind::View, &stream.name_of(new)).await?;
    pin_readers(run).await?;
    let access = run.txn.access().await?;
    if [named.target(), stream.target_of(new)]
        .into_iter()
        .any(|target| access.rights.acl(target).is_some())
    {
        run.txn
            .commit_rights(|rights| {
                rights.forget_move(stream.target_of(new));
                rights.acl_mut(named.target()).moves_to = Some(new.to_owned());
            })
            .await?;
    }
    let options = ViewOptions { name: Some(new.to_owned()), ..ViewOptions::default() };
    install_successor(run, old, Successor { options, ..Successor::default() }).await?;
    Ok(stream.name_of(new))
}

pub(super) async fn replace_view(
    run: &mut Run<'_>,
    old: Arc<OpenView>,
    new: &NewView,
) -> Result<Answer, Error> {
    let options = options::changes(&new.options).map_err(|error| run.cx.script.mistake(&error))?;
    let (draft, source) = draft_view(run, &new.query).await?;
    if source.stream.job() != old.named.stream.job() {
        let (name, stream) = (old.named.name(), &old.named.stream.name);
        let message = format!(
            "the view '{name}' belongs to the stream '{stream}'; DROP MATERIALIZED VIEW {name} first, which deletes its rows"
        );
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    if old.view.joined_tables().is_empty() {
        check_frozen(&draft, new)?;
    }
    run.cx.warn_all(draft.warnings());
    let definition = define_view(run, draft).await?;
    let view = View::open(&definition)?;
    check_readers(run, old.named.name_id(), NewColumns::OfView(&view)).await?;
    install_successor(run, &old, Successor { options, definition, forgotten: Vec::new() }).await?;
    Ok(Answer::AlteredView(old.named.name()))
}
