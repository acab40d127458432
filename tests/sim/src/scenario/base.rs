//! The cluster, the network and the faults of a seed.

use std::time::Duration;

use cortado_protocol::Rules;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::{Fault, Retention, Scenario, draws};

impl Scenario {
    /// What all drawn scenarios start from.
    pub(super) fn base(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0xd1a1_5eed);
        let nodes = rng.random_range(1..=9);
        let mut kinds: Vec<_> = Fault::ALL.into_iter().filter(|_| rng.random_bool(0.4)).collect();
        // No other disk has a second copy there.
        kinds.retain(|kind| nodes > 1 || !matches!(kind, Fault::Wipe | Fault::FlipBit));
        // Often few kinds at the busiest time: what goes wrong together finds most.
        let (least, until_ms) = if rng.random_bool(0.4) {
            kinds.shuffle(rng);
            kinds.truncate(2);
            (6, 1_500)
        } else {
            (0, 4_000)
        };
        let count = if kinds.is_empty() { 0 } else { rng.random_range(least..12) };
        let mut faults = Vec::new();
        for _ in 0..count {
            let at = Duration::from_millis(rng.random_range(100..until_ms));
            faults.push((at, kinds[rng.random_range(0..kinds.len())]));
        }
        faults.extend(draws::gray(seed, nodes));
        let datagram_loss = [0.0, 0.02, 0.1, 0.3][rng.random_range(0..4)];
        let repeats = [0.0, 0.0, 0.05, 0.5][rng.random_range(0..4)];
        let travel_us = [3_000, 3_000, 20_000, 100_000][rng.random_range(0..4)];
        let (clients, rows) = draws::many(seed, nodes).unwrap_or((rng.random_range(1..=3), 400));
        let cancels = usize::from(rng.random_bool(0.2));
        let sync_ms = [5, 15, 60, 300][rng.random_range(0..4)];
        let beyond_end = draws::beyond_end(seed);
        let job_ttl = draws::job_ttl(seed);
        // An upload that outlasts the time to live is alive all the same.
        let longest = Duration::from_secs(20);
        let upload = job_ttl.map_or(Duration::ZERO, |ttl| (2 * ttl).min(longest));
        let calm = Self::calm(nodes, clients);
        let short = draws::short(seed).filter(|_| draws::retention(seed) == Retention::Time);
        let publishers = match draws::publishers(seed) {
            _ if job_ttl.is_some() => 0,
            0 => 0,
            drawn => short.unwrap_or(drawn),
        };
        Self {
            beyond_end,
            job_ttl,
            spilling: draws::spilling(seed),
            bad_scratch: draws::bad_scratch(seed, nodes),
            task_bytes: [16, 128, 1_024, 512 << 10][(seed / 4 % 4) as usize],
            strikes: draws::strikes(seed, nodes),
            // A few entries of the simulated datasets.
            queues: (seed % 8 == 3).then_some(16 << 10),
            index: draws::index(seed),
            idle_logs: if seed.is_multiple_of(7) { 0.1 } else { 0.0 },
            rows,
            publishers,
            short: short.is_some(),
            retention: draws::retention(seed),
            leaving: draws::leaving(seed),
            rests: draws::rests(seed),
            schemas: draws::schemas(seed),
            wrong_clocks: draws::wrong_clocks(seed),
            running_clocks: StdRng::seed_from_u64(seed ^ 0x7_1c5).random_bool(0.5),
            replays: draws::replays(seed),
            stop: draws::stop(seed),
            upgrade: draws::upgrade(seed),
            old_rules: [Rules::V2, Rules::V1, Rules::V3][seed as usize % 3],
            task_ms: draws::task_ms(seed),
            rereplicate_after: draws::rereplicate_after(seed),
            upload,
            datagram_loss,
            repeats,
            travel_us,
            sync_ms,
            faults,
            cancels,
            ..calm
        }
    }
}
