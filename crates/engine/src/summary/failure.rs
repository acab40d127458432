//! The first row with which a job of SQL fails: it is malformed, a value does not fit its column, or an expression can't be
//! computed.
//!
//! Invariant: the row is the first one by table, file and line, however the files were cut into batches.

use cortado_formats::columns::Columns;
use cortado_formats::csv::Records;
use cortado_formats::decode::{Problem, ValueProblem, has_columns, is_code};
use cortado_formats::schema::{ColumnSchema, Format, Layout, TableSchema};
use cortado_logical::StoredColumn;
use cortado_protocol::job::BatchHeader;
use cortado_protocol::limits::RECORD_BYTES;
use cortado_types::decimal::{self, MAX_DIGITS};
use cortado_types::{Diagnostic, SqlState, Type, float, instant, unit};
use serde::{Deserialize, Serialize};

use super::rows::{count_lines, rejected_row};

/// Most bytes of a value or a row that the sentence shows.
const SHOWN_BYTES: usize = 300;
const MISQUOTED: &str = "the row is quoted in another way than the sample; say how with --read quote=… or --read escape=…";

/// A row with which a job fails.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Failure {
    pub(super) file: u32,
    line: u64,
    problem: Problem,
    /// The value that does not fit, or else the row. It is cut behind [`SHOWN_BYTES`].
    text: Vec<u8>,
}

impl Failure {
    /// The first one among the problems of a batch. Tables of TOML plans have none: they reject such rows.
    pub(crate) fn first(
        (table, layout): (&TableSchema, &Layout),
        (header, payload): (&BatchHeader, &[u8]),
        problems: &[(u32, Problem)],
        explain: impl Fn(u32, Problem) -> Problem,
    ) -> Option<Self> {
        table.files.discovered.as_ref()?;
        let fails = |(start, problem): &&(u32, Problem)| match problem {
            Problem::Value { .. } | Problem::Arithmetic { .. } => true,
            _ if problem.is_no_data() => false,
            _ if table.files.is_strict => true,
            _ => is_misquoted(
                table,
                *problem,
                &rejected_row(table, payload, (*start as usize, *problem)),
            ),
        };
        let failing = problems.iter().filter(fails);
        let &(start, problem) = failing.min_by_key(|(start, _)| *start)?;
        let mut spelled = Vec::new();
        let (lines, record) = if has_columns(table, payload) {
            let columns = Columns::decode(payload, table.columns.len()).ok()?;
            columns.spell(|line| line == start, |_, text| spelled.extend_from_slice(text));
            (start.into(), &spelled[..])
        } else {
            let (before, record) = payload.split_at(start as usize);
            (count_lines(before), record)
        };
        let mut text = match problem {
            Problem::Value { column, .. } => value((table, layout), record, column),
            _ => rejected_row(table, record, (0, problem)),
        };
        // A receipt does not tell great numbers of fields apart.
        let problem = match (problem, Records::new(table.files.dialect(), record, true).next()) {
            (Problem::Fields { expected, .. }, Some(fields)) if table.files.is_strict => {
                Problem::Fields { expected, found: fields.len() }
            }
            _ => problem,
        };
        text.truncate(SHOWN_BYTES + 1);
        let line = header.first_line.saturating_add(lines);
        Some(Self { file: header.file, line, problem: explain(start, problem), text })
    }

    /// The one that stands earlier in its table.
    pub(super) fn earlier(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        one.into_iter().chain(other).min_by_key(|failure| (failure.file, failure.line))
    }

