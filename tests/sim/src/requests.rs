//! Chooses the nodes that clients ask, and carries the requests of those that are not hosted.

use cortado_core::Input;
use cortado_membership::MemberState;
use cortado_protocol::catalog::CatalogRequest;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::rights::{Caller, Role};
use rand::seq::IndexedRandom;

use crate::event::Event;
use crate::hosted::owner_of;
use crate::node::SimNode;
use crate::world::World;

impl World {
    pub(crate) fn client_soon(&mut self, client: usize) {
        let delay = self.delay(10, 500);
        self.plan(delay, Event::Client(client));
    }

    pub(crate) fn client(&mut self, client: usize) {
        self.start_program(client);
        if let Some(request) = self.clients[client].poll(self.now)
            && let Some(node) = self.any_node()
        {
            self.asked.remove(&client);
            let delay = self.delay(100, 2_000);
            self.plan(delay, Event::Ask { client, node, request: Box::new(request) });
        }
    }

    /// The node for a request that names none.
    pub(crate) fn any_node(&mut self) -> Option<usize> {
        let mut nodes = self.running();
        nodes.retain(|node| !self.scenario.quick || self.is_awake(*node));
        nodes.choose(&mut self.rng).copied()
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

    pub(crate) fn ask(&mut self, client: usize, node: usize, request: ClientRequest) {
        let ticket = self.number;
        self.number += 1;
        if self.nodes[node].process.is_none() {
            return;
        }
        self.asked.insert(client, ticket);
        let (caller, request) = (owner_of(self.clients[client].job()), self.name_rules(request));
        self.input(node, Input::Request { ticket, caller, request });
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
}
