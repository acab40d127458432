//! Bytes from elsewhere are refused or harmless; nothing panics.

use crate::support::{FIRST_BATCH, Random, coffee, cut, ledger, rides};
use bytes::Bytes;
use cortado_engine::stages::{Deltas, Stages, compute, compute_all};
use cortado_engine::{COFFEE, DeltaError, Plan, Receipt, Space, SummaryFold, map_batch};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::{META_SLOT, Slot, SlotSet};
use proptest::prelude::*;

/// Passes the bytes to every decoder.
fn feed(plan: &Plan, bytes: &[u8]) {
    let (stages, space, delta) =
        (Stages::new(plan, 1), Space::unlimited(), Bytes::copy_from_slice(bytes));
    for table in 0..=plan.tables().len() {
        let mut scan = Deltas::default();
        scan.add(table, (Slot(0), &delta));
        let _ = compute_all(&stages, &scan, &space);
        let _ = SummaryFold::new(plan).add(table, 0, bytes);
    }
    assert!(
        compute(&stages, (1, SlotSet::first(1)), (vec![delta.into()], &Deltas::default()), &space)
            .is_err()
    );
    let _ = Receipt::parse(bytes);
}

fn plans() -> [Plan; 2] {
    [Plan::parse(COFFEE).unwrap(), Plan::parse(rides::PLAN).unwrap()]
}

fn header(table: u16) -> BatchHeader {
    BatchHeader { table, file: 9, first_line: u64::MAX, ..FIRST_BATCH }
}

proptest! {
    #[test]
    fn any_bytes_are_survived(bytes: Vec<u8>) {
        for plan in plans() {
            feed(&plan, &bytes);
        }
    }

    #[test]
    fn damaged_deltas_are_survived(seed: u64, damage in prop::collection::vec((any::<u16>(), any::<u8>()), 1..4)) {
        for (plan, dataset) in plans().into_iter().zip([coffee::dataset, rides::dataset]) {
            let (spec, batches) = cut(&plan, 3, &dataset(&mut Random(seed), 20), 500);
            for (.., delta) in ledger(&plan, &spec, &batches) {
                let mut bytes = delta.to_vec();
                for (at, byte) in &damage {
                    let at = usize::from(*at) % bytes.len();
                    bytes[at] = *byte;
                }
                feed(&plan, &bytes);
                feed(&plan, &delta[..usize::from(damage[0].0) % delta.len()]);
            }
        }
    }

    #[test]
    fn any_payload_is_mapped(payload: Vec<u8>, text in "[a1,.\"\n\r-]{0,80}", fields in 0usize..3) {
        for plan in plans() {
            for table in 0..plan.tables().len() {
                let names = plan.tables()[table].columns.iter().map(|c| c.name.clone());
                let names: Vec<_> = if fields == 0 { Vec::new() } else { names.collect() };
                let layout = plan.bind_header(table, &names).unwrap();
                for payload in [&payload[..], text.as_bytes()] {
                    let mapped = map_batch(&plan, 7, &layout, &header(table as u16), payload).unwrap();
                    prop_assert!(mapped.rejected <= mapped.rows);
                    prop_assert_eq!(mapped.deltas.last().unwrap().0, META_SLOT);
                    let stages = Stages::new(&plan, 7);
                    let mut scan = Deltas::default();
                    let mut summaries = SummaryFold::new(&plan);
                    for (slot, delta) in &mapped.deltas {
                        if *slot == META_SLOT {
                            summaries.add(table, 0, delta).unwrap();
                        } else {
                            scan.add(table, (*slot, delta));
                        }
                    }
                    compute_all(&stages, &scan, &Space::unlimited()).unwrap();
                }
            }
        }
    }

    #[test]
    fn any_text_is_a_plan_or_a_complaint(text in "\\PC{0,200}", at in 0usize..3000, len in 0usize..40) {
        let _ = Plan::parse(&text);
        let start = (0..=at.min(COFFEE.len())).rev().find(|at| COFFEE.is_char_boundary(*at)).unwrap();
        let end = (start..=(start + len).min(COFFEE.len())).rev().find(|at| COFFEE.is_char_boundary(*at)).unwrap();
        let _ = Plan::parse(&format!("{}{}", &COFFEE[..start], &COFFEE[end..]));
        let _ = Plan::parse(&format!("{}{text}{}", &COFFEE[..start], &COFFEE[end..]));
    }
}

#[test]
fn no_summary_counts_twice() {
    let plan = Plan::parse(COFFEE).unwrap();
    let layout = plan.bind_header(3, &[]).unwrap();
    let delta = map_batch(&plan, 1, &layout, &header(3), b"").unwrap().deltas.remove(0).1;
    let mut summaries = SummaryFold::new(&plan);
    summaries.add(3, 0, &delta).unwrap();
    assert_eq!(summaries.add(3, 0, &delta), Err(DeltaError::Twice(0)));
    assert!(summaries.add(0, 0, &delta).is_err(), "another table");
}