    /// The message of the job, with its code. A load has the `target` columns.
    pub(super) fn message(
        &self,
        table: &TableSchema,
        file: &str,
        target: &[StoredColumn],
    ) -> Diagnostic {
        let is_guessed = |at: usize| table.columns.get(at).is_some_and(|column| column.is_guessed);
        // The quote that would tell may be in the part that was cut.
        let row = if self.text.len() > SHOWN_BYTES { b"\"" } else { &self.text[..] };
        let (code, what) = match self.problem {
            Problem::Fault { code, column: Some(at) }
                if at < target.len() && code != SqlState::DIVISION_BY_ZERO =>
            {
                let (name, ty) = (plain(&target[at].name), target[at].type_name());
                let row = self.row(table);
                let why = format!("the row {row} gives no {ty} for the column '{name}'");
                (code, why + "; nothing was stored")
            }
            Problem::Fault { code, .. } => (code, self.sentence(table)),
            Problem::Value { column, problem } => {
                let is_parquet_nan = problem == ValueProblem::NotFinite
                    && table.files.format == Some(Format::Parquet);
                let was_guessed = is_parquet_nan || table.files.is_sampled || is_guessed(column);
                let code = if was_guessed { SqlState::WRONG_GUESS } else { SqlState::INVALID_TEXT };
                (code, self.sentence(table))
            }
            problem if is_misquoted(table, problem, row) => {
                (SqlState::WRONG_GUESS, MISQUOTED.to_owned())
            }
            Problem::Fields { .. } | Problem::Unclosed | Problem::AfterQuote | Problem::TooLong => {
                (SqlState::INVALID_TEXT, self.malformed(table))
            }
            _ => (SqlState::INVALID_ARGUMENT, self.sentence(table)),
        };
        let unit = if table.files.format == Some(Format::Parquet) { "row" } else { "line" };
        code.with(format!("{}, {unit} {}: {what}", plain(file), self.line))
    }

    fn malformed(&self, table: &TableSchema) -> String {
        let row = shown(self.text.trim_ascii_end());
        let (cause, advice) = match self.problem {
            Problem::Fields { .. } if table.files.is_converted() => {
                ("it is not one JSON object".to_owned(), "")
            }
            Problem::Fields { expected, found } => (
                format!("expected {expected} fields, found {found}"),
                if found > expected {
                    "; a value with the delimiter needs quotes"
                } else {
                    "; if it is the last line, --read footer=1 leaves it out"
                },
            ),
            Problem::Unclosed => {
                ("a quote is never closed".to_owned(), "; if nothing quotes, say --read quote=")
            }
            Problem::AfterQuote => (
                "text follows a closing quote".to_owned(),
                "; if nothing quotes, say --read quote=",
            ),
            _ => (format!("it is longer than {RECORD_BYTES} bytes"), ""),
        };
        let row = if table.files.is_converted() { String::new() } else { format!(": {row}") };
        format!(
            "the row is malformed ({cause}){row}{advice}. --max-rejects 1 leaves out one such row"
        )
    }

    fn sentence(&self, table: &TableSchema) -> String {
        let misfit = match self.problem {
            Problem::Value { column, problem } => table.columns.get(column).zip(Some(problem)),
            _ => None,
        };
        let Some((column, problem)) = misfit else {
            let why = match self.problem {
                Problem::Fault { code, .. } => cortado_expr::fault_text(code),
                _ => "let 'where' or 'case' leave such rows out",
            };
            return format!(
                "an expression can't be computed for the row {}; {why}",
                self.row(table)
            );
        };
        let (name, ty) = (plain(&column.name), column.ty.ty);
        let origin = if column.is_guessed { ", which was guessed from a sample" } else { "" };
        format!(
            "the value '{}' does not fit column '{name}' of type {ty}{origin}; say {}",
            shown(&self.text),
            self.advice(table, column, problem)
        )
    }

    /// The row. Of a file that was converted, it has only the needed columns.
    fn row(&self, table: &TableSchema) -> String {
        if !table.files.is_converted() {
            return shown(&self.text);
        }
        let names: Vec<_> = table.columns.iter().map(|column| plain(&column.name)).collect();
        let values = shown(self.text.strip_suffix(b",").unwrap_or(&self.text));
        format!("({}) = ({values})", names.join(","))
    }

