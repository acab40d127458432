//! Leads each message to its epoch, and takes this node's part in a founding.

use std::collections::BTreeSet;

use cortado_protocol::NodeId;

use super::Replica;
use crate::adoption::Released;
use crate::group::Group;
use crate::log::{Log, StoredLog};
use crate::message::{Ballot, Envelope, Epoch, Founding, Message, Report, Snapshot};
use crate::state::State;
use crate::terms::{Position, Terms};
use crate::view::View;
use crate::voter_id::{Configuration, VoterId, hash};

impl Replica {
    /// Whether tables change only through the catalog, even if it has not begun yet.
    #[must_use]
    pub const fn is_in_force(&self) -> bool {
        self.has_heard || self.identity.promised.number > 0
    }

    /// Whether a founder waits for [`Replica::promise`].
    #[must_use]
    pub const fn owes_promise(&self) -> bool {
        self.owed.is_some()
    }

    /// Answers the founder, once this node has ended all that it had begun to do to tables without the catalog.
    pub fn promise(&mut self, view: &View, released: Released) {
        let promised = Founding::Promised(self.report(view), released);
        self.outgoing
            .extend(self.owed.take().map(|founder| (founder, Message::Founding(promised))));
    }

    /// Begins an epoch among the members that answer, unless these can elect a leader. Commits may be lost.
    pub fn recover(&mut self, view: &View) {
        if !self.founder.is_forcing() {
            self.founder.begin(view, true);
        }
    }

    pub(super) fn on_envelope(&mut self, view: &View, from: NodeId, envelope: Envelope) {
        let Envelope { voter_id, epoch, is_in_force, message } = envelope;
        let (own, promised) =
            (self.group.as_ref().map(|group| group.epoch), self.identity.promised);
        self.has_heard |= is_in_force;
        if own.zip(epoch).is_some_and(|(own, other)| own.catalog != other.catalog) {
            return self.on_stranger(view, from);
        }
        let later = epoch.filter(|other| epoch > own && other.ballot >= promised);
        match (message, later, self.group.as_mut().filter(|group| group.epoch.ballot >= promised)) {
            (Message::Founding(step), ..) => self.on_founding(view, from, step),
            (Message::Lag(lag), ..) => self.lags.hear(view.now, from, lag),
            (Message::Snapshot(snapshot, terms), Some(epoch), _) => {
                _ = self.join(epoch, *snapshot, terms)
            }
            (_, Some(_), _) => self.outgoing.push((from, Message::Hello)),
            (_, None, Some(group)) if epoch != own => {
                group.send_snapshot(view.now, from, &mut self.outgoing)
            }
            (Message::Answer { id, index }, None, Some(group)) => {
                self.requests.on_answer(id, (group.epoch, index))
            }
            (message, None, Some(group)) => {
                group.receive(view, (from, voter_id), message, &mut self.outgoing)
            }
            (_, None, None) => {}
        }
    }

    /// A node has another catalog. An empty one that only this node votes in gives way: the node has begun it on a new
    /// disk, before it met its cluster.
    fn on_stranger(&mut self, view: &View, from: NodeId) {
        let is_blank = |group: &mut Group| {
            group.log.config().is_majority(|voter_id| voter_id.among(&[self.me]).is_some())
                && group.log.stored().into_last_state() == State::default()
        };
        match self.group.take_if(is_blank) {
            Some(_) => self.identity.promised = Ballot::default(),
            None => self.stranger = Some((from, view.now)),
        }
    }

    fn on_founding(&mut self, view: &View, from: NodeId, step: Founding) {
        let (joined, promised) =
            (self.group.as_ref().map(|group| group.epoch.ballot), self.identity.promised);
        match step {
            // A founder on a new disk may take a few new nodes for the whole cluster. These expect more members.
            Founding::Probe(_) if !view.may_found && !self.is_in_force() => {}
            Founding::Probe(id) => self
                .outgoing
                .push((from, Message::Founding(Founding::Probed(id, self.report(view))))),
            Founding::Probed(id, report) => {
                self.founder.on_probed(self.voter_id(), (from, id), *report)
            }
            Founding::Prepare(ballot) if ballot >= promised && joined < Some(ballot) => {
                (self.identity.promised, self.owed) = (ballot, Some(from));
                self.founder.rest(view.now);
            }
            Founding::Promised(report, released) => {
                self.founder.on_promised(from, *report, released, &mut self.outgoing)
            }
            Founding::Begin { ballot, voters, adopted, may_lack }
                if ballot == promised
                    && joined < Some(ballot)
                    && voters.contains(&self.voter_id()) =>
            {
                self.begin(view, voters, *adopted, may_lack)
            }
            Founding::Prepare(_) | Founding::Begin { .. } => {}
        }
    }

    /// Begins the promised epoch from this node's log.
    fn begin(&mut self, view: &View, voters: BTreeSet<VoterId>, adopted: State, may_lack: bool) {
        let ballot = self.identity.promised;
        let (catalog, mut state) = match &self.group {
            Some(group) => (group.epoch.catalog, group.log.stored().into_last_state()),
            None => (hash(&(view.entropy, ballot)), adopted),
        };
        if may_lack {
            tracing::warn!(
                version = state.version(),
                "the catalog goes on without any later changes"
            );
            state.skip_versions();
        }
        let snapshot = Snapshot {
            position: Position { term: 0, index: 1 },
            config: Configuration { voters, ..Configuration::default() },
            state,
        };
        let group = self.join(Epoch { catalog, ballot }, snapshot, Terms::default());
        group.campaign(view);
        let message = group.snapshot();
        self.outgoing.extend(view.reachable.iter().map(|node| (*node, message.clone())));
    }

    fn join(&mut self, epoch: Epoch, snapshot: Snapshot, terms: Terms) -> &mut Group {
        tracing::info!(epoch = epoch.ballot.number, "joined the catalog");
        let lost = self.state().map(|own| own.lost_in(&snapshot.state)).unwrap_or_default();
        if !lost.is_empty() {
            tracing::warn!(tables = ?lost, "a recovery has lost loads; `cortado recover` lists them");
        }
        (self.identity.promised, self.owed, self.founder.verdict) = (epoch.ballot, None, None);
        let log = Log::open(self.voter_id(), StoredLog::of(snapshot, terms));
        self.group.insert(Group::new(self.me, epoch, log))
    }

    fn report(&self, view: &View) -> Box<Report> {
        Box::new(Report {
            voter_id: self.voter_id(),
            promised: self.identity.promised,
            is_copy: self.identity.is_copy,
            has_parts: view.has_parts,
            members: view.members.len(),
            made_for: view.made_for,
            log: self.group.as_ref().map(Group::held),
        })
    }
}
