//! The runs that a host borrows from a stream's coordinator, to scan its shards for a query.
//!
//! The plan comes from a client, and names only the snapshot. No other node can stand in for a host, so a scan that lacks anything
//! fails its query. The session then reads pages of a new snapshot.

use std::sync::Arc;
use std::time::Duration;

use cortado_engine::sql::Hosted;
use cortado_engine::stages::Source;
use cortado_protocol::peer::{Borrowing, PeerMessage, ShardMessage};
use cortado_protocol::view::{KeyRange, Shards};
use cortado_protocol::{JobId, NodeId, SlotSet, frame};
use cortado_views::Readable;

use super::hosting::{self, Hosting, Lease};
use crate::facts::Facts;
use crate::jobs::log::BoundPlan;
use crate::jobs::sources::{Lack, shards_moved};
use crate::outbox::Outbox;
use crate::streams::shard_work::{Inputs, Share};
use crate::streams::task::shard_reader::ViewScan;

/// The time that the coordinator has for its answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// One view that one task scans.
#[derive(Clone, Debug)]
pub(super) struct Loan {
    source: Source,
    hosted: Arc<Hosted>,
    range: KeyRange,
    shards: SlotSet,
    state: State,
}

#[derive(Clone, Debug)]
enum State {
    Asked {
        ticket: u64,
        until: Duration,
    },
    /// The runs, and those of their segments that are in memory.
    Granted(Arc<(Readable, Lease)>),
    Refused,
}

impl Loan {
    /// Asks for the shards among some partitions; `None` unless the source is a view that has any of them.
    pub(super) fn ask(
        facts: &Facts,
        out: &mut Outbox,
        plan: &BoundPlan,
        source: Source,
        partitions: SlotSet,
    ) -> Option<Self> {
        let (name, hosted) = plan.hosted_view(source)?;
        let Shards { coordinator, snapshot, view, ref hosts, .. } = hosted.shards;
        let shards =
            Some(partitions.and(SlotSet::first(hosts.len()))).filter(|own| !own.is_empty())?;
        let range = plan.plan.key_range(name).unwrap_or_else(KeyRange::all);
        let is_host = shards.iter().all(|shard| hosts[usize::from(shard.0)] == facts.config.node);
        let state = if is_host && facts.members.is_reachable(coordinator) {
            let ticket = out.fresh_id();
            let wanted = Borrowing { ticket, snapshot, view, shards, windows: range.windows };
            out.send(coordinator, PeerMessage::Shards(hosted.job, ShardMessage::Borrow(wanted)));
            State::Asked { ticket, until: facts.now + PATIENCE }
        } else {
            State::Refused
        };
        Some(Self { source, hosted: Arc::new(hosted.clone()), range, shards, state })
    }

    /// Takes the answer of a node, if it is for this loan.
    pub(super) fn on_share(
        &mut self,
        now: Duration,
        hosting: &mut Hosting,
        answer: (NodeId, u64),
        tail: &[u8],
    ) {
        let Hosted { job, ref owner, ref shards } = *self.hosted;
        if !matches!(self.state, State::Asked { ticket, .. } if answer == (shards.coordinator, ticket))
        {
            return;
        }
        let fits_plan = |share: &Share| {
            share.owner == *owner && usize::from(share.view.sharding.shards) == shards.hosts.len()
        };
        let granted =
            frame::from_postcard(tail).ok().filter(fits_plan).and_then(|Share { view, .. }| {
                let resident = hosting.lease(now, job, shards.coordinator).copy(&view.runs)?;
                Some(Arc::new((view, resident)))
            });
        self.state = granted.map_or(State::Refused, State::Granted);
    }

    /// The view's stream.
    pub(super) fn job(&self) -> JobId {
        self.hosted.job
    }

    fn inputs<'v>(&self, view: &'v Readable) -> Inputs<'v> {
        Inputs { views: vec![self.hosted.shards.view], runs: &view.runs }
    }

    /// Why this node can't scan the view now.
    pub(super) fn lack(&self, facts: &Facts) -> Option<Lack> {
        let job = self.job();
        let inputs = match &self.state {
            State::Asked { until, .. } if facts.now < *until => return Some(Lack::Pending(job)),
            State::Granted(granted) if !facts.ledger.is_forgotten(job) => {
                Some(self.inputs(&granted.0))
            }
            _ => None,
        };
        match inputs.filter(|inputs| hosting::gone(facts, job, inputs).is_empty()) {
            Some(inputs) => hosting::lack(facts, job, &inputs),
            None => Some(Lack::Lost(shards_moved())),
        }
    }

    /// The scan, with the places that its records have now.
    pub(super) fn scan(&self, facts: &Facts) -> Option<ViewScan> {
        let State::Granted(granted) = &self.state else { return None };
        let (view, resident) = &**granted;
        Some(ViewScan {
            source: self.source,
            id: self.hosted.shards.view,
            view: view.clone(),
            range: self.range.clone(),
            shards: self.shards,
            reader: resident.reader(facts, self.job(), &self.inputs(view))?,
        })
    }
}
