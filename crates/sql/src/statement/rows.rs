//! Reads the statements that change rows, and those that begin and end transactions.

use cortado_expr::is_set_function;
use sqlparser::ast::{
    self, GroupByExpr, SelectItem, SetExpr, Spanned, TableFactor, TransactionAccessMode,
    TransactionMode,
};
use sqlparser::keywords::Keyword::{
    ABORT, AS, BEGIN, BY, COMMIT, CONFLICT, CONSTRAINT, CONTINUE, DEFAULT, DELETE, DO, END, FROM,
    IDENTITY, INSERT, INTO, NAME, NOTHING, NoKeyword, ON, RELEASE, RESTART, RETURNING, ROLLBACK,
    SAVEPOINT, SELECT, SET, START, TABLE, TO, TRANSACTION, TRUNCATE, UPDATE, USING, VALUES, WHERE,
    WORK,
};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Span, Token};

use super::{Parsed, Reader, Statement, unsupported, wrong};
use crate::binder::schema::parts_of;
use crate::catalog::key_prefix;
use crate::changes::{Assignment, Change, Insert, OnConflict, Returning, WholeRows};
use crate::keywords::is_significant;
use crate::syntax::catalog_key;

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_rows(&mut self) -> Parsed<Option<Statement>> {
        let statement = if let Some(change) = self.change_of_rows()? {
            change
        } else if self.takes_words("merge into") {
            self.merge(None)?
        } else if self.takes_word("lock") {
            self.lock()?
        } else if self.takes(&[TRUNCATE]) {
            self.takes(&[TABLE]);
            let names = self.several(Self::only_table)?;
            let restarts = !self.takes(&[CONTINUE, IDENTITY]) && self.takes(&[RESTART, IDENTITY]);
            Statement::Truncate { names, restarts, cascade: self.cascades() }
        } else {
            return self.about_transactions();
        };
        Ok(Some(statement))
    }

    /// The modes that let others change rows take no turn.
    fn lock(&mut self) -> Parsed<Statement> {
        self.takes(&[TABLE]);
        let names = self.several(Self::only_table)?;
        let weak = ["access share", "row share", "row exclusive", "share update exclusive"];
        let strong = ["share", "share row exclusive", "exclusive", "access exclusive"];
        let mode = weak
            .into_iter()
            .chain(strong)
            .find(|mode| self.takes_words(&format!("in {mode} mode")));
        let keeps_rows = mode.is_none_or(|mode| strong.contains(&mode));
        let takes_turn = !self.takes_word("nowait") && keeps_rows;
        Ok(Statement::Lock { names, keeps_rows, takes_turn })
    }

    /// `INSERT`, `UPDATE` or `DELETE`, if that follows.
    pub(super) fn change_of_rows(&mut self) -> Parsed<Option<Statement>> {
        Ok(Some(if self.takes(&[INSERT, INTO]) {
            Statement::Insert(self.insert()?)
        } else if self.takes(&[UPDATE]) {
            Statement::Change(self.update_or_delete(true)?)
        } else if self.takes(&[DELETE, FROM]) {
            Statement::Change(self.update_or_delete(false)?)
        } else {
            return Ok(None);
        }))
    }

    /// `RETURNING`, if that follows. It sees only the changed table, even if the statement `has_others`.
    fn returning(&mut self, alias: &str, has_others: bool) -> Parsed<Option<Returning>> {
        if !self.takes(&[RETURNING]) {
            return Ok(None);
        }
        let (at, mut list) = (self.here(), Vec::new());
        let items = self.fragment(|parser| {
            parser.parse_comma_separated(Parser::parse_select_item).map(|all| list = all)
        })?;
        if has_others && list.iter().any(|item| matches!(item, SelectItem::Wildcard(_))) {
            let message = "RETURNING shows no columns of FROM or USING; write the changed table's name before the star, as in t.*";
            return Err(unsupported(message, at));
        }
        let values = list.iter().filter_map(|item| match item {
            SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, alias: _ } => {
                Some(expr.to_string())
            }
            _ => None,
        });
        let calls = values.filter(|text| text.contains('(')).collect();
        let computes = !list.iter().all(is_plain);
        Ok(Some(Returning { items, alias: alias.to_owned(), calls, computes }))
    }

    /// Every level of isolation is serializable.
    fn about_transactions(&mut self) -> Parsed<Option<Statement>> {
        if self.takes(&[SAVEPOINT]) {
            return self.savepoint().map(|name| Some(Statement::Savepoint(name)));
        }
        if self.takes(&[RELEASE]) {
            return self.savepoint().map(|name| Some(Statement::Release(name)));
        }
        let Some(word) =
            self.parser.parse_one_of_keywords(&[BEGIN, START, COMMIT, END, ROLLBACK, ABORT])
        else {
            return Ok(None);
        };
        let _ = self.parser.parse_one_of_keywords(&[TRANSACTION, WORK]);
        Ok(Some(match word {
            COMMIT | END => Statement::Commit,
            ROLLBACK if self.takes(&[TO]) => Statement::RollbackTo(self.savepoint()?),
            ROLLBACK | ABORT => Statement::Rollback,
            _ => Statement::Begin { is_read_only: self.says_read_only()? },
        }))
    }

    /// Reads the modes of a transaction.
    pub(super) fn says_read_only(&mut self) -> Parsed<bool> {
        let read_only = TransactionMode::AccessMode(TransactionAccessMode::ReadOnly);
        Ok(self.parser.parse_transaction_modes()?.contains(&read_only))
    }

    fn savepoint(&mut self) -> Parsed<String> {
        self.takes(&[SAVEPOINT]);
        self.folded_name()
    }

    /// The name of a table, and that by which the expressions know it.
    pub(super) fn target(&mut self) -> Parsed<(String, String)> {
        let (schema, name) = (self.schema()?, self.known_word("table")?);
        let is_bare = matches!(self.peek(0), Token::Word(word) if word.keyword == NoKeyword)
            && !(self.has_word(0, "overriding") && self.has_word(2, "value"));
        let alias = if is_bare || self.takes(&[AS]) {
            self.parser.parse_identifier()?.value
        } else {
            name.clone()
        };
        Ok((format!("{schema}{name}"), alias))
    }

    fn insert(&mut self) -> Parsed<Insert> {
        let ((name, alias), by_name) = (self.target()?, self.takes(&[BY, NAME]));
        let columns = if by_name { Vec::new() } else { self.column_names()? };
        let (overrides, mut is_one_row) = (self.overrides()?, true);
        let (start, mut source) = (self.here(), None);
        let parse = |parser: &mut Parser<'_>| {
            parser.parse_query().map(|query| {
                is_one_row = matches!(&*query.body, SetExpr::Values(list) if list.rows.len() == 1);
                source = source_of(&query, by_name);
            })
        };
        let query = if self.takes(&[DEFAULT, VALUES]) { None } else { Some(self.text_of(parse)?) };
        let whole_rows =
            source.zip(query.as_ref()).and_then(|((whole, has_alias, snapshot), query)| {
                let (schema, name) = parts_of(&whole)?;
                let [first, from, to] = [whole.span().start, name.span.start, name.span.end]
                    .map(|at| self.script.between(start, at).len());
                // An alias follows the parenthesis of a snapshot.
                let end = match snapshot.map(|name| self.script.between(start, name.end).len()) {
                    Some(name_end) => name_end + query.text.get(name_end..)?.find(')')? + 1,
                    None => to,
                };
                let (own, version, rest) =
                    (query.text.get(from..to)?, query.text.get(to..end)?, query.text.get(end..)?);
                let alias = if has_alias { String::new() } else { format!(" AS {own}") };
                let behind = format!("{version}{alias}{rest}");
                Some(WholeRows {
                    is_at_snapshot: snapshot.is_some(),
                    name: schema.map(|schema| key_prefix(&schema.value)).unwrap_or_default()
                        + &catalog_key(&name.value),
                    around: [query.text.get(..first)?.to_owned(), behind],
                })
            });
        let on_conflict = self.after(&[ON, CONFLICT], Self::on_conflict)?;
        let returning = self.returning(&alias, false)?;
        Ok(Insert {
            name,
            alias,
            columns,
            by_name,
            overrides,
            query,
            pieces: self.pieces.to_vec(),
            whole_rows,
            is_one_row: is_one_row && self.pieces.is_empty(),
            on_conflict,
            returning,
        })
    }

    /// Reads `OVERRIDING SYSTEM VALUE`, if that follows.
    pub(super) fn overrides(&mut self) -> Parsed<bool> {
        let overrides = self.takes_word("overriding");
        if overrides && !self.takes_words("system value") {
            self.expected("SYSTEM VALUE")
        } else {
            Ok(overrides)
        }
    }

    fn on_conflict(&mut self) -> Parsed<OnConflict> {
        let constraint = self.after(&[ON, CONSTRAINT], Self::folded_name)?;
        let key = if constraint.is_none() { self.column_names()? } else { Vec::new() };
        if self.takes(&[DO, NOTHING]) {
            return Ok(OnConflict { key, constraint, assignments: Vec::new(), condition: None });
        }
        if !self.takes(&[DO, UPDATE]) {
            return self.expected("DO NOTHING or DO UPDATE");
        }
        let (assignments, condition) = (self.assignments()?, self.condition()?);
        Ok(OnConflict { key, constraint, assignments, condition })
    }

    fn update_or_delete(&mut self, is_update: bool) -> Parsed<Change> {
        let (name, alias) = self.target()?;
        let assignments = if is_update { self.assignments()? } else { Vec::new() };
        let tables =
            |parser: &mut Parser<'_>| parser.parse_comma_separated(Parser::parse_table_and_joins);
        let has_others = self.takes(&[if is_update { FROM } else { USING }]);
        let others = has_others.then(|| self.fragment(tables)).transpose()?;
        let (condition, returning) = (self.condition()?, self.returning(&alias, has_others)?);
        Ok(Change { name, alias, assignments, others, condition, returning })
    }

    pub(super) fn assignments(&mut self) -> Parsed<Vec<Assignment>> {
        self.parser.expect_keyword_is(SET)?;
        Ok(self.several(Self::assignment)?.concat())
    }

    /// `a = 1`, or `(a, b) = (1, 2)`.
    fn assignment(&mut self) -> Parsed<Vec<Assignment>> {
        let (at, mut columns, mut values) = (self.here(), self.column_names()?, Vec::new());
        let mut value = |reader: &mut Self| {
            reader
                .refuse(&[SELECT], "give each column its own subquery, or write UPDATE … FROM")?;
            values.push(if reader.takes(&[DEFAULT]) { None } else { Some(reader.new_value()?) });
            Ok(())
        };
        let is_row = !columns.is_empty();
        if !is_row {
            columns.push(self.parser.parse_identifier()?.value);
        }
        self.parser.expect_token(&Token::Eq)?;
        if is_row { self.list(value) } else { value(self) }?;
        if columns.len() != values.len() {
            let message =
                format!("SET names {} columns for {} values", columns.len(), values.len());
            return Err(wrong(message, at));
        }
        let pairs = columns.into_iter().zip(values);
        Ok(pairs.map(|(column, value)| Assignment { column, value }).collect())
    }

    /// The value of an assignment. It becomes an item of a `SELECT`, where a set would drop or repeat the row.
    pub(super) fn new_value(&mut self) -> Parsed<String> {
        let (at, start) = (self.here(), self.parser.index());
        let text = self.expression()?;
        if calls_set((start..self.parser.index()).map(|at| &self.parser.token_at(at).token)) {
            let message =
                "a set-returning function can't stand in SET; write it in FROM, or in a subquery";
            return Err(unsupported(message, at));
        }
        Ok(text)
    }

    pub(super) fn condition(&mut self) -> Parsed<Option<String>> {
        self.after(&[WHERE], Self::expression)
    }
}

