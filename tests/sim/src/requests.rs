//! What simulated clients send to nodes.

use std::sync::Arc;

use cortado_core::Input;
use cortado_membership::MemberState;
use cortado_protocol::catalog::CatalogRequest;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::rights::{Caller, Role};
use rand::RngExt;

use crate::client::Sent;
use crate::event::Event;
use crate::node::{SimNode, node_index};
use crate::world::World;

impl World {
    pub(crate) fn client_soon(&mut self, client: usize) {
        let delay = self.delay(10, 500);
        self.plan(delay, Event::Client(client));
    }

    pub(crate) fn client(&mut self, client: usize) {
        self.start_program(client);
        let running: Vec<_> =
            (0..self.nodes.len()).filter(|n| self.nodes[*n].process.is_some()).collect();
        let awake = |node: &&usize| !self.scenario.quick || self.is_awake(**node);
        let live: Vec<_> = running.iter().filter(awake).map(|n| self.nodes[*n].id).collect();
        for (to, sent) in self.clients[client].poll(self.now, &live) {
            let any = running.get(self.rng.random_range(0..running.len().max(1))).copied();
            if let Some(node) = to.and_then(node_index).or(any) {
                self.ask_soon(client, node, sent);
            }
        }
    }

    /// Whether the node answers, does not say that it is ill, and sees most others: clients look for that
    /// first.
    fn is_awake(&self, node: usize) -> bool {
        let SimNode { id, process, .. } = &self.nodes[node];
        let Some(process) = process else { return false };
        let (view, live) = (process.detector.view(), self.nodes.len());
        let state = view.get(*id).map(|member| member.state);
        2 * view.live().len() > live
            && !self.paused.contains_key(&node)
            && !matches!(state, Some(MemberState::Ill(_)))
    }

    pub(crate) fn ask(&mut self, client: usize, node: usize, sent: Sent) {
        let ticket = self.number;
        self.number += 1;
        if self.nodes[node].process.is_none() {
            return;
        }
        self.tickets.insert(ticket, (client, self.clients[client].life()));
        let caller = self.clients[client].caller();
        let input = match sent {
            Sent::Request(request) => {
                self.asked.insert(client, ticket);
                let request = self.name_rules(request);
                Input::Request { ticket, caller, request }
            }
            Sent::Batch { table, number } => {
                let actor = &self.clients[client];
                let Some((header, payload)) = actor.batch(table, number) else { return };
                let (job, caller) = (actor.job(), Arc::new(caller));
                Input::Batch { ticket, job, caller, header, payload }
            }
        };
        self.input(node, input);
    }

    /// An operator recovers the catalog when an answer asks for that. Streams and views lose nothing by it, so only their
    /// runs may lose most voters.
    pub(crate) fn follow_advice(&mut self, response: &ClientResponse) {
        const ADVICE: &str = "cortado recover";
        let is_advised =
            matches!(response, ClientResponse::Error(error) if error.message.contains(ADVICE));
        let knows = |node: &SimNode| {
            let problem = node.process.as_ref().and_then(|process| process.core.catalog()?.problem);
            problem.is_some_and(|problem| problem.contains(ADVICE))
        };
        if is_advised
            && self.scenario.sessions == 0
            && let Some(node) = self.nodes.iter().position(knows)
        {
            let (ticket, caller) = (self.number, Caller::new("operator", Role::Admin));
            self.number += 1;
            self.input(
                node,
                Input::Request {
                    ticket,
                    caller,
                    request: ClientRequest::Catalog(CatalogRequest::Recover),
                },
            );
        }
    }

    fn ask_soon(&mut self, client: usize, node: usize, sent: Sent) {
        if matches!(sent, Sent::Request(_)) {
            self.asked.remove(&client);
        }
        let (life, sent) = (self.clients[client].life(), Box::new(sent));
        // An impatient client sends a batch again, to the same node or to another one.
        if let (Sent::Batch { .. }, true) = (&*sent, self.rng.random_bool(self.scenario.repeats)) {
            let delay = self.delay(100, 1_000_000);
            let other = self.rng.random_range(0..self.nodes.len());
            self.plan(delay, Event::Ask { client, life, node: other, sent: sent.clone() });
        }
        if let Sent::Batch { table, .. } = *sent
            && let Some(number) = self.clients[client].beyond_end(table)
            && self.scenario.beyond_end > 0.0
            && self.rng.random_bool(self.scenario.beyond_end)
        {
            let (delay, node) =
                (self.delay(100, 1_000_000), self.rng.random_range(0..self.nodes.len()));
            let sent = Box::new(Sent::Batch { table, number });
            self.plan(delay, Event::Ask { client, life, node, sent });
        }
        let delay = self.delay(100, 2_000);
        self.plan(delay, Event::Ask { client, life, node, sent });
    }

    /// The client dies; another one has nothing but the dataset and the job's id.
    pub(crate) fn resume_client(&mut self, client: usize) -> bool {
        let resumed = self.clients[client].resume();
        if resumed {
            self.client_soon(client);
        }
        resumed
    }
}
