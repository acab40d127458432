//! The window of a view: a key that follows from the time of an event by a chain of monotone functions.
//!
//! A function in a time zone is monotone only between two changes of the clocks. So its least value from some time on is
//! the one at that time, or at one of the next changes.
//!
//! Sliding windows get a state each, instead of sharing panes. So every row is read in the same way.

use std::rc::Rc;

use cortado_exec::chunk::{Chunk, Vector};
use cortado_exec::operators::expressions::Expressions;
use cortado_exec::operators::project::project;
use cortado_expr::{DatePart, Function, NodeId, Op, Unit};
use cortado_logical::{ColumnId, Relation, Scalars};
use cortado_types::calendar::NANOS_PER_DAY;
use cortado_types::instant;
use cortado_types::wire::Cell;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

const DAY: i128 = NANOS_PER_DAY as i128;
/// No change of the clocks has moved them further.
const CHANGE: SignedDuration = SignedDuration::from_hours(48);

/// The key of a view that follows monotonically from the time of an event.
#[derive(Debug)]
pub(super) struct Window {
    /// From the key down to the time.
    steps: Vec<Step>,
    /// About how many nanoseconds it lasts.
    pub(super) width: i128,
}

/// A function of the chain.
#[derive(Debug)]
struct Step {
    /// Its values for one input. A sliding window has several.
    values: Expressions,
    zone: Option<TimeZone>,
    /// Whether its input is a time of that zone.
    is_local: bool,
}

/// The times on one side of a bound, with the bound.
#[derive(Clone, Copy)]
enum Times {
    From,
    Until,
}

impl Window {
    /// The window that a key over these rows is, if it is one.
    pub(super) fn of(
        mut node: NodeId,
        time: ColumnId,
        rows: &Relation,
        scalars: &mut Scalars,
    ) -> Option<Self> {
        let mut window = Self { steps: Vec::new(), width: 0 };
        loop {
            let [only] = values_of(node, rows, scalars)[..] else { return None };
            if scalars.as_column(only) == Some(time) {
                return Some(window);
            }
            window.width = window.width.max(width_of(scalars.op(only))?);
            window.steps.push(Step::of(only, rows, scalars)?);
            node = *scalars.op(only).operands().first()?;
        }
    }

    /// No event at or after this time has a lesser window.
    pub(super) fn least_from(&self, unix_ms: i64) -> i64 {
        self.bound(unix_ms, Times::From)
    }

    /// No event before this time has a greater window.
    pub(super) fn greatest_before(&self, unix_ms: i64) -> i64 {
        self.bound(unix_ms, Times::Until)
    }

    fn bound(&self, unix_ms: i64, times: Times) -> i64 {
        // A step fails only within a century of the first or the last year.
        let beyond = |time: i64| if time < 0 { i64::MIN } else { i64::MAX };
        let Some(time) = instant::from_unix_ms(unix_ms) else { return beyond(unix_ms) };
        let time = time - i64::from(matches!(times, Times::Until));
        if !instant::is_day(instant::parts(time).0) {
            return i64::MIN;
        }
        self.steps
            .iter()
            .try_rfold(time, |time, step| step.bound(time, times).ok_or(time))
            .unwrap_or_else(beyond)
    }
}

impl Step {
    /// A call as a function of its first operand. A second one has to be known.
    fn of(call: NodeId, rows: &Relation, scalars: &mut Scalars) -> Option<Self> {
        let operands = scalars.op(call).operands();
        let input = scalars.declare("time", scalars.ty(operands[0]));
        let read = scalars.read(input);
        let call =
            scalars.program.with_replaced(call, |node| (node == operands[0]).then_some(read));
        let (mut calls, mut zone) = (vec![call], None);
        if let Some(&second) = operands.get(1) {
            calls.clear();
            for value in values_of(second, rows, scalars) {
                match scalars.program.literal(value)? {
                    Cell::Text(name) => {
                        zone = Some(TimeZone::get(str::from_utf8(name).ok()?).ok()?)
                    }
                    Cell::Number(origin) if origin % 1_000 == 0 => {}
                    Cell::Number(_) => return None,
                }
                calls.push(
                    scalars.program.with_replaced(call, |node| (node == second).then_some(value)),
                );
            }
        }
        let is_local = matches!(scalars.op(call), Op::Call(Function::FromZone, _));
        Some(Self { values: Expressions::new(scalars, &calls, &[input])?, zone, is_local })
    }

