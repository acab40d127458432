//! Forwarding: any node takes a client's request, and the job's coordinator answers it. The router
//! calls this component.
//!
//! The entry node keeps the request until it has an answer. It asks again when the coordinator
//! changes, is unreachable or answers `Unavailable`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{
    ANSWER_TIMEOUT, ClientError, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::outbox::OutboxRequest;
use cortado_protocol::peer::PeerMessage;
use cortado_protocol::stream::StreamRequest;
use cortado_protocol::view::ViewRequest;
use cortado_protocol::{JobId, NodeId};

use crate::cluster::placement::names_of;
use crate::facts::Facts;
use crate::jobs::purpose::Asked;
use crate::maps::SmallMap;
use crate::outbox::Outbox;
use crate::streams::holdings;

mod page;

use page::Page;

/// Time after which the client gets the last error.
const PATIENCE: Duration = Duration::from_secs(ANSWER_TIMEOUT.as_secs() - 1);
/// How long one node may take to answer, not counting the wait that the request asks for.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// How long a node that lost the others lets a request wait that needs them.
const ALONE_FOR: Duration = Duration::from_millis(500);
/// Pause after the answer `Unavailable`.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// A client's request in progress.
struct Question {
    ticket: u64,
    asked: Asked,
    target: Option<NodeId>,
    /// When it is sent again: after the answer `Unavailable`, or because the target has not answered.
    ask_at: Duration,
    until: Duration,
    last_error: Option<ClientError>,
}

impl Question {
    /// Why waiting for an answer at this node is of no use, if it is not: another node may have it at once.
    fn is_hopeless(&self, facts: &Facts) -> Option<String> {
        let target = self.target?;
        if facts.gets_no_answer_of(target) {
            return Some("the job's coordinator does not reach this node".to_owned());
        }
        // This node took the role because it lost the others, and can store nothing.
        let asked_at = self.ask_at.saturating_sub(ANSWER_WITHIN + wanted_wait(&self.asked.request));
        let alone = target == facts.config.node && facts.sees_few();
        let waits = alone && facts.now >= asked_at + ALONE_FOR;
        facts.replicas_suffice().err().filter(|_| waits).map(|why| why.to_string())
    }
}

/// A listing of jobs in progress.
struct Listing {
    ticket: u64,
    open: BTreeSet<NodeId>,
    answered: BTreeSet<NodeId>,
    page: Page,
    until: Duration,
}

/// Requests in progress at this node.
#[derive(Default)]
pub(crate) struct Forwarding {
    questions: BTreeMap<u64, Question>,
    listings: SmallMap<u64, Listing>,
    /// For each stream, the coordinator that takes this node's answers to its read barrier ahead, and its era.
    eras: SmallMap<JobId, (NodeId, u64)>,
}

/// The stream at whose read barrier a request waits, if any.
const fn barrier_of(request: &ClientRequest) -> Option<JobId> {
    match request {
        ClientRequest::Stream(
            job,
            StreamRequest::View(ViewRequest::Snapshot { .. } | ViewRequest::SnapshotForKeys { .. })
            | StreamRequest::Outbox(OutboxRequest::Find { .. }),
        ) => Some(*job),
        _ => None,
    }
}

fn wanted_wait(request: &ClientRequest) -> Duration {
    match request {
        ClientRequest::Status { wait_ms, .. } => Duration::from_millis(u64::from(*wait_ms)),
        _ => Duration::ZERO,
    }
}

impl Forwarding {
    pub(crate) fn is_busy(&self) -> bool {
        !(self.questions.is_empty() && self.listings.is_empty())
    }

    /// A client of this node sends a request that some node of the cluster has to answer.
    pub(crate) fn request(&mut self, facts: &Facts, out: &mut Outbox, ticket: u64, asked: Asked) {
        let id = self.open(facts, out, ticket, asked);
        self.ask(facts, out, id);
    }

    /// Keeps a request, and waits for this node's own answer under the returned number.
    pub(crate) fn open(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        ticket: u64,
        asked: Asked,
    ) -> u64 {
        let id = out.fresh_id();
        let until = facts.now + PATIENCE + wanted_wait(&asked.request);
        let (target, ask_at) = (Some(facts.config.node), facts.now + ANSWER_WITHIN);
        self.questions
            .insert(id, Question { ticket, asked, target, ask_at, until, last_error: None });
        id
    }

