//! Answers requests about the blocks of parts from this node's log and its catalog.

use bytes::Bytes;
use cortado_engine::blocks::{StoredBatch, in_memory};
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::entry::{Edge, Entry, EntryKey};
use cortado_protocol::limits::{BATCHES, SLOTS};
use cortado_protocol::part::Wanted;
use cortado_protocol::peer::EdgeCoverage;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::{JobId, SlotSet, client_key};

use crate::facts::Facts;
use crate::jobs::purpose::{Origin, Purpose};
use crate::jobs::task::{BlockReading, FoundBlock, Task, TaskOutput};
use crate::outbox::Outbox;
use crate::storage::record::block_entry;

/// How far a client may be ahead of this node's catalog. No node deletes a part before its version has come.
const VERSIONS_AHEAD: u64 = 1 << 12;
/// Most blocks of one answer.
const BLOCKS: usize = 4_096;

/// The key of the only owner whose blocks a caller may touch.
fn only_owner(caller: &Caller) -> Option<u64> {
    (caller.role == Role::Client).then(|| client_key(&caller.name))
}

/// Checks a block that a client sends.
pub(super) fn check(
    caller: &Caller,
    (part, slots): (JobId, u8),
    number: u64,
    bytes: &Bytes,
) -> Result<(), ClientError> {
    let owner = StoredBatch::open(&in_memory(bytes)).ok().map(|batch| batch.owner);
    if owner.is_none()
        || !part.is_written()
        || number >= BATCHES
        || !(1..=SLOTS).contains(&slots.into())
    {
        return Err(ClientError::bad_input("this is no block of a part"));
    }
    if only_owner(caller).is_some_and(|own| Some(own) != owner) {
        return Err(ClientError::forbidden("the block belongs to another client"));
    }
    Ok(())
}

pub(super) fn entry_of((part, slots): (JobId, u8), number: u64, bytes: Bytes) -> Entry {
    block_entry(EntryKey { job: part, edge: Edge::table(0), number }, slots, bytes)
}

/// The entry for a block that a client sends, if it can be stored.
pub(crate) fn entry(
    facts: &Facts,
    caller: &Caller,
    (part, slots): (JobId, u8),
    number: u64,
    bytes: Bytes,
) -> Result<Entry, ClientError> {
    check(caller, (part, slots), number, &bytes)?;
    if facts.catalog.state().is_none_or(|state| part.version() > state.version() + VERSIONS_AHEAD) {
        return Err(ClientError::unavailable("the catalog of this node is behind"));
    }
    facts.replicas_suffice()?;
    Ok(entry_of((part, slots), number, bytes))
}

/// Reads those of the wanted blocks that are here, if the first one is.
pub(crate) fn serve(
    facts: &Facts,
    out: &mut Outbox,
    origin: Origin,
    caller: &Caller,
    wanted: Vec<Wanted>,
) {
    let first = wanted.first().and_then(|blocks| Some((0, blocks.first()?.0)));
    let of_parts = wanted.iter().enumerate().filter(|(_, blocks)| blocks.part.is_part());
    let found = of_parts
        .flat_map(|(at, blocks)| find(facts, blocks).into_iter().map(move |block| (at, block)));
    let blocks = Vec::from_iter(found.take(BLOCKS));
    if blocks.first().map(|(at, block)| (*at, block.number())) != first {
        return on_read(out, origin, TaskOutput::Unreadable(Vec::new()));
    }
    out.run(
        Task::Blocks(BlockReading { owner: only_owner(caller), wanted, blocks }),
        Purpose::Blocks(origin),
    );
}

fn find(facts: &Facts, Wanted { part, numbers, .. }: &Wanted) -> Vec<FoundBlock> {
    let (slots, coverage) = (SlotSet::first(SLOTS), numbers.clone());
    let logged =
        facts.ledger.located(*part, &EdgeCoverage { edge: Edge::table(0), slots, coverage });
    match facts.inline_block(*part).filter(|_| logged.is_empty() && numbers.contains(0)) {
        Some(block) => vec![FoundBlock::Inline(block.bytes.clone())],
        None => logged.into_iter().map(FoundBlock::Logged).collect(),
    }
}

pub(crate) fn on_read(out: &mut Outbox, origin: Origin, output: TaskOutput) {
    match output {
        TaskOutput::Loaded(pieces) => out.answer(origin, ClientResponse::Chunk, pieces),
        TaskOutput::Failed(why) => out.refuse(origin, ClientError::forbidden(why)),
        _ => out.refuse(origin, ClientError::not_found("this node lacks the block")),
    }
}
