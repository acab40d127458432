//! Carries the calls of hosted clients: doubles them, delays and loses their answers, and kills their callers.

use std::sync::Arc;
use std::time::Duration;

use cortado_core::Input;
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::part::BlockRequest;
use rand::RngExt;

use crate::actor::Actor;
use crate::event::Event;
use crate::hosted::{Call, Hosted, Message, Returned, key_of};
use crate::opening::opened_by;
use crate::world::World;

/// The timers of hosted programs are at most so late.
const TICK: Duration = Duration::from_millis(10);
/// A doubled call arrives within so many microseconds.
const LATEST_US: u64 = 15_000_000;
/// The same for a batch that an impatient or broken client sends beside its upload.
const STRAY_US: u64 = 1_000_000;
/// A busy machine takes up to so many microseconds to send a call, or to read an answer.
const BUSY_US: u64 = 400_000;
/// Of the calls that may store something, this share is doubled. As many have a slow answer.
const DOUBLED: f64 = 0.1;
/// The share whose answer is lost.
const LOST: f64 = 0.06;
/// The share whose process dies while they are on their way.
const ORPHANED: f64 = 0.01;

impl World {
    /// Starts the program of a hosted client, unless it has begun.
    pub(crate) fn start_program(&mut self, client: usize) {
        let Some(program) = self.hosted(client).and_then(|hosted| hosted.program.take()) else {
            return;
        };
        if !self.host.has_programs() {
            self.plan(Duration::ZERO, Event::HostTick);
        }
        self.host.start(program);
    }

    pub(crate) fn tick_host(&mut self) {
        self.run_host();
        if self.host.has_programs() {
            self.plan(TICK, Event::HostTick);
        }
    }

    fn hosted(&mut self, client: usize) -> Option<&mut Hosted> {
        self.clients[client].hosted()
    }

    fn is_writer(&mut self, client: usize) -> bool {
        self.hosted(client).is_some_and(|hosted| hosted.witness.is_none())
    }

    fn run_host(&mut self) {
        self.host.run(self.now);
        self.promise_parts();
        self.promise_loads();
        for client in 0..self.clients.len() {
            let may_call = self
                .hosted(client)
                .is_some_and(|hosted| hosted.witness.is_none() || !hosted.is_over());
            while may_call && let Some(call) = self.take_call(client) {
                self.send_call(client, call);
            }
        }
    }

    /// The next call of a client. The checks of disks need the jobs and the publishers that it names.
    fn take_call(&mut self, client: usize) -> Option<Call> {
        let hosted = self.clients[client].hosted()?;
        let call = match &mut hosted.witness {
            None => hosted.calls.try_recv().ok()?,
            Some(witness) if witness.rests(self.now) => return None,
            Some(witness) => {
                let call = hosted.calls.try_iter().find(|call| !call.answer.is_closed())?;
                self.violation = self.violation.take().or(witness.sent(&call.message).err());
                call
            }
        };
        let Message::Request(request) = &call.message else { return Some(call) };
        match &**request {
            ClientRequest::Submit(_, spec)
                if !spec.job.is_query() && !hosted.jobs.contains(&spec.job) =>
            {
                hosted.jobs.push(spec.job);
            }
            other => hosted.publishers.extend(opened_by(other)),
        }
        if hosted.witness.is_none() {
            self.journal.borrow_mut().sent(request);
        }
        Some(call)
    }

    fn send_call(&mut self, client: usize, call: Call) {
        if !self.is_writer(client) {
            self.send_strays(client, &call);
        }
        if self.strikes_call(client, &call, DOUBLED) {
            self.route(client, call.doubled(), LATEST_US);
        }
        let is_orphan = self.strikes_call(client, &call, ORPHANED) && self.clients[client].resume();
        self.route(client, call, if is_orphan { BUSY_US } else { 0 });
    }

    /// Sends a batch to any node again, or the first one of a job's table under the number beyond its end.
    fn send_strays(&mut self, client: usize, call: &Call) {
        let Message::Batch(job, header, _) = &call.message else { return };
        if self.rng.random_bool(self.scenario.repeats) {
            self.route(client, Call { seat: None, ..call.doubled() }, STRAY_US);
        }
        if let Actor::Job(user) = &self.clients[client]
            && self.rng.random_bool(self.scenario.beyond_end)
        {
            let batches = &user.data.tables[usize::from(header.table)];
            let (first, payload) = batches[0].clone();
            let header = BatchHeader { number: batches.len() as u64, ..first };
            let message = Message::Batch(*job, header.into(), payload);
            self.route(client, Call { seat: None, message, ..call.doubled() }, STRAY_US);
        }
    }

