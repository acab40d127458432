//! Messages about members that may lack what they have acknowledged, and about their refill.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::topology::{MemberMap, Zone};

/// How far one run of a node's process has come on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskMark {
    /// The boot of the process.
    pub boot: u64,
    /// A counter that grows while the process writes.
    pub count: u64,
}

/// How often lost disks may have taken the last copies of acknowledged data along. Members keep the greater of two counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LossCount {
    /// The losses that members have noticed.
    pub noticed: u64,
    /// Those of them that an admin has accepted.
    pub accepted: u64,
}

/// What a node says about its disk and its map, before any other message and after each change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskStatus {
    /// The last marks of its latest runs, oldest first. All of them are on its disk.
    pub marks: Vec<DiskMark>,
    /// The boot in which it was last refilled after a counted loss of its own; 0 if never.
    pub refilled_in: u64,
    /// Whether its answers may count for a quorum.
    pub vouches: bool,
    /// The zone in its configuration.
    pub zone: Option<Zone>,
    /// Where PostgreSQL clients reach the sender.
    pub pg_addr: Option<SocketAddr>,
    /// Its map, unless it has sent that one before.
    pub map: Option<Box<MemberMap>>,
    /// Whether it is recovering because its disk is known to lack what it once had.
    pub has_lost: bool,
    /// The losses of the whole cluster, as far as it has heard.
    pub losses: LossCount,
    /// Whether its disk is at its reserve.
    pub is_full: bool,
}

/// The steps of a refill. All members end the first one before any begins the second.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefillStep {
    /// Count no copy that the sender has confirmed so far.
    Void,
    /// Send your tombstones and promises, and prove that all your entries have enough copies.
    Prove,
}

/// The request of a recovering member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefillRequest {
    /// The answer repeats it.
    pub round: u64,
    /// The sender's boot.
    pub boot: u64,
    /// What the receiver has to do.
    pub step: RefillStep,
    /// Whether the sender has noted on disk that it has lost data. Then it needs all entries of its own slots.
    pub has_lost: bool,
}
