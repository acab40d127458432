//! Evaluates a table's program over a batch: each node once, in order.

use super::apply::Arguments;
use super::arena::{Full, StringArena};
use super::floats;
use super::function::Function;
use super::kernels::{self, Operand};
use super::program::{Node, NodeId, Op, Program};
use crate::batch::{Batch, Column, NULL, Span, Texts, VALUE, Values};
use crate::instant;
use crate::types::Type;

/// The columns of all nodes for one batch.
pub(crate) struct Evaluation<'a> {
    batch: Batch<'a>,
    program: &'a Program,
    results: Vec<Option<Column>>,
}

impl<'a> Evaluation<'a> {
    /// Evaluates all nodes. Functions can make texts of at most `room` bytes.
    pub(crate) fn new(
        program: &'a Program,
        batch: Batch<'a>,
        mut room: usize,
    ) -> Result<Self, Full> {
        let results = Vec::with_capacity(program.nodes.len());
        let mut evaluation = Self { batch, program, results };
        for (id, node) in program.nodes.iter().enumerate() {
            let column = match &node.op {
                Op::Column(_) => None,
                Op::Number(_) | Op::Text(..) if !program.constants.contains(&id) => None,
                _ => Some(evaluation.evaluate(node, &mut room)?),
            };
            evaluation.results.push(column);
        }
        Ok(evaluation)
    }

    /// The result of an operation on numbers that stand in the expression, if it is a number. The program
    /// has the operands, but need not have the operation.
    pub(crate) fn constant(program: &'a Program, node: &Node) -> Option<i128> {
        let batch = Batch { payload: &[], side: Vec::new(), rows: 1, columns: Vec::new() };
        let mut evaluation = Self { batch, program, results: Vec::new() };
        let column = evaluation.evaluate(node, &mut 0).ok()?;
        match column.values {
            _ if column.state(0) != VALUE => None,
            Values::Numbers(values) => values.first().copied().map(i128::from),
            Values::Wide(values) => values.first().copied(),
            Values::Texts(_) => None,
        }
    }

    /// The batch, with the texts that functions made.
    pub(crate) fn batch(&self) -> &Batch<'a> {
        &self.batch
    }

    /// The column of a node that is a table column, an operation or a marked constant.
    pub(crate) fn column(&self, node: NodeId) -> &Column {
        match self.program.nodes[node].op {
            Op::Column(index) => &self.batch.columns[index],
            _ => self.results[node].as_ref().expect("the program marks the nodes asked for"),
        }
    }

    pub(crate) fn texts(&self) -> Texts<'_> {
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

    /// Computes a function. Its new texts become part of the batch's, and take of the room.
    fn call(
        &mut self,
        function: Function,
        operands: &[NodeId],
        ty: Type,
        room: &mut usize,
    ) -> Result<Column, Full> {
        let arguments = Arguments {
            operands: operands.iter().map(|node| self.operand(*node)).collect(),
            first: self.program.ty(operands[0]).ty,
            rows: self.batch.rows,
            texts: self.texts(),
        };
        let mut arena = StringArena::new(self.texts(), *room);
        let column = arguments.apply(function, ty, &mut arena)?;
        let bytes = arena.into_bytes();
        *room -= bytes.len();
        // Not more than needed, since the room counts on it.
        self.batch.side.reserve_exact(bytes.len());
        self.batch.side.extend_from_slice(&bytes);
        Ok(column)
    }

    fn evaluate(&mut self, node: &Node, room: &mut usize) -> Result<Column, Full> {
        let rows = self.batch.rows;
        Ok(match node.op {
            Op::Call(function, ref operands) => self.call(function, operands, node.ty.ty, room)?,
            Op::Column(index) => self.batch.columns[index].clone(),
            Op::Number(value) => {
                Column { values: Values::repeated(value, rows), states: Vec::new() }
            }
            Op::Text(start, end) => Column {
                values: Values::Texts(vec![self.literal(start, end); rows]),
                states: Vec::new(),
            },
            Op::Null if node.ty.ty.is_text() => {
                Column { values: Values::Texts(vec![(0, 0); rows]), states: vec![NULL; rows] }
            }
            Op::Null => Column { values: Values::repeated(0, rows), states: vec![NULL; rows] },
            Op::Compare(op, l, r) => {
                kernels::compare(op, self.operand(l), self.operand(r), rows, self.texts())
            }
            Op::And(l, r) => kernels::logic(self.operand(l), self.operand(r), rows, 0),
            Op::Or(l, r) => kernels::logic(self.operand(l), self.operand(r), rows, 1),
            Op::Not(inner) => kernels::map(self.operand(inner), rows, |v| 1 - v),
            Op::IsNull(inner) => kernels::is_null(self.operand(inner), rows),
            Op::Arithmetic(op, l, r) if node.ty.ty == Type::Float => {
                floats::arithmetic(op, self.operand(l), self.operand(r), rows)
            }
            Op::Arithmetic(op, l, r) => {
                let scale = |ty: Type| ty.scale().unwrap_or(0);
                // For a quotient: the additional digits that the numerator's mantissa needs.
                let shift = (scale(node.ty.ty) + scale(self.program.ty(r).ty))
                    .saturating_sub(scale(self.program.ty(l).ty));
                kernels::arithmetic(op, self.operand(l), self.operand(r), rows, shift, node.ty.ty)
            }
            Op::Rescale(inner, factor) => {
                kernels::rescale(self.operand(inner), rows, factor, node.ty.ty)
            }
            Op::Align(inner, factor) => kernels::align(self.operand(inner), rows, factor),
            Op::Float(inner) => {
                let scale = self.program.ty(inner).ty.scale().unwrap_or(0);
                floats::from_numbers(self.operand(inner), rows, scale)
            }
            Op::DatePart(part, inner) => kernels::date_part(part, self.operand(inner), rows),
            Op::DateOf(inner) => {
                kernels::map(self.operand(inner), rows, |time| instant::parts(time).0)
            }
            Op::TimeOf(inner) => {
                kernels::map(self.operand(inner), rows, |time| instant::parts(time).1)
            }
            Op::Coalesce(l, r) => kernels::coalesce(self.operand(l), self.operand(r), rows),
        })
    }
}
