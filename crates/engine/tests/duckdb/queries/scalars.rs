//! Generates expressions. None of them can fail, except behind its guard.
//!
//! In a template, `{i}`, `{d}`, `{t}`, `{D}`, `{b}` and `{f}` stand for expressions of the kinds, and `{x}` for one of
//! the wanted kind. `{y}` stands for any kind, the same in the whole template, and `{v}` for a literal of it. `{c}`
//! is one whole number that the template repeats, and `{=}` is a comparison.

use cortado_types::Dialect;

use super::choices::Choices;
use super::postgres;
use super::tables::Kind;

/// What an expression can read: a column or, above a grouping, a key or an aggregate.
#[derive(Clone)]
pub(super) struct Value {
    pub(super) text: String,
    pub(super) kind: Kind,
    /// Whether a subquery can read it too.
    pub(super) is_column: bool,
}

#[derive(Clone, Default)]
pub(super) struct Scope {
    pub(super) own: Vec<Value>,
    /// Of the queries around this one.
    pub(super) outer: Vec<Value>,
}

impl Scope {
    pub(super) fn of(own: &[Value]) -> Self {
        Self { own: own.to_vec(), outer: Vec::new() }
    }

    /// What a subquery can read of it.
    pub(super) fn visible(&self) -> Vec<Value> {
        self.own.iter().chain(&self.outer).filter(|value| value.is_column).cloned().collect()
    }
}

const KINDS: [Kind; 10] = {
    use Kind::{Date, Decimal, Float, Int, Text, Truth};
    [Int, Int, Int, Int, Text, Text, Decimal, Date, Truth, Float]
};

const ANY: &[&str] = &[
    "coalesce({x}, {x})",
    "coalesce(null, {x}, {x})",
    "nullif({x}, {x})",
    "case when {b} then {x} else {x} end",
    "case when {b} then {x} when {b} then null end",
    "case {y} when {y} then {x} else {x} end",
    "if({b}, {x}, null)",
    "greatest({x}, {x})",
    "least({x}, null, {x})",
];
const INT: &[&str] = &[
    "({i} + {i})",
    "({i} - {i})",
    "({i} * {i})",
    "(- {i})",
    "({i} + null)",
    "({i} % 3)",
    "({i} // nullif({i}, 0))",
    "case when {c} <> 0 then mod({i}, {c}) end",
    "abs({i})",
    "cast(sign({d}) as bigint)",
    "cast({d} as bigint)",
    "{b}::integer",
    "length({t})",
    "strpos({t}, {t})",
    "extract(year from {D})",
    "month({D})",
    "({D} - {D})",
];
const DECIMAL: &[&str] = &[
    "({d} + {d})",
    "({d} - {i})",
    "({d} * 1.5)",
    // Like a sum, it may have 38 digits in DuckDB.
    "«cast»({i} * {d}« as decimal(20, 8)»)",
    "round({d}, 1)",
    "floor({d})",
    "trunc({d})",
    "coalesce({d}, {i})",
    "cast({i} as decimal(18, 3))",
];
const TEXT: &[&str] = &[
    "({t} || {t})",
    "concat({t}, {i})",
    "concat_ws('-', {t}, {t})",
    "upper({t})",
    "substr({t}, 2, 3)",
    "left({t}, 1)",
    "trim({t}, 'a')",
    "replace({t}, 'a', {t})",
    "split_part({t}, 'a', 2)",
    "lpad({t}, 3, '*')",
    "regexp_replace({t}, '[ab]', '<\\0>', 'g')",
    "regexp_extract({t}, 'a(.)', 1)",
    "cast({i} as varchar)",
    "strftime({D}, '%Y-%m')",
];
const DATE: &[&str] = &[
    "({D} + 1)",
    "({D} - 29)",
    "cast({D} + interval '1 month' as date)",
    "date_trunc('month', {D})::date",
];
const FLOAT: &[&str] =
    &["({f} + {f})", "({f} * {i})", "({f} / 4)", "abs({f})", "cast({i} as float8)"];
const TRUTH: &[&str] = &[
    "({y} {=} {y})",
    "({y} {=} {y})",
    "({y} {=} {v})",
    "({y} {=} {v})",
    "({i} {=} {d})",
    "({i} {=} {f})",
    "({y} {=} null)",
    "({b} and {b})",
    "({b} and {b})",
    "({b} or {b})",
    "({b} or {b})",
    "(({c} = 1 and {b}) or ({c} = 1 and {b}))",
    "({b} or null)",
    "(not {b})",
    "({y} is null)",
    "({y} is not null)",
    "({y} is not null)",
    "({b} is true)",
    "({b} is not false)",
    "({y} is distinct from {y})",
    "({y} is not distinct from {y})",
    "({y} between {y} and {y})",
    "({y} in ({v}, {y}))",
    "({y} in ({v}, {v}, {v}, null))",
    "({y} not in ({v}, {v}, {v}))",
    "({t} like 'a%')",
    "({t} not like '%a%b%')",
    "({t} ilike '_')",
    "({t} like (left({t}, 99) || '%'))",
    "starts_with({t}, {t})",
    "regexp_matches({t}, '^a|b$')",
    "({D} < date '2024-03-01' - interval '1' day)",
    "({c} <> 0 and 6 % nullif({c}, 0) = 0)",
    "({c} = 0 or 6 % ‹{c}›«nullif({c}, 0)» = 0)",
];
pub(super) const COMPARISONS: &[&str] = &["=", "=", "<>", "<", "<=", ">", ">="];

