//! Versions of the protocol: the range that a program speaks, and what nodes tell each other and their
//! clients about it.
//!
//! A version only appends variants to the enums of the version before it, so the bytes of a released message
//! never change. Each message and each record says with `since` which version brought it. The types of this
//! module travel in the tails of greetings and requests, where a reader ignores what follows them: a later
//! version may append fields.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{NodeId, Rules, frame};

/// The newest version of the protocol that this program speaks.
pub const PROTOCOL_VERSION: u32 = 26;
/// The oldest version that this program speaks: the newest one of the release before it.
pub const OLDEST_PROTOCOL: u32 = 24;
/// The oldest version in which a node still serves a client: that of release 0.1.2, whose programs keep working.
pub const OLDEST_CLIENT_PROTOCOL: u32 = 23;

/// A cluster has a protocol in force that this program no longer speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster has protocol {in_force} in force; finish its upgrade to release 0.2.0, with no max_protocol \
     below {OLDEST_PROTOCOL}, or stop all nodes and start them with the new program"
)]
pub struct Outdated {
    /// The version in force.
    pub in_force: u32,
}

/// A range of versions of the protocol, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Protocols {
    /// The oldest version.
    pub oldest: u32,
    /// The newest version.
    pub newest: u32,
}

impl Protocols {
    /// All versions that this program speaks.
    pub const ALL: Self = Self::up_to(PROTOCOL_VERSION);

    /// The versions that this program speaks if it is held to `newest`.
    #[must_use]
    pub const fn up_to(newest: u32) -> Self {
        Self { oldest: OLDEST_PROTOCOL, newest }
    }

    /// Whether a version is in the range.
    #[must_use]
    pub const fn contains(self, version: u32) -> bool {
        self.oldest <= version && version <= self.newest
    }

    /// Whether the two ranges have a version in common.
    #[must_use]
    pub const fn overlaps(self, other: Self) -> bool {
        self.oldest <= other.newest && other.oldest <= self.newest
    }
}

impl fmt::Display for Protocols {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.oldest == self.newest {
            true => write!(f, "{}", self.newest),
            false => write!(f, "{} to {}", self.oldest, self.newest),
        }
    }
}

/// What a node has to agree on with the other members: the tail of its [`crate::peer::Hello`].
///
/// The terms are a promise. The node has noted `protocols.newest` in its data folder, and no program that
/// speaks less starts on that folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// Version and revision of the node's program, for people.
    pub program: String,
    /// The versions that the node speaks.
    pub protocols: Protocols,
    /// Copies aimed at (R).
    pub replicas: u8,
    /// Copies needed before an acknowledgement (W).
    pub min_copies: u8,
}

/// The versions in a cluster as one node knows them: the tail of
/// [`crate::client::ClientResponse::Cluster`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    /// The newest version that all members have promised to speak; `None` until each has been heard once.
    pub in_force: Option<u32>,
    /// The terms of the members that the node has heard, ordered by name.
    pub members: Vec<(NodeId, Terms)>,
}

impl Versions {
    /// Reads the tail of a response. A node that sends none has heard no promise.
    #[must_use]
    pub fn decode(tail: &[u8]) -> Self {
        frame::first_of_postcard(tail).unwrap_or_default()
    }

    /// Checks that this program can give the cluster new work.
    ///
    /// # Errors
    /// If the version in force is older than [`OLDEST_PROTOCOL`].
    pub const fn check(&self) -> Result<(), Outdated> {
        match self.in_force {
            Some(in_force @ ..OLDEST_PROTOCOL) => Err(Outdated { in_force }),
            _ => Ok(()),
        }
    }

    /// The newest version that both this program and all members speak.
    #[must_use]
    pub fn usable(&self) -> u32 {
        self.in_force.unwrap_or(OLDEST_PROTOCOL).min(PROTOCOL_VERSION)
    }

    /// The rules of a job or a schema set that is new now.
    #[must_use]
    pub fn rules(&self) -> Rules {
        Rules::of_protocol(self.usable())
    }

    /// The terms of a member, if it was heard.
    #[must_use]
    pub fn of(&self, node: NodeId) -> Option<&Terms> {
        self.members.iter().find(|(member, _)| *member == node).map(|(_, terms)| terms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::{first_of_postcard, to_postcard};

    #[test]
    fn adjacent_ranges_overlap_and_distant_ones_do_not() {
        let range = |oldest, newest| Protocols { oldest, newest };
        assert!(range(22, 23).overlaps(range(23, 25)) && range(23, 25).overlaps(range(22, 23)));
        assert!(!range(22, 23).overlaps(range(24, 25)) && !range(24, 25).overlaps(range(22, 23)));
        assert_eq!(
            [range(22, 22), range(22, 23)].map(|range| range.to_string()),
            ["22", "22 to 23"]
        );
    }

    #[test]
    fn terms_with_fields_of_a_later_version_are_read() {
        let terms =
            Terms { program: "1".into(), protocols: Protocols::ALL, replicas: 3, min_copies: 2 };
        assert_eq!(first_of_postcard(&to_postcard(&(&terms, "later"))), Ok(terms));
    }
}
