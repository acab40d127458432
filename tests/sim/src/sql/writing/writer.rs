//! The actor that carries out the calls of a script. It repeats requests, loses answers, and renews the lease.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::catalog::CatalogRequest;
use cortado_protocol::client::{
    BatchOutcome, BatchReply, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::part::BlockRequest;
use cortado_protocol::{JobId, NodeId, Rules};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use super::journal::Journal;
use super::line::{Call, Line, Reply, Stop};
use super::transactions::Transactions;
use crate::client::{Sent, SimClient};
use crate::scenario::Scenario;

/// A request without an answer is sent again after this.
const PATIENCE: Duration = Duration::from_secs(5);
/// Pause before a refused request is repeated.
const PAUSE: Duration = Duration::from_millis(300);
const RENEW_EVERY: Duration = Duration::from_secs(2);
/// Of the commits and blocks, this share arrives once more, up to [`LATEST`] later.
const DOUBLED: f64 = 0.1;
const LATEST: Duration = Duration::from_secs(15);
/// The share of verdicts that get lost.
const LOST: f64 = 0.1;
/// The share of commits whose process dies while they are on their way.
const ORPHANED: f64 = 0.04;

enum Step {
    Rest,
    Ask(Box<ClientRequest>),
    Run(Box<SimClient>),
    Over,
}

pub(crate) struct Writer {
    line: Rc<Line>,
    script: Pin<Box<dyn Future<Output = Result<(), String>>>>,
    scenario: Scenario,
    step: Step,
    /// When the rest ends, or the request is sent again.
    due_at: Duration,
    renew_at: Duration,
    /// The reason of the last "not now", for a failing run's report.
    refusal: String,
    /// Changes with each step: answers to an earlier one are dropped.
    pub(crate) life: u64,
    /// All jobs that it has tried to submit.
    pub(crate) jobs: Vec<JobId>,
    pub(crate) failed: Option<String>,
}

impl Writer {
    pub(crate) fn new(
        seed: u64,
        number: usize,
        scenario: &Scenario,
        journal: Rc<RefCell<Journal>>,
    ) -> Self {
        journal.borrow_mut().writing += 1;
        let rng = StdRng::seed_from_u64(seed ^ (0x3217_e000 + number as u64) << 32);
        let line = Rc::new(Line::new(rng, journal, scenario.planted));
        let (own, hesitation) = (Rc::clone(&line), scenario.hesitation);
        let script = Box::pin(async move { Transactions::new(&own, hesitation).run().await });
        let (due_at, renew_at, refusal, life, jobs, failed) = Default::default();
        let (scenario, step) = (scenario.clone(), Step::Rest);
        Self { line, script, scenario, step, due_at, renew_at, refusal, life, jobs, failed }
    }

    /// The client of the present job.
    pub(crate) fn client(&self) -> Option<&SimClient> {
        match &self.step {
            Step::Run(client) => Some(client),
            _ => None,
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        matches!(self.step, Step::Over)
    }

    /// Its state, for a failing run's report.
    pub(crate) fn describe(&self) -> String {
        match &self.step {
            Step::Rest => "resting".to_owned(),
            Step::Ask(request) => {
                format!("{:.300}, last refusal: {}", format!("{request:?}"), self.refusal)
            }
            Step::Run(client) => client.describe(),
            Step::Over => "over".to_owned(),
        }
    }

    /// The process dies, and another one goes on with the next transaction.
    pub(crate) fn resume(&mut self) -> bool {
        let runs = self.life > 0 && !self.is_over();
        if runs {
            self.go_on(Err(Stop::Died));
        }
        runs
    }

    /// What to send now, and the receiver (`None`: any node).
    pub(crate) fn poll(&mut self, now: Duration, live: &[NodeId]) -> Vec<(Option<NodeId>, Sent)> {
        self.line.now.set(now);
        if matches!(self.step, Step::Rest) && now >= self.due_at {
            self.go_on(Ok((ClientResponse::Accepted, Bytes::new())));
        }
        let mut out = match &mut self.step {
            Step::Run(client) => client.poll_under(Rules::NEWEST, now, live),
            Step::Ask(request) if now >= self.due_at => {
                self.due_at = now + PATIENCE;
                let request = (**request).clone();
                let node = live.choose(&mut *self.line.rng.borrow_mut()).copied();
                self.send(request)
                    .into_iter()
                    .map(|sent| (node.filter(|_| matches!(sent, Sent::Request(_))), sent))
                    .collect()
            }
            _ => Vec::new(),
        };
        let lease = self.line.lease.get();
        if lease.is_none() || now >= self.renew_at {
            self.renew_at = now + RENEW_EVERY;
            let hold = lease.map(|lease| ClientRequest::Catalog(CatalogRequest::Hold(lease)));
            out.extend(hold.map(|request| (None, Sent::Aside { request, within: Duration::ZERO })));
        }
        out
    }

    fn send(&mut self, request: ClientRequest) -> Vec<Sent> {
        let commits = matches!(request, ClientRequest::Catalog(CatalogRequest::Commit(_)));
        if commits && self.line.chance(ORPHANED) {
            self.go_on(Err(Stop::Died));
            return vec![Sent::Aside { request, within: PAUSE }];
        }
        let stores = commits || matches!(request, ClientRequest::Blocks(BlockRequest::Put { .. }));
        let late = (stores && self.line.chance(DOUBLED))
            .then(|| Sent::Aside { request: request.clone(), within: LATEST });
        late.into_iter().chain([Sent::Request(request)]).collect()
    }

    pub(crate) fn on_batch_reply(&mut self, now: Duration, reply: BatchReply) {
        self.line.now.set(now);
        if matches!(&reply.outcome, BatchOutcome::Refused(error) if error.kind == ErrorKind::NotFound)
        {
            self.go_on(Err(Stop::Stale));
        } else if let Step::Run(client) = &mut self.step {
            client.on_batch_reply(now, reply);
            self.end_job();
        }
    }

    pub(crate) fn on_response(&mut self, now: Duration, response: ClientResponse, tail: Bytes) {
        self.line.now.set(now);
        let may_be_gone = match &self.step {
            Step::Ask(request) => {
                matches!(**request, ClientRequest::Result { .. })
                    || request.job().is_some_and(JobId::is_query)
            }
            Step::Run(client) => client.data.spec.job.is_load(),
            Step::Rest | Step::Over => return,
        };
        match (&mut self.step, response) {
            // Another writer has dropped, emptied or compacted its table, or a query has lost its coordinator.
            (_, ClientResponse::Error(error))
                if may_be_gone && error.kind == ErrorKind::NotFound =>
            {
                self.go_on(Err(Stop::Stale));
            }
            (Step::Run(client), response) => {
                client.on_response(now, response, tail);
                self.end_job();
            }
            (_, ClientResponse::Error(error)) if error.kind == ErrorKind::Unavailable => {
                (self.due_at, self.refusal) = (now + PAUSE, error.message);
            }
            (_, ClientResponse::Error(error)) => self.go_on(Err(Stop::of(error.message))),
            (_, ClientResponse::Verdict(_)) if self.line.chance(LOST) => self.due_at = now + PAUSE,
            (_, response) => self.go_on(Ok((response, tail))),
        }
    }

    fn end_job(&mut self) {
        let Some(client) = self.client() else { return };
        if let Some(failure) = client.failure() {
            self.go_on(Err(Stop::of(failure)));
        } else if client.is_over() {
            // Without a result, it has expired or found no scratch space.
            let reply = client.report().map(|report| (ClientResponse::Chunk, report));
            self.line.journal.borrow_mut().changes.jobs += usize::from(reply.is_some());
            self.go_on(reply.ok_or(Stop::Stale));
        }
    }

    /// Runs the script up to its next call.
    fn go_on(&mut self, reply: Reply) {
        // A script that begins has made no call.
        self.line.reply.set((self.life > 0).then_some(reply));
        (self.life, self.due_at) = (self.life + 1, self.line.now.get());
        if let Poll::Ready(end) = self.script.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        {
            self.failed = end.err();
        }
        self.step = match self.line.call.take() {
            None => Step::Over,
            Some(Call::Ask(request)) => Step::Ask(Box::new(request)),
            Some(Call::Rest(time)) => {
                self.due_at += time;
                Step::Rest
            }
            Some(Call::Run(data)) => {
                self.jobs.push(data.spec.job);
                let client = SimClient::new(data, false, self.scenario.job_ttl.is_some())
                    .among_joining(self.scenario.has_joins())
                    .with_bad_scratch(self.scenario.bad_scratch.is_some());
                Step::Run(Box::new(client))
            }
        };
    }
}
