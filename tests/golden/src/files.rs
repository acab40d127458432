//! Reads, compares and writes golden files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::version::Version;

/// The environment variable that names the versions to write.
const WRITE: &str = "GOLDEN_WRITE";

/// One sample, as a file has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Line {
    name: String,
    value: String,
}

impl Line {
    pub(crate) fn new(name: &str, value: &str) -> Self {
        let escaped = |text: &str| text.replace('\n', "\\n").replace('\t', "\\t");
        Self { name: escaped(name), value: escaped(value) }
    }
}

/// A folder with one folder for each version.
pub struct Files {
    /// Where it is.
    pub folder: PathBuf,
    /// The versions whose files are written instead of compared, separated by commas.
    pub write: String,
}

impl Files {
    pub(crate) fn of_repository() -> Self {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("files");
        Self { folder, write: std::env::var(WRITE).unwrap_or_default() }
    }

    /// The value of the first sample with this name.
    pub(crate) fn value(&self, versions: &[Version], part: &str, name: &str) -> Option<String> {
        let path = |version| self.folder.join(format!("{version}/{part}.txt"));
        let mut lines = versions.iter().filter_map(|version| read(&path(version)).ok()).flatten();
        lines.find(|line| line.name == name).map(|line| line.value)
    }

    /// Checks that today's samples are exactly the lines of these versions together.
    pub(crate) fn compare(
        &self,
        versions: &[Version],
        part: &str,
        mut today: Vec<Line>,
    ) -> Result<(), String> {
        let mut seen = BTreeSet::new();
        today.retain(|line| seen.insert(line.clone()));
        for version in versions {
            let name = format!("{version}/{part}.txt");
            let path = self.folder.join(&name);
            if self.write.split(',').any(|wanted| wanted == version.to_string()) {
                if let Some(release) = version.release {
                    let advice = version.format.advice();
                    return Err(format!("{name} is not written: {release} released it. {advice}"));
                }
                write(&path, &today).map_err(|error| format!("can't write {name}: {error}"))?;
            }
            let recorded = read(&path).map_err(|error| format!("can't read {name}: {error}"))?;
            let changes = take_recorded(&recorded, &mut today);
            if !changes.is_empty() {
                let advice = match version.release {
                    Some(_) => version.format.advice().to_owned(),
                    None => format!("It is not released: run the test with {WRITE}={version}."),
                };
                return Err(format!("Samples differ from {name}:\n{changes}{advice}"));
            }
        }
        if today.is_empty() { Ok(()) } else { Err(not_recorded(versions, part, &today)) }
    }
}

/// Removes the recorded lines from today's. Returns a list of those that today's code lacks.
fn take_recorded(recorded: &[Line], today: &mut Vec<Line>) -> String {
    let names: BTreeSet<_> = today.iter().map(|line| line.name.clone()).collect();
    let missing: Vec<_> = recorded.iter().filter(|line| !today.contains(line)).collect();
    today.retain(|line| !recorded.contains(line));
    let mut changes = String::new();
    for Line { name, value } in missing {
        // A variant may get another name: that changes no byte.
        let renamed = |line: &Line| !names.contains(name) && line.value == *value;
        if let Some(at) = today.iter().position(renamed) {
            today.remove(at);
            continue;
        }
        let now = today.iter().find(|line| line.name == *name);
        let now = now.map_or("no such sample", |line| &line.value);
        changes += &format!("  {name}\n    recorded: {value}\n    today:    {now}\n");
    }
    changes
}

fn not_recorded(versions: &[Version], part: &str, lines: &[Line]) -> String {
    let names: String = lines.iter().map(|line| format!("  {}\n", line.name)).collect();
    let advice = match versions.last().filter(|version| version.release.is_none()) {
        Some(version) => format!("Run the test with {WRITE}={version}."),
        None => format!(
            "The files of a released version never change, so a new encoding needs a new version \
             and a new file: add a row to tests/golden/src/version.rs, and run the test with \
             {WRITE}=FORMAT-NUMBER."
        ),
    };
    format!("No file {part}.txt has these samples:\n{names}{advice}")
}

/// A version that adds nothing to a part has no file of it.
fn read(path: &Path) -> io::Result<Vec<Line>> {
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        text => text?,
    };
    let line = |line: &str| match line.split_once('\t') {
        Some((name, value)) => Ok(Line::new(name, value)),
        None => Err(io::Error::other(format!("the line '{line}' has no tab"))),
    };
    text.lines().map(line).collect()
}

fn write(path: &Path, lines: &[Line]) -> io::Result<()> {
    if lines.is_empty() {
        return if path.exists() { fs::remove_file(path) } else { Ok(()) };
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let text = lines.iter().map(|Line { name, value }| format!("{name}\t{value}\n"));
    fs::write(path, text.collect::<String>())
}
