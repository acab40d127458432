//! Finds the cheapest order of a few inner joins, by dynamic programming over sets of tables (Vance and Maier, "Rapid
//! Bushy Join-order Optimization with Cartesian Products", 1996).
//!
//! Columns that are equal through a third one may join each other. So a selective table filters all its neighbours before
//! their exchanges.

use cortado_expr::{Comparison, NodeId, Op, fuel};
use cortado_logical::Scalars;

use super::broadcast::{is_broadcast, width};
use super::estimate::{Origin, Statistics};
use super::joined::{Condition, Subplan, condition};
use super::tree::as_key;

/// The search takes three times as long with each table.
const MOST_TABLES: usize = 12;
/// The costs of a row that is broadcast, and of one that is exchanged, in rows that a join puts out.
const BROADCAST: f64 = 4.0;
const EXCHANGE: f64 = 3.0;
/// A row of this [width] costs twice as much as one without columns.
const WIDE: f64 = 8.0;

/// A bit for each table.
type Tables = usize;

/// Values of different tables that are all equal.
struct Link {
    /// The one with the largest table comes first.
    ends: Vec<End>,
    /// The equalities that say so.
    conditions: Vec<NodeId>,
}

#[derive(Clone, Copy)]
struct End {
    table: Tables,
    value: NodeId,
    origin: Origin,
}

/// The cheapest way to join some tables.
#[derive(Clone, Copy)]
struct Way {
    /// The tables on the left of its last join; none for a single table.
    left: Tables,
    rows: f64,
    width: f64,
    cost: f64,
}

impl Link {
    /// The values that join two sets of tables.
    fn between(&self, left: Tables, right: Tables) -> Option<[End; 2]> {
        let end = |tables| self.ends.iter().find(|end| end.table & tables != 0).copied();
        Some([end(left)?, end(right)?])
    }
}

/// Joins all subplans into one, unless they are too many or some have no key to the others.
pub(super) fn apply(
    subplans: &mut Vec<Subplan>,
    conditions: &[Condition],
    scalars: &mut Scalars,
    statistics: Statistics<'_>,
) -> Option<Subplan> {
    if !(3..=MOST_TABLES).contains(&subplans.len()) {
        return None;
    }
    let links = links_of(subplans, conditions, scalars);
    let ways = search(subplans, &links, scalars, statistics)?;
    // Two tables keep their own condition. Of more tables, each join gets one equality.
    let links = Vec::from_iter(links.into_iter().filter(|link| link.ends.len() > 2));
    let is_kept = |(node, _): &&Condition| links.iter().all(|link| !link.conditions.contains(node));
    let conditions = conditions.iter().filter(is_kept).cloned().collect();
    let subplans = subplans.drain(..).map(Some).collect();
    Builder { subplans, conditions, ways: &ways, links: &links, scalars, statistics }
        .join(ways.len() - 1)
}

fn links_of(subplans: &[Subplan], conditions: &[Condition], scalars: &Scalars) -> Vec<Link> {
    let mut links = Vec::<Link>::new();
    for (node, read) in conditions.iter().take_while(|_| !fuel::is_spent()) {
        let reading = (0..).zip(subplans).filter(|(_, subplan)| !subplan.columns.is_disjoint(read));
        let [(first, left), (second, right)] = Vec::from_iter(reading)[..] else { continue };
        let Some(key) = as_key(*node, &left.columns, &right.columns, scalars) else { continue };
        let end = |at: usize, subplan: &Subplan, value| End {
            table: 1 << at,
            value,
            origin: subplan.estimate.origin(value, scalars),
        };
        let ends = vec![end(first, left, key.left), end(second, right, key.right)];
        let mut link = Link { ends, conditions: vec![*node] };
        fuel::spend(links.len());
        while let Some(at) = links.iter().position(|other| can_unite(&link, other, scalars)) {
            let other = links.remove(at);
            link.ends.retain(|end| other.ends.iter().all(|known| known.value != end.value));
            link.ends.extend(other.ends);
            link.conditions.extend(other.conditions);
        }
        link.ends.sort_by(|a, b| b.origin.rows.total_cmp(&a.origin.rows));
        links.push(link);
    }
    links
}

