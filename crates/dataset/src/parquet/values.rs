//! The values of Parquet columns as text, in the spelling that nodes read.

use std::io::Write;

use cortado_engine::csv::Row;
use cortado_engine::{ColumnSchema, Type as Wanted, write_date, write_decimal, write_time};
use cortado_protocol::limits::RECORD_BYTES;
use parquet::basic::{ConvertedType, LogicalType, TimeUnit, Type};
use parquet::column::page::PageReader;
use parquet::column::reader::{ColumnReaderImpl, get_column_reader, get_typed_column_reader};
use parquet::data_type::{
    BoolType, ByteArray, ByteArrayType, DataType, DoubleType, FixedLenByteArray,
    FixedLenByteArrayType, FloatType, Int32Type, Int64Type, Int96, Int96Type,
};
use parquet::errors::{ParquetError, Result};
use parquet::schema::types::{ColumnDescPtr, ColumnDescriptor};

/// Most digits of a decimal.
const DIGITS: i32 = 38;
const NANOS_PER_DAY: i128 = 86_400_000_000_000;
/// The Julian day number of 1970-01-01, in which old timestamps count.
const JULIAN_EPOCH: i64 = 2_440_588;

/// A column of a row group.
pub(super) trait Column: Send {
    /// Reads so many rows, which must be there.
    fn read(&mut self, rows: usize) -> Result<()>;
    /// Appends the value of the next one of these rows.
    fn put(&mut self, row: &mut Row<'_>);
}

/// What the numbers or bytes of a column mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Meaning {
    /// What they are.
    Plain,
    Unsigned,
    Date,
    /// Nanoseconds in a unit.
    Time(i64),
    /// Nanoseconds in a unit, and whether the times are in UTC.
    Timestamp(i64, bool),
    /// Fractional digits.
    Decimal(u8),
    Uuid,
}

/// Checks that a column can be read for a column of the plan. Texts fit any type, as in CSV.
pub(super) fn check(
    found: &ColumnDescriptor,
    wanted: &ColumnSchema,
) -> std::result::Result<(), String> {
    use Wanted::{Bool, Date, Text, Timestamp, Uuid};
    let (name, wants) = (found.name(), wanted.ty.ty);
    // A column of the type null has no value that could be wrong.
    if found.logical_type_ref() == Some(&LogicalType::Unknown) && wanted.ty.nullable {
        return Ok(());
    }
    // What it holds, the type for that, and whether the plan's type takes it.
    let (holds, usual, fits) = match (meaning(found)?, found.physical_type()) {
        (Meaning::Date, _) => ("dates", "date", matches!(wants, Date | Timestamp)),
        (Meaning::Timestamp(..), _) | (_, Type::INT96) => {
            ("timestamps", "timestamp", wants == Timestamp)
        }
        (Meaning::Time(_), _) => ("times of day", "text", false),
        (Meaning::Uuid, _) => ("UUIDs", "uuid", wants == Uuid),
        (_, Type::BOOLEAN) => ("truth values", "bool", wants == Bool),
        (Meaning::Plain, Type::BYTE_ARRAY | Type::FIXED_LEN_BYTE_ARRAY) => return Ok(()),
        // Unix times.
        _ if wanted.has_format() => return Ok(()),
        _ => ("numbers", "int, decimal or float64", !matches!(wants, Date | Timestamp | Uuid)),
    };
    if !fits && wants != Text {
        return Err(format!(
            "column '{name}' holds {holds}, and the plan says {wants}: say {usual} there"
        ));
    }
    if wanted.has_format() {
        return Err(format!(
            "column '{name}' holds {holds}, not texts: leave out its 'format' in the plan"
        ));
    }
    Ok(())
}

