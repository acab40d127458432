//! Turns text into tokens and syntax trees, within limits.

use cortado_expr::{Metered, argument_list, is_operator};
use cortado_types::{Language, SqlState};
use sqlparser::ast;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer};

use crate::error::{Place, SqlError};
use crate::keywords::{is_significant, unreserve_names};
use crate::tokens::join_literals;

/// Longest statement, in bytes.
pub(super) const STATEMENT_BYTES: usize = 128 << 10;
/// Most keywords and operators of a statement. A chain of operators is as deep as it is long, and trees are walked by
/// recursion.
const OPERATORS: usize = 4_096;
/// Most levels of parentheses, subqueries and calls. A subquery counts twice.
const DEPTH: usize = 64;

/// The tokens of a text.
pub fn tokens(text: &str, language: Language) -> Result<Vec<TokenWithSpan>, SqlError> {
    let tokens = Tokenizer::new(&Metered::new(&[], language), text).tokenize_with_location();
    let tokens = tokens.map_err(|why| SqlError::at(SqlState::SYNTAX, why.message, why.location))?;
    if language == Language::V1 {
        return Ok(tokens);
    }
    let mut tokens = join_literals(tokens)?;
    unreserve_names(&mut tokens);
    Ok(tokens)
}

/// The same without blanks and comments, in the newest language.
pub(crate) fn words(text: &str) -> Result<Vec<TokenWithSpan>, SqlError> {
    let mut words = tokens(text, Language::default())?;
    words.retain(|word| is_significant(&word.token));
    Ok(words)
}

/// Finds the bytes at which the tokens of a text lie.
pub(crate) struct Offsets {
    /// Where each character begins, and where the text ends.
    characters: Vec<usize>,
    /// The first character of each line.
    lines: Vec<usize>,
}

impl Offsets {
    pub(crate) fn of(text: &str) -> Self {
        let breaks = (1..).zip(text.chars()).filter(|(_, c)| *c == '\n').map(|(next, _)| next);
        let characters = text.char_indices().map(|(at, _)| at).chain([text.len()]).collect();
        Self { characters, lines: [0].into_iter().chain(breaks).collect() }
    }

    pub(crate) fn at(&self, Location { line, column }: Location) -> usize {
        let start = self.lines.get((line as usize).wrapping_sub(1)).copied().unwrap_or_default();
        self.characters[(start + column as usize).saturating_sub(1).min(self.characters.len() - 1)]
    }
}

/// A parser of one statement. Use it within [`cortado_expr::fuel::run`].
pub(super) fn parser(
    dialect: &Metered,
    tokens: Vec<TokenWithSpan>,
) -> Result<Parser<'_>, SqlError> {
    if let Some(last) = tokens.iter().filter(|token| is_operator(&token.token)).nth(OPERATORS) {
        let message = format!("a statement has at most {OPERATORS} keywords and operators");
        return Err(SqlError::at(SqlState::LIMIT, message, last.span.start));
    }
    Ok(Parser::new(dialect).with_recursion_limit(DEPTH).with_tokens_with_locations(tokens))
}

/// Checks that the parser has read all tokens.
pub(super) fn expect_end(parser: &Parser<'_>) -> Result<(), ParserError> {
    match parser.peek_token_ref() {
        TokenWithSpan { token: Token::EOF, .. } => Ok(()),
        other => parser.expected_ref("the end of the statement", other),
    }
}

/// The parser writes the place into its message. `end` is the place of an error at the end of the text.
pub(super) fn error(error: ParserError, end: Option<Place>) -> SqlError {
    let (ParserError::TokenizerError(message) | ParserError::ParserError(message)) = error else {
        let message = format!("the statement is nested more than {DEPTH} levels deep");
        return SqlError::new(message, None).coded(SqlState::LIMIT);
    };
    let placed = message.rsplit_once(" at Line: ").and_then(|(message, place)| {
        let (line, column) = place.split_once(", Column: ")?;
        Some((message, Some(Place { line: line.parse().ok()?, column: column.parse().ok()? })))
    });
    let (message, place) = placed.unwrap_or((&message, end));
    let message = message.replace("Expected: ", "expected ").replace("found: EOF", "found the end");
    SqlError::new(format!("syntax error: {}", message.replace("found: ", "found ")), place)
        .coded(SqlState::SYNTAX)
}

/// Parses the tokens of one query.
pub fn query(tokens: Vec<TokenWithSpan>, language: Language) -> Result<Box<ast::Query>, SqlError> {
    let end = tokens.last().and_then(|last| Place::of(last.span.end));
    let dialect = Metered::new(&tokens, language);
    let mut parser = parser(&dialect, tokens)?;
    let query = parser.parse_query().and_then(|query| expect_end(&parser).map(|()| query));
    query.map_err(|problem| error(problem, end))
}

/// A name as the catalog has it: in lower case, apart from an owner in front, as in `"Alice:usage"`.
pub(crate) fn catalog_key(name: &str) -> String {
    let (owner, own) = name.split_at(name.rfind(':').unwrap_or(0));
    owner.to_owned() + &own.to_lowercase()
}

/// Parses the text of one expression.
pub(crate) fn expression(text: &str) -> Result<ast::Expr, SqlError> {
    let tokens = tokens(text, Language::V2)?;
    let dialect = Metered::new(&tokens, Language::V2);
    let mut parser = parser(&dialect, tokens)?;
    let expr = parser.parse_expr().and_then(|expr| expect_end(&parser).map(|()| expr));
    expr.map_err(|problem| error(problem, None))
}

/// The name in `AT (SNAPSHOT => 'name')`.
pub(crate) fn snapshot_of(version: &ast::TableVersion) -> Option<&str> {
    use ast::{Expr, FunctionArg, FunctionArgExpr, TableVersion, Value};
    if let TableVersion::Function(Expr::Function(call)) = version
        && call.name.to_string().eq_ignore_ascii_case("at")
        && let [FunctionArg::Named { name, arg, operator: _ }] = argument_list(call)?
        && let FunctionArgExpr::Expr(Expr::Value(literal)) = arg
        && let Value::SingleQuotedString(snapshot) = &literal.value
    {
        return name.value.eq_ignore_ascii_case("snapshot").then_some(snapshot);
    }
    None
}
