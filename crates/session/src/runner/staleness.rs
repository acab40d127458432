//! Warns of a view whose meaning, or whose copy of a joined table, is out of date.

use cortado_engine::sql::StoredTable;
use cortado_engine::view::{Freshness, View};
use cortado_protocol::table::LoadId;
use cortado_sdk::Error;

use crate::planner::copies::joined_table;
use crate::planner::sources::Sources;
use crate::views::named::OpenView;
use crate::{Run, Transaction};

impl Run<'_> {
    /// Warns of the views whose definitions may not mean what they say.
    pub(crate) async fn warn_of_views(&mut self, sources: &Sources) -> Result<(), Error> {
        for (key, open) in &sources.views {
            let doubts = doubts_of(self.txn, sources.name_of(key), open).await?;
            sources.warn_of(key, self.cx.listener, doubts);
        }
        Ok(())
    }
}

/// These warnings for one view.
pub(crate) async fn doubts_of(
    txn: &mut Transaction,
    view: &str,
    open: &OpenView,
) -> Result<Vec<String>, Error> {
    let mut doubts = Vec::from_iter(outdated(view, &open.view));
    for name in open.view.joined_tables() {
        let change = match joined_table(txn, &name, open).await? {
            None => "was dropped since, or is not yours to read",
            Some(table) => match open.view.freshness(&name, &table) {
                Freshness::Stale => "has changed since",
                Freshness::SameSize if has_predecessor(&table) => "may have been replaced since",
                Freshness::SameSize | Freshness::Fresh => continue,
            },
        };
        doubts.push(format!(
            "the view '{view}' joins the table '{name}' as it was when the view was created, and that table \
             {change}; REFRESH MATERIALIZED VIEW {view} takes its present rows"
        ));
    }
    Ok(doubts)
}

/// Whether another table may have had its name when a view without a fingerprint was created.
fn has_predecessor(table: &StoredTable) -> bool {
    table.loads.first().is_some_and(|head| LoadId::of(head.job).is_none_or(|id| id.generation > 0))
}

/// The warning for a view whose query has a wrong meaning in the version of SQL that it was created with.
pub(crate) fn outdated(name: &str, view: &View) -> Option<String> {
    view.faults().map(|faults| format!(
            "the view '{name}' keeps the meaning of release 0.1, which {faults}; a new view does not"
))
}
