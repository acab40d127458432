//! Members: which nodes belong to the cluster, their identities, and which are gone for good.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_protocol::NodeId;
use cortado_protocol::client::ClientResponse;
use cortado_protocol::peer::{Fact, Hello, PeerMessage, RosterNews};
use cortado_protocol::version::Terms;

use super::Core;
use crate::clients::views;
use crate::cluster::link::{Overflow, Pushed};
use crate::cluster::metadata_quorum::Waiting;
use crate::cluster::peers::IdentityChange;
use crate::cluster::placement::Members;
use crate::cluster::reach::Link;
use crate::coordinator::Event;
use crate::effect::{Effect, StateFile};
use crate::storage::state_files::Then;

impl Core {
    pub(super) fn on_members(&mut self, told: Members) {
        self.facts.told = told;
        let (now, made_for) = (self.facts.now, self.facts.config.expected_nodes);
        if self.facts.roster.see(now, &self.facts.told, made_for) {
            self.save_roster();
        }
        self.take_members();
        for (conn, hello) in self.links.take_early(&self.facts.told.reachable) {
            self.welcome(conn, &hello);
        }
    }

    /// A peer has greeted this node: it may fit now, or fit no more.
    pub(super) fn on_terms(&mut self, peer: NodeId, terms: Terms) {
        if self.facts.agreement.hear(peer, terms) {
            self.take_members();
        }
    }

    pub(super) fn tick_members(&mut self) {
        self.look_at_links();
        self.tick_refill();
        self.tick_map();
    }

    /// Checks the links, pings idle ones, and passes over members whose links do not work.
    pub(super) fn look_at_links(&mut self) {
        let (links, peers) = (&self.links, &self.facts.peers);
        let link =
            |node| Link { is_up: peers.is_linked(node), oldest: links.oldest_unacknowledged(node) };
        let (now, me) = (self.facts.now, self.facts.config.node);
        let looked = self.facts.reach.look(now, me, &self.facts.told, link);
        for peer in looked.ping {
            let ping = self.links.push(peer, PeerMessage::Ping, &Bytes::new(), Overflow::Queue);
            if let Pushed::Write(frame) = ping {
                self.out.effect(Effect::Send(peer, frame));
            }
        }
        // Members that are down are not judged any more, which may change the judgement of the
        // others.
        if let Some((nodes, cut_off)) = looked.news {
            tracing::info!(?nodes, cut_off, "other data links work or fail");
            self.out.effect(Effect::Unreached { nodes, cut_off });
            self.take_members();
        }
    }

    /// The members changed, or this node's judgement of them. The facts change first, so that all
    /// components see the same owners. Queues to lost peers are dropped before anything else is sent.
    pub(super) fn take_members(&mut self) {
        if self.update_members() {
            self.after_change();
        }
    }

    /// Returns whether slots may have other owners.
    pub(super) fn update_members(&mut self) -> bool {
        self.facts.agreement.judge(&self.facts.told.reachable);
        let (me, told) = (self.facts.config.node, self.facts.settled_of(&self.facts.told));
        let members = self.facts.reach.effective(&told, self.facts.min_copies());
        let half_reached = self.facts.half_reached.clone();
        let before = self.facts.set_members(members);
        let members = self.facts.members.clone();
        for peer in before.reachable.iter().filter(|peer| !members.is_reachable(**peer)) {
            self.links.give_up(*peer);
            self.give_up_transfers(*peer);
        }
        // This node has a new generation: the others had considered it down for a while.
        let renewed = before.generation(me) != members.generation(me);
        let same = before.live == members.live && before.reachable == members.reachable;
        if same && !renewed && half_reached == self.facts.half_reached {
            return false;
        }
        tracing::info!(live = ?members.live, "the ring changed");
        let back = members.reachable.iter().copied().filter(|peer| !before.is_reachable(*peer));
        for peer in back.collect::<Vec<_>>() {
            if self.facts.peers.is_linked(peer) {
                self.tell_common_facts(peer);
            }
        }
        true
    }

    /// Slots have other owners now.
    pub(super) fn after_change(&mut self) {
        self.replicator.after_change(&self.facts, &mut self.out);
        self.forwarding.after_change(&self.facts, &mut self.out);
        self.answers.after_change(&self.facts);
        self.answers.not_fresh();
        let jobs: Vec<_> = self.facts.jobs.iter().map(|(job, _)| job).collect();
        for job in jobs {
            let next = self.coordination.after_change(&self.facts, &mut self.out, job);
            self.lead_coordination(next);
            self.tell_streams(Event::MembersChanged(job));
        }
        self.slot_tasks.after_change(&self.facts, &mut self.out);
        self.facts.look_for_absent();
        self.handoff.after_change(&self.facts);
        self.completion.after_change(&self.facts);
        let new_controller = self.queue.after_change(&self.facts);
        self.coordination.report_after_change(&self.facts, &mut self.out, new_controller);
    }

    /// A peer may know this node before this node knows the peer. Its messages could not be
    /// answered until then, so its hello waits.
    pub(super) fn on_inbound(&mut self, conn: u64, hello: Hello) {
        self.on_identity(&hello);
        if self.facts.told.is_reachable(hello.node) {
            self.welcome(conn, &hello);
        } else {
            self.links.keep_early(conn, hello);
        }
    }

