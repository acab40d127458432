//! `SET`, `RESET` and `SHOW` of a session's variables, `SHOW` of queries and snapshots, and what pools send to clean a session.

use sqlparser::keywords::Keyword::{
    ALL, DEALLOCATE, DEFAULT, DISCARD, ISOLATION, LEVEL, LOCAL, PREPARE, RESET, SESSION, SET, SHOW,
    TEMP, TEMPORARY, TIME, TO, TRANSACTION, UNLISTEN, ZONE,
};
use sqlparser::tokenizer::Token;

use super::{Parsed, Reader, Statement, unsupported, wrong};
use crate::changes::Discarded;
use crate::variables::{Assigned, Lifetime};

impl Reader<'_> {
    /// It takes any `SHOW`, so it is asked last.
    pub(super) fn about_session(&mut self) -> Parsed<Option<Statement>> {
        Ok(Some(if self.takes(&[SHOW]) {
            self.show()?
        } else if self.takes(&[RESET, ALL]) {
            Statement::Discard(Discarded::Variables)
        } else if self.takes(&[RESET]) {
            Statement::Set(self.variable()?, Lifetime::Session)
        } else if ["set", "set local", "set session"]
            .iter()
            .any(|set| self.takes_words(&format!("{set} transaction")))
        {
            self.transaction_modes(true)?
        } else if self.takes_words("set session characteristics as transaction") {
            self.transaction_modes(false)?
        } else if self.takes(&[SET, LOCAL]) {
            Statement::Set(self.assigned()?, Lifetime::Transaction)
        } else if self.takes(&[SET, SESSION]) || self.takes(&[SET]) {
            Statement::Set(self.assigned()?, Lifetime::Session)
        } else if self.takes(&[DISCARD, ALL]) {
            Statement::Discard(Discarded::All)
        } else if self.takes(&[DISCARD, TEMP]) || self.takes(&[DISCARD, TEMPORARY]) {
            Statement::DiscardTemporary
        } else if self.takes(&[UNLISTEN]) {
            self.parser.expect_token(&Token::Mul)?;
            Statement::Discard(Discarded::Channels)
        } else if self.takes(&[DEALLOCATE, PREPARE]) || self.takes(&[DEALLOCATE]) {
            let name =
                if self.takes(&[ALL]) { None } else { Some(self.parser.parse_identifier()?.value) };
            Statement::Discard(Discarded::Prepared(name))
        } else {
            return Ok(None);
        }))
    }

    fn show(&mut self) -> Parsed<Statement> {
        Ok(if self.takes_word("queries") {
            Statement::ShowQueries
        } else if self.takes_word("snapshots") {
            Statement::ShowSnapshots
        } else if self.takes_word("grants") {
            Statement::ShowGrants
        } else if self.takes(&[ALL]) {
            Statement::Show(None)
        } else {
            Statement::Show(Some(self.variable()?.name))
        })
    }

    fn variable(&mut self) -> Parsed<Assigned> {
        let at = self.here();
        let name = if self.takes(&[TIME, ZONE]) {
            "timezone".to_owned()
        } else if self.takes(&[TRANSACTION, ISOLATION, LEVEL]) {
            "transaction_isolation".to_owned()
        } else {
            self.parser.parse_identifier()?.value
        };
        Assigned::new(&name, None).map_err(|why| unsupported(why.message, at))
    }

    /// Those of one transaction, or of all later ones. Every level of isolation is serializable.
    fn transaction_modes(&mut self, is_one: bool) -> Parsed<Statement> {
        let at = self.here();
        let (name, value, lifetime) = match self.says_read_only()? {
            true if is_one => ("transaction_read_only", Some("on"), Lifetime::Transaction),
            true => {
                let message =
                    "a session can't be READ ONLY; write BEGIN READ ONLY, or take a reader's token";
                return Err(unsupported(message, at));
            }
            false => ("transaction_isolation", None, Lifetime::Session),
        };
        let assigned = Assigned::new(name, value).map_err(|why| wrong(why.message, at))?;
        Ok(Statement::Set(assigned, lifetime))
    }

    fn assigned(&mut self) -> Parsed<Assigned> {
        let is_zone = self.parser.peek_keyword(TIME);
        let reset = self.variable()?;
        if !(is_zone || self.takes(&[TO])) {
            self.parser.expect_token(&Token::Eq)?;
        }
        if self.takes(&[DEFAULT]) || is_zone && self.takes(&[LOCAL]) {
            return Ok(reset);
        }
        let (at, value) =
            (self.here(), self.several(|reader| Ok(reader.word_or_text()))?.join(", "));
        Assigned::new(reset.name, Some(&value)).map_err(|why| wrong(why.message, at))
    }

    /// The next token, without its quotes.
    pub(super) fn word_or_text(&mut self) -> String {
        match self.parser.next_token().token {
            Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text) => text,
            Token::Word(word) => word.value,
            other => other.to_string(),
        }
    }

    /// Whether a name stands so many tokens ahead.
    pub(super) fn has_word(&self, ahead: usize, name: &str) -> bool {
        matches!(self.peek(ahead), Token::Word(word) if word.value.eq_ignore_ascii_case(name))
    }

    pub(super) fn takes_word(&mut self, name: &str) -> bool {
        self.has_word(0, name).then(|| self.parser.advance_token()).is_some()
    }
}
