//! The world: one heap of events over all nodes, links, disks and clients.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::{self, Write};
use std::hash::{DefaultHasher, Hash};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use cortado_core::Core;
use cortado_core::task::execute;
use cortado_core::{Budget, Config, Effect, Input};
use cortado_protocol::topology::MemberMap;
use cortado_protocol::{EntryKey, JobId, LogId, frame};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::actor::Actor;
use crate::agenda::Agenda;
use crate::arrivals::repeater;
use crate::copies::Copies;
use crate::data::{Dataset, SLOTS};
use crate::event::Event;
use crate::granting::granter;
use crate::hosted::{Call, Host, Returned, START_MS, owner_of};
use crate::job::{Habits, JobClient};
use crate::loss;
use crate::moving::mover;
use crate::net::Net;
use crate::node::{DiskCopy, SimNode, SimRecords};
use crate::outcome::{Outcome, Upgraded};
use crate::retry::retried;
use crate::scenario::{Fault, Scenario, Spilling};
use crate::sql::{History, Journal, loader, writer};
use crate::stream::{StreamClients, Webhook};
use crate::traffic::Traffic;

/// A simulated cluster with its clients.
pub struct World {
    pub(crate) now: Duration,
    pub(crate) rng: StdRng,
    pub(crate) scenario: Scenario,
    pub(crate) config: Config,
    pub(crate) nodes: Vec<SimNode>,
    /// When each node's pause ends.
    pub(crate) paused: BTreeMap<usize, Duration>,
    /// Until when each disk syncs nothing.
    pub(crate) hung: BTreeMap<usize, Duration>,
    /// The node that stays away until the stream has shown progress, once it is chosen.
    pub(crate) absent: Option<usize>,
    /// The node at which the present fault aims.
    pub(crate) aim: Option<usize>,
    /// The copy of a disk that a loss puts back.
    pub(crate) old_copy: Option<DiskCopy>,
    /// The nodes that get twins at their next start.
    pub(crate) twins_due: BTreeSet<usize>,
    pub(crate) slow_fetches_until: Duration,
    /// Disks that the steps of a loss have replaced.
    pub(crate) lost_disks: usize,
    /// The node that has lost its disk last.
    pub(crate) replaced: Option<usize>,
    /// The jobs that were forgotten by then.
    pub(crate) lost_tombstones: Vec<cortado_protocol::JobId>,
    /// The nodes that an outage keeps down, and those that it keeps behind a cut.
    pub(crate) lost: BTreeSet<usize>,
    pub(crate) cut_off: BTreeSet<usize>,
    /// The latest map that any node has obeyed.
    pub(crate) map: MemberMap,
    pub(crate) net: Net,
    pub(crate) clients: Vec<Actor>,
    pub(crate) host: Host,
    /// The calls that nodes have not answered, by node and ticket, each with its client.
    pub(crate) calls: BTreeMap<(usize, u64), (usize, Box<Call>)>,
    /// The batches that writers have sent.
    pub(crate) contents: BTreeMap<EntryKey, Bytes>,
    /// The batches that nodes have acknowledged.
    pub(crate) acknowledged: BTreeSet<EntryKey>,
    pub(crate) copies: Copies,
    /// What the sessions of SQL were told.
    pub(crate) history: Rc<RefCell<History>>,
    /// The same of the writers.
    pub(crate) journal: Rc<RefCell<Journal>>,
    /// The first broken promise.
    pub(crate) violation: Option<String>,
    pub(crate) events: Agenda,
    /// Inputs that wait until the effects of the present one are carried out; `None` if there is none.
    inputs: Option<VecDeque<(usize, Input)>>,
    pub(crate) number: u64,
    /// The last request of each client: an answer to an earlier one is dropped.
    pub(crate) asked: BTreeMap<usize, u64>,
    /// Where rows of streams are sent.
    pub(crate) webhook: Webhook,
    pub(crate) trace: DefaultHasher,
    pub(crate) seen: BTreeMap<Fault, u32>,
    pub(crate) frames: u64,
    /// See [`Outcome::coordinators`].
    pub(crate) most_coordinators: usize,
    /// What the nodes have sent, if somebody counts that.
    pub(crate) traffic: Option<Rc<RefCell<Traffic>>>,
    pub(crate) upgraded: Upgraded,
}

