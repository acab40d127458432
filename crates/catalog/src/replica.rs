//! One node's copy of the catalog: it takes inputs, and returns what the node has to do.

mod epochs;
mod status;
pub(crate) mod witness;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::NodeId;
use cortado_protocol::frame::{self, FrameError};

use crate::change::Change;
use crate::checked::Checked;
use crate::founding::Founder;
use crate::group::Group;
use crate::journal::{self, Journal};
use crate::lag::LagReports;
use crate::log::{Log, StoredLog};
use crate::message::{Envelope, Message, Outgoing};
use crate::requests::Requests;
use crate::state::State;
use crate::storage::{File, FileLog, Identity, Storage, Version};
use crate::terms::Position;
use crate::view::View;
use crate::voter_id::VoterId;

/// What the node has to do.
#[derive(Debug, PartialEq, Eq)]
pub enum Output {
    /// Send these bytes to [`Replica::receive`] of a peer.
    Send(NodeId, Bytes),
    /// Store [`Replica::next_write`], and then call [`Replica::saved`].
    Save,
    /// [`Replica::state`] includes the change with this ticket, and every change that had taken effect anywhere when
    /// the ticket was submitted.
    Ready(u64),
}

/// One node's copy of the catalog, and its part in the Raft group. [`Replica::advance`]
/// has to follow each input, and to run at least twice a second.
pub struct Replica {
    me: NodeId,
    identity: Identity,
    group: Option<Group>,
    founder: Founder,
    requests: Requests,
    storage: Storage,
    lags: LagReports,
    /// Whether a peer has said that the catalog is in force.
    has_heard: bool,
    /// Whether this process has taken the voter id.
    has_new_voter_id: bool,
    /// The founder that waits for this node's promise.
    owed: Option<NodeId>,
    /// A node with another catalog, and when it was heard.
    stranger: Option<(NodeId, Duration)>,
    incoming: VecDeque<(NodeId, Envelope)>,
    outgoing: Outgoing,
}

impl Replica {
    /// The replica of a node without a file.
    #[must_use]
    pub fn new(me: NodeId) -> Self {
        let (identity, group, founder, requests, storage, lags) = Default::default();
        let (has_heard, has_new_voter_id, owed, stranger, incoming, outgoing) = Default::default();
        Self {
            me,
            identity,
            group,
            founder,
            requests,
            storage,
            lags,
            has_heard,
            has_new_voter_id,
            owed,
            stranger,
            incoming,
            outgoing,
        }
    }

    /// The replica of a node with this file.
    ///
    /// # Errors
    /// If the bytes are no such file.
    pub fn open(me: NodeId, file: &[u8]) -> Result<Self, FrameError> {
        let (identity, log) = journal::replay(file)?;
        let group = log.map(|(epoch, log)| {
            Group::new(me, epoch, Log::open(identity.voter_id.unwrap_or_default(), log))
        });
        let mut replica = Self { identity, group, ..Self::new(me) };
        replica.storage.durable = replica.version();
        Ok(replica)
    }

    /// Its whole file, as a checkpoint.
    #[must_use]
    pub fn file(&self) -> Bytes {
        let log = self.group.as_ref().map(|group| FileLog::of(group.epoch, group.log.stored()));
        frame::to_postcard(&File { identity: self.identity, log: log.unwrap_or(FileLog::None) })
    }

    /// What brings a file up to date: an offset, and the bytes that replace its content from there on.
    pub fn next_write(&self, journal: &mut Journal) -> (usize, Bytes) {
        let record =
            self.group.as_ref().and_then(|group| journal.append(self.version(), &group.log));
        record.unwrap_or_else(|| {
            let checkpoint = self.file();
            *journal = Journal::at_checkpoint(self.version(), checkpoint.len());
            (0, checkpoint)
        })
    }

    /// The file that this process has read may be an older one. The replica keeps its log, and gives up its voter id.
    /// Returns whether it had one.
    pub fn went_backwards(&mut self) -> bool {
        let had_voter_id = self.identity.voter_id.take_if(|_| !self.has_new_voter_id).is_some();
        self.identity.is_copy |= had_voter_id;
        had_voter_id
    }

    /// The state as far as this node has applied it; `None` before it has joined an epoch, or if it has diverged.
    #[must_use]
    pub fn state(&self) -> Option<&State> {
        let group = self.group.as_ref().filter(|group| !group.has_diverged())?;
        Some(&group.log.applied().state)
    }

