//! Checks the names of tables, streams and views, and words what is wrong with them.

use cortado_engine::sql::{Privileges, SqlState, Statement, TEMPORARY, TableChange};
use cortado_protocol::catalog::{Keys, Name, NameId, Object, ObjectKind, schema_of};
use cortado_protocol::rights::Right;
use cortado_sdk::Error;

use crate::planner::sources::Sources;
use crate::system::Layout;
use crate::tables::Table;
use crate::transaction::relation::Relation;
use crate::views::named::NamedStream;
use crate::{Answer, Kind, Run, Transaction};
use cortado_rights::{Acl, Target};

/// Most temporary tables of a session.
const TABLES: usize = 256;

/// Whether `CREATE` may give a name to something of this kind. It may not if `IF NOT EXISTS` applies.
pub(crate) async fn may_create(
    run: &mut Run<'_>,
    kind: Kind,
    name: &str,
    if_not_exists: bool,
) -> Result<bool, Error> {
    let Some(found) = run.txn.public_kind_of(name).await? else { return Ok(true) };
    let access = run.txn.access().await?;
    let is_in_schema = access.rights.schema_of(name).is_some();
    // What others grant takes no name from the caller.
    if !(access.reads_all() || is_in_schema || name.contains(':')) {
        let other = run.txn.relation(name).await.ok().flatten();
        if other.is_none_or(|other| other.target().keeper != access.name()) {
            return Ok(true);
        }
    }
    if let Some(object) = run.txn.named(name).await?.filter(|object| found == object.kind.into()) {
        run.txn.catalog().await?.read(object.id, &Keys::NONE);
        if !is_in_schema && object.name == name && object.owner != run.txn.me() {
            run.cx.warn(&format!("the {found} '{name}' belongs to '{}'", object.owner));
            if kind != found || !if_not_exists {
                return Ok(true);
            }
        }
    }
    let has_ended = found == Kind::Stream
        && run.txn.streams().await?.1.stream(name).is_some_and(|stream| !stream.is_running());
    let exists =
        format!("the {found} '{name}' exists{}", if has_ended { " and has ended" } else { "" });
    let advice = match found {
        _ if found != kind => format!("choose another name for the {kind}"),
        _ if if_not_exists => {
            run.cx.note(&format!("{exists}, and stays as it is"));
            return Ok(false);
        }
        Kind::Table => format!("add rows with INSERT INTO {name}"),
        Kind::Stream if has_ended => "choose another name".to_owned(),
        Kind::Stream => format!("change its columns with ALTER STREAM {name}"),
        Kind::Snapshot => "choose another name".to_owned(),
        Kind::View => "write CREATE OR REPLACE MATERIALIZED VIEW".to_owned(),
        Kind::PlainView => "write CREATE OR REPLACE VIEW".to_owned(),
    };
    let message = format!("{exists}; {advice}, or DROP {} {name} first", found.keywords());
    Err(Error::Conflict(SqlState::DUPLICATE_TABLE.with(message)))
}

/// The outcome of a `CREATE` that has failed. If another statement was faster, it is that of a `CREATE` that comes later.
pub(crate) async fn not_created(
    run: &mut Run<'_>,
    kind: Kind,
    name: &str,
    if_not_exists: bool,
    error: Error,
) -> Result<Answer, Error> {
    run.txn.end();
    run.txn.begin_statement();
    // The statement may have met a stream that has lost the name, too.
    let may_have_lost = error.code() == SqlState::DUPLICATE_TABLE
        || matches!(error, Error::NotFound(_) | Error::Ended(_));
    if !may_have_lost || may_create(run, kind, name, if_not_exists).await? {
        return Err(error);
    }
    Ok(Answer::Unchanged)
}

/// Says how to reach a stream or a view whose name stands for something else.
pub(crate) async fn warn_if_hidden(run: &mut Run<'_>, name: &str, id: NameId) -> Result<(), Error> {
    let (_, directory) = run.txn.streams().await?;
    let found = match run.txn.public_kind_of(name).await? {
        Some(Kind::Stream) => directory.stream(name).map(|stream| stream.listed.id),
        Some(Kind::View) => directory.view(name).map(|view| view.name_id()),
        _ => None,
    };
    // Statements turn names into lower case.
    let bare = &name[Name::prefix(name).len()..];
    if found != Some(id) || bare != bare.to_lowercase() {
        let view = id.view.map(|_| format!(":{bare}")).unwrap_or_default();
        let warning =
            format!("one '{name}' can't be reached by that name; write \"{}{view}\"", id.stream);
        run.cx.warn(&warning);
    }
    Ok(())
}

/// Like [`may_create`], for a table or a plain view. [`take_name`] has to follow.
pub(crate) async fn make_room(
    run: &mut Run<'_>,
    kind: ObjectKind,
    name: &str,
    if_not_exists: bool,
    replaces: bool,
) -> Result<bool, Error> {
    if replaces && let Some(old) = replaced(run.txn, name).await?.filter(|old| old.kind == kind) {
        return run.txn.check_definer((&old).into(), false).await.map(|()| true);
    }
    may_create(run, kind.into(), name, if_not_exists).await
}

