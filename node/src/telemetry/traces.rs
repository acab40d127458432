//! Traces: how long the steps of jobs take, on all nodes, for a collector of OpenTelemetry (OTLP 1.x over
//! HTTP, in JSON). Nothing is traced unless the configuration names a collector.
//!
//! All steps of a job are one trace with the job's id, so nodes need not send each other trace ids. The span
//! of a batch at the node that received it is the parent of its mapping. A request is repeated a few times
//! if the collector is busy or away. Spans that it still refuses, or that can't be sent fast enough, are
//! dropped and counted in the log: no job waits for them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use cortado_protocol::{JobId, NodeId, content_hash};
use hyper::StatusCode;
use serde_json::{Value, json};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;

use crate::network::post::{Post, PostError};
use crate::telemetry::log_throttle::Seldom;

/// Spans that may wait to be sent.
const WAITING: usize = 8_192;
/// Spans in one request.
const BATCH: usize = 512;
/// How long spans are collected before they are sent.
const GATHER: Duration = Duration::from_millis(500);
/// Time for an answer of the collector.
const ANSWER: Duration = Duration::from_secs(10);
/// How often one request is sent at most.
const TRIES: u32 = 5;
/// Longest pause before the second try. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// Longest pause that a collector can ask for.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// Characters of a collector's message that are logged.
const MESSAGE_CHARS: usize = 200;
/// Time limit for the last spans when the node ends.
const END: Duration = Duration::from_secs(1);

/// A step of a job.
#[derive(Clone, Debug)]
struct Span {
    job: JobId,
    id: u64,
    parent: Option<u64>,
    name: &'static str,
    ended: Duration,
    took: Duration,
    fields: Vec<(&'static str, Value)>,
}

/// Receives spans. Cheap to clone. The default drops them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Traces(Option<On>);

#[derive(Clone, Debug)]
struct On {
    node: NodeId,
    spans: Sender<Span>,
    /// Spans that were dropped because too many waited.
    overflown: Arc<AtomicU64>,
}

/// Sends the spans that [`Traces`] receives, until it is dropped.
pub(crate) struct Exporter(JoinSet<()>);

impl Traces {
    /// Sends the spans of a node to a collector. Must be called within a tokio runtime.
    pub(crate) fn start(post: Post, url: String, cluster: &str, node: NodeId) -> (Self, Exporter) {
        let (spans, waiting) = mpsc::channel(WAITING);
        let overflown = Arc::new(AtomicU64::new(0));
        let mut task = JoinSet::new();
        task.spawn(export(post, url, resource(cluster, node), waiting, Arc::clone(&overflown)));
        (Self(Some(On { node, spans, overflown })), Exporter(task))
    }

    /// A batch with this trace id was answered.
    pub(crate) fn batch(
        &self,
        (job, trace): (JobId, u64),
        outcome: &str,
        bytes: usize,
        took: Duration,
    ) {
        let Some(on) = &self.0 else { return };
        let fields = vec![("outcome", outcome.into()), ("bytes", bytes.into())];
        on.note(job, (on.of_batch(trace), None), "batch", took, fields);
    }

    /// A worker has run a task of a job. If the task was for a batch, `trace` is the batch's trace
    /// id.
    pub(crate) fn task(
        &self,
        name: &'static str,
        (job, trace): (JobId, Option<u64>),
        took: Duration,
    ) {
        let Some(on) = &self.0 else { return };
        let parent = trace.map(|trace| on.of_batch(trace));
        on.note(job, (rand::random::<u64>().max(1), parent), name, took, Vec::new());
    }
}

impl On {
    /// The id of the span of a batch. If another node receives the batch again, its span has
    /// another id.
    fn of_batch(&self, trace: u64) -> u64 {
        let bytes = [&trace.to_be_bytes()[..], self.node.as_str().as_bytes()].concat();
        content_hash(&bytes).max(1)
    }

