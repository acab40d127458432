//! What clients ask the catalog, and what it answers.

mod commit;
mod name;
mod note;
mod object;
mod transaction;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::commit::{Commit, Edit, Fate, Heading, Verdict};
pub use self::name::schema_of;
pub use self::name::{Name, NameId, NameState};
pub use self::note::{Note, NotePage};
pub use self::object::{CHANGES, RIGHTS, SNAPSHOT_PREFIX};
pub use self::object::{Content, Counters, Object, ObjectKind, Stripes};
pub use self::transaction::{Access, Footprint, Keys, StreamEdit, Transaction};
pub use self::transaction::{InlineBlock, InlineBlocks};
use crate::outbox::OutboxStatus;
use crate::{JobId, NodeId};

/// A request that any node answers from its own copy of the catalog, once the leader has confirmed that copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CatalogRequest {
    /// Gives up a load or a resumable statement, unless it is committed.
    Abort(JobId),
    /// Begins a new epoch among the members that answer, unless they can elect a leader.
    Recover,
    /// Takes or renews a lease.
    Hold(Lease),
    /// Lets the nodes delete the unlisted parts that a recovery has kept.
    FreeUnlisted,
    /// Asks what has become of a load or a resumable statement. Answered by
    /// [`ClientResponse::Fate`](crate::client::ClientResponse::Fate).
    Fate(JobId),
    /// Lists the objects that the caller may see. Answered by [`ClientResponse::Listing`](crate::client::ClientResponse::Listing).
    Read {
        /// These come with their contents, and so do the next ones while the answer is small.
        wanted: Vec<JobId>,
        /// The version of a list that the caller has. If that is still the version, the answer is
        /// [`ClientResponse::Accepted`](crate::client::ClientResponse::Accepted). Otherwise it may be [partial](Listing::is_partial).
        known: Option<u64>,
        /// Whether the node answers at once, without the leader. Its version may then lack the latest commits.
        may_lag: bool,
    },
    /// Ends a transaction, with those of its blocks that are not stored yet. Answered by
    /// [`ClientResponse::Decided`](crate::client::ClientResponse::Decided).
    Transact(Box<Transaction>, InlineBlocks),
    /// Records a change that no commit has made. Sending it again is harmless.
    Note(Box<Note>),
    /// Asks for the notes that no table has yet, without so many of the first.
    Notes(u32),
    /// Asks how many bytes of blocks a commit may have now. The node answers at once, with
    /// [`ClientResponse::Room`](crate::client::ClientResponse::Room).
    Room,
}

impl CatalogRequest {
    /// The request of a caller that has no list yet.
    pub const LIST: Self = Self::Read { wanted: Vec::new(), known: None, may_lag: false };
}

/// Keeps, for a while, the parts that a transaction reads and writes, and the tables that its session has reserved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// The version that the transaction has listed.
    pub version: u64,
    /// [`Commit::session`].
    pub session: u64,
}

/// The objects at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Objects {
    /// The version of the catalog.
    pub version: u64,
    /// Ordered by name.
    pub objects: Vec<Object>,
    /// The streams and their views, ordered by id.
    pub names: Vec<Name>,
    /// Whether they come from a node without a leader. Other changes may then get the same version.
    pub is_provisional: bool,
}

/// The objects and the outboxes at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    /// The objects.
    pub objects: Objects,
    /// The outboxes, by their streams.
    pub outboxes: BTreeMap<JobId, OutboxStatus>,
    /// Whether it has only the objects that may differ from those of the caller's version, and no names.
    pub is_partial: bool,
}

/// The catalog as one node knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogStatus {
    /// It grows each time that the members begin the log anew; 0 before the first time.
    pub epoch: u64,
    /// The version that the node has applied.
    pub version: u64,
    /// The leader, if the node has heard one lately.
    pub leader: Option<NodeId>,
    /// The members that vote.
    pub voters: Vec<NodeId>,
    /// The entries that the node knows of, and has not applied.
    pub lag: u64,
    /// Why statements wait, and what to do.
    pub problem: Option<String>,
}
