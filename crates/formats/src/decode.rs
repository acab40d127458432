//! Decodes the bytes of a batch into typed columns: first it finds the rows by their separators
//! alone, then it reads the needed columns one after the other. It allocates nothing per row. A row
//! that can't be read is left out, counted and remembered; it never stops the batch. Mapping calls
//! it.

mod columns;
mod fixed;
mod guessed;
mod no_data;
mod problem;
mod rows;
mod rules_0;
mod typed;
mod value;

use cortado_protocol::Rules;
use cortado_types::batch::{Batch, Column, NULL, Span, Texts, Values, retain};
use cortado_types::budget::MapError;
use cortado_types::number::Spelling;
use cortado_types::{Numeric, unit};

use crate::columns::{Columns, Gap, MARK};
use crate::schema::{Layout, TableSchema, may_have_thousands};
use columns::{ColumnReader, NULL_SPAN};
pub use guessed::is_code;
use no_data::NoData;
pub use problem::{Misspelled, Problem};
use rows::RowSpans;
pub use value::ValueProblem;

/// A decoded batch.
pub struct Decoded<'a> {
    pub batch: Batch<'a>,
    /// Start of each decoded row in the payload; in a batch of columns, the number of its line.
    pub starts: Vec<u32>,
    /// Start of each record that is rejected or is no data, and the reason, in order.
    pub problems: Vec<(u32, Problem)>,
}

/// Whether a batch of this table has columns instead of text.
pub fn has_columns(table: &TableSchema, payload: &[u8]) -> bool {
    table.files.sends_columns() && payload.starts_with(MARK)
}

/// Decodes a batch. The side buffer starts with `literals`.
pub fn decode<'a>(
    table: &TableSchema,
    literals: &[u8],
    layout: &Layout,
    payload: &'a [u8],
) -> Result<Decoded<'a>, MapError> {
    if has_columns(table, payload) {
        let columns =
            Columns::decode(payload, table.columns.len()).map_err(|_| MapError::Columns)?;
        return Ok(of_columns(table, literals.to_vec(), columns, payload));
    }
    let (mut side, files, dialect) = (literals.to_vec(), &table.files, table.files.dialect());
    // This pass also brings the batch into the processor's caches, at the speed of memory.
    let valid_utf8 = simdutf8::basic::from_utf8(payload).is_ok();
    let RowSpans { starts, problems, spans, .. } =
        RowSpans::find(layout, (dialect, files.has_null_lines()), payload, &mut side);
    let no_data = NoData::of(table, layout, payload);
    let mut bad =
        no_data.as_ref().map_or_else(Vec::new, |no_data| no_data.among(&starts, &spans, &side));
    let mut columns: Vec<_> = table.columns.iter().map(|c| Column::new(c.ty)).collect();
    let wanted = layout.wanted.iter().zip(spans).map(|((_, index), spans)| (*index, Ok(spans)));
    for (index, spans) in
        wanted.chain(layout.fillers().iter().map(|(index, filler)| (*index, Err(filler.text()))))
    {
        let on_problem = &mut |row: usize, problem| {
            bad.push((row as u32, Problem::Value { column: index, problem }))
        };
        let reader =
            ColumnReader { column: &table.columns[index], files, dialect, of_columns: false };
        columns[index] = match spans {
            Ok(spans) => read(reader, (spans, valid_utf8), (payload, &mut side), on_problem),
            Err(Some(text)) => {
                let spans = vec![put(text.as_bytes(), payload, &mut side); starts.len()];
                read(reader, (spans, valid_utf8), (payload, &mut side), on_problem)
            }
            Err(None) => reader.nulls(starts.len(), on_problem),
        };
    }
    let batch = Batch { payload, side, rows: starts.len(), columns };
    let mut decoded = Decoded { batch, starts, problems }.without(bad);
    if let Some(no_data) = no_data {
        no_data.excuse(&mut decoded.problems);
    }
    Ok(decoded)
}

fn of_columns<'a>(
    table: &TableSchema,
    mut side: Vec<u8>,
    sent: Columns<'_>,
    payload: &'a [u8],
) -> Decoded<'a> {
    let (mut starts, mut problems, mut next) =
        (Vec::with_capacity(sent.lines as usize), Vec::new(), 0);
    for (line, gap) in &sent.gaps {
        starts.extend(std::mem::replace(&mut next, line + 1)..*line);
        match gap {
            Gap::Blank => {}
            Gap::Unreadable(_) => problems
                .push((*line, Problem::Fields { expected: table.columns.len() + 1, found: 1 })),
            Gap::TooLong(_) => problems.push((*line, Problem::TooLong)),
        }
    }
    starts.extend(next..sent.lines);
    let (files, dialect, mut bad) = (&table.files, table.files.dialect(), Vec::new());
    let mut columns = Vec::with_capacity(table.columns.len());
    for (index, (column, mut values)) in table.columns.iter().zip(sent.values).enumerate() {
        let mut on_problem =
            |row: usize, problem| bad.push((row as u32, Problem::Value { column: index, problem }));
        let reader = ColumnReader { column, files, dialect, of_columns: true };
        columns.push(typed::direct(reader, &mut values, &mut on_problem).unwrap_or_else(|| {
            // Texts that are UTF-8 together may not be so alone.
            let spans = (typed::spans(&values, payload, &mut side), values.texts.is_ascii());
            read(reader, spans, (payload, &mut side), &mut on_problem)
        }));
    }
    Decoded { batch: Batch { payload, side, rows: starts.len(), columns }, starts, problems }
        .without(bad)
}

