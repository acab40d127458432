//! Evaluates a table's program over a batch: each node once, in order.

use cortado_types::batch::{Batch, Column, NULL, Span, Texts, Values};
use cortado_types::{Type, instant, steps};

use crate::arena::{Built, Full, StringArena};
use crate::arguments::Arguments;
use crate::floats;

use crate::kernels::{self, Operand, arithmetic, choices, conditions, dates, numerics};
use crate::program::{NodeId, Op, Program};

/// The columns of all nodes for one batch.
pub struct Evaluation<'a> {
    batch: Batch<'a>,
    pub(super) program: &'a Program,
    results: Vec<Option<Column>>,
}

impl<'a> Evaluation<'a> {
    /// Evaluates all nodes. Functions can make texts of at most `room` bytes.
    pub fn new(program: &'a Program, batch: Batch<'a>, mut room: usize) -> Result<Self, Full> {
        let results = Vec::with_capacity(program.nodes.len());
        let mut evaluation = Self { batch, program, results };
        for (id, node) in program.nodes.iter().enumerate() {
            let column = match &node.op {
                Op::Column(_) => None,
                Op::Number(_) | Op::Text(..) if !program.constants.contains(&id) => None,
                _ => Some(evaluation.evaluate(id, &mut room)?),
            };
            // After an interruption, the column may have any values.
            steps::take(evaluation.batch.rows)?;
            evaluation.results.push(column);
        }
        Ok(evaluation)
    }

    /// The batch, with the texts that functions made.
    pub fn batch(&self) -> &Batch<'a> {
        &self.batch
    }

    /// The column of a node that is a table column, an operation or a marked constant.
    pub fn column(&self, node: NodeId) -> &Column {
        match self.program.nodes[node].op {
            Op::Column(index) => &self.batch.columns[index],
            _ => self.results[node].as_ref().expect("the program marks the nodes asked for"),
        }
    }

    pub fn texts(&self) -> Texts<'_> {
        self.batch.texts()
    }

    fn operand(&self, node: NodeId) -> Operand<'_> {
        match self.program.nodes[node].op {
            Op::Number(value) => Operand::Number(value),
            Op::Text(start, end) => Operand::Text(self.literal(start, end)),
            _ => Operand::Column(self.column(node)),
        }
    }

    /// Literals are the first bytes of the side buffer.
    fn literal(&self, start: u32, end: u32) -> Span {
        let base = self.batch.payload.len() as u32;
        (base + start, base + end)
    }

    pub(super) fn arguments(&self, node: NodeId) -> Arguments<'_> {
        let operands = self.program.nodes[node].op.operands();
        Arguments {
            operands: operands.iter().map(|node| self.operand(*node)).collect(),
            types: operands.iter().map(|node| self.program.ty(*node).ty).collect(),
            gives: self.program.ty(node).ty,
            rows: self.batch.rows,
            texts: self.texts(),
            matcher: self.program.matcher(node),
        }
    }

    /// Computes a node that may make bytes. They become part of the batch's, and take of the room.
    fn call(
        &mut self,
        node: NodeId,
        room: &mut usize,
        compute: impl for<'t> FnOnce(&Arguments<'t>, &mut StringArena<'t>) -> Built,
    ) -> Built {
        let mut arena = StringArena::new(self.texts(), *room);
        let column = compute(&self.arguments(node), &mut arena)?;
        let bytes = arena.into_bytes();
        *room -= bytes.len();
        // Not more than needed, since the room counts on it.
        self.batch.side.reserve_exact(bytes.len());
        self.batch.side.extend_from_slice(&bytes);
        Ok(column)
    }

    fn evaluate(&mut self, id: NodeId, room: &mut usize) -> Built {
        let (node, rows) = (&self.program.nodes[id], self.batch.rows);
        Ok(match node.op {
            Op::Call(function, _) => {
                self.call(id, room, |arguments, arena| arguments.apply(function, arena))?
            }
            Op::Arithmetic(op, ..) if node.ty.ty.is_numeric() => {
                self.call(id, room, |args, arena| numerics::calculate(op, args, arena))?
            }
            Op::Column(_) | Op::Number(_) | Op::Text(..) => self.operand(id).to_column(rows),
            Op::Null if node.ty.ty.is_bytes() => {
                Column { values: Values::Texts(vec![(0, 0); rows]), states: vec![NULL; rows] }
            }
            Op::Null => Column { values: Values::repeated(0, rows), states: vec![NULL; rows] },
            // It has no value, so nothing can be computed.
            Op::Parameter(_) => return Err(Full),
            Op::Compare(op, l, r) => {
                conditions::compare(op, self.operand(l), self.operand(r), rows, self.texts())
            }
            Op::And(l, r) => conditions::logic(self.operand(l), self.operand(r), rows, 0),
            Op::Or(l, r) => conditions::logic(self.operand(l), self.operand(r), rows, 1),
            Op::Not(inner) => kernels::map(self.operand(inner), rows, |v| v ^ 1),
            Op::IsNull(inner) => conditions::is_null(self.operand(inner), rows),
            Op::Arithmetic(op, l, r) if node.ty.ty == Type::Float => {
                floats::arithmetic(op, self.operand(l), self.operand(r), rows)
            }
            Op::Arithmetic(op, l, r) => {
                let scale = |ty: Type| ty.scale().unwrap_or(0);
                // For a quotient: the additional digits that the numerator's mantissa needs.
                let shift = (scale(node.ty.ty) + scale(self.program.ty(r).ty))
                    .saturating_sub(scale(self.program.ty(l).ty));
                arithmetic::calculate(op, self.operand(l), self.operand(r), rows, shift, node.ty.ty)
            }
            Op::Rescale(inner, factor) => {
                arithmetic::rescale(self.operand(inner), rows, factor, node.ty.ty)
            }
            Op::Align(inner, factor) => arithmetic::align(self.operand(inner), rows, factor),
            Op::Float(inner) => {
                let scale = self.program.ty(inner).ty.scale().unwrap_or(0);
                floats::from_numbers(self.operand(inner), rows, scale)
            }
            Op::DatePart(part, inner) => dates::part(part, self.operand(inner), rows),
            Op::DateOf(inner) => {
                kernels::map(self.operand(inner), rows, |time| instant::parts(time).0)
            }
            Op::TimeOf(inner) => {
                kernels::map(self.operand(inner), rows, |time| instant::parts(time).1)
            }
            Op::Coalesce(l, r) => choices::coalesce(self.operand(l), self.operand(r), rows),
        })
    }
}
