//! Compiles casts and typed literals.

use cortado_types::decimal::MAX_DIGITS;
use cortado_types::wire::Cell;
use cortado_types::{Choice, Element, SqlState, Type, calendar};
use sqlparser::ast::{DataType, Expr, TimezoneInfo, TypedString};

use super::choices::is_null;
use super::type_names::{Declared, is_of_rules_1, is_of_rules_2, plain_name};
use super::{Compiled, Compiler};
use crate::error::CompileError;
use crate::function::{Function, Rounding};
use crate::program::{Comparison, NodeId, Op};
use crate::remarks::Correction;

/// The types of casts, for messages.
const TYPES: &str = "bigint, numeric, decimal(DIGITS, SCALE), double, boolean, text, date, timestamp, time, interval, uuid, jsonb, or an array such as text[]";
/// The fractional digits that a `numeric` shows if it is made of a float or a text.
const NUMERIC_SCALE: u8 = 9;
/// What the text of a number with a fraction may have.
const MARKS: &str = ".eE";

impl Compiler<'_> {
    /// Compiles `cast(x as type)`; `lenient` is `try_cast`, which gives null for what can't be
    /// converted.
    pub(crate) fn cast(&mut self, expr: &Expr, to: &DataType, lenient: bool) -> Compiled {
        if let DataType::Interval { fields: None, precision: Some(digits) } = to
            && self.program.has(Choice::Revised)
        {
            let whole =
                self.cast(expr, &DataType::Interval { fields: None, precision: None }, lenient)?;
            let digits = self.integer((*digits).min(6));
            return self.invoke("rounded_interval", &[whole, digits]);
        }
        let (ty, declared) = self.target(to)?;
        let needs_value =
            declared.length().is_some() || (ty.is_numeric() && !self.program.is_corrected());
        if is_null(expr) && !needs_value {
            return Ok(self.null(ty));
        }
        let subject_calls = self.program.remarks.subject_calls;
        let node = match expr {
            Expr::Array(array) => self.array(&array.elem, ty.element())?,
            _ => self.expression(expr)?,
        };
        // A driver looks up the other array types with such a parameter.
        let has_oids = plain_name(to) == "oid[]";
        let node = if has_oids { self.infer(node, Type::Array(Element::Oid)) } else { node };
        if ty == Type::NamedOid {
            return self.named_oid(&plain_name(to), node);
        }
        if plain_name(to) == "regtype[]" && self.ty(node) == Type::Array(Element::Int) {
            return self.invoke("named_types", &[node]);
        }
        if ty == Type::Text && self.is_vector(node) && self.ty(node) != Type::Text {
            return self.vector_text(node);
        }
        if !lenient {
            self.check_literal(node, to, ty)?;
        }
        if !lenient && let Some(subject) = self.converted_subject(node, ty) {
            return Ok(subject);
        }
        let is_of_subject = self.program.remarks.subject_calls > subject_calls;
        let node = match (self.ty(node), ty) {
            (Type::Text, Type::Int) if is_of_subject => self.unless_fractional(node)?,
            (Type::Text, Type::Int) if subject_calls > 0 => self.unless_fractional_subject(node)?,
            _ => node,
        };
        // Both kinds are called `timestamp`.
        if self.ty(node).is_timestamp()
            && *to == DataType::Timestamp(None, TimezoneInfo::None)
            && ty == Type::Timestamp
        {
            return Ok(node);
        }
        let value = self.convert_to(node, ty, declared, lenient)?;
        // A look-up needs its parameters as they are.
        let is_given = self.program.remarks.parameters.contains_key(&node);
        Ok(if is_given { value } else { self.narrowed(value, to, lenient) })
    }

    /// The value of a cast, within the range of the integer type that it names.
    fn narrowed(&mut self, node: NodeId, name: &DataType, lenient: bool) -> NodeId {
        let is_checked = self.ty(node) == Type::Int && self.program.has(Choice::StrictCasts);
        let Some(bits) = Declared::bits_of(name).filter(|_| is_checked) else { return node };
        let op = Op::Call(Function::Narrow { bits, lenient }, [node].into());
        if lenient { self.program.apply(op, Type::Int) } else { self.node(op, Type::Int, true) }
    }

    /// Whether a text is known to have neither a point nor an exponent.
    fn is_whole(&self, text: NodeId) -> bool {
        match self.program.literal(text) {
            Some(Cell::Text(text)) => !text.iter().any(|byte| MARKS.as_bytes().contains(byte)),
            _ => self.program.nodes[text].op == Op::Null,
        }
    }

    /// The same text, but no number if it has a point or an exponent. Its cast would round, and give the subject `7.4` the rows
    /// of customer 7.
    fn unless_fractional(&mut self, text: NodeId) -> Compiled {
        if self.is_whole(text) {
            return Ok(text);
        }
        let (marks, others) = (self.text_literal(MARKS), self.text_literal("???"));
        self.invoke("translate", &[text, marks, others])
    }

    /// The same for a column that may have got the subject from a subquery. Its other values keep their casts.
    fn unless_fractional_subject(&mut self, text: NodeId) -> Compiled {
        let subject = self.subject("token_subject", &[])?;
        self.program.remarks.subject_calls -= 1;
        if self.is_whole(subject) || self.program.columns_below([text]).next().is_none() {
            return Ok(text);
        }
        let is_subject =
            self.program.apply(Op::Compare(Comparison::Equal, text, subject), Type::Bool);
        let strict = self.unless_fractional(text)?;
        Ok(self.choose(is_subject, strict, text))
    }

    /// Refuses the literals that PostgreSQL takes for no value of a type. The values of rows keep their released casts.
    fn check_literal(&self, node: NodeId, name: &DataType, ty: Type) -> Result<(), CompileError> {
        let Some(literal) =
            self.program.literal(node).filter(|_| self.program.has(Choice::Revised))
        else {
            return Ok(());
        };
        let number = match (literal, self.ty(node), ty) {
            (Cell::Number(number), Type::Int, Type::Int) => number,
            (Cell::Text(text), Type::Text, Type::Int) if text.contains(&b'.') => {
                let text = String::from_utf8_lossy(text);
                let message = format!("'{text}' is no whole number; cast it to numeric first");
                return Err(CompileError::coded(SqlState::INVALID_TEXT, message));
            }
            (Cell::Text(text), Type::Text, Type::Int) => {
                String::from_utf8_lossy(text).trim().parse().unwrap_or_default()
            }
            (Cell::Text(text), Type::Text, Type::Interval) => {
                return self.check_units(&String::from_utf8_lossy(text));
            }
            _ => return Ok(()),
        };
        if matches!(&*plain_name(name), "smallint" | "int2") && i16::try_from(number).is_err() {
            let message = format!("{number} is out of range for smallint; cast it to bigint");
            return Err(CompileError::coded(SqlState::OUT_OF_RANGE, message));
        }
        Ok(())
    }

    fn target(&mut self, ty: &DataType) -> Result<(Type, Declared), CompileError> {
        let name = ty.to_string().to_lowercase();
        if !is_of_rules_1(&name) {
            self.newer(&name);
        }
        let target = Declared::under(ty, &self.program.remarks.settings);
        if target.is_some_and(|(own, _)| !is_of_rules_2(ty, own)) {
            self.only_in_sql(&format!("the type {ty}"))?;
        }
        match target {
            Some((Type::LocalTimestamp, declared)) if !self.program.is_corrected() => {
                Ok((Type::Timestamp, declared))
            }
            None if name.contains("serial") => Err(CompileError::unsupported(format!(
                "{ty} is a type only for a new column of a table; write bigint"
            ))),
            target => target.ok_or_else(|| {
                format!("'{ty}' is no type that a value can be cast to; expected {TYPES}").into()
            }),
        }
    }

    fn convert_to(
        &mut self,
        node: NodeId,
        to: Type,
        declared: Declared,
        lenient: bool,
    ) -> Compiled {
        if let Some(length) = declared.length() {
            let text = self.convert(node, Type::Text)?;
            let length = self.integer(length);
            let cut = self.kernel("left", &[text, length]);
            let is_padded = matches!(declared, Declared::Padded(_));
            return if is_padded { self.unpadded(cut) } else { Ok(cut) };
        }
        let to = match (self.ty(node).element().and_then(Type::shown_scale), to) {
            (Some(scale), Type::Array(Element::Numeric(_))) => Type::Array(Element::Numeric(scale)),
            _ => to,
        };
        if !to.is_numeric() {
            return self.convert_within(node, to, declared.digits(), lenient);
        }
        let node = self.infer(node, to);
        let node = self.adapt(node, Type::Int);
        let to = match self.ty(node) {
            own if own.is_numeric() => own,
            Type::Json => to,
            Type::Text | Type::Float if self.program.has(Choice::Functions) => to,
            Type::Text | Type::Float if self.program.corrects(Correction::NumericCast) => {
                Type::Numeric(NUMERIC_SCALE)
            }
            own => Type::Decimal(own.scale().unwrap_or(NUMERIC_SCALE)),
        };
        self.convert_within(node, to, MAX_DIGITS, lenient)
    }

    /// A text without the blanks at its end.
    pub fn unpadded(&mut self, text: NodeId) -> Compiled {
        self.invoke("without_blanks", &[text])
    }

    /// The value as another type, as `cast` gives it.
    pub fn convert(&mut self, node: NodeId, to: Type) -> Compiled {
        self.convert_within(node, to, MAX_DIGITS, false)
    }

    /// The same, with at most so many digits. If it is `lenient`, a value that can't be converted is null.
    pub fn convert_within(
        &mut self,
        node: NodeId,
        to: Type,
        digits: u8,
        lenient: bool,
    ) -> Compiled {
        let node = self.infer(node, to);
        if self.is_query() && self.program.nodes[node].op == Op::Null {
            return Ok(self.null(to));
        }
        let node = if lenient { node } else { self.in_iso(node, to) };
        if to.is_timestamp() && digits < MAX_DIGITS {
            let time = self.convert_within(node, to, MAX_DIGITS, lenient)?;
            return Ok(self.rounded_time(time, digits));
        }
        let from = self.ty(node);
        if from.is_compound() || to.is_compound() {
            return self.convert_compound(node, to, digits, lenient);
        }
        let direct = match (from, to) {
            _ if from == to => None,
            (_, Type::Date) if from.is_timestamp() => Some(Op::DateOf(node)),
            (_, Type::Time) if from.is_timestamp() => Some(Op::TimeOf(node)),
            (Type::Date, _) if to.is_timestamp() => {
                let midnight = self.as_local(node);
                return self.convert(midnight, to);
            }
            (Type::Text, Type::Date)
                if !self.is_plain_date(node) && self.program.corrects(Correction::DateCast) =>
            {
                let written = self.converted(node, Type::LocalTimestamp, digits, lenient);
                return self.convert(written, to);
            }
            _ if (from.is_timestamp() && to.is_timestamp())
                || (from.is_numeric() && to.is_numeric()) =>
            {
                Some(Op::Call(Function::Relabel, [node].into()))
            }
            _ => None,
        };
        if let Some(op) = direct {
            return Ok(self.node(op, to, false));
        }
        if to == Type::Float && from.is_number() && !from.is_numeric() {
            return self.float(node);
        }
        if (from, to) == (Type::Int, Type::Bool) {
            self.newer("a cast of an int to bool");
            let zero = self.integer(0);
            return self.compare(Comparison::NotEqual, node, zero);
        }
        let known = match (from, to) {
            (_, Type::Text) | (Type::Text, _) => true,
            (Type::Bool, _) => to.shown_scale().is_some(),
            _ => from.is_number() && to.is_number(),
        };
        if from == to && digits == MAX_DIGITS {
            return Ok(node);
        }
        if !known && from != to {
            return Err(format!("{from:#} can't be cast to {to:#}").into());
        }
        let is_exact = to != Type::Int && to.shown_scale().is_some();
        let node = match from == Type::Float && is_exact && self.program.has(Choice::Revised) {
            true => self.kernel("reliable_digits", &[node]),
            false => node,
        };
        // A number with fewer fractional digits is rounded first.
        let node = match (from.scale(), to.scale()) {
            (Some(from), Some(to)) if to < from => {
                self.rounded(Rounding::Nearest, node, i64::from(to))?
            }
            _ => node,
        };
        Ok(self.converted(node, to, digits, lenient))
    }

    fn convert_compound(&mut self, node: NodeId, to: Type, digits: u8, lenient: bool) -> Compiled {
        self.only_in_sql(&format!("the type {to:#}"))?;
        let node = if lenient { node } else { self.literal_as(node, to)?.unwrap_or(node) };
        let from = self.ty(node);
        let is_known = match from.element().zip(to.element()).unwrap_or((from, to)) {
            _ if from == to && digits == MAX_DIGITS => return Ok(node),
            _ if from == Type::Json && to.is_number() => {
                let exact = self.converted(node, Type::Numeric(0), MAX_DIGITS, lenient);
                return self.convert_within(exact, to, digits, lenient);
            }
            (Type::Text, _)
            | (_, Type::Text)
            | (Type::Json, Type::Bool)
            | (Type::NamedOid, Type::Int)
            | (Type::Time, Type::Interval)
            | (Type::Interval, Type::Time) => true,
            (from, to) if to.is_timestamp() => from.is_timestamp() || from == Type::Date,
            (from, to) => from.is_number() && to.is_number(),
        };
        if !is_known {
            let advice = if to == Type::Json { "; use to_jsonb" } else { "" };
            return Err(format!("{from:#} can't be cast to {to:#}{advice}").into());
        }
        Ok(self.converted(node, to, digits, lenient))
    }

    /// Whether the node is a literal such as `'2024-01-31'`.
    fn is_plain_date(&self, node: NodeId) -> bool {
        matches!(self.program.literal(node), Some(Cell::Text(text)) if calendar::parse_date(text).is_some())
    }

    fn converted(&mut self, node: NodeId, to: Type, digits: u8, lenient: bool) -> NodeId {
        let node = if to == Type::Text { self.unrounded(node) } else { node };
        if to == Type::Text
            && matches!(self.ty(node), Type::Float | Type::Time | Type::LocalTimestamp)
            && self.program.has(Choice::Functions)
        {
            return self.kernel("postgres_text", &[node]);
        }
        let is_zoned = matches!(
            (self.ty(node), to),
            (Type::Text, Type::Timestamp)
                | (Type::Timestamp, Type::Text)
                | (Type::Array(Element::Timestamp), _)
                | (_, Type::Array(Element::Timestamp))
        ) && !self.program.remarks.settings.is_default();
        let operands = [node].into_iter().chain(is_zoned.then(|| self.session_zone())).collect();
        let strict = self.ty(node) == Type::Text
            && (to.is_timestamp() || matches!(to, Type::Int | Type::Date | Type::Uuid))
            && self.program.has(Choice::StrictCasts);
        let op = Op::Call(Function::Cast { digits, lenient, strict }, operands);
        let fits = digits == MAX_DIGITS
            && to.scale().is_some_and(|scale| self.ty(node).always_fits(scale));
        let fits = fits || (to.is_numeric() && self.ty(node).is_number());
        let fails = to != Type::Text && !(fits && self.is_query());
        if lenient { self.program.apply(op, to) } else { self.node(op, to, fails) }
    }

    /// Compiles a value of any type as its text.
    pub(super) fn any_as_text(&mut self, expr: &Expr) -> Compiled {
        let node = self.expression(expr)?;
        match self.ty(node) {
            Type::Text => Ok(node),
            _ => Ok(self.converted(node, Type::Text, MAX_DIGITS, false)),
        }
    }

    /// Compiles `date '2024-01-31'` and the like.
    pub(crate) fn typed_literal(&mut self, literal: &TypedString) -> Compiled {
        let wrong = || format!("'{literal}' is no literal; expected for example date '2024-01-31'");
        let TypedString { data_type, value, uses_odbc_syntax: _ } = literal;
        let (to, declared) = self.target(data_type)?;
        let text = value.value.clone().into_string().ok_or_else(wrong)?;
        let node = self.text_literal(&text);
        self.check_literal(node, data_type, to)?;
        let is_plain = matches!(declared, Declared::Type | Declared::Bits(_));
        if let Some(value) = self.literal_as(node, to)?.filter(|_| is_plain) {
            return Ok(value);
        }
        self.newer(&literal.to_string());
        self.convert_to(node, to, declared, false)
    }
}
