//! Catch-up: a coordinator whose job log may be incomplete fetches the missing entries from all
//! members before it answers. [`Answers`] uses it.
//!
//! "Not found" needs proof. The coordinator denies that a job exists only if it sees a majority, the live members
//! have answered, none of them holds any part of the job, and fewer than W members are away. Otherwise it answers
//! "unavailable", and the client asks again. The answers "the job has not ended" and "there is no result" wait for
//! the members, too.
//!
//! While W or more members are missing, a node that has returned answers no question about jobs for up to 5 s,
//! because its log may be outdated.

use std::collections::BTreeSet;
use std::time::Duration;

use cortado_catalog::Change;
use cortado_protocol::catalog::NameId;
use cortado_protocol::client::{ClientError, ClientRequest};
use cortado_protocol::job::JobEntry;
use cortado_protocol::limits::RESULT_NUMBERS;
use cortado_protocol::peer::{self, EdgeCoverage, PeerMessage};
use cortado_protocol::table::LoadId;
use cortado_protocol::{Coverage, Edge, JobId, NodeId, SlotSet};

use super::{Answers, JobRequest, Next, Search};
use crate::facts::Facts;
use crate::jobs::purpose::{Asked, Origin};
use crate::outbox::Outbox;
use crate::tables::names;

/// How long the members may take to send what they know of a job.
const SEARCH_FOR: Duration = Duration::from_millis(1500);

impl Answers {
    /// Jobs with a catch-up in progress.
    pub(crate) fn searched(&self) -> Vec<JobId> {
        self.searches.keys().copied().collect()
    }

    pub(crate) fn after_change(&mut self, facts: &Facts) {
        for search in self.searches.values_mut() {
            search.silent |= search.open.iter().any(|node| !facts.members.is_reachable(*node));
            search.open.retain(|node| facts.members.is_reachable(*node));
        }
    }

    /// A member is refilled: what the members have sent so far may lack its entries.
    pub(crate) fn count_again(&mut self) {
        self.not_fresh();
        self.searches.values_mut().for_each(|search| search.silent = true);
    }

    /// Whether other nodes may have entries of the job's log that this coordinator lacks: it became
    /// the coordinator, or stood still, and has asked no member since. After a manifest only an
    /// acknowledgement can come, and without that a query fails.
    pub(super) fn may_be_stale(&self, facts: &Facts, job: JobId) -> bool {
        // No other node has entries of a transient query.
        let ended = facts.jobs.get(job).is_some_and(|log| log.has_manifest() || job.is_query());
        !ended && !self.clients.get(&job).is_some_and(|clients| clients.fresh)
    }

    /// The disk refused an entry of the job's log or result: this coordinator lacks a part of what
    /// the members sent.
    pub(crate) fn without_room(&mut self, job: JobId) {
        if let Some(search) = self.searches.get_mut(&job) {
            search.silent = true;
        }
    }

    /// Fetches the entries of a job's log and result that are missing here from every member.
    pub(super) fn search(&mut self, facts: &Facts, out: &mut Outbox, request: JobRequest) -> Next {
        let JobRequest { origin, job, asked, .. } = request;
        if let Some(search) = self.searches.get_mut(&job) {
            search.parked.push((origin, asked));
            return Next::Nothing;
        }
        tracing::debug!(%job, wanted = ?asked.request, "asking all members for the job");
        let parked = vec![(origin, asked)];
        let round = out.fresh_id();
        let open: BTreeSet<_> = facts.others().collect();
        let until = facts.now + SEARCH_FOR;
        // A load depends on the tombstone of a head. Links keep their order, so it comes before the end of the fetch.
        if let Some(head) = LoadId::of(job).filter(|load| !load.is_head()).map(LoadId::head) {
            out.send_to_all(facts.others(), &PeerMessage::HaveForgotten { jobs: vec![head.job()] });
        }
        let asked = open.clone();
        let search =
            Search { round, asked, open: open.clone(), until, parked, ..Search::default() };
        self.searches.insert(job, search);
        let whole = |edge, end| EdgeCoverage {
            edge,
            slots: SlotSet::META,
            coverage: Coverage::range(0, end),
        };
        let offered = [whole(Edge::JOB, JobEntry::NUMBERS), whole(Edge::RESULT, RESULT_NUMBERS)];
        let wanted = facts.ledger.missing(job, offered.into());
        // A result has far fewer chunks than one page holds.
        let wanted = peer::first_page(wanted);
        out.send_to_all(open.into_iter(), &PeerMessage::Fetch { job, round, wanted, urgent: true });
        self.go_on(facts, out, job)
    }

