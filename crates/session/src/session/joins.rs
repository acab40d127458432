//! Warns of a view whose copy of a joined table is out of date.

use cortado_engine::sql::StoredTable;
use cortado_engine::view::Freshness;
use cortado_protocol::catalog::{ObjectKind, Stripes};
use cortado_protocol::table::LoadId;

use super::{Session, Turn};
use crate::Error;
use crate::listener::Event;
use crate::sources::Sources;

impl Session {
    pub(super) async fn warn_of_stale_joins(
        &mut self,
        turn: Turn<'_>,
        sources: &Sources,
    ) -> Result<(), Error> {
        for (view, open) in &sources.views {
            for name in open.view.joined_tables() {
                let table = match self.joined_table(&name).await {
                    // The view has its own copy.
                    Err(Error::Incomplete(_) | Error::Conflict(_)) => None,
                    table => table?,
                };
                let change = match table {
                    None => "was dropped since, or is not yours to read",
                    Some(table) => match open.view.freshness(&name, &table) {
                        Freshness::Stale => "has changed since",
                        Freshness::SameSize if has_predecessor(&table) => {
                            "may have been replaced since"
                        }
                        Freshness::SameSize | Freshness::Fresh => continue,
                    },
                };
                turn.listener.tell(Event::Warning(&format!(
                    "the view '{view}' joins the table '{name}' as it was when the view was created, and that table \
                     {change}; REFRESH MATERIALIZED VIEW {view} takes its present rows"
                )));
            }
        }
        Ok(())
    }

    async fn joined_table(&mut self, name: &str) -> Result<Option<StoredTable>, Error> {
        match self.backend.named(name).await?.filter(|of| of.exists && of.kind == ObjectKind::Table)
        {
            Some(object) => Ok(Some(self.backend.table(object.id, Stripes::NONE).await?.stored())),
            None => Ok(None),
        }
    }
}

/// Whether another table may have had its name when a view without a fingerprint was created.
fn has_predecessor(table: &StoredTable) -> bool {
    table.loads.first().is_some_and(|head| LoadId::of(head.job).is_none_or(|id| id.generation > 0))
}
