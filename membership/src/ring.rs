//! The owners of each key, by rendezvous hashing. Core, client and simulator use it for all roles.
//!
//! The owners of a key are *all* members ordered by a hash of (member, key); roles go to the first
//! of them. Nodes need no agreement and no tuning: the spread is even, and when a member leaves
//! only its own keys move, each to the next owner in its list. The hash is stable across processes,
//! platforms and versions.
//!
//! Method: D. G. Thaler, C. V. Ravishankar, "Using name-based mappings to increase hit rates",
//! IEEE/ACM Transactions on Networking 6(1), 1998 (highest random weight).

use std::cmp::Reverse;

use cortado_protocol::limits::NODE_ID_BYTES;
use cortado_protocol::{JobId, META_SLOT, NodeId, Slot};
use twox_hash::XxHash3_64;

/// Key of the node that admits jobs: the first owner keeps the queue of jobs that wait for a turn.
pub const ADMISSION_KEY: u64 = 0x61_64_6d_69_73_73_69_6f;

/// Key of a job. Its owners hold the job log; the first live one is the job's coordinator.
#[must_use]
pub fn job_key(job: JobId) -> u64 {
    key(b'j', job, 0, 0)
}

/// Key of a slot of a job. The owners of [`META_SLOT`] are the owners of the job itself. Each other slot has the same
/// key in all parts of stored tables, so that one task can read all of them.
#[must_use]
pub fn slot_key(job: JobId, slot: Slot) -> u64 {
    match slot {
        META_SLOT => job_key(job),
        _ if job.is_part() => key(b'l', JobId(0), u16::from(slot.0), 0),
        _ => key(b's', job, u16::from(slot.0), 0),
    }
}

/// Key of a batch of a table: the first live owner is the batch's mapper.
#[must_use]
pub fn batch_key(job: JobId, table: u16, batch: u64) -> u64 {
    key(b'b', job, table, batch)
}

/// All members, the best owner first. `members` must not repeat a name.
#[must_use]
pub fn owners(key: u64, members: &[NodeId]) -> Vec<NodeId> {
    let mut ordered = members.to_vec();
    ordered.sort_by_cached_key(|member| Reverse(weight(key, *member)));
    ordered
}

/// The weight of a member for a key, by which its owners are ordered.
pub type Weight = (u64, NodeId);

/// The first `count` of [`owners`], as their weights and places in `members`. Overwrites a list that the
/// caller reuses.
pub fn first_owners(key: u64, members: &[NodeId], count: usize, into: &mut Vec<(Weight, usize)>) {
    into.clear();
    for (at, member) in members.iter().enumerate() {
        let weight = weight(key, *member);
        let place = into.partition_point(|(other, _)| *other > weight);
        if place < count {
            into.truncate(count - 1);
            into.insert(place, (weight, at));
        }
    }
}

/// The first of [`owners`], without ordering the rest; `None` if there is no member.
#[must_use]
pub fn first_owner(key: u64, members: &[NodeId]) -> Option<NodeId> {
    members.iter().copied().max_by_key(|member| weight(key, *member))
}

/// The weight of a member for a key: highest wins, equal hashes are ordered by name.
fn weight(key: u64, member: NodeId) -> Weight {
    let name = member.as_bytes();
    let mut bytes = [0; NODE_ID_BYTES + 8];
    bytes[..8].copy_from_slice(&key.to_le_bytes());
    bytes[8..8 + name.len()].copy_from_slice(name);
    (XxHash3_64::oneshot(&bytes[..8 + name.len()]), member)
}

