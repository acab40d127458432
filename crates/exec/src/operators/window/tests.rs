//! The operator against a model that looks at the whole partition for every row.

use std::cmp::Ordering;
use std::ops::Range;

use cortado_expr::{Aggregate, AggregateKind};
use cortado_logical::{Bound, Frame, FrameUnit, WindowCall, WindowFunction};
use cortado_types::wire::DeltaError;
use cortado_types::{ColumnType, float};
use proptest::prelude::*;

use super::*;
use crate::accumulate::Accumulator;
use crate::spill::MemoryScratch;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Value {
    Number(i128),
    Text(Vec<u8>),
    Null,
}

type Row = Vec<Value>;

const PARTITION: usize = 0;
const KEY: usize = 1;
const NUMBER: usize = 2;
const TEXT: usize = 3;
const FLOAT: usize = 4;
/// Two columns with the key, moved by some distance.
const MOVED: usize = 5;
const TYPES: [Type; 7] =
    [Type::Int, Type::Int, Type::Decimal(2), Type::Text, Type::Float, Type::Int, Type::Int];

impl Value {
    fn of(cell: Option<Cell<'_>>) -> Self {
        match cell {
            None => Self::Null,
            Some(Cell::Number(number)) => Self::Number(number),
            Some(Cell::Text(text)) => Self::Text(text.to_vec()),
        }
    }

    fn cell(&self) -> Option<Cell<'_>> {
        match self {
            Self::Null => None,
            Self::Number(number) => Some(Cell::Number(*number)),
            Self::Text(text) => Some(Cell::Text(text)),
        }
    }

    fn float(value: f64) -> Self {
        Self::Number(float::pack(value).unwrap().into())
    }
}

fn aggregate(kind: AggregateKind, column: Option<usize>) -> Aggregate {
    let ty = column.map_or(Type::Int, |column| TYPES[column]);
    Aggregate::new(kind, 0, None, ColumnType { ty, nullable: true })
}

fn chunk(rows: &[Row]) -> Chunk {
    let mut builder = Builder::of_types(TYPES);
    rows.iter().for_each(|row| builder.push(row.iter().map(Value::cell)));
    builder.take()
}

fn run(plan: &Window, rows: &[Row], space: &Space<'_>) -> Result<Vec<Row>, FinalError> {
    let results = plan.calls.iter().map(|call| match call.function {
        WindowFunction::PercentRank | WindowFunction::CumeDist => Type::Float,
        WindowFunction::Shift { value, .. }
        | WindowFunction::Nth(value, _)
        | WindowFunction::Last(value) => TYPES[value],
        WindowFunction::Aggregate(kind, column) => aggregate(kind, column).output.ty,
        _ => Type::Int,
    });
    let fields: Vec<_> =
        TYPES.into_iter().chain(results).map(|ty| Field { name: String::new(), ty }).collect();
    let mut output = Vec::new();
    let mut input = |emit: Emit<'_>| rows.chunks(50).try_for_each(|rows| emit(chunk(rows)));
    window(plan, &fields, &mut input, space, &mut |chunk| {
        let row = |row| chunk.vectors.iter().map(|vector| Value::of(vector.cell(row))).collect();
        output.extend((0..chunk.rows).map(row));
        Ok(())
    })?;
    Ok(output)
}

fn by_key(key: SortKey, left: &Value, right: &Value) -> Ordering {
    let has_null = *left == Value::Null || *right == Value::Null;
    let reversed = if has_null { key.nulls_first } else { key.descending };
    if reversed { right.cmp(left) } else { left.cmp(right) }
}

