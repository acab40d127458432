//! Handoff alone: what it offers, whose word it takes, and when it is drained. Nodes `a` to `e`, R = 3.

use std::time::Duration;

use cortado_protocol::entry::{Entry, Source};
use cortado_protocol::part::{PartId, PartKind};
use cortado_protocol::{Edge, META_SLOT, Slot};

use super::done::holds;
use super::*;
use crate::effect::Effect;
use crate::outbox::Out;
use crate::storage::ledger::index::Location;
use crate::storage::record::RecordRef;
use crate::testing::{facts_of, hello, node, sent};

const JOB: JobId = JobId(1);

struct Bench {
    facts: Facts,
    out: Outbox,
    handoff: Handoff,
}

impl Bench {
    /// Node `a` of five, which holds one entry of all slots.
    fn new() -> Self {
        let mut facts = facts_of(&["a", "b", "c", "d", "e"]);
        let placement = facts.placement(JOB);
        let all = placement.by_owner.iter().fold(SlotSet::EMPTY, |all, (_, slots)| all.or(*slots));
        let entry = Entry::new(key(), Source::default(), all, &[]);
        let record = RecordRef { segment: 1, offset: 0, len: 1 };
        facts
            .ledger
            .job_mut(JOB)
            .edge_mut(key().edge)
            .insert(&entry.head, Location::Durable(record));
        for peer in ["b", "c", "d", "e"] {
            facts.peers.identify(&hello(peer, 1));
            facts.peers.set_linked(node(peer), true);
        }
        let mut bench = Self { facts, out: Outbox::new(1), handoff: Handoff::default() };
        bench.handoff.after_change(&bench.facts);
        bench
    }

    /// What is sent within a quarter of a second.
    fn sent(&mut self) -> impl Iterator<Item = (NodeId, PeerMessage)> {
        self.facts.now += Duration::from_millis(250);
        self.handoff.tick(&self.facts, &mut self.out);
        sent(&mut self.out).into_iter()
    }

    fn offers(&mut self) -> Vec<(NodeId, u64, Vec<EdgeCoverage>)> {
        let offer = |(to, message)| match message {
            PeerMessage::Offer { round, held, .. } => Some((to, round, held)),
            _ => None,
        };
        self.sent().filter_map(offer).collect()
    }

    /// Offers of jobs that are done.
    fn offers_of_done(&mut self) -> Vec<(NodeId, u64)> {
        let offer = |(to, message)| match message {
            PeerMessage::OfferDone { round, jobs } => {
                assert_eq!(jobs.iter().map(|(job, _)| *job).collect::<Vec<_>>(), [JOB]);
                Some((to, round))
            }
            _ => None,
        };
        self.sent().filter_map(offer).collect()
    }

    /// All of them hold the same, but for the jobs that are named.
    fn compare(&mut self, offers: &[(NodeId, u64)], others: &[JobId]) {
        for (from, round) in offers {
            let (answer, others) = ((*round, LogId(1)), others.to_vec());
            self.handoff.on_have_done(&self.facts, &mut self.out, *from, answer, others);
        }
    }

    /// The job is done, and this node holds its manifest and its result.
    fn end_job(&mut self) -> EntryKey {
        let end = EntryKey { job: JOB, edge: Edge::JOB, number: 2 };
        for key in [end, EntryKey { job: JOB, edge: Edge::RESULT, number: 0 }] {
            let head = Entry::new(key, Source::default(), SlotSet::META, &[]).head;
            let record = RecordRef { segment: 1, offset: 9, len: 1 };
            let held = self.facts.ledger.job_mut(JOB);
            held.edge_mut(key.edge).insert(&head, Location::Durable(record));
        }
        self.facts.ledger.complete(&mut self.out, JOB);
        end
    }

