//! Finds the header of each file below its titles: dates, comments, `sep=;`, or what a bank says about an account. Lines
//! above it that may be rows are a doubt.

use std::borrow::Cow;
use std::collections::BTreeMap;

use cortado_engine::csv::{Dialect, Records};
use cortado_engine::sql::Doubted;
use cortado_engine::{ColumnSchema, TableSchema};

use super::delimiter::CANDIDATES;
use super::sample::{FIRST_RECORDS, Findings, Record, Sample, counted, is_gap, is_period};
use crate::Error;
use crate::text::line_feeds;

/// Most lines above a header.
const MOST_LINES: usize = 50;

/// Sets `skip`, unless the table says it, and `trim` if a plan's columns are only found with it.
///
/// # Errors
/// If the files differ in their titles.
pub(super) fn find(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let starts =
        Vec::from_iter(samples.iter().filter_map(|own| Some((&own.name, Start::of(table, own)?))));
    if starts.iter().any(|(_, start)| start.needs_trim) {
        table.files.trim = Some(true);
    }
    let Some(&(first, Start { lines, .. })) = starts.first().filter(|_| table.files.skip.is_none())
    else {
        return Ok(());
    };
    let rivals = starts.iter().filter_map(|(name, start)| Some((start.rival?, name, start.lines)));
    if let Some(((other, is_weak), name, own)) = rivals.min_by_key(|((_, is_weak), ..)| *is_weak) {
        let top = |at: usize| samples[at].text.split(|byte| *byte == b'\n').next();
        let has_one_top = (1..samples.len()).all(|at| top(at) == top(0));
        let about = if is_weak && has_one_top { Doubted::Header } else { Doubted::Rows };
        let [own_line, other_line] = [own + 1, other + 1];
        found.doubt(about, format!(
            "{name}, line {other_line}: this line looks like a header, and the lines above it may be rows; --read skip={other} \
             reads from there, and --read skip={own} from line {own_line}"
        ));
    }
    let is_open = found.doubts.iter().any(|doubt| doubt.about == Doubted::Rows);
    if let Some((name, other)) = starts.iter().find(|(_, start)| start.lines != lines && !is_open) {
        return Err(Error::BadInput(format!(
            "table {}: {first} seems to have {} above its header, and {name} has {}: make two tables of them. \
             If all have one number, say it in the plan: skip = {lines}",
            table.name,
            counted(lines as u64, "line"),
            other.lines
        )));
    }
    if lines > 0 {
        table.files.skip = Some(lines as u64);
        let words = format!("{} above the header", counted(lines as u64, "line"));
        found.add("skip", lines as i64, words);
    }
    Ok(())
}

/// Where the table of a file begins.
#[derive(Clone, Copy)]
struct Start {
    /// The lines to skip, without the blank ones at their end.
    lines: usize,
    /// The lines above a later header, if these may be rows; and whether that header may as well be a row.
    rival: Option<(usize, bool)>,
    /// Whether a blank before a quote keeps that from opening a name.
    needs_trim: bool,
}

impl Start {
    fn of(table: &TableSchema, sample: &Sample) -> Option<Self> {
        let (said, columns) = (&table.files, &table.columns[..]);
        let delimiters = said.delimiter.map_or_else(|| CANDIDATES.to_vec(), |only| vec![only]);
        let trims =
            [Some(said.trims()), (said.trim.is_none() && !columns.is_empty()).then_some(true)];
        let dialects = trims.into_iter().flatten().flat_map(|trim| {
            delimiters.iter().map(move |&delimiter| Dialect { delimiter, trim, ..said.dialect() })
        });
        let readings = dialects.map(|dialect| (dialect.trim, by_lines(dialect, sample)));
        let (trim, lines, (at, is_sure)) = if columns.is_empty() {
            let widths =
                readings.filter_map(|(trim, lines)| Some((usual_width(&lines)?, trim, lines)));
            let Some(((_, width), trim, lines)) = widths.max_by_key(|(width, ..)| *width) else {
                let rival = last_word(&by_lines(said.dialect(), sample))?;
                return Some(Self { lines: 0, rival: Some((rival, true)), needs_trim: false });
            };
            let header = by_looks(&lines, width, sample.whole);
            (trim, lines, header)
        } else {
            let headers = readings
                .filter_map(|(trim, lines)| Some((by_names(&lines, columns)?, trim, lines)));
            let ((_, at, is_sure), trim, lines) =
                headers.min_by_key(|((absent, at, _), ..)| (*absent, *at))?;
            (trim, lines, (at, is_sure))
        };
        let top = lines.iter().position(|line| !is_about(line)).filter(|_| !is_sure);
        let above = top.unwrap_or(at);
        let last = lines[..above].iter().rposition(|line| !line.is_empty());
        Some(Self {
            lines: last.map_or(0, |last| last + height(&lines[last])),
            rival: match is_sure {
                true => words_below(&lines, at).filter(|_| columns.is_empty()).map(|at| (at, true)),
                false => Some((at, false)),
            },
            needs_trim: trim && !said.trims(),
        })
    }
}

