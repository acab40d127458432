//! Finds the [gaps](cortado_protocol::gaps) of a stream, and keeps the acknowledged ones out of what queries are told.

use std::collections::BTreeMap;

use cortado_core::coordinator::StreamLog;
use cortado_protocol::client::ClientError;
use cortado_protocol::gaps::{LateGaps, ViewGaps};
use cortado_protocol::job::JobEntry;
use cortado_protocol::view::{Acknowledgement, Snapshot, ViewId};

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
            Acknowledgement::Conflicts(some) => (self.state.manifest())
                .is_some_and(|manifest| some.without(&manifest.conflicts).spans().is_empty()),
            Acknowledgement::View(view, some) => {
                views.get(&log.views.last_heir(*view)).is_some_and(|all| all.include(some))
            }
            // It names its events, and so hides no others.
            Acknowledgement::Failures(..) => true,
        };
        let changed = "the warnings have changed, so none was acknowledged: try again";
        if exist { Ok(JobEntry::Acknowledged(gaps)) } else { Err(ClientError::conflict(changed)) }
    }
}

/// Takes the acknowledged gaps out of a snapshot.
pub(super) fn hide_acknowledged(log: &StreamLog, snapshot: &mut Snapshot) {
    snapshot.late = snapshot.late.without(&log.acknowledged_late);
    snapshot.conflicts.acknowledged.clone_from(&log.acknowledged_conflicts);
    for status in &mut snapshot.views {
        let gaps = log.views.acknowledged(status.id);
        let (mut retired, mut kept) = (gaps.map_or(0, |gaps| gaps.failed), 0);
        for failed in snapshot.failed.get_mut(&status.id).into_iter().flatten() {
            let is_retired = failed.times.start == i64::MIN;
            failed.is_acknowledged = log.views.has_accepted(status.id, failed);
            match (failed.is_acknowledged, is_retired) {
                (true, true) => retired = failed.events,
                (true, false) => kept += failed.events,
                (false, _) => {}
            }
        }
        status.failed = status.failed.saturating_sub(retired + kept);
        let Some(gaps) = gaps else { continue };
        status.from_ms.take_if(|from_ms| Some(*from_ms) <= gaps.from_ms);
        let Some(all) = snapshot.unknown.get_mut(&status.id) else { continue };
        all.retain_mut(|unknown| {
            unknown.columns.retain(|name| !gaps.has_unknown(name, unknown.before_ms));
            !unknown.columns.is_empty()
        });
    }
}
