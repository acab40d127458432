//! Reads the sections of deltas and pieces: number, entries, content.

use crate::plan::Plan;
use crate::wire::{DeltaError, Reader};

pub(crate) const UNKNOWN_SECTION: DeltaError = DeltaError::Malformed("unknown section");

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

/// What has made a section of a delta.
pub(crate) enum Made {
    Pipeline(usize),
    Keying(usize),
}

/// What has made the section with this number, in a delta of this table.
pub(crate) fn made_by(plan: &Plan, table: usize, number: usize) -> Result<Made, DeltaError> {
    let (made, owner) = match number.checked_sub(plan.pipelines().len()) {
        None => (Made::Pipeline(number), plan.pipelines()[number].table),
        Some(at) => (Made::Keying(at), plan.keyings().get(at).ok_or(UNKNOWN_SECTION)?.table),
    };
    if owner == table { Ok(made) } else { Err(DeltaError::Malformed("section of another table")) }
}
