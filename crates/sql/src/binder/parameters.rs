//! Parses a query with the values of its parameters.

use cortado_expr::{NodeId, Op, Parameters, fuel};
use cortado_types::wire::Cell;
use cortado_types::{Settings, SqlState, Type, instant};
use sqlparser::ast::{Expr, Query, SetExpr, Value, ValueWithSpan};
use sqlparser::tokenizer::Token;

use super::Binder;
use super::error::{Binding, coded};
use crate::values::place_of;
use crate::{Catalog, Origin, Parameter, Work, syntax};

impl Binder<'_> {
    /// Parses a query, and puts the `WITH` of the catalog before it.
    pub(super) fn parse(&mut self, text: &str) -> Binding<Box<Query>> {
        self.parameters.clear();
        let mut query = self.parse_text(text)?;
        let Some(with) = &self.catalog.with else { return Ok(query) };
        // Parameters are known by their places, so the clause gets the lines behind those of the query.
        let blank_lines = "\n".repeat(text.split('\n').count());
        let mut outer = self.parse_text(&format!("{blank_lines}{with} SELECT 1"))?;
        if query.with.is_some() {
            *outer.body = SetExpr::Query(query);
            return Ok(outer);
        }
        query.with = outer.with;
        Ok(query)
    }

    /// Each parameter becomes one literal token. The query is parsed without the values first, so a parameter can't
    /// stand for a name.
    fn parse_text(&mut self, text: &str) -> Binding<Box<Query>> {
        let language = self.catalog.language;
        let mut tokens = self.tokens(text)?;
        let query = syntax::query(tokens.clone(), language)?;
        let known = self.parameters.len();
        for token in &mut tokens {
            if let Token::Placeholder(name) = &token.token {
                if self.generic(name).is_some() {
                    self.parameters.push(token.span);
                    continue;
                }
                let literal = literal(name, &self.catalog.parameters);
                token.token = literal
                    .map_err(|message| coded(SqlState::UNDEFINED_PARAMETER, message, token.span))?;
                if let Token::SingleQuotedString(text) | Token::Number(text, _) = &token.token {
                    fuel::spend(text.len() / 2);
                }
                self.check_limits(token.span)?;
                self.parameters.push(token.span);
            }
        }
        Ok(if self.parameters.len() == known { query } else { syntax::query(tokens, language)? })
    }

    /// The place and the type of a parameter whose value stays out of the plan.
    fn generic(&self, name: &str) -> Option<(usize, Type)> {
        let place = place_of(name)?.checked_add(Parameters::FIRST)?;
        self.signature.get(place).filter(|(_, is_null)| !is_null).map(|(ty, _)| (place, *ty))
    }

    /// Whether some parameters have no values yet, so that no plan is made.
    pub(super) fn only_describes(&self) -> bool {
        self.catalog.parameters.contains(&Parameter::Open)
    }

    /// The node of a parameter that no token stands for.
    pub(super) fn parameter(&mut self, value: &ValueWithSpan) -> Binding<Option<NodeId>> {
        let Value::Placeholder(name) = &value.value else { return Ok(None) };
        if !self.parameters.contains(&value.span) {
            return Ok(None);
        }
        if let Some((place, ty)) = self.generic(name) {
            return Ok(Some(self.plan.scalars.program.parameter(place, ty)));
        }
        let given = place_of(name).and_then(|at| Some((at, self.catalog.parameters.get(at)?)));
        Ok(Some(match given {
            Some((at, Parameter::Open)) => self.compiler().open_parameter(at),
            Some((_, Parameter::Typed(ty, None))) => self.compiler().null(*ty),
            Some((_, Parameter::Typed(ty, Some(text)))) => self
                .compiler()
                .typed_parameter(*ty, text)
                .map_err(|why| coded(SqlState::INVALID_TEXT, why, value.span))?,
            _ => return Ok(None),
        }))
    }
}

fn literal(name: &str, parameters: &[Parameter]) -> Result<Token, String> {
    let index = place_of(name)
        .ok_or_else(|| format!("{name} is no parameter; expected $1, $2 and so on"))?;
    match parameters.get(index) {
        None => Err(format!("parameter {name} has no value; {} are given", parameters.len())),
        Some(Parameter::Typed(..) | Parameter::Open) => Ok(Token::Placeholder(name.to_owned())),
        Some(Parameter::Null) => Ok(Token::make_keyword("NULL")),
        Some(Parameter::Bool(value)) => Ok(Token::make_keyword(&value.to_string())),
        Some(Parameter::Text(text)) => Ok(Token::SingleQuotedString(text.clone())),
        Some(Parameter::Number(text)) if is_number(text) => Ok(Token::Number(text.clone(), false)),
        Some(Parameter::Number(text)) => Err(format!("parameter {name} is no number: '{text}'")),
    }
}

fn is_number(text: &str) -> bool {
    text.parse::<f64>().is_ok() && text.chars().all(|c| "0123456789+-.eE".contains(c))
}

/// The values for a generic plan of some work, at a time in microseconds since the Unix epoch. `None` if one is wrong.
pub fn values_of(
    work: &Work,
    catalog: &Catalog,
    now_us: i64,
    subject: Option<&str>,
) -> Option<Parameters> {
    let (mut binder, mut values) = (Binder::new(catalog), Parameters::default());
    let now = instant::from_nanos(i128::from(now_us) * 1_000)?;
    values.push(Some(Cell::Number(now.into())), Type::Timestamp);
    let load = match work {
        Work::Write(write) if let Origin::New(load) = write.origin => load.job().to_string(),
        _ => String::new(),
    };
    values.push(Some(Cell::Text(load.as_bytes())), Type::Text);
    values.push(subject.map(|subject| Cell::Text(subject.as_bytes())), Type::Text);
    for parameter in &catalog.parameters {
        let mut compiler = binder.compiler();
        let node = match parameter {
            Parameter::Text(text) => {
                values.push(Some(Cell::Text(text.as_bytes())), Type::Text);
                continue;
            }
            Parameter::Null => compiler.null(Type::Text),
            Parameter::Typed(ty, None) => compiler.null(*ty),
            Parameter::Typed(ty, Some(text)) => compiler.typed_parameter(*ty, text).ok()?,
            Parameter::Bool(value) => {
                compiler.expression(&Expr::value(Value::Boolean(*value))).ok()?
            }
            Parameter::Number(text) if is_number(text) => {
                compiler.expression(&Expr::value(Value::Number(text.clone(), false))).ok()?
            }
            Parameter::Number(_) | Parameter::Open => return None,
        };
        let scalars = &binder.plan.scalars;
        let value =
            if *scalars.op(node) == Op::Null { None } else { Some(scalars.program.literal(node)?) };
        values.push(value, scalars.ty(node));
    }
    Some(values)
}

/// Adds the values of the parameters that a generic plan with these settings has converted. `None` if it can't stand for a text.
pub fn convert_values(
    mut values: Parameters,
    converted: &[(usize, Type)],
    settings: &Settings,
) -> Option<Parameters> {
    let catalog = Catalog { settings: settings.clone(), ..Catalog::default() };
    for &(place, ty) in converted {
        let mut binder = Binder::new(&catalog);
        let text = values.text(place)?;
        // A cast reads other spellings of a number than a comparison does.
        if (place, ty) == (Parameters::SUBJECT, Type::Int) && text.parse::<i64>().is_err() {
            return None;
        }
        let node = binder.compiler().text_beside(text, ty)?;
        values.push(Some(binder.plan.scalars.program.literal(node)?), ty);
    }
    Some(values)
}
