//! Answers for a [kept result](cortado_protocol::kept) as for a job that has ended.

use bytes::Bytes;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::job::{JobState, JobStatus, Manifest, TableFiles, TableStatus};
use cortado_protocol::kept::KeptResult;
use cortado_protocol::{EntryKey, JobId, META_SLOT, frame};

use super::reply::damaged;
use super::{Answers, JobRequest, Next, respond};
use crate::facts::Facts;
use crate::jobs::log::{DONE, cancelled};
use crate::jobs::purpose::{Asked, Origin};
use crate::jobs::task::TaskOutput;
use crate::outbox::Outbox;
use crate::storage::record::Located;

/// The kept result with an id, if it is here.
pub(crate) fn located(facts: &Facts, job: JobId) -> Option<Located> {
    let keys = EntryKey::of_kept(job).into_iter();
    keys.filter(|key| key.is_kept() && (job.is_query() || !facts.knows(job)))
        .find_map(|key| facts.located_at(job, key.edge, key.number))
}

impl Answers {
    /// A kept result was read for a request. `searched` says whether a catch-up has just ended.
    pub(crate) fn on_kept(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        origin: Origin,
        (asked, searched): (Asked, bool),
        output: TaskOutput,
    ) -> Next {
        let Some(kept) = decode(output) else {
            return respond(out, origin, ClientResponse::Error(damaged()));
        };
        let job = kept.spec.job;
        let right = asked.caller.may_with(asked.request.right(), &kept.spec.owner);
        let answered = match (right, &asked.request) {
            (Ok(()), ClientRequest::Delete(_)) => return self.delete(facts, origin, job),
            (Ok(()), ClientRequest::Profile(_)) => return Next::Profile(job, origin),
            (Ok(()), &ClientRequest::Result { chunk, .. }) if has_entry(&kept, chunk) => {
                let request = JobRequest { origin, job, asked, searched };
                return self.read_chunk(facts, out, request, chunk);
            }
            (right, request) => right.and_then(|()| response(facts, kept, request)),
        };
        match answered {
            Ok((response, tail)) => out.answer(origin, response, tail),
            Err(refused) => out.refuse(origin, refused),
        }
        Next::Nothing
    }
}

fn decode(output: TaskOutput) -> Option<KeptResult> {
    let TaskOutput::Entries(entries) = output else { return None };
    frame::from_postcard(&entries.first()?.delta(META_SLOT)?).ok()
}

/// Whether a chunk of the result is an entry of its own.
fn has_entry(kept: &KeptResult, chunk: u64) -> bool {
    kept.bytes.is_empty()
        && matches!(kept.manifest, Some(Manifest::Done { chunks, .. }) if chunk < chunks)
}

fn response(
    facts: &Facts,
    kept: KeptResult,
    request: &ClientRequest,
) -> Result<(ClientResponse, Bytes), ClientError> {
    let response = match (request, &kept.manifest) {
        (ClientRequest::Spec(_), _) => ClientResponse::Spec(kept.spec, kept.rules),
        (ClientRequest::Result { chunk: 0, .. }, Some(Manifest::Done { .. })) => {
            return Ok((ClientResponse::Chunk, kept.bytes));
        }
        (ClientRequest::Result { .. }, Some(Manifest::Done { chunks, .. })) => {
            let message = format!("the result has {chunks} chunks");
            return Err(ClientError::not_found(message));
        }
        (
            ClientRequest::Status { .. } | ClientRequest::Cancel(_) | ClientRequest::Submit(..),
            _,
        ) => ClientResponse::Status(status(facts, kept)),
        (ClientRequest::Rules(_), _) => ClientResponse::Rules(kept.rules),
        (ClientRequest::Rejects { .. }, _) => ClientResponse::Rejects(Vec::new()),
        (ClientRequest::Stream(job, _), _) => {
            return Err(ClientError::bad_input(format!("job {job} is no stream")));
        }
        (_, Some(Manifest::Done { .. })) => return Err(ClientError::ended(DONE)),
        (_, Some(Manifest::Failed { message })) => {
            return Err(ClientError::ended(message));
        }
        (_, None) => return Err(cancelled()),
    };
    Ok((response, Bytes::new()))
}

fn status(facts: &Facts, KeptResult { spec, manifest, .. }: KeptResult) -> JobStatus {
    let coordinator = facts.coordinator(spec.job);
    let (state, rows) = match &manifest {
        Some(Manifest::Done { tables, .. }) => {
            (JobState::Done, tables.first().map_or(0, |total| total.rows))
        }
        Some(Manifest::Failed { message }) => (JobState::Failed { message: message.clone() }, 0),
        None => (JobState::Cancelled, 0),
    };
    let table = |files: TableFiles| TableStatus {
        name: files.name,
        declared: Some(0),
        rows,
        ..TableStatus::default()
    };
    JobStatus {
        job: spec.job,
        owner: spec.owner,
        plan: spec.plan_name,
        state,
        coordinator,
        tables: spec.tables.into_iter().map(table).collect(),
        stages: Vec::new(),
        waits_for: None,
        manifest,
    }
}
