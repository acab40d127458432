//! Joins the pieces of long rows.
//!
//! A row may be longer than an entry or a frame. Such a row is stored and sent in pieces. Each piece but the
//! last ends with [`GOES_ON`], and the next piece is the first row of the next batch of its edge. The whole row
//! has the place of its last piece, so a cursor behind a row never points into one.

use std::collections::BTreeMap;

use super::{Cursor, Row};
use crate::Edge;

/// The last character of a piece that is not the last one. The JSON of a row never contains it.
pub const GOES_ON: char = '\n';

/// The whole rows of consecutive answers to [`super::StreamRequest::Rows`].
#[derive(Debug, Default)]
pub struct RowPages {
    rows: Vec<Row>,
    /// The pieces so far of an unfinished row of each edge, and the batch of its next piece.
    begun: BTreeMap<Edge, (u64, String)>,
}

impl RowPages {
    /// Adds the rows of an answer that ends at `cursor`.
    pub fn add(&mut self, rows: Vec<Row>, cursor: &Cursor) {
        for mut row in rows {
            let begun = self.begun.remove(&row.edge);
            if let Some((_, start)) = begun.filter(|(next, _)| (*next, 0) == (row.batch, row.row)) {
                row.json = start + &row.json;
            }
            if row.json.ends_with(GOES_ON) {
                row.json.pop();
                self.begun.insert(row.edge, (row.batch + 1, row.json));
            } else {
                self.rows.push(row);
            }
        }
        // The cursor has passed the rest of a row that was retired meanwhile.
        self.begun.retain(|edge, (next, _)| cursor.of(*edge) <= (*next, 0));
    }

    /// Whether no row waits for further pieces. Until then, a reader asks again.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.begun.is_empty()
    }

    /// Takes the rows that are whole.
    pub fn take(&mut self) -> Vec<Row> {
        std::mem::take(&mut self.rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edge(number: u64) -> Edge {
        Edge::output("n".parse().unwrap(), number)
    }

    fn add(pages: &mut RowPages, cursor: &mut Cursor, (of, batch, json): (u64, u64, &str)) {
        cursor.advance(edge(of), batch + 1, 0);
        pages.add(vec![Row { edge: edge(of), batch, row: 0, json: json.into() }], cursor);
    }

    #[test]
    fn pieces_are_joined_although_rows_of_another_edge_come_between() {
        let (mut pages, mut cursor) = (RowPages::default(), Cursor::default());
        for piece in [(1, 0, "{\"a\"\n"), (2, 0, "{}"), (1, 1, ":\n")] {
            add(&mut pages, &mut cursor, piece);
            assert!(!pages.is_whole());
        }
        add(&mut pages, &mut cursor, (1, 2, "1}"));
        assert!(pages.is_whole());
        let rows: Vec<_> = pages.take().into_iter().map(|row| (row.batch, row.json)).collect();
        assert_eq!(rows, [(0, "{}".to_owned()), (2, "{\"a\":1}".to_owned())]);
    }

    #[test]
    fn a_row_whose_rest_is_retired_is_dropped() {
        let (mut pages, mut cursor) = (RowPages::default(), Cursor::default());
        add(&mut pages, &mut cursor, (1, 0, "{\"a\"\n"));
        add(&mut pages, &mut cursor, (1, 9, "{}"));
        assert!(pages.is_whole());
        assert_eq!(pages.take().pop().unwrap().json, "{}");
    }
}