    /// The least value from a bound on, or the greatest one up to it.
    fn bound(&self, bound: i64, times: Times) -> Option<i64> {
        let mut inputs = self.changes(bound, times).unwrap_or_default();
        inputs.push(bound);
        let (inputs, mut values) = (
            Chunk { rows: inputs.len(), vectors: vec![Rc::new(Vector::numbers(inputs))] },
            Vec::<i64>::new(),
        );
        let mut collect = |chunk: Chunk| {
            values.extend(chunk.vectors.iter().filter_map(|vector| vector.plain()).flatten());
            Ok(())
        };
        project((&[], &self.values), &inputs, &mut collect).ok()?;
        match times {
            Times::From => values.into_iter().min(),
            Times::Until => values.into_iter().max(),
        }
    }

    /// The changes of the clocks soon after a bound, or the last moments before those that have just been.
    fn changes(&self, bound: i64, times: Times) -> Option<Vec<i64>> {
        let (zone, (day, _)) = (self.zone.as_ref()?, instant::parts(bound));
        let midnight = Timestamp::from_second(day * 86_400).ok()?;
        let changes = zone.following(midnight.checked_sub(CHANGE).ok()?).filter_map(|change| {
            let offset = if self.is_local { change.offset().seconds() } else { 0 };
            change.timestamp().checked_add(SignedDuration::from_secs(offset.into())).ok()
        });
        let changes = changes.take_while(|at| at.duration_since(midnight) <= 2 * CHANGE);
        let changes = changes.filter_map(|at| instant::from_nanos(at.as_nanosecond()));
        Some(match times {
            Times::From => changes.filter(|at| *at > bound).collect(),
            Times::Until => changes.filter(|at| *at <= bound).map(|at| at - 1).collect(),
        })
    }
}

/// About for how many nanoseconds a function keeps its value; `None` if it is no function of a window.
fn width_of(op: &Op) -> Option<i128> {
    let usual = |nanos: i128| (nanos % 1_000 == 0 && nanos.abs() <= 36_600 * DAY).then_some(nanos);
    Some(match *op {
        Op::Call(
            Function::Midnight | Function::InZone | Function::FromZone | Function::Relabel,
            _,
        ) => 0,
        // Months are not monotone: several days become the last of February.
        Op::Call(Function::Shift(by), _) if by.months == 0 => {
            usual(i128::from(by.days) * DAY + by.nanos).map(|_| 0)?
        }
        Op::Call(Function::Bin(width), _) => usual(width)?,
        Op::Call(Function::Truncate(unit) | Function::TruncateIn(unit), _) => unit.nanos(),
        Op::DateOf(_) => DAY,
        Op::DatePart(DatePart::YearMonth, _) => Unit::Month.nanos(),
        Op::DatePart(DatePart::YearHalf, _) => Unit::Year.nanos() / 2,
        Op::DatePart(DatePart::Year | DatePart::IsoYear, _) => Unit::Year.nanos(),
        _ => return None,
    })
}

/// What a node stands for: the expression of a projected column, those of a column of `VALUES`, or else itself.
fn values_of(node: NodeId, rows: &Relation, scalars: &Scalars) -> Vec<NodeId> {
    let (column, mut open) = (scalars.as_column(node), vec![rows]);
    while let Some(relation) = open.pop() {
        if let Relation::Project { input, columns } = relation
            && let Some((_, below)) = columns.iter().find(|(id, _)| Some(*id) == column)
        {
            return values_of(*below, input, scalars);
        }
        if let Relation::Values { columns, rows } = relation
            && let Some(at) = columns.iter().position(|id| Some(*id) == column)
        {
            return rows.iter().map(|row| row[at]).collect();
        }
        open.extend(relation.inputs());
    }
    vec![node]
}