/// Whether two links equate columns of one type, have one of them in common, and have no two columns of one table.
fn can_unite(one: &Link, other: &Link, scalars: &Scalars) -> bool {
    let pairs = || one.ends.iter().flat_map(|a| other.ends.iter().map(move |b| (a, b)));
    let is_equality =
        |node: &NodeId| matches!(scalars.op(*node), Op::Compare(Comparison::Equal, ..));
    let are_alike = |(a, b): (&End, &End)| {
        [a, b].iter().all(|end| scalars.as_column(end.value).is_some())
            && scalars.ty(a.value) == scalars.ty(b.value)
            && (a.table != b.table || a.value == b.value)
    };
    pairs().any(|(a, b)| a.value == b.value)
        && pairs().all(are_alike)
        && one.conditions.iter().chain(&other.conditions).all(is_equality)
}

/// The way for each set of tables that keys connect; `None` unless they connect all.
fn search(
    subplans: &[Subplan],
    links: &[Link],
    scalars: &Scalars,
    statistics: Statistics<'_>,
) -> Option<Vec<Option<Way>>> {
    let mut ways: Vec<Option<Way>> = vec![None; 1 << subplans.len()];
    for (at, subplan) in subplans.iter().enumerate() {
        let (rows, width) = (subplan.estimate.rows, width(&subplan.relation, scalars));
        ways[1 << at] = Some(Way { left: 0, rows, width, cost: 0.0 });
    }
    for tables in (1..ways.len()).take_while(|_| !fuel::is_spent()) {
        // The first table stays on the left.
        let others = tables & (tables - 1);
        let rights =
            std::iter::successors(Some(others), |right| Some(right.checked_sub(1)? & others));
        let mut tried = 0;
        let way = |right: Tables| {
            let (left, one, other) = (tables ^ right, ways[tables ^ right]?, ways[right]?);
            tried += links.len();
            let keys = links.iter().filter_map(|link| link.between(left, right));
            let mut keys = keys.map(|ends| ends.map(|end| end.origin)).peekable();
            keys.peek()?;
            let rows = statistics.pairs_of([one.rows, other.rows], keys).max(1.0);
            let cost = one.cost + other.cost + cost_of(one, other, rows);
            Some(Way { left, rows, width: one.width + other.width, cost })
        };
        let best = rights.filter_map(way).min_by(|a, b| a.cost.total_cmp(&b.cost));
        ways[tables] = ways[tables].or(best);
        fuel::spend((tried + (1 << others.count_ones())) / 64);
    }
    ways.last()?.is_some().then_some(ways)
}

/// The cost of a join that puts out so many rows. A Bloom filter keeps rows without a match from their exchange.
fn cost_of(one: Way, other: Way, rows: f64) -> f64 {
    let (small, large) = if one.rows <= other.rows { (one, other) } else { (other, one) };
    let weighed = |rows: f64, width: f64| rows * (1.0 + width / WIDE);
    let (built, joined) =
        (weighed(small.rows, small.width), weighed(rows, one.width + other.width));
    match is_broadcast(small.rows, large.rows, || (small.width / large.width).max(1.0)) {
        true => joined + BROADCAST * built,
        false => joined + EXCHANGE * (built + weighed(large.rows.min(rows), large.width)),
    }
}

struct Builder<'b> {
    /// Those that no join has yet.
    subplans: Vec<Option<Subplan>>,
    conditions: Vec<Condition>,
    ways: &'b [Option<Way>],
    links: &'b [Link],
    scalars: &'b mut Scalars,
    statistics: Statistics<'b>,
}

impl Builder<'_> {
    fn join(&mut self, tables: Tables) -> Option<Subplan> {
        let on_left = self.ways[tables]?.left;
        if on_left == 0 {
            return self.subplans[tables.trailing_zeros() as usize].take();
        }
        let (left, right) = (self.join(on_left)?, self.join(tables ^ on_left)?);
        for [one, other] in
            self.links.iter().filter_map(|link| link.between(on_left, tables ^ on_left))
        {
            let equal = Op::Compare(Comparison::Equal, one.value, other.value);
            let node = self.scalars.logic(equal);
            self.conditions.push(condition(node, self.scalars));
        }
        Some(left.join(right, &mut self.conditions, self.scalars, self.statistics))
    }
}