    /// Each peer confirms what it was offered, in this log.
    fn confirm(&mut self, offers: &[(NodeId, u64, Vec<EdgeCoverage>)], log: u128) -> SlotSet {
        let mut released = SlotSet::EMPTY;
        for (from, round, held) in offers.iter().cloned() {
            let have = Have { job: JOB, round, done: true, log: LogId(log), held };
            let slots = self.handoff.on_have(&self.facts, from, have);
            released = released.or(slots.unwrap_or_default());
        }
        released
    }

    fn foreign(&self) -> SlotSet {
        let all = self.facts.ledger.job(JOB).unwrap().all_slots();
        all.minus(self.facts.placement(JOB).slots_of(node("a")))
    }
}

fn key() -> EntryKey {
    EntryKey { job: JOB, edge: Edge::table(0), number: 0 }
}

#[test]
fn owners_are_offered_what_they_own_and_copies_of_others_go_when_all_have_theirs() {
    let mut bench = Bench::new();
    let offers = bench.offers();
    assert_eq!(offers.len(), 4);
    for (owner, _, held) in &offers {
        assert_eq!(held[0].slots, bench.facts.placement(JOB).slots_of(*owner));
    }
    let (last, others) = offers.split_last().unwrap();
    let before = bench.confirm(others, 1);
    let after = bench.confirm(std::slice::from_ref(last), 1);
    assert!(before.len() < bench.foreign().len(), "the last one has not answered");
    assert_eq!(after, bench.foreign());
    assert!(bench.offers().is_empty() && bench.handoff.is_settled());
}

#[test]
fn entries_that_come_during_an_offer_cause_another_one_only_if_that_is_due() {
    let mut bench = Bench::new();
    let offers = bench.offers();
    let held = bench.facts.ledger.job_mut(JOB);
    let later =
        Entry::new(EntryKey { number: 1, ..key() }, Source::default(), held.all_slots(), &[]);
    let record = RecordRef { segment: 1, offset: 9, len: 1 };
    held.edge_mut(key().edge).insert(&later.head, Location::Durable(record));
    bench.handoff.offer_to(&bench.facts, node("c"));
    assert!(bench.offers().is_empty(), "its offer is open");
    bench.confirm(&offers, 1);
    assert_eq!(Vec::from_iter(bench.offers().into_iter().map(|(to, ..)| to)), [node("c")]);
}

#[test]
fn a_confirmation_for_another_log_is_ignored() {
    let mut bench = Bench::new();
    let offers = bench.offers();
    assert_eq!(bench.confirm(&offers, 2), SlotSet::EMPTY);
    assert!(!bench.handoff.is_settled(), "the offers are open still");
}

#[test]
fn confirmations_of_a_peer_are_dropped_when_it_loses_its_log() {
    let mut bench = Bench::new();
    let offers = bench.offers();
    let (lost, others) = offers.split_first().unwrap();
    bench.confirm(std::slice::from_ref(lost), 1);
    bench.facts.peers.identify(&hello(lost.0.as_str(), 9));
    bench.handoff.void(lost.0);
    let released = bench.confirm(others, 1);
    let owned = bench.facts.placement(JOB).slots_of(lost.0);
    assert!(released.and(owned).is_empty(), "its copies are gone");
}

#[test]
fn an_entry_that_others_own_is_offered_to_them_soon() {
    let mut bench = Bench::new();
    let offers = bench.offers();
    bench.confirm(&offers, 1);
    assert!(bench.offers().is_empty());
    bench.handoff.offer_foreign(&bench.facts, key());
    let placement = bench.facts.placement(JOB);
    let offered = bench.offers();
    let owners = placement
        .by_owner
        .iter()
        .filter(|(owner, slots)| *owner != node("a") && !slots.and(bench.foreign()).is_empty());
    assert!(owners.map(|(owner, _)| owner).eq(offered.iter().map(|(to, ..)| to)));
}

