use cortado_protocol::catalog::{Access, Commit, InlineBlock, Keys, Name, Transaction, Verdict};
use cortado_protocol::outbox::StoredEvents;
use cortado_protocol::part::PartId;
use cortado_protocol::stream::Publisher;
use cortado_protocol::view::ViewId;
use cortado_protocol::{Edge, frame};

use super::*;
use crate::Change;
use crate::writes::WINDOW;

const STREAM: JobId = JobId(7);

fn send(state: &mut State, snapshot: u64, edit: StreamEdit, access: Access) -> Verdict {
    let commit =
        Commit { id: state.version(), snapshot, sent_after: state.version(), ..Commit::default() };
    let transaction = Transaction {
        streams: [(STREAM, edit)].into(),
        keys: [(STREAM, access)].into(),
        ..commit.clone().into()
    };
    let change = Change::Transact { transaction: transaction.into(), client: Some("ann".into()) };
    [&change, &change].into_iter().for_each(|change| state.apply(change));
    state.verdict(&commit).unwrap()
}

fn edit(state: &mut State, edit: StreamEdit) -> Verdict {
    send(state, state.version(), edit, Access::default())
}

fn opening(nth: u32, unused_at: u64) -> StreamEdit {
    let edge = Publisher::of_outbox(Some(Edge::FIRST_OUTBOX + nth), unused_at).edge();
    StreamEdit::Open { edge, unused_at, fence: Fence::default() }
}

fn events(version: u64, oldest_ms: i64) -> StreamEdit {
    let part = PartId { version, ..PartId::default() }.of_events();
    StreamEdit::Append(StoredEvents { part, batches: 2, oldest_ms, ..StoredEvents::default() })
}

fn append(state: &mut State, oldest_ms: i64) -> Verdict {
    edit(state, events(state.version(), oldest_ms))
}

fn with_stream(owner: &str) -> State {
    let mut state = State::default();
    let name = Name {
        id: NameId::of(STREAM),
        full: "usage".into(),
        owner: owner.into(),
        state: NameState::Live,
        version: 0,
    };
    state.apply(&Change::Report(vec![name]));
    state
}

fn opened() -> State {
    let mut state = with_stream("ann");
    assert_eq!(append(&mut state, 0), Verdict::Stale);
    assert_eq!(edit(&mut state, opening(0, 0)), Verdict::Committed);
    state
}

fn take_all(state: &mut State) {
    let taken = state.outbox(STREAM).unwrap().status.end;
    state.apply(&Change::Fence(STREAM, Fence { taken, ..Fence::default() }.into()));
}

#[test]
fn commits_get_the_next_numbers_once_and_keep_their_parts_until_the_stream_has_them() {
    let mut state = opened();
    assert_eq!(
        (0..=PENDING.0).position(|_| append(&mut state, 0) == Verdict::Busy),
        Some(PENDING.0)
    );
    let starts = state.outbox(STREAM).unwrap().pending.iter().map(|pending| pending.start.number);
    assert!(starts.eq((0..).step_by(2).take(PENDING.0)));
    assert_eq!(state.parts().count(), PENDING.0);
    assert_eq!(frame::from_postcard::<State>(&frame::to_postcard(&state)).unwrap(), state);
    take_all(&mut state);
    assert_eq!((state.parts().count(), append(&mut state, 0)), (0, Verdict::Committed));
    assert_eq!(edit(&mut with_stream("bob"), opening(0, 0)), Verdict::Forbidden);
}

/// Commits so many bytes of events, with so many `batches`.
fn append_inline(state: &mut State, bytes: usize, batches: u32) -> Verdict {
    let version = state.version();
    let part = PartId { version, ..PartId::default() }.of_events();
    let commit =
        Commit { id: version, snapshot: version, sent_after: version, ..Commit::default() };
    let events = StreamEdit::Append(StoredEvents { part, batches, ..StoredEvents::default() });
    let transaction =
        Box::new(Transaction { streams: [(STREAM, events)].into(), ..commit.clone().into() });
    let blocks = [(part, InlineBlock { slots: 1, bytes: vec![7; bytes].into() })].into();
    state.apply(&Change::TransactInline { transaction, client: None, blocks });
    state.verdict(&commit).unwrap()
}

