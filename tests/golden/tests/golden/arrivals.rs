//! What a stream without a horizon stores of the arrival of its events.

use cortado_protocol::epochs::{Arrival, Epochs};
use cortado_protocol::frame::to_postcard;
use cortado_protocol::stream::StoredEvent;
use cortado_protocol::{Edge, Rules};
use cortado_stream::{SchemaSet, StreamPlan, delta_identity, map_events, stored_events, untimed};
use golden::{Format, Golden};

use crate::corpus::stream_header;
use crate::statements::{MIDNIGHT_MS, PLAN_TEXT, event};

#[test]
fn a_batch_has_its_stamp_and_contents_that_can_be_compared_without_their_times() {
    let plan = StreamPlan::parse_under(PLAN_TEXT, Rules::V4).unwrap();
    let (schemas, header) = (SchemaSet::compile(&plan, &[], Rules::V4).unwrap(), stream_header());
    let payload = [event("a", 1, "1"), event("a", 2, "1"), event("a", 1, "2")].join("\n");
    let delta =
        map_events(&plan, &schemas, 1, &header, 0, payload.as_bytes()).unwrap().deltas.remove(0).1;
    let events = stored_events(0, &delta).unwrap();
    let arrival = Arrival { since_ms: i64::MIN, stamp_ms: header.sent_at_ms };
    assert!(events.iter().all(|event| event.terms.arrival == Some(arrival)));
    let [first, retry, other] = [0, 1, 2].map(|at| events[at].content);
    assert!(first != retry && untimed(first) == untimed(retry) && untimed(first) != untimed(other));

    let mut golden = Golden::of_version(Format::Rules, 4, "arrivals");
    golden.text("identity of the delta", delta_identity(&delta).unwrap());
    let encoded = StoredEvent::encode_all(&events);
    assert_eq!(StoredEvent::decode_all(&encoded).unwrap(), events);
    golden.bytes("events", &encoded);
    let mut epochs = Epochs::default();
    epochs.begin(MIDNIGHT_MS, [(Edge::publisher("p", 1), 3)].into_iter());
    golden.bytes("epochs", &to_postcard(&epochs));
    golden.check();
}