#[test]
fn a_node_is_drained_when_all_it_holds_is_confirmed_and_says_so_before_it_leaves() {
    let mut bench = Bench::new();
    bench.handoff.drain(&mut bench.out);
    // It is not drained while others may give it roles, nor while its entries are on their way.
    assert!(!bench.handoff.is_drained(&bench.facts, false, &mut bench.out));
    let live: Vec<_> = ["b", "c", "d", "e"].map(node).to_vec();
    let members = crate::Members { live, ..bench.facts.members.clone() };
    bench.facts.set_members(members);
    bench.handoff.after_change(&bench.facts);
    let offers = bench.offers();
    assert!(!bench.handoff.is_drained(&bench.facts, false, &mut bench.out));
    let released = bench.confirm(&offers, 1);
    assert_eq!(released, SlotSet::EMPTY, "it goes as a whole");
    assert!(!bench.handoff.is_drained(&bench.facts, true, &mut bench.out));
    assert!(bench.handoff.is_drained(&bench.facts, false, &mut bench.out));
    let said = std::iter::from_fn(|| bench.out.next());
    let departed = |out: &Out| matches!(out, Out::Send(_, PeerMessage::Roster(_), _));
    assert_eq!(said.filter(departed).count(), 5, "its own disk is told, too");
    bench.handoff.leave(&bench.facts, true, &mut bench.out);
    assert!(matches!(bench.out.next(), Some(Out::Effect(Effect::Drained))));
}

#[test]
fn what_was_confirmed_before_the_view_changed_does_not_count() {
    let mut bench = Bench::new();
    let offers = bench.offers();
    let (last, others) = offers.split_last().unwrap();
    bench.confirm(others, 1);
    bench.handoff.after_change(&bench.facts);
    assert_eq!(bench.confirm(std::slice::from_ref(last), 1), SlotSet::EMPTY);
    let offers = bench.offers();
    assert_eq!(bench.confirm(&offers, 1), bench.foreign(), "all of it was offered again");
}

#[test]
fn a_job_that_is_done_is_offered_once_for_each_view() {
    let mut bench = Bench::new();
    let end = bench.end_job();
    let sweep = |bench: &mut Bench| {
        bench.facts.now += SWEEP_EVERY;
        bench.offers_of_done()
    };
    let unsettled = |bench: &mut Bench| {
        // The only job is the one of all that is offered again.
        std::mem::take(&mut bench.handoff.unsettled).is_some()
    };
    let offers = bench.offers_of_done();
    assert!(!offers.is_empty());
    bench.compare(&offers, &[]);
    assert!(bench.handoff.settled.contains(&JOB) && bench.handoff.open.is_empty());
    assert!(bench.offers_of_done().is_empty() && bench.handoff.moves(&bench.facts).is_empty());
    // Once in a while it is, for an owner that found its record damaged.
    let offers = sweep(&mut bench);
    assert!(!offers.is_empty() && unsettled(&mut bench));
    bench.compare(&offers, &[]);
    bench.handoff.drain(&mut bench.out);
    let all = bench.facts.ledger.job(JOB).unwrap().all_slots();
    assert_eq!(bench.handoff.confirmed_slots(&bench.facts, JOB, all, 2), all);
    // A new record, a peer that lost its log, or another view: it is offered again.
    bench.handoff.offer_foreign(&bench.facts, end);
    let offers = sweep(&mut bench);
    assert!(!offers.is_empty());
    bench.compare(&offers, &[]);
    bench.handoff.void(offers[0].0);
    let offers = sweep(&mut bench);
    assert!(!offers.is_empty());
    bench.compare(&offers, &[]);
    bench.handoff.after_change(&bench.facts);
    assert!(!bench.offers_of_done().is_empty());
}

#[test]
fn an_owner_that_holds_something_else_of_a_job_that_is_done_gets_a_full_offer() {
    let mut bench = Bench::new();
    bench.end_job();
    let offers = bench.offers_of_done();
    let (other, same) = offers.split_first().unwrap();
    bench.compare(same, &[]);
    bench.compare(std::slice::from_ref(other), &[JOB]);
    assert!(!bench.handoff.settled.contains(&JOB));
    let full = bench.offers();
    assert_eq!(full.iter().map(|(to, ..)| *to).collect::<Vec<_>>(), [other.0]);
    assert_eq!(full[0].2.len(), 2, "the manifest and the result");
    bench.confirm(&full, 1);
    assert!(bench.handoff.settled.contains(&JOB));
}