    fn welcome(&mut self, conn: u64, hello: &Hello) {
        let next = self.links.accept(conn, hello);
        self.out.effect(Effect::Welcome(conn, next));
    }

    pub(super) fn on_link_up(&mut self, hello: &Hello) {
        self.facts.peers.set_linked(hello.node, true);
        let (frames, refused) = self.links.up(hello.node, hello.seq);
        for frame in frames {
            self.out.effect(Effect::Send(hello.node, frame));
        }
        if let Some(message) = refused {
            let why = format!("was taken for misbehaviour by {} twice", hello.node);
            self.undeliverable(hello.node, message, &why);
        }
        self.on_identity(hello);
        self.handoff.offer_to(&self.facts, hello.node);
        self.tell_common_facts(hello.node);
        self.tick_catalog();
    }

    /// Sends a peer what all members have to know: its link is new, or the peer was considered down for
    /// a while and has lost what it was sent then.
    fn tell_common_facts(&mut self, peer: NodeId) {
        self.out.send(peer, PeerMessage::Roster(self.facts.roster.news()));
        if self.facts.catalog.is_in_force() {
            self.out.send_with(peer, PeerMessage::Catalog, self.facts.catalog.hello());
        }
        if !self.facts.access.is_empty() {
            self.out.send(peer, PeerMessage::Access(self.facts.access.clone()));
        }
    }

    /// A peer has sent its identity. If the peer has another log, its acknowledgements are dropped first, and its
    /// disk status tells whether it needs a refill. Then the requests and entries that it lost are sent again.
    fn on_identity(&mut self, hello: &Hello) {
        let change = self.facts.peers.identify(hello);
        if matches!(change, IdentityChange::New | IdentityChange::Same) {
            return;
        }
        self.give_up_transfers(hello.node);
        self.disk_statuses.after_restart(hello.node);
        self.coordination.after_restart(hello.node);
        self.tell_streams(Event::Restarted(hello.node));
        if change == IdentityChange::OtherLog {
            return self.void_copies_of(hello.node);
        }
        self.replicator.resend_to(&self.facts, &mut self.out, hello.node);
        self.handoff.offer_again(&self.facts, hello.node);
    }

    pub(super) fn on_roster(&mut self, from: NodeId, told: &RosterNews) {
        let (before, barred) =
            (Vec::from_iter(self.facts.roster.known()), self.facts.roster.barred());
        if self.facts.roster.hear(from, told) {
            // The certificates of a forgotten member are barred.
            let is_forgotten = self.facts.roster.barred() != barred;
            for node in before {
                if self.facts.roster.has_left(node) && (is_forgotten || !self.facts.vouches(node)) {
                    self.after_loss_of_member(node, is_forgotten);
                }
            }
            self.save_roster();
            self.tell_departed();
            self.take_members();
        }
        self.settle_members();
    }

    /// The roster has changed. While a member is new, the roster is sent to all, because the new member
    /// depends on what they know. Otherwise members receive it when they meet: a cluster that forms has many
    /// changes.
    fn save_roster(&mut self) {
        let members = self.facts.roster.generations();
        self.state_files.save(StateFile::Members, Some(Then::RosterWritten(members)));
        if self.facts.roster.has_new() {
            self.state_files.save(StateFile::Members, Some(Then::TellRoster));
        }
    }

    pub(super) fn roster_written(&mut self, members: BTreeMap<NodeId, u64>) {
        self.facts.roster.written(members);
        self.settle_members();
    }

    pub(super) fn tell_roster(&mut self) {
        let told = PeerMessage::Roster(self.facts.roster.news());
        self.out.send_to_all(self.facts.others(), &told);
    }

    /// New members take roles once enough others have them on disk. Some members may not have
    /// received that from enough others.
    pub(super) fn settle_members(&mut self) {
        let (me, first) = (self.facts.config.node, self.facts.first_min_copies());
        if self.facts.roster.settle(me, &self.facts.map, first) {
            self.state_files.save(StateFile::Members, Some(Then::TellRoster));
            self.take_members();
        }
    }

    /// Notifies the shell which members are gone for good.
    fn tell_departed(&mut self) {
        let (members, barred) = self.departed();
        self.out.effect(Effect::Departed { members, barred });
    }

    /// A client wants a dead member to be forgotten for good.
    pub(super) fn forget_member(&mut self, ticket: u64, node: NodeId) {
        if self.facts.roster.has_left(node) {
            return self.out.reply(ticket, ClientResponse::Accepted);
        }
        if let Err(refused) = views::may_forget(&self.facts, node) {
            return self.out.reply(ticket, ClientResponse::Error(refused));
        }
        tracing::warn!(%node, "forgotten: it counts no more, and its certificate opens nothing");
        self.facts.roster.forget(node);
        if !self.facts.roster.is_out(node) {
            self.after_loss_of_member(node, true);
        }
        self.tell_departed();
        self.save_roster();
        let roster = Fact::Roster(self.facts.roster.news());
        self.keep(roster, vec![Waiting::Here(ticket)]);
    }
}
