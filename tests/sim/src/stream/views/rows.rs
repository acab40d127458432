//! Rows of views in one form, whether they are published, queried, or computed by the model.

use std::collections::BTreeMap;

use cortado_stream::parse_time;
use cortado_views::ViewRow;

/// What a row is of.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Group {
    /// The start of its window.
    pub(super) since_ms: Option<i64>,
    pub(super) who: String,
}

/// The values of a published row that lacks an event.
pub(super) const MARKED: &str = "marked";

/// The aggregates of each group, as text with spaces between them.
pub(super) type Table = BTreeMap<Group, String>;

/// A published row.
#[derive(Debug)]
pub(super) struct Published {
    pub(super) group: Group,
    /// `None` if the row is deleted.
    pub(super) values: Option<String>,
    pub(super) key: String,
    pub(super) revision: u64,
    pub(super) cut: String,
    pub(super) is_final: bool,
}

impl Published {
    pub(super) fn parse(json: &str) -> Result<Self, String> {
        let row = ViewRow::parse(json).ok_or_else(|| format!("no row of a view: {json}"))?;
        let ViewRow { columns, key, revision, cut, state } = row;
        // No simulated text has a comma or a quote.
        let columns = columns.replace('"', "");
        let (group, values) = split(columns.split(',').filter_map(|member| member.split_once(':')));
        let values = if columns.contains("error:") { MARKED.to_owned() } else { values };
        let values = (!columns.ends_with("deleted:true")).then_some(values);
        Ok(Self { group, values, key, revision, cut, is_final: state == "final" })
    }

    pub(super) fn rank(&self) -> (u64, &str) {
        (self.revision, &self.cut)
    }
}

/// The row of each group that holds.
pub(super) fn winners(rows: &[Published]) -> BTreeMap<&Group, &Published> {
    let mut winners = BTreeMap::new();
    for row in rows {
        let known = winners.entry(&row.group).or_insert(row);
        if row.rank() > known.rank() {
            *known = row;
        }
    }
    winners
}

/// Reads the result of a query. A total over no events is left out.
pub(super) fn of_csv(csv: &[u8]) -> Result<Table, String> {
    let text = String::from_utf8_lossy(csv);
    let (mut lines, mut table) = (text.lines(), Table::new());
    let header = lines.next().unwrap_or_default();
    for line in lines.filter(|line| *line != "0,,0,") {
        let (group, values) = split(header.split(',').zip(line.split(',')));
        if table.insert(group, values).is_some() {
            return Err(format!("a result has the group of {line} twice"));
        }
    }
    Ok(table)
}

/// Splits the named values of a row.
fn split<'t>(columns: impl Iterator<Item = (&'t str, &'t str)>) -> (Group, String) {
    let (mut group, mut values) = (Group::default(), Vec::new());
    for (name, text) in columns {
        match name {
            "since" => {
                group.since_ms =
                    parse_time(&format!("{}Z", text.trim_end_matches('Z').replace(' ', "T")))
            }
            "who" => text.clone_into(&mut group.who),
            _ => values.push(text),
        }
    }
    (group, values.join(" "))
}

/// Names the first group in which two tables differ.
pub(super) fn compare(expected: &Table, got: &Table) -> Result<(), String> {
    match expected.keys().chain(got.keys()).find(|group| expected.get(group) != got.get(group)) {
        Some(group) => {
            Err(format!("{group:?}: expected {:?}, got {:?}", expected.get(group), got.get(group)))
        }
        None => Ok(()),
    }
}