#[test]
fn a_proof_waits_for_no_sweep_after_another_member_has_restarted() {
    let mut bench = Bench::new();
    bench.end_job();
    let owners = bench.offers_of_done();
    bench.compare(&owners, &[]);
    let [refilled, restarted] = [owners[0].0, owners[1].0];
    bench.handoff.begin_proof(&bench.facts, refilled, true);
    assert_eq!(bench.offers_of_done(), []);
    bench.handoff.offer_again(&bench.facts, restarted);
    assert!(!bench.handoff.is_proved(&bench.facts, refilled));
    let offers = bench.offers_of_done();
    bench.compare(&offers, &[]);
    assert!(bench.handoff.is_proved(&bench.facts, refilled));
}

#[test]
fn what_changed_since_it_was_offered_is_compared_again() {
    let mut bench = Bench::new();
    let end = bench.end_job();
    let offers = bench.offers_of_done();
    let late = EntryKey { number: 9, ..end };
    let head = Entry::new(late, Source::default(), SlotSet::META, &[]).head;
    let record = RecordRef { segment: 1, offset: 20, len: 1 };
    bench.facts.ledger.job_mut(JOB).edge_mut(late.edge).insert(&head, Location::Durable(record));
    bench.compare(&offers, &[]);
    assert!(!bench.handoff.settled.contains(&JOB), "the answers are about less than it holds");
    let again = bench.offers_of_done();
    assert_eq!(again.len(), offers.len());
    bench.compare(&again, &[]);
    assert!(bench.handoff.settled.contains(&JOB));
}

#[test]
fn an_owner_that_held_the_same_has_not_confirmed_what_came_since() {
    let mut bench = Bench::new();
    let end = bench.end_job();
    let offers = bench.offers_of_done();
    bench.compare(&offers[..1], &[]);
    let confirmed =
        |bench: &Bench| bench.handoff.confirmed_slots(&bench.facts, JOB, SlotSet::META, 1);
    assert_eq!(confirmed(&bench), SlotSet::META);
    let late = EntryKey { number: 9, ..end };
    let head = Entry::new(late, Source::default(), SlotSet::META, &[]).head;
    bench.facts.ledger.job_mut(JOB).edge_mut(late.edge).insert(&head, Location::Pending(7));
    assert_eq!(confirmed(&bench), SlotSet::EMPTY);
}

#[test]
fn only_an_owner_that_holds_all_of_a_job_that_is_done_says_that_it_holds_the_same() {
    let mut bench = Bench::new();
    bench.end_job();
    let hash = done::hash_of(bench.facts.ledger.job(JOB).unwrap(), true).unwrap();
    let owns = bench.facts.placement(JOB).slots_of(node("a")).contains(META_SLOT);
    assert_eq!(holds(&bench.facts, (JOB, hash)), owns);
    assert!(!holds(&bench.facts, (JOB, hash + 1)) && !holds(&bench.facts, (JobId(2), hash)));
    let owners = ["b", "c", "d", "e"].map(node).to_vec();
    let members = crate::Members { live: owners, ..bench.facts.members.clone() };
    bench.facts.set_members(members);
    assert!(!holds(&bench.facts, (JOB, hash)), "its copy may go at any time");
    let alone = crate::Members { live: vec![node("a")], ..bench.facts.members.clone() };
    bench.facts.set_members(alone);
    assert!(holds(&bench.facts, (JOB, hash)));
}

