//! Converts Parquet files to batches of columns: the needed columns, row group by row
//! group. In memory are at most two pages of each of these columns (one is their dictionary), and some
//! rows of their values.

mod durations;
mod fields;
mod nested;
mod pages;
mod values;

use std::fs::File;
use std::io;
use std::sync::Arc;

use cortado_engine::columns::{Columns, Kind};
use cortado_engine::{Layout, TableSchema, Type};
use parquet::basic::{Compression, LogicalType};
use parquet::errors::ParquetError;
use parquet::file::metadata::{ParquetMetaData, ParquetMetaDataReader, RowGroupMetaData};
use parquet::schema::types::SchemaDescriptor;

use crate::converter::Converter;
use crate::error::{Unreadable, invalid};
pub(crate) use fields::Shape;
use fields::{Field, Node};
use nested::{Leaf, Nested};
use values::Column;

/// Rows whose values are read at once.
const ROWS: usize = 4_096;
/// The same with a nested column, whose texts are held together.
const NESTED_ROWS: usize = 128;
/// Most rows for each byte of a file. Equal values take little room: a thousand rows a byte or so.
const MOST_RATIO: u64 = 100_000;

/// Whether a file that starts with these bytes is Parquet. A text may begin with the same letters, but
/// is followed by no control character.
pub(super) fn is_parquet(head: &[u8]) -> bool {
    matches!(head, [b'P', b'A', b'R', b'1', 0x10..=0x1f, ..])
}

/// The error about a Parquet file in an archive, in which nobody can jump to its parts.
pub(super) fn packed_again(archive: &str) -> Unreadable {
    Unreadable(format!("this is a Parquet file, packed with {archive} once more: unpack it"))
}

/// Where a column of the table has its values.
#[derive(Clone)]
enum Origin {
    /// In this leaf of the schema. Times of 96 bits are in UTC, which matters only to a column with a zone.
    Leaf { leaf: usize, has_zone: bool },
    /// In the leaves of this field.
    Nested(Field),
    /// All rows have this one.
    Constant(Option<String>),
}

/// What the footer of a Parquet file says.
pub(super) struct Schema {
    /// The columns that can be read, in order, with the types of their values or items. The type null is no type.
    pub(super) columns: Vec<(String, Shape, Option<Type>)>,
    /// The structs, whose fields are among these columns.
    pub(super) structs: Vec<String>,
    /// The columns of integers that are durations, with their units.
    pub(super) durations: Vec<(String, String)>,
    /// Why the others can't be read.
    pub(super) left_out: Vec<String>,
    pub(super) rows: u64,
}

impl Schema {
    /// Reads the footer of a file.
    ///
    /// # Errors
    /// What is wrong with the file.
    pub(super) fn of(file: &File) -> Result<Self, Unreadable> {
        let (metadata, rows) = footer(file)?;
        let schema = metadata.file_metadata().schema_descr();
        let all = fields::all(schema, true)?;
        let (mut columns, mut structs, mut left_out) = (Vec::new(), Vec::new(), Vec::new());
        let variants = Vec::from_iter(schema.root_schema().get_fields().iter().filter(|ty| {
            matches!(ty.get_basic_info().logical_type_ref(), Some(LogicalType::Variant(_)))
        }));
        for (name, field) in &all {
            let is_part = |own: &str| name == own || name.starts_with(&format!("{own}."));
            if let Some(own) = variants.iter().map(|ty| ty.name()).find(|own| is_part(own)) {
                left_out.push(format!("column '{own}' has the type VARIANT, which can't be read"));
                continue;
            }
            let types = field.leaves.clone().map(|leaf| values::usual_type(&schema.column(leaf)));
            match (&field.node, types.collect::<Result<Vec<_>, _>>()) {
                (Node::Struct(_), types) => structs.extend(types.ok().map(|_| name.clone())),
                _ if all.iter().filter(|(other, _)| other == name).count() > 1 => {
                    left_out.push(format!("two columns are called '{name}'"));
                }
                (_, Ok(types)) => {
                    columns.push((name.clone(), field.shape(), types.first().copied().flatten()));
                }
                (Node::Leaf, Err(problem)) => left_out.push(problem.0),
                (_, Err(problem)) => left_out.push(format!("in '{name}', {problem}")),
            }
        }
        let durations = durations::of(metadata.file_metadata()).unwrap_or_default();
        Ok(Self { columns, structs, durations, left_out, rows })
    }
}

