//! The shuffle of a fold: workers sort their partial states by host, and each host makes a segment for each of its shards.

use std::collections::BTreeMap;

use bytes::Bytes;
use cortado_engine::view::View;
use cortado_protocol::stream::Place;
use cortado_protocol::{Edge, NodeId, Slot, SlotSet};
use serde::{Deserialize, Serialize};

use crate::block::Record;
use crate::error::TreeError;
use crate::folded::{Folded, Partial};
use crate::manifest::DISPLACED;
use crate::run::{Addition, NewSegments, RunWriter};
use crate::scan::Group;
use crate::shard::{Hosts, Sharding};

/// Where the partial states of a fold go.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Shuffle {
    /// The coordinator's name for the fold.
    pub fold: u64,
    /// The hosts.
    pub hosts: Hosts,
    /// Of each view of the fold.
    pub shardings: Vec<Sharding>,
}

/// What one host gets from some slots: for each of them, a list of [`Partial`]s for each view.
pub type Parcel = Vec<(Slot, Vec<Bytes>)>;

/// What a slot tells the coordinator, once it has sent its partial states to the hosts.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The shards for which it has any.
    pub shards: SlotSet,
    /// Their bytes.
    pub bytes: u64,
    /// The displaced events, each with its batch or part. It lists one more than [`DISPLACED`] at most.
    pub displaced: Vec<((Edge, u64), Place)>,
    /// The rest of its [`Folded`].
    pub rest: Bytes,
}

impl Shuffle {
    /// Adds the partial states of a slot to the parcels of their hosts.
    ///
    /// # Errors
    /// If they are not those of the views.
    pub fn split(
        &self,
        slot: Slot,
        mut folded: Folded,
        parcels: &mut BTreeMap<NodeId, Parcel>,
    ) -> Result<Report, TreeError> {
        let hosts = Vec::from_iter(self.hosts.sharing(SlotSet::ALL));
        let (mut report, mut lists) =
            (Report::default(), vec![vec![Vec::new(); folded.views.len()]; hosts.len()]);
        for (at, (view, sharding)) in folded.views.iter_mut().zip(&self.shardings).enumerate() {
            report.bytes += view.partials.len() as u64;
            Partial::for_each(&std::mem::take(&mut view.partials), |partial, bytes| {
                let shard = sharding.of(partial.key).ok_or(TreeError::Malformed)?;
                let host = hosts.iter().position(|(_, own)| own.contains(shard));
                lists[host.ok_or(TreeError::Malformed)?][at].extend_from_slice(bytes);
                report.shards.insert(shard);
                Ok(())
            })?;
        }
        for ((host, own), lists) in hosts.into_iter().zip(lists) {
            if !own.and(report.shards).is_empty() {
                let lists = lists.into_iter().map(Bytes::from).collect();
                parcels.entry(host).or_default().push((slot, lists));
            }
        }
        folded.displaced_events.truncate(DISPLACED + 1);
        Ok(Report { rest: folded.encode(), displaced: folded.displaced_events, ..report })
    }
}

/// Merges what the slots have sent to a host for one view, in the fold with this stamp.
///
/// # Errors
/// If these are no partial states of the view.
pub fn merge_partials(
    view: &View,
    sharding: Sharding,
    lists: &[&Bytes],
    stamp: u64,
) -> Result<(Addition, NewSegments), TreeError> {
    let mut by_shard = BTreeMap::<_, Vec<_>>::new();
    for list in lists {
        Partial::for_each(list, |partial, _| {
            let shard = sharding.of(partial.key).ok_or(TreeError::Malformed)?;
            by_shard.entry(shard).or_default().push(partial);
            Ok(())
        })?;
    }
    let (mut writer, mut group, mut merger) =
        (RunWriter::new(None), Group::default(), view.merger());
    for (shard, mut partials) in by_shard {
        partials.sort_by_key(|partial| partial.key);
        for of_key in partials.chunk_by(|a, b| a.key == b.key) {
            group.reset(of_key[0].key);
            of_key.iter().for_each(|&Partial { key, pane, state }| {
                group.add(Record { key, pane, stamp, state })
            });
            group.by_pane(&mut merger, |record| writer.push(shard, record))?;
        }
    }
    writer.finish()
}