#[test]
fn a_node_confirms_only_what_it_owns_itself() {
    let mut bench = Bench::new();
    let all = bench.facts.ledger.job(JOB).unwrap().coverage(SlotSet::ALL, true);
    let Bench { facts, out, handoff, .. } = &mut bench;
    handoff.incoming.on_offer(facts, out, node("b"), JOB, 7, all);
    let Some(Out::Send(_, PeerMessage::Have { held, .. }, _)) = out.next() else {
        panic!("an offer is answered")
    };
    let said = held.iter().fold(SlotSet::EMPTY, |all, part| all.or(part.slots));
    assert_eq!(said, facts.placement(JOB).slots_of(node("a")));
}

/// The slots that each other owner was offered.
fn slots_of(offers: &[(NodeId, u64, Vec<EdgeCoverage>)]) -> Vec<(NodeId, SlotSet)> {
    let slots =
        |held: &[EdgeCoverage]| held.iter().fold(SlotSet::EMPTY, |all, part| all.or(part.slots));
    offers.iter().map(|(to, _, held)| (*to, slots(held))).filter(|(_, s)| !s.is_empty()).collect()
}

impl Bench {
    /// These members are away; returns the owners before that.
    fn lose(&mut self, gone: &[&str]) -> std::sync::Arc<crate::cluster::placement::Placement> {
        let before = self.facts.placement(JOB);
        let all = self.facts.members.clone();
        self.facts.roster.see(Duration::ZERO, &all, 0);
        let left = |nodes: &[NodeId]| {
            nodes.iter().copied().filter(|node| !gone.contains(&node.as_str())).collect()
        };
        let (live, reachable) = (left(&all.live), left(&all.reachable));
        self.facts.set_members(crate::Members { live, reachable, ..all });
        self.facts.look_for_absent();
        self.handoff.after_change(&self.facts);
        before
    }

    /// The slots of each other owner, those left out for which `skip` holds.
    fn owned(&self, skip: impl Fn(NodeId, Slot) -> bool) -> Vec<(NodeId, SlotSet)> {
        let placement = self.facts.placement(JOB);
        let others = placement.by_owner.iter().filter(|(owner, _)| *owner != node("a"));
        let wanted = |(owner, slots): &(NodeId, SlotSet)| {
            (*owner, slots.iter().filter(|slot| !skip(*owner, *slot)).collect::<SlotSet>())
        };
        others.map(wanted).filter(|(_, slots)| !slots.is_empty()).collect()
    }
}

#[test]
fn copies_of_a_member_that_is_away_for_a_short_time_are_not_replaced() {
    let mut bench = Bench::new();
    let before = bench.lose(&["e"]);
    let lasting = bench.owned(|owner, slot| !before.slots_of(owner).contains(slot));
    assert_ne!(lasting, bench.owned(|_, _| false), "others own its slots now");
    let offers = bench.offers();
    assert_eq!(slots_of(&offers), lasting);
    bench.confirm(&offers, 1);
    bench.facts.now += SETTLED_AFTER;
    let offers = bench.offers();
    assert_eq!(slots_of(&offers), lasting, "the others have theirs");
    bench.confirm(&offers, 1);
    assert!(bench.handoff.moves(&bench.facts).is_empty());

    bench.facts.now += bench.facts.config.rereplicate_after;
    assert!(bench.facts.look_for_absent());
    bench.handoff.sweep_now();
    assert_eq!(slots_of(&bench.offers()), bench.owned(|_, _| false));
}

#[test]
fn copies_are_replaced_at_once_where_too_few_are_left() {
    let mut bench = Bench::new();
    let before = bench.lose(&["d", "e"]);
    let left = |slot| before.owners(slot).filter(|owner| *owner < node("d")).count();
    let wanted =
        bench.owned(|owner, slot| !before.slots_of(owner).contains(slot) && left(slot) > 1);
    assert_ne!(wanted, bench.owned(|owner, slot| !before.slots_of(owner).contains(slot)));
    assert_eq!(slots_of(&bench.offers()), wanted);

    // An owner does not say that it has its own: it may have lost it.
    let mut bench = Bench::new();
    bench.lose(&["e"]);
    bench.offers();
    bench.facts.now += SETTLED_AFTER;
    assert_eq!(slots_of(&bench.offers()), bench.owned(|_, _| false));
}

