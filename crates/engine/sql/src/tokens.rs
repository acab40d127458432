//! The literals of PostgreSQL that the tokenizer cuts in two, or takes for something else.

use cortado_types::SqlState;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::error::{Place, SqlError};

/// Makes plain literals of `1_000`, `0b11`, `0o17`, `0x1F`, and of a text that goes on in the next line.
pub(crate) fn join_literals(tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>, SqlError> {
    let mut joined: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    for mut next in tokens {
        let span = next.span;
        let wrong = |why: String| {
            SqlError::new(format!("syntax error: {why}"), Place::of(span.start))
                .coded(SqlState::SYNTAX)
        };
        match &mut next.token {
            Token::Whitespace(_) => {
                joined.push(next);
                continue;
            }
            Token::Number(digits, _) => digits.retain(|digit| digit != '_'),
            // `X'1F'` is longer by a character.
            Token::HexStringLiteral(digits)
                if span.end.column == span.start.column + digits.len() as u64 + 2 =>
            {
                next.token = in_base(digits, 16).map_err(wrong)?
            }
            _ => {}
        }
        if let Some(last) = joined.iter_mut().rfind(|of| !matches!(of.token, Token::Whitespace(_)))
            && absorb(last, &next).map_err(wrong)?
        {
            last.span.end = span.end;
            while joined.pop_if(|of| matches!(of.token, Token::Whitespace(_))).is_some() {}
        } else {
            joined.push(next);
        }
    }
    Ok(joined)
}

/// Makes a token part of the one before it, if both are one literal.
fn absorb(last: &mut TokenWithSpan, next: &TokenWithSpan) -> Result<bool, String> {
    match (&mut last.token, &next.token) {
        (Token::Number(digits, _), Token::Word(word))
            if last.span.end == next.span.start
                && word.quote_style.is_none()
                && word.keyword == Keyword::NoKeyword =>
        {
            last.token = match (digits.as_str(), word.value.split_at_checked(1)) {
                ("0", Some(("b" | "B", rest))) => in_base(rest, 2)?,
                ("0", Some(("o" | "O", rest))) => in_base(rest, 8)?,
                ("0", Some(("X", rest))) => in_base(rest, 16)?,
                _ => return Err(format!("{digits}{word} is no number; write AS before a name")),
            };
        }
        (
            Token::SingleQuotedString(_) | Token::EscapedStringLiteral(_),
            Token::SingleQuotedString(_),
        ) if last.span.end.line == next.span.start.line => return Ok(false),
        (Token::EscapedStringLiteral(_), Token::SingleQuotedString(more))
            if more.contains('\\') =>
        {
            return Err("join texts that have escapes with ||".to_owned());
        }
        (
            Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text),
            Token::SingleQuotedString(more),
        ) => text.push_str(more),
        _ => return Ok(false),
    }
    Ok(true)
}

fn in_base(digits: &str, base: u32) -> Result<Token, String> {
    let number = u128::from_str_radix(&digits.replace('_', ""), base);
    let number = number.map_err(|_| format!("'{digits}' is no number of base {base}"))?;
    Ok(Token::Number(number.to_string(), false))
}
