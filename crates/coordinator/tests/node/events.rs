//! What publishers and owners of streams may send.

use cortado_protocol::client::ErrorKind;

use super::*;

const PLAN: &str = "name = 's'\n[stream]\nid = 'i'\ntime = 't'\nskew = '1m'\n[schemas]\nenvelope = 'e.json'\n\
                    [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']\n";
const MINUTE_MS: i64 = 60_000;

impl Single {
    fn with_envelope() -> Self {
        Self::without_schemas(PLAN.to_owned(), 1 << 30)
    }

    fn put(&mut self, set: u32, schema: &str) -> ClientResponse {
        self.ask(put_schema(set, schema)).0
    }

    /// Why a batch with this clock of its publisher is refused, unless it is stored.
    fn refusal(&mut self, number: u64, sent_at_ms: i64) -> Option<String> {
        let stream = StreamHeader {
            publisher: "p".to_owned(),
            generation: 0,
            schema_set: 0,
            low_watermark_ms: 0,
            sent_at_ms,
            last: false,
        };
        let payload = Bytes::from_static(b"{}\n");
        let header = BatchHeader::of_events(stream, number, content_hash(&payload), 0);
        let caller = Caller::new(ME, Role::Admin).into();
        self.input(Input::Batch { ticket: number, caller, job: JOB, header, payload });
        // The first one waits for the job's turn.
        self.wait(1);
        match self.outcome.take() {
            Some(BatchOutcome::Refused(error)) => Some(error.message),
            Some(BatchOutcome::Durable { .. }) => None,
            other => panic!("{other:?}"),
        }
    }
}

fn put_schema(set: u32, schema: &str) -> ClientRequest {
    let file = SchemaFile { name: "e.json".to_owned(), text: schema.to_owned() };
    ClientRequest::Stream(JOB, StreamRequest::PutSchemas(Rules::V1, set, vec![file]))
}

#[test]
fn a_publisher_whose_clock_is_ahead_is_refused_and_one_whose_clock_is_behind_is_not() {
    let mut stream = Single::with_envelope();
    assert!(matches!(stream.put(0, "{}"), ClientResponse::Status(_)));
    let publisher = Publisher { name: "p".into(), generation: 0, ..Publisher::default() };
    stream.tell(StreamRequest::Open(publisher));
    let refusal = stream.refusal(0, NOW_MS + MINUTE_MS + 1).expect("it is refused");
    assert!(
        refusal.contains("60001 ms ahead of the cluster's, and 60000 ms are allowed"),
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
    let mut stream = Single::with_envelope();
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

#[test]
fn a_schema_set_is_written_when_a_task_has_compiled_it() {
    let mut single = Single::with_envelope();
    let records = single.records.len();
    single.plannings = Some(Vec::new());
    single.input(request_of(2, put_schema(0, "{}")));
    assert_eq!(single.records.len(), records);
    let [(id, task)] = single.plannings.replace(Vec::new()).unwrap().try_into().expect("one task");
    single.input(Input::TaskDone(id, execute(*task, &single.records)));
    assert_eq!(single.records.len(), records + 1);
}
