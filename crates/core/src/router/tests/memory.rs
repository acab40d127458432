//! Budgets at a job's coordinator.

use cortado_protocol::peer::NotStored;
use cortado_protocol::{Edge, EntryKey};

use super::*;

#[test]
fn a_job_that_does_not_fit_beside_the_others_is_refused_with_the_numbers() {
    let mut bench = Bench::new(1);
    bench.core.facts.config.memory.jobs = 30_000;
    let mut spec = spec(&mut bench.core);
    bench.input(request_of(1, ClientRequest::Submit(Rules::V1, spec.clone())));
    bench.sync();
    assert_eq!(bench.stores("b").len(), 1);
    let ids = (1..).map(|last| JobId::v7(1_700_000_000_001, last));
    let mut mine = ids.into_iter().filter(|job| bench.core.facts.coordinator(*job) == node("a"));
    spec.job = mine.next().unwrap();
    let file = |n: usize| cortado_protocol::job::FileSpec {
        name: format!("{n}.csv"),
        bytes: 1,
        header: cortado_engine::Plan::parse(cortado_engine::COFFEE).unwrap().tables()[0]
            .columns
            .iter()
            .map(|column| column.name.clone())
            .collect(),
    };
    spec.tables[0].files = (0..100).map(file).collect();
    bench.input(request_of(2, ClientRequest::Submit(Rules::V1, spec)));
    let Some((2, ClientResponse::Error(error))) = bench.replies.last() else { panic!("no answer") };
    assert_eq!(error.kind, ErrorKind::BadInput);
    assert!(error.message.contains("the plans and file lists of 1 jobs"), "{}", error.message);
}

#[test]
fn the_status_names_the_node_that_takes_no_batches_and_what_it_lacks() {
    let (mut bench, job) = coordinator_of_a_job();
    bench.core.on_admitted(job, 0);
    let key = EntryKey { job, edge: Edge::table(0), number: 0 };
    bench.hear("b", 1, PeerMessage::NotStored { key, reason: NotStored::Crowded(64 << 20) });
    let mut waits_for = |ticket| {
        bench.input(request_of(ticket, ClientRequest::Status { job, wait_ms: 0 }));
        let Some((_, ClientResponse::Status(status))) = bench.replies.last() else {
            panic!("{:?}", bench.replies)
        };
        let waits_for = status.waits_for.clone().expect("it waits");
        bench.wait(60);
        waits_for
    };
    let first = waits_for(7);
    assert!(
        first.contains("; b takes no batches: its index of batches has more than 64 MiB"),
        "{first}"
    );
    let later = waits_for(8);
    assert!(!later.contains("takes no batches"), "{later}");
}

#[test]
fn one_client_can_not_have_all_the_jobs_that_are_kept() {
    let mut bench = Bench::new(1);
    let spec = spec(&mut bench.core);
    // Four fifths of 10,000.
    let kept: Vec<_> = (1..=8_001).map(JobId).collect();
    keep_jobs(&mut bench, &spec, &kept);
    bench.input(request_of(1, ClientRequest::Submit(Rules::V1, spec.clone())));
    let [(1, ClientResponse::Error(error))] = &bench.replies[..] else { panic!("no answer") };
    assert_eq!(error.kind, ErrorKind::BadInput);
    let expected = "8001 jobs are kept, 8001 of them of 'me', who can have no more";
    assert!(error.message.starts_with(expected), "{error:?}");
    bench.input(request_as(2, "another", Role::Client, ClientRequest::Submit(Rules::V1, spec)));
    assert_eq!(bench.stores("b").len(), 1, "there is room for others");
}
