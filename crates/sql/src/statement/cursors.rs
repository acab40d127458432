//! `DECLARE`, `FETCH`, `MOVE` and `CLOSE`. Cursors go forward.

use sqlparser::keywords::Keyword::{
    ABSOLUTE, ALL, ASENSITIVE, BACKWARD, CLOSE, CURSOR, DECLARE, FETCH, FIRST, FOR, FORWARD, FROM,
    HOLD, IN, INSENSITIVE, LAST, NEXT, NO, PRIOR, RELATIVE, SCROLL, WITH, WITHOUT,
};
use sqlparser::tokenizer::Token;

use super::{Parsed, Reader, Statement, unsupported, wrong};
use crate::changes::Discarded;

impl Reader<'_> {
    pub(super) fn about_cursors(&mut self) -> Parsed<Option<Statement>> {
        Ok(Some(if self.takes(&[DECLARE]) {
            self.declare_cursor()?
        } else if self.takes(&[FETCH]) {
            Statement::Fetch(self.rows_ahead()?, self.cursor()?)
        } else if self.takes_word("move") {
            Statement::Move(self.rows_ahead()?, self.cursor()?)
        } else if self.takes(&[CLOSE, ALL]) {
            Statement::Discard(Discarded::Portals)
        } else if self.takes(&[CLOSE]) {
            Statement::Close(self.cursor()?)
        } else {
            return Ok(None);
        }))
    }

    fn cursor(&mut self) -> Parsed<String> {
        let (at, name) = (self.here(), self.parser.parse_identifier()?);
        match name.quote_style {
            _ if name.value.is_empty() => Err(wrong("a cursor needs a name", at)),
            Some(_) => Ok(name.value),
            None => Ok(name.value.to_ascii_lowercase()),
        }
    }

    fn declare_cursor(&mut self) -> Parsed<Statement> {
        let name = self.cursor()?;
        while self.takes(&[NO, SCROLL]) || self.takes(&[INSENSITIVE]) || self.takes(&[ASENSITIVE]) {
        }
        let is_held = self.takes(&[CURSOR, WITH, HOLD, FOR]);
        if is_held || self.takes(&[CURSOR, FOR]) || self.takes(&[CURSOR, WITHOUT, HOLD, FOR]) {
            return Ok(Statement::Declare { name, query: self.query()?, is_held });
        }
        let message = "expected CURSOR FOR; BINARY and SCROLL are not supported";
        Err(unsupported(message, self.here()))
    }

    fn rows_ahead(&mut self) -> Parsed<u64> {
        let at = self.here();
        self.takes(&[FORWARD]);
        let directions = [ALL, NEXT, ABSOLUTE, BACKWARD, FIRST, LAST, PRIOR, RELATIVE];
        let rows = match self.parser.parse_one_of_keywords(&directions) {
            Some(ALL) => Some(u64::MAX),
            Some(NEXT) => Some(1),
            Some(_) => None,
            None if matches!(self.peek(0), Token::Word(_)) => Some(1),
            None => self.parser.parse_literal_uint().ok().filter(|rows| *rows > 0),
        };
        let _ = self.parser.parse_one_of_keywords(&[FROM, IN]);
        let message = "a cursor only goes forward; expected NEXT, ALL or a number above 0";
        rows.ok_or_else(|| unsupported(message, at))
    }
}
