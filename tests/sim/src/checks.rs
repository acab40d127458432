//! What a run is held against: the model's answer, the copies, the views.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher;
use std::time::Duration;

use cortado_engine::Durability;
use cortado_membership::ring;
use cortado_protocol::topology::in_turns;
use cortado_protocol::{Coverage, Edge, JobId, META_SLOT};
use cortado_stream::key_of;

use crate::actor::Actor;
use crate::checked::Checked;
use crate::event::Event;
use crate::outcome::Outcome;
use crate::world::World;

/// How long owners may take to hold what they should once everything has healed: a sweep and some.
const SETTLE: Duration = Duration::from_secs(45);
/// How long after its time to live a job may be there when nothing is wrong: proposals that were given
/// up rest for a while.
const EXPIRE: Duration = Duration::from_secs(60);
/// How long an unlisted part may stay: a late copy of its block, a lease, and some periods of the catalog.
const COLLECT: Duration = Duration::from_secs(60);

impl World {
    /// When everything has healed, every owner of a slot comes to hold all that any node holds of
    /// it (I3), as long as the job lives.
    pub(crate) fn settle(&mut self) -> Result<(), String> {
        self.events.cancel(|event| matches!(event, Event::Fault(..) | Event::CrashAgain { .. }));
        self.scenario.strikes.clear();
        self.net.cut.clear();
        self.net.clogged.clear();
        self.net.muted.clear();
        self.net.cut_data.clear();
        self.net.cut_gossip.clear();
        self.hung.clear();
        self.scenario.wrong_clock = None;
        self.nodes.iter_mut().for_each(|node| node.clock_ms = 0);
        (0..self.nodes.len()).for_each(|node| self.judge_disk(node));
        for node in &self.nodes {
            node.storage.set_capacity(None);
            node.storage.fail_syncs(0);
        }
        // Through the smallest queues, a returning node fetches two batches in a round trip.
        let limit = if self.scenario.queues.is_some() { 3 * SETTLE } else { SETTLE };
        // Clients may end early, while the fetches of a loss are still held back.
        let limit = limit + self.slow_fetches_until.saturating_sub(self.now);
        self.wait_until_none(limit, |world| {
            let open = world.missing_copies().or_else(|| world.different_views());
            let is_deleted =
                |actor: &Actor, job| actor.has_deleted() || world.history.borrow().has_deleted(job);
            open.or_else(|| world.job_left(is_deleted))
                .or_else(|| world.unrefilled())
                .or_else(|| world.unsettled_map())
        })?;
        if self.scenario.writers > 0 {
            self.wait_until_none(COLLECT, |world| {
                world.garbage_left().or_else(|| world.missing_copies())
            })?;
        }
        self.expire()
    }

    /// The loads and the parts that tables have in the end, each with its number of blocks.
    fn stored(&self) -> BTreeMap<JobId, u64> {
        self.history.borrow().stored().chain(self.journal.borrow().listed.clone()).collect()
    }

    /// When all nodes run and clients ask nothing any more, all nodes drop every job except the loads of tables.
    fn expire(&mut self) -> Result<(), String> {
        let Some(ttl) = self.scenario.job_ttl else { return Ok(()) };
        let stored = self.stored();
        let until = self.now + if stored.is_empty() { Duration::ZERO } else { 2 * ttl };
        self.wait_until_none(2 * ttl + EXPIRE, |world| {
            let left = world.job_left(|_, job| !stored.contains_key(&job));
            left.or_else(|| {
                (world.now < until).then(|| "loads have to outlast the others".to_owned())
            })
        })
    }

    /// Goes on until nothing is open any more, and looks twice a second.
    pub(crate) fn wait_until_none(
        &mut self,
        limit: Duration,
        open: impl Fn(&Self) -> Option<String>,
    ) -> Result<(), String> {
        let until = self.now + limit;
        let mut look_at = self.now;
        loop {
            self.step()?;
            if self.now < look_at {
                continue;
            }
            look_at = self.now + Duration::from_millis(500);
            match open(self) {
                None => return Ok(()),
                Some(open) if self.now > until => return Err(open),
                Some(_) => {}
            }
        }
    }

    /// A node that still has records of one of these jobs, in a sentence.
    fn job_left(&self, selects: impl Fn(&Actor, JobId) -> bool) -> Option<String> {
        self.nodes.iter().find_map(|node| {
            let core = &node.process.as_ref()?.core;
            let is_left =
                |client, job: &JobId| selects(client, *job) && !core.held(*job).is_empty();
            let left = |client| Actor::jobs(client).into_iter().find(|job| is_left(client, job));
            let left = self.clients.iter().find_map(left)?;
            Some(format!("{} keeps {left} for ever: {}", node.id, core.describe_expiry(left)))
        })
    }

