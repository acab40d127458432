//! `CREATE SNAPSHOT`, `DROP SNAPSHOT` and `SHOW SNAPSHOTS`.

pub(super) mod holders;
pub(crate) mod keeping;
mod months;
mod streams;

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::Type;
use cortado_engine::sql::{AtSnapshot, Settings, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, ObjectKind, SNAPSHOT_PREFIX};
use cortado_protocol::limits::NAME_BYTES;
use cortado_protocol::rights::Right;
use cortado_sdk::Error;
use cortado_sdk::terms;

use self::keeping::keeping_views;
use self::streams::copy_stream;
use self::streams::removals_of;
use super::plain_views::has_dependents;
use crate::planner::pins::resolve_plain_view;
use crate::planner::snapshots::no_such_snapshot;
use crate::tables::definition_of;
use crate::transaction::stored_snapshot::{Definition, Member, Snapshot};
use crate::views::directory::Directory;
use crate::views::named::NamedStream;
use crate::{Answer, Kind, Run, StatementContext, Transaction};
use cortado_rights::Access;

/// How often the tables are listed while they change, before the statement begins again.
const LISTINGS: usize = 20;

/// The attempts during which no view begins to be replaced. Each replacement that is under way may cost one.
const GUARDED_ATTEMPTS: usize = 5;

/// A replaced view makes a snapshot begin again. The next attempts hold replacements back, so that they can't starve it.
pub(super) async fn create_snapshot(
    run: &mut Run<'_>,
    name: &str,
    if_not_exists: bool,
) -> Result<Answer, Error> {
    match Box::pin(try_snapshot(run, name, if_not_exists)).await {
        Err(error) if error.is_stale() => {}
        outcome => return outcome,
    }
    let port = Arc::clone(&run.txn.remote()?.port);
    let streams = run.txn.streams().await?.1.with_data();
    let attempts = async {
        for _ in 0..GUARDED_ATTEMPTS {
            run.txn.end();
            run.txn.begin_statement();
            match Box::pin(try_snapshot(run, name, if_not_exists)).await {
                Err(error) if error.is_stale() => {}
                outcome => return outcome,
            }
        }
        Err(Error::stale())
    };
    keeping_views(&*port, &streams, attempts).await
}

async fn try_snapshot(run: &mut Run<'_>, name: &str, if_not_exists: bool) -> Result<Answer, Error> {
    let port = run.txn.port().ok_or_else(|| {
        Error::bad_input("snapshots need a cluster: name its profile with --cluster")
    })?;
    port.caller().may(Right::Change)?;
    if SNAPSHOT_PREFIX.len() + name.len() > NAME_BYTES {
        return Err(Error::bad_input(format!(
            "the name of a snapshot has at most {} bytes",
            NAME_BYTES - SNAPSHOT_PREFIX.len()
        )));
    }
    let all = run.txn.snapshots().await?;
    if all.iter().any(|listed| listed.name == name && listed.owner == port.caller().name) {
        if if_not_exists {
            run.cx.note(&format!("the snapshot '{name}' exists, and stays as it is"));
            return Ok(Answer::Unchanged);
        }
        let message = format!(
            "the snapshot '{name}' exists; choose another name, or DROP SNAPSHOT {name} first"
        );
        return Err(Error::Conflict(SqlState::DUPLICATE_TABLE.with(message)));
    }
    let previous = match all.iter().rfind(|listed| listed.owner == port.caller().name) {
        Some(previous) => run.txn.open_snapshot(previous).await?,
        None => Snapshot::default(),
    };
    let cx = StatementContext { settings: Some(&Settings::default()), ..run.cx };

    // A deletion after these counts makes `VACUUM` name the snapshot, so they come before the cuts.
    let mut removals = BTreeMap::new();
    for stream in run.txn.streams().await?.1.with_data() {
        if stream.schema(&*port).await?.set.is_none() {
            continue;
        }
        match removals_of(run.txn, &stream).await {
            // SQL does not read a stream without columns that has ended under an earlier release.
            Err(Error::BadInput(why)) if !stream.is_running() => {
                run.cx.warn(&format!("the snapshot lacks the stream '{}': {why}", stream.name))
            }
            count => drop(removals.insert(stream.job(), (count?, stream))),
        }
    }
    let has_moment = !removals.is_empty();
    if has_moment {
        take_moment(run, &Vec::from_iter(removals.values().map(|(_, stream)| stream.clone())))
            .await?;
    }
    let mut snapshot = Snapshot::default();
    for (removals, stream) in removals.into_values() {
        copy_stream(&mut run.with(cx), &stream, removals, &previous, &mut snapshot).await?;
    }
    run.txn.send(snapshot.parts.iter().map(|part| part.id).collect()).await?;
    for _ in 0..if has_moment { 1 } else { LISTINGS } {
        let committed = commit_snapshot(run.txn, name, snapshot.clone()).await;
        run.txn.renew();
        if !committed.as_ref().is_err_and(Error::is_stale) {
            return committed
                .map(|()| Answer::Defined { kind: Kind::Snapshot, name: name.to_owned() });
        }
    }
    Err(Error::stale())
}