    fn note(
        &self,
        job: JobId,
        (id, parent): (u64, Option<u64>),
        name: &'static str,
        took: Duration,
        fields: Vec<(&'static str, Value)>,
    ) {
        let ended = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        if self.spans.try_send(Span { job, id, parent, name, ended, took, fields }).is_err() {
            self.overflown.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl Exporter {
    /// Waits until the last spans are sent, for a second at most.
    pub(crate) async fn end(mut self) {
        let _ = tokio::time::timeout(END, self.0.join_next()).await;
    }
}

async fn export(
    post: Post,
    url: String,
    resource: Value,
    mut waiting: Receiver<Span>,
    overflown: Arc<AtomicU64>,
) {
    let mut lost = Seldom::default();
    let mut batch = Vec::new();
    while waiting.recv_many(&mut batch, BATCH).await > 0 {
        if batch.len() < BATCH && !waiting.is_closed() {
            tokio::time::sleep(GATHER).await;
            let room = BATCH - batch.len();
            batch.extend(std::iter::from_fn(|| waiting.try_recv().ok()).take(room));
        }
        let dropped = overflown.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            tracing::warn!(url, dropped, "spans came faster than they are sent; they are lost");
        }
        let body = encode(&resource, &batch).to_string();
        if let Err(error) = deliver(&post, &url, body.into(), FIRST_PAUSE).await
            && let Some(requests) = lost.one_more(Instant::now())
        {
            tracing::warn!(
                url,
                %error,
                requests,
                "the collector did not take traces; they are lost"
            );
        }
        batch.clear();
    }
}

/// Why the spans of a request are lost.
#[derive(Debug, thiserror::Error)]
enum Lost {
    #[error("it rejected {spans} of the spans: {message}")]
    Rejected { spans: u64, message: String },
    #[error("the answer was {0}")]
    Refused(StatusCode),
    #[error(transparent)]
    Unanswered(PostError),
}

/// Sends one request, and repeats it where the protocol says so ("OTLP/HTTP Response" in its
/// specification).
async fn deliver(post: &Post, url: &str, body: Bytes, first: Duration) -> Result<(), Lost> {
    let mut tries = 0;
    loop {
        let (why, asked) = match post.exchange(ANSWER, url, &[], body.clone()).await {
            Ok(answer) if answer.status.is_success() => {
                return rejection(&answer.body).map_or(Ok(()), Err);
            }
            Ok(answer) if matches!(answer.status.as_u16(), 429 | 502 | 503 | 504) => {
                (Lost::Refused(answer.status), answer.pause)
            }
            Ok(answer) => return Err(Lost::Refused(answer.status)),
            Err(error) => (Lost::Unanswered(error), None),
        };
        tries += 1;
        if tries == TRIES {
            return Err(why);
        }
        tokio::time::sleep(pause(first, tries, asked)).await;
    }
}

/// The pause after this many tries, from 1. A random part keeps the nodes from trying all at once.
fn pause(first: Duration, tries: u32, asked: Option<Duration>) -> Duration {
    let own = (first * (1 << (tries - 1))).mul_f64(rand::random_range(0.5..=1.0));
    own.max(asked.unwrap_or_default()).min(LONGEST_PAUSE)
}

/// What the body of a successful answer says about rejected spans. These must not be sent again.
fn rejection(body: &[u8]) -> Option<Lost> {
    let answer: Value = serde_json::from_slice(body).ok()?;
    let partial = answer.get("partialSuccess")?;
    // Text or a number (protobuf's JSON mapping).
    let spans = partial.get("rejectedSpans")?;
    let spans = spans.as_u64().or_else(|| spans.as_str()?.parse().ok())?;
    let message = partial.get("errorMessage").and_then(Value::as_str).unwrap_or("no reason given");
    let message: String = message.chars().take(MESSAGE_CHARS).collect();
    (spans > 0).then_some(Lost::Rejected { spans, message })
}

/// The attributes that all spans of a node have.
fn resource(cluster: &str, node: NodeId) -> Value {
    json!({ "attributes": [
        attribute("service.name", &"cortado-node".into()),
        attribute("service.namespace", &cluster.into()),
        attribute("service.instance.id", &node.as_str().into()),
        attribute("service.version", &env!("CARGO_PKG_VERSION").into()),
    ] })
}

fn attribute(key: &str, value: &Value) -> Value {
    // Numbers of 64 bits are text (protobuf's JSON mapping).
    let value = match value {
        Value::String(text) => json!({ "stringValue": text }),
        other => json!({ "intValue": other.to_string() }),
    };
    json!({ "key": key, "value": value })
}

fn encode(resource: &Value, spans: &[Span]) -> Value {
    let spans: Vec<_> = spans.iter().map(span).collect();
    let scope = json!({ "name": "cortado" });
    json!({ "resourceSpans": [{
        "resource": resource,
        "scopeSpans": [{ "scope": scope, "spans": spans }],
    }] })
}

fn span(span: &Span) -> Value {
    let Span { job, id, parent, name, ended, took, fields } = span;
    let attributes: Vec<_> = fields.iter().map(|(key, value)| attribute(key, value)).collect();
    json!({
        "traceId": format!("{:032x}", job.0),
        "spanId": format!("{id:016x}"),
        "parentSpanId": parent.map_or_else(String::new, |parent| format!("{parent:016x}")),
        "name": name,
        // Within the node.
        "kind": 1,
        "startTimeUnixNano": ended.saturating_sub(*took).as_nanos().to_string(),
        "endTimeUnixNano": ended.as_nanos().to_string(),
        "attributes": attributes,
    })
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::network::post::{Authorities, Gate};

    /// Delivers to a collector that gives these statuses in turn, each with the same body. Returns why
    /// spans are lost, and the number of requests.
    async fn deliver_to(statuses: &[u16], body: &str) -> (Option<String>, usize) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/v1/traces", listener.local_addr().unwrap());
        let post = Post::new(&Authorities::new(None).unwrap(), Gate::open());
        let mut requests = 0;
        let collector = async {
            for status in statuses.iter().cycle() {
                let (mut connection, _) = listener.accept().await.unwrap();
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n{}") {
                    request.push(connection.read_u8().await.unwrap());
                }
                requests += 1;
                let head = format!("connection: close\r\ncontent-length: {}", body.len());
                let answer = format!("HTTP/1.1 {status} X\r\n{head}\r\n\r\n{body}");
                connection.write_all(answer.as_bytes()).await.unwrap();
            }
        };
        let outcome = tokio::select! {
            outcome = deliver(&post, &url, "{}".into(), Duration::ZERO) => outcome,
            () = collector => unreachable!("it answers for ever"),
        };
        (outcome.err().map(|lost| lost.to_string()), requests)
    }

    #[tokio::test]
    async fn only_a_busy_collector_is_asked_again_and_not_for_ever() {
        assert_eq!(deliver_to(&[429, 502, 503, 504, 200], "").await, (None, 5));
        for (status, expected) in [(503, 5), (400, 1), (500, 1)] {
            let (outcome, requests) = deliver_to(&[status], "").await;
            assert!(outcome.unwrap().contains(&status.to_string()));
            assert_eq!(requests, expected, "{status}");
        }
    }

    #[tokio::test]
    async fn rejected_spans_are_reported_and_not_sent_again() {
        for spans in [json!("3"), json!(3)] {
            let body =
                json!({ "partialSuccess": { "rejectedSpans": spans, "errorMessage": "old" } });
            let lost = Some("it rejected 3 of the spans: old".to_owned());
            assert_eq!(deliver_to(&[200], &body.to_string()).await, (lost, 1));
        }
        let none = r#"{"partialSuccess":{"rejectedSpans":"0"}}"#;
        for body in ["", "[]", "{}", r#"{"partialSuccess":{}}"#, none] {
            assert!(rejection(body.as_bytes()).is_none(), "{body}");
        }
    }

    #[test]
    fn pauses_grow_and_follow_the_collector_within_a_limit() {
        let seconds = Duration::from_secs;
        assert!((seconds(4)..=seconds(8)).contains(&pause(seconds(1), 4, None)));
        assert_eq!(pause(seconds(1), 1, Some(seconds(7))), seconds(7));
        assert_eq!(pause(seconds(1), 1, Some(Duration::MAX)), LONGEST_PAUSE);
    }

    #[tokio::test]
    async fn a_batch_and_its_mapping_are_one_trace() {
        let (spans, mut taken) = mpsc::channel(2);
        let node: NodeId = "node-1".parse().unwrap();
        let overflown = Arc::new(AtomicU64::new(0));
        let lost = Arc::clone(&overflown);
        let traces = Traces(Some(On { node, spans, overflown }));
        let (job, took) = (JobId(0xabc), Duration::from_nanos(1_500));
        traces.task("map", (job, Some(7)), took);
        traces.batch((job, 7), "durable", 100, took * 2);
        // Tasks do not wait for the collector, and lost spans are counted.
        traces.task("fold", (job, None), took);
        assert_eq!(lost.load(Ordering::Relaxed), 1);
        let spans = [taken.recv().await.unwrap(), taken.recv().await.unwrap()];
        assert!(taken.try_recv().is_err());
        let sent = encode(&resource("c", node), &spans);
        let exported = &sent["resourceSpans"][0];
        assert_eq!(exported["resource"]["attributes"][2]["value"]["stringValue"], "node-1");
        let [map, batch] = [0, 1].map(|n| &exported["scopeSpans"][0]["spans"][n]);
        assert_eq!(
            (&map["traceId"], &map["name"]),
            (&json!(format!("{:032x}", 0xabc)), &json!("map"))
        );
        assert_eq!((&batch["traceId"], &batch["parentSpanId"]), (&map["traceId"], &json!("")));
        assert_eq!(map["parentSpanId"], batch["spanId"]);
        assert_ne!(map["spanId"], batch["spanId"]);
        let bytes = json!({ "key": "bytes", "value": { "intValue": "100" } });
        assert_eq!(batch["attributes"][1], bytes);
        let at = |span: &Value, name: &str| span[name].as_str().unwrap().parse::<u128>().unwrap();
        assert_eq!(at(batch, "endTimeUnixNano") - at(batch, "startTimeUnixNano"), 3_000);
    }
}
