use cortado_core::coordinator::PublishedBatch;
use cortado_stream::{OutputBatch, PublishedWindow, Reason, RetiredSpan, WindowCount};
use cortado_windows::{IdSpan, Touch};

use super::rounds::Round;
use super::*;

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn plan() -> StreamPlan {
    StreamPlan::parse(cortado_stream::EVENTS).unwrap()
}

fn publisher(name: &str, backfill: bool) -> Publisher {
    Publisher { name: name.into(), backfill, ..Publisher::default() }
}

fn log(publishers: &[Publisher]) -> StreamLog {
    let mut log = StreamLog::default();
    log.publishers.extend(publishers.iter().map(|p| (p.edge(), p.clone())));
    log
}

/// A batch with 10 events in the window that starts at `start_ms`.
fn brief(sender: &Publisher, number: u64, start_ms: i64, low_watermark_ms: i64) -> Brief {
    let windows = vec![WindowCount { key: (0, start_ms), events: 10 }];
    let (edge, last) = (sender.edge(), false);
    Brief {
        edge,
        number,
        low_watermark_ms,
        sent_at_ms: 60_000,
        last,
        received: 10,
        dead: 0,
        bytes: 100,
        letters_bytes: 0,
        schema_set: 0,
        publisher: sender.name.as_str().into(),
        reasons: Reasons::new(),
        windows,
    }
}

/// A published window whose events all count.
fn published(key: WindowKey, counted: u64, paths: Vec<(String, u64)>) -> PublishedWindow {
    let (groups, alerts) = (Vec::new(), Vec::new());
    PublishedWindow { key, counted, duplicates: 0, conflicts: 0, paths, groups, alerts }
}

/// A round of one entry.
fn one((edge, number): (Edge, u64), batch: OutputBatch) -> PublishedBatch {
    PublishedBatch::new(edge, number..=number, batch)
}

fn publish(state: &mut State, batch: u64, round: &Round) {
    let windows = round.wanted.windows.iter().map(|window| PublishedWindow {
        groups: vec![(vec!["norte".to_owned()], window.valid)],
        ..published(window.key, window.valid, Vec::new())
    });
    let (edge, cut) = (Edge::output("n".parse().unwrap(), 1), round.cut.clone());
    let windows = windows.collect();
    let outputs = round.known.outputs.clone();
    let made = OutputBatch { windows, outputs, ..OutputBatch::new(cut, round.known.until_ms) };
    let batch = one((edge, batch), made);
    state.published(seconds(0), &plan(), batch);
}

#[test]
fn a_window_waits_for_the_slowest_publisher_that_is_not_silent() {
    let (a, b) = (publisher("a", false), publisher("b", false));
    let (log, plan) = (log(&[a.clone(), b.clone()]), plan());
    let mut state = State::default();
    state.take_publishers(seconds(0), &log);
    state.read((seconds(1), false), &plan, vec![brief(&a, 0, 0, 60_000)], None);
    assert_eq!(state.watermark(&log, &plan, seconds(1)), None, "b has sent nothing");
    state.read((seconds(2), false), &plan, vec![brief(&b, 0, 0, 6_000)], None);
    assert_eq!(state.watermark(&log, &plan, seconds(2)), Some(6_000));
    state.read((seconds(3), false), &plan, vec![brief(&b, 1, 0, 3_000)], None);
    assert_eq!(state.watermark(&log, &plan, seconds(3)), Some(6_000), "it never goes back");
    state.read((seconds(9), false), &plan, vec![brief(&a, 1, 60_000, 60_000)], None);
    assert_eq!(state.watermark(&log, &plan, seconds(13)), Some(60_000), "b is silent");
    assert_eq!(state.watermark(&log, &plan, seconds(19)), Some(i64::MAX), "all are silent");
}

#[test]
fn backfills_and_ended_publishers_hold_no_window_back() {
    let (a, b) = (publisher("a", false), publisher("b", true));
    let (log, plan) = (log(&[a.clone(), b.clone()]), plan());
    let mut state = State::default();
    state.take_publishers(seconds(0), &log);
    state.read(
        (seconds(1), false),
        &plan,
        vec![brief(&a, 0, 0, 60_000), brief(&b, 0, 0, -60_000)],
        None,
    );
    assert_eq!(state.watermark(&log, &plan, seconds(1)), Some(60_000));
    assert!(!state.have_ended(&log));
    state.read(
        (seconds(1), false),
        &plan,
        vec![Brief { last: true, ..brief(&a, 1, 0, 60_000) }],
        None,
    );
    assert_eq!(state.watermark(&log, &plan, seconds(1)), Some(i64::MAX));
    state.read(
        (seconds(1), false),
        &plan,
        vec![Brief { last: true, ..brief(&b, 1, 0, 60_000) }],
        None,
    );
    assert!(state.have_ended(&log));
}