#[test]
fn a_draining_node_does_not_wait_for_absent_members() {
    let mut bench = Bench::new();
    bench.lose(&["e"]);
    bench.handoff.drain(&mut bench.out);
    assert_eq!(slots_of(&bench.offers()), bench.owned(|_, _| false));
}

#[test]
fn owners_receive_the_promise_about_old_windows_once() {
    let mut bench = Bench::new();
    bench.facts.retention.promise(JOB, 7, 1);
    let told = |bench: &mut Bench| {
        let is_promise = |message: &PeerMessage| {
            matches!(message, PeerMessage::Retire { job: JOB, before_ms: 7, generation: 1, .. })
        };
        bench.sent().filter(|(_, message)| is_promise(message)).count()
    };
    assert_eq!(told(&mut bench), 4);
    bench.handoff.offer_foreign(&bench.facts, key());
    assert_eq!(told(&mut bench), 0);
    bench.handoff.offer_again(&bench.facts, node("b"));
    assert_eq!(told(&mut bench), 1, "it was started again, perhaps with another log");
}

impl Bench {
    /// These nodes offer one batch of each of so many jobs, of all of which this node owns slots.
    fn hear_offers(&mut self, holders: &[&str], jobs: usize) {
        self.hear_offers_of(holders, (10..).map(JobId), jobs);
    }

    fn hear_offers_of(&mut self, holders: &[&str], ids: impl Iterator<Item = JobId>, jobs: usize) {
        let owns = |job: &JobId| !self.facts.placement(*job).slots_of(node("a")).is_empty();
        let jobs: Vec<_> = ids.filter(owns).take(jobs).collect();
        for (from, job) in holders.iter().flat_map(|from| jobs.iter().map(move |job| (from, *job)))
        {
            let coverage = Coverage::range(0, 1);
            let held = vec![EdgeCoverage { edge: key().edge, slots: SlotSet::ALL, coverage }];
            self.handoff.incoming.on_offer(&self.facts, &mut self.out, node(from), job, 1, held);
        }
    }

    fn fetches(&mut self) -> Vec<(NodeId, JobId, u64)> {
        let fetch = |(to, message)| match message {
            PeerMessage::Fetch { job, round, urgent: false, .. } => Some((to, job, round)),
            _ => None,
        };
        self.sent().filter_map(fetch).collect()
    }
}

#[test]
fn many_jobs_are_fetched_a_few_at_a_time_from_all_holders_and_each_once() {
    let mut bench = Bench::new();
    bench.hear_offers(&["b", "c"], 40);
    let mut fetched = BTreeSet::new();
    for _ in 0..10 {
        let fetches = bench.fetches();
        let holders: Vec<_> = fetches.iter().map(|(from, ..)| from.as_str()).collect();
        assert_eq!(holders, ["b", "b", "c", "c"]);
        for (_, job, round) in fetches {
            assert!(fetched.insert(job));
            let entry = Entry::new(EntryKey { job, ..key() }, Source::default(), SlotSet::ALL, &[]);
            bench.facts.ledger.restore(&entry.head, RecordRef { segment: 1, offset: 0, len: 1 });
            bench.handoff.incoming.on_fetched(&bench.facts, &mut bench.out, job, round);
        }
    }
    assert_eq!(bench.fetches(), []);
    assert!(!bench.handoff.incoming.is_fetching());
}

#[test]
fn fetches_give_way_to_clients_but_do_not_wait_for_a_slow_holder() {
    let mut bench = Bench::new();
    let fetches = |out: &mut Outbox| {
        sent(out).iter().filter(|(_, sent)| matches!(sent, PeerMessage::Fetch { .. })).count()
    };
    bench.handoff.incoming.give_way(bench.facts.now);
    bench.hear_offers(&["b", "c"], 40);
    assert_eq!(fetches(&mut bench.out), 1);
    bench.facts.now += Duration::from_secs(1);
    bench.handoff.incoming.give_way(bench.facts.now);
    bench.handoff.tick(&bench.facts, &mut bench.out);
    assert_eq!(fetches(&mut bench.out), 1, "the first one is slow");
    assert_eq!(bench.fetches().len(), 2, "no client waits any more");
}

