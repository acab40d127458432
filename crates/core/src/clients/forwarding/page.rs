//! A page of the list of jobs, merged from the pages of all members.
//!
//! Each member sends its first jobs in id order. A member holds only some of the jobs, so its page reaches further
//! than the first [`JOBS_PER_ANSWER`] of all. The merged page has all jobs up to the earliest end of a full page:
//! otherwise the members would send most jobs several times, the more often the larger the cluster is.
//!
//! A list says if it may be short. A running stream in such a list can be used, but no name is denied or given to
//! a new stream.

use std::collections::BTreeMap;

use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::{JobStatus, ListedJob};
use cortado_protocol::limits::{HEAD_BYTES, JOBS_PER_ANSWER};
use cortado_protocol::listing::JobRow;
use cortado_protocol::{JobId, NodeId};

/// Most bytes of a page that has more than [`JOBS_PER_ANSWER`] jobs.
const PAGE_BYTES: usize = HEAD_BYTES / 2;

/// A page with the kind of rows that the client asked for.
pub(super) enum Page {
    Statuses(Rows<JobStatus>),
    States(Rows<ListedJob>),
}

impl Page {
    /// An empty page for a request for a list.
    pub(super) fn of(request: &ClientRequest) -> Self {
        match request {
            ClientRequest::JobStates { .. } => Self::States(Rows::new()),
            _ => Self::Statuses(Rows::new()),
        }
    }

    /// Adds the answer of a member. An error adds nothing: other members have the same jobs.
    pub(super) fn add(&mut self, from: NodeId, answer: ClientResponse) {
        match (self, answer) {
            (Self::Statuses(rows), ClientResponse::Jobs(jobs)) => rows.add(from, jobs),
            (Self::States(rows), ClientResponse::JobStates(jobs)) => rows.add(from, jobs),
            _ => {}
        }
    }

    /// The answer for the client.
    pub(super) fn finish(self) -> ClientResponse {
        match self {
            Self::Statuses(rows) => ClientResponse::Jobs(rows.finish()),
            Self::States(rows) => ClientResponse::JobStates(rows.finish()),
        }
    }
}

pub(super) struct Rows<Row> {
    jobs: BTreeMap<JobId, Row>,
    /// Some member has not sent its jobs after this one.
    complete_to: Option<JobId>,
}

impl<Row: JobRow> Rows<Row> {
    fn new() -> Self {
        Self { jobs: BTreeMap::new(), complete_to: None }
    }

    /// Adds the page of a member.
    fn add(&mut self, from: NodeId, jobs: Vec<Row>) {
        if jobs.len() >= JOBS_PER_ANSWER {
            let last = jobs.last().map(Row::job);
            self.complete_to = self.complete_to.into_iter().chain(last).min();
        }
        for row in jobs {
            // A final state stays. Otherwise the coordinator's answer replaces that of a node that
            // only has copies.
            let listed = self.jobs.get(&row.job());
            let ended = listed.is_some_and(|listed| listed.state().is_final());
            let counts = row.state().is_final() || row.coordinator() == from;
            if listed.is_none() || (counts && !ended) {
                self.jobs.insert(row.job(), row);
            }
        }
    }

    /// The first jobs of all, without a gap. They are fewer than [`JOBS_PER_ANSWER`] only if there are no more.
    fn finish(self) -> Vec<Row> {
        let (mut page, mut bytes) = (Vec::new(), 0);
        for (job, row) in self.jobs {
            bytes += postcard::serialized_size(&row).expect("counting can't fail");
            let fits = bytes <= PAGE_BYTES && self.complete_to.is_none_or(|last| job <= last);
            if !fits && page.len() >= JOBS_PER_ANSWER {
                break;
            }
            page.push(row);
        }
        page
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::frame;
    use cortado_protocol::job::JobState;

    use super::*;
    use crate::testing::node;

    fn status(job: u128, state: JobState) -> JobStatus {
        JobStatus {
            job: JobId(job),
            owner: "me".to_owned(),
            plan: "coffee".to_owned(),
            state,
            coordinator: node("a"),
            tables: Vec::new(),
            stages: Vec::new(),
            waits_for: None,
            manifest: None,
        }
    }

    /// The pages that a client gets of jobs 1 to 2,000. Member `a` has half of them, `b` and `c` a quarter each.
    fn pages(state: &JobState) -> Vec<Vec<JobStatus>> {
        let holder = |job: u128| ["a", "b", "a", "c"][job as usize % 4];
        let (mut pages, mut after) = (Vec::new(), 0);
        loop {
            let mut page = Rows::new();
            for member in ["b", "a", "c"] {
                let held = (after + 1..=2_000).filter(|job| holder(*job) == member);
                let held = held.take(JOBS_PER_ANSWER).map(|job| status(job, state.clone()));
                page.add(node(member), held.collect());
            }
            let page = page.finish();
            let last = page.last().filter(|_| page.len() >= JOBS_PER_ANSWER).map(|last| last.job.0);
            pages.push(page);
            let Some(last) = last else { return pages };
            after = last;
        }
    }

    fn has_each_job_once(pages: &[Vec<JobStatus>]) -> bool {
        pages.iter().flatten().map(|status| status.job.0).eq(1..=2_000)
    }

    #[test]
    fn a_page_reaches_as_far_as_all_members_have_answered_and_no_further() {
        let pages = pages(&JobState::Done);
        assert!(has_each_job_once(&pages));
        assert_eq!(pages.iter().map(Vec::len).collect::<Vec<_>>(), [400, 400, 400, 400, 400, 0]);
    }

    #[test]
    fn a_page_of_large_statuses_fits_a_frame() {
        let pages = pages(&JobState::Failed { message: "x".repeat(8_000) });
        assert!(has_each_job_once(&pages));
        assert!(pages.iter().all(|page| frame::to_postcard(page).len() < HEAD_BYTES));
    }

    #[test]
    fn a_final_state_or_else_that_of_the_coordinator_is_listed() {
        let listed = |answers: [(&str, JobState); 2]| {
            let mut page = Rows::new();
            for (from, state) in answers {
                page.add(node(from), vec![status(1, state)]);
            }
            page.finish().remove(0).state
        };
        let (early, late, done) = (JobState::Uploading, JobState::Finishing, JobState::Done);
        assert_eq!(listed([("b", early.clone()), ("a", late.clone())]), late);
        assert_eq!(listed([("a", late.clone()), ("b", early)]), late);
        assert_eq!(listed([("b", done.clone()), ("a", late.clone())]), done);
        assert_eq!(listed([("a", late), ("b", done.clone())]), done);
    }
}
