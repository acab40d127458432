//! Losses of disks that take many steps in a certain order. Faults at random times would hardly ever make one.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

/// How disks are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// One of two copies is lost. Its refill takes up to minutes, and the other holder fails meanwhile.
    SlowRefill,
    /// All disks but one are replaced, each after the refill of the one before. Then the last old one is away.
    OneAfterAnother,
    /// A node starts from an old copy of its disk, and says so. The other holder is away.
    Restored,
    /// The same without saying so. Its peers have seen a later state of it.
    WentBackwards,
}

/// One step of a loss. The numbers are nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Lets time pass.
    Wait(Duration),
    /// Waits until no node sees a recovery.
    AwaitRefill,
    /// The first of three sessions or publishers begins, and so do the other clients of a stream.
    BeginClients,
    /// The second or the third one begins.
    BeginClient(usize),
    /// Ends a process.
    Stop(usize),
    /// Starts a process.
    Start(usize),
    /// Gives a node an empty disk.
    Wipe(usize),
    /// Copies the disk of a node.
    Copy(usize),
    /// Puts that copy back.
    PutBack {
        /// The node.
        node: usize,
        /// Whether its next start is told of that.
        is_declared: bool,
    },
    /// For this time, hardly any fetch is answered.
    SlowFetches(Duration),
    /// Ends a process until the outage ends.
    Lose(usize),
    /// Until then, a node reaches only the others that are cut off.
    CutOff(usize),
    /// Waits until the nodes say that they can take a loss, and with zones the loss of a zone.
    AwaitTolerance,
    /// Waits until a node is out, and the others can take the next loss.
    AwaitOut(usize),
    /// Waits until all clients have finished.
    AwaitClients,
    /// Starts the lost nodes, and heals the cut.
    EndOutage,
    /// Adds nodes until there are so many.
    Grow(usize),
}

impl Loss {
    /// All kinds.
    pub const ALL: [Self; 4] =
        [Self::SlowRefill, Self::OneAfterAnother, Self::Restored, Self::WentBackwards];

    /// The steps of this loss among at least three nodes.
    pub(crate) fn steps(self, rng: &mut StdRng, nodes: usize) -> Vec<Step> {
        use Step::*;
        let mut order: Vec<_> = (0..nodes).collect();
        order.shuffle(rng);
        let (holder, loser, absent) = (order[0], order[1], order[2]);
        let refill = if rng.random_bool(0.1) { 120..200 } else { 15..30 };
        let refill = Duration::from_secs(rng.random_range(refill));
        let mut wait = |from: u64, to: u64| Wait(Duration::from_secs(rng.random_range(from..to)));
        let mut steps = vec![BeginClients, wait(3, 5), AwaitRefill];
        match self {
            Self::SlowRefill => {
                steps.extend([Stop(absent), BeginClient(1), wait(5, 9), Wipe(loser)]);
                steps.extend([SlowFetches(refill), Start(loser), Start(absent)]);
                steps.extend([Wait(refill - Duration::from_secs(1)), Stop(holder)]);
            }
            Self::OneAfterAnother => {
                steps.extend([BeginClient(1), wait(2, 6)]);
                for node in order[1..].iter().copied() {
                    steps.extend([Wipe(node), Start(node), wait(1, 3), AwaitRefill]);
                }
                steps.push(Stop(holder));
            }
            Self::Restored | Self::WentBackwards => {
                let is_declared = self == Self::Restored;
                steps.push(Copy(loser));
                if !is_declared {
                    steps.extend([Stop(loser), Start(loser), wait(6, 8)]);
                }
                steps.extend([Stop(absent), BeginClient(1), wait(5, 9), Stop(loser), Stop(holder)]);
                // By then no mapper counts an answer of the stopped nodes any more.
                steps.extend([wait(9, 11), PutBack { node: loser, is_declared }]);
                steps.extend([Start(loser), Start(absent)]);
            }
        }
        steps.extend([BeginClient(2), wait(5, 10), Start(holder)]);
        steps
    }
}

/// One node becomes three while clients write. Once the nodes say that they can take a loss, one loses its disk.
pub(crate) fn after_growth(rng: &mut StdRng) -> Vec<Step> {
    use Step::*;
    let loser = rng.random_range(0..3);
    let mut wait = |most_ms| Wait(Duration::from_millis(rng.random_range(0..most_ms)));
    let mut steps = vec![AwaitRefill, BeginClients, wait(8_000), Grow(3), wait(1_000)];
    steps.extend([BeginClient(1), AwaitTolerance, Wipe(loser), wait(3_000), Start(loser)]);
    steps.push(BeginClient(2));
    steps
}

/// The time that these steps wait.
pub(crate) fn duration(steps: &[Step]) -> Duration {
    steps.iter().map(|step| if let Step::Wait(time) = step { *time } else { Duration::ZERO }).sum()
}
