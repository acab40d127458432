//! Answers for a [kept result](cortado_protocol::kept) as for a job that is done.

use bytes::Bytes;
use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::job::{JobState, JobStatus, Manifest, TableFiles, TableStatus, TableTotal};
use cortado_protocol::kept::KeptResult;
use cortado_protocol::{EntryKey, JobId, META_SLOT, content_hash, frame};

use super::reply::{answer, damaged};
use super::{Answers, Next};
use crate::facts::Facts;
use crate::jobs::log::DONE;
use crate::jobs::purpose::{Asked, Origin};
use crate::jobs::task::TaskOutput;
use crate::outbox::Outbox;
use crate::storage::record::Located;

/// The kept result with an id, if it is here.
pub(super) fn located(facts: &Facts, job: JobId) -> Option<Located> {
    let key = Some(EntryKey::of_kept(job)).filter(|key| key.is_kept() && !facts.knows(job))?;
    facts.located_at(job, key.edge, key.number)
}

impl Answers {
    /// A kept result was read for a request.
    pub(crate) fn on_kept(
        &mut self,
        facts: &Facts,
        out: &mut Outbox,
        origin: Origin,
        Asked { caller, request }: Asked,
        output: TaskOutput,
    ) -> Next {
        let Some(kept) = decode(output) else {
            answer(out, origin, damaged());
            return Next::Nothing;
        };
        let answered = match (caller.may_with(request.right(), &kept.spec.owner), request) {
            (Ok(()), ClientRequest::Delete(job)) => return self.delete(facts, origin, job),
            (right, request) => right.and_then(|()| response(facts, kept, &request)),
        };
        match answered {
            Ok((response, tail)) => out.answer(origin, response, tail),
            Err(refused) => answer(out, origin, ClientResponse::Error(refused)),
        }
        Next::Nothing
    }
}

fn decode(output: TaskOutput) -> Option<KeptResult> {
    let TaskOutput::Entries(entries) = output else { return None };
    frame::from_postcard(&entries.first()?.delta(META_SLOT)?).ok()
}

fn response(
    facts: &Facts,
    kept: KeptResult,
    request: &ClientRequest,
) -> Result<(ClientResponse, Bytes), ClientError> {
    let response = match request {
        ClientRequest::Spec(_) => return Ok((ClientResponse::Spec(kept.spec), kept.rules.tail())),
        ClientRequest::Result { chunk: 0, .. } => return Ok((ClientResponse::Chunk, kept.bytes)),
        ClientRequest::Result { .. } => {
            return Err(ClientError::new(ErrorKind::NotFound, "the result has one chunk"));
        }
        ClientRequest::Status { .. } | ClientRequest::Cancel(_) => {
            ClientResponse::Status(status(facts, kept))
        }
        ClientRequest::Rules(_) => ClientResponse::Rules(kept.rules),
        ClientRequest::Profile(_) => ClientResponse::Profile(Vec::new()),
        ClientRequest::Rejects { .. } => ClientResponse::Rejects(Vec::new()),
        ClientRequest::Stream(job, _) => {
            return Err(ClientError::new(ErrorKind::BadInput, format!("job {job} is no stream")));
        }
        _ => return Err(ClientError::new(ErrorKind::Ended, DONE)),
    };
    Ok((response, Bytes::new()))
}

fn status(facts: &Facts, KeptResult { spec, files, bytes, .. }: KeptResult) -> JobStatus {
    let coordinator = facts.coordinator(spec.job);
    let rows = files.first().map_or(0, |file| file.rows);
    let table = |of: TableFiles| TableStatus {
        name: of.name,
        declared: Some(0),
        rows,
        ..TableStatus::default()
    };
    let tables = vec![TableTotal { rows, ..TableTotal::default() }; spec.tables.len()];
    JobStatus {
        job: spec.job,
        owner: spec.owner,
        plan: spec.plan_name,
        state: JobState::Done,
        coordinator,
        home: coordinator,
        tables: spec.tables.into_iter().map(table).collect(),
        stages: Vec::new(),
        waits_for: None,
        manifest: Some(Manifest::Done { files, chunks: 1, hash: content_hash(&bytes), tables }),
    }
}
