//! Finds the calls that change or read the state of a session, such as `nextval`.
//!
//! A plan gives the same rows wherever and whenever it runs, so it has no such calls. The session performs them first, and
//! writes their values into the text.

use std::ops::Range;

use cortado_expr::{PERFORMED, is_set_function};
use cortado_types::SqlState;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::Token;

use crate::error::SqlError;
use crate::keywords::keyword_of;
use crate::query::{Query, quoted};
use crate::syntax::{self, Offsets};

/// What a call does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "they are those of PostgreSQL's functions")]
pub enum Effect {
    NextValue,
    CurrentValue,
    LastValue,
    SetValue,
    SetConfig,
    Lock,
    TryLock,
    Unlock,
    UnlockAll,
}

const FUNCTIONS: [(&str, Effect); 9] = [
    ("nextval", Effect::NextValue),
    ("currval", Effect::CurrentValue),
    ("lastval", Effect::LastValue),
    ("setval", Effect::SetValue),
    ("set_config", Effect::SetConfig),
    ("pg_advisory_lock", Effect::Lock),
    ("pg_try_advisory_lock", Effect::TryLock),
    ("pg_advisory_unlock", Effect::Unlock),
    ("pg_advisory_unlock_all", Effect::UnlockAll),
];

/// Whether a text may have such calls.
#[must_use]
pub fn may_have_effects(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    ["tval", "currval", "set_config", "_advisory_"].iter().any(|part| text.contains(part))
}

/// The calls of one query or expression, each behind those in its arguments.
pub struct Effects<'t> {
    text: &'t str,
    /// The calls.
    pub calls: Vec<EffectCall>,
    selects: Vec<Select>,
}

/// One of these calls.
pub struct EffectCall {
    /// What it does.
    pub effect: Effect,
    /// The name of its function.
    pub name: &'static str,
    /// Its only argument, if that is a literal text.
    pub literal: Option<String>,
    /// An expression for its result, once it is performed.
    pub value: Option<String>,
    arguments: Range<usize>,
    /// The innermost one around it.
    select: Option<usize>,
    /// Whether it is a whole item of that list.
    is_item: bool,
    /// Where the `WITH` queries before it end.
    with_end: usize,
}

/// How often `nextval` is called.
pub enum Reach {
    /// Once, if the subquery that it may stand in names no column of another query.
    Once(Option<Query>),
    /// For each row of a `SELECT`: a query for their number, and their `ORDER BY`.
    Rows(Query, String),
    /// It stands in an expression that is part of no query.
    Outside,
}

/// The bytes of a `SELECT` or of `VALUES`.
#[derive(Default)]
struct Select {
    start: usize,
    /// Where its list ends.
    clauses: Option<usize>,
    order: Option<usize>,
    end: usize,
    has_from: bool,
    /// Whether it is all of the query.
    is_outermost: bool,
    /// Whether it drops or repeats rows after it has computed them.
    is_reshaped: bool,
    is_limited: bool,
    /// Whether its order may name an item, or is that of a union.
    has_foreign_order: bool,
    aliases: Vec<String>,
}

/// A token, and its bytes.
type Word = (Token, Range<usize>);

/// What lies within a pair of parentheses.
#[derive(Clone, Copy, Default)]
struct Level {
    /// The place of the opening one.
    open: usize,
    select: Option<usize>,
    /// Whether that select has begun at this level.
    is_own: bool,
    follows_from: bool,
    follows_union: bool,
}

impl<'t> Effects<'t> {
    /// Finds them. Unless the text `is_statement`, it can only have those that take numbers or read them.
    ///
    /// # Errors
    /// If the text has no tokens.
    pub fn of(text: &'t str, is_statement: bool) -> Result<Self, SqlError> {
        let (mut all, offsets) =
            (Self { text, calls: Vec::new(), selects: Vec::new() }, Offsets::of(text));
        let words: Vec<Word> = syntax::words(text)?
            .into_iter()
            .map(|own| (own.token, offsets.at(own.span.start)..offsets.at(own.span.end)))
            .collect();
        let (mut level, mut outer, mut with_end) = (Level::default(), Vec::new(), 0);
        for (at, (token, bytes)) in words.iter().enumerate() {
            match token {
                Token::LParen => {
                    outer.push(level);
                    level = Level { open: at, select: level.select, ..Level::default() };
                }
                Token::RParen => {
                    all.end_select(level, bytes.start);
                    let open = std::mem::replace(&mut level, outer.pop().unwrap_or_default()).open;
                    if outer.is_empty()
                        && !level.is_own
                        && keyword_before(&words, open) == Keyword::AS
                    {
                        with_end = bytes.end;
                    }
                    all.add_call(&words, open..at, level, with_end);
                }
                _ => all.read(&words, at, &mut level, outer.is_empty()),
            }
        }
        all.end_select(level, text.len());
        all.calls.retain(|call| {
            let is_alone = |at: usize| {
                matches!(
                    all.selects[at],
                    Select { is_outermost: true, is_reshaped: false, is_limited: false, .. }
                )
            };
            call.is_about_numbers()
                || is_statement && call.is_item && call.select.is_some_and(is_alone)
        });
        Ok(all)
    }

