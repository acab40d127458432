//! The column of a stream's key that a block reads from its ids. It is usually random, and would take more room than
//! all other columns together.

use cortado_engine::Type;
use cortado_engine::view::{EventChunk, EventColumn, EventRows, Value};
use serde::{Deserialize, Serialize};

use crate::plan::{Column, Columns, StreamPlan};

/// One of the segments of an id.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Segment {
    number: u8,
    count: u8,
}

impl Segment {
    /// The longest segment of an id, and its column if that is a text.
    pub(super) fn longest<'c>(
        id: &str,
        plan: &StreamPlan,
        columns: &'c Columns,
    ) -> Option<(Self, &'c Column)> {
        let count = plan.id_fields().len() as u8;
        let segment = (0..count)
            .map(|number| Self { number, count })
            .max_by_key(|segment| segment.text(id).len())?;
        let path = plan.id_fields()[usize::from(segment.number)].name();
        let is_key = |column: &&Column| column.path() == path && column.ty() == Type::Text;
        Some((segment, columns.iter().find(is_key)?))
    }

    pub(super) fn text(self, id: &str) -> &[u8] {
        id.splitn(self.count.into(), '/').nth(self.number.into()).unwrap_or_default().as_bytes()
    }

    /// The column for these ids.
    pub(crate) fn column<'i>(
        self,
        column: &EventColumn,
        ids: impl Iterator<Item = &'i str>,
    ) -> EventChunk {
        let mut rows = EventRows::new(std::slice::from_ref(column));
        ids.for_each(|id| rows.push(0, [Value::Text(self.text(id))]));
        rows.take()
    }
}
