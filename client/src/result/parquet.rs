//! Writes reports as Parquet, with the types of the plan.

use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use cortado_engine::{Numeric, Type, instant, parse_date, parse_time};
use cortado_session::Report;
use parquet::basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::data_type::{
    BoolType, ByteArray, ByteArrayType, DoubleType, FixedLenByteArray, FixedLenByteArrayType,
    Int32Type, Int64Type,
};
use parquet::errors::{ParquetError, Result as Written};
use parquet::file::properties::WriterProperties;
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::types::Type as Schema;

use crate::Error;

/// Rows of a row group.
const GROUP_ROWS: usize = 100_000;
/// Most digits of a decimal.
const DIGITS: i32 = 38;
/// Length of decimals and UUIDs.
const FIXED_BYTES: i32 = 16;
const MICROS_PER_DAY: i64 = 86_400_000_000;

/// How the values of a column are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Store {
    Bool,
    Int,
    Float,
    Uuid,
    /// With so many fractional digits.
    Decimal(u8),
    Text,
    Date,
    /// Fractions of a second, in nanoseconds instead of microseconds if any needs them.
    Time {
        nanos: bool,
    },
    Timestamp {
        nanos: bool,
        /// Whether it is in UTC, and no local time.
        is_instant: bool,
    },
}

/// Writes a report; the schema depends on the plan, and on the widest numbers and finest times.
pub(super) fn write(
    report: &Report<'_>,
    out: &mut (dyn Write + Send),
    to: &Path,
) -> Result<(), Error> {
    let stores = stores(report)?;
    let parquet = |error: ParquetError| Error::io("write", to, io::Error::other(error));
    let schema = schema(report, &stores).map_err(parquet)?;
    let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
    let writer = SerializedFileWriter::new(out, Arc::new(schema), Arc::new(properties));
    let mut writer = writer.map_err(parquet)?;
    let mut rows = report.rows()?;
    loop {
        let mut columns: Vec<_> = stores.iter().map(|store| Column::new(*store)).collect();
        let mut count = 0;
        while count < GROUP_ROWS
            && let Some(row) = rows.read()?
        {
            for (at, column) in columns.iter_mut().enumerate() {
                let value = report.value(row, at).map(|value| {
                    match (report.columns[at].1.ty, column.store) {
                        (Type::Quotient(_), Store::Decimal(scale)) => cut(value, scale),
                        _ => value,
                    }
                });
                let shown = || String::from_utf8_lossy(value.unwrap_or_default()).into_owned();
                column.push(value).ok_or_else(|| match column.store {
                    Store::Timestamp { nanos: true, .. } => Error::bad_input(format!(
                        "{}: Parquet has no type for nanoseconds and the time {} in one column: choose \
                         another --format",
                        report.columns[at].0,
                        shown()
                    )),
                    Store::Decimal(scale) => Error::bad_input(format!(
                        "{}: {} does not fit Parquet's {DIGITS} digits beside values with {scale} fractional ones: \
                         round the column, or choose another --format",
                        report.columns[at].0,
                        shown()
                    )),
                    _ => report.unreadable(shown()),
                })?;
            }
            count += 1;
        }
        if count == 0 {
            return writer.close().map(drop).map_err(parquet);
        }
        write_group(&mut writer, &columns).map_err(parquet)?;
    }
}

fn write_group(
    writer: &mut SerializedFileWriter<&mut (dyn Write + Send)>,
    columns: &[Column],
) -> Written<()> {
    let mut group = writer.next_row_group()?;
    for column in columns {
        let mut to = group.next_column()?.ok_or_else(|| ParquetError::EOF("a column".into()))?;
        column.write(&mut to)?;
        to.close()?;
    }
    group.close().map(drop)
}

