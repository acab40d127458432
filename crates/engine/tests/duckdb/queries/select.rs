//! Generates queries.
//!
//! In their text, `@a` stands for a table, `‹…›` for what only Cortado gets, and `«…»` for what only its peer gets.

use cortado_types::Dialect;

use super::choices::Choices;
use super::postgres;
use super::scalars::{COMPARISONS, Generator, Relation, Scope, Value};
use super::tables::{COLUMNS, Kind, NAMES, Tables};

/// No join has more rows.
const ROWS: usize = 1_500;
const JOINS: &[&str] =
    &["join", "left join", "join", "left join", "right join", "full join", "cross join"];
const OPERATIONS: &[&str] =
    &["union all", "union", "intersect", "except", "union all", "intersect all", "except all"];

/// A query over these tables, and the choices that made it.
pub(super) fn generate(
    choices: Choices,
    tables: &Tables,
    dialect: Dialect,
) -> (Relation, Vec<u64>) {
    let sizes = tables.0.iter().map(Vec::len).collect();
    let mut generator =
        Generator { choices, dialect, sizes, queries: 0, names: 0, named: Vec::new() };
    generator.queries = generator.choices.below(6);
    let query = generator.statement();
    (query, generator.choices.into_made())
}

/// The text for Cortado or for its peer. `table` spells the name of a table.
pub(super) fn spelled(text: &str, for_peer: bool, table: impl Fn(&str) -> String) -> String {
    let (dropped, kept) =
        if for_peer { (['‹', '›'], ['«', '»']) } else { (['«', '»'], ['‹', '›']) };
    let (mut text, mut depth) = (text.replace(kept, ""), 0);
    text.retain(|c| {
        depth += i32::from(c == dropped[0]) - i32::from(c == dropped[1]);
        depth == 0 && c != dropped[1]
    });
    NAMES.iter().fold(text, |text, name| text.replace(&format!("@{name}"), &table(name)))
}

impl Generator {
    fn statement(&mut self) -> Relation {
        let mut with = Vec::new();
        while self.spend(15) {
            let (kinds, name) = (self.kinds(), self.name("w"));
            let query = self.query(&kinds, &[]);
            with.push(format!("{name} as ({})", query.text));
            self.named.push(Relation { text: name, ..query });
        }
        let mut kinds = self.kinds();
        let exact = kinds.len();
        kinds.extend(self.choices.chance(15).then_some(Kind::Rounded));
        let mut query = self.body(&kinds, &[]);
        if !with.is_empty() {
            query.text = format!("with {} {}", with.join(", "), query.text);
        }
        // The peer is told how Cortado breaks ties.
        let ties = places(kinds.len());
        if self.choices.chance(40) {
            query.text += &format!(" order by {}«, {ties}»", self.order(exact));
        } else if [" limit ", " offset ", "unnest", "jsonb_each", "_series", "recursive"]
            .iter()
            .any(|word| query.text.contains(word))
        {
            // It could have the order of its subquery, or of a function that gives rows.
            query.text += &format!(" order by {ties}");
        } else {
            query.text += &format!("« order by {ties}»");
        }
        if self.choices.chance(20) {
            query.text += self.limit();
        }
        query
    }

    /// Whether there is to be one more query.
    fn spend(&mut self, percent: usize) -> bool {
        let more = self.queries > 0 && self.choices.chance(percent);
        self.queries -= usize::from(more);
        more
    }

    fn name(&mut self, prefix: &str) -> String {
        self.names += 1;
        format!("{prefix}{}", self.names)
    }

    fn kinds(&mut self) -> Vec<Kind> {
        (0..=self.choices.below(4)).map(|_| self.kind()).collect()
    }

    fn order(&mut self, columns: usize) -> String {
        let keys = (0..=self.choices.below(2)).map(|_| {
            let at = self.choices.below(columns);
            let key = if self.choices.chance(50) { format!("c{at}") } else { (at + 1).to_string() };
            self.directed(&key)
        });
        keys.collect::<Vec<_>>().join(", ")
    }