    /// A node leaves the answer to this one. Returns whether the request still waits for that node.
    pub(crate) fn take_over(&mut self, facts: &Facts, from: NodeId, id: u64) -> bool {
        let question = self.questions.get_mut(&id).filter(|question| question.target == Some(from));
        question.map(|question| question.target = Some(facts.config.node)).is_some()
    }

    /// Sends a request to the node that can answer it now.
    fn ask(&mut self, facts: &Facts, out: &mut Outbox, id: u64) {
        let Some(question) = self.questions.get_mut(&id) else { return };
        let Asked { caller, request } = question.asked.clone();
        let target = match (&request, request.job()) {
            (ClientRequest::Drain(node), _) if facts.members.is_reachable(*node) => *node,
            (ClientRequest::Drain(node), _) => {
                let message = format!("there is no live node '{node}'; see `cortado nodes`");
                let refusal = ClientResponse::error(ErrorKind::NotFound, message);
                return self.settle(out, id, refusal, Bytes::new());
            }
            (_, Some(job)) => facts.coordinator(job),
            (_, None) => facts.config.node,
        };
        question.target = Some(target);
        question.ask_at = facts.now + ANSWER_WITHIN + wanted_wait(&request);
        let ahead = barrier_of(&request).and_then(|job| {
            let (_, era) = self.eras.get(&job).filter(|(coordinator, _)| *coordinator == target)?;
            Some(holdings::say_ahead(facts, out, target, job, *era))
        });
        let ask = PeerMessage::Ask { id, caller, request: Box::new(request) };
        out.send_with(target, ask, ahead.unwrap_or_default());
    }

    /// A coordinator says whether it takes answers ahead.
    pub(crate) fn note_era(&mut self, from: NodeId, job: JobId, era: Option<u64>) {
        match era {
            Some(era) => self.eras.insert(job, (from, era)),
            None => self.eras.remove(&job),
        };
    }

    fn settle(&mut self, out: &mut Outbox, id: u64, response: ClientResponse, tail: Bytes) {
        if let Some(question) = self.questions.remove(&id) {
            out.reply_with(question.ticket, response, tail);
        }
    }

    /// A node answers.
    pub(crate) fn on_answer(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        from: NodeId,
        (id, response, tail): (u64, ClientResponse, Bytes),
    ) {
        if let Some(listing) = self.listings.get_mut(&id) {
            listing.open.remove(&from);
            listing.answered.insert(from);
            listing.page.add(from, response);
            return self.finish_listings(facts, out, |other, listing| {
                other == id && listing.open.is_empty()
            });
        }
        let question = self.questions.get_mut(&id).filter(|question| question.target == Some(from));
        let Some(question) = question else { return };
        match response {
            ClientResponse::Error(error)
                if error.kind == ErrorKind::Unavailable && !facts.sees_few() =>
            {
                question.target = None;
                question.ask_at = facts.now + ASK_AGAIN_AFTER;
                question.last_error = Some(error);
            }
            response => self.settle(out, id, response, tail),
        }
    }

    pub(crate) fn client_left(&mut self, ticket: u64) {
        self.questions.retain(|_, question| question.ticket != ticket);
        self.listings.retain(|_, listing| listing.ticket != ticket);
    }

    /// The members changed: asks again for requests whose coordinator moved.
    pub(crate) fn after_change(&mut self, facts: &Facts, out: &mut Outbox) {
        let ids: Vec<_> = self.questions.keys().copied().collect();
        for id in ids {
            let Some(question) = self.questions.get(&id) else { continue };
            let Some(target) = question.target else { continue };
            let moved = match question.asked.request.job() {
                Some(job) => facts.coordinator(job) != target,
                None => !facts.members.is_reachable(target),
            };
            if moved {
                self.ask(facts, out, id);
            }
        }
        for listing in self.listings.values_mut() {
            listing.open.retain(|node| facts.members.is_reachable(*node));
        }
        self.finish_listings(facts, out, |_, listing| listing.open.is_empty());
    }

