//! The facts that every component reads and only the router changes: time, configuration, members,
//! placement, the content of the log, and the jobs' own entries.

pub(crate) mod grants;
mod quorums;
mod rights;
mod time;

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use cortado_catalog::{Change, Replica, State, Undecided};
use cortado_membership::ring;
use cortado_protocol::access::Access;
use cortado_protocol::catalog::InlineBlock;
use cortado_protocol::client::TableCoverage;
use cortado_protocol::limits::{BATCHES_PER_ANSWER, SLOTS};
use cortado_protocol::outbox::Position;
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::stream::Seal;
use cortado_protocol::table::LoadId;
use cortado_protocol::topology::{MemberMap, Zones};
use cortado_protocol::{Coverage, Edge, EntryKey, JobId, META_SLOT, NodeId, SlotSet};

use crate::cluster::absence::Absence;
use crate::cluster::agreement::Agreement;
use crate::cluster::peers::Peers;
use crate::cluster::placement::{Members, Placement, Placements};
use crate::cluster::reach::Reach;
use crate::cluster::roster::Roster;
use crate::config::{Config, PlantedBug};
use crate::jobs::log::{BoundPlan, JobLog};
use crate::jobs::plan_cache::PlanCache;
use crate::jobs::registry::Jobs;
use crate::storage::ledger::Ledger;
use crate::storage::record::Located;
use crate::streams::retention::Retention;

/// What a node knows at the present input.
pub struct Facts {
    /// This node's settings.
    pub config: Config,
    /// The time of the present input.
    pub now: Duration,
    /// Time of the first input, which is this process's start.
    pub(crate) began: Option<Duration>,
    /// Whether this process has seen enough other members, at some time.
    has_joined: bool,
    /// The wall clock, in milliseconds since the Unix epoch. It may jump, and nothing expires by it: see [`Self::passed_ms`].
    pub wall_ms: u64,
    /// The members as the membership sees them.
    pub(crate) told: Members,
    pub(crate) reach: Reach,
    /// The members without those that can't be reached with data.
    pub members: Members,
    /// Live members that some other live member does not reach with data, ordered by id. They change without a change of
    /// this node's own view.
    pub(crate) half_reached: Vec<NodeId>,
    /// All members of the cluster, whether they answer or not.
    pub roster: Roster,
    /// The latest map that the catalog or a peer has shown, and its zones.
    pub map: MemberMap,
    pub(crate) zones: Zones,
    pub(crate) agreement: Agreement,
    absence: Absence,
    /// Computed on demand.
    placements: RefCell<Placements>,
    pub(crate) peers: Peers,
    pub(crate) catalog: Replica,
    grants: grants::GrantsCache,
    /// The entries in this node's log.
    pub ledger: Ledger,
    /// What the logs of the jobs say.
    pub jobs: Jobs,
    /// The texts that tasks are planning, and the recent outcomes.
    pub plans: PlanCache,
    /// This node's promises about streams, and what is retired.
    pub retention: Retention,
    /// Tokens and revocations.
    pub(crate) access: Access,
    /// Whether a client or a peer has asked for the catalog.
    pub(crate) is_catalog_wanted: bool,
}

impl Facts {
    /// A node without members and data.
    pub(crate) fn new(config: Config) -> Self {
        Self {
            now: Duration::ZERO,
            began: None,
            has_joined: false,
            wall_ms: 0,
            told: Members::alone(config.node),
            reach: Reach::default(),
            members: Members::alone(config.node),
            half_reached: Vec::new(),
            roster: Roster::default(),
            map: MemberMap::default(),
            zones: Zones::new(),
            agreement: Agreement::new(config.node, config.terms()),
            absence: Absence::default(),
            placements: RefCell::default(),
            peers: Peers::default(),
            catalog: Replica::new(config.node),
            grants: grants::GrantsCache::default(),
            ledger: Ledger::default(),
            jobs: Jobs::default(),
            plans: PlanCache::default(),
            retention: Retention::default(),
            access: Access::default(),
            is_catalog_wanted: false,
            config,
        }
    }

    /// Takes other members.
    pub(crate) fn set_members(&mut self, members: Members) -> Members {
        self.placements.get_mut().clear();
        let told = &self.told;
        let half = told.unreached.iter().filter(|(_, by)| by.iter().any(|by| told.is_live(*by)));
        self.half_reached = half.map(|(node, _)| *node).collect();
        std::mem::replace(&mut self.members, members)
    }

