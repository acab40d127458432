//! The snapshots of which pages can be read.
//!
//! A coordinator *lends* each one to the nodes that have asked for it. So these send their look-ups straight to the hosts.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_core::Need;
use cortado_core::coordinator::{Facts, Origin, Outbox, Share};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::peer::{Borrowing, PeerMessage, ShardMessage};
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::{StreamRequest, StreamResponse};
use cortado_protocol::view::{KeyRange, PageRequest, Shards, Snapshot, ViewId, ViewResponse};
use cortado_protocol::{JobId, NodeId, SlotSet, frame};
use cortado_views::{Hosts, Pinned, Readable, Run};
use serde::{Deserialize, Serialize};

use crate::gaps::hide_acknowledged;

/// How long a snapshot is kept after its last use.
const PINNED_FOR: Duration = Duration::from_secs(15);
/// The same, if the snapshots keep too much memory.
const IN_USE_FOR: Duration = Duration::from_secs(1);
/// How often a node tells the coordinator that it still reads a snapshot.
const RENEW_EVERY: Duration = Duration::from_millis(250);
/// Number of snapshots of each kind that are kept in any case.
const PINS: usize = 768;
/// Rows take about so many times the bytes of their runs.
const COMPRESSION: u64 = 4;

/// Where the rows of a snapshot are.
#[derive(Serialize, Deserialize)]
pub(super) struct Pin {
    pub(super) coordinator: NodeId,
    /// The owner of the stream.
    pub(super) owner: String,
    pub(super) hosts: Hosts,
    pub(super) views: BTreeMap<ViewId, Readable>,
    /// Whether only look-ups by key have asked for it. Such snapshots are many, and soon done with.
    pub(super) is_for_keys: bool,
}

impl Pin {
    /// Where the rows of a page and of all later ones are, if they are in shards and may all be read.
    pub(super) fn shards(&self, facts: &Facts, page: &PageRequest) -> Option<Shards> {
        let view = self.views.get(&page.view).filter(|view| view.is_scannable())?;
        let bytes = view.bytes_in(&page.range);
        let hosts = SlotSet::first(view.sharding.shards.into())
            .iter()
            .map(|shard| Some(self.hosts.of(shard)?.0));
        Some(Shards {
            coordinator: self.coordinator,
            snapshot: page.snapshot,
            view: page.view,
            hosts: hosts.collect::<Option<_>>()?,
            bytes,
            pages: (COMPRESSION * bytes).div_ceil(facts.config.memory.view_step() as u64),
        })
    }
}

/// The snapshots by stream and id, each with the time of its last use.
#[derive(Default)]
pub(super) struct Pins(BTreeMap<(JobId, u64), (Duration, Pin)>);

impl Pins {
    /// Sends a snapshot to clients, and keeps its views. Returns its id.
    pub(super) fn answer(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        (mut pinned, is_for_keys): (Pinned, bool),
        hosts: Hosts,
        origins: &[Origin],
    ) -> u64 {
        let (id, coordinator) = (out.fresh_id(), facts.config.node);
        let log = facts.jobs.get(job);
        log.inspect(|log| hide_acknowledged(log.stream(), &mut pinned.snapshot));
        let brief = log.and_then(|log| log.brief.as_ref());
        let owner = brief.map_or_default(|brief| brief.owner().to_owned());
        let pin = Pin { coordinator, owner, hosts, views: pinned.views, is_for_keys };
        let mut others = BTreeSet::from_iter(origins.iter().map(|(node, _)| *node));
        others.remove(&coordinator);
        if !others.is_empty() && pin.views.values().any(|view| view.sharding.shards > 0) {
            let (lend, tail) =
                (PeerMessage::Shards(job, ShardMessage::Lend(id)), frame::to_postcard(&pin));
            others.into_iter().for_each(|node| out.send_with(node, lend.clone(), tail.clone()));
        }
        self.keep(facts.now, (job, id), pin);
        let snapshot = Box::new(Snapshot { id, ..pinned.snapshot });
        let Snapshot { late, unknown, failed, conflicts, epochs, .. } = &*snapshot;
        let tail = frame::to_postcard(&(&pinned.cut, late, unknown, failed, conflicts, epochs));
        let response =
            ClientResponse::Stream(StreamResponse::View(ViewResponse::Snapshot(snapshot)));
        origins.iter().for_each(|origin| out.answer(*origin, response.clone(), tail.clone()));
        id
    }

    /// Keeps a snapshot for longer.
    pub(super) fn renew(&mut self, now: Duration, job: JobId, snapshot: u64) {
        self.0.entry((job, snapshot)).and_modify(|(used, _)| *used = now);
    }

