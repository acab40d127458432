//! Cuts the long lists of `INSERT … VALUES` out of a script, and into short queries. Tokens and trees take a hundred times
//! the memory of their text, so this runs before the tokenizer. It knows only quotes, comments and parentheses.

use std::collections::BTreeMap;
use std::ops::Range;

use cortado_types::SqlState;

use crate::error::{Place, SqlError};
use crate::query::Query;
use crate::tokens::is_rounded;

/// Most bytes of one list.
pub(crate) const LIST_BYTES: usize = 16 << 20;
/// Most bytes of one row. The plan of a job holds its text.
const ROW_BYTES: usize = 1 << 20;
/// A shorter list stays in its statement.
const SHORT_BYTES: usize = 2 << 10;
/// A piece ends before the row that would exceed these bytes, or these lexemes.
const PIECE_BYTES: usize = 256 << 10;
const PIECE_LEXEMES: usize = 4_000;
/// Most lexemes and blanks of one piece.
const TOKENS: usize = 128 << 10;
/// Most bytes of a query around its list. Each piece repeats them.
const AROUND_BYTES: usize = 8 << 10;
const KEYWORD: &str = "VALUES ";
/// What stands in the place of a list.
const PLACEHOLDER: &str = "(0)";

/// A script without its long lists.
#[derive(Default)]
pub(crate) struct Cut {
    /// All else has the lines and the columns that it has in the script.
    pub(crate) text: String,
    /// The pieces of each list, by the bytes that it has in the script.
    pub(crate) lists: BTreeMap<(usize, usize), Vec<Query>>,
}

/// A long list.
struct List {
    pieces: Vec<Range<usize>>,
    /// All of its query, if that is more than `VALUES`.
    query: Option<Range<usize>>,
}

/// The words, literals and signs of a text, as their ranges.
#[derive(Clone)]
struct Lexemes<'t> {
    text: &'t str,
    at: usize,
    /// The lexemes and the blanks so far.
    tokens: usize,
}

impl<'t> Lexemes<'t> {
    /// The length of what begins here, and whether it is more than a blank or a comment.
    fn measure(&self) -> Option<(usize, bool)> {
        let rest = &self.text[self.at..];
        let is_word =
            |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..);
        let word = rest.as_bytes().iter().take_while(is_word).count();
        let until = |from: usize, end: &str| {
            rest[from..].find(end).map_or(rest.len(), |at| from + at + end.len())
        };
        Some(match rest.as_bytes() {
            [] => return None,
            [b'-', b'-', ..] => (rest.find(['\n', '\r']).unwrap_or(rest.len()), false),
            bytes @ [b'/', b'*', ..] => (comment(bytes), false),
            bytes @ [b'e' | b'E', b'\'', ..] => (escaped(bytes), true),
            [b'\'' | b'"', ..] => (until(1, &rest[..1]), true),
            [b'$', ..] => {
                (rest[1..word].find('$').map_or(word, |tag| until(tag + 2, &rest[..tag + 2])), true)
            }
            [first, ..] => (word.max(1), !first.is_ascii_whitespace()),
        })
    }

    /// Takes the next lexeme if it is this one.
    fn takes(&mut self, word: &str) -> bool {
        let mut ahead = self.clone();
        let is_next = ahead.next().map_or("", |next| &self.text[next]).eq_ignore_ascii_case(word);
        if is_next {
            *self = ahead;
        }
        is_next
    }

    /// Goes behind the parenthesis that closes an open one. Returns the number of lexemes up to there.
    fn close(&mut self) -> Option<usize> {
        let (mut depth, mut count) = (1_usize, 1);
        while depth > 0 {
            count += 1;
            match &self.text[self.next()?] {
                "(" => depth += 1,
                ")" => depth -= 1,
                ";" => return None,
                _ => {}
            }
        }
        Some(count)
    }

    /// The list of the `INSERT` that begins here, if its pieces can be inserted one after the other.
    fn list(&mut self) -> Option<List> {
        (self.takes("insert") && self.takes("into")).then(|| self.next())?;
        if self.takes(".") {
            self.next();
        }
        if self.takes("as") {
            self.next();
        }
        if self.takes("(") {
            self.close()?;
        }
        let list = match self.takes("values") {
            true => List { pieces: self.pieces()?, query: None },
            false => self.numbered_list()?,
        };
        ["", ";", "on", "returning"].into_iter().any(|end| self.clone().takes(end)).then_some(list)
    }

    /// Takes these lexemes.
    fn expect<const N: usize>(&mut self, words: [&str; N]) -> Option<()> {
        words.into_iter().all(|word| self.takes(word)).then_some(())
    }

    /// The next lexeme, if it begins as a name or a number does.
    fn word(&mut self) -> Option<&'t str> {
        let word = &self.text[self.next()?];
        word.starts_with(|first: char| first.is_alphanumeric() || first == '"').then_some(word)
    }

    /// Words between commas, and the parenthesis behind them.
    fn words(&mut self) -> Option<Vec<&'t str>> {
        let mut words = vec![self.word()?];
        while self.takes(",") {
            words.push(self.word()?);
        }
        self.takes(")").then_some(words)
    }

    /// How SQLAlchemy fixes the order of rows: `SELECT a::type, … FROM (VALUES (…, 0), (…, 1)) AS v (a, …, n) ORDER BY n`.
    fn numbered_list(&mut self) -> Option<List> {
        let start = self.takes("select").then(|| self.at - "select".len())?;
        loop {
            self.word()?;
            if self.takes(":") {
                self.type_name()?;
            }
            if !self.takes(",") {
                break;
            }
        }
        self.expect(["from", "(", "values"])?;
        let is_numbered = self.clone().has_ascending_numbers();
        let pieces = self.pieces()?;
        self.expect([")", "as"])?;
        self.word()?;
        self.expect(["("])?;
        let counter = self.words()?.pop()?;
        self.expect(["order", "by", counter])?;
        let is_short = self.at - start - whole(&pieces).len() <= AROUND_BYTES;
        (is_numbered && is_short).then_some(List { pieces, query: Some(start..self.at) })
    }

    /// Goes behind the second colon of a cast, and its type.
    fn type_name(&mut self) -> Option<()> {
        self.expect([":"])?;
        self.word()?;
        let rest = ["with", "without", "time", "zone", "precision", "varying", "[", "]"];
        loop {
            if self.takes("(") {
                self.words()?;
            } else if !rest.into_iter().any(|word| self.takes(word)) {
                return Some(());
            }
        }
    }

    /// Whether the last values of the rows that begin here are 0, 1, 2 and so on.
    fn has_ascending_numbers(&mut self) -> bool {
        for number in 0_usize.. {
            let start = self.at;
            if !self.takes("(") || self.close().is_none() {
                return false;
            }
            if !self.text[start..self.at].ends_with(&format!(", {number})")) {
                return false;
            }
            if !self.takes(",") {
                break;
            }
        }
        true
    }

    /// The pieces of the list that begins here.
    fn pieces(&mut self) -> Option<Vec<Range<usize>>> {
        let (mut pieces, mut lexemes, mut tokens) = (Vec::<Range<usize>>::new(), 0, 0);
        while pieces.is_empty() || self.takes(",") {
            let (start, before) = self.takes("(").then(|| (self.at - 1, self.tokens))?;
            let own = self.close().filter(|_| self.tokens - before <= TOKENS)?;
            match pieces.last_mut() {
                Some(last)
                    if lexemes + own <= PIECE_LEXEMES
                        && self.at - last.start <= PIECE_BYTES
                        && self.tokens - tokens <= TOKENS =>
                {
                    (last.end, lexemes) = (self.at, lexemes + own);
                }
                _ => {
                    pieces.push(start..self.at);
                    (lexemes, tokens) = (own, before);
                }
            }
        }
        Some(pieces)
    }
}