/// The object that has the name of a new one.
pub(crate) async fn replaced(txn: &mut Transaction, name: &str) -> Result<Option<Object>, Error> {
    let found = txn.named(name).await?;
    Ok(found.filter(|old| old.name != name || schema_of(name).is_some() || old.owner == txn.me()))
}

/// Gives a new table or plain view the grants of the one that it replaces. Call it before [`take_name`].
pub(crate) async fn hand_over(
    txn: &mut Transaction,
    old: Option<&Object>,
    new: &Object,
    is_admins: bool,
) -> Result<(), Error> {
    let access = txn.access().await?;
    let old = old.map(Target::from).filter(|old| access.rights.acl(*old).is_some());
    if old.is_none() && !is_admins {
        return Ok(());
    }
    let mut rights = txn.rights_to_change().await?;
    let is_admins = is_admins
        || new.kind == ObjectKind::View && access.is_admin() && new.owner == access.name();
    *rights.acl_mut(new.into()) =
        Acl { is_admins, ..old.map(|old| rights.take(old)).unwrap_or_default() };
    txn.put_rights(rights).await
}

/// Drops what has a name: an object that is replaced, or a load that has failed to create one. Returns its full name.
pub(crate) async fn take_name(txn: &mut Transaction, name: &str) -> Result<Vec<String>, Error> {
    let Some(old) = replaced(txn, name).await? else { return Ok(Vec::new()) };
    if !old.exists && txn.remote()?.await_job(old.id).await?.is_some_and(|state| !state.is_final())
    {
        return Err(Error::being_created(&old));
    }
    txn.drop_alone(old.id).await?;
    Ok(vec![old.full_name()])
}

/// Frees a name for a stream or a materialized view. No transaction creates these, so this commits.
pub(crate) async fn free_name(txn: &mut Transaction, name: &str) -> Result<(), Error> {
    if txn.named(name).await?.is_some_and(|object| !object.exists) {
        take_name(txn, name).await?;
        txn.commit().await?;
        txn.end();
    }
    Ok(())
}

/// Checks that a stream or a materialized view can be given a name.
pub(crate) async fn claim_name(run: &mut Run<'_>, kind: Kind, name: &str) -> Result<(), Error> {
    let access = run.txn.access().await?;
    let is_rival =
        |other: &Target<'_>| access.keeps(*other) || access.rights.schema_of(name).is_some();
    let found = match run.txn.public_kind_of(name).await? {
        Some(Kind::Stream | Kind::View) => run.txn.relation(name).await?,
        _ => None,
    };
    if let Some(Target { kind: found, .. }) = found.as_ref().map(Relation::target).filter(is_rival)
    {
        let message = format!("the {found} '{name}' exists; choose another name");
        return Err(Error::Conflict(SqlState::DUPLICATE_TABLE.with(message)));
    }
    may_create(run, kind, name, false).await?;
    free_name(run.txn, name).await
}

/// Checks that a stream or a materialized view may get a name. Outside of schemas, that is one of its keeper's names.
pub(crate) async fn check_new_name(
    txn: &mut Transaction,
    stream: &NamedStream,
    name: &str,
) -> Result<(), Error> {
    let access = txn.access().await?;
    if schema_of(name).is_none() && !access.is_admin() && stream.listed.owner != access.name() {
        return Err(Error::forbidden(format!(
            "'{}' has started the stream, so only that name and admins give it or its views a name in public; name a schema",
            stream.listed.owner
        )));
    }
    txn.check_create(name).await
}

/// Whether two statements of different owners have given one name in a schema at the same time. It begins a new transaction.
pub(crate) async fn has_twin(txn: &mut Transaction, name: &str) -> Result<bool, Error> {
    let Some(schema) = schema_of(name) else { return Ok(false) };
    txn.end();
    txn.begin_statement();
    let all = txn.relations_in(schema).await?;
    Ok(all.iter().filter(|relation| relation.target().name == name).count() > 1)
}

/// Says so if a bare name has reached the object of another owner.
pub(crate) fn note_owner(run: &Run<'_>, name: &str, object: &Object) {
    if !name.contains(':') && schema_of(&object.name).is_none() && object.owner != run.txn.me() {
        let kind = Kind::from(object.kind);
        run.cx.note(&format!("the {kind} '{name}' belongs to '{}'", object.owner));
    }
}

/// Checks that the statement may change a table or a stream.
pub(crate) async fn check_target(run: &mut Run<'_>, target: Target<'_>) -> Result<(), Error> {
    let needed = match run.cx.statement() {
        Some(Statement::Insert(insert) | Statement::CopyIn(insert, _)) => insert.privileges(),
        Some(Statement::Change(change)) => change.privileges(),
        Some(Statement::Truncate { .. }) => Privileges::TRUNCATE,
        // Each of its parts is checked.
        Some(Statement::With(_)) => Privileges::NONE,
        Some(other) if other.definition().is_some() => {
            return run.txn.check_definer(target, false).await;
        }
        _ => return Ok(run.txn.access().await?.check_owner(target)?),
    };
    run.txn.check(target, needed).await
}

