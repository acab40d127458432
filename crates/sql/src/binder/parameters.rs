//! Parses a query with the values of its parameters.

use cortado_expr::CompileError;
use cortado_expr::{NodeId, fuel};
use cortado_types::SqlState;
use sqlparser::ast::{Query, SetExpr, Value, ValueWithSpan};
use sqlparser::tokenizer::Token;

use super::Binder;
use super::error::{Binding, coded};
use crate::values::place_of;
use crate::{Parameter, syntax};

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
        let mut tokens = syntax::tokens(text, language)?;
        let query = syntax::query(tokens.clone(), language)?;
        let known = self.parameters.len();
        for token in &mut tokens {
            if let Token::Placeholder(name) = &token.token {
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
        if self.parameters.len() == known {
            Ok(query)
        } else {
            Ok(syntax::query(tokens, language)?)
        }
    }

    /// Whether some parameters have no values yet, so that no plan is made.
    pub(super) fn only_describes(&self) -> bool {
        self.catalog.parameters.contains(&Parameter::Open)
    }

    /// The node of a parameter that no token stands for.
    pub(super) fn parameter(&mut self, value: &ValueWithSpan) -> Binding<Option<NodeId>> {
        let Value::Placeholder(name) = &value.value else { return Ok(None) };
        let given = place_of(name)
            .filter(|_| self.parameters.contains(&value.span))
            .and_then(|at| Some((at, self.catalog.parameters.get(at)?)));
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

fn literal(name: &str, parameters: &[Parameter]) -> Result<Token, CompileError> {
    let index = place_of(name)
        .ok_or_else(|| format!("{name} is no parameter; expected $1, $2 and so on"))?;
    let is_number = |text: &str| {
        text.parse::<f64>().is_ok() && text.chars().all(|c| "0123456789+-.eE".contains(c))
    };
    match parameters.get(index) {
        None => {
            Err(format!("parameter {name} has no value; {} are given", parameters.len()).into())
        }
        Some(Parameter::Typed(..) | Parameter::Open) => Ok(Token::Placeholder(name.to_owned())),
        Some(Parameter::Null) => Ok(Token::make_keyword("NULL")),
        Some(Parameter::Bool(value)) => Ok(Token::make_keyword(&value.to_string())),
        Some(Parameter::Text(text)) => Ok(Token::SingleQuotedString(text.clone())),
        Some(Parameter::Number(text)) if is_number(text) => Ok(Token::Number(text.clone(), false)),
        Some(Parameter::Number(text)) => {
            Err(format!("parameter {name} is no number: '{text}'").into())
        }
    }
}