#[test]
fn a_late_batch_makes_its_window_dirty_again_and_no_other() {
    let (a, plan) = (publisher("a", false), plan());
    let mut state = State::default();
    state.read(
        (seconds(1), false),
        &plan,
        vec![brief(&a, 0, 0, 60_000), brief(&a, 1, 5_000, 60_000)],
        None,
    );
    let round = state.next_round(&plan, Some(7_000), None).unwrap();
    assert_eq!(round.wanted.windows.len(), 1, "the second one ends at 10 s");
    publish(&mut state, 0, &round);
    assert!(state.next_round(&plan, Some(7_000), None).is_none());
    let round = state.next_round(&plan, Some(i64::MAX), None).unwrap();
    assert_eq!(round.wanted.windows[0].key, (0, 5_000));
    publish(&mut state, 1, &round);
    assert!(state.is_settled());
    state.read((seconds(2), false), &plan, vec![brief(&a, 2, 0, 60_000)], None);
    let late = state.next_round(&plan, Some(60_000), None).unwrap();
    assert_eq!((late.wanted.windows[0].key, late.wanted.windows[0].valid), ((0, 0), 20));
    assert_eq!(late.wanted.windows[0].before, Some([(a.edge(), 2)].into_iter().collect()));
    assert!(late.cut.batches() > round.cut.batches());
    let counts = state.counts();
    assert_eq!((counts.received, counts.counted, counts.open), (30, 20, 10));
}

#[test]
fn what_another_coordinator_published_is_not_published_again() {
    let (a, plan) = (publisher("a", false), plan());
    let mut first = State::default();
    first.read((seconds(1), false), &plan, vec![brief(&a, 0, 0, 60_000)], None);
    let round = first.next_round(&plan, Some(60_000), None).unwrap();
    let mut second = State::default();
    publish(&mut second, 0, &round);
    assert!(!second.has_caught_up());
    second.read((seconds(1), false), &plan, vec![brief(&a, 0, 0, 60_000)], None);
    assert!(
        second.has_caught_up()
            && second.is_settled()
            && second.next_round(&plan, Some(60_000), None).is_none()
    );
    second.read(
        (seconds(1), false),
        &plan,
        vec![Brief { dead: 3, windows: vec![], ..brief(&a, 1, 0, 0) }],
        None,
    );
    let round = second.next_round(&plan, None, None).unwrap();
    assert!(round.wanted.windows.is_empty());
    assert_eq!(round.fresh, [(a.edge(), Coverage::range(1, 2))]);
    publish(&mut second, 1, &round);
    assert!(second.is_settled());
}

/// A plan that keeps events for 8 s.
fn short_plan() -> StreamPlan {
    forgetting("retention = '8s'")
}

fn forgetting(retention: &str) -> StreamPlan {
    let text = "name = 'x'\n[stream]\nid = 'id'\ntime = 'at'\nRETENTION\n\
                horizon = '2s'\n\
                [[windows]]\noutput = 'rows'\nevery = '1s'\ngroup_by = ['key']\n\
                [[rollups]]\noutput = 'long'\nevery = '1h'\nper = ['key']\nby = 'key'\n";
    StreamPlan::parse(&text.replace("RETENTION", retention)).unwrap()
}

#[test]
fn a_sum_keeps_the_rows_of_a_rivals_older_revision_so_that_they_are_published_as_empty() {
    let (plan, mut state) = (short_plan(), State::default());
    for (node, batches, key) in [("n", 2, "sur"), ("m", 1, "norte")] {
        let cut = Cut::from_iter([(publisher("a", false).edge(), batches)]);
        let windows = vec![published((0, 0), 7, vec![(format!("0\u{1f}{key}\u{1f}{key}"), 7)])];
        let batch = OutputBatch { windows, ..OutputBatch::new(cut, 1_000) };
        state.published(seconds(1), &plan, one((Edge::output(node.parse().unwrap(), 1), 0), batch));
    }
    let sums = state.windows.counted_by_part(&plan).into_iter().map(|((_, key), sum)| (key, sum));
    assert_eq!(Vec::from_iter(sums), [("norte".to_owned(), 0), ("sur".to_owned(), 7)]);
}