/// For each of the first lines the record that begins on it, or else none with fields.
fn by_lines(dialect: Dialect, sample: &Sample) -> Vec<Record<'_>> {
    let (mut records, mut all) = (Records::new(dialect, &sample.text, sample.whole), Vec::new());
    while let (start, true) = (records.position(), all.len() < MOST_LINES + FIRST_RECORDS)
        && let Some(record) = records.next()
    {
        let text = &sample.text[start..records.position()];
        let end = all.len() + line_feeds(text) as usize + usize::from(!text.ends_with(b"\n"));
        all.resize(end.saturating_sub(height(&record)), Vec::new());
        all.push(record);
        all.resize(end, Vec::new());
    }
    all
}

/// The number of lines of a record.
fn height(record: &Record<'_>) -> usize {
    1 + record.iter().map(|field| line_feeds(field) as usize).sum::<usize>()
}

/// How many records have the most usual number of fields, and that number, which is at least 2.
fn usual_width(lines: &[Record<'_>]) -> Option<(usize, usize)> {
    let mut counts = BTreeMap::new();
    lines.iter().for_each(|line| *counts.entry(line.len()).or_insert(0) += 1);
    let usual = counts.range(2..).map(|(fields, records)| (*records, *fields)).max()?;
    // A few values with this character in a file of one column.
    counts.get(&1).is_none_or(|single| *single <= usual.0 + MOST_LINES / 2).then_some(usual)
}

/// The first line that lacks the fewest columns of a plan: their number, the line, and whether no row stands above it.
fn by_names(lines: &[Record<'_>], columns: &[ColumnSchema]) -> Option<(usize, usize, bool)> {
    let absent = |line: &Record<'_>| {
        let names = Vec::from_iter(line.iter().map(|field| String::from_utf8_lossy(field)));
        let is_absent = |column: &&ColumnSchema| !names.iter().any(|name| column.is_called(name));
        Some(columns.iter().filter(is_absent).count()).filter(|absent| *absent < columns.len())
    };
    let named = lines.iter().take(MOST_LINES + 1).enumerate();
    let (lacking, at) = named.filter_map(|(at, line)| Some((absent(line)?, at))).min()?;
    let may_be_table = |above: usize| {
        let (line, width) = (&lines[above], lines[at].len());
        let is_row = line.len() == width && line.iter().any(|field| is_value(field));
        is_row && !is_title(line, width) && !is_about(line)
            || rows_below(&lines[above..at]) > 0 && absent(line).is_some()
    };
    Some((lacking, at, !(0..at).any(may_be_table)))
}

/// The line of the header, and whether no row stands above it. It is the widest line of names with several rows, or else
/// with one; unless that is a row of the table which the file begins with.
fn by_looks(lines: &[Record<'_>], width: usize, is_whole: bool) -> (usize, bool) {
    let first = below_titles(lines, width);
    let is_last = |at: usize| is_whole && lines[at + 1..].iter().all(|line| reach(line) == 0);
    let headers = (0..lines.len().min(MOST_LINES + 1))
        .filter(|at| rows_below(&lines[*at..]) > 0 || is_header(&lines[*at]) && is_last(*at));
    let rank =
        |at: &usize| (reach(&lines[*at]) > 2 && rows_below(&lines[*at..]) > 1, reach(&lines[*at]));
    let widest =
        headers.rev().max_by_key(rank).filter(|at| *at > first && reach(&lines[*at]) + 1 >= width);
    let top = lines.iter().find(|line| reach(line) > 0);
    let (Some(at), Some(top)) = (widest, top) else { return (first, true) };
    let (above, header, rows) = (&lines[..at], &lines[at], rows_below(&lines[at..]));
    let (fields, is_set_off) = (reach(header), reach(&lines[at - 1]) == 0);
    // Such as `Account,7788` above a wide table.
    let is_pair = |line: &Record<'_>| rows > 0 && fields > 3 && !is_header(top) && reach(line) == 2;
    // Lines such as `Project,7001` are as wide as a table of two columns. A single row of words may lack its numbers.
    let has_words = || {
        let mut pairs = lines[at + 1].iter().zip(header);
        rows > 1 && !is_header(top) && !pairs.any(|(value, name)| is_value(value) && is_gap(name))
    };
    let is_as_wide = reach(top) == fields || top.len() == header.len() && reach(top) > fields;
    match above.iter().all(|line| is_about(line) || is_pair(line)) {
        true if rows > 0 || is_set_off => (at, true),
        _ if rows == 0 || is_as_wide && !has_words() => (first, true),
        _ => (at, false),
    }
}

/// A line of words just below a header, above numbers or dates. Then the header may be a title that is as wide as the table.
fn words_below(lines: &[Record<'_>], header: usize) -> Option<usize> {
    (header + 1..lines.len().min(header + 3)).find(|at| {
        let is_name = |(name, value): (&Cow<'_, [u8]>, &Cow<'_, [u8]>)| {
            is_bare(value) && !is_bare(name) && !is_gap(name)
        };
        rows_below(&lines[*at..]) > 1
            && lines[*at] != lines[header]
            && lines[*at].iter().zip(&lines[at + 1]).any(is_name)
    })
}

/// In a file of one column: the last of several lines of words above numbers or dates.
fn last_word(lines: &[Record<'_>]) -> Option<usize> {
    let mut filled = lines.iter().enumerate().filter_map(|(at, line)| Some((at, line.first()?)));
    let words = filled.by_ref().take_while(|(_, field)| !is_bare(field));
    let (at, _) = words.filter(|(_, word)| !is_gap(word)).skip(1).last()?;
    (at <= MOST_LINES && filled.next().is_some_and(|(_, field)| is_bare(field))).then_some(at)
}

/// The first line that is no title in a table of this width, if it can be a header. Otherwise the titles may be rows.
fn below_titles(lines: &[Record<'_>], width: usize) -> usize {
    let first = lines.iter().take(MOST_LINES + 1).position(|line| !is_title(line, width));
    let (Some(top), Some(at)) = (lines.iter().position(|line| !line.is_empty()), first) else {
        return 0;
    };
    let numbers = Vec::from_iter(lines[at].iter().filter(|field| is_bare(field)));
    let may_be_header = lines[at].len().abs_diff(width) <= 1
        && numbers.len() != 1
        && numbers.iter().all(|number| is_period(number));
    // With unnamed columns for remarks, the header and most rows look like titles.
    let is_sparse = |line: &&Record<'_>| {
        line.len() == width
            && is_title(line, width)
            && line.iter().take(2).all(|field| !field.is_empty())
    };
    let rows = lines[at + 1..].iter().filter(|line| !line.is_empty());
    let are_rows = is_sparse(&&lines[top])
        && 2 * rows.clone().filter(is_sparse).count() >= rows.count()
        || rows_below(&lines[top..at]) > 1 && !lines[top..at].iter().all(is_about);
    if may_be_header && !are_rows { at } else { 0 }
}

/// The number of fields up to the last one that is not empty.
fn reach(line: &Record<'_>) -> usize {
    line.iter().rposition(|field| !field.trim_ascii().is_empty()).map_or(0, |last| last + 1)
}

/// Whether a line is too empty for a table of this width, or a comment.
fn is_title(line: &Record<'_>, width: usize) -> bool {
    let filled = line.iter().filter(|field| !field.trim_ascii().is_empty()).count();
    match line.len() == width {
        // The names of groups of columns stand each in the first of their merged cells.
        true => (2..=width / 2).contains(&filled) || reach(line) <= (width / 2).min(2),
        false => reach(line) <= 1 || reach(line) + 1 < width || line[0].starts_with(b"#"),
    }
}

/// Whether a line is a title in any table.
fn is_about(line: &Record<'_>) -> bool {
    reach(line) <= 1 || line.iter().any(|field| has_key(field))
}

/// Whether a field is like `Account:` or `Account: 7788`.
fn has_key(field: &[u8]) -> bool {
    field.trim_ascii_end().ends_with(b":") || memchr::memmem::find(field, b": ").is_some()
}

/// Whether a field has digits, and no letter.
fn is_bare(field: &[u8]) -> bool {
    field.iter().any(u8::is_ascii_digit)
        && !field.iter().any(|byte| byte.is_ascii_alphabetic() || *byte > 0x7f)
}

fn is_value(field: &[u8]) -> bool {
    field.iter().any(u8::is_ascii_digit)
        && field.iter().filter(|byte| byte.is_ascii_alphabetic()).count() <= 2
}

/// Whether a line has only names. The first one may be missing.
fn is_header(line: &Record<'_>) -> bool {
    let is_name = |(at, field): (usize, &Cow<'_, [u8]>)| match field.trim_ascii() {
        [] => at == 0,
        name @ [first, ..] => {
            let has_letters = name.iter().any(|byte| byte.is_ascii_alphabetic() || *byte > 0x7f);
            !has_key(name) && (has_letters && !first.is_ascii_digit() || is_period(name))
        }
    };
    reach(line) > 1 && line[..reach(line)].iter().enumerate().all(is_name)
}

/// If the first line is a header: how many rows with numbers or dates follow it directly.
fn rows_below(lines: &[Record<'_>]) -> usize {
    let Some((header, below)) = lines.split_first().filter(|(first, _)| is_header(first)) else {
        return 0;
    };
    let is_row = |line: &&Record<'_>| {
        let mut pairs = line.iter().zip(header);
        line.len().abs_diff(header.len()) <= 1
            && pairs.any(|(value, name)| is_value(value) && !is_value(name))
    };
    below.iter().skip_while(|line| reach(line) == 0).take_while(is_row).count()
}