fn model(plan: &Window, rows: &[Row]) -> Vec<Row> {
    let by = |keys: &[SortKey], a: &Row, b: &Row| {
        let compare = |key: &SortKey| by_key(*key, &a[key.column], &b[key.column]);
        keys.iter().map(compare).fold(Ordering::Equal, Ordering::then)
    };
    let partition: Vec<_> = plan.partition.iter().copied().map(SortKey::ascending).collect();
    let mut rows = rows.to_vec();
    rows.sort_by(|a, b| by(&partition, a, b).then(by(&plan.order, a, b)).then(a.cmp(b)));
    let mut output = Vec::new();
    for rows in rows.chunk_by(|a, b| by(&partition, a, b).is_eq()) {
        let peers = rows.chunk_by(|a, b| by(&plan.order, a, b).is_eq());
        let groups: Vec<_> =
            (0..).zip(peers).flat_map(|(at, group)| vec![at; group.len()]).collect();
        let model = Partition { order: &plan.order, rows, groups, chunk: chunk(rows) };
        for (at, row) in rows.iter().enumerate() {
            let results = plan.calls.iter().map(|call| model.value(call, at));
            output.push(row.iter().cloned().chain(results).collect());
        }
    }
    output
}

struct Partition<'p> {
    order: &'p [SortKey],
    rows: &'p [Row],
    groups: Vec<i128>,
    chunk: Chunk,
}

impl Partition<'_> {
    fn frame(&self, frame: Frame, at: usize) -> Vec<u32> {
        let to_bound = |bound, row: usize| match (bound, frame.unit) {
            (Bound::Unbounded, _) => Ordering::Equal,
            (Bound::Offset(by), FrameUnit::Rows) => (row as i128 - at as i128).cmp(&by.into()),
            (Bound::Offset(by), _) => (self.groups[row] - self.groups[at]).cmp(&by.into()),
            (Bound::Value(column), _) => {
                by_key(self.order[0], &self.rows[row][KEY], &self.rows[at][column])
            }
        };
        (0..self.rows.len())
            .filter(|row| to_bound(frame.start, *row).is_ge() && to_bound(frame.end, *row).is_le())
            .map(|row| row as u32)
            .collect()
    }

    fn value(&self, call: &WindowCall, at: usize) -> Value {
        let (rows, frame) = (self.rows.len(), self.frame(call.frame, at));
        let before = self.groups.iter().filter(|group| **group < self.groups[at]).count();
        let up_to = self.groups.iter().filter(|group| **group <= self.groups[at]).count();
        let cell_at = |row: Option<&u32>, column: usize| {
            row.map_or(Value::Null, |row| self.rows[*row as usize][column].clone())
        };
        match call.function {
            WindowFunction::RowNumber => Value::Number(at as i128 + 1),
            WindowFunction::Rank => Value::Number(before as i128 + 1),
            WindowFunction::DenseRank => Value::Number(self.groups[at] + 1),
            WindowFunction::PercentRank if rows == 1 => Value::float(0.0),
            WindowFunction::PercentRank => Value::float(before as f64 / (rows - 1) as f64),
            WindowFunction::CumeDist => Value::float(up_to as f64 / rows as f64),
            WindowFunction::Ntile(buckets) => {
                let mut dealt: Vec<_> = (0..rows as u64).map(|row| row % buckets + 1).collect();
                dealt.sort_unstable();
                Value::Number(dealt[at].into())
            }
            WindowFunction::Shift { value, by, default } => {
                match (0..rows).find(|row| *row as i128 - at as i128 == i128::from(by)) {
                    Some(row) => self.rows[row][value].clone(),
                    None => default.map_or(Value::Null, |column| self.rows[at][column].clone()),
                }
            }
            WindowFunction::Nth(value, nth) => cell_at(frame.get(nth as usize - 1), value),
            WindowFunction::Last(value) => cell_at(frame.last(), value),
            WindowFunction::Aggregate(_, None) => Value::Number(frame.len() as i128),
            WindowFunction::Aggregate(kind, Some(column)) => {
                let (aggregate, vector) =
                    (aggregate(kind, Some(column)), &self.chunk.vectors[column]);
                let (mut state, mut bytes) = (Accumulator::new(&aggregate), Vec::new());
                state.resize(1);
                state.update(&frame, &vec![0; frame.len()], &vector.column, None, vector.texts());
                state.finish(0, ColumnType { nullable: true, ..aggregate.output }, &mut bytes);
                let mut reader = Reader(&bytes);
                let is_bytes = aggregate.output.ty.is_bytes();
                Value::of(reader.present().unwrap().then(|| reader.cell(is_bytes).unwrap()))
            }
        }
    }
}

