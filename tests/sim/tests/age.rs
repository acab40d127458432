//! A core must not grow with the age of a stream. The heap that it gives back when it is dropped covers all its
//! collections.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use sim::{Retention, Scenario, Views, World};

/// The bytes of all cores after so many seconds, in which two publishers a second come and go.
fn bytes_at(seed: u64, retention: Retention, seconds: u64) -> i64 {
    let views =
        Some(Views { round_part: 4 << 10, head_start: Duration::ZERO, pace: Duration::ZERO });
    let scenario = Scenario {
        publishers: 2 * seconds as usize + 10,
        short: true,
        views,
        retention,
        ..Scenario::calm(3, 0)
    };
    let cores = World::new(seed, scenario).cores_at(Duration::from_secs(seconds)).unwrap();
    -allocation_counter::measure(|| drop(cores)).bytes_current
}

#[test]
fn cores_do_not_grow_with_the_age_of_a_stream() {
    let (young, old) = (bytes_at(1, Retention::Time, 60), bytes_at(1, Retention::Time, 240));
    assert!(young > 0 && old < young + young / 4, "{young} bytes, and {old} at four times the age");
}
