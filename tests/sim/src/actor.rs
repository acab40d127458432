//! The clients of the simulated cluster. The owner of a stream and the analyst of its views ask for the checks, one
//! request at a time. All others run shipped code.

use std::time::Duration;

use bytes::Bytes;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::{Edge, JobId};

use crate::hosted::Hosted;
use crate::job::JobClient;
use crate::stream::{Analyst, Journal, StreamOwner};

/// A client of the simulated cluster.
pub(crate) enum Actor {
    Job(Box<JobClient>),
    /// A loader, a writer, a producer or a restorer.
    Hosted(Box<Hosted>),
    Owner(Box<StreamOwner>),
    Analyst(Box<Analyst>),
}

impl Actor {
    /// A node appends a record to its log.
    pub(crate) fn note(&mut self, record: &Bytes) {
        match self {
            Self::Analyst(analyst) => analyst.journal.note(record),
            Self::Owner(owner) => owner.note(record),
            _ => {}
        }
    }

    /// The program that it runs now.
    pub(crate) fn hosted(&mut self) -> Option<&mut Hosted> {
        match self {
            Self::Job(client) => Some(&mut client.hosted),
            Self::Hosted(hosted) => Some(hosted),
            Self::Owner(_) => None,
            Self::Analyst(analyst) => analyst.scan(),
        }
    }

    /// Its present job.
    pub(crate) fn job(&self) -> JobId {
        match self {
            Self::Job(client) => client.data.spec.job,
            Self::Hosted(hosted) => hosted.jobs.last().copied().unwrap_or_default(),
            Self::Owner(owner) => owner.job(),
            Self::Analyst(analyst) => analyst.job,
        }
    }

    /// All its jobs.
    pub(crate) fn jobs(&self) -> Vec<JobId> {
        match self {
            Self::Hosted(hosted) => hosted.jobs.clone(),
            _ => vec![self.job()],
        }
    }

    /// The journal of an analyst of this stream.
    pub(crate) fn journal(&mut self, job: JobId) -> Option<&mut Journal> {
        match self {
            Self::Analyst(analyst) if analyst.job == job => Some(&mut analyst.journal),
            _ => None,
        }
    }

    /// What it asks now, beside its program.
    pub(crate) fn poll(&mut self, now: Duration) -> Option<ClientRequest> {
        match self {
            Self::Job(_) | Self::Hosted(_) => None,
            Self::Owner(owner) => owner.poll(now),
            Self::Analyst(analyst) => analyst.poll(now),
        }
    }

    pub(crate) fn on_response(&mut self, now: Duration, response: ClientResponse, tail: Bytes) {
        match self {
            Self::Job(_) | Self::Hosted(_) => {}
            Self::Owner(owner) => owner.on_response(now, response, &tail),
            Self::Analyst(analyst) => analyst.on_response(now, response, tail),
        }
    }

    /// The edges of all publishers that it has tried to open.
    pub(crate) fn publishers(&self) -> Vec<Edge> {
        match self {
            Self::Hosted(hosted) => hosted.publishers.iter().copied().collect(),
            _ => Vec::new(),
        }
    }

    /// Whether it wants nothing more.
    pub(crate) fn is_over(&self) -> bool {
        match self {
            Self::Job(client) => client.hosted.is_over(),
            Self::Hosted(hosted) => hosted.is_over(),
            Self::Owner(owner) => owner.is_over(),
            Self::Analyst(analyst) => analyst.is_over(),
        }
    }

    pub(crate) fn failure(&self) -> Option<&str> {
        match self {
            Self::Job(client) => client.hosted.failure(),
            Self::Hosted(hosted) => hosted.failure(),
            Self::Owner(owner) => owner.failed.as_deref(),
            Self::Analyst(analyst) => analyst.failed.as_deref(),
        }
    }

    /// The process dies, and another one continues; returns whether that happened.
    pub(crate) fn resume(&mut self) -> bool {
        self.hosted().is_some_and(|hosted| hosted.kill())
    }

    /// Time from its first question to its result; of a job only.
    pub(crate) fn took(&self) -> Duration {
        match self {
            Self::Job(client) => client.fate.borrow().took,
            _ => Duration::ZERO,
        }
    }

    /// Whether its job is done, and kept.
    pub(crate) fn is_done(&self) -> bool {
        match self {
            Self::Job(client) => client.report().is_some(),
            Self::Owner(owner) => owner.is_over(),
            Self::Hosted(_) | Self::Analyst(_) => false,
        }
    }

    /// Whether it has the answer that its job is deleted.
    pub(crate) fn has_deleted(&self) -> bool {
        matches!(self, Self::Job(client) if client.fate.borrow().has_deleted)
    }

    /// Whether it has asked for its job to be deleted.
    pub(crate) fn asked_to_delete(&self) -> bool {
        matches!(self, Self::Job(client) if client.fate.borrow().asked_to_delete)
    }

    /// Its state, for a failing run's report.
    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Job(client) => client.hosted.describe(),
            Self::Hosted(hosted) => hosted.describe(),
            Self::Owner(owner) => owner.describe(),
            Self::Analyst(analyst) => analyst.describe(),
        }
    }
}
