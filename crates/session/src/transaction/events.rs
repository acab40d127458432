//! The events that a transaction inserts into a stream. They wait for its commit.

use cortado_engine::sql::SqlState;
use cortado_sdk::Error;

use super::{NewEvents, Transaction};
use crate::streams::lines::Lines;
use crate::views::named::NamedStream;

impl Transaction {
    /// The stream that it has inserted into.
    pub(crate) fn pending_stream(&self) -> Option<&NamedStream> {
        self.events.as_ref().map(|events| &events.stream)
    }

    /// The lines that more events of a stream follow, if this schema set has checked them.
    pub(crate) fn pending_lines(
        &self,
        stream: &NamedStream,
        set: Option<u32>,
    ) -> Result<Option<Lines>, Error> {
        match &self.events {
            None => Ok(None),
            Some(earlier) if earlier.stream.job() != stream.job() => Err(not_atomic()),
            Some(earlier) if earlier.set != set => Err(Error::stale()),
            Some(earlier) => Ok(Some(earlier.lines.clone())),
        }
    }

    /// Keeps events until the commit. They begin with the [pending lines](Self::pending_lines).
    pub(crate) fn hold_events(&mut self, events: NewEvents) {
        self.events = Some(events);
    }

    pub(crate) const fn take_events(&mut self) -> Option<NewEvents> {
        self.events.take()
    }

    /// Fails if it has changed both a stream and the catalog.
    pub(crate) fn check_atomic(&self) -> Result<(), Error> {
        match (&self.events, &self.catalog) {
            (Some(_), Some(catalog)) if catalog.commit().is_some() => Err(not_atomic()),
            _ => Ok(()),
        }
    }
}

fn not_atomic() -> Error {
    Error::coded(
        SqlState::IN_TRANSACTION,
        "a transaction can change tables or insert into one stream, but nothing more would be atomic; COMMIT first",
    )
}
