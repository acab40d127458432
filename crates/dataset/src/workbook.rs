//! Converts a sheet of an Excel workbook (.xlsx) to CSV in the dialect of its table. So all that holds for files of
//! CSV holds for sheets: titles above the header, footers, columns that come and go.

mod cells;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, Write};

use calamine::{DataRef, Reader, SheetType, Xlsx, XlsxError};
use cortado_engine::csv::Dialect;
use cortado_engine::{ColumnSchema, TableSchema};

use crate::error::invalid;
use crate::pieces::piped;
use crate::text::is_bool;
use crate::{archive, compressed, foreign, names};

/// Rows whose widest one says how many fields all have. Cells further right have no header.
const FIRST_ROWS: u32 = 100;
/// The size of a sheet.
const ROWS: u32 = 1 << 20;
const COLUMNS: u32 = 1 << 14;

type Workbook = Xlsx<BufReader<File>>;

/// The text of a table's sheet, and its name.
///
/// # Errors
/// If the archive is no workbook, or it is not clear which sheet is meant.
pub(super) fn open(
    file: File,
    table: &TableSchema,
) -> io::Result<(impl Read + Send + use<>, String)> {
    let allowed = compressed::most_bytes(file.metadata()?.len());
    let mut file = check_parts(file, allowed)?;
    file.rewind()?;
    let mut workbook = Workbook::new(file).map_err(damaged)?;
    let sheet = sheet(&mut workbook, table.files.sheet.as_deref())?;
    let (table, name) = (table.clone(), sheet.clone());
    Ok((piped(move |out| convert(&mut workbook, &name, &table, (out, allowed)))?, sheet))
}

/// For each column of a sheet that [`open`] has accepted, some text cells that may be taken for other values.
pub(super) fn values_in_text_cells(
    file: File,
    table: &TableSchema,
) -> io::Result<BTreeMap<usize, BTreeSet<Vec<u8>>>> {
    /// More than titles and headers have.
    const EXAMPLES: usize = 32;
    /// No number with its currency is longer.
    const BYTES: usize = 100;
    let mut workbook = Workbook::new(BufReader::new(file)).map_err(damaged)?;
    let sheet = sheet(&mut workbook, table.files.sheet.as_deref())?;
    let mut cells = workbook.worksheet_cells_reader(&sheet).map_err(damaged)?;
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    while let Some(cell) = cells.next_cell().map_err(damaged)? {
        let text = match cell.get_value() {
            DataRef::SharedString(text) => text.as_bytes(),
            DataRef::String(text) => text.as_bytes(),
            _ => continue,
        };
        let examples = found.entry(cell.get_position().1.min(COLUMNS) as usize).or_default();
        let is_value = text.iter().any(u8::is_ascii_digit) || is_bool(text.trim_ascii());
        if examples.len() < EXAMPLES && text.len() <= BYTES && is_value {
            examples.insert(table.files.dialect().trimmed(text).to_vec());
        }
    }
    Ok(found)
}

/// Checks that an archive is a workbook, and unpacks within the limits. The crate has none.
fn check_parts(file: File, mut allowed: u64) -> io::Result<BufReader<File>> {
    let mut parts = archive::open(file)?;
    let has = |part| parts.index_for_name(part).is_some();
    if has("META-INF/manifest.xml") {
        return Err(foreign::refusal("an OpenDocument file, such as .ods", foreign::SAVE));
    } else if has("xl/workbook.bin") {
        return Err(foreign::refusal("a binary workbook (.xlsb)", foreign::SAVE));
    } else if has("word/document.xml") || has("ppt/presentation.xml") {
        return Err(foreign::refusal(
            "a Word or PowerPoint document",
            "copy its table into a workbook",
        ));
    }
    for index in 0..parts.len() {
        let mut part = parts.by_index(index).map_err(archive::unreadable)?.take(allowed + 1);
        let bytes = io::copy(&mut part, &mut io::sink())
            .map_err(|error| archive::unreadable(error.into()))?;
        allowed = allowed.checked_sub(bytes).ok_or_else(|| compressed::too_much("zip"))?;
    }
    Ok(parts.into_inner())
}

fn damaged(error: XlsxError) -> io::Error {
    invalid(format!("the workbook is damaged ({error}): save it again"))
}

/// The sheet that is said, or the only one with data.
fn sheet(workbook: &mut Workbook, said: Option<&str>) -> io::Result<String> {
    let all = workbook.sheets_metadata().iter().filter(|sheet| sheet.typ == SheetType::WorkSheet);
    let all: Vec<_> = all.map(|sheet| sheet.name.clone()).collect();
    if let Some(said) = said {
        let found = all.iter().find(|name| name.to_lowercase() == said.to_lowercase());
        return found.cloned().ok_or_else(|| {
            invalid(format!("there is no sheet '{said}'; the workbook has: {}", all.join(", ")))
        });
    }
    let mut with_data = Vec::new();
    for name in &all {
        if width(workbook, name, 0)? > 0 {
            with_data.push(name.clone());
        }
    }
    match &with_data[..] {
        [first, _, ..] => Err(invalid(format!(
            "several sheets have data: {}; say which in the plan: sheet = {}",
            with_data.join(", "),
            toml::Value::from(first.as_str())
        ))),
        [only] => Ok(only.clone()),
        [] => all.first().cloned().ok_or_else(|| invalid("the workbook has no sheet")),
    }
}