fn plan(
    partition: &[usize],
    order: &[SortKey],
    calls: impl IntoIterator<Item = (WindowFunction, Frame)>,
) -> Window {
    let call = |(column, (function, frame))| WindowCall { column, function, frame };
    let calls = (TYPES.len()..).zip(calls).map(call).collect();
    Window { partition: partition.to_vec(), order: order.to_vec(), calls }
}

fn rows() -> impl Strategy<Value = Vec<Row>> {
    let number = |range: Range<i128>| prop::option::weighted(0.85, range);
    let floats = prop_oneof![-9.0..9.0, Just(1e100), Just(-1e100), Just(1e-100)];
    let row = (number(0..2), number(0..25), number(-5..5), number(0..200), floats, 0..3_i128);
    (prop::collection::vec(row, 0..120), -6..6_i128, -6..6_i128, any::<bool>()).prop_map(
        |(rows, start, end, is_even)| {
            let value = |number: Option<i128>| number.map_or(Value::Null, Value::Number);
            let row = |(partition, key, number, text, float, jitter): (
                _,
                Option<_>,
                _,
                Option<i128>,
                _,
                _,
            )| {
                let moved =
                    |by| value(key.map(|key: i128| key + by + if is_even { 0 } else { jitter }));
                let text = text.map_or(Value::Null, |text| Value::Text(text.to_string().into()));
                vec![
                    value(partition),
                    value(key),
                    value(number),
                    text,
                    Value::float(float),
                    moved(start),
                    moved(end),
                ]
            };
            rows.into_iter().map(row).collect()
        },
    )
}

fn offset() -> impl Strategy<Value = i64> {
    prop_oneof![6 => -3..4_i64, 3 => -40..40_i64, 1 => Just(i64::MIN), 1 => Just(i64::MAX)]
}

fn frame() -> impl Strategy<Value = Frame> {
    let bound = |column| prop_oneof![1 => Just(Bound::Unbounded), 2 => offset().prop_map(Bound::Offset), 1 => Just(Bound::Value(column))];
    (prop_oneof![Just(FrameUnit::Rows), Just(FrameUnit::Groups)], bound(MOVED), bound(MOVED + 1))
        .prop_map(|(unit, start, end)| Frame { unit, start, end })
}

fn function() -> impl Strategy<Value = WindowFunction> {
    use WindowFunction as F;
    let plain = [F::RowNumber, F::Rank, F::DenseRank, F::PercentRank, F::CumeDist, F::Last(TEXT)];
    let aggregates: Vec<_> = (AggregateKind::ALL.into_iter())
        .filter(|kind| !kind.is_ordered())
        .flat_map(|kind| [NUMBER, FLOAT, TEXT].map(|column| (kind, column)))
        .filter(|(kind, column)| *column != TEXT || !kind.rule().numbers_only)
        .map(|(kind, column)| F::Aggregate(kind, Some(column)))
        .chain([F::Aggregate(AggregateKind::Count, None)])
        .collect();
    prop_oneof![
        3 => prop::sample::select(plain.to_vec()),
        1 => prop_oneof![1..9_u64, Just(u64::MAX)].prop_map(F::Ntile),
        1 => (offset(), prop::option::of(Just(MOVED))).prop_map(|(by, default)| F::Shift { value: KEY, by, default }),
        1 => (1..5_u64).prop_map(|nth| F::Nth(TEXT, nth)),
        6 => prop::sample::select(aggregates),
    ]
}

