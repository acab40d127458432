//! Sends answers to the nodes whose clients asked.

use bytes::Bytes;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::job::{JobEntry, JobSpec};
use cortado_protocol::limits::BATCH_BYTES;
use cortado_protocol::stream::{EndedStatus, Lateness, StreamResponse, StreamStatus};
use cortado_protocol::{META_SLOT, Rules, frame};
use cortado_stream::DeadLetter;

use crate::jobs::log::job_entry;
use crate::jobs::purpose::Origin;
use crate::jobs::task::TaskOutput;
use crate::outbox::Outbox;
use crate::streams::task::StreamOutput;

/// Answers a client's request, without a tail.
pub(crate) fn answer(out: &mut Outbox, origin: Origin, response: ClientResponse) {
    out.answer(origin, response, Bytes::new());
}

/// Sends a chunk of a result that was read.
pub(crate) fn on_chunk(out: &mut Outbox, origin: Origin, output: TaskOutput) {
    match output {
        TaskOutput::Entries(entries) => {
            let bytes = entries.first().and_then(|entry| entry.delta(META_SLOT));
            out.answer(origin, ClientResponse::Chunk, bytes.unwrap_or_default());
        }
        TaskOutput::Loaded(bytes) => out.answer(origin, ClientResponse::Chunk, bytes),
        other => on_failure(out, origin, other),
    }
}

/// Sends a specification with its rules. Unless it `is_whole`, the plan of a stream lacks its secrets.
pub(super) fn answer_spec(
    out: &mut Outbox,
    origin: Origin,
    (mut spec, rules): (JobSpec, Rules),
    is_whole: bool,
) {
    if spec.tables.is_empty() && !is_whole {
        spec.plan_toml = cortado_stream::without_secrets(&spec.plan_toml);
    }
    out.answer(origin, ClientResponse::Spec(spec, rules), Bytes::new());
}

/// Sends a specification that was read.
pub(crate) fn on_spec(out: &mut Outbox, origin: Origin, is_whole: bool, output: TaskOutput) {
    match output {
        TaskOutput::Entries(entries) => match entries.first().and_then(job_entry) {
            Some(JobEntry::Spec(spec)) => answer_spec(out, origin, (spec, Rules::V1), is_whole),
            Some(JobEntry::SpecUnder(rules, spec) | JobEntry::Restored(rules, spec, _)) => {
                answer_spec(out, origin, (spec, rules), is_whole)
            }
            _ => out.refuse(origin, damaged()),
        },
        other => on_failure(out, origin, other),
    }
}

/// Sends the rejected rows that were collected.
pub(crate) fn on_rejects(out: &mut Outbox, origin: Origin, output: TaskOutput) {
    match output {
        TaskOutput::Rejects(rejects) => answer(out, origin, ClientResponse::Rejects(rejects)),
        other => on_failure(out, origin, other),
    }
}

/// Sends how a stream stood at its end. If several coordinators have written a summary, it is the one with the
/// most events.
pub(crate) fn on_stream_summary(out: &mut Outbox, origin: Origin, output: TaskOutput) {
    let TaskOutput::Entries(entries) = output else { return out.refuse(origin, damaged()) };
    let summaries = entries
        .iter()
        .filter_map(|entry| serde_json::from_slice::<EndedStatus>(&entry.delta(META_SLOT)?).ok());
    let Some(EndedStatus { status, deleted }) =
        summaries.max_by_key(|summary| summary.status.events.received)
    else {
        return out.refuse(origin, damaged());
    };
    let status = StreamStatus {
        lateness: (deleted > 0).then(|| Lateness { deleted, ..Lateness::default() }),
        ..status
    };
    let tail = status.tail();
    out.answer(origin, ClientResponse::Stream(StreamResponse::Status(Box::new(status))), tail);
}

/// Sends rows that a stream has published.
pub(crate) fn on_rows(out: &mut Outbox, origin: Origin, output: TaskOutput) {
    let TaskOutput::Stream(output) = output else { return on_failure(out, origin, output) };
    let (response, tail) = match output {
        StreamOutput::Rows { rows, cursor, ended, gone } => {
            (StreamResponse::Rows { ended, cursor, gone }, frame::to_postcard(&rows))
        }
        StreamOutput::Image(image) => return out.answer(origin, ClientResponse::Chunk, image),
        StreamOutput::Cut(cut) => {
            let (generation, over, edges) = (cut.generation(), cut.over(), cut.edges().collect());
            (StreamResponse::Cut { generation, over, edges }, Bytes::new())
        }
        StreamOutput::Dead(Some(DeadLetter { reason, path, raw, .. })) => {
            (StreamResponse::Dead { reason, path }, raw)
        }
        StreamOutput::Row(_, Some(row)) if row.json.len() > BATCH_BYTES => {
            let message = format!(
                "the row is too long for this: `cortado events tail {}` prints it",
                row.output
            );
            return out.refuse(origin, ClientError::bad_input(message));
        }
        // A row that was not delivered. Its dead letter contains the reason.
        StreamOutput::Row(_, Some(row)) => {
            let (reason, path) = ("not delivered".to_owned(), String::new());
            (StreamResponse::Dead { reason, path }, row.json.into())
        }
        StreamOutput::Dead(None) | StreamOutput::Row(_, None) => {
            let message = "there is no dead letter at this place; a conflict is a valid event";
            return out.refuse(origin, ClientError::not_found(message));
        }
        StreamOutput::Gone => {
            let message = "there is nothing at this place: it is deleted or older than the retention, or was never there";
            return out.refuse(origin, ClientError::not_found(message));
        }
        other => return on_failure(out, origin, TaskOutput::Stream(other)),
    };
    out.answer(origin, ClientResponse::Stream(response), tail);
}

/// Tells a client why its read has failed. Only a read of a stream's rows can lack records that it can't name.
fn on_failure(out: &mut Outbox, origin: Origin, output: TaskOutput) {
    let error = match output {
        TaskOutput::Unreadable(records) if records.is_empty() => {
            ClientError::unavailable("this node does not have all rows of the stream yet")
        }
        TaskOutput::Unreadable(_) => damaged(),
        TaskOutput::Failed(why) => ClientError::ended(why),
        other => return tracing::error!(?other, "reading for a client gave something else"),
    };
    out.refuse(origin, error);
}

pub(super) fn damaged() -> ClientError {
    ClientError::unavailable("a record was damaged; refilling")
}
