//! Owns what waits for a read or a change of the catalog, and gives it up after a while. The router calls it.

use std::collections::BTreeMap;
use std::time::Duration;

use cortado_catalog::Change;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, NameId, Transaction};
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::rights::Caller;

use super::{requests, surroundings};
use crate::facts::Facts;
use crate::jobs::purpose::{Asked, Origin};
use crate::outbox::Outbox;

/// It outlasts most elections, and ends before an entry node gives up on a coordinator.
const PATIENCE: Duration = Duration::from_millis(2_500);
/// A session that waits for keys asks again after this time, which shows that it is still there.
const QUEUE_TIME: Duration = Duration::from_secs(1);

pub(crate) enum Waiter {
    /// A client of this node, by its ticket.
    Client(u64, Caller, CatalogRequest),
    /// A request to the coordinator of a job, which goes on after this change.
    Coordinator(Origin, Box<Asked>, Change),
    /// The clients of an entry that is in a stream's log, and the name that this entry defines.
    Recorded(JobId, Vec<Origin>, Option<NameId>),
    /// The upkeep of a job.
    Upkeep(JobId),
    /// A change of the map, which is proposed until the state has it.
    Map,
}

/// Each has its deadline.
#[derive(Default)]
pub(crate) struct Waiters {
    /// By the tickets that the replica knows.
    asked: BTreeMap<u64, (Waiter, Duration)>,
    /// The reservations whose turn has not come, by the tickets of their clients.
    queued: BTreeMap<u64, (Box<Transaction>, Duration)>,
    /// The version at which these were last looked at.
    version: u64,
}

impl Waiters {
    pub(crate) fn is_busy(&self) -> bool {
        !self.asked.is_empty() || !self.queued.is_empty()
    }

    pub(crate) fn queue(&mut self, facts: &Facts, client: u64, reservation: Box<Transaction>) {
        self.queued.insert(client, (reservation, facts.now + QUEUE_TIME));
    }

    /// Answers the reservations whose turn has come, and those that have to be renewed.
    pub(crate) fn answer_queued(&mut self, facts: &Facts, out: &mut Outbox) {
        let Some(state) = facts.catalog.state() else { return };
        let is_new = std::mem::replace(&mut self.version, state.version()) != state.version();
        let due = self.queued.extract_if(.., |_, (reservation, until)| {
            facts.now >= *until || is_new && !state.is_queued(reservation)
        });
        due.for_each(|(client, (reservation, _))| {
            out.reply(client, requests::decided(state, &reservation))
        });
    }

    /// Returns the waiter's ticket.
    pub(crate) fn add(&mut self, facts: &Facts, out: &mut Outbox, waiter: Waiter) -> u64 {
        let ticket = out.fresh_id();
        self.asked.insert(ticket, (waiter, facts.now + PATIENCE));
        ticket
    }

    pub(crate) fn take(&mut self, ticket: u64) -> Option<Waiter> {
        self.asked.remove(&ticket).map(|(waiter, _)| waiter)
    }

    /// Whether a change of this load is under way for its upkeep.
    pub(crate) fn keeps_up(&self, load: JobId) -> bool {
        self.asked
            .values()
            .any(|(waiter, _)| matches!(waiter, Waiter::Upkeep(other) if *other == load))
    }

    /// Answers the clients that have waited in vain. Returns the tickets that are given up.
    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) -> Vec<u64> {
        let is_cut_off = facts.sees_few() && facts.catalog.leader(facts.now).is_none();
        let is_over = |_: &u64, (waiter, until): &mut (Waiter, Duration)| {
            facts.now >= *until
                || is_cut_off && !matches!(waiter, Waiter::Client(.., CatalogRequest::Recover))
        };
        let problem =
            || ClientError::unavailable(facts.catalog.problem(&surroundings::view(facts)));
        let mut tickets = Vec::new();
        for (ticket, (waiter, _)) in self.asked.extract_if(.., is_over) {
            match waiter {
                Waiter::Client(client, caller, request) => {
                    let state = || facts.catalog.state_without_leader(&surroundings::view(facts));
                    let listed = requests::provisional(state, &caller, &request);
                    out.reply(client, listed.unwrap_or_else(|| ClientResponse::Error(problem())))
                }
                Waiter::Recorded(_, origins, _) => {
                    origins.into_iter().for_each(|origin| out.refuse(origin, problem()))
                }
                Waiter::Coordinator(origin, ..) => out.refuse(origin, problem()),
                Waiter::Upkeep(_) | Waiter::Map => {}
            }
            tickets.push(ticket);
        }
        tickets
    }
}