#[test]
fn the_oldest_windows_go_when_events_have_more_bytes_than_are_kept() {
    let publishers = [publisher("a", false), publisher("b", false)];
    let log = log(&publishers);
    let due = |retention: &str| {
        let (plan, mut state) = (forgetting(retention), State::default());
        // Both publishers send a batch of 100 bytes each second.
        for second in 0..20 {
            let briefs = publishers
                .iter()
                .map(|sender| brief(sender, second, second as i64 * 1_000, second as i64 * 1_000));
            state.read((seconds(1), false), &plan, briefs.collect(), None);
        }
        let kept = state.kept_bytes();
        (kept, state.retires_before(&log, &plan, (seconds(1), i64::MAX)))
    };
    let by_time = (4_000, Some(-41_000));
    assert_eq!(due("retention = '60s'"), (4_000, Some(-42_000)), "an eighth is 7 s");
    assert_eq!(due("retention = '60s'\nretention_bytes = 4_000"), by_time);
    // 1,000 bytes too many are those of the first five seconds, which are kept for 3 s more, for the ids.
    assert_eq!(due("retention = '60s'\nretention_bytes = 3_000"), (4_000, Some(8_000)));
    assert_eq!(due("retention = '60s'\nretention_bytes = 2_999"), (4_000, Some(9_000)));
    // What ids and late events need is kept.
    assert_eq!(due("retention = '60s'\nretention_bytes = 1"), (4_000, Some(17_000)));
    assert_eq!(due("retention = '8s'\nretention_bytes = 3_000"), (4_000, Some(11_000)));
}

#[test]
fn the_state_from_a_checkpoint_equals_the_state_from_all_entries() {
    let (a, plan) = (publisher("a", false), short_plan());
    let log = log(std::slice::from_ref(&a));
    let edge = Edge::output("n".parse().unwrap(), 1);
    let mut state = State::default();
    let (mut briefs, mut outputs) = (Vec::new(), Vec::new());
    let round = |state: &mut State, outputs: &mut Vec<PublishedBatch>, plan: &StreamPlan| {
        let round = state.next_round(plan, state.watermark(&log, plan, seconds(1)), None);
        let round = round.unwrap();
        let windows = round.wanted.windows.iter().map(|window| {
            published(window.key, window.valid, vec![("0\u{1f}norte".to_owned(), window.valid)])
        });
        let (cut, windows) = (round.cut.clone(), windows.collect());
        let (number, until_ms) = (outputs.len() as u64, round.known.until_ms);
        let batch = OutputBatch { windows, ..OutputBatch::new(cut, until_ms) };
        let batch = one((edge, number), batch);
        state.published(seconds(1), plan, batch.clone());
        outputs.push(batch);
    };
    for number in 0..20 {
        let start_ms = number as i64 * 1_000;
        briefs.push(brief(&a, number, start_ms, start_ms));
        state.read((seconds(1), false), &plan, briefs[number as usize..].to_vec(), None);
        if number > 0 {
            round(&mut state, &mut outputs, &plan);
        }
    }
    // A late one, of a window that will be retired before it is published.
    let reasons = Reasons::from([(Reason::Schema, 1)]);
    briefs.push(Brief { dead: 1, reasons, ..brief(&a, 20, 3_000, 19_000) });
    state.read((seconds(1), false), &plan, briefs[20..].to_vec(), None);
    let before_ms = state.retires_before(&log, &plan, (seconds(1), i64::MAX)).unwrap();
    assert_eq!(before_ms, 11_000);
    let frozen = state.next_round(&plan, Some(19_000), Some(before_ms)).unwrap();
    assert!(frozen.wanted.windows.is_empty(), "only a dead letter can be published");
    let left = state.next_checkpoint((&log, &plan), before_ms, Some(0));
    assert_eq!((left.windows, left.counted, left.late), (11, 110, 10));
    let paths = vec![("0\u{1f}norte".to_owned(), 110)];
    assert_eq!(left.spans, [RetiredSpan { key: (0, 0), windows: 11, paths }]);
    let gone = &left.sources[0];
    assert_eq!((gone.floor, gone.received, gone.dead, gone.ended), (8, 80, 0, false));
    let number = outputs.len() as u64;
    let mut batch = OutputBatch::new(left.cut.clone(), state.until_ms());
    batch.retired = Some(Box::new(left.clone()));
    let batch = one((edge, number), batch);
    state.published(seconds(1), &plan, batch.clone());
    outputs.push(batch);

    // Another coordinator begins with the checkpoint, and reads what is kept.
    let mut other = State::default();
    other.published(seconds(1), &plan, outputs[number as usize].clone());
    let floor = left.outputs[0].floor as usize;
    assert!(floor > 0 && floor < outputs.len());
    outputs[floor..].iter().for_each(|batch| other.published(seconds(1), &plan, batch.clone()));
    assert!(!other.has_caught_up());
    // Batches of retired windows, because they decide what counts in others.
    other.read((seconds(1), false), &plan, briefs[8..].to_vec(), None);
    assert!(other.has_caught_up());
    for state in [&mut state, &mut other] {
        let counts = state.counts();
        assert_eq!((counts.received, counts.counted, counts.open), (210, 190, 10));
        assert_eq!((counts.dead, counts.retired), (1, 10));
        assert_eq!((state.window_counts(&plan), state.rows), ((1, 19), 19));
        let dead = state.dead_by_reason();
        assert_eq!((dead.len(), dead["schema"], dead["retired"]), (Reason::ALL.len() + 2, 1, 0));
        assert_eq!(dead.values().sum::<u64>(), counts.dead);
        let span = &state.known(&plan, &[(0, 11_000)]).spans[0];
        assert_eq!((span.key, span.windows, span.sums.values().sum::<u64>()), ((0, 0), 19, 190));
        let near = state.near(&plan, &[(0, 11_000)], &state.parts_near(&plan, &[(0, 11_000)]));
        let near = near.iter().map(|span| (span.start_ms, span.batches[0].1.intervals()[0].0));
        let expected = (9..14).map(|number| (number * 1_000, number as u64));
        assert!(near.eq(expected));
        // What comes now for a retired window is late, and counted as such.
        state.read((seconds(1), false), &plan, vec![brief(&a, 21, 4_000, 19_000)], None);
        assert_eq!(state.counts().retired, 20);
        assert!(state.next_round(&plan, Some(19_000), Some(before_ms)).is_none());
    }
    // Of the batches in a checkpoint, only the number of dead letters is known.
    let mut left = left;
    left.sources[0].dead = 5;
    left.conflicts = 2;
    let dead = State::resumed(seconds(1), left.into(), None).dead_by_reason();
    assert_eq!((dead["retired"], dead["conflict"], dead["schema"]), (5, 2, 0));
}

