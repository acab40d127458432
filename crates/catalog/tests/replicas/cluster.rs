//! Replicas on a network that loses, repeats and reorders messages, with slow disks and a virtual clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_catalog::{Change, Journal, Lag, Output, Released, Replica, State, Table, View};
use cortado_protocol::catalog::CatalogStatus;
use cortado_protocol::part::PartId;
use cortado_protocol::{JobId, NodeId};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

pub(crate) const SOON: u64 = 3_000;
pub(crate) const EVER: u64 = 40_000;

#[derive(Default)]
pub(crate) struct Node {
    pub(crate) replica: Option<Replica>,
    pub(crate) file: Option<Bytes>,
    pub(crate) has_left: bool,
    pub(crate) drains: bool,
    pub(crate) made_for: usize,
    /// The bytes of all its writes.
    pub(crate) written: usize,
    journal: Journal,
    boot: u64,
}

enum Event {
    Message(usize, Bytes),
    Written(u64, Bytes),
    Tick,
}

pub(crate) struct Cluster {
    pub(crate) rng: StdRng,
    pub(crate) nodes: Vec<Node>,
    /// The directions in which nothing arrives.
    pub(crate) cut: BTreeSet<(usize, usize)>,
    pub(crate) loss: f64,
    pub(crate) min_copies: usize,
    /// A planted bug: a node takes its old voter id on a new disk.
    pub(crate) reuses_voter_ids: bool,
    /// The tables that any answer has shown.
    pub(crate) shown: BTreeSet<JobId>,
    /// The length of the names of the owners of new tables.
    pub(crate) padding: usize,
    /// The receivers and the lengths of all messages.
    pub(crate) sent: Vec<(usize, usize)>,
    ms: u64,
    count: u64,
    events: BTreeMap<(u64, u64), (usize, Event)>,
    /// What the answer to each ticket has to show.
    open: BTreeMap<u64, BTreeSet<JobId>>,
    /// The one state of each version.
    states: BTreeMap<u64, State>,
}

pub(crate) fn name(node: usize) -> NodeId {
    format!("n{node}").parse().unwrap()
}

pub(crate) fn running(seed: u64, size: usize) -> Cluster {
    let mut cluster = Cluster::new(seed, size);
    assert!(cluster.answers(0, true, SOON));
    cluster.run(SOON);
    cluster
}

impl Cluster {
    pub(crate) fn new(seed: u64, size: usize) -> Self {
        let (nodes, cut, shown, events, open, states) = Default::default();
        let mut cluster = Self {
            rng: StdRng::seed_from_u64(seed),
            nodes,
            cut,
            loss: 0.0,
            min_copies: 2,
            reuses_voter_ids: false,
            shown,
            padding: 0,
            sent: Vec::new(),
            ms: 0,
            count: 0,
            events,
            open,
            states,
        };
        (0..size).for_each(|_| cluster.add());
        cluster
    }

    pub(crate) fn add(&mut self) {
        let node = self.nodes.len();
        self.nodes.push(Node::default());
        self.start(node);
        self.plan(50, node, Event::Tick);
    }

    pub(crate) fn start(&mut self, node: usize) {
        let Node { replica, file, boot, journal, .. } = &mut self.nodes[node];
        *journal = Journal::default();
        let opened = file.as_ref().map(|file| Replica::open(name(node), file).unwrap());
        (*replica, *boot) =
            (Some(opened.unwrap_or_else(|| Replica::new(name(node)))), self.rng.random());
    }

    pub(crate) fn stop(&mut self, node: usize) {
        self.nodes[node].replica = None;
    }

    /// Starts a node on an empty disk, or on a copy.
    pub(crate) fn replace_disk(&mut self, node: usize, copy: Option<Bytes>) {
        self.nodes[node].file = copy;
        self.start(node);
        let Node { replica: Some(replica), file, .. } = &mut self.nodes[node] else { return };
        replica.went_backwards();
        *file = Some(replica.file());
    }

    pub(crate) fn status(&self, node: usize) -> Option<CatalogStatus> {
        self.nodes[node].replica.as_ref()?.status(&self.view(node))
    }

    /// What each running node says about the replica of this one.
    pub(crate) fn lags_of(&self, node: usize) -> Vec<Option<Lag>> {
        let replicas = self.nodes.iter().flat_map(|node| &node.replica);
        replicas.map(|replica| replica.lag_of(name(node), Duration::from_millis(self.ms))).collect()
    }

    /// Expects no answer to agree with the earlier ones.
    pub(crate) fn forget_history(&mut self) {
        (self.shown, self.states) = Default::default();
    }

    /// The tables that a node shows without a leader.
    pub(crate) fn read_alone(&self, node: usize) -> Option<BTreeSet<JobId>> {
        let state = self.nodes[node].replica.as_ref()?.state_without_leader(&self.view(node))?;
        Some(state.loads().map(|(load, _)| load).collect())
    }

    pub(crate) fn leader(&self) -> usize {
        (0..self.nodes.len())
            .find(|node| self.status(*node).and_then(|status| status.leader) == Some(name(*node)))
            .unwrap()
    }

    pub(crate) fn recover(&mut self, node: usize) {
        self.with(node, |replica, view| replica.recover(view));
    }

