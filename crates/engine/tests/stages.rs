//! A task computes nothing of pieces that are not exactly its input.

use cortado_engine::stages::{Computed, Deltas, Stages, compute};
use cortado_engine::{COFFEE, FinalError, Plan, Run, Space};
use cortado_protocol::{META_SLOT, SlotSet};

use crate::support::{Ledger, Random, coffee, cut, ledger, stages};

const SLOTS: u8 = 4;

fn with_ledger(test: impl Fn(&Plan, &Ledger)) {
    let plan = Plan::parse(COFFEE).unwrap();
    let (spec, batches) = cut(&plan, SLOTS, &coffee::dataset(&mut Random(3), 300), 500);
    test(&plan, &ledger(&plan, &spec, &batches));
}

/// Meddles with the pieces of each stage in turn, and expects this problem.
fn assert_refused(expected: &str, meddle: impl Fn(&mut Vec<Run>)) {
    with_ledger(|plan, ledger| {
        let graph = Stages::new(plan, SLOTS);
        for stage in 1..=graph.last() {
            let at_stage = |reached, pieces: &mut Vec<Run>| {
                pieces.sort_by_key(Run::len);
                if reached == stage {
                    meddle(pieces);
                }
            };
            let merged =
                stages::run(plan, SLOTS, ledger, &Space::unlimited(), &mut Random(1), at_stage);
            let Err(FinalError::Exchange { to, problem, .. }) = merged else {
                panic!("{stage}: {merged:?}")
            };
            assert_eq!((to, problem), (graph.get(stage).unwrap().to_string(), expected));
        }
    });
}

#[test]
fn a_piece_is_missed_even_if_it_is_the_smallest() {
    assert_refused("a piece is missing", |pieces| drop(pieces.remove(0)));
}

#[test]
fn a_piece_counts_once() {
    assert_refused("a piece has come twice", |pieces| pieces.push(pieces[0].clone()));
}

#[test]
fn a_changed_byte_is_noticed() {
    assert_refused("a piece has other rows than were made", |pieces| {
        let mut bytes = pieces.pop().unwrap().read().unwrap().to_vec();
        *bytes.last_mut().unwrap() ^= 1;
        pieces.push(bytes.into());
    });
}

/// The merge reads a scan that is right, and later stages that go back to an attempt which lacked a batch.
#[test]
fn pieces_that_go_back_to_different_batches_are_refused() {
    with_ledger(|plan, ledger| {
        let (graph, all, space) =
            (Stages::new(plan, SLOTS), SlotSet::first(SLOTS.into()), Space::unlimited());
        let scan = |skipped: u64| {
            let mut scan = Deltas::default();
            for (slot, table, _, delta) in
                ledger.iter().filter(|entry| entry.0 != META_SLOT && entry.2 >= skipped)
            {
                scan.add(*table, (*slot, delta));
            }
            match compute(&graph, (0, all), (Vec::new(), &scan), &space).unwrap() {
                Computed::Output(output) => output,
                Computed::Merged(_) => panic!("it merges"),
            }
        };
        let mut outputs = vec![scan(1)];
        for stage in 1..=graph.last() {
            if stage == graph.last() {
                outputs[0] = scan(0);
            }
            let pieces = graph
                .inputs(stage)
                .iter()
                .map(|from| outputs[usize::from(*from)].piece(stage, all));
            match compute(&graph, (stage, all), (pieces.collect(), &Deltas::default()), &space) {
                Ok(Computed::Output(output)) => outputs.push(output),
                Ok(Computed::Merged(_)) => panic!("it merges"),
                Err(error) => assert!(
                    stage == graph.last()
                        && error.to_string().ends_with("made of different batches")
                ),
            }
        }
    });
}
