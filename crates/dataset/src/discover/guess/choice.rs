//! The type that a column gets.

use cortado_engine::Type;

use crate::discover::columns::Column;
use crate::discover::witnesses::is_uuid;

/// The type of a column, as a plan spells it.
pub(super) struct Choice {
    pub(super) name: String,
    pub(super) format: Option<toml::Value>,
    pub(super) is_number: bool,
    /// Whether it has timestamps without offsets.
    pub(super) is_local: bool,
}

impl From<Type> for Choice {
    fn from(ty: Type) -> Self {
        let is_local = ty == Type::LocalTimestamp;
        let name = if is_local { Type::Timestamp } else { ty }.to_string();
        Self { name, format: None, is_number: ty.is_number(), is_local }
    }
}

impl Choice {
    pub(super) fn is_text(&self) -> bool {
        self.name == Type::Text.to_string()
    }

    /// Whether results may write the values of a column otherwise than the files do.
    pub(super) fn rewrites(&self, column: &Column) -> bool {
        let is_iso_date = |value: &[u8]| matches!(value, [_, _, _, _, b'-', _, _, b'-', _, _]);
        !self.is_text() && !column.values().all(|value| is_iso_date(value) || is_uuid(value))
    }

    /// As a column of a [`FileTable`], with these further keys.
    pub(super) fn described(self, mut keys: toml::Table) -> toml::Value {
        let ty = toml::Value::from(format!("{}?", self.name));
        keys.extend(self.format.map(|format| ("format".to_owned(), format)));
        if keys.is_empty() {
            return ty;
        }
        keys.insert("type".to_owned(), ty);
        keys.into()
    }
}
