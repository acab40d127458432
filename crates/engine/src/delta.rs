//! Reads the sections of deltas and pieces: number, entries, content.

use cortado_types::wire::{DeltaError, Reader};

use crate::plan::Plan;

const UNKNOWN_SECTION: DeltaError = DeltaError::Malformed("unknown section");

pub(crate) struct Section<'a> {
    pub(crate) number: usize,
    pub(crate) entries: u64,
    pub(crate) content: &'a [u8],
}

/// The next section.
pub(crate) fn section<'a>(reader: &mut Reader<'a>) -> Result<Section<'a>, DeltaError> {
    let number = usize::try_from(reader.uint()?).map_err(|_| UNKNOWN_SECTION)?;
    Ok(Section { number, entries: reader.uint()?, content: reader.bytes()? })
}

/// Checks that a delta of this table can have a section with this number.
pub(crate) fn check_table(plan: &Plan, table: usize, number: usize) -> Result<(), DeltaError> {
    let owner = match number.checked_sub(plan.pipelines().len()) {
        None => plan.pipelines()[number].table,
        Some(at) => plan.keyings().get(at).ok_or(UNKNOWN_SECTION)?.table,
    };
    if owner == table { Ok(()) } else { Err(DeltaError::Malformed("section of another table")) }
}
