//! Chooses what an operator between two values computes.

use cortado_types::Type::{self, Array, Json};
use cortado_types::{Choice, SqlState};
use sqlparser::ast::{BinaryOperator, Expr};

use super::{Compiled, Compiler, conditions, rows};
use crate::error::CompileError;
use crate::function::Function;
use crate::program::{Arithmetic, NodeId, Op};

impl Compiler<'_> {
    pub(super) fn binary(&mut self, left: &Expr, op: &BinaryOperator, right: &Expr) -> Compiled {
        if let Some(shifted) = self.shifted(left, op, right)? {
            return Ok(shifted);
        }
        use BinaryOperator as Sign;
        match op {
            Sign::And | Sign::Or => {
                let (l, r) = (self.truth(left)?, self.truth(right)?);
                Ok(self.logic(if *op == Sign::And { Op::And(l, r) } else { Op::Or(l, r) }))
            }
            Sign::Plus => self.calculation(Arithmetic::Add, left, right),
            Sign::Minus => self.calculation(Arithmetic::Subtract, left, right),
            Sign::Multiply => self.calculation(Arithmetic::Multiply, left, right),
            Sign::Divide => self.calculation(Arithmetic::Divide, left, right),
            Sign::Modulo => self.calculation(Arithmetic::Remainder, left, right),
            Sign::DuckIntegerDivide => self.quotient("//", [left, right]),
            Sign::PGRegexMatch
            | Sign::PGRegexIMatch
            | Sign::PGRegexNotMatch
            | Sign::PGRegexNotIMatch => self.regex_operator(left, op, right),
            Sign::PGLikeMatch
            | Sign::PGILikeMatch
            | Sign::PGNotLikeMatch
            | Sign::PGNotILikeMatch
                if self.program.is_corrected() =>
            {
                let any_case = matches!(op, Sign::PGILikeMatch | Sign::PGNotILikeMatch);
                let is_negated = matches!(op, Sign::PGNotLikeMatch | Sign::PGNotILikeMatch);
                self.like(left, right, None, any_case).map(|like| self.negate_if(is_negated, like))
            }
            Sign::Overlaps => self.overlaps([left, right]),
            Sign::BitwiseXor => self.raised(left, right),
            _ => {
                let comparison = conditions::comparison_of(op);
                if let Some(comparison) = comparison.filter(|_| rows::row_fields(left).is_some()) {
                    return self.compare_rows(comparison, left, right);
                }
                let (l, r) = (self.expression(left)?, self.expression(right)?);
                match comparison {
                    Some(comparison) => self.compare(comparison, l, r),
                    None => self.operator(&op.to_string(), l, r),
                }
            }
        }
    }

    pub(crate) fn calculation(&mut self, op: Arithmetic, left: &Expr, right: &Expr) -> Compiled {
        let (l, r) = (self.expression(left)?, self.expression(right)?);
        if (op, self.ty(l)) == (Arithmetic::Subtract, Type::Json) {
            return self.operator("-", l, r);
        }
        let is_time = |ty: Type| ty.is_timestamp() || matches!(ty, Type::Time | Type::Interval);
        if is_time(self.ty(l)) || is_time(self.ty(r)) {
            return self.arithmetic(op, l, r);
        }
        let (l, r) = (self.infer_number(l, r), self.infer_number(r, l));
        let both = [self.adapt(l, Type::Int), self.adapt(r, Type::Int)];
        if op == Arithmetic::Divide
            && both.map(|node| self.ty(node)) == [Type::Int; 2]
            && self.program.has(Choice::WholeDivision)
        {
            if self.program.remarks.settings.refuses_division {
                let message = format!(
                    "{left} / {right} divides integers, which would drop the fraction. To keep it, write \
                     ({left})::numeric / {right}; to drop it, div({left}, {right}), or SET integer_division = 'truncate'"
                );
                return Err(CompileError::coded(SqlState::AMBIGUOUS_FUNCTION, message));
            }
            return Ok(self.call(Function::Quotient, Type::Int, &both, true));
        }
        self.arithmetic(op, l, r)
    }

    fn operator(&mut self, sign: &str, l: NodeId, r: NodeId) -> Compiled {
        let types = [self.ty(l), self.ty(r)];
        let is_place = types[1].is_number();
        let name = match (sign, types) {
            ("<@", _) => return self.operator("@>", r, l),
            ("->", _) if is_place => "jsonb_array_element",
            ("->>", _) if is_place => "jsonb_array_element_text",
            ("->", _) => "jsonb_object_field",
            ("->>", _) => "jsonb_object_field_text",
            ("#>", _) => "jsonb_at_path",
            ("#>>", _) => "jsonb_at_path_text",
            ("#-", _) => "jsonb_delete_path",
            ("?", _) => "jsonb_exists",
            ("?|", _) => "jsonb_exists_any",
            ("?&", _) => "jsonb_exists_all",
            ("-", [Json, Array(_)]) => "jsonb_delete_all",
            ("-", [Json, _]) if is_place => "jsonb_delete_item",
            ("-", [Json, _]) => "jsonb_delete",
            ("@>", [Array(_), _] | [_, Array(_)]) => "array_has_all",
            ("@>", _) => "jsonb_contains",
            ("&&", _) => "array_has_any",
            ("&", _) => "int8and",
            ("|", _) => "int8or",
            ("<<", _) => "int8shl",
            (">>", _) => "int8shr",
            _ => {
                return Err(format!(
                    "operator '{sign}' is not supported; docs/reference/functions.md lists all operators"
                ).into());
            }
        };
        self.invoke_as(sign, name, &[l, r])
    }

    /// Compiles `a || b || …`. Texts that follow each other are joined at once.
    pub(super) fn concatenation(&mut self, expr: &Expr) -> Compiled {
        let (mut operands, mut first) = (Vec::new(), expr);
        while let Expr::BinaryOp { left, op: BinaryOperator::StringConcat, right } = first {
            operands.push(&**right);
            first = left;
        }
        if !self.program.is_corrected() {
            // The first language joins only texts.
            operands.push(first);
            let texts = operands.iter().rev().map(|operand| self.any_as_text(operand));
            return texts.collect::<Result<Vec<_>, _>>().map(|texts| self.one_text(&texts));
        }
        let mut run = vec![self.expression(first)?];
        let mut before = self.own_type(first, run[0]);
        for operand in operands.into_iter().rev() {
            let next = self.expression(operand)?;
            match joiner(before, self.own_type(operand, next)) {
                Some(name) => {
                    let left = self.one_value(&run)?;
                    run = vec![self.invoke_as("||", name, &[left, next])?];
                }
                None => run.push(next),
            }
            before = Some(if let [only] = run[..] { self.ty(only) } else { Type::Text });
        }
        self.one_value(&run)
    }

    /// `None` for a literal without a cast.
    fn own_type(&self, expr: &Expr, node: NodeId) -> Option<Type> {
        (!(matches!(expr, Expr::Value(_)) && self.is_untyped(node))).then(|| self.ty(node))
    }

    fn one_value(&mut self, run: &[NodeId]) -> Compiled {
        if let [only] = run {
            return Ok(*only);
        }
        let texts = run.iter().map(|node| self.convert(*node, Type::Text));
        texts.collect::<Result<Vec<_>, _>>().map(|texts| self.one_text(&texts))
    }

    /// What `to_jsonb` gives.
    pub fn json_of(&mut self, node: NodeId) -> Compiled {
        if self.ty(node) == Json { Ok(node) } else { self.invoke("to_jsonb", &[node]) }
    }
}

/// The function that joins two values, unless both become texts.
fn joiner(left: Option<Type>, right: Option<Type>) -> Option<&'static str> {
    Some(match (left, right) {
        (Some(Array(_)), Some(Array(_)) | None) | (None, Some(Array(_))) => "array_cat",
        (Some(Array(_)), _) => "array_append",
        (_, Some(Array(_))) => "array_prepend",
        (Some(Json), Some(Json) | None) | (None, Some(Json)) => "jsonb_concat",
        _ => return None,
    })
}
