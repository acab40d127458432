//! Collects the columns and values of CSV files and sheets, and finds out whether they have a header.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;

use cortado_engine::csv::{ROW_END, Records};
use cortado_engine::{TableSchema, unit};
use cortado_protocol::job::FileSpec;

use super::columns::{Columns, Contents, MARKERS};
use super::depth::Depth;
use super::excerpt::{self, Counted, Piece};
use super::times;
use crate::sniff::Look;
use crate::sniff::sample::{Findings, Sample};
use crate::sniff::titles::is_period;
use crate::source::Source;
use crate::{Error, names, prologue, scan, workbook};

/// Most records with which the first one is compared.
const COMPARED_RECORDS: usize = 50;

/// Reads the headers of all files, and values of some.
pub(super) fn read(
    root: &Path,
    table: &mut TableSchema,
    look: &Look,
    depth: Depth,
    found: &mut Findings,
) -> Result<Contents, Error> {
    if table.files.header.is_none() && lacks_header(table, &look.samples)? {
        table.files.header = Some(false);
        found.add("header", false, "no header");
        found.warnings.push(
            "the first line looks like data, so the columns are called column0, column1 and so on; --read \
             header=true takes it for the header, and header=false ends this warning"
                .to_owned(),
        );
    }
    let table = &*table;
    let files = scan::headers(root, table, &look.listing.files)?.into_iter();
    let headers: Vec<_> = files.map(|file| file.spec).collect();
    let (mut columns, mut places, mut with_news) =
        (Columns::default(), Vec::new(), BTreeSet::new());
    for (at, file) in headers.iter().enumerate() {
        let before = columns.all().len();
        let named = file.header.iter().rposition(|name| name != ROW_END).map_or(0, |last| last + 1);
        places.push(columns.place(&file.header[..named]));
        with_news.extend((columns.all().len() > before).then_some(at));
    }
    let nulls = &table.files.null.clone().unwrap_or_else(|| vec![String::new()]);
    let has_sheets = look.samples.iter().any(|sample| sample.is_sheet);
    let text_cells =
        headers.iter().filter(|_| has_sheets).map(|file| text_cells(root, file, table));
    let text_cells = text_cells.collect::<Result<Vec<_>, _>>()?;
    let (is_list, mut has_blank_lines) = (columns.all().len() == 1, false);
    let add = |at: usize, piece: &Piece| {
        let (file, mut rows) = (&headers[at], 0);
        let start = match piece.is_first {
            true => prologue::read((&piece.text, piece.is_last), &file.name, table)
                .ok()
                .flatten()
                .map_or(piece.text.len(), |found| found.bytes),
            false => 0,
        };
        let mut records = Records::new(table.files.dialect(), &piece.text[start..], piece.is_last);
        let fits = |record: &Vec<_>| [file.header.len(), places[at].len()].contains(&record.len());
        for record in records
            .by_ref()
            .filter(fits)
            .filter(|record| !(table.files.has_header() && repeats(record, &file.header)))
        {
            places[at]
                .iter()
                .zip(&record)
                .for_each(|(column, value)| columns.at(*column).add(value, nulls));
            for (field, texts) in
                text_cells.get(at).into_iter().flat_map(|of| of.range(..places[at].len()))
            {
                columns.at(places[at][*field]).has_text_cells |= texts.contains(&*record[*field]);
            }
            rows += 1;
        }
        let mut lines = piece.text[start..].split_inclusive(|byte| *byte == b'\n');
        has_blank_lines |= is_list && lines.any(|line| matches!(line, b"\n" | b"\r\n"));
        Counted { rows, bytes: start + records.position() }
    };
    let sizes: Vec<_> = headers.iter().map(|file| (file.name.as_str(), file.bytes)).collect();
    // No job would notice a text cell or a blank line outside of the sample.
    let depth = if has_sheets || is_list { Depth::AllRows } else { depth };
    let covered = excerpt::read((root, table), &sizes, with_news, depth, add)?;
    if has_blank_lines {
        found.warnings.push(
            "the table has one column, and its blank lines are no rows; if they stand for null, write the file as \
             .ndjson or .parquet, or with another column".to_owned());
    }
    // Delimiters at the end of all lines make no columns.
    while let [_, .., last] = columns.all()
        && covered.is_whole
        && last.name == names::of_position(columns.all().len() - 1)
        && last.values().next().is_none()
    {
        columns.pop();
    }
    Ok(Contents { columns, headers, rows: covered.rows, is_whole: covered.is_whole, has_sheets })
}

