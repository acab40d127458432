//! Idempotency keys. Each transaction that has one adds a row to a hidden table of its caller, in the same commit. So a
//! day of keys takes disk, and no room in the catalog.
//!
//! A key is dated by the latest clock that may be right, and expires by the earliest one. So no wrong clock shortens its day.

mod answers;
mod marks;
mod restoring;
mod table;

use std::time::Duration;

use cortado_engine::sql::{HIDDEN, Query, SqlState, Statement, quoted, quoted_text};
use cortado_protocol::{content_hash, wide_hash};
use cortado_sdk::Error;
use serde_json::json;

pub(crate) use self::answers::Answers;
use self::marks::{UNDONE, mark};
pub use self::restoring::SavedKeys;
pub(crate) use self::restoring::restore_keys;
pub use self::table::TABLE;
use self::table::keys_of;
use crate::context::work::work_of;
use crate::tables::Table;
use crate::{Event, Run, StatementContext};

const KEPT_FOR: Duration = Duration::from_secs(24 * 3_600);
/// Most bytes of a key.
const KEY_BYTES: usize = 255;

/// Checks before a script begins that its key can keep its promise.
pub(crate) fn check_repeatable(cx: StatementContext<'_>) -> Result<(), Error> {
    let Some(key) = cx.env.idempotency_key.as_ref().filter(|_| cx.at == 0) else {
        return Ok(());
    };
    if !(1..=KEY_BYTES).contains(&key.len()) {
        return Err(Error::bad_input(format!("an idempotency key has 1 to {KEY_BYTES} bytes")));
    }
    let statements = cx.script.statements();
    let mut from_copy =
        statements.iter().skip_while(|next| !matches!(next, Statement::Copy { .. }));
    if from_copy.any(Statement::is_change) {
        let message = "a repeated COPY would overwrite its file with the rows after the change; run it without the key";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    if statements.iter().any(Statement::changes_streams) {
        let message = "an idempotency key covers rows, events, tables and plain views; send other statements about streams without one";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    if statements
        .iter()
        .any(|next| matches!(next, Statement::CreateTable(new) if new.temporary.is_some()))
    {
        let message =
            "an idempotency key keeps no temporary table; send these statements without one";
        return Err(Error::coded(SqlState::UNSUPPORTED, message));
    }
    Ok(())
}

/// The hashes of the key and of the script, and the caller's table of keys.
async fn keyed_request(run: &mut Run<'_>) -> Result<Option<([String; 2], Table)>, Error> {
    let Some(key) = &run.cx.env.idempotency_key else { return Ok(None) };
    let script =
        json!([content_hash(run.cx.script.text().as_bytes()), run.cx.env.options.parameters])
            .to_string();
    let hashes = [
        format!("{:032x}", wide_hash(key.as_bytes())),
        format!("{:x}", content_hash(script.as_bytes())),
    ];
    let owner = run.txn.me();
    Ok(Some((hashes, keys_of(run, owner).await?)))
}

/// The answers of the transaction that begins with this statement, if it is committed already.
pub(crate) async fn recall(run: &mut Run<'_>, at: usize) -> Result<Option<Answers>, Error> {
    let Some(([id, script], table)) = keyed_request(run).await? else { return Ok(None) };
    let kept = kept_of(run, &table).await?;
    let query = Query::generated(format!(
        "SELECT script, answers, job, marks FROM {} WHERE id = '{id}' AND (place = {at} OR script <> '{script}') AND {kept} LIMIT 1",
        quoted(TABLE),
    ));
    let sources = [(TABLE.to_owned(), table.stored())].into();
    let row = run.aside().reading(&sources).query(work_of(&query)).await?.values(1)?.pop();
    let Some([Some(earlier), Some(answers), Some(job), marks]) = row.as_deref() else {
        return Ok(None);
    };
    if *earlier != script {
        return Err(Error::conflict(
            "this idempotency key was used for other statements or parameters; choose a new key",
        ));
    }
    if marks.as_ref().is_some_and(|marks| marks.contains(UNDONE)) {
        return Err(Error::conflict(
            "a restore may have taken back a part of what was done under this idempotency key; look at its tables, and \
             make the missing changes with a new key",
        ));
    }
    run.txn.await_earlier_commit().await?;
    run.cx.note("an earlier request with this idempotency key has made the change; its transaction gives the same \
         answers, and reads no file again");
    job.parse().into_iter().for_each(|job| run.cx.listener.tell(Event::Submitted(job)));
    Answers::of_text(answers).map(Some)
}

/// Adds the key to the transaction. Of two that add the same key at once, one begins again and recalls the other.
pub(crate) async fn remember(run: &mut Run<'_>, at: usize, answers: &Answers) -> Result<(), Error> {
    let Some(answers) = answers.to_text()? else { return Ok(()) };
    let Some(([id, script], mut table)) = keyed_request(run).await? else { return Ok(()) };
    let answers = quoted_text(&answers);
    let load = run.runner.intake.load.filter(|_| !run.cx.is_in_block);
    let job = load.map(|load| load.job().to_string()).unwrap_or_default();
    let made = run.txn.time().await?.latest_ms / 1_000;
    let changed = run.txn.changed_names().await?;
    let named = changed.iter().filter(|(_, name)| !name.contains(HIDDEN));
    let marks = Vec::from_iter(named.map(|(id, name)| mark(*id, name))).join(" ");
    let row = Query::generated(format!(
        "VALUES ('{id}', '{script}', {at}, {made}, {answers}, '{job}', '{marks}')"
    ));
    let step = table.new_rows(Default::default(), Vec::new(), row);
    let written = run.aside().write(&mut table, step).await?;
    table.append(written.rows);
    let keys = run.txn.keys_of(&table, written.rows);
    let transaction = run.txn.catalog().await?;
    transaction.write(&table, &keys);
    transaction.read(table.id, &keys);
    Ok(())
}

/// The condition for the rows of a table that still count.
pub(crate) async fn kept_of(run: &mut Run<'_>, table: &Table) -> Result<String, Error> {
    if table.name != TABLE {
        return Ok("true".to_owned());
    }
    let passed = run.txn.passed().await?;
    Ok(format!("made >= {}", passed.saturating_sub(KEPT_FOR).as_secs()))
}
