//! What a run is made of, drawn from its seed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use cortado_core::PlantedBug;
use cortado_protocol::Rules;
use cortado_protocol::limits;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use crate::checked::Checked;
use crate::loss::{self, Loss, Step};
use crate::outage::Outage;
use crate::scratch::BadScratch;
use crate::sql::{Changes, Metering, Statements};
use crate::versions::Upgraded;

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

/// Something that goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Fault {
    /// A node dies, alone or with its machine's unsynced data, and is started again on its disk.
    Crash,
    /// A node dies some times in a row, soon after each start.
    CrashLoop,
    /// All nodes die at once and are started again in another order.
    CrashAll,
    /// A node dies and is started again on a blank disk.
    Wipe,
    /// A bit of a node's log flips.
    FlipBit,
    /// One disk, most or all of them are full for some seconds.
    FullDisk,
    /// A sync fails, and with it the process.
    FailSync,
    /// A node's wall clock jumps, for a while or for good.
    ClockJump,
    /// A node hands over, leaves, and comes back later.
    Drain,
    /// A node that was not there before joins.
    Join,
    /// A node is paused for some seconds.
    Pause,
    /// The network falls into two parts for some seconds.
    Cut,
    /// One node's packets do not reach another for some seconds.
    OneWay,
    /// No packets pass between nodes for some seconds.
    Isolate,
    /// From one node to another nothing arrives for some seconds, and then all of it.
    Clog,
    /// A link breaks, with everything on it.
    BreakLink,
    /// A client dies, and another one resumes its job.
    Resume,
    /// A disk syncs nothing for some seconds, and then continues.
    HangSync,
    /// From and to one node no data passes for some seconds, but datagrams do.
    CutData,
    /// The reverse: data passes, and no datagram does.
    CutGossip,
    /// Between two nodes no data arrives for some seconds, and then all of it. Datagrams pass.
    Mute,
    /// A node dies, and comes back with other contents under the numbers of a stream's batches. Only some scenarios can
    /// bear that: a twin must not reach W disks, and is no copy.
    Twins,
    /// A cut with one node alone on its side. Only strikes have it.
    CutOff,
}

impl Fault {
    /// Those that leave a node half alive: drawn beside the others.
    pub const GRAY: [Self; 4] = [Self::HangSync, Self::CutData, Self::CutGossip, Self::Mute];
    /// All other kinds.
    pub const ALL: [Self; 17] = [
        Self::Crash,
        Self::CrashLoop,
        Self::CrashAll,
        Self::Wipe,
        Self::FlipBit,
        Self::FullDisk,
        Self::FailSync,
        Self::ClockJump,
        Self::Drain,
        Self::Join,
        Self::Pause,
        Self::Cut,
        Self::OneWay,
        Self::Isolate,
        Self::Clog,
        Self::BreakLink,
        Self::Resume,
    ];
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
    /// See [`cortado_core::Budget::round_part`]. With few bytes, the states of views are flushed and compacted often.
    pub round_part: usize,
    /// How long publishers wait before they begin, so that views can be created first.
    pub head_start: Duration,
    /// The pause between two batches of a publisher.
    pub pace: Duration,
}

/// A fault that comes during a task of a stage, or right after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Strike {
    /// One of [`Strike::STAGES`], `window`, a task of views, or `open`: a client at the node opens the lane of corrections.
    pub stage: &'static str,
    /// So many such tasks begin first.
    pub after: u32,
    /// What goes wrong, often at the task's node.
    pub fault: Fault,
}

