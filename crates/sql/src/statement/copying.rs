//! Reads `COPY`.

use sqlparser::keywords::Keyword::{AS, FROM, STDIN, TO, WITH};
use sqlparser::tokenizer::Token;

use super::{Parsed, Reader, Statement, unsupported};
use crate::catalog::INPUT;
use crate::changes::{CopyFormat, CopyOptions, Insert};
use crate::query::{Query, quoted};

impl Reader<'_> {
    pub(super) fn copy(&mut self) -> Parsed<Statement> {
        let query = if self.parser.consume_token(&Token::LParen) {
            let query = self.query()?;
            self.parser.expect_token(&Token::RParen)?;
            query
        } else {
            let start = self.parser.index();
            let all = self.query_or_table()?;
            let (at, columns) = (self.here(), self.column_names()?);
            if self.takes(&[FROM]) {
                if !self.parser.peek_keyword(STDIN) {
                    let message = "COPY FROM is not supported for files; write INSERT INTO name SELECT * FROM 'file'";
                    return Err(unsupported(message, at));
                }
                self.rewind(start);
                let (name, columns) = (self.known_name("table")?, self.column_names()?);
                self.parser.expect_keywords(&[FROM, STDIN])?;
                let query = Some(Query::generated(format!("FROM {}", quoted(INPUT))));
                let insert = Insert { name, columns, query, ..Insert::default() };
                return Ok(Statement::CopyIn(insert, self.copy_options()?));
            }
            let list = Vec::from_iter(columns.iter().map(|name| quoted(name))).join(", ");
            if columns.is_empty() {
                all
            } else {
                Query::generated(format!("SELECT {list} {}", all.text))
            }
        };
        self.parser.expect_keyword_is(TO)?;
        if self.takes_word("stdout") {
            let (at, options) = (self.here(), self.copy_options()?);
            if options.matches_header {
                return Err(unsupported("HEADER match is for COPY FROM", at));
            }
            return Ok(Statement::CopyOut(query, options));
        }
        let to = self.parser.parse_literal_string()?;
        if *self.peek(0) == Token::EOF {
            return Ok(Statement::Copy { query, to });
        }
        let message = "options of COPY are not supported; the file has a header, and --format says its format";
        Err(unsupported(message, self.here()))
    }

    /// Reads options in parentheses, or in the older form without them.
    fn copy_options(&mut self) -> Parsed<CopyOptions> {
        let (at, mut given) = (self.here(), Vec::new());
        self.takes(&[WITH]);
        if *self.peek(0) == Token::LParen {
            self.list(|reader| {
                let name = reader.word_or_text().to_lowercase();
                if matches!(&*name, "force_null" | "force_not_null") {
                    return reader.list(|reader| {
                        given.push((name.clone(), reader.parser.parse_identifier()?.value));
                        Ok(())
                    });
                }
                let is_bare = matches!(reader.peek(0), Token::Comma | Token::RParen);
                given.push((name, if is_bare { "true".to_owned() } else { reader.word_or_text() }));
                Ok(())
            })?;
        }
        while *self.peek(0) != Token::EOF {
            let name = self.word_or_text().to_lowercase();
            self.takes(&[AS]);
            given.push(match &*name {
                "csv" | "binary" => ("format".to_owned(), name),
                "header" => (name, "true".to_owned()),
                _ => (name, self.word_or_text()),
            });
        }
        options_of(given).map_err(|why| unsupported(why, at))
    }
}

fn options_of(mut given: Vec<(String, String)>) -> Result<CopyOptions, String> {
    let mut options = CopyOptions::of(CopyFormat::Text);
    given.sort_by_key(|(name, _)| (name != "format", name == "escape"));
    for (name, value) in given {
        let sign = value.bytes().next().filter(|sign| {
            value.len() == 1 && !sign.is_ascii_alphanumeric() && !b"\r\n.".contains(sign)
        });
        let (is_csv, has_lines) =
            (options.format == CopyFormat::Csv, options.format != CopyFormat::Binary);
        match (&*name, &*value.to_lowercase(), sign) {
            ("format", "csv", _) => options = CopyOptions::of(CopyFormat::Csv),
            ("format", "binary", _) => options = CopyOptions::of(CopyFormat::Binary),
            ("format", "text", _)
            | ("encoding", "utf8" | "utf-8", _)
            | ("header", "false" | "off" | "0", _)
            | ("freeze", ..) => {}
            ("header", "true" | "on" | "1", _) if has_lines => options.has_header = true,
            ("header", "match", _) if has_lines => {
                (options.has_header, options.matches_header) = (true, true)
            }
            ("encoding", ..) if has_lines => options.encoding = Some(value),
            ("delimiter", _, Some(sign)) if has_lines && sign != b'\\' => options.delimiter = sign,
            ("null", ..) if has_lines => options.null = value,
            ("quote", _, Some(sign)) if is_csv => (options.quote, options.escape) = (sign, sign),
            ("force_null" | "force_not_null", ..) if is_csv => {
                options.forced.push((value, name == "force_null"))
            }
            ("escape", _, Some(sign)) if is_csv => options.escape = sign,
            _ => {
                return Err(format!(
                    "{name} '{value}' is not supported in this COPY; expected FORMAT, HEADER, DELIMITER, NULL, QUOTE, ESCAPE, ENCODING, FORCE_NULL or FORCE_NOT_NULL"
                ));
            }
        }
    }
    let signs = [options.delimiter, options.quote, b'\r', b'\n'];
    let is_clear = options.delimiter != options.quote
        && !options.null.bytes().any(|byte| signs.contains(&byte));
    is_clear.then_some(options).ok_or_else(|| {
        "DELIMITER, QUOTE and NULL must differ from each other, and from a line break".into()
    })
}
