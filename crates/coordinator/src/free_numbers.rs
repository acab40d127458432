//! Tells a publisher that starts again which numbers its earlier generation has used.
//!
//! It ends that generation under the next number. A member that has lost its disk can't refuse a second content for an
//! acknowledged number, so the question waits at the read barrier while one recovers. At other times a publisher needs only
//! W members.

use bytes::Bytes;
use cortado_core::coordinator::{Facts, Held, Outbox};
use cortado_protocol::client::ClientResponse;
use cortado_protocol::{Edge, JobId};

use crate::barrier::{Kind, Queries};

/// Answers the questions for which this node has the publisher's last batch.
pub(super) fn answer(facts: &Facts, out: &mut Outbox, job: JobId, queries: &mut Queries) {
    let has_last = |edge: Edge, held: &Held| {
        let end = facts.ledger.edge(job, edge).map_or(0, |own| own.meta().end().max(own.floor()));
        end >= held.ends.of(edge)
            || facts.seal(job, edge).is_some()
            || facts.ledger.is_over(job, edge)
    };
    let ready = queries.take(|query| match (&query.scope.kind, query.needs()) {
        (Kind::Coverage(edge, _), Some(held)) => has_last(*edge, held),
        _ => false,
    });
    for query in ready {
        if let Kind::Coverage(edge, from) = query.scope.kind {
            let coverage = facts.coverage((job, edge), from, None);
            out.answer(query.origin, ClientResponse::Coverage(coverage), Bytes::new());
        }
    }
}

#[cfg(test)]
mod tests {
    use cortado_core::coordinator::Testimony;
    use cortado_core::testing::{Out, enrol, facts_of, node, outbox, restore};
    use cortado_protocol::EntryKey;
    use cortado_protocol::peer::PeerMessage;
    use cortado_stream::Cut;

    use super::*;
    use crate::barrier::Scope;

    #[test]
    fn no_number_seems_free_whose_batch_only_another_member_has() {
        let (mut facts, mut queries) = (facts_of(&["a", "b", "c"]), Queries::default());
        let (job, edge) = (JobId(1), Edge::publisher("p", 0));
        enrol(&mut facts);
        queries.add(
            &facts,
            (node("a"), 1),
            7,
            Scope { kind: Kind::Coverage(edge, 0), ..Scope::default() },
        );
        let held = Held {
            ends: Cut::from_iter([(edge, 2), (Edge::publisher("q", 0), 9)]),
            retired_ms: None,
        };
        let other = Testimony { held, ..Testimony::default() };
        for _ in 0..2 {
            let mut out = outbox();
            answer(&facts, &mut out, job, &mut queries);
            queries.go_on(&facts, &mut out, job, &Cut::default());
            let Some(Out::Send(_, PeerMessage::AskHeld { round, .. }, _)) = out.next() else {
                panic!("the members are not asked")
            };
            queries.heard(&facts, node("a"), round, &Testimony::default());
            queries.heard(&facts, node("b"), round, &other);
        }
        for number in 0..2 {
            restore(&mut facts, EntryKey { job, edge, number });
            answer(&facts, &mut outbox(), job, &mut queries);
            assert_eq!(queries.is_empty(), number == 1);
        }
    }
}
