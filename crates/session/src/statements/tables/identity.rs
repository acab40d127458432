//! The columns that take the numbers of a sequence: `serial`, identities, and defaults that call `nextval`.

use cortado_engine::Type;
use cortado_engine::sql::{
    Generated, Insert, OnCommit, ROW_COLUMN, SequenceOptions, SqlState, quoted, relation_named,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Keys, schema_of};
use cortado_sdk::Error;

use super::constraints::admit;
use super::integrity::first_row;
use crate::Run;
use crate::statements::sequences::numbers::{NEXT, numbered};
use crate::statements::sequences::{new_sequence, sequence_named};
use crate::tables::Table;
use crate::tables::extras::Identity;
use crate::transaction::links::Dropped;

/// What a staged row has in the place of a number that it is to get. It is far from all values that programs choose.
const WANTED: i64 = -0x6d3a_91c7_5be2_f409;
/// The name by which the numbers know the staged rows.
pub(super) const STAGED: &str = "\0staged";

/// The table in which rows wait for their numbers.
pub(super) fn unnumbered(table: &Table) -> Table {
    let mut loose = Table { checks: Vec::new(), ..table.in_order() };
    for Identity { column, .. } in &table.extras.identities {
        loose.columns[*column].constraints.default = Some(WANTED.to_string());
    }
    loose
}

/// The values of the identity columns for the rows that a statement has staged.
pub(super) async fn numbers_for(
    run: &mut Run<'_>,
    staged: &Table,
    insert: &Insert,
    given: &[String],
) -> Result<Vec<(usize, String)>, Error> {
    let (rows, mut all) = (staged.stored().rows(), Vec::new());
    for Identity { column, generated, sequence } in staged.extras.identities.iter().copied() {
        let name = quoted(&staged.columns[column].name);
        let is_given = |name: &String| staged.place(name).is_ok_and(|at| at == column);
        let mut count = rows;
        if given.is_empty() || given.iter().any(is_given) {
            let query = format!("SELECT count(*) FROM {} WHERE {name} = {WANTED}", quoted(STAGED));
            let counted = first_row(run, &query, [(STAGED, staged.stored())]).await?;
            count = counted.and_then(|count| count.parse().ok()).ok_or_else(Error::unexpected)?;
        }
        let overrides = insert.overrides || run.cx.env.input.is_some();
        if count < rows && generated == Generated::Always && !overrides {
            let message = format!(
                "the column {name} is GENERATED ALWAYS; leave it out, or write OVERRIDING SYSTEM VALUE"
            );
            return Err(Error::coded(SqlState::GENERATED_ALWAYS, message));
        }
        if count == rows {
            all.push((column, numbers(run, sequence, count, "").await?));
        } else if count > 0 {
            let new = numbers(run, sequence, count, &format!("PARTITION BY {name}")).await?;
            all.push((column, format!("CASE WHEN {name} = {WANTED} THEN {new} ELSE {name} END")));
        }
    }
    Ok(all)
}

/// Takes the next numbers. Returns an expression that gives them to so many stored rows of a partition, in their order.
pub(super) async fn numbers(
    run: &mut Run<'_>,
    sequence: JobId,
    count: u64,
    partition: &str,
) -> Result<String, Error> {
    numbered(run, sequence, count, &format!("{partition} ORDER BY {}", quoted(ROW_COLUMN))).await
}

/// Gives a column a sequence of its own.
pub(super) async fn add_identity(
    run: &mut Run<'_>,
    table: &mut Table,
    column: usize,
    (generated, options): (Generated, &SequenceOptions),
) -> Result<JobId, Error> {
    let own = &table.columns[column];
    if own.constraints.default.is_some() || table.extras.identity(column).is_some() {
        let message = format!("the column '{}' has a default or an identity already", own.name);
        return Err(Error::coded(SqlState::WRONG_STATE, message));
    }
    // A commit that empties the table does not restart it.
    let temporary =
        table.temporary.map(|own| if own == OnCommit::Drop { own } else { OnCommit::PreserveRows });
    let (name, owner) =
        (free_name(run, table, &own.name, options.name.as_deref()).await?, table.owner.clone());
    let sequence =
        new_sequence(run, Table { name, owner, temporary, ..Table::default() }, options).await?;
    table.extras.owned.push((column, sequence));
    use_sequence(run, table, Identity { column, generated, sequence }).await.map(|()| sequence)
}