fn key(kind: u8, job: JobId, part: u16, number: u64) -> u64 {
    let mut bytes = [0; 27];
    bytes[0] = kind;
    bytes[1..17].copy_from_slice(&job.0.to_le_bytes());
    bytes[17..19].copy_from_slice(&part.to_le_bytes());
    bytes[19..].copy_from_slice(&number.to_le_bytes());
    XxHash3_64::oneshot(&bytes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn nodes(count: usize) -> Vec<NodeId> {
        (1..=count).map(|n| format!("node-{n}").parse().unwrap()).collect()
    }

    #[test]
    fn the_hash_never_changes() {
        // A change here moves every slot of every cluster at an upgrade.
        let job = JobId(0x0189_0a5d_ac96_774b_bcce_b302_099a_8057);
        let keys = [job_key(job), slot_key(job, Slot(5)), batch_key(job, 2, 77), ADMISSION_KEY];
        let first = keys.map(|key| first_owner(key, &nodes(9)).unwrap().to_string());
        assert_eq!(keys, GOLDEN_KEYS);
        assert_eq!(first, GOLDEN_OWNERS);
    }
    const GOLDEN_KEYS: [u64; 4] =
        [501147904100229970, 12087617071365053507, 7112670708643591487, ADMISSION_KEY];
    const GOLDEN_OWNERS: [&str; 4] = ["node-2", "node-6", "node-7", "node-6"];

    #[test]
    fn keys_of_different_things_differ_and_the_meta_slot_lives_with_the_job() {
        let job = JobId(7);
        assert_eq!(slot_key(job, META_SLOT), job_key(job));
        let mut all = vec![job_key(job), ADMISSION_KEY];
        all.extend((0..64).map(|slot| slot_key(job, Slot(slot))));
        all.extend((0..64).map(|batch| batch_key(job, 0, batch)));
        all.extend((0..64).map(|batch| batch_key(job, 1, batch)));
        let count = all.len();
        all.sort_unstable();
        all.dedup();
        assert_eq!(all.len(), count);
    }

    #[test]
    fn loads_share_the_owners_of_their_batches_but_not_of_their_logs() {
        let loads = ["a", "b"].map(|name| cortado_protocol::table::LoadId::new(name, 0, 0).job());
        let [first, second, meta] =
            [Slot(0), Slot(1), META_SLOT].map(|slot| loads.map(|load| slot_key(load, slot)));
        assert!(first[0] == first[1] && second[0] == second[1] && first != second);
        assert_ne!(meta[0], meta[1]);
    }

    #[test]
    fn the_first_owners_are_the_first_of_all() {
        let (members, mut first) = (nodes(7), Vec::new());
        for (key, count) in (0..200).flat_map(|key| [0, 1, 3, 7, 9].map(|count| (key, count))) {
            first_owners(key, &members, count, &mut first);
            let first: Vec<_> = first.iter().map(|(_, at)| members[*at]).collect();
            let mut all = owners(key, &members);
            all.truncate(count);
            assert_eq!(first, all);
        }
    }

    #[test]
    fn ownership_is_even() {
        for count in [2, 3, 5, 9, 16] {
            let members = nodes(count);
            let mut firsts = vec![0usize; count];
            let keys = 20_000;
            for batch in 0..keys {
                let first = first_owner(batch_key(JobId(42), 0, batch), &members).unwrap();
                firsts[members.iter().position(|m| *m == first).unwrap()] += 1;
            }
            let fair = keys as f64 / count as f64;
            for (member, held) in members.iter().zip(&firsts) {
                let off = (*held as f64 - fair).abs() / fair;
                assert!(off < 0.15, "{member} of {count} holds {held}, fair is {fair}");
            }
        }
    }

    proptest! {
        #[test]
        fn only_the_leaving_members_keys_move(count in 2usize..12, gone in 0usize..12, key: u64) {
            let members = nodes(count);
            let gone = members[gone % count];
            let before = owners(key, &members);
            let rest: Vec<_> = members.iter().copied().filter(|m| *m != gone).collect();
            let expected: Vec<_> = before.iter().copied().filter(|m| *m != gone).collect();
            prop_assert_eq!(owners(key, &rest), expected);
        }

        #[test]
        fn order_of_the_members_does_not_matter(key: u64, turn in 0usize..9) {
            let members = nodes(9);
            let mut turned = members.clone();
            turned.rotate_left(turn);
            prop_assert_eq!(owners(key, &members), owners(key, &turned));
        }

        #[test]
        fn the_fast_variant_agrees(key: u64, count in 1usize..9) {
            let members = nodes(count);
            prop_assert_eq!(first_owner(key, &members), Some(owners(key, &members)[0]));
        }
    }

    #[test]
    fn no_member_no_owner() {
        assert!(owners(1, &[]).is_empty());
        assert_eq!(first_owner(1, &[]), None);
    }
}
