//! Runs small transactions in [groups](crate::shared::group). A block joins at its `COMMIT`, by running again.
//!
//! A group has only successes. A transaction that fails in one, or needs more than brief plans, leaves no trace there and
//! runs alone.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::{SqlState, Statement};
use cortado_protocol::JobId;
use cortado_protocol::catalog::Footprint;
use cortado_sdk::Error;

use super::block::Block;
use super::{Call, Session};
use crate::Answer;
use crate::listener::Notices;
use crate::runner::Intake;
use crate::shared::group::{Lead, Outcome, Queue, Subject, Turn};
use crate::statements::tables::compaction::{compact_crowded, squash_parts};

/// Most groups that a transaction joins.
const ATTEMPTS: usize = 8;
/// After so many conflicts it reserves its keys.
const OPTIMISTIC: usize = 2;
/// Most statements of a small block.
const STATEMENTS: usize = 16;
/// How long it waits for a turn before it runs alone.
const PATIENCE: Duration = Duration::from_secs(1);

/// A block that runs again, and the keys that it has changed the first time.
type Replayed<'b> = (&'b Block, &'b Footprint);

/// What a transaction does after a turn.
enum Next {
    /// It is committed. The leader also has the tables whose compaction is behind.
    Answer(Answer, Vec<JobId>),
    Again,
    /// Its group has lost a conflict. It has changed these keys.
    Retry(Footprint),
    /// Others queue for these keys.
    Queue(Footprint),
    Alone,
}

impl Session {
    /// Commits a statement in a group; `None` if it has to run alone.
    pub(super) async fn autocommit_in_group(
        &mut self,
        call: Call<'_>,
    ) -> Result<Option<Answer>, Error> {
        let Some(subject) = self.subject_of(call.statement()) else { return Ok(None) };
        self.commit_in_group(call, None, subject).await
    }

    /// The same for a block. Its own transaction stays as it is.
    pub(super) async fn commit_block_in_group(
        &mut self,
        call: Call<'_>,
        block: &Block,
    ) -> Result<Option<Answer>, Error> {
        let ran = block.repeatable().filter(|ran| ran.len() <= STATEMENTS).unwrap_or_default();
        let Some(subject) = self.subject_of(ran.iter().map(|ran| &ran.script.statements()[ran.at]))
        else {
            return Ok(None);
        };
        let sibling = self.txn.sibling();
        let own = std::mem::replace(&mut self.txn, sibling);
        let answer = self.commit_in_group(call, Some((block, &own.changed_keys())), subject).await;
        self.txn = own;
        answer
    }

