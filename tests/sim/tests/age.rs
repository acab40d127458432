//! A core must not grow with the age of a stream. The heap that it gives back when it is dropped covers all its
//! collections.

use std::time::Duration;

use sim::{Retention, Scenario, Views, World};

/// The bytes of all cores after so many seconds, in which two publishers a second come and go.
fn bytes_at(seconds: u64, has_views: bool) -> i64 {
    let views = has_views.then_some(Views {
        round_entry: 4 << 10,
        head_start: Duration::ZERO,
        pace: Duration::ZERO,
    });
    let scenario = Scenario {
        publishers: 2 * seconds as usize + 10,
        short: true,
        round_entry: Some(4 << 10),
        views,
        retention: Retention::Time,
        ..Scenario::calm(3, 0)
    };
    let cores = World::new(1, scenario).cores_at(Duration::from_secs(seconds)).unwrap();
    -allocation_counter::measure(|| drop(cores)).bytes_current
}

#[test]
fn cores_do_not_grow_with_the_age_of_a_stream() {
    for has_views in [true, false] {
        let (young, old) = (bytes_at(150, has_views), bytes_at(450, has_views));

        // Buffers and the cache of ids are still filling.
        assert!(
            young > 0 && old < young + young / 2,
            "{young} bytes, and {old} at three times the age"
        );
    }
}