    /// Obeys another map.
    pub(crate) fn set_map(&mut self, map: MemberMap) {
        self.roster.out = map.out();
        (self.zones, self.map) = (map.zones(), map);
        self.placements.get_mut().clear();
        self.absence.place_again();
    }

    /// These members; those that are not settled or do not count get no roles, and incompatible ones count as away.
    pub(crate) fn settled_of(&self, told: &Members) -> Members {
        let mut members = told.clone();
        let fits = |node: &NodeId| self.agreement.incompatibility(*node).is_none();
        let takes_roles = |node: &NodeId| self.may_take_roles(*node) && fits(node);
        members.live.retain(takes_roles);
        members.ill.retain(takes_roles);
        members.reachable.retain(|node| *node == self.config.node || fits(node));
        let nobody = members.live.is_empty() && members.ill.is_empty();
        if nobody && told.live.contains(&self.config.node) {
            // Without any live member no node would answer clients.
            members.live.push(self.config.node);
        }
        members
    }

    /// Whether the roster is whole, and each of its members has greeted this node.
    pub(crate) fn has_heard_all(&self) -> bool {
        self.never_seen() == 0
            && self.roster.known().all(|node| self.agreement.terms(node).is_some())
    }

    /// Whether the cluster has a catalog or a job, as far as this node knows.
    pub(crate) fn has_begun(&self) -> bool {
        self.catalog.is_in_force() || self.jobs.iter().next().is_some()
    }

    /// The owners of a job's slots.
    pub fn placement(&self, job: JobId) -> Arc<Placement> {
        let (replicas, live) = (self.replicas(), &self.members.live);
        let mut placements = self.placements.borrow_mut();
        placements.of(placed_like(job), self.slots(job), replicas, live, &self.zones)
    }

    /// Number of the job's slots with entries, without the meta slot: 0 once its batches are dropped. Most holders of a
    /// load never see its specification, so all nodes place all slots of a load.
    fn slots(&self, job: JobId) -> u8 {
        match self.ledger.job(job) {
            _ if job.is_part() => SLOTS as u8,
            _ if job.is_query() => 0,
            Some(held) if held.is_complete() => 0,
            _ => self.jobs.get(job).map_or(self.config.slots, |log| log.slots(&self.config)),
        }
    }

    /// Checks which members are away. Returns whether the set of members that are expected back
    /// soon changed.
    pub(crate) fn look_for_absent(&mut self) -> bool {
        let (patience, first) = (self.config.rereplicate_after, self.first_min_copies());
        let counted = self.roster.known().filter(|node| self.map.counts(*node, first));
        self.absence.look(self.now, patience, &self.members, counted)
    }

    /// Whether members are away that are expected back soon.
    pub(crate) fn awaits_members(&self) -> bool {
        self.absence.awaits()
    }

    /// The owners of a job's slots once the members are back that are away for a short time; `None` if there
    /// are none.
    pub(crate) fn lasting_placement(&self, job: JobId) -> Option<Arc<Placement>> {
        let replicas = self.replicas();
        self.absence.placement(placed_like(job), self.slots(job), replicas, &self.zones)
    }

    /// The node that coordinates the job, by this node's view: the first owner of its log that all others
    /// reach, or else the first one. If two members do not reach each other, their views differ, but they
    /// have to name the same coordinator. A draining member coordinates nothing, unless no other node is
    /// there.
    pub(crate) fn coordinator(&self, job: JobId) -> NodeId {
        let (key, live) = (ring::slot_key(job, META_SLOT), &self.members.live);
        if self.half_reached.is_empty() {
            return ring::first_owner(key, live).unwrap_or(self.config.node);
        }
        let placement = Placement::new(job, 0, self.replicas(), live, &self.zones);
        let owners = || placement.owners(META_SLOT);
        let reached = owners().find(|node| self.is_reached_by_all(*node));
        reached.or_else(|| owners().next()).unwrap_or(self.config.node)
    }

    /// Whether this node has lost half of the members or more, so that clients do better to ask another one.
    pub(crate) fn sees_few(&self) -> bool {
        !self.is_joining() && 2 * self.present() <= self.expected_members()
    }

