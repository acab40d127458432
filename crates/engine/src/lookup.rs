//! Finds the rows of a reference table for requested keys. Owners call it for the coordinator's
//! joins while protocol 22 is in force.
//!
//! A key is the number of a keying and a value. Without a value it stands for every key of the keying. The answer
//! is a count, and so many keys with their rows; a key may occur several times.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::FinalError;
use crate::fold::{Section, sections};
use crate::operators::join::put_key;
use crate::plan::Plan;
use crate::spill::{Cursor, Run, ScratchError, Space, Writer};
use crate::types::ColumnType;
use crate::wire::{DeltaError, Reader, put_bytes, put_uint};

/// Memory of a key beside its bytes: its entry in a map, and its list.
pub(crate) const KEY_BYTES: usize = 2 * size_of::<Vec<u8>>() + 32;
/// Memory of a row beside its bytes.
const ROW_BYTES: usize = size_of::<Vec<u8>>() + 16;

/// The key that stands for every key of a keying.
pub(crate) fn every_key(keying: usize) -> Vec<u8> {
    let mut key = Vec::new();
    put_key(&mut key, keying, &[]);
    key
}

/// Collects the rows of some keys from the deltas of one slot of a reference table. A key that
/// occurs several times keeps all its rows. The order of deltas does not matter.
pub struct LookupFold {
    plan: Plan,
    table: usize,
    wanted: BTreeSet<Vec<u8>>,
    /// The rows that were found since the last spill, and their memory.
    rows: BTreeMap<Vec<u8>, Vec<Vec<u8>>>,
    bytes: usize,
    /// The keys that were spilled with their rows, and their number.
    spilled: Run,
    count: u64,
}

impl LookupFold {
    /// A fold that looks for the `keys` of a [`LookupRequest`](crate::LookupRequest).
    #[must_use]
    pub fn new(plan: &Plan, table: usize, keys: Vec<Vec<u8>>) -> Self {
        let (plan, wanted) = (plan.clone(), keys.into_iter().collect());
        Self {
            plan,
            table,
            wanted,
            rows: BTreeMap::new(),
            bytes: 0,
            spilled: Run::default(),
            count: 0,
        }
    }

    /// Adds a delta of the table.
    ///
    /// # Errors
    /// If the bytes are not a delta of this plan and table. After an error the fold can't be used
    /// any more.
    pub fn add(&mut self, delta: &[u8]) -> Result<(), DeltaError> {
        let pipelines = self.plan.pipelines().len();
        for section in sections(delta) {
            let Section { number, entries, mut content } = section?;
            let Some(number) = number.checked_sub(pipelines) else { continue };
            let keying = self.plan.keyings().get(number);
            let keying = keying.filter(|keying| keying.table == self.table);
            let keying = keying.ok_or(DeltaError::Malformed("section of another table"))?;
            let key_type = [self.plan.keying_key(keying)];
            let types = self.plan.keying_columns(keying);
            let wants_all = self.wanted.contains(&every_key(number));
            for _ in 0..entries {
                let key = keyed(&mut content, number, &key_type)?;
                let row = content.values(&types)?;
                if wants_all || self.wanted.contains(key) {
                    self.rows.entry(key.to_vec()).or_default().push(row.to_vec());
                    self.bytes += key.len() + KEY_BYTES + row.len() + ROW_BYTES;
                }
            }
            if !content.is_empty() {
                return Err(DeltaError::Malformed("trailing bytes"));
            }
        }
        Ok(())
    }

    /// Approximate bytes of memory that [`LookupFold::spill`] frees.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Writes the rows that were found to the answer.
    ///
    /// # Errors
    /// If a scratch file can't be written.
    pub fn spill(&mut self, space: &Space<'_>) -> Result<(), ScratchError> {
        let mut out = Writer::default();
        for (key, mut rows) in std::mem::take(&mut self.rows) {
            rows.sort_unstable();
            put_bytes(&mut out.buffer, &key);
            put_uint(&mut out.buffer, rows.len() as u64);
            for row in rows {
                put_bytes(&mut out.buffer, &row);
                out.wrote(space)?;
            }
            self.count += 1;
        }
        self.bytes = 0;
        self.spilled.append(out.finish(space)?);
        Ok(())
    }

    /// The answer.
    ///
    /// # Errors
    /// If a scratch file can't be written.
    pub fn finish(mut self, space: &Space<'_>) -> Result<Run, ScratchError> {
        self.spill(space)?;
        let mut count = Vec::new();
        put_uint(&mut count, self.count);
        Ok(self.spilled.behind(count))
    }
}

/// The bytes of a key: the number of its keying and its value.
fn keyed<'a>(
    reader: &mut Reader<'a>,
    number: usize,
    ty: &[ColumnType],
) -> Result<&'a [u8], DeltaError> {
    let before = reader.0;
    if reader.uint()? != number as u64 {
        return Err(DeltaError::Malformed("key of another keying"));
    }
    reader.values(ty)?;
    Ok(&before[..before.len() - reader.0.len()])
}

/// Reads what [`LookupFold::finish`] wrote, and checks every row against the plan. `visit` gets the keying, the key
/// and the row.
pub(crate) fn for_each_found(
    plan: &Plan,
    table: usize,
    answer: Run,
    mut visit: impl FnMut(usize, &[u8], &[u8]) -> Result<(), FinalError>,
) -> Result<(), FinalError> {
    const TRAILING: DeltaError = DeltaError::Malformed("trailing bytes");
    let (mut answer, mut key) = (Cursor::new(answer), Vec::new());
    let types: Vec<_> = plan.keyings().iter().map(|keying| plan.keying_columns(keying)).collect();
    for _ in 0..answer.uint()? {
        answer.bytes()?.clone_into(&mut key);
        let is_of_table = |at: &usize| plan.keyings().get(*at).is_some_and(|of| of.table == table);
        let keying = usize::try_from(Reader(&key).uint()?).ok().filter(is_of_table);
        let keying = keying.ok_or(DeltaError::Malformed("key of another table"))?;
        for _ in 0..answer.uint()? {
            let row = answer.bytes()?;
            if Reader(row).values(&types[keying])?.len() != row.len() {
                return Err(TRAILING.into());
            }
            visit(keying, &key, row)?;
        }
    }
    if answer.is_empty() { Ok(()) } else { Err(TRAILING.into()) }
}
