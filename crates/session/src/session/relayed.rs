//! Both ends of a [relay](crate::relay).
//!
//! A member's statements all go to a node. Those of a client or a reader go there when they turn out to need schemas or grants. A
//! transaction then moves as a whole, and the session stays at the node for as long as that has a transaction or temporary tables.

use std::future::pending;

use cortado_engine::sql::{Lifetime, Parameter, SqlState, Statement, Variables};
use cortado_protocol::rights::Role;
use cortado_sdk::{Error, Reply};

use super::block::{Block, fingerprint};
use super::{Call, Session};
use crate::relay::{self, Outcome, Relay, Returned, Values};
use crate::remote::catalog::unknown_outcome;
use crate::{Answer, Event, Listener, Notices, Script};

impl Session {
    /// Whether the next statement goes to a node at once.
    pub(super) fn is_at_node(&self) -> bool {
        self.relay.is_some()
            || !self.txn.is_trusted() && self.txn.principal().caller.role == Role::Member
    }

    /// Runs a statement at a node, after those of its transaction.
    pub(super) async fn move_to_node(&mut self, call: Call<'_>) -> Result<Answer, Error> {
        let refused = |what: &str| {
            let message =
                format!("this statement needs schemas or grants, so a node runs it, and {what}");
            Err(Error::coded(SqlState::UNSUPPORTED, message))
        };
        if self.txn.temporary().objects().len() > 0 {
            return refused(
                "can't reach the temporary tables of this session; drop them first, or use psql",
            );
        }
        if self.env.options.detach {
            return refused("takes no --detach");
        }
        self.txn.end();
        self.txn.free().await;
        let Some(block) = self.block.take() else { return self.relay(call).await };
        self.block = Some(block.stand_in());
        let moved = Box::pin(self.move_block(call, &block)).await;
        if moved.is_err() {
            (self.relay, self.block) = (None, Some(block.stand_in()));
        }
        moved?;
        self.relay(call).await
    }

    /// Runs the statements of a block again at a node. Each has to give the answer that the caller has seen.
    async fn move_block(&mut self, call: Call<'_>, block: &Block) -> Result<(), Error> {
        let differs = || {
            let message = "this transaction has to go on at a node, where its earlier statements give other answers; nothing was stored, so run it again";
            Error::Conflict(SqlState::SERIALIZATION.with(message))
        };
        // An idempotency key belongs to one script, which has its own `BEGIN`.
        let begin = match self.env.idempotency_key {
            Some(_) => (call.script.clone(), block.at),
            None => {
                (Script::parse(if block.is_read_only { "BEGIN READ ONLY" } else { "BEGIN" })?, 0)
            }
        };
        (self.env.variables, self.block) = (block.variables.clone(), None);
        self.exchange(&begin.0, begin.1, Vec::new(), &()).await?;
        for ran in block.repeatable().ok_or_else(differs)? {
            let answer = self.exchange(&ran.script, ran.at, ran.parameters.clone(), &()).await?;
            if fingerprint(&answer)? != ran.answer {
                return Err(differs());
            }
        }
        Ok(())
    }

    pub(super) async fn relay(
        &mut self,
        Call { script, at, listener, .. }: Call<'_>,
    ) -> Result<Answer, Error> {
        if self.relay.is_none()
            && let Some(block) = &self.block
        {
            // The node has rolled it back.
            let ended = script
                .statements()
                .get(at)
                .filter(|end| matches!(end, Statement::Commit | Statement::Rollback));
            if ended.is_some() {
                (self.env.variables, self.block) = (block.variables.clone(), None);
            }
            let failed = || {
                Error::coded(
                    SqlState::FAILED_TRANSACTION,
                    "the transaction has failed, and is rolled back",
                )
            };
            return (ended == Some(&Statement::Rollback))
                .then_some(Answer::RolledBack)
                .ok_or_else(failed);
        }
        self.exchange(script, at, self.env.options.parameters.clone(), listener).await
    }

