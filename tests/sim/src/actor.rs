//! The clients of the simulated cluster: one with a job, a session of SQL, a hosted program, the owner of a stream, a
//! publisher, an analyst of views.

use std::time::Duration;

use bytes::Bytes;
use cortado_engine::Durability;
use cortado_protocol::client::{BatchReply, ClientResponse};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::{Edge, JobId, NodeId};

use crate::client::{Sent, SimClient};
use crate::hosted::Hosted;
use crate::sql::Session;
use crate::stream::{Analyst, Journal, SimPublisher, StreamOwner};

/// A client of the simulated cluster.
pub(crate) enum Actor {
    Job(Box<SimClient>),
    Session(Box<Session>),
    Hosted(Box<Hosted>),
    Owner(Box<StreamOwner>),
    Publisher(Box<SimPublisher>),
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

    /// Its present job.
    pub(crate) fn job(&self) -> JobId {
        match self {
            Self::Job(client) => client.data.spec.job,
            Self::Session(session) => session.jobs.last().copied().unwrap_or_default(),
            Self::Hosted(hosted) => hosted.jobs.last().copied().unwrap_or_default(),
            Self::Owner(owner) => owner.job(),
            Self::Analyst(analyst) => analyst.job,
            Self::Publisher(publisher) => publisher.job(),
        }
    }

    /// All its jobs.
    pub(crate) fn jobs(&self) -> Vec<JobId> {
        match self {
            Self::Session(session) => session.jobs.clone(),
            Self::Hosted(hosted) => hosted.jobs.clone(),
            _ => vec![self.job()],
        }
    }

    /// The client that uploads its present job.
    fn uploader(&self) -> Option<&SimClient> {
        match self {
            Self::Job(client) => Some(client),
            Self::Session(session) => session.client(),
            Self::Hosted(_) | Self::Owner(_) | Self::Publisher(_) | Self::Analyst(_) => None,
        }
    }

    /// The journal of an analyst.
    pub(crate) fn journal(&mut self) -> Option<&mut Journal> {
        match self {
            Self::Analyst(analyst) => Some(&mut analyst.journal),
            _ => None,
        }
    }

    /// Its name: all actors of a job have the same one.
    pub(crate) fn caller(&self) -> Caller {
        match self {
            Self::Session(session) => session.caller.clone(),
            _ => Caller::new(format!("owner of {}", self.job()), Role::Client),
        }
    }

    /// Number of the process: answers to an earlier one are dropped.
    pub(crate) fn life(&self) -> u64 {
        match self {
            Self::Job(client) => client.life,
            Self::Session(session) => session.life,
            Self::Hosted(_) | Self::Owner(_) | Self::Analyst(_) => 0,
            Self::Publisher(publisher) => publisher.life,
        }
    }

    /// Batches acknowledged.
    pub(crate) fn acknowledged(&self) -> usize {
        match self {
            Self::Job(client) => client.acknowledged.len(),
            Self::Session(session) => session.acknowledged,
            Self::Hosted(_) | Self::Owner(_) | Self::Analyst(_) => 0,
            Self::Publisher(publisher) => publisher.acknowledged(),
        }
    }

    /// What to send now, and the receiver (`None`: any node).
    pub(crate) fn poll(&mut self, now: Duration, live: &[NodeId]) -> Vec<(Option<NodeId>, Sent)> {
        match self {
            Self::Job(client) => client.poll(now, live),
            Self::Session(session) => session.poll(now, live),
            Self::Hosted(_) => Vec::new(),
            Self::Owner(owner) => owner.poll(now),
            Self::Analyst(analyst) => analyst.poll(now, live),
            Self::Publisher(publisher) => publisher.poll(now, live),
        }
    }

    pub(crate) fn on_response(&mut self, now: Duration, response: ClientResponse, tail: Bytes) {
        match self {
            Self::Job(client) => client.on_response(now, response, tail),
            Self::Session(session) => session.on_response(now, response, tail),
            Self::Hosted(_) => {}
            Self::Owner(owner) => owner.on_response(now, response, &tail),
            Self::Analyst(analyst) => analyst.on_response(now, response, tail),
            Self::Publisher(publisher) => publisher.on_response(now, response, &tail),
        }
    }

    pub(crate) fn on_batch_reply(&mut self, now: Duration, reply: BatchReply) {
        match self {
            Self::Job(client) => client.on_batch_reply(now, reply),
            Self::Session(session) => session.on_batch_reply(now, reply),
            Self::Hosted(_) | Self::Owner(_) | Self::Analyst(_) => {}
            Self::Publisher(publisher) => publisher.on_batch_reply(now, reply),
        }
    }

    /// A batch that it sends.
    pub(crate) fn batch(&self, table: usize, number: u64) -> Option<(BatchHeader, Bytes)> {
        match self {
            Self::Publisher(publisher) => Some(publisher.batch(number)),
            _ => Some(self.uploader()?.data.batch(table, number)),
        }
    }

