//! The formats, and their versions that have golden files.

use std::fmt;

/// All versions, those of one format in ascending order.
pub const VERSIONS: &[Version] = &[
    Version { format: Format::Payloads, number: 2, release: Some("10ae1ea") },
    Version { format: Format::Payloads, number: 3, release: Some("302e073") },
    Version { format: Format::Payloads, number: 4, release: Some("e6832cd") },
    Version { format: Format::Payloads, number: 5, release: Some("ed6a1c2") },
    Version { format: Format::Payloads, number: 6, release: None },
    Version { format: Format::Framing, number: 9, release: Some("10ae1ea") },
    Version { format: Format::Framing, number: 10, release: Some("302e073") },
    Version { format: Format::State, number: 2, release: Some("10ae1ea") },
    Version { format: Format::State, number: 3, release: Some("302e073") },
    Version { format: Format::State, number: 4, release: Some("e6832cd") },
    Version { format: Format::State, number: 5, release: Some("ed6a1c2") },
    Version { format: Format::State, number: 6, release: None },
    Version { format: Format::Audit, number: 3, release: Some("10ae1ea") },
    Version { format: Format::Rules, number: 0, release: Some("302e073") },
    Version { format: Format::Rules, number: 1, release: Some("10ae1ea") },
    Version { format: Format::Rules, number: 2, release: Some("302e073") },
    Version { format: Format::Rules, number: 3, release: Some("e6832cd") },
    Version { format: Format::Rules, number: 4, release: None },
];

/// A group of encodings that share a version number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// What the log's records hold.
    Payloads,
    /// What the log writes around the payloads.
    Framing,
    /// The files beside the log.
    State,
    /// Audit files.
    Audit,
    /// The deltas that a batch is mapped to.
    Rules,
}

impl Format {
    /// The numbers of its versions, in ascending order.
    pub fn numbers(self) -> impl Iterator<Item = u32> {
        let own = VERSIONS.iter().filter(move |version| version.format == self);
        own.map(|version| version.number)
    }

    /// What to do if a released sample has other bytes.
    pub(crate) fn advice(self) -> &'static str {
        if self == Self::Rules {
            "A batch that is sent again must map to the same deltas, and the files of a released \
             version never change. Undo the change, or give the change new rules, see \
             docs/internals/changing-a-format.md."
        } else {
            "The files of a released version never change. Undo the change, or keep the old \
             encoding and its sample, and give the new encoding a new version and a new file, see \
             docs/internals/changing-a-format.md."
        }
    }
}

/// One version of a format.
#[derive(Clone, Copy, Debug)]
pub struct Version {
    /// The format.
    pub format: Format,
    /// Its number.
    pub number: u32,
    /// The first release that has it. Without one, its files may still be written.
    pub release: Option<&'static str>,
}

/// The name of its folder, such as `payloads-2`.
impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", format!("{:?}", self.format).to_lowercase(), self.number)
    }
}
