//! Output of commands: tables for people, JSON for programs. Data goes to standard output,
//! everything else to standard error. All that may reach a terminal passes through [`escaped`].

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::path::Path;

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use cortado_engine::Receipt;
pub(super) use cortado_report::grouped;
use cortado_report::{Content, escaped, escaped_inline};
use serde::Serialize;
use serde_json::Value;

use crate::Error;

/// Bytes of a file that are read at once.
const PART_BYTES: u64 = 64 << 10;

/// How a command prints.
#[derive(Clone, Copy, Debug)]
pub(super) struct Output {
    /// Whether to print JSON instead of text.
    pub(super) json: bool,
}

impl Output {
    /// Prints raw data to standard output: byte for byte, except on a terminal.
    pub(super) fn bytes(self, bytes: &[u8]) -> Result<(), Error> {
        if io::stdout().is_terminal() {
            return write_out(escaped(&String::from_utf8_lossy(bytes)).as_bytes());
        }
        write_out(bytes)
    }

    /// Prints a line to standard output.
    pub(super) fn line(self, text: &str) -> Result<(), Error> {
        write_out(format!("{}\n", escaped(text)).as_bytes())
    }

    /// Prints a line to standard output, or to standard error where the output is only data.
    pub(super) fn or_note(self, only_data: bool, text: &str) -> Result<(), Error> {
        if only_data {
            note(text);
            return Ok(());
        }
        self.line(text)
    }

    /// Prints the content of a file to standard output.
    pub(super) fn file(self, path: &Path) -> Result<(), Error> {
        let failed = |source| Error::io("read", path, source);
        let mut file = BufReader::new(File::open(path).map_err(failed)?);
        let mut part = Vec::new();
        loop {
            part.clear();
            (&mut file).take(PART_BYTES).read_to_end(&mut part).map_err(failed)?;
            // A part that ends with its line cuts no character in two.
            (&mut file).take(PART_BYTES).read_until(b'\n', &mut part).map_err(failed)?;
            if part.is_empty() {
                return Ok(());
            }
            self.bytes(&part)?;
        }
    }

    /// Prints a value as JSON, on one line.
    pub(super) fn value<T: Serialize>(self, value: &T) -> Result<(), Error> {
        self.line(&serde_json::to_string(value).expect("reports serialize to memory"))
    }

    /// Prints a row as JSON, on one line. For people, long lists and texts are shortened.
    pub(super) fn row(self, row: Content) -> Result<(), Error> {
        let row = match row {
            Content::Fields(fields) => Value::Object(fields),
            Content::Verbatim(json) => return self.line(&json),
        };
        let whole = self.json || !io::stdout().is_terminal();
        self.value(&if whole { row } else { shortened(&row) })
    }

    /// Prints the value as JSON, or as the text that `text` makes of it.
    pub(super) fn show<T: Serialize>(
        self,
        value: &T,
        text: impl FnOnce(&T) -> String,
    ) -> Result<(), Error> {
        if self.json { self.pretty(value) } else { self.line(text(value).trim_end()) }
    }

    /// Prints a value as JSON, on several lines.
    pub(super) fn pretty<T: Serialize>(self, value: &T) -> Result<(), Error> {
        self.line(&serde_json::to_string_pretty(value).expect("reports serialize to memory"))
    }
}

fn write_out(bytes: &[u8]) -> Result<(), Error> {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(bytes).and_then(|()| stdout.flush()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Err(Error::BrokenPipe),
        Err(error) => Err(Error::io("write", "standard output".as_ref(), error)),
    }
}

/// Items of a list that are shown on a terminal, if it has more than one further.
const ITEMS: usize = 2;
/// The same for the characters of a text.
const CHARACTERS: usize = 1_000;

/// The value with the beginnings of long lists and texts, and with how much follows.
fn shortened(value: &Value) -> Value {
    match value {
        Value::Array(items) if items.len() > ITEMS + 1 => {
            let more = format!("… {} more", grouped((items.len() - ITEMS) as u64));
            items[..ITEMS].iter().map(shortened).chain([more.into()]).collect()
        }
        Value::Array(items) => items.iter().map(shortened).collect(),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| (name.clone(), shortened(value)));
            Value::Object(fields.collect())
        }
        Value::String(text) => match text.char_indices().nth(CHARACTERS) {
            Some((end, _)) => {
                let more = grouped(text[end..].chars().count() as u64);
                format!("{}… {more} more characters", &text[..end]).into()
            }
            None => value.clone(),
        },
        other => other.clone(),
    }
}

/// Prints a line to standard error; a closed standard error does not stop the command.
pub(super) fn note(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", escaped(text));
}

/// Prints a warning to standard error.
pub(super) fn warn(text: &str) {
    note(&format!("warning: {text}"));
}

/// Says how many texts a spreadsheet would run as formulas, or that these `were_defused`.
pub(super) fn formulas(counts: &str, were_defused: bool) {
    if were_defused {
        note(&format!(
            "texts got an apostrophe ({counts}); the receipt names the bytes without them"
        ));
    } else {
        warn(&format!(
            "a spreadsheet would run some texts as formulas ({counts}); --spreadsheet writes them with an apostrophe"
        ));
    }
}

/// Prints the reason for the end of the command to standard error.
pub(super) fn error(text: &str) {
    let mut stderr = io::stderr().lock();
    let colour = stderr.is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|v| v.is_empty());
    let prefix = if colour { "\u{1b}[1;31merror\u{1b}[0m:" } else { "error:" };
    let _ = writeln!(stderr, "{prefix} {}", escaped(text));
}

