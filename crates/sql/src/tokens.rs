//! The literals and operators of PostgreSQL that the tokenizer cuts in two, or takes for something else.

use std::ops::RangeInclusive;

use cortado_types::SqlState;
use cortado_types::interval::Interval;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::error::SqlError;
use crate::keywords::{is_significant, keyword_of};

/// Makes plain literals of `1_000`, `0b11`, `0o17`, `0x1F`, and of a text that goes on in the next line.
pub(crate) fn join_literals(tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>, SqlError> {
    let mut joined: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    for mut next in tokens {
        let span = next.span;
        let wrong =
            |why| SqlError::at(SqlState::SYNTAX, format!("syntax error: {why}"), span.start);
        match &mut next.token {
            Token::Whitespace(_) => {
                joined.push(next);
                continue;
            }
            Token::Number(digits, _) => digits.retain(|digit| digit != '_'),
            Token::Placeholder(sign) if sign == "?" && follows_value(&joined) => {
                next.token = Token::Question
            }
            Token::Word(word)
                if matches!(word.keyword, Keyword::SELECT | Keyword::WITH | Keyword::VALUES) =>
            {
                drop_hint(&mut joined)
            }
            Token::Word(word) if matches!(word.keyword, Keyword::UPDATE | Keyword::SHARE) => {
                drop_lock_strength(&mut joined)
            }
            Token::Word(word) if word.keyword == Keyword::FROM && ends_with_side(&joined) => {
                continue;
            }
            Token::Period => drop_only(&mut joined),
            Token::Comma if repeat_lock(&mut joined) => continue,
            Token::RParen if take_qualified_operator(&mut joined) => continue,
            // `X'1F'` is longer by a character.
            Token::HexStringLiteral(digits)
                if span.end.column == span.start.column + digits.len() as u64 + 2 =>
            {
                next.token = in_base(digits, 16).map_err(wrong)?
            }
            _ => {}
        }
        split_name(&mut joined, &next.token);
        let end = without_last_blanks(&joined);
        if let Some(last) = joined[..end].last_mut()
            && absorb(last, &next).map_err(wrong)?
        {
            last.span.end = span.end;
            joined.truncate(end);
        } else {
            joined.push(next);
        }
    }
    Ok(joined)
}

/// The places of literals such as `interval(0) '1.7 s'`, whose precision the parser would drop.
pub(crate) fn rounded_intervals(tokens: &[TokenWithSpan]) -> Vec<RangeInclusive<usize>> {
    let literal_at = |at: usize| {
        let later = tokens.iter().map(|next| &next.token).enumerate().skip(at + 1);
        let mut words = later.filter(|(_, next)| is_significant(next));
        let [
            (_, Token::LParen),
            (_, Token::Number(digits, _)),
            (_, Token::RParen),
            (last, Token::SingleQuotedString(text)),
        ] = [words.next()?, words.next()?, words.next()?, words.next()?]
        else {
            return None;
        };
        is_rounded(text, digits).then_some(at..=last)
    };
    (0..tokens.len())
        .filter(|at| keyword_of(&tokens[*at].token) == Keyword::INTERVAL)
        .filter_map(literal_at)
        .collect()
}

/// Whether an interval has more fractional digits than these.
pub(crate) fn is_rounded(interval: &str, digits: &str) -> bool {
    let step = digits.parse().ok().map(|digits| 10_i128.pow(9_u32.saturating_sub(digits)));
    step.zip(Interval::parse(interval)).is_some_and(|(step, value)| value.nanos % step != 0)
}

/// Makes `'text'::type` of `type 'text'`.
pub(crate) fn make_cast(tokens: &mut Vec<TokenWithSpan>, literal: RangeInclusive<usize>) {
    let at = *literal.start();
    tokens[literal].rotate_right(1);
    tokens.insert(at + 1, TokenWithSpan::new(Token::DoubleColon, tokens[at].span));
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
            return Err("join texts that have escapes with ||".into());
        }
        (
            Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text),
            Token::SingleQuotedString(more),
        ) => text.push_str(more),
        (Token::Question, Token::Pipe) => last.token = Token::QuestionPipe,
        (Token::Question, Token::Ampersand) => last.token = Token::QuestionAnd,
        _ => return Ok(false),
    }
    Ok(true)
}

fn without_last_blanks(tokens: &[TokenWithSpan]) -> usize {
    tokens.iter().rposition(|spanned| is_significant(&spanned.token)).map_or(0, |last| last + 1)
}

/// Elsewhere a `?` is meant as a parameter.
fn follows_value(before: &[TokenWithSpan]) -> bool {
    before[..without_last_blanks(before)].last().is_some_and(|last| match &last.token {
        Token::Word(word) => !matches!(
            word.keyword,
            Keyword::SELECT | Keyword::LIMIT | Keyword::LIKE | Keyword::BETWEEN | Keyword::AND
        ),
        other => matches!(
            other,
            Token::RParen
                | Token::RBracket
                | Token::SingleQuotedString(_)
                | Token::Number(..)
                | Token::Placeholder(_)
        ),
    })
}

