//! Finds a row that looks like the total of others. Only the user knows whether it is one: a customer may be called so.

use std::cell::OnceCell;

use cortado_engine::csv::Records;
use cortado_engine::{Layout, TableSchema};

use super::sample::{FIRST_RECORDS, Record, Sample, without_unit};
use crate::footer::start_of_last;
use crate::listing::some_of;

/// What such rows are called, in small letters.
const LABELS: &str = "total totals subtotal sum summe gesamt gesamtsumme gesamtergebnis insgesamt totale totaal \
                      totalt suma summa somme razem celkem toplam итого 合计 总计 合計";
/// By how much of itself a total may differ from the sum of its rows: by the noise of floats, or by their rounding.
const EXACT: f64 = 1e-9;
const ROUNDED: f64 = 1e-2;

/// The doubt about such a row in a table's files, unless the table says `footer`.
pub(super) fn find(table: &TableSchema, samples: &[Sample]) -> Option<String> {
    const AS_ROW: &str = "--read footer=0 reads it like the others";
    let (mut with, mut without) = (Vec::new(), Vec::new());
    for sample in samples.iter().filter(|_| table.files.footer.is_none()) {
        let (file, rows) = (&sample.name, Rows::of(table, sample));
        if let Some(label) = rows.as_ref().and_then(Rows::earlier_total) {
            return Some(format!(
                "{file}: the row '{label}' looks like a total; {AS_ROW}, so that a condition can leave it out"
            ));
        }
        let ends = rows.is_some_and(|rows| rows.ends_with_total());
        if ends { with.push(file) } else { without.push(file) }
    }
    let advice = match without.first() {
        None => format!("; --read footer=1 leaves it out, and {AS_ROW}"),
        Some(other) => format!(
            ", and that of {other} does not; {AS_ROW}, so that a condition can leave it out"
        ),
    };
    (!with.is_empty())
        .then(|| format!("{}: the last row looks like a total{advice}", some_of(with)))
}

/// The first rows of a file, and its last one if that is known.
struct Rows<'s> {
    all: Vec<Record<'s>>,
    table: &'s TableSchema,
    layout: Layout,
    numbers: OnceCell<Vec<(usize, Vec<Option<f64>>)>>,
    is_whole: bool,
    has_last: bool,
}

impl<'s> Rows<'s> {
    fn of(table: &'s TableSchema, sample: &'s Sample) -> Option<Self> {
        let ((layout, records), is_whole) = (sample.records(table)?, sample.whole);
        let tail =
            sample.tail.as_ref().filter(|_| !is_whole).map(|tail| &tail[start_of_last(tail, 1)..]);
        let last = tail.and_then(|last| Records::new(table.files.dialect(), last, true).next());
        let has_last = is_whole || last.is_some();
        let all = Vec::from_iter(records.chain(last).filter(|row| words(row).next().is_some()));
        Some(Self { all, table, layout, numbers: OnceCell::new(), is_whole, has_last })
    }

