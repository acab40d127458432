//! The file of a replica keeps its bytes (`tests/golden`).

use cortado_protocol::catalog::{
    Access, Commit, Counters, Edit, Fate, Heading, InlineBlock, Keys, Lease, Name, NameId,
    NameState, Note, ObjectKind, StreamEdit, Stripes, Transaction, Verdict,
};
use cortado_protocol::outbox::{self, Fence, StoredEvents};
use cortado_protocol::part::{Part, PartId, PartKind};
use cortado_protocol::stream::Publisher;
use cortado_protocol::topology::{MemberMap, Topology};
use cortado_protocol::view::ViewId;
use cortado_protocol::{JobId, frame};
use golden::{Format, Golden};

use crate::journal::Record;
use crate::log::StoredLog;
use crate::message::{Ballot, Entry, Epoch, Snapshot};
use crate::storage::{File, FileLog, Identity};
use crate::terms::{Position, Terms};
use crate::voter_id::{Configuration, VoterId};
use crate::{Change, Phase, Replica, State, Table};

const BALLOT: Ballot = Ballot { number: 2, founder: VoterId(3) };
const EPOCH: Epoch = Epoch { catalog: 4, ballot: BALLOT };
const HOLD: Change = Change::Hold(Lease { version: 3, session: 2 });
const AT: Position = Position { term: 5, index: 6 };

fn table(name: &str) -> Table {
    Table { name: name.into(), owner: "ci".into() }
}

fn names() -> Vec<Name> {
    use NameState::{Cancelled, Dropped, Ended, Live};
    let stream = |(job, state)| Name {
        id: NameId::of(JobId(job)),
        full: "ci:s".into(),
        owner: "ci".into(),
        state,
        version: 7,
    };
    let mut names = Vec::from_iter((1..).zip([Live, Cancelled, Ended, Dropped]).map(stream));
    names.push(names[0].of_view(ViewId(2), "v", Live));
    names
}

fn changes() -> Vec<Change> {
    let [a, b, c] = [0, 1, 2]
        .map(|version| PartId { version, creates: true, random: 7, ..PartId::default() }.job());
    let begun = [(a, "a"), (b, "b"), (c, "c")].map(|(load, name)| Change::Begin {
        load,
        table: table(name),
        spec: 8,
    });
    begun
        .into_iter()
        .chain([Change::Commit(a), Change::Abort(a), Change::Remove(c), Change::Collected(b)])
        .chain([
            transaction(a),
            HOLD,
            Change::Expire(b),
            Change::EndPeriod(0),
            Change::FreeUnlisted(1),
        ])
        .collect()
}

fn transaction(table: JobId) -> Change {
    let id = PartId { version: 5, ..PartId::default() }.with(PartKind::Rows);
    let edit = Edit {
        object: table,
        truncates: true,
        written: Stripes(6),
        ranges: vec![None, Some((-1, 2))],
        heading: Some(Heading {
            name: "e".into(),
            owner: "ci".into(),
            definition: "{}".into(),
            ..Heading::default()
        }),
        added: vec![Part {
            id,
            slots: 1,
            blocks: 2,
            rows: 3,
            bytes: 4,
            hash: -5,
            width: 6,
            first_row: 7,
        }],
        counted_to: Counters { row_ids: 8, loads: 9, fingerprint: 10 },
        ..Edit::default()
    };
    let commit = Commit {
        id: 1,
        session: 2,
        snapshot: 5,
        sent_after: 4,
        reads: vec![(table, Stripes(3))],
        edits: vec![edit],
        reserves: vec![table],
        ..Commit::default()
    };
    Change::Transaction { commit: commit.into(), client: Some("ci".into()) }
}

fn snapshot() -> Snapshot {
    let mut state = State::default();
    changes().iter().for_each(|change| state.apply(change));
    state.skip_versions();
    state.apply(&HOLD);
    state.apply(&Change::Remove(
        PartId { version: 1, creates: true, random: 7, ..PartId::default() }.job(),
    ));
    state.adopt(JobId(1), Phase::Pending, (JobId(2), &table("d")));
    let [voters, next, learners] = [1, 2, 3].map(|voter_id| [VoterId(voter_id)].into());
    Snapshot { position: AT, config: Configuration { voters, next, learners }, state }
}

