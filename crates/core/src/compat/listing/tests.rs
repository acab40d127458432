use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::table::KnownLoads;

use super::*;
use crate::effect::Effect;
use crate::facts::tests::facts_of;
use crate::outbox::Out;
use crate::testing::sent;

#[test]
fn a_refusal_counts_the_members_that_are_away_not_those_that_were_just_asked() {
    let mut facts = facts_of(&["a", "b", "c", "d", "e"]);
    facts.agreement.fix(cortado_protocol::PROTOCOL_VERSION);
    let (mut listings, mut out) = (Listings::default(), Outbox::new(1));
    let request = ClientRequest::Loads { table: None, after: None };
    listings.list(&facts, &mut out, 1, Asked { caller: Caller::new("me", Role::Client), request });
    let (listed, done, dropped) = Default::default();
    let known =
        frame::to_postcard(&KnownLoads { listed, done, dropped, members: 7, lost_log: false });
    for (member, message) in sent(&mut out) {
        let PeerMessage::Ask { id, .. } = message else { panic!("{message:?}") };
        listings.on_answer(&facts, &mut out, member, id, &known);
    }
    // The time runs out in the next census, when one member has answered.
    facts.now += PATIENCE;
    listings.tick(&facts, &mut out);
    let (member, PeerMessage::Ask { id, .. }) = sent(&mut out).remove(0) else { panic!() };
    listings.on_answer(&facts, &mut out, member, id, &known);
    let Some(Out::Effect(Effect::Reply(1, response, _))) = out.next() else { panic!("no reply") };
    assert!(format!("{response:?}").contains("2 of 7 nodes"), "{response:?}");
}