    /// Whether a member reports that it does not reach this node, so that its answers do not arrive.
    pub fn gets_no_answer_of(&self, node: NodeId) -> bool {
        self.told.unreached.get(&self.config.node).is_some_and(|by| by.contains(&node))
    }

    /// Whether no live member reports that its data does not reach this one.
    pub fn is_reached_by_all(&self, node: NodeId) -> bool {
        self.half_reached.binary_search(&node).is_err()
    }

    /// Whether this node coordinates the job.
    pub fn is_coordinator(&self, job: JobId) -> bool {
        self.coordinator(job) == self.config.node
    }

    /// Time since the last sign of life of a job, as far as this node knows. It is zero while the
    /// coordinator `works` on the job, however long that takes, while a new entry of the job is
    /// being written, while it is a stream that runs or has views, and while it is a part of a stored table. A transient query
    /// ends by itself.
    pub(crate) fn idle(&self, job: JobId, works: bool) -> Option<Duration> {
        let log = self.jobs.get(job)?;
        let is_stored = log.is_done()
            && job.is_load()
            && self.dropped_head(job).is_none()
            && self.config.planted != Some(PlantedBug::CollectListed);
        let is_kept = is_stored || job.is_query() || log.keeps_events();
        let is_alive = works || self.ledger.awaits(job) || is_kept;
        Some(if is_alive { Duration::ZERO } else { self.unseen(log) })
    }

    /// Whether the catalog decides if a job is a part of a table. The loads of release 0.1.2 end by themselves until it has
    /// adopted them.
    pub(crate) fn is_catalogued(&self, job: JobId) -> bool {
        job.is_load() && (self.catalog.is_in_force() || LoadId::of(job).is_none())
    }

    /// Whether this node's copy of the catalog has the effect of a change.
    pub(crate) fn has_applied(&self, change: &Change) -> bool {
        self.catalog.state().is_some_and(|state| state.has(change) == Ok(true))
    }

    /// Whether a load is done, and no table has its rows as far as this node knows.
    pub(crate) fn is_uncommitted(&self, job: JobId) -> bool {
        self.is_catalogued(job) && self.jobs.is_done(job) && !self.has_applied(&Change::Commit(job))
    }

    /// The block of a part, if this node's catalog has it.
    #[must_use]
    pub fn inline_block(&self, part: JobId) -> Option<&InlineBlock> {
        self.catalog.state()?.inline().get(&part)
    }

    /// Whether an entry is the write-back of such a block, or the batch with its events.
    pub(crate) fn has_inline(&self, EntryKey { job, edge, number }: EntryKey) -> bool {
        let part = || {
            let pending = &self.catalog.state()?.outbox(job)?.pending;
            let at =
                pending.binary_search_by_key(&Position { edge, number }, |commit| commit.start);
            Some(pending[at.ok()?].events.part)
        };
        let part = if edge.is_outbox() { part() } else { Some(job) };
        part.is_some_and(|part| self.inline_block(part).is_some())
    }

    /// Whether this node's catalog has an entry, or else never will.
    #[must_use]
    pub fn has_decided(&self, entry: Undecided) -> bool {
        self.catalog.has_decided(entry)
    }

    /// Whether a part is in no table, and never will be.
    pub(crate) fn is_garbage(&self, part: JobId) -> bool {
        let is_unlisted =
            |state: &State| !state.is_open(part) && state.parts().all(|listed| listed != part);
        self.ledger.is_forgotten(part)
            || part.is_written() && self.catalog.state().is_some_and(is_unlisted)
    }

    /// The head of a load's table, if it was dropped.
    pub(crate) fn dropped_head(&self, job: JobId) -> Option<JobId> {
        let head = LoadId::of(job)?.head().job();
        // A head also goes when it is merged, and a snapshot outlives its table.
        let is_listed =
            |state: &State| state.phase(job).is_some() || state.parts().any(|part| part == job);
        (self.ledger.is_forgotten(head) && !self.catalog.state().is_some_and(is_listed))
            .then_some(head)
    }

    /// Time since anything new of a job arrived.
    pub(crate) fn unseen(&self, log: &JobLog) -> Duration {
        let since = log.life.seen_at.or(self.began).unwrap_or(self.now);
        self.now.saturating_sub(since) + log.life.before
    }