fn meaning(column: &ColumnDescriptor) -> std::result::Result<Meaning, String> {
    let cannot =
        |what: &str| Err(format!("column '{}' {what}, which can't be read", column.name()));
    let nanos = |unit: &TimeUnit| match unit {
        TimeUnit::MILLIS => 1_000_000,
        TimeUnit::MICROS => 1_000,
        TimeUnit::NANOS => 1,
    };
    let decimal = |precision: i32, scale: i32| match u8::try_from(scale) {
        Ok(scale) if precision <= DIGITS && i32::from(scale) <= precision => {
            Ok(Meaning::Decimal(scale))
        }
        _ => cannot(&format!("has decimals of {precision} digits, {scale} of them fractional")),
    };
    match column.logical_type_ref() {
        Some(LogicalType::Integer(int)) if !int.is_signed => Ok(Meaning::Unsigned),
        Some(LogicalType::Decimal(of)) => decimal(of.precision, of.scale),
        Some(LogicalType::Date) => Ok(Meaning::Date),
        Some(LogicalType::Time(time)) => Ok(Meaning::Time(nanos(&time.unit))),
        Some(LogicalType::Timestamp(time)) => {
            Ok(Meaning::Timestamp(nanos(&time.unit), time.is_adjusted_to_u_t_c))
        }
        Some(LogicalType::Uuid) => Ok(Meaning::Uuid),
        Some(LogicalType::Float16) => cannot("has floating point numbers of 16 bits"),
        Some(
            LogicalType::Integer(_)
            | LogicalType::String
            | LogicalType::Enum
            | LogicalType::Json
            | LogicalType::Unknown,
        ) => Ok(Meaning::Plain),
        Some(other) => cannot(&format!("is of type {other:?}")),
        // Files of old programs have only these.
        None => match column.converted_type() {
            ConvertedType::UINT_8
            | ConvertedType::UINT_16
            | ConvertedType::UINT_32
            | ConvertedType::UINT_64 => Ok(Meaning::Unsigned),
            ConvertedType::DECIMAL => decimal(column.type_precision(), column.type_scale()),
            ConvertedType::DATE => Ok(Meaning::Date),
            ConvertedType::TIME_MILLIS => Ok(Meaning::Time(1_000_000)),
            ConvertedType::TIME_MICROS => Ok(Meaning::Time(1_000)),
            ConvertedType::TIMESTAMP_MILLIS => Ok(Meaning::Timestamp(1_000_000, true)),
            ConvertedType::TIMESTAMP_MICROS => Ok(Meaning::Timestamp(1_000, true)),
            ConvertedType::INTERVAL => cannot("has intervals"),
            _ => Ok(Meaning::Plain),
        },
    }
}

/// A column whose values are written by a function.
struct Typed<T: DataType, W> {
    reader: ColumnReaderImpl<T>,
    /// The level of values that are not null.
    present: i16,
    levels: Vec<i16>,
    values: Vec<T::T>,
    /// The next row and the next value that is not null.
    row: usize,
    value: usize,
    write: W,
}

impl<T: DataType, W: Fn(&T::T, &mut Row<'_>) + Send> Column for Typed<T, W> {
    fn read(&mut self, rows: usize) -> Result<()> {
        self.levels.clear();
        self.values.clear();
        (self.row, self.value) = (0, 0);
        let levels = Some(&mut self.levels);
        let (read, ..) = self.reader.read_records(rows, levels, None, &mut self.values)?;
        if read < rows {
            return Err(ParquetError::General(format!("a column lacks {} values", rows - read)));
        }
        Ok(())
    }

    fn put(&mut self, row: &mut Row<'_>) {
        let present = self.levels.get(self.row).is_none_or(|level| *level == self.present);
        self.row += 1;
        match self.values.get(self.value).filter(|_| present) {
            Some(value) => {
                (self.write)(value, row);
                self.value += 1;
            }
            None => row.null(),
        }
    }
}

/// A column that has the same value in each row.
pub(super) fn constant(value: Option<String>) -> Box<dyn Column> {
    Box::new(value)
}

impl Column for Option<String> {
    fn read(&mut self, _: usize) -> Result<()> {
        Ok(())
    }

    fn put(&mut self, row: &mut Row<'_>) {
        row.optional(self.as_deref());
    }
}