/// Gives the transaction a version of the catalog, and the cuts that all streams had at that version.
async fn take_moment(run: &mut Run<'_>, streams: &[NamedStream]) -> Result<(), Error> {
    let jobs =
        |directory: &Directory| Vec::from_iter(directory.with_data().iter().map(NamedStream::job));
    let known = jobs(&run.txn.streams().await?.1);
    for _ in 0..LISTINGS {
        run.txn.begin_standstill().await?;
        run.txn.take_lease().await?;
        if jobs(&run.txn.streams().await?.1) != known {
            break;
        }
        run.txn.pin_cuts(streams.to_vec(), terms::random()).await?;
        let access = run.txn.access().await?;
        let tables = run.txn.catalog().await?.objects().filter(|object| {
            object.exists && object.kind == ObjectKind::Table && access.keeps((*object).into())
        });
        let objects = Vec::from_iter(tables.map(|object| object.id));
        let mut has_contents = true;
        for id in objects {
            has_contents &= run.txn.object(id, &Keys::NONE).await.is_ok();
        }
        if run.txn.end_standstill().await? && has_contents {
            return Ok(());
        }
    }
    Err(Error::stale())
}

/// Adds the tables and the plain views, and commits.
async fn commit_snapshot(
    txn: &mut Transaction,
    name: &str,
    mut snapshot: Snapshot,
) -> Result<(), Error> {
    let tables = txn.all_that(ObjectKind::Table, Access::keeps).await?;
    for (_, id) in [tables, txn.all_that(ObjectKind::View, Access::keeps).await?].concat() {
        let object = txn.object(id, &Keys::NONE).await?;
        let full_names = vec![object.full_name()];
        let member = Member::new(object.kind.into(), id, &object.owner, &object.name, full_names);
        match object.kind {
            ObjectKind::View => {
                let query = Some(resolve_plain_view(txn, id).await?.query);
                snapshot.members.push(Member { query, ..member });
            }
            _ => snapshot.add(member, &txn.table(id, &Keys::NONE).await?),
        }
    }
    add_earlier_members(txn, &mut snapshot).await?;
    txn.put_snapshot(name, snapshot).await?;
    txn.commit().await.map(drop)
}

