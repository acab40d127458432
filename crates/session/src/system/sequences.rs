//! The relations that list sequences, and the row of each.

use cortado_engine::Type;
use cortado_engine::postgres::oid_of;
use cortado_engine::sql::{Numbering, Privileges};

use super::inventory::{Inventory, Relation};
use super::layout::Layout;
use super::oids::DATABASE;
use super::sheet::Sheet;
use crate::tables::Table;
use crate::tables::position::Position;

pub(crate) fn row_of_sequence(sequence: &Table) -> Sheet {
    let (mut sheet, Position { last, is_called }) =
        (Sheet::new(Layout::of_sequences()), Position::of(sequence));
    sheet.row().set("last_value", last).set("is_called", is_called);
    sheet
}

fn all_sequences(all: &Inventory) -> impl Iterator<Item = (&Relation, Numbering)> {
    all.relations
        .iter()
        .filter_map(|relation| Some((relation, relation.entry.shape.extras.numbering?)))
}

pub(super) fn pg_sequence(all: &Inventory, sheet: &mut Sheet) {
    for (Relation { oid, .. }, Numbering { start, increment, bounds: [least, most] }) in
        all_sequences(all)
    {
        sheet
            .row()
            .set("seqrelid", oid)
            .set("seqtypid", oid_of(Type::Int))
            .set("seqstart", start)
            .set("seqincrement", increment)
            .set("seqmin", least)
            .set("seqmax", most)
            .set("seqcache", 1);
    }
}

pub(super) fn pg_sequences(all: &Inventory, sheet: &mut Sheet) {
    for (Relation { entry, .. }, Numbering { start, increment, bounds: [least, most] }) in
        all_sequences(all)
    {
        let may_read = !(entry.holders.own & (Privileges::SELECT | Privileges::USAGE)).is_empty();
        sheet
            .row()
            .set("schemaname", entry.schema.name())
            .set("sequencename", &entry.name)
            .set("sequenceowner", &entry.owner)
            .set("data_type", "bigint")
            .set("start_value", start)
            .set("min_value", least)
            .set("max_value", most)
            .set("increment_by", increment)
            .set("cycle", false)
            .set("cache_size", 1)
            .set_some("last_value", entry.shape.last_value.filter(|_| may_read));
    }
}

pub(super) fn sequences(all: &Inventory, sheet: &mut Sheet) {
    for (Relation { entry, .. }, Numbering { start, increment, bounds: [least, most] }) in
        all_sequences(all)
    {
        sheet
            .row()
            .set("sequence_catalog", DATABASE.1)
            .set("sequence_schema", entry.schema.name())
            .set("sequence_name", &entry.name)
            .set("data_type", "bigint")
            .set("numeric_precision", i64::BITS)
            .set("numeric_precision_radix", 2)
            .set("numeric_scale", 0)
            .set("start_value", start)
            .set("minimum_value", least)
            .set("maximum_value", most)
            .set("increment", increment)
            .set("cycle_option", "NO");
    }
}