    pub(crate) fn tick(&mut self, facts: &Facts, out: &mut Outbox) {
        let now = facts.now;
        self.eras.retain(|job, _| facts.is_running_stream(*job));
        let ids: Vec<_> = self.questions.keys().copied().collect();
        for id in ids {
            let Some(question) = self.questions.get_mut(&id) else { continue };
            let hopeless = question.is_hopeless(facts);
            if hopeless.is_some() || now >= question.until {
                // The client asks another node then.
                let why = hopeless.unwrap_or_else(|| "the job's coordinator is silent".to_owned());
                let lost = || ClientError::unavailable(why);
                let last = question.last_error.take().unwrap_or_else(lost);
                self.settle(out, id, ClientResponse::Error(last), Bytes::new());
            } else if now >= question.ask_at {
                self.ask(facts, out, id);
            }
        }
        self.finish_listings(facts, out, |_, listing| {
            listing.open.is_empty() || now >= listing.until
        });
    }

    /// A client of this node wants the list of jobs.
    pub(crate) fn list(&mut self, facts: &Facts, out: &mut Outbox, ticket: u64, asked: &Asked) {
        if facts.is_joining() {
            let message = "this node has just started and does not see enough of the others yet";
            return out.reply(ticket, ClientResponse::error(ErrorKind::Unavailable, message));
        }
        let id = out.fresh_id();
        // An ill member would delay the list, and other members have the same jobs.
        let me = facts.config.node;
        let well = |node: &NodeId| *node == me || facts.members.ill.binary_search(node).is_err();
        let open: BTreeSet<_> = facts.members.reachable.iter().copied().filter(well).collect();
        let until = facts.now + ANSWER_WITHIN;
        let (answered, page) = (BTreeSet::new(), Page::of(&asked.request));
        let listing = Listing { ticket, open: open.clone(), answered, page, until };
        self.listings.insert(id, listing);
        let (caller, request) = (asked.caller.clone(), Box::new(asked.request.clone()));
        out.send_to_all(open.into_iter(), &PeerMessage::Ask { id, caller, request });
    }

    fn finish_listings(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        is_over: impl Fn(u64, &Listing) -> bool,
    ) {
        for (_, listing) in self.listings.extract_if(|id, listing| is_over(*id, listing)) {
            let Listing { ticket, answered, page, .. } = listing;
            out.reply_with(ticket, page.finish(), gap(facts, &answered).into());
        }
    }
}

/// Why a list may lack jobs, if it has the answers of these members; empty if it can't.
fn gap(facts: &Facts, answered: &BTreeSet<NodeId>) -> String {
    if facts.are_read_quorum(answered) {
        return String::new();
    }
    let silent = Vec::from_iter(facts.roster.known().filter(|node| !answered.contains(node)));
    let silent = if silent.is_empty() { "some members".to_owned() } else { names_of(&silent) };
    format!("{silent} did not answer, and may have further jobs and streams; see `cortado nodes`")
}

#[cfg(test)]
mod tests {
    use cortado_protocol::rights::{Caller, Role};

    use super::*;
    use crate::cluster::placement::Members;
    use crate::effect::Effect;
    use crate::outbox::Out;
    use crate::testing::facts_of;

    const JOB: JobId = JobId(1);
    const TICKET: u64 = 7;

    #[test]
    fn a_list_has_a_gap_unless_a_read_quorum_has_answered() {
        let (mut facts, [a, b]) =
            (facts_of(&["a", "b", "c"]), ["a", "b"].map(crate::testing::node));
        facts.roster.see(Duration::ZERO, &facts.members, 0);
        assert_eq!(gap(&facts, &[a, b].into()), "");
        assert!(gap(&facts, &[a].into()).starts_with("b and c did not answer"));
        facts.peers.has_lost_data(b);
        assert!(gap(&facts, &[a, b].into()).starts_with("c did not answer"));
    }

    /// Node `a` of three, with a request about a job in progress.
    struct Bench {
        facts: Facts,
        out: Outbox,
        forwarding: Forwarding,
    }

    impl Bench {
        fn new() -> Self {
            let (mut facts, mut out) = (facts_of(&["a", "b", "c"]), Outbox::new(1));
            // It has run for longer than members need to find each other.
            (facts.began, facts.now) = (Some(Duration::ZERO), Duration::from_secs(60));
            let mut forwarding = Forwarding::default();
            let caller = Caller::new("me", Role::Client);
            let asked = Asked { caller, request: ClientRequest::Cancel(JOB) };
            forwarding.request(&facts, &mut out, TICKET, asked);
            Self { facts, out, forwarding }
        }