#[test]
fn publishers_that_have_ended_leave_two_checkpoints_later_and_their_counts_stay() {
    let plan = short_plan();
    let publishers = [publisher("a", false), publisher("b", false), publisher("c", false)];
    let [gone, quiet, live] = &publishers;
    let log = log(&publishers);
    let mut state = State::default();
    state.take_publishers(seconds(1), &log);
    let end = Brief { last: true, ..brief(gone, 1, 0, i64::MAX) };
    state.read((seconds(1), false), &plan, vec![brief(gone, 0, 0, 0), end], None);
    let mut outputs = 0;
    let mut retire = |state: &mut State, before_ms| {
        let left = state.next_checkpoint((&log, &plan), before_ms, Some(state.next_generation()));
        let mut batch = OutputBatch::new(state.cut(), state.until_ms());
        batch.retired = Some(Box::new(left.clone()));
        let place = (Edge::output("n".parse().unwrap(), 1), outputs);
        state.published(seconds(1), &plan, one(place, batch));
        outputs += 1;
        left
    };
    // Whether all publishers of this generation are known is certain at the next checkpoint only.
    let first = retire(&mut state, 20_000);
    assert_eq!((first.cut.generation(), first.generation, first.over.publishers), (0, 1, 0));
    state.read((seconds(1), false), &plan, vec![brief(live, 0, 30_000, 30_000)], None);
    let (before, counts) = (state.cut(), state.counts());
    let second = retire(&mut state, 22_000);
    assert_eq!((second.over.publishers, second.over.received), (1, 20));
    let named = |left: &Checkpoint| left.cut.edges().collect::<BTreeMap<_, _>>();
    assert_eq!(named(&second), BTreeMap::from([(quiet.edge(), 0), (live.edge(), 1)]));
    let floors = second.floors((live.edge(), 0));
    assert!(floors.is_over(gone.edge()) && !floors.is_over(quiet.edge()));
    // The job log names it a moment longer.
    state.take_publishers(seconds(2), &log);
    state.read((seconds(2), false), &plan, vec![brief(gone, 0, 0, 0)], None);
    assert!(state.cut().contains(&before) && state.cut().batches() == before.batches());
    assert_eq!((state.counts(), state.publishers(&log).count()), (counts, 2));
    assert_eq!(
        state.retirement(&plan).map(|retired| (retired.publishers, retired.batches)),
        Some((1, 2))
    );
    let mut other = State::resumed(seconds(2), second.into(), None);
    other.take_publishers(seconds(2), &log);
    assert_eq!(other.cut().over(), 2);
    assert!(other.is_over(gone.edge()) && other.has_ended(gone) && !other.has_ended(quiet));
}

