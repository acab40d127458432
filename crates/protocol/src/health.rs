//! Why a node that answers gets no roles: its own reports, and the reports of its peers. Membership
//! exchanges them, and placement follows them.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What is wrong with a node, as its own checks or most other nodes find.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Illness {
    /// Its event loop is blocked.
    Loop,
    /// Its disk has not finished a write or a sync.
    Disk,
    /// It has no working data link to most of the members.
    Links,
    /// Most other members have no working data link to it. They report that; the node itself does not.
    Unreached,
    /// Its clock is far from those of an [agreeing majority](crate::time).
    Clock,
}

impl Illness {
    /// All illnesses.
    pub const ALL: [Self; 5] = [Self::Loop, Self::Disk, Self::Links, Self::Unreached, Self::Clock];

    /// The illness as one word, as JSON has it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Loop => "loop",
            Self::Disk => "disk",
            Self::Links => "links",
            Self::Unreached => "unreached",
            Self::Clock => "clock",
        }
    }

    /// Whether a restart of the node may end the illness.
    #[must_use]
    pub const fn needs_restart(self) -> bool {
        matches!(self, Self::Loop | Self::Disk | Self::Links | Self::Unreached)
    }
}

/// An illness and its duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Ill {
    /// The illness.
    pub illness: Illness,
    /// Its duration in seconds.
    pub for_s: u16,
}

impl fmt::Display for Ill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { illness, for_s } = self;
        match illness {
            Illness::Loop => write!(f, "its loop has stood still for {for_s} s"),
            Illness::Disk => write!(f, "its disk has not answered for {for_s} s"),
            Illness::Links => {
                write!(f, "it has not reached the data ports of most other nodes for {for_s} s")
            }
            Illness::Unreached => {
                write!(f, "most other nodes have not reached its data port for {for_s} s")
            }
            Illness::Clock => {
                write!(f, "its clock has been far from those of most nodes for {for_s} s")
            }
        }
    }
}