    /// Whether a fault strikes a call of a writer. Most aim at those that may store something.
    fn strikes_call(&mut self, client: usize, call: &Call, share: f64) -> bool {
        let may_store = match &call.message {
            Message::Batch(..) => true,
            Message::Request(request) => {
                matches!(
                    **request,
                    ClientRequest::Catalog(_) | ClientRequest::Blocks(BlockRequest::Put { .. })
                ) || opened_by(request).is_some()
            }
        };
        self.scenario.bad_calls
            && self.is_writer(client)
            && self.rng.random_bool(if may_store { share } else { share / 10.0 })
    }

    fn route(&mut self, client: usize, call: Call, late_us: u64) {
        if let Some(node) = call.seat.or_else(|| self.any_node()) {
            let delay = self.way(&call, late_us);
            self.plan(delay, Event::Call { client, node, call: Box::new(call) });
        }
    }

    /// The time between a process and its node.
    fn way(&mut self, call: &Call, late_us: u64) -> Duration {
        self.delay(10, late_us + if call.seat.is_some() { 50 } else { 2_000 })
    }

    /// A call arrives at a node.
    pub(crate) fn call(&mut self, client: usize, node: usize, call: Box<Call>) {
        if self.nodes[node].process.is_none() {
            return;
        }
        if self.is_writer(client) {
            self.watch_writer(node, &call);
        }
        let (ticket, caller) = (self.number, call.caller.clone());
        self.number += 1;
        let input = match call.message.clone() {
            Message::Request(request) => {
                Input::Request { ticket, caller, request: self.name_rules(*request) }
            }
            Message::Batch(job, header, payload) => {
                Input::Batch { ticket, job, caller: Arc::new(caller), header: *header, payload }
            }
        };
        self.calls.insert((node, ticket), (client, call));
        self.input(node, input);
    }

    /// Lets faults aim at the opening of an outbox, and checks that no number of a batch gets two contents.
    fn watch_writer(&mut self, node: usize, call: &Call) {
        match &call.message {
            Message::Request(request) => {
                if opened_by(request).is_some_and(|edge| edge.is_outbox()) && call.seat.is_some() {
                    for strike in self.due_strikes("open") {
                        self.plan(Duration::ZERO, Event::Fault(strike.fault, Some(node)));
                    }
                }
            }
            Message::Batch(job, header, payload) => {
                let key = key_of(*job, header);
                if self.contents.entry(key).or_insert_with(|| payload.clone()) != payload {
                    self.violation.get_or_insert(format!("{key:?} has two contents"));
                }
            }
        }
    }

    /// A node answers. That concerns a hosted client if the ticket is that of a call.
    pub(crate) fn answer_call(&mut self, node: usize, ticket: u64, returned: Returned) {
        let Some((client, call)) = self.calls.remove(&(node, ticket)) else { return };
        if let Message::Batch(job, header, _) = &call.message
            && returned.is_durable()
        {
            let key = key_of(*job, header);
            self.promise(node, key);
            self.acknowledged.insert(key);
            if let Some(journal) = self.clients.iter_mut().find_map(|actor| actor.journal(key.job))
            {
                journal.acknowledged.push((key.edge, key.number));
            }
        }
        if !call.answer.is_closed() && !self.strikes_call(client, &call, LOST) {
            let late_us = if self.strikes_call(client, &call, DOUBLED) { BUSY_US } else { 0 };
            let delay = self.way(&call, late_us);
            self.plan(delay, Event::Return { client, call, returned });
        }
    }

    /// An answer arrives at its caller.
    pub(crate) fn return_call(&mut self, client: usize, call: Call, returned: Returned) {
        if let Some(witness) =
            self.clients[client].hosted().and_then(|hosted| hosted.witness.as_mut())
        {
            let seen = witness.answered(self.now, &call.message, &returned);
            self.violation = self.violation.take().or(seen.err());
            returned.response().into_iter().for_each(|response| self.follow_advice(response));
        } else if self.is_writer(client)
            && let (Message::Request(request), Returned::Response(response, tail)) =
                (&call.message, &returned)
        {
            self.journal.borrow_mut().answered(request, response, tail);
        }
        // Fails only if the caller has given up.
        let _ = call.answer.send(returned);
        self.run_host();
    }
}