/// Space the logs keep in reserve: enough that batches are refused before everything is.
const RESERVE_BYTES: u64 = 6 << 10;
/// A run of a few minutes has some ten thousand events; many more are a storm of messages.
const MOST_EVENTS: u64 = 2_000_000;
/// No entry and no message of the simulated jobs has more bytes: a queue below its limit takes one more.
const LARGEST: usize = 64 << 10;

fn memory(seed: u64, scenario: &Scenario) -> Budget {
    let usual = Budget::of(1 << 30, 1);
    let (appends, link) =
        scenario.queues.map_or((usual.appends, usual.link), |queue| (queue, queue));
    let (round_entry, fold) = scenario.crowded.unwrap_or((usual.round_entry, usual.fold));
    let Spilling { operators, outputs, output_part } = scenario.spilling.unwrap_or(Spilling {
        operators: usual.operators,
        outputs: usual.outputs,
        output_part: usual.output_part,
    });
    Budget {
        round_entry: scenario
            .views
            .map(|views| views.round_entry)
            .or(scenario.round_entry)
            .unwrap_or(round_entry),
        fold,
        ids: fold.min(operators) / 2,
        operators,
        outputs,
        output_part,
        task: scenario.task_bytes,
        index: scenario.index,
        // In some worlds the catalog is always full, or often.
        inline: [0, usual.inline, 1 << 10, usual.inline][seed as usize % 4],
        appends,
        link,
        ..usual
    }
}

