//! A live publisher against a stream in memory.

use std::collections::VecDeque;
use std::sync::Mutex;

use cortado_protocol::JobId;
use cortado_protocol::client::{ClientResponse, TableCoverage};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::limits::NUMBERS;
use cortado_protocol::stream::{PublisherStatus, Retirement, Seal, StreamResponse};

use super::*;
use crate::publisher::generation::{BatchSize, follow, open_repeatable};

const PLAN: &str = "name = 's'\n[stream]\nid = 'i'\ntime = { field = 't', format = 'unix_ms' }\n\
                    retention = '1h'\n[[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']";

/// What happens to a batch instead of becoming durable.
enum Fault {
    /// Its generation is sealed, with so many batches that count.
    Sealed(u64),
    /// Its outcome is unknown, and it may leave a gap.
    Unknown { gap: bool },
    /// The stream takes no events.
    Held,
}

#[derive(Default)]
struct Stream {
    status: StreamStatus,
    faults: VecDeque<Fault>,
    /// Whether the next status after a seal comes from a member that is cut off.
    has_stale_status: bool,
    /// For each of these, a status lacks the schemas, and the request for them fails in this way.
    without_schemas: VecDeque<ClientError>,
    /// Name, generation and number of each durable batch, and whether it is the last one.
    durable: Vec<(String, u32, u64, bool)>,
}

impl Port for &Mutex<Stream> {
    fn job(&self) -> JobId {
        JobId(1)
    }

    fn patience(&self) -> Duration {
        Duration::from_secs(60)
    }

    async fn ask(&self, request: StreamRequest) -> Result<(ClientResponse, Bytes), ClientError> {
        let Stream { status, has_stale_status, without_schemas, .. } = &mut *self.lock().unwrap();
        let has_seal = status.publishers.iter().any(|listed| listed.sealed.is_some());
        let answer = match request {
            StreamRequest::Status if has_seal && std::mem::take(has_stale_status) => {
                ClientResponse::Stream(StreamResponse::Status(Box::default()))
            }
            StreamRequest::Status => {
                let schema_set = without_schemas.is_empty().then_some(0);
                let status = StreamStatus { schema_set, ..status.clone() };
                ClientResponse::Stream(StreamResponse::Status(Box::new(status)))
            }
            StreamRequest::Schemas => {
                without_schemas.pop_front().map_or(Ok(()), Err)?;
                ClientResponse::Stream(StreamResponse::Schemas {
                    set: 0,
                    files: Vec::new(),
                    rules: Rules::NEWEST,
                })
            }
            StreamRequest::Coverage { edge, .. } => {
                let listed =
                    status.publishers.iter().find(|listed| listed.publisher.edge() == edge);
                ClientResponse::Coverage(TableCoverage {
                    floor: listed.map_or(NUMBERS, |listed| listed.prefix),
                    ..Default::default()
                })
            }
            StreamRequest::Open(publisher) => {
                status.publishers.push(opened(publisher));
                ClientResponse::Accepted
            }
            other => panic!("{other:?}"),
        };
        Ok((answer, Bytes::new()))
    }

    async fn send(&self, header: BatchHeader, _: Bytes) -> Result<Outcome, ClientError> {
        let Stream { status, faults, durable, .. } = &mut *self.lock().unwrap();
        let head = header.stream.unwrap();
        let listed = status
            .publishers
            .iter_mut()
            .find(|listed| listed.publisher.edge() == head.edge())
            .unwrap();
        match faults.pop_front() {
            Some(Fault::Sealed(end)) => {
                listed.sealed = Some(Seal { end, ..Seal::default() });
                Ok(Outcome::Closed)
            }
            Some(Fault::Unknown { gap }) => {
                listed.beyond_gap = u64::from(gap);
                Err(ClientError::unavailable("no answer"))
            }
            Some(Fault::Held) => Ok(Outcome::Held("full".into())),
            None => {
                (listed.prefix, listed.ended) = (header.number + 1, head.last);
                durable.push((head.publisher, head.generation, header.number, head.last));
                Ok(Outcome::Durable { rejected: 0 })
            }
        }
    }
}

fn opened(publisher: Publisher) -> PublisherStatus {
    PublisherStatus {
        publisher,
        prefix: 0,
        beyond_gap: 0,
        watermark_ms: None,
        events: 0,
        dead: 0,
        ended: false,
        idle: false,
        sealed: None,
        waiting: 0,
        still_ms: 0,
        late_ms: 0,
        refused: None,
    }
}

fn plan() -> StreamPlan {
    StreamPlan::parse(PLAN).unwrap()
}

fn live(stream: &Mutex<Stream>, naming: Naming) -> Live<&Mutex<Stream>> {
    let options = LiveOptions { name: "p".into(), naming, backfill: false, disorder_ms: 0 };
    Live::new(stream, plan(), options)
}

