//! Says what a step would end or delete for good, so that a program can ask its user first.

use cortado_engine::sql::Statement;
use cortado_protocol::JobId;
use cortado_sdk::{Error, Requests};
use cortado_stream::time_text;

use crate::streams;
use crate::transaction::Transaction;
use crate::views::named::NamedView;
use crate::views::requests as views;

/// The names of a job's views. Only a stream with columns has any.
///
/// # Errors
/// Like [`Requests::ask`].
pub async fn views_of(cluster: &dyn Requests, job: JobId) -> Result<Vec<String>, Error> {
    Ok(views::list(cluster, job).await?.into_iter().map(|view| view.name).collect())
}

/// What the end of a stream means for its views, if it has any.
#[must_use]
pub fn of_ending(stream: &str, views: &[String]) -> Option<String> {
    (!views.is_empty()).then(|| {
        format!(
            "This ends the stream '{stream}' for good. Its views ({}) stay readable, but count no more events.",
            views.join(", ")
        )
    })
}

/// What the deletion of a stream means for its views, if it has any.
fn of_deleting(stream: &str, views: &[String]) -> Option<String> {
    (!views.is_empty()).then(|| {
        format!(
            "This deletes the stream '{stream}', its events, and all rows of its views ({}).",
            views.join(", ")
        )
    })
}

/// Whether a statement may delete what can't be computed again.
pub(crate) const fn may_lose(statement: &Statement) -> bool {
    matches!(statement, Statement::DropStream { cascade: true, .. } | Statement::DropView { .. })
}

pub(crate) async fn of_statement(
    txn: &mut Transaction,
    statement: &Statement,
) -> Result<Option<String>, Error> {
    match statement {
        Statement::DropStream { name, cascade: true, .. } => {
            let (_, directory) = txn.streams().await?;
            Ok(of_deleting(name, &directory.views_under(name)))
        }
        Statement::DropView { name, .. } => {
            let (port, directory) = txn.streams().await?;
            match directory.view(name).filter(|view| view.stream.is_running()) {
                Some(view) => of_dropping(&*port, &view).await,
                None => Ok(None),
            }
        }
        _ => Ok(None),
    }
}

/// What a view has of retired events.
async fn of_dropping(cluster: &dyn Requests, view: &NamedView) -> Result<Option<String>, Error> {
    let all = views::list(cluster, view.stream.job()).await?;
    let Some(status) = all.iter().find(|status| status.id == view.id) else { return Ok(None) };
    let retired = streams::status(cluster, view.stream.job()).await?.retired;
    let retired =
        retired.filter(|retired| retired.counted > 0 && status.from_ms < Some(retired.before_ms));
    Ok(retired.map(|retired| {
        format!(
            "This deletes the view '{}'. The events before {} are retired, so no new view can count them again.",
            view.name(),
            time_text(retired.before_ms)
        )
    }))
}