/// The outcome of a `DROP` that has found nothing of its kind.
pub(crate) async fn nothing_to_drop(
    run: &mut Run<'_>,
    kind: Kind,
    name: &str,
    if_exists: bool,
) -> Result<Answer, Error> {
    if let Some(other) = run.txn.kind_of(name).await?.filter(|found| *found != kind) {
        let message = format!("'{name}' is a {other}; write DROP {} {name}", other.keywords());
        return Err(Error::coded(SqlState::WRONG_KIND, message));
    }
    if !if_exists {
        return run.txn.undefined(kind, name).await;
    }
    run.txn.check_missing(name).await?;
    run.txn.catalog().await?.read_names();
    run.cx.note(&format!("there is no {kind} '{name}'"));
    Ok(Answer::Unchanged)
}

/// Like [`make_room`], for a temporary table.
pub(crate) fn make_temporary_room(
    run: &Run<'_>,
    name: &str,
    if_not_exists: bool,
    replaces: bool,
) -> Result<bool, Error> {
    run.txn.port().map_or(Ok(()), |port| port.caller().may(Right::Write))?;
    if run.cx.env.options.detach {
        let message = "a temporary table ends with its session, so it takes no --detach";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    let all = run.txn.temporary();
    match all.named(name) {
        None if all.objects().len() >= TABLES => Err(Error::coded(
            SqlState::LIMIT,
            format!("a session has at most {TABLES} temporary tables; DROP some"),
        )),
        Some(_) if if_not_exists => {
            run.cx.note(&format!("the temporary table '{name}' exists, and stays as it is"));
            Ok(false)
        }
        _ if replaces => Ok(true),
        _ => check_free_temporary(run.txn, name).map(|()| true),
    }
}

/// Fails if a temporary table has a name.
pub(crate) fn check_free_temporary(txn: &Transaction, name: &str) -> Result<(), Error> {
    let taken = |_| {
        let message = format!(
            "the temporary table '{name}' exists; choose another name, or DROP TABLE {name} first"
        );
        Err(Error::Conflict(SqlState::DUPLICATE_TABLE.with(message)))
    };
    txn.temporary().named(name).map_or(Ok(()), taken)
}

/// Drops the temporary table with a name, if there is one.
pub(crate) async fn drop_temporary(txn: &mut Transaction, name: &str) -> Result<(), Error> {
    let Some(id) = txn.temporary().named(name).map(|table| table.id) else { return Ok(()) };
    txn.drop_alone(id).await
}

/// The table that a statement changes. The transaction depends on these of its rows.
pub(crate) async fn target_table(
    run: &mut Run<'_>,
    name: &str,
    rows: &Keys,
) -> Result<Table, Error> {
    if let Some(found) = run.txn.resolve_table(name).await? {
        check_target(run, (&found).into()).await?;
        note_owner(run, name, &found);
        let table = run.txn.table(found.id, rows).await?;
        let fits_any = match run.cx.statement() {
            Some(Statement::AlterTable { changes, .. }) => {
                matches!(changes[..], [TableChange::Rename(_)])
            }
            other => matches!(other, Some(Statement::Comment { .. } | Statement::Vacuum(_))),
        };
        let message = || format!("'{name}' is a sequence; change it with setval or ALTER SEQUENCE");
        return match table.extras.numbering {
            Some(_) if !fits_any => Err(Error::coded(SqlState::WRONG_KIND, message())),
            _ => Ok(table),
        };
    }
    let message = match run.txn.kind_of(name).await? {
        Some(Kind::Stream) => {
            format!("'{name}' is a stream; DELETE FROM {name} removes its events")
        }
        Some(Kind::View) => {
            format!("'{name}' is a view; only the events of its stream change its rows")
        }
        Some(Kind::PlainView) => format!("'{name}' is a view; change the tables that it reads"),
        None if Layout::named(name).is_some() => {
            format!("'{name}' is a system relation, which can only be read")
        }
        _ => return run.txn.undefined(Kind::Table, name).await,
    };
    Err(Error::coded(SqlState::WRONG_KIND, message))
}

/// Checks that a view reads only what outlasts the session.
pub(crate) fn check_lasting(sources: &Sources) -> Result<(), Error> {
    let mut keys = sources.catalog.stored.keys().chain(sources.catalog.queries.keys());
    match keys.find_map(|key| key.strip_prefix(TEMPORARY)) {
        Some(name) => Err(Error::coded(
            SqlState::UNSUPPORTED,
            format!(
                "a view can't read the temporary table '{name}'; copy it with CREATE TABLE … AS, or write public.{name} for what it hides"
            ),
        )),
        None => Ok(()),
    }
}
