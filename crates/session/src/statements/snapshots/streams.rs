//! Copies the events of a stream and the rows of its views into parts, all as of one cut. So a snapshot has finished
//! values, which no later definition or release computes again, and it holds up no retirement.

use std::sync::Arc;

use cortado_engine::blocks::Written;
use cortado_engine::sql::{Query, Work, Write, quoted};
use cortado_engine::view::Having;
use cortado_protocol::part::PartId;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::view::{ALL_TIMES, KeyRange, PageRequest};
use cortado_protocol::{content_hash, frame};
use cortado_sdk::Error;
use cortado_stream::hidden_columns;
use futures_util::future::try_join;

use super::months::{add_shared, by_months};
use crate::context::work::prepare_again;
use crate::listener::{Event, Warnings};
use crate::planner::lookup::add_stream;
use crate::planner::sources::{Sources, lacks_of_stream, lacks_of_view};
use crate::planner::wanted::Wanted;
use crate::planner::{copies, gaps};
use crate::runner::copies::pack_view;
use crate::runner::ready::Ready;
use crate::runner::staleness::doubts_of;
use crate::shared::Reach;
use crate::tables::Table;
use crate::transaction::stored_snapshot::{EventForm, Member, Snapshot};
use crate::views::named::NamedStream;
use crate::views::pages::Pages;
use crate::{Kind, Run, StatementContext, Transaction, streams};

/// The name of the jobs that write a snapshot's parts.
const SNAPSHOT_PLAN: &str = "snapshot";

/// Adds a stream and its views to a snapshot.
pub(super) async fn copy_stream(
    run: &mut Run<'_>,
    stream: &NamedStream,
    removals: u64,
    previous: &Snapshot,
    to: &mut Snapshot,
) -> Result<(), Error> {
    let ((port, directory), job) = (run.txn.streams().await?, stream.job());
    let (id, owner, mut sources) =
        (job.to_string(), &owner_of_copy(run, stream), Sources::default());
    add_stream(run.txn, Wanted::new(run.cx, &id, &id), &mut sources).await?;
    let schema = stream.schema(&*port).await?;
    let form = schema.plan.has_columns().then(|| EventForm::of(&schema));
    for table in sources.catalog.streams.values_mut().filter(|_| form.is_some()) {
        table.columns.extend(hidden_columns());
    }
    let (mut views, time) =
        (Vec::new(), sources.catalog.streams.get(&id).and_then(|table| table.time.clone()));
    for named in directory.views_of(job) {
        views.push(named.open(&*port).await?.ok_or_else(Error::stale)?);
    }
    let wanted = Vec::from_iter(views.iter().map(|open| open.named.id));
    let cut = run.txn.cut(stream, &wanted, &Reach::Times(ALL_TIMES), run.cx.listener).await?;
    let cut = cut.filter(|cut| sources.fits(job, cut)).ok_or_else(Error::stale)?;
    sources.set_cut(job, &cut);
    run.cx.listener.tell(Event::Cut { stream: &stream.name, cut: &cut.cut, batches: cut.batches });

    // The nodes keep a cut only briefly, so the views do not wait for the events.
    let (folder, mut pages) = (run.cx.folder(), Vec::new());
    let fetched = async {
        for view in wanted {
            let first =
                PageRequest { snapshot: cut.id, view, range: KeyRange::all(), from: Vec::new() };
            let fetched =
                Pages::fetch(&port, job, Having::Applies, None, (first, None), folder).await;
            pages.push(fetched.and_then(|pages| pages.ok_or_else(Error::stale)));
        }
        Ok(())
    };
    let ((events, misfits), ()) =
        try_join(copy_events(&mut run.aside(), stream, time.as_deref(), sources), fetched).await?;

    let member = |kind, by_id: String, names: Option<(&str, String)>, warnings| {
        let (name, full) = names.unzip();
        let full_names = full.into_iter().chain([by_id.clone()]).collect();
        let empty = Member::new(kind, job, owner, name.unwrap_or(&by_id), full_names);
        Member { warnings, removals, ..empty }
    };
    let readable = directory.readable_stream(&*port, &stream.name).await?;
    let has_name = readable.is_some_and(|stream| stream.job() == job);
    let names = has_name.then(|| (stream.listed.bare(), stream.full_name().to_owned()));
    let warnings = [lacks_of_stream(&stream.name, &cut, &ALL_TIMES), misfits].concat();
    let of_events = Member { events: form, ..member(Kind::Stream, id, names, warnings) };
    let events = by_months(run, events, time.as_deref()).await?;
    add_shared(of_events, events, previous, to);
    for (open, pages) in views.into_iter().zip(pages) {
        let named = &open.named;
        let (name, view) = (named.name(), open.view.table(SNAPSHOT_PLAN));
        let has_name = directory.view(&name).is_some_and(|view| view.stream.job() == job);
        let names = has_name.then(|| (&*named.bare, named.full_name()));
        let doubts = doubts_of(run.txn, &name, &open).await?;
        let warnings = [lacks_of_view(&name, &open, &cut, &KeyRange::all()), doubts].concat();
        let of_view = member(Kind::View, named.name_by_id(), names, warnings);
        let unmatched = copies::unmatched(run.txn, &open).await?;
        gaps::check_matched(&name, &open.view, unmatched, &KeyRange::all())?;
        let rows = match gaps::check_whole(&name, &open, &cut, &KeyRange::all()).and(pages) {
            Err(error) if error.code().is_of_data() => {
                return Err(Error::BadInput(error.diagnostic().reworded(|why| {
                    format!(
                        "no snapshot was made, because a row of the view '{name}' fails: {why}; or correct \
                         its events, or DELETE the row"
                    )
                })));
            }
            pages => pack_view(run, &view, owner.clone(), pages?).await?,
        };
        let time = view.window.map(|at| &*view.columns[at].name);
        add_shared(of_view, by_months(run, rows, time).await?, previous, to);
    }
    Ok(())
}