impl Iterator for Lexemes<'_> {
    type Item = Range<usize>;

    fn next(&mut self) -> Option<Range<usize>> {
        loop {
            let (len, counts) = self.measure()?;
            (self.at, self.tokens) = (self.at + len, self.tokens + 1);
            if counts {
                return Some(self.at - len..self.at);
            }
        }
    }
}

/// The length of a comment, which may hold others.
fn comment(bytes: &[u8]) -> usize {
    let (mut depth, mut at) = (1_usize, 2);
    while depth > 0 && at < bytes.len() {
        (depth, at) = match bytes[at..] {
            [b'/', b'*', ..] => (depth + 1, at + 2),
            [b'*', b'/', ..] => (depth - 1, at + 2),
            _ => (depth, at + 1),
        };
    }
    at
}

/// The length of `E'…'`.
fn escaped(bytes: &[u8]) -> usize {
    let mut at = 2;
    loop {
        match bytes[at..] {
            [] => return at,
            [b'\\', _, ..] | [b'\'', b'\'', ..] => at += 2,
            [b'\'', ..] => return at + 1,
            _ => at += 1,
        }
    }
}

/// Whether a text has `FOR UPDATE` or its kin, and no `NOWAIT` behind that.
pub(crate) fn waits_for_locks(text: &str) -> bool {
    let mut lexemes = Lexemes { text, at: 0, tokens: 0 };
    while lexemes.any(|next| text[next].eq_ignore_ascii_case("for")) {
        lexemes.takes("no");
        lexemes.takes("key");
        if lexemes.takes("update") || lexemes.takes("share") {
            return !lexemes.any(|next| text[next].eq_ignore_ascii_case("nowait"));
        }
    }
    false
}

/// Whether a text has a literal such as `interval(0) '1.7 s'`. Only the revised dialect `postgres` rounds it.
#[must_use]
pub fn rounds_interval(text: &str) -> bool {
    let mut lexemes = Lexemes { text, at: 0, tokens: 0 };
    while lexemes.any(|next| text[next].eq_ignore_ascii_case("interval")) {
        let mut ahead = lexemes.clone();
        if ahead.takes("(")
            && let (Some([digits]), Some(literal)) = (ahead.words().as_deref(), ahead.next())
            && is_rounded(text[literal].trim_matches('\''), digits)
        {
            return true;
        }
    }
    false
}

