//! Aggregates: the table of them, and calls such as `sum(x)`, `count(*)` or `first(x order by y)`.

pub mod packed;

use cortado_types::{ColumnType, Type};
use serde::{Deserialize, Serialize};
use sqlparser::ast::{
    DuplicateTreatment, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgumentClause,
    FunctionArguments, OrderByExpr, OrderBySort,
};

use crate::call::plain_arguments;
use crate::compile::Compiler;
use crate::error::CompileError;
use crate::parse::parse_sql;
use crate::program::{NodeId, average_type};

/// The aggregates over the rows of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AggregateKind {
    Count,
    CountDistinct,
    Sum,
    Min,
    Max,
    /// With a fixed scale.
    Average,
    /// An average that keeps the digits of a quotient.
    Quotient,
    /// An average that is rounded as PostgreSQL rounds a quotient.
    Mean,
    Variance,
    VariancePop,
    Deviation,
    DeviationPop,
    First,
    Last,
    /// The bytes of an array, made of [entries](packed) in their order.
    List,
    /// Of [pairs](packed) of floats.
    Paired(Statistic),
}

/// How `y` depends on `x`, in pairs `(y, x)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Statistic {
    Correlation,
    /// The square of the correlation.
    Determination,
    Covariance,
    CovariancePop,
    /// Of the line with the least squares.
    Slope,
    Intercept,
    MeanX,
    MeanY,
    /// The sums of the squares, and of the products, of the distances from the means.
    SquaresX,
    SquaresY,
    Products,
}

/// What is kept of a group's values, beside their number. Merging is commutative and associative.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Nothing,
    Sum,
    Least,
    Greatest,
    /// The value of the first row by an order, with its place in the order.
    First,
    Last,
    /// The sum of the values and that of their squares.
    Moments,
    /// All different values.
    Distinct,
    /// All values.
    List,
    /// The moments of both sides of pairs, and the sum of their products.
    Pairs,
}

/// How the result follows from a group's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The number of values that are not null, or of rows, or of different values.
    Count,
    /// The state itself.
    State,
    /// The state divided by the number of values, once, rounded half to even.
    Mean,
    /// The variance or standard deviation, as the nearest float.
    Spread(Spread),
    /// The nearest float, or null if the pairs have no such statistic.
    Paired(Statistic),
}

/// How far values are spread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spread {
    /// Whether the values are a sample, so that `n - 1` divides instead of `n`.
    pub sample: bool,
    /// Whether it is the standard deviation: the square root of the variance.
    pub root: bool,
}

/// The properties of an aggregate.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// Its name in plans.
    pub name: &'static str,
    /// Whether it accepts numbers only.
    pub numbers_only: bool,
    pub state: State,
    pub outcome: Outcome,
}

impl AggregateKind {
    /// The aggregates of TOML plans.
    pub const ALL: [Self; 12] = [
        Self::Sum,
        Self::Count,
        Self::CountDistinct,
        Self::Min,
        Self::Max,
        Self::Average,
        Self::Variance,
        Self::VariancePop,
        Self::Deviation,
        Self::DeviationPop,
        Self::First,
        Self::Last,
    ];

    /// The table of aggregates. A new aggregate is a new line here; it may need a new state or
    /// outcome.
    pub fn rule(self) -> Rule {
        let rule = |name, numbers_only, state, outcome| Rule { name, numbers_only, state, outcome };
        let spread = |name, sample, root| {
            rule(name, true, State::Moments, Outcome::Spread(Spread { sample, root }))
        };
        match self {
            Self::Count => rule("count", false, State::Nothing, Outcome::Count),
            Self::CountDistinct => rule("count distinct", false, State::Distinct, Outcome::Count),
            Self::Sum => rule("sum", true, State::Sum, Outcome::State),
            Self::Min => rule("min", false, State::Least, Outcome::State),
            Self::Max => rule("max", false, State::Greatest, Outcome::State),
            Self::Average | Self::Quotient | Self::Mean => {
                rule("avg", true, State::Sum, Outcome::Mean)
            }
            Self::Variance => spread("variance", true, false),
            Self::VariancePop => spread("var_pop", false, false),
            Self::Deviation => spread("stddev", true, true),
            Self::DeviationPop => spread("stddev_pop", false, true),
            Self::First => rule("first", false, State::First, Outcome::State),
            Self::Last => rule("last", false, State::Last, Outcome::State),
            Self::List => rule("list", false, State::List, Outcome::State),
            Self::Paired(statistic) => {
                rule("regression", false, State::Pairs, Outcome::Paired(statistic))
            }
        }
    }

    /// The aggregate of this name.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.rule().name == name)
    }

    /// Whether it takes an order.
    pub fn is_ordered(self) -> bool {
        matches!(self.rule().state, State::First | State::Last)
    }

    /// The names of all aggregates, for error messages.
    fn names() -> String {
        let names: Vec<_> = Self::ALL.iter().map(|kind| kind.rule().name).collect();
        let (last, others) = names.split_last().expect("there are some");
        format!("{} or {last}", others.join(", "))
    }
}

