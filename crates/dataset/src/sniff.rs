//! Finds out what a plan does not say about its files, from the first bytes of each: their format, what
//! separates fields, and how numbers are written. It chooses only what the files leave no doubt about; two
//! readings of the same files are an error.

mod columns;
mod delimiter;
mod dialect;
pub(crate) mod quotes;
pub(crate) mod sample;
pub(crate) mod separators;
mod titles;
mod total;
mod units;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cortado_engine::sql::Doubted;
use cortado_engine::{Compression, Format, Plan, TableSchema};
use encoding_rs::UTF_8;

use self::sample::{Findings, Sample};
use super::encoding;
use super::listing::{Listing, some_of};
use super::scan::{self, Scanned};
use super::source::{Kind, Source};
use super::tidy::Form;
use crate::Error;

/// Most files of a table that are looked at; the headers of all are checked.
const MOST_FILES: usize = 64;
/// Most bytes of a table's packed files that are read for their last rows.
const TAIL_BYTES: u64 = 4 << 20;

/// What the client found out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sniffed {
    /// A section for each table with what its plan does not say, to be appended to the plan's text;
    /// empty if the defaults hold.
    pub options: String,
    /// A line that says what the files are taken for.
    pub note: String,
}

impl Sniffed {
    /// The text of the job's plan: that of the plan which was looked at, and what was found out.
    #[must_use]
    pub fn complete(&self, plan: &str) -> String {
        if self.options.is_empty() {
            plan.to_owned()
        } else {
            format!("{}\n{}", plan.trim_end(), self.options)
        }
    }

    /// Whether the text of a job's plan is what [`Sniffed::complete`] has made of a plan, whatever was found out.
    #[must_use]
    pub fn is_completion(of_job: &str, plan: &str) -> bool {
        let added = of_job.strip_prefix(plan.trim_end()).map(toml::from_str::<toml::Table>);
        added.is_some_and(|added| added.is_ok_and(|added| added.keys().all(|key| key == "sniffed")))
    }
}

/// Looks at the files of each table below `root`.
///
/// # Errors
/// [`Error::BadInput`] or [`Error::Io`] if a file can't be read, or if it can be read in two ways.
pub fn sniff(root: &Path, plan: &Plan) -> Result<Sniffed, Error> {
    let mut sniffed = Sniffed::default();
    // The tables that are taken for the same, in the order of the first of them.
    let mut told: BTreeMap<(&str, String), Vec<&str>> = BTreeMap::new();
    for table in plan.tables() {
        let (format, Findings { keys, words, doubts }) = of_table(root, table.clone())?;
        // A plan reads all its columns.
        let is_read = |name: &String| table.columns.iter().any(|column| column.is_called(name));
        let mut doubts = doubts.into_iter();
        if let Some(doubt) = doubts
            .find(|doubt| !matches!(&doubt.about, Doubted::Renamed(_, other) if is_read(other)))
        {
            return Err(Error::BadInput(format!("table {}: {}", table.name, doubt.message)));
        }
        if !keys.is_empty() {
            let lines: String =
                keys.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
            sniffed.options.push_str(&format!(
                "\n[sniffed.{}]\n{lines}",
                toml::Value::from(table.name.as_str())
            ));
        }
        told.entry((format, words.join(", "))).or_default().push(&table.name);
    }
    Ok(Sniffed { note: note(&told), ..sniffed })
}

/// The name of a table's format, and what else its files tell.
fn of_table(root: &Path, mut table: TableSchema) -> Result<(&'static str, Findings), Error> {
    let (look, mut found) = Look::at(root, &mut table)?;
    let samples = &look.samples;
    match table.files.format.unwrap_or_default() {
        Format::Csv => {
            units::find(&mut table, samples, &mut found)?;
            separators::of_plan(&mut table, samples, &mut found)?;
        }
        Format::Ndjson => found.words.extend(columns::of_objects(&table, samples)?),
        Format::Parquet => columns::check_durations(root, &table, &look.listing.files)?,
    }
    // A header that does not fit is reported by the scan.
    let headers = match table.files.format {
        Some(Format::Ndjson) => Vec::new(),
        _ => scan::headers(root, &table, &look.listing.files).unwrap_or_default(),
    };
    Ok((look.conclude(&table, &headers, &mut found), found))
}

/// The files of a table, and the first bytes of some of them.
pub(crate) struct Look {
    pub(crate) listing: Listing,
    pub(crate) samples: Vec<Sample>,
}