impl Strike {
    /// The names of the tasks from the scan to the receipt.
    pub const STAGES: [&str; 6] = ["scan", "fold", "top", "join", "merge", "finish"];
    /// The faults that take a node, its data or its links away.
    pub const FAULTS: [Fault; 9] = [
        Fault::Crash,
        Fault::Wipe,
        Fault::Drain,
        Fault::Pause,
        Fault::Cut,
        Fault::OneWay,
        Fault::BreakLink,
        Fault::CutData,
        Fault::Mute,
    ];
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
    /// Whether the writers change streams, too.
    pub metering: Option<Metering>,
    /// Share of their transactions after which they make a snapshot or a backup.
    pub moments: f64,
    /// Up to so long, each writer may wait once between storing its parts and committing them.
    pub hesitation: Option<Duration>,
    /// When clients begin.
    pub begin: Range<Duration>,
    /// Whether clients are as quick as the shipped one to ask another node. Otherwise they ask any node, also
    /// one that is ill, and have patience, which shows more of what nodes do.
    pub quick: bool,
    /// Publishers of one stream, if there is one.
    pub publishers: usize,
    /// Whether the stream has columns and views instead of windows.
    pub views: Option<Views>,
    /// When a statement corrects events of that stream.
    pub correction: Option<Duration>,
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
    /// [`Views::round_part`] for a stream with windows. With few bytes, it is compacted often.
    pub round_part: Option<usize>,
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
    /// When a rolling upgrade begins, and the time between two nodes. Without one, all nodes are new.
    pub upgrade: Option<(Duration, Duration)>,
    /// Whether all nodes are old, although there is no upgrade.
    pub stays_old: bool,
    /// The rules of the jobs and schema sets that begin before its end. They stand for the work of earlier releases.
    pub old_rules: Rules,
    /// A fault of the program itself, to see whether it is found.
    pub planted: Option<PlantedBug>,
}

impl Scenario {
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
            moments: 0.0,
            hesitation: None,
            begin: Duration::from_millis(50)..Duration::from_millis(1_500),
            quick: false,
            publishers: 0,
            views: None,
            correction: None,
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
            round_part: None,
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
            stays_old: false,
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

    /// The faults of a seed, and one job whose specification is near the limit of a frame: it has nearly as
    /// many files as a job may have, or few with long headers.
    #[must_use]
    pub fn large(seed: u64) -> Self {
        let filling_files = if seed.is_multiple_of(2) { limits::FILES - 10 } else { 40 };
        Self {
            filling_files,
            clients: 1,
            sessions: 0,
            publishers: 0,
            queues: None,
            crowded: None,
            ..Self::without_views(seed)
        }
    }

    /// A scenario drawn from a seed ("swarm testing", Groce et al., ISSTA 2012: each run has its own mix
    /// of faults, so that rare combinations come up).
    #[must_use]
    pub fn drawn(seed: u64) -> Self {
        // Primes, so that the choices are independent of those by other remainders.
        match (seed % 17, seed % 29) {
            (13 | 14, _) => Self::with_loss(seed),
            (_, 23..) => Self::with_views(seed),
            _ => Self::without_views(seed).with_writers(seed),
        }
    }