/// A client reads only rows with its own mark, also of a stream that it was given.
fn owner_of_copy(run: &Run<'_>, stream: &NamedStream) -> String {
    match run.txn.principal().caller {
        Caller { role: Role::Admin, .. } => stream.listed.owner.clone(),
        Caller { name, .. } => name,
    }
}

/// The events at the cut that the sources have, ordered by time, and warnings of values that don't fit their columns.
async fn copy_events(
    run: &mut Run<'_>,
    stream: &NamedStream,
    time: Option<&str>,
    sources: Sources,
) -> Result<(Table, Vec<String>), Error> {
    let mut table = Table::new(SNAPSHOT_PLAN, &owner_of_copy(run, stream), Vec::new());
    let order = time.map(|time| format!(" ORDER BY {}", quoted(time))).unwrap_or_default();
    let query = Query::generated(format!("SELECT * FROM \"{}\"{order}", stream.job()));
    let (writer, slots) = (run.txn.new_id().await?, run.txn.slots().await?);
    let write = table.new_rows(PartId::default(), Vec::new(), query).write;
    let work = Work::Write(Box::new(Write { writer, slots, ..write }));
    let prepared = prepare_again(run.cx, SNAPSHOT_PLAN, &work, &sources.catalog)?;
    let misfits = Warnings::new(&());
    run.with(StatementContext { listener: &misfits, ..run.cx })
        .warn_of_misfits(&sources, &prepared.plan)
        .await?;
    let with_name = |warning: &String| warning.replace(&stream.job().to_string(), &stream.name);
    let misfits = misfits.told().iter().map(with_name).collect();
    let (_, done) =
        run.compute(Ready { prepared, work, sources, pages: Default::default() }).await?;
    let written: Written = done.loaded()?;
    table.widen(&written.columns)?;
    table.append(written.rows);
    Ok((table, misfits))
}

/// See [`Member::removals`]. A view that forgets rows gets another id.
pub(super) async fn removals_of(txn: &mut Transaction, stream: &NamedStream) -> Result<u64, Error> {
    let port = Arc::clone(&txn.remote()?.port);
    let cut = txn.barrier(stream, &()).await?.ok_or_else(Error::stale)?;
    let status = streams::status(&*port, stream.job()).await?;
    let views = Vec::from_iter(cut.views.iter().map(|view| (view.id, view.expired_ms)));
    let retired = status.retired.map_or(0, |retired| retired.counted);
    Ok(content_hash(&frame::to_postcard(&(status.deleted(), retired, cut.schema_set, views))))
}
