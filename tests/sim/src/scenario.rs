//! What a run is made of. The modules below draw that from a seed.

mod base;
mod clocks;
mod draws;
mod fault;
mod mix;
mod scripted;
mod sessions;
mod streams;

use std::ops::Range;
use std::time::Duration;

use cortado_core::PlantedBug;
use cortado_protocol::Rules;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

pub use self::clocks::WrongClock;
pub use self::fault::{Fault, Strike};
use crate::loss::Step;
use crate::scratch::BadScratch;
use crate::sql::Metering;

/// How a stream forgets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// It keeps all.
    None,
    /// By time.
    Time,
    /// By bytes.
    Bytes,
}

/// Load on a stream that goes on until the stream has shown progress under it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lasting {
    /// Only lines that are no valid events, with this pause. All windows have to close.
    Invalid(Duration),
    /// Valid events and other lines. Windows have to close, and to be retired.
    Mixed,
}

/// Limits in bytes; see [`cortado_core::Budget`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spilling {
    /// For one task of a job.
    pub operators: usize,
    /// For what the stages exchange.
    pub outputs: usize,
    /// For one message of an exchange.
    pub output_part: usize,
}

/// What is particular to a stream with columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Views {
    /// See [`cortado_core::Budget::round_entry`]. With few bytes, the states of views are flushed and compacted often.
    pub round_entry: usize,
    /// How long publishers wait before they begin, so that views can be created first.
    pub head_start: Duration,
    /// The pause between two batches of a publisher.
    pub pace: Duration,
}

/// What a run is made of.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// Nodes at the start.
    pub nodes: usize,
    /// The number of zones that the nodes take in turn.
    pub zones: usize,
    /// Clients, each with its own job.
    pub clients: usize,
    /// Clients that run SQL over files and over the same stored tables.
    pub sessions: usize,
    /// How many of them are writers, which change rows in transactions. The others load whole files.
    pub writers: usize,
    /// Whether a client grants and revokes, and checks what a member gets.
    pub grants: bool,
    /// Whether a client repeats events that get the time of their arrival.
    pub arrivals: bool,
    /// Whether a client runs changes in sessions that break.
    pub moves: bool,
    /// The clock of one node that is far off. A client then checks that it destroys nothing.
    pub wrong_clock: Option<WrongClock>,
    /// Whether the writers change streams, too.
    pub metering: Option<Metering>,
    /// Share of their transactions after which they make a snapshot or a backup.
    pub moments: f64,
    /// Up to so long, each writer may wait once between storing its parts and committing them.
    pub hesitation: Option<Duration>,
    /// Whether writers that have streams also have tables with constraints.
    pub constraints: bool,
    /// When clients begin.
    pub begin: Range<Duration>,
    /// Whether clients are as quick as the shipped one to ask another node. Otherwise they ask any node, also
    /// one that is ill, and have patience, which shows more of what nodes do.
    pub quick: bool,
    /// Publishers of one stream, if there is one.
    pub publishers: usize,
    /// Whether the stream has columns and views instead of windows.
    pub views: Option<Views>,
    /// Whether its views may be replaced, and it may be vacuumed.
    pub changes: bool,
    /// Whether the publishers come one after the other, with few batches each.
    pub short: bool,
    /// How it forgets.
    pub retention: Retention,
    /// How many of them go for good in the middle, after so many acknowledgements.
    pub leaving: (usize, usize),
    /// When the publishers stand still, by their acknowledgements, and for how long. One batch is missing then.
    pub rests: Option<(usize, Duration)>,
    /// When further schema sets are put in force, which refuse other events than those before.
    pub schemas: Vec<Duration>,
    /// Whether the clocks of most publishers are wrong.
    pub wrong_clocks: bool,
    /// Whether the clocks of publishers run. Then a publisher that is started twice is opened with two times.
    pub running_clocks: bool,
    /// When clients send the dead letters of the stream again.
    pub replays: Vec<Duration>,
    /// Whether events have hundreds of keys and contradict each other in masses. The bytes of an entry of a round,
    /// and those of a fold, are so few then that rounds need many of both.
    pub crowded: Option<(usize, usize)>,
    /// [`Views::round_entry`] for a stream with windows. With few bytes, it is compacted often.
    pub round_entry: Option<usize>,
    /// The load of one more publisher.
    pub lasting: Option<Lasting>,
    /// Whether a node stays away while that load lasts.
    pub absence: bool,
    /// Share of datagrams lost.
    pub datagram_loss: f64,
    /// Share of datagrams, frames and batches that arrive a second time, later.
    pub repeats: f64,
    /// Whether the calls of writers are doubled, lose their answers, and outlive their processes.
    pub bad_calls: bool,
    /// Longest time a frame travels, in virtual microseconds.
    pub travel_us: u64,
    /// To count round trips: frames take exactly half of this, and state files take no time.
    pub round_trip: Option<Duration>,
    /// Longest time a sync of a disk takes, in virtual milliseconds.
    pub sync_ms: u64,
    /// What goes wrong, and when.
    pub faults: Vec<(Duration, Fault)>,
    /// The steps of a loss, if there is one. They also say when the clients begin.
    pub steps: Vec<Step>,
    /// Clients that cancel their job in the middle of the upload.
    pub cancels: usize,
    /// Share of batches beside which one beyond the table's end is sent.
    pub beyond_end: f64,
    /// How long a job without a sign of life is kept, if that is short.
    pub job_ttl: Option<Duration>,
    /// How long a member may be away before its copies are made anew.
    pub rereplicate_after: Duration,
    /// How long a client takes for its upload, at least.
    pub upload: Duration,
    /// When the first client stops, by its acknowledgements, and for how long; then it continues.
    pub stop: Option<(usize, Duration)>,
    /// Rows of a table at most.
    pub rows: usize,
    /// Further files of each job, without rows. Their names and headers fill the head of a frame.
    pub filling_files: usize,
    /// Longest time that a task takes one of a node's two workers, in virtual milliseconds; without
    /// it all tasks run side by side.
    pub task_ms: Option<u64>,
    /// Limits of memory that are so low that jobs spill.
    pub spilling: Option<Spilling>,
    /// A node whose scratch space is bad. A job may then fail, and say why, but no result may be wrong.
    pub bad_scratch: Option<(usize, BadScratch)>,
    /// Bytes for which a stage takes one more node.
    pub task_bytes: usize,
    /// Faults that come while stages are computed.
    pub strikes: Vec<Strike>,
    /// Bytes of new batches that may wait for a disk, and of messages that may wait for a peer; without
    /// it as many as in a node with 1 GiB.
    pub queues: Option<usize>,
    /// Bytes of memory for the index of each log. Beyond it, a node takes the batches of one job at a time.
    pub index: usize,
    /// Share of syncs after which a log reclaims as much space as an idle one.
    pub idle_logs: f64,
    /// When all nodes restart for an upgrade.
    pub upgrade: Option<Duration>,
    /// The rules of the jobs and schema sets that begin before that. They stand for the work of earlier releases.
    pub old_rules: Rules,
    /// A fault of the program itself, to see whether it is found.
    pub planted: Option<PlantedBug>,
}

