//! What the keys, states and columns of a view compute, whatever names, dialect and widths of numbers its plan has.
//! Two views may share the states that mean the same.
//!
//! A guard against a division by zero, or against a failing cast, changes no meaning: it gives the same values for all
//! events that the unguarded query has counted.
//!
//! States and manifests store these hashes, so they must not change between releases.

use std::collections::{BTreeMap, BTreeSet};

use cortado_expr::{Aggregate, Arithmetic, Comparison, Function, NodeId, Op, State};
use cortado_logical::{ColumnId, JoinKind, Relation, Scalars, Table};
use cortado_protocol::content_hash;
use cortado_types::wire::Cell;
use cortado_types::{Item, Numeric, Type};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::bound::Halves;
use super::recast::exact;

/// The rows that a view groups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Population {
    /// The stream and the joined tables, whatever rows these have.
    source: u64,
    conditions: BTreeSet<u64>,
    /// Conditions without which an event fails, or adds nothing to any aggregate.
    implied: BTreeSet<u64>,
}

impl Population {
    /// Whether it has all rows of another one.
    pub(super) fn includes(&self, other: &Self) -> bool {
        let holds =
            |condition| other.conditions.contains(condition) || other.implied.contains(condition);
        self.source == other.source && self.conditions.iter().all(holds)
    }

    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.includes(other) && other.includes(self)
    }

    /// The meaning of an expression over these rows.
    pub(super) fn meaning_of(&self, expression: u64) -> u64 {
        hash("over", [expression, self.source].into_iter().chain(self.conditions.iter().copied()))
    }
}

/// The hashes of a view. All but the population leave out which rows are grouped.
#[derive(Clone, Debug)]
pub(super) struct Meanings {
    pub(super) population: Population,
    /// In the order of the grouping, each with its type, which decides the bytes of a key.
    pub(super) keys: Vec<(u64, Type)>,
    /// The state of each aggregate. A sum and an average have the same one, and so do all percentiles.
    pub(super) states: Vec<u64>,
    pub(super) columns: Vec<u64>,
    pub(super) having: u64,
}

impl Meanings {
    pub(super) fn of(halves: &Halves, scalars: &Scalars, tables: &[Table]) -> Self {
        let (columns, scans) = Default::default();
        let mut reader = Reader { scalars, tables, columns, scans };
        let mut population = reader.relation(&halves.input);
        let (mut keys, mut states, mut groups) = (Vec::new(), Vec::new(), BTreeMap::new());
        for (id, node) in &halves.keys {
            let key = reader.node(*node);
            keys.push((key.hash, scalars.ty(*node)));
            groups.insert(*id, Meaning::plain(key.hash));
        }
        let mut needed = Vec::new();
        for (id, aggregate) in &halves.aggregates {
            let arguments = Vec::from_iter(aggregate.arguments().map(|node| reader.node(node)));
            let state = hash(&state_name(aggregate), arguments.iter().map(|node| node.hash));
            let value = arguments.into_iter().next().filter(|_| skips_nulls(aggregate));
            needed.push(value.map(|value| value.needed).unwrap_or_default());
            let outcome =
                format!("{:?} {}", aggregate.kind.rule().outcome, json!(aggregate.selection));
            let kind = aggregate.selection.map(|_| aggregate.kind.rule().name).unwrap_or_default();
            states.push(state);
            groups.insert(*id, Meaning::plain(hash(&format!("{outcome} {kind}"), [state])));
        }
        let needed = needed.into_iter().reduce(|all, more| &all & &more).unwrap_or_default();
        population.implied = needed.into_iter().map(is_not_zero).collect();
        reader.columns.append(&mut groups);
        let columns = halves.results.iter().map(|node| reader.node(*node).hash).collect();
        let having = hash("having", reader.conditions(&halves.having));
        Self { population, keys, states, columns, having }
    }
}

fn skips_nulls(aggregate: &Aggregate) -> bool {
    use State::{Greatest, Least, Moments, Nothing, Sum};
    matches!(aggregate.kind.rule().state, Nothing | Sum | Least | Greatest | Moments)
}