    /// A node that does not run, or does not see all others, in a sentence.
    fn different_views(&self) -> Option<String> {
        let all: BTreeSet<_> = self.nodes.iter().map(|node| node.id).collect();
        self.nodes.iter().find_map(|node| match &node.process {
            None => Some(format!("{} never came back", node.id)),
            Some(process) if process.live.iter().copied().collect::<BTreeSet<_>>() != all => {
                Some(format!("{} sees only {:?}", node.id, process.live))
            }
            Some(_) => None,
        })
    }

    /// A copy that an owner lacks, in a sentence.
    fn missing_copies(&self) -> Option<String> {
        // While the catalog waits for its recovery, a member stays out, on its way out, or without its zone. The others own its slots.
        let live: Vec<_> = self
            .nodes
            .iter()
            .filter(|node| node.process.is_some() && self.map.counts(node.id, self.min_copies()))
            .map(|node| node.id)
            .collect();
        // So may a change of zones stay unfinished. Copies are placed by the zones to which it leads.
        let (copies, zones) = (usize::from(self.proved_copies().replicas), self.map.zones());
        let done =
            self.clients.iter().filter(|client| client.is_done()).map(|client| (client.job(), 0));
        for (job, batches) in done.chain(self.stored()) {
            let cores = self.nodes.iter().filter_map(|node| Some(&node.process.as_ref()?.core));
            if !job.is_part() && cores.into_iter().any(|core| core.is_forgotten(job)) {
                continue;
            }
            let mut held = BTreeMap::new();
            for node in &self.nodes {
                let Some(process) = &node.process else { continue };
                for part in process.core.held(job) {
                    if part.edge.as_table().is_some() && !job.is_part() {
                        return Some(format!("{} keeps batches of {job}, which is done", node.id));
                    }
                    for slot in part.slots.iter() {
                        held.insert((slot, part.edge, node.id), part.coverage.clone());
                    }
                }
            }
            let mut all: BTreeMap<_, Coverage> = BTreeMap::new();
            for ((slot, edge, _), coverage) in &held {
                all.entry((*slot, *edge)).or_default().union(coverage);
            }
            let mut kept = Coverage::default();
            let homes = all
                .iter()
                .filter(|((slot, edge), _)| *slot != META_SLOT && *edge == Edge::table(0));
            homes.for_each(|(_, coverage)| kept.union(coverage));
            if !kept.contains_all(&Coverage::range(0, batches)) {
                return Some(format!("of {batches} batches of {job}, nodes have only {kept:?}"));
            }
            for ((slot, edge), coverage) in all {
                let owners = ring::owners(ring::slot_key(job, slot), &live);
                for owner in in_turns(owners, |node| zones.get(node)).into_iter().take(copies) {
                    if held.get(&(slot, edge, owner)).is_none_or(|own| *own != coverage) {
                        return Some(format!("{owner} lacks some of {edge:?}, {slot:?} of {job}"));
                    }
                }
            }
        }
        None
    }

    /// The state of every client, for a failing run's report.
    pub(crate) fn describe(&mut self) -> String {
        let mut text = String::new();
        for client in &self.clients {
            let job = client.job();
            text += &format!("\nclient of {job}: {}", client.describe());
            for node in &mut self.nodes {
                if let Some(process) = node.process.as_mut().filter(|_| !client.is_over()) {
                    text += &format!("\n  {}: {}", node.id, process.core.describe(job));
                }
            }
        }
        text
    }

    pub(crate) fn compare(self) -> Result<Outcome, String> {
        let cortado_protocol::topology::Copies { replicas, min_copies } =
            self.config.first_copies();
        let mut views = Checked::default();
        for (number, client) in self.clients.iter().enumerate() {
            let compared = match client {
                Actor::Job(user) => user.compare(Durability { replicas, min_copies }),
                Actor::Owner(owner) => owner.compare(),
                Actor::Hosted(_) | Actor::Analyst(_) => Ok(()),
            };
            compared.map_err(|differs| format!("client {number}: {differs}"))?;
            if let Actor::Owner(owner) = client {
                owner.rows().try_for_each(|row| self.webhook.check(key_of("rows", &row), &row))?;
                for other in &self.clients {
                    if let Actor::Analyst(analyst) = other {
                        views += analyst.compare(owner, &self.webhook)?;
                    }
                }
            }
        }
        let is_aborted =
            |actor: &&Actor| matches!(actor, Actor::Job(client) if client.fate.borrow().is_aborted);
        Ok(Outcome {
            aborted: self.clients.iter().filter(is_aborted).count(),
            statements: self.history.borrow().statements,
            changes: self.journal.borrow().compare(self.scenario.metering)?,
            views,
            trace: self.trace.finish(),
            took: self.now,
            seen: self.seen,
            lost_disks: self.lost_disks,
            coordinators: self.most_coordinators,
            acknowledged: self.acknowledged.len(),
            frames: self.frames,
            upgraded: self.upgraded,
            slowest: self.clients.iter().map(Actor::took).max().unwrap_or_default(),
        })
    }
}