    /// The options with which the value is read.
    fn advice(&self, table: &TableSchema, column: &ColumnSchema, problem: ValueProblem) -> String {
        let wider = format!("{}={}", column.name, self.wider(table, column));
        let types = format!("--types {}", argument(&wider));
        match problem {
            ValueProblem::NotUtf8 => {
                "which encoding the files have, as in --read encoding=windows-1252".to_owned()
            }
            ValueProblem::InDoubt => {
                "what the point means: --read decimal_separator=. or --read decimal_separator=,"
                    .to_owned()
            }
            _ if self.text.len() > SHOWN_BYTES || self.text.iter().any(u8::is_ascii_digit) => types,
            _ => {
                let mut words = table.files.null.clone().unwrap_or_else(|| vec![String::new()]);
                words.push(String::from_utf8_lossy(&self.text).into_owned());
                let null = argument(&format!("null={}", toml::Value::from(words)));
                format!("{types}, or --read {null} if it means no value")
            }
        }
    }

    /// A type that holds the value, and the values that fit the column now.
    fn wider(&self, table: &TableSchema, column: &ColumnSchema) -> Type {
        let (ty, spelling) = (column.ty.ty, column.spelling(&table.files));
        let mut number = Vec::new();
        let text = match table.files.unit_of(&column.name) {
            Some(unit) if unit::remove(&self.text, unit, &mut number) => &number,
            Some(_) => return Type::Text,
            None => &self.text,
        };
        match ty.scale() {
            _ if ty == Type::Date && !column.has_format() && instant::parse(text).is_some() => {
                Type::Timestamp
            }
            Some(least) if !is_code(text, spelling.decimal) => {
                let holds = |scale: &u8| decimal::parse_exact(text, *scale, spelling).is_ok();
                let is_float = text.iter().any(|byte| matches!(byte, b'e' | b'E'))
                    && float::parse(text, spelling).is_ok();
                let otherwise = if is_float { Type::Float } else { Type::Text };
                (least..=MAX_DIGITS).find(holds).map_or(otherwise, Type::Decimal)
            }
            _ => Type::Text,
        }
    }
}

/// Whether a rejected record may show that the files quote or escape otherwise than their sample.
fn is_misquoted(table: &TableSchema, problem: Problem, row: &[u8]) -> bool {
    let files = &table.files;
    files.is_sampled
        && files.checks_csv()
        && files.quote.is_none()
        && files.escape.is_none()
        && match problem {
            Problem::Unclosed | Problem::AfterQuote => true,
            Problem::Fields { .. } => row.iter().any(|byte| b"\"\\".contains(byte)),
            _ => false,
        }
}

/// What the record at the start of a text has in a column.
fn value((table, layout): (&TableSchema, &Layout), record: &[u8], column: usize) -> Vec<u8> {
    let of_folder = layout.fillers().iter().find(|(filled, _)| *filled == column);
    let field = layout.columns().iter().find(|(_, read)| *read == column);
    let of_record = field.and_then(|(field, _)| {
        let fields = Records::new(table.files.dialect(), record, true).next()?;
        Some(fields.into_iter().nth(*field)?.into_owned())
    });
    of_record.or_else(|| Some(of_folder?.1.text()?.into())).unwrap_or_default()
}

/// A text of a file within a sentence.
fn shown(text: &[u8]) -> String {
    let more = if text.len() > SHOWN_BYTES { "…" } else { "" };
    plain(&String::from_utf8_lossy(&text[..text.len().min(SHOWN_BYTES)])) + more
}

/// A text with escapes for its control characters.
fn plain(text: &str) -> String {
    let escaped = |c: char| if c.is_control() { c.escape_debug().to_string() } else { c.into() };
    text.chars().map(escaped).collect()
}

/// A text as one argument of a shell.
fn argument(text: &str) -> String {
    match text.chars().all(|c| c.is_alphanumeric() || "=_.".contains(c)) {
        true => text.to_owned(),
        false => format!("'{}'", plain(text).replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests;
