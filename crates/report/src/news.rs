//! Rows of an output as readers get them: each with a cursor, and without what two coordinators
//! published at the same time.

use std::collections::{BTreeMap, HashMap, VecDeque};

use cortado_protocol::Edge;
use cortado_protocol::stream::{Cursor, Place, Row};
use cortado_views::{Baseline, ViewRow};
use serde_json::{Map, Value};

use crate::text::{metric_key, object_of, rank_of};

/// Rows whose last revision is remembered.
const REMEMBERED: usize = 10_000;

/// A row for a reader.
#[derive(Clone, Debug)]
pub struct Line {
    /// Where it is: the edge of the coordinator that published it, its batch, and its number in the batch.
    pub place: Place,
    /// The position of a reader that has this row.
    pub cursor: String,
    /// The row, with its cursor in it.
    pub row: Content,
}

/// What a row says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// The fields of a window, a metric, an alert or a dead letter.
    Fields(Map<String, Value>),
    /// The JSON of a view's row. A [`Value`] would round its numbers.
    Verbatim(String),
}

impl Content {
    fn with_cursor(mut self, cursor: &str) -> Self {
        match &mut self {
            Self::Fields(fields) => drop(fields.insert("cursor".into(), cursor.into())),
            Self::Verbatim(json) => {
                json.pop();
                json.extend([",\"cursor\":\"", cursor, "\"}"]);
            }
        }
        self
    }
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
        // Otherwise a reader that goes on from the cursor of a line would keep all edges for good. Within a baseline,
        // another edge in a cursor would end the baseline.
        if let Some(past) = end.edges().find(|edge| edge.is_past())
            && rows.iter().all(|row| row.edge != Baseline::EDGE)
        {
            self.at.advance(past, end.of(past).0, 0);
        }
        let news = merged(rows).into_iter().filter_map(|Parsed { place, revision, content }| {
            self.at.advance(place.edge, place.batch, place.position + 1);
            revision.is_none_or(|revision| self.is_news(revision)).then(|| {
                let cursor = self.at.to_text();
                Line { place, row: content.with_cursor(&cursor), cursor }
            })
        });
        let news = news.collect();
        self.at = end.clone();
        news
    }

    /// Whether a row is news: of several revisions, only a newer one is.
    fn is_news(&mut self, Revision { subject, rank }: Revision) -> bool {
        if self.ranks.len() >= REMEMBERED {
            self.ranks.clear();
        }
        let is_news = self.ranks.get(&subject).is_none_or(|known| *known < rank);
        if is_news {
            self.ranks.insert(subject, rank);
        }
        is_news
    }
}

/// What a row is a revision of, and its [rank](rank_of).
struct Revision {
    subject: String,
    rank: (u64, String),
}

impl Revision {
    /// The revision of a window, a metric or an alert.
    fn of(fields: &Map<String, Value>) -> Option<Self> {
        let text = |field: &str| fields.get(field)?.as_str().map(str::to_owned);
        // A roll-up may have a key with the name `alert_id`.
        let metric = fields.contains_key("metric_id").then(|| metric_key(fields));
        let subject = metric.or_else(|| ["alert_id", "window_start"].into_iter().find_map(text))?;
        let (revision, cut) = rank_of(fields);
        fields.contains_key("revision").then(|| Self { subject, rank: (revision, cut.to_owned()) })
    }
}

/// A row of an answer.
struct Parsed {
    place: Place,
    revision: Option<Revision>,
    content: Content,
}

impl Parsed {
    fn new(row: Row) -> Option<Self> {
        let place = Place { edge: row.edge, batch: row.batch, position: row.row };
        if let Some(ViewRow { key, revision, cut, .. }) = ViewRow::parse(&row.json) {
            let revision = Some(Revision { subject: key, rank: (revision, cut) });
            return Some(Self { place, revision, content: Content::Verbatim(row.json) });
        }
        let fields = object_of(&row)?;
        Some(Self { place, revision: Revision::of(&fields), content: Content::Fields(fields) })
    }
}

/// Merges the rows of an answer's edges by revision: of two coordinators one after the other, the second one's
/// rows may come first in an answer. The rows of one edge keep their order, because a cursor behind a row is
/// behind all earlier rows of its edge. Their revisions may fall, for example from one day's row to another's.
fn merged(rows: Vec<Row>) -> Vec<Parsed> {
    let mut edges: BTreeMap<Edge, VecDeque<Parsed>> = BTreeMap::new();
    for row in rows.into_iter().filter_map(Parsed::new) {
        edges.entry(row.place.edge).or_default().push_back(row);
    }
    let next = || {
        let waiting = edges.values_mut().filter(|rows| !rows.is_empty());
        waiting.min_by_key(|rows| Some(rows.front()?.revision.as_ref()?.rank.0))?.pop_front()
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
        let revision = |line: &Line| match &line.row {
            Content::Fields(fields) => fields["revision"].as_u64(),
            Content::Verbatim(_) => None,
        };
        let revisions: Vec<_> = lines.iter().map(revision).collect();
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

    #[test]
    fn rows_of_a_view_are_told_apart_by_their_key_and_keep_their_digits() {
        let edge = Edge::output("a".parse().unwrap(), 1);
        let members = |key, revision| {
            let columns = r#""window_start":"t","sum":9007199254740993.10"#;
            format!(r#"{columns},"key":"{key}","revision":{revision},"cut":"c","state":"open""#)
        };
        let rows = (0..).zip([members("v/a", 2), members("v/a", 1), members("v/b", 1)]);
        let rows =
            rows.map(|(row, members)| Row { edge, batch: 0, row, json: format!("{{{members}}}") });
        let lines = News::after(Cursor::default()).take(rows.collect(), &Cursor::default());
        let last = format!(r#"{{{},"cursor":"{}"}}"#, members("v/b", 1), lines[1].cursor);
        assert_eq!((lines.len(), &lines[1].row), (2, &Content::Verbatim(last)));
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
    fn a_cursor_passes_past_coordinators_but_no_baseline() {
        let earlier = Edge::past(1);
        for (edge, expected) in [
            (Edge::output("a".parse().unwrap(), 1).in_generation(1), (7, 0)),
            (Baseline::EDGE, (0, 0)),
        ] {
            let mut before = Cursor::default();
            before.advance(edge, 1, 0);
            let mut end = before.clone();
            end.advance(earlier, 7, 0);
            let row = Row { edge, batch: 1, row: 0, json: "{}".to_owned() };
            let lines = News::after(before).take(vec![row], &end);
            assert_eq!(Cursor::from_text(&lines[0].cursor).unwrap().of(earlier), expected);
        }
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