impl Scenario {
    /// What is wrong with a node's scratch space. Writers repeat a transaction until it commits, so for them the fault ends.
    pub(crate) fn bad_scratch_of(&self, node: usize, now: Duration) -> Option<BadScratch> {
        let is_mended = self.writers > 0 && now >= Duration::from_secs(90);
        self.bad_scratch.filter(|(at, _)| *at == node && !is_mended).map(|(_, bad)| bad)
    }

    /// A run in which nothing goes wrong.
    #[must_use]
    pub fn calm(nodes: usize, clients: usize) -> Self {
        Self {
            nodes,
            zones: 0,
            clients,
            sessions: 0,
            writers: 0,
            metering: None,
            grants: false,
            arrivals: false,
            moves: false,
            wrong_clock: None,
            moments: 0.0,
            hesitation: None,
            constraints: false,
            begin: Duration::from_millis(50)..Duration::from_millis(1_500),
            quick: false,
            publishers: 0,
            views: None,
            changes: false,
            short: false,
            retention: Retention::None,
            leaving: (0, 0),
            rests: None,
            schemas: Vec::new(),
            wrong_clocks: false,
            running_clocks: false,
            replays: Vec::new(),
            crowded: None,
            round_entry: None,
            lasting: None,
            absence: false,
            datagram_loss: 0.0,
            repeats: 0.0,
            bad_calls: true,
            travel_us: 3_000,
            round_trip: None,
            sync_ms: 15,
            faults: Vec::new(),
            steps: Vec::new(),
            cancels: 0,
            beyond_end: 0.0,
            job_ttl: None,
            rereplicate_after: Duration::from_secs(60),
            upload: Duration::ZERO,
            stop: None,
            rows: 400,
            filling_files: 0,
            task_ms: None,
            spilling: None,
            bad_scratch: None,
            task_bytes: 128,
            strikes: Vec::new(),
            queues: None,
            index: 1 << 26,
            idle_logs: 0.0,
            upgrade: None,
            old_rules: Rules::V1,
            planted: None,
        }
    }

    /// The same with `count` faults of one kind, spread over the first seconds.
    #[must_use]
    pub fn with(mut self, seed: u64, fault: Fault, count: usize) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0xfa_017);
        let at = |rng: &mut StdRng| Duration::from_millis(rng.random_range(100..3_000));
        self.faults.extend((0..count).map(|_| (at(rng), fault)));
        self
    }

    /// Four short jobs on five nodes that have found each other, and one fault among them. It shows how long a
    /// single fault delays a job.
    #[must_use]
    pub fn one(fault: Fault) -> Self {
        let begin = Duration::from_secs(6)..Duration::from_secs(14);
        let faults = vec![(Duration::from_secs(8), fault)];
        Self { begin, faults, quick: true, ..Self::calm(5, 4) }
    }

    pub(crate) fn has_joins(&self) -> bool {
        self.grows() || self.faults.iter().any(|(_, fault)| *fault == Fault::Join)
    }

    /// Whether the cluster begins with too few nodes for its copies, and gets more.
    pub(crate) fn grows(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Grow(_)))
    }
}
