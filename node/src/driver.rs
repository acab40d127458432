//! The driver: passes inputs to the core and carries its effects out. It decides nothing.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cortado_core::{Core, ENTRY_RECORD, Effect, Group, Input, Members, MovedRecord};
use cortado_log::{Append, AppendError, Collected, CommitQueue, Committed, Moved, Purge};
use cortado_membership::{MemberState, View};
use cortado_protocol::NodeId;
use cortado_protocol::access::Access;
use cortado_protocol::client::ClientResponse;
use cortado_session::lock;
use cortado_transport::Register;
use tokio::sync::mpsc::{Receiver, UnboundedReceiver};
use tokio::sync::{oneshot, watch};
use tracing::Span;

use crate::chaos::Switch;
use crate::network::clients::{ClientEvent, Clients};
use crate::network::gossip::Gossip;
use crate::network::peers::{PeerEvent, Peers};
use crate::network::refused::{self, Refused};
use crate::network::webhooks::Webhooks;
use crate::storage::state_writer::Keeper;
use crate::system::clock::{origin, unix_ms};
use crate::telemetry::health::Ping;
use crate::telemetry::log_throttle::Seldom;
use crate::telemetry::monitor::Snapshot;
use crate::telemetry::watch::Beat;
use crate::workers::Workers;

/// Appends, or events of links, that one turn takes. What follows from them shares its syncs and its packets.
const BATCH: usize = 256;

/// The sources of inputs.
pub(crate) struct Inputs {
    /// Events of links.
    pub(crate) peers: Receiver<PeerEvent>,
    /// Events of clients.
    pub(crate) clients: Receiver<ClientEvent>,
    /// Changes of the membership.
    pub(crate) views: watch::Receiver<View>,
    /// Synced appends of the log.
    pub(crate) log: UnboundedReceiver<Committed<u64>>,
    /// What the node's other threads and tasks report: written state files, outputs of the workers, deliveries to
    /// webhooks, damaged records, and whether the disk is full.
    pub(crate) reports: UnboundedReceiver<Input>,
    /// Health checks, which ask whether the loop turns.
    pub(crate) pings: Receiver<Ping>,
    /// Requests for metrics.
    pub(crate) snapshots: Receiver<oneshot::Sender<Snapshot>>,
    /// Orders of the operator.
    pub(crate) stop: watch::Receiver<Stop>,
}

/// The operator's order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// Continue.
    No,
    /// Hand over, then leave.
    Drain,
    /// Stop now.
    Now,
}

/// The node's core, and everything that carries its effects out.
pub(crate) struct Driver {
    /// Shared with the diallers, which ask for the number to resume at.
    pub(crate) core: Arc<Mutex<Core>>,
    /// This node's name.
    pub(crate) me: NodeId,
    /// Links to the others.
    pub(crate) peers: Peers,
    /// Client streams.
    pub(crate) clients: Clients,
    /// Failure detector and election.
    pub(crate) gossip: Gossip,
    /// The log's writer.
    pub(crate) log: CommitQueue<u64>,
    /// Writes the state files.
    pub(crate) keeper: Keeper,
    /// The certificates of nodes.
    pub(crate) register: Register,
    /// Tokens and revocations, for HTTP.
    pub(crate) access: watch::Sender<Access>,
    /// Tells HTTP of [`Core::may_lack_tokens`].
    pub(crate) may_lack_tokens: Arc<AtomicBool>,
    /// The engine's threads.
    pub(crate) workers: Workers,
    /// Sends rows of streams.
    pub(crate) webhooks: Webhooks,
    /// Shows that the loop turns.
    pub(crate) beat: Beat,
    /// Stalls the loop on request, for a node that can be disturbed.
    pub(crate) stall: Option<Switch>,
    /// Tickets of appends that the log's full queue refused.
    pub(crate) refused: Vec<u64>,
    /// Records that the log refused.
    pub(crate) full: Seldom,
    /// Groups whose records the log may drop, once its queue has room.
    pub(crate) forgotten: VecDeque<Group>,
    /// Segments whose records were moved and that the log may delete, once its queue has room.
    pub(crate) released: VecDeque<u32>,
}

/// Why the driver ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// Everything was handed over.
    Drained,
    /// The operator stopped it.
    Stopped,
    /// The failure detector ended by itself; the process must not go on without it.
    DetectorStopped,
}

