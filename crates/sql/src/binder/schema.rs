//! The schemas that can stand before the name of a table.

use cortado_types::SqlState;
use sqlparser::ast::{Ident, ObjectName};

use super::Binder;
use super::error::{Binding, coded};
use super::scope::{Entry, Env, Scope, Written};
use crate::catalog::{AtSnapshot, DATABASE, PUBLIC, key_prefix};
use crate::syntax::catalog_key;

/// A schema, as the start of its keys in a [`Catalog`](crate::Catalog).
pub(super) struct Schema(String);

impl Schema {
    pub(super) fn written(&self) -> Written {
        Written::In(self.0.clone())
    }

    /// Whether its relations can be in a snapshot.
    pub(super) fn has_snapshots(&self) -> bool {
        !self.0.starts_with("pg_") && self.0 != "information_schema."
    }
}

/// The parts of `table`, `schema.table` or `cortado.schema.table`.
pub(crate) fn parts_of(name: &ObjectName) -> Option<(Option<&Ident>, &Ident)> {
    let parts: Vec<_> = name.0.iter().map(|part| part.as_ident()).collect::<Option<_>>()?;
    match parts[..] {
        [own] => Some((None, own)),
        [schema, own] => Some((Some(schema), own)),
        [database, schema, own] if database.value.eq_ignore_ascii_case(DATABASE) => {
            Some((Some(schema), own))
        }
        _ => None,
    }
}

impl Binder<'_> {
    pub(super) fn schema(&self, name: &Ident) -> Option<Schema> {
        let schema = Schema(key_prefix(&name.value));
        let is_name = name.value.chars().all(|c| c.is_alphanumeric() || c == '_');
        (schema.0 == PUBLIC || self.is_corrected() && is_name).then_some(schema)
    }

    /// The schema of a table, if it is written, and its name.
    pub(super) fn table_name<'n>(
        &self,
        name: &'n ObjectName,
    ) -> Option<(Option<Schema>, &'n Ident)> {
        match parts_of(name)? {
            (Some(schema), own) => Some((Some(self.schema(schema)?), own)),
            (None, own) => Some((None, own)),
        }
    }

    /// The columns that `schema.table` stands for, in each scope that has some. It refuses to guess.
    pub(super) fn scopes_of(
        &self,
        schema: &Schema,
        table: &Ident,
        env: Env<'_>,
    ) -> Binding<Vec<Scope>> {
        let has = |written: &Written| {
            env.scopes()
                .flat_map(|scope| scope.of(Some(table)))
                .any(|entry| entry.written == *written)
        };
        let is_plain =
            !schema.has_snapshots() || self.key_in(schema, table) == catalog_key(&table.value);
        let may_be_bare = is_plain || self.catalog.has_search_path || self.inside.is_some();
        let (named, is_bare) = (schema.written(), may_be_bare && has(&Written::Bare));
        let other = if has(&named) { named } else { Written::Alias };
        if is_bare && !is_plain && has(&other) {
            let message = format!(
                "several tables are called '{}'; give them different names with AS",
                table.value
            );
            return Err(coded(SqlState::AMBIGUOUS_COLUMN, message, table.span));
        }
        let is_meant =
            |entry: &&Entry| entry.written == other || is_bare && entry.written == Written::Bare;
        let narrowed = |scope: &Scope| {
            Scope(scope.of(Some(table)).into_iter().filter(is_meant).cloned().collect())
        };
        Ok(env.scopes().map(narrowed).filter(|scope| !scope.0.is_empty()).collect())
    }

    /// The key of a table in a schema.
    pub(super) fn key_in(&self, Schema(schema): &Schema, table: &Ident) -> String {
        let (bare, has_path) = (catalog_key(&table.value), self.catalog.has_search_path);
        let whole = format!("{schema}{bare}");
        let is_apart = self.inside.map_or(has_path, |view| {
            let mut keys = view.sources.keys();
            keys.any(|key| AtSnapshot::of(key).map_or(&**key, |at| at.name) == whole)
        });
        if schema == PUBLIC && !is_apart { bare } else { whole }
    }
}
