//! Refuses the clauses that the parser accepts, and that would then have no effect: the parser drops them, or the binder
//! never gets to them.
//!
//! Only new statements pass here. The text of a stored view, default or job goes straight to the binder, and so keeps the
//! meaning that it was stored with.

use cortado_expr::{Metered, has_only_arguments};
use cortado_types::interval::Interval;
use cortado_types::{Language, SqlState};
use sqlparser::ast::Expr;
use sqlparser::keywords::Keyword::{
    DAY, DELETE, DISTINCT, HOUR, INSERT, INTERVAL, MERGE, MINUTE, MONTH, ON, SECOND, TO, UPDATE,
    YEAR,
};
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan};

use crate::error::SqlError;
use crate::keywords::{is_significant, keyword_of, unreserve};
use crate::syntax;

/// The fractional digits of an interval's seconds that PostgreSQL has, and that we have.
const MICROSECOND_DIGITS: u32 = 6;
const NANOSECOND_DIGITS: u32 = 9;

fn refusal(message: impl ToString, at: &TokenWithSpan) -> SqlError {
    SqlError::at(SqlState::UNSUPPORTED, message.to_string(), at.span.start)
}

/// Refuses a change in parentheses, unless it is `heeded`. The binder would miss one in a `WITH` query that nothing reads.
///
/// The words that begin changes may also be names. They all are if the statement still `parses` without these keywords.
pub(super) fn check_changes(
    tokens: &[TokenWithSpan],
    heeded: &[Location],
    parses: impl FnOnce(&[TokenWithSpan]) -> bool,
) -> Result<(), SqlError> {
    let (mut depth, mut follows_parenthesis, mut verbs) = (0, false, Vec::new());
    for (at, placed) in tokens.iter().enumerate().filter(|(_, own)| is_significant(&own.token)) {
        let is_verb = matches!(keyword_of(&placed.token), INSERT | UPDATE | DELETE | MERGE)
            && !heeded.contains(&placed.span.start);
        verbs.extend((is_verb && follows_parenthesis && depth > 0).then_some(at));
        let step =
            i32::from(placed.token == Token::LParen) - i32::from(placed.token == Token::RParen);
        (depth, follows_parenthesis) = (depth + step, step != 0);
    }
    let Some(first) = verbs.first().map(|at| &tokens[*at]) else { return Ok(()) };
    let mut with_names = tokens.to_vec();
    verbs.iter().for_each(|at| unreserve(&mut with_names[*at].token));
    if parses(&with_names) {
        return Ok(());
    }
    let message = format!(
        "{:?} is not supported here; only the WITH that begins a statement can have INSERT, UPDATE and DELETE, \
         as in WITH gone AS (DELETE FROM t RETURNING *) SELECT * FROM gone",
        keyword_of(&first.token)
    );
    Err(refusal(message, first))
}

/// Refuses the other such clauses, in tokens whose syntax is checked. Call it within [`cortado_expr::fuel::run`].
pub(super) fn check_clauses(tokens: &[TokenWithSpan]) -> Result<(), SqlError> {
    let placed = Vec::from_iter(tokens.iter().filter(|placed| is_significant(&placed.token)));
    let (words, mut calls) = (Vec::from_iter(placed.iter().map(|one| &one.token)), Vec::new());
    for (at, first) in placed.iter().enumerate() {
        match (keyword_of(&first.token), &words[at + 1..]) {
            (INTERVAL, rest) => check_interval(rest).map_err(|why| refusal(why, first))?,
            (DISTINCT, [on, Token::LParen, Token::RParen, ..]) if keyword_of(on) == ON => {
                return Err(refusal("DISTINCT ON needs a key; for one row, write LIMIT 1", first));
            }
            (_, [Token::LParen, ..]) if takes_named_arguments(&words[at..]) => calls.push(*first),
            _ => {}
        }
    }
    if calls.is_empty() { Ok(()) } else { check_calls(tokens, &calls) }
}

