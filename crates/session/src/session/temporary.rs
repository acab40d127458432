//! The names of temporary tables, and what can't have such a table.

use cortado_engine::sql::{SqlState, TEMPORARY};
use cortado_protocol::rights::Right;

use super::{Session, Turn};
use crate::error::Error;
use crate::listener::Event;
use crate::sources::Sources;

/// Most temporary tables of a session.
const TABLES: usize = 256;

impl Session {
    /// Like [`Session::make_room`], for a temporary table.
    pub(super) fn make_temporary_room(
        &self,
        turn: Turn<'_>,
        name: &str,
        if_not_exists: bool,
        replaces: bool,
    ) -> Result<bool, Error> {
        self.backend.port().map_or(Ok(()), |port| port.caller().may(Right::Change))?;
        if self.options.detach {
            return Err(Error::coded(
                SqlState::UNSUPPORTED,
                "a temporary table ends with its session, so it takes no --detach",
            ));
        }
        let all = self.backend.temporary();
        match all.named(name) {
            None if all.objects().len() >= TABLES => Err(Error::coded(
                SqlState::LIMIT,
                format!("a session has at most {TABLES} temporary tables; DROP some"),
            )),
            Some(_) if if_not_exists => {
                turn.listener.tell(Event::Note(&format!(
                    "the temporary table '{name}' exists, and stays as it is"
                )));
                Ok(false)
            }
            _ if replaces => Ok(true),
            _ => self.check_free_temporary(name).map(|()| true),
        }
    }

    /// Fails if a temporary table has a name.
    pub(super) fn check_free_temporary(&self, name: &str) -> Result<(), Error> {
        let taken = |_| {
            let message = format!(
                "the temporary table '{name}' exists; choose another name, or DROP TABLE {name} first"
            );
            Err(Error::Conflict(SqlState::DUPLICATE_TABLE.tag(message)))
        };
        self.backend.temporary().named(name).map_or(Ok(()), taken)
    }

    /// Drops the temporary table with a name. Returns whether there was one.
    pub(super) async fn drop_temporary(&mut self, name: &str) -> Result<bool, Error> {
        let Some(id) = self.backend.temporary().named(name).map(|of| of.id) else {
            return Ok(false);
        };
        self.backend.transaction().await?.remove(id);
        Ok(true)
    }
}

/// Checks that a view reads only what outlasts the session.
pub(super) fn check_lasting(sources: &Sources) -> Result<(), Error> {
    match sources.catalog.stored.keys().find_map(|key| key.strip_prefix(TEMPORARY)) {
        Some(name) => Err(Error::coded(
            SqlState::UNSUPPORTED,
            format!(
                "a view can't read the temporary table '{name}'; copy it with CREATE TABLE … AS, or write public.{name} for what it hides"
            ),
        )),
        None => Ok(()),
    }
}
