//! Sends what a worker has made: partial states and segments to the hosts of their shards, and outputs to the node that has asked.

use bytes::Bytes;
use cortado_protocol::limits::CHUNK_BYTES;
use cortado_protocol::peer::{PeerMessage, ShardMessage};
use cortado_protocol::{JobId, NodeId, Slot, frame};
use cortado_views::{Folded, Shuffle, TreeError};

use super::shard_work::{Products, Shipment, split};
use crate::jobs::purpose::WorkKey;
use crate::outbox::Outbox;

pub(crate) fn send(out: &mut Outbox, job: JobId, coordinator: NodeId, parcels: Vec<Shipment>) {
    for Shipment { host, fold, cargo, bytes } in parcels {
        for (offset, chunk) in (0..).step_by(CHUNK_BYTES).zip(bytes.chunks(CHUNK_BYTES)) {
            let message =
                ShardMessage::Parcel { coordinator, fold, cargo, offset, len: bytes.len() as u64 };
            out.send_with(host, PeerMessage::Shards(job, message), bytes.slice_ref(chunk));
        }
    }
}

/// For views that have no shards yet, does what the workers of a direct fold do. Returns their reports.
///
/// # Errors
/// If they are no answers to the fold.
pub fn ship_answers(
    out: &mut Outbox,
    job: JobId,
    coordinator: NodeId,
    shuffle: &Shuffle,
    answers: &[(Slot, Bytes)],
) -> Result<Vec<(Slot, Bytes)>, TreeError> {
    let answers = answers.iter().map(|(slot, answer)| Ok((*slot, Folded::decode(answer)?)));
    let Products { outputs, parcels, .. } =
        split(shuffle, answers.collect::<Result<_, TreeError>>()?)?;
    send(out, job, coordinator, parcels);
    Ok(outputs)
}

/// Small outputs share a message, and a large one takes several.
pub(crate) fn send_outputs(
    out: &mut Outbox,
    (to, attempt): WorkKey,
    job: JobId,
    outputs: &[(Slot, Bytes)],
) {
    let bytes: usize = outputs.iter().map(|(_, bytes)| bytes.len()).sum();
    if outputs.len() > 1 && bytes <= CHUNK_BYTES {
        return out.send_with(
            to,
            PeerMessage::Outputs { job, attempt },
            frame::to_postcard(&outputs),
        );
    }
    for &(slot, ref bytes) in outputs {
        let parts = bytes.len().div_ceil(CHUNK_BYTES).max(1) as u32;
        for (part, start) in (0..parts).zip((0..).step_by(CHUNK_BYTES)) {
            let message = PeerMessage::Output { job, attempt, slot, part, parts };
            out.send_with(to, message, bytes.slice(start..bytes.len().min(start + CHUNK_BYTES)));
        }
    }
}
