//! Queries over two tables, each as SQL and as plain loops.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::StdRng;

/// A row of the columns `k` and `v`, which every table has.
pub(super) type Row = (Option<i64>, i64);

/// Fewer than so many rows, with null keys and duplicates.
pub(super) fn rows(rng: &mut StdRng, most: usize) -> Vec<Row> {
    let count = rng.random_range(0..most);
    let row = |_| (Some(rng.random_range(0..13)).filter(|key| *key < 12), rng.random_range(0..40));
    (0..count).map(row).collect()
}

/// The rows as a CSV file.
pub(super) fn csv(rows: &[Row]) -> String {
    let lines = rows.iter().map(|(k, v)| line([*k, Some(*v)]) + "\n");
    std::iter::once("k,v\n".to_owned()).chain(lines).collect()
}

fn line<const N: usize>(values: [Option<i64>; N]) -> String {
    values.map(|value| value.map_or(String::new(), |value| value.to_string())).join(",")
}

/// A kind of query.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shape {
    Groups,
    Join,
    /// No side of it can be broadcast.
    FullJoin,
    Window,
    /// It has a Bloom filter if its second table is said to be large.
    NotExists,
}

impl Shape {
    pub(super) const ALL: [Self; 5] =
        [Self::Groups, Self::Join, Self::FullJoin, Self::Window, Self::NotExists];

    pub(super) fn reads_both(self) -> bool {
        !matches!(self, Self::Groups | Self::Window)
    }

    /// The query over the tables or files with these names.
    pub(super) fn sql(self, x: &str, y: &str) -> String {
        match self {
            Self::Groups => format!("SELECT k, count(*) AS n, sum(v) AS s FROM {x} GROUP BY k"),
            Self::Join => format!(
                "SELECT x.k, count(*) AS n, sum(x.v * y.v) AS s FROM {x} x JOIN {y} y ON x.k = y.k GROUP BY x.k"
            ),
            Self::FullJoin => format!(
                "SELECT x.k, count(*) AS n, sum(y.v) AS s FROM {x} x FULL JOIN {y} y ON x.k = y.v GROUP BY x.k"
            ),
            Self::Window => format!(
                "SELECT k, v, rank() OVER (PARTITION BY k ORDER BY v) AS r, \
                 sum(v) OVER (PARTITION BY k ORDER BY v) AS s FROM {x}"
            ),
            Self::NotExists => format!(
                "SELECT k, v FROM {x} x WHERE v BETWEEN 1 AND 12 AND NOT EXISTS (SELECT 1 FROM {y} y WHERE y.k = x.v)"
            ),
        }
    }

    /// The lines of its result, sorted.
    pub(super) fn answer(self, x: &[Row], y: &[Row]) -> Vec<String> {
        let mut lines = match self {
            Self::Groups => groups(x.iter().map(|(k, v)| (*k, Some(*v)))),
            Self::Join => groups(x.iter().flat_map(|(k, v)| {
                let matches = y.iter().filter(move |other| k.is_some() && other.0 == *k);
                matches.map(move |other| (*k, Some(v * other.1)))
            })),
            Self::FullJoin => {
                let mut pairs = Vec::new();
                for (k, _) in x {
                    let matches = y.iter().filter(|other| Some(other.1) == *k).count();
                    pairs.extend(vec![(*k, k.filter(|_| matches > 0)); matches.max(1)]);
                }
                let alone = y.iter().filter(|other| x.iter().all(|(k, _)| *k != Some(other.1)));
                groups(pairs.into_iter().chain(alone.map(|other| (None, Some(other.1)))))
            }
            Self::Window => {
                let ranked = |(k, v): &Row| {
                    let peers = || x.iter().filter(|other| other.0 == *k).map(|other| other.1);
                    let rank = 1 + peers().filter(|other| other < v).count() as i64;
                    line([*k, Some(*v), Some(rank), Some(peers().filter(|other| other <= v).sum())])
                };
                x.iter().map(ranked).collect()
            }
            Self::NotExists => {
                let alone = x.iter().filter(|(_, v)| {
                    (1..=12).contains(v) && y.iter().all(|other| other.0 != Some(*v))
                });
                alone.map(|(k, v)| line([*k, Some(*v)])).collect()
            }
        };
        lines.sort_unstable();
        lines
    }
}

/// Key, number of rows and sum of each group.
fn groups(rows: impl Iterator<Item = (Option<i64>, Option<i64>)>) -> Vec<String> {
    let mut groups: BTreeMap<_, (i64, Option<i64>)> = BTreeMap::new();
    for (key, value) in rows {
        let (count, sum) = groups.entry(key).or_default();
        *count += 1;
        *sum = sum.iter().copied().chain(value).reduce(|a, b| a + b);
    }
    groups.into_iter().map(|(key, (count, sum))| line([key, Some(count), sum])).collect()
}
