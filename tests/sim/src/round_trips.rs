//! Counts the round trips between hosts that a statement takes, and its waves of syncs.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use cortado_protocol::rights::{Caller, Role};
use cortado_session::Script;
use cortado_session::inside::Inside;

use crate::actor::Actor;
use crate::hosted::{Hosted, Machine, SessionPort, elapsed};
use crate::scenario::Scenario;
use crate::world::World;

/// The time from one host to another and back.
pub(crate) const ROUND_TRIP: Duration = Duration::from_millis(40);
/// By then the nodes have found each other.
const BEGIN: Duration = Duration::from_secs(10);
/// In this pause, the nodes finish what the last statement has left them.
const PAUSE: Duration = Duration::from_millis(1_700);
pub(crate) const LIMIT: Duration = Duration::from_secs(600);

/// Runs a script in a session of the PostgreSQL port, at one of three nodes with 40 ms between them. Returns the time of
/// each statement in round trips. Disks and computing take next to no time, but waiting for a timer counts.
///
/// # Errors
/// If a statement fails.
pub fn round_trips(seed: u64, node: usize, role: Role, script: &str) -> Result<Vec<u32>, String> {
    time(seed, far_apart(3), node, role, script)
}

/// The same with disks that take 40 ms for a sync, and a network that takes next to no time. So it counts the syncs that a
/// statement awaits one after the other.
///
/// # Errors
/// If a statement fails.
pub fn waves_of_syncs(seed: u64, node: usize, script: &str) -> Result<Vec<u32>, String> {
    let (round_trip, sync_ms) = (Some(ROUND_TRIP / 100), ROUND_TRIP.as_millis() as u64);
    time(seed, Scenario { round_trip, sync_ms, ..far_apart(3) }, node, Role::Client, script)
}

fn time(
    seed: u64,
    scenario: Scenario,
    node: usize,
    role: Role,
    script: &str,
) -> Result<Vec<u32>, String> {
    let script = Script::parse(script).map_err(|error| error.to_string())?;
    let counts = Rc::new(RefCell::new(Vec::new()));
    let counted = Rc::clone(&counts);
    let program = async move |machine: Machine| {
        let inside = Inside::new(machine.connect(Some(node)), Caller::new("timer", role));
        let mut session = SessionPort::new(inside.for_session(None)).into_session().served();
        for at in 0..script.statements().len() {
            tokio::time::sleep(PAUSE).await;
            machine.tell(script.outline(at));
            let began = elapsed();
            let answer = session.execute(&script, at, &()).await;
            answer.map_err(|error| format!("{}: {error}", script.outline(at)))?;
            let count = (elapsed() - began).div_duration_f64(ROUND_TRIP);
            counted.borrow_mut().push(count.round() as u32);
        }
        Ok(())
    };
    let mut world = World::new(seed, scenario);
    world.clients.push(Actor::Hosted(Box::new(Hosted::new(program))));
    world.run(LIMIT).map(|_| counts.take())
}

/// So many nodes without faults, for which only the network takes time.
pub(crate) fn far_apart(nodes: usize) -> Scenario {
    Scenario {
        round_trip: Some(ROUND_TRIP),
        begin: BEGIN..BEGIN,
        bad_calls: false,
        sync_ms: 0,
        task_ms: Some(0),
        task_bytes: 512 << 10,
        ..Scenario::calm(nodes, 0)
    }
}