/// Makes `AS (` of `AS [NOT] MATERIALIZED (`. That hint changes no result.
fn drop_hint(before: &mut Vec<TokenWithSpan>) {
    use Keyword::{AS, MATERIALIZED, NOT};
    let back = before.iter().map(|spanned| &spanned.token).enumerate().rev();
    let mut back = back.filter(|(_, token)| is_significant(token));
    if let Some((end, Token::LParen)) = back.next()
        && back.next().is_some_and(|(_, token)| keyword_of(token) == MATERIALIZED)
        && let Some((start, first)) = back.find(|(_, token)| keyword_of(token) != NOT)
        && keyword_of(first) == AS
    {
        before.drain(start + 1..end);
    }
}

/// Where these keywords begin, if the tokens end with them.
fn start_of_last(tokens: &[TokenWithSpan], words: &[Keyword]) -> Option<usize> {
    words.iter().try_rfold(tokens.len(), |end, word| {
        let last = without_last_blanks(&tokens[..end]).checked_sub(1)?;
        (keyword_of(&tokens[last].token) == *word).then_some(last)
    })
}

/// Makes `FOR` of `FOR NO KEY` and `FOR KEY`. All locks are alike.
fn drop_lock_strength(before: &mut Vec<TokenWithSpan>) {
    use Keyword::{FOR, KEY, NO};
    if let Some(start) =
        start_of_last(before, &[FOR, NO, KEY]).or_else(|| start_of_last(before, &[FOR, KEY]))
    {
        before.truncate(start + 1);
    }
}

/// Whether the tokens end with `TRIM(BOTH` or its kin. The parser takes no `FROM` right behind that.
fn ends_with_side(before: &[TokenWithSpan]) -> bool {
    use Keyword::{BOTH, LEADING, TRAILING, TRIM};
    let side =
        [BOTH, LEADING, TRAILING].into_iter().find_map(|side| start_of_last(before, &[side]));
    side.and_then(|side| before[..without_last_blanks(&before[..side])].split_last()).is_some_and(
        |(open, rest)| open.token == Token::LParen && start_of_last(rest, &[TRIM]).is_some(),
    )
}

/// Makes `FROM schema` of `FROM ONLY schema`. No table inherits from another one.
fn drop_only(before: &mut Vec<TokenWithSpan>) {
    let name = without_last_blanks(before).saturating_sub(1);
    if start_of_last(&before[..name], &[Keyword::FROM, Keyword::ONLY]).is_some() {
        before.remove(without_last_blanks(&before[..name]) - 1);
    }
}

/// Begins another clause for the next table of `FOR UPDATE OF a, b`. The parser takes only one.
fn repeat_lock(before: &mut Vec<TokenWithSpan>) -> bool {
    use Keyword::{FOR, OF, SHARE, UPDATE};
    let name = without_last_blanks(before).saturating_sub(1);
    let start = [UPDATE, SHARE]
        .into_iter()
        .find_map(|lock| start_of_last(&before[..name], &[FOR, lock, OF]));
    let Some(start) = start else { return false };
    let words = before[start..name].iter().filter(|word| matches!(word.token, Token::Word(_)));
    before.append(&mut words.cloned().collect());
    true
}

/// Makes `~` of `OPERATOR(pg_catalog.~`.
fn take_qualified_operator(before: &mut Vec<TokenWithSpan>) -> bool {
    let is_operator = matches!(
        before.last_chunk().map(|last| last.each_ref().map(|spanned| &spanned.token)),
        Some([Token::Word(word), Token::LParen, Token::Word(schema), Token::Period, _]) if word.keyword == Keyword::OPERATOR && schema.value == "pg_catalog"
    );
    if is_operator {
        before.drain(before.len() - 5..before.len() - 1);
    }
    is_operator
}

/// A name may end with `#` or `@`. In `data#>>'{a}'` and `tags@>ARRAY[1]`, that sign begins the operator.
fn split_name(before: &mut [TokenWithSpan], operand: &Token) {
    let end = without_last_blanks(before);
    let [.., TokenWithSpan { token: Token::Word(name), .. }, sign] = &mut before[..end] else {
        return;
    };
    let is_compound = match operand {
        Token::SingleQuotedString(text) => text.starts_with(['{', '[', '"']),
        other => matches!(other, Token::Word(word) if word.keyword == Keyword::ARRAY),
    };
    sign.token = match (name.value.as_bytes(), &sign.token) {
        _ if name.quote_style.is_some() => return,
        ([_, .., b'#'], Token::ShiftRight) => Token::HashLongArrow,
        ([_, .., b'#'], Token::Gt) if is_compound => Token::HashArrow,
        ([_, .., b'#'], Token::Minus) if is_compound => Token::HashMinus,
        ([_, .., b'@'], Token::Gt) if is_compound => Token::AtArrow,
        _ => return,
    };
    name.value.pop();
}

fn in_base(digits: &str, base: u32) -> Result<Token, String> {
    let number = u128::from_str_radix(&digits.replace('_', ""), base);
    let number = number.map_err(|_| format!("'{digits}' is no number of base {base}"))?;
    Ok(Token::Number(number.to_string(), false))
}

/// Whether a text may name rows by their `ctid`.
#[must_use]
pub fn names_rows(text: &str) -> bool {
    text.as_bytes().windows(4).any(|word| word.eq_ignore_ascii_case(b"ctid"))
}