impl World {
    /// A world drawn from a seed. Nothing runs yet.
    #[must_use]
    pub fn new(seed: u64, scenario: Scenario) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let copies = if scenario.grows() { 3 } else { scenario.nodes.min(3) as u8 };
        let config = Config {
            node: "node-1".parse().expect("a valid node name"),
            cluster: "sim".to_owned(),
            boot: 0,
            log: LogId::default(),
            replicas: copies,
            min_copies: copies.min(2),
            first_nodes: scenario.grows().then_some(scenario.nodes as u16),
            slots: SLOTS,
            expected_nodes: scenario.nodes as u16,
            max_running_jobs: 4,
            upload_idle: Duration::from_secs(rng.random_range(2..=30)),
            zone: None,
            pg_addr: None,
            rereplicate_after: scenario.rereplicate_after,
            memory: memory(seed, &scenario),
            program: String::new(),
            job_ttl: scenario.job_ttl.unwrap_or(Duration::from_secs(86_400)),
            streams: cortado_core::StreamLimits::default(),
            planted: scenario.planted,
        };
        let job = |client: usize| JobId::v7(START_MS, client as u32);
        let client = |number| {
            let data = Dataset::coffee(job(number), rng.random(), scenario.rows);
            let data = data.filled(scenario.filling_files);
            let habits = Habits {
                cancels: number < scenario.cancels,
                deletes: number == 0 && scenario.rows.is_multiple_of(2),
                ends_early: rng.random(),
                upload: scenario.upload,
                stop: scenario.stop.filter(|_| number == 0),
                may_expire: scenario.job_ttl.is_some(),
                may_abort: scenario.bad_scratch.is_some(),
                nodes_join: scenario.has_joins(),
            };
            Actor::Job(Box::new(JobClient::new(data, owner_of(job(number)), habits)))
        };
        let mut clients: Vec<_> = (0..scenario.clients).map(client).collect();
        let (history, journal) = (Rc::default(), Rc::default());
        let session = |number| match number + scenario.writers < scenario.sessions {
            true => Actor::Hosted(Box::new(loader(seed, number, &scenario, Rc::clone(&history)))),
            false => Actor::Hosted(Box::new(writer(seed, number, &scenario, Rc::clone(&journal)))),
        };
        clients.extend((0..scenario.sessions).map(session));
        clients.extend(
            scenario.grants.then(|| {
                Actor::Hosted(Box::new(granter(scenario.nodes, scenario.has_clock_jumps())))
            }),
        );
        clients
            .extend(scenario.arrivals.then(|| Actor::Hosted(Box::new(repeater(scenario.nodes)))));
        clients.extend(scenario.moves.then(|| Actor::Hosted(Box::new(mover(scenario.nodes)))));
        clients.extend(
            scenario.wrong_clock.map(|wrong| Actor::Hosted(Box::new(wrong.user(scenario.nodes)))),
        );
        if scenario.publishers > 0 {
            let StreamClients { producers, analyst, owner } =
                StreamClients::new(seed, &scenario, job(clients.len()));
            clients.extend(producers.into_iter().map(Box::new).map(Actor::Hosted));
            clients.extend(analyst.map(Box::new).map(Actor::Analyst));
            clients.push(Actor::Owner(Box::new(owner)));
        }
        Self {
            now: Duration::ZERO,
            rng,
            config,
            nodes: (0..scenario.nodes).map(SimNode::new).collect(),
            scenario,
            lost: BTreeSet::new(),
            cut_off: BTreeSet::new(),
            map: MemberMap::default(),
            net: Net::default(),
            clients,
            host: Host::new(seed),
            calls: BTreeMap::new(),
            contents: BTreeMap::new(),
            copies: Copies::default(),
            history,
            journal,
            violation: None,
            events: Agenda::default(),
            inputs: None,
            number: 0,
            acknowledged: BTreeSet::new(),
            asked: BTreeMap::new(),
            webhook: Webhook::default(),
            paused: BTreeMap::new(),
            hung: BTreeMap::new(),
            absent: None,
            aim: None,
            old_copy: None,
            twins_due: BTreeSet::new(),
            slow_fetches_until: Duration::ZERO,
            lost_disks: 0,
            replaced: None,
            lost_tombstones: Vec::new(),
            trace: DefaultHasher::new(),
            seen: BTreeMap::new(),
            frames: 0,
            most_coordinators: 0,
            traffic: None,
            upgraded: Upgraded::default(),
        }
    }

    fn begin_run(&mut self) {
        for node in 0..self.nodes.len() {
            let delay = self.delay(0, 50_000);
            self.plan(delay, Event::Start(node));
        }
        match self.scenario.steps.is_empty() {
            true => (0..self.clients.len()).for_each(|client| self.begin(client)),
            false => self.plan(Duration::ZERO, Event::Step(0)),
        }
        for (at, fault) in self.scenario.faults.clone() {
            self.plan(at, Event::Fault(fault, None));
        }
        if let Some(at) = self.scenario.upgrade {
            self.plan(at, Event::Upgrade);
        }
    }

    /// Runs until a time, and gives up the cores of the nodes that run then.
    ///
    /// # Errors
    /// If a check fails.
    pub fn cores_at(mut self, time: Duration) -> Result<Vec<Core>, String> {
        self.begin_run();
        while self.now < time {
            self.step()?;
        }
        self.clients.iter().find_map(Actor::failure).map_or(Ok(()), Err)?;
        Ok(self.nodes.iter_mut().filter_map(|node| Some(node.process.take()?.core)).collect())
    }

    /// Runs until every client has its result, and compares each with the reference model.
    ///
    /// # Errors
    /// What is wrong, in a sentence.
    pub fn run(mut self, limit: Duration) -> Result<Outcome, String> {
        self.begin_run();
        // With the smallest budgets, a view takes a round trip for every few rows, and it is followed twice.
        let limit = if self.scenario.views.is_some() { 5 * limit } else { limit };
        let limit = limit + loss::duration(&self.scenario.steps);
        while !self.clients.iter().all(Actor::is_over) {
            self.step()?;
            if let Some(message) = self.clients.iter().find_map(Actor::failure) {
                return Err(format!("a client failed: {message}"));
            }
            if self.scenario.absence {
                self.keep_one_away();
            }
            if self.now > limit {
                return Err(format!("not done after {limit:?}:{}", self.describe()));
            }
            if self.number > MOST_EVENTS {
                return Err(format!("{MOST_EVENTS} events: a storm:{}", self.describe()));
            }
        }
        self.settle()?;
        self.restore_backups(limit)?;
        self.compare()
    }

    /// Plans the first step of a client.
    pub(crate) fn begin(&mut self, client: usize) {
        let Range { start, end } = self.scenario.begin;
        let delay = self.delay(start.as_micros() as u64, end.as_micros() as u64);
        self.plan(delay, Event::ClientTick(client));
    }

    /// Lets one thing happen.
    pub(crate) fn step(&mut self) -> Result<(), String> {
        let Some((at, number, event)) = self.events.pop() else {
            return Err("nothing happens any more".to_owned());
        };
        self.now = at;
        if tracing::enabled!(tracing::Level::TRACE) {
            let name = event.name();
            if !name.is_empty() {
                tracing::trace!("{at:?} #{number} {name}");
            }
        }
        (at, number, std::mem::discriminant(&event)).hash(&mut self.trace);
        match event.node().and_then(|node| self.paused.get(&node).copied()) {
            // The inputs of a paused node are handled when it continues, in order.
            Some(until) if until > self.now => self.plan_at(until, event),
            _ => self.happen(event),
        }
        self.violation.take().map_or(Ok(()), Err)
    }

    pub(crate) fn plan(&mut self, after: Duration, event: Event) {
        self.plan_at(self.now + after, event);
    }

    pub(crate) fn plan_at(&mut self, at: Duration, event: Event) {
        self.number += 1;
        self.events.push(at, self.number, event);
    }

    pub(crate) fn delay(&mut self, from_us: u64, to_us: u64) -> Duration {
        Duration::from_micros(self.rng.random_range(from_us..=to_us.max(from_us)))
    }

    /// The time of a sync that takes up to so many milliseconds, unless the scenario counts syncs.
    pub(crate) fn sync_delay(&mut self, most_ms: u64) -> Duration {
        match self.scenario.round_trip {
            Some(_) => self.delay(self.scenario.sync_ms.saturating_mul(1_000).max(100), 0),
            None => self.delay(100, most_ms * 1_000),
        }
    }

    /// A node's wall clock, in milliseconds since the Unix epoch.
    pub(crate) fn unix_ms(&self, node: usize) -> u64 {
        let right = START_MS + self.now.as_millis() as u64;
        let off_ms = self.scenario.wrong_clock.map_or(0, |wrong| wrong.off_ms(node, self.now));
        right.saturating_add_signed(self.nodes[node].clock_ms + off_ms)
    }

    fn runs(&self, node: usize, boot: u64) -> bool {
        self.nodes[node].boot == boot && self.nodes[node].process.is_some()
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Start(node) => self.start(node),
            Event::Upgrade => self.upgrade(),
            Event::Step(number) => self.take_step(number),
            Event::Fault(fault, aim) => {
                self.aim = aim;
                let happened = self.fault(fault);
                self.aim = None;
                *self.seen.entry(fault).or_default() += u32::from(happened);
            }
            Event::Heal => self.heal(),
            Event::Unclog { from, to } => {
                self.net.clogged.remove(&(from, to));
            }
            Event::HealData(node) => {
                self.net.cut_data.remove(&node);
            }
            Event::HealGossip(node) => {
                self.net.cut_gossip.remove(&node);
            }
            Event::JudgeDisk(node) => self.judge_disk(node),
            // Unless another pause is longer.
            Event::GoOn(node) if self.paused.get(&node).is_some_and(|at| *at <= self.now) => {
                self.paused.remove(&node);
            }
            Event::CrashAgain { node, left } => self.crash_again(node, left),
            Event::SpaceBack(node) => self.set_capacity(node, None),
            Event::ClockBack(node) => self.nodes[node].clock_ms = 0,
            Event::DrainLimit { node, boot } if self.runs(node, boot) => self.leave(node),
            Event::Tick { node, boot } if self.runs(node, boot) => {
                let planned = self.nodes[node].process.as_ref().map(|process| process.tick_at);
                if planned.is_some_and(|at| at <= self.now) {
                    self.input(node, Input::Tick);
                    self.plan_tick(node, true);
                }
            }
            Event::Probe { node, boot } if self.runs(node, boot) => self.probe(node),
            Event::Sync { node, boot } if self.runs(node, boot) => self.sync(node),
            Event::Refused { node, boot, ticket } if self.runs(node, boot) => {
                self.input(node, Input::AppendRefused(ticket));
            }
            Event::Delivered { node, boot, ticket, job, result } if self.runs(node, boot) => {
                self.input(node, Input::Delivered { ticket, job, result });
            }
            Event::Saved { node, boot, ticket, file, bytes } if self.runs(node, boot) => {
                self.saved(node, ticket, file, bytes);
            }
            Event::Task { node, boot, id, output } if self.runs(node, boot) => {
                self.input(node, Input::TaskDone(id, *output));
            }
            Event::Datagram { from, to, data } => self.datagram(from, to, &data),
            Event::Dial { from, to, boot } if self.runs(from, boot) => self.dial(from, to),
            Event::Hello { from, to, conn } => {
                if let Some(link) = self.net.link(from, to, conn) {
                    let (hello, terms) = link.hello.clone();
                    self.input(to, Input::Terms(hello.node, terms));
                    self.input(to, Input::Inbound(conn, hello));
                }
            }
            Event::Welcome { from, to, conn, hello } => {
                if let Some(link) = self.net.link(from, to, conn) {
                    link.up = true;
                    let (hello, terms) = *hello;
                    self.input(from, Input::Terms(hello.node, terms));
                    self.input(from, Input::LinkUp(hello));
                }
            }
            Event::Frame { from, to, conn, bytes } => self.frame(from, to, conn, &bytes),
            Event::Ack { from, to, conn, next } => self.ack(from, to, conn, next),
            Event::Broken { from, to, boot } if self.runs(from, boot) => {
                self.net.unnoticed.remove(&(from, to));
                let peer = self.nodes[to].id;
                self.input(from, Input::LinkDown { peer, refused: false });
                let delay = self.delay(50_000, 300_000);
                self.plan(delay, Event::Dial { from, to, boot });
            }
            Event::HostTick => self.tick_host(),
            Event::Call { client, node, call } => self.call(client, node, call),
            Event::Return { client, call, returned } => self.return_call(client, *call, returned),
            Event::Client(client) => self.client(client),
            Event::ClientTick(client) => {
                self.client(client);
                let actor = &self.clients[client];
                if matches!(actor, Actor::Owner(_) | Actor::Analyst(_)) && !actor.is_over() {
                    self.plan(Duration::from_millis(100), Event::ClientTick(client));
                }
            }
            Event::Ask { client, node, request } => self.ask(client, node, *request),
            Event::Answer { client, ticket, response, tail }
                if self.asked.get(&client) == Some(&ticket) =>
            {
                self.asked.remove(&client);
                self.follow_advice(&response);
                self.clients[client].on_response(self.now, *response, tail);
                self.client_soon(client);
            }
            _ => {}
        }
    }

    pub(crate) fn start(&mut self, node: usize) {
        if self.nodes[node].process.is_some() || self.lost.contains(&node) {
            return;
        }
        self.plant_twins(node);
        let (now, unix_ms) = (self.now, self.unix_ms(node));
        // As with `init node`, a node that joins later has only first nodes as seeds, and expects one member more.
        let first = self.config.expected_nodes;
        let expected_nodes = first + u16::from(node >= usize::from(first));
        let zone =
            node.checked_rem(self.scenario.zones).and_then(|zone| zone.to_string().try_into().ok());
        let (config, rng) = (Config { expected_nodes, zone, ..self.config.clone() }, &mut self.rng);
        let copies =
            self.nodes[node].start(&config, first.into(), now, unix_ms, RESERVE_BYTES, rng);
        let Some(copies) = copies else {
            let delay = self.delay(100_000, 2_000_000);
            return self.plan(delay, Event::Start(node));
        };
        self.copies.remove_node(node, false);
        for copy in copies {
            self.copies.found(copy.1, now);
            self.copies.add(node, copy);
        }
        self.plan_tick(node, true);
        self.carry_detector(node);
    }

    fn plan_tick(&mut self, node: usize, ticked: bool) {
        let (now, boot) = (self.now, self.nodes[node].boot);
        let Some(process) = &mut self.nodes[node].process else { return };
        let wanted = now + process.core.tick_interval();
        if ticked || wanted < process.tick_at {
            process.tick_at = wanted;
            self.plan_at(wanted, Event::Tick { node, boot });
        }
    }

    /// An effect may cause another input, of the same node or of another one. It waits until all effects
    /// are carried out: frames would overtake each other otherwise.
    pub(crate) fn input(&mut self, node: usize, input: Input) {
        if let Some(waiting) = &mut self.inputs {
            return waiting.push_back((node, input));
        }
        self.inputs = Some(VecDeque::new());
        self.handle(node, input);
        while let Some((node, input)) = self.inputs.as_mut().and_then(VecDeque::pop_front) {
            self.handle(node, input);
        }
        self.inputs = None;
    }

    fn handle(&mut self, node: usize, input: Input) {
        let (now, unix_ms, id) = (self.now, self.unix_ms(node), self.nodes[node].id);
        let Some(process) = &mut self.nodes[node].process else { return };
        let mut effects = Vec::new();
        process.core.handle(now, unix_ms, input, &mut effects);
        if let Err(broken) = process.core.check_invariants() {
            self.violation.get_or_insert_with(|| format!("{id}: {broken}"));
        }
        // The rows of a view fill a whole answer to their reader.
        let largest = if self.scenario.views.is_some() { LARGEST + (1 << 20) } else { LARGEST };
        for (queue, bytes, limit) in process.core.queues() {
            if bytes > limit + largest {
                self.violation = Some(format!("{id}: {bytes} bytes in '{queue}', at most {limit}"));
            }
        }
        for effect in effects {
            self.note(node, &effect);
            self.carry_out(node, effect);
        }
        self.watch_map(node);
        self.watch_losses(node);
        self.plan_tick(node, false);
    }

    /// The trace covers what nodes say and do, too: frames, records, answers and tasks.
    fn note(&mut self, node: usize, effect: &Effect) {
        node.hash(&mut self.trace);
        match effect {
            Effect::Send(to, bytes) => (to, bytes).hash(&mut self.trace),
            Effect::Append { ticket, group, reserved, bytes, head } => {
                (ticket, group, reserved, bytes, head).hash(&mut self.trace);
            }
            Effect::Save { ticket, file, offset, bytes } => {
                (ticket, offset, bytes).hash(&mut self.trace);
                std::mem::discriminant(file).hash(&mut self.trace);
            }
            Effect::Reply(ticket, response, tail) => {
                (ticket, tail).hash(&mut self.trace);
                frame::to_postcard(response).hash(&mut self.trace);
            }
            Effect::Run(id, task) => {
                (id, std::mem::discriminant(&**task)).hash(&mut self.trace);
            }
            other => {
                let _ = write!(HashText(&mut self.trace), "{other:?}");
            }
        }
    }

    fn carry_out(&mut self, node: usize, effect: Effect) {
        let boot = self.nodes[node].boot;
        match effect {
            Effect::Send(peer, bytes) => self.send(node, peer, bytes),
            Effect::Welcome(conn, next) => {
                let Some(from) = self.dialler(node, conn) else { return };
                let Some(process) = &self.nodes[node].process else { return };
                let hello = Box::new((process.core.hello(next), process.core.terms()));
                let at = self.backward(from, node);
                self.plan_at(at, Event::Welcome { from, to: node, conn, hello });
            }
            Effect::Ack(conn, next) => {
                let Some(from) = self.dialler(node, conn) else { return };
                let at = self.backward(from, node);
                self.plan_at(at, Event::Ack { from, to: node, conn, next });
            }
            Effect::Append { ticket, group, reserved, bytes, head } => {
                self.clients.iter_mut().for_each(|client| client.note(&bytes));
                self.append(node, ticket, group, reserved, (&bytes, head));
            }
            Effect::Forget(group) => self.forget(node, group),
            Effect::Purge { ticket, records } => self.purge(node, ticket, *records),
            Effect::Release(segment) => self.release(node, segment),
            Effect::Save { ticket, file, offset, bytes } => {
                self.nodes[node].catalog.begin(file, ticket, offset, &bytes);
                let delay = self.sync_delay(20);
                self.plan(delay, Event::Saved { node, boot, ticket, file, bytes });
            }
            Effect::Deliver { ticket, job, key, body, .. } => {
                // The webhook may accept a row although the node does not receive the answer.
                let result = self.webhook.take(&mut self.rng, &key, &body).map_err(Into::into);
                tracing::trace!("node-{} delivers {key}: {result:?}", node + 1);
                let delay = self.delay(100, 200_000);
                self.plan(delay, Event::Delivered { node, boot, ticket, job, result });
            }
            Effect::Run(id, task) => {
                self.strike(node, task.name());
                let earliest = self.held_until(&task);
                let Some(process) = &self.nodes[node].process else { return };
                let scratch = self.scenario.bad_scratch_of(node, self.now);
                let records = SimRecords(process.reader.clone(), scratch);
                // Planning has threads of its own.
                let takes_worker = !matches!(*task, cortado_core::task::Task::Plan(_));
                let output = Box::new(execute(*task, &records));
                let longest = self.scenario.task_ms.unwrap_or(20);
                let took = self.delay(100, 1_000 * longest);
                let done = match self.scenario.task_ms.filter(|_| takes_worker) {
                    Some(_) => self.nodes[node].work(self.now, took),
                    None => self.now + took,
                };
                self.plan_at(done.max(earliest), Event::Task { node, boot, id, output });
            }
            Effect::Reply(ticket, response, tail) => {
                let response = Box::new(retried(*response));
                if let Some((&client, _)) = self.asked.iter().find(|(_, last)| **last == ticket) {
                    let delay = self.delay(100, 2_000);
                    self.plan(delay, Event::Answer { client, ticket, response, tail });
                } else {
                    self.answer_call(node, ticket, Returned::Response(response, tail));
                }
            }
            Effect::BatchReply(ticket, reply) => {
                self.answer_call(node, ticket, Returned::Batch(reply.outcome));
            }
            Effect::Unreached { nodes, cut_off } => self.unreached(node, nodes, cut_off),
            Effect::Departed { members, .. } => {
                if let Some(process) = &mut self.nodes[node].process {
                    process.detector.forget(self.now, &members);
                }
                self.carry_detector(node);
            }
            // There are no certificates here.
            Effect::Access(_) => {}
            Effect::Draining => self.draining(node),
            Effect::Drained => self.leave(node),
        }
    }
}

/// Text that is hashed, not kept.
struct HashText<'a>(&'a mut DefaultHasher);

impl fmt::Write for HashText<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        text.hash(self.0);
        Ok(())
    }
}
