//! Computes the parts of a statement.

use cortado_engine::blocks::Written;
use cortado_engine::sql::{Choice, Declared, Misfit, Origin, SqlState, StoredColumn, Work};
use cortado_protocol::catalog::{ObjectKind, Stripes};
use cortado_protocol::content_hash;
use cortado_protocol::part::PartId;

use super::{OwnLoad, PLAN, Session, Turn};
use crate::error::Error;
use crate::job::Job;
use crate::kind::Kind;
use crate::listener::{Event, Unresumable};
use crate::rejects::check_accepted;
use crate::system::Layout;
use crate::tables::{Step, Table};

impl Session {
    /// The table that a statement changes. The transaction depends on these of its rows.
    pub(super) async fn target(
        &mut self,
        turn: Turn<'_>,
        name: &str,
        rows: Stripes,
    ) -> Result<Table, Error> {
        if let Some(found) =
            self.backend.resolve(name).await?.filter(|of| of.exists && of.kind == ObjectKind::Table)
        {
            self.check_owner(turn, name, &found)?;
            return self.backend.table(found.id, rows).await;
        }
        let message = match self.backend.kind_of(name).await? {
            Some(Kind::Stream) => {
                format!("'{name}' is a stream; DELETE FROM {name} removes its events")
            }
            Some(Kind::View) => {
                format!("'{name}' is a view; only the events of its stream change its rows")
            }
            Some(Kind::PlainView) => format!("'{name}' is a view; change the tables that it reads"),
            None if Layout::named(name).is_some() => {
                format!("'{name}' is a system relation, which can only be read")
            }
            _ => {
                return Err(Error::coded(
                    SqlState::UNDEFINED_TABLE,
                    self.missing(Kind::Table, name).await?,
                ));
            }
        };
        Err(Error::coded(SqlState::WRONG_KIND, message))
    }

    /// The id of the statement's new rows.
    pub(super) async fn load_id(&mut self) -> Result<PartId, Error> {
        match self.intake.load {
            Some(load) => Ok(load),
            None => self.backend.new_id().await,
        }
    }

    /// Computes a step, and widens the columns of its table. The first step with new rows has the id of their load.
    pub(super) async fn write(
        &mut self,
        turn: Turn<'_>,
        table: &mut Table,
        Step { mut write, sources }: Step,
    ) -> Result<Written, Error> {
        self.backend.require_catalog().await?;
        let first = match write.origin {
            Origin::New(load) if !turn.is_aside && self.intake.load.is_none() => {
                Some(*self.intake.load.insert(load))
            }
            _ => None,
        };
        write.writer = first.unwrap_or(self.backend.new_id().await?);
        write.slots = self.backend.terms().await?.0;
        let turn = Turn { sources: Some(&sources), ..turn };
        let name = match write.origin {
            Origin::New(_) => &table.name,
            Origin::Changed(_) => PLAN,
            Origin::Merged => "compaction",
        };
        let mut ready = self.ready(turn, name, Work::Write(Box::new(write))).await?;
        let unresumable = Unresumable(turn.listener);
        let turn = match self.make_resumable(turn, table, &mut ready).await? {
            true => turn,
            false => Turn { listener: &unresumable, ..turn },
        };
        let (prepared, done) =
            self.compute(turn, ready).await.map_err(|error| with_digits(error, table))?;
        check_accepted(&done.receipt)?;
        for files in done.receipt.tables.iter().take(prepared.plan.tables().len()) {
            self.intake.files =
                self.intake.files.wrapping_add(content_hash(files.content_hash.as_bytes()));
        }
        let written: Written = done.loaded()?;
        if let Some(column) = written
            .misfits
            .iter()
            .find(|(_, of)| *of == Misfit::TooLong)
            .and_then(|(at, _)| table.columns.get(*at))
            && self.variables.settings().has(Choice::StrictLength)
        {
            return Err(Error::coded(
                SqlState::TOO_LONG,
                format!(
                    "a text is too long for the column '{}', which is {}",
                    column.name,
                    column.type_name()
                ),
            ));
        }
        if let Some(load) = first.filter(|_| {
            self.keeps
                && table.temporary.is_none()
                && done.job.is_none()
                && self.block.is_none()
                && self.backend.port().is_some()
        }) {
            let job = Job { owner: table.owner.clone(), ..Job::without_files(prepared) };
            let spec = job.spec(load.job(), written.rows.slots);
            self.own_load = Some(OwnLoad { spec, receipt: done.receipt, result: Vec::new() });
        }
        match table.temporary {
            Some(_) => {
                self.backend.keep_temporary(&written, done.blocks, &self.options.temporary).await?
            }
            None => self.backend.keep(done.blocks).await?,
        }
        table.widen(&written.columns).map(|()| written)
    }
}

/// Warns of the values that did not fit their columns.
pub(super) fn warn(turn: Turn<'_>, table: &Table, misfits: &[(usize, Misfit)]) {
    for (column, misfit) in
        misfits.iter().filter_map(|(at, misfit)| Some((table.columns.get(*at)?, *misfit)))
    {
        turn.listener.tell(Event::Warning(&warning(&table.name, column, misfit)));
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
    let limited = table
        .columns
        .iter()
        .filter(|of| !of.is_dropped() && matches!(of.declared, Some(Declared::Digits(_))));
    let limits = Vec::from_iter(
        limited.map(|of| format!("{} for the column '{}'", of.type_name(), of.name)),
    );
    match error
        .to_string()
        .strip_suffix(&SqlState::OUT_OF_RANGE.tag(""))
        .filter(|_| !limits.is_empty())
    {
        Some(why) => Error::Ended(
            SqlState::OUT_OF_RANGE.tag(format!("{why}. The table has {}", limits.join(", "))),
        ),
        None => error,
    }
}
