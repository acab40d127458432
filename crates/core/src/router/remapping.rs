//! The member map: this node obeys the latest one, proves its part of a change, and as the catalog's leader proposes changes.

use std::collections::BTreeSet;

use cortado_catalog::Change;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::topology::{Copies, CopiesRequest, MemberMap};

use super::Core;
use crate::cluster::remapping;
use crate::cluster::state_transfer::StateTransfers;
use crate::config::PlantedBug;
use crate::effect::StateFile;
use crate::storage::state_files::Then;
use crate::tables::waiting::Waiter;

impl Core {
    pub(super) fn tick_map(&mut self) {
        if let Some(state) =
            self.facts.catalog.state().filter(|state| *state.map() > self.facts.map)
        {
            self.on_map(&state.map().clone());
        }
        self.go_on_spreading();
        if let Some(map) = self.remapping.tick(&self.facts, &mut self.out) {
            self.ask_catalog(Some(Change::Map(map.into())), Waiter::Map);
        }
    }

    pub(super) fn on_copies_request(&mut self, ticket: u64, request: CopiesRequest) {
        match request {
            CopiesRequest::AcceptLoss => self.accept_loss(),
            CopiesRequest::Raise(copies) => {
                if let Err(refused) = self.raise_copies(copies) {
                    return self.out.reply(ticket, ClientResponse::Error(refused));
                }
            }
        }
        self.out.reply(ticket, ClientResponse::Accepted);
    }

    /// Proposes the first of the map's two commits. The client asks again until the second one is there.
    fn raise_copies(&mut self, copies: Copies) -> Result<(), ClientError> {
        let (proved, members) = (self.facts.proved_copies(), self.facts.expected_members());
        if copies.at_least(proved) != copies {
            let message =
                format!("the cluster keeps {proved} copies, and their number never falls");
            return Err(ClientError::bad_input(message));
        }
        if copies == proved {
            return Ok(());
        }
        if copies.among(members) != copies {
            return Err(ClientError::bad_input(format!(
                "{copies} copies: expected at most one replica for each of the {members} members, and no more \
                 copies before an acknowledgement than replicas"
            )));
        }
        if let Some(map) = remapping::raised(&self.facts, copies) {
            self.ask_catalog(Some(Change::Map(map.into())), Waiter::Map);
        }
        Err(self.copies_are_pending())
    }

    fn copies_are_pending(&self) -> ClientError {
        ClientError::unavailable(if self.facts.map.rising().is_some() {
            "the members are still making the new copies; `cortado nodes` shows when they are done"
        } else {
            "the copies begin to rise once all members work and the catalog answers; see `cortado nodes`"
        })
    }

    /// The catalog or a peer shows a map. Answers and confirmations from before a later one count no more.
    pub(super) fn on_map(&mut self, map: &MemberMap) {
        if *map <= self.facts.map {
            return;
        }
        let (epoch, out, is_changing) = (map.epoch, map.out(), map.next.is_some());
        tracing::info!(epoch, ?out, is_changing, "the member map changed");
        // A quorum that is complete may stay, so the old map has to judge it.
        self.count_again();
        self.facts.set_map(map.clone());
        self.disk_statuses.map_changed();
        self.disk_statuses.wrote();
        self.prove_map_anew();
        self.update_members();
        self.after_change();
        self.settle_members();
        self.spread_disk_status();
    }

    /// The proof begins once the map is on disk, so that no later process confirms a copy without it.
    pub(super) fn prove_map_anew(&mut self) {
        self.remapping.start_over();
        self.map_transfers = StateTransfers::default();
        if let epoch @ 1.. = self.facts.map.epoch {
            self.state_files.save(StateFile::Map, Some(Then::BeginSpreading(epoch)));
        }
    }

    pub(super) fn begin_spreading(&mut self, epoch: u64) {
        if epoch == self.facts.map.epoch && self.facts.map.next.is_some() {
            self.remapping.begin_proof();
            self.handoff.begin_spreading(&self.facts);
            self.go_on_spreading();
        }
    }

    fn go_on_spreading(&mut self) {
        let Self { facts, out, map_transfers, remapping, handoff, .. } = self;
        let Some(next) = facts.map.next.as_ref().filter(|_| remapping.is_proving()) else { return };
        let peers = facts.others().filter(|node| !next.out.contains(node));
        let have_state = peers.filter(|node| map_transfers.send(facts, out, *node));
        let have_state = BTreeSet::from_iter(have_state.chain([facts.config.node]));
        if handoff.is_spread(facts, next) || facts.config.planted == Some(PlantedBug::EarlyOut) {
            remapping.end_proof(facts, &have_state);
        }
    }
}