    /// For each numeric field, its number in each row. Most files have no row that needs them.
    fn numbers(&self) -> &[(usize, Vec<Option<f64>>)] {
        let Self { all, table, layout, .. } = self;
        let numeric =
            layout.columns().iter().filter(|(_, column)| table.columns[*column].is_numeric());
        let numbers = numeric.map(|&(field, column)| {
            let column = &table.columns[column];
            let spelling = column.spelling(&table.files);
            let number = |row: &Record<'_>| {
                let text = without_unit(row.get(field)?.as_ref().into(), column, table);
                let number = column.number(&text, spelling.decimal, spelling.thousands)?;
                Some(column.approximate(number))
            };
            (field, all.iter().map(number).collect())
        });
        self.numbers.get_or_init(|| numbers.collect())
    }

    /// The fields in which a row has the sum of some others. Without a `tolerance` it may have more.
    fn sums(
        &self,
        row: usize,
        others: Vec<usize>,
        tolerance: Option<f64>,
    ) -> impl Iterator<Item = usize> {
        self.numbers().iter().filter_map(move |(field, numbers)| {
            let (total, sum) =
                (numbers[row]?, others.iter().filter_map(|at| numbers[*at]).sum::<f64>());
            let is_more = total.abs() >= sum.abs() * (1.0 - EXACT);
            let is_sum = tolerance.map_or(is_more, |part| (total - sum).abs() <= sum.abs() * part);
            (others.len() > 1 && sum != 0.0 && is_sum).then_some(*field)
        })
    }

    /// The label of a row before the last one that has the sum of all others, or of those above or below it up to the next
    /// label. Or else the first row, if it has the sum of all others.
    fn earlier_total(&self) -> Option<String> {
        let label = |at: usize| words(&self.all[at]).take(2).find(|word| is_label(word));
        let (labelled, others): (Vec<_>, Vec<_>) =
            (0..self.all.len()).partition(|at| label(*at).is_some());
        let is_total = |(place, at): &(usize, &usize)| {
            let from = place.checked_sub(1).map_or(0, |before| labelled[before] + 1);
            let to = labelled.get(place + 1).copied().unwrap_or(self.all.len());
            let has_sum = |rows, tolerance| self.sums(**at, rows, tolerance).next().is_some();
            [from..**at, **at + 1..to]
                .into_iter()
                .any(|rows| has_sum(rows.collect(), Some(ROUNDED)))
                || *place == 0
                    && has_sum(others.clone(), (self.is_whole || **at > 0).then_some(ROUNDED))
        };
        let earlier = labelled.iter().filter(|at| **at + 1 < self.all.len()).take(FIRST_RECORDS);
        if let Some((_, at)) = earlier.enumerate().find(is_total) {
            return Some(String::from_utf8_lossy(label(*at)?).into_owned());
        }
        // Without a label, small numbers add up by chance.
        let first = self.all.first().filter(|_| self.is_whole)?;
        let is_long =
            |field: usize| first[field].iter().filter(|byte| byte.is_ascii_digit()).count() > 3;
        let has_sum = self.sums(0, (1..self.all.len()).collect(), Some(EXACT)).any(is_long);
        has_sum.then(|| String::from_utf8_lossy(&first.join(&b' ')).trim().to_owned())
    }

    /// Whether the last row has a label. Without one, it lacks what all other rows have, and has their sum.
    fn ends_with_total(&self) -> bool {
        let Some((last, before)) = self.all.split_last().filter(|_| self.has_last) else {
            return false;
        };
        let others = Vec::from_iter((0..before.len()).filter(|at| before[*at].len() == last.len()));
        let is_lacking = |field: usize| {
            last[field].is_empty() && others.iter().all(|at| !before[*at][field].is_empty())
        };
        // The numbers 1, 2 and 3 of rows add up by chance. They count only as the one column of amounts.
        let is_amount = |field: usize| {
            let counts = |all: &[Option<f64>]| {
                all.windows(2).all(|pair| pair[0].map(|one| one + 1.0) == pair[1])
            };
            field > 0 && self.numbers().len() == 1
                || !self.numbers().iter().any(|(own, all)| *own == field && counts(all))
        };
        words(last).next().is_some_and(is_label) && words(last).flatten().any(u8::is_ascii_digit)
            || (0..last.len()).any(is_lacking)
                && self
                    .sums(before.len(), others.clone(), self.is_whole.then_some(EXACT))
                    .any(is_amount)
    }
}

/// The fields that are not empty.
fn words<'r>(row: &'r Record<'_>) -> impl Iterator<Item = &'r [u8]> {
    row.iter().map(|field| field.trim_ascii()).filter(|word| !word.is_empty())
}

fn is_label(field: &[u8]) -> bool {
    let text = String::from_utf8_lossy(field).to_lowercase();
    let mut words = text
        .split(|c: char| c.is_whitespace() || ":-*".contains(c))
        .filter(|word| !word.is_empty());
    words.clone().count() <= 3 && words.any(|word| LABELS.split(' ').any(|label| label == word))
}
