//! How protocols 23 and 24 store a list of runs. A run that they can't describe is left out here, and stored in a tail.

use std::ops::Range;

use cortado_protocol::{Coverage, Edge, SlotSet};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::address::Address;
use crate::run::{self, Bounds, Stripe};

/// Most segments of a list. They stand for a terabyte.
const SEGMENTS: u64 = 4 << 20;

#[derive(Serialize, Deserialize)]
struct Run {
    id: u64,
    logged: Vec<(Edge, Coverage)>,
    bytes: u64,
    bounds: Bounds,
    until_ms: i64,
    voids: Vec<Void>,
}

#[derive(Serialize, Deserialize)]
struct Void {
    panes: Range<i64>,
    stamp: u64,
}

fn fits(run: &&run::Run) -> bool {
    SlotSet::META.contains_all(run::shards_of([*run]))
        && run.voids.iter().all(|void| void.keys.is_none())
}

/// The runs that [`serialize`] leaves out.
pub(crate) fn left_out(runs: &[run::Run]) -> Vec<run::Run> {
    runs.iter().filter(|run| !fits(run)).cloned().collect()
}

pub(crate) fn serialize<S: Serializer>(runs: &[run::Run], to: S) -> Result<S::Ok, S::Error> {
    let stored = runs.iter().filter(fits).map(|run| {
        let run::Run { id, bytes, bounds, until_ms, .. } = *run;
        let voids =
            run.voids.iter().map(|void| Void { panes: void.panes.clone(), stamp: void.stamp });
        Run { id, logged: run.logged(), bytes, bounds, until_ms, voids: voids.collect() }
    });
    Vec::from_iter(stored).serialize(to)
}

pub(crate) fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Vec<run::Run>, D::Error> {
    let stored = Vec::<Run>::deserialize(from)?;
    let counts = stored.iter().flat_map(|run| &run.logged).map(|(_, numbers)| numbers.count());
    if counts.fold(0, u64::saturating_add) > SEGMENTS {
        return Err(D::Error::custom("a view has too many segments"));
    }
    let runs = stored.into_iter().map(|Run { id, logged, bytes, bounds, until_ms, voids }| {
        let addresses = logged
            .iter()
            .flat_map(|(edge, all)| all.iter().map(|number| Address::Log(*edge, number)));
        let stripes =
            addresses.map(|address| Stripe { address, shards: SlotSet::META, bytes: 0 }).collect();
        let voids =
            voids.into_iter().map(|Void { panes, stamp }| run::Void { panes, stamp, keys: None });
        run::Run { id, stripes, bytes, bounds, until_ms, voids: voids.collect() }
    });
    Ok(runs.collect())
}
