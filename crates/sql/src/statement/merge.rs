//! Reads `MERGE` as a `WITH` that has a change for each `WHEN`. All of these see the table as it was before.

use sqlparser::keywords::Keyword::{
    AND, BY, DEFAULT, DELETE, DO, INSERT, MATCHED, NOT, NOTHING, ON, RETURNING, SOURCE, TARGET,
    THEN, UPDATE, USING, VALUES, WHEN,
};
use sqlparser::parser::{Parser, ParserError};

use super::{Parsed, Reader, Statement, With, WithPart, unsupported};
use crate::changes::{Change, Insert};
use crate::query::{Query, quoted, quoted_key};

/// The rows that a `WHEN` is about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    Matched,
    OnlyInSource,
    OnlyInTarget,
}

impl Reader<'_> {
    /// What follows `MERGE INTO`, which can name the queries of a `clause`.
    pub(super) fn merge(&mut self, clause: Option<String>) -> Parsed<Statement> {
        let (name, alias) = self.target()?;
        self.parser.expect_keyword_is(USING)?;
        let source = self.fragment(Parser::parse_table_and_joins)?;
        self.parser.expect_keyword_is(ON)?;
        let on = self.expression()?;
        let target = format!("{} AS {}", quoted_key(&name), quoted(&alias));
        let all = Change { name, alias, ..Change::default() };
        let (mut earlier, mut changes, mut matched) =
            (Vec::<(Case, String)>::new(), Vec::new(), Vec::new());
        while earlier.is_empty() || self.parser.peek_keyword(WHEN) {
            let (at, case) = (self.here(), self.case()?);
            let own = self.after(&[AND], Self::expression)?;
            let before = Vec::from_iter(
                earlier.iter().filter(|(other, _)| *other == case).map(|(_, own)| own),
            );
            if before.iter().any(|other| other.is_empty()) {
                let message =
                    "syntax error: no row reaches this WHEN; give the one before it a condition";
                return Err(ParserError::ParserError(format!("{message}{at}")).into());
            }
            let passed = before.iter().map(|other| format!(" AND ({other}) IS NOT TRUE"));
            let holds =
                String::from_iter(passed.chain(own.iter().map(|own| format!(" AND ({own})"))));
            earlier.push((case, own.unwrap_or_default()));
            self.parser.expect_keyword_is(THEN)?;
            let lacks =
                |other: &str| format!("NOT EXISTS (SELECT 1 FROM {other} WHERE {on}){holds}");
            let (others, condition) = match case {
                _ if self.takes(&[DO, NOTHING]) => continue,
                Case::OnlyInSource => {
                    let from = format!("FROM {source} WHERE {}", lacks(&target));
                    changes.push(self.merged_insert(&all, &from)?);
                    continue;
                }
                Case::OnlyInTarget => (None, lacks(&source)),
                Case::Matched => (Some(source.clone()), format!("({on}){holds}")),
            };
            matched.extend((case == Case::Matched).then(|| format!("true{holds}")));
            let updates = self.parser.expect_one_of_keywords(&[UPDATE, DELETE])? == UPDATE;
            let assignments = if updates { self.assignments()? } else { Vec::new() };
            let change = Change { assignments, others, condition: Some(condition), ..all.clone() };
            changes.push(Statement::Change(change));
        }
        self.refuse(&[RETURNING], "read the rows with SELECT")?;
        // Keys become free before others take them.
        changes.sort_by_key(|change| match change {
            Statement::Change(own) => u8::from(!own.assignments.is_empty()),
            _ => 2,
        });
        let none =
            Change { others: Some(source), condition: Some(format!("({on}) AND false")), ..all };
        let matches = (!matched.is_empty()).then(|| Change {
            condition: Some(format!("({on}) AND ({})", matched.join(" OR "))),
            ..none.clone()
        });
        let part = |statement| WithPart { statement, clause: clause.clone() };
        let main = part(changes.pop().unwrap_or(Statement::Change(none)));
        let changes = changes.into_iter().map(|change| (String::new(), part(change))).collect();
        Ok(Statement::With(Box::new(With { changes, main, is_merge: true, matches })))
    }

    fn case(&mut self) -> Parsed<Case> {
        self.parser.expect_keyword_is(WHEN)?;
        if self.takes(&[MATCHED]) {
            return Ok(Case::Matched);
        }
        self.parser.expect_keywords(&[NOT, MATCHED])?;
        Ok(if !self.takes(&[BY, TARGET]) && self.takes(&[BY, SOURCE]) {
            Case::OnlyInTarget
        } else {
            Case::OnlyInSource
        })
    }

    /// The `INSERT` of the rows that some clauses select.
    fn merged_insert(
        &mut self,
        Change { name, alias, .. }: &Change,
        from: &str,
    ) -> Parsed<Statement> {
        self.parser.expect_keyword_is(INSERT)?;
        let (mut columns, overrides, at) = (self.column_names()?, self.overrides()?, self.here());
        let mut values = Vec::new();
        if !self.takes(&[DEFAULT, VALUES]) {
            self.parser.expect_keyword_is(VALUES)?;
            self.list(|reader| {
                values.push((!reader.takes(&[DEFAULT])).then(|| reader.new_value()).transpose()?);
                Ok(())
            })?;
        }
        let has_defaults = values.contains(&None);
        if values.iter().all(Option::is_none) || has_defaults && columns.len() != values.len() {
            let message = "in MERGE, a DEFAULT needs the names of the columns, and one other value";
            return Err(unsupported(message, at));
        }
        let mut given = values.iter();
        columns.retain(|_| given.next().is_none_or(Option::is_some));
        let list = Vec::from_iter(values.into_iter().flatten()).join(", ");
        let (name, alias, query) =
            (name.clone(), alias.clone(), Some(Query::generated(format!("SELECT {list} {from}"))));
        let insert = Insert { name, alias, columns, overrides, query, ..Insert::default() };
        Ok(Statement::Insert(insert))
    }
}
