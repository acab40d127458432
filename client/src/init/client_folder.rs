//! A copy of the profile in a folder of its own. A container that mounts it gets no key of an authority or a node.

use std::fs;
use std::path::{Path, PathBuf};

use cortado_transport::Profile;

use crate::authorities::internal;
use crate::{Error, files};

/// Writes the copy into a cluster's folder, or brings it up to date. Returns its folder.
pub(super) fn write(dir: &Path) -> Result<PathBuf, Error> {
    let (original, folder) = (Profile::load(dir).map_err(internal)?, dir.join("client"));
    fs::create_dir_all(&folder).map_err(|source| Error::io("create", &folder, source))?;
    let copy = Profile {
        published: original.published,
        ..Profile::new(&folder, &original.cluster, original.addresses)
    };
    for (from, to, is_secret) in [
        (original.ca, &copy.ca, false),
        (original.cert, &copy.cert, false),
        (original.key, &copy.key, true),
    ] {
        let (from, to) = (dir.join(from), folder.join(to));
        match fs::read(&from) {
            // Its owner has moved the key to a safer place. The nodes start without it.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            read => read
                .and_then(|bytes| files::put(&to, &bytes, is_secret))
                .map_err(|source| Error::io("copy", &from, source))?,
        }
    }
    copy.save().map_err(internal)?;
    Ok(folder)
}
