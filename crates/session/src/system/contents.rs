//! Which function writes the rows of which system relation.

use super::inventory::Inventory;
use super::layout::Layout;
use super::sheet::Sheet;
use super::{classes, columns, constants, keys, owners, sequences};
use crate::context::Environment;

/// What the rows of a relation depend on.
#[derive(Clone, Copy)]
pub(crate) enum Contents {
    Empty,
    Constant(fn(&mut Sheet)),
    OfSession(fn(&Environment, &mut Sheet)),
    OfInventory(fn(&Inventory, &mut Sheet)),
    /// The inventory needs the types of plain views.
    OfTypes(fn(&Inventory, &mut Sheet)),
}

pub(crate) fn contents_of(layout: &Layout) -> Contents {
    use Contents::{Constant, Empty, OfInventory, OfSession, OfTypes};
    match layout.name {
        "pg_am" => Constant(constants::pg_am),
        "pg_collation" => Constant(constants::pg_collation),
        "pg_database" => Constant(constants::pg_database),
        "pg_tablespace" => Constant(constants::pg_tablespace),
        "pg_type" => Constant(constants::pg_type),
        "pg_settings" => OfSession(constants::pg_settings),
        "pg_cursors" => OfSession(constants::pg_cursors),
        "pg_sequence" => OfInventory(sequences::pg_sequence),
        "pg_sequences" => OfInventory(sequences::pg_sequences),
        "sequences" => OfInventory(sequences::sequences),
        "pg_namespace" => OfInventory(owners::pg_namespace),
        "schemata" => OfInventory(owners::schemata),
        "pg_roles" => OfInventory(owners::pg_roles),
        "pg_auth_members" => OfInventory(owners::pg_auth_members),
        "pg_user" => OfInventory(owners::pg_user),
        "pg_class" => OfInventory(classes::pg_class),
        "pg_depend" => OfInventory(classes::pg_depend),
        "pg_description" => OfInventory(classes::pg_description),
        "pg_rewrite" => OfInventory(classes::pg_rewrite),
        "referential_constraints" => OfInventory(keys::referential_constraints),
        "pg_matviews" => OfInventory(classes::pg_matviews),
        "pg_tables" => OfInventory(classes::pg_tables),
        "pg_views" => OfInventory(classes::pg_views),
        "tables" => OfInventory(classes::tables),
        "views" => OfInventory(classes::views),
        "pg_attrdef" => OfInventory(columns::pg_attrdef),
        "pg_attribute" => OfTypes(columns::pg_attribute),
        "columns" => OfTypes(columns::columns),
        "pg_constraint" => OfInventory(keys::pg_constraint),
        "pg_index" => OfInventory(keys::pg_index),
        "pg_indexes" => OfInventory(keys::pg_indexes),
        "constraint_column_usage" => OfInventory(keys::constraint_column_usage),
        "check_constraints" => OfInventory(keys::check_constraints),
        "key_column_usage" => OfInventory(keys::key_column_usage),
        "table_constraints" => OfInventory(keys::table_constraints),
        _ => Empty,
    }
}