    fn end_select(&mut self, level: Level, end: usize) {
        level.select.filter(|_| level.is_own).into_iter().for_each(|at| self.selects[at].end = end);
    }

    fn read(&mut self, words: &[Word], at: usize, level: &mut Level, is_outermost: bool) {
        use Keyword::{
            AS, DISTINCT, EXCEPT, FETCH, FROM, INTERSECT, LIMIT, OFFSET, ORDER, SELECT, UNION,
            VALUES, WHERE,
        };
        let ((token, bytes), before) = (&words[at], keyword_before(words, at));
        let own = level.select.map(|at| &mut self.selects[at]);
        match (keyword_of(token), own) {
            (SELECT | VALUES, _) => {
                let Level { follows_from, follows_union, .. } = *level;
                (level.select, level.is_own) = (Some(self.selects.len()), true);
                self.selects.push(Select {
                    start: bytes.start,
                    is_outermost: is_outermost && !follows_union,
                    is_reshaped: follows_from,
                    has_foreign_order: follows_union,
                    ..Select::default()
                });
            }
            (FROM, _) if !level.is_own => level.follows_from = true,
            (UNION | INTERSECT | EXCEPT, own) => {
                own.filter(|_| level.is_own).into_iter().for_each(|own| own.is_outermost = false);
                self.end_select(*level, bytes.start);
                *level =
                    Level { is_own: false, follows_from: false, follows_union: true, ..*level };
            }
            (_, Some(own)) if own.clauses.is_none() && is_set_call(words, at) => {
                own.is_reshaped = true
            }
            (keyword, Some(own)) if level.is_own => match keyword {
                FROM | WHERE if before != DISTINCT => {
                    own.clauses.get_or_insert(bytes.start);
                    own.has_from |= keyword == FROM;
                }
                ORDER => own.order = Some(bytes.start),
                LIMIT | OFFSET | FETCH => {
                    (own.is_limited, own.is_reshaped) = (true, own.is_reshaped || own.has_from)
                }
                DISTINCT => own.is_reshaped |= before == SELECT,
                _ if own.order.is_some() => {
                    own.has_foreign_order |= matches!(token, Token::Number(..))
                        || keyword == Keyword::FOR
                        || own.aliases.contains(&token.to_string().to_lowercase());
                }
                _ if before == AS && own.clauses.is_none() => {
                    own.aliases.push(token.to_string().to_lowercase())
                }
                _ => {}
            },
            _ => {}
        }
    }

    /// Adds the call whose parentheses have these places, if it is one.
    fn add_call(
        &mut self,
        words: &[Word],
        parentheses: Range<usize>,
        level: Level,
        with_end: usize,
    ) {
        let Range { start: open, end: close } = parentheses;
        let token = |at: usize| words.get(at).map_or(&Token::EOF, |(token, _)| token);
        let Token::Word(written) = token(open.wrapping_sub(1)) else { return };
        let known =
            FUNCTIONS.into_iter().find(|(name, _)| written.value.eq_ignore_ascii_case(name));
        let Some((name, effect)) = known.filter(|_| *token(open) == Token::LParen) else { return };
        let before =
            open.wrapping_sub(if *token(open.wrapping_sub(2)) == Token::Period { 4 } else { 2 });
        let is_item = level.is_own
            && level.select.is_some_and(|at| self.selects[at].clauses.is_none())
            && (keyword_of(token(before)) == Keyword::SELECT || *token(before) == Token::Comma)
            && matches!(token(close + 1), Token::Comma | Token::EOF | Token::Word(_));
        let literal = match &words[open + 1..close] {
            [(Token::SingleQuotedString(text), _)]
            | [(Token::SingleQuotedString(text), _), (Token::DoubleColon, _), _] => {
                Some(text.clone())
            }
            _ => None,
        };
        let (arguments, select) = (words[open].1.end..words[close - 1].1.end, level.select);
        let call =
            EffectCall { effect, name, literal, value: None, arguments, select, is_item, with_end };
        self.calls.push(call);
    }

