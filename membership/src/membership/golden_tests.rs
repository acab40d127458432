//! Elections and reports of health have the bytes that the releases sent (`tests/golden`).

use cortado_protocol::frame::{from_postcard, to_postcard};
use cortado_protocol::health::{Ill, Illness};
use golden::{Format, Golden};

use super::{ELECTION, HEALTH, SWIM, Said, marked};
use crate::Trouble;
use crate::bully::Message;
use crate::health::Report;

#[test]
fn datagrams_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "membership");
    golden.bytes("before a datagram of the detector", &marked(SWIM, &[]));
    let (node, term) = ("node-2".parse().unwrap(), 300);
    let trouble = Trouble { node, revivals: 200, counts_for_s: 400, given_up: true };
    let messages =
        [Message::Election { term }, Message::Answer { term }, Message::Coordinator { term }];
    for message in messages {
        let said = Said { message, troubles: vec![trouble] };
        let name = golden.examine("election", &said);
        golden.bytes(&name, &marked(ELECTION, &to_postcard(&said)));
    }
    for illness in [Illness::Loop, Illness::Disk, Illness::Links, Illness::Unreached] {
        // The fields of a report are private, so it is decoded from a tuple of them.
        let fields = to_postcard(&(Some(Ill { illness, for_s: 300 }), vec![node]));
        let report: Report = from_postcard(&fields).unwrap();
        let name = golden.examine("health", &report);
        golden.bytes(&name, &marked(HEALTH, &to_postcard(&report)));
    }
    golden.bytes("health without a complaint", &marked(HEALTH, &to_postcard(&Report::default())));
    golden.check();
}
