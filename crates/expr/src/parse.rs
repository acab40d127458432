//! Reads the text of an SQL expression, within limits.

use cortado_types::Language;
use sqlparser::ast::Expr;
use sqlparser::dialect::GenericDialect;
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};

use crate::dialect::{Metered, is_isnull};
use crate::error::CompileError;

/// Longest expression, in bytes.
const EXPRESSION_BYTES: usize = 4_096;
/// Most operators of an expression. A chain of operators is as deep as it is long, and the
/// compiler, messages and destructors walk the tree by recursion.
const OPERATORS: usize = 2_048;

/// Parses one expression. Call it within [`crate::fuel::run`].
pub fn parse_sql(text: &str) -> Result<Expr, CompileError> {
    if text.len() > EXPRESSION_BYTES {
        return Err(format!("expression is longer than {EXPRESSION_BYTES} bytes").into());
    }
    let message = |error: ParserError| match error {
        ParserError::TokenizerError(m) | ParserError::ParserError(m) => format!("bad SQL: {m}"),
        ParserError::RecursionLimitExceeded => "expression is nested too deeply".to_owned(),
    };
    let tokens = Tokenizer::new(&GenericDialect, text).tokenize().map_err(|e| message(e.into()))?;
    let operators = tokens.iter().filter(|token| is_operator(token)).count();
    if operators > OPERATORS {
        return Err(format!(
            "expression has {operators} operators, at most {OPERATORS} can be read"
        )
        .into());
    }
    let tokens: Vec<_> = tokens.into_iter().map(TokenWithSpan::wrap).collect();
    let dialect = Metered::new(&tokens, Language::V1);
    let mut parser = Parser::new(&dialect).with_tokens_with_locations(tokens);
    let expr = parser.parse_expr().map_err(message)?;
    match &parser.peek_token_ref().token {
        Token::EOF => Ok(expr),
        other => {
            Err(format!("bad SQL: expected the end of the expression, found '{other}'").into())
        }
    }
}

/// Whether a token can make the tree deeper: all tokens except operands and separators.
pub fn is_operator(token: &Token) -> bool {
    match token {
        Token::Word(word) => word.keyword != Keyword::NoKeyword || is_isnull(token),
        Token::Number(..) | Token::SingleQuotedString(_) | Token::DoubleQuotedString(_) => false,
        Token::Comma | Token::Whitespace(_) | Token::RParen | Token::EOF => false,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuel::{self, Budget};

    /// Found by damaged plans: two dozen nested functions ended the process of a node that was built without
    /// optimisation.
    #[test]
    fn nested_expressions_do_not_overflow_the_stack() {
        let nested = |open: &str, close: &str, levels| {
            let text = format!("{}a{}", open.repeat(levels), close.repeat(levels));
            fuel::run(Budget::NEW, || parse_sql(&text)).unwrap()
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
        assert_eq!(nested("(", ")", 100).unwrap_err(), "expression is nested too deeply".into());
    }
}
