//! The tails of protocol 24, and those of protocol 23 that have no other sample.

use bytes::Bytes;
use cortado_protocol::Rules;
use cortado_protocol::access::Scopes;
use cortado_protocol::backup::Fragment;
use cortado_protocol::catalog::CatalogStatus;
use cortado_protocol::frame::{to_postcard, to_postcard_with_tail};
use cortado_protocol::part::Piece;
use cortado_protocol::peer::StreamNeeds;
use cortado_protocol::stage::Producer;
use cortado_protocol::stream::{EventTerms, LateTimes, StoredEvent};
use cortado_protocol::topology::{MemberMap, PgAddrs, Tolerance, pg_addrs};
use cortado_protocol::version::Versions;
use cortado_protocol::view::{Snapshot, UnknownColumns, ViewId};
use cortado_views::{Folded, StatementCounts};
use golden::{Format, Golden};

use crate::values::{JOB, cut, node, publisher, spec};

#[test]
fn tails_have_their_released_bytes() {
    let mut golden = Golden::new(Format::Protocol, "answers");
    of_the_cluster(&mut golden);
    of_jobs(&mut golden);
    of_streams(&mut golden);
    golden.check();
}

fn of_the_cluster(golden: &mut Golden) {
    let catalog = CatalogStatus {
        epoch: 2,
        version: 3,
        leader: Some(node()),
        voters: vec![node(), node()],
        lag: 4,
        problem: Some("why".to_owned()),
    };
    let addresses: PgAddrs = [(node(), "10.1.2.3:5432".parse().ok())].into();
    golden.examine("CatalogStatus", &catalog);
    let tolerance = Tolerance {
        losses: 6,
        survives_zone: true,
        map: MemberMap::default(),
        zones: Default::default(),
        away: vec![node()],
    };
    let versions = Versions { in_force: Some(24), members: Vec::new() };
    let tail = to_postcard(&(&versions, vec![5_u64], Some(&catalog), &tolerance, &addresses));
    golden.bytes("Cluster", &tail);
    assert_eq!(Versions::decode(&tail), versions);
    assert_eq!(CatalogStatus::decode(&tail), Some(catalog));
    assert_eq!(Tolerance::decode(&tail), Some(tolerance));
    assert_eq!(pg_addrs(&tail), addresses);
    golden.value("Tokens", &Scopes::from([(2, vec!["usage".to_owned()])]));
}

fn of_jobs(golden: &mut Golden) {
    golden.bytes("Spec", &Rules::V3.tail());
    let producers: Vec<Producer> = vec![(node(), 2)];
    golden.bytes("Work Stage", &to_postcard(&producers));
    golden.bytes("Work Stage of a query", &to_postcard(&(producers, Rules::V3, spec())));
    let piece = Piece { part: JOB, number: 2, bytes: "block".into(), is_last: true };
    golden.value("Blocks", &vec![piece]);
    golden.value("Entries", &Fragment::of(&to_postcard(&vec![Bytes::from("entry")]), 2, 3));
}

fn of_streams(golden: &mut Golden) {
    golden.value("JobWanted", &StreamNeeds { sets: vec![2], publishers: vec![publisher()] });

    let mut snapshot = Snapshot::default();
    let unknown = UnknownColumns { columns: vec!["cost".to_owned()], before_ms: -2 };
    snapshot.unknown.insert(ViewId(3), vec![unknown]);
    golden.examine("unknown columns", &snapshot.unknown);
    golden.bytes("Snapshot", &to_postcard(&(cut(), LateTimes::default(), snapshot.unknown)));

    let statements = StatementCounts { deleted: 2, repeats: [(publisher(), 3)].into() };
    golden.examine("StatementCounts", &statements);
    golden.bytes("Folded with statements", &to_postcard_with_tail(&Folded::default(), &statements));

    let terms = EventTerms { horizon_ms: Some(5), id_hash: Some(6), spelling: Some(7) };
    golden.examine("EventTerms", &terms);
    let (id, raw) = ("e1".to_owned(), Bytes::from("{}"));
    let events = [StoredEvent { batch: 1, position: 2, at_ms: -3, id, content: 4, raw, terms }];
    let bytes = StoredEvent::encode_all(&events);
    golden.bytes("stored events with terms", &bytes);
    assert_eq!(StoredEvent::decode_all(&bytes).as_deref(), Ok(&events[..]));
}
