//! `ACKNOWLEDGE WARNINGS`, which ends the warnings of [gaps](cortado_protocol::gaps) that their owner accepts.

use std::sync::Arc;

use cortado_protocol::gaps::ViewGaps;
use cortado_protocol::view::{
    ALL_TIMES, Acknowledgement, FailedEvents, KeyRange, Snapshot, ViewRequest,
};
use cortado_sdk::Error;

use crate::planner::copies;
use crate::planner::sources::lacks_of_view;
use crate::remote::snapshots;
use crate::shared::Reach;
use crate::statements::views::successors::own_view;
use crate::views::named::{NamedStream, OpenView};
use crate::views::{late, requests as views};
use crate::{Answer, Kind, Run, streams};

/// Ends the warnings of late events and of conflicts, for a stream and all its views.
pub(crate) async fn acknowledge_stream(run: &mut Run<'_>, name: &str) -> Result<Answer, Error> {
    let Some(stream) = run.txn.streams().await?.1.stream(name) else {
        return run.txn.undefined(Kind::Stream, name).await;
    };
    let warnings = |cut: &Snapshot| late::of_stream(name, &ALL_TIMES, cut);
    acknowledge(run, &stream, None, warnings).await?;
    Ok(Answer::Altered(name.to_owned()))
}

/// Ends the warnings of what a view alone lacks.
pub(crate) async fn acknowledge_view(run: &mut Run<'_>, name: &str) -> Result<Answer, Error> {
    let Some(open) = own_view(run, name).await? else {
        return run.txn.undefined(Kind::View, name).await;
    };
    let warnings = |cut: &Snapshot| lacks_of_view(name, &open, cut, &KeyRange::all());
    let named = &open.named;
    let left = acknowledge(run, &named.stream, Some(&open), warnings).await?;
    if left.late.events() + left.conflicts.open().events() > 0 {
        run.cx.note(&format!(
            "ALTER STREAM {} ACKNOWLEDGE WARNINGS ends the warnings of events that came too late, and of conflicts",
            named.stream.name
        ));
    }
    Ok(Answer::AlteredView(named.name()))
}

/// Acknowledges the gaps of a stream, or of one of its views. Tells which `warnings` end and which stay, and returns
/// what queries are told from now on.
async fn acknowledge(
    run: &mut Run<'_>,
    stream: &NamedStream,
    view: Option<&OpenView>,
    warnings: impl Fn(&Snapshot) -> Vec<String>,
) -> Result<Arc<Snapshot>, Error> {
    let port = Arc::clone(&run.txn.remote()?.port);
    run.txn
        .access()
        .await?
        .check_owner(view.map_or(stream.target(), |view| view.named.target()))?;
    // Of an ended stream, only the events that fail the rows of a view can be acknowledged.
    if view.is_none() {
        stream.check_running()?;
    }
    let unmatched = match view {
        Some(view) => copies::to_acknowledge(run.txn, view).await?,
        None => Vec::new(),
    };
    let (wanted, none) = (Vec::from_iter(view.map(|view| view.named.id)), Reach::Times(0..0));
    let look =
        || snapshots::take(&*port, run.txn.shared(), stream, &wanted, &none, run.cx.listener);
    // The gaps come first, so that the caller is told of all that is acknowledged.
    let (late, mut of_views) = match stream.is_running() {
        true => streams::gaps(&*port, stream.job()).await?,
        false => Default::default(),
    };
    let before = look().await?.ok_or_else(Error::stale)?;
    let gaps = match view {
        None => (late.all.events() > 0).then_some(Acknowledgement::Late(late.all)),
        Some(view) => of_views
            .remove(&view.named.id)
            .filter(|gaps| *gaps != ViewGaps::default())
            .map(|gaps| Acknowledgement::View(view.named.id, gaps)),
    };
    let accept = |all: &[FailedEvents]| {
        let panes =
            all.iter().map(|failed| (failed.times.start, (failed.events, failed.digest))).collect();
        let is_new = all.iter().any(|failed| !failed.is_acknowledged);
        is_new.then_some(Acknowledgement::Failures(view?.named.id, panes))
    };
    let failures = view.and_then(|view| accept(before.failed.get(&view.named.id)?));
    let partnerless = accept(&unmatched);
    let conflicts = (view.is_none() && before.conflicts.open().events() > 0)
        .then(|| Acknowledgement::Conflicts(before.conflicts.all.clone()));
    for gaps in gaps.into_iter().chain(failures).chain(partnerless).chain(conflicts) {
        views::record(&*port, stream.job(), ViewRequest::Acknowledge(gaps)).await?;
    }
    let after = look().await?.ok_or_else(Error::stale)?;
    let staying = warnings(&after);
    for ended in warnings(&before).iter().filter(|warning| !staying.contains(warning)) {
        run.cx.note(&format!("acknowledged: {ended}"));
    }
    let open = unmatched.iter().filter(|events| !events.is_acknowledged);
    if let events @ 1.. = open.map(|events| events.events).sum::<u64>() {
        run.cx.note(&format!("acknowledged: events without a partner in a joined table: {events}"));
    }
    run.cx.warn_all(&staying);
    Ok(after)
}
