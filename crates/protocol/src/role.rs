//! Roles of clients.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// What the holder of a certificate or a token may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Submits jobs and streams, and does everything with them.
    Client,
    /// Sees everything and changes nothing.
    Reader,
    /// Does everything.
    Admin,
    /// Posts events to the streams that its token names, and does nothing else. No certificate has this role.
    Publisher,
    /// Has only what is granted to its name.
    Member,
}

impl Role {
    /// The roles that need no grants, and that a certificate can have.
    pub const ALL: [Self; 3] = [Self::Client, Self::Reader, Self::Admin];

    /// The role as one word.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Reader => "reader",
            Self::Admin => "admin",
            Self::Publisher => "publisher",
            Self::Member => "member",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The text is not the name of a role.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is no role: expected client, reader, admin, member or publisher")]
pub struct NoRole(String);

impl FromStr for Role {
    type Err = NoRole;

    fn from_str(text: &str) -> Result<Self, NoRole> {
        let mut all = Self::ALL.into_iter().chain([Self::Publisher, Self::Member]);
        let role = all.find(|role| role.name() == text);
        role.ok_or_else(|| NoRole(text.chars().take(64).collect()))
    }
}

/// Whether the name of a stream lacks the prefix of its owner, which only an admin may leave out.
pub(crate) fn is_admins_stream(owner: &str, name: &str) -> bool {
    !name.is_empty() && !name.strip_prefix(owner).is_some_and(|rest| rest.starts_with(':'))
}