    /// What the simulator runs for a seed: an outage, or the drawn scenario, perhaps in zones.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        let drawn = Self::drawn(seed);
        let drawn = if seed % 17 == 12 {
            Self::with_outage(seed)
        } else {
            Self { zones: zones(seed, drawn.nodes), ..drawn }.with_twins(seed)
        };
        if drawn.writers > 0 && seed % 5 < 2 { drawn.metered(seed) } else { drawn }
    }

    /// The cluster and the faults of a seed, and writers of tables and streams as the only work.
    #[must_use]
    pub fn with_metering(seed: u64) -> Self {
        let writers = 2 + seed as usize % 3;
        Self { sessions: writers, writers, clients: 0, publishers: 0, ..Self::base(seed) }
            .metered(seed)
    }

    /// The same with streams for its writers.
    fn metered(mut self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x3e_7e12);
        let (retires, transactions) = (rng.random(), rng.random_range(4..=8));
        if self.steps.is_empty() {
            // The streams are created first.
            let later = Duration::from_millis(rng.random_range(0..8_000));
            let times = self.faults.iter_mut().map(|(at, _)| at);
            times.chain(self.upgrade.as_mut().map(|(at, _)| at)).for_each(|at| *at += later);
            self.stays_old = self.upgrade.is_none() && rng.random_bool(0.15);
            let cut = Strike { stage: "open", after: rng.random_range(0..4), fault: Fault::CutOff };
            self.strikes.extend(rng.random_bool(0.5).then_some(cut));
        }
        let metering = Some(Metering { retires, transactions });
        Self {
            metering,
            moments: moments(seed),
            bad_calls: rng.random_bool(0.6),
            job_ttl: None,
            ..self
        }
    }

    /// The same with twins, if it has a stream on three nodes that lose no copies.
    fn with_twins(self, seed: u64) -> Self {
        let mut faults = self
            .faults
            .iter()
            .map(|(_, fault)| fault)
            .chain(self.strikes.iter().map(|strike| &strike.fault));
        let keeps_copies = self.steps.is_empty()
            && !faults.any(|fault| {
                matches!(fault, Fault::Wipe | Fault::FlipBit | Fault::Join | Fault::Drain)
            });
        let compares = self.upgrade.is_none() && !self.absence;
        match self.publishers > 0 && self.nodes == 3 && keeps_copies && compares {
            true => self.with(!seed, Fault::Twins, 2),
            false => self,
        }
    }

    /// Three sessions of SQL, and nothing goes wrong but this loss.
    #[must_use]
    pub fn losing(seed: u64, loss: Loss, nodes: usize) -> Self {
        let steps = loss.steps(&mut StdRng::seed_from_u64(seed ^ 0x57_e955), nodes);
        Self { sessions: 3, steps, ..Self::calm(nodes, 0) }
    }

    /// A loss under sessions or a stream. In every second run, some faults of the seed come among its steps.
    #[must_use]
    pub fn with_loss(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x10_55e5);
        let loss = Loss::ALL[rng.random_range(0..Loss::ALL.len())];
        let mut drawn = Self::losing(seed, loss, [3, 3, 3, 4, 5][rng.random_range(0..5)]);
        let base = Self::base(seed);
        (drawn.repeats, drawn.rereplicate_after) = (base.repeats, base.rereplicate_after);
        // Further faults could keep the peers from seeing the later state.
        if loss != Loss::WentBackwards && rng.random() {
            let whole = loss::duration(&drawn.steps);
            let spread = |(_, fault)| (whole.mul_f64(rng.random()), fault);
            drawn.faults = base.faults.into_iter().take(4).map(spread).collect();
            (drawn.travel_us, drawn.sync_ms) = (base.travel_us, base.sync_ms);
        }
        if rng.random_bool(0.6) {
            return Self { job_ttl: base.job_ttl, ..drawn }.with_writers(seed);
        }
        let (head_start, pace) = (Duration::ZERO, Duration::from_millis(200));
        let views = rng.random_bool(0.7).then_some(Views { round_part: 2 << 20, head_start, pace });
        let Self { retention, leaving, .. } = base;
        Self { sessions: 0, publishers: 3, views, retention, leaving, ..drawn }
    }

    /// Sessions or a stream, and nothing goes wrong but this outage.
    #[must_use]
    pub fn in_outage(seed: u64, outage: Outage) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x0a_7a6e);
        let nodes = rng.random_range(5..=7);
        let zones = if outage == Outage::Zone || rng.random_bool(0.3) { 3 } else { 0 };
        let rereplicate_after = match outage {
            Outage::Zone => rereplicate_after(seed),
            _ => Duration::from_secs(rng.random_range(0..3)),
        };
        let drawn = Self {
            zones,
            rereplicate_after,
            steps: outage.steps(rng, nodes),
            ..Self::calm(nodes, 0)
        };
        if rng.random_bool(0.3) {
            return Self { sessions: 3, ..drawn }.with_writers(seed);
        }
        let (round_part, pace) = (
            [4 << 10, 2 << 20][rng.random_range(0..2)],
            Duration::from_millis(rng.random_range(200..1_500)),
        );
        let views =
            rng.random_bool(0.7).then_some(Views { round_part, head_start: Duration::ZERO, pace });
        Self { publishers: 3, views, retention: retention(seed), leaving: leaving(seed), ..drawn }
    }

    /// An outage, among those faults of the seed that leave the members and their disks as they are.
    #[must_use]
    pub fn with_outage(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x0a_fa17);
        let Self { mut faults, repeats, travel_us, .. } = Self::base(seed);
        faults.retain(|(_, fault)| {
            !matches!(fault, Fault::Wipe | Fault::FlipBit | Fault::Drain | Fault::Join)
        });
        faults.truncate(4);
        faults
            .iter_mut()
            .for_each(|(at, _)| *at = Duration::from_millis(rng.random_range(1_000..25_000)));
        Self {
            faults,
            repeats,
            travel_us,
            ..Self::in_outage(seed, Outage::ALL[rng.random_range(0..Outage::ALL.len())])
        }
    }

    /// The cluster, the faults and the publishers of a seed, and a stream with columns as the only work.
    #[must_use]
    pub fn with_views(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x71_e355);
        let base = Self::base(seed);
        let publishers = short(seed).filter(|_| base.short).unwrap_or(rng.random_range(1..=4));
        let mut drawn =
            Self { publishers, clients: 0, job_ttl: None, upgrade: None, ..base }.under_load(seed);
        let round_part = [300, 1 << 10, 4 << 10, 2 << 20][rng.random_range(0..4)];
        // Each entry waits for a sync, and small ones would be fewer than the load needs.
        let is_heavy = drawn.crowded.is_some() || drawn.lasting.is_some();
        let round_part = if is_heavy { 16 * round_part } else { round_part }.min(2 << 20);
        if round_part < 64 << 10 {
            drawn.sync_ms = drawn.sync_ms.min(15);
        }
        let head_start = Duration::from_millis(rng.random_range(0..2_500));
        let pace = Duration::from_millis([0, 50, 200, 500][rng.random_range(0..4)]);
        let stretch = rng.random_range(1..=3);
        drawn.faults.iter_mut().for_each(|(at, _)| *at = head_start + *at * stretch);
        for strike in drawn.strikes.iter_mut().filter(|strike| strike.stage != "scan") {
            (strike.stage, strike.after) =
                (["fold_views", "publish"][rng.random_range(0..2)], rng.random_range(0..30));
        }
        let correction = (drawn.schemas.is_empty() && rng.random_bool(0.4))
            .then(|| Duration::from_millis(rng.random_range(0..8_000)));
        Self {
            views: Some(Views { round_part, head_start, pace }),
            correction,
            changes: rng.random(),
            ..drawn
        }
    }

    fn without_views(seed: u64) -> Self {
        let drawn = Self::base(seed).under_load(seed).with_sessions(seed);
        let is_light = drawn.publishers > 0 && drawn.crowded.is_none() && drawn.sync_ms <= 15;
        let bytes =
            [300, 600, 2 << 10, 2 << 20][StdRng::seed_from_u64(seed ^ 0x7a11).random_range(0..4)];
        let bytes = if drawn.lasting.is_some() { bytes.max(4 << 10) } else { bytes };
        Self { round_part: is_light.then_some(bytes), ..drawn }
    }

    /// What all drawn scenarios start from.
    fn base(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0xd1a1_5eed);
        let nodes = rng.random_range(1..=9);
        let mut kinds: Vec<_> = Fault::ALL.into_iter().filter(|_| rng.random_bool(0.4)).collect();
        // No other disk has a second copy there.
        kinds.retain(|kind| nodes > 1 || !matches!(kind, Fault::Wipe | Fault::FlipBit));
        // Often few kinds at the busiest time: what goes wrong together finds most.
        let (least, until_ms) = if rng.random_bool(0.4) {
            kinds.shuffle(rng);
            kinds.truncate(2);
            (6, 1_500)
        } else {
            (0, 4_000)
        };
        let count = if kinds.is_empty() { 0 } else { rng.random_range(least..12) };
        let mut faults = Vec::new();
        for _ in 0..count {
            let at = Duration::from_millis(rng.random_range(100..until_ms));
            faults.push((at, kinds[rng.random_range(0..kinds.len())]));
        }
        faults.extend(gray(seed, nodes));
        let datagram_loss = [0.0, 0.02, 0.1, 0.3][rng.random_range(0..4)];
        let repeats = [0.0, 0.0, 0.05, 0.5][rng.random_range(0..4)];
        let travel_us = [3_000, 3_000, 20_000, 100_000][rng.random_range(0..4)];
        let (clients, rows) = many(seed, nodes).unwrap_or((rng.random_range(1..=3), 400));
        let cancels = usize::from(rng.random_bool(0.2));
        let sync_ms = [5, 15, 60, 300][rng.random_range(0..4)];
        let beyond_end = beyond_end(seed);
        let job_ttl = job_ttl(seed);
        // An upload that outlasts the time to live is alive all the same.
        let longest = Duration::from_secs(20);
        let upload = job_ttl.map_or(Duration::ZERO, |ttl| (2 * ttl).min(longest));
        let calm = Self::calm(nodes, clients);
        let short = short(seed).filter(|_| retention(seed) == Retention::Time);
        let publishers = match publishers(seed) {
            _ if job_ttl.is_some() => 0,
            0 => 0,
            drawn => short.unwrap_or(drawn),
        };
        Self {
            beyond_end,
            job_ttl,
            spilling: spilling(seed),
            bad_scratch: bad_scratch(seed, nodes),
            task_bytes: [16, 128, 1_024, 512 << 10][(seed / 4 % 4) as usize],
            strikes: strikes(seed, nodes),
            // A few entries of the simulated datasets.
            queues: (seed % 8 == 3).then_some(16 << 10),
            index: index(seed),
            idle_logs: if seed.is_multiple_of(7) { 0.1 } else { 0.0 },
            rows,
            publishers,
            short: short.is_some(),
            retention: retention(seed),
            leaving: leaving(seed),
            rests: rests(seed),
            schemas: schemas(seed),
            wrong_clocks: wrong_clocks(seed),
            running_clocks: StdRng::seed_from_u64(seed ^ 0x7_1c5).random_bool(0.5),
            replays: replays(seed),
            stop: stop(seed),
            upgrade: upgrade(seed),
            old_rules: [Rules::V2, Rules::V1, Rules::V3][seed as usize % 3],
            task_ms: task_ms(seed),
            rereplicate_after: rereplicate_after(seed),
            upload,
            datagram_loss,
            repeats,
            travel_us,
            sync_ms,
            faults,
            cancels,
            ..calm
        }
    }

    /// The same with sessions of SQL in place of most jobs, in every second run without a stream.
    fn with_sessions(mut self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x5_91);
        if self.publishers > 0 || self.clients > 3 || rng.random() {
            return self;
        }
        (self.sessions, self.clients) = (rng.random_range(1..=4), rng.random_range(0..=1));
        if rng.random() {
            // They create their first table at the same moment.
            let at = Duration::from_millis(rng.random_range(500..3_000));
            self.begin = at..at + Duration::from_millis(20);
        }
        // Sessions take longer than jobs.
        let stretch = rng.random_range(1..=4);
        self.faults.iter_mut().for_each(|(at, _)| *at *= stretch);
        self.strikes
            .iter_mut()
            .filter(|strike| strike.stage == "top")
            .for_each(|strike| strike.stage = "window");
        self
    }

    /// The same with writers among its sessions, in two of three runs.
    fn with_writers(self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x3217_e125);
        let writers = match rng.random_range(0..6) {
            0 | 1 => 0,
            3.. => self.sessions,
            _ => self.sessions / 2,
        };
        let hesitates = rng.random_bool(if self.steps.is_empty() { 0.2 } else { 0.6 });
        Self {
            writers,
            moments: moments(seed),
            hesitation: hesitates.then_some(Duration::from_secs(25)),
            ..self
        }
    }

    pub(crate) fn has_joins(&self) -> bool {
        self.faults.iter().any(|(_, fault)| *fault == Fault::Join)
    }

    /// The same with more load on its stream, now and then.
    fn under_load(mut self, seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed ^ 0x10_aded);
        if self.publishers == 0 {
            return self;
        }
        if rng.random_range(0..4) == 0 {
            // No job fits such a fold.
            (self.clients, self.queues) = (0, None);
            // With a wrong clock all these events may be dead letters, more than a client gathers within a run.
            self.replays.retain(|_| !self.wrong_clocks);
            self.crowded = Some((rng.random_range(1..8) << 10, rng.random_range(8..64) << 10));
        }
        // A publisher whose clock is ahead would leave the lasting one behind.
        if !self.wrong_clocks && rng.random() {
            let pause = Duration::from_millis([0, 500, 3_000][rng.random_range(0..3)]);
            self.lasting =
                Some(if rng.random() { Lasting::Mixed } else { Lasting::Invalid(pause) });
            // A client would gather dead letters without end.
            self.replays.clear();
            // Entries of 1 KiB, one for each slow sync or round trip, would be fewer than the load needs.
            if self.crowded.is_some() {
                self.sync_ms = self.sync_ms.min(15);
                if self.lasting == Some(Lasting::Mixed) {
                    self.travel_us = self.travel_us.min(20_000);
                }
            }
            // With the absent node, these would be more than the cluster can bear.
            let loses_copies = |(_, fault): &(_, Fault)| {
                matches!(fault, Fault::Wipe | Fault::FlipBit | Fault::Drain)
            };
            self.absence = self.nodes >= 3 && !self.faults.iter().any(loses_copies) && rng.random();
        }
        self
    }
}

