//! What coordinators say and store of late events.

use cortado_protocol::frame::first_of_postcard;
use cortado_protocol::stream::{
    LateSpan, LateTimes, Lateness, RetirementHold, Stall, StallCause, StreamStatus,
};
use cortado_stream::{Attachment, EncodedRound, OutputBatch, OutputEntry};
use golden::{Format, Golden};

use crate::values::{cut, publisher};

fn late_times() -> LateTimes {
    let mut times = LateTimes::default();
    times.add(LateSpan { times: -2..3, events: 4 });
    times
}

#[test]
fn tails_have_their_released_bytes_and_begin_as_in_protocol_23() {
    let mut golden = Golden::new(Format::Protocol, "late");
    let hold = Some(RetirementHold { publishers: vec!["p".to_owned()], left_ms: 2 });
    let lateness = Some(Lateness {
        hold,
        too_late: [(publisher(), Some(3))].into(),
        unlettered: [(publisher(), 5)].into(),
        ..Lateness::default()
    });
    let full = Stall { cause: StallCause::Full, for_ms: 4, why: "why".to_owned() };
    for (name, stall) in [("Status", None), ("Status with a stall", Some(full))] {
        let status = StreamStatus { stall, lateness: lateness.clone(), ..StreamStatus::default() };
        golden.bytes(name, &status.tail());
        assert_eq!(StreamStatus::default().with_tail(&status.tail()), status);
        assert_eq!(first_of_postcard(&status.tail()).ok(), status.stall);
    }
    golden.value("Snapshot", &(cut(), late_times()));
    golden.check();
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
