//! Scenarios with publishers.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::draws::short;
use super::{Fault, Lasting, Scenario, Strike, Views};

impl Scenario {
    /// The cluster, the faults and the publishers of a seed, and a stream with columns as the only work.
    #[must_use]
    pub fn with_views(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x71_e355);
        let base = Self::base(seed);
        let publishers = short(seed).filter(|_| base.short).unwrap_or(rng.random_range(1..=4));
        let mut drawn =
            Self { publishers, clients: 0, job_ttl: None, upgrade: None, ..base }.under_load(seed);
        let round_entry = [300, 1 << 10, 4 << 10, 2 << 20][rng.random_range(0..4)];
        // Each entry waits for a sync, and small ones would be fewer than the load needs.
        let is_heavy = drawn.crowded.is_some() || drawn.lasting.is_some();
        let round_entry = if is_heavy { 16 * round_entry } else { round_entry }.min(2 << 20);
        if round_entry < 64 << 10 {
            drawn.sync_ms = drawn.sync_ms.min(15);
        }
        let head_start = Duration::from_millis(rng.random_range(0..2_500));
        let pace = Duration::from_millis([0, 50, 200, 500][rng.random_range(0..4)]);
        let stretch = rng.random_range(1..=3);
        drawn.faults.iter_mut().for_each(|(at, _)| *at = head_start + *at * stretch);
        for strike in drawn.strikes.iter_mut().filter(|strike| strike.stage != "scan") {
            (strike.stage, strike.after) =
                (["fold_views", "publish"][rng.random_range(0..2)], rng.random_range(0..30));
        }
        Self {
            views: Some(Views { round_entry, head_start, pace }),
            changes: rng.random(),
            ..drawn
        }
    }

    /// The same if it has views, but some phases of their work lose a host or get a second coordinator.
    #[must_use]
    pub fn with_phases_struck(mut self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0xfa_5e5);
        if self.views.is_some() && self.steps.is_empty() {
            self.strikes.extend([Fault::Crash, Fault::CutOff].map(|fault| {
                let stage = Strike::PHASES[rng.random_range(0..Strike::PHASES.len())];
                Strike { stage, after: rng.random_range(0..3_u32).pow(3), fault }
            }));
        }
        self
    }

    /// The same with twins, if it has a stream on three nodes that lose no copies.
    pub(super) fn with_twins(self, seed: u64) -> Self {
        let mut faults = self
            .faults
            .iter()
            .map(|(_, fault)| fault)
            .chain(self.strikes.iter().map(|strike| &strike.fault));
        let keeps_copies = self.steps.is_empty()
            && !faults.any(|fault| {
                matches!(fault, Fault::Wipe | Fault::FlipBit | Fault::Join | Fault::Drain)
            });
        match self.publishers > 0 && self.nodes == 3 && keeps_copies && !self.absence {
            true => self.with(!seed, Fault::Twins, 2),
            false => self,
        }
    }

    /// The same with more load on its stream, now and then.
    pub(super) fn under_load(mut self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x10_aded);
        if self.publishers == 0 {
            return self;
        }
        if rng.random_range(0..4) == 0 {
            // No job fits such a fold.
            (self.clients, self.queues) = (0, None);
            // With a wrong clock all these events may be dead letters, more than a client gathers within a run.
            self.replays.retain(|_| !self.wrong_clocks);
            self.crowded = Some((rng.random_range(1..8) << 10, rng.random_range(8..64) << 10));
        }
        // A publisher whose clock is ahead would leave the lasting one behind.
        if !self.wrong_clocks && rng.random() {
            let pause = Duration::from_millis([0, 500, 3_000][rng.random_range(0..3)]);
            self.lasting =
                Some(if rng.random() { Lasting::Mixed } else { Lasting::Invalid(pause) });
            // A client would gather dead letters without end.
            self.replays.clear();
            // Entries of 1 KiB, one for each slow sync or round trip, would be fewer than the load needs.
            if self.crowded.is_some() {
                self.sync_ms = self.sync_ms.min(15);
                if self.lasting == Some(Lasting::Mixed) {
                    self.travel_us = self.travel_us.min(20_000);
                }
            }
            // With the absent node, these would be more than the cluster can bear.
            let loses_copies = |(_, fault): &(_, Fault)| {
                matches!(fault, Fault::Wipe | Fault::FlipBit | Fault::Drain)
            };
            self.absence = self.nodes >= 3 && !self.faults.iter().any(loses_copies) && rng.random();
        }
        self
    }
}
