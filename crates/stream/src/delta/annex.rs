//! The [carried](crate::carried) values of a delta, which follow its terms.

use bytes::Bytes;
use cortado_protocol::content_hash;
use serde::{Deserialize, Serialize};

use super::zipped::Zipped;
use crate::event::Facts;

#[derive(Serialize, Deserialize)]
pub(super) struct Annex {
    layout: [u8; 8],
    /// The cells of each event, behind their length.
    rows: Zipped,
    /// A hash of both, since the delta's identity does not cover them.
    check: [u8; 8],
}

fn check_of(layout: u64, rows: &[u8]) -> [u8; 8] {
    (content_hash(rows) ^ layout).to_le_bytes()
}

impl Annex {
    /// The values of some events, if any has them.
    pub(super) fn of(all: &Facts<'_>) -> Option<Self> {
        let carried = all.facts.iter().map(|fact| fact.carried);
        let layout = carried.clone().find(|own| !own.cells.is_empty())?.layout;
        let mut rows = Vec::with_capacity(carried.clone().map(|own| own.cells.len() + 1).sum());
        for own in carried {
            postcard::to_extend(&own.cells.len(), &mut rows).ok()?;
            rows.extend_from_slice(own.cells);
        }
        Some(Self {
            layout: layout.to_le_bytes(),
            check: check_of(layout, &rows),
            rows: Zipped::new(rows.into()),
        })
    }

    /// The layout, and the rows for [`next_cells`]; `None` if they are damaged.
    pub(super) fn open(&self) -> Option<(u64, Bytes)> {
        let (layout, rows) = (u64::from_le_bytes(self.layout), self.rows.plain()?);
        (check_of(layout, &rows) == self.check).then_some((layout, rows))
    }
}

/// Takes the cells of the next event.
pub(super) fn next_cells<'r>(rows: &mut &'r [u8]) -> &'r [u8] {
    let cells;
    (cells, *rows) = postcard::take_from_bytes(rows).unwrap_or_default();
    cells
}
