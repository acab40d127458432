//! Small tables with few different values, so that they have nulls and duplicates, and some have no rows.

use crate::support::Random;

/// The types of generated values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Int,
    Decimal,
    Text,
    Date,
    Truth,
    /// Its values have few bits, so that sums are exact in any order.
    Float,
    /// A quotient, which DuckDB rounds to a float. Only the last column of a result has it.
    Rounded,
}

impl Kind {
    /// Its values, as a file writes them.
    pub(super) fn values(self) -> &'static [&'static str] {
        match self {
            Self::Int => &["1", "2", "0", "3", "1", "2", "-1", "7"],
            Self::Decimal => &["1.00", "2.50", "0.00", "-0.25", "2.00", "10.75"],
            Self::Text => &["a", "b", "", "ab", "A", "a b", "é", "ba,b", "a long text with an ab"],
            Self::Date => &["2024-01-31", "2024-02-29", "2023-12-31", "2024-02-01", "1969-07-20"],
            Self::Truth => &["true", "false"],
            Self::Float | Self::Rounded => &["1.0", "0.5", "-1.25", "0.0", "2.0", "64.0"],
        }
    }

    /// Its name in SQL.
    pub(super) fn sql(self) -> &'static str {
        match self {
            Self::Int => "bigint",
            Self::Decimal => "decimal(12, 2)",
            Self::Text => "text",
            Self::Date => "date",
            Self::Truth => "boolean",
            Self::Float | Self::Rounded => "float8",
        }
    }
}

pub(super) const NAMES: [&str; 3] = ["a", "b", "c"];

/// The columns of each table, and their types in a catalog.
pub(super) const COLUMNS: [(&str, Kind, &str); 7] = [
    ("k", Kind::Int, "int?"),
    ("n", Kind::Int, "int?"),
    ("t", Kind::Text, "text?"),
    ("d", Kind::Decimal, "decimal(2)?"),
    ("dt", Kind::Date, "date?"),
    ("ok", Kind::Truth, "bool?"),
    ("f", Kind::Float, "float64?"),
];

/// How a file writes a null.
pub(super) const NULL: &str = "\\N";

type Row = [Option<&'static str>; COLUMNS.len()];

/// The rows of each table.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Tables(pub(super) [Vec<Row>; NAMES.len()]);

impl Tables {
    pub(super) fn of_seed(seed: u64) -> Self {
        let random = &mut Random(!seed);
        Self(NAMES.map(|_| {
            let count = if random.chance(7) { 35 } else { random.below(14) as usize };
            let nulls = COLUMNS.map(|_| [0, 0, 15, 15, 15, 30, 30, 80][random.below(8) as usize]);
            let mut rows: Vec<Row> = Vec::new();
            while rows.len() < count {
                let row = std::array::from_fn(|at| {
                    (!random.chance(nulls[at])).then(|| random.pick(COLUMNS[at].1.values()))
                });
                let repeated = rows.first().filter(|_| random.chance(15));
                rows.push(repeated.copied().unwrap_or(row));
            }
            rows
        }))
    }

    pub(super) fn csv(&self, table: usize) -> String {
        let mut lines = vec![COLUMNS.map(|(name, ..)| name).join(",")];
        let field = |value: Option<&str>| match value {
            Some(text) if text.contains(',') => format!("\"{text}\""),
            _ => value.unwrap_or(NULL).to_owned(),
        };
        lines.extend(self.0[table].iter().map(|row| row.map(field).join(",")));
        lines.join("\n") + "\n"
    }

    /// The statements that make the tables in a peer.
    pub(super) fn statements(&self) -> Vec<String> {
        let columns = COLUMNS.map(|(name, kind, _)| format!("{name} {}", kind.sql())).join(", ");
        let mut statements = Vec::new();
        for (name, rows) in NAMES.iter().zip(&self.0) {
            statements.push(format!("drop table if exists {name}"));
            statements.push(format!("create table {name} ({columns})"));
            let literal =
                |value: Option<&str>| value.map_or("null".into(), |text| format!("'{text}'"));
            let rows: Vec<_> = rows.iter().map(|row| row.map(literal).join(", ")).collect();
            if !rows.is_empty() {
                statements.push(format!("insert into {name} values ({})", rows.join("), (")));
            }
        }
        statements
    }
}
