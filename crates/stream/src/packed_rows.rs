//! Published rows of a view, as the log stores them. Member by member, they compress better than row by row.
//!
//! The *dense* form is a [`Section`] of lines. Rows that are too large for that, and those of release 0.2.0, are cut behind each
//! comma that a quote follows, and the n-th *column* has the n-th piece of each row, one a line.

use cortado_protocol::frame::{self, FrameError};
use cortado_protocol::limits::ENTRY_BYTES;
use serde::{Deserialize, Serialize};

use crate::compressed::Compressed;
use crate::delta::section::Section;

/// The first byte of the dense form. No frame of zstd begins so.
const DENSE: u8 = 0;

/// JSON rows, compressed column by column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackedRows(Compressed);

impl PackedRows {
    /// Packs JSON objects of one line each.
    #[must_use]
    pub fn of(rows: &[impl AsRef<str>]) -> Self {
        let rows = rows.iter().map(AsRef::as_ref);
        let bytes = rows.clone().map(|row| row.len() + 1).sum();
        if bytes <= ENTRY_BYTES {
            let mut lines = String::with_capacity(bytes);
            lines.extend(rows.flat_map(|row| [row, "\n"]));
            return Self(Compressed(frame::to_postcard(&(DENSE, Section::of_lines(lines.into())))));
        }
        Self::in_columns(rows)
    }

    fn in_columns<'r>(rows: impl Iterator<Item = &'r str>) -> Self {
        let mut columns: Vec<String> = Vec::new();
        for row in rows {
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
        if let [DENSE, section @ ..] = &self.0.0[..] {
            let lines = frame::from_postcard::<Section>(section)?.plain();
            let lines = lines.as_deref().and_then(|lines| str::from_utf8(lines).ok());
            let lines = lines.ok_or(FrameError::Malformed("not the lines of rows"))?;
            return Ok(lines.split_terminator('\n').map(str::to_owned).collect());
        }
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
            for packed in [PackedRows::of(&rows), PackedRows::in_columns(rows.iter().map(String::as_str))] {
                prop_assert_eq!(&packed.unpack().unwrap(), &rows);
            }
        }
    }

    #[test]
    fn rows_keep_their_stored_columns() {
        let columns: Vec<String> =
            PackedRows::in_columns([r#"{"a":"x,y","b":1}"#, "{}"].into_iter()).0.value().unwrap();
        assert_eq!(columns, ["{\"a\":\"x,y\",\n{}\n", "\"b\":1}\n"]);
    }

    #[test]
    fn a_row_without_its_end_is_an_error() {
        assert!(PackedRows(Compressed::of(&vec!["{\"a\":1,\n"])).unpack().is_err());
    }
}
