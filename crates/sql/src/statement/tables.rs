//! Reads the statements that define tables and plain views.

use cortado_logical::{Check, Constraints};
use cortado_protocol::catalog::ObjectKind;
use sqlparser::keywords::Keyword::{
    self, ADD, ALTER, ANALYZE, AS, CASCADE, CHECK, COLLATE, COLUMN, COMMIT, CONSTRAINT, CREATE,
    DATA, DEFAULT, DELETE, DROP, EXISTS, FULL, IF, KEY, LOCAL, MATERIALIZED, NO, NOT, NULL, ON,
    ONLY, OR, PRESERVE, PRIMARY, RENAME, REPLACE, RESTRICT, ROWS, SET, SHOW, STREAM, TABLE, TABLES,
    TEMP, TEMPORARY, TO, TYPE, UNLOGGED, USING, VACUUM, VIEW, WITH,
};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;

use super::{Parsed, Reader, Statement, unsupported, wrong};
use crate::catalog;
use crate::changes::{Assignment, NewTable, OnCommit, TableChange};
use crate::definitions::Shown;
use crate::effects::next_value_of;
use crate::query::{Query, quoted};
use crate::values::waits_for_locks;

const TEMPORARY_TABLE: [&[Keyword]; 4] =
    [&[TEMP, TABLE], &[TEMPORARY, TABLE], &[LOCAL, TEMP, TABLE], &[LOCAL, TEMPORARY, TABLE]];