#[test]
fn a_window_that_is_touched_is_published_again_before_what_touches_it() {
    let (a, plan) = (publisher("a", false), plan());
    let mut state = State::default();
    let briefs = [0, 5_000, 10_000].into_iter().zip(0..);
    let briefs = briefs.map(|(start_ms, number)| brief(&a, number, start_ms, 60_000));
    state.read((seconds(1), false), &plan, briefs.collect(), None);
    let round = state.next_round(&plan, Some(60_000), None).unwrap();
    publish(&mut state, 0, &round);
    state.read((seconds(2), false), &plan, vec![brief(&a, 3, 0, 60_000)], None);
    let late = state.next_round(&plan, Some(60_000), None).unwrap();
    let keys = |round: &Round| round.wanted.windows.iter().map(|w| w.key.1).collect::<Vec<_>>();
    assert_eq!(keys(&late), [0]);
    let near: Coverage = (0..4).collect();
    assert_eq!(late.wanted.near, [IdSpan { start_ms: 0, batches: vec![(a.edge(), near)] }]);
    let touch = |window, other, batches| {
        let batches = [(a.edge(), batches)].into_iter().collect();
        Touch { window: (0, window), other: (0, other), batches }
    };
    let known = state.windows.touch(
        &mut state.index,
        &[(0, 0)],
        &[touch(0, 5_000, 3), touch(0, 15_000, 4)],
    );
    assert!(known.is_empty(), "one includes it, the other was never published");
    // The first one touches the second, and that one the third, which is not in the round.
    let touches = [touch(0, 5_000, 4), touch(5_000, 10_000, 4)];
    let waiting = state.windows.touch(&mut state.index, &[(0, 0), (0, 5_000)], &touches);
    assert_eq!(waiting, [(0, 0), (0, 5_000)].into_iter().collect());
    // Windows that were published are closed, whatever the watermark.
    let round = state.next_round(&plan, Some(6_000), None).unwrap();
    assert_eq!(keys(&round), [10_000]);
    let round = state.next_round(&plan, Some(60_000), None).unwrap();
    assert_eq!(keys(&round), [0, 10_000]);
    publish(&mut state, 1, &round);
    assert!(state.is_settled());
    assert!([0, 5_000, 10_000, 15_000].iter().all(|at| state.windows.touched((0, *at)).is_none()));
    assert!(state.windows.touch(&mut state.index, &[(0, 0), (0, 5_000)], &touches[1..]).is_empty());
}

#[test]
fn large_windows_that_touch_each_other_come_into_one_round() {
    let (a, plan) = (publisher("a", false), plan());
    let (mut state, starts) = (State::default(), [0, 5_000, 10_000]);
    let large = |(start_ms, number)| {
        let windows = vec![WindowCount { key: (0, start_ms), events: 50_000 }];
        Brief { windows, received: 50_000, ..brief(&a, number, start_ms, 60_000) }
    };
    state.read((seconds(1), false), &plan, starts.into_iter().zip(0..).map(large).collect(), None);
    for number in 0..3 {
        let round = state.next_round(&plan, Some(60_000), None).unwrap();
        publish(&mut state, number, &round);
    }
    state.read((seconds(2), false), &plan, starts.into_iter().zip(3..).map(large).collect(), None);
    let is_published = (0..4).any(|_| {
        let round = state.next_round(&plan, Some(60_000), None).unwrap();
        let keys = Vec::from_iter(round.wanted.windows.iter().map(|window| window.key));
        let touch = |key: &WindowKey| Touch {
            window: *key,
            other: (0, (key.1 + 5_000) % 15_000),
            batches: state.cut(),
        };
        let touches = Vec::from_iter(keys.iter().map(touch));
        state.windows.touch(&mut state.index, &keys, &touches).is_empty() && keys.len() == 3
    });
    assert!(is_published);
}

