//! Finds everything about a file pattern for which there is no plan: how its files are written, their columns, the
//! types of these, and about how many rows there are. [`crate::sniff()`] finds the format and the dialect.
//!
//! Invariant: a guessed type holds every value that was seen, unchanged. In doubt a column is text, and a statement that
//! depends on its values fails.

mod alone;
mod columns;
mod excerpt;
mod first_line;
mod given;
mod guess;
mod lookalikes;
mod objects;
mod records;
mod separators;
mod times;
mod witnesses;

use std::collections::BTreeSet;
use std::path::Path;

use cortado_engine::sql::{Doubt, Doubted, FileRemarks, FileTable};
use cortado_engine::{Format, Renamed, TableSchema};
use cortado_protocol::job::FileSpec;
use serde::{Deserialize, Serialize};

use self::columns::{Columns, Contents};
pub use self::excerpt::Depth;
use self::given::Given;
use crate::Error;
use crate::error::without_plan;
use crate::parquet::Shape;
use crate::scan::Scanned;
use crate::sniff::Look;
use crate::sniff::sample::Findings;
use crate::source::Source;

/// What the files of a pattern are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Discovered {
    /// Their description for the planner.
    pub table: FileTable,
    /// A line that says what they are taken for.
    pub note: String,
    /// Whether some rows were not seen. These may have other keys, or values that contradict a type.
    #[serde(default)]
    pub is_sample: bool,
    /// What else the planner should know.
    #[serde(default)]
    pub remarks: FileRemarks,
    /// The names that a job must give some fields of headers.
    #[serde(default)]
    pub renamed: Renamed,
}

/// Looks at the files that a pattern names below `root`. `options` are keys of a plan's table, such as `delimiter`.
/// `types` are names of columns with their types; names that the files lack are ignored.
///
/// # Errors
/// If no file matches, if one can't be read or can be read in two ways, or if an option or a type is wrong.
pub fn discover(
    root: &Path,
    pattern: &str,
    options: &toml::Table,
    types: &[(String, String)],
    depth: Depth,
) -> Result<Discovered, Error> {
    let pattern = pattern.trim_start_matches("./").to_owned();
    let said = FileTable { pattern, options: options.clone(), ..FileTable::default() };
    complete(root, said, types, depth).map_err(Error::without_plan)
}