/// The rows of a Parquet file.
pub(super) struct Rows {
    file: Arc<File>,
    metadata: ParquetMetaData,
    pub(super) layout: Layout,
    origins: Vec<Origin>,
    next_group: usize,
    /// The columns of the open row group.
    columns: Vec<Box<dyn Column>>,
    /// Its rows whose values are not read yet.
    left: usize,
    /// The weights of the rows whose values are read. Those from `at` on are in no batch yet.
    weights: Vec<usize>,
    at: usize,
    batch: Columns<'static>,
}

impl Rows {
    /// Opens a file.
    ///
    /// # Errors
    /// What is wrong with the file, or why it does not fit the table.
    pub(super) fn open(file: File, name: &str, table: &TableSchema) -> Result<Self, Unreadable> {
        let (metadata, _) = footer(&file)?;
        let (layout, origins) = origins(metadata.file_metadata().schema_descr(), name, table)?;
        for origin in &origins {
            let leaves = match origin {
                Origin::Leaf { leaf, .. } => *leaf..leaf + 1,
                Origin::Nested(field) => field.leaves.clone(),
                Origin::Constant(_) => continue,
            };
            for leaf in leaves {
                metadata.row_groups().iter().try_for_each(|group| check_column(group, leaf))?;
            }
        }
        let kind = |origin: &Origin| match origin {
            Origin::Leaf { leaf, .. } => {
                values::kind(&metadata.file_metadata().schema_descr().column(*leaf))
            }
            Origin::Nested(_) | Origin::Constant(_) => Ok(Kind::Text),
        };
        let batch = Columns::new(origins.iter().map(kind).collect::<Result<Vec<_>, _>>()?);
        Ok(Self {
            file: Arc::new(file),
            metadata,
            layout,
            origins,
            next_group: 0,
            columns: Vec::new(),
            left: 0,
            weights: Vec::new(),
            at: 0,
            batch,
        })
    }

    /// Reads the values of the next rows; false at the end.
    fn read_rows(&mut self) -> Result<bool, ParquetError> {
        while self.left == 0 {
            let Some(group) = self.metadata.row_groups().get(self.next_group) else {
                return Ok(false);
            };
            self.next_group += 1;
            self.left = usize::try_from(group.num_rows())?;
            let entries = |leaf: usize, has_zone| {
                let column = group.column(leaf);
                let pages = pages::open(&self.file, column, self.left)?;
                values::column(column.column_descr_ptr(), pages, has_zone)
            };
            let leaf_of_nested = |leaf| {
                let column = group.column(leaf).column_descr();
                let described =
                    values::kind(column).and_then(|kind| Ok((kind, values::usual_type(column)?)));
                let (kind, ty) = described.map_err(|problem| ParquetError::General(problem.0))?;
                Ok::<_, ParquetError>(Leaf::new(entries(leaf, false)?, kind, ty))
            };
            let open = |origin: &Origin| -> Result<Box<dyn Column>, ParquetError> {
                Ok(match origin {
                    Origin::Constant(value) => Box::new(value.clone()),
                    Origin::Leaf { leaf, has_zone } => entries(*leaf, *has_zone)?,
                    Origin::Nested(field) => {
                        let leaves =
                            field.leaves.clone().map(leaf_of_nested).collect::<Result<_, _>>()?;
                        Box::new(Nested::new(field.clone(), leaves))
                    }
                })
            };
            self.columns = self.origins.iter().map(open).collect::<Result<_, _>>()?;
        }
        let is_nested = self.origins.iter().any(|origin| matches!(origin, Origin::Nested(_)));
        let rows = self.left.min(if is_nested { NESTED_ROWS } else { ROWS });
        (self.left, self.at) = (self.left - rows, 0);
        self.weights.clear();
        self.weights.resize(rows, self.columns.iter().map(|column| column.weight()).sum());
        let read = self.columns.iter_mut().try_for_each(|column| column.read(&mut self.weights));
        // Another thread may ask for the next batch before it hears of the error.
        read.inspect_err(|_| self.weights.clear()).map(|()| true)
    }
}

