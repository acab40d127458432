//! The names of streams and of their materialized views.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::JobId;
use crate::role::is_admins_stream;
use crate::view::ViewId;

/// The part of a name before its period. It is a schema if the catalog has one with that name.
#[must_use]
pub fn schema_of(name: &str) -> Option<&str> {
    name.split_once('.').map(|(schema, _)| schema).filter(|schema| !schema.contains(':'))
}

/// A stream, or one of its views.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NameId {
    /// The stream's job.
    pub stream: JobId,
    /// `None` for the stream itself.
    pub view: Option<ViewId>,
}

impl NameId {
    /// The id of a stream.
    #[must_use]
    pub const fn of(stream: JobId) -> Self {
        Self { stream, view: None }
    }
}

/// How far a stream or a view has come. The greater one of two states holds, in whichever order they are reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum NameState {
    /// Its definition is on its way into the stream's log.
    Reserved,
    /// It exists.
    Live,
    /// The stream is being dropped, or an earlier release has cancelled it. It has no data.
    Cancelled,
    /// The stream has ended, and keeps its data.
    Ended,
    /// It was dropped, or has lost its name before it existed.
    Dropped,
}

impl NameState {
    /// Whether queries can read it.
    #[must_use]
    pub const fn has_data(self) -> bool {
        matches!(self, Self::Live | Self::Ended)
    }
}

/// What the catalog knows of a stream or a view. The stream's log has the definition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Name {
    /// What has the name.
    pub id: NameId,
    /// The name with the prefix of a client, as in `alice:usage`.
    pub full: String,
    /// The client that the stream belongs to.
    pub owner: String,
    /// Its state.
    pub state: NameState,
    /// Grows when it is renamed. The name with the greatest version holds.
    pub version: u32,
}

impl Name {
    /// The client's name and the colon with which a name begins, or nothing.
    #[must_use]
    pub fn prefix(name: &str) -> &str {
        name.find(':').map_or("", |at| &name[..=at])
    }

    /// The name without its prefix.
    #[must_use]
    pub fn bare(&self) -> &str {
        &self.full[Self::prefix(&self.full).len()..]
    }

    /// The name of a view of this stream.
    #[must_use]
    pub fn of_view(&self, view: ViewId, name: &str, state: NameState) -> Self {
        let (id, full) =
            (NameId { view: Some(view), ..self.id }, Self::prefix(&self.full).to_owned() + name);
        Self { id, full, owner: self.owner.clone(), state, version: 0 }
    }

    /// Whether an admin has started the stream.
    #[must_use]
    pub fn is_admins(&self) -> bool {
        is_admins_stream(&self.owner, &self.full)
    }

    /// Whether the two compete for a name. All admins share their names, and each client has its own.
    #[must_use]
    pub fn is_namesake(&self, other: &Self) -> bool {
        self.full == other.full && self.is_admins() == other.is_admins()
    }

    /// Whether it competes with a table or a plain view.
    #[must_use]
    pub fn is_called(&self, owner: &str, name: &str) -> bool {
        self.owner == owner && self.bare() == name && (self.full == name || !self.is_admins())
    }

    /// Of the streams that have had one name, the one that runs, or else the newest. A released cluster may have
    /// several that run, and uses the oldest.
    pub fn current<'n>(streams: impl Iterator<Item = &'n Self>) -> Option<&'n Self> {
        streams.max_by_key(|stream| {
            ((stream.state == NameState::Live).then_some(Reverse(stream.id)), stream.id)
        })
    }
}