fn complete(
    root: &Path,
    mut described: FileTable,
    types: &[(String, String)],
    depth: Depth,
) -> Result<Discovered, Error> {
    let given = Given::parse(types)?;
    let mut table = described.schema(&[]).map_err(Error::BadInput)?;
    let (look, mut found) = Look::at(root, &mut table)?;
    let names = &look.listing.files;
    let mut contents = match table.files.format.unwrap_or_default() {
        Format::Csv => records::read(root, &mut table, &look, depth, &mut found)?,
        Format::Ndjson => objects::read(root, &table, names, depth, &mut found)?,
        Format::Parquet => of_parquet(root, names, depth, &mut found)?,
    };
    contents.columns.add_folders(names);
    if let Some(file) = contents.with_blank_lines.filter(|_| table.files.null.is_none()) {
        // Folders give such a row values.
        let has_keys = contents.columns.all().iter().any(|column| column.is_folder);
        found.doubt(if has_keys { Doubted::Rows } else { Doubted::Nulls }, format!(
            "{} has one column, so its blank lines may be nulls; --read 'null=[\"\"]' reads them so, and --read 'null=[]' leaves them out",
            names[file]
        ));
    }
    if contents.columns.all().is_empty() && contents.is_whole {
        let empty = "the files are empty, or have no object of JSON with keys";
        let (name, why) = (&table.name, found.doubts.first().map_or(empty, |doubt| &doubt.message));
        return Err(Error::BadInput(format!("table {name} has no columns: {why}")));
    }
    let mut remarks;
    (described.columns, remarks) =
        match guess::types(&mut table, &contents, (&given, names), &mut found) {
            Ok(Some(guess)) => guess,
            Err(error) if contents.is_whole => return Err(error),
            _ => return complete(root, described, types, Depth::AllRows),
        };
    described.rows = contents.rows;
    if !contents.is_whole {
        found.keys.push((FileTable::SAMPLED, true.into()));
    }
    // What was found includes what was said about the same key.
    described.options.extend(found.keys.drain(..).map(|(key, value)| (key.to_owned(), value)));
    if !table.files.units.is_empty() {
        let units =
            table.files.units.iter().map(|(name, unit)| (name.clone(), unit.as_str().into()));
        described.options.insert("units".to_owned(), toml::Table::from_iter(units).into());
    } else {
        described.options.remove("units");
    }
    let all = Vec::from_iter(0..described.columns.len());
    let mut table = described.schema(&all).map_err(Error::BadInput)?;
    table.files.renamed = contents.renamed.clone();
    let format = look.conclude(&table, &bound(&table, contents.headers), &mut found);
    found.words.extend((!contents.is_whole).then(|| "types from a sample".to_owned()));
    let (name, colon) = (&table.name, if found.words.is_empty() { "" } else { ": " });
    let is_open = |doubt: &Doubt| !matches!(&doubt.about, Doubted::Renamed(name, _) if given.of(name).is_some());
    // A line that is no row explains the doubts about its columns.
    found.doubts.sort_by_key(|doubt| doubt.about != Doubted::Rows);
    let doubts = found.doubts.into_iter().filter(is_open);
    remarks
        .doubts
        .extend(doubts.map(|doubt| Doubt::new(doubt.about, without_plan(&doubt.message))));
    Ok(Discovered {
        table: described,
        is_sample: !contents.is_whole,
        remarks,
        renamed: contents.renamed,
        note: format!("read {name} as {format}{colon}{}", found.words.join(", ")),
    })
}

fn of_parquet(
    root: &Path,
    names: &[String],
    depth: Depth,
    found: &mut Findings,
) -> Result<Contents, Error> {
    let mut contents = Contents::of(Columns::default());
    let mut structs = BTreeSet::new();
    for name in names {
        let schema = Source::parquet_schema(root, name)?;
        let header: Vec<_> = schema.columns.iter().map(|(name, ..)| name.clone()).collect();
        for (at, (own, shape, ty)) in
            contents.columns.place(&header).into_iter().zip(schema.columns)
        {
            let column = contents.columns.at(at);
            column.declare(ty);
            let units = schema.durations.iter().filter(|(name, _)| *name == own);
            column.units_of_time.extend(units.map(|(_, unit)| unit.clone()));
            // A column of the type null fits any other.
            column.shapes.extend((ty.is_some() || shape != Shape::Plain).then_some(shape));
            column.may_have_nan = depth == Depth::AfterMisfit;
        }
        contents.headers.push(FileSpec { name: name.clone(), bytes: 0, header: header.into() });
        contents.rows = contents.rows.saturating_add(schema.rows);
        let problem = schema.left_out.first().filter(|_| found.doubts.is_empty());
        let doubt = problem.map(|problem| format!("{name}: {problem}; name the other columns"));
        doubt.into_iter().for_each(|message| found.doubt(Doubted::Wildcard, message));
        structs.extend(schema.structs);
    }
    let is_free = |name: &String| contents.columns.all().iter().all(|column| column.name != *name);
    contents.structs = structs.into_iter().filter(is_free).collect();
    Ok(contents)
}

/// The files whose headers fit the table. The scan reports the others.
fn bound(table: &TableSchema, files: Vec<FileSpec>) -> Vec<Scanned> {
    let bind = |spec: FileSpec| {
        Some(Scanned { layout: table.bind_file(&spec.name, &spec.header).ok()?, spec })
    };
    files.into_iter().filter_map(bind).collect()
}
