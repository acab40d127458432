//! The stored tables of release 0.1.2, which had no [catalog](crate::catalog). A table is a list of *loads*: jobs whose
//! batches are kept. The id of a load names its table. The catalog adopts these loads with their ids.
//!
//! The load with the number 0 is the *head*. A table exists while its head is done. A dropped head leaves a
//! tombstone, so the next table of that name has another *generation*, and no old load belongs to it.
//!
//! ```
//! use cortado_protocol::table::LoadId;
//!
//! let insert = LoadId::new("sales", 2, 7);
//! assert!(insert.job().to_string().starts_with("ffffffff-"));
//! assert_eq!(LoadId::of(insert.job()), Some(insert));
//! assert_eq!(insert.head(), LoadId::new("sales", 2, 0));
//! ```

use std::ops::RangeInclusive;

use crate::{JobId, content_hash};

/// The bits that are the same in the ids of all loads: the first 32, and the version.
const FIXED: u128 = 0xffff_ffff_0000_f000 << 64;
/// Their values. The version is 8, which RFC 9562 leaves to applications.
const MARK: u128 = 0xffff_ffff_0000_8000 << 64;
/// The bit in which the id of a later load differs from a [`LoadId`].
const RELEASED: u128 = 1 << 96;
/// Bits of [`LoadId::table`].
const TABLE_BITS: u32 = 44;

/// The parts of a load's id, which is written `ffffffff-HHHH-8HHH-HHHH-GGGGNNNNNNNN`: the table's hash, the
/// generation and the number. Loads sort behind other jobs, and by these parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LoadId {
    /// 44 bits of a hash of the table's name.
    pub table: u64,
    /// Tells apart the tables that had this name.
    pub generation: u16,
    /// 0 for the head, and any other number for an `INSERT`.
    pub number: u32,
}

impl LoadId {
    /// A load of the table with this name.
    #[must_use]
    pub fn new(name: &str, generation: u16, number: u32) -> Self {
        Self {
            table: content_hash(name.as_bytes()) >> (u64::BITS - TABLE_BITS),
            generation,
            number,
        }
    }

    /// The parts of an id, if it is that of a load.
    #[must_use]
    pub const fn of(job: JobId) -> Option<Self> {
        if job.0 & FIXED != MARK {
            return None;
        }
        let (before, behind) = ((job.0 >> 80) as u64 & 0xffff, (job.0 >> 48) as u64 & 0xfff_ffff);
        let (generation, number) = ((job.0 >> 32) as u16, job.0 as u32);
        Some(Self { table: before << 28 | behind, generation, number })
    }

    /// The id of the job.
    #[must_use]
    pub const fn job(self) -> JobId {
        let (before, behind) = (self.table as u128 >> 28 & 0xffff, self.table as u128 & 0xfff_ffff);
        let of_table = (self.generation as u128) << 32 | self.number as u128;
        JobId(MARK | before << 80 | behind << 48 | of_table)
    }

    /// Whether it is a load of a table with this name.
    #[must_use]
    pub fn is_of(self, name: &str) -> bool {
        self.table == Self::new(name, 0, 0).table
    }

    /// The load that created its table.
    #[must_use]
    pub const fn head(self) -> Self {
        Self { number: 0, ..self }
    }

    /// Whether it creates its table.
    #[must_use]
    pub const fn is_head(self) -> bool {
        self.number == 0
    }

    /// A range with the ids of all loads.
    #[must_use]
    pub const fn all() -> RangeInclusive<JobId> {
        let first = Self { table: 0, generation: 0, number: 0 };
        let last = Self { table: (1 << TABLE_BITS) - 1, generation: u16::MAX, number: u32::MAX };
        first.job()..=last.job()
    }
}

impl JobId {
    /// Whether it is the id of a load of a stored table.
    #[must_use]
    pub const fn is_load(self) -> bool {
        (self.0 | RELEASED) & FIXED == MARK
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_id_shows_its_parts() {
        let id = LoadId { table: 0x123_4567_89ab, generation: 0xc, number: 0xde };
        assert_eq!(id.job().to_string(), "ffffffff-1234-8567-89ab-000c000000de");
        for other in [JobId(0), JobId(u128::MAX), JobId::v7(u64::MAX, 1)] {
            assert_eq!(LoadId::of(other), None);
        }
    }

    proptest! {
        #[test]
        fn ids_keep_their_parts_and_their_order(a: (String, u16, u32), b: (String, u16, u32)) {
            let (first, second) = (LoadId::new(&a.0, a.1, a.2), LoadId::new(&b.0, b.1, b.2));
            prop_assert_eq!(LoadId::of(first.job()), Some(first));
            prop_assert_eq!(first.cmp(&second), first.job().cmp(&second.job()));
            prop_assert!(LoadId::all().contains(&first.job()));
        }
    }
}
