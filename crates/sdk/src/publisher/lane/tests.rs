//! A lane against a coordinator in memory.

use std::collections::VecDeque;
use std::sync::Mutex;

use cortado_protocol::JobId;
use cortado_protocol::client::ClientResponse;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::{PublisherStatus, StreamResponse};

use super::*;

/// What becomes of a request to open a generation.
enum Opening {
    /// Only the coordinator's own disk gets it.
    CutOff,
    /// The other side of the cut has given the generation to another statement, and has the coordinator now.
    Overtaken,
    /// The same, but the coordinator is still the one whose disk has this opening. The other statement ends soon.
    Outvoted,
}

#[derive(Default)]
struct Stream {
    publishers: Vec<PublisherStatus>,
    openings: VecDeque<Opening>,
    /// The generation that the other disks have for another statement.
    outvoted: Option<u32>,
    /// The generations that W disks have.
    durable: Vec<u32>,
    /// The numbers of the batches that get no answer.
    unanswered: Vec<u64>,
    /// The number of a batch that meets a full stream.
    held: Option<u64>,
    /// The generation and the number of each batch that was sent.
    sent: Vec<(u32, u64)>,
}

impl Port for &Mutex<Stream> {
    fn job(&self) -> JobId {
        JobId(1)
    }

    fn patience(&self) -> Duration {
        Duration::from_secs(60)
    }

    async fn ask(&self, request: StreamRequest) -> Result<(ClientResponse, Bytes), ClientError> {
        let stream = &mut *self.lock().unwrap();
        let StreamRequest::Open(publisher) = request else {
            let (publishers, schema_set) = (stream.publishers.clone(), Some(0));
            let status = Box::new(StreamStatus { publishers, schema_set, ..Default::default() });
            for listed in &mut stream.publishers {
                listed.ended |= stream.outvoted == Some(listed.publisher.generation);
            }
            return Ok((ClientResponse::Stream(StreamResponse::Status(status)), Bytes::new()));
        };
        assert_ne!(stream.outvoted, Some(publisher.generation), "no repeat can open it");
        let mut listed = PublisherStatus { publisher, ..Default::default() };
        let answer = match stream.openings.pop_front() {
            Some(Opening::CutOff) => Err(ClientError::unavailable("1 of 2")),
            Some(Opening::Overtaken) => {
                (listed.publisher.skip, listed.ended) = (listed.publisher.skip + 1, true);
                Err(ClientError::conflict("other options"))
            }
            Some(Opening::Outvoted) => {
                stream.outvoted = Some(listed.publisher.generation);
                Err(ClientError::conflict("other content was recorded before"))
            }
            None => {
                stream.durable.push(listed.publisher.generation);
                Ok((ClientResponse::Accepted, Bytes::new()))
            }
        };
        stream.publishers.retain(|known| known.publisher.edge() != listed.publisher.edge());
        stream.publishers.push(listed);
        answer
    }

    async fn send(&self, header: BatchHeader, _: Bytes) -> Result<Outcome, ClientError> {
        let mut stream = self.lock().unwrap();
        stream.sent.push((header.stream.unwrap().generation, header.number));
        match stream.unanswered.contains(&header.number) {
            true => Err(ClientError::unavailable("no answer")),
            false if stream.held == Some(header.number) => Ok(Outcome::Held("full".into())),
            false => Ok(Outcome::Durable { rejected: 0 }),
        }
    }
}

fn record() -> Record {
    Record { statement: "INSERT".into(), by: "me".into(), at: String::new(), events: 1 }
}

/// The generations that are durable, and the batches that were sent, once a statement with one line has committed.
async fn insert(openings: impl Into<VecDeque<Opening>>) -> (Vec<u32>, Vec<(u32, u64)>) {
    let stream = Mutex::new(Stream { openings: openings.into(), ..Stream::default() });
    let mut lane = Lane::open(&stream, 1..2, 7).await.unwrap();
    assert!(lane.send("{}\n".into()).await.unwrap() && lane.commit(&record(), 0).await.unwrap());
    let Stream { durable, sent, .. } = stream.into_inner().unwrap();
    (durable, sent)
}

#[tokio::test]
async fn a_generation_that_only_the_coordinator_has_is_opened_again_before_its_first_batch() {
    assert_eq!(insert([Opening::CutOff]).await, (vec![0], vec![(0, 1), (0, 2), (0, 0)]));
}

#[tokio::test]
async fn a_generation_that_the_other_side_of_a_cut_has_used_gets_no_batch() {
    let (durable, sent) = insert([Opening::CutOff, Opening::Overtaken]).await;
    assert_eq!((durable, sent), (vec![1], vec![(1, 1), (1, 2), (1, 0)]));
}

#[tokio::test]
async fn a_generation_that_the_other_disks_refuse_is_given_up_although_the_coordinator_lists_it() {
    let (durable, sent) = insert([Opening::CutOff, Opening::Outvoted]).await;
    assert_eq!((durable, sent), (vec![1], vec![(1, 1), (1, 2), (1, 0)]));
}

#[tokio::test]
async fn after_a_heartbeat_without_an_answer_no_line_takes_its_number() {
    let stream = Mutex::new(Stream { unanswered: vec![1], ..Stream::default() });
    let mut lane = Lane::open(&stream, 0..1, 7).await.unwrap();
    assert!(lane.send(Bytes::new()).await.is_err() && lane.send("{}\n".into()).await.is_err());
    lane.abandon().await;
    assert_eq!(stream.lock().unwrap().sent, [(0, 1), (0, WITHDRAWAL)]);
}

#[tokio::test]
async fn an_abandoned_statement_commits_no_line() {
    let stream = Mutex::new(Stream::default());
    let mut lane = Lane::open(&stream, 0..1, 7).await.unwrap();
    lane.send("{}\n".into()).await.unwrap();
    lane.abandon().await;
    assert_eq!(stream.lock().unwrap().sent, [(0, 1), (0, WITHDRAWAL)]);
}

#[tokio::test]
async fn a_full_stream_refuses_lines_but_leaves_a_commit_unknown() {
    for (held, kind) in [(1, ErrorKind::Conflict), (0, ErrorKind::Unavailable)] {
        let stream = Mutex::new(Stream { held: Some(held), ..Stream::default() });
        let mut lane = Lane::open(&stream, 1..2, 7).await.unwrap();
        assert_eq!(lane.send("{}\n".into()).await.is_ok(), held == 0);
        assert_eq!(lane.commit(&record(), 0).await.unwrap_err().kind, kind);
    }
}
