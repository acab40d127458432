//! Lets views follow a column of their stream to a wider type of number.
//!
//! The views go first, since a view can read a column as a wider type than the stream has. So a statement that is
//! interrupted leaves no view that can't read an event.

use std::sync::Arc;

use cortado_engine::sql::SqlState;
use cortado_engine::view::{EventColumn, Heir, View};
use cortado_sdk::Error;

use super::successors::{Successor, has_retired, install_successor};
use crate::Run;
use crate::views::named::OpenView;

/// Replaces the views that read a column with another type, and removes them from `views`. It changes none unless all
/// keep their history.
pub(crate) async fn widen_views(
    run: &mut Run<'_>,
    views: &mut Vec<Arc<OpenView>>,
    column: &EventColumn,
) -> Result<(), Error> {
    let port = Arc::clone(&run.txn.remote()?.port);
    let is_narrow = |input: &EventColumn| input.name == column.name && input.ty != column.ty;
    let mut widened = Vec::new();
    for changed in views.extract_if(.., |old| old.view.inputs().iter().any(is_narrow)) {
        let OpenView { named, view: old, .. } = &*changed;
        let refusal = |why: &str| {
            let (view, column) = (named.name(), &column.name);
            let message = format!("the view '{view}' reads the column '{column}', and {why}");
            Error::coded(SqlState::DEPENDENTS, message)
        };
        run.cx.check_outside_of_transactions()?;
        let unfit = |why| refusal(&format!("can't take the new type: {why}"));
        let definition = old.with_input(column).map_err(unfit)?;
        let new = View::open(&definition).map_err(unfit)?;
        let keeps_history = Heir::new(old, &new)
            .is_some_and(|heir| heir.columns().iter().all(|(_, has_states)| *has_states));
        if !keeps_history && has_retired(&*port, named).await? {
            return Err(refusal(
                "the new type changes its keys or what it computes, so that its rows of retired events would not \
                 fit; add another column with the same path, or replace the view first",
            ));
        }
        widened.push((changed, Successor { definition, ..Successor::default() }));
    }
    for (old, successor) in widened {
        install_successor(run, &old, successor).await?;
    }
    Ok(())
}
