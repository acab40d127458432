//! The catalog: the inputs of this node's replica, and what waits for its outputs.

use bytes::Bytes;
use cortado_catalog::{Change, Output, Replica};
use cortado_protocol::catalog::{CatalogRequest, CatalogStatus, NameId};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::frame::FrameError;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::rights::Caller;
use cortado_protocol::{Edge, EntryKey, JobId, NodeId};

use super::Core;
use crate::clients::answers::loads;
use crate::config::PlantedBug;
use crate::effect::StateFile;
use crate::jobs::purpose::{Asked, Origin};
use crate::storage::state_files::Then;
use crate::tables::upkeep::Duty;
use crate::tables::waiting::Waiter;
use crate::tables::{names, requests, surroundings};

impl Core {
    /// The catalog as this node knows it; `None` unless it is in force.
    #[must_use]
    pub fn catalog(&self) -> Option<CatalogStatus> {
        surroundings::catalog_status(&self.facts)
    }

    /// Why clients should use other nodes for now.
    #[must_use]
    pub fn why_not_ready(&self) -> Option<String> {
        self.facts.catalog.lag_of(self.facts.config.node, self.facts.now).map(|lag| lag.to_string())
    }

    /// The folder is an older copy. Call this like [`Core::has_lost_data`], and before it. Returns the state file that
    /// tells later processes.
    pub fn went_backwards(&mut self) -> (StateFile, Bytes) {
        self.facts.catalog.went_backwards();
        (StateFile::Catalog, self.facts.catalog.file())
    }

    /// The second file counts only if the first one is lost. It may be older.
    pub(super) fn restore_catalog_copy(&mut self, bytes: &[u8]) -> Result<(), FrameError> {
        if !self.facts.catalog.is_in_force() {
            self.facts.catalog = Replica::open(self.facts.config.node, bytes)?;
            self.facts.catalog.went_backwards();
        }
        Ok(())
    }

    /// A peer that does not know of its loss yet may still speak under its old voter id.
    pub(super) fn on_catalog_message(&mut self, from: NodeId, tail: &[u8]) {
        if !self.facts.peers.lost().contains(&from) {
            self.facts.is_catalog_wanted = true;
            self.facts.catalog.receive(from, tail);
            self.advance_catalog();
        }
    }

    /// A node without peers stores its catalog twice.
    pub(super) fn catalog_saved(&mut self, file: StateFile) {
        if file == StateFile::Catalog && self.facts.expected_members() <= 1 {
            return self.save_catalog(StateFile::CatalogCopy);
        }
        self.disk_statuses.wrote();
        self.facts.catalog.saved();
        self.advance_catalog();
    }

    /// With peers, nothing keeps the second file up to date, so it is left blank.
    pub(super) fn encode_catalog(&mut self, file: StateFile) -> (usize, Bytes) {
        if file == StateFile::CatalogCopy && self.facts.expected_members() > 1 {
            self.state_files.forget_journal(file);
            return (0, Replica::new(self.facts.config.node).file());
        }
        self.facts.catalog.next_write(self.state_files.journal(file))
    }

    fn save_catalog(&mut self, file: StateFile) {
        self.state_files.save(file, Some(Then::CatalogSaved(file)));
    }

    /// A client of this node asks the catalog.
    pub(super) fn on_catalog_request(
        &mut self,
        ticket: u64,
        caller: Caller,
        request: CatalogRequest,
    ) {
        self.facts.is_catalog_wanted = true;
        let is_wanted = self.facts.catalog.is_in_force() || surroundings::may_found(&self.facts);
        match request {
            CatalogRequest::Read { may_lag, .. } if self.reads_own_copy(may_lag) => {
                return self.on_catalog_ready(Waiter::Client(ticket, caller, request));
            }
            CatalogRequest::Room => return self.out.reply(ticket, requests::room(&self.facts)),
            CatalogRequest::Recover if !is_wanted => {
                return self.out.reply(ticket, requests::not_begun());
            }
            CatalogRequest::Recover => self.facts.catalog.recover(&surroundings::view(&self.facts)),
            _ => {}
        }
        if let Err(refused) = requests::check(&self.facts, &caller, &request) {
            return self.out.reply(ticket, ClientResponse::Error(refused));
        }
        let change = requests::change(&self.facts, &caller, &request);
        self.ask_catalog(change, Waiter::Client(ticket, caller, request));
    }

    fn reads_own_copy(&self, may_lag: bool) -> bool {
        (may_lag || self.facts.config.planted == Some(PlantedBug::StaleRead))
            && self.facts.catalog.state().is_some()
    }

    /// Begins a change, or without one a read.
    pub(super) fn ask_catalog(&mut self, change: Option<Change>, waiter: Waiter) {
        let ticket = self.waiters.add(&self.facts, &mut self.out, waiter);
        self.facts.catalog.submit(ticket, change);
        self.advance_catalog();
    }

