//! Reads sequences and identity columns.

use sqlparser::keywords::Keyword::{
    ADD, ALTER, ALWAYS, AS, BY, CACHE, CREATE, CYCLE, DEFAULT, DROP, EXISTS, GENERATED, IDENTITY,
    IF, INCREMENT, MAXVALUE, MINVALUE, NO, NONE, NOT, OWNED, RENAME, RESTART, SEQUENCE, SET, START,
    TO, WITH,
};
use sqlparser::tokenizer::Token;

use super::{Parsed, Reader, Statement, unsupported};
use crate::changes::TableChange;
use crate::sequences::{Generated, SequenceOptions};

const SERIALS: [&str; 6] = ["serial", "bigserial", "smallserial", "serial2", "serial4", "serial8"];

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_sequences(&mut self) -> Parsed<Option<Statement>> {
        let creates =
            self.takes(&[CREATE, SEQUENCE]) || self.takes_words("create unlogged sequence");
        Ok(Some(if creates {
            let if_not_exists = self.takes(&[IF, NOT, EXISTS]);
            let (name, options) = (self.new_name("sequence")?, self.sequence_options(false)?);
            Statement::CreateSequence { name, if_not_exists, options }
        } else if self.takes(&[ALTER, SEQUENCE]) {
            let (if_exists, name) = (self.takes(&[IF, EXISTS]), self.known_name("sequence")?);
            if self.takes(&[RENAME, TO]) {
                let changes = vec![TableChange::Rename(self.name("sequence")?)];
                Statement::AlterTable { name, if_exists, changes }
            } else {
                Statement::AlterSequence { name, if_exists, options: self.sequence_options(false)? }
            }
        } else if self.takes(&[DROP, SEQUENCE]) {
            let (if_exists, names) = (self.takes(&[IF, EXISTS]), self.known_names("sequence")?);
            Statement::DropSequence { names, if_exists, cascade: self.cascades() }
        } else {
            return Ok(None);
        }))
    }

    /// The type `serial` of a column, if that follows.
    pub(super) fn serial(&mut self, column: &str) -> Option<TableChange> {
        SERIALS.into_iter().any(|name| self.takes_word(name)).then(|| TableChange::AddIdentity {
            column: column.to_owned(),
            generated: Generated::Serial,
            options: SequenceOptions::default(),
            is_new: true,
        })
    }

    /// What `ALTER COLUMN` says of an identity, if that follows.
    pub(super) fn identity_change(&mut self, column: &str) -> Parsed<Option<TableChange>> {
        let (column, start) = (column.to_owned(), self.parser.index());
        Ok(Some(if self.takes(&[ADD, GENERATED]) {
            self.identity(column, false)?
        } else if self.takes(&[SET, GENERATED]) {
            TableChange::SetGenerated(column, self.generated()?)
        } else if self.takes(&[DROP, IDENTITY]) {
            TableChange::DropIdentity { column, if_exists: self.takes(&[IF, EXISTS]) }
        } else {
            let options = self.sequence_options(true)?;
            return Ok(
                (self.parser.index() > start).then_some(TableChange::Renumber(column, options))
            );
        }))
    }

    fn generated(&mut self) -> Parsed<Generated> {
        if self.takes(&[ALWAYS]) {
            return Ok(Generated::Always);
        }
        Ok(self.parser.expect_keywords(&[BY, DEFAULT]).map(|()| Generated::ByDefault)?)
    }

    /// What follows `GENERATED`.
    pub(super) fn identity(&mut self, column: String, is_new: bool) -> Parsed<TableChange> {
        let (at, generated, mut options) =
            (self.here(), self.generated()?, SequenceOptions::default());
        if !self.takes(&[AS, IDENTITY]) {
            let message = "a generated column is not supported; compute it in a view";
            return Err(unsupported(message, at));
        }
        if self.parser.consume_token(&Token::LParen) {
            options = self.sequence_options(false)?;
            self.parser.expect_token(&Token::RParen)?;
        }
        Ok(TableChange::AddIdentity { column, generated, options, is_new })
    }

    /// The clauses that follow. In `ALTER COLUMN`, each `has_set` before it.
    fn sequence_options(&mut self, has_set: bool) -> Parsed<SequenceOptions> {
        let mut options = SequenceOptions::default();
        loop {
            if self.takes(&[RESTART]) {
                let has_number =
                    self.takes(&[WITH]) || matches!(self.peek(0), Token::Number(..) | Token::Minus);
                options.restart = Some(has_number.then(|| self.integer()).transpose()?);
                continue;
            }
            let words = ["start", "increment", "minvalue", "maxvalue", "no", "cache", "cycle"];
            let may_follow =
                !has_set || words.iter().any(|word| self.has_word(1, word)) && self.takes(&[SET]);
            if !(may_follow && self.sequence_option(&mut options)?) {
                return Ok(options);
            }
        }
    }

    /// Returns whether one follows.
    fn sequence_option(&mut self, options: &mut SequenceOptions) -> Parsed<bool> {
        self.refuse(&[CYCLE], "no number is given twice")?;
        if self.takes(&[START, WITH]) || self.takes(&[START]) {
            options.start = Some(self.integer()?);
        } else if self.takes(&[INCREMENT, BY]) || self.takes(&[INCREMENT]) {
            options.increment = Some(self.integer()?);
        } else if let Some(bound) = self.parser.parse_one_of_keywords(&[MINVALUE, MAXVALUE]) {
            options.bounds[usize::from(bound == MAXVALUE)] = Some(Some(self.integer()?));
        } else if self.takes(&[NO]) {
            match self.parser.expect_one_of_keywords(&[MINVALUE, MAXVALUE, CYCLE])? {
                CYCLE => {}
                bound => options.bounds[usize::from(bound == MAXVALUE)] = Some(None),
            }
        } else if self.takes(&[CACHE]) {
            self.integer()?;
        } else if self.takes(&[AS]) {
            options.widest = Some(match &*self.word_or_text().to_lowercase() {
                "smallint" | "int2" => i16::MAX.into(),
                "integer" | "int" | "int4" => i32::MAX.into(),
                "bigint" | "int8" => i64::MAX,
                _ => return self.expected("smallint, integer or bigint"),
            });
        } else if self.takes(&[OWNED, BY]) {
            options.owner =
                Some((!self.takes(&[NONE])).then(|| self.column_of_table()).transpose()?);
        } else if self.takes_words("sequence name") {
            options.name = Some(self.schema().and_then(|_| self.word("sequence"))?);
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    pub(super) fn integer(&mut self) -> Parsed<i64> {
        let sign = if self.parser.consume_token(&Token::Minus) { "-" } else { "" };
        match format!("{sign}{}", self.peek(0)).parse() {
            Ok(number) => {
                self.parser.advance_token();
                Ok(number)
            }
            Err(_) => self.expected("an integer"),
        }
    }
}
