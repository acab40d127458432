//! Reads a `WITH` that has changes, or that stands before one.

use sqlparser::ast::Ident;
use sqlparser::keywords::Keyword::{
    AS, DELETE, INSERT, MATERIALIZED, NOT, RECURSIVE, UPDATE, WITH,
};
use sqlparser::parser::{IsOptional, Parser, ParserError};
use sqlparser::tokenizer::Token;

use super::{Parsed, Reader, Statement, With, WithPart, unsupported};
use crate::catalog::CHANGED_BY;
use crate::changes::Insert;
use crate::query::{Query, quoted};

/// An item of the list behind `WITH`.
struct Item {
    /// In lower case.
    name: String,
    /// `name AS (query)`. The query of a change is its `RETURNING`.
    text: String,
    change: Option<Statement>,
}

impl Reader<'_> {
    /// `None` if the statement has no `WITH`, or only reads.
    pub(super) fn changing_with(&mut self) -> Parsed<Option<Statement>> {
        let start = self.here();
        if !self.takes(&[WITH]) {
            return Ok(None);
        }
        let (is_recursive, items) = (self.takes(&[RECURSIVE]), self.several(Self::item)?);
        let only_reads = items.iter().all(|item| item.change.is_none());
        if only_reads && self.takes_words("merge into") {
            if items.iter().any(|item| self.has_word(0, &item.name)) {
                let message = "a WITH query has the name of the table; give it another one";
                return Err(unsupported(message, self.here()));
            }
            return self.merge(clause_of(&items, is_recursive)).map(Some);
        }
        let main = match self.change_of_rows()? {
            Some(Statement::Insert(insert)) if only_reads && !may_have_subqueries(&insert) => {
                // As a plain `INSERT` it can be a load, which outlasts its client.
                let with = clause_of(&items, is_recursive).unwrap_or_default();
                let whole = |rows: Query| Query::generated(format!("{with} ({}\n)", rows.text));
                let query = insert.query.map(whole);
                return Ok(Some(Statement::Insert(Insert { query, whole_rows: None, ..insert })));
            }
            Some(change) => change,
            None if only_reads => {
                while self.here() != start {
                    self.parser.prev_token();
                }
                return Ok(None);
            }
            None if self.is_at_query() && !self.parser.peek_keyword(WITH) => {
                Statement::Query(self.query()?)
            }
            None => return self.expected("a query, INSERT, UPDATE or DELETE"),
        };
        let changes = items.iter().enumerate().filter_map(|(at, item)| {
            let visible = if is_recursive { &items[..] } else { &items[..at] };
            let part = part_of(item.change.clone()?, visible, is_recursive);
            Some((item.name.clone(), part))
        });
        let with = With {
            changes: changes.collect(),
            main: part_of(main, &items, is_recursive),
            is_merge: false,
            matches: None,
        };
        Ok(Some(Statement::With(Box::new(with))))
    }

    fn item(&mut self) -> Parsed<Item> {
        let Some((name, columns)) = self.parser.maybe_parse(before_change)? else {
            let mut name = String::new();
            let text = self.fragment(|parser| {
                parser.parse_cte().map(|query| name = query.alias.name.value.to_lowercase())
            })?;
            return Ok(Item { name, text, change: None });
        };
        self.inner_changes.push(self.here());
        let Some(change) = self.change_of_rows()? else {
            return self.expected("INSERT INTO, UPDATE or DELETE FROM");
        };
        self.parser.expect_token(&Token::RParen)?;
        let key = name.value.to_lowercase();
        let rows = quoted(&format!("{CHANGED_BY}{key}"));
        let query = match change.returning() {
            Some(returning) => returning.query(&rows).text,
            None => format!("FROM {rows}"),
        };
        let columns = match Vec::from_iter(columns.iter().map(Ident::to_string)).join(", ") {
            none if none.is_empty() => none,
            list => format!(" ({list})"),
        };
        Ok(Item { name: key, text: format!("{name}{columns} AS ({query})"), change: Some(change) })
    }
}

/// Reads `name (columns) AS (`, and fails unless a change follows.
fn before_change(parser: &mut Parser<'_>) -> Result<(Ident, Vec<Ident>), ParserError> {
    let name = parser.parse_identifier()?;
    let columns = parser.parse_parenthesized_column_list(IsOptional::Optional, false)?;
    parser.expect_keyword_is(AS)?;
    let _ = parser.parse_keyword(MATERIALIZED) || parser.parse_keywords(&[NOT, MATERIALIZED]);
    parser.expect_token(&Token::LParen)?;
    parser.expect_one_of_keywords(&[INSERT, UPDATE, DELETE])?;
    parser.prev_token();
    Ok((name, columns))
}

fn part_of(mut statement: Statement, visible: &[Item], is_recursive: bool) -> WithPart {
    if let Statement::Insert(insert) = &mut statement {
        insert.whole_rows.take_if(|rows| visible.iter().any(|item| item.name == rows.name));
    }
    WithPart { statement, clause: clause_of(visible, is_recursive) }
}

fn clause_of(items: &[Item], is_recursive: bool) -> Option<String> {
    let list = Vec::from_iter(items.iter().map(|item| &*item.text)).join(", ");
    let keywords = if is_recursive { "WITH RECURSIVE" } else { "WITH" };
    (!items.is_empty()).then(|| format!("{keywords} {list}"))
}

/// Whether its `ON CONFLICT` or its `RETURNING` may read a `WITH` query.
fn may_have_subqueries(insert: &Insert) -> bool {
    let conflict = insert.on_conflict.iter().flat_map(|conflict| {
        conflict.assignments.iter().map(|to| &to.value).chain([&conflict.condition]).flatten()
    });
    conflict
        .chain(insert.returning.iter().map(|returning| &returning.items))
        .any(|text| text.to_lowercase().contains("select"))
}
