//! Changes inside `WITH`. They run in the order in which they are written, each like a statement of its own, and then
//! the main statement runs.
//!
//! The transaction takes each change at once, but all parts read the tables as they were before the first one. To later
//! parts, a change is a `WITH` query: its `RETURNING`, over the blocks that it has written anyway.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use cortado_dataset::Depth;
use cortado_engine::sql::{CHANGED_BY, SqlState, With, WithPart};
use cortado_protocol::catalog::Keys;
use cortado_sdk::{Error, Reply};

use super::names::target_table;
use super::tables::update::check_matched_once;
use crate::context::with_scope::{EarlierParts, WithScope};
use crate::tables::Table;
use crate::{Answer, Kind, Run, StatementContext};

/// Runs any statement.
type Execute = for<'a> fn(&'a mut Run<'_>) -> Reply<'a, Answer>;

pub(super) async fn run_with(
    run: &mut Run<'_>,
    with: &With,
    execute: Execute,
) -> Result<Answer, Error> {
    check_atomic(run, with).await?;
    let (mut earlier, mut merged) = (EarlierParts::default(), 0);
    if let Some(matches) = &with.matches {
        let scope = WithScope { part: &with.main, earlier: &earlier, changed: None };
        let cx = StatementContext { with: Some(&scope), depth: Depth::AllRows, ..run.cx };
        check_matched_once(&mut run.with(cx), matches).await?;
    }
    for (name, part) in &with.changes {
        let (table, changed) = (table_of(run, part).await?, OnceLock::new());
        let scope = WithScope { part, earlier: &earlier, changed: Some(&changed) };
        merged += rows_in(&run_part(run, &scope, execute).await?);
        if let Some(table) = table {
            earlier.originals.entry(table.id).or_insert(table);
        }
        if let Some(rows) = changed.into_inner() {
            earlier.changed.insert(format!("{CHANGED_BY}{name}"), rows);
        }
    }
    let scope = WithScope { part: &with.main, earlier: &earlier, changed: None };
    let answer = run_part(run, &scope, execute).await?;
    Ok(match with.main.statement.target().filter(|_| with.is_merge) {
        Some(table) => Answer::Updated { table: table.to_owned(), rows: merged + rows_in(&answer) },
        None => answer,
    })
}

const fn rows_in(answer: &Answer) -> u64 {
    match answer {
        Answer::Inserted { rows, .. }
        | Answer::Updated { rows, .. }
        | Answer::Deleted { rows, .. } => *rows,
        _ => 0,
    }
}

async fn run_part(
    run: &mut Run<'_>,
    scope: &WithScope<'_>,
    execute: Execute,
) -> Result<Answer, Error> {
    // Plans with sources of their own stay out of the cache.
    let sources = Some(&BTreeMap::new());
    // After a wrong guess at a file's types the statement would begin again, and repeat its earlier parts.
    let cx = StatementContext { with: Some(scope), sources, depth: Depth::AllRows, ..run.cx };
    execute(&mut run.with(cx)).await.map_err(|error| match error.code() {
        SqlState::WRONG_GUESS => Error::coded(SqlState::INVALID_TEXT, error.diagnostic().message),
        _ => error,
    })
}

/// The table that a part changes, unless it changes something else.
async fn table_of(run: &mut Run<'_>, part: &WithPart) -> Result<Option<Table>, Error> {
    match part.statement.target() {
        Some(name) if run.txn.kind_of(name).await? == Some(Kind::Table) => {
            target_table(run, name, &Keys::NONE).await.map(Some)
        }
        _ => Ok(None),
    }
}

/// Refuses the parts that can't take effect as one statement.
async fn check_atomic(run: &mut Run<'_>, with: &With) -> Result<(), Error> {
    let refused = |message: &str| Err(Error::coded(SqlState::UNSUPPORTED, message));
    if run.cx.env.options.detach {
        return refused("this WITH needs its client until it ends; run it without --detach");
    }
    let mut streams = BTreeSet::new();
    for part in with.parts() {
        let Some(name) = part.statement.target() else { continue };
        match run.txn.kind_of(name).await? {
            Some(Kind::View) => {
                return refused(&format!(
                    "'{name}' is a materialized view; change it in a statement without WITH"
                ));
            }
            Some(Kind::Stream) if with.is_merge => {
                return refused(&format!(
                    "'{name}' is a stream; write INSERT … ON CONFLICT (id) DO UPDATE"
                ));
            }
            Some(Kind::Stream) => {
                let (_, directory) = run.txn.streams().await?;
                if directory.stream(name).is_some_and(|stream| !streams.insert(stream.job())) {
                    return refused(&format!(
                        "a statement can change the stream '{name}' only once; write several between BEGIN and COMMIT"
                    ));
                }
            }
            _ => {}
        }
    }
    Ok(())
}
