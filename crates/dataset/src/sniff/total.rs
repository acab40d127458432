//! Finds a row that looks like the total of others. Only the user knows whether it is one: a customer may be called so.

use std::borrow::Cow;

use cortado_engine::csv::Records;
use cortado_engine::{Layout, TableSchema};

use super::sample::{FIRST_RECORDS, Record, Sample, without_unit};
use crate::footer::start_of_last;
use crate::listing::some_of;

/// What such rows are called, in small letters.
const LABELS: [&str; 22] = [
    "total",
    "totals",
    "subtotal",
    "sum",
    "summe",
    "gesamt",
    "gesamtsumme",
    "gesamtergebnis",
    "insgesamt",
    "totale",
    "totaal",
    "totalt",
    "suma",
    "summa",
    "somme",
    "razem",
    "celkem",
    "toplam",
    "итого",
    "合计",
    "总计",
    "合計",
];

/// The doubt about such a row in a table's files, unless the table says `footer`.
pub(super) fn find(table: &TableSchema, samples: &[Sample]) -> Option<String> {
    const AS_ROW: &str = "--read footer=0 reads it like the others";
    if table.files.footer.is_some() {
        return None;
    }
    let earlier = samples.iter().find_map(|sample| {
        let (label, file) = (earlier_total(table, sample)?, &sample.name);
        Some(format!("{file}: the row '{label}' looks like a total; {AS_ROW}, so that a condition can leave it out"))
    });
    let (with, without): (Vec<_>, Vec<_>) =
        samples.iter().partition(|sample| ends_with_total(table, sample) == Some(true));
    let files = some_of(with.iter().map(|sample| &sample.name));
    earlier.or_else(|| match without.first() {
        _ if with.is_empty() => None,
        None => Some(format!("{files}: the last row looks like a total; --read footer=1 leaves it out, and {AS_ROW}")),
        Some(other) => Some(format!(
            "{files}: the last row looks like a total, and that of {} does not; {AS_ROW}, so that a condition can leave it out",
            other.name
        )),
    })
}

/// The label of a row before the last one that has the sum of all others, or of those above or below it up to the next label.
/// Or else the first row, if it has the sum of all others.
fn earlier_total(table: &TableSchema, sample: &Sample) -> Option<String> {
    let (layout, records) = sample.records(table)?;
    let records =
        Vec::from_iter(records.filter(|record| record.iter().any(|field| !field.is_empty())));
    let label = |record: &Record<'_>| {
        let mut words = record.iter().filter(|field| !field.trim_ascii().is_empty()).take(2);
        words.find(|word| is_label(word)).map(|word| String::from_utf8_lossy(word).into_owned())
    };
    let labelled = Vec::from_iter((0..records.len()).filter(|at| label(&records[*at]).is_some()));
    let others = (0..records.len()).filter(|at| labelled.binary_search(at).is_err());
    let others = Vec::from_iter(others.map(|at| records[at].clone()));
    let is_total = |(place, at): &(usize, &usize)| {
        let from = place.checked_sub(1).map_or(0, |before| labelled[before] + 1);
        let to = labelled.get(place + 1).copied().unwrap_or(records.len());
        let sums = |rows, all| {
            has_sum(
                table,
                (&layout, if all { Sum::Rounded } else { Sum::Part }),
                &records[**at],
                rows,
            )
        };
        **at + 1 < records.len()
            && (sums(&records[from..**at], true)
                || sums(&records[**at + 1..to], true)
                || *place == 0 && sums(&others, sample.whole || **at > 0))
    };
    if let Some((_, at)) = labelled.iter().enumerate().take(FIRST_RECORDS).find(is_total) {
        return label(&records[*at]);
    }
    // Without a label, small numbers add up by chance.
    let (first, others) = records.split_first().filter(|_| sample.whole)?;
    let is_long =
        |field: &Cow<'_, [u8]>| field.iter().filter(|byte| byte.is_ascii_digit()).count() > 3;
    let long =
        first.iter().map(|field| if is_long(field) { field.clone() } else { Cow::default() });
    has_sum(table, (&layout, Sum::Exact), &long.collect(), others)
        .then(|| String::from_utf8_lossy(&first.join(&b' ')).trim().to_owned())
}

