//! `DECLARE`, `FETCH`, `MOVE` and `CLOSE`. Cursors go forward.

use sqlparser::keywords::Keyword::{
    ABSOLUTE, ALL, ASENSITIVE, BACKWARD, CLOSE, CURSOR, DECLARE, FETCH, FIRST, FOR, FORWARD, FROM,
    HOLD, IN, INSENSITIVE, LAST, NEXT, NO, PRIOR, RELATIVE, SCROLL, WITH, WITHOUT,
};
use sqlparser::tokenizer::Token;

use super::{Problem, Reader, Statement};
use crate::changes::Discarded;

impl Reader<'_> {
    pub(super) fn about_cursors(&mut self) -> Result<Option<Statement>, Problem> {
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

    fn cursor(&mut self) -> Result<String, Problem> {
        let (at, name) = (self.here(), self.parser.parse_identifier()?);
        match name.quote_style {
            _ if name.value.is_empty() => {
                Err(Problem::Other("a cursor needs a name".to_owned(), at))
            }
            Some(_) => Ok(name.value),
            None => Ok(name.value.to_ascii_lowercase()),
        }
    }

    fn declare_cursor(&mut self) -> Result<Statement, Problem> {
        let name = self.cursor()?;
        while self.takes(&[NO, SCROLL]) || self.takes(&[INSENSITIVE]) || self.takes(&[ASENSITIVE]) {
        }
        let is_held = self.takes(&[CURSOR, WITH, HOLD, FOR]);
        if is_held || self.takes(&[CURSOR, FOR]) || self.takes(&[CURSOR, WITHOUT, HOLD, FOR]) {
            return Ok(Statement::Declare { name, query: self.query()?, is_held });
        }
        let message = "expected CURSOR FOR; BINARY and SCROLL are not supported";
        Err(Problem::Unsupported(message.to_owned(), self.here()))
    }

    fn rows_ahead(&mut self) -> Result<u64, Problem> {
        let at = self.here();
        self.takes(&[FORWARD]);
        let rows = match self
            .parser
            .parse_one_of_keywords(&[ALL, NEXT, ABSOLUTE, BACKWARD, FIRST, LAST, PRIOR, RELATIVE])
        {
            Some(ALL) => Some(u64::MAX),
            Some(NEXT) => Some(1),
            Some(_) => None,
            None if matches!(self.parser.peek_token_ref().token, Token::Word(_)) => Some(1),
            None => self.parser.parse_literal_uint().ok().filter(|rows| *rows > 0),
        };
        let _ = self.parser.parse_one_of_keywords(&[FROM, IN]);
        let message = "a cursor only goes forward; expected NEXT, ALL or a number above 0";
        rows.ok_or_else(|| Problem::Unsupported(message.to_owned(), at))
    }
}
