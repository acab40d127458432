//! Carries out the steps of a [loss](crate::loss).

use std::time::Duration;

use cortado_core::Core;
use cortado_core::task::Task;
use cortado_protocol::topology::Tolerance;
use rand::RngExt;

use crate::actor::Actor;
use crate::event::Event;
use crate::loss::Step;
use crate::world::World;

impl World {
    /// Carries out the step with this number, and plans the next one.
    pub(crate) fn take_step(&mut self, number: usize) {
        let Some(step) = self.scenario.steps.get(number).copied() else { return };
        tracing::trace!("{:?} {step:?}", self.now);
        match step {
            Step::Wait(time) => return self.plan(time, Event::Step(number + 1)),
            _ if self.awaits(step) => {
                return self.plan(Duration::from_millis(250), Event::Step(number));
            }
            Step::BeginClients => {
                [0].into_iter().chain(3..self.clients.len()).for_each(|client| self.begin(client));
            }
            Step::BeginClient(client) => self.begin(client),
            Step::Stop(node) => self.end(node),
            Step::Start(node) => self.start(node),
            Step::Copy(node) => self.old_copy = Some(self.nodes[node].copy_disk()),
            Step::Wipe(node) if self.may_lose_the_disk_of(node) => {
                self.replace_disk(node);
                self.lost_disks += 1;
            }
            Step::PutBack { node, is_declared } if self.may_lose_the_disk_of(node) => {
                self.replace_disk(node);
                let copy = self.old_copy.take().expect("an earlier step has made it");
                self.nodes[node].put_back(copy, is_declared);
                self.lost_disks += 1;
            }
            Step::Grow(members) => self.grow(members),
            Step::SlowFetches(time) => self.slow_fetches_until = self.now + time,
            Step::AwaitRefill => {
                self.check_tombstones();
                self.check_refilled_parts();
            }
            Step::Lose(node) => {
                self.lost.insert(node);
                self.end(node);
            }
            Step::CutOff(node) => {
                self.cut_off.insert(node);
                self.heal();
            }
            Step::EndOutage => {
                self.cut_off.clear();
                self.heal();
                std::mem::take(&mut self.lost).into_iter().for_each(|node| self.start(node));
            }
            Step::Wipe(_)
            | Step::PutBack { .. }
            | Step::AwaitTolerance
            | Step::AwaitOut(_)
            | Step::AwaitClients => {}
        }
        self.plan(Duration::ZERO, Event::Step(number + 1));
    }

    /// Whether a step still has to wait.
    fn awaits(&self, step: Step) -> bool {
        let all = |holds: &dyn Fn(&Tolerance) -> bool| {
            let is_calm = |core: &&Core| {
                core.catalog().is_some_and(|status| status.problem.is_none())
                    && *core.member_map() == self.map
            };
            let tolerances = self.inner_cores().filter(is_calm).map(Core::tolerance);
            let away = self.lost.len() + self.cut_off.len();
            self.map.next.is_none()
                && self.map.out().len() == away
                && tolerances.filter(|tolerance| tolerance.losses > 0 && holds(tolerance)).count()
                    + away
                    == self.nodes.len()
        };
        match step {
            Step::AwaitRefill => self.unrefilled().is_some(),
            Step::AwaitTolerance => {
                !all(&|tolerance| tolerance.survives_zone || self.scenario.zones == 0)
            }
            Step::AwaitOut(node) => {
                !all(&|tolerance| tolerance.map.out().contains(&self.nodes[node].id))
            }
            Step::AwaitClients => !self.clients.iter().all(Actor::is_over),
            _ => false,
        }
    }

    /// A refilled node has the tombstones that the cluster had when the node lost its disk.
    fn check_tombstones(&mut self) {
        let Some(node) = self.replaced.map(|node| &self.nodes[node]) else { return };
        let Some(process) = &node.process else { return };
        if let Some(job) = self.lost_tombstones.iter().find(|job| !process.core.is_forgotten(**job))
        {
            self.violation =
                Some(format!("{} is refilled, and lacks the tombstone of {job}", node.id));
        }
    }

    /// The earliest end of a task.
    pub(crate) fn held_until(&mut self, task: &Task) -> Duration {
        let is_slow = self.now < self.slow_fetches_until && matches!(task, Task::Excerpts(_));
        if is_slow && self.rng.random_bool(0.97) { self.slow_fetches_until } else { self.now }
    }

    /// A node that does not run, or that sees a recovery, in a sentence.
    pub(crate) fn unrefilled(&self) -> Option<String> {
        let mut nodes = self.nodes.iter();
        let open = nodes
            .find(|node| node.process.as_ref().is_none_or(|process| process.core.sees_recovery()));
        let catalogs =
            || Vec::from_iter(self.nodes.iter().map(|node| node.process.as_ref()?.core.catalog()));
        open.map(|node| format!("{} sees a recovery for ever; catalogs: {:?}", node.id, catalogs()))
    }
}