fn event_at(at_ms: i64) -> Events {
    let mut events = Events::default();
    events.push(Line::new(&plan(), Rules::NEWEST, format!(r#"{{"i":1,"t":{at_ms}}}"#).as_bytes()));
    events
}

#[tokio::test]
async fn a_generation_that_was_dropped_while_it_stood_still_needs_no_end() {
    let status = StreamStatus { generation: 1, ..StreamStatus::default() };
    let stream = Mutex::new(Stream { status, ..Stream::default() });
    let dropped = Publisher { name: "p".into(), ..Publisher::default() };
    let next = follow(&&stream, &dropped, 5).await.unwrap().unwrap();
    assert_eq!((next.generation, next.skipped()), (1, 5));
    assert_eq!(stream.lock().unwrap().durable, []);
}

#[tokio::test]
async fn a_batch_is_sent_again_after_a_seal_only_if_it_does_not_count() {
    let faults = [Fault::Sealed(1), Fault::Sealed(0)].into();
    let stream = Mutex::new(Stream { faults, ..Stream::default() });
    let mut live = live(&stream, Naming::Exact);
    let first = live.send(&event_at(0)).await.unwrap();
    assert!(first.place.edge.generation() == Some(0) && !first.is_all_valid);
    let second = live.send(&event_at(0)).await.unwrap();
    assert!(second.place.edge.generation() == Some(2) && second.is_all_valid);
    assert_eq!(stream.lock().unwrap().durable, [("p".into(), 2, 0, false)]);

    stream.lock().unwrap().faults.push_back(Fault::Sealed(1));
    stream.lock().unwrap().status.stopping = true;
    assert_eq!(live.send(&event_at(0)).await.err().unwrap().kind, ErrorKind::Ended);
}

#[tokio::test]
async fn a_status_that_lacks_a_sealed_generation_lets_no_batch_count_twice() {
    let faults = [Fault::Sealed(1)].into();
    let stream = Mutex::new(Stream { faults, has_stale_status: true, ..Stream::default() });
    let sent = live(&stream, Naming::Exact).send(&event_at(0)).await.unwrap();
    assert_eq!(sent.place.edge.generation(), Some(0));
    assert_eq!(stream.lock().unwrap().durable, []);
}

#[tokio::test]
async fn a_publisher_waits_for_schemas_only_if_absent_members_may_have_them() {
    let without_schemas = [ClientError::not_found("none"), ClientError::unavailable("away")].into();
    let stream = Mutex::new(Stream { without_schemas, ..Stream::default() });
    let refused = open_repeatable(&&stream, "p", false, BatchSize::Small).await.unwrap_err();
    assert!(refused.message.contains("no schema set yet"), "{refused}");
    assert_eq!(
        open_repeatable(&&stream, "p", false, BatchSize::Small).await.unwrap().status.schema_set,
        Some(0)
    );
}

#[tokio::test]
async fn after_an_unknown_outcome_the_generation_is_ended_or_left_to_its_seal() {
    let stream = Mutex::new(Stream::default());
    let mut numbered = live(&stream, Naming::Numbered);
    numbered.send(&event_at(0)).await.unwrap();
    for gap in [false, true] {
        stream.lock().unwrap().faults.push_back(Fault::Unknown { gap });
        assert!(numbered.send(&event_at(0)).await.is_err() && !numbered.is_open());
        numbered.send(&event_at(0)).await.unwrap();
    }
    let sent = [("p", 0, 0, false), ("p", 0, 1, true), ("p", 1, 0, false), ("p~2", 0, 0, false)];
    let sent = sent.map(|(name, generation, number, last)| (name.into(), generation, number, last));
    assert_eq!(stream.lock().unwrap().durable, sent);
    let refused = live(&stream, Naming::Exact).open().await.unwrap_err();
    assert!(refused.message.contains("has a gap"), "{refused}");
}

#[tokio::test]
async fn a_full_stream_costs_no_generation() {
    let stream = Mutex::new(Stream { faults: [Fault::Held].into(), ..Stream::default() });
    let mut live = live(&stream, Naming::Numbered);
    let refused = live.send(&event_at(0)).await.err().unwrap();
    assert_eq!((refused.kind, &*refused.message), (ErrorKind::Unavailable, "full"));
    live.send(&event_at(0)).await.unwrap();
    assert_eq!(stream.lock().unwrap().durable, [("p".into(), 0, 0, false)]);
}

#[tokio::test]
async fn old_events_are_compared_with_a_fresh_status() {
    let stream = Mutex::new(Stream::default());
    let mut live = live(&stream, Naming::Exact);
    live.open().await.unwrap();
    let retired =
        Retirement { before_ms: 5_000, counted: 0, publishers: 0, batches: 0, known_below: 0 };
    stream.lock().unwrap().status.retired = Some(retired);
    for (at_ms, is_too_late) in [(4_999, true), (5_000, false)] {
        let events = event_at(at_ms);
        let stored = live.send(&events).await.unwrap();
        assert_eq!(stored.is_too_late(&plan(), &events.lines().next().unwrap()), is_too_late);
    }
}
