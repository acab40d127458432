//! What a new job gets: its id, its slots and its rules.

use cortado_engine::{Durability, Plan};
use cortado_protocol::{JobId, content_hash};

pub use crate::ambient::{new_job_id, now};
pub use crate::publisher::now_ms;

/// What a cluster gives new work.
#[derive(Clone, Copy)]
pub struct Terms {
    /// The usual number of slots of a job.
    pub slots: u8,
    /// The copies that the cluster makes.
    pub durability: Durability,
}

/// The id of a transient query that begins now.
#[must_use]
pub fn new_query_id(keeps: bool) -> JobId {
    JobId::query(now().as_millis() as u64, keeps, random())
}

/// The slots of a job: the usual number, unless a load, a stream or a view that it reads has more.
#[must_use]
pub fn slots_for(plan: &Plan, usual: u8) -> u8 {
    let loads = plan.stored().iter().flat_map(|table| &table.loads).map(|load| load.slots);
    let shards =
        plan.views().iter().filter_map(|view| Some(view.hosted.as_ref()?.shards.hosts.len() as u8));
    loads.chain(plan.streams().iter().map(|stream| stream.slots)).chain(shards).fold(usual, u8::max)
}

/// Sixty-four random bits.
#[must_use]
pub fn random() -> u64 {
    content_hash(&new_job_id().0.to_le_bytes())
}
