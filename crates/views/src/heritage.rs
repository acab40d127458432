//! A view that replaces another one takes what that one keeps of retired events. A compaction does this work: it reads
//! the runs of the old view, and writes a run of the new one.

use std::collections::BTreeSet;

use cortado_engine::view::{Heir, Inheritance, View};

use crate::block::Record;
use crate::compaction::{Compaction, Merged, RETIRED};
use crate::error::TreeError;
use crate::run::{NewSegments, Reading};

impl Compaction {
    /// Computes the next step of a [`Heritage`](super::compaction::Heritage). `reading` is for the old view.
    ///
    /// # Errors
    /// If a run can't be read, or the views have different keys.
    pub fn inherit(
        &self,
        reading: Reading<'_>,
        new: &View,
    ) -> Result<(Merged, NewSegments), TreeError> {
        let (old, retired_ms) = (reading.view, self.aging.retired_ms);
        let heritage = self.heritage.as_ref().ok_or(TreeError::Malformed)?;
        let (inheritance, mut unknown_aggregates) = (self.inheritance(old, new)?, BTreeSet::new());
        let (mut merger, mut retired) = (old.merger(), Vec::new());
        let (mut merged, segments) =
            self.rewrite(reading, 2 * reading.step_bytes, |group, write| {
                let mut write = |record: &Record<'_>| {
                    if inheritance.is_some() && record.pane == RETIRED {
                        unknown_aggregates.append(&mut new.unknown_aggregates(record.state)?);
                    }
                    write(record)
                };
                // The key is looked at again, even if nothing of it is inherited.
                write(&Record { key: &group.key, pane: RETIRED, stamp: 0, state: &[] })?;
                let is_forgotten = !heritage.forgotten.is_empty()
                    && heritage.forgotten.binary_search(&old.hash_of_key(&group.key)?).is_ok();
                let has_events = group.has_state();
                group.parts.retain(|part| {
                    if part.pane < retired_ms { !is_forgotten } else { heritage.is_whole }
                });
                if heritage.is_whole {
                    group.by_pane(&mut merger, &mut write)?;
                } else if let Some(inheritance) = &inheritance {
                    retired.clear();
                    group.merge(&mut merger, &mut retired)?;
                    let state = inheritance.state(&group.key, &retired, has_events)?;
                    if !state.is_empty() {
                        write(&Record { key: &group.key, pane: RETIRED, stamp: 0, state: &state })?;
                    }
                }
                Ok(())
            })?;
        merged.unknown_aggregates = unknown_aggregates;
        Ok((merged, segments))
    }

    /// `None` if the old view has no retired events.
    pub(crate) fn inheritance<'v>(
        &self,
        old: &'v View,
        new: &'v View,
    ) -> Result<Option<Inheritance<'v>>, TreeError> {
        let heir = self.heritage.as_ref().and(Heir::new(old, new)).ok_or(TreeError::Malformed)?;
        Ok(self
            .legacy
            .as_ref()
            .map(|legacy| Inheritance::new(heir, legacy.lineage.clone(), self.aging.retired_ms)))
    }
}
