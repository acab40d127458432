//! Writes files so that no reader sees an incomplete one.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use crate::Error;

/// Writes a file under a temporary name, then renames it. Only its owner can ever read a `secret`
/// file.
///
/// # Errors
/// [`Error::Io`]; then the file with this name is unchanged.
pub(crate) fn write(path: &Path, bytes: &[u8], secret: bool) -> Result<(), Error> {
    put(path, bytes, secret).map_err(|source| Error::io("write", path, source))
}

/// Like [`write()`], with the error of the system.
pub(crate) fn put(path: &Path, bytes: &[u8], secret: bool) -> io::Result<()> {
    let temporary = temporary(path);
    let mode = if secret { 0o600 } else { 0o644 };
    let file = File::options().write(true).create(true).truncate(true).mode(mode).open(&temporary);
    let written = file.and_then(|mut file| file.write_all(bytes));
    let renamed = written.and_then(|()| fs::rename(&temporary, path));
    renamed.inspect_err(|_| drop(fs::remove_file(&temporary)))
}

/// Gives a file another content, at once and durably. Its owner, group and mode stay, and so does a link to it.
///
/// # Errors
/// The error of the system; then the file is unchanged.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let path = fs::canonicalize(path)?;
    let (old, temporary) = (fs::metadata(&path)?, temporary(&path));
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;
    let mut fill = || {
        file.write_all(bytes)?;
        // Before the file changes its owner: only the owner may change the mode.
        file.set_permissions(old.permissions())?;
        let new = file.metadata()?;
        if (new.uid(), new.gid()) != (old.uid(), old.gid()) {
            fchown(&file, Some(old.uid()), Some(old.gid()))?;
        }
        file.sync_all()?;
        fs::rename(&temporary, &path)
    };
    fill().inspect_err(|_| drop(fs::remove_file(&temporary)))
}

/// Makes a folder unless it exists, and shuts all other users out of it.
///
/// # Errors
/// [`Error::Io`] if it can't be made. A folder of another user keeps its mode.
pub(crate) fn private_folder(path: &Path) -> Result<(), Error> {
    let made = fs::create_dir_all(path).and_then(|()| set_folder_mode(path, 0o700));
    made.map_err(|source| Error::io("create", path, source))
}

/// Sets the mode of a folder, unless it is another user's, such as one that is mounted into a container.
pub(crate) fn set_folder_mode(path: &Path, mode: u32) -> io::Result<()> {
    match fs::set_permissions(path, Permissions::from_mode(mode)) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        set => set,
    }
}

/// Checks that a file can be written in a folder, or that the folder can be made. Leaves no file
/// behind.
///
/// # Errors
/// [`Error::BadInput`] with advice, if not.
pub(crate) fn check_folder(folder: &Path) -> Result<(), Error> {
    let there = folder.ancestors().find(|part| part.as_os_str().is_empty() || part.exists());
    let there = there.filter(|part| !part.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let probe = temporary(&there.join("probe"));
    let written = File::create(&probe).and_then(|mut file| file.write_all(b"probe"));
    let _ = fs::remove_file(&probe);
    written.map_err(|source| {
        let folder = folder.display();
        Error::bad_input(format!("can't write results to {folder}: {source}; choose another --out"))
    })
}

/// The name of a file while it is being written.
pub(crate) fn temporary(path: &Path) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.part", std::process::id()));
    path.with_file_name(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_for_results_is_tried_without_a_trace_and_a_file_is_refused() {
        let root = tempfile::tempdir().unwrap();
        check_folder(&root.path().join("new/folder")).unwrap();
        check_folder(root.path()).unwrap();
        check_folder("surely-not-there".as_ref()).unwrap();
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 0);
        let file = root.path().join("file");
        fs::write(&file, "x").unwrap();
        check_folder(&file.join("below")).unwrap_err();
        let error = check_folder(&file).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        assert!(error.to_string().contains("choose another --out"), "{error}");
    }
}
