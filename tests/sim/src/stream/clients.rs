//! Makes the clients of a scenario's stream.

use std::rc::Rc;
use std::time::Duration;

use cortado_protocol::JobId;

use super::clock::Clock;
use super::feed::Feed;
use super::lasting::Progress;
use super::owner::StreamOwner;
use super::producer::{Habits, Way, producer};
use super::views::Analyst;
use crate::hosted::Hosted;
use crate::scenario::{Retention, Scenario};

/// Publishers that are short begin so long after each other.
const SHORT: Duration = Duration::from_millis(500);
/// The pause between two batches if schemas change, so that publishers live to see it.
const PACE: Duration = Duration::from_millis(250);

pub(crate) struct StreamClients {
    pub(crate) producers: Vec<Hosted>,
    pub(crate) analyst: Option<Analyst>,
    pub(crate) owner: StreamOwner,
}

impl StreamClients {
    pub(crate) fn new(seed: u64, scenario: &Scenario, job: JobId) -> Self {
        let mut all =
            Vec::from_iter((0..scenario.publishers).map(|number| drawn(seed, number, scenario)));
        let from = |begins, way| Habits { way, begins, ..Habits::default() };
        for (number, begins) in scenario.replays.iter().enumerate() {
            all.push((Feed::replay(number), from(*begins, Way::Replay)));
        }
        let mut owner =
            StreamOwner::new(job, 8, scenario.retention).reloading(scenario.schemas.clone());
        // Despite a limit of bytes, a stream without a horizon keeps the events of minutes.
        let has_old_rules = scenario.upgrade.is_some() && scenario.views.is_none();
        owner.has_horizon =
            scenario.retention == Retention::Bytes || has_old_rules || seed.is_multiple_of(3);
        owner.progress = scenario.lasting.map(|load| Progress::new(load, scenario.retention));
        if let Some(progress) = &owner.progress {
            all.push((
                Feed::lasting(progress.clone()),
                Habits { pace: progress.pace(), ..Habits::default() },
            ));
        }
        let mut analyst = None;
        if scenario.views.is_some() {
            let ending = Rc::default();
            owner = owner.with_columns(Rc::clone(&ending), scenario.changes);
            analyst = Some(Analyst::new(seed, job, scenario, ending));
        }
        let producers =
            all.into_iter().map(|(feed, habits)| producer(job, feed, habits, &owner.published));
        Self { producers: producers.collect(), analyst, owner }
    }
}

fn drawn(seed: u64, number: usize, scenario: &Scenario) -> (Feed, Habits) {
    let wrong = scenario.wrong_clocks.then(|| Clock::drawn(seed, number));
    let clock = wrong.unwrap_or_default().running(scenario.running_clocks);
    let turn = if scenario.short { number as u32 * SHORT } else { Duration::ZERO };
    let pace = if scenario.schemas.is_empty() { Duration::ZERO } else { PACE };
    let (leaving, after) = scenario.leaving;
    let habits = Habits {
        way: if (seed / 8 + number as u64) % 4 >= 2 { Way::Live } else { Way::Repeatable },
        begins: turn + scenario.views.map_or(Duration::ZERO, |views| views.head_start),
        pace: scenario.views.map_or(pace, |views| views.pace),
        leaves: (number < leaving).then_some(after),
        rests: scenario.rests,
    };
    (Feed::drawn(seed, number, scenario).by(clock), habits)
}
