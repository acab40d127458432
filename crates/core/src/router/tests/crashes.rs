//! Jobs that end the processes of nodes.

use cortado_protocol::EntryKey;
use cortado_protocol::crash::{Cause, Crash};
use cortado_protocol::job::{JobEntry, JobState, Manifest};

use super::*;
use crate::StateFile;
use crate::jobs::log::{job_entry, job_log_entry};

fn crash(name: &str, generation: u64) -> Crash {
    let (task, suspects, cause) = ("finish".to_owned(), 1, Cause::Memory { taken: 0 });
    Crash { node: node(name), generation, task, suspects, cause }
}

/// The entries of jobs' logs that were sent to a peer.
fn said(bench: &Bench, to: &str) -> Vec<(EntryKey, JobEntry)> {
    bench.entries_for(to).filter_map(|entry| Some((entry.head.key, job_entry(&entry)?))).collect()
}

#[test]
fn a_job_that_ended_one_process_is_tried_again_and_after_the_second_it_fails() {
    let (mut bench, job) = coordinator_of_a_job();
    let store = |bench: &mut Bench, seq, crash| {
        let entry = job_log_entry(job, &JobEntry::Crash(crash)).encode();
        bench.hear_with("b", seq, PeerMessage::Store, entry);
        bench.sync();
    };
    let state = |bench: &mut Bench| {
        bench.input(request_of(7, ClientRequest::Status { job, wait_ms: 0 }));
        let Some((7, ClientResponse::Status(status))) = bench.replies.last() else {
            panic!("{:?}", bench.replies)
        };
        status.state.clone()
    };
    store(&mut bench, 1, crash("b", 1));
    assert!(!matches!(state(&mut bench), JobState::Failed { .. }));
    store(&mut bench, 2, crash("c", 1));
    let JobState::Failed { message } = state(&mut bench) else { panic!("it goes on") };
    assert!(message.contains("b ran out of memory in 'finish'"), "{message}");
    assert!(message.contains("c ran out of memory in 'finish'"), "{message}");
    // A result that another coordinator has published meanwhile holds.
    let done = Manifest::Done { hash: 0, chunks: 0, files: vec![], tables: vec![] };
    let entry = job_log_entry(job, &JobEntry::Manifest(done)).encode();
    bench.hear_with("c", 0, PeerMessage::Store, entry);
    bench.sync();
    assert_eq!(state(&mut bench), JobState::Done);
}

#[test]
fn what_a_process_died_of_is_kept_until_two_nodes_have_it_in_the_job_s_log() {
    let mut bench = Bench::alone(2);
    let job = spec(&mut bench.core).job;
    let file = frame::to_postcard(&vec![(job, crash("a", 1))]);
    bench.core.restore_state(StateFile::Crashes, &file).unwrap();
    bench.wait(4);
    assert!(bench.saves.iter().all(|(_, file, _)| *file != StateFile::Crashes));
    bench.sees(&["a", "b", "c"]);
    ["b", "c"].into_iter().for_each(|peer| bench.meets(peer));
    bench.wait(1);
    let (key, says) = said(&bench, "b").pop().expect("it is written");
    assert_eq!(says, JobEntry::Crash(crash("a", 1)));
    bench.sync();
    let saved = |bench: &Bench| {
        let saved = bench.saves.iter().filter(|(_, file, _)| *file == StateFile::Crashes);
        saved
            .map(|(.., bytes)| frame::from_postcard(bytes).unwrap())
            .collect::<Vec<Vec<(JobId, Crash)>>>()
    };
    assert!(saved(&bench).is_empty(), "one disk is not enough");
    let entries = vec![(key, SlotSet::META)];
    bench.hear("b", 0, PeerMessage::Stored { log: LogId(1), entries });
    assert_eq!(saved(&bench), [[]]);
    let before = said(&bench, "b").len();
    bench.wait(20);
    assert_eq!(said(&bench, "b").len(), before, "it is not written again");
}