fn ends_with_total(table: &TableSchema, sample: &Sample) -> Option<bool> {
    let ((layout, body), dialect) = (sample.body(table)?, table.files.dialect());
    let tail = if sample.whole { body } else { sample.tail.as_deref()? };
    let (before, last) = tail.split_at(start_of_last(tail, 1));
    let last = Records::new(dialect, last, true).next()?;
    let has_digits = |field: &Cow<'_, [u8]>| field.iter().any(u8::is_ascii_digit);
    let first_word = last.iter().find(|field| !field.trim_ascii().is_empty())?;
    if is_label(first_word) && last.iter().any(has_digits) {
        return Some(true);
    }
    // Without a label: it lacks what all other rows have, and has their sum.
    let others = Records::new(dialect, if sample.whole { before } else { body }, false);
    let others = || {
        others.clone().filter(|record| {
            record.len() == last.len() && record.iter().any(|field| !field.is_empty())
        })
    };
    let mut empty = (0..last.len()).filter(|field| last[*field].is_empty());
    let lacks = empty.any(|field| others().all(|record| !record[field].is_empty()));
    let sum = if sample.whole { Sum::Exact } else { Sum::Part };
    // The numbers 1, 2 and 3 of rows add up by chance. They count only as the one column of amounts.
    let (others, mut last) = (Vec::from_iter(others()), last.clone());
    let numeric = layout.columns().iter().filter(|(_, column)| table.columns[*column].is_numeric());
    let is_alone = numeric.count() == 1;
    for field in (0..last.len()).filter(|field| *field == 0 || !is_alone) {
        let number = |record: &Record<'_>| str::from_utf8(&record[field]).ok()?.parse::<u8>().ok();
        let numbers = others.iter().chain([&last]).map(number).collect::<Option<Vec<_>>>();
        if numbers
            .is_some_and(|all| all.windows(2).all(|pair| pair[0].checked_add(1) == Some(pair[1])))
        {
            last[field] = Cow::default();
        }
    }
    Some(lacks && has_sum(table, (&layout, sum), &last, &others))
}

fn is_label(field: &[u8]) -> bool {
    let text = String::from_utf8_lossy(field).to_lowercase();
    let words: Vec<_> = text
        .split(|c: char| c.is_whitespace() || ":-*".contains(c))
        .filter(|word| !word.is_empty())
        .collect();
    words.len() <= 3 && words.iter().any(|word| LABELS.contains(word))
}

/// How a total relates to some rows.
#[derive(Clone, Copy)]
enum Sum {
    Exact,
    /// Each of them may be rounded.
    Rounded,
    /// It has further rows.
    Part,
}

/// Whether a number of a row is the sum of the others.
fn has_sum(
    table: &TableSchema,
    (layout, kind): (&Layout, Sum),
    row: &Record<'_>,
    others: &[Record<'_>],
) -> bool {
    layout.columns().iter().any(|(field, column)| {
        let column = &table.columns[*column];
        let spelling = column.spelling(&table.files);
        let number = |record: &Record<'_>| {
            let number = column.number(
                &without_unit(record.get(*field)?.clone(), column, table),
                spelling.decimal,
                spelling.thousands,
            )?;
            Some(column.approximate(number))
        };
        let sum: f64 = others.iter().filter_map(number).sum();
        let is_sum = |total: f64| match kind {
            Sum::Exact => (total - sum).abs() <= sum.abs() * 1e-9,
            Sum::Rounded => (total - sum).abs() <= sum.abs() * 1e-2,
            Sum::Part => total.abs() >= sum.abs() * (1.0 - 1e-9),
        };
        others.len() > 1 && sum != 0.0 && number(row).is_some_and(is_sum)
    })
}
