use cortado_protocol::catalog::NameState::{Cancelled, Dropped, Ended, Live, Reserved};
use cortado_protocol::catalog::{Commit, Edit, Heading, Verdict};
use cortado_protocol::part::{PartId, PartKind};

use super::*;
use crate::Change;

fn stream(job: u128, full: &str) -> Name {
    Name {
        id: NameId::of(JobId(job)),
        full: full.into(),
        owner: "ann".into(),
        state: Reserved,
        version: 0,
    }
}

fn reserve(state: &mut State, name: &Name) -> Result<bool, Conflict> {
    let change = Change::Reserve { name: name.clone(), is_of_sql: true };
    state.apply(&change);
    state.has(&change)
}

fn report(state: &mut State, name: &Name, now: NameState) -> Option<NameState> {
    state.apply(&Change::Report(vec![Name { state: now, ..name.clone() }]));
    state.name(name.id).map(|known| known.state)
}

fn creates_table(state: &mut State, owner: &str, name: &str) -> bool {
    let version = state.version();
    let edit = Edit {
        object: PartId { version, ..PartId::default() }.with(PartKind::Writer),
        creates: true,
        heading: Some(Heading { name: name.into(), owner: owner.into(), ..Heading::default() }),
        ..Edit::default()
    };
    let commit =
        Commit { id: version, sent_after: version, edits: vec![edit], ..Commit::default() };
    state.apply(&Change::Transaction { commit: commit.clone().into(), client: None });
    state.verdict(&commit) == Some(Verdict::Committed)
}

#[test]
fn a_table_or_a_stream_gets_a_name_in_every_order_and_never_both() {
    for table_at in 0..3 {
        let (mut state, x) = (State::default(), stream(1, "ann:x"));
        let table = |state: &mut State, at| at == table_at && creates_table(state, "ann", "x");
        let mut has_table = table(&mut state, 0);
        let is_reserved = reserve(&mut state, &x).is_ok();
        has_table |= table(&mut state, 1);
        let has_stream = is_reserved && report(&mut state, &x, Live) == Some(Live);
        has_table |= table(&mut state, 2);
        assert_eq!((has_table, has_stream), (table_at < 2, table_at == 2));
        assert!(creates_table(&mut state, "bob", "x"));
    }
}

#[test]
fn a_reservation_lapses_and_its_late_report_takes_no_name_away() {
    let (mut state, [first, second]) = (State::default(), [1, 2].map(|job| stream(job, "x")));
    assert_eq!(reserve(&mut state, &first), Ok(true));
    while state.awaits_period() {
        assert_eq!(reserve(&mut state, &second), Err(Conflict::Reserved("x".into())));
        state.apply(&Change::EndPeriod(state.leases().period()));
    }
    assert_eq!(reserve(&mut state, &second), Ok(true));
    assert_eq!(report(&mut state, &second, Live), Some(Live));
    assert_eq!(report(&mut state, &first, Live), Some(Dropped));
    assert_eq!(reserve(&mut state, &first), Err(Conflict::Exists("x".into())));
}

#[test]
fn of_the_reserved_views_with_one_name_only_the_greatest_id_can_be_committed() {
    let (mut state, x) = (State::default(), stream(1, "x"));
    let [behind, first, second] = [1, 2, 3].map(|id| x.of_view(ViewId(id), "v", Reserved));
    report(&mut state, &x, Live);
    assert_eq!(reserve(&mut state, &first), Ok(true));
    while state.awaits_period() {
        state.apply(&Change::EndPeriod(state.leases().period()));
    }
    assert_eq!(reserve(&mut state, &behind), Err(Conflict::Overtaken));
    assert_eq!(reserve(&mut state, &second), Ok(true));
    assert_eq!(report(&mut state, &first, Live), Some(Dropped));
    assert_eq!(reserve(&mut state, &first), Err(Conflict::Overtaken));
    assert_eq!(report(&mut state, &second, Live), Some(Live));
    assert_eq!(reserve(&mut state, &first), Err(Conflict::Exists("v".into())));
}

#[test]
fn a_view_that_is_reported_after_the_drop_of_its_stream_is_dropped() {
    for end in [Cancelled, Dropped] {
        let (mut state, x) = (State::default(), stream(1, "x"));
        let view = x.of_view(ViewId(1), "v", Reserved);
        report(&mut state, &x, Live);
        assert_eq!(reserve(&mut state, &view), Ok(true));
        assert!(!state.is_dropped(view.id));
        report(&mut state, &x, end);
        report(&mut state, &view, Live);
        assert_eq!([x.id, view.id].map(|id| state.is_dropped(id)), [end == Dropped, true]);
    }
}

#[test]
fn a_stream_follows_an_ended_one_whose_views_keep_their_names() {
    let (mut state, [old, new]) = (State::default(), [1, 2].map(|job| stream(job, "x")));
    let [of_old, of_new] = [&old, &new].map(|stream| stream.of_view(ViewId(1), "v", Reserved));
    report(&mut state, &old, Live);
    report(&mut state, &of_old, Live);
    assert!(reserve(&mut state, &new).is_err());
    report(&mut state, &old, Ended);
    assert_eq!(report(&mut state, &old, Live), Some(Ended));
    assert!(!creates_table(&mut state, "ann", "x"));
    assert_eq!((reserve(&mut state, &new), report(&mut state, &new, Live)), (Ok(true), Some(Live)));
    assert!(reserve(&mut state, &of_new).is_err());
    report(&mut state, &new, Cancelled);
    assert!(creates_table(&mut state, "ann", "x"));
    report(&mut state, &old, Dropped);
    assert_eq!(report(&mut state, &of_old, Live), None);
    assert!(creates_table(&mut state, "ann", "v"));
}

#[test]
fn a_stream_whose_report_a_recovery_has_lost_is_adopted_beside_a_namesake() {
    let (mut state, x) = (State::default(), stream(1, "x"));
    assert_eq!(reserve(&mut state, &x), Ok(true));
    assert!(creates_table(&mut state, "ann", "x"));
    state.skip_versions();
    assert_eq!(report(&mut state, &x, Live), Some(Live));
}

#[test]
fn dropped_names_take_bounded_room() {
    let mut state = State::default();
    for job in 0..REMEMBERED + 9 {
        report(&mut state, &stream(job as u128, "x"), Dropped);
    }
    assert_eq!((state.names.len(), state.names().count()), (REMEMBERED, 0));
}