/// Whether an item only names columns.
fn is_plain(item: &SelectItem) -> bool {
    match item {
        SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, alias: _ } => {
            matches!(expr, ast::Expr::Identifier(_) | ast::Expr::CompoundIdentifier(_))
        }
        SelectItem::Wildcard(options) | SelectItem::QualifiedWildcard(_, options) => {
            options.opt_replace.is_none()
        }
        _ => false,
    }
}

/// Whether an expression calls a set-returning function outside of its subqueries.
fn calls_set<'t>(tokens: impl Iterator<Item = &'t Token>) -> bool {
    // `subquery` is the depth of the parentheses around the outermost one.
    let (mut depth, mut subquery, mut last) = (0, None, &Token::EOF);
    for token in tokens.filter(|token| is_significant(token)) {
        match (std::mem::replace(&mut last, token), token) {
            (Token::Word(name), Token::LParen)
                if subquery.is_none() && is_set_function(&name.value.to_lowercase()) =>
            {
                return true;
            }
            (_, Token::LParen) => depth += 1,
            (_, Token::RParen) => {
                subquery = subquery.filter(|own| *own < depth);
                depth -= 1;
            }
            (Token::Period, _) => {}
            (_, Token::Word(word)) if word.keyword == SELECT => subquery = subquery.or(Some(depth)),
            _ => {}
        }
    }
    false
}

