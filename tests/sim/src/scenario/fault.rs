//! The kinds of faults, and the faults that aim at a stage.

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
    /// A node's wall clock jumps, and is set right later.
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

/// A fault that comes during a task of a stage, or right after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Strike {
    /// One of [`Strike::STAGES`] or [`Strike::PHASES`], `window`, a task of views, or `open`: a client at the node opens the outbox of a stream.
    pub stage: &'static str,
    /// So many such tasks begin first.
    pub after: u32,
    /// What goes wrong, often at the task's node.
    pub fault: Fault,
}

impl Strike {
    /// The names of the tasks from the scan to the receipt.
    pub const STAGES: [&str; 6] = ["scan", "fold", "top", "join", "merge", "finish"];
    /// The work for which the coordinator of a meter asks other nodes.
    pub const PHASES: [&str; 8] = [
        "folding",
        "absorbing",
        "refolding",
        "merging",
        "sweeping",
        "packing",
        "replacing",
        "retiring",
    ];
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
