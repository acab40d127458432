//! Computes the parts of a statement.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{
    Choice, Declared, Misfit, Origin, Privileges, SqlState, StoredColumn, StoredTable, Work,
};
use cortado_protocol::catalog::{CatalogRequest, Fate};
use cortado_protocol::part::PartId;
use cortado_protocol::rights::Right;
use cortado_protocol::{JobId, content_hash};
use cortado_sdk::Error;

use super::ready::Ready;
use super::{OwnLoad, Runner};
use crate::context::Keeping;
use crate::context::work::PLAN;
use crate::job::Job;
use crate::listener::Unresumable;
use crate::tables::{Step, Table};
use crate::{Kind, Run, StatementContext, Transaction};
use cortado_rights::Target;

impl Run<'_> {
    /// The id of the statement's new rows.
    pub(crate) async fn load_id(&mut self) -> Result<PartId, Error> {
        match self.runner.intake.load {
            Some(load) => Ok(load),
            None => self.txn.new_id().await,
        }
    }

    /// Computes a step, and widens the columns of its table. The first step with new rows has the id of their load.
    pub(crate) async fn write(
        &mut self,
        table: &mut Table,
        Step { mut write, sources, searched, .. }: Step,
    ) -> Result<Written, Error> {
        if self.txn.principal().caller.may_with(Right::Change, &table.owner).is_err() {
            self.txn.veil();
            let target =
                Target { kind: Kind::Table, id: table.id, name: &table.name, keeper: &table.owner };
            let may_read = self.txn.access().await?.privileges(target).contains(Privileges::SELECT);
            if !may_read && !matches!(write.origin, Origin::New(_)) {
                self.txn.hide_rows();
            }
        }
        let first = match write.origin {
            // No id stands for the rows of several changes.
            _ if self.cx.with.is_some() => None,
            Origin::New(load) if !self.cx.is_aside && self.runner.intake.load.is_none() => {
                Some(*self.runner.intake.load.insert(load))
            }
            _ => None,
        };
        write.writer = first.unwrap_or(self.txn.new_id().await?);
        write.slots = self.txn.slots().await?;
        let cx = StatementContext { sources: Some(&sources), ..self.cx };
        let name = match write.origin {
            Origin::New(_) => &table.name,
            Origin::Changed(_) => PLAN,
            Origin::Merged => "compaction",
        };
        let work = Work::Write(Box::new(write));
        let kept = first.filter(|_| {
            cx.env.keeping != Keeping::Nothing
                && !self.txn.is_veiled()
                && table.temporary.is_none()
                && !cx.is_in_block
                && self.txn.port().is_some()
        });
        let brief = match kept.is_none() && table.temporary.is_none() && !table.columns.is_empty() {
            true => self.with(cx).brief_parts(&work, searched.zip(Some(table))).await?,
            false => None,
        };
        let written = match brief {
            Some(written) => written,
            None => {
                Box::pin(self.with(cx).write_in_stages(table, (name, work), searched, kept)).await?
            }
        };
        check_values(cx, table, &written)?;
        table.widen(&written.columns).map(|()| written)
    }

    /// If this process computes the load that is `kept`, it leaves a kept result.
    async fn write_in_stages(
        &mut self,
        table: &Table,
        (name, work): (&str, Work),
        searched: Option<&str>,
        kept: Option<PartId>,
    ) -> Result<Written, Error> {
        let (cx, mut ready) = (self.cx, self.ready(name, work).await?);
        if let Some(name) = searched {
            let keys = self.txn.keys_read(
                &ready.prepared.plan,
                table,
                cx.sources.and_then(|all| all.get(name)),
            );
            self.note_search(table.id, keys).await?;
        }
        let unresumable = Unresumable(cx.listener);
        let cx = match self.with(cx).make_resumable(table, &mut ready).await? {
            true => cx,
            false => StatementContext { listener: &unresumable, ..cx },
        };
        let (prepared, done) =
            self.with(cx).compute(ready).await.map_err(|error| with_digits(error, table))?;
        for files in done.receipt.tables.iter().take(prepared.plan.tables().len()) {
            self.runner.intake.files =
                self.runner.intake.files.wrapping_add(content_hash(files.content_hash.as_bytes()));
        }
        let written: Written = done.loaded()?;
        if let Some(load) = kept.filter(|_| done.job.is_none() && !self.txn.is_veiled()) {
            let job = Job { owner: table.owner.clone(), ..Job::without_files(prepared) };
            let spec = job.spec(load.job(), written.rows.slots);
            self.runner.own_load =
                Some(OwnLoad { spec, receipt: done.receipt, result: Vec::new() });
        }
        match table.temporary {
            Some(_) => self.txn.keep_temporary(&written, done.blocks, cx.folder()).await?,
            None => self.txn.keep(done.blocks).await?,
        }
        Ok(written)
    }

    /// Notes the rest of a statement in its plan, with the tables and views that it reads. Returns whether the statement
    /// can be resumed.
    async fn make_resumable(&mut self, table: &Table, ready: &mut Ready) -> Result<bool, Error> {
        let plan = &ready.prepared.plan;
        // Another session would finish the statement without this one's tables.
        let is_alone =
            self.cx.is_alone() && table.temporary.is_none() && !ready.sources.has_private;
        // Nobody would get the rows of its `RETURNING`.
        let is_alone = is_alone && self.cx.statement().is_none_or(|own| own.returning().is_none());
        let has_user = self.txn.port().is_some_and(|port| port.can_resume());
        let Some(rest) = self.cx.rest.filter(|_| is_alone && has_user && !plan.tables().is_empty())
        else {
            return Ok(false);
        };
        self.txn.confirmed_version().await?;
        let is_own = |read: &StoredTable| read.name == table.name && read.owner == table.owner;
        let reads_own = plan.stored().iter().any(is_own);
        let touched = self.txn.catalog().await?.touched();
        let reads = Vec::from_iter(touched.filter(|id| reads_own || *id != table.id));
        if let Work::Write(write) = &mut ready.work {
            write.rest = Some(serde_json::json!((rest, reads, self.cx.settings())).to_string());
        }
        ready.prepare_again(self.cx)?;
        let writer = self.load_id().await?.job();
        self.txn.catalog().await?.close(writer);
        self.runner.intake.is_resumable = true;
        Ok(true)
    }
}

