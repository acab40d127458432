//! What a new job gets: its id, its slots and its rules.

use std::time::Duration;

use cortado_engine::{Durability, Plan};
use cortado_protocol::client::{ClusterView, MemberState};
use cortado_protocol::content_hash;
use cortado_protocol::version::Versions;
use cortado_protocol::{JobId, Rules};
use tokio::time::Instant;

use crate::Error;
pub use crate::publisher::now_ms;

/// How long a member that answers may stay unheard before new work goes on with the older rules.
const HEARD_WITHIN: Duration = Duration::from_secs(2);
/// Pause between two looks at a cluster whose members are meeting.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// What a cluster gives new work.
#[derive(Clone, Copy)]
pub struct Terms {
    /// The usual number of slots of a job.
    pub slots: u8,
    /// The newest rules that all members have.
    pub rules: Rules,
    /// The copies that the cluster makes.
    pub durability: Durability,
}

/// A new job's id: a UUIDv7 (RFC 9562 §5.7), so that ids sort by time.
#[must_use]
pub fn new_job_id() -> JobId {
    JobId(uuid::Uuid::now_v7().as_u128())
}

/// The id of a transient query that begins now.
#[must_use]
pub fn new_query_id(keeps: bool) -> JobId {
    JobId::query(now().as_millis() as u64, keeps, random())
}

/// The slots of a job: the usual number, unless a load or a stream that it reads has more.
#[must_use]
pub fn slots_for(plan: &Plan, usual: u8) -> u8 {
    let loads = plan.stored().iter().flat_map(|table| &table.loads).map(|load| load.slots);
    loads.chain(plan.streams().iter().map(|stream| stream.slots)).fold(usual, u8::max)
}

/// The members that `look` finds, and the rules of work that is new now.
///
/// Members that have just started have not heard each other's promises yet. This waits for them, so that the
/// rules do not depend on how soon after the start a client comes.
///
/// # Errors
/// That of `look`, or that of `unformed` if the cluster does not form within `patience`.
pub async fn for_new_work<E, F: Future<Output = Result<(ClusterView, Versions), E>>>(
    look: impl Fn() -> F,
    patience: Duration,
    unformed: impl FnOnce(String) -> E,
) -> Result<(ClusterView, Rules), E> {
    let (began, mut formed_at) = (Instant::now(), None);
    loop {
        let (view, versions) = look().await?;
        if !view.formed && began.elapsed() >= patience {
            let (seen, expected) = (view.members.len(), view.expected_nodes);
            let forming = format!("the cluster is forming: {seen} of {expected} nodes seen");
            return Err(unformed(forming));
        }
        if view.formed {
            let is_late = formed_at.get_or_insert_with(Instant::now).elapsed() >= HEARD_WITHIN;
            if is_late || !may_rise(&view, &versions) {
                return Ok((view, versions.rules()));
            }
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Whether newer rules may be in force in a moment, because a member that answers is not heard yet.
fn may_rise(view: &ClusterView, versions: &Versions) -> bool {
    let mut members = view.members.iter().filter(|member| member.state == MemberState::Alive);
    versions.rules() < Rules::NEWEST && members.any(|member| versions.of(member.id).is_none())
}

/// Checks that new work with these rules can be SQL.
///
/// # Errors
/// If a node is too old.
pub fn check_sql(rules: Rules) -> Result<(), Error> {
    if rules >= Rules::V2 {
        return Ok(());
    }
    Err(Error::BadInput(Rules::V2.needed_by("SQL")))
}

/// Sixty-four random bits.
#[must_use]
pub fn random() -> u64 {
    content_hash(&new_job_id().0.to_le_bytes())
}

/// The time since the Unix epoch.
#[must_use]
pub fn now() -> Duration {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default()
}
