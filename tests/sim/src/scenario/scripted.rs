//! Scenarios that follow the steps of a loss or of an outage.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::draws::{leaving, rereplicate_after, retention};
use super::{Fault, Scenario, Views};
use crate::loss::{self, Loss};
use crate::outage::Outage;

impl Scenario {
    /// Three sessions of SQL, and nothing goes wrong but this loss.
    #[must_use]
    pub fn losing(seed: u64, loss: Loss, nodes: usize) -> Self {
        let steps = loss.steps(&mut StdRng::seed_from_u64(seed ^ 0x57_e955), nodes);
        Self { sessions: 3, steps, ..Self::calm(nodes, 0) }
    }

    /// Sessions or a stream on one node, which becomes three and then loses a disk.
    #[must_use]
    pub fn growing(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x6_7065);
        let drawn = Self { steps: loss::after_growth(rng), ..Self::calm(1, 0) };
        if rng.random_bool(0.4) {
            return Self { sessions: 3, ..drawn }.with_writers(seed);
        }
        let (head_start, pace) = (Duration::ZERO, Duration::from_millis(200));
        let views =
            rng.random_bool(0.7).then_some(Views { round_entry: 2 << 20, head_start, pace });
        Self { publishers: 3, views, retention: retention(seed), ..drawn }
    }

    /// A loss under sessions or a stream. In every second run, some faults of the seed come among its steps.
    #[must_use]
    pub fn with_loss(seed: u64) -> Self {
        if matches!(seed % 11, 4 | 6) {
            return Self::growing(seed);
        }
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x10_55e5);
        let loss = Loss::ALL[rng.random_range(0..Loss::ALL.len())];
        let mut drawn = Self::losing(seed, loss, [3, 3, 3, 4, 5][rng.random_range(0..5)]);
        let base = Self::base(seed);
        (drawn.repeats, drawn.rereplicate_after) = (base.repeats, base.rereplicate_after);
        // Further faults could keep the peers from seeing the later state.
        if loss != Loss::WentBackwards && rng.random() {
            let whole = loss::duration(&drawn.steps);
            let spread = |(_, fault)| (whole.mul_f64(rng.random()), fault);
            drawn.faults = base.faults.into_iter().take(4).map(spread).collect();
            (drawn.travel_us, drawn.sync_ms) = (base.travel_us, base.sync_ms);
        }
        if rng.random_bool(0.6) {
            return Self { job_ttl: base.job_ttl, ..drawn }.with_writers(seed);
        }
        let (head_start, pace) = (Duration::ZERO, Duration::from_millis(200));
        let views =
            rng.random_bool(0.7).then_some(Views { round_entry: 2 << 20, head_start, pace });
        let Self { retention, leaving, .. } = base;
        Self { sessions: 0, publishers: 3, views, retention, leaving, ..drawn }
    }

    /// Sessions or a stream, and nothing goes wrong but this outage.
    #[must_use]
    pub fn in_outage(seed: u64, outage: Outage) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x0a_7a6e);
        let nodes = rng.random_range(5..=7);
        let zones = if outage == Outage::Zone || rng.random_bool(0.3) { 3 } else { 0 };
        let rereplicate_after = match outage {
            Outage::Zone => rereplicate_after(seed),
            _ => Duration::from_secs(rng.random_range(0..3)),
        };
        let drawn = Self {
            zones,
            rereplicate_after,
            steps: outage.steps(rng, nodes),
            ..Self::calm(nodes, 0)
        };
        if rng.random_bool(0.3) {
            return Self { sessions: 3, ..drawn }.with_writers(seed);
        }
        let (round_entry, pace) = (
            [4 << 10, 2 << 20][rng.random_range(0..2)],
            Duration::from_millis(rng.random_range(200..1_500)),
        );
        let views =
            rng.random_bool(0.7).then_some(Views { round_entry, head_start: Duration::ZERO, pace });
        Self { publishers: 3, views, retention: retention(seed), leaving: leaving(seed), ..drawn }
    }

    /// An outage, among those faults of the seed that leave the members and their disks as they are.
    #[must_use]
    pub fn with_outage(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x0a_fa17);
        let Self { mut faults, repeats, travel_us, .. } = Self::base(seed);
        faults.retain(|(_, fault)| {
            !matches!(fault, Fault::Wipe | Fault::FlipBit | Fault::Drain | Fault::Join)
        });
        faults.truncate(4);
        faults
            .iter_mut()
            .for_each(|(at, _)| *at = Duration::from_millis(rng.random_range(1_000..25_000)));
        Self {
            faults,
            repeats,
            travel_us,
            ..Self::in_outage(seed, Outage::ALL[rng.random_range(0..Outage::ALL.len())])
        }
    }
}
