//! `DELETE` from a materialized view: successors take its place, and inherit no retired events of some keys.
//!
//! No commit validates that, and nothing takes it back. So the statement chooses its keys once, and never begins again
//! afterwards: its condition might select other rows by then.

use std::collections::BTreeSet;
use std::sync::Arc;

use cortado_engine::sql::{Change, Query, SqlState, quoted};
use cortado_engine::view::{Heir, View};
use cortado_sdk::Error;

use super::successors::{Successor, changed_view, install_successor};
use crate::planner::sources::KEYS_OF;
use crate::remote::catalog::unknown_outcome;
use crate::tables::clauses_of;
use crate::transaction::attempts::Attempts;
use crate::views::named::OpenView;
use crate::{Answer, Run};

/// Most keys that one successor forgets.
const FORGOTTEN: usize = 20_000;

/// Deletes what a view keeps of retired events for the keys of some rows.
pub(crate) async fn forget_rows(
    run: &mut Run<'_>,
    old: Arc<OpenView>,
    change: &Change,
) -> Result<Answer, Error> {
    let (name, stream) = (&change.name, &old.named.stream.name);
    if !change.assignments.is_empty() {
        let message = format!("'{name}' is a view; UPDATE the events of the stream '{stream}'");
        return Err(Error::coded(SqlState::WRONG_KIND, message));
    }
    let keys = selected_keys(run, &old.view, change, |_| true).await?;
    for (nth, some) in keys.chunks(FORGOTTEN).enumerate() {
        forget_keys(run, &old, name, some).await.map_err(|error| match error {
            _ if error.is_stale() => unknown_outcome("other statements keep changing the view"),
            _ if nth > 0 && error.code() != SqlState::OUTCOME_UNKNOWN => {
                unknown_outcome(&error.to_string())
            }
            _ => error,
        })?;
    }
    let left = if keys.is_empty() { 0 } else { count_left(run, &old, change, &keys).await };
    Ok(Answer::Deleted { table: old.named.name(), rows: keys.len().saturating_sub(left) as u64 })
}

/// The wanted hashes of the keys that a statement selects now, in order.
async fn selected_keys(
    run: &mut Run<'_>,
    view: &View,
    change: &Change,
    is_wanted: impl Fn(&u128) -> bool,
) -> Result<Vec<u128>, Error> {
    let Change { name, alias, .. } = change;
    let places = BTreeSet::from_iter(view.key_columns().into_iter().chain(view.window_column()));
    let columns = places
        .iter()
        .map(|at| format!("{}.{}, ", quoted(alias), quoted(&view.columns()[*at].name)));
    let (columns, from) =
        (String::from_iter(columns), clauses_of(change, &format!("{KEYS_OF}{name}")));
    let query = Query::generated(format!("SELECT DISTINCT {columns}1 AS \"#\" {from}"));
    let mut keys = Vec::new();
    run.rows_aside(query).await?.visit(usize::MAX, |row| {
        keys.extend(
            Some(View::hash_of_key_texts(row.fields().take(places.len()))).filter(&is_wanted),
        )
    })?;
    keys.sort_unstable();
    Ok(keys)
}

/// Goes on at a new moment, because the last one may lack the view's successor.
fn begin_step(run: &mut Run<'_>) {
    run.txn.end();
    run.txn.begin_statement();
    // A cancellation must not say that nothing has changed.
    run.txn.cluster().into_iter().for_each(|remote| remote.catalog.has_sent = true);
}

/// Tries again after a conflict, since it is harmless to forget the same keys twice.
async fn forget_keys(
    run: &mut Run<'_>,
    old: &OpenView,
    name: &str,
    keys: &[u128],
) -> Result<(), Error> {
    let mut attempts = Attempts::new(false);
    loop {
        begin_step(run);
        let outcome = replace_without(run, old, name, keys).await;
        if !attempts.again(run.txn, outcome.as_ref().err()).await? {
            return outcome;
        }
    }
}

/// Replaces the view that has a name now, if it has the keys of the `old` one.
async fn replace_without(
    run: &mut Run<'_>,
    old: &OpenView,
    name: &str,
    keys: &[u128],
) -> Result<(), Error> {
    let has_same_keys = |now: &Arc<OpenView>| {
        now.named.stream.job() == old.named.stream.job()
            && Heir::new(&old.view, &now.view).is_some_and(|heir| heir.keeps_order_of_keys())
    };
    let Some(now) = changed_view(run, name).await?.filter(has_same_keys) else {
        return Err(unknown_outcome(
            "another statement has taken the view's name or changed its keys",
        ));
    };
    install_successor(run, &now, Successor { forgotten: keys.to_vec(), ..Successor::default() })
        .await
}

/// Counts the forgotten keys that still have rows, and warns of them. It has taken effect, so it must not fail.
async fn count_left(run: &mut Run<'_>, old: &OpenView, change: &Change, keys: &[u128]) -> usize {
    // Their rows have other values now, which the condition might not select.
    let all = Change { others: None, condition: None, ..change.clone() };
    let is_forgotten = |key: &u128| keys.binary_search(key).is_ok();
    let mut attempts = Attempts::new(false);
    let now = loop {
        begin_step(run);
        let outcome = selected_keys(&mut run.aside(), &old.view, &all, is_forgotten).await;
        if !attempts.again(run.txn, outcome.as_ref().err()).await.unwrap_or(false) {
            break outcome;
        }
    };
    let left = now.as_ref().map_or(0, Vec::len);
    let which = match now {
        Ok(_) if left == 0 => return 0,
        Ok(_) => format!("{left} of these rows have"),
        Err(_) => "some of these rows may have".to_owned(),
    };
    let stream = &old.named.stream.name;
    run.cx.warn(&format!(
        "{which} lost only their retired events; DELETE FROM {stream} removes the others"
    ));
    left
}
