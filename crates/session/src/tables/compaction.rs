//! Chooses the parts that are merged. Parts of similar sizes are merged with each other, so a row is written again once
//! each time that its table has grown about fourfold.

use cortado_protocol::catalog::Content;
use cortado_protocol::part::Part;

/// The least number of parts in a merge.
const FAN_IN: usize = 8;
/// A merge has at least so many times the bytes of its largest part.
const GROWTH: u64 = 4;
/// Smaller parts cost a read as much as this.
const LEAST_BYTES: u64 = 4 << 10;
/// Most bytes of a merge of several parts.
const MERGE_BYTES: u64 = 4 << 30;
/// So many loads of a table stay as they are, and keep their jobs.
const LOADS: usize = 16;
/// A table is written again when one of so many rows is deleted, and at least [`LEAST_DELETED`].
const DELETED_SHARE: u64 = 8;
const LEAST_DELETED: u64 = 1_024;
/// A writer merges by itself when so many small parts wait.
const CROWD: usize = 48;
/// Most bytes of such a part.
const SMALL_BYTES: u64 = 256 << 10;

/// Whether a table needs a compaction.
pub(crate) fn is_due(content: &Content) -> bool {
    content.loads.len() > LOADS || !tier(&content.parts).is_empty() || is_sparse(&content.parts)
}

/// The smallest parts and masks, if there are enough of similar sizes.
pub(crate) fn tier(parts: &[Part]) -> Vec<Part> {
    let has_many_loads = parts.iter().filter(|part| part.id.is_load()).count() > LOADS;
    let mut parts =
        Vec::from_iter(parts.iter().copied().filter(|part| has_many_loads || !part.id.is_load()));
    parts.sort_by_key(|part| part.bytes);
    let (mut sum, mut taken) = (0_u64, 0);
    for (count, bytes) in (1..).zip(parts.iter().map(|part| part.bytes.max(LEAST_BYTES))) {
        sum = sum.saturating_add(bytes);
        if count >= FAN_IN && sum / GROWTH >= bytes && sum <= MERGE_BYTES {
            taken = count;
        }
    }
    parts.truncate(taken);
    parts
}

/// The parts to merge, if they are so many that compaction is behind.
pub(crate) fn crowd(parts: &[Part]) -> Vec<Part> {
    let small = Vec::from_iter(parts.iter().copied().filter(|part| part.bytes <= SMALL_BYTES));
    Some(tier(&small)).filter(|tier| tier.len() >= CROWD).unwrap_or_default()
}

/// What a session merges of a temporary table, which nobody else compacts.
pub(crate) fn of_temporary(parts: &[Part]) -> Vec<Part> {
    if is_sparse(parts) { purge(parts, |_| true) } else { tier(parts) }
}

/// Whether many rows are deleted.
pub(crate) fn is_sparse(parts: &[Part]) -> bool {
    let rows = |masks| {
        parts
            .iter()
            .filter(|part| part.is_mask() == masks)
            .map(|part| part.rows)
            .fold(0, u64::saturating_add)
    };
    rows(true) >= LEAST_DELETED.max(rows(false) / DELETED_SHARE)
}

/// The next merge that writes all of a table again: some of the parts that `is_old` says are left, and all masks.
pub(crate) fn purge(parts: &[Part], is_old: impl Fn(&Part) -> bool) -> Vec<Part> {
    let mut sum = 0_u64;
    let fits = |part: &&Part| {
        let is_first = sum == 0;
        sum = sum.saturating_add(part.bytes);
        is_first || sum <= MERGE_BYTES
    };
    let mut merged = Vec::from_iter(
        parts.iter().filter(|part| !part.is_mask() && is_old(part)).take_while(fits).copied(),
    );
    if !merged.is_empty() {
        merged.extend(parts.iter().filter(|part| part.is_mask()));
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_small_inserts_leave_few_parts_and_are_written_few_times() {
        let (mut parts, mut most, mut written) = (Vec::new(), 0, 0);
        for _ in 0..50_000 {
            parts.push(Part { bytes: 4_096, ..Part::default() });
            most = parts.len().max(most);
            parts.sort_by_key(|part| part.bytes);
            let bytes: u64 = parts.drain(..tier(&parts).len()).map(|part| part.bytes).sum();
            parts.extend((bytes > 0).then(|| Part { bytes, ..Part::default() }));
            written += bytes;
        }
        assert!(most <= 32, "{most} parts");
        assert!(written <= 8 * 50_000 * 4_096, "{written} bytes");
    }
}
