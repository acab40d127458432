//! What can happen in a simulated world.

use bytes::Bytes;
use cortado_core::StateFile;
use cortado_core::task::TaskOutput;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::peer::{Hello, LinkFrame};
use cortado_protocol::version::Terms;
use cortado_protocol::{JobId, frame};

use crate::hosted::{Call, Returned};
use crate::scenario::Fault;

/// Large contents are boxed, since events are moved often.
pub(crate) enum Event {
    Tick {
        node: usize,
        boot: u64,
    },
    Probe {
        node: usize,
        boot: u64,
    },
    Sync {
        node: usize,
        boot: u64,
    },
    Refused {
        node: usize,
        boot: u64,
        ticket: u64,
    },
    Delivered {
        node: usize,
        boot: u64,
        ticket: u64,
        job: JobId,
        result: Result<(), cortado_core::NotTaken>,
    },
    Saved {
        node: usize,
        boot: u64,
        ticket: u64,
        file: StateFile,
        bytes: Bytes,
    },
    Task {
        node: usize,
        boot: u64,
        id: u64,
        output: Box<TaskOutput>,
    },
    Datagram {
        from: usize,
        to: usize,
        data: Bytes,
    },
    Dial {
        from: usize,
        to: usize,
        boot: u64,
    },
    Hello {
        from: usize,
        to: usize,
        conn: u64,
    },
    Welcome {
        from: usize,
        to: usize,
        conn: u64,
        hello: Box<(Hello, Terms)>,
    },
    Frame {
        from: usize,
        to: usize,
        conn: u64,
        bytes: Bytes,
    },
    Ack {
        from: usize,
        to: usize,
        conn: u64,
        next: u64,
    },
    Broken {
        from: usize,
        to: usize,
        boot: u64,
    },
    Client(usize),
    ClientTick(usize),
    Ask {
        client: usize,
        node: usize,
        request: Box<ClientRequest>,
    },
    Answer {
        client: usize,
        ticket: u64,
        response: Box<ClientResponse>,
        tail: Bytes,
    },
    /// Perhaps with the node at which it aims.
    Fault(Fault, Option<usize>),
    Heal,
    Unclog {
        from: usize,
        to: usize,
    },
    HealData(usize),
    HealGossip(usize),
    JudgeDisk(usize),
    GoOn(usize),
    CrashAgain {
        node: usize,
        left: u32,
    },
    SpaceBack(usize),
    ClockBack(usize),
    DrainLimit {
        node: usize,
        boot: u64,
    },
    Start(usize),
    Upgrade,
    /// The step of a loss with this number.
    Step(usize),
    /// The timers of hosted clients fire.
    HostTick,
    Call {
        client: usize,
        node: usize,
        call: Box<Call>,
    },
    Return {
        client: usize,
        call: Box<Call>,
        returned: Returned,
    },
}

impl Event {
    /// For the trace of a run.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Fault(fault, _) => format!("fault: {fault:?}"),
            Self::Heal => "heal".to_owned(),
            Self::Upgrade => "upgrade all nodes".to_owned(),
            Self::Start(node) => format!("start node-{}", node + 1),
            Self::Broken { from, to, .. } => format!("link {} to {} broke", from + 1, to + 1),
            Self::Frame { from, to, bytes, .. } => {
                let message = frame::decode::<LinkFrame>(&bytes.slice(frame::PREFIX_BYTES..));
                let text = message.map_or_else(|e| e.to_string(), |(head, _)| format!("{head:?}"));
                format!("{} to {}: {:.300}", from + 1, to + 1, text)
            }
            Self::HealData(node) => format!("node-{} has data links again", node + 1),
            Self::HealGossip(node) => format!("node-{} has datagrams again", node + 1),
            Self::JudgeDisk(node) => format!("node-{} looks at its disk", node + 1),
            Self::Unclog { from, to } => format!("{} to {} flows again", from + 1, to + 1),
            Self::CrashAgain { node, .. } => format!("node-{} crashes again", node + 1),
            Self::SpaceBack(node) => format!("node-{} has space again", node + 1),
            Self::ClockBack(node) => format!("node-{} has its clock set right", node + 1),
            Self::Answer { client, response, .. } => {
                format!("answer to client {client}: {:.200}", format!("{response:?}"))
            }
            Self::Ask { client, node, request } => {
                format!("client {client} asks node-{}: {:.100}", node + 1, format!("{request:?}"))
            }
            Self::Call { client, node, call } => {
                format!(
                    "client {client} calls node-{}: {:.200}",
                    node + 1,
                    format!("{:?}", call.message)
                )
            }
            Self::Return { client, returned, .. } => {
                format!("answer to client {client}: {:.300}", format!("{returned:?}"))
            }
            _ => String::new(),
        }
    }

    /// The node it happens to, if that node may be paused.
    pub(crate) fn node(&self) -> Option<usize> {
        match self {
            Self::Tick { node, .. }
            | Self::Probe { node, .. }
            | Self::Sync { node, .. }
            | Self::Refused { node, .. }
            | Self::Delivered { node, .. }
            | Self::Saved { node, .. }
            | Self::Task { node, .. }
            | Self::Call { node, .. }
            | Self::Ask { node, .. } => Some(*node),
            Self::Datagram { to, .. } | Self::Hello { to, .. } | Self::Frame { to, .. } => {
                Some(*to)
            }
            Self::Welcome { from, .. }
            | Self::Ack { from, .. }
            | Self::Dial { from, .. }
            | Self::Broken { from, .. } => Some(*from),
            _ => None,
        }
    }
}
