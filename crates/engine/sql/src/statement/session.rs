//! `SET`, `RESET` and `SHOW` of a session's settings, and `SHOW` of queries and snapshots.

use std::time::Duration;

use sqlparser::keywords::Keyword::{DEFAULT, RESET, SESSION, SET, SHOW, TO};
use sqlparser::tokenizer::Token;

use super::{Problem, Reader, Statement};

const TIMEOUT: &str = "statement_timeout";
/// PostgreSQL's units of time, in milliseconds.
const UNITS: [(&str, f64); 7] =
    [("", 1.0), ("us", 1e-3), ("ms", 1.0), ("s", 1e3), ("min", 6e4), ("h", 36e5), ("d", 864e5)];

impl Reader<'_> {
    pub(super) fn about_session(&mut self) -> Result<Option<Statement>, Problem> {
        let shown = [
            ("queries", Statement::ShowQueries),
            ("snapshots", Statement::ShowSnapshots),
            (TIMEOUT, Statement::ShowTimeout),
        ];
        if let Some((_, statement)) = shown
            .into_iter()
            .find(|(word, _)| self.parser.peek_keyword(SHOW) && self.has_word(1, word))
        {
            self.parser.advance_token();
            self.parser.advance_token();
            return Ok(Some(statement));
        }
        let resets = self.takes(&[RESET]);
        if !(resets || self.takes(&[SET, SESSION]) || self.takes(&[SET])) {
            return Ok(None);
        }
        if !self.has_word(0, TIMEOUT) {
            let message = format!("this setting is not supported; expected {TIMEOUT}");
            return Err(Problem::Unsupported(message, self.here()));
        }
        self.parser.advance_token();
        if !(resets || self.takes(&[TO])) {
            self.parser.expect_token(&Token::Eq)?;
        }
        if resets || self.takes(&[DEFAULT]) {
            return Ok(Some(Statement::SetTimeout(Duration::ZERO)));
        }
        let at = self.here();
        let limit = match self.parser.next_token().token {
            Token::Number(text, _) | Token::SingleQuotedString(text) => duration(&text),
            _ => None,
        };
        let expected = "expected milliseconds, or a time such as '30s' or '5min' of at most 24 days; 0 is no limit";
        Ok(Some(Statement::SetTimeout(
            limit.ok_or_else(|| Problem::Other(expected.to_owned(), at))?,
        )))
    }

    /// Whether a name stands so many tokens ahead.
    pub(super) fn has_word(&self, ahead: usize, name: &str) -> bool {
        matches!(&self.parser.peek_nth_token_ref(ahead).token, Token::Word(word) if word.value.eq_ignore_ascii_case(name))
    }
}

fn duration(text: &str) -> Option<Duration> {
    let number = text.trim().trim_end_matches(char::is_alphabetic);
    let (_, unit) = UNITS.iter().find(|(name, _)| *name == &text.trim()[number.len()..])?;
    let millis = (number.trim().parse::<f64>().ok()? * unit).ceil();
    (0.0..=f64::from(i32::MAX)).contains(&millis).then(|| Duration::from_millis(millis as u64))
}