fn state_name(aggregate: &Aggregate) -> String {
    match aggregate.selection {
        Some(_) => "histogram".to_owned(),
        None => {
            let is_descending = aggregate.order.is_some_and(|order| order.descending);
            format!("{:?} {is_descending}", aggregate.kind.rule().state)
        }
    }
}

fn hash(what: &str, operands: impl IntoIterator<Item = u64>) -> u64 {
    let operands = operands.into_iter().flat_map(u64::to_le_bytes);
    content_hash(&Vec::from_iter(what.bytes().chain([0]).chain(operands)))
}

fn number(value: Numeric) -> u64 {
    hash("number", [content_hash(Item::from(value).bytes())])
}

fn zero() -> u64 {
    number(Numeric::default())
}

fn null() -> u64 {
    hash("null", [])
}

fn comparison(how: Comparison, left: u64, right: u64) -> u64 {
    let unordered = [left.min(right), left.max(right)];
    match how {
        Comparison::Equal => hash("=", unordered),
        Comparison::NotEqual => hash("<>", unordered),
        Comparison::Less => hash("<", [left, right]),
        Comparison::Greater => hash("<", [right, left]),
        Comparison::LessEqual => hash("<=", [left, right]),
        Comparison::GreaterEqual => hash("<=", [right, left]),
    }
}

fn is_zero(value: u64) -> u64 {
    comparison(Comparison::Equal, value, zero())
}

fn is_not_zero(value: u64) -> u64 {
    comparison(Comparison::NotEqual, value, zero())
}

/// The name of a type. Types with the same values and the same bytes share it.
fn type_name(ty: Type) -> String {
    match ty {
        Type::Int => type_name(Type::Decimal(0)),
        Type::LocalTimestamp => type_name(Type::Timestamp),
        Type::Quotient(_) | Type::Numeric(_) => "numeric".to_owned(),
        ty => format!("{ty:?}"),
    }
}

/// An expression.
#[derive(Clone, Debug, Default)]
struct Meaning {
    hash: u64,
    /// It fails if one of these is zero.
    divisors: BTreeSet<u64>,
    /// It has no value if one of these is zero or null.
    needed: BTreeSet<u64>,
    /// If it is `nullif(x, 0)`: the hash of `x`.
    guarded: Option<u64>,
}

impl Meaning {
    fn plain(hash: u64) -> Self {
        Self { hash, ..Self::default() }
    }

    /// `CASE WHEN condition THEN then ELSE other END`.
    fn choice(condition: &Self, then: &Self, other: &Self) -> Self {
        let guards = [(then, other, is_not_zero as fn(u64) -> u64), (other, then, is_zero)];
        for (value, fallback, guard) in guards {
            let mut value = value.clone();
            let protected = value.divisors.iter().copied().find(|d| guard(*d) == condition.hash);
            if let Some(divisor) = protected.filter(|_| fallback.hash == null()) {
                value.divisors.remove(&divisor);
                return value;
            }
        }
        let is_nullif = then.hash == null() && condition.hash == is_zero(other.hash);
        Self {
            hash: hash("if", [condition.hash, then.hash, other.hash]),
            divisors: condition.divisors.clone(),
            guarded: is_nullif.then_some(other.hash),
            ..Self::default()
        }
    }
}

struct Reader<'r> {
    scalars: &'r Scalars,
    tables: &'r [Table],
    columns: BTreeMap<ColumnId, Meaning>,
    /// The number of scans of each table so far.
    scans: BTreeMap<usize, u64>,
}

