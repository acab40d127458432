//! Crashes alone: how long the end of a process is kept, and when it is written into a job's log.

use cortado_protocol::NodeId;
use cortado_protocol::crash::Cause;
use cortado_protocol::job::{JobSpec, Manifest};

use super::*;
use crate::jobs::log::job_entry;
use crate::testing::{facts_of, node, reach, spec_of};

const JOB: JobId = JobId(1);

/// The end of a process of this generation.
fn crash(node: NodeId, generation: u64) -> Crash {
    let (task, cause) = ("fold".to_owned(), Cause::Memory { taken: 0 });
    Crash { node, generation, task, suspects: 1, cause }
}

/// Node `a` of three, whose last process ended while it worked on the job.
fn restored() -> (Facts, Crashes) {
    let mut crashes = Crashes::default();
    crashes.restore(vec![(JOB, crash(node("a"), 1))]);
    (facts_of(&["a", "b", "c"]), crashes)
}

#[test]
fn a_crash_is_written_again_until_enough_nodes_have_it() {
    let (mut facts, mut crashes) = restored();
    let written = crashes.tick(&facts);
    assert_eq!(job_entry(&written[0]), Some(JobEntry::Crash(crash(node("a"), 1))));
    assert!(crashes.tick(&facts).is_empty(), "it is on its way");
    facts.now += TRY_EVERY;
    assert_eq!(crashes.tick(&facts), written);
    let key = written[0].head.key;
    assert!(!crashes.entry_durable(EntryKey { number: 0, ..key }), "an entry of another component");
    assert!(crashes.entry_durable(key));
    facts.now += TRY_EVERY;
    assert!(crashes.tick(&facts).is_empty() && crashes.open().is_empty());
}

#[test]
fn a_node_that_does_not_see_enough_members_yet_writes_nothing() {
    let (mut facts, mut crashes) = restored();
    reach(&mut facts, &["a"]);
    assert!(crashes.tick(&facts).is_empty());
    reach(&mut facts, &["a", "b", "c"]);
    assert_eq!(crashes.tick(&facts).len(), 1);
}

#[test]
fn each_end_of_a_process_is_an_entry_of_its_own_and_one_that_is_found_twice_is_not() {
    let (facts, mut crashes) = restored();
    let ends = [(JOB, 1), (JOB, 2), (JobId(2), 1), (JOB, 1)];
    crashes.restore(ends.map(|(job, generation)| (job, crash(node("a"), generation))).to_vec());
    // The next process reads the file before any of them is in a job's log.
    let mut next = Crashes::default();
    next.restore(crashes.open());
    let written = next.tick(&facts);
    assert_eq!(written, crashes.tick(&facts));
    assert_eq!(written.iter().map(|entry| entry.head.key.job.0).collect::<Vec<_>>(), [1, 1, 2]);
}

#[test]
fn a_crash_is_dropped_when_it_can_not_fail_its_job_any_more() {
    let failed = Manifest::Failed { message: "too large".to_owned() };
    let stream = JobSpec { tables: Vec::new(), ..spec_of(JOB) };
    let others = [crash(node("b"), 1), crash(node("c"), 1)].map(JobEntry::Crash);
    for (entries, is_kept) in [
        (vec![JobEntry::Spec(spec_of(JOB))], true),
        // The other ends fail the job. That holds only while enough disks have them.
        ([vec![JobEntry::Spec(spec_of(JOB))], others.to_vec()].concat(), true),
        (vec![JobEntry::Cancel], false),
        (vec![JobEntry::Manifest(failed)], false),
        (vec![JobEntry::Spec(stream)], true),
    ] {
        let (mut facts, mut crashes) = restored();
        assert!(!crashes.retire(&facts), "the job is not known here");
        for entry in entries.clone() {
            facts.jobs.apply(JOB, facts.now, 0, entry);
        }
        assert_eq!((crashes.retire(&facts), crashes.open().len()), (!is_kept, is_kept.into()));
    }
}

#[test]
fn a_crash_that_no_node_takes_is_dropped_and_one_that_can_not_be_stored_now_is_kept() {
    let (facts, mut crashes) = restored();
    let key = crashes.tick(&facts)[0].head.key;
    assert!(!crashes.entry_failed(key, ErrorKind::Unavailable));
    assert_eq!(crashes.open().len(), 1);
    assert!(crashes.entry_failed(key, ErrorKind::NotFound));
    assert!(crashes.open().is_empty());
}
