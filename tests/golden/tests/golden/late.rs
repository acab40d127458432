//! What coordinators store of late events.

use cortado_protocol::stream::{LateSpan, LateTimes};
use cortado_stream::{Attachment, EncodedRound, OutputBatch, OutputEntry};
use golden::{Format, Golden};

use crate::values::cut;

fn late_times() -> LateTimes {
    let mut times = LateTimes::default();
    times.add(LateSpan { times: -2..3, events: 4 });
    times
}

#[test]
fn the_times_behind_an_attachment_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Payloads, "late");
    let attachment = Some(Attachment::Conflicts { is_last: true });
    let batch = OutputBatch { attachment, late_times: late_times(), ..OutputBatch::new(cut(), 7) };
    let entry = &EncodedRound::new(batch.clone(), usize::MAX).entries[0];
    golden.bytes("output entry", entry);
    assert_eq!(OutputEntry::decode(entry).unwrap().batch, batch);
    golden.check();
}
