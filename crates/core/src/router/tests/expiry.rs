//! The expiry and deletion of a job, message by message.

use cortado_protocol::expiry::{ExpireAnswer, Forgotten, Reason};
use cortado_protocol::peer::{Fact, NotStored};
use cortado_protocol::{Edge, EntryKey};

use super::*;
use crate::StateFile;

const TTL: Duration = Duration::from_secs(3600);

impl Bench {
    fn tick(&mut self) {
        self.now += Duration::from_secs(6);
        self.input(Input::Tick);
    }

    fn gone(&self, to: &str) -> Option<Forgotten> {
        self.sent.iter().find_map(|(peer, message, _)| match message {
            PeerMessage::Forgotten { proof, .. } if *peer == node(to) => Some(proof.clone()),
            _ => None,
        })
    }

    fn answers(&mut self) -> Vec<ExpireAnswer> {
        let sent = std::mem::take(&mut self.sent);
        let answers = sent.into_iter().filter_map(|(_, message, _)| match message {
            PeerMessage::Expiring { answer, .. } => Some(answer),
            _ => None,
        });
        answers.collect()
    }

    /// The number of the last fact that a member is asked to keep.
    fn asked_to_keep(&self, to: &str) -> u64 {
        let number = |message: &PeerMessage| match message {
            PeerMessage::Keep { number, .. } => Some(*number),
            _ => None,
        };
        self.sent_to(to, number).pop().unwrap()
    }

    fn proposals(&self, to: &str) -> Vec<u64> {
        self.sent_to(to, |message| match message {
            PeerMessage::Expire { number, .. } => Some(*number),
            _ => None,
        })
    }
}

fn accepted(known: &[&str]) -> ExpireAnswer {
    let known = known.iter().map(|name| node(name)).collect();
    ExpireAnswer::Accepted { known, min_copies: 2 }
}

/// `a` is the coordinator of a job without a sign of life for its time to live.
fn old_job() -> (Bench, JobId) {
    let (mut bench, job) = coordinator_of_a_job();
    bench.input(Input::Tick);
    bench.saved();
    bench.now += TTL;
    (bench, job)
}

/// An entry of the job as `a` may be sent it.
fn store(bench: &mut Bench, job: JobId, number: u64, seq: u64, moved: bool) {
    let key = EntryKey { job, edge: Edge::table(0), number };
    let tail = Entry::meta(key, Bytes::from_static(b"delta")).encode();
    let message = if moved { PeerMessage::Moved } else { PeerMessage::Store };
    bench.hear_with("b", seq, message, tail);
}

#[test]
fn a_job_is_dropped_when_a_majority_has_written_down_that_it_is_over() {
    let (mut bench, job) = old_job();
    bench.tick();
    let [number] = bench.proposals("b")[..] else { panic!("{:?}", bench.sent) };
    assert_eq!(bench.proposals("c"), [number]);
    bench.hear("b", 1, PeerMessage::Expiring { job, number: number + 9, answer: accepted(&[]) });
    bench.saved();
    assert!(
        bench.saves.is_empty() && !bench.core.is_forgotten(job),
        "that was no answer to this one"
    );
    // This node itself and one more of three: enough, once it is written down here.
    bench.hear("b", 2, PeerMessage::Expiring { job, number, answer: accepted(&["a", "b", "c"]) });
    assert!(!bench.core.is_forgotten(job) && bench.gone("c").is_none());
    let (_, _, gone) =
        bench.saves.iter().rfind(|(_, file, _)| *file == StateFile::of_tombstone(job)).unwrap();
    let mut next = Bench::alone(2);
    next.core.restore_state(StateFile::of_tombstone(job), gone).unwrap();
    assert!(next.core.is_forgotten(job), "the next process knows");
    bench.saved();
    assert!(bench.core.is_forgotten(job) && bench.forgotten == crate::Group::all(job));
    let proof = bench.gone("c").unwrap();
    assert_eq!((proof.accepted.len(), proof.known), (2, 3));
    // A member that does not know the outcome asks, by agreeing again or by offering what it has.
    bench.sent.clear();
    bench.hear("c", 0, PeerMessage::Expiring { job, number, answer: accepted(&[]) });
    bench.hear("b", 3, PeerMessage::Offer { job, round: 1, held: Vec::new() });
    assert!(bench.gone("b").is_some() && bench.gone("c").is_some());
}