/// An aggregate of a pipeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aggregate {
    pub kind: AggregateKind,
    /// The argument; `None` for `count(*)`.
    pub arg: Option<NodeId>,
    /// What orders the rows for `first` and `last`.
    pub order: Option<RowOrder>,
    /// The type of the argument.
    pub input: ColumnType,
    /// The type of the result.
    pub output: ColumnType,
    /// If it takes only some values of a group. Only views have that; a query finds them by sorting its rows.
    pub selection: Option<Selection>,
}

/// The values of a group that an aggregate takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Selection {
    /// Each different value, once.
    Distinct,
    /// One value.
    At(Rank),
}

/// A place among the sorted values of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rank {
    /// The numerator and the denominator of a number from 0 to 1.
    pub fraction: (u128, u128),
    pub nearest: Nearest,
    pub descending: bool,
    /// Whether equal values count as one.
    pub is_distinct: bool,
}

/// Which value stands for a fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Nearest {
    /// The first value that completes this share of all.
    Covering,
    /// The value at or before this share of the way from the first value to the last.
    Before,
    /// The value at or behind it.
    Behind,
}

/// An order of a group's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowOrder {
    pub node: NodeId,
    pub ty: ColumnType,
    pub descending: bool,
}

impl Aggregate {
    /// An aggregate of a value; what it is applied to determines the type of its result.
    pub fn new(
        kind: AggregateKind,
        arg: NodeId,
        order: Option<RowOrder>,
        input: ColumnType,
    ) -> Self {
        let (ty, nullable) = match kind.rule().outcome {
            Outcome::Count => (Type::Int, false),
            Outcome::State => (input.ty, input.nullable || order.is_some_and(|o| o.ty.nullable)),
            Outcome::Mean => match average_type(input.ty) {
                Type::Decimal(scale) if kind == AggregateKind::Quotient => {
                    (Type::Quotient(scale), input.nullable)
                }
                Type::Decimal(_) if kind == AggregateKind::Mean => {
                    (Type::Numeric(input.ty.shown_scale().unwrap_or(0)), input.nullable)
                }
                ty => (ty, input.nullable),
            },
            // A sample of one value has no variance.
            Outcome::Spread(spread) => (Type::Float, input.nullable || spread.sample),
            Outcome::Paired(_) => (Type::Float, true),
        };
        let output = ColumnType { ty, nullable };
        Self { kind, arg: Some(arg), order, input, output, selection: None }
    }

    /// The values that it reads.
    pub fn arguments(&self) -> impl Iterator<Item = NodeId> {
        self.arg.into_iter().chain(self.order.map(|order| order.node))
    }
}

/// Compiles an aggregate.
pub fn parse_aggregate(compiler: &mut Compiler<'_>, text: &str) -> Result<Aggregate, CompileError> {
    let expected =
        || format!("'{text}' is no aggregate; expected {} of one value", AggregateKind::names());
    let Expr::Function(mut function) = parse_sql(text)? else { return Err(expected().into()) };
    let name = function.name.to_string().to_ascii_lowercase();
    let mut kind = AggregateKind::named(&name).ok_or_else(expected)?;

    if let FunctionArguments::List(list) = &mut function.args
        && kind == AggregateKind::Count
    {
        if matches!(list.args[..], [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)]) {
            list.args.clear();
            plain_arguments(&function).map_err(|_| expected())?;
            return Ok(Aggregate::count());
        }
        if list.duplicate_treatment == Some(DuplicateTreatment::Distinct) {
            list.duplicate_treatment = None;
            kind = AggregateKind::CountDistinct;
        }
    }
    let order = if kind.is_ordered() { Some(row_order(compiler, &mut function)?) } else { None };
    let args = plain_arguments(&function)?;
    let [arg] = args[..] else { return Err(expected().into()) };
    let node = compiler.value_of(arg)?;
    let input = compiler.program.ty(node);
    let rule = kind.rule();
    if rule.numbers_only && !input.ty.is_number() {
        return Err(format!("'{text}': {:#} can't be added up; expected a number", input.ty).into());
    }
    Ok(Aggregate::new(kind, node, order, input))
}

/// Takes the order out of a call, and compiles it.
fn row_order(
    compiler: &mut Compiler<'_>,
    function: &mut Function,
) -> Result<RowOrder, CompileError> {
    let text = function.to_string();
    let bad =
        || format!("'{text}' needs one order; expected for example 'first(x order by y desc)'");
    let FunctionArguments::List(list) = &mut function.args else { return Err(bad().into()) };
    let Some(FunctionArgumentClause::OrderBy(orders)) = list.clauses.pop() else {
        return Err(bad().into());
    };
    let [OrderByExpr { expr, options, with_fill: None }] = &orders[..] else {
        return Err(bad().into());
    };
    let descending = match (&options.sort, options.nulls_first) {
        (None | Some(OrderBySort::Asc), None) => false,
        (Some(OrderBySort::Desc), None) => true,
        (Some(OrderBySort::Using(_)), _) | (_, Some(_)) => return Err(bad().into()),
    };
    let node = compiler.value_of(expr)?;
    Ok(RowOrder { node, ty: compiler.program.ty(node), descending })
}