/// A column in a list.
struct Listed {
    name: String,
    /// An item of `SELECT` with its name and its type.
    item: String,
    constraints: Constraints,
    /// Its other constraints.
    later: Vec<TableChange>,
}

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_tables(&mut self) -> Parsed<Option<Statement>> {
        let mut creates = |what: &[Keyword]| {
            let replaces = self.takes(&[&[CREATE, OR, REPLACE], what].concat());
            (replaces || self.takes(&[&[CREATE], what].concat())).then_some(replaces)
        };
        let lasting = creates(&[TABLE]).or_else(|| creates(&[UNLOGGED, TABLE]));
        Ok(Some(if let Some(replaces) = lasting {
            Statement::CreateTable(self.new_table(replaces, false)?)
        } else if let Some(replaces) = TEMPORARY_TABLE.into_iter().find_map(&mut creates) {
            Statement::CreateTable(self.new_table(replaces, true)?)
        } else if let Some(replaces) = creates(&[VIEW]) {
            self.new_plain_view(replaces, false)?
        } else if let Some(replaces) =
            creates(&[TEMP, VIEW]).or_else(|| creates(&[TEMPORARY, VIEW]))
        {
            self.new_plain_view(replaces, true)?
        } else if self.takes(&[ALTER, TABLE]) {
            let (if_exists, name) = (self.takes(&[IF, EXISTS]), self.only_table()?);
            let changes = self.several(Self::table_changes)?.concat();
            Statement::AlterTable { name, if_exists, changes }
        } else if self.takes(&[ALTER, VIEW]) {
            let (if_exists, name) = (self.takes(&[IF, EXISTS]), self.known_name("view")?);
            self.parser.expect_keywords(&[RENAME, TO])?;
            let changes = vec![TableChange::Rename(self.name("view")?)];
            Statement::AlterTable { name, if_exists, changes }
        } else if self.takes(&[DROP, TABLE]) {
            self.drop(ObjectKind::Table, "table")?
        } else if self.takes(&[DROP, VIEW]) {
            self.drop(ObjectKind::View, "view")?
        } else if self.takes(&[SHOW, TABLES]) {
            Statement::ShowTables
        } else if self.takes(&[SHOW, CREATE]) {
            let is_materialized = self.takes(&[MATERIALIZED]);
            let (shown, what) = match self.parser.expect_one_of_keywords(&[TABLE, STREAM, VIEW])? {
                TABLE => (Shown::Table, "table"),
                STREAM => (Shown::Stream, "stream"),
                _ if is_materialized => (Shown::MaterializedView, "view"),
                _ => (Shown::View, "view"),
            };
            Statement::ShowCreate(shown, self.known_name(what)?)
        } else if self.takes(&[VACUUM]) {
            self.takes(&[FULL]);
            self.takes(&[ANALYZE]);
            let has_name = *self.peek(0) != Token::EOF;
            Statement::Vacuum(has_name.then(|| self.known_name("table")).transpose()?)
        } else {
            return Ok(None);
        }))
    }

    fn new_plain_view(&mut self, replaces: bool, is_temporary: bool) -> Parsed<Statement> {
        let if_not_exists = !replaces && self.takes(&[IF, NOT, EXISTS]);
        let name = if is_temporary { self.word("view")? } else { self.new_name("view")? };
        let columns = self.column_names()?;
        self.parser.expect_keyword_is(AS)?;
        let (at, query) = (self.here(), self.query()?);
        if waits_for_locks(&query.text) {
            let message = "a view locks no rows; write FOR UPDATE in the query that reads it";
            return Err(unsupported(message, at));
        }
        Ok(Statement::CreateQuery { name, is_temporary, if_not_exists, replaces, columns, query })
    }

    fn drop(&mut self, kind: ObjectKind, word: &str) -> Parsed<Statement> {
        let (if_exists, names) = (self.takes(&[IF, EXISTS]), self.known_names(word)?);
        Ok(Statement::Drop { kind, names, if_exists, cascade: self.cascades() })
    }

    /// Reads `CASCADE` or `RESTRICT`, if that follows.
    pub(super) fn cascades(&mut self) -> bool {
        !self.takes(&[RESTRICT]) && self.takes(&[CASCADE])
    }

    /// The name of a table. No table inherits from it, so `ONLY` changes nothing.
    pub(super) fn only_table(&mut self) -> Parsed<String> {
        let is_name = ["add", "alter", "drop", "rename"].iter().any(|verb| self.has_word(1, verb));
        if !is_name && matches!(self.peek(1), Token::Word(_)) {
            self.takes(&[ONLY]);
        }
        self.known_name("table")
    }

    fn new_table(&mut self, replaces: bool, is_temporary: bool) -> Parsed<NewTable> {
        let if_not_exists = !replaces && self.takes(&[IF, NOT, EXISTS]);
        let (at, schema, name) = (self.here(), self.schema()?, self.word("table")?);
        let is_temporary = is_temporary || schema == catalog::TEMPORARY;
        if is_temporary && !schema.is_empty() && schema != catalog::TEMPORARY {
            let schema = schema.trim_end_matches('.');
            return Err(wrong(format!("a temporary table can't be in the schema {schema}"), at));
        }
        let name = if is_temporary { name } else { schema + &name };
        let has_list = *self.peek(0) == Token::LParen;
        let (mut checks, mut later) = Default::default();
        let listed = has_list.then(|| self.table_columns(&mut checks, &mut later)).transpose()?;
        self.storage_clauses()?;
        let temporary = is_temporary.then(|| self.on_commit());
        let (query, constraints) = match listed {
            Some(listed) => listed,
            None if self.takes(&[AS]) => {
                let query = self.query()?;
                let is_empty = !self.takes(&[WITH, DATA]) && self.takes(&[WITH, NO, DATA]);
                let empty = is_empty.then(|| without_rows(&format!("* FROM ({}\n)", query.text)));
                (empty.unwrap_or(query), Vec::new())
            }
            None => return self.expected("AS or a list of columns"),
        };
        Ok(NewTable { name, if_not_exists, replaces, query, constraints, checks, later, temporary })
    }

    fn on_commit(&mut self) -> OnCommit {
        if self.takes(&[ON, COMMIT, DROP]) {
            OnCommit::Drop
        } else if self.takes(&[ON, COMMIT, DELETE, ROWS]) {
            OnCommit::DeleteRows
        } else {
            self.takes(&[ON, COMMIT, PRESERVE, ROWS]);
            OnCommit::PreserveRows
        }
    }

    /// A list of columns as a query without rows, and the constraints of each.
    fn table_columns(
        &mut self,
        checks: &mut Vec<Check>,
        later: &mut Vec<TableChange>,
    ) -> Parsed<(Query, Vec<Constraints>)> {
        let (at, mut columns, mut keys) = (self.here(), Vec::new(), Vec::new());
        self.list(|reader| {
            if let Some(check) = reader.check()? {
                checks.push(check);
            } else if let Some(changes) = reader.table_constraint()? {
                for change in changes {
                    match change {
                        TableChange::AddKey(key) => keys.push(key),
                        other => later.push(other),
                    }
                }
            } else {
                let mut column = reader.listed(checks)?;
                later.append(&mut column.later);
                columns.push(column);
            }
            Ok(())
        })?;
        // A foreign key may need a later constraint of its own table.
        later.sort_by_key(|change| matches!(change, TableChange::AddForeignKey(_)));
        if keys.len() + columns.iter().filter(|column| column.constraints.key.is_some()).count() > 1
        {
            return Err(wrong("a table has one primary key; write PRIMARY KEY (a, b)", at));
        }
        for (place, name) in keys.iter().flatten().enumerate() {
            let alike =
                columns.iter_mut().filter(|own| own.name.to_lowercase() == name.to_lowercase());
            let column = alike.max_by_key(|column| column.name == *name);
            let Some(Listed { constraints, .. }) =
                column.filter(|own| own.constraints.key.is_none())
            else {
                let message =
                    format!("PRIMARY KEY names '{name}' twice, or no column has that name");
                return Err(wrong(message, at));
            };
            (constraints.key, constraints.not_null) = (Some(place), true);
        }
        let (items, constraints): (Vec<_>, _) =
            columns.into_iter().map(|column| (column.item, column.constraints)).unzip();
        Ok((without_rows(&items.join(", ")), constraints))
    }

    /// `[CONSTRAINT name] CHECK (…)`, if that follows.
    pub(super) fn check(&mut self) -> Parsed<Option<Check>> {
        let at = if self.parser.peek_keyword(CONSTRAINT) { 2 } else { 0 };
        if !self.has_word(at, "check") || *self.peek(at + 1) != Token::LParen {
            return Ok(None);
        }
        let name = if self.takes(&[CONSTRAINT]) { self.folded_name()? } else { String::new() };
        self.parser.expect_keyword_is(CHECK)?;
        self.parser.expect_token(&Token::LParen)?;
        let condition = self.expression()?;
        self.parser.expect_token(&Token::RParen)?;
        Ok(Some(Check { name, condition, ..Check::default() }))
    }

    fn listed(&mut self, checks: &mut Vec<Check>) -> Parsed<Listed> {
        let (written, mut later) = (self.parser.parse_identifier()?, Vec::new());
        // The dialect says whether a name without quotes keeps its case.
        let (name, is_quoted) = (written.value, written.quote_style.is_some());
        let alias = if is_quoted { quoted(&name) } else { name.clone() };
        let item = match self.serial(&name) {
            Some(identity) => {
                later.push(identity);
                null_of("bigint", &alias)
            }
            None => null_of(&self.parser.parse_data_type()?.to_string(), &alias),
        };
        let mut constraints = Constraints::default();
        loop {
            self.refuse(&[COLLATE], "texts are compared by their bytes")?;
            if let Some(check) = self.check()? {
                checks.push(check);
                continue;
            }
            let own = self.after(&[CONSTRAINT], Self::folded_name)?;
            if self.takes(&[PRIMARY, KEY]) {
                (constraints.key, constraints.not_null) = (Some(0), true);
                later.extend(own.map(TableChange::NameKey));
                self.key_clauses()?;
            } else if self.takes(&[NOT, NULL]) {
                constraints.not_null = true;
            } else if let Some(change) = self.column_constraint(own, &name)? {
                later.push(change);
            } else if self.parser.peek_keyword(DEFAULT) {
                // As an option of a column, the expression ends before `NOT NULL`.
                let option = self.fragment(Parser::parse_optional_column_option)?;
                let value = option.get("DEFAULT".len()..).map(|text| text.trim_start().to_owned());
                match value.as_deref().and_then(next_value_of) {
                    Some(_) => {
                        later.push(TableChange::Default(Assignment { column: name.clone(), value }))
                    }
                    None => constraints.default = value,
                }
            } else if !self.takes(&[NULL]) {
                return Ok(Listed { name, item, constraints, later });
            }
        }
    }

    /// One action of `ALTER TABLE`.
    fn table_changes(&mut self) -> Parsed<Vec<TableChange>> {
        Ok(vec![if self.takes(&[RENAME, TO]) {
            TableChange::Rename(self.name("table")?)
        } else if self.takes(&[RENAME, CONSTRAINT]) {
            let name = self.folded_name()?;
            self.parser.expect_keyword_is(TO)?;
            TableChange::RenameConstraint(name, self.folded_name()?)
        } else if self.takes(&[DROP, CONSTRAINT]) {
            let (if_exists, name) = (self.takes(&[IF, EXISTS]), self.folded_name()?);
            TableChange::DropConstraint { name, if_exists, cascade: self.cascades() }
        } else if self.storage_change()? {
            TableChange::Tuning
        } else if !self.takes(&[ADD]) {
            self.column_change()?
        } else if let Some(check) = self.check()? {
            TableChange::AddCheck(check)
        } else if let Some(changes) = self.table_constraint()? {
            return Ok(changes);
        } else {
            self.new_column()?
        }])
    }

    fn new_column(&mut self) -> Parsed<TableChange> {
        self.takes(&[COLUMN]);
        let (if_not_exists, mut checks) = (self.takes(&[IF, NOT, EXISTS]), Vec::new());
        let Listed { name, item, mut constraints, mut later } = self.listed(&mut checks)?;
        // The rows get their numbers first.
        if let Some(at) = later.iter().position(|change| {
            matches!(change, TableChange::AddIdentity { .. } | TableChange::Default(_))
        }) {
            later[..=at].rotate_right(1);
            let not_null = std::mem::take(&mut constraints.not_null)
                .then(|| TableChange::NotNull { column: name.clone(), is_set: true });
            let key = constraints.key.take().map(|_| TableChange::AddKey(vec![name]));
            later.splice(1..1, key.or(not_null));
        }
        let query = without_rows(&item);
        Ok(TableChange::Add { query, constraints, checks, later, if_not_exists })
    }

    fn column_change(&mut self) -> Parsed<TableChange> {
        let verb = self.parser.expect_one_of_keywords(&[ADD, DROP, RENAME, ALTER])?;
        self.takes(&[COLUMN]);
        let (if_exists, column) =
            (verb == DROP && self.takes(&[IF, EXISTS]), self.parser.parse_identifier()?.value);
        Ok(if verb == DROP {
            TableChange::Drop { column, if_exists, cascade: self.cascades() }
        } else if verb == RENAME {
            self.parser.expect_keyword_is(TO)?;
            let to = self.parser.parse_identifier()?;
            TableChange::RenameColumn { column, is_quoted: to.quote_style.is_some(), to: to.value }
        } else if self.takes(&[TYPE]) || self.takes(&[SET, DATA, TYPE]) {
            let ty = self.parser.parse_data_type()?.to_string();
            let query = without_rows(&null_of(&ty, &quoted(&column)));
            self.refuse(&[COLLATE], "texts are compared by their bytes")?;
            TableChange::Type { query, using: self.after(&[USING], Self::new_value)? }
        } else if let Some(change) = self.identity_change(&column)? {
            change
        } else if self.column_storage()? {
            TableChange::Tuning
        } else {
            let is_set = self.parser.expect_one_of_keywords(&[SET, DROP])? == SET;
            if self.takes(&[NOT, NULL]) {
                return Ok(TableChange::NotNull { column, is_set });
            }
            self.parser.expect_keyword_is(DEFAULT)?;
            let value = is_set.then(|| self.expression()).transpose()?;
            TableChange::Default(Assignment { column, value })
        })
    }
}

/// An item of `SELECT` with a type and a name.
fn null_of(ty: &str, alias: &str) -> String {
    format!("CAST(NULL AS {ty}) AS {alias}")
}

fn without_rows(items: &str) -> Query {
    Query::generated(format!("SELECT {items} WHERE false"))
}