/// The parser drops a unit or a precision between `interval` and its value. A precision that rounds nothing may stay.
fn check_interval(rest: &[&Token]) -> Result<(), &'static str> {
    let is_unit =
        |token| matches!(keyword_of(token), YEAR | MONTH | DAY | HOUR | MINUTE | SECOND | TO);
    let units = rest.iter().take_while(|token| is_unit(token)).count();
    let (digits, value) = match &rest[units..] {
        [Token::LParen, Token::Number(digits, _), Token::RParen, value, ..] => {
            (digits.parse().unwrap_or(NANOSECOND_DIGITS), value)
        }
        [value, ..] if units > 0 && **value != Token::LParen => (NANOSECOND_DIGITS, value),
        _ => return Ok(()),
    };
    let text = match value {
        // The binder rounds it, or the session refuses it.
        Token::SingleQuotedString(_) => Some(&String::new()),
        Token::EscapedStringLiteral(text) | Token::UnicodeStringLiteral(text) => Some(text),
        Token::DollarQuotedString(quoted) => Some(&quoted.value),
        Token::Number(text, _) => Some(text),
        Token::Placeholder(_) | Token::LParen => None,
        _ => return Ok(()),
    };
    let step_nanos = 10_i128.pow(NANOSECOND_DIGITS.saturating_sub(digits));
    let rounds = match text {
        Some(text) => Interval::parse(text).is_some_and(|value| value.nanos % step_nanos != 0),
        None => digits < MICROSECOND_DIGITS,
    };
    if units > 0 {
        Err("a unit before the value of an interval is not supported; write interval '3' day")
    } else if rounds {
        Err(
            "a precision that rounds an interval is not supported; write only the digits that it should have",
        )
    } else {
        Ok(())
    }
}

/// Whether `make_interval(` or `AT (SNAPSHOT =>` begins here.
fn takes_named_arguments(words: &[&Token]) -> bool {
    let is = |at: usize, name| matches!(words.get(at), Some(Token::Word(word)) if word.value.eq_ignore_ascii_case(name));
    is(0, "make_interval") || is(0, "at") && (is(2, "snapshot") || is(3, "snapshot"))
}

/// Checks that the calls that begin with these tokens have none of the clauses of aggregates.
fn check_calls(tokens: &[TokenWithSpan], names: &[&TokenWithSpan]) -> Result<(), SqlError> {
    let dialect = Metered::new(tokens, Language::default());
    let mut parser = syntax::parser(&dialect, tokens.to_vec())?;
    for name in names {
        while parser.peek_token_ref().span != name.span && parser.index() < tokens.len() {
            parser.advance_token();
        }
        let mut call = None;
        // The error takes the parser back, since an argument may be the next call.
        let look = |parser: &mut Parser<'_>| {
            let name = parser.parse_object_name(false)?;
            call = Some(parser.parse_function(name)?);
            Err::<(), _>(ParserError::ParserError(String::new()))
        };
        parser.maybe_parse(look).map_err(|error| syntax::error(error, None))?;
        if let Some(Expr::Function(call)) = call
            && !has_only_arguments(&call)
        {
            let message = format!("'{call}' is not supported; {} takes only arguments", call.name);
            return Err(refusal(message, name));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use cortado_expr::fuel::{self, Budget};

    use crate::binder::bind;
    use crate::{Catalog, Query, Work, parse};

    #[test]
    fn a_stored_text_means_what_it_would_without_the_clause() {
        let plan = |text: &str| {
            let work = Work::Reports(vec![("q.csv".to_owned(), Query::new(text))]);
            let bound = fuel::run(Budget::NEW, || bind(&work, &Catalog::default()));
            format!("{:?}", bound.unwrap().unwrap().0)
        };
        for (stored, plain) in [
            ("(WITH gone AS (DELETE FROM t) SELECT 1)", "SELECT 1"),
            ("SELECT make_interval(1 LIMIT 0) AS i", "SELECT make_interval(1) AS i"),
            ("SELECT DISTINCT ON () 1", "SELECT 1"),
        ] {
            assert!(parse(stored).is_err(), "{stored}");
            assert_eq!(plan(stored), plan(plain));
        }
        // Only the revised dialect rounds it.
        assert_eq!(plan("SELECT interval(0) '1.7 s' AS i"), plan("SELECT interval '1.7 s' AS i"));
    }
}
