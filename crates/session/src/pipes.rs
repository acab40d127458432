//! Copies of the pipes that statements name. A pipe gives its bytes once, and a statement reads its files several times.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use crate::Error;
use crate::blocking::blocking;
use crate::staging::Staging;

pub(crate) const STANDARD_INPUT: &str = "/dev/stdin";
/// The name of a copy in its folder.
const COPY: &str = "pipe";

/// The copies of one session, by the paths of their pipes.
#[derive(Debug, Default)]
pub(crate) struct Pipes(BTreeMap<PathBuf, Staging>);

impl Pipes {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The absolute path of a pipe's copy. The first call reads the pipe to its end.
    pub(crate) async fn copy(&mut self, pipe: PathBuf, temporary: &Path) -> Result<String, Error> {
        if !self.0.contains_key(&pipe) {
            let folder = Staging::new(temporary)?;
            let (from, to) = (pipe.clone(), folder.path.join(COPY));
            blocking(move || copy(&from, &to).map_err(|source| Error::io("copy", &from, source)))
                .await?;
            self.0.insert(pipe.clone(), folder);
        }
        Ok(self.0[&pipe].path.join(COPY).to_string_lossy().into_owned())
    }
}

fn copy(from: &Path, to: &Path) -> io::Result<u64> {
    // Standard input may be a socket, which can't be opened by its path.
    match from == Path::new(STANDARD_INPUT) {
        true => io::copy(&mut io::stdin(), &mut File::create(to)?),
        false => io::copy(&mut File::open(from)?, &mut File::create(to)?),
    }
}
