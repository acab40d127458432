//! Counts the lines above the header when no plan says which columns the header has: titles, dates, comments, `sep=;`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use cortado_engine::TableSchema;
use cortado_engine::csv::{Dialect, Records};
use cortado_engine::sql::Doubted;

use super::delimiter::CANDIDATES;
use super::preamble::{self, Above, Found};
use super::sample::{Findings, Sample, counted, is_period};
use super::start::{MOST_LINES, MOST_RECORDS};
use crate::Error;

/// The number of lines above the header of all files, if there are any.
///
/// # Errors
/// If the files differ in it.
pub(super) fn find(
    table: &TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<Option<u64>, Error> {
    let delimiters = table.files.delimiter.map_or_else(|| CANDIDATES.to_vec(), |said| vec![said]);
    let mut doubt = None;
    let mut of_file = |sample: &Sample| {
        let dialect = |delimiter: &u8| Dialect { delimiter: *delimiter, ..table.files.dialect() };
        let readings =
            delimiters.iter().filter_map(|delimiter| Reading::of(dialect(delimiter), sample));
        let usual = readings.max_by_key(|reading| (reading.records, reading.fields))?;
        let below =
            delimiters.iter().filter_map(|delimiter| preamble::find(dialect(delimiter), sample));
        let titles = usual.titles(sample);
        let below =
            below.max().filter(|header| header.fields + 1 >= usual.fields && header.lines > titles);
        let Some(Found { lines, above, .. }) = below else { return Some(titles) };
        let (name, count) = (&sample.name, counted(lines, "line"));
        doubt = doubt.take().or(match above {
            Above::Keys => None,
            Above::Values => Some(format!(
                "{name}, line {}: the {count} above this header may be rows; --read skip={lines} leaves them out, and --read skip=0 keeps them",
                lines + 1
            )),
            Above::Table => Some(format!(
                "{name}, line {}: this line looks like a header, too; --read skip={lines} reads from there, and --read skip={titles} from line {}",
                lines + 1,
                titles + 1
            )),
        });
        Some(if above == Above::Table { titles } else { lines })
    };
    let mut counts = samples.iter().filter_map(|sample| Some((&sample.name, of_file(sample)?)));
    let Some((first, lines)) = counts.next() else { return Ok(None) };
    match counts.find(|(_, other)| *other != lines) {
        None => {
            doubt.into_iter().for_each(|message| found.doubt(Doubted::Rows, message));
            Ok(Some(lines).filter(|lines| *lines > 0))
        }
        Some((name, other)) => Err(Error::BadInput(format!(
            "table {}: {first} seems to have {} above its header, and {name} has {other}: make two tables of them, \
             or say the number in the plan: skip = {lines}",
            table.name,
            counted(lines, "line")
        ))),
    }
}

/// What most records of a file look like with one delimiter.
struct Reading {
    dialect: Dialect,
    /// Their number of fields, at least 2.
    fields: usize,
    records: usize,
}

impl Reading {
    fn of(dialect: Dialect, sample: &Sample) -> Option<Self> {
        let mut counts = BTreeMap::new();
        for record in Records::new(dialect, &sample.text, sample.whole).take(MOST_RECORDS) {
            *counts.entry(record.len()).or_insert(0) += 1;
        }
        let (fields, records) =
            counts.range(2..).max_by_key(|(fields, records)| (**records, **fields))?;
        // A few values with this character in a file of one column.
        let is_rare = counts.get(&1).is_some_and(|single| *single > records + MOST_LINES as usize);
        (!is_rare).then_some(Self { dialect, fields: *fields, records: *records })
    }

    /// The number of lines before the first one that is no title, if that one can be a header. Otherwise they may
    /// be data.
    fn titles(&self, sample: &Sample) -> u64 {
        let lines =
            (0..).zip(sample.text.split_inclusive(|byte| *byte == b'\n')).take(MOST_RECORDS);
        let records: Vec<_> = lines
            .filter_map(|(at, line)| Some((at, Records::new(self.dialect, line, true).next()?)))
            .collect();
        let titles = records.iter().take_while(|(_, record)| self.is_title(record)).count();
        let (titles @ [_, ..], [(at @ ..=MOST_LINES, header), rows @ ..]) =
            records.split_at(titles)
        else {
            return 0;
        };
        // With unnamed columns for remarks, the header and most rows look like titles.
        let is_sparse = |(_, record): &(u64, Vec<Cow<'_, [u8]>>)| {
            record.len() == self.fields
                && self.is_title(record)
                && record.iter().take(2).all(|field| !field.is_empty())
        };
        let are_rows = is_sparse(&titles[0])
            && 2 * rows.iter().filter(|row| is_sparse(row)).count() >= rows.len();
        if self.is_header(header) && !are_rows { *at } else { 0 }
    }

    fn is_header(&self, record: &[Cow<'_, [u8]>]) -> bool {
        let is_value = |field: &&Cow<'_, [u8]>| {
            field.iter().any(u8::is_ascii_digit)
                && !field.iter().any(|byte| byte.is_ascii_alphabetic() || *byte > 0x7f)
        };
        let values: Vec<_> = record.iter().filter(is_value).collect();
        record.len().abs_diff(self.fields) <= 1
            && values.len() != 1
            && values.iter().all(|value| is_period(value))
    }

    fn is_title(&self, record: &[Cow<'_, [u8]>]) -> bool {
        let is_filled = |field: &Cow<'_, [u8]>| !field.trim_ascii().is_empty();
        let reach = record.iter().rposition(is_filled).map_or(0, |last| last + 1);
        let is_comment = record.first().is_some_and(|field| field.starts_with(b"#"));
        // The names of groups of columns, each in the first of its merged cells.
        let has_groups =
            (2..=self.fields / 2).contains(&record.iter().filter(|field| is_filled(field)).count());
        match record.len() == self.fields {
            true => has_groups || (reach <= 2 && 2 * reach <= self.fields),
            false => is_comment || reach <= 1 || reach + 1 < self.fields,
        }
    }
}
