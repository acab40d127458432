//! Reads the CSV files of a table.

use std::path::{Path, PathBuf};

use csv::{ReaderBuilder, StringRecord};

/// A row with as many fields as the header.
pub(crate) struct Record<'a> {
    header: &'a [String],
    fields: &'a StringRecord,
}

impl Record<'_> {
    /// A field by its column's name.
    pub(crate) fn get(&self, column: &str) -> &str {
        let at = self.header.iter().position(|name| name == column);
        &self.fields[at.unwrap_or_else(|| panic!("there is a column {column}"))]
    }
}

/// Reads all rows of all CSV files of a folder, in the order of the file names; `None` for rows
/// with another number of fields.
pub(crate) fn read_table(folder: &Path, mut each: impl FnMut(Option<Record<'_>>)) {
    let entries = std::fs::read_dir(folder).expect("the table has a folder");
    let mut files: Vec<PathBuf> =
        entries.map(|entry| entry.expect("the folder can be read").path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "csv"));
    files.sort();
    let mut fields = StringRecord::new();
    for path in files {
        let mut file = ReaderBuilder::new().flexible(true).from_path(path).expect("it opens");
        let header = file.headers().expect("the file can be read");
        let header: Vec<_> = header.iter().map(str::to_owned).collect();
        while file.read_record(&mut fields).expect("the file can be read") {
            let record = Record { header: &header, fields: &fields };
            each((fields.len() == header.len()).then_some(record));
        }
    }
}
