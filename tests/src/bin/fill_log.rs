//! Fills the log of a stopped node with unfinished jobs, for measurements: `scripts/bench.sh --storage`.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use bytes::Bytes;
use clap::Parser;
use cortado_core::Group;
use cortado_log::{FileStorage, Log, LogConfig};
use cortado_membership::ring;
use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::{Edge, EntryKey, JobId, META_SLOT, NodeId, Slot, SlotSet};

/// Owners of a slot, as in a cluster with the defaults.
const REPLICAS: usize = 3;

/// Append batches to the log of a node that does not run.
#[derive(Debug, Parser)]
struct Flags {
    /// The node's data folder.
    data: PathBuf,
    /// How many jobs.
    #[arg(long, default_value_t = 1)]
    jobs: u32,
    /// How many batches of each job.
    #[arg(long)]
    batches: u64,
    /// Bytes of each batch's deltas.
    #[arg(long, default_value_t = 100)]
    bytes: usize,
    /// Slots among which a batch's deltas are divided.
    #[arg(long, default_value_t = 4)]
    slots: u8,
    /// The node's name. It gets the slots that it owns.
    #[arg(long, default_value = "node-1")]
    node: NodeId,
    /// The names of all members.
    #[arg(long, default_value = "node-1", value_delimiter = ',')]
    members: Vec<NodeId>,
}

fn main() -> anyhow::Result<()> {
    let Flags { data, jobs, batches, bytes, slots, node, members } = Flags::parse();
    let storage = Arc::new(FileStorage::open(&data).context("the node's data folder")?);
    let (mut log, _) = Log::open(storage, LogConfig::default(), 1, &mut |_, _, _| ())?;
    let delta = Bytes::from(vec![7; bytes / (usize::from(slots) + 1)]);
    let deltas: Vec<_> =
        (0..slots).map(Slot).chain([META_SLOT]).map(|slot| (slot, delta.clone())).collect();
    let key = EntryKey { job: JobId(0), edge: Edge::table(0), number: 0 };
    let all = SlotSet::first(64).or(SlotSet::META);
    let mut entry = Entry::new(key, Source::default(), all, &deltas);
    for job in (0..jobs).map(|job| JobId::v7(1_700_000_000_000, job)) {
        let owns = |slot: &Slot| {
            let mut owners = Vec::new();
            ring::first_owners(ring::slot_key(job, *slot), &members, REPLICAS, &mut owners);
            owners.iter().any(|(_, at)| members[*at] == node)
        };
        let owned = all.iter().filter(owns).collect();
        for number in 0..batches {
            entry.head.key = EntryKey { job, number, ..key };
            entry.head.source = Source { content: number, bytes: 1000, rows: 10 };
            let encoded = entry.encode_slots(owned);
            let (head, rest) = encoded.split_at(Entry::head_len(&encoded));
            log.append(1, Group::of(&entry.head.key).number(), 0, &[head, rest])?;
        }
    }
    log.sync()?;
    Ok(())
}
