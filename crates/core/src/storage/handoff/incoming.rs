//! What is offered to this node and fetched by it: one page of one peer at a time, for each job.
//!
//! Only a few jobs are fetched from one holder at a time; the others wait for whichever of their holders is
//! free first. A job's next fetch waits for the disk. So the bytes on their way don't grow with the number of
//! jobs, and all holders share the work. While clients' new entries arrive, batches are fetched for one job at a
//! time only: clients wait behind these bytes, on the links and at the disk.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cortado_protocol::peer::{self, EdgeCoverage, PeerMessage};
use cortado_protocol::{Coverage, Edge, JobId, NodeId};

use crate::facts::Facts;
use crate::maps::SmallMap;
use crate::outbox::Outbox;
use crate::storage::ledger::index::numbers;

/// How long a fetch may stay unanswered.
const FETCH_PATIENCE: Duration = Duration::from_secs(5);
/// How long after a new entry fetches give way to clients.
const GIVE_WAY_FOR: Duration = Duration::from_millis(50);
/// A fetch that takes longer than this does not keep those from other holders waiting.
const SLOW_FETCH: Duration = Duration::from_millis(250);

/// Fetches from one holder that share a limit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FetchClass {
    from: NodeId,
    /// Whether they are of batches, of long results or of long parts. The others are short, and there may be thousands.
    bulk: bool,
}

impl FetchClass {
    fn of(from: NodeId, job: JobId, wanted: &[EdgeCoverage]) -> Self {
        let is_bulk = |part: &EdgeCoverage| match part.edge {
            Edge::JOB => false,
            Edge::RESULT => part.coverage.count() > 2,
            // Each small commit leaves a part of one block.
            _ => !job.is_written() || part.coverage != Coverage::range(0, 1),
        };
        Self { from, bulk: wanted.iter().any(is_bulk) }
    }

    /// Most fetches at a time.
    const fn width(self) -> usize {
        if self.bulk { 2 } else { 32 }
    }
}

/// The parts of a peer's offer of one job that were not checked yet.
#[derive(Default)]
struct Offered {
    round: u64,
    pages: VecDeque<Vec<EdgeCoverage>>,
}

/// One page of an offer, and the class of its fetch.
struct Page {
    job: JobId,
    class: FetchClass,
    /// The round of the offer.
    offer: u64,
    parts: Vec<EdgeCoverage>,
}

/// A fetch of what is missing of one page of an offer.
struct Fetching {
    /// `None` once everything has arrived, until it is durable: the next fetch waits for the disk.
    round: Option<u64>,
    since: Duration,
    /// Numbers missing when it was sent, summed over all slots.
    missing: u64,
    page: Page,
}

/// Offers and fetches of all jobs.
#[derive(Default)]
pub(crate) struct Incoming {
    offers: BTreeMap<JobId, SmallMap<NodeId, Offered>>,
    /// One fetch for each job at most, so that several holders do not send the same.
    active: BTreeMap<JobId, Fetching>,
    /// Jobs that found a class full.
    waiting: SmallMap<FetchClass, BTreeSet<JobId>>,
    give_way_until: Duration,
}

impl Incoming {
    pub(super) fn is_fetching(&self) -> bool {
        !self.active.is_empty() || !self.waiting.is_empty()
    }

    /// An entry arrives for which a client waits.
    pub(crate) fn give_way(&mut self, now: Duration) {
        self.give_way_until = now + GIVE_WAY_FOR;
    }

    /// A holder says what it has of what this node owns. What is missing of this page is fetched in its turn. A newer
    /// offer takes the place of an older one.
    pub(crate) fn on_offer(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        from: NodeId,
        job: JobId,
        round: u64,
        page: Vec<EdgeCoverage>,
    ) {
        if !facts.members.is_reachable(from) {
            // The peer would receive neither answer nor fetch. It offers again later.
            return;
        }
        say_have(facts, out, from, job, round, &page, true);
        let offered = self.offers.entry(job).or_default().get_or_default(from);
        if offered.round != round {
            *offered = Offered { round, ..Offered::default() };
        }
        if !missing_of(facts, job, &page).is_empty() {
            offered.pages.push_back(page);
        }
        self.fetch_offered(facts, out, job);
    }