fn stores(report: &Report<'_>) -> Result<Vec<Store>, Error> {
    let store = |ty: Type| match ty {
        Type::Bool => Store::Bool,
        Type::Int | Type::Oid => Store::Int,
        Type::Float => Store::Float,
        Type::Uuid => Store::Uuid,
        Type::Decimal(scale) | Type::Numeric(scale) | Type::Quotient(scale) => {
            Store::Decimal(scale)
        }
        Type::Date => Store::Date,
        Type::Time => Store::Time { nanos: false },
        // A TOML plan has only one kind of timestamps.
        Type::Timestamp | Type::LocalTimestamp => Store::Timestamp {
            nanos: false,
            is_instant: ty == Type::Timestamp && report.marks_nulls,
        },
        Type::Text
        | Type::YearMonth
        | Type::YearHalf
        | Type::Char
        | Type::Interval
        | Type::Json
        | Type::Array(_)
        | Type::NamedOid
        | Type::PlacedItem => Store::Text,
    };
    let mut stores: Vec<_> = report.columns.iter().map(|(_, column)| store(column.ty)).collect();
    let (mut rows, mut wholes) = (report.rows()?, vec![0; stores.len()]);
    while let Some(row) = rows.read()? {
        let values = row.fields().map(Option::unwrap_or_default);
        for ((store, whole), value) in stores.iter_mut().zip(&mut wholes).zip(values) {
            let fine = || {
                let value = without_offset(value);
                value.rsplit(|byte| *byte == b'.').next().is_some_and(|f| f.len() > 6)
                    && value.contains(&b'.')
            };
            match store {
                // Sums may be longer than their values.
                Store::Int if value.len() > 18 && number::<i64>(value).is_none() => {
                    *store = Store::Decimal(0);
                }
                Store::Decimal(scale) => {
                    let fraction = value.split(|byte| *byte == b'.').nth(1).unwrap_or_default();
                    *scale = (*scale).max(fraction.len().min(DIGITS as usize) as u8);
                    *whole = (*whole).max(value.iter().take_while(|byte| **byte != b'.').count());
                }
                Store::Time { nanos } | Store::Timestamp { nanos, .. } if !*nanos => {
                    *nanos = fine()
                }
                _ => {}
            }
        }
    }
    // The further digits that a tiny quotient shows give way to the whole digits of the others.
    for ((store, whole), (_, column)) in stores.iter_mut().zip(wholes).zip(report.columns.iter()) {
        if let (Store::Decimal(scale), Type::Quotient(least)) = (store, column.ty) {
            *scale = (*scale).min((DIGITS as usize).saturating_sub(whole) as u8).max(least);
        }
    }
    Ok(stores)
}

/// A number with at most so many fractional digits.
fn cut(number: &[u8], scale: u8) -> &[u8] {
    let point = number.iter().position(|byte| *byte == b'.');
    point.and_then(|at| number.get(..=at + usize::from(scale))).unwrap_or(number)
}

fn schema(report: &Report<'_>, stores: &[Store]) -> Written<Schema> {
    let unit = |nanos| if nanos { TimeUnit::NANOS } else { TimeUnit::MICROS };
    let field = |(name, store): (&String, &Store)| {
        let (physical, logical) = match *store {
            Store::Bool => (Physical::BOOLEAN, None),
            Store::Int => (Physical::INT64, None),
            Store::Float => (Physical::DOUBLE, None),
            Store::Uuid => (Physical::FIXED_LEN_BYTE_ARRAY, Some(LogicalType::Uuid)),
            Store::Decimal(scale) => {
                let decimal = LogicalType::decimal(i32::from(scale), DIGITS);
                (Physical::FIXED_LEN_BYTE_ARRAY, Some(decimal))
            }
            Store::Text => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
            Store::Date => (Physical::INT32, Some(LogicalType::Date)),
            Store::Time { nanos } => (Physical::INT64, Some(LogicalType::time(false, unit(nanos)))),
            Store::Timestamp { nanos, is_instant } => {
                (Physical::INT64, Some(LogicalType::timestamp(is_instant, unit(nanos))))
            }
        };
        let mut field = Schema::primitive_type_builder(name, physical)
            .with_repetition(Repetition::OPTIONAL)
            .with_logical_type(logical);
        if physical == Physical::FIXED_LEN_BYTE_ARRAY {
            field = field.with_length(FIXED_BYTES);
        }
        if let Store::Decimal(scale) = *store {
            field = field.with_precision(DIGITS).with_scale(i32::from(scale));
        }
        field.build().map(Arc::new)
    };
    let fields: Written<Vec<_>> = report.keys().iter().zip(stores).map(field).collect();
    Schema::group_type_builder("rows").with_fields(fields?).build()
}

