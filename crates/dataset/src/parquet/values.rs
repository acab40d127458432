//! The values of Parquet columns as numbers of 64 bits, or else as texts in the spelling that nodes read.

use std::io::Write;

use cortado_engine::columns::{Kind, Values};
use cortado_engine::{ColumnSchema, Type as Wanted, write_date, write_decimal, write_time};
use cortado_protocol::limits::RECORD_BYTES;
use parquet::basic::{ConvertedType, LogicalType, TimeUnit, Type};
use parquet::column::page::PageReader;
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::{
    AsBytes, BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType,
    Int32Type, Int64Type, Int96, Int96Type,
};
use parquet::errors::{ParquetError, Result};
use parquet::schema::types::{ColumnDescPtr, ColumnDescriptor};

use crate::error::Unreadable;

/// Most digits of a decimal.
const DIGITS: i32 = 38;
/// The weight of a value that is spelled here: no such text is longer.
const SPELLED_WEIGHT: usize = 42;
/// The Julian day number of 1970-01-01, in which old timestamps count.
const JULIAN_EPOCH: i64 = 2_440_588;

/// A column of a row group.
pub(super) trait Column: Send {
    /// What each row weighs in a batch, at least.
    fn weight(&self) -> usize;
    /// Reads a row for each weight, which must be there, and adds what the row weighs beyond that.
    fn read(&mut self, weights: &mut [usize]) -> Result<()>;
    /// Appends the values of the next ones of these rows.
    fn append(&mut self, rows: usize, to: &mut Values<'_>);
}

/// A leaf, which may also be read entry by entry as a part of a nested column.
pub(super) trait Entries: Column {
    /// Reads the entries of so many rows, which must be there.
    fn read_entries(&mut self, rows: usize) -> Result<()>;
    /// The definition level and the repetition level of the next one of them.
    fn levels(&self) -> Option<(i16, i16)>;
    /// Passes that entry, and appends its value. Returns whether it has one.
    fn take(&mut self, to: Option<&mut Values<'_>>) -> bool;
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
pub(super) fn check(found: &ColumnDescriptor, wanted: &ColumnSchema) -> Result<(), Unreadable> {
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
        return Err(Unreadable(format!(
            "column '{name}' holds {holds}, and the plan says {wants}: say {usual} there"
        )));
    }
    if wanted.has_format() {
        return Err(Unreadable(format!(
            "column '{name}' holds {holds}, not texts: leave out its 'format' in the plan"
        )));
    }
    Ok(())
}

/// The type that holds all values of a column; `None` if the column has the type null.
pub(super) fn usual_type(column: &ColumnDescriptor) -> Result<Option<Wanted>, Unreadable> {
    if column.logical_type_ref() == Some(&LogicalType::Unknown) {
        return Ok(None);
    }
    Ok(Some(match (meaning(column)?, column.physical_type()) {
        (Meaning::Date, _) => Wanted::Date,
        (Meaning::Timestamp(_, false), _) => Wanted::LocalTimestamp,
        (Meaning::Timestamp(..), _) | (_, Type::INT96) => Wanted::Timestamp,
        (Meaning::Uuid, _) => Wanted::Uuid,
        (Meaning::Decimal(scale), _) => Wanted::Decimal(scale),
        (Meaning::Unsigned, Type::INT64) => Wanted::Decimal(0),
        (Meaning::Time(_), _) | (_, Type::BYTE_ARRAY | Type::FIXED_LEN_BYTE_ARRAY) => Wanted::Text,
        (_, Type::BOOLEAN) => Wanted::Bool,
        (_, Type::FLOAT | Type::DOUBLE) => Wanted::Float,
        (_, Type::INT32 | Type::INT64) => Wanted::Int,
    }))
}

fn meaning(column: &ColumnDescriptor) -> Result<Meaning, Unreadable> {
    let cannot = |what: &str| {
        Err(Unreadable(format!("column '{}' {what}, which can't be read", column.name())))
    };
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
        Some(LogicalType::Decimal(size)) => decimal(size.precision, size.scale),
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

/// How a column travels in batches.
pub(super) fn kind(column: &ColumnDescriptor) -> Result<Kind, Unreadable> {
    Ok(match (column.physical_type(), meaning(column)?) {
        (Type::BOOLEAN, _) => Kind::Bool,
        (Type::DOUBLE, _) => Kind::Float,
        (Type::FLOAT | Type::INT96, _)
        | (Type::INT64, Meaning::Unsigned)
        | (_, Meaning::Time(_)) => Kind::Text,
        (Type::INT32 | Type::INT64, meaning) => match meaning {
            Meaning::Decimal(scale) => Kind::Decimal(scale),
            Meaning::Date => Kind::Date,
            Meaning::Timestamp(unit, is_utc) => Kind::Timestamp { unit: unit as u32, is_utc },
            _ => Kind::Decimal(0),
        },
        // More bytes could hold more digits than the column says.
        (Type::FIXED_LEN_BYTE_ARRAY, Meaning::Decimal(scale)) if column.type_length() <= 8 => {
            Kind::Decimal(scale)
        }
        _ => Kind::Text,
    })
}

/// A column whose values a function appends.
struct Typed<T: DataType, A> {
    reader: ColumnReaderImpl<T>,
    /// The level of values that are not null.
    present: i16,
    /// The definition levels and the repetition levels, unless all are alike.
    levels: Vec<i16>,
    repeats: Vec<i16>,
    values: Vec<T::T>,
    /// The next row and the next value that is not null.
    row: usize,
    value: usize,
    /// The weight of each value; `None` if it is a text of the file.
    weight: Option<usize>,
    append: A,
}

impl<T: DataType, A: Fn(&[T::T], &mut Values<'_>) + Send> Column for Typed<T, A> {
    fn weight(&self) -> usize {
        self.weight.unwrap_or(Kind::Text.weight())
    }

    fn read(&mut self, weights: &mut [usize]) -> Result<()> {
        let rows = weights.len();
        self.read_entries(rows)?;
        if self.values.len() == rows {
            self.levels.clear();
        }
        if self.weight.is_none() {
            let is_present =
                |row: &usize| self.levels.get(*row).is_none_or(|level| *level == self.present);
            for (row, value) in (0..rows).filter(is_present).zip(&self.values) {
                weights[row] += text(value.as_bytes()).len();
            }
        }
        Ok(())
    }

    fn append(&mut self, rows: usize, to: &mut Values<'_>) {
        let end = self.row + rows;
        while self.row < end {
            let levels = self.levels.get(self.row..end);
            let present = levels.map_or(end - self.row, |levels| {
                levels.iter().take_while(|level| **level == self.present).count()
            });
            let values = &self.values[self.value..];
            let values = &values[..present.min(values.len())];
            (self.append)(values, to);
            if values.is_empty() {
                to.push_null();
            }
            (self.row, self.value) = (self.row + values.len().max(1), self.value + values.len());
        }
    }
}

impl<T: DataType, A: Fn(&[T::T], &mut Values<'_>) + Send> Entries for Typed<T, A> {
    fn read_entries(&mut self, rows: usize) -> Result<()> {
        let Self { reader, levels, repeats, values, .. } = self;
        levels.clear();
        repeats.clear();
        values.clear();
        let (read, ..) = reader.read_records(rows, Some(levels), Some(repeats), values)?;
        (self.row, self.value) = (0, 0);
        if read < rows {
            return Err(ParquetError::General(format!("a column lacks {} values", rows - read)));
        }
        Ok(())
    }

    fn levels(&self) -> Option<(i16, i16)> {
        let level = |levels: &[i16]| levels.get(self.row).copied().unwrap_or(0);
        (self.row < self.levels.len().max(self.values.len()))
            .then(|| (level(&self.levels), level(&self.repeats)))
    }

    fn take(&mut self, to: Option<&mut Values<'_>>) -> bool {
        let is_present = self.levels().is_some_and(|(level, _)| level == self.present);
        let value = self.values.get(self.value..=self.value).filter(|_| is_present);
        value.zip(to).into_iter().for_each(|(value, to)| (self.append)(value, to));
        (self.row, self.value) = (self.row + 1, self.value + usize::from(is_present));
        value.is_some()
    }
}

/// A column that has the same value in each row.
impl Column for Option<String> {
    fn weight(&self) -> usize {
        Kind::Text.weight() + self.as_deref().map_or(0, str::len)
    }

    fn read(&mut self, _: &mut [usize]) -> Result<()> {
        Ok(())
    }

    fn append(&mut self, rows: usize, to: &mut Values<'_>) {
        (0..rows).for_each(|_| to.push(self.as_deref().map(str::as_bytes)));
    }
}

/// Makes columns of one leaf.
struct Leaf {
    column: ColumnDescPtr,
    pages: Box<dyn PageReader>,
    kind: Kind,
}

impl Leaf {
    fn typed<T: DataType>(
        self,
        weight: Option<usize>,
        append: impl Fn(&[T::T], &mut Values<'_>) + Send + 'static,
    ) -> Box<dyn Entries> {
        let present = self.column.max_def_level();
        let reader = ColumnReaderImpl::<T>::new(self.column, self.pages);
        let (levels, repeats, values, row, value) = Default::default();
        Box::new(Typed { reader, present, levels, repeats, values, row, value, weight, append })
    }

    fn numbers<T: DataType>(
        self,
        number: impl Fn(&T::T) -> i64 + Send + 'static,
    ) -> Box<dyn Entries> {
        let weight = Some(self.kind.weight());
        self.typed::<T>(weight, move |values, to| to.push_numbers(values.iter().map(&number)))
    }

    fn spelled<T: DataType>(
        self,
        spell: impl Fn(&T::T, &mut Vec<u8>) + Send + 'static,
    ) -> Box<dyn Entries> {
        self.typed::<T>(Some(SPELLED_WEIGHT), move |values, to| {
            values.iter().for_each(|value| to.push_text(|out| spell(value, out)));
        })
    }

    /// A column of byte arrays.
    fn bytes<T: DataType>(self, meaning: Meaning) -> Box<dyn Entries> {
        match meaning {
            _ if self.kind != Kind::Text => {
                self.numbers::<T>(|value| mantissa(value.as_bytes()) as i64)
            }
            Meaning::Decimal(scale) => self.spelled::<T>(move |value, out| {
                write_decimal(mantissa(value.as_bytes()), scale, out)
            }),
            Meaning::Uuid if self.column.type_length() == 16 => self.spelled::<T>(|value, out| {
                let _ =
                    write!(out, "{}", uuid::Uuid::from_slice(value.as_bytes()).unwrap_or_default());
            }),
            _ => self.typed::<T>(None, |values, to| {
                values.iter().for_each(|value| to.push(Some(text(value.as_bytes()))))
            }),
        }
    }
}

/// The values of a column, from its pages. Times of 96 bits are marked as UTC if the plan's column `has_zone`.
pub(super) fn column(
    column: ColumnDescPtr,
    pages: Box<dyn PageReader>,
    has_zone: bool,
) -> Result<Box<dyn Entries>> {
    let failed = |Unreadable(problem)| ParquetError::General(problem);
    let (meaning, physical) = (meaning(&column).map_err(failed)?, column.physical_type());
    let leaf = Leaf { kind: kind(&column).map_err(failed)?, column, pages };
    Ok(match (physical, meaning) {
        (Type::BOOLEAN, _) => leaf.numbers::<BoolType>(|value| i64::from(*value)),
        (Type::INT32, Meaning::Unsigned) => {
            leaf.numbers::<Int32Type>(|value| value.cast_unsigned().into())
        }
        (Type::INT32, Meaning::Time(unit)) => leaf.spelled::<Int32Type>(move |value, out| {
            write_time(i64::from(*value).wrapping_mul(unit), out)
        }),
        (Type::INT32, _) => leaf.numbers::<Int32Type>(|value| i64::from(*value)),
        (Type::INT64, Meaning::Unsigned) => leaf
            .spelled::<Int64Type>(|value, out| write_decimal(value.cast_unsigned().into(), 0, out)),
        (Type::INT64, Meaning::Time(unit)) => {
            leaf.spelled::<Int64Type>(move |value, out| write_time(value.wrapping_mul(unit), out))
        }
        (Type::INT64, _) => leaf.numbers::<Int64Type>(|value| *value),
        (Type::INT96, _) => leaf.spelled::<Int96Type>(move |value, out| {
            old_time(value, out);
            out.extend(has_zone.then_some(b'Z'));
        }),
        // The shortest digits that give the same number.
        // As results write them: other writers choose another one of two texts that are equally short.
        (Type::FLOAT, _) => leaf.spelled::<FloatType>(|value, out| {
            out.extend_from_slice(zmij::Buffer::new().format(*value).as_bytes());
        }),
        (Type::DOUBLE, _) => leaf.numbers::<DoubleType>(|value| value.to_bits().cast_signed()),
        (Type::BYTE_ARRAY, _) => leaf.bytes::<ByteArrayType>(meaning),
        (Type::FIXED_LEN_BYTE_ARRAY, _) => leaf.bytes::<FixedLenByteArrayType>(meaning),
    })
}

/// A timestamp of 96 bits: nanoseconds of the day, and the Julian day.
fn old_time(value: &Int96, out: &mut Vec<u8>) {
    let [low, high, day] = value.data() else { return };
    write_date(i64::from(*day) - JULIAN_EPOCH, out);
    out.push(b' ');
    write_time((u64::from(*high) << 32 | u64::from(*low)) as i64, out);
}

/// Two's complement, the highest byte first; the plan's digits fit the last 16 bytes.
fn mantissa(value: &[u8]) -> i128 {
    let start = if value.first().is_some_and(|byte| *byte >= 0x80) { -1 } else { 0 };
    value.iter().fold(start, |number: i128, byte| number << 8 | i128::from(*byte))
}

/// A longer value is rejected with its row anyway.
fn text(value: &[u8]) -> &[u8] {
    &value[..value.len().min(RECORD_BYTES + 1)]
}