/// The number of columns up to the last one with a value, in the first row that has one and so many more.
fn width(workbook: &mut Workbook, sheet: &str, more: u32) -> io::Result<u32> {
    let mut cells = workbook.worksheet_cells_reader(sheet).map_err(damaged)?;
    let (mut width, mut first) = (0, None);
    while let Some(cell) = cells.next_cell().map_err(damaged)? {
        let (row, column) = cell.get_position();
        if *cell.get_value() == DataRef::Empty {
            continue;
        }
        if row > first.get_or_insert(row).saturating_add(more) {
            break;
        }
        width = width.max(column.saturating_add(1));
    }
    Ok(width.min(COLUMNS))
}

fn convert(
    workbook: &mut Workbook,
    sheet: &str,
    table: &TableSchema,
    (out, allowed): (&mut dyn Write, u64),
) -> io::Result<()> {
    let skip = table.files.skip.unwrap_or(0) as u32;
    let width = width(workbook, sheet, FIRST_ROWS + skip)?;
    let dialect = table.files.dialect();
    let mut rows = Rows { out, allowed, dialect, width, line: Vec::new(), next: (0, 0) };
    // The plan's column that each column of the sheet holds, as far as its header has shown.
    let mut columns: Vec<Option<&ColumnSchema>> = vec![None; width as usize];
    // Types that were guessed from the cells must not change what the cells give.
    let is_discovered = table.files.is_discovered();
    if !table.files.has_header() && is_discovered {
        for (at, own) in columns.iter_mut().enumerate() {
            *own = table.columns.iter().find(|column| column.name == names::of_position(at));
        }
    } else if !table.files.has_header() {
        columns.iter_mut().zip(&table.columns).for_each(|(own, column)| *own = Some(column));
    }
    let (mut has_gaps, point) = (false, char::from(table.files.decimal_separator.unwrap_or(b'.')));
    let mut cells = workbook.worksheet_cells_reader(sheet).map_err(damaged)?;
    while let Some((cell, style)) = cells.next_cell_with_style_id().map_err(damaged)? {
        let place = cell.get_position();
        let Some(column) = columns.get_mut(place.1 as usize) else { continue };
        let format = cells.styles().get(style).and_then(|style| style.number_format.as_ref());
        let format = format.map_or("", |format| &format.format_code);
        let wanted = column.filter(|_| !is_discovered);
        let text = cells::text(cell.get_value(), (format, point), wanted, &table.files);
        let Some(text) = text else {
            has_gaps |= column.is_some();
            continue;
        };
        if column.is_none() && place.0 <= FIRST_ROWS + skip {
            *column = table.columns.iter().find(|column| column.is_called(&text));
        }
        rows.put(place, &text)?;
    }
    rows.end_row()?;
    drop(cells);
    if has_gaps { check_formulas(workbook, sheet, &columns) } else { Ok(()) }
}

/// Refuses formulas in needed columns whose values were never computed. Libraries write such workbooks.
fn check_formulas(
    workbook: &mut Workbook,
    sheet: &str,
    columns: &[Option<&ColumnSchema>],
) -> io::Result<()> {
    let mut cells = workbook.worksheet_cells_reader(sheet).map_err(damaged)?;
    while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(damaged)? {
        if let Some(Some(column)) = columns.get(cell.pos.1 as usize)
            && cell.formula.is_some()
            && cell.value == DataRef::Empty
        {
            return Err(invalid(format!(
                "row {}: column '{}' has a formula without a value: open the workbook in a spreadsheet, and save it",
                u64::from(cell.pos.0) + 1,
                column.name
            )));
        }
    }
    Ok(())
}

/// Writes cells as lines of CSV. An empty row is a blank line, so that lines have the numbers of rows.
struct Rows<'o> {
    out: &'o mut dyn Write,
    /// Bytes that may still be written. Many cells can share one long text.
    allowed: u64,
    dialect: Dialect,
    width: u32,
    line: Vec<u8>,
    /// The row that is open, and its first column that can take a cell.
    next: (u32, u32),
}

impl Rows<'_> {
    fn put(&mut self, (row, column): (u32, u32), text: &str) -> io::Result<()> {
        if (row, column) < self.next || row >= ROWS {
            return Err(invalid("the cells of the workbook are out of order: save it again"));
        }
        while self.next.0 < row {
            self.end_row()?;
        }
        let bytes = text.len() as u64 + if self.next.1 == 0 { self.width.into() } else { 0 };
        self.allowed =
            self.allowed.checked_sub(bytes).ok_or_else(|| compressed::too_much("zip"))?;
        self.move_to(column);
        self.next.1 = column + 1;
        let quote = self
            .dialect
            .quote
            .ok_or_else(|| invalid("quote = \"\" has no meaning for a workbook"))?;
        self.line.push(quote);
        for byte in text.bytes() {
            if byte == quote || Some(byte) == self.dialect.escape {
                self.line.push(byte);
            }
            self.line.push(byte);
        }
        self.line.push(quote);
        Ok(())
    }

    /// Adds the delimiters before a column.
    fn move_to(&mut self, column: u32) {
        let delimiters = column - self.next.1.saturating_sub(1);
        self.line.extend(std::iter::repeat_n(self.dialect.delimiter, delimiters as usize));
    }

    fn end_row(&mut self) -> io::Result<()> {
        if self.next.1 > 0 {
            self.move_to(self.width - 1);
        }
        self.line.push(b'\n');
        self.out.write_all(&self.line)?;
        self.line.clear();
        self.next = (self.next.0 + 1, 0);
        Ok(())
    }
}