#[test]
fn restored_tombstones_count_and_a_new_one_rewrites_few_of_them() {
    let (mut bench, job) = cancelled_job();
    let (by, reason) = (node("b"), Reason::Deleted);
    let accepted = vec![by, node("c")];
    let proof = Forgotten { by, number: 1, accepted, known: 3, min_copies: 2, reason };
    let old: Vec<_> = (1..5_000).map(|second| (JobId::v7(second * 1_000, 0), &proof)).collect();
    let all = frame::to_postcard(&old);
    bench.core.restore_state(StateFile::Tombstones(0), &all).unwrap();
    assert!(old.iter().all(|(job, _)| bench.core.is_forgotten(*job)));
    bench.saved();
    bench.hear("b", 2, PeerMessage::Forgotten { job, proof });
    let [(_, file, bytes)] = &bench.saves[..] else { panic!("one file") };
    assert!(bytes.len() < all.len() / 32, "{} of {} bytes", bytes.len(), all.len());
    assert!(StateFile::all().any(|read| read == *file), "a start reads it");
}

#[test]
fn members_that_only_others_know_count_too() {
    let (mut bench, job) = old_job();
    bench.tick();
    let [number] = bench.proposals("b")[..] else { panic!("{:?}", bench.sent) };
    let answer = accepted(&["a", "b", "c", "d", "e"]);
    bench.saved();
    bench.hear("b", 1, PeerMessage::Expiring { job, number, answer: answer.clone() });
    bench.hear("c", 0, PeerMessage::Expiring { job, number, answer });
    bench.saved();
    assert!(!bench.core.is_forgotten(job), "three of five");
    // The proposal is withdrawn, and the members that agreed are notified.
    bench.sent.clear();
    bench.tick();
    let withdrawn = |m: &PeerMessage| *m == PeerMessage::Withdrawn { job, number };
    assert!(bench.sent.iter().any(|(to, m, _)| *to == node("b") && withdrawn(m)));
}

#[test]
fn one_member_that_saw_the_job_keeps_it() {
    let (mut bench, job) = old_job();
    bench.tick();
    let [number] = bench.proposals("b")[..] else { panic!("{:?}", bench.sent) };
    let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
    let idle_ms = minutes(50).as_millis() as u64;
    bench.hear(
        "b",
        1,
        PeerMessage::Expiring { job, number, answer: ExpireAnswer::Active { idle_ms } },
    );
    bench.saved();
    // Late agreement is to nothing.
    bench.hear("c", 0, PeerMessage::Expiring { job, number, answer: accepted(&[]) });
    bench.saved();
    assert!(!bench.core.is_forgotten(job));
    bench.sent.clear();
    bench.now += minutes(9);
    bench.tick();
    assert!(bench.proposals("b").is_empty());
    bench.now += minutes(1);
    bench.tick();
    assert_eq!(bench.proposals("b").len(), 1);
}

#[test]
fn nothing_is_proposed_while_too_many_are_away() {
    let (mut bench, _) = old_job();
    bench.sees(&["a"]);
    bench.tick();
    assert!(bench.proposals("a").is_empty() && bench.saves.len() <= 1);
    bench.input(request_of(9, ClientRequest::Cluster));
    let Some((9, ClientResponse::Cluster(view))) = bench.replies.last() else { panic!("no view") };
    let overdue = view.overdue.clone().unwrap();
    assert_eq!((overdue.jobs, overdue.away), (1, vec![node("b"), node("c")]));
}

