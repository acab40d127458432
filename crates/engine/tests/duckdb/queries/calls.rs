//! Generates calls of aggregates and window functions.

use super::postgres;
use super::scalars::{Generator, Scope, Value};
use super::tables::Kind;

const AGGREGATES: &[&str] = &["min({x})", "max({x})"];
const OF_INT: &[&str] = &["count(*)", "count({y})", "sum({i})", "count(*)", "sum({i})"];
const ROUNDED: &[&str] = &["avg({i})", "avg({d})", "avg({f})", "stddev({i})", "var_pop({d})"];

/// Those that are no window functions.
const ONLY_GROUPED: &[(Kind, &str)] = &[
    (Kind::Int, "count(distinct {y})"),
    (Kind::Int, "count(distinct {y})"),
    (Kind::Int, "sum(distinct {i})"),
    (Kind::Int, "percentile_disc(0.5) within group (order by {i})"),
    (Kind::Decimal, "percentile_disc(0.75) within group (order by {d})"),
    (Kind::Date, "percentile_disc(0.25) within group (order by {D} desc)"),
    (Kind::Text, "max(distinct {t})"),
    (Kind::Truth, "bool_and({b})"),
    (Kind::Truth, "bool_or({b})"),
    (Kind::Float, "median({f})"),
    (Kind::Rounded, "median({i})"),
    (Kind::Rounded, "avg(distinct {i})"),
    (Kind::Rounded, "percentile_cont(0.9) within group (order by {i})"),
    (Kind::Rounded, "percentile_cont(0.25) within group (order by {f} desc)"),
];

/// Window functions whose value depends on the order among peers.
const POSITIONAL: &[&str] = &["lag({x})", "lead({x}, 2)", "lag({x}, 1, {x})", "lead({x}, 0)"];
const OF_FRAME: &[&str] = &["first_value({x})", "last_value({x})", "nth_value({x}, 2)"];

/// Starts and ends of frames. A start goes with each end from its own place on.
const STARTS: [&str; 5] =
    ["unbounded preceding", "2 preceding", "1 preceding", "current row", "1 following"];
const ENDS: [&str; 5] =
    ["1 preceding", "current row", "1 following", "3 following", "unbounded following"];

impl Generator {
    /// An aggregate of these values.
    pub(super) fn aggregate(&mut self, kind: Kind, values: &[Value]) -> String {
        let special: Vec<_> = ONLY_GROUPED.iter().filter(|(other, _)| *other == kind).collect();
        let template =
            if self.choices.chance(25) { self.choices.pick(&special).1 } else { self.usual(kind) };
        let template = self.or_own(template, postgres::aggregates(kind));
        narrowed(self.filtered(template, kind, values), kind)
    }

    fn usual(&mut self, kind: Kind) -> &'static str {
        match kind {
            Kind::Rounded => self.choices.pick(ROUNDED),
            // It has no least truth value.
            Kind::Truth if self.for_postgres(100) => {
                self.choices.pick(&["every({b})", "bool_or({b})"])
            }
            _ if self.choices.chance(25) => self.choices.pick(AGGREGATES),
            Kind::Int => self.choices.pick(OF_INT),
            Kind::Decimal | Kind::Float => "sum({x})",
            _ => self.choices.pick(AGGREGATES),
        }
    }

    fn filtered(&mut self, template: &str, kind: Kind, values: &[Value]) -> String {
        let filter = if self.choices.chance(15) { " filter (where {b})" } else { "" };
        let (call, behind) = template.split_once("{F}").unwrap_or((template, ""));
        self.fill(&format!("{call}{filter}{behind}"), kind, &Scope::of(values), 1)
    }

    /// A call of a window function. DuckDB puts peers in any order, so a call that depends on it orders by all values.
    /// Equal rows could still get their values in another order in a second such call: `positional` allows one.
    pub(super) fn window(&mut self, kind: Kind, values: &[Value], positional: &mut bool) -> String {
        let scope = Scope::of(values);
        let total = *positional && self.choices.chance(50);
        *positional &= !total;
        let (call, has_frame) = match kind {
            Kind::Int if self.choices.chance(40) => {
                let ranks =
                    if total { ["row_number()", "ntile(3)"] } else { ["rank()", "dense_rank()"] };
                (self.choices.pick(&ranks).to_owned(), false)
            }
            Kind::Rounded if self.choices.chance(40) => {
                (self.choices.pick(&["percent_rank()", "cume_dist()"]).to_owned(), false)
            }
            Kind::Text if total && self.for_postgres(50) => {
                (self.filtered("string_agg({t}, '-')", kind, values), true)
            }
            _ if total && kind != Kind::Rounded && self.choices.chance(60) => {
                let has_frame = self.choices.chance(50);
                let template = self.choices.pick(if has_frame { OF_FRAME } else { POSITIONAL });
                (self.fill(template, kind, &scope, 0), has_frame)
            }
            _ => {
                let template = self.usual(kind);
                (self.filtered(template, kind, values), true)
            }
        };
        let mut clauses = Vec::new();
        let keys: Vec<_> =
            (0..self.choices.below(3)).map(|_| self.choices.pick(values).text).collect();
        if !keys.is_empty() {
            clauses.push(format!("partition by {}", keys.join(", ")));
        }
        let keys: Vec<_> =
            (0..self.choices.pick(&[1, 0, 1, 2])).map(|_| self.choices.pick(values)).collect();
        let mut order: Vec<_> = keys.iter().map(|key| self.directed(&key.text)).collect();
        order.extend(values.iter().filter(|_| total).map(|value| value.text.clone()));
        if !order.is_empty() {
            clauses.push(format!("order by {}", order.join(", ")));
            if has_frame && self.choices.chance(65) {
                let is_number = matches!(
                    keys[..],
                    [Value { kind: Kind::Int | Kind::Decimal | Kind::Float, .. }]
                );
                clauses.push(self.frame(total, is_number));
            }
        }
        narrowed(format!("{call} over ({})", clauses.join(" ")), kind)
    }

    fn frame(&mut self, total: bool, by_one_number: bool) -> String {
        let unit = match () {
            () if total => "rows",
            () if by_one_number && self.choices.chance(70) => "range",
            () if self.choices.chance(70) => "groups",
            () => return "range between current row and unbounded following".to_owned(),
        };
        let start = self.choices.below(STARTS.len());
        let end = self.choices.pick(&ENDS[start.saturating_sub(2)..]);
        format!("{unit} between {} and {end}", STARTS[start])
    }

    /// A key of an order.
    pub(super) fn directed(&mut self, key: &str) -> String {
        let direction = self.choices.pick(&[
            "",
            " desc",
            " nulls first",
            " desc nulls first",
            " asc nulls last",
        ]);
        format!("{key}{direction}")
    }
}

/// DuckDB's sums have 38 digits, so it rounds away the fraction of any decimal that has to get one type with them.
fn narrowed(call: String, kind: Kind) -> String {
    match kind {
        Kind::Int if call.starts_with("sum") => format!("«cast(»{call}« as bigint)»"),
        Kind::Decimal if call.starts_with("sum") => format!("«cast(»{call}« as decimal(20, 8))»"),
        _ => call,
    }
}
