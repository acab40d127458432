//! What a table says about its files: dialect, encoding, spelling of numbers and nulls. The plan's
//! author says it in `[tables.NAME]`; what the client found out itself stands in `[sniffed.NAME]`, and what was
//! given with the command (`cortado run --read`) in `[given.NAME]`.
//!
//! Nodes read CSV. Clients convert the other formats ([`crate::columns`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use cortado_protocol::Rules;
use cortado_types::number::Spelling;

use super::document::{PlanError, Table, Value};
use crate::csv::Dialect;

/// Most words for null.
const NULL_WORDS: usize = 64;
/// Most lines before the header, or behind the rows.
const SKIPPED: u64 = 10_000;

/// The keys of a table that describe its files.
pub(super) const KEYS: [&str; 16] = [
    "format",
    "delimiter",
    "quote",
    "escape",
    "comment",
    "skip",
    "header",
    "encoding",
    "decimal_separator",
    "thousands_separator",
    "null",
    "trim",
    "compression",
    "footer",
    "sheet",
    "units",
];

/// Keys that have a meaning only in files of CSV.
const ONLY_CSV: [&str; 9] = [
    "delimiter",
    "quote",
    "escape",
    "comment",
    "skip",
    "sheet",
    "header",
    "decimal_separator",
    "thousands_separator",
];

/// Keys that have no meaning in Parquet files.
const ONLY_TEXT: [&str; 3] = ["encoding", "compression", "footer"];

/// What the text or the bytes of a file are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// CSV and what is like it.
    #[default]
    Csv,
    /// A JSON object in each line.
    Ndjson,
    /// Apache Parquet.
    Parquet,
}

impl Format {
    /// All, with their names in plans and for people.
    const ALL: [(&str, &str, Self); 3] = [
        ("csv", "CSV", Self::Csv),
        ("ndjson", "NDJSON", Self::Ndjson),
        ("parquet", "Parquet", Self::Parquet),
    ];

    /// Its name in plans.
    #[must_use]
    pub fn key(self) -> &'static str {
        Self::ALL[self as usize].0
    }

    /// Its name for people.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

/// How the bytes of a file are packed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// Not at all.
    None,
    /// RFC 1952.
    Gzip,
    /// RFC 8878.
    Zstd,
    /// bzip2.
    Bzip2,
    /// The `.xz` format.
    Xz,
}

impl Compression {
    /// All, with their names in plans.
    pub const ALL: [(&str, Self); 5] = [
        ("none", Self::None),
        ("gzip", Self::Gzip),
        ("zstd", Self::Zstd),
        ("bzip2", Self::Bzip2),
        ("xz", Self::Xz),
    ];

    /// Its name in plans.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::ALL.iter().find(|(_, other)| *other == self).map_or("none", |(name, _)| name)
    }
}

/// A version of the way in which clients turn files into batches. Nodes read the batches of all versions alike, but a job
/// that continues must get the bytes that it got before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Conversion {
    /// That of plans that name no other.
    #[default]
    V1,
    /// It drops byte-order marks at the starts of lines, ends a line between objects of JSON, and reads W3C logs. A cell
    /// keeps the time that its format hides.
    V2,
}

impl Conversion {
    /// Whether it is [`Conversion::V1`].
    #[must_use]
    pub fn is_first(&self) -> bool {
        *self == Self::V1
    }
}

/// The names of columns that only their case tells from others, by their spellings in headers.
pub type Renamed = BTreeMap<String, String>;

/// Whether a number is like `1.250`.
pub(crate) fn may_have_thousands(number: &[u8]) -> bool {
    let number = number.strip_prefix(b"-").unwrap_or(number);
    matches!(number, [b'1'..=b'9', rest @ .., b'.', _, _, _] if rest.len() <= 2)
}

