//! Has a successor take the place of a view, and tells what that means for the rows of retired events.

use std::sync::Arc;

use bytes::Bytes;
use cortado_engine::view::{Heir, View};
use cortado_protocol::rights::Role;
use cortado_protocol::view::{KeyRange, Succession, ViewOptions, ViewRequest};
use cortado_sdk::Error;
use cortado_stream::time_text;

use crate::planner::gaps;
use crate::views::named::{NamedStream, NamedView, OpenView};
use crate::views::requests;
use crate::{Kind, Port, Run, streams, terms};

/// How a successor differs from its view.
#[derive(Default)]
pub(super) struct Successor {
    pub(super) options: ViewOptions,
    /// An empty one is the view's own.
    pub(super) definition: Bytes,
    /// The hashes of the keys whose retired events it does not inherit.
    pub(super) forgotten: Vec<u128>,
}

/// The materialized view that has a name, unless that stands for something else. Checks that the statement may change it.
pub(crate) async fn changed_view(
    run: &mut Run<'_>,
    name: &str,
) -> Result<Option<Arc<OpenView>>, Error> {
    let view = own_view(run, name).await?;
    view.iter().try_for_each(|view| view.named.stream.check_running())?;
    Ok(view)
}

/// The same, also if its stream has ended.
pub(crate) async fn own_view(
    run: &mut Run<'_>,
    name: &str,
) -> Result<Option<Arc<OpenView>>, Error> {
    if run.txn.kind_of(name).await? != Some(Kind::View) {
        return Ok(None);
    }
    let (port, directory) = run.txn.streams().await?;
    let Some(named) = directory.view(name) else { return Ok(None) };
    run.cx.check_outside_of_transactions()?;
    run.txn.check_alone()?;
    run.txn.check_definer(named.target(), false).await?;
    run.txn.shared().views.forget(port.caller(), name);
    named.open(&*port).await?.ok_or_else(Error::stale).map(Some)
}

/// Replaces a view, and returns once the successor has its place.
pub(super) async fn install_successor(
    run: &mut Run<'_>,
    OpenView { named, view: old, .. }: &OpenView,
    Successor { options, definition, forgotten }: Successor,
) -> Result<(), Error> {
    let (port, job) = (Arc::clone(&run.txn.remote()?.port), named.stream.job());
    check_webhook(run, &named.stream, options.webhook.as_ref())?;
    let new = (!definition.is_empty()).then(|| View::open(&definition));
    let new = new.transpose()?;
    let heir = Heir::new(old, new.as_ref().unwrap_or(old));
    let succession = Succession {
        statement: terms::random(),
        of: named.id,
        has_same_keys: heir.is_some(),
        columns: heir.as_ref().map(Heir::columns).unwrap_or_default(),
        forgotten,
    };
    let request = ViewRequest::Replace(succession, options, definition);
    requests::replace(&*port, job, &named.name(), request, run.cx.listener).await?;
    run.txn.shared().views.forget(port.caller(), &named.name());
    run.txn.remote()?.forget_streams();
    if let Some((heir, new)) = heir.zip(new.as_ref()) {
        tell_of_history(run, named, heir, new).await;
    }
    Ok(())
}

/// The webhooks of an admin's stream may reach private addresses, so no other owner of it sets one.
pub(super) fn check_webhook(
    run: &Run<'_>,
    stream: &NamedStream,
    webhook: Option<&String>,
) -> Result<(), Error> {
    if webhook.is_some()
        && stream.listed.is_admins()
        && run.txn.principal().caller.role != Role::Admin
    {
        return Err(Error::forbidden(
            "an admin has started the stream, so only an admin sets the webhooks of its views",
        ));
    }
    Ok(())
}

/// Says from when a new definition holds, and what it can't compute.
async fn tell_of_history(run: &mut Run<'_>, named: &NamedView, heir: Heir<'_>, new: &View) {
    let name = named.name();
    let taken = run.txn.barrier(&named.stream, &()).await;
    // The change has taken effect, so the statement must not fail.
    let Ok(Some(snapshot)) = taken else {
        return run.cx.warn(&format!(
            "the view '{name}' has changed, but its stream does not say which events are retired; \
             queries of the view tell what it lacks"
        ));
    };
    let Some(status) = snapshot.views.iter().find(|view| view.name == named.bare) else {
        return;
    };
    let Some(from_ms) = snapshot.from_ms.filter(|from_ms| Some(*from_ms) != status.from_ms) else {
        let note = format!("the change holds for all events of the view '{name}'");
        return run.cx.note(&note);
    };
    run.cx.note(&format!(
        "the change holds for the events from {} on; earlier ones are retired, and keep the values that they \
         were counted with",
        time_text(from_ms)
    ));
    let recomputed = heir.recomputed();
    if !recomputed.is_empty() {
        run.cx.warn(&format!(
            "the new expression of {} also applies to the rows of retired events; the earlier query gives the \
             earlier values again",
            recomputed.join(", ")
        ));
    }
    for unknown in snapshot.unknown.get(&status.id).into_iter().flatten() {
        gaps::of_columns(&name, new, unknown, &KeyRange::all()).inspect(|text| run.cx.warn(text));
    }
}

/// Whether the stream of a view has retired events.
pub(super) async fn has_retired(port: &dyn Port, view: &NamedView) -> Result<bool, Error> {
    Ok(streams::status(port, view.stream.job()).await?.retired_ms().is_some())
}