impl Reader<'_> {
    fn node(&self, root: NodeId) -> Meaning {
        let mut known = BTreeMap::<NodeId, Meaning>::new();
        // The operands of a node come before it.
        for id in self.scalars.program.below([root]) {
            let (op, ty) = (self.scalars.op(id), self.scalars.ty(id));
            let meaning = match (op, self.scalars.program.literal(id)) {
                (Op::Column(column), _) => self.columns.get(column).cloned().unwrap_or_default(),
                (Op::Null, _) => Meaning::plain(null()),
                (_, Some(literal)) => Meaning::plain(literal_hash(literal, ty)),
                _ => self.operation(id, &known),
            };
            known.insert(id, meaning);
        }
        known.remove(&root).unwrap_or_default()
    }

    fn operation(&self, id: NodeId, known: &BTreeMap<NodeId, Meaning>) -> Meaning {
        let (op, nodes) = (self.scalars.op(id), self.scalars.op(id).operands());
        let operands = Vec::from_iter(nodes.iter().map(|node| &known[node]));
        let mut hashes = Vec::from_iter(operands.iter().map(|operand| operand.hash));
        let mut divisors =
            BTreeSet::from_iter(operands.iter().flat_map(|operand| &operand.divisors).copied());
        let mut needed = BTreeSet::new();
        if matches!(op, Op::Arithmetic(..) | Op::Call(Function::Quotient, _)) {
            needed.extend(operands.iter().flat_map(|operand| &operand.needed));
        }
        let mut shape = op.with_operands(|_| 0);
        match (&mut shape, &operands[..]) {
            (_, [only]) if keeps_value(op, self.scalars.ty(nodes[0]), self.scalars.ty(id)) => {
                return (*only).clone();
            }
            (Op::Call(Function::If, _), [condition, then, other]) => {
                return Meaning::choice(condition, then, other);
            }
            (Op::Compare(how, ..), [left, right]) => {
                let hash = comparison(*how, left.hash, right.hash);
                return Meaning { hash, divisors, ..Meaning::default() };
            }
            (
                Op::Arithmetic(Arithmetic::Divide | Arithmetic::Remainder, ..)
                | Op::Call(Function::Quotient, _),
                [_, divisor],
            ) => {
                hashes[1] = divisor.guarded.unwrap_or(divisor.hash);
                divisors.extend(divisor.guarded.is_none().then_some(divisor.hash));
                needed.insert(hashes[1]);
            }
            (Op::Arithmetic(Arithmetic::Add | Arithmetic::Multiply, ..), _) => {
                hashes.sort_unstable()
            }
            (Op::And(..) | Op::Or(..), _) => {
                hashes.sort_unstable();
                divisors.clear();
            }
            (Op::Coalesce(..), [first, _]) => divisors.clone_from(&first.divisors),
            (Op::Call(Function::In, _), [_, ..]) => hashes[1..].sort_unstable(),
            (Op::Call(Function::Cast { lenient, strict, .. }, _), _) => {
                (*lenient, *strict) = (false, false);
            }
            (Op::Call(Function::Like(escape), _), [_, _]) => {
                let pattern = self.text(nodes[1]);
                escape.take_if(|escape| pattern.is_some_and(|text| !text.contains(*escape)));
            }
            (Op::Call(Function::Regex(_), _), [_, _, ..]) => {
                // This flag only says what a dot matches.
                let plain = self.text(nodes[1]).and_then(|pattern| pattern.strip_prefix("(?s)"));
                if let Some(plain) = plain.filter(|pattern| !pattern.contains('.')) {
                    hashes[1] = literal_hash(Cell::Text(plain.as_bytes()), Type::Text);
                }
            }
            _ => {}
        }
        let mut name = json!(shape).to_string();
        if !ignores_widths(op) {
            name.extend(nodes.iter().chain([&id]).map(|node| type_name(self.scalars.ty(*node))));
        }
        Meaning { hash: hash(&name, hashes), divisors, needed, guarded: None }
    }

    fn text(&self, node: NodeId) -> Option<&str> {
        let Cell::Text(text) = self.scalars.program.literal(node)? else { return None };
        str::from_utf8(text).ok()
    }

    /// The operands of all `AND`s in some conditions.
    fn conditions(&self, nodes: &[NodeId]) -> BTreeSet<u64> {
        let (mut open, mut all) = (nodes.to_vec(), BTreeSet::new());
        while let Some(node) = open.pop() {
            match self.scalars.op(node) {
                Op::And(left, right) => open.extend([left, right]),
                _ => _ = all.insert(self.node(node).hash),
            }
        }
        all
    }

    fn relation(&mut self, relation: &Relation) -> Population {
        let of_source = |source| Population { source, ..Population::default() };
        match relation {
            Relation::Stored { table, columns } => of_source(self.scan(*table, columns)),
            Relation::Project { input, columns } => {
                let rows = self.relation(input);
                let computed =
                    Vec::from_iter(columns.iter().map(|(id, node)| (*id, self.node(*node))));
                self.columns.extend(computed);
                rows
            }
            Relation::Filter { input, conditions } => {
                let mut rows = self.relation(input);
                rows.conditions.append(&mut self.conditions(conditions));
                rows
            }
            // Only the optimizer gives a join keys.
            Relation::Join(join) => {
                let (left, right) = (self.relation(&join.left), self.relation(&join.right));
                let mut conditions = self.conditions(&join.conditions);
                let source = match join.kind {
                    JoinKind::Inner => {
                        conditions.extend(left.conditions.into_iter().chain(right.conditions));
                        left.source.wrapping_add(right.source)
                    }
                    kind => {
                        let name =
                            if let JoinKind::Mark(_) = kind { json!("Mark") } else { json!(kind) };
                        let matched = right.meaning_of(hash(
                            "on",
                            std::mem::replace(&mut conditions, left.conditions),
                        ));
                        let source = hash(&name.to_string(), [left.source, matched]);
                        if let JoinKind::Mark(column) = kind {
                            self.define(column, source);
                        }
                        source
                    }
                };
                Population { conditions, ..of_source(source) }
            }
            Relation::Values { columns, rows } => {
                for (at, id) in columns.iter().enumerate() {
                    let values = hash("values", rows.iter().map(|row| self.node(row[at]).hash));
                    self.define(*id, values);
                }
                of_source(hash("rows", [rows.len() as u64]))
            }
            // No view has another operator below its aggregation.
            _ => Population::default(),
        }
    }

    fn scan(&mut self, place: usize, columns: &[(ColumnId, usize)]) -> u64 {
        let (table, scans) = (&self.tables[place], self.scans.entry(place).or_default());
        *scans += 1;
        let source = match table {
            Table::Stored(_) => hash(table.name(), [*scans]),
            _ => hash("events", []),
        };
        let fields = table.fields();
        for (id, field) in columns.iter().map(|(id, at)| (*id, &fields[*at])) {
            let ty = if field.ty.is_number() { String::new() } else { type_name(field.ty) };
            self.define(id, hash(&field.name, [source, hash(&ty, [])]));
        }
        source
    }

    fn define(&mut self, column: ColumnId, hash: u64) {
        self.columns.insert(column, Meaning::plain(hash));
    }
}