    /// The node that keeps the queue of jobs: the first one that all others reach, as for coordinators.
    pub(crate) fn admission_controller(&self) -> NodeId {
        let live = &self.members.live;
        let reached: Vec<_> =
            live.iter().copied().filter(|node| self.is_reached_by_all(*node)).collect();
        let first = ring::first_owner(ring::ADMISSION_KEY, &reached);
        let first = first.or_else(|| ring::first_owner(ring::ADMISSION_KEY, live));
        first.unwrap_or(self.config.node)
    }

    /// The other members that answer.
    pub fn others(&self) -> impl Iterator<Item = NodeId> + '_ {
        let me = self.config.node;
        self.members.reachable.iter().copied().filter(move |node| *node != me)
    }

    /// The other members that take roles.
    pub(crate) fn live_others(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.live.iter().copied().filter(|node| *node != self.config.node)
    }

    /// The durable entries of these batches that speak for any of the slots.
    pub fn located<'n>(
        &self,
        job: JobId,
        batches: impl Iterator<Item = &'n (Edge, Coverage)>,
        slots: SlotSet,
    ) -> Vec<Located> {
        let mut all = Vec::new();
        for (edge, coverage) in batches {
            let wanted = EdgeCoverage { edge: *edge, slots, coverage: coverage.clone() };
            all.append(&mut self.ledger.located(job, &wanted));
        }
        all
    }

    /// An entry of an edge that has a delta for the meta slot, if it is durable here.
    pub fn located_at(&self, job: JobId, edge: Edge, number: u64) -> Option<Located> {
        let coverage = Coverage::range(number, number.saturating_add(1));
        self.ledger.located(job, &EdgeCoverage { edge, slots: SlotSet::META, coverage }).pop()
    }

    /// The batches of an edge that are here, for a client that resumes.
    pub fn coverage(
        &self,
        (job, edge): (JobId, Edge),
        from: u64,
        declared: Option<u64>,
    ) -> TableCoverage {
        let (held, seal) = (self.ledger.edge(job, edge), self.seal(job, edge));
        let sources = held.iter().flat_map(|held| held.sources(from));
        let counting = sources.filter(|(number, _)| seal.is_none_or(|seal| seal.counts(*number)));
        let mut counting = counting.map(|(number, source)| (number, source.content));
        let batches = counting.by_ref().take(BATCHES_PER_ANSWER).collect();
        let next = counting.next().map(|(number, _)| number);
        // The client takes everything below the floor for durable.
        let void = seal.and_then(|seal| seal.void.intervals().first());
        let floor = self.ledger.floor(job, edge);
        let floor = void.map_or(floor, |(first, _)| floor.min(*first));
        TableCoverage { batches, declared, next, floor }
    }

    /// Whether no new batch of a publisher is taken: it is sealed, or is to be.
    pub fn is_closed(&self, job: JobId, edge: Edge) -> bool {
        // A node that joined after the seal has promised nothing.
        self.retention.is_frozen(job, edge) || self.seal(job, edge).is_some()
    }

    /// Which batches of a publisher count, if it was sealed.
    pub fn seal(&self, job: JobId, edge: Edge) -> Option<&Seal> {
        self.jobs.stream(job).seals.get(&edge)
    }

    /// Removes the batches of an edge that a seal has declared void.
    pub fn not_void(&self, job: JobId, edge: Edge, batches: Coverage) -> Coverage {
        match self.seal(job, edge) {
            Some(seal) => batches.minus(&seal.void),
            None => batches,
        }
    }

    /// Known members that can't be reached.
    pub fn unreached(&self) -> impl Iterator<Item = NodeId> {
        self.roster.known().filter(|node| !self.members.is_reachable(*node))
    }

    /// Whether the job is a stream that has not ended, as far as this node knows.
    pub fn is_running_stream(&self, job: JobId) -> bool {
        self.jobs.get(job).is_some_and(JobLog::is_running_stream)
    }

    /// The catalog as far as this node has applied it.
    pub fn applied_catalog(&self) -> Option<&State> {
        self.catalog.state()
    }

    /// Whether a change of the catalog can take effect now.
    pub fn catalog_takes_changes(&self) -> bool {
        self.catalog.leader(self.now).is_some() && self.replicas_suffice().is_ok()
    }

    /// The jobs of which this node holds anything. Written parts and kept results are no jobs, and too many to visit.
    pub(crate) fn held_jobs(&self) -> impl Iterator<Item = JobId> {
        let ids = JobId::query(0, false, 0)..PartId::default().job();
        let logged = self.jobs.after(Some(JobId(ids.start.0 - 1))).map(|(job, _)| job);
        let writers = logged
            .take_while(move |job| *job < ids.end)
            .filter(|job| !job.is_query() && self.ledger.job(*job).is_some());
        self.ledger.jobs_outside(ids).chain(writers)
    }

    /// Whether the job's specification is known.
    pub(crate) fn knows(&self, job: JobId) -> bool {
        self.jobs.brief(job).is_some()
    }

    /// The job's plan, once its specification is known and until it is done.
    pub(crate) fn plan_of(&self, job: JobId) -> Option<Arc<BoundPlan>> {
        self.jobs.get(job).and_then(|log| log.plan.clone())
    }
}