#[test]
fn what_two_coordinators_published_without_knowing_of_each_other_is_published_again() {
    let (a, b, plan) = (publisher("a", false), publisher("b", false), plan());
    let node = |name: &str| Edge::output(name.parse().unwrap(), 1);
    let window = |start_ms| published((0, start_ms), 10, Vec::new());
    // The events of either window may precede those of the other.
    for (has_read, order) in [(false, [0, 1]), (false, [1, 0]), (true, [0, 1]), (true, [1, 0])] {
        let mut state = State::default();
        let briefs = vec![brief(&a, 0, 0, 60_000), brief(&b, 0, 5_000, 60_000)];
        state.read((seconds(1), false), &plan, briefs, None);
        let batch = |sender: &Publisher, start_ms| {
            let cut = [(sender.edge(), 1)].into_iter().collect();
            OutputBatch { windows: vec![window(start_ms)], ..OutputBatch::new(cut, 60_000) }
        };
        let mut first = batch(&a, 0);
        if has_read {
            first.outputs.push((node("n"), 1));
            first.cut.include(b.edge(), 1);
        }
        let batches = [(node("m"), first), (node("n"), batch(&b, 5_000))];
        for at in order {
            let (edge, batch) = batches[at].clone();
            let batch = one((edge, 0), batch);
            state.published(seconds(1), &plan, batch);
        }
        let round = state.next_round(&plan, Some(60_000), None);
        assert_eq!(round.is_none(), has_read, "{order:?}");
        let Some(round) = round else { continue };
        let starts: Vec<_> = round.wanted.windows.iter().map(|window| window.key.1).collect();
        assert_eq!(starts, [0, 5_000], "{order:?}");
        publish(&mut state, 1, &round);
        assert!(state.is_settled());
    }
}

#[test]
fn a_sealed_publisher_has_ended_once_what_counts_of_it_was_read() {
    let (a, plan) = (publisher("a", false), short_plan());
    let mut log = log(std::slice::from_ref(&a));
    let mut state = State::default();
    state.take_publishers(seconds(0), &log);
    let briefs = [0, 3, 5].map(|number| brief(&a, number, 0, number as i64 * 1_000)).to_vec();
    state.read((seconds(1), false), &plan, briefs.clone(), Some(&log.seals));
    assert_eq!((state.read_of(a.edge()), state.have_ended(&log)), (1, false), "1 is missing");
    let void = Coverage::range(1, 3);
    log.seals.insert(a.edge(), Seal { end: 4, void });
    state.take_publishers(seconds(2), &log);
    assert!(!state.have_ended(&log), "3 counts, and was not read");
    state.read((seconds(2), false), &plan, briefs[1..2].to_vec(), Some(&log.seals));
    state.take_publishers(seconds(2), &log);
    assert!(state.have_ended(&log));
    assert_eq!((state.read_of(a.edge()), state.counts().received), (4, 20));
    assert_eq!(state.cut().of(a.edge()), 4);
}

#[test]
fn the_newest_rows_begin_where_the_newest_windows_were_published_last() {
    let a = publisher("a", false);
    let (log, plan) = (log(std::slice::from_ref(&a)), plan());
    let mut state = State::default();
    state.take_publishers(seconds(0), &log);
    let edge = Edge::output("n".parse().unwrap(), 1);
    for (number, start_ms) in [(0, 0), (1, 5_000), (2, 10_000), (3, 0)] {
        let briefs = vec![brief(&a, number, start_ms, 60_000)];
        state.read((seconds(1), false), &plan, briefs, None);
        let round = state.next_round(&plan, Some(60_000), None).unwrap();
        publish(&mut state, number, &round);
    }
    let begin = |windows| state.windows.latest(&state.outputs, windows).of(edge);
    // The oldest window was published again, last of all.
    assert_eq!(begin(0), (4, 0));
    assert_eq!(begin(1), (2, 0));
    assert_eq!(begin(2), (1, 0));
    assert_eq!(begin(3), (1, 0));
}

#[test]
fn events_are_counted_by_part_and_no_more_than_some_parts_are_named() {
    let (plan, mut state) = (plan(), State::default());
    let path = |part: &str| format!("0\u{1f}norte\u{1f}{part}");
    let mut paths: Vec<_> = (1..=23).map(|n| (path(&format!("p{n:02}")), n)).collect();
    paths.push((format!("{}\u{1f}by_severity\u{1f}high", path("p23")), 7));
    paths.sort();
    let window = |start_ms| published((0, start_ms), 276, paths.clone());
    // On two days.
    let windows = vec![window(0), window(86_400_000)];
    let made = OutputBatch { windows, ..OutputBatch::new(Cut::default(), 0) };
    let edge = Edge::output("n".parse().unwrap(), 1);
    state.published(seconds(0), &plan, one((edge, 0), made));
    let parts = state.windows.counted_by_part(&plan);
    let counted = |part: &str| parts.get(&("metrics.daily".to_owned(), part.to_owned())).copied();
    assert_eq!((counted("p23"), counted("p04"), counted("p03")), (Some(46), Some(8), None));
    assert_eq!((counted("(others)"), parts.len()), (Some(12), 21));
}

