//! What the records of the log hold, except the deltas of batches: the rules make those.

use bytes::Bytes;
use cortado_protocol::client::{ClientResponse, Reject};
use cortado_protocol::crash::{Cause, Crash};
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::frame::{from_postcard, to_postcard};
use cortado_protocol::job::{JobEntry, Manifest, ResultFile, TableTotal};
use cortado_protocol::stream::{Cursor, Publisher, Seal, StreamResponse, StreamStatus};
use cortado_protocol::view::ViewId;
use cortado_protocol::{Coverage, Edge, EntryKey, META_SLOT, Rules, Slot, SlotSet};
use cortado_stream::{
    Checkpoint, CodedLetter, Defect, EndedPublishers, LateBatch, OutputBatch, OutputRow,
    PublishedWindow, RetiredOutput, RetiredSource, RetiredSpan,
};
use golden::{Format, Golden};

use crate::corpus::Corpus;
use crate::job::{self, Run};
use crate::values::{JOB, cursor, cut, node, output, publisher, schemas, spec};

#[test]
fn entries_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "entries");
    let key = EntryKey { job: JOB, edge: Edge::table(1), number: 2 };
    let deltas = [(Slot(0), "first"), (Slot(2), "second"), (META_SLOT, "summary")];
    let deltas = deltas.map(|(slot, delta)| (slot, Bytes::from(delta)));
    let slots = SlotSet::first(4).or(SlotSet::META);
    let batch = Entry::new(key, Source { content: 3, bytes: 4, rows: 5 }, slots, &deltas);
    golden.value("EntryHead", &batch.head);
    let entries = [
        ("Entry of a batch", batch.clone()),
        ("Entry of two slots of a batch", batch.restrict(SlotSet::first(2))),
        ("Entry of the meta slot", Entry::meta(key, "delta".into())),
    ];
    for (name, entry) in entries {
        golden.bytes(name, &entry.encode());
        assert_eq!(Entry::decode(&entry.encode()), Ok(entry), "{name}");
    }
    for entry in job_entries().into_iter().chain(hostile::changing_entries()) {
        golden.value("JobEntry", &entry);
        let name = golden.examine("number of JobEntry", &entry);
        golden.text(&name, entry.number());
    }
    golden.check();
}

fn job_entries() -> [JobEntry; 19] {
    let files = vec![ResultFile { name: "q.csv".to_owned(), bytes: 10, rows: 2 }];
    let tables = vec![TableTotal { batches: 5, rows: 6, bytes: 7, rejects: 8 }];
    let name = "p".to_owned();
    let opened =
        Publisher { name, generation: 2, opened_ms: 3, backfill: true, schema_set: 4, skip: 5 };
    let crash =
        |cause| Crash { node: node(), generation: 2, task: "fold".to_owned(), suspects: 3, cause };
    [
        JobEntry::Spec(spec()),
        JobEntry::Cancel,
        JobEntry::Manifest(Manifest::Done { files, chunks: 3, hash: 4, tables }),
        JobEntry::Manifest(Manifest::Failed { message: "no".to_owned() }),
        JobEntry::TableEnd { table: 1, batches: 2 },
        JobEntry::Stop,
        JobEntry::Schemas { set: 2, files: schemas() },
        JobEntry::Publisher(opened),
        JobEntry::Seal { edge: publisher(), seal: Seal { end: 9, void: Coverage::range(7, 8) } },
        JobEntry::Crash(crash(Cause::Memory { taken: 1 << 20 })),
        JobEntry::Crash(crash(Cause::Panic("no".to_owned()))),
        JobEntry::SpecUnder(Rules::V2, spec()),
        JobEntry::SchemasUnder { rules: Rules::V2, set: 3, files: schemas() },
        JobEntry::Pardon(vec![4, 5]),
        JobEntry::Claim(6),
        JobEntry::Failure("no".to_owned()),
        JobEntry::View(ViewId(2), hostile::view_spec()),
        JobEntry::DropView(ViewId(2)),
        JobEntry::Halt,
    ]
}

