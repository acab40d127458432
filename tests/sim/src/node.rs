//! A simulated node: the shipped core, detector and log on a disk that can crash.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_coordinator::Streams;
use cortado_core::task::Records;
use cortado_core::{Config, Core, Group, RecordRef, StateFile};
use cortado_engine::{ScratchError, ScratchFile};
use cortado_log::{Fate, Log, LogConfig, LogReader, MemStorage};
use cortado_membership::{
    DetectorConfig, Identity, KnownPeer, Membership, Profile, next_generation,
};
use cortado_protocol::entry::Entry;
use cortado_protocol::{LogId, NodeId};
use rand::RngExt;
use rand::rngs::StdRng;

use crate::catalog_files::CatalogFiles;
use crate::copies::{Copy, copy_of};
use crate::scratch::{self, BadScratch};

/// What a process has while it runs.
pub(crate) struct Process {
    pub(crate) core: Core,
    /// Detector, election and reports of health.
    pub(crate) detector: Membership,
    pub(crate) log: Log,
    pub(crate) reader: LogReader,
    /// Appends that wait for the next sync.
    pub(crate) unsynced: Vec<(u64, Copy)>,
    pub(crate) sync_planned: bool,
    /// When the next tick is planned; later plans are stale.
    pub(crate) tick_at: Duration,
    pub(crate) probe_at: Option<Duration>,
    /// The last members that it received.
    pub(crate) live: Vec<NodeId>,
}

/// A node, running or not.
pub(crate) struct SimNode {
    pub(crate) id: NodeId,
    pub(crate) index: usize,
    pub(crate) storage: Arc<MemStorage>,
    pub(crate) process: Option<Process>,
    /// Number of its process starts: events of an earlier one are stale.
    pub(crate) boot: u64,
    pub(crate) generation: Option<u64>,
    pub(crate) known: Vec<KnownPeer>,
    pub(crate) catalog: CatalogFiles,
    /// The other state files on its disk, each with the ticket of its write.
    pub(crate) files: BTreeMap<StateFile, (u64, Bytes)>,
    /// Whether its next start is told that its disk is an old copy.
    pub(crate) is_restored: bool,
    /// The log on its disk, once it was opened.
    pub(crate) log_id: Option<LogId>,
    /// How far its wall clock is off, in milliseconds.
    pub(crate) clock_ms: i64,
    pub(crate) sent: Sent,
    /// When each of its two workers is free.
    pub(crate) workers: [Duration; 2],
}

/// A copy of all that a node has on its disk.
pub(crate) struct DiskCopy {
    storage: MemStorage,
    catalog: CatalogFiles,
    files: BTreeMap<StateFile, (u64, Bytes)>,
    generation: Option<u64>,
    known: Vec<KnownPeer>,
}

/// A simulated log and scratch space, for tasks.
pub(crate) struct SimRecords(pub(crate) LogReader, pub(crate) Option<BadScratch>);

impl Records for SimRecords {
    fn read(&self, record: RecordRef) -> Option<Bytes> {
        self.0.read(record).ok().map(|(_, payload)| payload)
    }

    fn read_unchecked(&self, record: RecordRef, at: usize, into: &mut [u8]) -> Option<()> {
        self.0.read_unchecked(record, at, into).ok()
    }

    fn scratch_file(&self) -> Result<Arc<dyn ScratchFile>, ScratchError> {
        scratch::create(self.1)
    }
}

/// What a node has sent.
#[derive(Clone, Copy, Default)]
pub(crate) struct Sent {
    pub(crate) messages: u64,
    pub(crate) datagrams: u64,
}

/// The address of the first node; the others follow it.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);

pub(crate) fn gossip_addr(index: usize) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + index as u32)), 7000)
}

pub(crate) fn index_of(addr: SocketAddr) -> Option<usize> {
    match addr.ip() {
        IpAddr::V4(ip) => ip.to_bits().checked_sub(FIRST_ADDRESS.to_bits()).map(|at| at as usize),
        IpAddr::V6(_) => None,
    }
}

pub(crate) fn node_id(index: usize) -> NodeId {
    format!("node-{}", index + 1).parse().expect("a valid node name")
}

pub(crate) fn node_index(id: NodeId) -> Option<usize> {
    id.as_str().strip_prefix("node-")?.parse::<usize>().ok()?.checked_sub(1)
}

fn log_config(reserve_bytes: u64) -> LogConfig {
    LogConfig { first_segment_bytes: 16 << 10, segment_bytes: 64 << 10, reserve_bytes }
}

impl SimNode {
    pub(crate) fn new(index: usize) -> Self {
        Self {
            id: node_id(index),
            index,
            storage: Arc::new(MemStorage::new()),
            process: None,
            boot: 0,
            generation: None,
            known: Vec::new(),
            catalog: CatalogFiles::default(),
            files: BTreeMap::new(),
            is_restored: false,
            log_id: None,
            clock_ms: 0,
            sent: Sent::default(),
            workers: [Duration::ZERO; 2],
        }
    }

