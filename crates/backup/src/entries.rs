//! Fetches whole entries from the nodes that have their slots, and stores entries.

use std::collections::BTreeMap;

use cortado_protocol::backup::{EntryRequest, Extent, Fragment};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::entry::{Entry, EntryHead};
use cortado_protocol::limits::HEAD_BYTES;
use cortado_protocol::{JobId, SlotSet, frame};
use cortado_sdk::{Error, Requests};

use crate::repository::decode;

/// How often a transfer begins, while its fragments meet different nodes.
const ATTEMPTS: usize = 16;

fn moving() -> Error {
    Error::unreachable("the nodes keep changing during the transfer of an entry; try again")
}

/// The entries of an extent, in order.
pub(crate) async fn fetch(
    cluster: &dyn Requests,
    job: JobId,
    extent: &Extent,
) -> Result<Vec<Entry>, Error> {
    let mut missing =
        BTreeMap::from_iter(extent.numbers.iter().map(|number| (number, extent.slots)));
    let mut pieces = BTreeMap::<u64, Vec<Entry>>::new();
    while let Some((&first, &slots)) = missing.first_key_value() {
        let alike = missing.iter().filter(|(_, lacked)| **lacked == slots);
        let numbers = alike.map(|(number, _)| *number).collect();
        for piece in read(cluster, job, &Extent { numbers, slots, ..*extent }).await? {
            let number = piece.head.key.number;
            let lacks = missing
                .get_mut(&number)
                .filter(|lacks| lacks.contains_all(piece.head.slots))
                .ok_or_else(Error::unexpected)?;
            *lacks = if job.is_part() { SlotSet::EMPTY } else { lacks.minus(piece.head.slots) };
            pieces.entry(number).or_default().push(piece);
        }
        missing.retain(|_, lacks| !lacks.is_empty());
        if missing.get(&first) == Some(&slots) {
            return Err(Error::unexpected());
        }
    }
    pieces.into_values().map(|pieces| join(&pieces)).collect()
}

/// One entry with the slots of several.
fn join(pieces: &[Entry]) -> Result<Entry, Error> {
    let EntryHead { key, source, .. } = match pieces {
        [whole] => return Ok(whole.clone()),
        _ => pieces.first().ok_or_else(Error::unexpected)?.head.clone(),
    };
    if pieces.iter().any(|piece| piece.head.source != source) {
        return Err(Error::incomplete(format!(
            "the nodes have different contents for batch {} of the stream {}",
            key.number, key.job
        )));
    }
    let mut deltas = Vec::from_iter(pieces.iter().flat_map(|piece| {
        piece.head.deltas.iter().copied().zip(piece.deltas().map(|(_, delta)| delta))
    }));
    deltas.sort_by_key(|(head, _)| head.slot);
    let (heads, deltas): (_, Vec<_>) = deltas.into_iter().unzip();
    let slots = pieces.iter().fold(SlotSet::EMPTY, |all, piece| all.or(piece.head.slots));
    Ok(Entry {
        head: EntryHead { key, source, slots, deltas: heads, vacant: SlotSet::EMPTY },
        data: deltas.concat().into(),
    })
}

/// What one node has of an extent.
async fn read(cluster: &dyn Requests, job: JobId, extent: &Extent) -> Result<Vec<Entry>, Error> {
    for _ in 0..ATTEMPTS {
        let mut list = Vec::new();
        loop {
            let request = EntryRequest::Read { job, extent: extent.clone(), offset: list.len() };
            let (_, tail) = cluster.ask(ClientRequest::Entries(request)).await?;
            let fragment: Fragment =
                frame::from_postcard(&tail).map_err(|_| Error::unexpected())?;
            match fragment.append_to(&mut list) {
                Some(true) => return decode(&list).ok_or_else(Error::unexpected),
                Some(false) => {}
                None => break,
            }
        }
    }
    Err(moving())
}

/// Returns once an entry is on W disks.
pub(crate) async fn store(cluster: &dyn Requests, entry: Entry) -> Result<(), Error> {
    const FRAGMENT_BYTES: usize = HEAD_BYTES - 1_024;
    let bytes = entry.encode();
    'attempts: for _ in 0..ATTEMPTS {
        for offset in (0..bytes.len()).step_by(FRAGMENT_BYTES) {
            let write = EntryRequest::Write(Fragment::of(&bytes, offset, FRAGMENT_BYTES));
            match cluster.ask(ClientRequest::Entries(write)).await {
                Err(error) if error.is_stale() => continue 'attempts,
                answer => drop(answer?),
            }
        }
        return Ok(());
    }
    Err(moving())
}
