//! Only tasks plan, and the node works meanwhile.

use cortado_engine::sql::{Catalog, Parameter, Query, Work, prepare};
use cortado_protocol::Rules;

use super::*;

impl Bench {
    fn holding_plans() -> Self {
        Self { plannings: Some(Vec::new()), ..Self::new(1) }
    }

    /// Ends the tasks that were held back; returns their number.
    fn release_plans(&mut self) -> usize {
        let held = self.plannings.replace(Vec::new()).unwrap();
        let count = held.len();
        self.plan(held);
        count
    }

    /// The entries under way are durable here and on `b`.
    fn store_all(&mut self) {
        self.sync();
        let entries = self.stores("b");
        self.hear("b", 0, PeerMessage::Stored { log: LogId(1), entries });
    }
}

#[test]
fn a_submission_is_planned_by_one_task_however_long_that_takes() {
    let mut bench = Bench::holding_plans();
    let spec = spec(&mut bench.core);
    bench.input(request_of(1, ClientRequest::Submit(Rules::V1, spec.clone())));
    bench.input(request_of(2, ClientRequest::Submit(Rules::V1, spec.clone())));
    bench.wait(10);
    assert!(bench.appends.is_empty() && bench.replies.is_empty());
    assert_eq!(bench.release_plans(), 1);
    bench.store_all();
    assert!(
        matches!(
            bench.replies[..],
            [(_, ClientResponse::Status(_)), (_, ClientResponse::Status(_))]
        ),
        "{:?}",
        bench.replies
    );
    assert!(bench.core.facts.plan_of(spec.job).is_some());
    assert_eq!(bench.release_plans(), 0);
}

#[test]
fn a_plan_beyond_the_budget_is_refused_unless_it_was_accepted_before() {
    let mut bench = Bench::holding_plans();
    let catalog =
        Catalog { parameters: vec![Parameter::Text("x".repeat(100_000))], ..Catalog::default() };
    let work = Work::Reports(vec![("q.csv".to_owned(), Query::new("SELECT 'a' IN ($1) AS a"))]);
    let plan_toml =
        prepare("p", &work, &catalog).unwrap().text.replace("$1", &["$1"; 700].join(","));
    let spec = JobSpec { plan_toml, tables: vec![TableFiles::none()], ..spec(&mut bench.core) };
    bench.input(request_of(1, ClientRequest::Submit(Rules::V1, spec.clone())));
    assert_eq!(bench.release_plans(), 1);
    let [(1, ClientResponse::Error(error))] = &bench.replies[..] else { panic!("no refusal") };
    assert!(error.kind == ErrorKind::BadInput && error.message.contains("steps"), "{error}");

    let entry = job_log_entry(spec.job, &JobEntry::spec(Rules::V3, spec.clone()));
    bench.hear_with("b", 0, PeerMessage::Store, entry.encode());
    bench.sync();
    assert!(bench.core.facts.knows(spec.job) && bench.core.facts.plan_of(spec.job).is_none());
    assert_eq!(bench.release_plans(), 1);
    assert!(bench.core.facts.plan_of(spec.job).is_some());
    assert!(bench.core.coordination.has(spec.job));
}
