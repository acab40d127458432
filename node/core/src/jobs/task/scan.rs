//! The scan of the batches that some slots hold.

use cortado_engine::stages::{Computed, Scan};
use cortado_engine::{Space, whole};
use cortado_protocol::SlotSet;

use crate::jobs::log::BoundPlan;
use crate::storage::reading::{Records, Stop, for_each};
use crate::storage::record::Located;

pub(super) fn scan(
    plan: &BoundPlan,
    slots: SlotSet,
    entries: &[Located],
    (records, space): (&dyn Records, &Space<'_>),
    float_sums: bool,
) -> Result<Computed, Stop> {
    let mut scan = Scan::new(&plan.stages());
    if float_sums {
        scan.plant_float_sums();
    }
    for_each(entries, records, |entry, of| {
        let Some(table) = entry.head.key.edge.as_table() else { return Ok(()) };
        for (slot, delta) in entry.deltas().filter(|(slot, _)| of.and(slots).contains(*slot)) {
            // Under older rules, each slot holds the deltas of the partition with its number.
            let deltas = if plan.plan.rules().stores_whole() {
                whole::unpack(&delta)?
            } else {
                vec![(slot, delta)]
            };
            for (partition, delta) in deltas {
                scan.add(table, (partition, &delta), space)?;
            }
        }
        records.takes(scan.bytes());
        Ok(())
    })?;
    Ok(Computed::Output(scan.finish(slots, space)?))
}
