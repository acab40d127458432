//! The attempts under one idempotency key. The serial model gets them as one transaction, so a second effect fails it.

use cortado_sdk::terms;

use super::answer::Answer;
use super::events::OnEvents;
use super::model::Statement;
use super::script::{Intent, Scope};
use super::serial::{Effect, Observed};
use super::tables::Action;

pub(super) struct Keyed {
    pub(super) key: String,
    /// The first attempt with an unknown outcome, until one is known to have committed.
    pub(super) open: Option<Observed>,
    pub(super) is_committed: bool,
}

impl Keyed {
    /// A new key, if it covers all answers of the transaction.
    pub(super) fn of(intent: &Intent, scope: Scope) -> Option<Self> {
        let Intent::Run(statements) = intent else { return None };
        let is_covered = |statement: &Statement| match statement {
            Statement::Table(_, Action::Charge { returns, .. }) => !returns,
            Statement::Table(..) => statement.is_change(),
            _ if scope == Scope::Tables => false,
            Statement::Stream(_, OnEvents::Insert(_) | OnEvents::Upsert(_)) => true,
            // Only their answers tell whether their events were retired.
            Statement::Stream(_, OnEvents::Add(..) | OnEvents::Delete(_)) => statements.len() == 1,
            _ => false,
        };
        let new = || Self { key: terms::random().to_string(), open: None, is_committed: false };
        statements.iter().all(is_covered).then(new)
    }

    /// What the history gets of something that an attempt has seen.
    pub(super) fn sift(&mut self, mut seen: Observed) -> Result<Option<Observed>, String> {
        let has_failed = seen.answers.iter().any(|(_, answer)| answer.is_error());
        Ok(match seen.effect {
            _ if self.is_committed && has_failed => {
                return Err(format!("a key is committed, and its repeat gives {seen:?}"));
            }
            _ if self.is_committed => None,
            // Recalled answers are those of an earlier moment.
            Effect::None => (self.open.is_none() || has_failed).then_some(seen),
            Effect::Unknown => {
                seen.answers.iter_mut().for_each(|(_, answer)| *answer = Answer::Unheard);
                self.open.get_or_insert(seen);
                None
            }
            Effect::Committed => {
                self.is_committed = true;
                if let Some(first) = self.open.take() {
                    seen.during = *first.during.start()..=*seen.during.end();
                    // A block may have answered before its `COMMIT` finds the key.
                    if seen.answers.len() > 1 {
                        seen.answers = first.answers;
                    }
                }
                Some(seen)
            }
        })
    }
}