impl Look {
    /// Completes a table's options with the format of its files, and with how CSV is cut into fields. A table
    /// without columns stands for all columns that the files have.
    pub(crate) fn at(root: &Path, table: &mut TableSchema) -> Result<(Self, Findings), Error> {
        let listing = Listing::of(root, table)?;
        let (mut samples, mut kinds, mut budget) = (Vec::new(), BTreeSet::new(), TAIL_BYTES);
        // The format of the first file that is not empty.
        let mut first: Option<(&str, Format)> = None;
        for name in listing.files.iter().take(MOST_FILES) {
            let (path, source) = (root.join(name), Source::text(root, name, table)?);
            let format = source.format(&table.files)?;
            if let (Some((other, known)), Some(format)) = (first, format)
                && known != format
            {
                return Err(Error::BadInput(format!(
                    "table {}: {other} is {}, and {name} is {}: make two tables of them",
                    table.name,
                    known.name(),
                    format.name()
                )));
            }
            first = first.or(format.map(|format| (name.as_str(), format)));
            if format == Some(Format::Parquet) {
                continue;
            }
            let ((text, whole), is_sheet) = (source.sample(), source.kind.sheet.is_some());
            if encoding::is_checked(&table.files) {
                encoding::check_sample(&path, text, whole)?;
            }
            kinds.extend(kind_words(&source.kind));
            let text = text.to_vec();
            // The last row serves only the doubt about a total, which `footer` ends.
            let needs_tail = format == Some(Format::Csv) && table.files.footer.is_none();
            let tail = needs_tail.then(|| source.tail(&mut budget)).flatten();
            samples.push(Sample { name: name.clone(), text, whole, tail, is_sheet });
        }
        let format = first.map_or(table.files.format.unwrap_or_default(), |(_, format)| format);
        let mut found = Findings { words: kinds.into_iter().collect(), ..Findings::default() };
        if table.files.format.unwrap_or_default() != format {
            found.keys.push(("format", format.key().into()));
        }
        table.files.format = Some(format);
        if format == Format::Csv {
            dialect::find(table, &samples, &mut found)?;
        }
        Ok((Self { listing, samples }, found))
    }

    /// Adds what the user should know once the columns are known. Returns the name of the format.
    pub(crate) fn conclude(
        &self,
        table: &TableSchema,
        headers: &[Scanned],
        found: &mut Findings,
    ) -> &'static str {
        let (Self { listing, samples }, format) = (self, table.files.format.unwrap_or_default());
        if format == Format::Csv {
            total::find(table, samples).into_iter().for_each(|why| found.doubt(Doubted::Rows, why));
        }
        columns::of_headers(table, headers, found);
        if let Some(lines) = table.files.footer.filter(|lines| *lines > 0) {
            found.words.push(format!("without {} at the end", sample::counted(lines, "line")));
        }
        if !listing.skipped.is_empty() {
            found.words.push(format!("skipped as no data: {}", some_of(&listing.skipped)));
        }
        if !listing.folders.is_empty() {
            let advice = listing.advice_on_folders(&table.pattern);
            found.doubt(Doubted::Rows, format!("the pattern matches folders, but not their files; {advice}. An ending such as *.csv leaves them out"));
        }
        let is_workbook = !samples.is_empty() && samples.iter().all(|sample| sample.is_sheet);
        if is_workbook { "Excel" } else { format.name() }
    }
}

fn kind_words(kind: &Kind) -> impl Iterator<Item = String> {
    let words = [
        kind.is_in_zip.then(|| "zip".to_owned()),
        kind.sheet.as_ref().map(|sheet| format!("sheet '{sheet}'")),
        (kind.compression != Compression::None).then(|| kind.compression.name().to_owned()),
        (kind.encoding != UTF_8).then(|| kind.encoding.name().to_owned()),
        (kind.form == Form::Log).then(|| "a W3C log".to_owned()),
        kind.returns.then(|| "lines end with CR".to_owned()),
    ];
    words.into_iter().flatten()
}

fn note(told: &BTreeMap<(&str, String), Vec<&str>>) -> String {
    let mut parts = Vec::new();
    let mut format = "";
    for ((name, what), tables) in told {
        let mut part = some_of(tables);
        if !what.is_empty() {
            part.push_str(&format!(": {what}"));
        }
        if format != *name {
            format = name;
            part = format!("read as {format}: {part}");
        }
        parts.push(part);
    }
    format!("{} (a table of the plan may say otherwise)", parts.join("; "))
}

#[cfg(test)]
mod tests;
