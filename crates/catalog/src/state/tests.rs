use cortado_protocol::catalog::{Commit, Edit, Heading, ObjectKind};
use cortado_protocol::part::{Part, PartKind};

use super::loads::REMEMBERED;
use super::*;
use crate::Table;

fn begin(state: &State, name: &str, creates: bool, random: u64) -> (JobId, Change) {
    let load = PartId { version: state.version(), creates, random, ..PartId::default() }.job();
    (load, Change::Begin { load, table: Table { name: name.into(), owner: "ann".into() }, spec: 1 })
}

fn load(state: &mut State, name: &str, creates: bool) -> (JobId, Change) {
    let (load, change) = begin(state, name, creates, 0);
    state.apply(&change);
    state.apply(&Change::Commit(load));
    assert_eq!(state.phase(load), Some(Phase::Committed));
    (load, change)
}

#[test]
fn of_two_creators_one_gets_the_name() {
    let mut state = State::default();
    let [(first, one), (_, other)] = [1, 2].map(|random| begin(&state, "t", true, random));
    [&one, &other, &one].into_iter().for_each(|change| state.apply(change));
    assert_eq!((state.has(&one), state.has(&other)), (Ok(true), Err(Conflict::Taken("t".into()))));
    assert_eq!(
        (state.version(), Vec::from_iter(state.loads())),
        (1, vec![(first, Phase::Pending)])
    );
}

#[test]
fn an_insert_never_goes_into_a_later_table_of_its_name() {
    let mut state = State::default();
    let (head, _) = load(&mut state, "t", true);
    let [(begun, early), (_, late)] = [1, 2].map(|random| begin(&state, "t", false, random));
    state.apply(&early);
    state.apply(&Change::Remove(head));
    let (new, _) = load(&mut state, "t", true);
    assert_eq!(state.has(&late), Err(Conflict::Dropped("t".into())));
    assert_eq!(state.has(&Change::Commit(begun)), Err(Conflict::Closed(begun)));
    assert_eq!(content(&state).loads, [new]);
    assert_eq!(state.garbage(), BTreeSet::from([head, begun]));
}

#[test]
fn an_abort_spares_a_committed_load_and_a_removal_spares_its_table() {
    let mut state = State::default();
    let [head, insert] = [true, false].map(|creates| load(&mut state, "t", creates).0);
    state.apply(&Change::Abort(head));
    assert_eq!(content(&state).loads, [head, insert]);
    state.apply(&Change::Remove(insert));
    assert_eq!(content(&state).loads, [head]);
    assert_eq!(state.list(|owner| owner == "bob", &[]), []);
}

#[test]
fn no_dropped_table_returns_and_none_takes_room() {
    let (mut state, mut all) = (State::default(), Vec::new());
    for _ in 0..3 * REMEMBERED {
        let (head, change) = load(&mut state, "t", true);
        state.apply(&Change::Remove(head));
        state.apply(&Change::Collected(head));
        all.push((head, change));
    }
    assert!(all.iter().all(|(head, change)| state.has(change) == Err(Conflict::Closed(*head))));
    assert_eq!((state.removed.len(), state.loads.len(), state.garbage.len()), (REMEMBERED, 0, 0));
}

fn content(state: &State) -> cortado_protocol::catalog::Content {
    state.list(|_| true, &[]).remove(0).content.unwrap()
}

fn commit_of_a_part(state: &State, id: u64) -> Commit {
    let part = PartId { version: state.version(), random: id, ..PartId::default() };
    let edit = Edit {
        object: part.with(PartKind::Writer),
        creates: true,
        heading: Some(Heading { name: format!("t{id}"), ..Heading::default() }),
        added: vec![Part { id: part.with(PartKind::Rows), ..Part::default() }],
        ..Edit::default()
    };
    Commit {
        id,
        snapshot: part.version,
        sent_after: part.version,
        edits: vec![edit],
        ..Commit::default()
    }
}

fn send(state: &mut State, commit: &Commit) -> Option<Verdict> {
    state.apply(&Change::Transaction { commit: commit.clone().into(), client: None });
    state.verdict(commit)
}

#[test]
fn a_late_copy_of_a_commit_has_no_effect_even_when_its_verdict_is_forgotten() {
    let mut state = State::default();
    let commit = commit_of_a_part(&state, 0);
    assert_eq!([0; 2].map(|_| send(&mut state, &commit)), [Some(Verdict::Committed); 2]);
    for id in 1..=transactions::VERDICTS as u64 {
        let drop = Commit {
            id,
            sent_after: state.version(),
            drops: vec![commit.edits[0].object],
            ..Commit::default()
        };
        send(&mut state, &drop);
    }
    assert_eq!((send(&mut state, &commit), state.parts().count()), (Some(Verdict::Unknown), 0));
}

#[test]
fn a_commit_on_a_provisional_list_is_stale() {
    let mut state = State::default();
    let commit = Commit { snapshot: Commit::PROVISIONAL, ..commit_of_a_part(&state, 0) };
    assert_eq!((send(&mut state, &commit), state.parts().count()), (Some(Verdict::Stale), 0));
}