/// Reads the fields of a column, which may be known to be UTF-8.
fn read(
    mut reader: ColumnReader<'_>,
    (mut spans, valid_utf8): (Vec<Span>, bool),
    (payload, side): (&[u8], &mut Vec<u8>),
    mut on_problem: &mut dyn FnMut(usize, ValueProblem),
) -> Column {
    let ColumnReader { column, files, .. } = reader;
    reader.dialect.trim |= column.trims;
    for word in &column.nulls {
        let is_null = |span: &&mut Span| {
            reader.dialect.trimmed(Texts { payload, side }.get(**span)) == word.as_bytes()
        };
        spans.iter_mut().filter(is_null).for_each(|span| *span = NULL_SPAN);
    }
    if let Some(unit) = files.unit_of(&column.name) {
        remove_unit((unit, reader), &mut spans, (payload, side), &mut on_problem);
    }
    let texts = Texts { payload, side };
    if files.rules == Rules::V0 {
        let problems = spans.iter().map(|span| rules_0::problem(column.ty.ty, texts.get(*span)));
        let problems = problems.enumerate().filter_map(|(row, problem)| Some((row, problem?)));
        problems.for_each(|(row, problem)| on_problem(row, problem));
    }
    if files.doubts_points() && column.ty.ty.is_number() {
        let rows = spans
            .iter()
            .enumerate()
            .filter(|(_, span)| may_have_thousands(reader.dialect.trimmed(texts.get(**span))));
        rows.for_each(|(row, _)| on_problem(row, ValueProblem::InDoubt));
    }
    if column.is_guessed {
        let on_change = |row| on_problem(row, ValueProblem::Changed);
        guessed::check((column, files, reader.dialect), &spans, texts, on_change);
    }
    let mut read = reader.read(spans, texts, valid_utf8, &mut on_problem);
    if column.ty.ty.is_numeric() {
        encode_numerics(&mut read, column.spelling(files), (payload, side), on_problem);
    }
    read
}

/// Replaces the texts of a column with the bytes of their numerics.
fn encode_numerics(
    Column { values, states }: &mut Column,
    spelling: Spelling,
    (payload, side): (&[u8], &mut Vec<u8>),
    mut on_problem: impl FnMut(usize, ValueProblem),
) {
    let Values::Texts(spans) = values else { return };
    for (row, span) in
        spans.iter_mut().enumerate().filter(|(row, _)| states.get(*row) != Some(&NULL))
    {
        let start = payload.len() + side.len();
        match Numeric::parse_field(Texts { payload, side }.get(*span), spelling) {
            Ok(number) => number.encode(side),
            Err(error) => on_problem(row, error.into()),
        }
        *span = (start as u32, (payload.len() + side.len()) as u32);
    }
}

impl Decoded<'_> {
    /// Rejects these rows, each for its first problem.
    fn without(mut self, mut bad: Vec<(u32, Problem)>) -> Self {
        if bad.is_empty() {
            return self;
        }
        bad.sort_by_key(|(row, _)| *row);
        bad.dedup_by_key(|(row, _)| *row);
        self.problems
            .extend(bad.iter().map(|(row, problem)| (self.starts[*row as usize], *problem)));
        self.problems.sort_unstable_by_key(|(start, _)| *start);
        let mut kept = vec![true; self.starts.len()];
        bad.iter().for_each(|(row, _)| kept[*row as usize] = false);
        self.batch.columns.iter_mut().for_each(|column| column.retain(&kept));
        retain(&mut self.starts, &kept);
        self.batch.rows = self.starts.len();
        self
    }
}

/// Appends a text to the side buffer, and returns its span.
fn put(text: &[u8], payload: &[u8], side: &mut Vec<u8>) -> Span {
    let start = payload.len() + side.len();
    side.extend_from_slice(text);
    (start as u32, (start + text.len()) as u32)
}

/// Replaces the numbers that have a unit with their digits.
fn remove_unit(
    (unit, reader): (&str, ColumnReader<'_>),
    spans: &mut [Span],
    (payload, side): (&[u8], &mut Vec<u8>),
    mut on_problem: impl FnMut(usize, ValueProblem),
) {
    let (mut number, nulls) = (Vec::new(), reader.files.null.as_deref().unwrap_or_default());
    for (row, span) in spans.iter_mut().enumerate() {
        let text = reader.dialect.trimmed(Texts { payload, side }.get(*span));
        if nulls.iter().any(|word| word.as_bytes() == text) {
            continue;
        }
        if unit::remove(text, unit, &mut number) {
            *span = put(&number, payload, side);
        } else if unit == unit::PERCENT && text.iter().any(|byte| matches!(byte, b'1'..=b'9')) {
            // Beside 15%, nobody knows what 0.15 means.
            on_problem(row, ValueProblem::NoPercent);
        }
    }
}
