//! The schemas that can stand before the name of a table.

use sqlparser::ast::{Ident, ObjectName};

use super::Binder;
use super::call::simple_name;
use crate::catalog::TEMPORARY;
use crate::syntax::catalog_key;

/// A schema, as the start of its keys in a [`Catalog`](crate::Catalog).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Schema(&'static str);

impl Schema {
    pub(super) const PUBLIC: Self = Self("");

    pub(super) fn key(self, table: &Ident) -> String {
        self.0.to_owned() + &catalog_key(&table.value)
    }
}

impl Binder<'_> {
    pub(super) fn schema(&self, name: &Ident) -> Option<Schema> {
        match &*name.value.to_ascii_lowercase() {
            "public" => Some(Schema::PUBLIC),
            _ if !self.is_corrected() => None,
            "pg_catalog" => Some(Schema("pg_catalog.")),
            "information_schema" => Some(Schema("information_schema.")),
            "pg_temp" | "pg_temp_1" => Some(Schema(TEMPORARY)),
            _ => None,
        }
    }

    /// The parts of `table` or `schema.table`.
    pub(super) fn table_name<'n>(
        &self,
        name: &'n ObjectName,
    ) -> Option<(Option<Schema>, &'n Ident)> {
        let [schema, own] = &name.0[..] else { return Some((None, simple_name(name)?)) };
        Some((Some(self.schema(schema.as_ident()?)?), own.as_ident()?))
    }
}
