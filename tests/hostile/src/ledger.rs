//! The contents of ledgers and of exchanges: deltas, whole batches, summaries, pieces, receipts.

use bytes::Bytes;
use cortado_engine::stages::{Computed, Deltas, Stages, compute, compute_all};
use cortado_engine::{Durability, FinalError, Mapped, Plan, Receipt, Space, SummaryFold, whole};
use cortado_protocol::{META_SLOT, Slot, SlotSet};

use crate::{Pieces, sample};

/// Input: a byte for the plan and the table, then a delta, a piece, or another of these.
pub fn check(bytes: &[u8]) {
    let mut pieces = Pieces::new(bytes);
    let choice = pieces.byte();
    let plan = sample::plan(choice);
    let table = usize::from(choice >> 1) % (plan.tables().len() + 1);
    feed(plan, table, pieces.rest());
}

fn feed(plan: &Plan, table: usize, bytes: &[u8]) {
    stages(plan, table, &Bytes::copy_from_slice(bytes));
    let mut summaries = SummaryFold::new(plan);
    if summaries.add(table, 0, bytes).is_ok() {
        let _ = summaries.rejects(table, &sample::spec());
        assert!(summaries.add(table, 0, bytes).is_err(), "a batch counts once");
    }
    if let Ok(receipt) = Receipt::parse(bytes) {
        let again = receipt.to_file();
        assert_eq!(Receipt::parse(&again.bytes).unwrap().to_file(), again);
    }
}

/// Takes the bytes for a whole batch, for a delta, and for a piece of each stage.
fn stages(plan: &Plan, table: usize, bytes: &Bytes) {
    let _ = whole::unpack(bytes);
    let (stages, all, space) = (Stages::new(plan, 1), SlotSet::first(1), Space::unlimited());
    for stage in 0..=stages.last() + 1 {
        let _ = compute(
            &stages,
            (stage, all),
            (vec![bytes.clone().into()], &Deltas::default()),
            &space,
        );
    }
    let mut scan = Deltas::default();
    scan.add(table, (Slot(0), bytes));
    if let Err(error @ FinalError::Exchange { .. }) = compute_all(&stages, &scan, &space) {
        panic!("a task refuses its own pieces: {error}");
    }
}

/// Deltas, whole batches and summaries of each table, a piece, and a receipt.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let (plan, space) = (sample::plan(0), Space::unlimited());
    let (mut samples, mut summaries) = (Vec::new(), SummaryFold::new(plan));
    let stages = Stages::new(plan, sample::SLOTS);
    let (mut scan, mut other) = (Deltas::default(), Deltas::default());
    for (table, deltas) in sample::deltas().into_iter().enumerate() {
        let whole = Mapped { deltas: deltas.clone(), identities: Vec::new(), rows: 0, rejected: 0 }
            .into_whole(Slot(0));
        samples.push([&[0], &whole.deltas[0].1[..]].concat());
        for (slot, delta) in deltas {
            samples.push([&[(table as u8) << 1], &delta[..]].concat());
            if slot == META_SLOT {
                summaries.add(table, 0, &delta).unwrap();
            } else {
                scan.add(table, (slot, &delta));
                other.add(table, (Slot(0), &delta));
            }
        }
    }
    let scanned =
        compute(&Stages::new(plan, 1), (0, SlotSet::first(1)), (Vec::new(), &other), &space);
    let Ok(Computed::Output(output)) = scanned else { panic!("the scan has an output") };
    let piece = output.piece(1, SlotSet::first(1));
    samples.push([&[0], &piece.read().unwrap()[..]].concat());
    let (durability, merged) =
        (Durability { replicas: 3, min_copies: 2 }, compute_all(&stages, &scan, &space).unwrap());
    let receipt =
        summaries.receipt(&sample::spec(), &[1; 5], durability, &[], &merged.scanned).unwrap();
    samples.push([&[0], &receipt.to_file().bytes[..]].concat());
    samples
}
