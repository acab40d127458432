//! Counts what the nodes send and sync for their clients.

use std::collections::BTreeMap;

use cortado_core::coordinator::{Destination, ShardRequest, ShardWork};
use cortado_protocol::frame;
use cortado_protocol::peer::{PeerMessage, ShardMessage, Work};
use cortado_views::FoldRequest;

/// What a message is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// An entry, its confirmation, or the report of its commit.
    Store,
    /// A request to a coordinator or its answer, and a question of the coordinator to all members.
    Round,
    /// A request for a fold.
    Fold,
    /// A request for the blocks of a part.
    Pack,
    /// Partial states, or the segments of a local fold.
    Partials,
    /// A request to make runs of them.
    Absorb,
    /// A request to merge runs into the log.
    Flush,
    /// Any other request to a host of shards.
    Shards,
    /// The answer of a worker or a host.
    Output,
    /// A request for a task of a query.
    Stage,
    /// A request to send a committed batch.
    Carry,
    /// The promises for a checkpoint. All members take part, and thousands of posts share one.
    Checkpoint,
    /// Anything else that clients cause.
    Other,
}

/// One message.
#[derive(Clone, Copy, Debug)]
pub struct Sent {
    /// Its purpose.
    pub kind: Kind,
    /// The sender's number.
    pub from: usize,
    /// The receiver's number.
    pub to: usize,
    /// The length of its frame.
    pub bytes: usize,
}

/// The messages between nodes and the syncs of their logs, without the upkeep that an idle cluster has, too.
#[derive(Clone, Debug, Default)]
pub struct Traffic {
    /// In the order of their arrival.
    pub messages: Vec<Sent>,
    /// By node.
    pub syncs: BTreeMap<usize, usize>,
}

impl Traffic {
    pub(crate) fn note(
        &mut self,
        from: usize,
        to: usize,
        (message, tail): (&PeerMessage, &[u8]),
        bytes: usize,
    ) {
        use PeerMessage as M;
        let packs = || {
            matches!(frame::from_postcard(tail), Ok((FoldRequest { .. }, Destination::Parts(_))))
        };
        let of_shards =
            || match frame::from_postcard(tail).map(|request: ShardRequest| request.work) {
                Ok(ShardWork::Absorb { .. }) => Kind::Absorb,
                Ok(ShardWork::Merge(_, merge, _)) if merge.is_logged => Kind::Flush,
                _ => Kind::Shards,
            };
        let kind = match message {
            M::Ping
            | M::DiskStatus(_)
            | M::Catalog
            | M::Admit { .. }
            | M::Admitted { .. }
            | M::HaveEnded { .. }
            | M::Retired { .. }
            | M::Offer { .. }
            | M::Have { .. }
            | M::Compare { .. }
            | M::Compared { .. } => return,
            M::Store | M::Stored { .. } | M::Committed { .. } => Kind::Store,
            M::Ask { .. }
            | M::Answer { .. }
            | M::AskHeld { .. }
            | M::Held { .. }
            | M::Shards(_, ShardMessage::Lend(_)) => Kind::Round,
            M::Work { work: Work::Direct, .. } if packs() => Kind::Pack,
            M::Work { work: Work::Views | Work::Direct, .. } => Kind::Fold,
            M::Shards(_, ShardMessage::Parcel { .. }) => Kind::Partials,
            M::Work { work: Work::Shards, .. } => of_shards(),
            M::Output { .. } | M::Outputs { .. } => Kind::Output,
            M::Work { work: Work::Stage(_), .. } => Kind::Stage,
            M::Shards(_, ShardMessage::Carry(_)) => Kind::Carry,
            M::Retire { .. } | M::Retiring { .. } => Kind::Checkpoint,
            _ => Kind::Other,
        };
        self.messages.push(Sent { kind, from, to, bytes });
    }

    /// Adds what has followed.
    pub(crate) fn append(&mut self, later: &Self) {
        self.messages.extend(&later.messages);
        later.syncs.iter().for_each(|(node, syncs)| *self.syncs.entry(*node).or_default() += syncs);
    }

    /// The messages of a kind.
    pub fn of(&self, kind: Kind) -> impl Iterator<Item = &Sent> + Clone {
        self.messages.iter().filter(move |sent| sent.kind == kind)
    }

    /// For each node, the sum of a measure over the messages that it has sent or received.
    pub fn by_node(&self, measure: impl Fn(&Sent) -> usize) -> BTreeMap<usize, usize> {
        let mut sums = BTreeMap::new();
        for sent in &self.messages {
            [sent.from, sent.to]
                .into_iter()
                .for_each(|node| *sums.entry(node).or_default() += measure(sent));
        }
        sums
    }
}
