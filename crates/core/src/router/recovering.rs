//! Recovery: a member that may lack what it has acknowledged is *recovering*, and counts for no quorum. Otherwise a
//! query or a seal could leave out an acknowledged batch whose other copy is away. These flows begin and end a recovery.
//!
//! Such a member stores and serves data, but counts as away, because its empty answer proves nothing. The state is on
//! disk, so it outlasts restarts, and no timer ends it: only a refill does. Open quorums then begin again, so that no
//! earlier answer counts.
//!
//! | cause | who notices |
//! |---|---|
//! | an empty data folder | the node; and its peers, which keep the id of its log |
//! | a damaged record or a missing segment | the node |
//! | a copied data folder | the node, by the inode and the creation time of a file |
//! | an older image of the disk | a running peer that has heard a later count; otherwise only `--restored` tells |
//! | a member is forgotten, or leaves before its refill | all remaining members, since any entry may lack a copy |
//!
//! While these members and those that are away are W together, a promise may be hidden. Streams with a retention then
//! publish no rows, since the promise may retire windows. It may also seal a publisher. So a batch of events is
//! acknowledged by W members that vouch for their disks or, while no promise can be hidden, by all its owners.
//!
//! If W members lose data together, no refill proves that nothing is missing: see [`Losses`].

use bytes::Bytes;
use cortado_protocol::NodeId;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::refill::DiskStatus;

use super::Core;
use crate::cluster::losses::Losses;
use crate::config::PlantedBug;
use crate::coordinator::Event;
use crate::effect::StateFile;
use crate::storage::state_files::Then;

impl Core {
    /// The disk lacks some of what it once had: a part of the log is damaged, or the folder is an older copy. Call this
    /// after [`Core::restore_state`] and before the first input. Returns the state file that tells later processes.
    pub fn has_lost_data(&mut self) -> (StateFile, Bytes) {
        self.facts.peers.has_lost_data(self.facts.config.node);
        (StateFile::Peers, self.facts.peers.encode())
    }

    /// Records of the log are gone. Call this like [`Core::has_lost_data`], and before it.
    pub fn has_lost_records(&mut self) {
        self.count_loss_of(self.facts.config.node);
    }

    /// What a member had is gone for certain.
    fn count_loss_of(&mut self, member: NodeId) {
        let topology = self.facts.map.current.clone();
        let min_copies = self.facts.proved_copies().min_copies.into();
        self.change_losses(|losses| losses.add(member, &topology, min_copies));
    }

    /// Peers hear of the change ahead of this node's next message.
    fn change_losses(&mut self, change: impl FnOnce(&mut Losses)) {
        let was_known = self.facts.peers.losses.is_unaccepted();
        if self.facts.peers.change_losses(change) {
            self.disk_statuses.changed();
        }
        if let Some(why) = self.facts.possible_loss().filter(|_| !was_known) {
            tracing::error!("{why}");
        }
    }

    /// An admin lets the streams go on with what is left.
    pub(super) fn accept_loss(&mut self) {
        if self.facts.peers.losses.is_unaccepted() {
            tracing::warn!("an admin has accepted that acknowledged events may be lost");
        }
        self.change_losses(Losses::accept);
        self.spread_disk_status();
    }

    /// This node's disk has come to its reserve, or has room again.
    pub(super) fn on_disk_full(&mut self, is_full: bool) {
        self.facts.peers.set_full(self.facts.config.node, is_full);
        self.disk_statuses.changed();
        self.spread_disk_status();
    }

    /// This node has lost data. The proofs that it has collected may be older than that.
    pub(super) fn on_own_loss(&mut self) {
        tracing::warn!("this node has lost data, and counts for no quorum until it is refilled");
        self.facts.peers.has_lost_data(self.facts.config.node);
        self.count_loss_of(self.facts.config.node);
        self.begin_recovery();
    }

    /// A peer has seen a later state of this node's disk.
    pub(super) fn on_log_lost(&mut self) {
        if self.facts.catalog.went_backwards() {
            self.state_files.save(StateFile::Catalog, None);
        }
        // A proof that only waits for the catalog asks nobody, and this peer ignores the catalog until it is asked.
        if !self.facts.peers.lost().contains(&self.facts.config.node)
            || self.refill.is_proved(&self.facts)
        {
            self.on_own_loss();
        }
    }

    /// The refill begins once the recovery is on disk, because the peers then leave it to this node to remember it.
    pub(super) fn begin_recovery(&mut self) {
        self.refill.stop();
        self.disk_statuses.wrote();
        self.disk_statuses.changed();
        self.state_files.save(StateFile::Peers, Some(Then::BeginRefill));
    }

    /// A member has gone for good without handing over all that it had acknowledged. Nobody knows which entries lack a
    /// copy now, so each remaining member is recovering.
    pub(super) fn after_loss_of_member(&mut self, member: NodeId, is_forgotten: bool) {
        if is_forgotten {
            self.count_loss_of(member);
        }
        self.replicator.void(&self.facts, member);
        self.facts.peers.needs_proof();
        self.begin_recovery();
    }

