//! A view that replaces another one takes what that one keeps of retired events. A compaction does this work: it reads
//! the runs of the old view, and writes a run of the new one.

use cortado_engine::view::{Heir, Inheritance, View};

use crate::block::Record;
use crate::compaction::{Compaction, Legacy, Merged, RETIRED};
use crate::error::TreeError;
use crate::run::Reading;
use crate::scan::{Group, Scan};
use crate::segment::SegmentWriter;

impl Compaction {
    /// Computes the next step of a [`Heritage`](super::compaction::Heritage). `reading` is for the old view.
    ///
    /// # Errors
    /// If a run can't be read, or the views have different keys.
    pub fn inherit(&self, reading: Reading<'_>, new: &View) -> Result<Merged, TreeError> {
        let (old, retired_ms, mut legacy) =
            (reading.view, self.aging.retired_ms, self.legacy.clone());
        let (heritage, heir) =
            self.heritage.as_ref().zip(Heir::new(old, new)).ok_or(TreeError::Malformed)?;
        let inheritance = legacy.as_ref().map(|legacy| {
            Inheritance::new(heir, legacy.lineage.clone(), retired_ms, heritage.has_shelves)
        });
        let kept = self.aging.expired_ms.map_or(i64::MIN, |at| old.first_open(at));
        let mut scan = Scan::new(&self.inputs, self.from.as_deref().unwrap_or_default(), reading)?;
        let (mut group, mut merger, mut retired) = (Group::default(), old.merger(), Vec::new());
        let (mut writer, mut bounds, mut read) =
            (SegmentWriter::new(reading.step_bytes), self.output.bounds, 0);
        let mut write = |record: &Record<'_>| {
            if let Some(legacy) = legacy.as_mut().filter(|_| record.pane == RETIRED) {
                legacy.unknown_aggregates.append(&mut new.unknown_aggregates(record.state)?);
            }
            bounds.add(record);
            writer.push(record)
        };
        while read < 2 * reading.step_bytes && scan.next(&mut group)? {
            read += group.bytes();
            if View::window_of(&group.key) < kept {
                continue;
            }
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
        }
        let next = scan.peek().map(<[u8]>::to_vec);
        if let (Some(inheritance), Some(legacy), None) = (inheritance, &mut legacy, &next) {
            let Legacy { lineage, unknown, unknown_aggregates } = legacy;
            (*lineage, *unknown) = inheritance.finish(unknown_aggregates, unknown);
        }
        Ok(Merged { segments: writer.finish()?, bounds, next, legacy })
    }
}
