//! What clients ask the catalog, and the ids of the loads that it lists.

use serde::{Deserialize, Serialize};

use crate::table::{LoadId, RELEASED, TableState};
use crate::version::Versions;
use crate::{JobId, NodeId, frame};

/// The bit of [`PartId::creates`]. The random ones are below it.
const CREATES: u64 = 1 << 47;

/// The id of a load that begins in the catalog. It is written `fffffffe-VVVV-8VVV-VVVV-RRRRRRRRRRRR`.
///
/// ```
/// use cortado_protocol::catalog::PartId;
///
/// let part = PartId { version: 18, creates: true, random: 7 };
/// assert_eq!(part.job().to_string(), "fffffffe-0000-8000-0012-800000000007");
/// assert_eq!(PartId::of(part.job()), Some(part));
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartId {
    /// The version of the catalog that its client has read: 44 bits.
    pub version: u64,
    /// Whether it creates its table.
    pub creates: bool,
    /// Of this number, 47 bits count.
    pub random: u64,
}

impl PartId {
    /// The fields of an id, if it is that of a part.
    #[must_use]
    pub fn of(job: JobId) -> Option<Self> {
        let (version, low) = (LoadId::of(JobId(job.0 ^ RELEASED))?.table, job.0 as u64);
        Some(Self { version, creates: low & CREATES != 0, random: low % CREATES })
    }

    /// The id of the job.
    #[must_use]
    pub fn job(self) -> JobId {
        let high = LoadId { table: self.version, generation: 0, number: 0 }.job().0 ^ RELEASED;
        JobId(high | u128::from(self.random % CREATES + u64::from(self.creates) * CREATES))
    }
}

/// A request that any node answers from its own copy of the catalog, once the leader has confirmed that copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CatalogRequest {
    /// Lists the tables that the caller may see.
    /// Answered by [`ClientResponse::Tables`](crate::client::ClientResponse::Tables).
    Tables,
    /// Removes a load, unless it is committed.
    Abort(JobId),
    /// Removes a load. The first one of a table takes the table along.
    Remove(JobId),
    /// Begins a new epoch among the members that answer, unless they can elect a leader.
    Recover,
}

/// The tables at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tables {
    /// The version of the catalog.
    pub version: u64,
    /// Ordered by name.
    pub tables: Vec<ListedTable>,
}

/// A table, or the beginning of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedTable {
    /// Its name.
    pub name: String,
    /// The client that it belongs to.
    pub owner: String,
    /// The load that creates it.
    pub head: JobId,
    /// The committed loads, the head first.
    pub loads: Vec<JobId>,
    /// The other loads, except the head.
    pub pending: Vec<JobId>,
}

impl ListedTable {
    /// Whether queries can read it.
    #[must_use]
    pub const fn exists(&self) -> bool {
        !self.loads.is_empty()
    }
}

impl From<TableState> for ListedTable {
    fn from(TableState { name, owner, head, loads, others }: TableState) -> Self {
        Self { name, owner, head: head.job, loads, pending: others }
    }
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

impl CatalogStatus {
    /// Reads the tail of [`ClientResponse::Cluster`](crate::client::ClientResponse::Cluster); `None` unless the catalog
    /// is in force.
    #[must_use]
    pub fn decode(tail: &[u8]) -> Option<Self> {
        frame::first_of_postcard::<(Versions, Vec<u64>, _)>(tail).ok()?.2
    }
}
