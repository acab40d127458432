//! Gives new rows the numbers of `serial` and identity columns.
//!
//! A statement takes its numbers in a commit of their own, so writers never conflict over them, and a failure leaves a gap.
//! A statement that runs again gets the same numbers.

use cortado_engine::Type;
use cortado_engine::sql::{
    Generated, Insert, OnCommit, ROW_COLUMN, SqlState, StoredColumn, quoted,
};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Keys;
use cortado_sdk::Error;

use super::constraints::new_companion;
use super::integrity::first_row;
use crate::tables::Table;
use crate::tables::extras::Identity;
use crate::transaction::attempts::Attempts;
use crate::{Run, Transaction};

/// What a staged row has in the place of a number that it is to get.
const WANTED: i64 = i64::MIN + 1;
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
    for identity in &staged.extras.identities {
        let name = quoted(&staged.columns[identity.column].name);
        let is_given = |name: &String| staged.place(name).is_ok_and(|at| at == identity.column);
        let mut count = rows;
        if given.is_empty() || given.iter().any(is_given) {
            let query = format!("SELECT count(*) FROM {} WHERE {name} = {WANTED}", quoted(STAGED));
            let counted = first_row(run, &query, [(STAGED, staged.stored())]).await?;
            count = counted.and_then(|count| count.parse().ok()).ok_or_else(Error::unexpected)?;
        }
        let overrides = insert.overrides || run.cx.env.input.is_some();
        if count < rows && identity.numbering.generated == Generated::Always && !overrides {
            let message = format!(
                "the column {name} is GENERATED ALWAYS; leave it out, or write OVERRIDING SYSTEM VALUE"
            );
            return Err(Error::coded(SqlState::GENERATED_ALWAYS, message));
        }
        if count == rows {
            all.push((identity.column, numbers(run, staged, identity, count, "").await?));
        } else if count > 0 {
            let new =
                numbers(run, staged, identity, count, &format!("PARTITION BY {name}")).await?;
            all.push((
                identity.column,
                format!("CASE WHEN {name} = {WANTED} THEN {new} ELSE {name} END"),
            ));
        }
    }
    Ok(all)
}

/// Takes the next numbers. Returns an expression that gives them to so many rows of a partition, in their order.
pub(super) async fn numbers(
    run: &mut Run<'_>,
    table: &Table,
    identity: &Identity,
    count: u64,
    partition: &str,
) -> Result<String, Error> {
    if count == 0 {
        return Ok("0".to_owned());
    }
    let (taken, step) = (take(run, identity.counter, count).await?, identity.numbering.increment);
    let number = |at: u64| i128::from(identity.first) + i128::from(at) * i128::from(step);
    let [least, most] = identity.numbering.bounds.map(i128::from);
    if !(least..=most).contains(&number(taken + count - 1)) {
        let column = &table.columns[identity.column].name;
        let message =
            format!("the column '{column}' has no numbers left; see ALTER COLUMN … RESTART");
        return Err(Error::coded(SqlState::SEQUENCE_LIMIT, message));
    }
    let (first, id) = (number(taken), quoted(ROW_COLUMN));
    Ok(match count {
        1 => first.to_string(),
        _ => format!("{first} + (row_number() OVER ({partition} ORDER BY {id}) - 1) * ({step})"),
    })
}

/// Takes so many numbers of a counter. Returns how many were taken before.
async fn take(run: &mut Run<'_>, counter: JobId, count: u64) -> Result<u64, Error> {
    let catalog = run.txn.catalog().await?;
    let is_private =
        catalog.temporary.get(counter).is_some() || catalog.changed().any(|own| own.id == counter);
    if is_private || run.txn.port().is_none() {
        return advance(run.txn, counter, count).await;
    }
    if let Some(taken) = run.runner.numbers.again(counter, count) {
        return Ok(taken);
    }
    run.txn.check_alone()?;
    let (turn, mut own) = (run.txn.shared().turn_of(counter), run.txn.sibling());
    let (_turn, mut attempts) = (turn.lock().await, Attempts::new(true));
    loop {
        own.begin_statement();
        let committed = async {
            let taken = advance(&mut own, counter, count).await?;
            own.commit().await.map(|_| taken)
        };
        let taken = committed.await;
        // The statement's own commit finds out that the table is gone.
        let is_gone = own.has_listed() && own.catalog().await?.object(counter).is_none();
        if is_gone || !attempts.again(&mut own, taken.as_ref().err()).await? {
            return match taken {
                Err(error) if error.code() == SqlState::OUTCOME_UNKNOWN => Err(Error::unreachable(
                    "the catalog has not confirmed the next numbers, so nothing was stored. It is safe to try again",
                )),
                taken => taken.inspect(|taken| run.runner.numbers.note(counter, count, *taken)),
            };
        }
    }
}

async fn advance(txn: &mut Transaction, counter: JobId, count: u64) -> Result<u64, Error> {
    let mut counter = txn.table(counter, &Keys::All).await?;
    let taken = counter.content.counters.loads;
    counter.content.counters.loads += count;
    txn.catalog().await?.write(&counter, &Keys::All);
    Ok(taken)
}

/// A counter that has given no number yet.
pub(super) async fn new_counter(run: &mut Run<'_>, table: &Table) -> Result<JobId, Error> {
    let mut counter =
        new_companion(run, table, vec![StoredColumn::new("unused", Type::Int)]).await?;
    // A commit that empties the table does not restart it.
    counter.temporary = table.temporary.map(|on_commit| match on_commit {
        OnCommit::DeleteRows => OnCommit::PreserveRows,
        other => other,
    });
    run.txn.catalog().await?.write(&counter, &Keys::All);
    Ok(counter.id)
}

/// Lets the identity with an index begin again, at its start or at another number.
pub(super) async fn restart(
    run: &mut Run<'_>,
    table: &mut Table,
    at: usize,
    first: Option<i64>,
) -> Result<(), Error> {
    let counter = new_counter(run, table).await?;
    let identity = &mut table.extras.identities[at];
    let (first, [least, most]) =
        (first.unwrap_or(identity.numbering.start), identity.numbering.bounds);
    if !(least..=most).contains(&first) {
        return Err(Error::coded(
            SqlState::INVALID_ARGUMENT,
            format!("RESTART takes a number from {least} to {most}"),
        ));
    }
    run.txn.catalog().await?.remove(identity.counter);
    (identity.first, identity.counter) = (first, counter);
    Ok(())
}