/// Adds what the plain views read of other snapshots, because these may be dropped.
async fn add_earlier_members(txn: &mut Transaction, snapshot: &mut Snapshot) -> Result<(), Error> {
    loop {
        let queries = snapshot.members.iter_mut().flat_map(|member| &mut member.query);
        let found = queries.flat_map(|query| query.sources.values_mut()).find_map(|source| {
            let at = AtSnapshot::of(source)?;
            Some((at.name.to_owned(), at.snapshot.to_owned(), source))
        });
        let Some((name, earlier, source)) = found else { return Ok(()) };
        let alias = format!("{name} of {earlier}");
        source.clone_from(&alias);
        if snapshot.members.iter().all(|member| member.name != alias)
            && let Some(listed) = txn.snapshot_named(&earlier).await?
            && txn.access().await?.keeps(listed.target())
        {
            let other = txn.open_snapshot(&listed).await?;
            if let Ok(member) =
                other.find(&txn.me(), AtSnapshot { name: &name, snapshot: &earlier })
            {
                let (query, full_names) = (member.query_at(&earlier), vec![alias.clone()]);
                let copy = Member { name: alias, full_names, query, ..member.clone() };
                snapshot.add(copy, &other.table(member, &name, true));
            }
        }
    }
}

pub(super) async fn drop_snapshot(
    run: &mut Run<'_>,
    name: &str,
    if_exists: bool,
) -> Result<Answer, Error> {
    let Some(listed) = run.txn.snapshot_named(name).await? else {
        if_exists.then_some(()).ok_or_else(|| no_such_snapshot(name))?;
        run.txn.catalog().await?.read_names();
        run.cx.note(&format!("there is no snapshot '{name}'"));
        return Ok(Answer::Unchanged);
    };
    run.txn.check_definer(listed.target(), true).await?;
    for (view, id) in run.txn.dependents().await? {
        let sources = run.txn.query(id).await?.sources;
        let mut members = sources.values().filter_map(|key| AtSnapshot::of(key));
        if members.any(|at| at.snapshot == listed.full_name()) {
            let message =
                format!("the view '{view}' reads the snapshot; replace or drop the view first");
            return Err(has_dependents(message));
        }
    }
    let transaction = run.txn.catalog().await?;
    transaction.read_names();
    transaction.remove(listed.id);
    let name = if listed.owner == run.txn.me() { listed.name } else { listed.full_name() };
    Ok(Answer::Dropped { kind: Kind::Snapshot, name })
}

pub(super) async fn show_snapshots(run: &mut Run<'_>) -> Result<Answer, Error> {
    let (access, transaction) = (run.txn.access().await?, run.txn.catalog().await?);
    transaction.read_names();
    let listed = transaction.objects().filter(|object| access.lists((*object).into()));
    let (ids, mut objects) = (Vec::from_iter(listed.map(|object| object.id)), Vec::new());
    for id in ids {
        objects.push(run.txn.object(id, &Keys::NONE).await?);
    }
    let mut holders = BTreeMap::<JobId, usize>::new();
    for content in objects.iter().flat_map(|object| &object.content) {
        for id in content.parts.iter().map(|part| &part.id).chain(&content.loads) {
            *holders.entry(*id).or_default() += 1;
        }
    }
    let mut rows = Vec::new();
    for (object, name) in
        objects.iter().filter_map(|object| Some((object, object.snapshot_name()?)))
    {
        let Definition { created_ms, members } = definition_of(object)?;
        let parts = object.content.iter().flat_map(|content| &content.parts);
        let own = parts.clone().filter(|part| holders[&part.id] == 1);
        let counts =
            [members as u64, parts.map(|part| part.bytes).sum(), own.map(|part| part.bytes).sum()];
        let texts = [name.to_owned(), object.owner.clone(), cortado_stream::time_text(created_ms)];
        let row = texts.into_iter().chain(counts.map(|count| count.to_string()));
        rows.push((created_ms, Vec::from_iter(row.map(Some))));
    }
    rows.sort();
    let texts = ["name", "owner", "created"].map(|name| (name, Type::Text));
    let counts = ["objects", "bytes", "own_bytes"].map(|name| (name, Type::Int));
    run.show(&[texts, counts].concat(), rows.into_iter().map(|(_, row)| row))
}
