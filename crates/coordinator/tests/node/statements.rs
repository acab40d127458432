//! The lane of a statement beside a retirement.

use cortado_protocol::Edge;
use cortado_protocol::view::{ViewRequest, ViewResponse};
use cortado_stream::statement::WITHDRAWAL;

use super::*;

const PLAN: &str = r#"
name = "s"
stream = { id = "i", time = "t", retention = "2d" }
columns = [{ name = "i", type = "text" }, { name = "t", type = "timestamp" }]
"#;
const DAY_S: i64 = 86_400;

fn lane() -> Publisher {
    Publisher { name: Edge::name_of_lane(1), backfill: true, ..Publisher::default() }
}

/// A stream that has begun to retire its first day, and whose promise waits for the disk. Then a lane has opened.
fn lane_beside_a_promise() -> (Single, Publisher) {
    let mut single = Single::with_plan(PLAN.to_owned(), 1 << 30);
    single.send("p", 0, 1).unwrap();
    single.unsaved = Some(Vec::new());
    single.send("p", 9 * DAY_S, 1).unwrap();
    assert!(single.core.parts().0.retention.promised(JOB) > Some(DAY_S * 1_000));
    let lane = Publisher { generation: single.status().generation, ..lane() };
    single.tell(StreamRequest::Open(lane.clone()));
    (single, lane)
}

impl Single {
    fn save(&mut self) {
        let unsaved = self.unsaved.take().unwrap_or_default();
        unsaved.into_iter().for_each(|ticket| self.input(Input::Saved(ticket)));
        self.wait(1);
    }
}

#[test]
fn a_begun_retirement_spares_the_events_of_a_lane_until_that_is_withdrawn() {
    let (mut single, lane) = lane_beside_a_promise();
    single.save();
    assert_eq!(single.status().retired_ms(), Some(-2 * DAY_S * 1_000), "as after the first event");

    let Publisher { name: publisher, generation, .. } = lane;
    let (low_watermark_ms, sent_at_ms) = (i64::MAX, NOW_MS);
    let head = StreamHeader {
        publisher,
        generation,
        schema_set: 0,
        low_watermark_ms,
        sent_at_ms,
        last: true,
    };
    let header = BatchHeader::of_events(head, WITHDRAWAL, content_hash(b""), 0);
    let (caller, payload) = (Caller::new(ME, Role::Admin).into(), Bytes::new());
    single.input(Input::Batch { ticket: 9, caller, job: JOB, header, payload });
    single.wait(2);
    assert!(single.status().retired_ms() > Some(DAY_S * 1_000));
}

#[test]
fn the_barrier_of_an_open_lane_waits_until_a_promise_has_its_checkpoint() {
    let (mut single, _) = lane_beside_a_promise();
    let snapshot = ViewRequest::Snapshot { query: 1, views: Vec::new(), times: 0..0 };
    single.input(request_of(1, ClientRequest::Stream(JOB, StreamRequest::View(snapshot))));
    single.wait(1);
    assert!(single.reply.is_none(), "{:?}", single.reply);
    single.save();
    let Some((ClientResponse::Stream(StreamResponse::View(ViewResponse::Snapshot(snapshot))), _)) =
        single.reply
    else {
        panic!("{:?}", single.reply);
    };
    assert_eq!(snapshot.from_ms, None);
}