/// By field, some texts below the header that may be taken for numbers, if the file is a workbook.
fn text_cells(
    root: &Path,
    file: &FileSpec,
    table: &TableSchema,
) -> Result<BTreeMap<usize, BTreeSet<Vec<u8>>>, Error> {
    if Source::text(root, &file.name, table)?.kind.sheet.is_none() {
        return Ok(BTreeMap::new());
    }
    let path = root.join(&file.name);
    let found = File::open(&path).and_then(|file| workbook::numbers_in_text_cells(file, table));
    let mut found = found.map_err(|error| Error::reading(&path, error))?;
    for (field, texts) in &mut found {
        texts.retain(|text| file.header.get(*field).is_none_or(|name| name.as_bytes() != text));
    }
    Ok(found)
}

/// Whether a record is the header again, as in files that were joined.
fn repeats(record: &[Cow<'_, [u8]>], header: &[String]) -> bool {
    let mut filled = record.iter().zip(header).filter(|(value, _)| !value.is_empty()).peekable();
    filled.peek().is_some()
        && filled.all(|(value, name)| {
            let value = value.strip_prefix("\u{feff}".as_bytes()).unwrap_or(value).trim_ascii();
            // A repeated name has a number behind it.
            matches!(name.as_bytes().strip_prefix(value), Some([] | [b'_', b'0'..=b'9']))
        })
}

/// Whether the files begin with data.
///
/// # Errors
/// If some do, and others have a header.
fn lacks_header(table: &TableSchema, samples: &[Sample]) -> Result<bool, Error> {
    let starts = samples.iter().filter_map(|of| Some((&of.name, begins_with_data(table, of)?)));
    let (without, with): (Vec<_>, Vec<_>) = starts.partition(|(_, is_data)| *is_data);
    match (without.first(), with.first()) {
        (Some((without, _)), Some((with, _))) => Err(Error::BadInput(format!(
            "table {}: {with} begins with a header, and {without} with data: give all files a header, or say \
             which holds in the plan: header = true",
            table.name
        ))),
        (without, _) => Ok(without.is_some()),
    }
}

/// What a value looks like.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Looks {
    Period,
    Number,
    Amount,
    Time,
    Word,
}

impl Looks {
    /// `None` for an empty value.
    fn of(value: &[u8]) -> Option<Self> {
        let value = value.trim_ascii();
        let is_number = |text: &[u8]| {
            text.iter().any(u8::is_ascii_digit)
                && text.iter().all(|byte| b"0123456789+-.,".contains(byte))
        };
        let is_amount = |unit| {
            let mut number = Vec::new();
            !value.iter().all(u8::is_ascii_alphanumeric)
                && unit::remove(value, unit, &mut number)
                && is_number(&number)
        };
        Some(match value {
            [] => return None,
            _ if is_period(value) => Self::Period,
            _ if times::is_time(value) => Self::Time,
            _ if is_number(value) => Self::Number,
            _ if unit::find(value).is_some_and(is_amount) => Self::Amount,
            _ => Self::Word,
        })
    }
}

/// Compares the first record with the next ones in the columns that have no words; `None` if that tells nothing.
/// Periods and days above amounts are names.
fn begins_with_data(table: &TableSchema, sample: &Sample) -> Option<bool> {
    let mut without_header = table.clone();
    without_header.files.header = Some(false);
    let (_, mut records) = sample.records(&without_header)?;
    let first = records.next()?;
    let others = records.filter(|record| record.len() == first.len()).take(COMPARED_RECORDS);
    let others: Vec<_> = others.collect();
    let verdicts = first.iter().enumerate().filter_map(|(field, value)| {
        let own = Looks::of(value)?;
        let below: Vec<_> = others.iter().filter_map(|record| Looks::of(&record[field])).collect();
        match own {
            _ if is_mailbox(value) && others.iter().any(|of| is_mailbox(&of[field])) => Some(true),
            _ if below.contains(&Looks::Word) => None,
            Looks::Word => {
                (!below.is_empty()).then(|| MARKERS.iter().any(|null| null.as_bytes() == &**value))
            }
            Looks::Period if !below.contains(&own) => None,
            Looks::Amount => (!below.is_empty()).then(|| below.contains(&own)),
            Looks::Number if below.contains(&Looks::Amount) && !below.contains(&own) => None,
            Looks::Number => Some(!below.contains(&Looks::Time)),
            Looks::Period | Looks::Time => Some(below.is_empty() || below.contains(&own)),
        }
    });
    verdicts.reduce(|one, other| one && other)
}

fn is_mailbox(value: &[u8]) -> bool {
    let parts = Vec::from_iter(value.trim_ascii().split(|byte| *byte == b'@'));
    matches!(parts[..], [[_, ..], domain] if domain.contains(&b'.') && !domain.contains(&b' '))
}
