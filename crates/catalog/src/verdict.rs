//! Decides from the reports of members whether a new epoch may begin, and from whose log.

use std::collections::BTreeMap;

use cortado_protocol::NodeId;

use crate::message::{Held, Report};
use crate::voter_id::VoterId;

pub(crate) type Reports = BTreeMap<NodeId, Report>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// These members can elect a leader.
    Works,
    /// No majority can have committed anything without them, so the newest of their logs has every commit. Or they never
    /// had a catalog.
    Complete,
    /// All of them have started from copies of their folders. The newest copy is what the operator wants back.
    Restored,
    /// Commits may be on other disks only, or in a log that contradicts the newest one.
    Incomplete,
    /// None has a catalog, and one of the cluster's first members is not among them.
    Partial,
    /// They have different catalogs.
    Mixed,
}

pub(crate) fn newest(reports: &Reports) -> Option<(NodeId, &Held)> {
    let logs = reports.iter().filter_map(|(node, report)| Some((*node, report.log.as_ref()?)));
    logs.max_by_key(|(_, log)| (log.epoch.ballot, log.last))
}

/// Added nodes are made for more members than the first ones. So they can't stand in for a first member, whom a peer
/// on a new disk does not remember.
fn without_log(reports: &Reports) -> Verdict {
    let sizes = || reports.values().map(|report| report.made_for);
    let first = sizes().min().unwrap_or(0);
    if sizes().filter(|size| *size == first).count() < first {
        Verdict::Partial
    } else if reports.values().any(|report| report.has_parts) {
        Verdict::Incomplete
    } else {
        Verdict::Complete
    }
}

pub(crate) fn judge(reports: &Reports) -> Verdict {
    let all = || reports.values();
    let logs = || all().flat_map(|report| &report.log);
    let Some((_, newest)) = newest(reports) else { return without_log(reports) };
    let is_here = |voter_id: VoterId| all().any(|report| report.voter_id == voter_id);
    let can_win = |candidate: &Report| {
        let log = candidate.log.as_ref().filter(|log| log.epoch == newest.epoch)?;
        let is_ahead = |other: &Held| other.epoch == log.epoch && other.last > log.last;
        let votes = |voter_id| {
            all().any(|report| {
                report.voter_id == voter_id && !report.log.as_ref().is_some_and(is_ahead)
            })
        };
        log.configs
            .last()
            .map(|config| config.votes(candidate.voter_id) && config.is_majority(votes))
    };
    if logs().any(|log| log.epoch.catalog != newest.epoch.catalog) {
        Verdict::Mixed
    } else if logs().any(|log| log.has_diverged && log.epoch == newest.epoch) {
        Verdict::Incomplete
    } else if all().all(|report| report.promised <= newest.epoch.ballot)
        && all().any(|report| can_win(report) == Some(true))
    {
        Verdict::Works
    } else if newest.configs.iter().all(|config| config.need(is_here)) {
        Verdict::Complete
    } else if all().all(|report| report.is_copy) {
        Verdict::Restored
    } else {
        Verdict::Incomplete
    }
}
