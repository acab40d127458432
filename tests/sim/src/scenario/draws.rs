//! Draws single properties of a scenario. Each has a generator of its own, so a change of one shifts no other.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::{Fault, Retention, Spilling, Strike};
use crate::scratch::BadScratch;

pub(super) fn beyond_end(seed: u64) -> f64 {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0xbe_0e4d);
    [0.0, 0.0, 0.0, 0.1][rng.random_range(0..4)]
}

pub(super) fn gray(seed: u64, nodes: usize) -> Vec<(Duration, Fault)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x6e_a11f);
    if nodes == 1 || !rng.random_bool(0.25) {
        return Vec::new();
    }
    let one = |rng: &mut StdRng| {
        let at = Duration::from_millis(rng.random_range(100..4_000));
        (at, Fault::GRAY[rng.random_range(0..Fault::GRAY.len())])
    };
    (0..rng.random_range(1..=3)).map(|_| one(rng)).collect()
}

pub(super) fn job_ttl(seed: u64) -> Option<Duration> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x7_71fe);
    let longest = [6_000, 30_000][rng.random_range(0..2)];
    rng.random_bool(0.25).then(|| Duration::from_millis(rng.random_range(3_000..longest)))
}

/// Every fourth cluster has zones.
pub(super) fn zones(seed: u64, nodes: usize) -> usize {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x20_e5);
    if nodes > 1 && rng.random_bool(0.25) { [2, 3, 3, 4][rng.random_range(0..4)] } else { 0 }
}

/// At once, after most restarts, or after all.
pub(super) fn rereplicate_after(seed: u64) -> Duration {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x5e_9a7e);
    Duration::from_secs([0, 3, 60][rng.random_range(0..3)])
}

/// A client that stops in the middle, often for longer than an upload may
/// keep its place.
pub(super) fn stop(seed: u64) -> Option<(usize, Duration)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x57_0b5e);
    let stop = (rng.random_range(0..12), Duration::from_millis(rng.random_range(500..40_000)));
    rng.random_bool(0.125).then_some(stop)
}

/// In every third run events are published.
pub(super) fn publishers(seed: u64) -> usize {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0xe_7e25);
    let publishers = rng.random_range(1..=4);
    if rng.random_range(0..3) == 0 { publishers } else { 0 }
}

/// Of every third stream that forgets by time publishers come and go.
pub(super) fn short(seed: u64) -> Option<usize> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x5_4027);
    let publishers = rng.random_range(6..=16);
    (rng.random_range(0..3) == 0).then_some(publishers)
}

/// Every second stream forgets, a third of them by bytes.
pub(super) fn retention(seed: u64) -> Retention {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x4e_7e27);
    match (rng.random_bool(0.5), rng.random_range(0..3)) {
        (false, _) => Retention::None,
        (true, 0) => Retention::Bytes,
        (true, _) => Retention::Time,
    }
}

/// Of every third stream some publishers never come back.
pub(super) fn leaving(seed: u64) -> (usize, usize) {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x1e_a7e5);
    let leaving = (rng.random_range(1..=2), rng.random_range(0..8));
    if rng.random_range(0..3) == 0 { leaving } else { (0, 0) }
}

/// Every third time publishers stand still, mostly for longer than the plan allows.
pub(super) fn rests(seed: u64) -> Option<(usize, Duration)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x4e_5757);
    let rests = (rng.random_range(0..10), Duration::from_millis(rng.random_range(3_000..15_000)));
    (rng.random_range(0..3) == 0).then_some(rests)
}

/// The schemas of every third stream change up to three times.
pub(super) fn schemas(seed: u64) -> Vec<Duration> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x5c_4e3a);
    if rng.random_range(0..3) != 0 {
        return Vec::new();
    }
    let at = |rng: &mut StdRng| Duration::from_millis(rng.random_range(500..6_000));
    let mut times: Vec<_> = (0..rng.random_range(1..=3)).map(|_| at(rng)).collect();
    times.sort_unstable();
    times
}

/// Of every third stream.
pub(super) fn wrong_clocks(seed: u64) -> bool {
    StdRng::seed_from_u64(seed ^ 0xc_10c6).random_range(0..3) == 0
}

/// Of every second stream, once or twice.
pub(super) fn replays(seed: u64) -> Vec<Duration> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x4e_91a7);
    let count = if rng.random() { rng.random_range(1..=2) } else { 0 };
    (0..count).map(|_| Duration::from_millis(rng.random_range(1_500..10_000))).collect()
}

/// In every second cluster, faults aim at stages.
pub(super) fn strikes(seed: u64, nodes: usize) -> Vec<Strike> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x57_a6e5);
    let count = if rng.random() { rng.random_range(1..=4) } else { 0 };
    let strike = |_| Strike {
        stage: Strike::STAGES[rng.random_range(0..Strike::STAGES.len())],
        after: rng.random_range(0..3),
        fault: Strike::FAULTS[rng.random_range(0..Strike::FAULTS.len())],
    };
    (0..count).map(strike).filter(|strike| nodes > 1 || strike.fault != Fault::Wipe).collect()
}

/// In every fourth cluster, jobs spill.
pub(super) fn spilling(seed: u64) -> Option<Spilling> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x5_b111);
    let (operators, output_part) = (rng.random_range(100..20_000), rng.random_range(100..1_000));
    let outputs = rng.random_range(100..4_000);
    (seed % 4 == 1).then_some(Spilling { operators, outputs, output_part })
}

/// In one of five clusters that spill, a node has bad scratch space.
pub(super) fn bad_scratch(seed: u64, nodes: usize) -> Option<(usize, BadScratch)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0xbad_5c4a);
    let bytes = rng.random_range(0..5_000);
    let bad =
        if rng.random() { BadScratch::Full(bytes) } else { BadScratch::Damaged(bytes as u64) };
    (seed % 20 == 5).then(|| (rng.random_range(0..nodes), bad))
}

/// Every fifth cluster is upgraded while it works.
pub(super) fn upgrade(seed: u64) -> Option<Duration> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x0b_94ade);
    let upgrade = Duration::from_millis(rng.random_range(100..5_000));
    rng.random_bool(0.2).then_some(upgrade)
}

/// The writers of every third run make snapshots and backups.
pub(super) fn moments(seed: u64) -> f64 {
    [0.0, 0.0, 0.15][StdRng::seed_from_u64(seed ^ 0xba_cc0b).random_range(0..3)]
}

pub(super) fn index(seed: u64) -> usize {
    if seed % 8 == 6 { 0 } else { 1 << 26 }
}

pub(super) fn task_ms(seed: u64) -> Option<u64> {
    (seed % 4 == 2).then_some([5, 50, 300][(seed / 4 % 3) as usize])
}

/// Jobs that a node gets done within a run if each task takes as long as it can.
const SLOW_JOBS: usize = 12;
/// Jobs that are done within a run if nodes take the batches of one at a time.
const SINGLE_JOBS: usize = 30;

/// Now and then many small jobs at once.
pub(super) fn many(seed: u64, nodes: usize) -> Option<(usize, usize)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x3a_17);
    let (clients, rows) = (rng.random_range(10..=100), rng.random_range(1..12));
    let most = match task_ms(seed) {
        _ if index(seed) == 0 => SINGLE_JOBS,
        Some(300) => nodes * SLOW_JOBS,
        _ => clients,
    };
    rng.random_bool(0.01).then_some((clients.min(most), rows))
}