/// All parts that are no jobs share one placement, since they have nothing in the meta slot.
fn placed_like(job: JobId) -> JobId {
    if job.is_written() { PartId::default().with(PartKind::Rows) } else { job }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::facts_of;

    /// W is 2 here.
    #[test]
    fn an_entry_may_be_unreachable_if_one_member_is_away_and_another_lost_its_log() {
        let mut facts = facts_of(&["a", "b", "c"]);
        let all = facts.members.clone();
        facts.roster.see(Duration::ZERO, &all, 0);
        let without = |all: &Members, name: &str| {
            let mut left = all.clone();
            left.reachable.retain(|node| node.as_str() != name);
            left
        };
        facts.set_members(without(&all, "c"));
        assert!(!facts.misses_too_many());
        facts.peers.has_lost_data("b".parse().unwrap());
        assert!(facts.misses_too_many());
        facts.set_members(without(&all, "b"));
        assert!(!facts.misses_too_many(), "the same member is away and has lost its log");
        facts.set_members(all.clone());
        assert!(!facts.misses_too_many(), "nobody is away who may have it");
        facts.peers.is_refilled("b".parse().unwrap());
        facts.set_members(without(&all, "c"));
        assert!(!facts.misses_too_many());
    }

    /// What `b` and `c` can't say to each other has to go through a coordinator that both reach.
    #[test]
    fn nodes_that_do_not_reach_each_other_name_the_same_coordinator_and_admission_controller() {
        let names = ["a", "b", "c", "d", "e"];
        let [b, c] = ["b", "c"].map(|name| name.parse::<NodeId>().unwrap());
        let mut views: Vec<Facts> = Vec::new();
        for (me, lost) in [("a", None), ("b", Some(c)), ("c", Some(b))] {
            let mut facts = facts_of(&names);
            facts.config.node = me.parse().unwrap();
            facts.told = facts.members.clone();
            facts.told.unreached.extend([(b, vec![c]), (c, vec![b])]);
            let mut own = facts.told.clone();
            own.live.retain(|node| Some(*node) != lost);
            own.reachable.retain(|node| Some(*node) != lost);
            facts.set_members(own);
            views.push(facts);
        }
        for job in (0..100).map(JobId) {
            let named: Vec<_> = views.iter().map(|facts| facts.coordinator(job)).collect();
            assert!(named.iter().all(|node| *node == named[0] && ![b, c].contains(node)));
        }
        let controllers: Vec<_> = views.iter().map(Facts::admission_controller).collect();
        assert!(controllers.iter().all(|node| *node == controllers[0] && ![b, c].contains(node)));
        // An ill node may say anything.
        let facts = &mut views[0];
        facts.told.live.retain(|node| *node != c);
        facts.set_members(facts.members.clone());
        assert_eq!(facts.half_reached, [c]);
    }

    #[test]
    fn the_coordinator_is_the_first_owner_of_the_meta_slot() {
        let facts = facts_of(&["a", "b", "c", "d", "e"]);
        for job in (0..100).map(JobId) {
            assert_eq!(Some(facts.coordinator(job)), facts.placement(job).owners(META_SLOT).next());
        }
    }
}