impl Converter for Rows {
    fn next(&mut self, target: usize) -> io::Result<&mut Columns<'static>> {
        while self.at < self.weights.len()
            || self.read_rows().map_err(|error| invalid(damaged(&error).0))?
        {
            let weights = &self.weights[self.at..];
            let rows = self.batch.fitting(target, weights.iter().copied());
            if rows == 0 {
                break;
            }
            let columns = self.columns.iter_mut().zip(&mut self.batch.values);
            columns.for_each(|(column, values)| column.append(rows, values));
            self.batch.count(rows, weights[..rows].iter().sum());
            self.at += rows;
        }
        Ok(&mut self.batch)
    }
}

fn damaged(error: &ParquetError) -> Unreadable {
    Unreadable(format!(
        "this is no Parquet file, or it is damaged or cut off, or it has encrypted columns ({error}): copy or make it again"
    ))
}

/// The footer of a file, and its number of rows.
fn footer(file: &File) -> Result<(ParquetMetaData, u64), Unreadable> {
    let reader = ParquetMetaDataReader::new();
    let metadata = reader.parse_and_finish(file).map_err(|error| damaged(&error))?;
    let bytes = file.metadata().map_err(|error| Unreadable(error.to_string()))?.len();
    count_rows(&metadata, bytes).map(|rows| (metadata, rows))
}

/// Refuses a file that claims more rows than files of its size have: it may be made to keep the
/// cluster busy.
fn count_rows(metadata: &ParquetMetaData, bytes: u64) -> Result<u64, Unreadable> {
    let rows = metadata.row_groups().iter().map(RowGroupMetaData::num_rows);
    let rows =
        rows.map(|rows| u64::try_from(rows).unwrap_or(u64::MAX)).fold(0, u64::saturating_add);
    if rows / bytes.max(1) > MOST_RATIO {
        return Err(Unreadable(format!(
            "the file claims {rows} rows in {bytes} bytes, which can't be: make it again"
        )));
    }
    Ok(rows)
}

/// Checks that a column of a row group can be read, and has a value or a null for each row.
fn check_column(group: &RowGroupMetaData, leaf: usize) -> Result<(), Unreadable> {
    let column = group.column(leaf);
    let (name, packing) = (column.column_descr().name(), column.compression());
    if packing == Compression::LZO {
        return Err(Unreadable(format!(
            "column '{name}' is packed with {packing}, which can't be read: write the file with snappy, \
             gzip, zstd, LZ4 or Brotli"
        )));
    }
    // The crate ends the program if one of them is negative.
    let start = column.dictionary_page_offset().unwrap_or(column.data_page_offset());
    if start < 0 || column.compressed_size() < 0 {
        return Err(damaged(&ParquetError::General(format!("column '{name}' is nowhere"))));
    }
    if column.num_values() != group.num_rows() && column.column_descr().max_rep_level() == 0 {
        let (values, rows) = (column.num_values(), group.num_rows());
        let what = format!("column '{name}' has {values} values for {rows} rows");
        return Err(damaged(&ParquetError::General(what)));
    }
    Ok(())
}

/// Finds the table's columns in a schema.
fn origins(
    schema: &SchemaDescriptor,
    path: &str,
    table: &TableSchema,
) -> Result<(Layout, Vec<Origin>), Unreadable> {
    let (names, fields): (Vec<_>, Vec<_>) =
        fields::all(schema, table.files.rules.checks_files())?.into_iter().unzip();
    let layout =
        table.bind_file(path, &names.into()).map_err(|error| Unreadable(error.to_string()))?;
    let mut origins = vec![Origin::Constant(None); table.columns.len()];
    for (column, filler) in layout.fillers() {
        origins[*column] = Origin::Constant(filler.text().map(str::to_owned));
    }
    for &(field, column) in layout.columns() {
        let (name, field, wanted) =
            (&layout.header()[field], &fields[field], &table.columns[column]);
        origins[column] = match field.node {
            Node::Leaf => {
                let leaf = field.leaves.start;
                values::check(&schema.column(leaf), wanted)?;
                let has_zone = wanted.has_zone() && table.files.rules.checks_files();
                Origin::Leaf { leaf, has_zone }
            }
            _ if wanted.ty.ty == Type::Text => {
                for leaf in field.leaves.clone() {
                    values::kind(&schema.column(leaf))?;
                }
                Origin::Nested(field.clone())
            }
            _ => {
                return Err(Unreadable(format!(
                    "column '{name}' has lists or fields of its own: read it as text, or a field of it as '{name}.FIELD'"
                )));
            }
        };
    }
    Ok((layout, origins))
}

#[cfg(test)]
mod tests;
