//! Zip archives. Each file in one is a file of the dataset, named as if the archive were a folder.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek};
use std::path::Path;

use zip::ZipArchive;
use zip::result::ZipError;

use crate::error::invalid;
use crate::pieces::piped;

/// An open archive.
pub(super) type Archive = ZipArchive<BufReader<File>>;

/// Whether a file that starts with these bytes is a zip archive. Workbooks are, too.
pub(super) fn is_zip(head: &[u8]) -> bool {
    matches!(head, [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..])
}

/// Reads the directory of an archive.
pub(super) fn open(file: File) -> io::Result<Archive> {
    let mut archive = ZipArchive::new(BufReader::new(file)).map_err(unreadable)?;
    // Files that share their bytes would get round the limit on unpacking.
    if archive.has_duplicate_names() || archive.has_overlapping_entries().map_err(unreadable)? {
        return Err(invalid(
            "files of the zip archive have one name or the same bytes: unpack it yourself if you trust it",
        ));
    }
    Ok(archive)
}

/// The names of the files in the archive at a path; `None` if it is no archive, or an office document.
pub(super) fn members(path: &Path) -> io::Result<Option<Vec<String>>> {
    let (mut file, mut head) = (File::open(path)?, Vec::new());
    (&mut file).take(4).read_to_end(&mut head)?;
    if !is_zip(&head) {
        return Ok(None);
    }
    file.rewind()?;
    let archive = open(file)?;
    if ["[Content_Types].xml", "xl/workbook.xml", "META-INF/manifest.xml"]
        .iter()
        .any(|part| archive.index_for_name(part).is_some())
    {
        return Ok(None);
    }
    let names = archive.file_names().map(|name| name.map(String::from).map_err(unreadable));
    names
        .filter(|name| !name.as_ref().is_ok_and(|name| name.ends_with('/')))
        .collect::<Result<_, _>>()
        .map(Some)
}

/// The bytes of a file in an archive, and how many they are when packed.
pub(super) fn member(file: File, name: &str) -> io::Result<(impl Read + Send + use<>, u64)> {
    let length = file.metadata()?.len();
    let mut archive = open(file)?;
    let index = archive.file_names().position(|other| other.is_ok_and(|other| other == name));
    let index = index.ok_or(io::ErrorKind::NotFound)?;
    let packed = archive.by_index(index).map_err(unreadable)?.compressed_size().min(length);
    let copy =
        move |out: &mut dyn io::Write| io::copy(&mut archive.by_index(index)?, out).map(drop);
    Ok((piped(copy)?, packed))
}

/// The error for users.
pub(super) fn unreadable(error: ZipError) -> io::Error {
    match error {
        ZipError::Io(error) if error.raw_os_error().is_some() => error,
        ZipError::UnsupportedArchive(ZipError::PASSWORD_REQUIRED) => {
            invalid("the zip archive is encrypted: unpack it with its password")
        }
        ZipError::UnsupportedArchive(_) | ZipError::CompressionMethodNotSupported(_) => {
            invalid(format!("this kind of zip archive can't be read ({error}): unpack it"))
        }
        error => invalid(format!(
            "the zip archive is damaged or cut off ({error}): copy or make it again"
        )),
    }
}
