use cortado_catalog::{Output, Released, Replica, Table, View};
use cortado_protocol::catalog::{Commit, Edit, Heading, Lease, Verdict};
use cortado_protocol::expiry::{Forgotten, Reason};
use cortado_protocol::part::{Part, PartId, PartKind};
use cortado_protocol::table::LoadId;
use cortado_protocol::{Edge, EntryKey};

use super::*;
use crate::outbox::Outbox;
use crate::tables::surroundings;
use crate::testing::{facts_of, restore};

/// A lone node with a catalog, and the one part on its disk.
struct Node {
    facts: Facts,
    collector: Collector,
    part: JobId,
    released: Released,
}

impl Node {
    fn new() -> Self {
        Self::adopting(Released::default())
    }

    fn adopting(released: Released) -> Self {
        let mut node = Self {
            facts: facts_of(&["a"]),
            collector: Collector::default(),
            part: JobId::default(),
            released,
        };
        node.pass(Duration::from_secs(10));
        node.part =
            PartId { version: node.state().version(), ..PartId::default() }.with(PartKind::Rows);
        restore(&mut node.facts, EntryKey { job: node.part, edge: Edge::table(0), number: 0 });
        node
    }

    fn state(&self) -> &State {
        self.facts.catalog.state().unwrap()
    }

    /// Lets the replica do all that it can.
    fn advance(&mut self) {
        let members = vec![self.facts.config.node];
        let view =
            View { members, may_found: true, made_for: 1, ..surroundings::view(&self.facts) };
        let replica = &mut self.facts.catalog;
        if replica.owes_promise() {
            replica.promise(&view, self.released.clone());
        }
        while replica.advance(&view).iter().any(|output| matches!(output, Output::Save)) {
            replica.saved();
        }
    }

    fn apply(&mut self, change: Change) {
        self.facts.catalog.submit(self.state().version(), Some(change));
        self.advance();
    }

    /// Does what the router does, for some time.
    fn pass(&mut self, time: Duration) {
        let until = self.facts.now + time;
        while self.facts.now < until {
            self.facts.now += LOOK_EVERY;
            self.advance();
            let Some(Collection { parts, change }) = self.collector.look(&self.facts) else {
                continue;
            };
            parts.into_iter().for_each(|part| self.facts.ledger.collect(&mut Outbox::new(1), part));
            change.into_iter().for_each(|change| self.apply(change));
        }
    }

    /// Lets many periods pass, perhaps under a lease of a version. Returns whether the part is still there.
    fn keeps_part(&mut self, lease: Option<u64>) -> bool {
        for _ in 0..12 {
            lease
                .into_iter()
                .for_each(|version| self.apply(Change::Hold(Lease { version, session: 1 })));
            self.pass(PERIOD);
        }
        self.has_part()
    }

    fn has_part(&self) -> bool {
        self.facts.ledger.written().eq([self.part])
    }

    fn commit(&mut self, commit: Commit) -> Verdict {
        let version = self.state().version();
        let commit = Commit { id: version, snapshot: version, sent_after: version, ..commit };
        self.apply(Change::Transaction { commit: commit.clone().into(), client: None });
        self.state().verdict(&commit).unwrap()
    }

    fn create_table(&mut self) -> Verdict {
        let (heading, added) =
            (Some(Heading::default()), vec![Part { id: self.part, ..Part::default() }]);
        let edit =
            Edit { object: self.part.writer(), creates: true, heading, added, ..Edit::default() };
        self.commit(Commit { edits: vec![edit], ..Commit::default() })
    }
}

#[test]
fn a_listed_part_stays_and_ends_no_period() {
    let mut node = Node::new();
    assert_eq!(node.create_table(), Verdict::Committed);
    let version = node.state().version();
    assert!(node.keeps_part(None));
    assert_eq!(node.state().version(), version);
}

#[test]
fn an_unlisted_part_goes_only_after_its_commit_is_refused() {
    let after = |seconds| {
        let mut node = Node::new();
        node.pass(Duration::from_secs(seconds));
        (node.has_part(), node.create_table())
    };
    let mut phases = Vec::from_iter((0..40).map(after));
    phases.dedup();
    assert_eq!(
        phases,
        [(true, Verdict::Committed), (true, Verdict::Stale), (false, Verdict::Stale)]
    );
}

#[test]
fn the_lease_of_its_writer_keeps_a_part_until_the_commit() {
    let mut node = Node::new();
    assert!(node.keeps_part(Some(node.part.version())));
    assert!(!is_needless(node.state(), node.part));
    assert_eq!(node.create_table(), Verdict::Committed);
}

#[test]
fn the_lease_of_a_reader_keeps_the_part_of_a_dropped_table_also_over_a_restart() {
    let mut node = Node::new();
    node.create_table();
    let read = node.state().version();
    node.commit(Commit { drops: vec![node.part.writer()], ..Commit::default() });
    assert!(node.keeps_part(Some(read)));
    assert!(!is_needless(node.state(), node.part));
    node.collector = Collector::default();
    assert!(node.keeps_part(Some(read)));
    assert!(!node.keeps_part(None));
    assert!(is_needless(node.state(), node.part));
}

#[test]
fn a_part_whose_commit_a_recovery_may_have_lost_stays_until_it_is_freed() {
    let mut node = Node::new();
    node.facts.config.boot += 1;
    node.facts.catalog = Replica::open(node.facts.config.node, &node.facts.catalog.file()).unwrap();
    node.facts.catalog.went_backwards();
    assert!(node.keeps_part(None));
    assert!(node.state().recovery() > 0 && !is_needless(node.state(), node.part));
    node.apply(Change::FreeUnlisted(node.state().version()));
    assert!(!node.keeps_part(None));
}

#[test]
fn a_released_load_stays_while_it_is_listed_although_its_head_is_gone() {
    let [head, listed, unlisted] = [0, 1, 2].map(|number| LoadId::new("t", 0, number).job());
    let named = [(head, Table { name: "t".into(), owner: "ann".into() })].into();
    let Node { mut facts, .. } =
        Node::adopting(Released { named, done: [head, listed].into(), ..Released::default() });
    let by = facts.config.node;
    facts.ledger.forget(
        head,
        Forgotten {
            by,
            number: 1,
            accepted: vec![by],
            known: 1,
            min_copies: 1,
            reason: Reason::Deleted,
        },
    );
    assert_eq!([listed, unlisted].map(|load| facts.dropped_head(load)), [None, Some(head)]);
}