#[test]
fn the_codes_of_dead_letters_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "letters");
    let (file, field) = (|| "a.json".to_owned(), || "at".to_owned());
    let defects = [
        Defect::TooLarge { limit: 5 },
        Defect::NotJson,
        Defect::NotObject,
        Defect::NoPayload { field: field() },
        Defect::NoText { field: field() },
        Defect::NoSchema { file: file(), field: Some(field()) },
        Defect::Schema { file: file(), field: Some(field()) },
        Defect::Id { field: field(), limit: 5 },
        Defect::Time { field: field() },
        Defect::Future { field: field(), sent_at_ms: -6 },
        Defect::Field { path: vec![field()], limit: 5 },
        Defect::IdField { path: vec![field()], limit: 5 },
        Defect::NoTime { path: vec![field()] },
        Defect::TimeFormat { path: vec![field()], format: Some("%s".to_owned()) },
        Defect::NoValue { column: "n".to_owned(), path: vec![field()] },
        Defect::Value { column: "n".to_owned(), path: vec![field()], ty: "int".to_owned() },
        Defect::Check { constraint: "c".to_owned(), path: vec![field()] },
    ];
    for defect in defects {
        golden.value("CodedLetter", &CodedLetter { position: 20, defect, raw: "{}".into() });
    }
    golden.check();
}

/// Two coordinators may store the result of one job, so the bytes of its files count, too.
#[test]
fn results_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "results");
    let Run { manifest, chunks, .. } = job::run(&Corpus::under(1));
    let Manifest::Done { files, chunks: of_files, .. } = &manifest else { panic!("{manifest:?}") };
    let (of_files, of_rejects) = chunks.split_at(*of_files as usize);
    let mut rest = &of_files.concat()[..];
    for file in files {
        let bytes = rest.split_off(..file.bytes as usize).expect("the chunks hold all files");
        golden.text(&format!("{} with {} rows", file.name, file.rows), Golden::digest(bytes));
    }
    for (at, chunk) in of_rejects.iter().enumerate() {
        golden.bytes(&format!("chunk {at} of rejected rows"), chunk);
        golden.examine("rejected rows", &from_postcard::<Vec<Reject>>(chunk).unwrap());
    }
    golden.bytes("manifest", &to_postcard(&manifest));
    golden.check();
}

#[test]
fn what_a_stream_stores_has_its_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "streams");
    let batches =
        [("OutputBatch", output_batch()), ("empty OutputBatch", OutputBatch::new(cut(), 7))];
    for (name, batch) in batches {
        let bytes = batch.encode();
        golden.examine(name, &batch);
        golden.bytes(name, &bytes);
        assert_eq!(OutputBatch::peek_oldest(&bytes), Some(batch.oldest_ms), "{name}");
        assert_eq!(OutputBatch::decode(&bytes), Ok(batch), "{name}");
    }
    golden.value("Cursor", &cursor());
    assert_eq!(Cursor::from_text(&cursor().to_text()), Some(cursor()));
    // A stream that has ended stores its last status as JSON.
    for response in hostile::responses() {
        let ClientResponse::Stream(StreamResponse::Status(status)) = response else { continue };
        let json = serde_json::to_string_pretty(&status).unwrap();
        golden.text("last status", serde_json::to_string(&status).unwrap());
        golden.bytes("last status as it is stored", json.as_bytes());
        assert_eq!(serde_json::from_str::<StreamStatus>(&json).unwrap(), *status);
    }
    golden.check();
}

fn output_batch() -> OutputBatch {
    let window = PublishedWindow {
        key: (1, 5_000),
        counted: 3,
        duplicates: 4,
        conflicts: 5,
        paths: vec![("path".to_owned(), 6)],
        groups: vec![(vec!["north".to_owned()], 7)],
        alerts: vec![(8, vec!["south".to_owned()])],
    };
    OutputBatch {
        oldest_ms: -1,
        until_ms: 2,
        cut: cut(),
        windows: vec![window],
        rows: vec![OutputRow { output: "counts".to_owned(), json: "{}".to_owned() }],
        end: Some(vec![(output(), 9)]),
        retired: Some(Box::new(checkpoint())),
        late: vec![(publisher(), LateBatch { number: 10, windows: [-11, 12].into() })],
        outputs: vec![(output(), 13)],
        delivered: vec![("alerts".to_owned(), cursor())],
        attachment: None,
        late_times: Default::default(),
    }
}

fn checkpoint() -> Checkpoint {
    let source = RetiredSource {
        edge: publisher(),
        floor: 22,
        received: 23,
        dead: 24,
        watermark_ms: Some(25),
        ended: true,
    };
    Checkpoint {
        before_ms: 20,
        cut: cut(),
        compacted: Default::default(),
        epochs: Default::default(),
        generation: 21,
        sources: vec![source],
        over: EndedPublishers { publishers: 26, received: 27, dead: 28 },
        outputs: vec![RetiredOutput { edge: output(), floor: 29, rows: 30 }],
        windows: 31,
        counted: 32,
        duplicates: 33,
        conflicts: 34,
        late: 35,
        spans: vec![RetiredSpan {
            key: (36, 37),
            windows: 38,
            paths: vec![("path".to_owned(), 39)],
        }],
        delivered: vec![("counts".to_owned(), cursor())],
    }
}