    /// The edge of a batch that was answered.
    pub(crate) fn edge(&self, table: u16) -> Edge {
        match self {
            Self::Publisher(publisher) => publisher.edge(),
            _ => Edge::table(table.into()),
        }
    }

    /// The edges of a publisher: those of all its generations.
    pub(crate) fn publishers(&self) -> Vec<Edge> {
        match self {
            Self::Publisher(publisher) => publisher.edges(),
            Self::Hosted(hosted) => hosted.publishers.iter().copied().collect(),
            _ => Vec::new(),
        }
    }

    /// The number of a batch beyond the end of a table, as a broken client may send it.
    pub(crate) fn beyond_end(&self, table: usize) -> Option<u64> {
        Some(self.uploader()?.data.tables[table].len() as u64)
    }

    /// Whether it wants nothing more.
    pub(crate) fn is_over(&self) -> bool {
        match self {
            Self::Job(client) => client.is_over(),
            Self::Session(session) => session.is_over(),
            Self::Hosted(hosted) => hosted.is_over(),
            Self::Owner(owner) => owner.is_over(),
            Self::Analyst(analyst) => analyst.is_over(),
            Self::Publisher(publisher) => publisher.is_over(),
        }
    }

    pub(crate) fn failure(&self) -> Option<&str> {
        match self {
            Self::Job(client) => client.failure(),
            Self::Session(session) => session.failed.as_deref(),
            Self::Hosted(hosted) => hosted.failure(),
            Self::Owner(owner) => owner.failed.as_deref(),
            Self::Analyst(analyst) => analyst.failed.as_deref(),
            Self::Publisher(publisher) => publisher.failed.as_deref(),
        }
    }

    /// The process dies, and another one continues; returns whether that happened.
    pub(crate) fn resume(&mut self) -> bool {
        match self {
            Self::Job(client) => client.resume(),
            Self::Session(session) => session.resume(),
            Self::Hosted(hosted) => hosted.kill(),
            Self::Owner(_) | Self::Analyst(_) => false,
            Self::Publisher(publisher) => publisher.resume(),
        }
    }

    /// Time from its first question to its result; of a job only.
    pub(crate) fn took(&self) -> Duration {
        match self {
            Self::Job(client) => client.took(),
            Self::Session(_)
            | Self::Hosted(_)
            | Self::Owner(_)
            | Self::Publisher(_)
            | Self::Analyst(_) => Duration::ZERO,
        }
    }

    /// Whether its job is done, and kept.
    pub(crate) fn is_done(&self) -> bool {
        match self {
            Self::Job(client) => client.result().is_some(),
            Self::Owner(owner) => owner.is_over(),
            Self::Session(_) | Self::Hosted(_) | Self::Publisher(_) | Self::Analyst(_) => false,
        }
    }

    /// Whether it has the answer that its job is deleted.
    pub(crate) fn has_deleted(&self) -> bool {
        matches!(self, Self::Job(client) if client.has_deleted())
    }

    /// Whether it has asked for its job to be deleted.
    pub(crate) fn asked_to_delete(&self) -> bool {
        matches!(self, Self::Job(client) if client.asked_to_delete)
    }

    /// Its state, for a failing run's report.
    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Job(client) => client.describe(),
            Self::Session(session) => session.describe(),
            Self::Hosted(hosted) => hosted.describe(),
            Self::Owner(owner) => owner.describe(),
            Self::Analyst(analyst) => analyst.describe(),
            Self::Publisher(publisher) => publisher.describe(),
        }
    }

    /// Of a publisher: checks that every acknowledged batch counts, by its seal.
    pub(crate) fn compare_sealed(&self, owner: &StreamOwner) -> Result<(), String> {
        match self {
            Self::Publisher(publisher) => publisher.compare(|edge| owner.seal_of(edge)),
            _ => Ok(()),
        }
    }

    /// Compares what it got with the model.
    pub(crate) fn compare(&self, durability: Durability) -> Result<(), String> {
        let client = match self {
            Self::Job(client) => client,
            Self::Owner(owner) => return owner.compare(),
            Self::Session(_) | Self::Hosted(_) | Self::Publisher(_) | Self::Analyst(_) => {
                return Ok(());
            }
        };
        let expected = client.data.answer(durability);
        let expected: Vec<u8> =
            expected.iter().flat_map(|file| file.bytes.iter().copied()).collect();
        // Cancelled, or expired.
        let ended = client.is_over() && client.result().is_none();
        if !ended && client.result().is_none_or(|result| result[..] != expected[..]) {
            let got = String::from_utf8_lossy(client.result().map_or(&[][..], |bytes| bytes));
            let want = String::from_utf8_lossy(&expected);
            let mut lines = want.lines().zip(got.lines());
            let differs = lines.find(|(want, got)| want != got);
            return Err(format!("the result is not the model's: expected and got {differs:?}"));
        }
        Ok(())
    }
}
