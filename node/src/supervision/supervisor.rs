//! Runs this node's supervisor: the reviver carries out the inspections and starts that it
//! requests.

use std::sync::Arc;
use std::time::{Duration, Instant};

use cortado_membership::{Evidence, Lead, Step, Supervisor, View};
use cortado_protocol::NodeId;
use futures_util::future::OptionFuture;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use crate::network::gossip::{Gossip, Reporter};
use crate::supervision::revive::{ReviveError, Reviver};
use crate::telemetry::history::History;

/// Pause between two inspections of nodes that seem well.
const ROUND: Duration = Duration::from_secs(10);

/// Starts to supervise. Dropping the result ends that; actions that the reviver has begun still complete.
pub(crate) fn supervise(
    me: NodeId,
    reviver: Arc<dyn Reviver>,
    gossip: &Gossip,
    history: History,
) -> JoinSet<()> {
    let (views, leaders, mut task) = (gossip.views.clone(), gossip.leaders.clone(), JoinSet::new());
    task.spawn(run(me, reviver, views, leaders, gossip.reporter.clone(), history));
    task
}

/// A completed action of the reviver.
enum Done {
    Inspected(NodeId, Evidence),
    Revived(NodeId, Result<(), ReviveError>),
}

async fn run(
    me: NodeId,
    reviver: Arc<dyn Reviver>,
    mut views: watch::Receiver<View>,
    mut leaders: watch::Receiver<Lead>,
    reporter: Reporter,
    history: History,
) {
    let started = Instant::now();
    let mut supervisor = Supervisor::new(me, reviver.name());
    let mut ends = Arc::clone(&reviver).ends();
    let mut work: JoinSet<Done> = JoinSet::new();
    let mut round = tokio::time::interval(ROUND);
    round.set_missed_tick_behavior(MissedTickBehavior::Delay);
    views.mark_changed();
    leaders.mark_changed();
    loop {
        let due = supervisor.next_deadline().map(|at| started + at);
        let due = OptionFuture::from(due.map(|at| tokio::time::sleep_until(at.into())));
        tokio::select! {
            changed = views.changed() => {
                if changed.is_err() {
                    return;
                }
                let view = views.borrow_and_update().clone();
                supervisor.set_view(started.elapsed(), &view);
            }
            changed = leaders.changed() => {
                if changed.is_err() {
                    return;
                }
                let lead = leaders.borrow_and_update().clone();
                let leads = lead.leader == Some(me);
                supervisor.set_leading(started.elapsed(), leads, &lead.troubles);
            }
            Some(ended) = ends.recv() => supervisor.ended(started.elapsed(), ended),
            Some(done) = work.join_next() => match done {
                Ok(Done::Inspected(node, evidence)) => {
                    supervisor.inspected(started.elapsed(), node, evidence);
                }
                Ok(Done::Revived(node, result)) => {
                    supervisor.revived(started.elapsed(), node, result);
                }
                Err(error) => tracing::error!(%error, "a reviver failed"),
            },
            Some(()) = due => supervisor.tick(started.elapsed()),
            _ = round.tick() => supervisor.look_around(started.elapsed()),
        }
        while let Some(step) = supervisor.poll_step() {
            match step {
                Step::Inspect(node) => {
                    let reviver = Arc::clone(&reviver);
                    work.spawn(async move { Done::Inspected(node, reviver.inspect(node).await) });
                }
                Step::Revive { node, kill } => {
                    let reviver = Arc::clone(&reviver);
                    work.spawn(
                        async move { Done::Revived(node, reviver.revive(node, kill).await) },
                    );
                }
                Step::Record(what) => history.record(what),
                Step::Tell(troubles) => reporter.add_troubles(troubles),
            }
        }
    }
}
