//! Published rows of a view, as the log stores them. Member by member, they compress better than row by row.
//!
//! A row is cut behind each comma that a quote follows. The n-th *column* has the n-th piece of each row, one a line.

use cortado_protocol::frame::FrameError;
use serde::{Deserialize, Serialize};

use crate::compressed::Compressed;

/// JSON rows, compressed column by column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackedRows(Compressed);

impl PackedRows {
    /// Packs JSON objects of one line each.
    #[must_use]
    pub fn of(rows: &[impl AsRef<str>]) -> Self {
        let mut columns: Vec<String> = Vec::new();
        for row in rows.iter().map(AsRef::as_ref) {
            let commas = row.match_indices(',').map(|(at, _)| at + 1);
            let (ends, mut start) = (commas.filter(|end| row[*end..].starts_with('"')), 0);
            for (column, end) in ends.chain([row.len()]).enumerate() {
                if column == columns.len() {
                    columns.push(String::new());
                }
                columns[column].extend([&row[start..end], "\n"]);
                start = end;
            }
        }
        Self(Compressed::of(&columns))
    }

    /// The rows.
    ///
    /// # Errors
    /// If the bytes are none.
    pub fn unpack(&self) -> Result<Vec<String>, FrameError> {
        let columns: Vec<String> = self.0.value()?;
        let mut columns: Vec<_> = columns.iter().map(|column| column.lines()).collect();
        let Some((first, others)) = columns.split_first_mut() else { return Ok(Vec::new()) };
        let row = |piece: &str| {
            let (mut row, mut others) = (piece.to_owned(), others.iter_mut());
            while row.ends_with(',') {
                let piece = others.next().and_then(Iterator::next);
                row.push_str(piece.ok_or(FrameError::Malformed("a row lacks its end"))?);
            }
            Ok(row)
        };
        first.map(row).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const TEXT: &str = r#"[a€,"\\\r\n]{0,4}"#;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn rows_of_any_shape_come_back(rows in vec(btree_map(TEXT, TEXT, 0..5), 0..8)) {
            let rows: Vec<_> = rows.iter().map(|row| serde_json::json!(row).to_string()).collect();
            prop_assert_eq!(PackedRows::of(&rows).unpack().unwrap(), rows);
        }
    }

    #[test]
    fn rows_keep_their_stored_columns() {
        let columns: Vec<String> =
            PackedRows::of(&[r#"{"a":"x,y","b":1}"#, "{}"]).0.value().unwrap();
        assert_eq!(columns, ["{\"a\":\"x,y\",\n{}\n", "\"b\":1}\n"]);
    }

    #[test]
    fn a_row_without_its_end_is_an_error() {
        assert!(PackedRows(Compressed::of(&vec!["{\"a\":1,\n"])).unpack().is_err());
    }
}