    /// A peer has sent the entries it has, and whether it has any of the job. Returns `None` if this component
    /// did not ask for them.
    pub(crate) fn fetched(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        (from, is_known): (NodeId, bool),
        job: JobId,
        round: u64,
    ) -> Option<Next> {
        let search = self.searches.get_mut(&job).filter(|search| search.round == round)?;
        search.open.remove(&from);
        search.is_known |= is_known;
        Some(self.go_on(facts, out, job))
    }

    /// Ends the catch-up if all members have answered, or the time is over.
    pub(crate) fn go_on(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) -> Next {
        let Some(search) = self.searches.get_mut(&job) else { return Next::Nothing };
        let edges = [Edge::JOB, Edge::RESULT].into_iter();
        let mut held = edges.filter_map(|edge| facts.ledger.edge(job, edge));
        // The entries that members sent count once they are on this disk, and the disk may hang.
        let pending = held.any(|held| held.has_pending(SlotSet::META));
        if pending || !search.open.is_empty() {
            if facts.now < search.until {
                return Next::Nothing;
            }
            search.silent = true;
        }
        let Some(search) = self.searches.remove(&job) else { return Next::Nothing };
        let unasked = facts.others().any(|node| !search.asked.contains(&node));
        // Its specification may be on members that are away: other copies may be damaged.
        let is_lost = facts.away() == 0 && facts.has_applied(&Change::Commit(job));
        let lacks_spec = search.is_known && !facts.knows(job) && !is_lost;
        let is_lost_stream =
            lacks_spec && facts.away() == 0 && names::listed(facts, NameId::of(job)).is_some();
        let unheard = search.silent || unasked || facts.is_joining();
        if facts.knows(job) {
            self.clients.entry(job).or_default().fresh = !unheard;
        }
        // A node outside this node's view may know more, above all the node that asks.
        let told = |(origin, asked): &(Origin, Asked)| {
            let needs_no_spec = match asked.request {
                ClientRequest::Submit(..) | ClientRequest::Restore(..) => true,
                ClientRequest::DropStream(_) => is_lost_stream,
                _ => false,
            };
            !unheard && (needs_no_spec || !lacks_spec) && facts.members.is_reachable(origin.0)
        };
        let (requests, untold): (Vec<_>, Vec<_>) = search.parked.into_iter().partition(told);
        let message = if is_lost_stream && !unheard {
            &format!(
                "no node has the plan of a stream; if it is lost for good, DROP STREAM \"{job}\" CASCADE frees its name"
            )
        } else if lacks_spec && !unheard {
            "the nodes that answer know the job, but none of them has its specification: it may be on a \
             node that is away"
        } else {
            "some members did not say what they know of the job"
        };
        for (origin, _) in untold {
            out.refuse(origin, ClientError::unavailable(message));
        }
        Next::CaughtUp(job, requests)
    }
}

/// Whether a catch-up finds every acknowledged entry. Such an entry is on W nodes, so it does if fewer than W
/// members are missing or have lost their logs, as far as this node knows. A node that sees no majority may
/// have joined during a cut, and not know the number of members. A node on a new disk knows them only from a member
/// that vouches: among other new disks, it may take an added node for a first one.
pub(super) fn finds_all(facts: &Facts) -> bool {
    let sees_all = || facts.away() == 0 && facts.others().any(|peer| facts.vouches(peer));
    let is_sure = !facts.misses_too_many() && (!facts.peers.is_unproved() || sees_all());
    is_sure && 2 * facts.present() > facts.expected_members()
}

/// The answer if no reachable node knows the job.
pub(super) fn not_found(facts: &Facts, job: JobId) -> ClientError {
    let away = facts.away();
    tracing::debug!(%job, away, reachable = ?facts.members.reachable, "nobody knows the job");
    if finds_all(facts) {
        let advice = match job.is_query() {
            true => {
                "the result of a query goes after its time to live, or when newer ones need its place; run the query again"
            }
            false => "see `cortado jobs`",
        };
        ClientError::not_found(format!("there is no job {job}; {advice}"))
    } else {
        let message = format!("no live node knows job {job}, and {away} nodes are away");
        ClientError::unavailable(message)
    }
}
