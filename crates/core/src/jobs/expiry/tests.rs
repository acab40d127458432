//! Expiry alone: which jobs a node proposes to drop, and which answers of the members count.

use cortado_protocol::job::JobEntry;

use super::*;
use crate::testing::{facts_of, node, own_jobs, sent, spec_of};

/// A node that coordinates a job without a sign of life for its time to live.
struct Bench {
    facts: Facts,
    out: Outbox,
    expiry: Expiry,
    job: JobId,
}

impl Bench {
    /// Node `a` of three.
    fn new() -> Self {
        Self::among(&["a", "b", "c"])
    }

    /// The first of these nodes.
    fn among(names: &[&str]) -> Self {
        let mut facts = facts_of(names);
        facts.began = Some(Duration::ZERO);
        facts.roster.see(Duration::ZERO, &facts.members, 0);
        let job = own_jobs(&facts).next().unwrap();
        facts.jobs.apply(job, Duration::ZERO, 0, JobEntry::Spec(spec_of(job)));
        facts.now = facts.config.job_ttl;
        Self { facts, out: Outbox::new(1), expiry: Expiry::default(), job }
    }

    /// Some time later, the jobs are checked.
    fn tick(&mut self, later: Duration) -> Looked {
        self.facts.now += later;
        self.expiry.tick(&self.facts, &mut self.out, &|_| false)
    }

    /// The proposals that were sent to `b` since the last call.
    fn proposals(&mut self) -> Vec<(JobId, u64, Reason)> {
        let proposal = |(to, message)| match message {
            PeerMessage::Expire { job, number, reason } if to == node("b") => {
                Some((job, number, reason))
            }
            _ => None,
        };
        sent(&mut self.out).into_iter().filter_map(proposal).collect()
    }

    /// Some time later the job is proposed; returns the number of the proposal.
    fn proposed(&mut self, later: Duration) -> u64 {
        self.tick(later);
        let [(job, number, Reason::Expired)] = self.proposals()[..] else { panic!("one proposal") };
        assert_eq!(job, self.job);
        number
    }

    /// A member agrees; its acknowledgements stand for so many copies. Returns whether the job is over.
    fn agree_with(&mut self, name: &str, number: u64, min_copies: u8) -> bool {
        let answer = ExpireAnswer::Accepted { known: Vec::new(), min_copies };
        let (facts, out, proposal) = (&self.facts, &mut self.out, (self.job, number));
        matches!(self.expiry.on_answer(facts, out, node(name), proposal, answer), Some(Heard::Over))
    }

    fn agree(&mut self, name: &str, number: u64) -> bool {
        self.agree_with(name, number, 2)
    }
}

#[test]
fn only_the_coordinator_proposes_to_drop_a_job_and_not_too_many_at_a_time() {
    let mut bench = Bench::new();
    let own: Vec<_> = own_jobs(&bench.facts).take(AT_ONCE + 9).collect();
    let last = own.last().unwrap().0;
    for job in (bench.job.0..=last).map(JobId) {
        bench.facts.jobs.apply(job, Duration::ZERO, 0, JobEntry::Spec(spec_of(job)));
    }
    let jobs =
        |bench: &mut Bench| bench.proposals().into_iter().map(|(job, ..)| job).collect::<Vec<_>>();
    bench.tick(Duration::ZERO);
    assert_eq!(jobs(&mut bench), own[..AT_ONCE]);
    // No member answers in time, and the others follow.
    bench.tick(PATIENCE);
    assert_eq!(jobs(&mut bench), own[AT_ONCE..]);
}

#[test]
fn an_agreement_to_a_withdrawn_proposal_never_counts_and_is_answered() {
    let mut bench = Bench::new();
    let first = bench.proposed(Duration::ZERO);
    assert!(!bench.agree("a", first));
    bench.tick(PATIENCE);
    assert_eq!(bench.proposals(), [], "it was withdrawn a moment ago");
    let (job, second) = (bench.job, bench.proposed(bench.facts.config.job_ttl));
    assert_ne!(first, second);
    assert!(!bench.agree("a", second) && !bench.agree("b", first));
    assert_eq!(sent(&mut bench.out), [(node("b"), PeerMessage::Withdrawn { job, number: first })]);
    assert!(bench.agree("b", second));
}