    /// Keeps the snapshot with this id. If they are too many, the older ones of each kind go.
    pub(super) fn keep(&mut self, now: Duration, id: (JobId, u64), pin: Pin) {
        if self.0.len() >= 3 * PINS {
            let (for_keys, others): (Vec<_>, Vec<_>) =
                self.take_by_last_use().into_iter().partition(|(_, (_, pin))| pin.is_for_keys);
            self.0 = [for_keys, others]
                .into_iter()
                .flat_map(|kind| kind.into_iter().take(PINS))
                .collect();
        }
        if !pin.views.is_empty() {
            self.0.insert(id, (now, pin));
        }
    }

    /// Keeps an encoded snapshot of another node.
    pub(super) fn borrow(&mut self, now: Duration, id: (JobId, u64), pin: &[u8]) {
        frame::from_postcard(pin).into_iter().for_each(|pin| self.keep(now, id, pin));
    }

    /// Drops a snapshot of another node, so that its pages are asked of the coordinator.
    pub(super) fn give_back(&mut self, job: JobId, snapshot: u64) {
        self.0.remove(&(job, snapshot));
    }

    /// Whether a caller may read the page of a request here, without the coordinator.
    pub(super) fn has_borrowed(
        &self,
        facts: &Facts,
        caller: &Caller,
        request: &ClientRequest,
    ) -> bool {
        let ClientRequest::Stream(job, StreamRequest::View(wanted)) = request else { return false };
        let answers = |host| !facts.members.is_lost(host) && !facts.gets_no_answer_of(host);
        wanted.snapshot().and_then(|snapshot| self.0.get(&(*job, snapshot))).is_some_and(
            |(_, pin)| {
                pin.coordinator != facts.config.node
                    && facts
                        .check_right(caller, (*job, &pin.owner), (request.right(), Need::Own))
                        .is_ok()
                    && pin.hosts.sharing(SlotSet::ALL).all(|(host, _)| answers(host))
            },
        )
    }

    /// A snapshot that is about to be read.
    pub(super) fn get(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        job: JobId,
        snapshot: u64,
    ) -> Option<&Pin> {
        let (used, pin) = self.0.get_mut(&(job, snapshot))?;
        if pin.coordinator == facts.config.node {
            *used = facts.now;
        } else if facts.now >= *used + RENEW_EVERY {
            *used = facts.now;
            out.send(pin.coordinator, PeerMessage::Shards(job, ShardMessage::Renew(snapshot)));
        }
        Some(pin)
    }

    /// Tells a host which runs its shards have in a snapshot.
    pub(super) fn share(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        host: NodeId,
        job: JobId,
        wanted: &Borrowing,
    ) {
        let Borrowing { ticket, snapshot, view, windows, shards } = *wanted;
        let pin = self.get(facts, out, job, snapshot);
        let share = pin.filter(|pin| pin.coordinator == facts.config.node).and_then(|pin| {
            let view = pin.views.get(&view).filter(|view| view.is_scannable())?;
            let view = view.within(&KeyRange { windows, ..KeyRange::all() }, shards);
            Some(frame::to_postcard(&Share { owner: pin.owner.clone(), view }))
        });
        let message = PeerMessage::Shards(job, ShardMessage::Share(ticket));
        out.send_with(host, message, share.unwrap_or_default());
    }

    /// The runs of a stream's snapshots.
    pub(super) fn runs_of(&self, job: JobId) -> impl Iterator<Item = &Run> {
        let pins = self.0.range((job, 0)..=(job, u64::MAX));
        pins.flat_map(|(_, (_, pin))| pin.views.values()).flat_map(|view| &view.runs)
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.0.retain(|(other, _), _| *other != job);
    }

    /// Drops old snapshots, and the least recently used ones whose runs take more than so many bytes of memory. Their
    /// queries begin again.
    pub(super) fn expire(&mut self, now: Duration, limit: u64) {
        let (mut pins, mut counted, mut bytes) = (self.take_by_last_use(), BTreeSet::new(), 0);
        pins.retain(|((job, _), (used, pin))| {
            for (view, readable) in &pin.views {
                let new =
                    readable.resident_runs().filter(|(run, _)| counted.insert((*job, *view, *run)));
                bytes += new.map(|(_, bytes)| bytes).sum::<u64>();
            }
            now < *used + if bytes > limit { IN_USE_FOR } else { PINNED_FOR }
        });
        self.0.extend(pins);
    }

    /// Takes all snapshots out, the most recently used one first.
    fn take_by_last_use(&mut self) -> Vec<((JobId, u64), (Duration, Pin))> {
        let mut pins = Vec::from_iter(std::mem::take(&mut self.0));
        pins.sort_by_key(|(_, (used, _))| Reverse(*used));
        pins
    }
}
