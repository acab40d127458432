//! Plans queries, and reads their streams at one cut each.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_engine::Receipt;
use cortado_engine::sql::{self, Catalog, Prepared, Query, SqlState, Unprepared, Work};
use cortado_protocol::rights::Right;

use super::views::outdated;
use super::{Lookup, PLAN, Session, Turn, columns_of, not_planned, work_of};
use crate::Error;
use crate::answer::Answer;
use crate::job::Purpose;
use crate::rows::Rows;
use crate::shared::Plans;
use crate::sources::Sources;
use crate::views::pages::Pages;

/// How often a query begins, while snapshots expire or definitions change under it.
const ATTEMPTS: usize = 6;

/// Queries that are planned, with the cuts of their streams and the rows of their views.
pub(super) struct Ready {
    /// It lacks the cuts of its views, if it is a query that this process may compute.
    pub(super) prepared: Prepared,
    pub(super) work: Work,
    pub(super) sources: Sources,
    pub(super) pages: BTreeMap<String, Pages>,
}

impl Ready {
    /// Gives a receipt the cuts of the views.
    pub(super) fn name_cuts(&self, receipt: &mut Receipt) {
        for (of, view) in receipt.cuts.iter_mut().zip(self.prepared.plan.views()) {
            let read = self.sources.catalog.views.get(&view.name).unwrap_or(view);
            of.cut.clone_from(&read.cut.hash);
        }
        if !receipt.cuts.is_empty() {
            receipt.summary = receipt.sentence();
        }
    }

    /// Checks that its job can outlast the session.
    pub(super) fn check_public(&self) -> Result<(), Error> {
        let message = "a detached query or a report can't read a temporary table or a system relation; run it with `cortado sql`, without --detach";
        if self.sources.has_private {
            Err(Error::coded(SqlState::UNSUPPORTED, message))
        } else {
            Ok(())
        }
    }

    /// Adds to a plan that writes what is left of its statement.
    pub(super) fn note_rest(&mut self, turn: Turn<'_>, rest: String) -> Result<(), Error> {
        if let Work::Write(write) = &mut self.work {
            write.rest = Some(rest);
        }
        let name = self.prepared.plan.name();
        self.prepared = prepare_again(turn, name, &self.work, &self.sources.catalog)?;
        Ok(())
    }
}

impl Session {
    pub(super) async fn query(
        &mut self,
        turn: Turn<'_>,
        query: &Query,
        answer: impl FnOnce(Rows) -> Answer,
    ) -> Result<Answer, Error> {
        let ready = self.ready(turn, PLAN, work_of(query)).await?;
        if self.options.detach {
            ready.check_public()?;
            let job = self.job_of(turn, ready).await?;
            return self
                .backend
                .detach(&job, Purpose::Query, turn.listener)
                .await
                .map(Answer::Detached);
        }
        self.rows(turn, ready).await.map(answer)
    }

    /// Plans queries under this name, and reads their streams.
    pub(super) async fn ready(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        work: Work,
    ) -> Result<Ready, Error> {
        let (shared, is_shared) =
            (Arc::clone(&self.shared), turn.sources.is_none() && self.backend.port().is_some());
        let hides_none = self.backend.temporary().objects().len() == 0;
        let mut outline = Plans::outline_of(&work).filter(|_| is_shared && hides_none);
        let expected = outline.as_ref().and_then(|outline| shared.plans.names(outline));
        let prepare = |catalog: &Catalog| match is_shared {
            true => shared.plans.prepare(name, &work, catalog),
            false => sql::prepare(name, &work, catalog),
        };
        for attempt in 0..ATTEMPTS {
            let lookup = if attempt == 0 { Lookup::Cached } else { Lookup::Fresh };
            let planned = self.plan(turn, lookup, expected.as_deref().unwrap_or_default(), prepare);
            let (prepared, mut sources) = planned.await?.ok_or_else(not_planned)?;
            if let Some(outline) = outline.take().filter(|_| expected.is_none()) {
                shared.plans.note_names(outline, &sources.catalog);
            }
            if attempt == 0 {
                turn.warn(prepared.plan.warnings());
            }
            let Some(port) = self.backend.port().filter(|_| !sources.all_streams().is_empty())
            else {
                return Ok(Ready { prepared, work, sources, pages: BTreeMap::new() });
            };
            if let Some(new) = self
                .block
                .iter()
                .flat_map(|of| &of.events)
                .find(|of| sources.all_streams().contains_key(&of.stream.job()))
            {
                return Err(Error::coded(
                    SqlState::UNSUPPORTED,
                    format!(
                        "a query would lack the events that this transaction has inserted into '{}'; COMMIT first",
                        new.stream.name
                    ),
                ));
            }
            if sources.needs_job() {
                port.caller().may(Right::Submit).map_err(|refusal| {
                    Error::Forbidden(format!("a query over files or events is a job: {refusal}"))
                })?;
                port.lengthen().await?;
            }
            let read = sources.read(
                (&port, &shared),
                &prepared.plan,
                &self.options.temporary,
                turn.listener,
            );
            if let Some(pages) = read.await? {
                let prepared = match work {
                    Work::Reports(_) if !sources.needs_job() => prepared,
                    _ => prepare_again(turn, name, &work, &sources.catalog)?,
                };
                self.warn_of_views(turn, &sources).await?;
                self.warn_of_misfits(turn, &sources, &prepared.plan).await?;
                return Ok(Ready { prepared, work, sources, pages });
            }
            self.backend.remote()?.forget_streams();
        }
        Err(Error::Unreachable(format!(
            "the query has begun {ATTEMPTS} times, and each time its stream's coordinator or definition has changed \
             before all rows were read. It is safe to try again"
        )))
    }

    /// Warns of the views whose definitions may not mean what they say.
    pub(super) async fn warn_of_views(
        &mut self,
        turn: Turn<'_>,
        sources: &Sources,
    ) -> Result<(), Error> {
        for (name, open) in &sources.views {
            turn.warn(outdated(name, &open.view).as_deref().into_iter());
        }
        self.warn_of_stale_joins(turn, sources).await
    }

    pub(super) async fn rows(&mut self, turn: Turn<'_>, ready: Ready) -> Result<Rows, Error> {
        let columns = columns_of(&ready.prepared);
        Ok(self.compute(turn, ready).await?.1.into_rows(columns))
    }
}

pub(super) fn prepare_again(
    turn: Turn<'_>,
    name: &str,
    work: &Work,
    catalog: &Catalog,
) -> Result<Prepared, Error> {
    sql::prepare(name, work, catalog).map_err(|unprepared| match unprepared {
        Unprepared::Wrong(error) => turn.script.mistake(&error),
        other => Error::Incomplete(other.to_string()),
    })
}