    pub(super) fn tick_catalog(&mut self) {
        for ticket in self.waiters.tick(&self.facts, &mut self.out) {
            self.facts.catalog.cancel(ticket);
        }
        if self.facts.catalog.is_in_force()
            || self.facts.catalog.is_busy(self.facts.now)
            || surroundings::may_found(&self.facts)
        {
            self.advance_catalog();
        }
        for (load, duty) in self.upkeep.duties(&self.facts) {
            self.keep_up(load, duty);
        }
    }

    pub(super) fn keep_up(&mut self, job: JobId, duty: Duty) {
        let is_replicating =
            |number| self.replicator.has(EntryKey { job, edge: Edge::JOB, number });
        match duty {
            Duty::Change(_) if self.waiters.keeps_up(job) => {}
            Duty::Change(change) => self.ask_catalog(Some(change), Waiter::Upkeep(job)),
            Duty::Record(entry) if is_replicating(entry.number()) => {}
            Duty::Record(entry) => self.record(job, &entry, None),
            Duty::Delete => self.expiry.delete(&self.facts, &mut self.out, job),
        }
    }

    pub(super) fn advance_catalog(&mut self) {
        let view = surroundings::view(&self.facts);
        let mut outputs = self.facts.catalog.advance(&view);
        if self.facts.catalog.owes_promise() && !self.changes_released_tables() {
            self.facts.catalog.promise(&view, surroundings::released(&self.facts));
            outputs.extend(self.facts.catalog.advance(&view));
        }
        let mut ready = Vec::new();
        for output in outputs {
            match output {
                Output::Send(to, tail) => self.out.send_with(to, PeerMessage::Catalog, tail),
                Output::Save => self.save_catalog(StateFile::Catalog),
                Output::Ready(ticket) => ready.extend(self.waiters.take(ticket)),
            }
        }
        self.waiters.answer_queued(&self.facts, &mut self.out);
        ready.into_iter().for_each(|waiter| self.on_catalog_ready(waiter));
    }

    /// Whether a submission or a deletion is under way that the adoption has to include.
    fn changes_released_tables(&self) -> bool {
        self.facts.catalog.state().is_none()
            && self.answers.submitted().chain(self.expiry.open()).any(JobId::is_load)
    }

    /// An entry of a job's log is on W disks. What it says of a stream is in the catalog before its clients hear of it.
    pub(super) fn answer_recorded(&mut self, key: EntryKey, clients: Vec<Origin>) {
        let defined = names::defined_by(&self.facts, key.job, key.number);
        match names::report(&self.facts, key.job, defined.is_some()) {
            None => self.answer_reported(key.job, clients, defined),
            report => self.ask_catalog(report, Waiter::Recorded(key.job, clients, defined)),
        }
    }

    fn answer_reported(&mut self, job: JobId, clients: Vec<Origin>, defined: Option<NameId>) {
        let Some(loss) = defined.and_then(|id| names::loss(&self.facts, id)) else {
            let progress = |job| self.coordination.progress(&self.facts, job);
            return self.answers.tell(&self.facts, &mut self.out, &progress, job, clients);
        };
        clients.into_iter().for_each(|origin| self.out.refuse(origin, requests::error_of(&loss)));
    }

    /// Goes on with a request whose change the catalog has taken or refused.
    fn resume_request(&mut self, origin: Origin, asked: Asked, change: Change) {
        let refusal =
            self.facts.catalog.state().and_then(|state| requests::refusal(state, &change));
        let unlisted = match (refusal, change) {
            (Some(refused), _) => Err(refused),
            (None, Change::Remove(load)) => Ok(load),
            (None, Change::Abort(load)) if asked.request == ClientRequest::Delete(load) => {
                loads::check_unlisted(&self.facts, load).map(|()| load)
            }
            (None, _) => return self.on_ask(origin, asked),
        };
        match unlisted.map(|load| self.answers.delete(&self.facts, origin, load)) {
            Ok(next) => self.lead_answers(next),
            Err(refused) => self.out.refuse(origin, refused),
        }
    }

    fn on_catalog_ready(&mut self, waiter: Waiter) {
        let Some(state) = self.facts.catalog.state() else { return };
        match waiter {
            Waiter::Client(ticket, _, CatalogRequest::Transact(asked, _))
                if state.is_queued(&asked) =>
            {
                self.waiters.queue(&self.facts, ticket, asked)
            }
            Waiter::Client(ticket, ref caller, ref request) => {
                match requests::answer(state, caller, request) {
                    Ok(response) => self.out.reply(ticket, response),
                    Err(change) => self.ask_catalog(Some(change), waiter),
                }
            }
            Waiter::Coordinator(origin, asked, change) => {
                self.resume_request(origin, *asked, change)
            }
            Waiter::Recorded(job, clients, defined) => self.answer_reported(job, clients, defined),
            Waiter::Upkeep(load) => self.tell_clients(load),
            Waiter::Map => {}
        }
    }
}
