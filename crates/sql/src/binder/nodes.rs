//! Builds the expressions that the binder adds, and gives values one type.

use cortado_expr::{CompileError, Compiled, Compiler, NodeId, Op};
use cortado_logical::{ColumnId, Relation, SortKey};
use cortado_types::{Choice, Type};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::error::{Binding, wrong};
use super::scope::{Column, Rows};

impl Binder<'_> {
    /// For operations on nodes.
    pub(super) fn compiler(&mut self) -> Compiler<'_> {
        Compiler { table: "", columns: &[], program: &mut self.plan.scalars.program, names: None }
    }

    pub(super) fn ty(&self, node: NodeId) -> Type {
        self.plan.scalars.ty(node)
    }

    /// A column without any value is a bare `NULL`, which takes the type of what it meets.
    pub(super) fn read(&mut self, column: ColumnId) -> NodeId {
        if self.nulls.contains(&column) {
            return self.compiler().null(Type::Text);
        }
        self.plan.scalars.read(column)
    }

    pub(super) fn constant(&mut self, value: i128, ty: Type) -> NodeId {
        self.plan.scalars.program.apply(Op::Number(value), ty)
    }

    pub(super) fn logic(&mut self, op: Op) -> NodeId {
        self.plan.scalars.logic(op)
    }

    pub(super) fn negated_if(&mut self, negated: bool, node: NodeId) -> NodeId {
        if negated { self.logic(Op::Not(node)) } else { node }
    }

    /// Whether it is a `NULL` or a text, which takes the type of what it meets.
    pub(super) fn is_literal(&mut self, node: NodeId) -> bool {
        self.compiler().is_untyped(node)
    }

    /// The node, or a null of this type if it is a bare `NULL`.
    pub(super) fn typed(&mut self, node: NodeId, ty: Type) -> NodeId {
        let node = self.compiler().infer(node, ty);
        let is_bare = self.is_literal(node) && *self.plan.scalars.op(node) == Op::Null;
        if is_bare { self.compiler().null(ty) } else { node }
    }

    /// The type that holds all these values.
    pub(super) fn common_type(&mut self, nodes: &[NodeId]) -> Result<Type, CompileError> {
        self.compiler().common_type(nodes)
    }

    pub(super) fn converted(&mut self, node: NodeId, ty: Type) -> Compiled {
        if self.ty(node) == ty { Ok(node) } else { self.compiler().convert(node, ty) }
    }

    /// The same, with an error at this place.
    pub(super) fn converted_at(&mut self, node: NodeId, ty: Type, at: Span) -> Binding<NodeId> {
        self.converted(node, ty).map_err(|why| wrong(why, at))
    }

    /// An average that shows as many digits as the dialect asks for.
    pub(super) fn in_full(&mut self, node: NodeId) -> NodeId {
        let is_short = matches!(self.ty(node), Type::Quotient(..Choice::QUOTIENT_SCALE))
            && self.has(Choice::LongQuotients);
        if is_short {
            self.converted(node, Type::Quotient(Choice::QUOTIENT_SCALE)).unwrap_or(node)
        } else {
            node
        }
    }

    /// The value of a query's column.
    pub(super) fn value_of(&mut self, column: &Column) -> NodeId {
        column.literal.unwrap_or_else(|| self.read(column.id))
    }

    /// The rows of `VALUES` in the order in which they are written. Any other rows stay.
    pub(super) fn number_values(&mut self, rows: &mut Rows, name: &str) {
        if let Relation::Values { columns, rows: values } = &mut rows.relation
            && values.len() > 1
        {
            let id = self.plan.scalars.declare(name, Type::Int);
            columns.push(id);
            (0..).zip(values).for_each(|(number, row)| row.push(self.constant(number, Type::Int)));
            rows.order.push(SortKey::ascending(id));
        }
    }

    /// A new column for these values.
    pub(super) fn column(&mut self, name: String, node: NodeId) -> Column {
        let ty = self.ty(node);
        let id = self.plan.scalars.declare(&name, ty);
        self.plan.scalars.program.remarks.times.extend(ty.is_timestamp().then_some((id, node)));
        Column { name, id, literal: self.is_literal(node).then_some(node) }
    }

    /// The rows with other columns, and without an order.
    pub(super) fn projected(&mut self, rows: Rows, values: Vec<(String, NodeId)>) -> Rows {
        let (mut columns, mut nodes) = (Vec::new(), Vec::new());
        for (name, node) in values {
            let column = self.column(name, node);
            self.set_width(column.id, self.reads_narrow(node));
            let scalars = &mut self.plan.scalars;
            let declared = scalars
                .as_column(node)
                .and_then(|own| scalars.program.remarks.declared.get(&own).copied());
            scalars.program.remarks.declared.extend(declared.map(|own| (column.id, own)));
            nodes.push((column.id, node));
            columns.push(column);
        }
        Rows::new(rows.cut().relation.project(nodes), columns)
    }
}