    /// `None` unless these statements may be a small transaction.
    fn subject_of<'s>(
        &self,
        statements: impl IntoIterator<Item = &'s Statement>,
    ) -> Option<Subject> {
        let mut names = BTreeSet::new();
        for statement in statements {
            match statement {
                Statement::With(with) => {
                    names.extend(with.parts().filter_map(|part| part.statement.target()))
                }
                Statement::Insert(_)
                | Statement::Change(_)
                | Statement::Query(_)
                | Statement::Set(..) => names.extend(statement.target()),
                _ => return None,
            }
        }
        let may_join = !names.is_empty()
            && self.env.is_plain()
            // The leader of a group commits without asking the clients of the members.
            && self.runner.client().is_none()
            && self.env.idempotency_key.is_none()
            && self.txn.may_join_group();
        may_join.then(|| Subject::Names(names.into_iter().map(str::to_owned).collect()))
    }

    async fn commit_in_group(
        &mut self,
        call: Call<'_>,
        block: Option<Replayed<'_>>,
        mut subject: Subject,
    ) -> Result<Option<Answer>, Error> {
        let mut conflicts = 0;
        for _ in 0..ATTEMPTS {
            let notices = Notices::default();
            let next = self.take_turn(Call { listener: &notices, ..call }, block, &subject).await;
            self.txn.end();
            self.txn.free().await;
            match next {
                Ok(Next::Answer(answer, crowded)) => {
                    notices.pass_on(call.listener);
                    compact_crowded(&mut self.lend(call), crowded).await;
                    return Ok(Some(answer));
                }
                Ok(Next::Again) => {}
                Ok(Next::Retry(_)) if conflicts + 1 < OPTIMISTIC => conflicts += 1,
                Ok(Next::Retry(keys) | Next::Queue(keys)) => match Subject::of(&keys) {
                    Some(keys) if keys != subject => subject = keys,
                    _ => break,
                },
                // Another attempt would wait as long again, or repeat a commit.
                Err(error) if !error.is_stale() && is_final(&error) => return Err(error),
                Ok(Next::Alone) | Err(_) => break,
            }
        }
        Ok(None)
    }

    async fn take_turn(
        &mut self,
        call: Call<'_>,
        block: Option<Replayed<'_>>,
        subject: &Subject,
    ) -> Result<Next, Error> {
        let port = Arc::clone(&self.txn.remote()?.port);
        port.step_aside().await?;
        let queue = self.txn.shared().queue(port.caller(), subject);
        let _present = queue.enter();
        let patience =
            self.env.variables.lock_timeout().map_or(PATIENCE, |limit| limit.min(PATIENCE));
        let Ok(mut turn) = tokio::time::timeout(patience, queue.turn()).await else {
            return Ok(Next::Alone);
        };
        let open = turn.open.as_ref().map(|group| Arc::clone(&group.fate));
        let is_serial = matches!(subject, Subject::Keys(_)) || turn.is_serial();
        if is_serial && !turn.await_previous(patience).await {
            return Ok(Next::Alone);
        }
        let (block, expected) = block.unzip();
        if expected.is_some_and(|keys| turn.is_writing(keys)) {
            return Ok(await_next_draft(turn, patience).await);
        }
        self.txn
            .enter_group(turn.open.as_ref().map(|group| &group.draft), subject.reserved())
            .await?;
        let answer = match self.run_on_draft(call, block).await {
            Ok(Some(answer)) => answer,
            Err(error) if error.is_stale() || is_final(&error) => return Err(error),
            // The earlier members may be the reason. It must not overtake them, and spoil their commit.
            Ok(None) | Err(_) => {
                drop(turn);
                if let Some(group) = open {
                    let _ = tokio::time::timeout(patience, group.outcome()).await;
                }
                return Ok(Next::Alone);
            }
        };
        // The leader checks only its own time.
        self.txn.check_clock().await?;
        let keys = self.txn.changed_keys();
        if matches!(subject, Subject::Names(_)) && self.txn.remote()?.catalog.is_contended(&keys) {
            return Ok(Next::Queue(keys));
        }
        if turn.previous.as_ref().is_some_and(|(_, written)| self.txn.depends_on(written)) {
            return Ok(await_next_draft(turn, patience).await);
        }
        let (fate, ids) = self.txn.join_group(&mut turn.open);
        let crowded = match open {
            None => Box::pin(self.lead(call, &queue, (Lead(Arc::clone(&fate)), turn))).await?,
            Some(_) => {
                drop(turn);
                Vec::new()
            }
        };
        let outcome = fate.outcome().await;
        self.txn.leave_group(&outcome);
        Ok(match outcome {
            Outcome::Committed => Next::Answer(answer, crowded),
            Outcome::Unknown(why) => return Err(Error::Unreachable(why)),
            Outcome::Conflict => Next::Retry(keys),
            Outcome::Again(taken) if ids.is_disjoint(&taken) => Next::Again,
            Outcome::Again(_) | Outcome::Refused => Next::Alone,
        })
    }

    /// `None` if a statement of a block gives another answer there.
    async fn run_on_draft(
        &mut self,
        call: Call<'_>,
        block: Option<&Block>,
    ) -> Result<Option<Answer>, Error> {
        self.runner.begin_statement(Intake::default());
        match block {
            Some(block) if self.replay(block).await? => {
                self.check_deferred(call).await.map(|()| Some(Answer::Committed))
            }
            Some(_) => Ok(None),
            None => self.run(call).await.map(Some),
        }
    }

    /// Closes its group, and sends the commit. Returns the tables whose compaction is behind.
    async fn lead(
        &mut self,
        call: Call<'_>,
        queue: &Queue,
        (lead, turn): (Lead, Turn),
    ) -> Result<Vec<JobId>, Error> {
        let group = queue.gather(turn, PATIENCE).await.ok_or_else(Error::unexpected)?;
        let (members, lookups) = (group.members, self.txn.take_draft(group));
        squash_parts(&mut self.lend(call), members)
            .await
            .inspect_err(|_| lead.tell(Outcome::Refused))?;
        let crowded = self.txn.crowded_tables();
        self.txn.commit_group(lead, lookups).await.map(|()| crowded)
    }
}

/// Without an open group it keeps the turn, since those behind it are likely to need the same keys.
async fn await_next_draft(mut turn: Turn, patience: Duration) -> Next {
    turn.note_contention();
    let is_in_time = match turn.open.as_ref().map(|group| Arc::clone(&group.fate)) {
        None => turn.await_previous(patience).await,
        Some(open) => {
            drop(turn);
            tokio::time::timeout(patience, open.closed()).await.is_ok()
        }
    };
    if is_in_time { Next::Again } else { Next::Alone }
}

fn is_final(error: &Error) -> bool {
    matches!(error, Error::Unreachable(_)) || error.code() == SqlState::LOCKED
}