    /// Sends a statement, and takes over what it has done to the session. If this is given up, the node's session ends.
    async fn exchange(
        &mut self,
        script: &Script,
        at: usize,
        parameters: Vec<Parameter>,
        listener: &dyn Listener,
    ) -> Result<Answer, Error> {
        let has_failed = self.has_failed();
        self.fail_transaction();
        let (mut relay, variables) = match self.relay.take() {
            Some(relay) => (relay, None),
            None => {
                let channel = self.txn.remote()?.port.open_session().await?;
                (Relay { channel, script: None }, Some(initial_and_present(&self.env.variables)))
            }
        };
        let is_known = relay
            .script
            .replace(script.clone())
            .is_some_and(|last| std::ptr::eq(last.text(), script.text()));
        let (text, idempotency_key) =
            ((!is_known).then(|| script.text().to_owned()), self.env.idempotency_key.clone());
        let call = relay::Call { text, at, parameters, idempotency_key, variables, has_failed };
        let may_commit = script.statements().get(at).is_some_and(|statement| {
            *statement == Statement::Commit || statement.is_change() && self.block.is_none()
        });
        self.txn.remote()?.catalog.has_sent = may_commit;
        let (channel, folder) = (&mut *relay.channel, &self.env.options.temporary);
        let lost = |error: Error| {
            if may_commit { unknown_outcome(&error.diagnostic().message) } else { error }
        };
        relay::send(channel, &call).await.map_err(lost)?;
        let Returned { outcome, notices, variables, has_failed, has_temporary_tables, .. } =
            match relay::receive_returned(channel).await.map_err(lost)? {
                Ok(returned) => returned,
                Err(refusal) => {
                    // The node has not read the call.
                    self.relay =
                        call.variables.is_none().then_some(Relay { script: None, ..relay });
                    self.txn.remote()?.catalog.has_sent = false;
                    return Err(refusal);
                }
            };
        let answer = outcome.receive(channel, script, folder).await.map_err(lost)?;
        for (is_warning, text) in &notices {
            listener.tell(if *is_warning { Event::Warning(text) } else { Event::Note(text) });
        }
        if has_failed.is_none() {
            variables.apply(&mut self.env.variables, Lifetime::Session);
        }
        self.block =
            has_failed.map(|has_failed| Block::elsewhere(self.env.variables.clone(), has_failed));
        self.relay = (has_failed.is_some() || has_temporary_tables).then_some(relay);
        answer
    }

    /// Runs a statement that a client's session has sent, whose `script` is parsed. After dropping the future, call [`Session::cancel`].
    pub fn serve<'a>(
        &'a mut self,
        script: Result<Script, Error>,
        call: relay::Call,
    ) -> Reply<'a, Returned> {
        Box::pin(async move {
            for (values, lifetime) in
                call.variables.iter().flatten().zip([Lifetime::Initial, Lifetime::Session])
            {
                values.apply(&mut self.env.variables, lifetime);
            }
            if call.has_failed || script.is_err() {
                self.fail_transaction();
            }
            (self.env.options.parameters, self.env.idempotency_key) =
                (call.parameters, call.idempotency_key);
            (self.env.is_relayed, self.env.omits_receipts) = (true, true);
            self.runner.keep_results(false);
            let notices = Notices::default();
            let answer = match script {
                Ok(script) => self.execute_until(&script, call.at, &notices, pending()).await,
                Err(error) => Err(error),
            };
            if answer.is_err() {
                // The statement's own error says more.
                let _ = self.cancel().await;
            }
            let (outcome, rows) = Outcome::of(answer);
            Ok(Returned {
                outcome,
                notices: notices.take(),
                variables: Values::of(&self.env.variables),
                has_failed: self.block.as_ref().map(|block| block.has_failed),
                has_temporary_tables: self.txn.temporary().objects().len() > 0,
                rows,
            })
        })
    }
}

fn initial_and_present(variables: &Variables) -> [Values; 2] {
    let mut initial = variables.clone();
    initial.end(Lifetime::Session);
    [&initial, variables].map(Values::of)
}