fn long_lists(script: &str) -> Vec<List> {
    let (mut lexemes, mut lists) = (Lexemes { text: script, at: 0, tokens: 0 }, Vec::new());
    loop {
        let is_long = |list: &List| list.pieces.iter().map(Range::len).sum::<usize>() > SHORT_BYTES;
        lists.extend(lexemes.clone().list().filter(is_long));
        if !lexemes.any(|next| &script[next] == ";") {
            return lists;
        }
    }
}

/// The bytes of a script that are no rows of a long list. They decide how much memory its parsing takes.
pub fn bytes_beside_rows(script: &str) -> usize {
    script.len() - long_lists(script).iter().map(|list| whole(&list.pieces).len()).sum::<usize>()
}

/// The place of a parameter such as `$1`.
pub(crate) fn place_of(name: &str) -> Option<usize> {
    name.strip_prefix('$')?.parse::<usize>().ok()?.checked_sub(1)
}

/// The number of a script's last parameter.
#[must_use]
pub fn parameters_in(script: &str) -> usize {
    let places =
        Lexemes { text: script, at: 0, tokens: 0 }.filter_map(|word| place_of(&script[word]));
    places.max().map_or(0, |last| last + 1)
}

fn whole(pieces: &[Range<usize>]) -> Range<usize> {
    pieces.first().zip(pieces.last()).map_or(0..0, |(first, last)| first.start..last.end)
}

pub(crate) fn cut(script: &str) -> Result<Cut, SqlError> {
    let (mut cut, mut copied, mut counted, mut place) = (Cut::default(), 0, 0, Place::START);
    let mut place_of = |offset: usize| {
        for next in script[std::mem::replace(&mut counted, offset)..offset].chars() {
            place = match next {
                '\n' => Place { line: place.line + 1, column: 1 },
                _ => Place { column: place.column + 1, ..place },
            };
        }
        place
    };
    for List { pieces, query } in long_lists(script) {
        let list = whole(&pieces);
        let start = place_of(list.start);
        if list.len() > LIST_BYTES {
            let message = format!(
                "VALUES has at most {} MiB; use several statements, or a file",
                LIST_BYTES >> 20
            );
            return Err(SqlError::new(message, Some(start)).coded(SqlState::LIMIT));
        }
        if let Some(row) = pieces.iter().find(|piece| piece.len() > ROW_BYTES) {
            let message =
                format!("a row of VALUES has at most {} MiB; load it from a file", ROW_BYTES >> 20);
            return Err(SqlError::new(message, Some(place_of(row.start))).coded(SqlState::LIMIT));
        }
        let (before, behind) = query.map_or((KEYWORD, ""), |query| {
            (&script[query.start..list.start], &script[list.end..query.end])
        });
        let queries = Vec::from_iter(pieces.into_iter().map(|piece| {
            let at = place_of(piece.start);
            let place = Some(Place { column: at.column.saturating_sub(before.len()).max(1), ..at });
            Query { text: [before, &script[piece], behind].concat(), place }
        }));
        cut.text.extend([&script[copied..list.start], &filler(start, place_of(list.end))]);
        copied = list.end;
        cut.lists.insert((list.start, list.end), queries);
    }
    cut.text.push_str(&script[copied..]);
    Ok(cut)
}

/// One row that reaches from one place to another. Its blanks are comments, each of which is one token.
fn filler(start: Place, end: Place) -> String {
    let blanks = |count: usize| match count.checked_sub("/**/".len()) {
        Some(inner) => format!("/*{}*/", " ".repeat(inner)),
        None => " ".repeat(count),
    };
    match end.line - start.line {
        0 => {
            format!("(0{})", blanks((end.column - start.column).saturating_sub(PLACEHOLDER.len())))
        }
        lines => {
            format!("(0/*{}*/\n{})", "\n".repeat(lines - 1), blanks(end.column.saturating_sub(2)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::cut;

    #[test]
    fn a_subquery_is_cut_only_if_its_pieces_give_its_rows_in_their_order() {
        let pieces = |items: &str, step: usize, rest: &str| {
            let rows = Vec::from_iter((0..2_000).map(|n| format!("('a', {})", n * step % 2_000)));
            let rows = rows.join(", ");
            let script =
                format!("INSERT INTO t SELECT {items} FROM (VALUES {rows}) AS v(a, n) {rest}");
            cut(&script).unwrap().lists.values().map(Vec::len).sum::<usize>()
        };
        assert_eq!(pieces("a::VARCHAR(3), a::TIMESTAMP WITH TIME ZONE, n", 1, "ORDER BY n"), 3);
        for (items, step, rest) in [
            ("a", 7, "ORDER BY n"),
            ("a", 1, "ORDER BY a"),
            ("a", 1, "ORDER BY n DESC"),
            ("a", 1, "ORDER BY n LIMIT 5"),
            ("DISTINCT a", 1, "ORDER BY n"),
            ("a::text || lag(a) OVER ()", 1, "ORDER BY n"),
        ] {
            assert_eq!(pieces(items, step, rest), 0, "{items} {rest}");
        }
    }
}