#[test]
fn a_member_agrees_once_it_is_written_down_and_takes_nothing_new_until_it_knows_the_outcome() {
    let (mut bench, job) = old_job();
    bench.hear("b", 1, PeerMessage::Expire { job, number: 7, reason: Reason::Expired });
    assert_eq!(bench.answers(), []);
    bench.saved();
    assert_eq!(bench.answers().len(), 1);
    store(&mut bench, job, 0, 2, false);
    assert_eq!((bench.refusals("b").pop(), bench.appends.len()), (Some(NotStored::Expiring), 0));
    // A copy of what others have is no sign of life, and is taken.
    store(&mut bench, job, 1, 3, true);
    assert_eq!(bench.appends.len(), 1);
    bench.sync();
    let stored = |m: &PeerMessage| matches!(m, PeerMessage::Stored { .. });
    assert!(
        !bench.sent.iter().any(|(_, message, _)| stored(message)),
        "its sender would count that for an acknowledgement"
    );
    // It asks for the outcome until it gets an answer.
    bench.tick();
    bench.saved();
    let [number] = bench.proposals("b")[..] else { panic!("{:?}", bench.sent) };
    assert!(bench.answers().iter().any(|answer| matches!(answer, ExpireAnswer::Accepted { .. })));
    bench.hear("b", 4, PeerMessage::Withdrawn { job, number: 8 });
    store(&mut bench, job, 0, 5, false);
    assert_eq!(bench.appends.len(), 0, "another proposal was withdrawn");
    bench.hear("b", 6, PeerMessage::Withdrawn { job, number: 7 });
    store(&mut bench, job, 0, 7, false);
    assert_eq!(bench.appends.len(), 0, "it has proposed the same itself, and agreed to that");
    let answer = ExpireAnswer::Active { idle_ms: 1 };
    bench.hear("b", 8, PeerMessage::Expiring { job, number, answer });
    store(&mut bench, job, 0, 9, false);
    assert_eq!(bench.appends.len(), 1);
    // What is on its way to the disk may be acknowledged soon, however long the disk takes.
    bench.now += Duration::from_secs(7200);
    bench.answers();
    bench.hear("b", 10, PeerMessage::Expire { job, number: 9, reason: Reason::Expired });
    assert_eq!(bench.answers(), [ExpireAnswer::Active { idle_ms: 0 }]);
    bench.sync();
    // Now it has seen the job, and says for how long it has not.
    bench.now += Duration::from_secs(60);
    bench.hear("b", 11, PeerMessage::Expire { job, number: 10, reason: Reason::Expired });
    assert_eq!(bench.answers(), [ExpireAnswer::Active { idle_ms: 60_000 }]);
}

#[test]
fn a_proof_with_too_few_members_is_refused() {
    let (mut bench, job) = old_job();
    let proof = |accepted: &[&str]| Forgotten {
        by: node("b"),
        number: 1,
        accepted: accepted.iter().map(|name| node(name)).collect(),
        known: 3,
        min_copies: 2,
        reason: Reason::Expired,
    };
    bench.hear("b", 1, PeerMessage::Forgotten { job, proof: proof(&["b"]) });
    assert!(!bench.core.is_forgotten(job));
    bench.hear("b", 2, PeerMessage::Forgotten { job, proof: proof(&["b", "c"]) });
    assert!(bench.core.is_forgotten(job));
    // Its records go once it is written down that they are to.
    assert!(bench.forgotten.is_empty());
    bench.saved();
    assert_eq!(bench.forgotten, crate::Group::all(job));
}

#[test]
fn a_restart_puts_nothing_off_and_forgets_nothing_that_came_after() {
    let (mut first, job) = old_job();
    store(&mut first, job, 0, 1, false);
    first.sync();
    first.now += TTL - Duration::from_secs(60);
    first.tick();
    let file = |bench: &Bench, wanted| {
        let saves = bench.saves.iter().rev();
        saves.into_iter().find(|(_, file, _)| *file == wanted).map(|(_, _, bytes)| bytes.clone())
    };
    let idle = file(&first, StateFile::Expiry).unwrap();
    let key = EntryKey { job, edge: Edge::table(0), number: 0 };
    let payload = Entry::meta(key, Bytes::from_static(b"delta")).encode();
    let newest = first.core.facts.jobs[job].newest;
    for (offset, over) in [(newest.1, true), (newest.1 + 1, false)] {
        let mut bench = Bench::alone(2);
        bench.core.restore_state(StateFile::Expiry, &idle).unwrap();
        let record = RecordRef { segment: newest.0, offset, len: 1 };
        bench.core.restore(record, 0, &payload).unwrap();
        bench.sees(&["a", "b", "c"]);
        bench.now += Duration::from_secs(61);
        bench.input(Input::Tick);
        let idle = bench.core.idle(job).unwrap();
        assert_eq!(idle >= TTL, over, "{idle:?}");
    }
}

