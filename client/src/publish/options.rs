//! The source and the options of published events.

use std::path::PathBuf;

use bytes::Bytes;
use cortado_engine::Compression;

use crate::dataset::Charset;
use crate::generate::events::{Bursts, EventOptions};

/// The source of events.
#[derive(Clone, Debug)]
pub enum Source {
    /// Synthetic events.
    Synthetic(Synthetic),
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
            Self::Synthetic(_) | Self::Lines(_) => None,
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

/// Synthetic events.
#[derive(Clone, Debug)]
pub struct Synthetic {
    /// Seed of the random numbers.
    pub seed: u64,
    /// Events in a second.
    pub rate: f64,
    /// How many events; `None` means until the publisher is stopped.
    pub count: Option<u64>,
    /// Chance that an event is a copy of an earlier one.
    pub duplicates: f64,
    /// Chance that an event is not valid.
    pub invalid: f64,
    /// Bursts.
    pub bursts: Bursts,
    /// Their regions; those of the built-in schemas if there are none.
    pub regions: Vec<String>,
}

impl Synthetic {
    /// The events of a publisher that was opened at a time.
    pub(crate) fn events(&self, name: &str, opened_ms: i64, disorder_ms: i64) -> EventOptions {
        EventOptions {
            seed: self.seed,
            publisher: name.to_owned(),
            start_ms: opened_ms,
            rate: self.rate,
            duplicates: self.duplicates,
            invalid: self.invalid,
            disorder_ms,
            bursts: self.bursts,
            regions: self.regions.clone(),
        }
    }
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
