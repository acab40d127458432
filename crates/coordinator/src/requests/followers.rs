//! Gives a new follower of a view the rows whose publications are retired: see [`Baseline`]. One task reads the
//! checkpoint, which names the segments that the hosts of the shards then read.

use cortado_core::coordinator::{
    Answer, Facts, Follower, Origin, Outbox, Purpose, ShardRequest, ShardWork, ViewTask,
};
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::stream::{Cursor, Row, StreamResponse};
use cortado_protocol::{Edge, JobId, SlotSet, frame};
use cortado_views::Baseline;

use super::answer::now;
use super::views::run;
use crate::Streams;
use crate::errors::refuse;
use crate::pages::Wanted;

/// Begins to read the baseline of an output. Returns `None` unless it is a view of which rows may be retired, and the
/// reader has not begun with the published rows.
pub(super) fn begin(
    facts: &Facts,
    out: &mut Outbox,
    (origin, job): (Origin, JobId),
    output: &str,
    after: &Cursor,
) -> Option<Answer> {
    let view = facts.jobs[job].stream().views.named(output)?.id;
    let floors = facts.retention.floors(job)?;
    let mut kept_from = Cursor::default();
    for (edge, floor) in floors.floors.iter().filter(|(edge, floor)| edge.is_output() && *floor > 0)
    {
        kept_from.advance(*edge, *floor, 0);
    }
    if kept_from == Cursor::default() || after.edges().any(|edge| edge != Baseline::EDGE) {
        return None;
    }
    let (edge, number) = floors.checkpoint;
    let is_newest = after.of(Baseline::EDGE).0 < Baseline::batches(floors.before_ms).end;
    let Some(checkpoint) = facts.located_at(job, edge, number).filter(|_| is_newest) else {
        let message = "the stream's coordinator does not have the newest checkpoint yet";
        return Some(now(ClientResponse::error(ErrorKind::Unavailable, message)));
    };
    let task = ViewTask::Checkpoint(checkpoint, view);
    let follower = Follower { origin, job, view, after: after.clone(), kept_from };
    Some(run(out, job, task, Purpose::Baseline(Box::new(follower))))
}

impl Streams {
    /// The checkpoint was read. A view that is newer has no baseline, and has lost no row.
    pub(crate) fn on_baseline(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        follower: Follower,
        baseline: Option<Box<Baseline>>,
    ) {
        let Follower { origin, job, view, mut after, kept_from } = follower;
        let next = baseline.and_then(|baseline| baseline.next_shard(&after));
        match (facts.jobs.get(job).and_then(|log| log.stream().views.get(view)), next) {
            (Some(_), Some((shard, baseline))) => {
                if let Some(stream) = self.all.get_mut(&job) {
                    stream.baseline_readers.note(facts.now, stream.state.checkpoint_ballot());
                }
                let coordinator = facts.config.node;
                let work = ShardWork::Baseline(view, shard, Box::new(baseline), after);
                let host =
                    self.hosts_of(facts, job).of(shard).map_or(coordinator, |(host, _)| host);
                let request = (host, SlotSet::one(shard), ShardRequest { coordinator, work });
                self.pages.ask(facts, out, (origin, job), None, Wanted::Page(request));
            }
            (Some(_), None) => {
                after.join(&kept_from);
                let response = StreamResponse::Rows { ended: false, cursor: after, gone: 0 };
                let no_rows = frame::to_postcard(&Vec::<Row>::new());
                out.answer(origin, ClientResponse::Stream(response), no_rows);
            }
            (None, _) => refuse(out, origin, ErrorKind::NotFound, "the view was dropped"),
        }
    }
}

/// The output batch that has the cut of a batch of rows: the checkpoint for those of its baseline.
pub(super) fn batch_with_cut(facts: &Facts, job: JobId, edge: Edge, batch: u64) -> (Edge, u64) {
    let floors = facts.retention.floors(job).filter(|floors| {
        edge == Baseline::EDGE && Baseline::batches(floors.before_ms).contains(&batch)
    });
    floors.map_or((edge, batch), |floors| floors.checkpoint)
}
