//! Tells the history what the calls of a loader say about loads and tables.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use cortado_protocol::JobId;
use cortado_protocol::catalog::{CatalogRequest, Objects, Verdict};
use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::job::{JobSpec, JobState};
use cortado_protocol::part::PartId;

use super::history::History;
use super::script::File;
use crate::hosted::{Message, Returned, Witness};

#[derive(Default)]
pub(super) struct Watch {
    pub(super) history: Rc<RefCell<History>>,
    /// The name of the loader.
    pub(super) caller: String,
    pub(super) files: Vec<File>,
    /// The last load whose submission was acknowledged.
    pub(super) submitted: Rc<RefCell<Option<JobSpec>>>,
    /// Whether a load may expire, or meet a node that has just joined.
    pub(super) may_miss_jobs: bool,
    /// The head that each owner and name had when the loader last saw them.
    pub(super) heads: BTreeMap<(String, String), JobId>,
}

impl Watch {
    fn owner_of(&self, spec: &JobSpec) -> String {
        if spec.owner.is_empty() { &self.caller } else { &spec.owner }.clone()
    }

    fn learn(&mut self, list: &Objects) {
        let tables = list.objects.iter().filter(|table| table.exists);
        self.heads
            .extend(tables.map(|table| ((table.owner.clone(), table.name.clone()), table.id)));
    }

    fn on_submission(&self, now: Duration, spec: &JobSpec) -> Result<(), String> {
        let file = self.files.iter().find(|file| file.name == spec.tables[0].files[0].name);
        self.submitted.replace(Some(spec.clone()));
        let spec = JobSpec { owner: self.owner_of(spec), ..spec.clone() };
        self.history.borrow_mut().submitted(
            now,
            spec,
            &file.ok_or("a load has a strange file")?.rows,
        )
    }
}

/// The tables that a request removes. Deleting a job removes no rows.
fn removed_by(request: &ClientRequest) -> &[JobId] {
    match request {
        ClientRequest::Catalog(CatalogRequest::Transact(asked, _)) => &asked.commit.drops,
        _ => &[],
    }
}

impl Witness for Watch {
    fn sent(&mut self, message: &Message) -> Result<(), String> {
        let Message::Request(request) = message else { return Ok(()) };
        let mut history = self.history.borrow_mut();
        match &**request {
            ClientRequest::Submit(_, spec) if spec.job.is_load() => {
                let head = match PartId::of(spec.job).is_some_and(|id| id.creates) {
                    true => Some(&spec.job),
                    false => self.heads.get(&(self.owner_of(spec), spec.plan_name.clone())),
                };
                history.begins(spec.job, *head.ok_or("a load adds to a table that no list had")?);
            }
            ClientRequest::EndTable { job, batches, .. } => history.declares(*job, *batches),
            ClientRequest::Catalog(CatalogRequest::Abort(load)) => history.aborts(*load),
            other => removed_by(other).iter().for_each(|job| history.deletes(*job, None)),
        }
        Ok(())
    }

    fn answered(
        &mut self,
        now: Duration,
        message: &Message,
        returned: &Returned,
    ) -> Result<(), String> {
        let (Message::Request(request), Some(response)) = (message, returned.response()) else {
            return Ok(());
        };
        match (&**request, response) {
            (_, ClientResponse::Listing(listing)) => self.learn(&listing.objects),
            (_, ClientResponse::Status(status)) if status.job.is_load() => {
                if let ClientRequest::Submit(_, spec) = &**request {
                    self.on_submission(now, spec)?;
                }
                if status.state == JobState::Done {
                    self.history.borrow_mut().done(now, status.job)?;
                }
            }
            (_, ClientResponse::Accepted | ClientResponse::Decided(Verdict::Committed, _)) => {
                removed_by(request)
                    .iter()
                    .for_each(|job| self.history.borrow_mut().deletes(*job, Some(now)));
            }
            (ClientRequest::Submit(..), ClientResponse::Error(error))
                if error.kind == ErrorKind::Conflict =>
            {
                self.history.borrow_mut().statements.lost_races += 1;
            }
            // The uploader would ask again.
            (
                ClientRequest::Status { job, .. } | ClientRequest::EndTable { job, .. },
                ClientResponse::Error(error),
            ) if error.kind == ErrorKind::NotFound
                && !self.may_miss_jobs
                && self.submitted.borrow().as_ref().is_some_and(|own| own.job == *job)
                && !self.history.borrow().may_be_gone(*job) =>
            {
                return Err(error.message.clone());
            }
            _ => {}
        }
        Ok(())
    }
}
