//! Begins an epoch: the first one, or the next one after voters were lost.
//!
//! ```text
//! founder                         every member
//!  │ Probe ──────────────────────▶ │
//!  │ ◀────────────────────── Probed │
//!  │ no leader can be elected?      │
//!  │ Prepare ────────────────────▶ │ stores the ballot, and leaves earlier epochs
//!  │ ◀──────────────────── Promised │
//!  │ Begin ──▶ the newest log ────▶ │ its snapshot
//! ```
//!
//! Any member may be the founder, and each step can be repeated with a greater ballot. A timer only says when to try.
//!
//! An epoch begins in these cases:
//!
//! | case | who must answer | begins |
//! |---|---|---|
//! | no member has a catalog | all members | by itself; it adopts the loads, streams and views that the promises list |
//! | the remaining voters are in every majority | all members | by itself, since no commit can be missing |
//! | every member has started from a copy | all members | by itself, from the newest copy |
//! | a majority of the voters is lost | any members | with `cortado recover` |
//! | a member has commits that a leader lacks | any members | with `cortado recover`, from the newest history among them |
//!
//! A node on a new disk does not remember the members. So the first founding also needs as many nodes with the
//! smallest `expected_nodes` as that setting says: added nodes expect more, and can't stand in for a first one.
//! `cortado recover` overrides this.
//!
//! A catalog has a random id. Nodes with different ids never merge their catalogs, and serve no tables while they
//! hear each other.

use std::time::Duration;

use cortado_protocol::NodeId;

use crate::adoption::Released;
use crate::message::{Ballot, Founding, Message, Outgoing, Report};
use crate::verdict::{self, Reports, Verdict};
use crate::view::View;
use crate::voter_id::VoterId;
use crate::voters;

/// How long the first member is without a leader before it tries. Each further one waits [`TURN`] longer.
const PATIENCE: Duration = Duration::from_secs(2);
const TURN: Duration = Duration::from_millis(700);
/// How long an attempt waits for answers.
const ATTEMPT: Duration = Duration::from_secs(5);
/// Pause before members are asked again.
const REPEAT: Duration = Duration::from_millis(100);

#[derive(Default)]
struct Attempt {
    id: u64,
    /// The ballot, after the probe.
    ballot: Option<Ballot>,
    /// Whether an operator accepts a loss.
    is_forced: bool,
    members: Vec<NodeId>,
    /// The voters that have answered the probe.
    probed: Vec<VoterId>,
    reports: Reports,
    released: Released,
    until: Duration,
    ask_at: Duration,
}

/// This node's attempts.
#[derive(Default)]
pub(crate) struct Founder {
    attempt: Option<Attempt>,
    /// When there was last a leader or an attempt.
    calm_at: Option<Duration>,
    /// The outcome of the last attempt since then.
    pub(crate) verdict: Option<Verdict>,
}

impl Founder {
    pub(crate) const fn is_busy(&self) -> bool {
        self.attempt.is_some()
    }

    pub(crate) fn is_forcing(&self) -> bool {
        self.attempt.as_ref().is_some_and(|attempt| attempt.is_forced)
    }

    /// A leader or another founder is at work.
    pub(crate) const fn rest(&mut self, now: Duration) {
        self.calm_at = Some(now);
    }

    /// Begins an attempt among the members that answer.
    pub(crate) fn begin(&mut self, view: &View, is_forced: bool) {
        let (id, members) = (view.entropy ^ view.now.as_nanos() as u64, view.reachable.clone());
        let (until, ask_at) = (view.now + ATTEMPT, view.now);
        self.attempt =
            Some(Attempt { id, is_forced, members, until, ask_at, ..Attempt::default() });
    }

    /// Begins, continues or ends an attempt, if that is due.
    pub(crate) fn advance(&mut self, view: &View, me: NodeId, out: &mut Outgoing) {
        if view.may_found && self.attempt.is_none() {
            let rank = view.members.iter().position(|node| *node == me).unwrap_or(0);
            let is_first = rank == 0 && self.calm_at.is_none();
            let calm_at = *self.calm_at.get_or_insert(view.now);
            if is_first || view.now >= calm_at + PATIENCE + TURN * rank as u32 {
                self.begin(view, false);
            }
        }
        self.attempt.take_if(|attempt| view.now >= attempt.until);
        let Some(attempt) = &mut self.attempt else { return };
        self.calm_at = Some(view.now);
        if view.now >= attempt.ask_at {
            attempt.ask_at = view.now + REPEAT;
            let question = attempt.ballot.map_or(Founding::Probe(attempt.id), Founding::Prepare);
            let open = attempt.members.iter().filter(|node| !attempt.reports.contains_key(node));
            out.extend(open.map(|node| (*node, Message::Founding(question.clone()))));
        }
    }

    pub(crate) fn on_probed(
        &mut self,
        founder: VoterId,
        (from, id): (NodeId, u64),
        report: Report,
    ) {
        if self.attempt.as_ref().is_some_and(|attempt| attempt.id == id && attempt.ballot.is_none())
            && let Some(mut attempt) = self.count(from, report)
        {
            let reports = std::mem::take(&mut attempt.reports);
            let number =
                reports.values().map(|report| report.promised.number + 1).max().unwrap_or(1);
            self.attempt = Some(Attempt {
                ballot: Some(Ballot { number, founder }),
                probed: reports.values().map(|report| report.voter_id).collect(),
                ask_at: Duration::ZERO,
                ..attempt
            });
        }
    }

    pub(crate) fn on_promised(
        &mut self,
        from: NodeId,
        report: Report,
        released: Released,
        out: &mut Outgoing,
    ) {
        let ballot = report.promised;
        let Some(attempt) = self.attempt.as_mut().filter(|attempt| attempt.ballot == Some(ballot))
        else {
            return;
        };
        // A member on a new disk may have forgotten a greater ballot, whose epoch the earlier promises do not show.
        if !attempt.probed.contains(&report.voter_id) {
            self.attempt = None;
            return;
        }
        attempt.released.merge(released);
        let Some(Attempt { reports, released, .. }) = self.count(from, report) else { return };
        let first = verdict::newest(&reports).map_or(from, |(node, _)| node);
        let others = reports.iter().filter(|(node, _)| **node != first).map(|(_, report)| report);
        let all = reports.get(&first).into_iter().chain(others);
        let voters = all.take(voters::MOST).map(|report| report.voter_id).collect();
        let (adopted, may_lack) =
            (Box::new(released.state()), self.verdict != Some(Verdict::Complete));
        out.push((first, Message::Founding(Founding::Begin { ballot, voters, adopted, may_lack })));
    }

    /// Adds a report. The last one ends a step, and returns the attempt if it may go on.
    fn count(&mut self, from: NodeId, report: Report) -> Option<Attempt> {
        // A member that the attempt has left out may have the catalog.
        self.attempt
            .take_if(|attempt| !attempt.is_forced && report.members > attempt.members.len());
        self.attempt.as_mut()?.reports.insert(from, report);
        let attempt = self.attempt.take_if(|attempt| {
            attempt.members.iter().all(|node| attempt.reports.contains_key(node))
        })?;
        match self.verdict.insert(verdict::judge(&attempt.reports)) {
            Verdict::Complete | Verdict::Restored => Some(attempt),
            Verdict::Incomplete | Verdict::Partial if attempt.is_forced => Some(attempt),
            Verdict::Incomplete | Verdict::Partial | Verdict::Works | Verdict::Mixed => None,
        }
    }
}