impl Driver {
    /// Runs until the operator stops the node or everything is handed over.
    pub(crate) async fn run(&mut self, mut inputs: Inputs) -> Ended {
        let start = origin();
        let mut refused = Refused::new(Instant::now());
        let mut effects = Vec::new();
        let (mut events, mut committed) = (Vec::new(), Vec::new());
        let mut tick = pin!(tokio::time::sleep(Duration::ZERO));
        loop {
            let mut next: Vec<Input> = Vec::with_capacity(1);
            let mut span = Span::none();
            self.beat.turn();
            if let Some(stall) = self.stall.as_ref().filter(|stall| stall.is_on()) {
                // The sockets go on, so that a client can end the stall.
                tokio::task::block_in_place(|| stall.block());
            }
            tokio::select! {
                1.. = inputs.peers.recv_many(&mut events, BATCH) => {
                    for event in events.drain(..) {
                        next.extend(self.certified(&event));
                        from_peer(event, &mut next);
                    }
                }
                _ = inputs.log.recv_many(&mut committed, BATCH) => {
                    next = from_log(&mut committed, &mut self.full);
                }
                Some(input) = inputs.reports.recv() => next.push(input),
                Some(event) = inputs.clients.recv() => {
                    span = event.span;
                    next.push(event.input);
                }
                changed = inputs.views.changed() => {
                    if changed.is_err() {
                        return Ended::DetectorStopped;
                    }
                    let view = inputs.views.borrow_and_update().clone();
                    next.push(Input::Members(self.on_view(&view)));
                }
                Ok(()) = inputs.stop.changed() => match *inputs.stop.borrow_and_update() {
                    Stop::Now => return Ended::Stopped,
                    Stop::Drain => next.push(Input::Drain),
                    Stop::No => {}
                },
                Some(ping) = inputs.pings.recv() => {
                    // The requester may have given up.
                    let _ = ping.send(lock(&self.core).why_not_ready());
                }
                Some(wanted) = inputs.snapshots.recv() => {
                    // The requester may have given up.
                    let _ = wanted.send(self.snapshot(&inputs));
                }
                () = &mut tick => next.push(Input::Tick),
            }
            {
                let _within = span.enter();
                let mut core = lock(&self.core);
                let ticked = matches!(next[..], [Input::Tick]);
                for input in next {
                    core.handle(start.elapsed(), unix_ms(), input, &mut effects);
                }
                let due = tokio::time::Instant::now() + core.tick_interval();
                if ticked || due < tick.deadline() {
                    tick.as_mut().reset(due);
                }
            }
            refused.tell_if_due(Instant::now(), || self.refused());
            loop {
                for effect in effects.drain(..) {
                    if self.carry_out(effect) {
                        return Ended::Drained;
                    }
                }
                if self.refused.is_empty() {
                    break;
                }
                let mut core = lock(&self.core);
                for ticket in self.refused.drain(..) {
                    let input = Input::AppendRefused(ticket);
                    core.handle(start.elapsed(), unix_ms(), input, &mut effects);
                }
            }
            self.may_lack_tokens.store(lock(&self.core).may_lack_tokens(), Ordering::Release);
            self.forget_some();
        }
    }

    /// Passes groups and segments that may be dropped to the log, as far as its queue has room.
    fn forget_some(&mut self) {
        while let Some(group) = self.forgotten.pop_front() {
            if self.log.try_forget(group.number()).is_err_and(|refused| refused.full) {
                self.forgotten.push_front(group);
                return;
            }
        }
        while let Some(segment) = self.released.pop_front() {
            if self.log.try_release(segment).is_err_and(|refused| refused.full) {
                self.released.push_front(segment);
                return;
            }
        }
    }

    /// A link shows the peer's certificate. The core keeps its hash, in case the node is forgotten
    /// later.
    fn certified(&self, event: &PeerEvent) -> Option<Input> {
        let PeerEvent::LinkUp { peer, .. } = event else { return None };
        Some(Input::Certified(*peer, self.register.seen(*peer)))
    }

    fn snapshot(&self, inputs: &Inputs) -> Snapshot {
        let metrics = lock(&self.core).metrics();
        let mut load = self.clients.load().to_vec();
        let (clients, peers) = (&inputs.clients, &inputs.peers);
        load.push(("client_events", clients.len(), clients.max_capacity()));
        load.push(("peer_events", peers.len(), peers.max_capacity()));
        let (length, limit) = self.log.load();
        load.push(("log", length, limit));
        Snapshot { metrics, refused: self.refused(), load }
    }

    /// What all ports have refused since the start.
    pub(crate) fn refused(&self) -> refused::Totals {
        let (gossip, datagrams) = self.gossip.refused.borrow().clone();
        refused::totals(self.peers.refusals(), self.clients.refusals(), gossip, datagrams)
    }

