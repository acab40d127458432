//! Scenarios with sessions of SQL.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::draws::moments;
use super::{Fault, Scenario, Strike, WrongClock};
use crate::sql::Metering;

impl Scenario {
    /// Whether a stream may refuse the events of a session for its clock.
    pub(crate) fn has_clock_jumps(&self) -> bool {
        self.faults.iter().any(|(_, fault)| *fault == Fault::ClockJump)
    }

    /// The cluster and the faults of a seed, and writers of tables and streams as the only work.
    #[must_use]
    pub fn with_metering(seed: u64) -> Self {
        let writers = 2 + seed as usize % 3;
        Self { sessions: writers, writers, clients: 0, publishers: 0, ..Self::base(seed) }
            .metered(seed)
    }

    /// The cluster and the faults of a seed, and grants as the only work.
    #[must_use]
    pub fn with_grants(seed: u64) -> Self {
        let (upgrade, steps) = (None, Vec::new());
        Self {
            grants: true,
            clients: 0,
            publishers: 0,
            upgrade,
            steps,
            job_ttl: None,
            bad_scratch: None,
            ..Self::base(seed)
        }
    }

    /// The cluster and the faults of a seed, and events without times as the only work. No clock jumps, since their
    /// times are checked.
    #[must_use]
    pub fn with_arrivals(seed: u64) -> Self {
        let mut scenario = Self { grants: false, arrivals: true, ..Self::with_grants(seed) };
        scenario.faults.retain(|(_, fault)| *fault != Fault::ClockJump);
        scenario
    }

    /// The faults of a seed, and a client whose sessions break.
    #[must_use]
    pub fn with_moves(seed: u64) -> Self {
        Self { grants: false, moves: true, ..Self::with_grants(seed) }
    }

    /// The faults of a seed in a cluster of at least three nodes, of which one has a wrong clock. All others are right, and no
    /// node leaves, so that they stay a majority.
    #[must_use]
    pub fn with_wrong_clock(seed: u64) -> Self {
        let mut drawn = (0..).map(|more| Self::with_arrivals(seed.wrapping_add(more << 40)));
        let mut scenario = drawn.find(|drawn| drawn.nodes >= 3).expect("the seeds do not end");
        scenario.faults.retain(|(_, fault)| *fault != Fault::Drain);
        scenario.strikes.retain(|strike| strike.fault != Fault::Drain);
        let wrong_clock = Some(WrongClock::drawn(seed, scenario.nodes));
        Self { arrivals: false, wrong_clock, ..scenario }
    }

    /// The same with streams for its writers.
    pub(super) fn metered(mut self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x3e_7e12);
        let (retires, transactions) = (rng.random(), rng.random_range(4..=8));
        if self.steps.is_empty() {
            // The streams are created first.
            let later = Duration::from_millis(rng.random_range(0..8_000));
            let times = self.faults.iter_mut().map(|(at, _)| at);
            times.chain(self.upgrade.as_mut()).for_each(|at| *at += later);
            let cut = Strike { stage: "open", after: rng.random_range(0..4), fault: Fault::CutOff };
            self.strikes.extend(rng.random_bool(0.5).then_some(cut));
        }
        let metering = Some(Metering { retires, transactions });
        Self {
            metering,
            constraints: seed.is_multiple_of(3),
            moments: moments(seed),
            bad_calls: rng.random_bool(0.6),
            // Its views then take many pages, so their hosts scan them.
            round_entry: self.round_entry.or(rng.random_bool(0.4).then_some(512)),
            job_ttl: None,
            ..self
        }
    }

    /// The same with sessions of SQL in place of most jobs, in every second run without a stream.
    pub(super) fn with_sessions(mut self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x5_91);
        if self.publishers > 0 || self.clients > 3 || rng.random() {
            return self;
        }
        (self.sessions, self.clients) = (rng.random_range(1..=4), rng.random_range(0..=1));
        if rng.random() {
            // They create their first table at the same moment.
            let at = Duration::from_millis(rng.random_range(500..3_000));
            self.begin = at..at + Duration::from_millis(20);
        }
        // Sessions take longer than jobs.
        let stretch = rng.random_range(1..=4);
        self.faults.iter_mut().for_each(|(at, _)| *at *= stretch);
        self.strikes
            .iter_mut()
            .filter(|strike| strike.stage == "top")
            .for_each(|strike| strike.stage = "window");
        self
    }

    /// The same with writers among its sessions, in two of three runs.
    pub(super) fn with_writers(self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x3217_e125);
        let writers = match rng.random_range(0..6) {
            0 | 1 => 0,
            3.. => self.sessions,
            _ => self.sessions / 2,
        };
        let hesitates = rng.random_bool(if self.steps.is_empty() { 0.2 } else { 0.6 });
        Self {
            writers,
            moments: moments(seed),
            hesitation: hesitates.then_some(Duration::from_secs(25)),
            ..self
        }
    }
}