/// The `written` name of a column's sequence, or else one as PostgreSQL makes it. It is in the schema of the table.
async fn free_name(
    run: &mut Run<'_>,
    table: &Table,
    column: &str,
    written: Option<&str>,
) -> Result<String, Error> {
    let stem = format!("{}_{column}", table.bare_name())
        .to_lowercase()
        .replace(|c: char| !c.is_alphanumeric(), "_");
    let schema = schema_of(&table.name).map(|schema| format!("{schema}.")).unwrap_or_default();
    for number in 0.. {
        let end = if number == 0 { "_seq".to_owned() } else { format!("_seq{number}") };
        let usual = stem[..stem.floor_char_boundary(63 - end.len())].to_owned() + &end;
        let name = format!("{schema}{}", written.unwrap_or(&usual));
        let new =
            Table { temporary: table.temporary, ..Table::new(&name, &table.owner, Vec::new()) };
        if run.txn.kind_of(&new.full_name()).await?.is_none() {
            return Ok(new.name);
        }
        if written.is_some() {
            break;
        }
    }
    Err(Error::Conflict(
        SqlState::DUPLICATE_TABLE.with("the SEQUENCE NAME is taken; choose another one"),
    ))
}

/// Lets the default of a column take the numbers of the sequence that a text names.
pub(super) async fn default_to_sequence(
    run: &mut Run<'_>,
    table: &mut Table,
    column: usize,
    text: &str,
) -> Result<(), Error> {
    let name = relation_named(text).map_err(|error| run.cx.script.mistake(&error))?;
    let sequence = sequence_named(run, &name, NEXT).await?;
    if sequence.temporary.is_some() != table.temporary.is_some() {
        let message = "a temporary table and a stored one share no sequence; write serial, or call nextval in INSERT";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    use_sequence(
        run,
        table,
        Identity { column, generated: Generated::Serial, sequence: sequence.id },
    )
    .await
}

async fn use_sequence(
    run: &mut Run<'_>,
    table: &mut Table,
    identity: Identity,
) -> Result<(), Error> {
    admit(run, table).await?;
    let own = &table.columns[identity.column];
    if own.ty != Type::Int {
        let message = format!(
            "the column '{}' needs an integer type for the numbers of a sequence",
            own.name
        );
        return Err(Error::coded(SqlState::INVALID_ARGUMENT, message));
    }
    table.extras.identities.push(identity);
    run.txn.update_referrer(identity.sequence, table).await
}

/// Lets a column take no more numbers.
pub(super) async fn stop_numbering(
    run: &mut Run<'_>,
    table: &mut Table,
    column: usize,
) -> Result<(), Error> {
    let stopped =
        Vec::from_iter(table.extras.identities.extract_if(.., |own| own.column == column));
    for Identity { sequence, .. } in stopped {
        run.txn.update_referrer(sequence, table).await?;
    }
    Ok(())
}

/// The same, and drops the sequences that it owns.
pub(super) async fn drop_sequences_of(
    run: &mut Run<'_>,
    table: &mut Table,
    column: usize,
    cascade: bool,
) -> Result<(), Error> {
    stop_numbering(run, table, column).await?;
    let mut dropped = Dropped::default();
    run.txn.catalog().await?.write(table, &Keys::NONE);
    for (_, sequence) in table.extras.owned.iter().filter(|(own, _)| *own == column) {
        run.txn.drop_object(*sequence, &mut dropped).await?;
    }
    run.txn.release(dropped, cascade).await?.iter().for_each(|note| run.cx.note(note));
    run.txn.table(table.id, &Keys::NONE).await.map(|now| *table = now)
}