    /// A peer has another log than before, or an older state of it.
    fn on_loss_of(&mut self, peer: NodeId) {
        tracing::warn!(%peer, "returned with another log, or an older one: its copies count no more");
        self.facts.peers.has_lost_data(peer);
        self.count_loss_of(peer);
        self.out.send(peer, PeerMessage::LogLost);
        self.void_copies_of(peer);
    }

    /// Drops the confirmations of a peer, and sends it again what it had confirmed.
    pub(super) fn void_copies_of(&mut self, peer: NodeId) {
        self.facts.roster.lost(peer);
        self.replicator.void(&self.facts, peer);
        self.handoff.void(peer);
        self.replicator.resend_to(&self.facts, &mut self.out, peer);
        self.handoff.offer_again(&self.facts, peer);
    }

    /// What a peer has to know about this node's disk before it reads a message. Links keep their order.
    pub(super) fn preface(&mut self, to: NodeId) -> Option<PeerMessage> {
        self.disk_statuses.due(&self.facts, to, self.links.losses(to)).map(PeerMessage::DiskStatus)
    }

    /// Sends this node's disk status to the peers that lack it, and can't wait.
    pub(super) fn spread_disk_status(&mut self) {
        for peer in self.disk_statuses.urgent(&self.facts, |peer| self.links.losses(peer)) {
            if let Some(disk_status) =
                self.disk_statuses.due(&self.facts, peer, self.links.losses(peer))
            {
                self.out.send(peer, PeerMessage::DiskStatus(disk_status));
            }
        }
    }

    /// A peer says how far its disk has come, whether it is recovering, and which map it obeys.
    pub(super) fn on_disk_status(&mut self, peer: NodeId, disk_status: &DiskStatus) {
        self.check_disk_of(peer, disk_status);
        if !disk_status.vouches {
            self.on_recovery(peer);
        } else if self.facts.peers.reported.contains(&peer) {
            self.count_again();
            self.facts.peers.reported.remove(&peer);
        }
        self.facts.peers.zones.insert(peer, disk_status.zone.clone());
        self.facts.peers.pg_addrs.insert(peer, disk_status.pg_addr);
        self.facts.peers.set_full(peer, disk_status.is_full);
        disk_status.map.iter().for_each(|map| self.on_map(map));
        // The map says how many losses are too many. A loss that the peer has counted is not counted again.
        if disk_status.has_lost {
            self.count_loss_of(peer);
        }
        let is_refilled = self.facts.vouches(peer);
        self.change_losses(|losses| {
            losses.hear(disk_status.losses);
            losses.remove(|member| member == peer && is_refilled);
        });
    }

    /// Compares a peer's disk with what this node remembers of it. A loss that is already made good is not told again:
    /// the peer would give up its vote in the catalog, and it would count as one of too many losses.
    fn check_disk_of(&mut self, peer: NodeId, disk_status: &DiskStatus) {
        let is_made_good = self.disk_statuses.has_missed_refill(peer, disk_status.refilled_in);
        let trusts = self.facts.config.planted == Some(PlantedBug::TrustOldCopy);
        let went_backwards = self.disk_statuses.hear(peer, &disk_status.marks) && !trusts;
        let has_changed = self.facts.peers.adopt_log(peer) || went_backwards;
        if has_changed && is_made_good {
            self.count_again();
            self.void_copies_of(peer);
        } else if has_changed {
            self.on_loss_of(peer);
        }
    }

    /// A peer says that it is recovering: it is offered its copies.
    pub(super) fn on_recovery(&mut self, peer: NodeId) {
        if self.facts.peers.reported.insert(peer) {
            self.handoff.offer_again(&self.facts, peer);
        }
    }

    /// The proof is complete.
    pub(super) fn end_recovery(&mut self) {
        tracing::info!("the refill is complete: this node counts for quorums");
        self.count_again();
        self.refill.stop();
        let (me, members) = (self.facts.config.node, Vec::from_iter(self.facts.roster.all()));
        // A loss that nobody has counted is left to a peer that has seen a later state.
        if self.facts.peers.losses.has(me) {
            self.disk_statuses.is_refilled(self.facts.config.boot);
        }
        self.facts.peers.is_refilled(me);
        self.change_losses(|losses| losses.remove(|node| node == me || !members.contains(&node)));
        self.prove_map_anew();
        self.disk_statuses.changed();
    }

    /// A recovery is about to end, or the map has changed. Earlier answers must not count, so open quorums begin again.
    pub(super) fn count_again(&mut self) {
        self.remapping.count_again();
        self.answers.count_again();
        self.expiry.count_again(&self.facts, &mut self.out);
        self.tell_streams(Event::CountAgain);
    }
}
