//! Divides the memory for computed texts among the projections of a plan. Each of them keeps its texts while the
//! operators behind it run, and the table of a join keeps them longer.

use crate::chunk::ROW_BYTES;
use crate::dataflow::{Dataflow, Does, Sends};
use crate::operators::expressions::Expressions;

/// For all projections that make texts.
const ALL_BYTES: usize = 4 * ROW_BYTES;
/// The least share. It holds the longest record of a file, and a changed copy.
const LEAST_BYTES: usize = 2 * cortado_protocol::limits::RECORD_BYTES;

pub(super) fn divide(dataflow: &mut Dataflow) {
    let operators =
        dataflow.fragments.iter_mut().filter_map(|fragment| match &mut fragment.sends {
            Sends::Hashed(operator, _)
            | Sends::Broadcast(operator)
            | Sends::Groups(operator, ..)
            | Sends::GroupingSets(operator, ..)
            | Sends::Lines(operator, _) => Some(operator),
            Sends::Keys(_) | Sends::Same(_) | Sends::MappedGroups(..) => None,
        });
    let (mut open, mut makers): (Vec<_>, Vec<&mut [Expressions]>) =
        (operators.collect(), Vec::new());
    while let Some(operator) = open.pop() {
        match &mut operator.does {
            Does::Values(rows) => makers.push(rows),
            Does::Project(input, _, computed) => {
                makers.push(std::slice::from_mut(computed));
                open.push(input);
            }
            Does::Pick(input, _)
            | Does::Filter(input, ..)
            | Does::Bloom(input, ..)
            | Does::BroadcastJoin { probing: input, .. }
            | Does::Expand(input, ..)
            | Does::LocalGroups(input, ..)
            | Does::Window(input, _)
            | Does::Top(input, _) => open.push(input),
            Does::Union(inputs) => open.extend(inputs),
            Does::Recursive(inputs, _) | Does::LocalJoin { inputs, .. } => {
                open.extend(inputs.iter_mut())
            }
            _ => {}
        }
    }
    makers.retain(|maker| maker.iter().any(Expressions::makes_texts));
    let share = (ALL_BYTES / makers.len().max(1)).clamp(LEAST_BYTES, ROW_BYTES);
    makers.into_iter().flatten().for_each(|expressions| expressions.text_bytes = share);
}