/// Each of two coordinators knew one publisher only. Whatever supersedes the other one, it lacks something that
/// was published.
#[test]
fn a_window_that_was_published_with_other_batches_before_is_published_again() {
    let (a, b, plan) = (publisher("a", false), publisher("b", false), plan());
    let round_of = |briefs: Vec<Brief>| {
        let mut state = State::default();
        state.read((seconds(1), false), &plan, briefs, None);
        state.next_round(&plan, Some(60_000), None).unwrap()
    };
    let (of_a, of_b) = (brief(&a, 0, 0, 60_000), brief(&b, 0, 0, 60_000));
    let more = brief(&b, 1, 0, 60_000);
    let mut state = State::default();
    let all = vec![of_a.clone(), of_b.clone(), more.clone()];
    state.read((seconds(1), false), &plan, all, None);
    let round = state.next_round(&plan, Some(60_000), None).unwrap();
    publish(&mut state, 0, &round_of(vec![of_a]));
    assert!(!state.is_settled());
    publish(&mut state, 1, &round);
    assert!(state.is_settled());
    // What it supersedes changes nothing.
    publish(&mut state, 2, &round_of(vec![of_b.clone()]));
    assert!(state.is_settled());

    let mut state = State::default();
    state.read((seconds(1), false), &plan, vec![brief(&a, 0, 0, 60_000)], None);
    let round = state.next_round(&plan, Some(60_000), None).unwrap();
    publish(&mut state, 0, &round);
    assert!(state.is_settled());
    publish(&mut state, 1, &round_of(vec![of_b, more]));
    assert!(!state.is_settled(), "the last one lacks what the first one had");
}

/// Seed 1239: each of two coordinators published a window of a span, and neither knew of the other. So no row
/// had the sum of both.
#[test]
fn sums_that_lack_what_another_coordinator_published_are_published_again() {
    let (a, plan) = (publisher("a", false), forgetting(""));
    let mut state = State::default();
    let briefs = (0..3).map(|n| brief(&a, n, n as i64 * 1_000, 60_000));
    state.read((seconds(1), false), &plan, briefs.collect(), None);
    let edges = ["m", "n"].map(|name| Edge::output(name.parse().unwrap(), 1));
    let publish =
        |state: &mut State, (at, number): (usize, u64), start_ms: i64, outputs: &[(Edge, u64)]| {
            let paths = vec![(format!("0\u{1f}k{start_ms}\u{1f}x"), 10)];
            let window = published((0, start_ms), 10, paths);
            let cut = [(a.edge(), 3)].into_iter().collect();
            let made = OutputBatch {
                windows: vec![window],
                outputs: outputs.to_vec(),
                ..OutputBatch::new(cut, 0)
            };
            state.published(seconds(1), &plan, one((edges[at], number), made));
        };
    publish(&mut state, (0, 0), 0, &[]);
    publish(&mut state, (0, 1), 1_000, &[(edges[0], 1)]);
    publish(&mut state, (1, 0), 2_000, &[(edges[0], 1)]);
    assert!(!state.is_settled(), "the second one had read only the first batch of the first one");
    let round = state.next_round(&plan, Some(60_000), None).expect("one window of the span");
    assert_eq!(round.wanted.windows.len(), 1);
    let span = &round.known.spans[0];
    assert_eq!((span.windows, span.is_whole), (3, true), "all rows are published again");
    let outputs = round.known.outputs.clone();
    publish(&mut state, (1, 1), 2_000, &outputs);
    assert!(state.is_settled());
}