    /// The text with the values of its calls. One that is not performed is null.
    #[must_use]
    pub fn text(&self) -> String {
        self.part(0..self.text.len())
    }

    fn part(&self, bytes: Range<usize>) -> String {
        let (mut text, mut done) = (String::new(), bytes.start);
        let is_inside = |call: &&EffectCall| {
            bytes.start < call.arguments.start && call.arguments.end < bytes.end
        };
        for EffectCall { arguments, literal, value, .. } in self.calls.iter().filter(is_inside) {
            let (end, comma) = match literal.is_some() || arguments.is_empty() {
                true => (arguments.start, ""),
                false => (arguments.end, ", "),
            };
            let value = value.as_deref().unwrap_or("NULL");
            text += &format!("{}{comma}{}, {value}", &self.text[done..end], quoted(PERFORMED));
            done = arguments.end;
        }
        text + &self.text[done..bytes.end]
    }

    /// A query for the arguments of a call, unless it has none. It has no row if the call is not made.
    #[must_use]
    pub fn arguments(&self, call: &EffectCall) -> Option<Query> {
        let select = call.select.map(|at| &self.selects[at]).filter(|_| !call.is_about_numbers());
        let clauses =
            select.and_then(|own| Some(self.part(own.clauses?..own.order.unwrap_or(own.end))));
        let (with, list) = (self.part(0..call.with_end), self.part(call.arguments.clone()));
        let text = format!("{with} SELECT DISTINCT {list} {}", clauses.unwrap_or_default());
        (!list.is_empty()).then(|| Query::generated(text))
    }

    /// How often a call of `nextval` is made.
    ///
    /// # Errors
    /// If that can't be counted beforehand.
    pub fn reach(&self, call: &EffectCall) -> Result<Reach, SqlError> {
        let Some(select) = call.select.map(|at| &self.selects[at]) else {
            return Ok(Reach::Outside);
        };
        if select.is_reshaped || select.clauses.is_some_and(|end| end < call.arguments.start) {
            let message = "'nextval' stands in the list of a SELECT without DISTINCT, LIMIT or a set-returning function; \
                           move these into a subquery";
            return Err(SqlError::new(message, None).coded(SqlState::UNSUPPORTED));
        }
        let with = || self.part(0..call.with_end);
        if !select.has_from {
            let alone = || format!("{} {}", with(), self.part(select.start..select.end));
            return Ok(Reach::Once((!select.is_outermost).then(|| Query::generated(alone()))));
        }
        let rows = self.part(select.start..select.order.unwrap_or(select.end));
        let order = select
            .order
            .filter(|_| !select.has_foreign_order)
            .map(|start| self.part(start..select.end) + "\n");
        let count = format!("{} SELECT count(*) FROM ({rows}\n) AS numbered", with());
        Ok(Reach::Rows(Query::generated(count), order.unwrap_or_default()))
    }
}

impl EffectCall {
    /// Whether another call is the same, in the same query.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        self.literal.is_some()
            && (self.effect, &self.literal, self.select)
                == (other.effect, &other.literal, other.select)
    }

    /// Whether it does no harm if it is performed in vain.
    const fn is_about_numbers(&self) -> bool {
        matches!(self.effect, Effect::NextValue | Effect::CurrentValue | Effect::LastValue)
    }
}

/// The name of the sequence, if an expression is only `nextval('name')`.
#[must_use]
pub fn next_value_of(expression: &str) -> Option<String> {
    let [only] = Effects::of(expression, false).ok()?.calls.try_into().ok()?;
    let EffectCall { effect: Effect::NextValue, literal, arguments, .. } = only else {
        return None;
    };
    let around =
        [&expression[..arguments.start], &expression[arguments.end..]].concat().to_lowercase();
    literal.filter(|_| around.replace("pg_catalog.", "").replace(['(', ')', ' '], "") == "nextval")
}

fn keyword_before(words: &[Word], at: usize) -> Keyword {
    words.get(at.wrapping_sub(1)).map_or(Keyword::NoKeyword, |(token, _)| keyword_of(token))
}

fn is_set_call(words: &[Word], at: usize) -> bool {
    matches!(&words[at..], [(Token::Word(name), _), (Token::LParen, _), ..] if is_set_function(&name.value.to_lowercase()))
}
