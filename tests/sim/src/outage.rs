//! Members that stay away for so long that they go out.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use crate::loss::Step;

/// How members stay away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// All but two nodes die, each once the one before is out. The clients have to finish on these two.
    InARow,
    /// One of three zones dies at once. The clients have to finish without it.
    Zone,
    /// All but three nodes are cut off, each once the one before is out. They reach each other, and clients reach them.
    BehindCut,
}

impl Outage {
    /// All kinds.
    pub const ALL: [Self; 3] = [Self::InARow, Self::Zone, Self::BehindCut];

    /// Its steps among at least five nodes.
    pub(crate) fn steps(self, rng: &mut StdRng, nodes: usize) -> Vec<Step> {
        use Step::*;
        let mut order = Vec::from_iter(0..nodes);
        order.shuffle(rng);
        let mut wait = |most_ms| Wait(Duration::from_millis(rng.random_range(0..most_ms)));
        let mut steps =
            vec![AwaitRefill, BeginClients, wait(4_000), AwaitTolerance, BeginClient(1)];
        match self {
            Self::InARow => {
                order[3..]
                    .iter()
                    .for_each(|node| steps.extend([wait(2_000), Lose(*node), AwaitOut(*node)]));
                steps.extend([Lose(order[2]), BeginClient(2), AwaitClients]);
            }
            Self::Zone => {
                steps.extend([wait(2_000), AwaitTolerance]);
                steps.extend((0..nodes).filter(|node| node % 3 == order[0] % 3).map(Lose));
                steps.extend([BeginClient(2), AwaitClients]);
            }
            Self::BehindCut => {
                order[3..]
                    .iter()
                    .for_each(|node| steps.extend([wait(2_000), CutOff(*node), AwaitOut(*node)]));
                steps.extend([Lose(order[2]), BeginClient(2), wait(10_000)]);
            }
        }
        steps.push(EndOutage);
        steps
    }
}
