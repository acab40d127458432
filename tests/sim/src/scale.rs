//! A large cluster goes through a start, a join, a loss, a rolling restart and a job. The run counts the messages
//! of each node.

use std::time::Duration;

use crate::actor::Actor;
use crate::event::Event;
use crate::scenario::{Fault, Scenario};
use crate::world::World;

/// How long nothing happens in the phase `idle`, and before it.
const IDLE: Duration = Duration::from_secs(10);
/// Longest time for one change of the members, and for the job.
const LIMIT: Duration = Duration::from_secs(120);

/// What the nodes have sent during one phase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Phase {
    /// Its name.
    pub name: &'static str,
    /// Virtual time that it took.
    pub took: Duration,
    /// Messages on links, by node. Their acknowledgements are not counted.
    pub messages: Vec<u64>,
    /// Membership datagrams, by node.
    pub datagrams: Vec<u64>,
}

/// Runs all phases on so many nodes, and compares the job's result with the model's. `report` gets each phase when
/// it has ended.
///
/// # Errors
/// What is wrong, in a sentence.
pub fn run_at_scale(seed: u64, nodes: usize, mut report: impl FnMut(Phase)) -> Result<(), String> {
    type Steps = fn(&mut World) -> Result<(), String>;
    let mut world = World::new(seed, Scenario { quick: true, ..Scenario::calm(nodes, 1) });
    let phases: [(_, Steps); 7] = [
        ("start", World::form),
        ("settling", World::idle),
        ("idle", World::idle),
        ("a join", World::join),
        ("a loss", World::lose_one),
        ("a rolling restart", World::restart_all),
        ("a job", World::run_job),
    ];
    for (name, steps) in phases {
        let began = world.now;
        steps(&mut world).map_err(|problem| format!("{name}: {problem}"))?;
        let sent = world.nodes.iter_mut().map(|node| std::mem::take(&mut node.sent));
        let (messages, datagrams) = sent.map(|sent| (sent.messages, sent.datagrams)).unzip();
        report(Phase { name, took: world.now - began, messages, datagrams });
    }
    world.settle()?;
    world.compare().map(drop)
}

impl World {
    fn form(&mut self) -> Result<(), String> {
        for node in 0..self.nodes.len() {
            let delay = self.delay(0, 1_000_000);
            self.plan(delay, Event::Start(node));
        }
        self.await_live(self.nodes.len())
    }

    fn idle(&mut self) -> Result<(), String> {
        let until = self.now + IDLE;
        while self.now < until {
            self.step()?;
        }
        Ok(())
    }

    fn join(&mut self) -> Result<(), String> {
        self.fault(Fault::Join);
        self.await_live(self.nodes.len())
    }

    fn lose_one(&mut self) -> Result<(), String> {
        self.end(0);
        self.await_live(self.nodes.len() - 1)
    }

    /// The lost node is the first one.
    fn restart_all(&mut self) -> Result<(), String> {
        for node in 0..self.nodes.len() {
            self.crash_again(node, 0);
            self.await_live(self.nodes.len())?;
        }
        Ok(())
    }

    fn run_job(&mut self) -> Result<(), String> {
        self.plan(Duration::ZERO, Event::ClientTick(0));
        self.wait_until_none(LIMIT, |world| {
            let failure = world.clients.iter().find_map(Actor::failure).map(|why| why.to_string());
            failure.or_else(|| {
                (!world.clients[0].is_over()).then(|| "the job does not end".to_owned())
            })
        })
    }

    /// Goes on until so many nodes run, and each sees as many live members.
    fn await_live(&mut self, count: usize) -> Result<(), String> {
        self.wait_until_none(LIMIT, |world| {
            let running = world.nodes.iter().filter_map(|node| node.process.as_ref());
            let agree = running.filter(|process| process.live.len() == count).count();
            (agree != count).then(|| format!("{agree} nodes see {count} live members"))
        })
    }
}
