//! Finds out whether files of CSV begin with a header, and tells the user where that is in doubt.

use cortado_engine::sql::Doubted;
use cortado_engine::{TableSchema, unit};

use super::columns::MARKERS;
use super::times;
use crate::Error;
use crate::sniff::sample::{Findings, Sample, is_gap, is_period};

/// Most records with which the first one is compared.
const COMPARED_RECORDS: usize = 50;

/// What the first record is. The greatest verdict of its fields counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Unknown,
    LikelyHeader,
    MayBeData,
    Data,
    Header,
}

/// Sets `header`, unless the table says it.
///
/// # Errors
/// If some files begin with data, and others with a header.
pub(super) fn settle(
    table: &mut TableSchema,
    samples: &[Sample],
    found: &mut Findings,
) -> Result<(), Error> {
    let verdicts = Vec::from_iter(
        samples.iter().filter_map(|sample| Some((&sample.name, judge(table, sample)?))),
    );
    let Some(&(name, verdict)) = verdicts.iter().max_by_key(|(_, verdict)| *verdict) else {
        return Ok(());
    };
    let skipped = table.files.skip.filter(|_| found.keys.iter().any(|(key, _)| *key == "skip"));
    // A line without a delimiter, or one that an empty line sets off, is a title.
    let may_be_record = |lines: &u64| {
        let delimiter = table.files.dialect().delimiter;
        let is_filled = |line: &[u8]| line.trim_ascii().iter().any(|byte| *byte != delimiter);
        samples.iter().any(|sample| {
            let mut above = sample.text.split(|byte| *byte == b'\n').take(*lines as usize + 1);
            above.all(|line| line.contains(&delimiter) && is_filled(line))
        })
    };
    if let Some(lines) = skipped.filter(may_be_record)
        && !matches!(verdict, Verdict::Header | Verdict::LikelyHeader)
    {
        let message = format!(
            "{name}, line 1: this may be a title, the header or a row; --read skip={lines} leaves it out, and --read skip=0 keeps it"
        );
        found.doubt(Doubted::Header, message);
    }
    if table.files.header.is_some() {
        return Ok(());
    }
    let file =
        |wanted| verdicts.iter().find(|(_, verdict)| *verdict == wanted).map(|(name, _)| name);
    if let (Some(with), Some(without)) = (file(Verdict::Header), file(Verdict::Data)) {
        return Err(Error::BadInput(format!(
            "table {}: {with} begins with a header, and {without} with data: give all files a \
             header, or say which holds in the plan: header = true",
            table.name
        )));
    }
    match verdict {
        Verdict::Data => {
            table.files.header = Some(false);
            found.add("header", false, "no header, so the columns are column0, column1 and so on");
        }
        Verdict::MayBeData => {
            let line = table.files.skip.unwrap_or(0) + 1;
            let message = format!(
                "{name}, line {line}: this may be the header or a row; say --read header=true or --read header=false"
            );
            found.doubt(Doubted::Header, message);
        }
        Verdict::Unknown | Verdict::LikelyHeader => {
            found.words.push("the first line is taken for the header".to_owned())
        }
        Verdict::Header => {}
    }
    Ok(())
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
            _ if times::is_time(value) || is_clock(value) => Self::Time,
            _ if is_number(value) => Self::Number,
            _ if unit::find(value).is_some_and(is_amount) => Self::Amount,
            _ => Self::Word,
        })
    }
}

/// Compares the first record with the next ones. Periods and days above amounts are names.
fn judge(table: &TableSchema, sample: &Sample) -> Option<Verdict> {
    let mut without_header = table.clone();
    without_header.files.header = Some(false);
    let (_, mut records) = sample.records(&without_header)?;
    let first = records.next()?;
    let mut is_repeated = false;
    let others = records
        .inspect(|record| is_repeated |= *record == first)
        .filter(|record| record.len() == first.len() && *record != first);
    let mut others = Vec::from_iter(others.take(COMPARED_RECORDS));
    // An amount that only repeats itself is no name.
    if others.is_empty()
        && is_repeated
        && first.iter().any(|value| Looks::of(value) == Some(Looks::Amount))
    {
        others.push(first.clone());
    }
    let of_field = |field: usize| {
        let below = Vec::from_iter(others.iter().map(|record| &*record[field]));
        judge_field(field, &first[field], &below)
    };
    (0..first.len()).map(of_field).max()
}

fn judge_field(field: usize, value: &[u8], others: &[&[u8]]) -> Verdict {
    let below = Vec::from_iter(others.iter().filter_map(|other| Looks::of(other)));
    let has_words = below.contains(&Looks::Word);
    let data_if = |is_data| if is_data { Verdict::Data } else { Verdict::Header };
    let Some(own) = Looks::of(value) else {
        // Data frames write their index first, without a name.
        let is_missing = field > 0 && !below.is_empty() && !has_words;
        return if is_missing { Verdict::MayBeData } else { Verdict::Unknown };
    };
    match own {
        _ if is_mailbox(value) && others.iter().any(|other| is_mailbox(other)) => Verdict::Data,
        _ if has_words && others.contains(&value) => Verdict::MayBeData,
        _ if has_words => Verdict::Unknown,
        Looks::Word | Looks::Amount if below.is_empty() => Verdict::Unknown,
        Looks::Word if MARKERS.iter().any(|null| null.as_bytes() == value) => Verdict::Data,
        Looks::Word if is_gap(value) => Verdict::MayBeData,
        Looks::Word => Verdict::Header,
        Looks::Period if !below.contains(&own) => Verdict::LikelyHeader,
        Looks::Amount => data_if(below.contains(&own)),
        Looks::Number if below.contains(&Looks::Amount) && !below.contains(&own) => {
            Verdict::MayBeData
        }
        Looks::Number => data_if(!below.contains(&Looks::Time)),
        Looks::Period | Looks::Time => data_if(below.is_empty() || below.contains(&own)),
    }
}

fn is_mailbox(value: &[u8]) -> bool {
    let parts = Vec::from_iter(value.trim_ascii().split(|byte| *byte == b'@'));
    matches!(parts[..], [[_, ..], domain] if domain.contains(&b'.') && !domain.contains(&b' '))
}

fn is_clock(value: &[u8]) -> bool {
    let is_part =
        |part: &[u8]| (1..=2).contains(&part.len()) && part.iter().all(u8::is_ascii_digit);
    value.contains(&b':') && value.split(|byte| *byte == b':').all(is_part)
}
