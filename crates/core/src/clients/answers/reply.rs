//! Sends answers to the nodes whose clients asked.

use bytes::Bytes;
use cortado_protocol::client::{ClientResponse, ErrorKind};
use cortado_protocol::job::{JobEntry, JobSpec};
use cortado_protocol::limits::BATCH_BYTES;
use cortado_protocol::stream::{EndedStatus, Lateness};
use cortado_protocol::stream::{StreamResponse, StreamStatus};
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
        TaskOutput::Failed(why) => {
            answer(out, origin, ClientResponse::error(ErrorKind::Ended, why))
        }
        TaskOutput::Unreadable(_) => answer(out, origin, damaged()),
        other => tracing::error!(?other, "reading a chunk gave something else"),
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
    out.answer(origin, ClientResponse::Spec(spec), rules.tail());
}

/// Sends a specification that was read.
pub(crate) fn on_spec(out: &mut Outbox, origin: Origin, is_whole: bool, output: TaskOutput) {
    match output {
        TaskOutput::Entries(entries) => match entries.first().and_then(job_entry) {
            Some(JobEntry::Spec(spec)) => answer_spec(out, origin, (spec, Rules::V1), is_whole),
            Some(JobEntry::SpecUnder(rules, spec) | JobEntry::Restored(rules, spec, _)) => {
                answer_spec(out, origin, (spec, rules), is_whole)
            }
            _ => answer(out, origin, damaged()),
        },
        TaskOutput::Unreadable(_) => answer(out, origin, damaged()),
        other => tracing::error!(?other, "reading a specification gave something else"),
    }
}

/// Sends the rejected rows that were collected.
pub(crate) fn on_rejects(out: &mut Outbox, origin: Origin, output: TaskOutput) {
    let response = match output {
        TaskOutput::Rejects(rejects) => ClientResponse::Rejects(rejects),
        TaskOutput::Unreadable(_) => damaged(),
        TaskOutput::Failed(message) => ClientResponse::error(ErrorKind::Ended, message),
        other => return tracing::error!(?other, "collecting rejects gave something else"),
    };
    answer(out, origin, response);
}

/// Sends how a stream stood at its end. If several coordinators have written a summary, it is the one with the
/// most events.
pub(crate) fn on_stream_summary(out: &mut Outbox, origin: Origin, output: TaskOutput) {
    let TaskOutput::Entries(entries) = output else { return answer(out, origin, damaged()) };
    let summaries = entries
        .iter()
        .filter_map(|entry| serde_json::from_slice::<EndedStatus>(&entry.delta(META_SLOT)?).ok());
    let Some(EndedStatus { status, deleted }) =
        summaries.max_by_key(|summary| summary.status.events.received)
    else {
        return answer(out, origin, damaged());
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
    match output {
        TaskOutput::Stream(StreamOutput::Rows { rows, cursor, ended, gone }) => {
            let response = ClientResponse::Stream(StreamResponse::Rows { ended, cursor, gone });
            out.answer(origin, response, frame::to_postcard(&rows));
        }
        TaskOutput::Stream(StreamOutput::Image(image)) => {
            out.answer(origin, ClientResponse::Chunk, image)
        }
        TaskOutput::Stream(StreamOutput::Cut(cut)) => {
            let response = StreamResponse::Cut {
                generation: cut.generation(),
                over: cut.over(),
                edges: cut.edges().collect(),
            };
            answer(out, origin, ClientResponse::Stream(response));
        }
        TaskOutput::Stream(StreamOutput::Dead(Some(letter))) => {
            let DeadLetter { reason, path, raw, .. } = letter;
            let response = ClientResponse::Stream(StreamResponse::Dead { reason, path });
            out.answer(origin, response, raw);
        }
        TaskOutput::Stream(StreamOutput::Row(_, Some(row))) if row.json.len() > BATCH_BYTES => {
            let message = format!(
                "the row is too long for this: `cortado events tail {}` prints it",
                row.output
            );
            answer(out, origin, ClientResponse::error(ErrorKind::BadInput, message));
        }
        // A row that was not delivered. Its dead letter contains the reason.
        TaskOutput::Stream(StreamOutput::Row(_, Some(row))) => {
            let (reason, path) = ("not delivered".to_owned(), String::new());
            let response = ClientResponse::Stream(StreamResponse::Dead { reason, path });
            out.answer(origin, response, row.json.into());
        }
        TaskOutput::Stream(StreamOutput::Dead(None) | StreamOutput::Row(_, None)) => {
            let message = "there is no dead letter at this place; a conflict is a valid event";
            answer(out, origin, ClientResponse::error(ErrorKind::NotFound, message));
        }
        TaskOutput::Stream(StreamOutput::Gone) => {
            let message = "there is nothing at this place: it is deleted or older than the retention, or was never there";
            answer(out, origin, ClientResponse::error(ErrorKind::NotFound, message));
        }
        TaskOutput::Unreadable(records) if records.is_empty() => {
            let message = "this node does not have all rows of the stream yet";
            answer(out, origin, ClientResponse::error(ErrorKind::Unavailable, message));
        }
        TaskOutput::Unreadable(_) => answer(out, origin, damaged()),
        TaskOutput::Failed(message) => {
            answer(out, origin, ClientResponse::error(ErrorKind::Ended, message));
        }
        other => tracing::error!(?other, "reading rows gave something else"),
    }
}

pub(super) fn damaged() -> ClientResponse {
    ClientResponse::error(ErrorKind::Unavailable, "a record was damaged; refilling")
}
