//! Reads the text of an SQL expression, within limits.

use std::thread;

use sqlparser::ast::Expr;
use sqlparser::dialect::GenericDialect;
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, Tokenizer};

/// Longest expression, in bytes.
const EXPRESSION_BYTES: usize = 4_096;
/// Most operators of an expression. A chain of operators is as deep as it is long, and the
/// compiler, messages and destructors walk the tree by recursion.
const OPERATORS: usize = 2_048;
/// Enough for every expression: the parser refuses more than 50 levels, and one may take 100 KiB; an
/// operator of a chain takes less than 20 KiB. Only the pages that are used take memory.
const STACK_BYTES: usize = 64 << 20;

/// Runs `act`, which parses expressions, on a large stack: threads that serve clients have 2 MiB. To make a
/// stack takes longer than to parse an expression, so all expressions of a plan share one.
///
/// # Errors
/// If the system refuses a thread, or `act` panics.
pub(crate) fn on_large_stack<T: Send>(act: impl FnOnce() -> T + Send) -> Result<T, String> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, act);
        let thread = thread.map_err(|error| format!("the system refuses a thread: {error}"))?;
        thread.join().map_err(|_| "expressions can't be parsed".to_owned())
    })
}

/// Parses one expression. Call it within [`on_large_stack`].
pub(crate) fn parse_sql(text: &str) -> Result<Expr, String> {
    if text.len() > EXPRESSION_BYTES {
        return Err(format!("expression is longer than {EXPRESSION_BYTES} bytes"));
    }
    let message = |error: ParserError| match error {
        ParserError::TokenizerError(m) | ParserError::ParserError(m) => format!("bad SQL: {m}"),
        ParserError::RecursionLimitExceeded => "expression is nested too deeply".to_owned(),
    };
    let dialect = GenericDialect {};
    let tokens = Tokenizer::new(&dialect, text).tokenize().map_err(|e| message(e.into()))?;
    let operators = tokens.iter().filter(|token| is_operator(token)).count();
    if operators > OPERATORS {
        return Err(format!(
            "expression has {operators} operators, at most {OPERATORS} can be read"
        ));
    }
    let mut parser = Parser::new(&dialect).with_tokens(tokens);
    let expr = parser.parse_expr().map_err(message)?;
    match &parser.peek_token_ref().token {
        Token::EOF => Ok(expr),
        other => Err(format!("bad SQL: expected the end of the expression, found '{other}'")),
    }
}

/// Whether a token can make the tree deeper: all tokens except operands and separators.
pub(crate) fn is_operator(token: &Token) -> bool {
    match token {
        Token::Word(word) => word.keyword != Keyword::NoKeyword,
        Token::Number(..) | Token::SingleQuotedString(_) | Token::DoubleQuotedString(_) => false,
        Token::Comma | Token::Whitespace(_) | Token::RParen | Token::EOF => false,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Found by damaged plans: two dozen nested functions ended the process of a node that was built without
    /// optimisation.
    #[test]
    fn nested_expressions_do_not_overflow_the_stack() {
        let nested = |open: &str, close: &str, levels| {
            let text = format!("{}a{}", open.repeat(levels), close.repeat(levels));
            on_large_stack(|| parse_sql(&text)).unwrap()
        };
        let pairs = [
            ("coalesce(", ")"),
            ("(", ")"),
            ("case when ", " then 1 end"),
            ("cast(", " as int)"),
            ("not ", ""),
            ("a in (", ")"),
            ("- ", ""),
            ("f(1, ", ", 1)"),
        ];
        for (open, close) in pairs {
            assert!(nested(open, close, 40).is_ok(), "{open}");
            assert!(nested(open, close, 300).is_err(), "{open}");
        }
        assert_eq!(nested("(", ")", 100).unwrap_err(), "expression is nested too deeply");
    }
}
