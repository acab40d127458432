//! Completes words at the prompt, and decides where its input ends.

use std::collections::BTreeSet;
use std::path::PathBuf;

use cortado_engine::sql::function_names;
use cortado_report::escaped_inline;
use rustyline::completion::Completer;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{Context, Helper};

const KEYWORDS: &str = "ALL ALTER ANALYZE AND AS ASC BETWEEN BY CASCADE CASE CAST COLUMN COPY CREATE CROSS \
    DESC DESCRIBE DISTINCT DROP ELSE END EXCEPT EXISTS EXPLAIN FILTER FROM FULL GROUP HAVING ILIKE IN INNER INSERT \
    INTERSECT INTERVAL INTO IS JOIN LEFT LIKE LIMIT MATERIALIZED NOT NULL OFFSET ON OR ORDER OVER PARTITION \
    PRIMARY QUALIFY RIGHT SELECT SHOW STREAM STREAMS TABLE TABLES THEN UNION USING VALUES VIEW VIEWS WHEN WHERE \
    WITH";

/// Knows the names that can be completed.
pub(super) struct Completion {
    /// The folder in which paths begin.
    pub(super) data: PathBuf,
    /// Tables, streams, views and columns.
    pub(super) names: BTreeSet<String>,
}

/// How a text ends.
#[derive(Debug, PartialEq, Eq)]
enum End {
    /// Within single quotes, which begin before this offset.
    InText(usize),
    /// Within a statement, a quoted name or a comment.
    Open,
    /// Behind a semicolon, or before any statement.
    Closed,
}

fn end_of(text: &str) -> End {
    let (mut rest, mut end) = (text, End::Closed);
    while let Some(first) = rest.chars().next() {
        let (opening, closing) = match first {
            '\'' => (1, "'"),
            '"' => (1, "\""),
            _ if rest.starts_with("--") => (2, "\n"),
            _ if rest.starts_with("/*") => (2, "*/"),
            _ => (first.len_utf8(), ""),
        };
        rest = match rest[opening..].split_once(closing) {
            Some((_, behind)) => behind,
            None if first == '-' => "",
            None if first == '\'' => return End::InText(text.len() - rest.len() + 1),
            None => return End::Open,
        };
        if !first.is_whitespace() && !matches!(closing, "\n" | "*/") {
            end = if first == ';' { End::Closed } else { End::Open };
        }
    }
    end
}

/// The word of a line that is for the prompt itself, such as `quit` or `\q`.
pub(super) fn command_of(line: &str) -> Option<String> {
    let word = line.trim().trim_end_matches(';').to_lowercase();
    let is_command = word.starts_with(['\\', '.']) || ["exit", "quit", "help"].contains(&&*word);
    is_command.then(|| word.trim_start_matches(['\\', '.']).to_owned())
}

impl Completion {
    /// Where the last word of a text begins, and what it may become.
    fn candidates(&self, text: &str) -> (usize, Vec<String>) {
        if let End::InText(start) = end_of(text) {
            let (folder, name) =
                text[start..].split_at(text[start..].rfind('/').map_or(0, |at| at + 1));
            return (text.len() - name.len(), self.files(folder, name));
        }
        let before = text.trim_end_matches(|c: char| c.is_alphanumeric() || c == '_');
        let word = &text[before.len()..];
        let lower = word.to_lowercase();
        let fits = |name: &&str| !word.is_empty() && name.to_lowercase().starts_with(&lower);
        let spelled = |name: &str| match name.chars().all(|c| c.is_alphanumeric() || c == '_') {
            true => name.to_owned(),
            false if before.ends_with('"') => format!("{}\"", name.replace('"', "\"\"")),
            false => format!("\"{}\"", name.replace('"', "\"\"")),
        };
        let names =
            self.names.iter().map(String::as_str).filter(fits).filter(|name| is_plain(name));
        let cased = |key: &str| if word == lower { key.to_lowercase() } else { key.to_uppercase() };
        let keywords: BTreeSet<_> =
            KEYWORDS.split_whitespace().chain(function_names()).filter(fits).map(cased).collect();
        (before.len(), names.map(spelled).chain(keywords).collect())
    }

    /// The entries of a folder whose names begin like this.
    fn files(&self, folder: &str, start: &str) -> Vec<String> {
        let entries = std::fs::read_dir(self.data.join(folder)).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| {
            let name = entry.file_name().into_string().ok()?;
            let fits = name.starts_with(start) && !name.starts_with('.') && is_plain(&name);
            fits.then(|| name.replace('\'', "''") + if entry.path().is_dir() { "/" } else { "'" })
        });
        names.collect::<BTreeSet<_>>().into_iter().collect()
    }
}

/// Whether a terminal can show a name as it is.
fn is_plain(name: &str) -> bool {
    escaped_inline(name) == name
}

impl Completer for Completion {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        at: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        Ok(self.candidates(line.get(..at).unwrap_or(line)))
    }
}

impl Validator for Completion {
    fn validate(&self, context: &mut ValidationContext) -> rustyline::Result<ValidationResult> {
        let is_whole =
            command_of(context.input()).is_some() || end_of(context.input()) == End::Closed;
        Ok(if is_whole { ValidationResult::Valid(None) } else { ValidationResult::Incomplete })
    }
}

impl Hinter for Completion {
    type Hint = String;
}

impl Highlighter for Completion {}

impl Helper for Completion {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_ends_with_a_semicolon_outside_of_quotes_and_comments() {
        for (text, end) in [
            ("", End::Closed),
            ("SELECT 'it''s', 1 - 1 / 2; -- it's done", End::Closed),
            ("SELECT 1; /* x */\n", End::Closed),
            ("SELECT 1 -- ;", End::Open),
            ("SELECT 1; SELECT \"é;", End::Open),
            ("SELECT 1 /* ;", End::Open),
            ("SELECT 'a;", End::InText(8)),
        ] {
            assert_eq!(end_of(text), end, "{text}");
        }
    }

    #[test]
    fn keywords_names_and_files_are_completed() {
        let data = tempfile::tempdir().unwrap();
        std::fs::create_dir(data.path().join("sales")).unwrap();
        for name in ["sales/may.csv", "salt.csv", "sal\u{1b}.csv"] {
            std::fs::write(data.path().join(name), "").unwrap();
        }
        let names = ["Net Amount", "seller"].map(str::to_owned).into();
        let completion = Completion { data: data.path().to_owned(), names };
        for (text, start, expected) in [
            ("sel", 0, &["seller", "select"][..]),
            ("SELECT t.net", 9, &["\"Net Amount\""]),
            ("SELECT 1 QUAL", 9, &["QUALIFY"]),
            ("SELECT split", 7, &["split_part"]),
            ("FROM 'sal", 6, &["sales/", "salt.csv'"]),
            ("FROM 'sales/", 12, &["may.csv'"]),
            ("FROM ", 5, &[]),
        ] {
            let (found_start, found) = completion.candidates(text);
            assert_eq!(
                (found_start, found),
                (start, expected.iter().map(|word| word.to_string()).collect())
            );
        }
    }
}
