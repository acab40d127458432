//! The spellings, the horizons and the arrivals of the events of a delta.

use bytes::Bytes;
use cortado_protocol::epochs::Arrival;
use cortado_protocol::frame;
use serde::{Deserialize, Serialize};

use crate::event::{Fact, Facts, Spelling};

/// What follows the compressed events, unless all have the usual terms. A list of one value stands for all events.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Terms {
    spellings: Vec<Spelling>,
    horizons: Vec<Option<i64>>,
    /// They are the last section of a delta or a block.
    #[serde(skip)]
    pub(super) arrivals: Vec<Option<Arrival>>,
}

impl Terms {
    pub(super) fn of(all: &Facts<'_>) -> Self {
        fn list<T: Copy + PartialEq>(values: impl Iterator<Item = T>, usual: T) -> Vec<T> {
            let mut values = Vec::from_iter(values);
            if values.iter().all(|value| *value == values[0]) {
                values.truncate(usize::from(values.first() != Some(&usual)));
            }
            values
        }
        let facts = || all.facts.iter();
        Self {
            spellings: list(facts().map(|fact| fact.spelling), Spelling::ANY),
            horizons: list(facts().map(|fact| fact.horizon_ms), None),
            arrivals: list(facts().map(|fact| fact.arrival), None),
        }
    }

    pub(super) fn encode(&self) -> Bytes {
        if *self == Self::default() {
            Bytes::new()
        } else {
            frame::to_postcard_with_tail(self, &self.arrivals)
        }
    }

    pub(super) fn apply(&self, facts: &mut [Fact<'_>]) {
        for (fact, spelling) in facts.iter_mut().zip(self.spellings.iter().cycle()) {
            fact.spelling = *spelling;
        }
        for (fact, horizon_ms) in facts.iter_mut().zip(self.horizons.iter().cycle()) {
            fact.horizon_ms = *horizon_ms;
        }
        for (fact, arrival) in facts.iter_mut().zip(self.arrivals.iter().cycle()) {
            fact.arrival = *arrival;
        }
    }
}
