//! Runs statements. Those of one query, or up to a Sync, commit together.

use std::time::Instant;

use cortado_engine::sql::{Discarded, SqlState, Statement};
use cortado_session::{Answer, Notices, Rows, Script, Stage};
use pgwire::messages::response::{CommandComplete, EmptyQueryResponse, NoticeResponse};

use super::{Connection, tags};
use crate::failure::{Failure, fields};
use crate::values::Codec;

/// Whether no transaction can have a statement.
pub(super) fn stands_alone(statement: &Statement) -> bool {
    statement.changes_streams() || matches!(statement, Statement::Vacuum(_))
}

impl Connection {
    pub(super) fn script(&self, text: &str) -> Result<Script, Failure> {
        self.host.script(text).map_err(|error| Failure::of(error, text))
    }

    /// A simple query.
    pub(super) async fn query(&mut self, text: &str) -> Result<(), Failure> {
        let script = self.script(text)?;
        let (all, is_atomic) = (script.statements(), !script.statements().iter().any(stands_alone));
        if all.is_empty() {
            return self.wire.send(&EmptyQueryResponse::new());
        }
        if all.len() > 1 && !is_atomic && !self.session.is_in_transaction() {
            self.notice(true, "each of these statements commits by itself, because no transaction can take all of them back")?;
        }
        self.session.bind(Vec::new());
        for (at, statement) in all.iter().enumerate() {
            if is_atomic
                && at + 1 < all.len()
                && (statement.is_change()
                    || matches!(statement, Statement::Set(..) | Statement::Declare { .. }))
            {
                self.begin_implicit().await?;
            }
            if let Some(rows) = self.run(&script, at).await? {
                let codecs =
                    Vec::from_iter(rows.columns.iter().map(|(_, ty)| Codec::new(*ty, false)));
                self.describe_rows(&rows.columns, &rows.digits, &codecs)?;
                self.send_rows(statement, &mut rows.into_reader()?, &codecs, u64::MAX).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn begin_implicit(&mut self) -> Result<(), Failure> {
        if !self.session.is_in_transaction() {
            self.perform(&self.script("BEGIN")?, 0).await?;
            self.is_implicit = true;
        }
        Ok(())
    }

    pub(super) async fn end_implicit(&mut self) -> Result<(), Failure> {
        if std::mem::take(&mut self.is_implicit) {
            let end = if self.session.has_failed() { "ROLLBACK" } else { "COMMIT" };
            self.perform(&self.script(end)?, 0).await?;
        }
        Ok(())
    }

    /// Runs a statement. Returns its rows, or else tells the client that it is complete.
    pub(super) async fn run(
        &mut self,
        script: &Script,
        at: usize,
    ) -> Result<Option<Rows>, Failure> {
        let statement = &script.statements()[at];
        if *statement != Statement::Rollback {
            self.cancellation.check()?;
        }
        let answer = match statement {
            Statement::Copy { .. } => {
                let message = "COPY writes no file of a node; write TO STDOUT, or psql's \\copy";
                return Err(Failure::new(SqlState::FORBIDDEN, message));
            }
            Statement::Declare { is_held: false, .. } if !self.session.is_in_transaction() => {
                let message = "a cursor needs a transaction; send BEGIN first, or write WITH HOLD";
                return Err(Failure::new(SqlState::NO_TRANSACTION, message));
            }
            Statement::Begin { is_read_only: true } if self.is_implicit => {
                let message = "BEGIN READ ONLY must come before SET and any change";
                return Err(Failure::new(SqlState::IN_TRANSACTION, message));
            }
            Statement::Begin { .. } if std::mem::take(&mut self.is_implicit) => Answer::Began,
            Statement::Commit if self.session.has_failed() => {
                self.perform(&self.script("ROLLBACK")?, 0).await?
            }
            Statement::CopyIn(_, options) if !self.session.has_failed() => {
                self.receive(script, at, options).await?;
                self.perform(script, at).await?
            }
            _ => self.perform(script, at).await?,
        };
        let mut tag = tags::of_answer(statement, &answer);
        match (statement, answer) {
            (Statement::CopyOut(_, options), Answer::Rows(rows)) => {
                self.copy_out(rows, options).await?
            }
            (Statement::Declare { name, query, is_held }, Answer::Rows(rows)) => {
                self.declare(name, query, *is_held, rows)?
            }
            (Statement::Fetch(most, name), _) => return self.fetch(name, *most).await.map(Some),
            (Statement::Move(most, name), _) => {
                tag = tags::with_rows(statement, self.skip(name, *most).await?)
            }
            (Statement::Close(name), _) => {
                self.portal(name)?;
                self.portals.remove(name);
            }
            (_, Answer::Rows(rows)) => return Ok(Some(rows)),
            (_, Answer::Plan(stages)) => {
                let mut lines = self.session.new_rows(1)?;
                for (number, stage) in stages.iter().enumerate() {
                    let figures =
                        [(stage.rows, "rows"), (stage.millis, "ms")].map(|(count, unit)| {
                            count.map(|count| format!(", {count} {unit}")).unwrap_or_default()
                        });
                    format!("stage {number}{}\n{}", figures.concat(), stage.text)
                        .lines()
                        .try_for_each(|line| lines.push(&[Some(line.to_owned())]))?;
                }
                let mut rows = lines.finish()?;
                rows.columns = Stage::line_columns();
                return Ok(Some(rows));
            }
            (Statement::Discard(what), _) => self.discard(what)?,
            _ => {}
        }
        self.wire.send(&CommandComplete::new(tag)).map(|()| None)
    }

    fn discard(&mut self, what: &Discarded) -> Result<(), Failure> {
        match what {
            Discarded::Prepared(Some(name)) => {
                self.statement(name).map(|_| _ = self.prepared.remove(name))?
            }
            Discarded::Prepared(None) => self.prepared.clear(),
            Discarded::Portals => self.portals.clear(),
            Discarded::All => (self.prepared, self.portals) = Default::default(),
            Discarded::Variables | Discarded::Channels => {}
        }
        Ok(())
    }

    /// Has the session run a statement, and passes its warnings on.
    pub(super) async fn perform(&mut self, script: &Script, at: usize) -> Result<Answer, Failure> {
        let (began, notices) = (Instant::now(), Notices::default());
        self.list_cursors();
        let (asked, wire) = (self.cancellation.requested(), &mut self.wire);
        let statement = &script.statements()[at];
        let only_reads = statement.has_rows() && !statement.is_change()
            || matches!(statement, Statement::CopyOut(..) | Statement::Declare { .. });
        let cancelled = async {
            tokio::select! {
                () = asked => {}
                () = wire.closed(), if only_reads => {}
            }
        };
        let answer = Box::pin(self.session.execute_until(script, at, &notices, cancelled)).await;
        // Nobody could continue its job.
        let _ = self.session.cancel().await;
        if matches!(statement, Statement::Commit | Statement::Rollback) {
            self.end_portals(matches!(answer, Ok(Answer::Committed)));
        }
        self.is_implicit &= self.session.is_in_transaction();
        self.host.ran(script, at, began.elapsed(), answer.as_ref().err());
        for (is_warning, text) in notices.take() {
            self.notice(is_warning, &text)?;
        }
        answer.map_err(|error| Failure::of(error, script.text()))
    }

    pub(super) fn notice(&mut self, is_warning: bool, text: &str) -> Result<(), Failure> {
        let (severity, code) =
            match (self.session.variables().get("client_min_messages"), is_warning) {
                ("error", _) | ("warning", false) => return Ok(()),
                (_, true) => ("WARNING", "01000"),
                (_, false) => ("NOTICE", "00000"),
            };
        self.wire.send(&NoticeResponse::new(fields(severity, code, text)))
    }
}