#[test]
fn the_lag_is_from_the_newest_window_to_the_newest_published_one() {
    let (a, plan) = (publisher("a", false), plan());
    let mut state = State::default();
    assert_eq!(state.index.lag_ms(), None);
    let read = |state: &mut State, number: u64, start_ms: i64| {
        state.read((seconds(1), false), &plan, vec![brief(&a, number, start_ms, 60_000)], None);
    };
    [0, 5_000, 15_000].into_iter().zip(0..).for_each(|(at, number)| read(&mut state, number, at));
    let waiting = |state: &State| state.index.waiting().remove(&a.edge()).unwrap_or_default();
    assert_eq!((state.index.lag_ms(), waiting(&state)), (None, Coverage::range(0, 3)));
    let round = state.next_round(&plan, Some(7_000), None).unwrap();
    publish(&mut state, 0, &round);
    assert_eq!((state.index.lag_ms(), waiting(&state)), (Some(15_000), Coverage::range(1, 3)));
    let round = state.next_round(&plan, Some(60_000), None).unwrap();
    publish(&mut state, 1, &round);
    assert_eq!((state.index.lag_ms(), waiting(&state)), (Some(0), Coverage::default()));
    // A late event waits for a revision.
    read(&mut state, 3, 0);
    assert_eq!((state.index.lag_ms(), waiting(&state)), (Some(0), Coverage::range(3, 4)));
}

#[test]
fn a_publisher_may_send_without_a_later_watermark_and_long_after_the_time_of_its_batches() {
    let (a, plan) = (publisher("a", false), plan());
    let mut state = State::default();
    state.read((seconds(1), false), &plan, vec![brief(&a, 0, 0, 6_000)], None);
    state.read((seconds(5), false), &plan, vec![brief(&a, 1, 0, 6_000)], None);
    let source = &state.sources[&a.edge()];
    assert_eq!(source.still_for(seconds(9)), seconds(8));
    // Its clock was at 60 s, and the last batch was read at 96 s.
    assert_eq!(source.late_ms(&a, (seconds(9), 100_000)), 36_000);
    assert_eq!(source.late_ms(&a, (seconds(9), 50_000)), 0, "its clock is ahead");
    let file = Publisher { opened_ms: 60_000, ..a.clone() };
    assert_eq!(source.late_ms(&file, (seconds(9), 100_000)), 0);
}

#[test]
fn a_backfill_holds_retirement_across_a_seal_until_it_ends_or_is_silent_for_an_hour() {
    let first = publisher("import", true);
    let (mut log, plan) = (log(&[first.clone(), publisher("live", false)]), plan());
    let mut state = State::default();
    let left_s = |state: &mut State, log: &StreamLog, now| {
        state.take_publishers(seconds(now), log);
        let hold = state.retirement_hold(log, &plan, seconds(now))?;
        assert_eq!(hold.publishers, ["import"]);
        Some(hold.left_ms / 1_000)
    };
    assert_eq!(left_s(&mut state, &log, 0), Some(3_600));
    state.read((seconds(100), false), &plan, vec![brief(&first, 0, 0, 0)], None);
    log.seals.insert(first.edge(), Seal { end: 1, ..Seal::default() });
    assert_eq!(left_s(&mut state, &log, 700), Some(3_000));
    assert_eq!(left_s(&mut state, &log, 3_700), None);

    // A new process ends the generation of a killed one without a promise.
    for (generation, promise_ms, left) in [(1, i64::MIN, Some(3_600)), (2, i64::MAX, None)] {
        let next = Publisher { generation, ..first.clone() };
        log.publishers.insert(next.edge(), next.clone());
        assert_eq!(left_s(&mut state, &log, 4_000), Some(3_600));
        let last = Brief { last: true, ..brief(&next, 0, 0, promise_ms) };
        state.read((seconds(4_000), false), &plan, vec![last], None);
        assert_eq!(left_s(&mut state, &log, 4_000), left);
    }
}

#[test]
fn the_arrival_of_a_dead_letter_keeps_its_row_and_ages_nothing_else() {
    let (import, plan, mut state) = (publisher("import", true), plan(), State::default());
    state.take_publishers(seconds(0), &log(std::slice::from_ref(&import)));
    let sent_at_ms = 1 << 40;
    let dead = Brief { dead: 10, windows: Vec::new(), sent_at_ms, ..brief(&import, 0, 0, 0) };
    state.read((seconds(1), false), &plan, vec![dead], None);
    assert_eq!((state.until_ms(), state.known(&plan, &[]).until_ms), (0, sent_at_ms));
    assert_eq!(state.dead_published_of(import.edge()), 0);
    let retired = |state: &State| state.sources[&import.edge()].age.after(sent_at_ms / 2).0;
    assert_eq!(retired(&state), 0);
    state.read((seconds(2), false), &plan, vec![brief(&import, 1, 0, 0)], None);
    assert_eq!(retired(&state), 2, "old events do not stay for the letter before them");
}
