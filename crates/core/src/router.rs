//! The router: leads each input through the components, in a fixed order.
//!
//! [`Core`] owns the facts, the components and the outbox. A component gets one event with `&Facts` and
//! `&mut Outbox`, and returns what concerns other components. So every flow stands in one function,
//! from top to bottom, and only the router changes the facts.
//!
//! A function here has at most 25 lines. Only tables are longer: one `match` with a short arm for each input.
//! This file has the table of inputs, `messages` that of messages, and the other files have the flows by topic.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{JobId, LogId, NodeId};

use crate::clients::answers::Answers;
use crate::clients::bulk::Bulk;
use crate::clients::forwarding::Forwarding;
use crate::clients::mapper::Mapper;
use crate::clients::pacing::Pacing;
use crate::cluster::disk_status::DiskStatuses;
use crate::cluster::link::Links;
use crate::cluster::metadata_quorum::MetadataQuorum;
use crate::cluster::refill::Refill;
use crate::cluster::remapping::Remapping;
use crate::cluster::state_transfer::StateTransfers;
use crate::config::{Config, PlantedBug};
use crate::coordinator::{Event, StreamCoordinator};
use crate::effect::{Effect, StateFile};
use crate::facts::Facts;
use crate::input::Input;
use crate::jobs::admission::Queue;
use crate::jobs::completion::Completion;
use crate::jobs::coordination::Coordination;
use crate::jobs::crashes::Crashes;
use crate::jobs::expiry::Expiry;
use crate::jobs::kept::KeptResults;
use crate::jobs::notices::Notices;
use crate::jobs::purpose::{Asked, Batch, Purpose};
use crate::jobs::slot_tasks::SlotTasks;
use crate::outbox::{Out, Outbox};
use crate::storage::copied_segments::CopiedSegments;
use crate::storage::handoff::Handoff;
use crate::storage::replicate::Replicator;
use crate::storage::state_files::StateFiles;
use crate::storage::transfer::Transfers;

use crate::tables::collector::Collector;
use crate::tables::entries::Reassembly;
use crate::tables::fetching::Fetching;
use crate::tables::inline::WriteBack;
use crate::tables::upkeep::Upkeep;
use crate::tables::waiting::Waiters;

mod access;
mod blocks;
mod carry_out;
mod catalog;
mod completing;
mod copies;
mod entries;
mod forgetting;
#[cfg(test)]
mod golden_tests;
mod inspect;
mod internal_requests;
mod jobs;
mod kept;
mod members;
mod messages;
mod pacing;
mod planning;
mod queries;
mod recovering;
mod refilling;
mod remapping;
mod restore;
mod restoring;
mod retiring;
mod streams;
#[cfg(test)]
mod tests;
mod verdicts;
mod work;

use restoring::Restoring;

/// Ticks come at least every half second; after this long without any input the node stood still.
const STALL: Duration = Duration::from_millis(1500);

/// The state machine. See the crate's documentation.
pub struct Core {
    facts: Facts,
    links: Links,
    mapper: Mapper,
    pacing: Pacing,
    bulk: Bulk,
    replicator: Replicator,
    handoff: Handoff,
    transfers: Transfers,
    copied_segments: CopiedSegments,
    slot_tasks: SlotTasks,
    coordination: Coordination,
    streams: Box<dyn StreamCoordinator>,
    answers: Answers,
    completion: Completion,
    crashes: Crashes,
    queue: Queue,
    forwarding: Forwarding,
    waiters: Waiters,
    upkeep: Upkeep,
    collector: Collector,
    write_back: WriteBack,
    fetching: Fetching,
    reassembly: Reassembly,
    expiry: Expiry,
    kept: KeptResults,
    state_files: StateFiles,
    metadata_quorum: MetadataQuorum,
    refill: Refill,
    disk_statuses: DiskStatuses,
    state_transfers: StateTransfers,
    remapping: Remapping,
    /// The transfers of the proof for the next topology. Refills and drains begin theirs at other times.
    map_transfers: StateTransfers,
    /// The state that is needed only until the log was read.
    restoring: Restoring,
    /// The purposes of the tasks under way.
    tasks: BTreeMap<u64, Purpose>,
    out: Outbox,
    /// Messages from this node to itself, or answers in place of a peer.
    local: VecDeque<(NodeId, PeerMessage, Bytes)>,
    /// The requests of the coordinator of streams to this node, and their answers.
    internal: VecDeque<Out>,
    /// The last version of the catalog that this coordinator was told of.
    followed: u64,
    effects: Vec<Effect>,
}

