//! `CREATE MATERIALIZED VIEW`, `DROP MATERIALIZED VIEW` and `SHOW VIEWS`.

pub(super) mod alter;
mod definition;
pub(super) mod forget;
pub(super) mod retype;
pub(super) mod successors;

use cortado_engine::Type;
use cortado_engine::sql::{NewView, SqlState};
use cortado_engine::view::View;
use cortado_protocol::catalog::ObjectKind;
use cortado_protocol::view::{ViewRequest, ViewSpec, ViewStatus};
use cortado_sdk::Error;
use cortado_stream::time_text;

use self::alter::replace_view;
use self::definition::{check_frozen, define_view, draft_view};
use self::successors::{changed_view, check_webhook};
use super::dependents::drop_readers;
use super::names::{
    check_new_name, free_name, has_twin, may_create, not_created, nothing_to_drop, warn_if_hidden,
};
use crate::planner::pins::resolve_plain_view;
use crate::planner::sources::StreamSource;
use crate::runner::staleness::outdated;
use crate::views::named::NamedView;
use crate::views::{options, requests};
use crate::{Answer, Kind, Run};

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

pub(super) async fn create_view(run: &mut Run<'_>, new: &NewView) -> Result<Answer, Error> {
    if new.replaces
        && let Some(old) = changed_view(run, &new.name).await?
    {
        return replace_view(run, old, new).await;
    }
    let spec = options::spec_of(new).map_err(|error| run.cx.script.mistake(&error))?;
    let (port, _) = run.txn.streams().await?;
    let (draft, StreamSource { stream, schema, .. }) = draft_view(run, &new.query).await?;
    let retention_ms =
        schema.plan.with_options(&schema.columns).map_err(Error::incomplete)?.retention_ms();
    run.txn.access().await?.check_owner(stream.target())?;
    check_new_name(run.txn, &stream, &new.name).await?;
    check_webhook(run, &stream, spec.webhook.as_ref())?;
    let name = stream.name_of(&new.name);
    if !may_create(run, Kind::View, &name, new.if_not_exists).await? {
        return Ok(Answer::Unchanged);
    }
    stream.check_running()?;
    check_frozen(&draft, new)?;
    if spec.retention_ms.is_some_and(|own| retention_ms.is_none_or(|of_stream| own < of_stream)) {
        let warning = "the view's retention is shorter than its stream's; it keeps each window at least as long \
                       as the stream keeps the window's events";
        run.cx.warn(warning);
    }
    run.cx.warn_all(draft.warnings());

    let definition = define_view(run, draft).await?;
    let joined = View::open(&definition)?.joined_tables();
    let spec = ViewSpec { definition, ..spec };
    free_name(run.txn, &name).await?;
    let target = stream.target_of(&new.name);
    if run.txn.access().await?.rights.acl(target).is_some() {
        // An earlier view has left its grants.
        run.txn.commit_rights(|rights| rights.forget_move(target)).await?;
    }
    if let Err(error) = requests::record(&*port, stream.job(), ViewRequest::Create(spec)).await {
        return not_created(run, Kind::View, &name, new.if_not_exists, error).await;
    }
    if has_twin(run.txn, &name).await? {
        let views = run.txn.streams().await?.1.views_of(stream.job());
        let own = views.into_iter().find(|view| view.bare == name);
        own.ok_or_else(Error::stale)?.delete(&*port).await?;
        let message =
            format!("another statement has created '{name}' at the same time; choose another name");
        return Err(Error::Conflict(SqlState::DUPLICATE_TABLE.with(message)));
    }
    for table in joined {
        let note = format!(
            "the view keeps the present rows of the table '{table}', and its queries warn of later changes"
        );
        run.cx.note(&note);
    }
    Ok(Answer::Defined { kind: Kind::View, name })
}

pub(super) async fn drop_view(
    run: &mut Run<'_>,
    name: &str,
    if_exists: bool,
    cascade: bool,
) -> Result<Answer, Error> {
    let (port, directory) = run.txn.streams().await?;
    let Some(view) = directory.view(name) else {
        return nothing_to_drop(run, Kind::View, name, if_exists).await;
    };
    run.txn.check_definer(view.target(), true).await?;
    view.stream.check_running()?;
    drop_readers(run, &[view.stream.job()], Some(view.name_id()), cascade).await?;
    view.delete(&*port).await?;
    Ok(Answer::Dropped { kind: Kind::View, name: name.to_owned() })
}

pub(super) async fn show_views(run: &mut Run<'_>, with_plain: bool) -> Result<Answer, Error> {
    let mut rows = if with_plain && run.txn.port().is_none() {
        Vec::new()
    } else {
        materialized_views(run).await?
    };
    run.txn.catalog().await?.read_names();
    for (name, id) in if with_plain { run.txn.all(ObjectKind::View).await? } else { Vec::new() } {
        let view = resolve_plain_view(run.txn, id).await?;
        let value = |(column, _)| match column {
            "name" => Some(name.clone()),
            "state" => Some("plain".to_owned()),
            "query" => Some(view.query.text.clone()),
            "warning" if !view.changes.is_empty() => Some(view.changes.join("; ")),
            _ => None,
        };
        rows.push(COLUMNS.map(value).to_vec());
    }
    rows.sort();
    run.show(&COLUMNS, rows)
}

async fn materialized_views(run: &mut Run<'_>) -> Result<Vec<Vec<Option<String>>>, Error> {
    let (port, directory) = run.txn.streams().await?;
    let (mut rows, mut stream, mut statuses) = (Vec::new(), None, Vec::new());
    for named in directory.views() {
        let job = named.stream.job();
        if stream.replace(job) != Some(job) {
            statuses = requests::list(&*port, job).await?;
        }
        let Some(status) = statuses.iter().find(|status| status.id == named.id).cloned() else {
            continue;
        };
        warn_if_hidden(run, &named.name(), named.name_id()).await?;
        let cached = run.txn.shared().views.get(port.caller(), &named.name());
        let open = match cached.filter(|open| open.named.name_id() == named.name_id()) {
            None => named.open(&*port).await?,
            cached => cached,
        };
        rows.extend(open.map(|open| row_of(named, status, &open.view)));
    }
    Ok(rows)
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
