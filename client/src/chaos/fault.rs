//! The kinds of faults, and the requests that each sends to nodes.

use std::fmt;

use cortado_protocol::NodeId;
use cortado_protocol::chaos::Disturbance;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    /// A node's process is killed.
    Kill,
    /// A node's process is paused.
    Pause,
    /// The network is cut into parts.
    Partition,
    /// One node does not receive the packets of another.
    Oneway,
    /// Packets of a node are delayed.
    Delay,
    /// Packets of a node are lost.
    Loss,
    /// A node's disk is full.
    DiskFull,
    /// No write of a node's disk returns.
    DiskHang,
    /// A node's data connections are cut, while its membership continues.
    DataCut,
    /// A node's event loop is blocked, while its membership continues.
    LoopStall,
}

/// A fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The process of this node is killed.
    Kill(NodeId),
    /// The process of this node is paused.
    Pause(NodeId),
    /// Nodes of different groups drop each other's packets.
    Partition(Vec<Vec<NodeId>>),
    /// Packets from one node to another are lost.
    Oneway {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
    /// Packets of these nodes to other nodes are delayed.
    Delay {
        /// The senders.
        nodes: Vec<NodeId>,
        /// The delay in milliseconds.
        ms: u32,
    },
    /// A part of these nodes' packets to other nodes is lost.
    Loss {
        /// The senders.
        nodes: Vec<NodeId>,
        /// The share in percent.
        percent: u8,
    },
    /// These nodes' disks are full.
    DiskFull(Vec<NodeId>),
    /// These nodes' disks hang.
    DiskHang(Vec<NodeId>),
    /// No data passes between a node and these others; membership datagrams do.
    DataCut {
        /// The node that is cut off.
        node: NodeId,
        /// The nodes that it is cut off from.
        others: Vec<NodeId>,
        /// The direction, if only one.
        way: Option<Way>,
    },
    /// These nodes' event loops are blocked.
    LoopStall(Vec<NodeId>),
}

/// One way of a node's traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Way {
    /// What others send to it.
    In,
    /// What it sends to others.
    Out,
}

impl Fault {
    /// Its kind.
    pub(crate) const fn kind(&self) -> Kind {
        match self {
            Self::Kill(_) => Kind::Kill,
            Self::Pause(_) => Kind::Pause,
            Self::Partition(_) => Kind::Partition,
            Self::Oneway { .. } => Kind::Oneway,
            Self::Delay { .. } => Kind::Delay,
            Self::Loss { .. } => Kind::Loss,
            Self::DiskFull(_) => Kind::DiskFull,
            Self::DiskHang(_) => Kind::DiskHang,
            Self::DataCut { .. } => Kind::DataCut,
            Self::LoopStall(_) => Kind::LoopStall,
        }
    }

    /// The nodes that it affects.
    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        match self {
            Self::Kill(node) | Self::Pause(node) | Self::DataCut { node, .. } => vec![*node],
            Self::Partition(groups) => groups.concat(),
            Self::Oneway { from, to } => vec![*from, *to],
            Self::Delay { nodes, .. }
            | Self::Loss { nodes, .. }
            | Self::DiskFull(nodes)
            | Self::DiskHang(nodes)
            | Self::LoopStall(nodes) => nodes.clone(),
        }
    }

    /// The requests to each node. Both ends of a cut drop packets, because one end may be restarted
    /// in the meantime and forget the cut.
    pub(super) fn orders(&self) -> Vec<(NodeId, Disturbance)> {
        let all = |nodes: &[NodeId], what: Disturbance| {
            nodes.iter().map(|node| (*node, what.clone())).collect()
        };
        match self {
            Self::Kill(_) | Self::Pause(_) => Vec::new(),
            Self::Partition(groups) => {
                let mut orders = Vec::new();
                for group in groups {
                    let others = groups.concat().into_iter().filter(|node| !group.contains(node));
                    let cut = Disturbance::Cut(others.collect());
                    orders.extend(group.iter().map(|node| (*node, cut.clone())));
                }
                orders
            }
            Self::Oneway { from, to } => {
                vec![(*from, Disturbance::Mute(vec![*to])), (*to, Disturbance::Deaf(vec![*from]))]
            }
            Self::Delay { nodes, ms } => all(nodes, Disturbance::Delay { ms: *ms }),
            Self::Loss { nodes, percent } => all(nodes, Disturbance::Loss { percent: *percent }),
            Self::DiskFull(nodes) => all(nodes, Disturbance::DiskFull),
            Self::DiskHang(nodes) => all(nodes, Disturbance::DiskHang),
            Self::LoopStall(nodes) => all(nodes, Disturbance::LoopStall),
            Self::DataCut { node, others, way } => {
                type With = fn(Vec<NodeId>) -> Disturbance;
                let (mine, theirs): (With, With) = match way {
                    None => (Disturbance::CutData, Disturbance::CutData),
                    Some(Way::In) => (Disturbance::DeafData, Disturbance::MuteData),
                    Some(Way::Out) => (Disturbance::MuteData, Disturbance::DeafData),
                };
                let theirs = others.iter().map(|other| (*other, theirs(vec![*node])));
                [(*node, mine(others.clone()))].into_iter().chain(theirs).collect()
            }
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = |nodes| NodeId::join(nodes, ",");
        match self {
            Self::Kill(node) => write!(f, "kill {node}"),
            Self::Pause(node) => write!(f, "pause {node}"),
            Self::Partition(groups) => {
                let groups: Vec<_> = groups.iter().map(names).collect();
                write!(f, "partition {}", groups.join(" "))
            }
            Self::Oneway { from, to } => write!(f, "oneway {from} {to}"),
            Self::Delay { nodes, ms } => write!(f, "delay {} --ms {ms}", names(nodes)),
            Self::Loss { nodes, percent } => write!(f, "loss {} --percent {percent}", names(nodes)),
            Self::DiskFull(nodes) => write!(f, "disk-full {}", names(nodes)),
            Self::DiskHang(nodes) => write!(f, "disk-hang {}", names(nodes)),
            Self::LoopStall(nodes) => write!(f, "loop-stall {}", names(nodes)),
            Self::DataCut { node, way, .. } => match way {
                None => write!(f, "data-cut {node}"),
                Some(Way::In) => write!(f, "data-cut {node} --oneway in"),
                Some(Way::Out) => write!(f, "data-cut {node} --oneway out"),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(number: u32) -> NodeId {
        format!("node-{number}").parse().unwrap()
    }

    #[test]
    fn both_sides_of_a_cut_drop_what_the_other_sends() {
        let fault = Fault::Partition(vec![vec![node(1)], vec![node(2), node(3)]]);
        assert_eq!(
            fault.orders(),
            [
                (node(1), Disturbance::Cut(vec![node(2), node(3)])),
                (node(2), Disturbance::Cut(vec![node(1)])),
                (node(3), Disturbance::Cut(vec![node(1)])),
            ]
        );
        assert_eq!(fault.to_string(), "partition node-1 node-2,node-3");
    }

    #[test]
    fn a_one_way_cut_drops_only_one_direction() {
        let fault = Fault::Oneway { from: node(1), to: node(2) };
        assert_eq!(
            fault.orders(),
            [
                (node(1), Disturbance::Mute(vec![node(2)])),
                (node(2), Disturbance::Deaf(vec![node(1)])),
            ]
        );
    }
}