impl Runner {
    /// Gives up the rows of a resumable statement that has failed. The statement must not run again if another client has
    /// finished it.
    pub(crate) async fn give_up(&self, txn: &mut Transaction, error: Error) -> Error {
        let writer = self.intake.load.filter(|_| self.intake.is_resumable).map(|id| id.job());
        let (Some(writer), Some(remote)) = (writer, txn.cluster()) else { return error };
        if matches!(error, Error::Unreachable(_)) {
            return error;
        }
        let fate = async {
            remote.catalog.ask(CatalogRequest::Abort(writer)).await?;
            remote.catalog.fate(writer).await
        };
        match fate.await {
            Ok(Fate::Committed) => Error::conflict(format!(
                "another client has resumed the job {writer} and stored its rows; do not run the statement again"
            )),
            Ok(Fate::Unknown) if error.is_stale() => forgotten(writer),
            Err(unreachable) if error.is_stale() => unreachable,
            _ => error,
        }
    }
}

/// Whether a misfit fails its statement. A load can't have such a one: the cluster commits that by itself.
pub(crate) fn is_refused(cx: StatementContext<'_>, misfit: Misfit) -> bool {
    match misfit {
        Misfit::TooLong => cx.settings().has(Choice::StrictLength),
        Misfit::LostTime => cx.settings().has(Choice::StrictCasts),
        Misfit::Widened(_) | Misfit::Rounded => false,
    }
}

/// Fails if a statement has met a misfit that is refused.
pub(crate) fn check_values(
    cx: StatementContext<'_>,
    table: &Table,
    written: &Written,
) -> Result<(), Error> {
    let mut refused = written.misfits.iter().filter(|(_, misfit)| is_refused(cx, *misfit));
    let Some((column, misfit)) =
        refused.find_map(|(at, misfit)| Some((table.columns.get(*at)?, *misfit)))
    else {
        return Ok(());
    };
    let (name, ty) = (&column.name, column.type_name());
    Err(match misfit {
        Misfit::TooLong => Error::coded(
            SqlState::TOO_LONG,
            format!("a text is too long for the column '{name}', which is {ty}"),
        ),
        _ => Error::coded(
            SqlState::INVALID_TIME,
            format!(
                "the column '{name}' has dates only because its first rows had, and would lose times of day; ALTER TABLE … \
             ALTER COLUMN … TYPE timestamp keeps them, and a cast to date leaves them out"
            ),
        ),
    })
}

/// Warns of the values that did not fit their columns.
pub(crate) fn warn_of_values(cx: StatementContext<'_>, table: &Table, misfits: &[(usize, Misfit)]) {
    for (column, misfit) in
        misfits.iter().filter_map(|(at, misfit)| Some((table.columns.get(*at)?, *misfit)))
    {
        cx.warn(&warning(&table.name, column, misfit));
    }
}

fn warning(table: &str, column: &StoredColumn, misfit: Misfit) -> String {
    let (name, ty) = (&column.name, column.type_name());
    let what = match misfit {
        Misfit::Widened(_) => {
            "records no declared scale, and now keeps the further digits of the new values"
                .to_owned()
        }
        Misfit::Rounded => {
            format!("is {ty}, so some values were rounded; a cast in the query ends this warning")
        }
        Misfit::TooLong => format!("is {ty}, and has got longer texts; they are stored whole"),
        Misfit::LostTime => {
            "has dates, so the times of day were left out; a cast in the query ends this warning"
                .to_owned()
        }
    };
    format!("the column '{name}' of the table '{table}' {what}")
}

/// Adds the declared digits of a table to the error for a number that is too large.
fn with_digits(error: Error, table: &Table) -> Error {
    let limited = table.columns.iter().filter(|column| {
        !column.is_dropped() && matches!(column.declared, Some(Declared::Digits(_)))
    });
    let limits = Vec::from_iter(
        limited.map(|column| format!("{} for the column '{}'", column.type_name(), column.name)),
    );
    let why = error.diagnostic();
    if limits.is_empty() || why.code != Some(SqlState::OUT_OF_RANGE) {
        return error;
    }
    Error::Ended(why.reworded(|why| format!("{why}. The table has {}", limits.join(", "))))
}

pub(crate) fn forgotten(job: JobId) -> Error {
    Error::Ended(SqlState::OUTCOME_UNKNOWN.with(format!(
"the statement of job {job} has ended long ago; `cortado explain {job}` says whether a table has its rows"
)))
}
