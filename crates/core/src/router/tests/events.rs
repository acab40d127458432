//! What publishers and owners of streams may send.

use cortado_protocol::job::BatchHeader;
use cortado_protocol::stream::{Publisher, SchemaFile, StreamHeader, StreamRequest};

use super::*;

const PLAN: &str = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\nskew = '1m'\n[schemas]\nenvelope = 'e.json'\n\
                    [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
/// The node's clock, in milliseconds since the Unix epoch.
const NOW_MS: i64 = 1_000_000;
const MINUTE_MS: i64 = 60_000;

/// A stream whose coordinator is this node.
struct Stream {
    bench: Bench,
    job: JobId,
    /// Messages of `b` so far.
    seq: u64,
}

impl Stream {
    fn new() -> Self {
        let mut bench = Bench::new(1);
        let spec = JobSpec {
            plan_name: "s".to_owned(),
            plan_toml: PLAN.to_owned(),
            tables: Vec::new(),
            ..spec(&mut bench.core)
        };
        let mut stream = Self { bench, job: spec.job, seq: 0 };
        stream.takes(ClientRequest::Submit(spec));
        stream
    }

    /// The answer once this node and `b` have everything on disk.
    fn answer(&mut self, request: ClientRequest) -> ClientResponse {
        self.bench.sent.clear();
        self.bench.replies.clear();
        self.bench.input(request_of(1, request));
        self.bench.sync();
        let entries = self.bench.stores("b");
        self.bench.hear("b", self.seq, PeerMessage::Stored { log: LogId(1), entries });
        self.seq += 1;
        self.bench.replies.remove(0).1
    }

    fn takes(&mut self, request: ClientRequest) {
        let answer = self.answer(request);
        assert!(matches!(answer, ClientResponse::Status(_)), "{answer:?}");
    }

    fn put(&mut self, set: u32, schema: &str) -> ClientResponse {
        let file = SchemaFile { name: "e.json".to_owned(), text: schema.to_owned() };
        let request = StreamRequest::PutSchemas { set, files: vec![file] };
        self.answer(ClientRequest::Stream(self.job, request))
    }

    /// Why a batch with this clock of its publisher is refused, unless it is mapped.
    fn refusal(&mut self, number: u64, sent_at_ms: i64) -> Option<String> {
        let stream = StreamHeader {
            publisher: "p".to_owned(),
            generation: 0,
            schema_set: 0,
            low_watermark_ms: 0,
            sent_at_ms,
            last: false,
        };
        let header = BatchHeader::of_events(stream, number, 0, 0);
        let (job, payload) = (self.job, Bytes::from_static(b"{}\n"));
        self.bench.batches.clear();
        self.bench.tasks.clear();
        let caller = Caller::new(ME, Role::Admin).into();
        self.bench.input(Input::Batch { ticket: number, caller, job, header, payload });
        // The first one waits for the job's turn.
        self.bench.wait(2);
        match self.bench.batches.pop() {
            Some((_, BatchOutcome::Refused(error))) => Some(error.message),
            other => {
                assert_eq!((other, self.bench.tasks.len()), (None, 1));
                None
            }
        }
    }
}

#[test]
fn a_publisher_whose_clock_is_ahead_is_refused_and_one_whose_clock_is_behind_is_not() {
    let mut stream = Stream::new();
    assert!(matches!(stream.put(0, "{}"), ClientResponse::Status(_)));
    let publisher = Publisher { name: "p".into(), generation: 0, ..Publisher::default() };
    stream.takes(ClientRequest::Stream(stream.job, StreamRequest::Open(publisher)));
    let refusal = stream.refusal(0, NOW_MS + MINUTE_MS + 1).expect("it is refused");
    assert!(
        refusal.contains("60001 ms ahead of this node's, and 60000 ms are allowed"),
        "{refusal}"
    );
    assert!(refusal.contains("set it right"), "{refusal}");
    let year_ms = 365 * 24 * 60 * MINUTE_MS;
    assert!(stream.refusal(1, NOW_MS + year_ms).is_some());
    assert_eq!(stream.refusal(2, NOW_MS + MINUTE_MS), None);
    assert_eq!(stream.refusal(3, NOW_MS - year_ms), None);
}

#[test]
fn a_schema_set_that_does_not_compile_is_refused_and_one_that_names_itself_is_not() {
    let mut stream = Stream::new();
    for (schema, told) in [
        ("{", "e.json: not JSON"),
        (r#"{"type": "nothing"}"#, "e.json: not a JSON Schema"),
        (r##"{"$ref": "#/$defs/none"}"##, "e.json: not a JSON Schema"),
        (r#"{"$ref": "http://127.0.0.1/schema.json"}"#, "e.json: not a JSON Schema"),
    ] {
        let ClientResponse::Error(error) = stream.put(0, schema) else { panic!("{schema}") };
        assert_eq!(error.kind, ErrorKind::BadInput);
        assert!(error.message.starts_with(told), "{}", error.message);
    }
    let recursive = r##"{"additionalProperties": {"$ref": "#"}}"##;
    assert!(matches!(stream.put(0, recursive), ClientResponse::Status(_)));
}