/// What a table says about its files. `None`: nothing is said, and the default holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileOptions {
    /// The format; CSV.
    pub format: Option<Format>,
    /// The byte between fields; a comma.
    pub delimiter: Option<u8>,
    /// The byte around quoted fields, or that there is none; a double quote.
    pub quote: Option<Option<u8>>,
    /// The byte that takes the meaning from the next one; none.
    pub escape: Option<u8>,
    /// The first byte of lines that are no records; none.
    pub comment: Option<u8>,
    /// Lines before the header; none.
    pub skip: Option<u64>,
    /// Whether the first record names the columns; it does.
    pub header: Option<bool>,
    /// The label of an encoding (WHATWG); UTF-8.
    pub encoding: Option<String>,
    /// The byte before fractional digits; a point.
    pub decimal_separator: Option<u8>,
    /// What stands between groups of three digits; nothing.
    pub thousands_separator: Option<char>,
    /// The texts that mean null; only the empty one.
    pub null: Option<Vec<String>>,
    /// Whether blanks around values do not count; they do.
    pub trim: Option<bool>,
    /// How the files are packed; each file's first bytes tell it.
    pub compression: Option<Compression>,
    /// Lines at the end of each file that are no data; none.
    pub footer: Option<u64>,
    /// The sheet of a workbook; the only one with data.
    pub sheet: Option<String>,
    /// The currency or percent sign that stands beside the numbers of a column, by its name; none.
    pub units: Vec<(String, String)>,
    /// The rules of the job that reads the files.
    pub rules: Rules,
    /// How the client of that job turns them into batches.
    pub conversion: Conversion,
    /// The names that it gives some fields.
    pub renamed: Renamed,
    /// The names of all columns, needed or not, if they were found in the files and no plan lists them.
    pub discovered: Option<Arc<[String]>>,
    /// Whether only some rows were seen for these options and the types. A row that may contradict them fails the job.
    pub is_sampled: bool,
    /// Whether a malformed row fails the job, and is not only rejected.
    pub is_strict: bool,
}

impl FileOptions {
    /// The bytes with a meaning.
    #[must_use]
    pub fn dialect(&self) -> Dialect {
        if self.is_converted() {
            return Dialect { trim: self.trims(), ..Dialect::CONVERTED };
        }
        let usual = Dialect::default();
        Dialect {
            delimiter: self.delimiter.unwrap_or(usual.delimiter),
            quote: self.quote.unwrap_or(usual.quote),
            escape: self.escape,
            comment: self.comment,
            trim: self.trims(),
            strict: self.rules.checks_files(),
            ..usual
        }
    }

    /// Whether the columns were found in the files. Then every field has a name of its own: `column0` without a
    /// header, and `a_1` for the second `a`.
    #[must_use]
    pub fn is_discovered(&self) -> bool {
        self.discovered.is_some()
    }

    /// Whether clients send the files as [columns](crate::columns).
    #[must_use]
    pub fn sends_columns(&self) -> bool {
        self.is_converted() && self.rules.sends_columns()
    }

    /// Whether clients convert the files, to columns or to CSV.
    #[must_use]
    pub fn is_converted(&self) -> bool {
        self.format.unwrap_or_default() != Format::Csv
    }

    /// Whether the files are CSV as their writers left it, and the job's rules check such files.
    #[must_use]
    pub fn checks_csv(&self) -> bool {
        self.rules.checks_files() && !self.is_converted()
    }

    /// Whether the client makes [`Conversion::V2`], as it does for all jobs from rules 4 on.
    #[must_use]
    pub fn tidies(&self) -> bool {
        self.rules >= Rules::V4 || !self.conversion.is_first()
    }

    /// Whether a blank line is a null in a file of one column. For SQL it is, if the empty text is said to be null.
    #[must_use]
    pub fn has_null_lines(&self) -> bool {
        let is_said = self.null.iter().flatten().any(String::is_empty);
        is_said && self.is_discovered() && !self.is_converted() && self.rules >= Rules::V4
    }

    /// Whether anything is said that has a meaning only in files of CSV.
    #[must_use]
    pub fn says_csv(&self) -> bool {
        let separators = self.decimal_separator.is_some() || self.thousands_separator.is_some();
        let bytes = [self.delimiter, self.escape, self.comment, self.quote.map(|_| 0)];
        separators
            || self.skip.is_some()
            || self.header.is_some()
            || bytes.iter().any(Option::is_some)
    }

    /// Whether the first record names the columns.
    #[must_use]
    pub fn has_header(&self) -> bool {
        self.header.unwrap_or(true)
    }

    /// Whether blanks around values do not count.
    #[must_use]
    pub fn trims(&self) -> bool {
        self.trim.unwrap_or(false)
    }