#[test]
fn a_job_does_not_expire_while_its_coordinator_works_on_it() {
    let (mut bench, job) = old_job();
    let log = bench.core.facts.jobs.get_mut(job).unwrap();
    (0..5).for_each(|table| log.ends.declare(table, 0));
    bench.core.on_admitted(job, 0);
    bench.tick();
    assert!(bench.proposals("b").is_empty());
    bench.answers();
    bench.hear("b", 1, PeerMessage::Expire { job, number: 1, reason: Reason::Expired });
    assert_eq!(bench.answers(), [ExpireAnswer::Active { idle_ms: 0 }]);
}

/// `a` is the coordinator of a job that was cancelled a moment ago.
fn cancelled_job() -> (Bench, JobId) {
    let (mut bench, job) = coordinator_of_a_job();
    bench.input(request_of(2, ClientRequest::Cancel(job)));
    bench.sync();
    let entries = bench.stores("b").split_off(1);
    bench.hear("b", 1, PeerMessage::Stored { log: LogId(1), entries });
    assert_eq!(bench.replies.len(), 2, "{:?}", bench.replies);
    bench.saved();
    bench.replies.clear();
    (bench, job)
}

/// Client 3 wants a cancelled job deleted, and all members have agreed.
fn agreed_deletion() -> (Bench, JobId) {
    let (mut bench, job) = cancelled_job();
    bench.input(request_of(3, ClientRequest::Delete(job)));
    let [number] = bench.proposals("b")[..] else { panic!("{:?}", bench.sent) };
    bench.saved();
    bench.hear("b", 2, PeerMessage::Expiring { job, number, answer: accepted(&["a", "b", "c"]) });
    (bench, job)
}

fn told(bench: &Bench) -> Vec<(u64, ErrorKind, String)> {
    let error = |(ticket, response): &(u64, ClientResponse)| match response {
        ClientResponse::Error(error) => Some((*ticket, error.kind, error.message.clone())),
        _ => None,
    };
    bench.replies.iter().filter_map(error).collect()
}

#[test]
fn a_deletion_is_answered_once_it_holds_and_its_reason_stays() {
    let (mut bench, job) = agreed_deletion();
    assert!(bench.replies.is_empty() && !bench.core.is_forgotten(job), "not on disk yet");
    bench.saved();
    assert_eq!(bench.gone("c").unwrap().reason, Reason::Deleted);
    let number = bench.asked_to_keep("b");
    assert!(bench.replies.is_empty(), "one disk may be lost before the others hear of it");
    bench.hear("b", 3, PeerMessage::Kept { number });
    assert_eq!(bench.replies, [(3, ClientResponse::Accepted)]);
    assert_eq!(bench.forgotten, crate::Group::all(job));
    bench.input(request_of(4, ClientRequest::Status { job, wait_ms: 0 }));
    let told = told(&bench);
    assert_eq!((told[0].0, told[0].1), (4, ErrorKind::NotFound));
    assert!(told[0].2.contains("was deleted"), "{told:?}");
    // A client that did not receive the answer asks again.
    bench.sent.clear();
    bench.input(request_of(5, ClientRequest::Delete(job)));
    let number = bench.asked_to_keep("c");
    bench.hear("c", 0, PeerMessage::Kept { number });
    assert_eq!(bench.replies.last(), Some(&(5, ClientResponse::Accepted)));
}

/// Seed 124079134: the node had joined after the deletion, and kept the entry.
#[test]
fn a_node_that_stores_an_entry_of_a_dropped_job_is_sent_the_proof() {
    let (mut bench, job) = agreed_deletion();
    bench.saved();
    bench.sent.clear();
    let key = EntryKey { job, edge: Edge::table(0), number: 7 };
    let entries = vec![(key, SlotSet::first(1))];
    bench.hear("b", 3, PeerMessage::Stored { log: LogId(1), entries });
    assert_eq!(bench.gone("b").unwrap().reason, Reason::Deleted);
}

/// Seeds 100193168 and 100221690: the coordinator lost its disk before the others had the proof, and the
/// job was there again. What a member has lost since counts no more either.
#[test]
fn a_deletion_that_too_few_have_on_disk_is_not_said_to_hold() {
    let (mut bench, _) = agreed_deletion();
    bench.core.facts.config.min_copies = 3;
    bench.saved();
    let number = bench.asked_to_keep("b");
    bench.hear("b", 3, PeerMessage::Kept { number });
    bench.input(Input::LinkUp(hello("b", 9)));
    bench.hear("c", 0, PeerMessage::Kept { number });
    assert!(bench.replies.is_empty(), "b has another log now: {:?}", bench.replies);
    bench.wait(24);
    let told = told(&bench);
    assert_eq!((told[0].0, told[0].1), (3, ErrorKind::Unavailable), "{told:?}");
}