impl Core {
    /// A core without any data, with a coordinator of streams. Before the first input, pass it the files with [`Core::restore_state`],
    /// and then the log's records with [`Core::restore`].
    #[must_use]
    pub fn new(config: Config, streams: impl StreamCoordinator + 'static) -> Self {
        Self {
            links: Links::new(
                config.memory.link,
                config.memory.outputs,
                config.planted == Some(PlantedBug::ReuseNumbers),
            ),
            mapper: Mapper::default(),
            pacing: Pacing::default(),
            bulk: Bulk::default(),
            replicator: Replicator::default(),
            handoff: Handoff::default(),
            transfers: Transfers::default(),
            copied_segments: CopiedSegments::default(),
            slot_tasks: SlotTasks::new(&config.memory),
            coordination: Coordination::default(),
            streams: Box::new(streams),
            answers: Answers::default(),
            completion: Completion::default(),
            crashes: Crashes::default(),
            queue: Queue::default(),
            forwarding: Forwarding::default(),
            waiters: Waiters::default(),
            upkeep: Upkeep::default(),
            collector: Collector::default(),
            write_back: WriteBack::default(),
            fetching: Fetching::default(),
            reassembly: Reassembly::default(),
            expiry: Expiry::default(),
            kept: KeptResults::default(),
            state_files: StateFiles::default(),
            metadata_quorum: MetadataQuorum::default(),
            refill: Refill::default(),
            disk_statuses: DiskStatuses::default(),
            state_transfers: StateTransfers::default(),
            remapping: Remapping::default(),
            map_transfers: StateTransfers::default(),
            restoring: Restoring::default(),
            tasks: BTreeMap::new(),
            out: Outbox::new(config.boot),
            local: VecDeque::new(),
            internal: VecDeque::new(),
            followed: 0,
            effects: Vec::new(),
            facts: Facts::new(config),
        }
    }

    /// The facts and the coordinator of streams, for the tests of that.
    #[doc(hidden)]
    pub fn parts(&mut self) -> (&mut Facts, &mut dyn StreamCoordinator) {
        (&mut self.facts, &mut *self.streams)
    }

    /// Sets the id of the log, which is known only once the log was opened. Call it before the
    /// first input.
    pub fn set_log(&mut self, log: LogId) {
        self.facts.config.log = log;
    }

    /// Handles one input. `now` is the time since any fixed start and never goes back; the wall
    /// clock, in milliseconds since the Unix epoch, may jump. Appends the effects.
    pub fn handle(&mut self, now: Duration, wall_ms: u64, input: Input, out: &mut Vec<Effect>) {
        if now > self.facts.now + STALL {
            // This node was paused or starved: other nodes may have written entries without it.
            self.answers.not_fresh();
            self.facts.reach.forgive(now);
        }
        self.facts.now = self.facts.now.max(now);
        if self.facts.began.is_none() {
            self.facts.began = Some(now);
            self.restored();
        }
        self.facts.read_clock(wall_ms);
        self.on_input(input);
        self.facts.note_joined();
        self.carry_out_all();
        self.flush_state();
        self.carry_out();
        out.append(&mut self.effects);
    }

    fn on_input(&mut self, input: Input) {
        match input {
            Input::Tick => self.tick(),
            Input::Members(members) => self.on_members(members),
            Input::Terms(peer, terms) => self.on_terms(peer, terms),
            Input::LinkUp(hello) => self.on_link_up(&hello),
            Input::LinkDown { peer, refused } => {
                self.facts.peers.set_linked(peer, false);
                self.links.down(peer, refused);
            }
            Input::LinkAck(peer, next) => {
                for frame in self.links.acked(peer, next) {
                    self.out.effect(Effect::Send(peer, frame));
                }
                self.serve(peer);
            }
            Input::Inbound(conn, hello) => self.on_inbound(conn, hello),
            Input::Message { conn, from, seq, message, tail } => {
                if self.links.expects(conn, from, seq) {
                    self.on_message(from, message, tail);
                }
                self.out.effect(Effect::Ack(conn, self.links.expected(from)));
            }
            // The peer reconnects and continues its sequence numbers.
            Input::InboundClosed(conn) => self.links.closed(conn),
            Input::Request { ticket, caller, request } => {
                self.on_request(ticket, Asked { caller, request });
            }
            Input::Batch { ticket, job, caller, header, payload } => {
                self.on_batch(Batch { ticket, job, caller, header, payload });
            }
            Input::ClientLeft(ticket) => self.forwarding.client_left(ticket),
            Input::Appended(records) => self.on_appended(&records),
            Input::Moved { segment, records } => self.on_moved(segment, &records),
            Input::Damaged(record, head) => {
                if self.facts.ledger.damaged(record, &head) {
                    self.on_own_loss();
                }
            }
            Input::DiskFull(is_full) => self.on_disk_full(is_full),
            Input::Purged(ticket) => self.on_purged(ticket),
            Input::AppendRefused(ticket) => self.on_append_refused(ticket),
            Input::Certified(node, certificates) => {
                if self.facts.roster.certified(node, certificates) {
                    self.state_files.save(StateFile::Members, None);
                }
            }
            Input::Saved(ticket) => self.on_saved(ticket),
            Input::Delivered { ticket, job, result } => {
                self.tell_streams(Event::Delivered { job, ticket, result })
            }
            Input::TaskDone(id, output) => self.on_task_done(id, output),
            Input::Drain => self.start_draining(),
        }
    }

