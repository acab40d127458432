//! Reads keys, foreign keys and `SET CONSTRAINTS`.

use sqlparser::keywords::Keyword::{
    ALL, CONSTRAINT, DEFERRABLE, DEFERRED, DELETE, DISTINCT, FOREIGN, FULL, GENERATED, IMMEDIATE,
    INITIALLY, KEY, MATCH, NOT, NULLS, ON, PARTIAL, PRIMARY, REFERENCES, SIMPLE, UNIQUE, UPDATE,
};

use super::{Parsed, Reader, Statement, unsupported};
use crate::changes::TableChange;
use crate::constraints::{IndexKind, NewForeignKey, NewIndex, ReferenceRules, ReferentialAction};

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_constraints(&mut self) -> Parsed<Option<Statement>> {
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
    pub(super) fn table_constraint(&mut self) -> Parsed<Option<Vec<TableChange>>> {
        let name = self.after(&[CONSTRAINT], Self::folded_name)?;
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
    ) -> Parsed<Option<TableChange>> {
        let column = column.to_owned();
        Ok(Some(if self.takes(&[UNIQUE]) {
            self.distinct_nulls()?;
            self.unique(name, vec![column])?
        } else if self.takes(&[REFERENCES]) {
            self.references(name, vec![column])?
        } else if self.takes(&[GENERATED]) {
            self.identity(column, true)?
        } else {
            return Ok(None);
        }))
    }

    fn key_columns(&mut self) -> Parsed<Vec<String>> {
        let columns = self.column_names()?;
        if columns.is_empty() { self.expected("a list of columns") } else { Ok(columns) }
    }

    pub(super) fn distinct_nulls(&mut self) -> Parsed<()> {
        self.takes(&[NULLS, DISTINCT]);
        self.refuse(&[NULLS], "nulls never collide, so make the columns NOT NULL")
    }

    /// What may follow a primary key or a unique one.
    pub(super) fn key_clauses(&mut self) -> Parsed<()> {
        self.storage_clauses()?;
        self.takes(&[NOT, DEFERRABLE]);
        self.takes(&[INITIALLY, IMMEDIATE]);
        self.refuse(
            &[DEFERRABLE, INITIALLY],
            "a key is checked after each change, and only a foreign key can wait",
        )
    }

    fn unique(&mut self, name: Option<String>, columns: Vec<String>) -> Parsed<TableChange> {
        let items = columns.into_iter().map(|column| (Some(column), String::new())).collect();
        let index = NewIndex { name, kind: IndexKind::Constraint, items, ..NewIndex::default() };
        self.key_clauses().map(|()| TableChange::AddIndex(index))
    }

    fn references(&mut self, name: Option<String>, columns: Vec<String>) -> Parsed<TableChange> {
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
                return Err(unsupported(message, self.here()));
            } else if !(self.takes(&[NOT, DEFERRABLE]) || self.takes(&[INITIALLY, IMMEDIATE])) {
                let key = NewForeignKey { name, columns, table, referenced, rules };
                return Ok(TableChange::AddForeignKey(key));
            }
        }
    }

    fn action(&mut self) -> Parsed<ReferentialAction> {
        match ReferentialAction::ALL.into_iter().find(|action| self.takes_words(action.words())) {
            Some(action) => Ok(action),
            None => self.expected("NO ACTION, RESTRICT, CASCADE, SET NULL or SET DEFAULT"),
        }
    }
}
