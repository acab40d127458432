//! The shape of a query: its text with parameters in the place of the literals that it compares something with. Queries that
//! differ only in these share a plan.

use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::Token;

use crate::keywords::keyword_of;
use crate::syntax::{self, Offsets};
use crate::{Parameter, Query};

const GROUPING_SETS: [Keyword; 3] = [Keyword::GROUPING, Keyword::ROLLUP, Keyword::CUBE];

/// The shape of a query, and the values of its parameters. `None` if the query has parameters, grouping sets, or no such literal.
///
/// ```
/// use cortado_sql::{Parameter, Query, shape};
///
/// let (query, values) = shape(&Query::new("SELECT a + 1 FROM t WHERE b = 'it''s' LIMIT 3")).unwrap();
/// assert_eq!(query.text, "SELECT a + 1 FROM t WHERE b = $1 LIMIT 3");
/// assert_eq!(values, [Parameter::Text("it's".to_owned())]);
/// ```
#[must_use]
pub fn shape(query: &Query) -> Option<(Query, Vec<Parameter>)> {
    // A query without literals needs no tokens.
    query.text.find(|c: char| c == '\'' || c.is_ascii_digit())?;
    let tokens = syntax::words(&query.text).ok()?;
    let (offsets, mut done) = (Offsets::of(&query.text), 0);
    let (mut text, mut values) = (String::new(), Vec::new());
    for (at, spanned) in tokens.iter().enumerate() {
        let before = |back| at.checked_sub(back).map(|at| &tokens[at].token);
        let keyword = |back| before(back).map(keyword_of);
        let is_compared = before(1).is_some_and(compares)
            || (keyword(3), keyword(1)) == (Some(Keyword::BETWEEN), Some(Keyword::AND));
        let stands_alone = tokens
            .get(at + 1)
            .is_none_or(|next| matches!(next.token, Token::RParen | Token::Word(_)));
        values.push(match &spanned.token {
            Token::Placeholder(_) => return None,
            // A grouping set names an expression by its text, which another parameter would change.
            Token::Word(word) if GROUPING_SETS.contains(&word.keyword) => return None,
            _ if !(is_compared && stands_alone) => continue,
            Token::SingleQuotedString(value) => Parameter::Text(value.clone()),
            Token::Number(digits, false) => Parameter::Number(digits.clone()),
            _ => continue,
        });
        text += &query.text[done..offsets.at(spanned.span.start)];
        done = offsets.at(spanned.span.end);
        // A name can contain a dollar sign, and a parameter letters.
        let blank = |is_needed| if is_needed { " " } else { "" };
        let left = blank(text.ends_with(char::is_alphanumeric));
        let right = blank(query.text[done..].starts_with(|c: char| !c.is_whitespace() && c != ')'));
        text += &format!("{left}${}{right}", values.len());
    }
    (!values.is_empty()).then(|| (Query::generated(text + &query.text[done..]), values))
}

fn compares(token: &Token) -> bool {
    matches!(token, Token::Eq | Token::Neq | Token::Lt | Token::LtEq | Token::Gt | Token::GtEq)
        || keyword_of(token) == Keyword::BETWEEN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_literal_that_is_a_whole_operand_of_a_comparison_becomes_a_parameter() {
        for (text, expected) in [
            (
                "FROM t WHERE ä = 'ö\n' AND\n (b >= 1_000)",
                Some("FROM t WHERE ä = $1 AND\n (b >= $2)"),
            ),
            (
                "FROM t WHERE a BETWEEN'x'AND 'y' AND 1",
                Some("FROM t WHERE a BETWEEN $1 AND $2 AND 1"),
            ),
            (
                "FROM t WHERE a = /* = 2 */ 'x'\n'y' -- = 3",
                Some("FROM t WHERE a = /* = 2 */ $1 -- = 3"),
            ),
            ("FROM t WHERE a = '1'::int AND b = 2 + 3 AND c = date '2025-01-01' ORDER BY 1", None),
            ("FROM t WHERE a = $1 AND b = 2", None),
            ("SELECT k > 1, count(*) FROM t GROUP BY ROLLUP (k, k > 1)", None),
        ] {
            let shape = shape(&Query::new(text)).map(|(query, _)| query.text);
            assert_eq!(shape.as_deref(), expected, "{text}");
        }
    }
}
