//! What the last statement of a caller has found. The next one takes it only if it lists the same entries.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cortado_engine::sql::StoredColumn;
use cortado_protocol::catalog::NameId;

use super::inventory::{Entry, Inventory, Shape};
use super::layout::Layout;
use super::sheet::Packed;
use crate::lock::lock;

/// Definitions, each with the version of the catalog that has last changed its object.
pub(crate) type Shapes = BTreeMap<(NameId, u64), Arc<Shape>>;

/// An inventory, and those of its relations that queries have read.
pub(crate) struct Known {
    pub(crate) entries: BTreeMap<NameId, Entry>,
    pub(crate) inventory: Arc<Inventory>,
    packed: Mutex<BTreeMap<i64, Packed>>,
}

impl Known {
    pub(crate) fn new(inventory: Inventory, entries: BTreeMap<NameId, Entry>) -> Self {
        Self { inventory: Arc::new(inventory), entries, packed: Mutex::default() }
    }

    pub(crate) fn packed(&self, layout: &Layout) -> Option<Packed> {
        lock(&self.packed).get(&layout.oid).cloned()
    }

    pub(crate) fn keep(&self, layout: &Layout, packed: Packed) {
        lock(&self.packed).insert(layout.oid, packed);
    }

    /// About how much memory it takes once all its relations are read.
    pub(crate) fn bytes(&self) -> usize {
        let text = |text: &Option<String>| 3 * text.as_ref().map_or(0, String::len);
        let column = |column: &StoredColumn| {
            size_of_val(column) + 64 + 3 * column.name.len() + text(&column.constraints.default)
        };
        let shapes = self.inventory.relations.iter().map(|relation| &relation.entry.shape);
        let checks = self.inventory.checks().map(|(.., check)| 512 + 4 * check.condition.len());
        shapes
            .map(|shape| 768 + text(&shape.query) + shape.columns.iter().map(column).sum::<usize>())
            .chain(checks)
            .sum()
    }
}
