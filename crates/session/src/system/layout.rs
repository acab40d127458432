//! The system relations and their columns.
//!
//! Each paragraph of the two text files is a relation: its name, its oid, and its columns as `name:type`. A column without a
//! type has texts, and one that ends with `!` has no nulls. A 0 behind a type is its first subscript.

use std::sync::LazyLock;

use cortado_engine::Type;
use cortado_engine::sql::{Declared, StoredColumn};

use super::oids::Schema;

pub(super) static LAYOUTS: LazyLock<Vec<Layout>> = LazyLock::new(|| {
    let files = [
        (Schema::Catalog, include_str!("pg_catalog.txt")),
        (Schema::Information, include_str!("information_schema.txt")),
    ];
    let all = files.into_iter().flat_map(|(schema, text)| {
        text.split("\n\n").map(move |text| Layout::parse(schema.clone(), text))
    });
    all.collect::<Option<_>>().expect("the files are part of the program, and tests read them")
});

/// Those of the rows that no name reaches.
static UNLISTED: LazyLock<[Layout; 2]> = LazyLock::new(|| {
    [
        "sequence 0 last_value:int! log_cnt:int! is_called:bool!",
        "dead_letters 1 id! arrived:time reason! path! raw",
    ]
    .map(|text| Layout::parse(Schema::Catalog, text).expect("the text is part of the program"))
});

/// A system relation.
pub(crate) struct Layout {
    pub(super) oid: i64,
    pub(super) schema: Schema,
    pub(super) name: &'static str,
    pub(crate) columns: Vec<StoredColumn>,
}

impl Layout {
    /// The relation with a name. Those of `pg_catalog` need no schema.
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        let (schema, name) = name.split_once('.').unwrap_or((Schema::Catalog.name(), name));
        LAYOUTS.iter().find(|layout| layout.name == name && layout.schema.name() == schema)
    }

    pub(super) fn of_changes() -> &'static Self {
        &LAYOUTS[0]
    }

    /// The row that a query reads of a sequence.
    pub(crate) fn of_sequences() -> &'static Self {
        &UNLISTED[0]
    }

    /// The rows of `dead_letters`.
    pub(crate) fn of_letters() -> &'static Self {
        &UNLISTED[1]
    }

    /// Whether it is `cortado_changes`, whose rows are stored.
    pub(crate) fn is_of_changes(&self) -> bool {
        self.oid == Self::of_changes().oid
    }

    /// Its name behind that of its schema.
    pub(crate) fn full_name(&self) -> String {
        format!("{}.{}", self.schema.name(), self.name)
    }

    fn parse(schema: Schema, text: &'static str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let (name, oid) = (words.next()?, words.next()?.parse().ok()?);
        Some(Self { oid, schema, name, columns: words.map(column).collect::<Option<_>>()? })
    }
}

fn column(word: &str) -> Option<StoredColumn> {
    let typed = word.trim_end_matches('!');
    let (name, ty) = typed.split_once(':').unwrap_or((typed, "text"));
    let mut column = StoredColumn::new(name, type_named(ty.trim_end_matches('0'))?);
    column.declared = ty.ends_with('0').then_some(Declared::Vector);
    column.constraints.not_null = typed != word;
    Some(column)
}

fn type_named(name: &str) -> Option<Type> {
    match name {
        "text" => Some(Type::Text),
        "int" => Some(Type::Int),
        "oid" => Some(Type::Oid),
        "char" => Some(Type::Char),
        "bool" => Some(Type::Bool),
        "float" => Some(Type::Float),
        "time" => Some(Type::Timestamp),
        "reg" => Some(Type::NamedOid),
        array => Type::array_of(type_named(array.strip_suffix("[]")?)?),
    }
}
