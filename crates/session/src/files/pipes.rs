//! Copies of the pipes and the remote objects that statements name, because a statement reads its files several times.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use cortado_sdk::{Error, blocking};

use super::finder::{Finder, STANDARD_INPUT};
use super::staging::Staging;

/// The name of a copy in its folder.
const COPY: &str = "pipe";

/// The copies of one session.
#[derive(Debug, Default)]
pub(crate) struct Pipes {
    pipes: BTreeMap<PathBuf, Staging>,
    /// Those of the present statement by their patterns, each with the pattern of its files.
    downloads: BTreeMap<String, (Staging, String)>,
}

impl Pipes {
    /// The absolute path of a pipe's copy. The first call reads the pipe to its end.
    pub(crate) async fn copy(&mut self, pipe: PathBuf, temporary: &Path) -> Result<String, Error> {
        if !self.pipes.contains_key(&pipe) {
            let folder = Staging::new(temporary)?;
            let (from, to) = (pipe.clone(), folder.path.join(COPY));
            blocking(move || copy(&from, &to).map_err(|source| Error::io("copy", &from, source)))
                .await?;
            self.pipes.insert(pipe.clone(), folder);
        }
        Ok(self.pipes[&pipe].path.join(COPY).to_string_lossy().into_owned())
    }

    /// The absolute pattern for the copies of some objects.
    pub(crate) async fn download(
        &mut self,
        pattern: &str,
        finder: &dyn Finder,
        temporary: &Path,
    ) -> Result<String, Error> {
        if !self.downloads.contains_key(pattern) {
            let folder = Staging::new(temporary)?;
            let below = finder.download(pattern, &folder.path).await?;
            self.downloads.insert(pattern.to_owned(), (folder, below));
        }
        let (folder, below) = &self.downloads[pattern];
        Ok(format!("{}/{below}", folder.path.display()))
    }

    /// The next statement reads the objects as they are then.
    pub(crate) fn drop_downloads(&mut self) {
        self.downloads.clear();
    }
}

fn copy(from: &Path, to: &Path) -> io::Result<u64> {
    // Standard input may be a socket, which can't be opened by its path.
    match from == Path::new(STANDARD_INPUT) {
        true => io::copy(&mut io::stdin(), &mut File::create(to)?),
        false => io::copy(&mut File::open(from)?, &mut File::create(to)?),
    }
}
