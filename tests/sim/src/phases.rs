//! Aims faults at the phases of a meter's work, which the requests of its coordinator show.

use cortado_core::coordinator::{Destination, ShardRequest, ShardWork};
use cortado_protocol::frame;
use cortado_protocol::peer::{PeerMessage, Work};
use cortado_views::{FoldRequest, Scope};

use crate::event::Event;
use crate::scenario::{Fault, Strike};
use crate::world::World;

/// The one of [`Strike::PHASES`] that a message begins.
fn phase_of(message: &PeerMessage, tail: &[u8]) -> Option<&'static str> {
    Some(match message {
        PeerMessage::Work { work: Work::Direct, .. } => {
            match frame::from_postcard::<(FoldRequest, Destination)>(tail).ok()?.0.scope {
                Scope::New { .. } => "folding",
                Scope::Compact(_) => "packing",
                _ => "refolding",
            }
        }
        PeerMessage::Work { work: Work::Shards, .. } => {
            match frame::from_postcard::<ShardRequest>(tail).ok()?.work {
                ShardWork::Absorb { .. } => "absorbing",
                ShardWork::Merge(_, merge, _) if merge.heritage.is_some() => "replacing",
                ShardWork::Merge(..) => "merging",
                ShardWork::Sweep(..) => "sweeping",
                ShardWork::Page(..) | ShardWork::LookUps(..) | ShardWork::Baseline(..) => {
                    return None;
                }
            }
        }
        PeerMessage::Retire { .. } => "retiring",
        _ => return None,
    })
}

impl World {
    /// A message arrives. If it begins a phase, a cut isolates the coordinator, so that a second one begins. Other faults strike
    /// the node that is asked.
    pub(crate) fn strike_phase(
        &mut self,
        from: usize,
        to: usize,
        message: &PeerMessage,
        tail: &[u8],
    ) {
        if self.scenario.strikes.iter().any(|strike| Strike::PHASES.contains(&strike.stage))
            && let Some(phase) = phase_of(message, tail)
        {
            for Strike { fault, .. } in self.due_strikes(phase) {
                let (delay, aim) =
                    (self.delay(0, 5_000), if fault == Fault::CutOff { from } else { to });
                self.plan(delay, Event::Fault(fault, Some(aim)));
            }
        }
    }

    /// The number of nodes that coordinate a stream now.
    pub(crate) fn coordinators(&self) -> usize {
        self.inner_cores().filter(|core| !core.metrics().streams.is_empty()).count()
    }
}
