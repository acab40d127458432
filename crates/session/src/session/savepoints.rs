//! `SAVEPOINT`, `RELEASE` and `ROLLBACK TO`.

use cortado_engine::sql::SqlState;

use super::{Block, Savepoint, Session};
use crate::answer::Answer;
use crate::error::Error;

/// Most savepoints of a transaction that are not released.
const SAVEPOINTS: usize = 1_000;

impl Session {
    fn open_block(&mut self) -> Result<&mut Block, Error> {
        self.block.as_mut().ok_or_else(|| {
            Error::coded(
                SqlState::NO_TRANSACTION,
                "a savepoint needs a transaction; write BEGIN first",
            )
        })
    }

    pub(super) async fn save(&mut self, name: &str) -> Result<Answer, Error> {
        let (tables, variables) = (self.backend.save().await?, self.variables.clone());
        let Block { savepoints, events, .. } = self.open_block()?;
        if savepoints.len() >= SAVEPOINTS {
            return Err(Error::coded(
                SqlState::LIMIT,
                format!("a transaction has at most {SAVEPOINTS} savepoints; RELEASE some"),
            ));
        }
        savepoints.push(Savepoint {
            name: name.to_owned(),
            tables,
            variables,
            events: events.clone(),
        });
        Ok(Answer::Set)
    }

    /// Removes a savepoint and all later ones.
    fn take_savepoint(&mut self, name: &str) -> Result<Savepoint, Error> {
        let all = &mut self.open_block()?.savepoints;
        let found =
            all.iter().rposition(|of| of.name == name).and_then(|at| all.drain(at..).next());
        found.ok_or_else(|| {
            Error::coded(SqlState::NO_SUCH_SAVEPOINT, format!("there is no savepoint '{name}'"))
        })
    }

    pub(super) fn release(&mut self, name: &str) -> Result<Answer, Error> {
        self.take_savepoint(name).map(|_| Answer::Set)
    }

    pub(super) fn roll_back_to(&mut self, name: &str) -> Result<Answer, Error> {
        let (savepoint, block) = (self.take_savepoint(name)?, self.open_block()?);
        block.savepoints.push(savepoint.clone());
        block.events = savepoint.events;
        self.variables = savepoint.variables;
        self.backend.rewind(savepoint.tables);
        Ok(Answer::Set)
    }
}