/// Makes one query.
pub(super) struct Generator {
    pub(super) choices: Choices,
    pub(super) dialect: Dialect,
    /// The rows of each table.
    pub(super) sizes: Vec<usize>,
    /// How many more queries it may hold.
    pub(super) queries: usize,
    /// The names that it has given.
    pub(super) names: usize,
    /// The queries of `with` that can be read.
    pub(super) named: Vec<Relation>,
}

/// A query or a table.
#[derive(Clone)]
pub(super) struct Relation {
    pub(super) text: String,
    pub(super) columns: Vec<(String, Kind)>,
    /// It has no more rows than this.
    pub(super) most: usize,
}

impl Generator {
    pub(super) fn kind(&mut self) -> Kind {
        self.choices.pick(&KINDS)
    }

    /// A chance of something that only the queries for PostgreSQL have.
    pub(super) fn for_postgres(&mut self, percent: usize) -> bool {
        self.dialect == Dialect::Postgres && self.choices.chance(percent)
    }

    /// This template, or for PostgreSQL sometimes one of its own.
    pub(super) fn or_own(&mut self, template: &'static str, own: &[&'static str]) -> &'static str {
        let percent = if postgres::lacks(template) { 100 } else { 35 };
        if self.for_postgres(percent) { self.choices.pick(own) } else { template }
    }

    /// An expression without subqueries that nests at most so many operations.
    pub(super) fn scalar(&mut self, kind: Kind, scope: &Scope, depth: usize) -> String {
        if depth == 0 || !self.choices.chance(if kind == Kind::Truth { 90 } else { 40 }) {
            return self.leaf(kind, scope);
        }
        let templates = match kind {
            _ if self.choices.chance(if kind == Kind::Truth { 5 } else { 30 }) => ANY,
            Kind::Int => INT,
            Kind::Decimal => DECIMAL,
            Kind::Text => TEXT,
            Kind::Date => DATE,
            Kind::Truth => TRUTH,
            Kind::Float | Kind::Rounded => FLOAT,
        };
        let template = self.choices.pick(templates);
        let template = self.or_own(template, postgres::scalars(kind));
        self.fill(template, kind, scope, depth - 1)
    }

    pub(super) fn fill(
        &mut self,
        template: &str,
        kind: Kind,
        scope: &Scope,
        depth: usize,
    ) -> String {
        let (mut any, mut repeated) = (None, None);
        let mut parts = template.split(['{', '}']);
        let mut text = parts.next().unwrap_or_default().to_owned();
        while let (Some(hole), Some(after)) = (parts.next(), parts.next()) {
            if let Some(fillings) = postgres::fillings(hole) {
                let filling = self.choices.pick(fillings);
                text += &(self.fill(filling, kind, scope, 0) + after);
                continue;
            }
            text += &match hole {
                "=" => self.choices.pick(COMPARISONS).to_owned(),
                "c" => repeated.get_or_insert_with(|| self.leaf(Kind::Int, scope)).clone(),
                "v" => {
                    let kind = *any.get_or_insert_with(|| self.kind());
                    self.literal(kind)
                }
                _ => {
                    let kind = match hole {
                        "i" => Kind::Int,
                        "d" => Kind::Decimal,
                        "t" => Kind::Text,
                        "D" => Kind::Date,
                        "b" => Kind::Truth,
                        "f" => Kind::Float,
                        "y" => *any.get_or_insert_with(|| self.kind()),
                        _ => kind,
                    };
                    self.scalar(kind, scope, depth)
                }
            };
            text += after;
        }
        text
    }

    fn leaf(&mut self, kind: Kind, scope: &Scope) -> String {
        let is_outer = !scope.outer.is_empty() && self.choices.chance(15);
        let value = self.value(kind, if is_outer { &scope.outer } else { &scope.own });
        match value {
            Some(value) if !self.choices.chance(12) => value,
            _ if self.choices.chance(8) => format!("cast(null as {})", kind.sql()),
            _ => self.literal(kind),
        }
    }

    /// One of the values of a kind, if there is any.
    pub(super) fn value(&mut self, kind: Kind, values: &[Value]) -> Option<String> {
        let fitting: Vec<_> = values.iter().filter(|value| value.kind == kind).collect();
        (!fitting.is_empty()).then(|| self.choices.pick(&fitting).text.clone())
    }

    pub(super) fn literal(&mut self, kind: Kind) -> String {
        let value = self.choices.pick(kind.values());
        match kind {
            Kind::Text => format!("'{value}'"),
            Kind::Date => format!("date '{value}'"),
            Kind::Float | Kind::Rounded => format!("cast({value} as float8)"),
            _ if value.starts_with('-') => format!("({value})"),
            _ => value.to_owned(),
        }
    }

    /// A comparison of a value of each side, mostly an equation.
    pub(super) fn link(&mut self, left: &[Value], right: &[Value]) -> String {
        let kind = self.kind();
        let mut sides = [left, right].map(|side| {
            let depth = usize::from(self.choices.chance(20));
            self.scalar(kind, &Scope::of(side), depth)
        });
        sides.rotate_left(self.choices.below(2));
        let sign = self.choices.pick(&[
            "=",
            "=",
            "=",
            "=",
            "=",
            "=",
            "<",
            ">=",
            "<>",
            "is not distinct from",
        ]);
        format!("({} {sign} {})", sides[0], sides[1])
    }
}
