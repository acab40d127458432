//! Finds the rows of views and the events of streams that a query needs, from the conditions on top of its scans.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use cortado_expr::{NodeId, Op, fuel};
use cortado_logical::{ColumnId, Logical, Relation, Scalars, StreamTable, Table, ViewTable};
use cortado_protocol::view::{ALL_TIMES, KeyRange};
use cortado_types::wire::{Cell, Reader, put_nullable};
use cortado_types::{Type, instant};

use crate::keys::equated_to;

/// Most bytes of the prefixes of one scan. Beyond them, a key does not narrow the scan.
const PREFIX_BYTES: usize = 64 << 10;

/// Encoded values of one key, or of the first keys.
type Prefixes = BTreeSet<Vec<u8>>;

/// By the place of a stream's column, the only values that are needed of it, as texts.
type Listed = BTreeMap<usize, BTreeSet<String>>;

/// For each view and stream that an optimized plan scans, by its name, one range that serves all these scans.
#[derive(Debug, Default)]
pub struct Ranges {
    keys: BTreeMap<String, KeyRange>,
    times: BTreeMap<String, Range<i64>>,
    listed: BTreeMap<String, Listed>,
    /// The places of the columns that are read of each stream and view.
    columns: BTreeMap<String, BTreeSet<usize>>,
}

/// A scan, and the conditions that all its rows have to meet.
struct Filtered<'f> {
    columns: &'f [(ColumnId, usize)],
    conditions: &'f [NodeId],
    scalars: &'f Scalars,
}

impl Ranges {
    /// The rows that are needed of a view; `None` if none of its pages is read.
    #[must_use]
    pub fn keys(&self, view: &str) -> Option<&KeyRange> {
        self.keys.get(view)
    }

    /// Whether the needed rows of a view have listed first keys.
    #[must_use]
    pub fn is_by_key(&self, view: &str) -> bool {
        self.keys(view).is_some_and(|range| !range.prefixes.iter().any(Vec::is_empty))
    }

    /// The times of the events that are needed of a stream, in milliseconds since the Unix epoch.
    #[must_use]
    pub fn times(&self, stream: &str) -> Range<i64> {
        self.times.get(stream).cloned().unwrap_or(ALL_TIMES)
    }

    /// The values that the needed events of a stream have in a column of texts, integers or UUIDs, if they are listed.
    #[must_use]
    pub fn listed(&self, stream: &str, place: usize) -> Option<&BTreeSet<String>> {
        self.listed.get(stream)?.get(&place)
    }

    /// Whether the column with this place is read of a stream or a view.
    #[must_use]
    pub fn has_column(&self, name: &str, place: usize) -> bool {
        self.columns.get(name).is_some_and(|read| read.contains(&place))
    }

    /// Those of a plan. `scalars` are its own, perhaps with values in the place of parameters.
    pub(crate) fn of(plan: &Logical, scalars: &Scalars) -> Self {
        let mut ranges = Self::default();
        let mut open: Vec<_> =
            plan.outputs.iter().map(|output| (&output.relation, &[][..])).collect();
        while let Some((relation, conditions)) = open.pop() {
            match relation {
                Relation::Filter { input, conditions } => open.push((input, conditions)),
                Relation::Stored { table, columns } => {
                    let scan = Filtered { columns, conditions, scalars };
                    match &plan.tables[*table] {
                        Table::View(view) => ranges.add_keys(&view.name, scan.keys(view)),
                        Table::Stream(stream) => {
                            ranges.add_times(&stream.name, scan.times(stream));
                            ranges.add_listed(&stream.name, scan.texts(stream));
                        }
                        Table::Stored(_) => continue,
                    }
                    let read = ranges.columns.entry(plan.tables[*table].name().to_owned());
                    read.or_default().extend(columns.iter().map(|(_, place)| place));
                }
                _ => open.extend(relation.inputs().into_iter().map(|input| (input, &[][..]))),
            }
        }
        ranges
    }

    fn add_keys(&mut self, view: &str, KeyRange { prefixes, windows, later }: KeyRange) {
        let first = || KeyRange { prefixes: Vec::new(), windows, later: later.clone() };
        let all = self.keys.entry(view.to_owned()).or_insert_with(first);
        all.later.retain_mut(|(place, values)| {
            let Some((_, more)) = later.iter().find(|(other, _)| other == place) else {
                return false;
            };
            values.extend(more.iter().cloned());
            values.sort_unstable();
            values.dedup();
            is_short(values.iter())
        });
        all.windows = (all.windows.0.min(windows.0), all.windows.1.max(windows.1));
        all.prefixes.extend(prefixes);
        all.prefixes.sort_unstable();
        all.prefixes.dedup_by(|later, earlier| later.starts_with(earlier));
        if all.prefixes.iter().map(Vec::len).sum::<usize>() > PREFIX_BYTES {
            all.prefixes = KeyRange::all().prefixes;
        }
    }

    fn add_times(&mut self, stream: &str, times: Range<i64>) {
        let all = self.times.entry(stream.to_owned()).or_insert(times.clone());
        *all = all.start.min(times.start)..all.end.max(times.end);
    }

