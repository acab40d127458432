//! `CREATE`, `ALTER` and `DROP SEQUENCE`. As in PostgreSQL, a sequence is a kind of table, so it has a name, an owner and grants like one.

pub(crate) mod numbers;

use cortado_engine::sql::{Privileges, SequenceOptions, SqlState};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, ObjectKind};
use cortado_sdk::Error;

use super::names::{make_room, take_name, target_table};
use super::plain_views::drop_objects;
use crate::system::Layout;
use crate::tables::Table;
use crate::tables::position::Position;
use crate::{Answer, Run};

pub(super) async fn create_sequence(
    run: &mut Run<'_>,
    name: &str,
    if_not_exists: bool,
    options: &SequenceOptions,
) -> Result<Answer, Error> {
    if !make_room(run, ObjectKind::Table, name, if_not_exists, false).await? {
        return Ok(Answer::Unchanged);
    }
    let new = Table { name: name.to_owned(), owner: run.txn.me(), ..Table::default() };
    let id = new_sequence(run, new, options).await?;
    if let Some(owner) = &options.owner {
        set_owner(run, id, owner.as_ref()).await?;
    }
    Ok(Answer::Done(format!("created the sequence {name}")))
}

/// Makes a sequence of a table that has nothing but a free name and an owner.
pub(super) async fn new_sequence(
    run: &mut Run<'_>,
    mut new: Table,
    options: &SequenceOptions,
) -> Result<JobId, Error> {
    let numbering = options.numbering(None).map_err(Error::BadInput)?;
    if new.temporary.is_none() {
        take_name(run.txn, &new.full_name()).await?;
    }
    (new.id, new.columns) = (run.txn.new_id().await?.job(), Layout::of_sequences().columns.clone());
    new.extras.numbering = Some(numbering);
    Position::before(options.restart.flatten().unwrap_or(numbering.start)).store(&mut new);
    run.txn.catalog().await?.write(&new, &Keys::All);
    Ok(new.id)
}

pub(super) async fn alter_sequence(
    run: &mut Run<'_>,
    name: &str,
    if_exists: bool,
    options: &SequenceOptions,
) -> Result<Answer, Error> {
    if if_exists && run.txn.kind_of(name).await?.is_none() {
        run.cx.note(&format!("there is no sequence '{name}'"));
        return Ok(Answer::Unchanged);
    }
    let id = sequence_named(run, name, Privileges::NONE).await?.id;
    renumber(run, id, options).await?;
    if let Some(owner) = &options.owner {
        set_owner(run, id, owner.as_ref()).await?;
    }
    Ok(Answer::Done(format!("altered the sequence {name}")))
}

/// Changes the numbers of a sequence. Unlike `setval`, this is part of the transaction.
pub(super) async fn renumber(
    run: &mut Run<'_>,
    id: JobId,
    options: &SequenceOptions,
) -> Result<(), Error> {
    let mut sequence = run.txn.table(id, &Keys::All).await?;
    run.txn.check_definer((&sequence.object()).into(), false).await?;
    let numbering = options.numbering(sequence.extras.numbering).map_err(Error::BadInput)?;
    sequence.extras.numbering = Some(numbering);
    let restarted = options.restart.map(|first| Position::before(first.unwrap_or(numbering.start)));
    restarted.unwrap_or_else(|| Position::of(&sequence)).checked(&sequence)?.store(&mut sequence);
    run.txn.catalog().await?.write(&sequence, &Keys::All);
    Ok(())
}

/// `OWNED BY` a table's column, or by none.
async fn set_owner(
    run: &mut Run<'_>,
    id: JobId,
    owner: Option<&(String, String)>,
) -> Result<(), Error> {
    let sequence = run.txn.table(id, &Keys::NONE).await?;
    for referrer in &sequence.extras.referrers {
        let Some(mut old) = run.txn.linked_table(*referrer).await? else { continue };
        if old.extras.has_identity_of(id) {
            return Err(Error::coded(
                SqlState::UNSUPPORTED,
                "the sequence of an identity stays with its column",
            ));
        }
        if old.extras.owned.extract_if(.., |(_, own)| *own == id).count() > 0 {
            run.txn.catalog().await?.write(&old, &Keys::NONE);
            run.txn.update_referrer(id, &old).await?;
        }
    }
    let Some((name, column)) = owner else { return Ok(()) };
    let name = run.txn.in_path(run.cx.search_path().as_deref(), name).await?;
    let mut table = target_table(run, &name, &Keys::NONE).await?;
    let [own, other] = [&table, &sequence]
        .map(|own| (&own.owner, own.name.strip_suffix(own.bare_name()), own.temporary.is_some()));
    if own != other {
        let message = "a sequence and the table that owns it have one owner and one schema";
        return Err(Error::coded(SqlState::WRONG_STATE, message));
    }
    table.extras.owned.push((table.place(column)?, id));
    run.txn.catalog().await?.write(&table, &Keys::NONE);
    run.txn.update_referrer(id, &table).await
}

/// `DROP TABLE`, or else `DROP SEQUENCE`.
pub(super) async fn drop_tables(
    run: &mut Run<'_>,
    names: &[String],
    are_sequences: bool,
    if_exists: bool,
    cascade: bool,
) -> Result<Answer, Error> {
    for name in names {
        let Some(found) = run.txn.resolve_table(name).await? else { continue };
        run.txn.check_definer((&found).into(), true).await?;
        if run.txn.extras(found.id).await?.numbering.is_some() != are_sequences {
            let kind = if are_sequences { "table" } else { "sequence" };
            let message =
                format!("'{name}' is a {kind}; write DROP {} {name}", kind.to_uppercase());
            return Err(Error::coded(SqlState::WRONG_KIND, message));
        }
    }
    Ok(match drop_objects(run, ObjectKind::Table, names, if_exists, cascade).await? {
        Answer::Dropped { name, .. } if are_sequences => {
            Answer::Done(format!("dropped the sequence {name}"))
        }
        answer => answer,
    })
}

/// The sequence with a name, on which the caller has one of some privileges.
pub(super) async fn sequence_named(
    run: &mut Run<'_>,
    name: &str,
    any: Privileges,
) -> Result<Table, Error> {
    let name = run.txn.in_path(run.cx.search_path().as_deref(), name).await?;
    if let Some(found) = run.txn.resolve_table(&name).await? {
        let access = run.txn.access().await?;
        let had = access.privileges((&found).into()) & any;
        access.check((&found).into(), if had.is_empty() { any } else { had })?;
        if run.txn.extras(found.id).await?.numbering.is_some() {
            return run.txn.table(found.id, &Keys::NONE).await;
        }
    }
    Err(match run.txn.kind_of(&name).await? {
        Some(kind) => {
            Error::coded(SqlState::WRONG_KIND, format!("'{name}' is a {kind}, and no sequence"))
        }
        None => {
            run.txn.check_missing(&name).await?;
            Error::coded(
                SqlState::UNDEFINED_TABLE,
                format!("there is no sequence '{name}'; pg_sequences lists yours"),
            )
        }
    })
}
