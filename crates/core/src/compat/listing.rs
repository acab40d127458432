//! Answers requests for the loads of stored tables from what all members know. The router calls it.
//!
//! A query must not miss a part of a table, so the entry node answers only from a complete [`Census`]. Members answer at
//! different times, so one census could show a load without an earlier one. The entry node therefore repeats the census
//! until two in a row show the same loads as done: that was the state between them (double collect: Afek et al.,
//! "Atomic Snapshots of Shared Memory", JACM 40(4), 1993).

mod census;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{ANSWER_TIMEOUT, ClientResponse, ErrorKind};
use cortado_protocol::job::{JobState, ListedJob};
use cortado_protocol::limits::HEAD_BYTES;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::{JobId, NodeId, Rules, frame};

use self::census::Census;
use crate::compat::refusal::outdated;
use crate::facts::Facts;
use crate::jobs::purpose::Asked;
use crate::outbox::Outbox;

/// Time after which the client gets the last error.
const PATIENCE: Duration = Duration::from_secs(ANSWER_TIMEOUT.as_secs() - 1);
/// How long a census waits for members that it can do without.
const GRACE: Duration = Duration::from_millis(250);
/// How long it waits for members that it needs.
const ANSWER_WITHIN: Duration = Duration::from_millis(1_500);
/// Pause after a census that is not complete.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(20);
/// Most bytes of a page.
const PAGE_BYTES: usize = HEAD_BYTES / 2;
const CHANGING: &str = "the tables change too fast to be listed";

/// A client's request in progress.
struct Listing {
    asked: Asked,
    until: Duration,
    /// The number of the census, and the time when it began or begins. Between two of them there is no number.
    number: Option<u64>,
    began: Duration,
    census: Census,
    /// The members that have not answered, and those that did not answer the census before.
    open: BTreeSet<NodeId>,
    silent: BTreeSet<NodeId>,
    /// The loads that the last complete census showed as done.
    done: Vec<JobId>,
    /// Why the last census that ran to its end gave no list.
    refusal: Option<String>,
}

/// The requests in progress at this node, by their tickets.
#[derive(Default)]
pub(crate) struct Listings {
    listings: BTreeMap<u64, Listing>,
}

impl Listings {
    pub(crate) fn is_busy(&self) -> bool {
        !self.listings.is_empty()
    }

    /// A client of this node wants a page of loads.
    pub(crate) fn list(&mut self, facts: &Facts, out: &mut Outbox, ticket: u64, asked: Asked) {
        let outdated = facts.catalog.is_in_force().then(outdated);
        if let Some(refused) = outdated.or(facts.admits(Rules::V2).err()) {
            return out.reply(ticket, ClientResponse::Error(refused), Bytes::new());
        }
        let (until, began) = (facts.now + PATIENCE, facts.now);
        let (number, census, open, silent, done, refusal) = Default::default();
        let mut listing =
            Listing { asked, until, number, began, census, open, silent, done, refusal };
        listing.ask(facts, out);
        self.listings.insert(ticket, listing);
    }

    /// A member answers a question, perhaps one of this component.
    pub(crate) fn on_answer(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        from: NodeId,
        id: u64,
        tail: &[u8],
    ) {
        let asked = self.listings.iter_mut().find(|(_, listing)| listing.number == Some(id));
        let Some((&ticket, listing)) = asked else { return };
        if listing.open.remove(&from)
            && let Ok(known) = frame::first_of_postcard(tail)
        {
            listing.census.add(facts, from, known);
        }
        if listing.go_on(facts, out, ticket) {
            self.listings.remove(&ticket);
        }
    }

    /// A member is refilled: each census begins again.
    pub(crate) fn count_again(&mut self, facts: &Facts, out: &mut Outbox) {
        for listing in self.listings.values_mut() {
            listing.open.clear();
            listing.ask(facts, out);
        }
    }

    /// The client has left.
    pub(crate) fn client_left(&mut self, ticket: u64) {
        self.listings.remove(&ticket);
    }

    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        self.listings.retain(|ticket, listing| !listing.go_on(facts, out, *ticket));
    }
}

impl Listing {
    /// Begins a census.
    fn ask(&mut self, facts: &Facts, out: &mut Outbox) {
        let id = out.fresh_id();
        let members = facts.others().chain([facts.config.node]).collect();
        self.silent = std::mem::replace(&mut self.open, members);
        (self.number, self.began, self.census) = (Some(id), facts.now, Census::default());
        let (caller, request) = (self.asked.caller.clone(), Box::new(self.asked.request.clone()));
        out.send_to_all(self.open.iter().copied(), &PeerMessage::Ask { id, caller, request });
    }

    /// Whether the census still waits for members.
    fn waits(&self, facts: &Facts) -> bool {
        let mut open = self.open.iter().filter(|node| facts.members.is_reachable(**node));
        if self.census.check_members(facts).is_err() {
            return open.next().is_some() && facts.now < self.began + ANSWER_WITHIN;
        }
        open.any(|node| !self.silent.contains(node)) && facts.now < self.began + GRACE
    }

    /// Ends or begins a census if that is due. Returns whether the client has its answer.
    fn go_on(&mut self, facts: &Facts, out: &mut Outbox, ticket: u64) -> bool {
        if facts.catalog.is_in_force() {
            out.reply(ticket, ClientResponse::Error(outdated()), Bytes::new());
            return true;
        }
        if self.number.is_none() {
            if facts.now >= self.began {
                self.ask(facts, out);
            }
            return false;
        }
        let is_late = facts.now >= self.until;
        if self.waits(facts) && !is_late {
            return false;
        }
        let response = match self.census.loads(facts, &self.asked.caller) {
            Ok(loads) if done_of(&loads) == self.done => ClientResponse::JobStates(page(loads)),
            Ok(loads) if !is_late => {
                (self.done, self.refusal) = (done_of(&loads), Some(CHANGING.to_owned()));
                self.ask(facts, out);
                return false;
            }
            Ok(_) => ClientResponse::error(ErrorKind::Unavailable, CHANGING),
            // The client does better to ask another node.
            Err(why) if is_late || facts.sees_few() => {
                // A census that is cut short takes members for silent that had no time to answer.
                let earlier = self.refusal.take().filter(|_| self.waits(facts));
                ClientResponse::error(ErrorKind::Unavailable, earlier.unwrap_or(why))
            }
            Err(why) => {
                self.refusal = Some(why);
                // The next census waits for all members again: the silent ones may settle the doubt.
                (self.number, self.began) = (None, facts.now + ASK_AGAIN_AFTER);
                self.open.clear();
                return false;
            }
        };
        out.reply(ticket, response, Bytes::new());
        true
    }
}

fn done_of(loads: &[ListedJob]) -> Vec<JobId> {
    loads.iter().filter(|load| load.state == JobState::Done).map(|load| load.job).collect()
}

/// The first loads that fit a page. These are far more than the least number of a full page.
fn page(loads: Vec<ListedJob>) -> Vec<ListedJob> {
    let mut bytes = 0;
    let fits = |load: &ListedJob| {
        bytes += frame::to_postcard(load).len();
        bytes <= PAGE_BYTES
    };
    loads.into_iter().take_while(fits).collect()
}