    fn add_listed(&mut self, stream: &str, mut listed: Listed) {
        if let Some(mut earlier) = self.listed.remove(stream) {
            listed
                .retain(|place, all| earlier.remove(place).map(|more| all.extend(more)).is_some());
        }
        self.listed.insert(stream.to_owned(), listed);
    }
}

fn is_short<'v>(values: impl Iterator<Item = &'v Vec<u8>>) -> bool {
    values.map(Vec::len).sum::<usize>() <= PREFIX_BYTES
}

impl Filtered<'_> {
    fn keys(&self, view: &ViewTable) -> KeyRange {
        let (mut prefixes, mut used) = (KeyRange::all().prefixes, 0);
        for values in view.keys.iter().map_while(|place| self.values(*place)) {
            let bytes = values.len() * prefixes.iter().map(Vec::len).sum::<usize>()
                + prefixes.len() * values.iter().map(Vec::len).sum::<usize>();
            if bytes > PREFIX_BYTES {
                break;
            }
            let longer = |prefix: &Vec<u8>| {
                Vec::from_iter(values.iter().map(|value| [&prefix[..], value].concat()))
            };
            prefixes = prefixes.iter().flat_map(longer).collect();
            used += 1;
        }
        let later = view.keys.iter().enumerate().skip(used).filter_map(|(at, place)| {
            let values = self.values(*place).filter(|values| is_short(values.iter()))?;
            Some((at, Vec::from_iter(values)))
        });
        KeyRange { prefixes, windows: self.bounds(view.window), later: later.collect() }
    }

    fn times(&self, stream: &StreamTable) -> Range<i64> {
        let place =
            stream.columns.iter().position(|column| Some(&column.name) == stream.time.as_ref());
        let (least, greatest) = self.bounds(place);
        let start = if least == i64::MIN { ALL_TIMES.start } else { instant::to_unix_ms(least) };
        start..if greatest == i64::MAX { ALL_TIMES.end } else { instant::to_unix_ms(greatest) + 1 }
    }

    fn texts(&self, stream: &StreamTable) -> Listed {
        let texts = |place: usize| {
            let ty = stream.columns.get(place)?.ty;
            if !matches!(ty, Type::Text | Type::Int | Type::Uuid) {
                return None;
            }
            let text = |value: &Vec<u8>| {
                let (mut value, mut text) = (Reader(value), Vec::new());
                value.present().ok()?;
                match value.cell(ty.is_bytes()).ok()? {
                    Cell::Number(number) => ty.write(number, &mut text),
                    Cell::Text(bytes) => text.extend(bytes),
                }
                String::from_utf8(text).ok()
            };
            self.values(place).filter(|values| is_short(values.iter()))?.iter().map(text).collect()
        };
        self.columns.iter().filter_map(|(_, place)| Some((*place, texts(*place)?))).collect()
    }

    fn column(&self, place: usize) -> Option<ColumnId> {
        self.columns.iter().find(|(_, other)| *other == place).map(|(id, _)| *id)
    }

    /// The least and the greatest number that the conditions allow in a column.
    fn bounds(&self, place: Option<usize>) -> (i64, i64) {
        let column = place.and_then(|place| self.column(place));
        let ranges = self.conditions.iter().filter_map(|node| self.scalars.range(*node));
        let own = ranges.filter(|(other, _)| Some(*other) == column);
        own.fold((i64::MIN, i64::MAX), |all, (_, (least, greatest))| {
            (all.0.max(least), all.1.min(greatest))
        })
    }

    /// The values that the conditions allow in a column, if they list them.
    fn values(&self, place: usize) -> Option<Prefixes> {
        let column = self.column(place)?;
        self.conditions
            .iter()
            .filter_map(|node| self.listed(*node, column))
            .min_by_key(Prefixes::len)
    }

    /// The literals to which the alternatives of a condition equate a column; `None` if one of them allows other values.
    fn listed(&self, condition: NodeId, column: ColumnId) -> Option<Prefixes> {
        let (mut open, mut seen, mut values) = (vec![condition], BTreeSet::new(), Prefixes::new());
        while let Some(node) = open.pop() {
            match *self.scalars.op(node) {
                _ if fuel::is_spent() => return None,
                _ if !seen.insert(node) => {}
                Op::Or(left, right) => open.extend([left, right]),
                _ => values.extend(
                    self.scalars
                        .conjuncts(node)
                        .into_iter()
                        .find_map(|node| self.equated(node, column))?,
                ),
            }
        }
        Some(values)
    }

    /// The literals of `column = literal`, or of `column IN (literals)`.
    fn equated(&self, condition: NodeId, column: ColumnId) -> Option<Prefixes> {
        let encoded = |node: &NodeId| {
            let mut bytes = Vec::new();
            put_nullable(&mut bytes, Some(self.scalars.program.literal(*node)?));
            fuel::spend(8 + bytes.len() / 4);
            (!fuel::is_spent()).then_some(bytes)
        };
        equated_to(self.scalars, condition, column)?.iter().map(encoded).collect()
    }
}
