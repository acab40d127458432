//! For each planted bug, a scenario in which the bug does harm under many seeds.

use std::time::Duration;

use cortado_core::PlantedBug;

use crate::loss::{Loss, Step};
use crate::scenario::{Fault, Scenario, Views};

/// A scenario that shows this bug if it is planted, and passes otherwise.
#[must_use]
pub fn aimed_at(bug: PlantedBug, seed: u64) -> Scenario {
    let ms = Duration::from_millis;
    let jobs = Scenario { begin: ms(3_000)..ms(3_500), ..Scenario::calm(5, 2) };
    let stream = Scenario { publishers: 4, ..Scenario::calm(3, 0) };
    let every = |pause: u64, count: u64, fault| {
        Vec::from_iter((0..count).map(|nth| (ms(3_500 + nth * pause), fault)))
    };
    match bug {
        PlantedBug::AcknowledgeBeforeFsync
        | PlantedBug::FloatSums
        | PlantedBug::LosePiece
        | PlantedBug::RepeatPiece => jobs,
        PlantedBug::SkipDuplicateCheck => Scenario { repeats: 0.5, ..jobs },
        PlantedBug::DropCancel => Scenario { cancels: 2, ..jobs },
        // New owners lack the first batches.
        PlantedBug::ForgetHandoff => {
            Scenario { faults: every(100, 4, Fault::Join), travel_us: 20_000, ..jobs }
        }
        // Owners refuse batches, which others store in their place.
        PlantedBug::FinishWithGap => {
            Scenario { upload: ms(3_000), faults: every(500, 6, Fault::FullDisk), ..jobs }
        }
        // Disks are slow, so the first copy's disk is replaced before the second copy is written.
        PlantedBug::CountLostCopies => {
            let faults = every(300, 30, Fault::Wipe);
            Scenario { nodes: 3, clients: 3, upload: ms(6_000), sync_ms: 1_500, faults, ..jobs }
        }
        // The peers take a new process for the old one, and never refill it.
        PlantedBug::ReuseNumbers => {
            Scenario { nodes: 3, upload: ms(2_000), faults: every(1_500, 2, Fault::Wipe), ..jobs }
        }
        // A node that is cut off sees no sign of life of an upload that goes on.
        PlantedBug::ExpireAlone => {
            let faults = every(3_000, 4, Fault::Cut);
            Scenario { job_ttl: Some(ms(3_000)), upload: ms(15_000), faults, ..jobs }
        }
        // Publishers bring events of windows that are published already.
        PlantedBug::DropLate | PlantedBug::IgnoreTouches => {
            Scenario { publishers: 16, begin: ms(3_000)..ms(40_000), ..stream }
        }
        PlantedBug::IgnoreDisplaced | PlantedBug::SkipBarrier => {
            let views = Views { round_entry: 2 << 20, head_start: ms(2_000), pace: ms(200) };
            Scenario { views: Some(views), travel_us: 20_000, ..stream }
        }
        PlantedBug::TrustOwnCopy => {
            let views = Views { round_entry: 2 << 20, head_start: ms(2_000), pace: ms(1_000) };
            Scenario { views: Some(views), faults: every(4_500, 3, Fault::Twins), ..stream }
        }
        // A node that is cut off answers from the tables that it has seen last.
        PlantedBug::StaleRead => Scenario {
            sessions: 4,
            writers: 4,
            clients: 0,
            faults: every(400, 8, Fault::CutData),
            ..jobs
        },
        // Some writers commit while the answer of a round waits for its thread.
        PlantedBug::JoinEarlierRound => Scenario { sessions: 8, writers: 8, clients: 0, ..jobs },
        PlantedBug::CollectListed => Scenario { sessions: 2, writers: 2, clients: 0, ..jobs },
        // Two owners of a slot die in turn, and new copies take long.
        PlantedBug::EarlyOut => {
            let mut steps = vec![
                Step::BeginClients,
                Step::BeginClient(1),
                Step::Wait(ms(4_000)),
                Step::SlowFetches(ms(20_000)),
            ];
            steps.extend([
                Step::Lose(0),
                Step::AwaitOut(0),
                Step::Lose(1),
                Step::AwaitOut(1),
                Step::BeginClient(2),
                Step::EndOutage,
            ]);
            Scenario { nodes: 5, publishers: 3, rereplicate_after: Duration::ZERO, steps, ..stream }
        }
        PlantedBug::RefillByTime => Scenario::losing(seed, Loss::SlowRefill, 3),
        PlantedBug::KeepTombstonesBack => Scenario::losing(seed, Loss::OneAfterAnother, 3),
        PlantedBug::TrustOldCopy => Scenario::losing(seed, Loss::WentBackwards, 3),
    }
}
