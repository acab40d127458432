//! The source and the options of published events.

use std::path::PathBuf;

use bytes::Bytes;
use cortado_engine::Compression;

use crate::dataset::Charset;

/// The source of events.
#[derive(Clone, Debug)]
pub enum Source {
    /// The events of a file, in UTF-8 or with a byte-order mark. It may be compressed.
    File(PathBuf),
    /// The same from standard input.
    Stdin,
    /// These lines, each as it is.
    Lines(Bytes),
    /// The events of a file or of standard input, with options for reading them.
    Input(Input),
}

impl Source {
    /// The file or pipe that is read, if one is.
    pub(super) fn input(&self) -> Option<Input> {
        match self {
            Self::File(path) => Some(Input { path: Some(path.clone()), ..Input::default() }),
            Self::Stdin => Some(Input::default()),
            Self::Input(input) => Some(input.clone()),
            Self::Lines(_) => None,
        }
    }
}

/// A file or standard input, and how its bytes become text.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Input {
    /// The file; standard input without one.
    pub path: Option<PathBuf>,
    /// Its compression; without one, its first bytes tell.
    pub compression: Option<Compression>,
    /// Its encoding, unless it has a byte-order mark.
    pub charset: Charset,
}

/// The options of a publisher.
#[derive(Clone, Debug)]
pub struct Options {
    /// The publisher's name.
    pub publisher: String,
    /// Whether old data are imported: windows do not wait for them.
    pub backfill: bool,
    /// How much older than earlier events an event may be, in milliseconds.
    pub disorder_ms: i64,
    /// The events.
    pub source: Source,
}