/// Drawn from a stream of its own, so that it changes nothing that the rest of the scenario draws.
fn beyond_end(seed: u64) -> f64 {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0xbe_0e4d);
    [0.0, 0.0, 0.0, 0.1][rng.random_range(0..4)]
}

/// Drawn from a stream of its own, too.
fn gray(seed: u64, nodes: usize) -> Vec<(Duration, Fault)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x6e_a11f);
    if nodes == 1 || !rng.random_bool(0.25) {
        return Vec::new();
    }
    let one = |rng: &mut StdRng| {
        let at = Duration::from_millis(rng.random_range(100..4_000));
        (at, Fault::GRAY[rng.random_range(0..Fault::GRAY.len())])
    };
    (0..rng.random_range(1..=3)).map(|_| one(rng)).collect()
}

/// Drawn from a stream of its own, too.
fn job_ttl(seed: u64) -> Option<Duration> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x7_71fe);
    let longest = [6_000, 30_000][rng.random_range(0..2)];
    rng.random_bool(0.25).then(|| Duration::from_millis(rng.random_range(3_000..longest)))
}

/// A stream of its own, too: every fourth cluster has zones.
fn zones(seed: u64, nodes: usize) -> usize {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x20_e5);
    if nodes > 1 && rng.random_bool(0.25) { [2, 3, 3, 4][rng.random_range(0..4)] } else { 0 }
}