    /// Notices about a job for a peer.
    fn notices(&mut self, to: NodeId, job: JobId) -> Notices<'_> {
        Notices { facts: &self.facts, out: &mut self.out, to, job }
    }

    /// A client of this node sends a request.
    fn on_request(&mut self, ticket: u64, asked: Asked) {
        if let Err(refused) = asked.caller.may_send(&asked.request) {
            return self.out.reply(ticket, ClientResponse::Error(refused));
        }
        self.lead_request(ticket, asked);
    }

    fn lead_request(&mut self, ticket: u64, asked: Asked) {
        match asked.request {
            ClientRequest::Cluster => self.show_cluster(ticket),
            ClientRequest::Ring => self.out.reply(ticket, ClientResponse::Ring(self.ring_view())),
            ClientRequest::Time => {
                let time = self.facts.settled_time();
                self.out
                    .reply(ticket, time.map_or_else(ClientResponse::Error, ClientResponse::Time));
            }
            ClientRequest::Forget(node) => self.forget_member(ticket, node),
            ClientRequest::Copies(request) => self.on_copies_request(ticket, request),
            ClientRequest::Access(request) => self.on_access_request(ticket, request),
            ClientRequest::Catalog(request) => {
                self.on_catalog_request(ticket, asked.caller, request)
            }
            ClientRequest::Blocks(request) => self.on_block_request(ticket, asked.caller, request),
            ClientRequest::Entries(request) => self.on_entry_request(ticket, asked.caller, request),
            ClientRequest::Keep(result) => self.keep_result(ticket, &asked.caller, &result),
            ClientRequest::Jobs { .. } | ClientRequest::JobStates { .. } => {
                self.forwarding.list(&self.facts, &mut self.out, ticket, &asked)
            }
            // The shell answers these itself.
            ClientRequest::Upload(_)
            | ClientRequest::Session
            | ClientRequest::Log { .. }
            | ClientRequest::Chaos(_) => self.out.reply(ticket, misdirected()),
            _ if self.streams.has_borrowed(&self.facts, &asked.caller, &asked.request) => {
                self.read_borrowed(ticket, asked)
            }
            _ => self.forwarding.request(&self.facts, &mut self.out, ticket, asked),
        }
    }

    /// Retries what waits, and gives up what took too long. The order does not matter.
    fn tick(&mut self) {
        self.facts.ledger.measure(self.facts.now);
        self.tick_members();
        self.tick_replicator();
        self.mapper.tick(&self.facts, &mut self.out);
        self.forwarding.tick(&self.facts, &mut self.out);
        self.tick_catalog();
        self.tick_blocks();
        self.tick_kept();
        self.tick_queries();
        self.tick_streams();
        self.tick_catch_up();
        self.tick_coordination();
        self.slot_tasks.tick(&self.facts, &mut self.out);
        self.tick_copies();
        self.completion.tick(&self.facts, &mut self.out);
        self.coordination.tick_report(&self.facts, &mut self.out);
        self.queue.tick(&self.facts, &mut self.out);
        self.tick_crashes();
        self.tick_expiry();
        self.metadata_quorum.tick(&self.facts, &mut self.out);
    }
}

fn misdirected() -> ClientResponse {
    ClientResponse::error(ErrorKind::BadInput, "not a request for the core")
}
