//! Merging states, for every aggregate.

use cortado_expr::{AggregateKind, RowOrder};
use cortado_types::batch::Values;
use proptest::prelude::*;

use super::*;

/// The state of one group with these values and their places in an order.
fn of(aggregate: &Aggregate, rows: &[(i64, i64)]) -> Accumulator {
    let mut accumulator = Accumulator::new(aggregate);
    accumulator.resize(1);
    let column = |values| Column { values: Values::Numbers(values), states: Vec::new() };
    let value = column(rows.iter().map(|row| row.0).collect());
    let order = column(rows.iter().map(|row| row.1).collect());
    let order = aggregate.order.map(|_| &order);
    let numbers: Vec<u32> = (0..rows.len() as u32).collect();
    let texts = Texts { payload: b"", side: b"" };
    accumulator.update(&numbers, &vec![0; rows.len()], &value, order, texts);
    accumulator
}

fn encoded(accumulator: &Accumulator) -> Vec<u8> {
    let mut out = Vec::new();
    accumulator.encode(0, &mut out);
    out
}

/// All aggregates of a type, also in descending order.
fn aggregates(ty: Type) -> impl Iterator<Item = Aggregate> {
    let input = ColumnType { ty, nullable: false };
    AggregateKind::ALL.into_iter().flat_map(move |kind| {
        [false, true].map(|descending| {
            let order = RowOrder { node: 0, ty: input, descending };
            Aggregate::new(kind, 0, kind.is_ordered().then_some(order), input)
        })
    })
}

proptest! {
    /// Checks every aggregate in the table of aggregates.
    #[test]
    fn parts_merged_in_any_order_are_the_whole(
        rows in prop::collection::vec((any::<i64>(), -2..3i64), 1..20),
        cut in 0_usize..20, few: bool, swap in 0_usize..20,
    ) {
        for ty in [Type::Int, Type::Decimal(2), Type::Float] {
            let value = |number: i64| match ty {
                _ if few => number % 3,
                Type::Float => float::pack(f64::from_bits(number as u64)).unwrap_or(number >> 12),
                _ => number,
            };
            let mut rows: Vec<_> = rows.iter().map(|row| (value(row.0), row.1)).collect();
            for aggregate in aggregates(ty) {
                let result = |accumulator: &Accumulator| {
                    let mut out = Vec::new();
                    accumulator.finish(0, aggregate.output, &mut out);
                    out
                };
                let whole = result(&of(&aggregate, &rows));
                let other = swap % rows.len();
                rows.swap(0, other);
                let (left, right) = rows.split_at(cut.min(rows.len() - 1));
                for parts in [[left, right], [right, left]] {
                    let mut merged = of(&aggregate, &[]);
                    for part in parts.into_iter().filter(|part| !part.is_empty()) {
                        let bytes = encoded(&of(&aggregate, part));
                        let mut reader = Reader(&bytes);
                        merged.merge(0, &mut reader).unwrap();
                        prop_assert!(reader.is_empty());
                    }
                    prop_assert_eq!(&result(&merged), &whole, "{:?}", aggregate);
                    let mut row = Builder::of_types([aggregate.output.ty]);
                    let pushed = row.push_encoded(&[aggregate.output], &mut Reader(&whole));
                    if aggregate.output.nullable || merged.has_result(0) {
                        let (column, row) = (merged.results(&[0]), pushed.map(|()| row.take()));
                        let [found, expected] =
                            [&column, &row].map(|one| one.as_ref().map(|one| one.vectors[0].cell(0)));
                        prop_assert_eq!(found, expected, "{:?}", aggregate);
                    }
                }
            }
        }
    }
}

#[test]
fn a_list_is_too_long_wherever_its_rows_are_split() {
    let input = ColumnType { ty: Type::Text, nullable: true };
    let aggregate = Aggregate::new(AggregateKind::List, 0, None, input);
    let entry = vec![0; cortado_expr::packed::LIST_BYTES * 2 / 5];
    for parts in [[1, 1], [0, 2], [1, 2], [3, 1], [0, 3]] {
        let mut merged = of(&aggregate, &[]);
        for rows in parts {
            let mut part = of(&aggregate, &[]);
            (0..rows).for_each(|_| part.add(0, Cell::Text(&entry), || Cell::Number(0)));
            merged.merge(0, &mut Reader(&encoded(&part))).unwrap();
        }
        assert_eq!(merged.check(0).is_ok(), parts[0] + parts[1] == 2, "{parts:?}");
    }
}
