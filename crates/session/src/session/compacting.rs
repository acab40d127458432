//! Compaction and `VACUUM`. Each merge is a transaction of its own. It keeps the ids of rows, so it conflicts with no
//! statement that changes rows.

use std::collections::BTreeMap;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, ObjectKind, Stripes};
use cortado_protocol::part::Part;
use cortado_protocol::rights::Right;

use super::idempotency::kept_of;
use super::transactions::Attempts;
use super::{Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::listener::Event;
use crate::script::Script;
use crate::tables::{Table, compaction};

/// What a merge takes.
#[derive(Clone, Copy)]
enum Goal<'g> {
    Tier,
    Crowd,
    /// All masks, and parts that none of these merges has made.
    Purge(&'g [JobId]),
}

impl Session {
    /// The tables that need a compaction. `settled` keeps the versions at which the others were looked at.
    ///
    /// # Errors
    /// Like [`Requests::ask`](crate::Requests::ask).
    pub async fn due_tables(
        &mut self,
        settled: &mut BTreeMap<JobId, u64>,
    ) -> Result<Vec<JobId>, Error> {
        self.backend.end();
        let all: BTreeMap<_, _> = self
            .backend
            .transaction()
            .await?
            .objects()
            .filter(|of| of.kind == ObjectKind::Table)
            .map(|of| (of.id, of.changed))
            .collect();
        let (before, mut due) = (std::mem::take(settled), Vec::new());
        for (id, changed) in all {
            let is_settled = before.get(&id) == Some(&changed)
                || self
                    .backend
                    .object(id, Stripes::NONE)
                    .await
                    .is_ok_and(|of| !of.content.iter().any(compaction::is_due));
            match is_settled {
                true => drop(settled.insert(id, changed)),
                false => due.push(id),
            }
        }
        self.backend.end();
        Ok(due)
    }

    /// Merges some parts of a table, or all of them if many rows are deleted.
    ///
    /// # Errors
    /// Like [`Session::execute`]. The table keeps its rows in any case.
    pub async fn compact(&mut self, table: JobId) -> Result<(), Error> {
        let script = Script::default();
        let turn = Turn::new(&script, 0, &());
        let listed = self.backend.object(table, Stripes::NONE).await.ok().and_then(|of| of.content);
        match listed.is_some_and(|content| compaction::is_sparse(&content.parts)) {
            true => self.purge(turn, table).await,
            false => self.merge_for(turn, table, Goal::Tier).await.map(drop),
        }
    }

    /// Merges the small parts of tables whose compaction is behind. That slows their writers down.
    pub(super) async fn relieve(&mut self, turn: Turn<'_>, tables: Vec<JobId>) {
        for table in tables {
            if let Err(error) = self.merge_for(turn, table, Goal::Crowd).await {
                turn.listener.tell(Event::Warning(&format!(
                    "the change is stored, but a compaction after it has failed: {error}"
                )));
            }
        }
    }

    pub(super) async fn vacuum(
        &mut self,
        turn: Turn<'_>,
        name: Option<&str>,
    ) -> Result<Answer, Error> {
        self.begin_statement();
        self.backend.require_catalog().await?;
        Box::pin(self.warn_of_snapshots(turn, name)).await?;
        if self.vacuum_streams(turn, name).await? && name.is_some() {
            self.backend.end();
            return Ok(Answer::Vacuumed);
        }
        let tables = match name {
            Some(name) => vec![self.target(turn, name, Stripes::NONE).await?.id],
            None => {
                self.backend.all(ObjectKind::Table).await?.into_iter().map(|(_, id)| id).collect()
            }
        };
        for table in tables {
            self.purge(turn, table).await?;
        }
        self.backend.end();
        if let Some(remote) = self
            .backend
            .cluster()
            .filter(|of| name.is_none() && of.port.caller().may(Right::Operate).is_ok())
        {
            remote.catalog.ask(CatalogRequest::FreeUnlisted).await?;
        }
        Ok(Answer::Vacuumed)
    }

    /// Writes all rows of a table again.
    async fn purge(&mut self, turn: Turn<'_>, table: JobId) -> Result<(), Error> {
        let mut made = Vec::new();
        while let Some(part) = self.merge_for(turn, table, Goal::Purge(&made)).await? {
            made.push(part);
        }
        Ok(())
    }

    /// Returns the new part, if older ones are left.
    async fn merge_for(
        &mut self,
        turn: Turn<'_>,
        table: JobId,
        goal: Goal<'_>,
    ) -> Result<Option<JobId>, Error> {
        let mut attempts = Attempts::new(true);
        loop {
            let made = self.try_merge(turn, table, goal).await;
            if !self.again(&mut attempts, made.as_ref().err()).await? {
                return made;
            }
        }
    }

    async fn try_merge(
        &mut self,
        turn: Turn<'_>,
        id: JobId,
        goal: Goal<'_>,
    ) -> Result<Option<JobId>, Error> {
        if self.backend.transaction().await?.object(id).is_none() {
            return Ok(None);
        }
        // The rows of loads need their ids for good, before a merged part stores these.
        if self
            .backend
            .object(id, Stripes::NONE)
            .await?
            .content
            .is_some_and(|of| !of.loads.is_empty())
        {
            let table = self.backend.table(id, Stripes::NONE).await?;
            self.backend.transaction().await?.write(&table, Stripes::ALL);
            self.backend.commit().await?;
            self.backend.end();
        }
        let listed =
            self.backend.object(id, Stripes::NONE).await?.content.unwrap_or_default().parts;
        let parts = match goal {
            Goal::Tier => compaction::tier(&listed),
            Goal::Crowd => compaction::crowd(&listed),
            Goal::Purge(made) => compaction::purge(&listed, |part| !made.contains(&part.id)),
        };
        if parts.is_empty() {
            return Ok(None);
        }
        let mut table = self.backend.table(id, Stripes::NONE).await?;
        let part = self.merge(turn, &mut table, &parts).await?;
        let edit = self.backend.transaction().await?.write(&table, Stripes::NONE);
        edit.frees_loads = matches!(goal, Goal::Purge(_));
        self.backend.commit().await?;
        let is_left = |of: &Part| matches!(goal, Goal::Purge(made) if !made.contains(&of.id) && !parts.contains(of));
        Ok(listed.iter().any(is_left).then_some(part))
    }

    /// Puts one part and one mask in the place of these. Returns the id of that part.
    pub(super) async fn merge(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        parts: &[Part],
    ) -> Result<JobId, Error> {
        let written = self.write(turn.aside(), table, table.merge(parts, &kept_of(table))).await?;
        table.replace(parts, [written.rows, written.mask]);
        Ok(written.rows.id)
    }
}
