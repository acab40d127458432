//! Builds nodes from nodes, and copies expressions within a program or into another one. The planner calls it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock};

use cortado_types::{ColumnType, Type};
use memchr::memmem;

use crate::aggregate::{Aggregate, AggregateKind};
use crate::fuel;
use crate::function::Function;
use crate::matcher::Matcher;
use crate::program::{Comparison, Node, NodeId, Op, Program};

/// A node that is being copied.
struct Original {
    node: Node,
    /// All copies share a regular expression, which may take megabytes.
    regex: Option<Arc<OnceLock<Option<Matcher>>>>,
}

impl Op {
    /// The same operation on other operands.
    #[must_use]
    pub fn with_operands(&self, mut other: impl FnMut(NodeId) -> NodeId) -> Self {
        let mut op = self.clone();
        match &mut op {
            Self::Column(_)
            | Self::Number(_)
            | Self::Text(..)
            | Self::Null
            | Self::Parameter(_) => {}
            Self::Not(inner)
            | Self::IsNull(inner)
            | Self::Rescale(inner, _)
            | Self::Align(inner, _)
            | Self::Float(inner)
            | Self::DatePart(_, inner)
            | Self::DateOf(inner)
            | Self::TimeOf(inner) => *inner = other(*inner),
            Self::Compare(_, left, right)
            | Self::And(left, right)
            | Self::Or(left, right)
            | Self::Arithmetic(_, left, right)
            | Self::Coalesce(left, right) => (*left, *right) = (other(*left), other(*right)),
            Self::Call(_, operands) => operands.iter_mut().for_each(|node| *node = other(*node)),
        }
        op
    }

    pub fn operands(&self) -> Vec<NodeId> {
        let mut operands = Vec::new();
        let _ = self.with_operands(|node| {
            operands.push(node);
            node
        });
        operands
    }
}

impl Program {
    /// Adds an operation that has no errors of its own.
    pub fn apply(&mut self, op: Op, ty: Type) -> NodeId {
        let nullable = !matches!(op, Op::Number(_) | Op::Text(..) | Op::IsNull(_));
        self.apply_as(op, ty, nullable)
    }

    /// The same, if the caller knows whether it can be null.
    pub(crate) fn apply_as(&mut self, op: Op, ty: Type, nullable: bool) -> NodeId {
        let fallible = self.passes_errors(&op);
        self.add(op, ColumnType { ty, nullable }, fallible)
    }

    /// Whether an operand can make the operation fail.
    pub(crate) fn passes_errors(&self, op: &Op) -> bool {
        !matches!(op, Op::Call(Function::MayHold, _))
            && op.operands().iter().any(|node| self.nodes[*node].fallible)
    }

    /// A condition that can't fail, and drops only rows that this one drops.
    pub fn may_hold(&mut self, condition: NodeId) -> NodeId {
        self.apply(Op::Call(Function::MayHold, [condition].into()), Type::Bool)
    }

    /// The expression with `part || c` in the place of each `a || b || c`, if `part` is `a || b`.
    pub fn with_part(&mut self, root: NodeId, part: NodeId) -> NodeId {
        let Op::Call(Function::Concat, start) = self.nodes[part].op.clone() else { return root };
        let mut regrouped = BTreeMap::new();
        for id in self.below([root]) {
            if let Op::Call(Function::Concat, all) = &self.nodes[id].op
                && let Some(rest @ [_, ..]) = all.strip_prefix(&*start)
            {
                let op = Op::Call(Function::Concat, [&[part], rest].concat().into());
                regrouped.insert(id, self.apply(op, Type::Text));
            }
        }
        self.with_replaced(root, |id| regrouped.get(&id).copied())
    }

    /// A text or a numeric that stands in an expression. Equal ones are one node: each is at its first place in the
    /// literals, also if it begins before the bytes that were appended for it.
    pub(crate) fn bytes(&mut self, text: &[u8], ty: Type) -> NodeId {
        fuel::spend(self.literals.len() / 512 + text.len() / 32);
        if memmem::find(&self.literals, text).is_none() {
            fuel::spend(text.len() / 2);
            self.literals.extend_from_slice(text);
        }
        let start = memmem::find(&self.literals, text).unwrap_or_default() as u32;
        self.apply(Op::Text(start, start + text.len() as u32), ty)
    }

    /// These nodes and all that they are computed from.
    pub fn below(&self, roots: impl IntoIterator<Item = NodeId>) -> BTreeSet<NodeId> {
        let (mut open, mut found) = (Vec::from_iter(roots), BTreeSet::new());
        while let Some(node) = open.pop() {
            fuel::spend(2);
            if found.insert(node) {
                open.extend(self.nodes[node].op.operands());
            }
        }
        found
    }