#[test]
fn a_member_confirms_a_tombstone_once_it_is_on_disk() {
    let (mut bench, job) = cancelled_job();
    let by = node("b");
    let accepted = vec![by, node("c")];
    let reason = Reason::Deleted;
    let proof = |accepted| Forgotten { by, number: 1, accepted, known: 3, min_copies: 2, reason };
    let keep = |accepted| PeerMessage::Keep {
        number: 7,
        fact: Box::new(Fact::Forgotten { job, proof: proof(accepted) }),
    };
    let kept = |message: &PeerMessage| (*message == PeerMessage::Kept { number: 7 }).then_some(());
    bench.hear("b", 2, keep(vec![by]));
    bench.saved();
    assert!(!bench.core.is_forgotten(job) && bench.sent_to("b", kept).is_empty(), "no proof");
    bench.hear("b", 3, keep(accepted.clone()));
    assert!(bench.core.is_forgotten(job) && bench.sent_to("b", kept).is_empty());
    bench.saved();
    assert_eq!(bench.sent_to("b", kept).len(), 1);
    bench.hear("b", 4, keep(accepted));
    assert_eq!(bench.sent_to("b", kept).len(), 2, "it is there already");
}

#[test]
fn a_member_agrees_to_a_deletion_of_what_it_saw_a_moment_ago() {
    let (mut bench, job) = cancelled_job();
    bench.hear("b", 2, PeerMessage::Expire { job, number: 7, reason: Reason::Deleted });
    assert_eq!(bench.answers(), [], "not on disk yet");
    bench.saved();
    assert!(matches!(bench.answers()[..], [ExpireAnswer::Accepted { .. }]));
}

/// Asks for a deletion of a job that `a` does not know to have ended; returns the round in which it asks
/// the others for what it misses.
fn asked_to_delete(bench: &mut Bench, job: JobId) -> u64 {
    bench.replies.clear();
    bench.input(request_of(2, ClientRequest::Delete(job)));
    assert!(bench.replies.is_empty());
    bench.fetch_rounds("b")[0]
}

#[test]
fn only_an_ended_job_is_deleted() {
    let (mut bench, job) = coordinator_of_a_job();
    let round = asked_to_delete(&mut bench, job);
    bench.hear("b", 1, fetched(job, round));
    bench.hear("c", 0, fetched(job, round));
    let told = told(&bench);
    assert_eq!(told[0].1, ErrorKind::Conflict);
    assert!(told[0].2.contains("cortado cancel"), "{told:?}");
    assert!(bench.proposals("b").is_empty());
}

/// Seed 10240919: while views differed, another coordinator had cancelled it a moment ago.
#[test]
fn a_job_that_only_others_know_to_have_ended_is_deleted() {
    let (mut bench, job) = coordinator_of_a_job();
    let round = asked_to_delete(&mut bench, job);
    let tail = job_log_entry(job, &JobEntry::Cancel).encode();
    bench.hear_with("b", 1, PeerMessage::Moved, tail);
    bench.sync();
    bench.hear("b", 2, fetched(job, round));
    bench.hear("c", 0, fetched(job, round));
    assert_eq!(bench.proposals("b").len(), 1, "{:?}", bench.replies);
}

#[test]
fn a_deletion_that_too_few_answer_is_taken_back_and_said() {
    let (mut bench, job) = cancelled_job();
    bench.input(request_of(3, ClientRequest::Delete(job)));
    let number = bench.proposals("b")[0];
    for _ in 0..24 {
        bench.wait(1);
        bench.saved();
    }
    let withdrawn = |m: &PeerMessage| *m == PeerMessage::Withdrawn { job, number };
    assert!(bench.sent.iter().any(|(to, m, _)| *to == node("b") && withdrawn(m)));
    let told = told(&bench);
    assert_eq!((told.len(), told[0].1), (1, ErrorKind::Unavailable), "{told:?}");
    assert!(!bench.core.is_forgotten(job));
}