/// Prints each write as a [`note`]: the libraries' log writes a line at a time.
pub(super) struct Notes;

impl Write for Notes {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        note(String::from_utf8_lossy(line).trim_end());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A path, quoted for a shell.
pub(super) fn quoted(path: &std::path::Path) -> String {
    let text = path.display().to_string();
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"/._-+:=@%".contains(&b);
    if !text.is_empty() && text.bytes().all(plain) {
        text
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}

/// A table with a header but without rules: readable in 60 columns, and easy to process with other
/// tools. The columns in `right` hold numbers and are aligned to the right.
pub(super) fn table(header: &[&str], right: &[usize], rows: Vec<Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    if let Some(width) = width() {
        table.set_content_arrangement(ContentArrangement::Dynamic);
        table.set_width(width);
    }
    table.set_header(header.iter().map(|name| escaped_inline(name)));
    for row in rows {
        table.add_row(row.iter().map(|cell| escaped_inline(cell)));
    }
    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, 2));
        if right.contains(&index) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table.lines().map(|line| line.trim_end().to_owned()).collect::<Vec<_>>().join("\n")
}

/// A table of files, each with its name, its rows and its size.
pub(super) fn files_table<'f>(files: impl Iterator<Item = (&'f str, u64, u64)>) -> String {
    let rows = files.map(|(name, rows, size)| vec![name.to_owned(), grouped(rows), bytes(size)]);
    table(&["FILE", "ROWS", "SIZE"], &[1, 2], rows.collect())
}

/// A line of text, broken between words where it is longer than the terminal is wide.
pub(super) fn fit(line: &str) -> String {
    width().map_or_else(|| line.to_owned(), |width| broken(line, width.into()))
}

fn broken(line: &str, width: usize) -> String {
    let (mut text, mut column) = (String::with_capacity(line.len() + 8), 0);
    for word in line.split(' ') {
        let len = word.chars().count();
        let (space, start) = match column {
            0 => ("", 0),
            _ if column + 1 + len > width => ("\n  ", 2),
            _ => (" ", column + 1),
        };
        text.push_str(space);
        text.push_str(word);
        column = start + len;
    }
    text
}

/// The terminal's width; `None` if standard output is not a terminal, where lines are not broken.
fn width() -> Option<u16> {
    let stdout = io::stdout();
    if !stdout.is_terminal() {
        return None;
    }
    let size = rustix::termios::tcgetwinsize(&stdout).ok()?;
    (size.ws_col > 0).then_some(size.ws_col)
}

/// A number of bytes in a readable unit.
pub(super) fn bytes(number: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut value = number as f64;
    let mut unit = 0;
    while value >= 1024.0 && unit + 1 < UNITS.len() {
        value /= 1024.0;
        unit += 1;
    }
    if unit == 0 { format!("{number} B") } else { format!("{value:.1} {}", UNITS[unit]) }
}

/// `1 row`, `1,200 rows`.
pub(super) fn row_count(rows: u64) -> String {
    if rows == 1 { "1 row".to_owned() } else { format!("{} rows", grouped(rows)) }
}

/// A receipt's sentence for people. The receipt itself has no singular, because its bytes are stored and compared.
pub(super) fn receipt_line(receipt: &Receipt) -> String {
    receipt.sentence().replacen(": 1 rows,", ": 1 row,", 1)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn printed_paths_can_be_pasted_into_a_shell() {
        assert_eq!(quoted("data/x-1.csv".as_ref()), "data/x-1.csv");
        assert_eq!(quoted("it's here".as_ref()), "'it'\\''s here'");
    }

    #[test]
    fn numbers_are_readable() {
        let all: Vec<String> = [0, 999, 1_000, 1_240_000].map(grouped).into();
        assert_eq!(all, ["0", "999", "1,000", "1,240,000"]);
        assert_eq!([bytes(17), bytes(1 << 20)], ["17 B", "1.0 MiB"]);
    }

    #[test]
    fn a_row_with_thousands_of_events_is_readable_on_a_terminal() {
        let ids: Vec<_> = (0..5_000).map(|id| id.to_string()).collect();
        let raw = "é".repeat(3_100);
        let row =
            json!({ "total": 5_000, "event_ids": ids, "few": [1, 2, 3], "by": { "raw": raw } });
        let raw = format!("{}… 2,100 more characters", "é".repeat(1_000));
        let ids = ["0", "1", "… 4,998 more"];
        let short =
            json!({ "total": 5_000, "event_ids": ids, "few": [1, 2, 3], "by": { "raw": raw } });
        assert_eq!(shortened(&row), short);
    }

    #[test]
    fn long_lines_are_broken_between_words() {
        assert_eq!(broken("one two three four", 9), "one two\n  three\n  four");
        assert_eq!(broken("a much-too-long-word b", 6), "a\n  much-too-long-word\n  b");
        assert_eq!(broken("it fits", 7), "it fits");
    }

    #[test]
    fn a_table_has_no_lines_and_no_trailing_space() {
        let rows = vec![vec!["node-1".into(), "7".into()], vec!["n".into(), "12".into()]];
        let text = table(&["NODE", "JOBS"], &[1], rows);
        assert_eq!(text, "NODE    JOBS\nnode-1     7\nn         12");
    }

    #[test]
    fn a_line_feed_in_a_cell_starts_no_line() {
        let text = table(&["A", "B"], &[], vec![vec!["x\ny".into(), "1".into()]]);
        assert_eq!(text, "A         B\nx\\u000ay  1");
    }
}