    /// Carries an effect out; returns whether the node may leave now.
    fn carry_out(&mut self, effect: Effect) -> bool {
        match effect {
            Effect::Send(peer, frame) => self.peers.send(peer, frame),
            Effect::Welcome(conn, next) => self.peers.welcome(conn, next),
            Effect::Ack(conn, next) => self.peers.ack(conn, next),
            Effect::Append { ticket, group, reserved, mut bytes, head } => {
                let head = bytes.split_to(head.min(bytes.len()));
                let (kind, payload, tag) = (ENTRY_RECORD, vec![head, bytes], ticket);
                let (group, wall_ms) = (group.number(), unix_ms());
                let append = Append { kind, group, wall_ms, payload, reserved, tag };
                // The queue is closed only after it has reported that the log failed, which ends
                // the process. A full queue means that the disk is too slow; the requester tries
                // again.
                if self.log.try_append(append).is_err_and(|refused| refused.full) {
                    self.refused.push(ticket);
                }
            }
            Effect::Forget(group) => self.forgotten.push_back(group),
            Effect::Release(segment) => self.released.push_back(segment),
            Effect::Purge { ticket, records } => {
                let unwanted = Box::new(move |head: &[u8]| records.has(head));
                self.log.try_purge(Purge { unwanted, tag: ticket });
            }
            Effect::Save { ticket, file, offset, bytes } => {
                self.keeper.write(&file.name(), Some(ticket), offset, bytes);
            }
            Effect::Run(id, task) => self.workers.run(id, *task),
            Effect::Deliver { ticket, job, target, key, body, unix_ms } => {
                self.webhooks.deliver((ticket, job), target, (key, body), unix_ms);
            }
            Effect::Reply(ticket, mut response, tail) => {
                // The core knows the members, and the membership knows the supervisor.
                if let ClientResponse::Cluster(view) = &mut *response {
                    let lead = self.gossip.leaders.borrow();
                    view.supervisor = lead.leader.map(|leader| (leader, lead.term));
                    view.crash_looping = lead.crash_looping();
                }
                self.clients.reply(ticket, &response, &tail);
            }
            Effect::BatchReply(ticket, reply) => self.clients.batch_reply(ticket, &reply),
            Effect::Draining => self.gossip.set_draining(true),
            Effect::Unreached { nodes, cut_off } => self.gossip.set_unreached(nodes, cut_off),
            Effect::Departed { members, barred } => {
                self.register.bar(barred);
                self.gossip.forget(members);
            }
            Effect::Access(access) => {
                self.register.bar(access.revoked());
                self.access.send_replace(access);
            }
            Effect::Drained => return true,
        }
        false
    }

    /// Dials the members, and passes them to the core.
    fn on_view(&mut self, view: &View) -> Members {
        let targets: Vec<(NodeId, SocketAddr)> = view
            .members
            .iter()
            .filter(|m| m.state != MemberState::Down && m.identity.id != self.me)
            .map(|m| (m.identity.id, m.identity.peer_addr()))
            .collect();
        self.peers.set_targets(targets);
        Members::of(view)
    }
}

/// The inputs for an event of a link. The core gets a peer's terms before its link.
fn from_peer(event: PeerEvent, inputs: &mut Vec<Input>) {
    match event {
        PeerEvent::LinkUp { peer, hello, terms } => {
            inputs.extend([Input::Terms(peer, terms), Input::LinkUp(hello)]);
        }
        PeerEvent::Inbound { conn, hello, terms } => {
            inputs.extend([Input::Terms(hello.node, terms), Input::Inbound(conn, hello)]);
        }
        PeerEvent::Input(input) => inputs.push(input),
    }
}

/// Durable appends of one group become one input.
fn from_log(committed: &mut Vec<Committed<u64>>, full: &mut Seldom) -> Vec<Input> {
    let mut appended = Vec::with_capacity(committed.len());
    let mut inputs = Vec::new();
    for done in committed.drain(..) {
        match done {
            Committed::Stored { tag, record } => appended.push((tag, record)),
            Committed::Refused { tag, error } => match error {
                AppendError::Full | AppendError::TooLarge { .. } => {
                    if let Some(records) = full.one_more(Instant::now()) {
                        tracing::warn!(%error, records, "the log refused records");
                    }
                    inputs.push(Input::AppendRefused(tag));
                }
                AppendError::Io(_) | AppendError::Poisoned => fail_stop(&error),
            },
            Committed::Collected(Collected { segment, moved }) => {
                // One of these records may have been appended just before.
                if !appended.is_empty() {
                    inputs.push(Input::Appended(std::mem::take(&mut appended)));
                }
                let record = |Moved { from, to, head, .. }| MovedRecord { from, to, head };
                let records = moved.into_iter().map(record).collect();
                inputs.push(Input::Moved { segment, records });
            }
            Committed::Purged(ticket) => inputs.push(Input::Purged(ticket)),
            Committed::Poisoned(error) => fail_stop(&error),
        }
    }
    if !appended.is_empty() {
        inputs.push(Input::Appended(appended));
    }
    inputs
}

/// After a failed fsync the page cache can't be trusted: stop at once, restart from what is on disk.
fn fail_stop(error: &dyn std::error::Error) -> ! {
    crate::telemetry::logging::last_words(format!(
        "cortado-node: the log failed; stopping at once, the peers have the rest: {error}"
    ));
    std::process::abort();
}
