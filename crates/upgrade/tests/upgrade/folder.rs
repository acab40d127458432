//! Data folders in memory, and what they hold.

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_log::{Log, LogConfig, MemStorage, Storage, read_full};
use cortado_protocol::entry::Entry;
use cortado_protocol::{JobId, NodeId, content_hash};
use cortado_upgrade::UpgradeError;

const NODE: &str = "node-2";

pub(crate) fn node() -> NodeId {
    NODE.parse().unwrap()
}

/// The data folder of one node in an archive, all of it durable.
pub(crate) fn released(archive: &str) -> Arc<MemStorage> {
    let (root, data) = (tempfile::tempdir().unwrap(), format!("cluster/{NODE}/data"));
    golden::unpack(archive, root.path()).unwrap();
    let folder = MemStorage::new();
    for entry in std::fs::read_dir(root.path().join(data)).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        if entry.path().is_file() {
            folder.create(&name).unwrap();
            folder.write_at(&name, 0, &std::fs::read(entry.path()).unwrap()).unwrap();
            folder.sync(&name).unwrap();
        }
    }
    folder.sync_dir().unwrap();
    Arc::new(folder)
}

pub(crate) fn shared(folder: &Arc<impl Storage>) -> Arc<dyn Storage> {
    folder.clone()
}

pub(crate) fn upgrade(folder: &Arc<impl Storage>) -> Result<(), UpgradeError> {
    cortado_upgrade::upgrade(&shared(folder), node())
}

/// The hash of each file.
pub(crate) fn files(folder: &dyn Storage) -> BTreeMap<String, u64> {
    let hash = |(name, len): (String, u64)| {
        let mut bytes = vec![0; len as usize];
        read_full(folder, &name, 0, &mut bytes).unwrap();
        (name, content_hash(&bytes))
    };
    folder.list().unwrap().into_iter().map(hash).collect()
}

/// Gives the first segment another version of the framing, with the checksum that its writer would give it.
pub(crate) fn set_framing(folder: &MemStorage, version: u32) {
    let name = files(folder).into_keys().find(|name| name.starts_with("segment-")).unwrap();
    let mut header = [0; 48];
    read_full(folder, &name, 0, &mut header).unwrap();
    header[8..12].copy_from_slice(&version.to_le_bytes());
    let crc = crc32fast::hash(&[&header[..12], &header[16..]].concat());
    header[12..16].copy_from_slice(&crc.to_le_bytes());
    folder.write_at(&name, 0, &header).unwrap();
}

/// What a node finds when it starts on a folder.
#[derive(PartialEq)]
pub(crate) struct Content {
    log_id: u128,
    pub(crate) records: Vec<Entry>,
    /// The hash of each file that is no part of the log.
    pub(crate) others: BTreeMap<String, u64>,
}

impl Content {
    pub(crate) fn of(folder: &Arc<MemStorage>) -> Self {
        let mut others = files(&**folder);
        others.retain(|name, _| !name.starts_with("segment-") && name != "synced");
        let config =
            LogConfig { first_segment_bytes: 8 << 10, segment_bytes: 64 << 20, reserve_bytes: 0 };
        let mut places = Vec::new();
        let (log, _) =
            Log::open(shared(folder), config, 0, &mut |place, _, _| places.push(place)).unwrap();
        let reader = log.reader();
        let entry = |place| Entry::decode(&reader.read(place).unwrap().1).unwrap();
        Self { log_id: log.log_id(), records: places.into_iter().map(entry).collect(), others }
    }

    pub(crate) fn jobs(&self) -> Vec<JobId> {
        let mut jobs: Vec<_> = self.records.iter().map(|entry| entry.head.key.job).collect();
        jobs.dedup();
        jobs
    }
}
