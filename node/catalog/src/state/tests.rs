use super::*;

fn begin(state: &State, name: &str, creates: bool, random: u64) -> (JobId, Change) {
    let load = PartId { version: state.version(), creates, random }.job();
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
    assert_eq!((state.version(), Vec::from_iter(state.pending())), (1, vec![first]));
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
    assert_eq!(state.list(|_| true)[0].loads, [new]);
    assert_eq!(state.garbage(), &BTreeSet::from([head, begun]));
}

#[test]
fn an_abort_spares_a_committed_load_and_a_removal_spares_its_table() {
    let mut state = State::default();
    let [head, insert] = [true, false].map(|creates| load(&mut state, "t", creates).0);
    state.apply(&Change::Abort(head));
    assert_eq!(state.list(|_| true)[0].loads, [head, insert]);
    state.apply(&Change::Remove(insert));
    assert_eq!(state.list(|_| true)[0].loads, [head]);
    assert_eq!(state.list(|owner| owner == "bob"), []);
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
