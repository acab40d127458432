//! Finds the [gaps](cortado_protocol::gaps) of a stream, and keeps the acknowledged ones out of what queries are told.

use std::collections::BTreeMap;

use cortado_core::coordinator::StreamLog;
use cortado_protocol::client::ClientError;
use cortado_protocol::gaps::{LateGaps, ViewGaps};
use cortado_protocol::job::JobEntry;
use cortado_protocol::view::{Acknowledgement, FailedEvents, Snapshot, ViewId};

use super::stream::Stream;
use crate::errors::just_begun;

impl Stream {
    /// The gaps of the stream, and those of its views.
    pub(super) fn gaps(
        &self,
        log: &StreamLog,
    ) -> Result<(LateGaps, BTreeMap<ViewId, ViewGaps>), ClientError> {
        let manifest = self.state.manifest();
        if !self.state.has_caught_up() || self.plan.has_columns() && manifest.is_none() {
            return Err(just_begun());
        }
        let late = LateGaps {
            all: self.state.late_times(&self.plan),
            acknowledged: log.acknowledged_late.clone(),
        };
        let views = log.views.current().filter_map(|view| {
            let tree = manifest?.trees.get(&view.id)?;
            let from_ms = manifest?.status(view.id, "").from_ms;
            let mut gaps =
                ViewGaps { failed: tree.retired_failures(), from_ms, unknown: BTreeMap::new() };
            for unknown in tree.unknown() {
                unknown.columns.iter().for_each(|name| gaps.add_unknown(name, unknown.before_ms));
            }
            Some((view.id, gaps))
        });
        Ok((late, views.collect()))
    }

    /// The entry of an acknowledgement. One of more than there is would hide the gaps that are still to come.
    pub(super) fn acknowledge(
        &self,
        log: &StreamLog,
        gaps: Acknowledgement,
    ) -> Result<JobEntry, ClientError> {
        let (late, views) = self.gaps(log)?;
        let exist = match &gaps {
            Acknowledgement::Late(some) => some.without(&late.all).spans().is_empty(),
            Acknowledgement::View(view, some) => {
                views.get(&log.views.last_heir(*view)).is_some_and(|all| all.include(some))
            }
            Acknowledgement::Failures(view, panes) => {
                let status =
                    self.state.manifest().map(|it| it.status(log.views.last_heir(*view), ""));
                let events = panes.values().copied().fold(0, u64::saturating_add);
                status.is_some_and(|status| events <= status.failed)
            }
        };
        let changed = "the warnings have changed, so none was acknowledged: try again";
        if exist { Ok(JobEntry::Acknowledged(gaps)) } else { Err(ClientError::conflict(changed)) }
    }
}

/// Takes the acknowledged gaps out of a snapshot.
pub(super) fn hide_acknowledged(log: &StreamLog, snapshot: &mut Snapshot) {
    snapshot.late = snapshot.late.without(&log.acknowledged_late);
    for status in &mut snapshot.views {
        let hide = |failed: &mut FailedEvents| {
            let acknowledged = log.views.acknowledged_failures(status.id, &failed.times);
            failed.is_acknowledged = failed.events <= acknowledged;
            failed.events.min(acknowledged)
        };
        let hidden = match snapshot.failed.get_mut(&status.id) {
            Some(all) => all.iter_mut().map(hide).sum(),
            // A stream that has ended knows only their number.
            None => log.views.acknowledged_failures(status.id, &(i64::MIN..i64::MAX)),
        };
        status.failed = status.failed.saturating_sub(hidden);
        let Some(gaps) = log.views.acknowledged(status.id) else { continue };
        status.from_ms.take_if(|from_ms| Some(*from_ms) <= gaps.from_ms);
        let Some(all) = snapshot.unknown.get_mut(&status.id) else { continue };
        all.retain_mut(|unknown| {
            unknown.columns.retain(|name| !gaps.has_unknown(name, unknown.before_ms));
            !unknown.columns.is_empty()
        });
    }
}
