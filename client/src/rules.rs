//! The rules by which batches are mapped: those of a job or a stream, and those that a new one gets.

use std::time::Duration;

use cortado_protocol::client::{ClientRequest, ClientResponse, ClusterView, MemberState};
use cortado_protocol::version::Versions;
use cortado_protocol::{JobId, Rules};
use tokio::time::Instant;

use crate::cluster::unexpected;
use crate::{Cluster, Error};

/// How long a member that answers may stay unheard before new work goes on with the older rules.
const HEARD_WITHIN: Duration = Duration::from_secs(2);
/// Pause between two looks at a cluster whose members are meeting.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The members, and the rules of a job or a schema set that is new now.
///
/// Members that have just started have not heard each other's promises yet. This waits for them, so that the
/// rules do not depend on how soon after the start a client comes.
pub(crate) async fn for_new_work(cluster: &Cluster) -> Result<(ClusterView, Rules), Error> {
    let (began, mut formed_at) = (Instant::now(), None);
    loop {
        let (view, versions) = cluster.view_with_versions().await?;
        if !view.formed && began.elapsed() >= cluster.patience() {
            let (seen, expected) = (view.members.len(), view.expected_nodes);
            let forming = format!("the cluster is forming: {seen} of {expected} nodes seen");
            return Err(cluster.unreachable(&forming));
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
pub(crate) fn check_sql(rules: Rules) -> Result<(), Error> {
    if rules >= Rules::V2 {
        return Ok(());
    }
    let needed = Rules::V2;
    Err(Error::BadInput(format!(
        "SQL needs rules {needed}: upgrade all nodes first; see `cortado nodes`"
    )))
}

/// The rules of a job, or of the newest schema set of a stream.
///
/// # Errors
/// [`Error::NotFound`] if there is no such job; otherwise like [`Cluster::request`].
pub async fn of(cluster: &Cluster, job: JobId) -> Result<Rules, Error> {
    let request = ClientRequest::Rules(job);
    if cluster.view_with_versions().await?.1.usable() < request.since() {
        // Nothing can name other rules before that version is in force.
        return Ok(Rules::V1);
    }
    match cluster.request(&request).await? {
        (ClientResponse::Rules(rules), _) => Ok(rules),
        (other, _) => Err(unexpected(&other)),
    }
}

/// Like [`of`], for a client that has to read the job's files by these rules.
pub(crate) async fn to_follow(cluster: &Cluster, job: JobId) -> Result<Rules, Error> {
    match of(cluster, job).await? {
        rules if rules <= Rules::NEWEST => Ok(rules),
        rules => Err(Error::BadInput(format!(
            "job {job} has rules {rules}, and this client knows up to {}: update it",
            Rules::NEWEST
        ))),
    }
}