    fn limit(&mut self) -> &'static str {
        self.choices.pick(&[
            " limit 1",
            " limit 3",
            " limit 2 offset 1",
            " offset 2",
            " limit 0",
            " limit 20",
        ])
    }

    /// A query within another one, whose columns it may read.
    fn query(&mut self, kinds: &[Kind], outer: &[Value]) -> Relation {
        let mut query = self.body(kinds, outer);
        if self.choices.chance(12) {
            let (order, limit) = (self.order(kinds.len()), self.limit());
            query.text += &format!(" order by {order}, {}{limit}", places(kinds.len()));
        }
        query
    }

    fn body(&mut self, kinds: &[Kind], outer: &[Value]) -> Relation {
        let mut query = self.select(kinds, outer, false);
        while !kinds.contains(&Kind::Rounded) && self.spend(15) {
            let operation = self.choices.pick(OPERATIONS);
            let other = if self.choices.chance(25) {
                let other = self.query(kinds, outer);
                Relation { text: format!("({})", other.text), ..other }
            } else {
                self.select(kinds, outer, false)
            };
            query.text += &format!(" {operation} {}", other.text);
            query.most += other.most;
        }
        query
    }

    /// With `one_row`, it aggregates all rows.
    fn select(&mut self, kinds: &[Kind], outer: &[Value], one_row: bool) -> Relation {
        let (from, own, most) = self.from(outer);
        let mut scope = Scope { own, outer: outer.to_vec() };
        let mut conditions = Vec::new();
        while conditions.len() < 2
            && !outer.is_empty()
            && !self.choices.chance(25 + 60 * conditions.len())
        {
            conditions.push(self.link(&scope.own, outer));
        }
        while conditions.len() < 3
            && self.choices.chance(if conditions.is_empty() { 50 } else { 20 })
        {
            let condition = self.expression(Kind::Truth, &scope, 55);
            // Most conditions hold for few rows, and an empty result proves little.
            conditions.push(if self.choices.chance(35) {
                format!("({condition} is not true)")
            } else {
                condition
            });
        }
        let mut clauses = clause("where", &conditions, " and ");
        let is_grouped = one_row || self.choices.chance(30);
        let rows = scope.own.clone();
        if is_grouped {
            clauses += &self.grouping(&mut scope, kinds, one_row);
        }
        let (has_windows, mut positional) = (!one_row && self.choices.chance(22), true);
        let mut items = Vec::new();
        for (at, kind) in kinds.iter().copied().enumerate() {
            let item = match kind {
                _ if has_windows && !self.choices.chance(40) => {
                    self.window(kind, &scope.own, &mut positional)
                }
                Kind::Rounded if is_grouped && !has_windows => self.aggregate(kind, &rows),
                Kind::Rounded => self.fill("{d} / nullif({i}, 0)", kind, &scope, 1),
                // Without an aggregate it would have more rows.
                _ if one_row && !self.choices.chance(25) => scope.own[at].text.clone(),
                _ if one_row => format!(
                    "coalesce({}, {})",
                    scope.own[at].text,
                    self.expression(kind, &scope, 15)
                ),
                _ => self.expression(kind, &scope, 15),
            };
            items.push(format!("{item} as c{at}"));
        }
        if has_windows && self.dialect == Dialect::Cortado && self.choices.chance(30) {
            let call = self.window(Kind::Int, &scope.own, &mut positional);
            clauses += &self.fill(&format!(" qualify {call} {{=}} 2"), Kind::Int, &scope, 0);
        }
        let is_exact = !kinds.contains(&Kind::Rounded);
        let distinct = if is_exact && self.choices.chance(12) { "distinct " } else { "" };
        let text = format!("select {distinct}{} from {from}{clauses}", items.join(", "));
        let columns =
            kinds.iter().enumerate().map(|(at, kind)| (format!("c{at}"), *kind)).collect();
        Relation { text, columns, most: most.max(1) }
    }

    /// `group by` and `having`. The scope gets the keys and some aggregates in place of its columns.
    fn grouping(&mut self, scope: &mut Scope, kinds: &[Kind], one_row: bool) -> String {
        let rows = std::mem::take(&mut scope.own);
        for _ in 0..if one_row { 0 } else { self.choices.pick(&[1, 0, 1, 2, 3]) } {
            let key = self.choices.pick(&rows);
            scope.own.push(if self.choices.chance(20) {
                let other = self.scalar(key.kind, &Scope::of(&rows), 1);
                Value { text: format!("nullif({}, {other})", key.text), is_column: false, ..key }
            } else {
                key
            });
        }
        let mut keys: Vec<_> = scope.own.iter().map(|key| key.text.clone()).collect();
        for kind in kinds.iter().copied().filter(|kind| *kind != Kind::Rounded) {
            scope.own.push(Value { text: self.aggregate(kind, &rows), kind, is_column: false });
        }
        if !keys.is_empty() && self.for_postgres(35) {
            let (first, all) = (&keys[0], keys.join(", "));
            scope.own.push(Value {
                text: format!("grouping({all})"),
                kind: Kind::Int,
                is_column: false,
            });
            keys = vec![self.choices.pick(&[
                format!("rollup ({all})"),
                format!("cube ({all})"),
                format!("{first}, rollup ({all})"),
                format!("grouping sets (({all}), ({first}), ())"),
            ])];
        }
        let mut having = Vec::new();
        if self.choices.chance(25) {
            having.push(self.expression(Kind::Truth, scope, 30));
        }
        clause("group by", &keys, ", ") + &clause("having", &having, "")
    }

    /// The text after `from`, its columns, and how many rows it has at most.
    fn from(&mut self, outer: &[Value]) -> (String, Vec<Value>, usize) {
        let (mut text, mut values, mut most) = self.table(outer);
        let with_commas = self.choices.chance(15);
        for joined in 0..3 {
            if !self.choices.chance(if joined == 0 { 45 } else { 30 }) {
                break;
            }
            let (table, right, rows) = self.table(outer);
            if (most + 1) * (rows + 1) > ROWS {
                break;
            }
            most = (most + 1) * (rows + 1);
            let join = if with_commas { "," } else { self.choices.pick(JOINS) };
            text += &format!(" {join} {table}");
            let are_tables =
                joined == 0 && values.len() == COLUMNS.len() && right.len() == COLUMNS.len();
            let left = values.clone();
            values.extend(right.iter().cloned());
            if matches!(join, "," | "cross join") {
                continue;
            }
            if are_tables && self.choices.chance(15) {
                let (name, kind, _) = self.choices.pick(&COLUMNS);
                text += &format!(" using ({name})");
                values.insert(0, Value { text: name.to_owned(), kind, is_column: false });
                break;
            }
            let mut conditions = vec![self.link(&left, &right)];
            if self.choices.chance(15) {
                conditions.push(self.link(&left, &right));
            }
            if self.choices.chance(30) {
                // DuckDB has no subqueries in the conditions of outer joins.
                let subqueries = if join == "join" { 20 } else { 0 };
                conditions.push(self.expression(Kind::Truth, &Scope::of(&values), subqueries));
            }
            let on = conditions.join(if self.choices.chance(12) { " or " } else { " and " });
            text += &format!(" on ({on})");
            if join == "full join" && self.dialect == Dialect::Postgres {
                // PostgreSQL needs an equation of both sides.
                text += &format!(" and ({} is null) = ({} is null)", left[0].text, right[0].text);
            }
        }
        (text, values, most)
    }

    fn table(&mut self, outer: &[Value]) -> (String, Vec<Value>, usize) {
        let name = self.name("r");
        let (relation, list) = if self.spend(20) {
            let (kinds, is_correlated) = (self.kinds(), self.choices.chance(20));
            let query = self.query(&kinds, if is_correlated { outer } else { &[] });
            (Relation { text: format!("({})", query.text), ..query }, "")
        } else if !self.named.is_empty() && !self.choices.chance(40) {
            (self.choices.pick(&self.named), "")
        } else if self.for_postgres(8) {
            let template = self.choices.pick(postgres::TABLES);
            let text = self.fill(template, Kind::Int, &Scope::of(outer), 0);
            let columns = vec![("c0".to_owned(), Kind::Int), ("c1".to_owned(), Kind::Text)];
            (Relation { text, columns, most: postgres::TABLE_ROWS }, "(c0, c1)")
        } else if self.choices.chance(4) {
            let text = self.fill(
                "(values ({i}, {t}), ({i}, null), (null, {t}))",
                Kind::Int,
                &Scope::default(),
                0,
            );
            let columns = vec![("c0".to_owned(), Kind::Int), ("c1".to_owned(), Kind::Text)];
            (Relation { text, columns, most: 3 }, "(c0, c1)")
        } else {
            let at = self.choices.below(NAMES.len());
            let columns = COLUMNS.map(|(name, kind, _)| (name.to_owned(), kind)).to_vec();
            (Relation { text: format!("@{}", NAMES[at]), columns, most: self.sizes[at] }, "")
        };
        let value =
            |(column, kind)| Value { text: format!("{name}.{column}"), kind, is_column: true };
        let values = relation.columns.into_iter().map(value).collect();
        (format!("{} as {name}{list}", relation.text), values, relation.most)
    }

    /// An expression that has a subquery with this chance.
    fn expression(&mut self, kind: Kind, scope: &Scope, percent: usize) -> String {
        if !self.spend(percent) {
            return self.scalar(kind, scope, 2);
        }
        let outer = if self.choices.chance(30) { Vec::new() } else { scope.visible() };
        let subquery =
            if kind == Kind::Truth { self.test(scope, &outer) } else { self.single(kind, &outer) };
        if !self.choices.chance(45) {
            return subquery;
        }
        let other = self.expression(kind, scope, percent);
        match self.choices.below(if kind == Kind::Truth { 7 } else { 3 }) {
            0 => format!("coalesce({subquery}, {other})"),
            1 | 2 => format!(
                "case when {} then {subquery} else {other} end",
                self.expression(Kind::Truth, scope, percent)
            ),
            3 => format!("(not {subquery} and {other})"),
            4 => format!("({subquery} is null)"),
            _ => format!("({subquery} or {other})"),
        }
    }

    /// A subquery with at most one row.
    fn single(&mut self, kind: Kind, outer: &[Value]) -> String {
        if self.choices.chance(25) {
            let query = self.body(&[kind], outer);
            return format!("({} order by {} limit 1)", query.text, self.directed("1"));
        }
        format!("({})", self.select(&[kind], outer, true).text)
    }

    /// A condition about a subquery.
    fn test(&mut self, scope: &Scope, outer: &[Value]) -> String {
        let (kind, not) = (self.kind(), self.choices.pick(&["", "not "]));
        let (value, sign) = (self.scalar(kind, scope, 1), self.choices.pick(COMPARISONS));
        match self.choices.below(7) {
            0 | 1 => format!("({not}exists ({}))", self.query(&[kind], outer).text),
            2 | 3 => format!("({value} {not}in ({}))", self.query(&[kind], outer).text),
            4 | 5 => format!("({value} {sign} {})", self.single(kind, outer)),
            _ => {
                let quantifier = self.choices.pick(&["any", "all"]);
                format!("({value} {sign} {quantifier} ({}))", self.query(&[kind], outer).text)
            }
        }
    }
}

fn clause(keyword: &str, parts: &[String], separator: &str) -> String {
    if parts.is_empty() { String::new() } else { format!(" {keyword} {}", parts.join(separator)) }
}

/// `1, 2, 3`.
fn places(columns: usize) -> String {
    (1..=columns).map(|place| place.to_string()).collect::<Vec<_>>().join(", ")
}