    /// Drops offers and fetches of these nodes. The other holders see the change, too, and offer again.
    pub(super) fn give_up(&mut self, gone: impl Fn(NodeId) -> bool) {
        self.offers.retain(|_, offers| {
            offers.retain(|node, _| !gone(*node));
            !offers.is_empty()
        });
        self.active.retain(|_, active| !gone(active.page.class.from));
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.offers.remove(&job);
        self.active.remove(&job);
    }

    /// Gives up fetches that were not answered in time, and fills the classes.
    pub(super) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        let late =
            self.active.extract_if(.., |_, active| facts.now >= active.since + FETCH_PATIENCE);
        let late: Vec<_> = late.map(|(job, active)| (job, active.page.class.from)).collect();
        self.fill(facts, out);
        for (job, silent) in late {
            // Another holder is asked next. This one offers again.
            self.offers.entry(job).or_default().remove(&silent);
            self.fetch_offered(facts, out, job);
        }
    }

    fn has_room(&self, now: Duration, class: FetchClass) -> bool {
        let flows = |active: &Fetching| active.page.class.bulk && now < active.since + SLOW_FETCH;
        if class.bulk && now < self.give_way_until && self.active.values().any(flows) {
            return false;
        }
        self.active.values().filter(|active| active.page.class == class).count() < class.width()
    }

    /// Gives the room in the classes to jobs that wait for it, the oldest job first.
    fn fill(&mut self, facts: &Facts, out: &mut Outbox) {
        while let Some(job) = self.next_waiting(facts.now) {
            self.fetch_offered(facts, out, job);
        }
    }

    fn next_waiting(&mut self, now: Duration) -> Option<JobId> {
        self.waiting.retain(|_, jobs| !jobs.is_empty());
        let free = self.waiting.iter().filter(|(class, _)| self.has_room(now, *class));
        let &(class, _) = free.min_by_key(|(_, jobs)| jobs.first())?;
        self.waiting.get_mut(&class)?.pop_first()
    }

    /// Fetches what is still missing of a job from the first holder whose class has room.
    fn fetch_offered(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let Some(mut offers) = self.offers.remove(&job) else { return };
        offers.retain(|from, offered| {
            while !self.active.contains_key(&job)
                && let Some(page) = offered.pages.pop_front()
            {
                let wanted = missing_of(facts, job, &page);
                if wanted.is_empty() {
                    // Another holder has sent it. This one's next offer may be seconds away, and a refill waits for it.
                    say_have(facts, out, *from, job, offered.round, &page, false);
                    continue;
                }
                let class = FetchClass::of(*from, job, &wanted);
                if !self.has_room(facts.now, class) {
                    offered.pages.push_front(page);
                    self.waiting.get_or_default(class).insert(job);
                    break;
                }
                let page = Page { job, class, offer: offered.round, parts: page };
                self.fetch_page(facts, out, page, wanted);
            }
            !offered.pages.is_empty()
        });
        if !offers.is_empty() {
            self.offers.insert(job, offers);
        }
    }

    /// Fetches what is missing of a page of an offer.
    fn fetch_page(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        page: Page,
        wanted: Vec<EdgeCoverage>,
    ) {
        let Page { job, class, .. } = page;
        let (missing, since, round) = (numbers(&wanted), facts.now, out.fresh_id());
        self.active.insert(job, Fetching { round: Some(round), since, missing, page });
        let wanted = peer::first_page(wanted);
        out.send(class.from, PeerMessage::Fetch { job, round, wanted, urgent: false });
    }

    /// Fetches more of a page if there is room. Otherwise the page waits like a new one, unless a newer offer has
    /// taken its place.
    fn again(&mut self, facts: &Facts, out: &mut Outbox, page: Page, wanted: Vec<EdgeCoverage>) {
        let Page { job, class, offer: round, .. } = page;
        if self.has_room(facts.now, class) {
            return self.fetch_page(facts, out, page, wanted);
        }
        let offers = self.offers.entry(job).or_default();
        let offered = offers.get_or_insert(class.from, Offered { round, ..Offered::default() });
        if offered.round == round {
            offered.pages.push_front(page.parts);
        }
    }

    /// The peer has sent everything for a fetch.
    pub(crate) fn on_fetched(&mut self, facts: &Facts, out: &mut Outbox, job: JobId, round: u64) {
        if let Some(active) = self.active.get_mut(&job).filter(|active| active.round == Some(round))
        {
            (active.round, active.since) = (None, facts.now);
            self.go_on(facts, out, job);
        }
    }

    /// Continues a fetch once everything that came is durable.
    pub(crate) fn go_on(&mut self, facts: &Facts, out: &mut Outbox, job: JobId) {
        let ready = |_: &JobId, active: &mut Fetching| {
            active.round.is_none() && !facts.ledger.awaits_any(job, &active.page.parts)
        };
        let Some((_, active)) = self.active.extract_if(job..=job, ready).next() else { return };
        let Fetching { missing, page, .. } = active;
        let wanted = missing_of(facts, job, &page.parts);
        if !wanted.is_empty() && numbers(&wanted) < missing {
            // While entries arrive, there may be more of them than one fetch carries.
            self.again(facts, out, page, wanted);
        } else {
            // The peer waits for the numbers that are durable now.
            say_have(facts, out, page.class.from, job, page.offer, &page.parts, false);
        }
        self.fill(facts, out);
        self.fetch_offered(facts, out, job);
    }
}

