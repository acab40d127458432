//! The contents of ledgers and the outputs of slots: deltas, summaries, rows, receipts.

use bytes::Bytes;
use cortado_engine::stages::{Computed, Scan, Stages, compute};
use cortado_engine::{
    Durability, Final, FinalError, FinalStep, LookupFold, Plan, Receipt, Report, Run, SlotFold,
    Space, SummaryFold, whole,
};
use cortado_protocol::{META_SLOT, Slot, SlotSet};

use crate::{Pieces, sample};

/// Input: a byte for the plan and the table, then a delta, an output, or another of these.
pub fn check(bytes: &[u8]) {
    let mut pieces = Pieces::new(bytes);
    let choice = pieces.byte();
    let plan = sample::plan(choice);
    let table = usize::from(choice >> 1) % (plan.tables().len() + 1);
    feed(plan, table, pieces.rest());
}

fn feed(plan: &Plan, table: usize, bytes: &[u8]) {
    let mut fold = SlotFold::new(plan);
    if fold.add(table, bytes).is_ok() {
        // The output of a slot must be accepted.
        let output = fold.finish(&Space::unlimited()).unwrap();
        finish(plan, output.clone(), &[0]).unwrap();
        let _ = finish(plan, output, bytes);
    }
    stages(plan, table, &Bytes::copy_from_slice(bytes));
    let mut lookup = LookupFold::new(plan, table, vec![bytes.to_vec(), vec![0, 2], vec![14]]);
    if lookup.add(bytes).is_ok() {
        let _ = lookup.finish(&Space::unlimited());
    }
    let mut summaries = SummaryFold::new(plan);
    if summaries.add(table, 0, bytes).is_ok() {
        let _ = summaries.rejects(table, &sample::spec());
        assert!(summaries.add(table, 0, bytes).is_err(), "a batch counts once");
    }
    let _ = finish(plan, bytes.to_vec().into(), &[0]);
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
        let _ = compute(&stages, (stage, all), vec![bytes.clone().into()], &space);
    }
    let mut scan = Scan::new(&stages);
    let scanned = scan.add(table, (Slot(0), bytes), &space).and_then(|()| scan.finish(all, &space));
    let mut outputs: Vec<_> = scanned.into_iter().collect();
    while let stage @ 1.. = outputs.len() as u8 {
        let pieces =
            stages.inputs(stage).iter().map(|from| outputs[usize::from(*from)].piece(stage, all));
        match compute(&stages, (stage, all), pieces.collect(), &space) {
            Ok(Computed::Output(output)) => outputs.push(output),
            Err(error @ FinalError::Exchange { .. }) => {
                panic!("a task refuses its own pieces: {error}")
            }
            Ok(Computed::Merged(_)) | Err(_) => break,
        }
    }
}

/// The reports for this output of the only slot, and these rows for all lookups.
pub(crate) fn finish(plan: &Plan, output: Run, rows: &[u8]) -> Result<Vec<Report>, FinalError> {
    let mut last = Final::new(plan, 1);
    last.add(Slot(0), output)?;
    loop {
        let requests = match last.next(&Space::unlimited())? {
            FinalStep::Done(reports) => return Ok(reports),
            FinalStep::Lookup(requests) => requests,
        };
        for request in requests {
            last.add_rows(request.table, Slot(0), rows.to_vec().into())?;
        }
    }
}

/// Deltas and summaries of each table, outputs of slots, and a receipt.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let plan = sample::plan(0);
    let (mut samples, mut summaries) = (Vec::new(), SummaryFold::new(plan));
    let mut folds: Vec<_> = (0..sample::SLOTS).map(|_| SlotFold::new(plan)).collect();
    for (table, deltas) in sample::deltas().into_iter().enumerate() {
        for (slot, delta) in deltas {
            samples.push([&[(table as u8) << 1], &delta[..]].concat());
            if slot == META_SLOT {
                summaries.add(table, 0, &delta).unwrap();
            } else {
                folds[usize::from(slot.0)].add(table, &delta).unwrap();
            }
        }
    }
    let mut last = Final::new(plan, usize::from(sample::SLOTS));
    for (slot, fold) in (0..sample::SLOTS).map(Slot).zip(folds) {
        let output = fold.finish(&Space::unlimited()).unwrap();
        samples.push([&[0], &output.read().unwrap()[..]].concat());
        last.add(slot, output).unwrap();
    }
    let durability = Durability { replicas: 3, min_copies: 2 };
    let receipt =
        summaries.receipt(&sample::spec(), &[1; 5], durability, &[], last.folded()).unwrap();
    samples.push([&[0], &receipt.to_file().bytes[..]].concat());
    samples
}
