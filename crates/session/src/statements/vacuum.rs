//! `VACUUM` of tables and streams.

use cortado_protocol::catalog::{CatalogRequest, Keys, ObjectKind};
use cortado_protocol::job::ListedJob;
use cortado_protocol::rights::Right;
use cortado_protocol::stream::LetterFilter;
use cortado_sdk::{Error, requests};

use super::names::target_table;
use super::snapshots::holders::warn_of_snapshots;
use super::tables::compaction::purge;
use crate::context::work::PLAN;
use crate::tables::table_of_companion;
use crate::{Answer, Kind, Run, streams};

pub(crate) async fn vacuum(run: &mut Run<'_>, name: Option<&str>) -> Result<Answer, Error> {
    run.txn.begin_statement();
    let name = match name {
        Some(name) => Some(run.txn.in_path(run.cx.search_path().as_deref(), name).await?),
        None => None,
    };
    let name = name.as_deref();
    Box::pin(warn_of_snapshots(run, name)).await?;
    if vacuum_streams(run, name).await? && name.is_some() {
        run.txn.end();
        return Ok(Answer::Vacuumed);
    }
    let tables = match name {
        Some(name) => vec![target_table(run, name, &Keys::NONE).await?.id],
        None => run
            .txn
            .all_that(ObjectKind::Table, |access, table| access.keeps(table) || access.owns(table))
            .await?
            .into_iter()
            .map(|(_, id)| id)
            .collect(),
    };
    for table in tables {
        let all = run.txn.catalog().await?.objects();
        let companions = all.filter(|object| table_of_companion(object) == Some(table));
        for id in Vec::from_iter(companions.map(|object| object.id).chain([table])) {
            purge(run, id).await?;
        }
    }
    run.txn.end();
    if let Some(remote) = run.txn.cluster()
        && name.is_none()
        && remote.port.caller().may(Right::Operate).is_ok()
    {
        remote.catalog.ask(CatalogRequest::FreeUnlisted).await?;
    }
    Ok(Answer::Vacuumed)
}

/// Vacuums the stream that a name stands for, or whose view it does, or else all that the caller owns. Returns
/// whether there was any.
async fn vacuum_streams(run: &mut Run<'_>, name: Option<&str>) -> Result<bool, Error> {
    let Some(port) = run.txn.port() else { return Ok(false) };
    let (_, directory) = run.txn.streams().await?;
    let mut all = Vec::new();
    match name {
        Some(name) => match run.txn.kind_of(name).await? {
            Some(Kind::Stream) => all.extend(directory.stream(name)),
            Some(Kind::View) => all.extend(directory.view(name).map(|view| view.stream)),
            _ => {}
        },
        None => {
            all = directory.streams();
            let access = run.txn.access().await?;
            all.retain(|stream| {
                stream.is_running() && access.rights.owner_of(stream.target()) == access.name()
            });
        }
    }
    for stream in &all {
        run.txn.access().await?.check_owner(stream.target())?;
        stream.check_running()?;
        let has_columns = stream.complete_schema(&*port).await?.0.plan.has_columns();
        // The coordinator has read all acknowledged corrections before it answers.
        run.txn.barrier(stream, run.cx.listener).await?;
        let outcome = streams::vacuum(&*port, stream.job(), LetterFilter::default()).await?;
        run.cx.warn_all(streams::left_by(&outcome));
        // In a stream with windows, the events that came too late lie among the others.
        let events = streams::status(&*port, stream.job()).await?.events;
        let has_late = !has_columns && events.retired > 0;
        if outcome.letters > 0 || has_late {
            let late = if has_late { ", besides the events that came too late" } else { "" };
            run.cx.warn(&format!(
                "the stream keeps {} dead letters{late}; `cortado events dead delete --stream {} --containing TEXT` removes those with a text",
                outcome.letters, stream.name));
        }
        if events.dead > outcome.letters {
            run.cx.note(&format!("the rows of retired dead letters may quote values; `cortado events dead --stream {}` lists them", stream.name));
        }
    }
    if !all.is_empty() {
        let jobs = requests::jobs::<ListedJob>(&*port).await?.jobs;
        let kept = jobs
            .iter()
            .filter(|listed| port.caller().sees(&listed.owner))
            .filter(|listed| !listed.is_stream && listed.plan == PLAN && !listed.job.writes_table())
            .count();
        let results = match kept {
            0 => "the".to_owned(),
            1 => "1 job and the".to_owned(),
            _ => format!("{kept} jobs and the"),
        };
        run.cx.note(&format!(
            "{results} kept results of earlier queries have what those have read, until they expire or `cortado delete JOB` removes them"));
    }
    Ok(!all.is_empty())
}