proptest! {
    #[test]
    fn every_function_has_the_values_of_the_model_with_any_memory(
        rows in rows(),
        calls in prop::collection::vec((function(), frame()), 1..5),
        partition in prop::sample::select(vec![&[][..], &[PARTITION], &[NUMBER, PARTITION]]),
        (descending, nulls_first, keys) in (any::<bool>(), any::<bool>(), 0..3_usize),
        memory in prop_oneof![Just(256), 2_000..200_000_usize],
    ) {
        let has_value = |frame: &Frame| [frame.start, frame.end].iter().any(|bound| matches!(bound, Bound::Value(_)));
        let keys = if calls.iter().any(|(_, frame)| has_value(frame)) { 1 } else { keys };
        let order = [SortKey { column: KEY, descending, nulls_first }, SortKey::ascending(NUMBER)];
        let plan = plan(partition, &order[..keys], calls);
        let (expected, scratch) = (model(&plan, &rows), MemoryScratch::new(usize::MAX));
        prop_assert_eq!(&run(&plan, &rows, &Space::unlimited()).unwrap(), &expected);
        prop_assert_eq!(&run(&plan, &rows, &Space::new(memory, &scratch)).unwrap(), &expected);
    }
}

/// Rows whose key and number are these.
fn numbered(numbers: impl IntoIterator<Item = i128>) -> Vec<Row> {
    let row = |number| {
        let mut row = vec![Value::Null; TYPES.len()];
        row[KEY..=NUMBER].fill(Value::Number(number));
        row
    };
    numbers.into_iter().map(row).collect()
}

fn sum_of(start: Bound, end: Bound) -> (WindowFunction, Frame) {
    let frame = Frame { unit: FrameUnit::Rows, start, end };
    (WindowFunction::Aggregate(AggregateKind::Sum, Some(NUMBER)), frame)
}

/// With time in proportion to the frames, this test would add 3 billion numbers.
#[test]
fn long_frames_slide_through_a_partition_that_is_larger_than_memory() {
    let (rows, reach) = (50_000, 10_000);
    let calls = [
        sum_of(Bound::Unbounded, Bound::Offset(0)),
        sum_of(Bound::Offset(0), Bound::Unbounded),
        sum_of(Bound::Offset(-reach), Bound::Offset(0)),
    ];
    let (plan, scratch) =
        (plan(&[], &[SortKey::ascending(KEY)], calls), MemoryScratch::new(1 << 30));
    let output = run(&plan, &numbered((0..rows).rev()), &Space::new(1 << 20, &scratch)).unwrap();
    assert_eq!(output.len() as i128, rows);
    let sum = |first: i128, last: i128| Value::Number((first + last) * (last - first + 1) / 2);
    for (at, row) in (0..).zip(output) {
        let expected = [sum(0, at), sum(at, rows - 1), sum((at - i128::from(reach)).max(0), at)];
        assert_eq!(row[TYPES.len()..], expected);
    }
}

#[test]
fn only_the_sum_of_a_frame_can_be_too_large() {
    let large = 10_i128.pow(38) - 1;
    let rows = numbered([-large, -large, large, large]);
    let over = |end| {
        let plan = plan(&[], &[SortKey::ascending(KEY)], [sum_of(Bound::Unbounded, end)]);
        run(&plan, &rows, &Space::unlimited()).map(|rows| rows[0][TYPES.len()].clone())
    };
    assert_eq!(over(Bound::Unbounded), Ok(Value::Number(0)));
    assert_eq!(over(Bound::Offset(0)), Err(DeltaError::TooLarge.into()));
}

#[test]
fn a_long_text_that_is_the_result_of_many_rows_comes_in_small_chunks() {
    let mut rows = numbered(0..100);
    rows[0][TEXT] = Value::Text(vec![b'x'; 100_000]);
    let plan =
        plan(&[], &[SortKey::ascending(KEY)], [(WindowFunction::Nth(TEXT, 1), Frame::WHOLE)]);
    let types = TYPES.into_iter().chain([Type::Text]);
    let fields: Vec<_> = types.map(|ty| Field { name: String::new(), ty }).collect();
    let mut keys = Vec::new();
    window(&plan, &fields, &mut |emit| emit(chunk(&rows)), &Space::unlimited(), &mut |chunk| {
        assert!(chunk.vectors[TYPES.len()].texts.len() < 2 * PAGE_BYTES);
        keys.extend_from_slice(chunk.vectors[KEY].plain().unwrap());
        Ok(())
    })
    .unwrap();
    assert_eq!(keys, (0..100).collect::<Vec<_>>());
}