/// What this node owns of an offer and does not hold, without what it would drop at once.
fn missing_of(facts: &Facts, job: JobId, offered: &[EdgeCoverage]) -> Vec<EdgeCoverage> {
    let mut missing = facts.ledger.not_held(job, &owned(facts, job, offered));
    missing.retain_mut(|part| {
        part.coverage = part.coverage.minus(&needless(facts, job, part.edge));
        !part.coverage.is_empty()
    });
    missing
}

/// The entries of an edge that this node drops for good. They count as held.
fn needless(facts: &Facts, job: JobId, edge: Edge) -> Coverage {
    let log = facts.jobs.get(job).filter(|_| edge == Edge::JOB);
    log.into_iter().flat_map(|log| log.stream().views.needless_entries()).collect()
}

/// What this node owns of a page of an offer.
pub(super) fn owned(facts: &Facts, job: JobId, offered: &[EdgeCoverage]) -> Vec<EdgeCoverage> {
    let mine = facts.placement(job).slots_of(facts.config.node);
    let parts = offered.iter().map(|offer| (offer.slots.and(mine), offer));
    let parts = parts.filter(|(slots, _)| !slots.is_empty());
    parts.map(|(slots, offer)| EdgeCoverage { slots, ..offer.clone() }).collect()
}

/// Says what is held durably of a page of an offer, for the first time or again.
fn say_have(
    facts: &Facts,
    out: &mut Outbox,
    to: NodeId,
    job: JobId,
    round: u64,
    offered: &[EdgeCoverage],
    first: bool,
) {
    // This node may drop its copies of other nodes' slots at any time, so it does not confirm them.
    let mut have = Vec::new();
    if let Some(held) = facts.ledger.job(job) {
        for offer in owned(facts, job, offered) {
            if let Some(edge) = held.edge(offer.edge) {
                have.extend(edge.held_of(&offer, true));
            }
            let coverage = offer.coverage.and(&needless(facts, job, offer.edge));
            have.extend((!coverage.is_empty()).then_some(EdgeCoverage { coverage, ..offer }));
        }
    }
    let log = facts.config.log;
    let mut pages = peer::pages(have);
    let last = pages.pop().unwrap_or_default();
    for (held, done) in pages.into_iter().map(|page| (page, false)).chain([(last, first)]) {
        out.send(to, PeerMessage::Have { job, round, done, log, held });
    }
}
