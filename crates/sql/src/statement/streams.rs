//! Reads the statements about streams and views.

use cortado_expr::spelling_of;
use cortado_logical::Check;
use cortado_types::ValueReader;
use sqlparser::ast::Ident;
use sqlparser::keywords::Keyword;
use sqlparser::keywords::Keyword::{
    ADD, ALTER, AS, COLUMN, CREATE, DATA, DROP, EXISTS, FALSE, FORMAT, IF, KEY, MATERIALIZED, NOT,
    NULL, PRIMARY, SET, SHOW, STREAM, TRUE, TYPE, VIEW, VIEWS, WITH, ZONE,
};
use sqlparser::parser::IsOptional;
use sqlparser::tokenizer::Token;

use super::{Parsed, Reader, Statement, unsupported, wrong};
use crate::catalog::Parameter;
use crate::definitions::{NewStream, NewView, Setting, StreamChange, StreamColumn, ViewChange};
use crate::error::Place;

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_streams(&mut self) -> Parsed<Option<Statement>> {
        let is_of_streams = self.peek(1).to_string().eq_ignore_ascii_case("streams");
        Ok(Some(if self.takes(&[CREATE, STREAM]) {
            Statement::CreateStream(self.new_stream()?)
        } else if self.takes(&[ALTER, STREAM]) {
            let name = self.known_name("stream")?;
            match self.acknowledges()? {
                true => Statement::AcknowledgeStream(name),
                false => Statement::AlterStream { name, change: self.change()? },
            }
        } else if self.takes(&[DROP, STREAM]) {
            let (if_exists, name) = (self.takes(&[IF, EXISTS]), self.known_name("stream")?);
            Statement::DropStream { name, if_exists, cascade: self.cascades() }
        } else if self.takes(&[CREATE, MATERIALIZED, VIEW]) {
            Statement::CreateView(self.new_view(false)?)
        } else if self.takes(&[CREATE, Keyword::OR, Keyword::REPLACE, MATERIALIZED, VIEW]) {
            Statement::CreateView(self.new_view(true)?)
        } else if self.takes(&[ALTER, MATERIALIZED, VIEW]) {
            let name = self.known_name("view")?;
            match self.acknowledges()? {
                true => Statement::AcknowledgeView(name),
                false => Statement::AlterView { name, change: self.view_change()? },
            }
        } else if self.takes(&[Keyword::REFRESH, MATERIALIZED, VIEW]) {
            self.takes(&[Keyword::CONCURRENTLY]);
            Statement::AlterView { name: self.known_name("view")?, change: ViewChange::Refresh }
        } else if self.takes(&[DROP, MATERIALIZED, VIEW]) {
            let (if_exists, name) = (self.takes(&[IF, EXISTS]), self.known_name("view")?);
            Statement::DropView { name, if_exists, cascade: self.cascades() }
        } else if self.takes(&[SHOW, VIEWS]) {
            Statement::ShowViews
        } else if self.takes(&[SHOW, MATERIALIZED, VIEWS]) {
            Statement::ShowMaterializedViews
        } else if is_of_streams && self.takes(&[SHOW]) {
            self.parser.advance_token();
            Statement::ShowStreams
        } else {
            return Ok(None);
        }))
    }

    fn acknowledges(&mut self) -> Parsed<bool> {
        match self.takes_word("acknowledge") {
            true if !self.takes_word("warnings") => self.expected("WARNINGS"),
            acknowledges => Ok(acknowledges),
        }
    }

    fn new_view(&mut self, replaces: bool) -> Parsed<NewView> {
        let (if_not_exists, name) =
            (!replaces && self.takes(&[IF, NOT, EXISTS]), self.new_name("view")?);
        let options = self.options()?;
        self.parser.expect_keyword_is(AS)?;
        Ok(NewView { name, if_not_exists, options, query: self.query()?, replaces })
    }

    fn view_change(&mut self) -> Parsed<ViewChange> {
        if self.takes(&[Keyword::RENAME, Keyword::TO]) {
            self.name("view").map(ViewChange::Rename)
        } else if self.takes(&[SET]) {
            self.settings().map(ViewChange::Set)
        } else {
            self.expected("SET, RENAME TO or ACKNOWLEDGE WARNINGS; CREATE OR REPLACE MATERIALIZED VIEW changes the query")
        }
    }

    fn new_stream(&mut self) -> Parsed<NewStream> {
        let (if_not_exists, name) = (self.takes(&[IF, NOT, EXISTS]), self.new_name("stream")?);
        let (mut columns, mut key, mut checks) = (Vec::new(), Vec::new(), Vec::new());
        self.list(|reader| {
            if let Some(check) = reader.check()? {
                checks.push(check);
                return Ok(());
            }
            let at = reader.here();
            let named = if reader.takes(&[PRIMARY, KEY]) {
                reader.parser.parse_parenthesized_column_list(IsOptional::Mandatory, false)?
            } else {
                let name = reader.parser.parse_identifier()?.value;
                let (column, is_key) = reader.typed(name, &mut checks)?;
                if find(&columns, &column.name).is_some() {
                    return Err(wrong(format!("two columns are named '{}'", column.name), at));
                }
                let named = is_key.then(|| Ident::new(&column.name));
                columns.push(column);
                Vec::from_iter(named)
            };
            if !key.is_empty() && !named.is_empty() {
                let message = "a stream has one primary key; write PRIMARY KEY (a, b)";
                return Err(wrong(message, at));
            }
            key.extend(named);
            Ok(())
        })?;
        let mut primary_key = Vec::new();
        for Ident { value, span, .. } in key {
            let misnamed = |how| wrong(format!("PRIMARY KEY names '{value}'{how}"), span.start);
            let column = find(&columns, &value).ok_or_else(|| misnamed(", which is no column"))?;
            if primary_key.contains(&column.name) {
                return Err(misnamed(" twice"));
            }
            primary_key.push(column.name.clone());
        }
        let options = self.options()?;
        Ok(NewStream { name, if_not_exists, columns, primary_key, checks, options })
    }

    /// What follows the name of a column, and whether it says `PRIMARY KEY`.
    fn typed(&mut self, name: String, checks: &mut Vec<Check>) -> Parsed<(StreamColumn, bool)> {
        let at = self.here();
        let misfit = |why| wrong(format!("column '{name}': {why}"), at);
        let ty = spelling_of(&self.parser.parse_data_type()?).map_err(misfit)?;
        let (mut column, mut is_key) =
            (StreamColumn { name: name.clone(), ty, ..StreamColumn::default() }, false);
        loop {
            if column.path.is_none() && self.takes(&[AS]) {
                column.path = Some(self.path()?);
            } else if column.format.is_none() && self.takes(&[FORMAT]) {
                column.format = Some(self.parser.parse_literal_string()?);
            } else if column.zone.is_none() && self.takes(&[ZONE]) {
                column.zone = Some(self.parser.parse_literal_string()?);
            } else if self.takes(&[NOT, NULL]) {
                column.not_null = Some(true);
            } else if self.takes(&[NULL]) {
                column.not_null.get_or_insert(false);
            } else if !column.defaults_to_now
                && column.default.is_none()
                && self.takes(&[Keyword::DEFAULT])
            {
                column.default = self.default()?;
                column.defaults_to_now = column.default.is_none();
            } else if self.takes(&[PRIMARY, KEY]) {
                is_key = true;
            } else if let Some(check) = self.check()? {
                checks.push(check);
            } else {
                break;
            }
        }
        ValueReader::new(&column.ty, column.format.as_deref(), column.zone.as_deref())
            .map_err(|error| misfit(error.into()))?;
        Ok((column, is_key))
    }

    /// A number, or `None` for the present time in any of PostgreSQL's spellings.
    fn default(&mut self) -> Parsed<Option<String>> {
        const SPELLINGS: [&str; 6] = [
            "now()",
            "current_timestamp",
            "current_timestamp()",
            "transaction_timestamp()",
            "statement_timestamp()",
            "clock_timestamp()",
        ];
        let at = self.here();
        // `NOT NULL` may follow, which is no part of the expression.
        let written = self.parser.parse_subexpr(u8::MAX)?.to_string().to_lowercase();
        if SPELLINGS.contains(&&*written) {
            return Ok(None);
        } else if written.parse::<f64>().is_ok_and(f64::is_finite) {
            return Ok(Some(written));
        }
        let message = "a stream takes only DEFAULT now(), for the time of its events, and numbers as defaults; for \
                       other values, use coalesce in its views";
        Err(unsupported(message, at))
    }

    /// `(data.model)` or `(resource."service.name")`, or a path as a plan spells it, in single quotes.
    fn path(&mut self) -> Parsed<String> {
        self.parser.expect_token(&Token::LParen)?;
        let key = |key: Ident| match key.quote_style {
            Some('"' | '`') => format!("\"{}\"", key.value),
            _ => key.value,
        };
        let path = self.dotted(key)?.join(".");
        if !self.parser.consume_token(&Token::RParen) {
            return self
                .expected("')' behind a path such as data.model; expressions belong into views");
        }
        Ok(path)
    }

    fn change(&mut self) -> Parsed<StreamChange> {
        if self.takes(&[Keyword::RENAME, Keyword::TO]) {
            return self.name("stream").map(StreamChange::Rename);
        }
        let (at, action) =
            (self.here(), self.parser.expect_one_of_keywords(&[ADD, DROP, ALTER, SET])?);
        if action == SET {
            return self.settings().map(StreamChange::Set);
        }
        if action == DROP && self.takes(&[Keyword::CONSTRAINT]) {
            return self.folded_name().map(StreamChange::DropCheck);
        }
        let no_new_check = || {
            let message = "only CREATE STREAM takes a CHECK; create another stream, and INSERT the events into it";
            Err(unsupported(message, at))
        };
        if self.check()?.is_some() {
            return no_new_check();
        }
        self.takes(&[COLUMN]);
        let name = self.parser.parse_identifier()?.value;
        if action == DROP {
            return Ok(StreamChange::Drop(name));
        }
        if action == ALTER && self.takes(&[DROP, NOT, NULL]) {
            return Ok(StreamChange::AllowNull(name));
        }
        if action == ALTER && !self.takes(&[TYPE]) && !self.takes(&[SET, DATA, TYPE]) {
            return self.expected("TYPE or DROP NOT NULL");
        }
        let refused = |message: &str| Err(wrong(message, at));
        let mut checks = Vec::new();
        match self.typed(name, &mut checks)? {
            _ if !checks.is_empty() => no_new_check(),
            (_, true) => refused("the primary key of a stream can't change; create another stream"),
            (StreamColumn { defaults_to_now: true, .. }, _) => refused(
                "only CREATE STREAM takes DEFAULT now(); create another stream, and INSERT the events into it",
            ),
            (column, _) if action == ADD => Ok(StreamChange::Add(column)),
            (
                StreamColumn {
                    name, ty, path: None, not_null, default: None, format, zone, ..
                },
                _,
            ) if not_null != Some(true) => {
                Ok(StreamChange::Retype { column: name, ty, format, zone })
            }
            _ => refused(
                "TYPE takes only FORMAT and ZONE; for anything else, drop the column and add it again",
            ),
        }
    }

    fn options(&mut self) -> Parsed<Vec<Setting>> {
        if self.takes(&[WITH]) { self.settings() } else { Ok(Vec::new()) }
    }

    fn settings(&mut self) -> Parsed<Vec<Setting>> {
        let mut options: Vec<Setting> = Vec::new();
        self.list(|reader| {
            let at = reader.here();
            let key = reader.dotted(|part| part.value.to_lowercase())?.join(".");
            if options.iter().any(|other| other.key == key) {
                return Err(wrong(format!("the option '{key}' is given twice"), at));
            }
            reader.parser.expect_token(&Token::Eq)?;
            options.push(Setting { key, value: reader.literal()?, place: Place::of(at) });
            Ok(())
        })?;
        Ok(options)
    }

    fn literal(&mut self) -> Parsed<Parameter> {
        let value = match self.parser.peek_token().token {
            Token::SingleQuotedString(text) => Parameter::Text(text),
            Token::Number(text, _) => Parameter::Number(text),
            Token::Word(word) if [TRUE, FALSE].contains(&word.keyword) => {
                Parameter::Bool(word.keyword == TRUE)
            }
            _ => return self.expected("a 'text', a number, true or false"),
        };
        self.parser.advance_token();
        Ok(value)
    }
}

fn find<'c>(columns: &'c [StreamColumn], name: &str) -> Option<&'c StreamColumn> {
    columns.iter().find(|column| column.name.to_lowercase() == name.to_lowercase())
}