/// The values of a column in a row group.
struct Column {
    store: Store,
    /// For each row 1, or 0 if it is null.
    levels: Vec<i16>,
    values: Values,
}

enum Values {
    Bool(Vec<bool>),
    Days(Vec<i32>),
    Numbers(Vec<i64>),
    Texts(Vec<ByteArray>),
    Floats(Vec<f64>),
    Fixed(Vec<FixedLenByteArray>),
}

impl Column {
    fn new(store: Store) -> Self {
        let values = match store {
            Store::Bool => Values::Bool(Vec::new()),
            Store::Date => Values::Days(Vec::new()),
            Store::Int | Store::Time { .. } | Store::Timestamp { .. } => {
                Values::Numbers(Vec::new())
            }
            Store::Text => Values::Texts(Vec::new()),
            Store::Float => Values::Floats(Vec::new()),
            Store::Decimal(_) | Store::Uuid => Values::Fixed(Vec::new()),
        };
        Self { store, levels: Vec::new(), values }
    }

    /// Takes a value or a null; `None` if the value does not fit the column.
    fn push(&mut self, value: Option<&[u8]>) -> Option<()> {
        self.levels.push(i16::from(value.is_some()));
        let Some(value) = value else { return Some(()) };
        match &mut self.values {
            Values::Bool(values) => values.push(value == b"true"),
            Values::Days(values) => values.push(parse_date(value)?.try_into().ok()?),
            Values::Texts(values) => values.push(value.to_vec().into()),
            Values::Floats(values) => values.push(number(value)?),
            Values::Fixed(values) if self.store == Store::Uuid => {
                let uuid = uuid::Uuid::try_parse_ascii(value).ok()?;
                values.push(uuid.as_bytes().to_vec().into());
            }
            Values::Fixed(values) => {
                let Store::Decimal(scale) = self.store else { return None };
                values.push(
                    Numeric::parse(value).ok()?.to_decimal(scale)?.to_be_bytes().to_vec().into(),
                );
            }
            Values::Numbers(values) => values.push(match self.store {
                Store::Time { nanos } => units(0, parse_time(value)?, nanos)?,
                Store::Timestamp { nanos, .. } => {
                    let (date, time) = without_offset(value).split_at_checked(10)?;
                    units(parse_date(date)?, parse_time(time.get(1..)?)?, nanos)?
                }
                _ => number(value)?,
            }),
        }
        Some(())
    }

    /// The type of `to` is that of the values, because both follow from the store.
    fn write(&self, to: &mut SerializedColumnWriter<'_>) -> Written<()> {
        let levels = Some(&self.levels[..]);
        let written = match &self.values {
            Values::Bool(all) => to.typed::<BoolType>().write_batch(all, levels, None),
            Values::Days(all) => to.typed::<Int32Type>().write_batch(all, levels, None),
            Values::Numbers(all) => to.typed::<Int64Type>().write_batch(all, levels, None),
            Values::Texts(all) => to.typed::<ByteArrayType>().write_batch(all, levels, None),
            Values::Floats(all) => to.typed::<DoubleType>().write_batch(all, levels, None),
            Values::Fixed(all) => {
                to.typed::<FixedLenByteArrayType>().write_batch(all, levels, None)
            }
        };
        written.map(drop)
    }
}

fn without_offset(time: &[u8]) -> &[u8] {
    time.strip_suffix(instant::OFFSET).unwrap_or(time)
}

fn number<N: std::str::FromStr>(text: &[u8]) -> Option<N> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

/// A time as nanoseconds or microseconds; `None` if its number does not fit.
fn units(day: i64, nanos_of_day: i64, nanos: bool) -> Option<i64> {
    let micros = day.checked_mul(MICROS_PER_DAY)?.checked_add(nanos_of_day / 1_000)?;
    if nanos { micros.checked_mul(1_000)?.checked_add(nanos_of_day % 1_000) } else { Some(micros) }
}