fn literal_hash(literal: Cell<'_>, ty: Type) -> u64 {
    exact(literal, ty).map(number).unwrap_or_else(|| {
        let mut bytes = Vec::new();
        literal.put(&mut bytes);
        hash(&type_name(ty), [content_hash(&bytes)])
    })
}

/// Whether an operation only gives its operand another type.
fn keeps_value(op: &Op, from: Type, to: Type) -> bool {
    match op {
        Op::Rescale(..) | Op::Align(..) | Op::Float(_) | Op::Call(Function::Narrow { .. }, _) => {
            true
        }
        Op::Call(Function::Relabel, _) => type_name(from) == type_name(to),
        Op::Call(Function::Cast { .. }, _) if from.is_number() => match to.scale() {
            Some(scale) => from.scale().is_some_and(|from| from <= scale),
            None => to.is_number(),
        },
        _ => false,
    }
}

/// Whether the value of an operation follows from the values of its operands, whatever types hold these.
fn ignores_widths(op: &Op) -> bool {
    use Function::{Absolute, Greatest, In, Least, Quotient, Same, Sign};
    matches!(
        op,
        Op::Arithmetic(..)
            | Op::Coalesce(..)
            | Op::IsNull(_)
            | Op::Call(Absolute | Greatest | In | Least | Quotient | Same | Sign, _)
    )
}