#[test]
fn an_old_part_is_committed_only_under_a_lease_that_came_in_time() {
    for (lease_after, verdict) in [(1, Verdict::Committed), (2, Verdict::Stale)] {
        let mut state = State::default();
        let commit = commit_of_a_part(&state, 0);
        for period in 0..3 {
            if period == lease_after {
                state.apply(&Change::Hold(Lease { version: 0, session: 0 }));
            }
            state.apply(&Change::EndPeriod(state.leases().period()));
        }
        assert_eq!(send(&mut state, &commit), Some(verdict));
    }
}

#[test]
fn the_parts_of_a_resumable_statement_stay_open_for_one_commit() {
    let mut state = State::default();
    let (table, _) = load(&mut state, "t", true);
    let id = PartId { version: state.version(), kind: PartKind::Writer, creates: false, random: 1 };
    let (writer, part) = (id.job(), id.with(PartKind::Rows));
    let open = Change::Open { writer, owner: "ann".into() };
    state.apply(&open);
    for _ in 0..10 {
        state.apply(&Change::EndPeriod(state.leases().period()));
    }
    assert!(state.is_open(part) && !state.leases().is_open(part.version()));
    for (id, verdict) in [(1, Verdict::Committed), (2, Verdict::Stale)] {
        let added = vec![Part { id: part, rows: 1, ..Part::default() }];
        let edits = vec![Edit { object: table, added, ..Edit::default() }];
        let commit = Commit { id, edits, closes: Some(writer), ..Commit::default() };
        state.apply(&Change::Transaction { commit: commit.clone().into(), client: None });
        assert_eq!(state.verdict(&commit), Some(verdict));
        state.apply(&open);
        state.apply(&Change::Abort(writer));
    }
    assert_eq!((state.fate(writer), content(&state).parts.len()), (Fate::Committed, 1));
}

#[test]
fn the_fate_of_a_removed_load_says_whether_it_may_run_again() {
    let mut state = State::default();
    let (head, _) = load(&mut state, "t", true);
    let [aborted, overtaken] = [1, 2].map(|random| {
        let (load, change) = begin(&state, "t", false, random);
        state.apply(&change);
        load
    });
    state.apply(&Change::Abort(aborted));
    state.apply(&Change::Remove(head));
    assert_eq!(
        [head, aborted, overtaken].map(|load| state.fate(load)),
        [Fate::Committed, Fate::GivenUp, Fate::Overtaken]
    );
}

#[test]
fn snapshots_leave_room_for_tables() {
    let mut state = State::default();
    let mut create = |id: u64, kind| {
        let mut commit = commit_of_a_part(&state, id);
        commit.edits[0].heading = Some(Heading {
            name: id.to_string(),
            kind,
            definition: "x".repeat(500 << 10),
            ..Heading::default()
        });
        send(&mut state, &commit)
    };
    assert_eq!(
        (1..20).find(|id| create(*id, ObjectKind::Snapshot) == Some(Verdict::Full)),
        Some(13)
    );
    assert_eq!(create(20, ObjectKind::Table), Some(Verdict::Committed));
}

#[test]
fn a_client_leaves_room_for_others_and_for_admins() {
    let (mut state, mut ids) = (State::default(), 1..);
    let mut fill = |owner: &str, is_admin: bool| {
        let create = |id: &u64| {
            let mut commit = commit_of_a_part(&state, *id);
            let (name, definition) = (id.to_string(), "x".repeat(120 << 10));
            commit.edits[0].heading =
                Some(Heading { name, owner: owner.into(), definition, ..Heading::default() });
            let (transaction, client) =
                (Box::new(commit.clone().into()), (!is_admin).then(|| owner.into()));
            state.apply(&Change::Transact { transaction, client });
            state.verdict(&commit) == Some(Verdict::Committed)
        };
        ids.by_ref().take_while(create).count()
    };
    assert_eq!([fill("bob", false), fill("eve", false), fill("root", true)], [81, 17, 4]);
}

#[test]
fn a_list_since_a_version_has_what_has_changed_unless_a_name_has() {
    let mut state = State::default();
    let [table, other] = ["t", "u"].map(|name| load(&mut state, name, true).0);
    let known = state.version();
    let since = |state: &State| state.list_since(known, |_| true, &[]);
    assert_eq!(since(&state), Some(Vec::new()));
    load(&mut state, "t", false);
    assert_eq!(since(&state).unwrap(), state.list(|_| true, &[])[..1]);
    state.apply(&Change::Remove(other));
    assert_eq!(
        (since(&state), state.objects.bytes()),
        (None, [state.objects[&table].content.bytes(), 0])
    );
}

#[test]
fn a_verdict_stays_while_its_transaction_may_be_running() {
    let mut state = State::default();
    let transact = |state: &mut State| {
        let commit =
            Commit { id: state.version(), sent_after: state.version(), ..Commit::default() };
        state.apply(&Change::Transact { transaction: Box::new(commit.into()), client: None });
    };
    (0..2 * transactions::VERDICTS).for_each(|_| transact(&mut state));
    for verdict in [Verdict::Committed, Verdict::Unknown] {
        state.apply(&Change::EndPeriod(state.leases().period()));
        transact(&mut state);
        assert_eq!(state.verdict(&Commit::default()), Some(verdict));
    }
}