    /// The columns that these expressions read.
    pub fn columns_below(
        &self,
        roots: impl IntoIterator<Item = NodeId>,
    ) -> impl Iterator<Item = usize> {
        self.below(roots).into_iter().filter_map(|node| match self.nodes[node].op {
            Op::Column(column) => Some(column),
            _ => None,
        })
    }

    /// The column that a condition compares with a number, and exactly the values that pass.
    pub fn range(&self, condition: NodeId) -> Option<(usize, RangeInclusive<i128>)> {
        let Op::Compare(comparison, left, right) = self.nodes[condition].op else { return None };
        let (column, number, is_left) = match (&self.nodes[left].op, &self.nodes[right].op) {
            (Op::Column(column), Op::Number(number)) => (*column, *number, true),
            (Op::Number(number), Op::Column(column)) => (*column, *number, false),
            _ => return None,
        };
        let gap = i128::from(matches!(comparison, Comparison::Less | Comparison::Greater));
        let is_below = matches!(comparison, Comparison::Less | Comparison::LessEqual) == is_left;
        match comparison {
            Comparison::NotEqual => None,
            Comparison::Equal => Some((column, number..=number)),
            _ if is_below => Some((column, i128::MIN..=number.checked_sub(gap)?)),
            _ => Some((column, number.checked_add(gap)?..=i128::MAX)),
        }
    }

    /// The expression with other nodes of the same types in the place of some columns.
    pub fn substitute(
        &mut self,
        root: NodeId,
        replaced: impl Fn(usize) -> Option<NodeId>,
    ) -> NodeId {
        let columns = self.below([root]).into_iter().filter_map(|id| match self.nodes[id].op {
            Op::Column(column) => Some((id, replaced(column)?)),
            _ => None,
        });
        let columns: BTreeMap<_, _> = columns.collect();
        self.with_replaced(root, |id| columns.get(&id).copied())
    }

    /// The expression with other nodes of the same types in the place of some of its parts.
    pub fn with_replaced(
        &mut self,
        root: NodeId,
        replaced: impl Fn(NodeId) -> Option<NodeId>,
    ) -> NodeId {
        let mut copies = BTreeMap::new();
        for id in self.below([root]) {
            let copy = replaced(id).unwrap_or_else(|| self.add_copy(self.original(id), &copies));
            copies.insert(id, copy);
        }
        copies[&root]
    }

    /// Copies an expression of another program. `column` gives the place here of each column that it reads.
    pub fn import(
        &mut self,
        from: &Self,
        root: NodeId,
        mut column: impl FnMut(usize) -> usize,
    ) -> NodeId {
        if self.newer.is_none() {
            self.newer.clone_from(&from.newer);
        }
        let mut copies = BTreeMap::new();
        for id in from.below([root]) {
            let node = &from.nodes[id];
            let copy = match node.op {
                Op::Column(index) => self.column(column(index), node.ty),
                Op::Text(start, end) => {
                    self.bytes(&from.literals[start as usize..end as usize], node.ty.ty)
                }
                _ => self.add_copy(from.original(id), &copies),
            };
            copies.insert(id, copy);
        }
        copies[&root]
    }

    fn original(&self, id: NodeId) -> Original {
        let node = self.nodes[id].clone();
        let is_regex = matches!(node.op, Op::Call(Function::Regex(_), _));
        Original { node, regex: self.matchers.get(&id).filter(|_| is_regex).cloned() }
    }

    fn add_copy(
        &mut self,
        Original { node, regex }: Original,
        copies: &BTreeMap<NodeId, NodeId>,
    ) -> NodeId {
        fuel::spend(4 + node.op.arity());
        let op = node.op.with_operands(|operand| copies[&operand]);
        let fallible = node.fallible || self.passes_errors(&op);
        let copy = self.add(op, node.ty, fallible);
        self.matchers.extend(regex.map(|regex| (copy, regex)));
        copy
    }
}

impl Aggregate {
    /// `count(*)`.
    pub fn count() -> Self {
        let int = ColumnType { ty: Type::Int, nullable: false };
        Self { arg: None, ..Self::new(AggregateKind::Count, 0, None, int) }
    }

    /// The same aggregate of other nodes, which can be null.
    pub fn over(mut self, mut other: impl FnMut(NodeId) -> NodeId) -> Self {
        (self.arg, self.input.nullable) = (self.arg.map(&mut other), self.arg.is_some());
        if let Some(order) = &mut self.order {
            (order.node, order.ty.nullable) = (other(order.node), true);
        }
        self
    }
}
