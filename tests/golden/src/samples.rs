//! The samples of one test.

use std::fmt::{Debug, Display};

use data_encoding::HEXLOWER;
use serde::Serialize;
use serde::de::DeserializeOwned;
use twox_hash::XxHash3_64;

use crate::files::{Files, Line};
use crate::gaps::Gaps;
use crate::version::{Format, VERSIONS, Version};
use crate::walk::walk;

/// Longer values are recorded by their length and hash.
const HEX_BYTES: usize = 400;
/// Most variants in the name of a sample.
const NAMED_VARIANTS: usize = 3;

/// The samples of one part of a format, as today's code encodes them. Samples may share a name.
#[must_use = "only `check` compares the samples"]
pub struct Golden {
    versions: Vec<Version>,
    part: &'static str,
    lines: Vec<Line>,
    gaps: Gaps,
}

impl Golden {
    /// For a format whose versions add to each other: the samples are those of all versions.
    pub fn new(format: Format, part: &'static str) -> Self {
        Self::of(VERSIONS.iter().filter(|version| version.format == format), part)
    }

    /// For a format whose versions encode the same samples, each in its own way.
    pub fn of_version(format: Format, number: u32, part: &'static str) -> Self {
        Self::of(
            VERSIONS.iter().filter(|version| (version.format, version.number) == (format, number)),
            part,
        )
    }

    /// For the files of these versions, which are in ascending order.
    pub fn of<'v>(versions: impl IntoIterator<Item = &'v Version>, part: &'static str) -> Self {
        let versions = versions.into_iter().copied().collect();
        Self { versions, part, lines: Vec::new(), gaps: Gaps::default() }
    }

    /// Adds a sample that is a text.
    pub fn text(&mut self, name: &str, text: impl Display) {
        self.lines.push(Line::new(name, &text.to_string()));
    }

    /// Adds a sample that is encoded already.
    pub fn bytes(&mut self, name: &str, bytes: &[u8]) {
        if bytes.len() <= HEX_BYTES {
            self.text(name, HEXLOWER.encode(bytes));
        } else {
            self.text(name, Self::digest(bytes));
        }
    }

    /// The bytes that a release has written for a sample. Today's code has to read them, and may write others.
    ///
    /// # Panics
    /// Unless a file of the repository has all these bytes.
    pub fn released(&mut self, name: &str) -> Vec<u8> {
        let hex = Files::of_repository().value(&self.versions, self.part, name);
        let hex = hex.unwrap_or_else(|| panic!("no file {}.txt has '{name}'", self.part));
        self.text(name, &hex);
        HEXLOWER.decode(hex.as_bytes()).unwrap_or_else(|error| panic!("'{name}': {error}"))
    }

    /// The length and the hash of a value, as the files spell them.
    #[must_use]
    pub fn digest(bytes: &[u8]) -> String {
        format!("{} bytes, xxh3 {:016x}", bytes.len(), XxHash3_64::oneshot(bytes))
    }

    /// Adds a value in postcard. The variants in it are appended to the name.
    ///
    /// # Panics
    /// If its bytes decode to another value.
    pub fn value<T>(&mut self, name: &str, value: &T)
    where
        T: Serialize + DeserializeOwned + PartialEq + Debug,
    {
        let (name, bytes) = (self.examine(name, value), encode(value));
        assert_eq!(postcard::from_bytes::<T>(&bytes).as_ref(), Ok(value), "{name}");
        self.bytes(&name, &bytes);
    }

    /// Notes the variants and fields that a value covers, without adding a sample. Returns the name
    /// with the value's first variants appended.
    ///
    /// # Panics
    /// If its bytes decode to a value that has other bytes.
    pub fn examine<T: Serialize + DeserializeOwned>(&mut self, name: &str, value: &T) -> String {
        let bytes = encode(value);
        let (decoded, variants) = walk::<T>(&bytes, &mut self.gaps)
            .unwrap_or_else(|error| panic!("the sample '{name}' can't be decoded: {error}"));
        assert_eq!(encode(&decoded), bytes, "the sample '{name}' decodes to another value");
        let variants = variants.into_iter().take(NAMED_VARIANTS);
        variants.fold(name.to_owned(), |name, variant| format!("{name} {variant}"))
    }

    /// Compares the samples with the repository's files, after it has written those that
    /// `GOLDEN_WRITE` names.
    ///
    /// # Panics
    /// If [`Self::compare`] fails.
    #[track_caller]
    pub fn check(self) {
        if let Err(message) = self.compare(&Files::of_repository()) {
            panic!("{message}");
        }
    }

    /// Compares the samples with these files.
    ///
    /// # Errors
    /// A message for the developer, if the samples differ from the files, or if a change of their
    /// types could go unnoticed.
    pub fn compare(self, files: &Files) -> Result<(), String> {
        let gaps = self.gaps.check();
        let lines = files.compare(&self.versions, self.part, self.lines);
        let problems: Vec<_> = [lines, gaps].into_iter().filter_map(Result::err).collect();
        if problems.is_empty() { Ok(()) } else { Err(problems.join("\n\n")) }
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("samples serialize to memory")
}
