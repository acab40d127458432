//! Says which columns of a plan do not stand in its files: those that folders name, and those that are null.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cortado_engine::csv::ROW_END;
use cortado_engine::sql::{Doubt, Doubted, quoted};
use cortado_engine::{Filler, TableSchema};

use super::sample::{Findings, Sample, counted};
use crate::listing::some_of;
use crate::scan::Scanned;
use crate::source::Source;
use crate::{Error, ndjson};

/// Most keys that an error names.
const KEYS_TOLD: usize = 20;

/// Adds what the headers of all files lack.
pub(super) fn of_headers(table: &TableSchema, files: &[Scanned], found: &mut Findings) {
    let mut lacking: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for file in files {
        for (column, filler) in file.layout.fillers() {
            lacking.entry((*column, *filler == Filler::Absent)).or_default().push(&file.spec.name);
        }
    }
    let words = lacking.into_iter().map(|((column, is_absent), files)| {
        match (&table.columns[column].name, is_absent) {
            (column, true) => format!("'{column}' is missing and null in {}", some_of(files)),
            (column, false) => of_folders(column),
        }
    });
    let empty = files.iter().filter(|file| file.spec.header.is_empty()).count() as u64;
    found.words.extend(words.chain((empty > 0).then(|| counted(empty, "empty file"))));
    found
        .doubts
        .extend((0..table.columns.len()).filter_map(|column| renamed(table, column, files)));
}

/// A doubt if a file lacks a column, and has another one in its place.
fn renamed(table: &TableSchema, column: usize, files: &[Scanned]) -> Option<Doubt> {
    let field_in = |file: &Scanned| {
        file.layout.columns().iter().find(|(_, other)| *other == column).map(|(field, _)| *field)
    };
    let (usual, field) =
        files.iter().find_map(|file| Some((file.layout.header(), field_in(file)?)))?;
    let mut lacking = files.iter().filter(|file| file.layout.absent().any(|other| other == column));
    let (file, other) = lacking.find_map(|file| {
        let is_new = |other: &&String| !usual.contains(other) && *other != ROW_END;
        let other = file.layout.header().get(field).filter(is_new)?;
        Some((&file.spec.name, other))
    })?;
    let name = &table.columns[column].name;
    let advice = match table.files.is_discovered() {
        true => format!(
            "if both are one column, read coalesce({}, {}); if not, --types '{name}={}' confirms it",
            quoted(name),
            quoted(other),
            table.columns[column].ty.ty
        ),
        false => "rename it in the file, or give the plan both columns".to_owned(),
    };
    let message = format!(
        "{file} has '{other}' where other files have '{name}', which would be null there; {advice}"
    );
    Some(Doubt::new(Doubted::Renamed(name.clone(), other.clone()), message))
}

/// Checks that the files of Parquet have one unit for each duration that a plan reads.
pub(super) fn check_durations(
    root: &Path,
    table: &TableSchema,
    files: &[String],
) -> Result<(), Error> {
    let mut units = BTreeMap::new();
    for file in files {
        for (name, unit) in Source::parquet_schema(root, file)?.durations {
            let Some(column) = table.columns.iter().find(|own| own.is_called(&name)) else {
                continue;
            };
            if let Some(other) =
                units.insert(&column.name, unit.clone()).filter(|other| *other != unit)
            {
                let why = format!(
                    "column '{name}' has durations in {unit}, and in {other} in other files: make two tables"
                );
                return Err(Error::in_file(&root.join(file), why));
            }
        }
    }
    Ok(())
}

fn of_folders(column: &str) -> String {
    format!("'{column}' from the names of folders")
}

/// What the first lines of files of NDJSON lack.
///
/// # Errors
/// With the keys that are there, if a column may not be null, or if a key differs from it by case only.
pub(super) fn of_objects(table: &TableSchema, samples: &[Sample]) -> Result<Vec<String>, Error> {
    let keys: BTreeSet<_> = samples.iter().flat_map(|sample| ndjson::keys(&sample.text)).collect();
    let found: BTreeSet<_> = samples
        .iter()
        .flat_map(|sample| ndjson::found(&sample.text, &sample.name, table))
        .collect();
    let mut words = Vec::new();
    for (_, column) in
        table.columns.iter().enumerate().filter(|(at, _)| !keys.is_empty() && !found.contains(at))
    {
        if samples.iter().any(|sample| table.filler(&sample.name, column) != Filler::Absent) {
            words.push(of_folders(&column.name));
        } else if column.ty.nullable
            && !keys.iter().any(|key| key.eq_ignore_ascii_case(&column.name))
        {
            words.push(format!("no '{}' in the first lines", column.name));
        } else {
            let mut told: Vec<_> = keys.iter().take(KEYS_TOLD).map(String::as_str).collect();
            told.extend((keys.len() > KEYS_TOLD).then_some("…"));
            let (table, column, told) = (&table.name, &column.name, told.join(", "));
            return Err(Error::BadInput(format!(
                "table {table}: column '{column}' is missing; the first lines have the keys: {told}"
            )));
        }
    }
    let has_comments = |sample: &Sample| {
        ndjson::behind_comments(&sample.text).trim_ascii() != sample.text.trim_ascii()
    };
    words
        .extend(samples.iter().any(has_comments).then(|| "without the comments on top".to_owned()));
    Ok(words)
}
