//! Which batches of a job a slot holds, if they are stored whole.

use cortado_protocol::job::JobSpec;
use cortado_protocol::limits::BATCHES;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::{Coverage, SlotSet, home_slot};

use crate::storage::ledger::index::JobIndex;

/// The wanted batches that have their home in a wanted slot, and are not held there. Pending records count as held.
pub(crate) fn missing(
    spec: &JobSpec,
    held: Option<&JobIndex>,
    wanted: &[EdgeCoverage],
) -> Vec<EdgeCoverage> {
    let (slots, mut all) = (u64::from(spec.slots), Vec::new());
    for EdgeCoverage { edge, slots: of, coverage: numbers } in wanted {
        let Some(table) = edge.as_table() else { continue };
        let (held, end) = (held.and_then(|held| held.edge(*edge)), numbers.end().min(BATCHES));
        for first in 0..slots.min(end) {
            let home = home_slot(spec.job, table as u16, first, spec.slots);
            let lacks = |number: &u64| {
                numbers.contains(*number)
                    && held.is_none_or(|held| !held.slots(*number, false).contains(home))
            };
            let mut coverage = Coverage::default();
            if of.contains(home) {
                for number in (first..end).step_by(slots as usize).filter(lacks) {
                    coverage.insert(number);
                }
            }
            if !coverage.is_empty() {
                all.push(EdgeCoverage { edge: *edge, slots: SlotSet::one(home), coverage });
            }
        }
    }
    all
}
