//! What goes from stage to stage, which nodes of two releases exchange within one job.

use std::sync::Arc;

use cortado_core::BoundPlan;
use cortado_engine::map_batch;
use cortado_engine::sql::{Query, Work};
use cortado_engine::stages::Output;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::{Edge, Rules, Slot, SlotSet, content_hash};
use golden::{Format, Golden};

use crate::corpus::SLOTS;
use crate::job::{self, Log};
use crate::numbers::{ROWS, job_of};

const QUERY: &str = "SELECT n > 0 AS positive, count(*) AS c, sum(n * 0.5) AS s, min('t' || n) AS t, \
                     avg(n::double) AS f FROM 'numbers.csv' GROUP BY ALL";

#[test]
fn outputs_and_their_pieces_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "stages");
    let (plan, spec) = job_of(&Work::Reports(vec![("result.csv".to_owned(), Query::new(QUERY))]));
    let layout = plan.bind_header(0, &["n".to_owned()]).unwrap();
    let header = BatchHeader { content: content_hash(ROWS), ..hostile::only_batch(0) };
    let mut log = Log::default();
    let mapped = map_batch(&plan, SLOTS, &layout, &header, ROWS).unwrap();
    log.add(Edge::table(0), 0, &mapped.into_whole(Slot(0)));
    let run = job::compute(&Arc::new(BoundPlan::new(spec, Rules::V3).unwrap()), &log);
    assert!(run.chunks[0].starts_with(b"positive,c,s,t,f\ntrue,9,22.5,t1,5.0\n"));

    for (stage, output) in (0..).zip(&run.outputs) {
        let tail = output.encode_within(1 << 10).unwrap();
        golden.bytes(&format!("Computed, stage {stage}"), &tail);
        let received = Output::decode(&tail).unwrap();
        let piece = received.piece(stage + 1, SlotSet::first(SLOTS)).read().unwrap();
        golden.bytes(&format!("Part, stage {stage}"), &piece);
    }
    golden.check();
}
