//! `ALTER … SET SCHEMA` and `ALTER … OWNER TO`. The plain views that read a relation follow it.

use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::sql::{Destination, Privileges, Shown, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Content, Keys, Object, ObjectKind};
use cortado_sdk::Error;

use super::names::{make_room, nothing_to_drop, take_name};
use super::schemas::check_new_owner;
use super::streams::rename_stream;
use super::views::alter::rename_view;
use super::views::successors::changed_view;
use crate::tables::extras::companion_name;
use crate::tables::{Table, definition_of, table_of_companion};
use crate::transaction::relation::Relation;
use crate::views::plain::PlainView;
use crate::{Answer, Kind, Run, Transaction};
use cortado_rights::{Access, Acl, Principal, Target};

pub(super) async fn relocate(
    run: &mut Run<'_>,
    shown: Shown,
    name: &str,
    if_exists: bool,
    to: &Destination,
) -> Result<Answer, Error> {
    if run.txn.temporary().named(name).is_some() {
        let message = format!("'{name}' is a temporary table; copy it with CREATE TABLE … AS");
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    let Some(relation) = run.txn.relation(name).await? else {
        return nothing_to_drop(run, shown.into(), name, if_exists).await;
    };
    let (access, target) = (run.txn.access().await?, relation.target());
    access.check_owner(target)?;
    let fits = match shown {
        Shown::Table => true,
        Shown::View => matches!(target.kind, Kind::View | Kind::PlainView),
        Shown::Stream | Shown::MaterializedView => target.kind == shown.into(),
    };
    if !fits {
        let message =
            format!("'{name}' is a {}; write ALTER {}", target.kind, target.kind.keywords());
        return Err(Error::coded(SqlState::WRONG_KIND, message));
    }
    if let Relation::Object(object) = &relation {
        check_unowned(run, object, to).await?;
    }
    let new = match to {
        Destination::Schema(schema) => set_schema(run, &access, &relation, schema).await?,
        Destination::Owner(owner) => give_away(run, &access, &relation, owner).await?,
    };
    Ok(new.map_or(Answer::Unchanged, |name| match target.kind {
        Kind::Table => Answer::AlteredTable(name),
        Kind::Stream => Answer::Altered(name),
        _ => Answer::AlteredView(name),
    }))
}

/// Fails if a sequence would leave the table that owns it.
async fn check_unowned(run: &mut Run<'_>, object: &Object, to: &Destination) -> Result<(), Error> {
    let extras = run.txn.extras(object.id).await?;
    let stays = matches!(to, Destination::Owner(owner) if *owner == object.owner);
    for id in extras.referrers.iter().filter(|_| extras.numbering.is_some() && !stays) {
        let table = run.txn.linked_table(*id).await?;
        if table.is_some_and(|table| table.extras.belongings().any(|own| own == object.id)) {
            let message = format!(
                "the sequence '{}' goes with the table that owns it; alter that table",
                object.name
            );
            return Err(Error::coded(SqlState::UNSUPPORTED, message));
        }
    }
    Ok(())
}

/// Returns the new name, unless nothing changes.
async fn set_schema(
    run: &mut Run<'_>,
    access: &Access,
    relation: &Relation,
    schema: &str,
) -> Result<Option<String>, Error> {
    let old = relation.target().name;
    let bare = access.rights.schema_of(old).map_or(old, |(schema, _)| &old[schema.len() + 1..]);
    let new = if schema == "public" { bare.to_owned() } else { format!("{schema}.{bare}") };
    if new == old {
        return run.txn.check_create(&new).await.map(|()| None);
    }
    match relation {
        Relation::Object(object) => {
            run.txn.check_create(&new).await?;
            let moved = Object { name: new.clone(), ..object.clone() };
            claim(run, &moved).await?;
            if object.kind == ObjectKind::Table {
                let table =
                    Table { name: new.clone(), ..run.txn.table(object.id, &Keys::NONE).await? };
                run.txn.catalog().await?.write(&table, &Keys::NONE);
                for (_, id) in &table.extras.owned {
                    let sequence = Relation::Object(run.txn.object(*id, &Keys::NONE).await?);
                    Box::pin(set_schema(run, access, &sequence, schema)).await?;
                }
            } else {
                let view =
                    Object { name: new.clone(), ..run.txn.object(object.id, &Keys::NONE).await? };
                run.txn.catalog().await?.put(view);
            }
            follow(run.txn, object, &moved).await?;
            warn_of_joins(run, access, object, &new).await?;
        }
        Relation::Stream(stream) => {
            run.cx.check_outside_of_transactions()?;
            stream.check_running()?;
            rename_stream(run, stream, &new).await?;
        }
        Relation::View(view) => {
            let old = changed_view(run, &view.name_by_id()).await?.ok_or_else(Error::stale)?;
            rename_view(run, &old, &new).await?;
        }
    }
    Ok(Some(new))
}

/// Returns the name, unless nothing changes.
async fn give_away(
    run: &mut Run<'_>,
    access: &Access,
    relation: &Relation,
    written: &str,
) -> Result<Option<String>, Error> {
    let target = relation.target();
    if super::grants::name_of(access, written) == access.rights.owner_of(target) {
        return Ok(None);
    }
    let owner = check_new_owner(access, written)?;
    if let Some((schema, _)) = access.rights.schema_of(target.name).filter(|_| !access.is_admin()) {
        access.of(Principal::definer(owner, false)).check_in(schema, Privileges::CREATE)?;
    }
    let (mut rights, new) = (run.txn.rights_to_change().await?, run.txn.new_id().await?.job());
    let mut acl = Acl { is_admins: false, ..rights.acl(target).cloned().unwrap_or_default() };
    acl.grants.remove(owner);
    if let Relation::Object(old) = relation {
        let moved = Object { id: new, owner: owner.to_owned(), changed: 0, ..old.clone() };
        let mut ids = BTreeMap::from([(old.id, new)]);
        replace(run, old, &moved).await?;
        let extras = run.txn.extras(new).await?;
        for id in extras.belongings() {
            let (own, id) = (run.txn.object(id, &Keys::NONE).await?, run.txn.new_id().await?.job());
            let name = table_of_companion(&own)
                .map_or_else(|| own.name.clone(), |_| companion_name(new, id));
            let moved = Object { id, name, owner: owner.to_owned(), changed: 0, ..own.clone() };
            replace(run, &own, &moved).await?;
            if rights.acl((&own).into()).is_some() {
                *rights.acl_mut((&moved).into()) = rights.take((&own).into());
            }
            ids.insert(own.id, id);
        }
        relink(run, &ids).await?;
        if access.rights.schema_of(&old.name).is_none() {
            warn_of_joins(run, access, old, &moved.full_name()).await?;
        }
        rights.take(target);
        *rights.acl_mut((&moved).into()) = acl;
    } else {
        *rights.acl_mut(target) = Acl { owner: Some(owner.to_owned()), ..acl };
    }
    let Target { name, .. } = target;
    run.txn.put_rights(rights).await.map(|()| Some(name.to_owned()))
}

/// Puts another owner's copy in the place of a table or a plain view. The rows are written again, since each block names its owner.
async fn replace(run: &mut Run<'_>, old: &Object, new: &Object) -> Result<(), Error> {
    if old.kind == ObjectKind::Table {
        let table = run.txn.table(old.id, &Keys::All).await?;
        let (mut step, counters) = (table.copy(false), table.content.counters);
        let mut copy =
            Table { id: new.id, owner: new.owner.clone(), content: Content::default(), ..table };
        step.write.owner.clone_from(&new.owner);
        let written = run.aside().write(&mut copy, step).await?;
        copy.append(written.rows);
        (copy.content.counters.loads, copy.content.counters.fingerprint) =
            (counters.loads, counters.fingerprint);
        run.txn.catalog().await?.remove(old.id);
        claim(run, new).await?;
        run.txn.catalog().await?.write(&copy, &Keys::All);
    } else {
        let content = run.txn.object(old.id, &Keys::NONE).await?.content;
        run.txn.catalog().await?.remove(old.id);
        claim(run, new).await?;
        run.txn.catalog().await?.put(Object { content, ..new.clone() });
    }
    follow(run.txn, old, new).await
}

/// Tells some copies, and the tables that they are linked with, the new ids.
async fn relink(run: &mut Run<'_>, ids: &BTreeMap<JobId, JobId>) -> Result<(), Error> {
    let (mut linked, suspects) =
        (BTreeSet::new(), &mut run.txn.catalog().await?.deferrals.suspects);
    *suspects = suspects.iter().map(|id| *ids.get(id).unwrap_or(id)).collect();
    for new in ids.values() {
        let extras = run.txn.extras(*new).await?;
        linked.extend(extras.linked().chain([*new]).map(|id| *ids.get(&id).unwrap_or(&id)));
    }
    for id in linked {
        if run.txn.extras(id).await?.are_binding() {
            let mut table = run.txn.table(id, &Keys::NONE).await?;
            table.extras.follow(ids);
            run.txn.catalog().await?.write(&table, &Keys::NONE);
        }
    }
    Ok(())
}

/// Names the materialized views that join a table, since their queries do not follow it.
async fn warn_of_joins(
    run: &mut Run<'_>,
    access: &Access,
    table: &Object,
    new: &str,
) -> Result<(), Error> {
    if table.kind != ObjectKind::Table || run.txn.port().is_none() {
        return Ok(());
    }
    let (port, directory) = run.txn.streams().await?;
    for view in directory.views() {
        let may_name =
            view.target().keeper == table.owner || access.rights.schema_of(&table.name).is_some();
        let joined =
            view.open(&*port).await?.map(|open| open.view.joined_tables()).unwrap_or_default();
        if joined.iter().any(|name| *name == table.full_name() || may_name && *name == table.name) {
            run.cx.warn(&format!(
                "the materialized view '{}' keeps its copy of '{}'; before its next REFRESH, use CREATE OR REPLACE to let it join '{new}'",
                view.target().name, table.name
            ));
        }
    }
    Ok(())
}

/// Checks that nothing of its owner, or of its schema, has the name of an object.
async fn claim(run: &mut Run<'_>, new: &Object) -> Result<(), Error> {
    if table_of_companion(new).is_some() {
        return Ok(());
    }
    let (outer, name) = (run.txn.inspect().await?, new.full_name());
    make_room(run, new.kind, &name, false, false).await?;
    take_name(run.txn, &name).await?;
    run.txn.act_as_before(outer);
    let names = run.txn.catalog().await?.names();
    let Object { owner, name, .. } = new;
    if names.iter().any(|listed| listed.state.has_data() && listed.is_called(owner, name)) {
        let message = format!(
            "'{owner}' has a stream or a materialized view '{name}'; rename one of them first"
        );
        return Err(Error::Conflict(SqlState::DUPLICATE_TABLE.with(message)));
    }
    Ok(())
}

/// Lets the plain views of all owners read an object under its new name.
pub(super) async fn follow(txn: &mut Transaction, old: &Object, new: &Object) -> Result<(), Error> {
    let (old, new) = (old.full_name(), new.full_name());
    for (_, id) in txn.all_that(ObjectKind::View, |_, _| old != new).await? {
        let object = txn.object(id, &Keys::NONE).await?;
        // No query can read it.
        let Ok(mut view) = definition_of::<PlainView>(&object) else { continue };
        let sources =
            Vec::from_iter(view.query.sources.values_mut().filter(|source| **source == old));
        if !sources.is_empty() {
            sources.into_iter().for_each(|source| source.clone_from(&new));
            txn.catalog().await?.put(Object { content: Some(view.content()), ..object });
        }
    }
    Ok(())
}