/// The variants and the values that the one snapshot lacks.
fn details(golden: &mut Golden) {
    use Verdict::{Busy, Committed, Forbidden, Full, Stale, Unknown};
    golden.value("Verdict", &vec![Committed, Stale, Busy, Forbidden, Full, Unknown]);
    golden.value("ObjectKind", &vec![ObjectKind::Table, ObjectKind::View, ObjectKind::Snapshot]);
    golden.value(
        "PartId",
        &[PartKind::Rows, PartKind::Mask, PartKind::Writer]
            .map(|kind| PartId { kind, ..PartId::default() })
            .to_vec(),
    );
    let (object, heading) = (
        PartId::default().with(PartKind::Writer),
        Some(Heading { kind: ObjectKind::View, ..Heading::default() }),
    );
    let view = Edit { object, heading, creates: true, ..Edit::default() };
    let edits = vec![
        Edit { ends_loads: true, ..Edit::default() },
        Edit { frees_loads: true, ..Edit::default() },
        Edit { removed: vec![object], ..Edit::default() },
    ];
    let commits = [
        Commit { id: 7, edits: vec![view], ..Commit::default() },
        Commit { id: 8, edits, drops: vec![object], reads_names: true, ..Commit::default() },
    ];
    let mut all = changes()[..4].to_vec();
    all.extend(commits.map(|commit| Change::Transaction { commit: commit.into(), client: None }));
    all.extend([HOLD, Change::EndPeriod(0), Change::EndPeriod(1)]);
    let name = names()[0].of_view(ViewId(3), "w", NameState::Reserved);
    all.extend([Change::Report(names()), Change::Reserve { name, is_of_sql: true }]);
    let writer = PartId { version: 9, kind: PartKind::Writer, creates: false, random: 1 }.job();
    all.extend(
        [writer, JobId(writer.0 + 1)].map(|writer| Change::Open { writer, owner: "ci".into() }),
    );
    let closing = Commit { id: 9, closes: Some(writer), ..Commit::default() };
    all.push(Change::Transaction { commit: closing.into(), client: None });
    all.push(Change::Map(member_map().into()));
    golden.value(
        "Fate",
        &vec![Fate::Open, Fate::Committed, Fate::GivenUp, Fate::Overtaken, Fate::Unknown],
    );
    let mut state = State::default();
    all.iter().for_each(|change| state.apply(change));
    golden.value("Change", &all);
    golden.value("State", &state);
    state.skip_versions();
    state.apply(&Change::FreeUnlisted(u64::MAX));
    for id in 0..=1_024 {
        let commit = Commit { id, sent_after: state.version(), ..Commit::default() };
        state.apply(&Change::Transaction { commit: commit.into(), client: None });
    }
    golden.value("State", &state);
}

/// The changes and the layout of protocol 25.
fn outboxes(golden: &mut Golden) {
    let (stream, edge) = (JobId(1), Publisher::of_outbox(None, 0).edge());
    let part = PartId { version: 2, ..PartId::default() }.of_events();
    let events = StoredEvents {
        part,
        slots: 3,
        batches: 4,
        schema_set: 5,
        sent_at_ms: 6,
        oldest_ms: 7,
        newest_ms: Some(8),
    };
    let fence = Fence {
        taken: Some(outbox::Position { edge, number: 1 }),
        retired_ms: Some(-2),
        retiring: Some((4, 3)),
        checkpoint: Some(5),
        schema_set: 2,
        abandoned: Some(cortado_protocol::Edge(9)),
        purged: Some(7),
        is_stopped: true,
    };
    let edits = [
        (StreamEdit::Open { edge, unused_at: 1, fence }, Keys::NONE),
        (StreamEdit::Append(events), Keys::All),
        (StreamEdit::Append(events), Keys::from_iter([9])),
        (StreamEdit::Fence(fence), Keys::NONE),
    ];
    let transact = |(id, (edit, written))| {
        let commit =
            Commit { id, snapshot: id, session: 2, reserves: vec![stream], ..Commit::default() };
        let keys = [(stream, Access { read: Keys::from_iter([3]), written })].into();
        let transaction = Transaction {
            commit,
            keys,
            streams: [(stream, edit)].into(),
            is_leased: true,
            ..Transaction::default()
        };
        Change::Transact { transaction: transaction.into(), client: Some("ci".into()) }
    };
    let mut all = vec![Change::Report(names())];
    all.extend((1..).zip(edits).map(transact));
    all.extend([Change::Fence(stream, fence.into()), Change::Skip { stream, part }]);
    for session in [11, 12] {
        let commit = Commit { id: session, snapshot: 7, session, ..Commit::default() };
        let keys =
            [(stream, Access { read: Keys::from_iter([3]), written: Keys::from_iter([3, 4]) })]
                .into();
        let transaction = Transaction { keys, only_reserves: true, ..commit.into() };
        all.push(Change::Transact { transaction: transaction.into(), client: None });
    }
    let [author, action, object, detail] =
        ["ci", "DROP TABLE", "t", "DROP TABLE t"].map(str::to_owned);
    let note = Note { id: 1, author, unix_ms: 2, action, object, detail };
    all.push(Change::Note(note.clone().into()));
    let (notes, sharer) = (vec![Note { id: 3, ..note }], Some("ci".to_owned()));
    let moving = Transaction {
        notes,
        moves_notes: Some(10),
        sharer,
        ..Commit { id: 13, snapshot: 10, ..Commit::default() }.into()
    };
    all.push(Change::Transact { transaction: moving.into(), client: None });
    let mut state = State::default();
    all.iter().for_each(|change| state.apply(change));
    golden.value("Change", &all);
    golden.value("State", &state);
    let mut recovered = state.outbox(stream).expect("an outbox").clone();
    recovered.recover();
    golden.value("StreamOutbox", &recovered);
}

