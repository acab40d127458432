//! Reads keys, foreign keys, identity columns and `SET CONSTRAINTS`.

use sqlparser::keywords::Keyword::{
    ADD, ALL, ALWAYS, AS, BY, CACHE, CONSTRAINT, CYCLE, DEFAULT, DEFERRABLE, DEFERRED, DELETE,
    DISTINCT, DROP, EXISTS, FOREIGN, FULL, GENERATED, IDENTITY, IF, IMMEDIATE, INCREMENT,
    INITIALLY, KEY, MATCH, MAXVALUE, MINVALUE, NO, NOT, NULLS, ON, PARTIAL, PRIMARY, REFERENCES,
    RESTART, SEQUENCE, SET, SIMPLE, START, UNIQUE, UPDATE, WITH,
};
use sqlparser::tokenizer::Token;

use super::{Problem, Reader, Statement};
use crate::changes::TableChange;
use crate::constraints::{
    Generated, IndexKind, NewForeignKey, NewIndex, Numbering, ReferenceRules, ReferentialAction,
};

const SERIALS: [&str; 6] = ["serial", "bigserial", "smallserial", "serial2", "serial4", "serial8"];

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_constraints(&mut self) -> Result<Option<Statement>, Problem> {
        if !self.takes_words("set constraints") {
            return Ok(None);
        }
        let name = |reader: &mut Self| reader.schema().and_then(|_| reader.folded_name());
        let names = if self.takes(&[ALL]) { Vec::new() } else { self.several(name)? };
        let are_deferred = self.parser.expect_one_of_keywords(&[DEFERRED, IMMEDIATE])? == DEFERRED;
        Ok(Some(Statement::SetConstraints { names, are_deferred }))
    }

    /// Takes all of some words, or none.
    pub(super) fn takes_words(&mut self, words: &str) -> bool {
        let follow = words.split(' ').enumerate().all(|(at, word)| self.has_word(at, word));
        follow && words.split(' ').all(|word| self.takes_word(word))
    }

    /// A primary key, a unique one or a foreign one with its list of columns, if that follows.
    pub(super) fn table_constraint(&mut self) -> Result<Option<Vec<TableChange>>, Problem> {
        let name = self.takes(&[CONSTRAINT]).then(|| self.folded_name()).transpose()?;
        Ok(Some(if self.takes(&[PRIMARY, KEY]) {
            let key = TableChange::AddKey(self.key_columns()?);
            self.key_clauses()?;
            [key].into_iter().chain(name.map(TableChange::NameKey)).collect()
        } else if self.takes(&[UNIQUE]) {
            self.distinct_nulls()?;
            let columns = self.key_columns()?;
            vec![self.unique(name, columns)?]
        } else if self.takes(&[FOREIGN, KEY]) {
            let columns = self.key_columns()?;
            self.parser.expect_keyword_is(REFERENCES)?;
            vec![self.references(name, columns)?]
        } else {
            return Ok(None);
        }))
    }

    /// `UNIQUE`, `REFERENCES` or `GENERATED` behind a new column, if that follows.
    pub(super) fn column_constraint(
        &mut self,
        name: Option<String>,
        column: &str,
    ) -> Result<Option<TableChange>, Problem> {
        let column = column.to_owned();
        Ok(Some(if self.takes(&[UNIQUE]) {
            self.distinct_nulls()?;
            self.unique(name, vec![column])?
        } else if self.takes(&[REFERENCES]) {
            self.references(name, vec![column])?
        } else if self.takes(&[GENERATED]) {
            TableChange::AddIdentity { column, numbering: self.numbering()?, is_new: true }
        } else {
            return Ok(None);
        }))
    }

    fn key_columns(&mut self) -> Result<Vec<String>, Problem> {
        let columns = self.column_names()?;
        if columns.is_empty() { self.expected("a list of columns") } else { Ok(columns) }
    }

    pub(super) fn distinct_nulls(&mut self) -> Result<(), Problem> {
        self.takes(&[NULLS, DISTINCT]);
        self.refuse(&[NULLS], "nulls never collide, so make the columns NOT NULL")
    }

    /// What may follow a primary key or a unique one.
    pub(super) fn key_clauses(&mut self) -> Result<(), Problem> {
        self.storage_clauses()?;
        self.takes(&[NOT, DEFERRABLE]);
        self.takes(&[INITIALLY, IMMEDIATE]);
        self.refuse(
            &[DEFERRABLE, INITIALLY],
            "a key is checked after each change, and only a foreign key can wait",
        )
    }

    fn unique(
        &mut self,
        name: Option<String>,
        columns: Vec<String>,
    ) -> Result<TableChange, Problem> {
        let items = columns.into_iter().map(|column| (Some(column), String::new())).collect();
        let index = NewIndex { name, kind: IndexKind::Constraint, items, ..NewIndex::default() };
        self.key_clauses().map(|()| TableChange::AddIndex(index))
    }

    fn references(
        &mut self,
        name: Option<String>,
        columns: Vec<String>,
    ) -> Result<TableChange, Problem> {
        let (table, referenced) = (self.known_name("table")?, self.column_names()?);
        let mut rules = ReferenceRules::default();
        // With one column, both mean the same.
        if !self.takes(&[MATCH, SIMPLE])
            && self.takes(&[MATCH])
            && !(columns.len() == 1 && self.takes(&[FULL]))
        {
            self.refuse(&[FULL, PARTIAL], "add a CHECK for the rows with some nulls")?;
            return self.expected("SIMPLE");
        }
        loop {
            if self.takes(&[ON, DELETE]) {
                rules.on_delete = self.action()?;
            } else if self.takes(&[ON, UPDATE]) {
                rules.on_update = self.action()?;
            } else if self.takes(&[DEFERRABLE]) {
                rules.is_deferrable = true;
            } else if self.takes(&[INITIALLY, DEFERRED]) {
                (rules.is_deferrable, rules.is_deferred) = (true, true);
            } else if self.has_word(0, "not") && self.has_word(1, "valid") {
                let message =
                    "NOT VALID is not supported; a new constraint checks the present rows";
                return Err(Problem::Unsupported(message.to_owned(), self.here()));
            } else if !(self.takes(&[NOT, DEFERRABLE]) || self.takes(&[INITIALLY, IMMEDIATE])) {
                return Ok(TableChange::AddForeignKey(NewForeignKey {
                    name,
                    columns,
                    table,
                    referenced,
                    rules,
                }));
            }
        }
    }

    fn action(&mut self) -> Result<ReferentialAction, Problem> {
        match ReferentialAction::ALL.into_iter().find(|action| self.takes_words(action.words())) {
            Some(action) => Ok(action),
            None => self.expected("NO ACTION, RESTRICT, CASCADE, SET NULL or SET DEFAULT"),
        }
    }

    /// The type `serial` of a column, if that follows.
    pub(super) fn serial(&mut self, column: &str) -> Option<TableChange> {
        let numbering = Numbering {
            generated: Generated::Serial,
            start: 1,
            increment: 1,
            bounds: [1, i64::MAX],
        };
        let identity =
            || TableChange::AddIdentity { column: column.to_owned(), numbering, is_new: true };
        SERIALS.into_iter().any(|name| self.takes_word(name)).then(identity)
    }

    /// What `ALTER COLUMN` says of an identity, if that follows.
    pub(super) fn identity_change(&mut self, column: &str) -> Result<Option<TableChange>, Problem> {
        let column = column.to_owned();
        Ok(Some(if self.takes(&[ADD, GENERATED]) {
            TableChange::AddIdentity { column, numbering: self.numbering()?, is_new: false }
        } else if self.takes(&[SET, GENERATED]) {
            TableChange::SetGenerated(column, self.generated()?)
        } else if self.takes(&[DROP, IDENTITY]) {
            TableChange::DropIdentity { column, if_exists: self.takes(&[IF, EXISTS]) }
        } else if self.takes(&[RESTART]) {
            let has_number = self.takes(&[WITH])
                || matches!(self.parser.peek_token_ref().token, Token::Number(..));
            TableChange::Restart(column, has_number.then(|| self.integer()).transpose()?)
        } else {
            return Ok(None);
        }))
    }

    fn generated(&mut self) -> Result<Generated, Problem> {
        if self.takes(&[ALWAYS]) {
            return Ok(Generated::Always);
        }
        Ok(self.parser.expect_keywords(&[BY, DEFAULT]).map(|()| Generated::ByDefault)?)
    }

    /// What follows `GENERATED`.
    fn numbering(&mut self) -> Result<Numbering, Problem> {
        let (at, generated) = (self.here(), self.generated()?);
        if !self.takes(&[AS, IDENTITY]) {
            let message = "a generated column is not supported; compute it in a view";
            return Err(Problem::Unsupported(message.to_owned(), at));
        }
        let [mut start, mut increment, mut least, mut most] = [None; 4];
        let mut has_options = self.parser.consume_token(&Token::LParen);
        while has_options {
            self.refuse(&[CYCLE], "no number is given twice")?;
            if self.takes(&[START, WITH]) || self.takes(&[START]) {
                start = Some(self.integer()?);
            } else if self.takes(&[INCREMENT, BY]) || self.takes(&[INCREMENT]) {
                increment = Some(self.integer()?);
            } else if self.takes(&[MINVALUE]) {
                least = Some(self.integer()?);
            } else if self.takes(&[MAXVALUE]) {
                most = Some(self.integer()?);
            } else if self.takes(&[CACHE]) {
                self.integer()?;
            } else if self.takes(&[SEQUENCE]) && self.takes_word("name") {
                self.known_name("sequence")?;
            } else if self.takes(&[NO]) {
                self.parser.expect_one_of_keywords(&[MINVALUE, MAXVALUE, CYCLE])?;
            } else {
                self.parser.expect_token(&Token::RParen)?;
                has_options = false;
            }
        }
        let increment = increment.unwrap_or(1);
        let bounds = match increment > 0 {
            true => [least.unwrap_or(1), most.unwrap_or(i64::MAX)],
            false => [least.unwrap_or(i64::MIN), most.unwrap_or(-1)],
        };
        let start = start.unwrap_or(bounds[usize::from(increment < 0)]);
        if increment == 0 || !(bounds[0]..=bounds[1]).contains(&start) {
            let message = "an identity needs an INCREMENT other than 0, and a START from MINVALUE to MAXVALUE";
            return Err(Problem::Other(message.to_owned(), at));
        }
        Ok(Numbering { generated, start, increment, bounds })
    }

    pub(super) fn integer(&mut self) -> Result<i64, Problem> {
        let sign = if self.parser.consume_token(&Token::Minus) { "-" } else { "" };
        match format!("{sign}{}", self.parser.peek_token_ref().token).parse() {
            Ok(number) => {
                self.parser.advance_token();
                Ok(number)
            }
            Err(_) => self.expected("an integer"),
        }
    }
}