/// A stream of its own, too: at once, after most restarts, or after all.
fn rereplicate_after(seed: u64) -> Duration {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x5e_9a7e);
    Duration::from_secs([0, 3, 60][rng.random_range(0..3)])
}

/// A stream of its own, too: a client that stops in the middle, often for longer than an upload may
/// keep its place.
fn stop(seed: u64) -> Option<(usize, Duration)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x57_0b5e);
    let stop = (rng.random_range(0..12), Duration::from_millis(rng.random_range(500..40_000)));
    rng.random_bool(0.125).then_some(stop)
}

/// A stream of its own, too: in every third run events are published.
fn publishers(seed: u64) -> usize {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0xe_7e25);
    let publishers = rng.random_range(1..=4);
    if rng.random_range(0..3) == 0 { publishers } else { 0 }
}

/// A stream of its own, too: of every third stream that forgets by time publishers come and go.
fn short(seed: u64) -> Option<usize> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x5_4027);
    let publishers = rng.random_range(6..=16);
    (rng.random_range(0..3) == 0).then_some(publishers)
}

/// A stream of its own, too: every second stream forgets, a third of them by bytes.
fn retention(seed: u64) -> Retention {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x4e_7e27);
    match (rng.random_bool(0.5), rng.random_range(0..3)) {
        (false, _) => Retention::None,
        (true, 0) => Retention::Bytes,
        (true, _) => Retention::Time,
    }
}