/// Seed 10201597: a node that was alone said of a cancelled job that it has not ended.
#[test]
fn without_enough_members_a_deletion_is_put_off_whatever_this_node_knows() {
    for (mut bench, job) in [cancelled_job(), coordinator_of_a_job()] {
        bench.replies.clear();
        bench.sees(&["a"]);
        bench.input(request_of(3, ClientRequest::Delete(job)));
        bench.wait(24);
        let told = told(&bench);
        assert_eq!(told[0].1, ErrorKind::Unavailable, "{told:?}");
        assert!(!bench.core.is_forgotten(job));
    }
}

/// Seed 123018829: of the two nodes that knew of its cancellation one was away, and the other one had lost
/// its disk.
#[test]
fn a_job_may_have_ended_if_one_member_is_away_and_another_one_lost_its_log() {
    let (mut bench, job) = coordinator_of_a_job();
    bench.sees(&["a", "b"]);
    bench.now += Duration::from_secs(6);
    let round = asked_to_delete(&mut bench, job);
    bench.hear("b", 1, PeerMessage::Fetched { job, round, idle_ms: None, lost_log: true });
    bench.wait(24);
    let told = told(&bench);
    assert_eq!(told[0].1, ErrorKind::Unavailable, "{told:?}");
}

/// Seed 42271: a job was being deleted by another coordinator, which knew that it had ended.
#[test]
fn of_a_job_that_is_being_dropped_no_coordinator_says_that_it_has_not_ended() {
    let (mut bench, job) = coordinator_of_a_job();
    bench.hear("b", 1, PeerMessage::Expire { job, number: 7, reason: Reason::Deleted });
    bench.saved();
    let round = asked_to_delete(&mut bench, job);
    bench.hear("b", 2, fetched(job, round));
    bench.hear("c", 0, fetched(job, round));
    bench.wait(24);
    let told = told(&bench);
    assert_eq!(told[0].1, ErrorKind::Unavailable, "{told:?}");
}

#[test]
fn a_member_that_lost_its_log_does_not_agree_that_a_job_is_over() {
    let (mut bench, job) = old_job();
    bench.tick();
    let [number] = bench.proposals("b")[..] else { panic!("{:?}", bench.sent) };
    bench.saved();
    bench.input(Input::LinkUp(hello("b", 9)));
    let agreed = PeerMessage::Expiring { job, number, answer: accepted(&["a", "b", "c"]) };
    bench.hear("b", 1, agreed.clone());
    bench.saved();
    assert!(!bench.core.is_forgotten(job), "b may have seen it last");
    bench.hear("c", 0, agreed);
    bench.saved();
    assert!(bench.core.is_forgotten(job));

    let (mut bench, job) = old_job();
    bench.input(Input::Tick);
    bench.hear("b", 1, PeerMessage::LogLost);
    bench.hear("b", 2, PeerMessage::Expire { job, number: 7, reason: Reason::Expired });
    bench.saved();
    assert!(bench.answers().is_empty(), "this node has lost its own");
    bench.now += TTL;
    bench.hear("b", 3, PeerMessage::Expire { job, number: 8, reason: Reason::Expired });
    bench.saved();
    assert!(bench.answers().is_empty(), "time is no proof");
    bench.core.end_recovery();
    bench.hear("b", 4, PeerMessage::Expire { job, number: 9, reason: Reason::Expired });
    bench.saved();
    assert_eq!(bench.answers().len(), 1);
}

/// `b` has the same log since `a` started. But it says that it began with an empty one.
#[test]
fn a_member_reports_a_lost_log_and_its_empty_answer_proves_nothing() {
    let mut bench = Bench::new(1);
    let job = spec(&mut bench.core).job;
    bench.input(Input::Tick);
    bench.sees(&["a", "b"]);
    for (seq, lost_log) in [(1, false), (2, true)] {
        bench.sent.clear();
        bench.now += Duration::from_secs(2);
        bench.input(request_of(seq, ClientRequest::Status { job, wait_ms: 0 }));
        let round = bench.fetch_rounds("b")[0];
        bench.hear("b", seq, PeerMessage::Fetched { job, round, idle_ms: None, lost_log });
        let is_sure = told(&bench)
            .iter()
            .any(|(ticket, kind, _)| (*ticket, *kind) == (seq, ErrorKind::NotFound));
        assert_eq!(is_sure, !lost_log, "{:?}", told(&bench));
    }
}
