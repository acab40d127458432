//! `DESCRIBE`, `SHOW TABLES` and `EXPLAIN`.

use std::collections::BTreeSet;

use cortado_engine::Type;
use cortado_engine::sql::{self, Prepared, Query, TEMPORARY};
use cortado_protocol::catalog::{ObjectKind, Stripes};

use super::{Lookup, PLAN, Session, Turn, columns_of, not_planned, work_of};
use crate::Error;
use crate::answer::{Answer, Stage};
use crate::listener::Event;
use crate::rows::{Rows, type_name};

impl Session {
    pub(super) async fn describe(
        &mut self,
        turn: Turn<'_>,
        query: &Query,
    ) -> Result<Answer, Error> {
        let columns = columns_of(&self.plan_query(turn, query).await?).into_iter();
        let rows = columns.map(|(name, ty)| vec![Some(name), Some(type_name(ty))]);
        Rows::of(
            &self.options.temporary,
            &[("column_name", Type::Text), ("column_type", Type::Text)],
            rows,
        )
        .map(Answer::Rows)
    }

    pub(super) async fn show_tables(&mut self, turn: Turn<'_>) -> Result<Answer, Error> {
        let mut rows = Vec::new();
        self.backend.transaction().await?.read_names();
        let mut all = self.backend.all(ObjectKind::Table).await?;
        let temporary = self.backend.temporary().objects();
        all.extend(BTreeSet::from_iter(
            temporary.map(|of| (format!("{TEMPORARY}{}", of.name), of.id)),
        ));
        for (name, id) in all {
            let table = match self.backend.table(id, Stripes::ALL).await {
                Err(Error::Incomplete(why)) => {
                    turn.listener.tell(Event::Warning(&why));
                    rows.push(vec![Some(name), None, None, None, None, None]);
                    continue;
                }
                table => table?,
            };
            let counts = [
                table.stored().rows(),
                table.names().count() as u64,
                table.bytes(),
                table.content.counters.loads,
            ];
            let name = if table.temporary.is_some() { name } else { table.name };
            let row = [name, table.owner].into_iter().chain(counts.map(|of| of.to_string()));
            rows.push(row.map(Some).collect());
        }
        let texts = ["name", "owner"].map(|name| (name, Type::Text));
        let counts = ["rows", "columns", "bytes", "loads"].map(|name| (name, Type::Int));
        Rows::of(&self.options.temporary, &[&texts[..], &counts].concat(), rows).map(Answer::Rows)
    }

    pub(super) async fn explain(
        &mut self,
        turn: Turn<'_>,
        query: &Query,
        analyze: bool,
    ) -> Result<Answer, Error> {
        if !analyze {
            return Ok(Answer::Plan(stages_of(&self.plan_query(turn, query).await?)));
        }
        let ready = self.ready(turn, PLAN, work_of(query)).await?;
        let (prepared, mut done) = self.compute(turn, ready).await?;
        if let (Some(remote), Some(job)) =
            (self.backend.cluster(), done.job.filter(|job| !job.is_query()))
        {
            done.stages = remote.profile(job).await?;
        }
        if done.stages.is_empty() {
            let warning = "the job's coordinator has changed, so its rows and times are not known";
            turn.listener.tell(Event::Warning(warning));
        }
        let mut stages = stages_of(&prepared);
        for (stage, (rows, millis)) in stages.iter_mut().zip(done.stages) {
            (stage.rows, stage.millis) = (Some(rows), millis);
        }
        Ok(Answer::Plan(stages))
    }

    /// Plans a query that does not run.
    pub(super) async fn plan_query(
        &mut self,
        turn: Turn<'_>,
        query: &Query,
    ) -> Result<Prepared, Error> {
        let work = work_of(query);
        let planned =
            self.plan(turn, Lookup::Fresh, &[], |catalog| sql::prepare(PLAN, &work, catalog));
        Ok(planned.await?.ok_or_else(not_planned)?.0)
    }
}

fn stages_of(prepared: &Prepared) -> Vec<Stage> {
    prepared.plan.explain().into_iter().map(|text| Stage { text, ..Stage::default() }).collect()
}
