//! What the replica of the catalog is told about this node and its cluster.

use cortado_catalog::{Released, Table, View};
use cortado_protocol::catalog::CatalogStatus;
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::table::LoadId;
use cortado_protocol::{content_hash, frame};

use super::names;
use crate::facts::Facts;

pub(crate) fn view(facts: &Facts) -> View {
    let config = &facts.config;
    let first_part = facts.ledger.jobs_from(PartId::default().with(PartKind::Mask)).next();
    // A member that is out still answers clients from its replica.
    let is_member = |node: &_| !facts.roster.is_out(*node) || facts.members.is_reachable(*node);
    View {
        now: facts.now,
        entropy: content_hash(&frame::to_postcard(&(config.log, config.boot))),
        members: facts.roster.all().filter(is_member).collect(),
        reachable: facts.members.reachable.clone(),
        live: facts.members.live.clone(),
        zones: facts.zones.clone(),
        may_found: may_found(facts),
        made_for: if has_unadopted(facts) {
            0
        } else {
            facts.roster.remaining_of(config.expected_nodes)
        },
        has_parts: first_part.is_some_and(|(job, _)| job.part_kind().is_some()),
        min_copies: facts.min_copies(),
    }
}

/// The catalog as this node knows it; `None` unless it is in force.
pub(crate) fn catalog_status(facts: &Facts) -> Option<CatalogStatus> {
    facts.catalog.status(&view(facts))
}

/// Whether all members answer. A node that expects no others waits until it is used,
/// because it may be on its way into a cluster.
pub(crate) fn may_found(facts: &Facts) -> bool {
    (facts.config.expected_nodes > 1 || facts.is_catalog_wanted || facts.has_begun())
        && facts.away() == 0
        && facts.has_heard_all()
        && facts.roster.is_known(facts.config.node)
        && facts.unreached().next().is_none()
        && facts.others().all(|peer| facts.peers.is_linked(peer) && facts.roster.is_known(peer))
}

/// Whether this node has a load or a stream, and no catalog.
fn has_unadopted(facts: &Facts) -> bool {
    facts.catalog.state().is_none()
        && facts.jobs.iter().any(|(job, log)| LoadId::of(job).is_some() || log.is_stream())
}

/// What this node knows of the loads and the streams that have begun without a catalog.
pub(crate) fn released(facts: &Facts) -> Released {
    let mut released = Released {
        deleted: facts.ledger.forgotten_among(LoadId::all()).collect(),
        names: facts.jobs.iter().flat_map(|(job, _)| names::unreported(facts, job)).collect(),
        ..Released::default()
    };
    for (load, log) in facts.jobs.iter().filter(|(job, _)| LoadId::of(*job).is_some()) {
        released.done.extend(log.is_done().then_some(load));
        if let Some(brief) = &log.brief {
            released.named.insert(
                load,
                Table { name: brief.plan_name().to_owned(), owner: brief.owner().to_owned() },
            );
        }
    }
    released
}
