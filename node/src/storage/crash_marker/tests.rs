use std::time::Instant;

use super::*;

const JOB: JobId = JobId(7);

fn node() -> NodeId {
    "node-1".parse().unwrap()
}

/// Waits until the jobs at work are written down like this.
fn wait_for(data: &Path, jobs: &[(JobId, &str, u64)]) {
    let until = Instant::now() + Duration::from_secs(10);
    let noted = || read::<WorkNote>(&data.join(WORK)).map(|note| note.jobs);
    let wanted: BTreeMap<JobId, (String, u64)> =
        jobs.iter().map(|(job, task, taken)| (*job, ((*task).into(), *taken))).collect();
    while noted().as_ref() != Some(&wanted) {
        assert!(Instant::now() < until, "{:?}", noted());
        std::thread::yield_now();
    }
}

#[test]
fn a_process_that_is_killed_while_it_works_leaves_no_evidence_against_the_job() {
    let data = tempfile::tempdir().unwrap();
    // Of a small process nothing is written.
    let notes = Notes::within(Some(1), data.path(), 3).unwrap();
    let at_work = notes.at_work.clone();
    let task = at_work.begin(JOB, "fold");
    let inner = at_work.begin(JobId(8), "map");
    at_work.takes(5);
    wait_for(data.path(), &[(JOB, "fold", 0), (JobId(8), "map", 5)]);
    drop(inner);
    at_work.takes(9);
    wait_for(data.path(), &[(JOB, "fold", 9)]);
    assert_eq!(crashes_of_last_run(data.path(), node()), []);
    drop(task);
    wait_for(data.path(), &[]);
    drop(notes);
    assert!(!data.path().join(WORK).exists());
}

#[test]
fn if_the_kernel_ended_a_large_process_the_job_with_most_memory_is_to_blame() {
    let note = |large, taken: [u64; 3]| {
        let job = |(at, taken)| (JobId(at), ("fold".to_owned(), taken));
        let jobs = (0..).zip(taken).map(job).collect();
        WorkNote { generation: 5, kills: MemoryKills::of_machine(7, 100), large, jobs }
    };
    let blamed = |note, now| {
        let crashes = suspects(note, node(), &now);
        assert!(crashes.iter().all(|(_, crash)| usize::from(crash.suspects) == crashes.len()));
        crashes.into_iter().map(|(job, _)| job).collect::<Vec<_>>()
    };
    let soon = || MemoryKills::of_machine(8, 110);
    assert_eq!(blamed(note(true, [900, 60, 500]), soon()), [JobId(0), JobId(2)]);
    assert_eq!(blamed(note(true, [0; 3]), soon()), [0, 1, 2].map(JobId));
    assert_eq!(blamed(note(false, [900, 60, 500]), soon()), [], "it ended a larger one");
    assert_eq!(blamed(note(true, [9; 3]), MemoryKills::of_machine(7, 110)), [], "it ended none");
    let late = MemoryKills::of_machine(8, 1000);
    assert_eq!(blamed(note(true, [9; 3]), late), [], "nobody knows when");
}

#[test]
fn a_job_in_whose_task_a_thread_panics_is_named_and_no_other() {
    let data = tempfile::tempdir().unwrap();
    let notes = Notes::start(data.path(), 4).unwrap();
    let at_work = notes.at_work.clone();
    let _other = at_work.begin(JobId(8), "map");
    let worker = notes.at_work.clone();
    let panics = std::thread::spawn(move || {
        let _task = worker.begin(JOB, "finish");
        panic!("no such column");
    });
    assert!(panics.join().is_err());
    let crashes = crashes_of_last_run(data.path(), node());
    let [(JOB, crash)] = &crashes[..] else { panic!("{crashes:?}") };
    assert_eq!((crash.generation, crash.suspects, &*crash.task), (4, 1, "finish"));
    assert!(crash.to_string().contains("no such column"), "{crash}");
    forget(data.path()).unwrap();
    assert_eq!(crashes_of_last_run(data.path(), node()), []);
}