    /// How numbers are written.
    pub fn spelling(&self) -> Spelling {
        Spelling {
            decimal: self.decimal_separator.unwrap_or(b'.'),
            thousands: self.thousands_separator,
            is_lenient: self.rules.checks_files(),
            has_dash: self.rules >= Rules::V4,
        }
    }

    /// The unit of a column; `None` if it has none.
    #[must_use]
    pub fn unit_of(&self, column: &str) -> Option<&str> {
        let said = self.units.iter().rfind(|(name, _)| name == column);
        said.map(|(_, unit)| unit.as_str()).filter(|unit| !unit.is_empty())
    }

    /// Whether a whole number is one like `1.000`, and nothing says what its point means.
    #[must_use]
    pub fn doubts(&self, number: &[u8]) -> bool {
        number.ends_with(b".000") && may_have_thousands(number) && self.is_point_open()
    }

    /// Whether any number like `1.250` is in doubt: semicolons are the delimiter where the point stands between thousands.
    /// SQL judges all such numbers before.
    #[must_use]
    pub fn doubts_points(&self) -> bool {
        let is_plan = self.rules >= Rules::V4 && !self.is_discovered();
        is_plan && self.delimiter == Some(b';') && self.is_point_open()
    }

    fn is_point_open(&self) -> bool {
        self.decimal_separator.is_none() && self.thousands_separator.is_none() && self.checks_csv()
    }