#[test]
fn inline_events_have_a_bound_and_stay_until_the_stream_has_them() {
    let mut state = opened();
    assert_eq!(append_inline(&mut state, 10, 2), Verdict::Forbidden);
    let verdicts = [1 << 20, 1 << 20, 10].map(|bytes| append_inline(&mut state, bytes, 1));
    assert_eq!(verdicts, [Verdict::Committed, Verdict::Busy, Verdict::Committed]);
    assert!(state.inline().keys().copied().eq(state.parts()) && state.inline().len() == 2);
    assert_eq!(append(&mut state, 0), Verdict::Committed, "a part needs no room");
    assert_eq!(frame::from_postcard::<State>(&frame::to_postcard(&state)).unwrap(), state);
    take_all(&mut state);
    assert_eq!(state.inline_bytes(), 0);
}

#[test]
fn ids_conflict_within_the_window_and_any_write_beyond_it() {
    let mut state = opened();
    let listed = state.version();
    let mut spend = |read: Keys, written: Keys| {
        send(&mut state, listed, events(listed, 0), Access { read, written })
    };
    let key = |hash| Keys::from_iter([hash]);
    assert_eq!(
        [1, 2, 1].map(|id| spend(key(id), key(id))),
        [Verdict::Committed, Verdict::Committed, Verdict::Stale]
    );
    assert_eq!(spend(Keys::All, key(3)), Verdict::Stale);
    for _ in 0..WINDOW / Keys::MOST {
        assert_eq!(spend(Keys::NONE, (10..).take(Keys::MOST).collect()), Verdict::Committed);
    }
    assert_eq!([1, 4].map(|id| spend(key(id), key(id))), [Verdict::Stale; 2]);
}

#[test]
fn a_fence_refuses_what_could_not_count() {
    let (mut state, none) = (opened(), Fence::default());
    let retiring = Change::Fence(STREAM, Fence { retiring: Some((5, 100)), ..none }.into());
    state.apply(&retiring);
    assert_eq!([99, 100].map(|at| append(&mut state, at)), [Verdict::Stale, Verdict::Committed]);
    assert_eq!(state.outbox(STREAM).unwrap().fenced_at.unwrap().number, 0);
    // The checkpoint has retired less.
    state.apply(&Change::Fence(
        STREAM,
        Fence { checkpoint: Some(5), retired_ms: Some(50), ..none }.into(),
    ));
    state.apply(&retiring);
    assert_eq!([49, 50].map(|at| append(&mut state, at)), [Verdict::Stale, Verdict::Committed]);
    for fence in [
        Fence { schema_set: 1, ..none },
        Fence { is_stopped: true, ..none },
        Fence { purged: Some(1), ..none },
    ] {
        let (mut state, stored) = (state.clone(), events(state.version(), 200));
        state.apply(&Change::Fence(STREAM, fence.into()));
        assert_eq!(edit(&mut state, stored), Verdict::Stale, "{fence:?}");
    }
}

#[test]
fn after_a_recovery_no_number_gets_a_second_content() {
    let mut state = opened();
    append(&mut state, 0);
    let before = state.version();
    state.skip_versions();
    let after = state.version();
    assert_eq!(
        (append(&mut state, 0), edit(&mut state, opening(1, after))),
        (Verdict::Stale, Verdict::Stale)
    );
    take_all(&mut state);
    let verdicts = [opening(0, after), opening(1, before), opening(1, after), opening(2, after)]
        .map(|opening| edit(&mut state, opening));
    assert_eq!(verdicts, [Verdict::Stale, Verdict::Stale, Verdict::Committed, Verdict::Stale]);
}

#[test]
fn a_stream_that_is_to_end_gets_no_view() {
    let mut state = with_stream("ann");
    let stream = state.name(NameId::of(STREAM)).unwrap().clone();
    let [early, late] = [(1, "early"), (2, "late")]
        .map(|(id, name)| stream.of_view(ViewId(id), name, NameState::Live));
    state.apply(&Change::Reserve { name: early.clone(), is_of_sql: true });
    let stop = StreamEdit::Fence(Fence { is_stopped: true, ..Fence::default() });
    assert_eq!(edit(&mut state, stop), Verdict::Committed);
    state.apply(&Change::Report(vec![early]));
    assert_eq!(Vec::from_iter(state.names()), [&stream]);
    assert!(state.has(&Change::Reserve { name: late, is_of_sql: true }).is_err());
}