        /// The node that was asked since the last call, and the number of the request.
        fn asked(&mut self) -> Option<(NodeId, u64)> {
            match self.out.next() {
                None => None,
                Some(Out::Send(to, PeerMessage::Ask { id, .. }, _)) => Some((to, id)),
                Some(_) => panic!("nothing else is said"),
            }
        }

        fn answer(&mut self, (from, id): (NodeId, u64), response: ClientResponse) {
            let answer = (id, response, Bytes::new());
            self.forwarding.on_answer(&self.facts, &mut self.out, from, answer);
        }

        fn reply(&mut self) -> Option<ClientResponse> {
            match self.out.next() {
                None => None,
                Some(Out::Effect(Effect::Reply(TICKET, response, _))) => Some(*response),
                Some(_) => panic!("nothing else is said"),
            }
        }

        fn wait(&mut self, time: Duration) {
            self.facts.now += time;
            self.forwarding.tick(&self.facts, &mut self.out);
        }
    }

    #[test]
    fn an_unavailable_coordinator_is_asked_again_and_its_answer_is_forwarded() {
        let mut bench = Bench::new();
        let asked = bench.asked().unwrap();
        assert_eq!(asked.0, bench.facts.coordinator(JOB));
        bench.answer(asked, ClientResponse::error(ErrorKind::Unavailable, "not now"));
        assert_eq!(bench.reply(), None);
        bench.wait(ASK_AGAIN_AFTER);
        assert_eq!(bench.asked(), Some(asked));
        bench.answer(asked, ClientResponse::Accepted);
        assert_eq!(bench.reply(), Some(ClientResponse::Accepted));
        assert!(!bench.forwarding.is_busy());
    }

    #[test]
    fn a_new_coordinator_is_asked_and_answers_of_the_old_one_are_ignored() {
        let mut bench = Bench::new();
        let old = bench.asked().unwrap();
        let left = |nodes: &[NodeId]| nodes.iter().copied().filter(|node| *node != old.0).collect();
        let members = bench.facts.members.clone();
        let (live, reachable) = (left(&members.live), left(&members.reachable));
        bench.facts.set_members(Members { live, reachable, ..members });
        bench.forwarding.after_change(&bench.facts, &mut bench.out);
        let new = bench.asked().unwrap();
        assert!(new.0 != old.0 && new.0 == bench.facts.coordinator(JOB));
        bench.answer(old, ClientResponse::Accepted);
        assert_eq!(bench.reply(), None);
    }

    #[test]
    fn a_client_is_not_kept_waiting_for_a_coordinator_that_does_not_reach_this_node() {
        let mut bench = Bench::new();
        let asked = bench.asked().unwrap();
        bench.wait(Duration::from_millis(100));
        assert_eq!(bench.reply(), None);
        bench.facts.told.unreached.insert(bench.facts.config.node, vec![asked.0]);
        bench.wait(Duration::from_millis(100));
        let Some(ClientResponse::Error(error)) = bench.reply() else { panic!("an answer is due") };
        assert_eq!(error.kind, ErrorKind::Unavailable);
        assert!(error.message.contains("does not reach this node"), "{error:?}");
    }

    #[test]
    fn a_node_that_lost_the_others_keeps_no_client_waiting() {
        let mut bench = Bench::new();
        let _ = bench.asked();
        let me = bench.facts.config.node;
        let members = Members { known: bench.facts.members.known.clone(), ..Members::alone(me) };
        bench.facts.config.expected_nodes = 3;
        bench.facts.set_members(members);
        bench.forwarding.after_change(&bench.facts, &mut bench.out);
        assert_eq!(bench.asked().map(|(node, _)| node), Some(me));
        bench.wait(ALONE_FOR);
        let Some(ClientResponse::Error(error)) = bench.reply() else { panic!("an answer is due") };
        assert_eq!(error.message, "waiting for replicas: 1 of 2");
    }

    #[test]
    fn a_client_gets_the_last_error_before_its_time_limit() {
        let mut bench = Bench::new();
        let asked = bench.asked().unwrap();
        bench.answer(
            asked,
            ClientResponse::error(ErrorKind::Unavailable, "waiting for replicas: 1 of 2"),
        );
        bench.wait(PATIENCE);
        let Some(ClientResponse::Error(error)) = bench.reply() else { panic!("an answer is due") };
        assert_eq!(error.message, "waiting for replicas: 1 of 2");
        assert!(!bench.forwarding.is_busy());
    }
}
