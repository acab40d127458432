//! The rules of a job across an upgrade, and members that take no roles.

use cortado_protocol::Rules;
use cortado_protocol::topology::Copies;
use cortado_protocol::version::Terms;

use super::*;
use crate::jobs::log::job_entry;

impl Bench {
    /// Submits a job with these rules; returns the entry that goes to `b`, if there is one.
    fn submit(&mut self, rules: Rules, spec: JobSpec) -> Option<JobEntry> {
        self.sent.clear();
        self.input(request_of(1, ClientRequest::Submit(rules, spec)));
        job_entry(&self.entries_for("b").next()?)
    }
}

#[test]
fn a_job_that_is_submitted_again_after_an_upgrade_keeps_its_rules() {
    let mut bench = Bench::new(1);
    let spec = spec(&mut bench.core);
    let first = Some(JobEntry::Spec(spec.clone()));
    assert_eq!(bench.submit(Rules::V1, spec.clone()), first);
    bench.sync();
    bench.wait(40);
    bench.core.facts.reach = Default::default();
    bench.sees(&["a", "b", "c"]);
    assert_eq!(bench.submit(Rules::V2, spec), first);
}

#[test]
fn a_node_with_another_w_than_most_takes_no_roles_and_acknowledges_nothing() {
    let mut bench = Bench::new(1);
    let spec = spec(&mut bench.core);
    for peer in ["b", "c"] {
        let terms = Terms { copies: Copies { replicas: 3, min_copies: 3 }, ..bench.core.terms() };
        bench.input(Input::Terms(node(peer), terms));
    }
    assert_eq!(bench.core.facts.members.live, ["b", "c"].map(node));
    assert_ne!(bench.core.facts.coordinator(spec.job), node("a"));
    let why = bench.core.facts.replicas_suffice().unwrap_err().to_string();
    assert!(why.contains("min_copies = 2, and the cluster 3 and 3"), "{why}");
}
