//! Published rows, and the position of their readers.
//!
//! A row may be longer than an entry or a frame. Such a row is stored and sent in pieces. Each piece but the
//! last ends with [`GOES_ON`], and the next piece is the first row of the next batch of its edge. The whole row
//! has the place of its last piece, so a cursor behind a row never points into one.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Edge;
use crate::limits::NUMBERS;

/// The last character of a piece that is not the last one. The JSON of a row never contains it.
pub const GOES_ON: char = '\n';

/// A published row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The edge of the coordinator that published it.
    pub edge: Edge,
    /// The number of its batch.
    pub batch: u64,
    /// Its place in the batch, rows of all outputs counted.
    pub row: u32,
    /// A JSON object. In an answer it may be a piece of one; [`RowPages`] joins the pieces.
    pub json: String,
}

/// The position of a reader of a stream's outputs: on each edge of a coordinator the next batch,
/// and the next row in it. It is valid on every node.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Cursor(Vec<(Edge, u64, u32)>);

/// Most edges in a cursor. Each coordinator whose rows are kept adds one.
const CURSOR_EDGES: usize = 10_000;

impl Cursor {
    /// Moves to the later position of both, on all edges.
    pub fn join(&mut self, other: &Self) {
        other.0.iter().for_each(|(edge, batch, row)| self.advance(*edge, *batch, *row));
    }

    /// The next batch of an edge, and the next row in it.
    #[must_use]
    pub fn of(&self, edge: Edge) -> (u64, u32) {
        let at = self.0.binary_search_by_key(&edge, |(edge, ..)| *edge);
        match at {
            Ok(at) => (self.0[at].1, self.0[at].2),
            Err(_) if self.has_left(edge) => (NUMBERS, 0),
            Err(_) => (0, 0),
        }
    }

    /// Whether it has passed an [`Edge::past`] that replaces this edge.
    fn has_left(&self, edge: Edge) -> bool {
        self.edges().find(|own| *own >= Edge::past(0)).is_some_and(|first| first.replaces(edge))
    }

    /// Moves behind an [`Edge::past`] with this floor. Returns the number of batches that it skips.
    pub fn pass(&mut self, (past, floor): (Edge, u64)) -> u64 {
        let replaced = self.0.iter().filter(|(edge, ..)| past.replaces(*edge));
        let read =
            replaced.fold(self.of(past).0, |read, (_, batch, _)| read.saturating_add(*batch));
        self.advance(past, floor, 0);
        floor.saturating_sub(read)
    }

    /// The edges on which it has a position.
    pub fn edges(&self) -> impl Iterator<Item = Edge> {
        self.0.iter().map(|(edge, ..)| *edge)
    }

    /// Whether it is at least as far as another one on all edges.
    #[must_use]
    pub fn reaches(&self, other: &Self) -> bool {
        other.0.iter().all(|(edge, batch, row)| self.of(*edge) >= (*batch, *row))
    }

    /// Moves to this batch and row of an edge, unless it is further already.
    pub fn advance(&mut self, edge: Edge, batch: u64, row: u32) {
        match self.0.binary_search_by_key(&edge, |(edge, ..)| *edge) {
            Ok(at) if (self.0[at].1, self.0[at].2) >= (batch, row) => {}
            Ok(at) => (self.0[at].1, self.0[at].2) = (batch, row),
            Err(_) if self.has_left(edge) => {}
            Err(at) => {
                self.0.insert(at, (edge, batch, row));
                if edge.is_past() {
                    self.0.retain(|(other, ..)| !edge.replaces(*other));
                }
            }
        }
    }

    /// The text form: `EDGE.BATCH.ROW` in hexadecimal for each edge, joined by `_`; `0` if nothing
    /// was read yet.
    #[must_use]
    pub fn to_text(&self) -> String {
        if self.0.is_empty() {
            return "0".to_owned();
        }
        let part =
            |(edge, batch, row): &(Edge, u64, u32)| format!("{:x}.{batch:x}.{row:x}", edge.0);
        self.0.iter().map(part).collect::<Vec<_>>().join("_")
    }

    /// Reads what [`Cursor::to_text`] wrote; `None` if it is no cursor.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        let mut cursor = Self::default();
        if text == "0" {
            return Some(cursor);
        }
        for part in text.split('_') {
            if cursor.0.len() == CURSOR_EDGES {
                return None;
            }
            let mut numbers = part.split('.');
            let edge = Edge(u64::from_str_radix(numbers.next()?, 16).ok()?);
            let batch = u64::from_str_radix(numbers.next()?, 16).ok()?;
            let row = u32::from_str_radix(numbers.next()?, 16).ok()?;
            if numbers.next().is_some() || !edge.is_output() {
                return None;
            }
            cursor.advance(edge, batch, row);
        }
        Some(cursor)
    }
}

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

    fn add(pages: &mut RowPages, cursor: &mut Cursor, (output, batch, json): (u64, u64, &str)) {
        cursor.advance(edge(output), batch + 1, 0);
        pages.add(vec![Row { edge: edge(output), batch, row: 0, json: json.into() }], cursor);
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

    #[test]
    fn one_position_replaces_those_of_past_coordinators() {
        let [first, second, third] = [1, 2, 3].map(|at| edge(at).in_generation(at as u32));
        let mut old = Cursor::default();
        [first, second, third].into_iter().for_each(|edge| old.advance(edge, 5, 0));
        let mut new = old.clone();
        assert_eq!(new.pass((Edge::past(2), 5)), 0);
        assert_eq!(new.pass((Edge::past(3), 12)), 2, "the second edge had seven batches");
        assert_eq!((new.pass((Edge::past(3), 12)), new.pass((Edge::past(2), 5))), (0, 0));
        assert_eq!(Vec::from_iter(new.edges()), [Edge::past(3), third]);
        assert!(new.reaches(&old) && !old.reaches(&new));
        let mut joined = new.clone();
        joined.join(&old);
        old.join(&new);
        assert_eq!((&old, &joined), (&new, &new));
    }
}