fn inline_blocks(golden: &mut Golden) {
    let id = PartId { kind: PartKind::Writer, random: 5, ..PartId::default() };
    let part = Part { id: id.with(PartKind::Rows), slots: 4, blocks: 1, ..Part::default() };
    let (name, owner, kind) = ("t".to_owned(), "ci".to_owned(), ObjectKind::Table);
    let heading = Some(Heading { name, owner, kind, definition: "{}".to_owned() });
    let edit =
        Edit { object: id.job(), creates: true, heading, added: vec![part], ..Edit::default() };
    let transaction = Box::new(Commit { edits: vec![edit], ..Commit::default() }.into());
    let blocks = [(part.id, InlineBlock { slots: 4, bytes: "block".into() })].into();
    let commit = Change::TransactInline { transaction, client: Some("ci".into()), blocks };
    let mut state = State::default();
    state.apply(&commit);
    assert_eq!(state.inline()[&part.id].bytes, "block");
    golden.value("State with inline blocks", &state);
    golden.value("Change of inline blocks", &vec![commit, Change::WrittenBack(vec![part.id])]);
}

fn entries() -> Vec<Entry> {
    changes()
        .into_iter()
        .map(Entry::Change)
        .chain([Entry::Term(9), Entry::Configuration(snapshot().config)])
        .collect()
}

#[test]
fn the_file_keeps_its_bytes() {
    let mut golden = Golden::new(Format::State, "catalog");
    let identity = Identity {
        voter_id: Some(VoterId::new("b".parse().unwrap(), 1)),
        promised: BALLOT,
        is_copy: true,
    };
    let log = StoredLog {
        term: 9,
        vote: Some(VoterId(2)),
        entries: entries(),
        ..StoredLog::of(snapshot(), Terms::default())
    };
    golden.value("catalog", &File { identity, log: FileLog::WithoutTerms(EPOCH, log.clone()) });
    golden.value("catalog without a log", &File { identity, log: FileLog::None });
    let mut terms = Terms::default();
    terms.note(AT);
    golden.value(
        "catalog with terms",
        &File { identity, log: FileLog::WithTerms(EPOCH, log, terms) },
    );
    let record = Record { term: 9, vote: Some(VoterId(2)), applied: 3, entries: entries() };
    golden.value("record", &record);
    details(&mut golden);
    outboxes(&mut golden);
    inline_blocks(&mut golden);
    golden.check();
}

/// A node of release 0.2.0 has written the file, after `CREATE TABLE t`, `INSERT`, `CREATE VIEW v` and `CREATE SNAPSHOT s`.
#[test]
fn a_released_file_opens_whole() {
    let (mut golden, me) = (Golden::new(Format::State, "catalog-file"), "node-1".parse().unwrap());
    let file = golden.released("file");
    let log_of =
        |bytes: &[u8]| frame::from_postcard::<File>(bytes).unwrap().log.into_log().unwrap();
    assert_eq!(log_of(&Replica::open(me, &file).unwrap().file()), log_of(&file));

    let (_, log) = log_of(&file);
    let mut state = log.snapshot.state;
    for entry in &log.entries {
        if let Entry::Change(change) = entry {
            state.apply(change);
        }
    }
    let objects = state.list(|_| true, &[]);
    let mut kinds = Vec::from_iter(objects.iter().map(|object| (&*object.name, object.kind)));
    kinds.sort_by_key(|(name, _)| *name);
    let expected =
        [("\0@s", ObjectKind::Snapshot), ("t", ObjectKind::Table), ("v", ObjectKind::View)];
    assert_eq!(kinds, expected);

    golden.bytes("file before the catalog begins", &Replica::new(me).file());
    golden.check();
}

fn member_map() -> MemberMap {
    let zones = [("a".parse().expect("a name"), "z".to_owned().try_into().expect("a name"))].into();
    let current = Topology { out: ["b".parse().expect("a name")].into(), zones, copies: None };
    MemberMap { epoch: 4, next: Some(current.clone()), current }
}
