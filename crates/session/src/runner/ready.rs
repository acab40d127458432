//! A query that is ready to be computed.

use std::collections::BTreeMap;

use cortado_engine::Receipt;
use cortado_engine::sql::{Prepared, SqlState, Work};
use cortado_sdk::Error;

use crate::StatementContext;
use crate::context::work::prepare_again;
use crate::planner::sources::Sources;
use crate::views::pages::Pages;

/// Queries that are planned, with the cuts of their streams and the rows of their views.
pub(crate) struct Ready {
    /// It lacks the cuts of its views, if it is a query that this process may compute.
    pub(crate) prepared: Prepared,
    pub(crate) work: Work,
    pub(crate) sources: Sources,
    pub(crate) pages: BTreeMap<String, Pages>,
}

impl Ready {
    /// Gives a receipt the cuts of the views.
    pub(crate) fn name_cuts(&self, receipt: &mut Receipt) {
        for (named, view) in receipt.cuts.iter_mut().zip(self.prepared.plan.views()) {
            let read = self.sources.catalog.views.get(&view.name).unwrap_or(view);
            named.cut.clone_from(&read.cut.hash);
        }
        if !receipt.cuts.is_empty() {
            receipt.summary = receipt.sentence();
        }
    }

    /// Checks that its job can outlast the session.
    pub(crate) fn check_public(&self) -> Result<(), Error> {
        let message = "a detached query or a report can't read a temporary table or a system relation; run it with `cortado sql`, without --detach";
        if self.sources.has_private {
            Err(Error::coded(SqlState::UNSUPPORTED, message))
        } else {
            Ok(())
        }
    }

    /// Plans it again, after a change of its work or its catalog.
    pub(super) fn prepare_again(&mut self, cx: StatementContext<'_>) -> Result<(), Error> {
        let name = self.prepared.plan.name();
        self.prepared = prepare_again(cx, name, &self.work, &self.sources.catalog)?;
        Ok(())
    }
}