/// A stream of its own, too: of every third stream some publishers never come back.
fn leaving(seed: u64) -> (usize, usize) {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x1e_a7e5);
    let leaving = (rng.random_range(1..=2), rng.random_range(0..8));
    if rng.random_range(0..3) == 0 { leaving } else { (0, 0) }
}

/// A stream of its own, too: every third time publishers stand still, mostly for longer than the plan allows.
fn rests(seed: u64) -> Option<(usize, Duration)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x4e_5757);
    let rests = (rng.random_range(0..10), Duration::from_millis(rng.random_range(3_000..15_000)));
    (rng.random_range(0..3) == 0).then_some(rests)
}

/// A stream of its own, too: the schemas of every third stream change up to three times.
fn schemas(seed: u64) -> Vec<Duration> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x5c_4e3a);
    if rng.random_range(0..3) != 0 {
        return Vec::new();
    }
    let at = |rng: &mut StdRng| Duration::from_millis(rng.random_range(500..6_000));
    let mut times: Vec<_> = (0..rng.random_range(1..=3)).map(|_| at(rng)).collect();
    times.sort_unstable();
    times
}

/// A stream of its own, too: of every third stream.
fn wrong_clocks(seed: u64) -> bool {
    StdRng::seed_from_u64(seed ^ 0xc_10c6).random_range(0..3) == 0
}