    /// A key that is said, and that nodes with older rules do not know.
    pub fn key_of_rules_2(&self) -> Option<&'static str> {
        let said = [
            ("footer", self.footer.is_some()),
            ("sheet", self.sheet.is_some()),
            ("units", !self.units.is_empty()),
        ];
        said.into_iter().find(|(_, is_said)| *is_said).map(|(key, _)| key)
    }

    /// Reads the keys of a table. What is `given` overrules them, and they overrule what was `sniffed`.
    pub(super) fn parse(
        table: &Table<'_>,
        sniffed: Option<&Table<'_>>,
        given: Option<&Table<'_>>,
    ) -> Result<Self, PlanError> {
        let mut options = Self::default();
        for section in [sniffed, given].into_iter().flatten() {
            section.only(&KEYS)?;
        }
        for section in [sniffed, Some(table), given].into_iter().flatten() {
            options.read(section)?;
        }
        for section in [Some(table), given].into_iter().flatten() {
            options.check(section)?;
        }
        Ok(options)
    }

    fn read(&mut self, table: &Table<'_>) -> Result<(), PlanError> {
        for (key, value) in table.entries() {
            match key.text.as_str() {
                "format" => self.format = Some(format(value)?),
                "delimiter" => self.delimiter = Some(byte(value)?),
                "quote" if value.text()?.text.is_empty() => self.quote = Some(None),
                "quote" => self.quote = Some(Some(byte(value)?)),
                "escape" => self.escape = Some(byte(value)?),
                "comment" => self.comment = Some(byte(value)?),
                "skip" => self.skip = Some(skipped(value)?),
                "header" => self.header = Some(value.truth()?),
                "encoding" => self.encoding = Some(value.text()?.text),
                "decimal_separator" => self.decimal_separator = Some(decimal_separator(value)?),
                "thousands_separator" => self.thousands_separator = thousands_separator(value)?,
                "null" => self.null = Some(null_words(value)?),
                "trim" => self.trim = Some(value.truth()?),
                "compression" => self.compression = Some(compression(value)?),
                "footer" => self.footer = Some(skipped(value)?),
                "sheet" => self.sheet = Some(value.text()?.text),
                "units" => {
                    for (column, value) in value.table()?.entries() {
                        self.units.push((column.text.clone(), unit(value)?));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Refuses one byte with two meanings, and keys without one.
    fn check(&mut self, table: &Table<'_>) -> Result<(), PlanError> {
        let format = self.format.unwrap_or_default();
        for (key, value) in table.entries() {
            let of_text = format == Format::Parquet && ONLY_TEXT.contains(&&*key.text);
            if of_text || (format != Format::Csv && ONLY_CSV.contains(&&*key.text)) {
                let (key, name) = (&key.text, format.name());
                return Err(value.error(format!("'{key}' has no meaning for files of {name}")));
            }
        }
        let dialect = self.dialect();
        if self.escape == dialect.quote {
            // A doubled quote is what is meant.
            self.escape = None;
        }
        let decimal = self.decimal_separator.unwrap_or(b'.');
        let meanings = [
            ("delimiter", Some(dialect.delimiter)),
            ("quote", dialect.quote),
            ("escape", self.escape),
            ("comment", self.comment),
        ];
        for (at, (name, byte)) in meanings.iter().enumerate() {
            let twice = meanings[..at].iter().find(|(_, other)| byte.is_some() && other == byte);
            if let Some((other, _)) = twice {
                return Err(table.error(format!("'{name}' and '{other}' are the same character")));
            }
        }
        if self.thousands_separator == Some(char::from(decimal)) {
            let message = "'decimal_separator' and 'thousands_separator' are the same character";
            return Err(table.error(message));
        }
        Ok(())
    }
}

fn format(value: &Value<'_>) -> Result<Format, PlanError> {
    let text = value.text()?.text;
    let known = Format::ALL.iter().find(|(key, ..)| *key == text);
    known.map(|(.., format)| *format).ok_or_else(|| {
        value.error(format!("'{text}' can't be read; expected csv, ndjson or parquet. Workbooks and zip archives need no format"))
    })
}

/// One ASCII character that can have a meaning.
fn byte(value: &Value<'_>) -> Result<u8, PlanError> {
    let text = value.text()?.text;
    match text.as_bytes() {
        [byte] if byte.is_ascii() && !byte.is_ascii_alphanumeric() && !b"\n\r\0".contains(byte) => {
            Ok(*byte)
        }
        _ => Err(value.error(format!(
            "'{text}' can't be used here; expected one ASCII character that is no letter, digit or line \
             end, such as \";\" or \"\\t\""
        ))),
    }
}

fn skipped(value: &Value<'_>) -> Result<u64, PlanError> {
    let lines = value.whole()?;
    if lines > SKIPPED {
        return Err(value.error(format!("at most {SKIPPED} lines can be skipped")));
    }
    Ok(lines)
}

pub(super) fn decimal_separator(value: &Value<'_>) -> Result<u8, PlanError> {
    let text = value.text()?.text;
    match text.as_bytes() {
        [byte @ (b'.' | b',')] => Ok(*byte),
        _ => Err(value.error(format!("'{text}' can't separate decimals; expected \".\" or \",\""))),
    }
}

pub(super) fn thousands_separator(value: &Value<'_>) -> Result<Option<char>, PlanError> {
    let text = value.text()?.text;
    let mut characters = text.chars();
    match (characters.next(), characters.next()) {
        (None, _) => Ok(None),
        (Some(one), None) if !one.is_alphanumeric() && !"+-\n\r\0\"".contains(one) => Ok(Some(one)),
        _ => Err(value.error(format!(
            "'{text}' can't separate thousands; expected one character such as \".\", \",\", \" \" or \"'\""
        ))),
    }
}

fn unit(value: &Value<'_>) -> Result<String, PlanError> {
    let text = value.text()?.text;
    if text.contains(|c: char| c.is_ascii_digit() || "+-()".contains(c)) {
        return Err(value
            .error(format!("'{text}' is no unit; expected for example \"$\", \"EUR\" or \"%\"")));
    }
    Ok(text)
}

pub(super) fn null_words(value: &Value<'_>) -> Result<Vec<String>, PlanError> {
    let words: Vec<_> = value.texts()?.into_iter().map(|word| word.text).collect();
    if words.len() > NULL_WORDS {
        return Err(value.error(format!("a table has at most {NULL_WORDS} words for null")));
    }
    Ok(words)
}

fn compression(value: &Value<'_>) -> Result<Compression, PlanError> {
    let text = value.text()?.text;
    let known = Compression::ALL.iter().find(|(name, _)| *name == text);
    known.map(|(_, compression)| *compression).ok_or_else(|| {
        let names: Vec<_> = Compression::ALL.iter().map(|(name, _)| *name).collect();
        value.error(format!("'{text}' is no compression; expected one of: {}", names.join(", ")))
    })
}
