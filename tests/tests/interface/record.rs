//! The record of a release's interface, and its comparison with today's interface.
//!
//! A record is a sorted set of lines. Most lines are *offers*: later releases must keep them. A line
//! `SUBJECT requires THING` is a *demand* on the user: later releases may drop a demand, but must not
//! add one to a subject that the release had.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The lines of one part of an interface.
pub(super) type Lines = BTreeSet<String>;

/// Separates the subject of a demand from the thing that it requires.
const REQUIRES: &str = " requires ";

/// Adds a subject, and the demand that its users give `thing`.
pub(super) fn demand(lines: &mut Lines, subject: &str, thing: &str) {
    lines.insert(subject.to_owned());
    lines.insert(format!("{subject}{REQUIRES}{thing}"));
}

/// The folder with one folder for each release.
pub(super) fn releases_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("releases")
}

/// The entries of a folder, by name.
pub(super) fn entries(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap_or_else(|error| panic!("{folder:?}: {error}"));
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

/// The folder of a release.
pub(super) struct Release(pub(super) PathBuf);

impl Release {
    /// The release whose interface is recorded.
    pub(super) fn last() -> Self {
        Self(releases_folder().join("ed6a1c2"))
    }

    fn file(&self, part: &str, extension: &str) -> PathBuf {
        self.0.join("interface").join(part).with_extension(extension)
    }

    /// Replaces a part of the record.
    pub(super) fn write(&self, part: &str, lines: &Lines) {
        fs::create_dir_all(self.0.join("interface")).unwrap();
        let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
        fs::write(self.file(part, "txt"), text).unwrap();
    }

    /// A part of the record.
    pub(super) fn read(&self, part: &str) -> Lines {
        let file = self.file(part, "txt");
        let text = fs::read_to_string(&file).unwrap_or_else(|error| panic!("{file:?}: {error}"));
        text.lines().map(str::to_owned).collect()
    }

    /// Compares a part of the record, with its accepted changes, with today's interface. Each
    /// sentence of the result names one break.
    pub(super) fn breaks(&self, part: &str, today: &Lines) -> Vec<String> {
        let changes = fs::read_to_string(self.file(part, "changes")).unwrap_or_default();
        let found = breaks(self.read(part), &changes, today).into_iter();
        let name = self.0.file_name().unwrap().display();
        found.map(|sentence| format!("{name}, {part}: {sentence}")).collect()
    }
}

/// What breaks programs that rely on `record`. In `changes`, a line `- LINE` takes a line out of the
/// record, and `+ LINE` adds one; other lines give the reason.
fn breaks(mut record: Lines, changes: &str, today: &Lines) -> Vec<String> {
    let mut found = Vec::new();
    for change in changes.lines() {
        let needed = match change.split_at_checked(2) {
            Some(("- ", line)) => record.remove(line) && !today.contains(line),
            Some(("+ ", line)) => record.insert(line.to_owned()) && today.contains(line),
            _ => true,
        };
        if !needed {
            found.push(format!("this accepted change does not apply: {change}"));
        }
    }
    for line in record.difference(today).filter(|line| !line.contains(REQUIRES)) {
        found.push(format!("gone or changed: {line}"));
    }
    for line in today.difference(&record) {
        if line.split_once(REQUIRES).is_some_and(|(subject, _)| record.contains(subject)) {
            found.push(format!("newly required: {line}"));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> Lines {
        text.split("; ").map(str::to_owned).collect()
    }

    #[test]
    fn additions_and_dropped_demands_pass() {
        let today = lines("run; run --out; list; list requires --all");
        assert_eq!(breaks(lines("run; run requires --out"), "", &today), [""; 0]);
    }

    #[test]
    fn removals_other_types_and_new_demands_fail() {
        let record = lines("run; .home; .rows: integer");
        let today = lines("run; run requires --out; .rows: string");
        let expected = [
            "gone or changed: .home",
            "gone or changed: .rows: integer",
            "newly required: run requires --out",
        ];
        assert_eq!(breaks(record, "", &today), expected);
    }

    #[test]
    fn an_accepted_change_passes_only_while_it_is_true() {
        let changes = "# Why.\n- f(u16)\n+ f(u32)";
        assert_eq!(breaks(lines("f(u16)"), changes, &lines("f(u32)")), [""; 0]);
        for today in ["f(u64)", "f(u16); f(u32)"] {
            assert_ne!(breaks(lines("f(u16)"), changes, &lines(today)), [""; 0], "{today}");
        }
    }
}