/// The table of a query that selects [`WholeRows`], whether it has an alias, and where its snapshot is named. It only finds that table: the binder gets
/// all clauses of the query.
fn source_of(query: &ast::Query, by_name: bool) -> Option<(ast::ObjectName, bool, Option<Span>)> {
    let (name, has_alias, snapshot) = match &*query.body {
        SetExpr::Query(inner) => source_of(inner, by_name)?,
        SetExpr::Select(select) => {
            let is_whole = match &select.projection[..] {
                [] => true,
                [SelectItem::Wildcard(options) | SelectItem::QualifiedWildcard(_, options)] => {
                    options.to_string().is_empty()
                }
                _ => false,
            };
            let is_plain = select.distinct.is_none()
                && matches!(&select.group_by, GroupByExpr::Expressions(keys, _) if keys.is_empty());
            let [from] = &select.from[..] else { return None };
            let TableFactor::Table { name, alias, args: None, version, .. } = &from.relation else {
                return None;
            };
            let snapshot = match version {
                Some(ast::TableVersion::Function(call)) => Some(call.span()),
                Some(_) => return None,
                None => None,
            };
            parts_of(name).filter(|(_, own)| own.quote_style != Some('\''))?;
            // Other names send the values into other columns.
            let is_renamed =
                by_name && alias.as_ref().is_some_and(|alias| !alias.columns.is_empty());
            (is_whole && is_plain && !is_renamed && from.joins.is_empty())
                .then(|| (name.clone(), alias.is_some(), snapshot))?
        }
        _ => return None,
    };
    let (mut named, (_, own)) =
        (query.with.iter().flat_map(|with| &with.cte_tables), parts_of(&name)?);
    named
        .all(|query| catalog_key(&query.alias.name.value) != catalog_key(&own.value))
        .then_some((name, has_alias, snapshot))
}
