//! Rows of an output as readers get them: each with a cursor, and without what two coordinators
//! published at the same time.

use std::collections::{BTreeMap, HashMap, VecDeque};

use cortado_protocol::Edge;
use cortado_protocol::stream::{Cursor, Place, Row};
use serde_json::{Map, Value};

use crate::text::{metric_key, object_of, rank_of};

/// Windows, metrics and alerts whose last revision is remembered.
const REMEMBERED: usize = 10_000;

/// A row for a reader.
#[derive(Clone, Debug)]
pub struct Line {
    /// Where it is: the edge of the coordinator that published it, its batch, and its number in the batch.
    pub place: Place,
    /// The position of a reader that has this row.
    pub cursor: String,
    /// The row, with its cursor in it.
    pub row: Map<String, Value>,
}

/// Makes lines of answers.
#[derive(Clone, Debug)]
pub struct News {
    /// The cursor of a line. It may be before rows of other outputs that an answer skipped.
    at: Cursor,
    /// See [`rank_of`].
    ranks: HashMap<String, (u64, String)>,
}

impl News {
    /// Begins at a cursor.
    #[must_use]
    pub fn after(cursor: Cursor) -> Self {
        Self { at: cursor, ranks: HashMap::new() }
    }

    /// The lines of an answer, which began where the one before ended.
    pub fn take(&mut self, rows: Vec<Row>, end: &Cursor) -> Vec<Line> {
        let news = merged(rows).into_iter().filter_map(|(row, mut line)| {
            self.at.advance(row.edge, row.batch, row.row + 1);
            if !self.is_news(&line) {
                return None;
            }
            let cursor = self.at.to_text();
            line.insert("cursor".into(), cursor.as_str().into());
            let place = Place { edge: row.edge, batch: row.batch, position: row.row };
            Some(Line { place, cursor, row: line })
        });
        let news = news.collect();
        self.at = end.clone();
        news
    }

    /// Whether a row is news: of a window, a metric or an alert only a newer revision is.
    fn is_news(&mut self, line: &Map<String, Value>) -> bool {
        let text = |field: &str| line.get(field)?.as_str().map(str::to_owned);
        // A roll-up may have a key with the name `alert_id`.
        let metric = line.contains_key("metric_id").then(|| metric_key(line));
        let of = metric.or_else(|| ["alert_id", "window_start"].into_iter().find_map(text));
        let Some(of) = of.filter(|_| line.contains_key("revision")) else { return true };
        if self.ranks.len() >= REMEMBERED {
            self.ranks.clear();
        }
        let rank = rank_of(line);
        if self.ranks.get(&of).is_some_and(|(revision, cut)| (*revision, &**cut) >= rank) {
            return false;
        }
        self.ranks.insert(of, (rank.0, rank.1.to_owned()));
        true
    }
}

/// A row with its fields.
type Parsed = (Row, Map<String, Value>);

/// Merges the rows of an answer's edges by revision: of two coordinators one after the other, the second one's
/// rows may come first in an answer. The rows of one edge keep their order, because a cursor behind a row is
/// behind all earlier rows of its edge. Their revisions may fall, for example from one day's row to another's.
fn merged(rows: Vec<Row>) -> Vec<Parsed> {
    let mut edges: BTreeMap<Edge, VecDeque<Parsed>> = BTreeMap::new();
    for row in rows {
        if let Some(line) = object_of(&row) {
            edges.entry(row.edge).or_default().push_back((row, line));
        }
    }
    let next = || {
        let waiting = edges.values_mut().filter(|rows| !rows.is_empty());
        waiting.min_by_key(|rows| rows.front().map(|(_, line)| rank_of(line).0))?.pop_front()
    };
    std::iter::from_fn(next).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_older_of_two_coordinators_is_no_news_and_cursors_go_on() {
        let edge = |name: &str| Edge::output(name.parse().unwrap(), 1);
        let row = |name: &str, batch: u64, revision: u64| Row {
            edge: edge(name),
            batch,
            row: 0,
            json: format!(r#"{{"window_start":"t","revision":{revision}}}"#),
        };
        let mut end = Cursor::default();
        end.advance(edge("a"), 1, 0);
        end.advance(edge("b"), 2, 0);
        let mut news = News::after(Cursor::default());
        let lines = news.take(vec![row("a", 0, 5), row("b", 0, 3), row("b", 1, 5)], &end);
        let revisions: Vec<_> = lines.iter().map(|line| line.row["revision"].as_u64()).collect();
        assert_eq!(revisions, [Some(3), Some(5)]);
        let cursor = Cursor::from_text(&lines[0].cursor).unwrap();
        assert_eq!((cursor.of(edge("b")), cursor.of(edge("a"))), ((0, 1), (0, 0)));
        assert!(news.take(vec![row("b", 2, 4)], &end).is_empty());
        assert_eq!(news.take(vec![row("b", 2, 6)], &end).len(), 1);
    }

    #[test]
    fn of_two_rows_with_one_revision_the_cut_decides_which_is_news() {
        let row = |batch: u64, cut: &str| Row {
            edge: Edge::output("a".parse().unwrap(), 1),
            batch,
            row: 0,
            json: format!(r#"{{"window_start":"t","revision":6,"cut":"{cut}"}}"#),
        };
        let mut news = News::after(Cursor::default());
        let mut is_news = |row: Row| !news.take(vec![row], &Cursor::default()).is_empty();
        assert!(is_news(row(0, "12")) && is_news(row(1, "53")));
        assert!(!is_news(row(2, "53")) && !is_news(row(3, "12")));
    }

    /// The rows of one batch.
    fn batch(rows: impl IntoIterator<Item = Value>) -> Vec<Row> {
        let edge = Edge::output("a".parse().unwrap(), 1);
        let row = |(row, json): (u32, Value)| Row { edge, batch: 0, row, json: json.to_string() };
        (0..).zip(rows).map(row).collect()
    }

    #[test]
    fn a_cursor_passes_no_unread_row_of_its_edge() {
        let day = |date: &str, revision: u64| json!({ "metric_id": date, "date": date, "revision": revision });
        let rows = batch([day("2026-01-01", 9), day("2026-01-02", 4)]);
        let edge = rows[0].edge;
        let lines = News::after(Cursor::default()).take(rows, &Cursor::default());
        let read =
            |line: &Line| (line.place.position, Cursor::from_text(&line.cursor).unwrap().of(edge));
        assert_eq!(lines.iter().map(read).collect::<Vec<_>>(), [(0, (0, 1)), (1, (0, 2))]);
    }

    #[test]
    fn metrics_are_told_apart_by_their_keys() {
        let row = |alert: &str, page: &str, date: &str| json!({ "metric_id": "o/a/b/c", "date": date, "alert_id": alert, "page": page, "revision": 1 });
        let rows = [
            row("a", "b/c", "1"),
            row("a/b", "c", "1"),
            row("a", "b/c", "2"),
            row("a", "b/c", "1"),
        ];
        let lines = News::after(Cursor::default()).take(batch(rows), &Cursor::default());
        assert_eq!(lines.iter().map(|line| line.place.position).collect::<Vec<_>>(), [0, 1, 2]);
    }
}