    /// Checks the invariants of the log and of the state, for the simulator and for tests.
    ///
    /// # Errors
    /// The first one that is broken.
    pub fn check_invariants(&self) -> Checked {
        self.group.iter().try_for_each(|group| group.log.check_invariants())
    }

    /// Begins a change, or without one a read. The outcome is [`Output::Ready`].
    pub fn submit(&mut self, ticket: u64, change: Option<Change>) {
        self.requests.add(ticket, change);
    }

    /// Nobody waits for a ticket any more. Its change may still take effect.
    pub fn cancel(&mut self, ticket: u64) {
        self.requests.cancel(ticket);
    }

    /// Tells a peer that the catalog is in force. These bytes need not wait for the disk.
    #[must_use]
    pub fn hello(&self) -> Bytes {
        frame::to_postcard(&self.envelope(Message::Hello))
    }

    /// Takes the bytes of an [`Output::Send`].
    pub fn receive(&mut self, from: NodeId, bytes: &[u8]) {
        match frame::from_postcard(bytes) {
            Ok(envelope) => self.incoming.push_back((from, envelope)),
            Err(error) => tracing::warn!(%from, %error, "can't read a message of the catalog"),
        }
    }

    /// The last [`Output::Save`] is on disk.
    pub fn saved(&mut self) {
        self.storage.saved();
    }

    /// Does all that is due.
    pub fn advance(&mut self, view: &View) -> Vec<Output> {
        let mut outputs = Vec::new();
        self.take_voter_id(view);
        loop {
            if let Some((from, envelope)) = self.incoming.pop_front() {
                self.on_envelope(view, from, envelope);
            }
            outputs.extend(self.step(view).into_iter().map(Output::Ready));
            let outgoing = std::mem::take(&mut self.outgoing).into_iter();
            let letters =
                Vec::from_iter(outgoing.map(|(to, message)| (to, self.envelope(message))));
            let log = self.group.as_ref().map(|group| &group.log);
            if self.storage.hold(self.version(), log, letters.into_iter()) {
                outputs.push(Output::Save);
            }
            for (to, envelope) in std::mem::take(&mut self.storage.free) {
                match to == self.me {
                    true => self.incoming.push_back((to, envelope)),
                    false => outputs.push(Output::Send(to, frame::to_postcard(&envelope))),
                }
            }
            if self.incoming.is_empty() {
                return outputs;
            }
        }
    }

    /// Returns the tickets that are ready.
    fn step(&mut self, view: &View) -> Vec<u64> {
        let (mut ready, is_mixed) = (Vec::new(), self.is_mixed(view));
        let (promised, durable) = (self.identity.promised, self.storage.durable);
        if let Some(group) = self.group.as_mut().filter(|group| group.epoch.ballot >= promised) {
            let on_disk =
                if durable.epoch == group.epoch { durable.last } else { Position::default() };
            group.advance(view, on_disk, &mut self.outgoing);
            if !group.has_diverged() {
                ready = self.requests.take_ready(group.epoch, group.log.applied().position.index);
            }
            if let Some(leader) = group.leader(view.now).filter(|_| !is_mixed) {
                self.requests.ask(view, leader, group.log.term(), &mut self.outgoing);
                self.founder.rest(view.now);
                (self.founder.verdict, self.identity.is_copy) = (None, false);
            }
        }
        self.lags.tell(view, self.lag_of(self.me, view.now), &mut self.outgoing);
        self.founder.advance(view, self.me, &mut self.outgoing);
        ready
    }

    fn take_voter_id(&mut self, view: &View) {
        if self.identity.voter_id.is_some() {
            return;
        }
        let voter_id = *self.identity.voter_id.insert(VoterId::new(self.me, view.entropy));
        self.has_new_voter_id = true;
        if let Some(group) = &mut self.group {
            let log = Log::open(voter_id, StoredLog { vote: None, ..group.log.stored() });
            *group = Group::new(self.me, group.epoch, log);
        }
    }

    fn voter_id(&self) -> VoterId {
        self.identity.voter_id.unwrap_or_default()
    }

    fn envelope(&self, message: Message) -> Envelope {
        let epoch = self.group.as_ref().map(|group| group.epoch);
        Envelope { voter_id: self.voter_id(), epoch, is_in_force: self.is_in_force(), message }
    }

    fn version(&self) -> Version {
        let group = self.group.as_ref();
        let (term, vote, last) = group.map_or_default(|group| group.log.hard_state());
        let epoch = group.map_or_default(|group| group.epoch);
        let applied = group.map_or(0, Group::index_to_store);
        Version { identity: self.identity, epoch, term, vote, last, applied }
    }
}
