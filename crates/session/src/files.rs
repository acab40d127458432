//! The files that statements name: where they are, and how they are read.

pub(crate) mod finder;
pub(crate) mod machine;
mod pipes;
pub(crate) mod scratch;
pub(crate) mod staging;

use std::collections::BTreeSet;
use std::path::PathBuf;

use cortado_dataset::{Depth, Discovered};
use cortado_engine::sql::{Catalog, FileTable, Parameter, nearest};
use cortado_sdk::Error;
use serde::{Deserialize, Serialize};

use self::machine::Machine;
use crate::client::Search;
use crate::listener::{Event, Listener};

/// A session forgets the patterns and the columns of earlier statements once these take so many bytes.
const SEEN_BYTES: usize = 1 << 20;

/// How a session finds and reads files, and how it runs jobs.
#[derive(Clone, Debug)]
pub struct Options {
    /// The folder in which patterns of files begin.
    pub data: PathBuf,
    /// Names of columns with the types that they get instead of guessed ones.
    pub types: Vec<(String, String)>,
    /// How files are written, instead of what is detected.
    pub read: Vec<Reading>,
    /// Whether a statement returns as soon as its files are uploaded. It needs a cluster.
    pub detach: bool,
    /// Bytes that the operators of a job in this process hold before they spill to the temporary folder.
    pub memory: usize,
    /// The values of `$1`, `$2` and so on, in all statements.
    pub parameters: Vec<Parameter>,
    /// The folder for the files that hold rows.
    pub temporary: PathBuf,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            data: ".".into(),
            types: Vec::new(),
            read: Vec::new(),
            detach: false,
            memory: 1 << 30,
            parameters: Vec::new(),
            temporary: std::env::temp_dir(),
        }
    }
}

/// An option of `docs/reference/formats.md`, such as `delimiter`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reading {
    /// The pattern that it applies to, as queries write it; `None` for all.
    pub pattern: Option<String>,
    /// Its key.
    pub key: String,
    /// Its value.
    pub value: toml::Value,
}

/// The patterns and columns that a session has met, by which it finds options that name nothing.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Seen {
    pub(crate) patterns: BTreeSet<String>,
    pub(crate) columns: BTreeSet<String>,
    /// Whether a statement has named files, even if they could not be read.
    pub(crate) has_files: bool,
    /// Whether one has named a pipe or remote objects.
    pub(crate) has_copies: bool,
}

impl Seen {
    /// A sentence about the first option that applies to none of the files.
    pub(crate) fn unused(&self, options: &Options) -> Option<String> {
        let hint = |wrong: &str, known: &BTreeSet<String>| {
            let near = nearest(wrong, known.iter().map(String::as_str));
            near.map_or(String::new(), |name| format!("; did you mean {name}?"))
        };
        let mut names = options.types.iter().map(|(name, _)| name);
        let is_met =
            |name: &&String| self.columns.iter().any(|column| folded(column).eq(folded(name)));
        if let Some(name) = names.find(|name| !is_met(name)) {
            let hint = hint(name, &self.columns);
            return Some(format!("--types {name}: no file that is read has this column{hint}"));
        }
        let mut patterns = options.read.iter().filter_map(|reading| reading.pattern.as_ref());
        let pattern = patterns.find(|pattern| !self.patterns.contains(*pattern))?;
        Some(format!("--read: no query reads '{pattern}'{}", hint(pattern, &self.patterns)))
    }
}

/// The characters by which names of columns match.
fn folded(name: &str) -> impl Iterator<Item = char> {
    name.chars().filter(|c| !c.is_whitespace() && *c != '_').flat_map(char::to_lowercase)
}

/// The files of one job. A job names all of them from one folder, its root. That is the folder of the options, unless a
/// pattern leaves it: then it is the deepest folder that holds all patterns.
pub(crate) struct Files<'o> {
    options: &'o Options,
    /// Whether a malformed row fails the job.
    is_strict: bool,
    found: Vec<Pattern>,
    pub(crate) root: PathBuf,
}

/// A pattern, and what its files are.
struct Pattern {
    /// As the queries write it.
    written: String,
    /// Where its files are: the pattern itself, or the path of a pipe's copy.
    path: String,
    depth: Depth,
    found: Discovered,
}

impl<'o> Files<'o> {
    pub(crate) fn new(options: &'o Options, is_strict: bool) -> Self {
        Self { options, is_strict, found: Vec::new(), root: options.data.clone() }
    }

    /// Looks at the files of a pattern, and describes them in the catalog. That replaces an earlier look.
    pub(crate) async fn add(
        &mut self,
        pattern: String,
        depth: Depth,
        machine: &mut Machine,
        to: &mut Catalog,
    ) -> Result<(), Error> {
        let Options { data, temporary, .. } = self.options;
        let path =
            machine.copy(&pattern, data, temporary).await?.unwrap_or_else(|| pattern.clone());
        self.found.retain(|earlier| earlier.written != pattern);
        self.found.push(Pattern { written: pattern, path, depth, found: Discovered::default() });
        let patterns = self.found.iter().map(|file| file.path.clone()).collect();
        let (root, below) = machine.locate(data, patterns).await?;
        let root = PathBuf::from(root);
        for (Pattern { written, depth, found, .. }, pattern) in self.found.iter_mut().zip(below) {
            if root == self.root && found.table.pattern == pattern {
                continue;
            }
            let applies =
                |reading: &&Reading| reading.pattern.as_ref().is_none_or(|only| only == written);
            let keys = self.options.read.iter().filter(applies);
            let options =
                keys.map(|reading| (reading.key.clone(), reading.value.clone())).collect();
            let (root, types) = (root.clone().into(), self.options.types.clone());
            *found =
                machine.discover(Search { root, pattern, options, types, depth: *depth }).await?;
            if self.is_strict {
                found.table.options.insert(FileTable::STRICT.to_owned(), true.into());
            }
            to.files.insert(written.clone(), found.table.clone());
            to.remarks.insert(written.clone(), found.remarks.clone());
            to.renamed.remove(written);
            to.renamed.extend(
                (!found.renamed.is_empty()).then(|| (written.clone(), found.renamed.clone())),
            );
            to.sampled.remove(written);
            to.sampled.extend(found.is_sample.then(|| written.clone()));
        }
        self.root = root;
        Ok(())
    }

    /// Whether no pattern was added.
    pub(crate) fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// Says what the files are taken for, and remembers them.
    pub(crate) fn tell(&self, seen: &mut Seen, listener: &dyn Listener) {
        if !self.is_empty()
            && seen.columns.iter().chain(&seen.patterns).map(String::len).sum::<usize>()
                > SEEN_BYTES
        {
            (seen.columns, seen.patterns) = Default::default();
        }
        for Pattern { written: pattern, path, found, .. } in &self.found {
            seen.has_copies |= path != pattern;
            listener.tell(Event::Note(&found.note));
            seen.patterns.insert(pattern.clone());
            seen.columns.extend(found.table.columns.iter().map(|(name, _)| name.clone()));
        }
    }
}
