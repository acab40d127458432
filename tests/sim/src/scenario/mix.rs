//! Chooses the kind of run for a seed.

use cortado_protocol::limits;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::Scenario;
use super::draws::zones;

impl Scenario {
    /// The faults of a seed, and one job whose specification is near the limit of a frame: it has nearly as
    /// many files as a job may have, or few with long headers.
    #[must_use]
    pub fn large(seed: u64) -> Self {
        let filling_files = if seed.is_multiple_of(2) { limits::FILES - 10 } else { 40 };
        Self {
            filling_files,
            clients: 1,
            sessions: 0,
            publishers: 0,
            queues: None,
            crowded: None,
            ..Self::without_views(seed)
        }
    }

    /// A scenario drawn from a seed ("swarm testing", Groce et al., ISSTA 2012: each run has its own mix
    /// of faults, so that rare combinations come up).
    #[must_use]
    pub fn drawn(seed: u64) -> Self {
        // Primes, so that the choices are independent of those by other remainders.
        match (seed % 17, seed % 29) {
            (13 | 14, _) => Self::with_loss(seed),
            (_, 23..) => Self::with_views(seed),
            _ => Self::without_views(seed).with_writers(seed),
        }
    }

    /// What the simulator runs for a seed: a wrong clock, an outage, or the drawn scenario, perhaps in zones.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        if seed % 19 == 7 {
            return Self::with_wrong_clock(seed);
        }
        let drawn = Self::drawn(seed);
        let drawn = match seed % 7 {
            5 | 6 => drawn.with_phases_struck(seed),
            _ => drawn,
        };
        let drawn = if seed % 17 == 12 {
            Self::with_outage(seed)
        } else {
            Self { zones: zones(seed, drawn.nodes), ..drawn }.with_twins(seed)
        };
        if drawn.writers > 0 && seed % 5 < 2 { drawn.metered(seed) } else { drawn }
    }

    fn without_views(seed: u64) -> Self {
        let drawn = Self::base(seed).under_load(seed).with_sessions(seed);
        let is_light = drawn.publishers > 0 && drawn.crowded.is_none() && drawn.sync_ms <= 15;
        let bytes =
            [300, 600, 2 << 10, 2 << 20][StdRng::seed_from_u64(seed ^ 0x7a11).random_range(0..4)];
        let bytes = if drawn.lasting.is_some() { bytes.max(4 << 10) } else { bytes };
        Self { round_entry: is_light.then_some(bytes), ..drawn }
    }
}
