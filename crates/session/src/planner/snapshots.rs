//! Looks up the members of snapshots. Another owner's snapshot shows only what the principal may read now, too.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use cortado_engine::sql::{AtSnapshot, PUBLIC, Privileges, SqlState};
use cortado_protocol::rights::Right;
use cortado_sdk::Error;

use super::definers::add_query;
use super::sources::{EVENTS_OF, Sources};
use super::wanted::{Wanted, may_query_events};
use crate::transaction::relation::Relation;
use crate::transaction::stored_snapshot::Member;
use crate::{Kind, StatementContext, Transaction};
use cortado_rights::Target;

/// Adds a member of a snapshot to the sources of a query.
pub(super) async fn add_member(
    txn: &mut Transaction,
    cx: StatementContext<'_>,
    wanted @ Wanted { key, .. }: Wanted<'_>,
    at: AtSnapshot<'_>,
    sources: &mut Sources,
) -> Result<(), Error> {
    let (name, is_copy) =
        at.name.strip_prefix(EVENTS_OF).map_or((at.name, false), |name| (name, true));
    let at = AtSnapshot { name: name.strip_prefix(PUBLIC).unwrap_or(name), ..at };
    let Some(listed) = txn.snapshot_named(at.snapshot).await? else {
        return Err(no_such_snapshot(at.snapshot));
    };
    let (access, hides) = (txn.access().await?, sources.hides(key));
    access.check(listed.target(), Privileges::SELECT)?;
    let snapshot = match sources.snapshots.entry(listed.id) {
        Entry::Occupied(open) => open.into_mut(),
        Entry::Vacant(place) => place.insert(txn.open_snapshot(&listed).await?),
    };
    let is_whole = access.reads_all() || access.owns(listed.target());
    let found = snapshot.find(access.name(), at);
    let found = found.map(|member| (member.clone(), snapshot.table(member, key, is_copy).stored()));
    let (member, rows) = match found {
        Ok(found) => found,
        Err(error) if is_whole => return Err(error),
        Err(_) => return Err(denial(txn, wanted, at, "the snapshot does not have it").await),
    };
    // A client can store any manifest for its own snapshot, and the nodes trust the session that reads it.
    let is_admins = access.rights.acl(listed.target()).is_some_and(|acl| acl.is_admins);
    if !(access.reads_all() || is_admins || member.owner == listed.owner) {
        let why = format!(
            "the grant covers only what '{}' has in it, until that name grants the snapshot as an admin",
            listed.owner
        );
        return Err(denial(txn, wanted, at, &why).await);
    }
    let present = if is_whole { None } else { present(txn, &member).await? };
    if !is_whole && present.is_none() {
        let why = "what it has under that name was dropped, replaced or given away since";
        return Err(denial(txn, wanted, at, why).await);
    }
    let own =
        Target { kind: member.kind, id: member.id, name: &member.name, keeper: &member.owner };
    let target = match &present {
        Some(present) => present.target(),
        // The view of another owner does not run with the rights of the snapshot's.
        None if member.query.is_some() && member.owner != listed.owner => own,
        None => listed.target(),
    };
    if !is_whole {
        wanted.check(txn, target).await?;
        // The grant is for the rows that its present definition shows.
        if member.query.is_some() && !access.owns(target) {
            return Err(Error::forbidden(format!(
                "permission denied for view {} in the snapshot {}: its owner can grant a view that reads the snapshot",
                at.name, listed.name
            )));
        }
    }
    // The events of a stream are no more open in a snapshot than now.
    let stream = Target { kind: Kind::Stream, id: member.id, ..target };
    if member.kind == Kind::Stream && !may_query_events(txn, stream).await? {
        access.caller().may(Right::Submit)?;
    }
    let is_restored = cx.restored.is_some_and(|to| {
        member.kind == Kind::Stream && (to.job() == member.id || to.name == member.name)
    });
    if is_restored && !hides {
        let message = format!(
            "the events of '{0}' would lose their undeclared fields; nothing was stored. SELECT * FROM {0} AT (…) WHERE … \
             keeps them. To store only the columns, name them: INSERT INTO {0} (…) SELECT …",
            at.name
        );
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    if let Some(why) = &member.failure {
        return Err(Error::Ended(why.clone().reworded(|why| {
            let why = if hides { "it could not be computed" } else { why };
            format!("the snapshot '{}' lacks the view '{}': {why}", listed.name, member.name)
        })));
    }
    let warnings = member
        .warnings
        .iter()
        .map(|warning| format!("at the snapshot '{}', {warning}", listed.name));
    sources.warn_of(key, cx.listener, warnings);
    let snapshot = &listed.full_name();
    match member.query_at(snapshot) {
        Some(query) => add_query(txn, key, target, (query, BTreeMap::new()), sources).await?,
        None => drop(sources.catalog.stored.insert(key.to_owned(), rows)),
    }
    sources
        .full_names
        .insert(key.to_owned(), AtSnapshot { name: member.full_name(), snapshot }.to_string());
    if is_copy {
        sources.copied = Some(member);
    }
    Ok(())
}

/// Why a grantee of a snapshot does not get a member. Only one that may read what has the name now learns the `reason`.
async fn denial(
    txn: &mut Transaction,
    wanted: Wanted<'_>,
    at: AtSnapshot<'_>,
    reason: &str,
) -> Error {
    let told = async {
        let Some(now) = txn.relation(at.name).await? else {
            return Ok("a grant of a snapshot covers only what exists now, and is granted, too");
        };
        wanted.check(txn, now.target()).await.map(|()| reason)
    };
    let AtSnapshot { name, snapshot } = at;
    match told.await {
        Ok(why) => Error::forbidden(format!(
            "permission denied for {name} in the snapshot {snapshot}: {why}"
        )),
        Err(error) => error,
    }
}

/// What has become of a member: the object with its id, or else whatever has its name.
async fn present(txn: &mut Transaction, member: &Member) -> Result<Option<Relation>, Error> {
    let found = match txn.catalog().await?.object(member.id) {
        Some(object) => Some(Relation::Object(object.clone())),
        None => txn.relation(member.full_name()).await?,
    };
    let access = txn.access().await?;
    Ok(found.filter(|found| {
        let target = found.target();
        target.kind == member.kind
            && [target.keeper, access.rights.owner_of(target)].contains(&&*member.owner)
    }))
}

pub(crate) fn no_such_snapshot(name: &str) -> Error {
    Error::coded(
        SqlState::UNDEFINED_OBJECT,
        format!("there is no snapshot '{name}'; SHOW SNAPSHOTS lists yours"),
    )
}