/// After `Withdrawn`, a member takes new batches of the job, and they would be lost.
#[test]
fn a_late_agreement_is_not_answered_while_the_proof_is_on_its_way_to_the_disk() {
    let mut bench = Bench::new();
    let number = bench.proposed(Duration::ZERO);
    assert!(!bench.agree("a", number) && bench.agree("b", number));
    assert!(!bench.agree("c", number));
    bench.tick(bench.facts.config.job_ttl);
    assert_eq!(sent(&mut bench.out), [], "nor is it proposed again");
    let proof = bench.expiry.take_decided(bench.job).unwrap();
    assert_eq!((proof.number, proof.accepted), (number, vec![node("a"), node("b")]));
}

#[test]
fn a_member_with_fewer_copies_makes_more_agreements_necessary() {
    let mut bench = Bench::new();
    let number = bench.proposed(Duration::ZERO);
    assert!(!bench.agree("a", number));
    // An acknowledged batch may be on one disk only, and that may be the third one.
    assert!(!bench.agree_with("b", number, 1));
    assert!(bench.agree("c", number));
}

#[test]
fn a_member_that_has_left_is_not_counted_any_more() {
    for has_left in [false, true] {
        let mut bench = Bench::among(&["a", "b", "c", "d", "e"]);
        let number = bench.proposed(Duration::ZERO);
        if has_left {
            ["d", "e"].into_iter().for_each(|name| {
                bench.facts.roster.depart(node(name), 0);
            });
        }
        assert!(!bench.agree("a", number));
        assert_eq!(bench.agree("b", number), has_left, "two of three are enough, two of five not");
    }
}

#[test]
fn an_agreement_of_a_member_that_has_left_since_does_not_count() {
    let mut bench = Bench::among(&["a", "b", "c", "d"]);
    let number = bench.proposed(Duration::ZERO);
    assert!(!bench.agree("d", number));
    bench.facts.roster.depart(node("d"), 0);
    assert!(!bench.agree("a", number), "`b` and `c` may have a batch of a moment ago");
    assert!(bench.agree("b", number));
}

#[test]
fn a_deletion_takes_the_place_of_a_proposal_that_members_may_refuse() {
    let mut bench = Bench::new();
    let expired = bench.proposed(Duration::ZERO);
    for _ in 0..2 {
        // The client asks twice.
        bench.expiry.delete(&bench.facts, &mut bench.out, bench.job);
    }
    let [(_, number, Reason::Deleted)] = bench.proposals()[..] else { panic!("one proposal") };
    assert!(!bench.agree("a", number) && !bench.agree("b", expired));
    assert!(bench.agree("b", number));
    assert_eq!(bench.expiry.take_decided(bench.job).unwrap().reason, Reason::Deleted);
}

#[test]
fn an_agreement_is_repeated_until_there_is_an_outcome_unless_its_proposer_has_left() {
    let mut bench = Bench::new();
    let job = JobId(1);
    bench.facts.jobs.agree(job, node("b"), 7, false);
    let said = |bench: &mut Bench| {
        let looked = bench.tick(PATIENCE);
        let agreed = |(to, message): &(NodeId, PeerMessage)| {
            let answer = matches!(message, PeerMessage::Expiring { number: 7, .. });
            answer && *to == node("b")
        };
        let said = sent(&mut bench.out).iter().filter(|sent| agreed(sent)).count();
        (said, looked.reopen.len())
    };
    assert_eq!(said(&mut bench), (0, 0), "it is not on disk yet");
    bench.facts.jobs.agreed_durably(job, node("b"), 7);
    assert_eq!(said(&mut bench), (1, 0));
    assert_eq!(said(&mut bench), (1, 0));
    bench.facts.roster.depart(node("b"), 0);
    assert_eq!(said(&mut bench), (0, 1));
}
