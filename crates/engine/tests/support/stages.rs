//! The stages of a job, with partitions that share tasks at random.

use cortado_engine::stages::{Computed, Deltas, Merged, Output, Stages, compute};
use cortado_engine::{FinalError, Plan, Run, Space};
use cortado_protocol::{META_SLOT, Slot, SlotSet};

use super::{Ledger, Random};

/// Divides all partitions among up to four tasks.
fn tasks(slots: u8, random: &mut Random) -> Vec<SlotSet> {
    let mut tasks = vec![SlotSet::EMPTY; 1 + random.below(4) as usize];
    for partition in (0..slots).map(Slot) {
        let task = random.below(tasks.len() as u64) as usize;
        tasks[task].insert(partition);
    }
    tasks.retain(|task| !task.is_empty());
    tasks
}

/// Computes all stages. `meddle` gets the number of each task's stage, and its pieces.
pub(crate) fn run(
    plan: &Plan,
    slots: u8,
    ledger: &Ledger,
    space: &Space<'_>,
    random: &mut Random,
    mut meddle: impl FnMut(u8, &mut Vec<Run>),
) -> Result<Merged, FinalError> {
    let (stages, mut outputs) = (Stages::new(plan, slots), Vec::<(u8, Output)>::new());
    for stage in 0.. {
        let all = if stage == stages.last() {
            vec![SlotSet::first(slots.into())]
        } else {
            tasks(slots, random)
        };
        for task in all {
            let inputs = outputs.iter().filter(|(from, _)| stages.inputs(stage).contains(from));
            let mut pieces: Vec<_> = inputs.map(|(_, output)| output.piece(stage, task)).collect();
            random.shuffle(&mut pieces);
            meddle(stage, &mut pieces);
            let mut deltas = Deltas::default();
            for (partition, table, number, delta) in
                ledger.iter().filter(|(slot, ..)| *slot != META_SLOT)
            {
                if task.contains(Slot((number % u64::from(slots)) as u8)) {
                    deltas.add(*table, (*partition, delta));
                }
            }
            match compute(&stages, (stage, task), (pieces, &deltas), space)? {
                Computed::Output(output) => outputs.push((stage, output)),
                Computed::Merged(merged) => return Ok(merged),
            }
        }
    }
    unreachable!("the last stage merges")
}
