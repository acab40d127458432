//! Collects the columns and values of CSV files and sheets, and finds out whether they have a header.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use cortado_engine::TableSchema;
use cortado_engine::csv::{ROW_END, Records};
use cortado_protocol::job::FileSpec;

use super::alone::Alone;
use super::columns::{Column, Columns, Contents};
use super::excerpt::{self, Depth, Piece};
use super::first_line;
use super::witnesses::Place;
use crate::sniff::Look;
use crate::sniff::quotes::Quoting;
use crate::sniff::sample::Findings;
use crate::source::Source;
use crate::text::line_feeds;
use crate::{Error, names, prologue, scan, workbook};

/// Reads the headers of all files, and values of some.
pub(super) fn read(
    root: &Path,
    table: &mut TableSchema,
    look: &Look,
    depth: Depth,
    found: &mut Findings,
) -> Result<Contents, Error> {
    first_line::settle(table, &look.samples, found)?;
    let dialect = table.files.dialect();
    let mut quoting = Quoting::new(dialect);
    let mut contents = collect(root, table, look, depth, &mut quoting)?;
    // A piece from the middle of a file may begin within quotes.
    if contents.is_whole
        && !contents.has_sheets
        && table.files.quote.is_none()
        && table.files.escape.is_none()
    {
        quoting.decide(table, found);
    }
    if table.files.dialect() != dialect {
        contents = collect(root, table, look, depth, &mut Quoting::new(dialect))?;
    }
    let renamed = contents.renamed.iter();
    found.words.extend(renamed.map(|(written, name)| {
        format!("'{written}' is called '{name}', since only its case sets it apart")
    }));
    Ok(contents)
}

fn collect(
    root: &Path,
    table: &TableSchema,
    look: &Look,
    depth: Depth,
    quoting: &mut Quoting,
) -> Result<Contents, Error> {
    let files = scan::headers(root, table, &look.listing.files)?.into_iter();
    let mut headers: Vec<_> = files.map(|file| file.spec).collect();
    let renamed = names::of_other_cases(headers.iter().map(|file| &file.header[..]));
    headers.iter_mut().for_each(|file| names::complete(Arc::make_mut(&mut file.header), &renamed));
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
    let (is_list, mut with_blank_lines) = (columns.all().len() == 1, None);
    // The number of the file that is being read, and its columns by their fields.
    let mut own: Option<(usize, Vec<Column>)> = None;
    let alone = (headers.len() > 1).then(|| Alone::new(table)).transpose()?;
    let mut end_file = |own: Option<(usize, Vec<Column>)>| {
        let Some((at, own)) = own else { return };
        own.iter().zip(&places[at]).for_each(|(own, column)| columns.at(*column).absorb(own));
        for (field, reading, witness) in alone.iter().flat_map(|alone| alone.readings(&own)) {
            columns.at(places[at][field]).alone.entry(reading).or_insert(witness);
        }
    };
    let add = |at: usize, piece: &Piece| {
        let (file, mut rows) = (&headers[at], 0);
        end_file(own.take_if(|(other, _)| *other != at));
        let (_, own) = own.get_or_insert_with(|| {
            (at, file.header[..places[at].len()].iter().map(|name| Column::named(name)).collect())
        });
        let start = match piece.is_first {
            true => prologue::read((&piece.text, piece.is_last), &file.name, table)
                .ok()
                .flatten()
                .map_or(piece.text.len(), |found| found.bytes),
            false => 0,
        };
        quoting.add(&piece.text[..start], (&piece.text[start..], piece.is_last), file.header.len());
        let mut records = Records::new(table.files.dialect(), &piece.text[start..], piece.is_last);
        let fits = |record: &Vec<_>| [file.header.len(), places[at].len()].contains(&record.len());
        let (mut line, mut end) =
            (piece.line.map(|first| first + line_feeds(&piece.text[..start])), start);
        while let Some(record) = records.next() {
            // Blank lines may stand before the record.
            let text = &piece.text[end..start + records.position()];
            with_blank_lines = with_blank_lines.or((is_list && is_blank(text)).then_some(at));
            let blank = text.len() - text.trim_ascii_start().len();
            let place =
                Place { file: at, line: line.map(|line| line + line_feeds(&text[..blank])) };
            (line, end) = (line.map(|line| line + line_feeds(text)), end + text.len());
            if !fits(&record) || table.files.has_header() && repeats(&record, &file.header) {
                continue;
            }
            own.iter_mut().zip(&record).for_each(|(column, value)| column.add(value, nulls, place));
            for (field, texts) in
                text_cells.get(at).into_iter().flat_map(|cells| cells.range(..places[at].len()))
            {
                own[*field].has_text_cells |= texts.contains(&*record[*field]);
            }
            rows += 1;
        }
        let rest = &piece.text[end..start + records.position()];
        with_blank_lines = with_blank_lines.or((is_list && is_blank(rest)).then_some(at));
        (rows, start + records.position())
    };
    let sizes: Vec<_> = headers.iter().map(|file| (file.name.as_str(), file.bytes)).collect();
    // No job would notice a text cell or a blank line outside of the sample.
    let depth = if has_sheets || is_list { Depth::AllRows } else { depth };
    let (rows, is_whole) = excerpt::read((root, table), &sizes, with_news, depth, add)?;
    end_file(own);
    // Delimiters at the end of all lines make no columns.
    while let [_, .., last] = columns.all()
        && is_whole
        && last.name == names::of_position(columns.all().len() - 1)
        && last.values().next().is_none()
    {
        columns.pop();
    }
    Ok(Contents {
        columns,
        headers,
        rows,
        is_whole,
        has_sheets,
        are_sheets: has_sheets && look.samples.iter().all(|sample| sample.is_sheet),
        with_blank_lines,
        renamed,
        structs: Vec::new(),
    })
}

/// By field, some texts below the header that may be taken for other values, if the file is a workbook.
fn text_cells(
    root: &Path,
    file: &FileSpec,
    table: &TableSchema,
) -> Result<BTreeMap<usize, BTreeSet<Vec<u8>>>, Error> {
    if Source::text(root, &file.name, table)?.kind.sheet.is_none() {
        return Ok(BTreeMap::new());
    }
    let path = root.join(&file.name);
    let found = File::open(&path).and_then(|file| workbook::values_in_text_cells(file, table));
    let mut found = found.map_err(|error| Error::reading(&path, error))?;
    for (field, texts) in &mut found {
        texts.retain(|text| file.header.get(*field).is_none_or(|name| name.as_bytes() != text));
    }
    Ok(found)
}

/// Whether a text begins with a blank line.
fn is_blank(text: &[u8]) -> bool {
    matches!(text, [b'\n', ..] | [b'\r', b'\n', ..])
}

/// Whether a record is the header again, as in files that were joined.
fn repeats(record: &[Cow<'_, [u8]>], header: &[String]) -> bool {
    let mut filled = record.iter().zip(header).filter(|(value, _)| !value.is_empty()).peekable();
    filled.peek().is_some()
        && filled.all(|(value, name)| {
            let value = value.trim_ascii();
            // A repeated name has a number behind it.
            matches!(name.as_bytes().strip_prefix(value), Some([] | [b'_', b'0'..=b'9']))
        })
}