#[test]
fn the_parts_of_small_commits_are_fetched_together_while_clients_write() {
    let mut bench = Bench::new();
    let parts = (0..).map(|random| PartId { random, ..PartId::default() }.with(PartKind::Rows));
    bench.handoff.incoming.give_way(bench.facts.now);
    bench.hear_offers_of(&["b", "c"], parts, 100);
    assert_eq!(bench.fetches().len(), 64);
}

#[test]
fn all_holders_hear_at_once_of_what_one_of_them_has_sent() {
    let mut bench = Bench::new();
    bench.hear_offers(&["b", "c"], 1);
    let [(_, job, round)] = bench.fetches()[..] else { panic!("one fetch") };
    let entry = Entry::new(EntryKey { job, ..key() }, Source::default(), SlotSet::ALL, &[]);
    bench.facts.ledger.restore(&entry.head, RecordRef { segment: 1, offset: 0, len: 1 });
    bench.handoff.incoming.on_fetched(&bench.facts, &mut bench.out, job, round);
    let confirms = |(to, message)| {
        matches!(message, PeerMessage::Have { held, .. } if !held.is_empty()).then_some(to)
    };
    let told = Vec::from_iter(sent(&mut bench.out).into_iter().filter_map(confirms));
    assert_eq!(told, ["b", "c"].map(node));
}

#[test]
fn a_fetch_that_gives_way_goes_on_later_without_another_offer() {
    let mut bench = Bench::new();
    bench.hear_offers(&["b"], 2);
    let mut asked = Vec::new();
    // Each fetch brings one slot.
    while let fetches @ [_, ..] = &sent(&mut bench.out)[..] {
        bench.handoff.incoming.give_way(bench.facts.now);
        for (_, message) in fetches {
            let PeerMessage::Fetch { job, round, wanted, .. } = message else { continue };
            let (key, slot) = (EntryKey { job: *job, ..key() }, wanted[0].slots.iter().take(1));
            let entry = Entry::new(key, Source::default(), slot.collect(), &[]);
            bench.facts.ledger.restore(&entry.head, RecordRef { segment: 1, offset: 0, len: 1 });
            bench.handoff.incoming.on_fetched(&bench.facts, &mut bench.out, *job, *round);
            asked.push(*job);
        }
    }
    for job in &asked[..2] {
        let held = bench.facts.ledger.job(*job).unwrap().all_slots();
        assert_eq!(held, bench.facts.placement(*job).slots_of(node("a")));
    }
    asked.dedup();
    assert_eq!(asked.len(), 3, "the first job waited until the second one was whole");
}

#[test]
fn a_holder_that_offers_and_does_not_send_is_passed_over() {
    let mut bench = Bench::new();
    bench.hear_offers(&["b", "c", "b"], 1);
    assert_eq!(bench.fetches()[0].0, node("b"));
    bench.facts.now += Duration::from_secs(5);
    assert_eq!(bench.fetches()[0].0, node("c"));
}

#[test]
fn offers_with_many_intervals_are_repeated_less_often() {
    let silent_ticks = |intervals: u64| {
        let mut bench = Bench::new();
        let held = bench.facts.ledger.job_mut(JOB);
        let mut head = Entry::new(key(), Source::default(), held.all_slots(), &[]).head;
        for number in 1..intervals {
            head.key.number = 2 * number;
            let record = RecordRef { segment: 1, offset: number as u32, len: 1 };
            held.edge_mut(key().edge).insert(&head, Location::Durable(record));
        }
        assert_eq!(bench.offers().len(), 4);
        (0..30).position(|_| !bench.offers().is_empty())
    };
    assert_eq!([1, 25_000].map(silent_ticks), [Some(3), Some(8)]);
}