/// The values of a column, from its pages. Times of 96 bits are marked as UTC if the plan's column `has_zone`.
pub(super) fn column(
    column: ColumnDescPtr,
    pages: Box<dyn PageReader>,
    has_zone: bool,
) -> Result<Box<dyn Column>> {
    fn typed<T: DataType>(
        column: &ColumnDescPtr,
        pages: Box<dyn PageReader>,
        write: impl Fn(&T::T, &mut Row<'_>) + Send + 'static,
    ) -> Result<Box<dyn Column>> {
        let reader = get_typed_column_reader::<T>(get_column_reader(column.clone(), pages));
        let (present, levels, values) = (column.max_def_level(), Vec::new(), Vec::new());
        Ok(Box::new(Typed { reader, present, levels, values, row: 0, value: 0, write }))
    }
    let meaning = meaning(&column).map_err(ParquetError::General)?;
    let of = &column;
    match column.physical_type() {
        Type::BOOLEAN => typed::<BoolType>(of, pages, |value, row| {
            row.value(if *value { b"true" } else { b"false" });
        }),
        Type::INT32 => typed::<Int32Type>(of, pages, move |value, row| match meaning {
            Meaning::Unsigned => put_number(i128::from(*value as u32), meaning, row),
            _ => put_number(i128::from(*value), meaning, row),
        }),
        Type::INT64 => typed::<Int64Type>(of, pages, move |value, row| match meaning {
            Meaning::Unsigned => put_number(i128::from(*value as u64), meaning, row),
            _ => put_number(i128::from(*value), meaning, row),
        }),
        Type::INT96 => typed::<Int96Type>(of, pages, move |value, row| {
            row.plain(|out| {
                old_time(value, out);
                out.extend(has_zone.then_some(b'Z'));
            })
        }),
        // The shortest digits that give the same number.
        // As results write them: other writers choose another one of two texts that are equally short.
        Type::FLOAT => typed::<FloatType>(of, pages, |value, row| {
            row.plain(|out| out.extend_from_slice(zmij::Buffer::new().format(*value).as_bytes()));
        }),
        Type::DOUBLE => typed::<DoubleType>(of, pages, |value, row| {
            row.plain(|out| out.extend_from_slice(zmij::Buffer::new().format(*value).as_bytes()));
        }),
        Type::BYTE_ARRAY => typed::<ByteArrayType>(of, pages, move |value: &ByteArray, row| {
            put_bytes(value.data(), meaning, row);
        }),
        Type::FIXED_LEN_BYTE_ARRAY => {
            typed::<FixedLenByteArrayType>(of, pages, move |value: &FixedLenByteArray, row| {
                put_bytes(value.data(), meaning, row);
            })
        }
    }
}

fn put_number(value: i128, meaning: Meaning, row: &mut Row<'_>) {
    row.plain(|out| match meaning {
        Meaning::Plain | Meaning::Unsigned | Meaning::Uuid => write_decimal(value, 0, out),
        Meaning::Decimal(scale) => write_decimal(value, scale, out),
        Meaning::Date => write_date(value as i64, out),
        Meaning::Time(unit) => write_time((value * i128::from(unit)) as i64, out),
        Meaning::Timestamp(unit, utc) => {
            let nanos = value * i128::from(unit);
            write_date(nanos.div_euclid(NANOS_PER_DAY) as i64, out);
            out.push(b' ');
            write_time(nanos.rem_euclid(NANOS_PER_DAY) as i64, out);
            if utc {
                out.push(b'Z');
            }
        }
    });
}

/// A timestamp of 96 bits: nanoseconds of the day, and the Julian day.
fn old_time(value: &Int96, out: &mut Vec<u8>) {
    let [low, high, day] = value.data() else { return };
    write_date(i64::from(*day) - JULIAN_EPOCH, out);
    out.push(b' ');
    write_time((u64::from(*high) << 32 | u64::from(*low)) as i64, out);
}

fn put_bytes(value: &[u8], meaning: Meaning, row: &mut Row<'_>) {
    match (meaning, value.try_into()) {
        (Meaning::Uuid, Ok(uuid)) => {
            row.plain(|out| drop(write!(out, "{}", uuid::Uuid::from_bytes(uuid))));
        }
        (Meaning::Decimal(scale), _) => {
            // Two's complement, the highest byte first; the plan's digits fit the last 16 bytes.
            let negative = value.first().is_some_and(|byte| *byte >= 0x80);
            let start = if negative { -1 } else { 0 };
            let number =
                value.iter().fold(start, |number: i128, byte| number << 8 | i128::from(*byte));
            row.plain(|out| write_decimal(number, scale, out));
        }
        // A longer value is rejected with its row anyway.
        _ => row.value(&value[..value.len().min(RECORD_BYTES + 1)]),
    }
}