    /// Begins to create a table, or to read.
    pub(crate) fn ask(&mut self, node: usize, writes: bool) -> u64 {
        self.count += 1;
        let ticket = self.count;
        let version =
            self.nodes[node].replica.as_ref().and_then(Replica::state).map_or(0, State::version);
        let load = PartId { version, creates: true, random: ticket, ..PartId::default() }.job();
        let change = Change::Begin {
            load,
            table: Table { name: ticket.to_string(), owner: "x".repeat(self.padding) },
            spec: 0,
        };
        self.open
            .insert(ticket, self.shown.iter().copied().chain(writes.then_some(load)).collect());
        self.with(node, |replica, _| replica.submit(ticket, writes.then_some(change)));
        ticket
    }

    /// Whether a node answers within so many milliseconds.
    pub(crate) fn answers(&mut self, node: usize, writes: bool, within: u64) -> bool {
        let (ticket, until) = (self.ask(node, writes), self.ms + within);
        while self.open.contains_key(&ticket) && self.ms < until {
            self.run(10);
        }
        self.with(node, |replica, _| replica.cancel(ticket));
        self.open.remove(&ticket).is_none()
    }

    pub(crate) fn run(&mut self, ms: u64) {
        let until = self.ms + ms;
        while let Some(first) = self.events.first_entry().filter(|first| first.key().0 <= until) {
            let ((at, _), (node, event)) = first.remove_entry();
            self.ms = at;
            match event {
                Event::Message(from, bytes) => {
                    self.with(node, |replica, _| replica.receive(name(from), &bytes))
                }
                Event::Written(boot, file) if boot == self.nodes[node].boot => {
                    self.nodes[node].file = Some(file);
                    self.with(node, |replica, _| replica.saved());
                }
                Event::Written(..) => {}
                Event::Tick => {
                    self.plan(200, node, Event::Tick);
                    self.with(node, |_, _| ());
                }
            }
        }
        self.ms = until;
    }

    fn plan(&mut self, within: u64, node: usize, event: Event) {
        self.count += 1;
        self.events
            .insert((self.ms + self.rng.random_range(1..=within), self.count), (node, event));
    }

    /// No node notices a cut.
    fn view(&self, node: usize) -> View {
        let those = |are: fn(&Node) -> bool| {
            Vec::from_iter(
                (0..self.nodes.len())
                    .filter(|at| !self.nodes[*at].has_left && are(&self.nodes[*at]))
                    .map(name),
            )
        };
        let (members, reachable) = (those(|_| true), those(|node| node.replica.is_some()));
        let is_blank =
            self.nodes[node].replica.as_ref().is_some_and(|replica| !replica.is_in_force());
        View {
            now: Duration::from_millis(self.ms),
            entropy: if self.reuses_voter_ids && is_blank { 0 } else { self.nodes[node].boot },
            may_found: members == reachable,
            made_for: self.nodes[node].made_for,
            members,
            reachable,
            live: those(|node| node.replica.is_some() && !node.drains),
            zones: Default::default(),
            has_parts: !self.shown.is_empty(),
            min_copies: self.min_copies,
        }
    }

    fn with(&mut self, node: usize, input: impl FnOnce(&mut Replica, &View)) {
        let view = self.view(node);
        let Some(mut replica) = self.nodes[node].replica.take() else { return };
        input(&mut replica, &view);
        if replica.owes_promise() {
            replica.promise(&view, Released::default());
        }
        let outputs = replica.advance(&view);
        replica.check_invariants().unwrap();
        for output in outputs {
            match output {
                Output::Send(to, bytes) => {
                    self.send(node, to.to_string()[1..].parse().unwrap(), &bytes)
                }
                Output::Save => self.save(node, &replica),
                Output::Ready(ticket) => self.check(ticket, replica.state().unwrap()),
            }
        }
        self.nodes[node].replica = Some(replica);
    }

    fn save(&mut self, node: usize, replica: &Replica) {
        let Node { file, journal, written, .. } = &mut self.nodes[node];
        let (offset, bytes) = replica.next_write(journal);
        *written += bytes.len();
        let file = [&file.as_deref().unwrap_or_default()[..offset], &bytes].concat();
        if self.count.is_multiple_of(16) {
            let replayed = Replica::open(name(node), &file).unwrap();
            assert!(replayed.file() == replica.file(), "the records give another replica");
        }
        self.plan(20, node, Event::Written(self.nodes[node].boot, file.into()));
    }

    fn send(&mut self, from: usize, to: usize, bytes: &Bytes) {
        if self.cut.contains(&(from, to)) {
            return;
        }
        self.sent.push((to, bytes.len()));
        for (chance, within) in [(1.0 - self.loss, 10), (self.loss, 5_000)] {
            if self.rng.random_bool(chance) {
                self.plan(within, to, Event::Message(from, bytes.clone()));
            }
        }
    }

    fn check(&mut self, ticket: u64, state: &State) {
        let (due, has) = (
            self.open.remove(&ticket).unwrap(),
            BTreeSet::from_iter(state.loads().map(|(load, _)| load)),
        );
        assert!(due.is_subset(&has), "a read lacks {:?}", Vec::from_iter(due.difference(&has)));
        assert!(
            self.states.entry(state.version()).or_insert_with(|| state.clone()) == state,
            "two states have one version"
        );
        self.shown.extend(has);
    }
}