/// A stream of its own, too: of every second stream, once or twice.
fn replays(seed: u64) -> Vec<Duration> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x4e_91a7);
    let count = if rng.random() { rng.random_range(1..=2) } else { 0 };
    (0..count).map(|_| Duration::from_millis(rng.random_range(1_500..10_000))).collect()
}

/// A stream of its own: in every second cluster, faults aim at stages.
fn strikes(seed: u64, nodes: usize) -> Vec<Strike> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x57_a6e5);
    let count = if rng.random() { rng.random_range(1..=4) } else { 0 };
    let strike = |_| Strike {
        stage: Strike::STAGES[rng.random_range(0..Strike::STAGES.len())],
        after: rng.random_range(0..3),
        fault: Strike::FAULTS[rng.random_range(0..Strike::FAULTS.len())],
    };
    (0..count).map(strike).filter(|strike| nodes > 1 || strike.fault != Fault::Wipe).collect()
}

/// A stream of its own: in every fourth cluster, jobs spill.
fn spilling(seed: u64) -> Option<Spilling> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x5_b111);
    let (operators, output_part) = (rng.random_range(100..20_000), rng.random_range(100..1_000));
    let outputs = rng.random_range(100..4_000);
    (seed % 4 == 1).then_some(Spilling { operators, outputs, output_part })
}

/// In one of five clusters that spill, a node has bad scratch space.
fn bad_scratch(seed: u64, nodes: usize) -> Option<(usize, BadScratch)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0xbad_5c4a);
    let bytes = rng.random_range(0..5_000);
    let bad =
        if rng.random() { BadScratch::Full(bytes) } else { BadScratch::Damaged(bytes as u64) };
    (seed % 20 == 5).then(|| (rng.random_range(0..nodes), bad))
}

/// A stream of its own, too: every fifth cluster is upgraded while it works.
fn upgrade(seed: u64) -> Option<(Duration, Duration)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x0b_94ade);
    let mut time = |ms| Duration::from_millis(rng.random_range(ms));
    let upgrade = (time(100..3_000), time(100..1_500));
    rng.random_bool(0.2).then_some(upgrade)
}

/// A stream of its own: the writers of every third run make snapshots and backups.
fn moments(seed: u64) -> f64 {
    [0.0, 0.0, 0.15][StdRng::seed_from_u64(seed ^ 0xba_cc0b).random_range(0..3)]
}

fn index(seed: u64) -> usize {
    if seed % 8 == 6 { 0 } else { 1 << 26 }
}

fn task_ms(seed: u64) -> Option<u64> {
    (seed % 4 == 2).then_some([5, 50, 300][(seed / 4 % 3) as usize])
}

/// Jobs that a node gets done within a run if each task takes as long as it can.
const SLOW_JOBS: usize = 12;
/// Jobs that are done within a run if nodes take the batches of one at a time.
const SINGLE_JOBS: usize = 30;

/// A stream of its own, too: now and then many small jobs at once.
fn many(seed: u64, nodes: usize) -> Option<(usize, usize)> {
    let rng = &mut StdRng::seed_from_u64(seed ^ 0x3a_17);
    let (clients, rows) = (rng.random_range(10..=100), rng.random_range(1..12));
    let most = match task_ms(seed) {
        _ if index(seed) == 0 => SINGLE_JOBS,
        Some(300) => nodes * SLOW_JOBS,
        _ => clients,
    };
    rng.random_bool(0.01).then_some((clients.min(most), rows))
}

/// How a run ended.
#[derive(Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Hash over all that happened, in order.
    pub trace: u64,
    /// Virtual time it took.
    pub took: Duration,
    /// Faults that really happened while a job ran, by kind.
    pub seen: BTreeMap<Fault, u32>,
    /// Disks that the steps of a loss have replaced.
    pub lost_disks: usize,
    /// Batches acknowledged.
    pub acknowledged: usize,
    /// Jobs that failed for bad scratch space.
    pub aborted: usize,
    /// What the sessions of SQL have done.
    pub statements: Statements,
    /// What the writers have done.
    pub changes: Changes,
    /// What was compared with the model of views.
    pub views: Checked,
    /// Frames sent between nodes.
    pub frames: u64,
    /// The longest time from a client's first question to its result.
    pub slowest: Duration,
    /// What it has seen of versions.
    pub upgraded: Upgraded,
}