    /// Starts the process on its disk. Returns what is on it, or `None` if the disk failed and the
    /// process ended at once.
    pub(crate) fn start(
        &mut self,
        config: &Config,
        first_nodes: usize,
        now: Duration,
        unix_ms: u64,
        reserve_bytes: u64,
        rng: &mut StdRng,
    ) -> Option<Vec<Copy>> {
        self.boot += 1;
        self.workers = [Duration::ZERO; 2];
        let generation = next_generation(self.generation, unix_ms);
        self.generation = Some(generation);
        let config = Config { node: self.id, boot: generation, ..config.clone() };
        let mut core = Core::new(config, Streams::default());
        for (file, (_, bytes)) in &self.files {
            core.restore_state(*file, bytes).expect("a file is as it was saved");
        }
        for (file, bytes) in self.catalog.open() {
            core.restore_state(file, &bytes).expect("a file is as it was saved");
        }
        let log_config = log_config(reserve_bytes);
        let mut copies = Vec::new();
        let mut deliver = |record: RecordRef, meta: &cortado_log::RecordMeta, head: &[u8]| {
            core.restore(record, meta.wall_ms, head).expect("the log delivers whole heads");
            copies.extend(copy_of(record, head));
        };
        let opened = Log::open(self.storage.clone(), log_config, rng.random(), &mut deliver);
        let (log, recovery) = opened.ok()?;
        tracing::trace!("{} has opened its log: {:?}", self.id, recovery.report);
        self.log_id = Some(LogId(recovery.log_id));
        core.set_log(LogId(recovery.log_id));
        if self.is_restored {
            let (file, bytes) = core.went_backwards();
            self.catalog.begin(file, 0, 0, &bytes);
            self.catalog.finish(file, 0);
        }
        if recovery.report.has_lost_records() {
            core.has_lost_records();
        }
        if std::mem::take(&mut self.is_restored) || recovery.report.has_lost_records() {
            let (file, bytes) = core.has_lost_data();
            self.files.insert(file, (0, bytes));
            log.accept_losses().ok()?;
        }
        let me = Identity {
            generation,
            leaving: false,
            draining: false,
            starting: false,
            id: self.id,
            ip: gossip_addr(self.index).ip(),
            gossip_port: 7000,
            peer_port: 7001,
            client_port: 7002,
            http_addr: None,
        };
        let seeds = (0..first_nodes.min(2)).map(gossip_addr).collect();
        let detector_config = DetectorConfig { profile: Profile::Lan, seed: rng.random(), seeds };
        let detector = Membership::new(detector_config, me, self.known.clone(), now, unix_ms);
        let reader = log.reader();
        // What is damaged in a sealed segment shows when it is read.
        copies.retain(|(record, ..)| reader.read(*record).is_ok());
        self.process = Some(Process {
            core,
            detector,
            log,
            reader,
            unsynced: Vec::new(),
            sync_planned: false,
            tick_at: now,
            probe_at: None,
            live: Vec::new(),
        });
        Some(copies)
    }

    /// Adds entries to the log that an earlier process has left, as far as the disk takes them.
    pub(crate) fn append_while_down(&self, entries: &[Entry], unix_ms: u64) {
        let Some(LogId(id)) = self.log_id else { return };
        let opened = Log::open(self.storage.clone(), log_config(0), id, &mut |_, _, _| {});
        let Ok((mut log, _)) = opened else { return };
        for entry in entries {
            let bytes = entry.encode();
            let (head, rest) = bytes.split_at(Entry::head_len(&bytes));
            let _ = log.append(1, Group::of(&entry.head.key).number(), unix_ms, &[head, rest]);
        }
        let _ = log.sync();
    }

    /// When a task is done that takes the first free worker for so long.
    pub(crate) fn work(&mut self, now: Duration, took: Duration) -> Duration {
        let [first, second] = &mut self.workers;
        let worker = if *first <= *second { first } else { second };
        *worker = now.max(*worker) + took;
        *worker
    }

    pub(crate) fn copy_disk(&self) -> DiskCopy {
        let (files, known) = (self.files.clone(), self.known.clone());
        let storage = self.storage.crash(|_| Fate::Kept);
        storage.set_capacity(None);
        DiskCopy {
            storage,
            catalog: self.catalog.copy(),
            files,
            generation: self.generation,
            known,
        }
    }

    pub(crate) fn put_back(&mut self, copy: DiskCopy, is_declared: bool) {
        (self.storage, self.files) = (Arc::new(copy.storage), copy.files);
        (self.generation, self.known) = (copy.generation, copy.known);
        self.catalog = copy.catalog;
        self.is_restored = is_declared;
    }

    /// Ends the process at once. The machine continues, with everything that was written.
    pub(crate) fn kill(&mut self) {
        self.process = None;
        self.catalog.close();
        self.boot += 1;
    }

    /// Ends process and machine; the disk keeps any part of what was not synced.
    pub(crate) fn cut_power(&mut self, rng: &mut StdRng) {
        self.catalog.tear();
        self.kill();
        let crashed = self.storage.crash(|pending| match rng.random_range(0..3) {
            0 => Fate::Lost,
            1 => Fate::Kept,
            _ => Fate::Torn(rng.random_range(0..=pending.len)),
        });
        self.storage = Arc::new(crashed);
    }
}
