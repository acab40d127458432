//! Guesses how much a scan reads of its table, if values are spread evenly, and each part is sorted in the best way.

use std::collections::BTreeSet;

use cortado_protocol::part::{Bound, Span};

/// A low guess at the share of the blocks within all spans, by the `range` of each column. A span that may be a look-up has none.
/// The rows of a range are in no order of another column, so only the narrowest range counts.
pub(super) fn share(spans: &[Span], range: impl Fn(usize) -> Option<(i64, i64)>) -> f64 {
    let of_column = |column| {
        let (least, most) = range(column)?;
        let (mut from, mut to) = (i128::from(least), i128::from(most));
        let end = |bound: &Option<Bound>, open| match bound {
            None => Some(open),
            Some(Bound::Number(number)) => Some(*number),
            Some(Bound::Prefix(_)) => None,
        };
        for span in spans.iter().filter(|span| span.column == column) {
            (from, to) = (from.max(end(&span.from, from)?), to.min(end(&span.to, to)?));
        }
        let share = (from < to).then(|| to.abs_diff(from) as f64 / most.abs_diff(least) as f64)?;
        // Nearly all of a range may lie between the rows and one outlier, such as the year 9999.
        Some(share.min(1.0 - share))
    };
    let columns = BTreeSet::from_iter(spans.iter().map(|span| span.column));
    columns.into_iter().map(|column| of_column(column).unwrap_or(0.0)).fold(1.0, f64::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_of_one_column_intersect_and_the_narrowest_column_counts() {
        let span = |column, from: Option<i128>, to: Option<i128>| Span {
            column,
            from: from.map(Bound::Number),
            to: to.map(Bound::Number),
        };
        let percent =
            |spans: &[Span]| (100.0 * share(spans, |at| (at < 2).then_some((0, 8)))) as u8;
        assert_eq!(percent(&[span(0, Some(i128::MIN), Some(i128::MAX))]), 0);
        assert_eq!(percent(&[span(0, Some(1), None)]), 12);
        assert_eq!(percent(&[span(0, Some(2), None), span(0, None, Some(6))]), 50);
        assert_eq!(percent(&[span(0, Some(4), None), span(1, None, Some(3))]), 37);
        let text = Span { column: 0, from: Some(Bound::Prefix(vec![])), to: None };
        for narrow in
            [span(0, Some(3), Some(3)), span(0, Some(9), None), span(2, Some(0), None), text]
        {
            assert_eq!(percent(&[narrow]), 0);
        }
    }
}
