//! The end of a node's log, for the message about a node that does not start.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

use serde_json::{Map, Value};

/// Most bytes of a log that are read.
const TAIL_BYTES: u64 = 8 << 10;

/// The last lines of a file; empty if there is none. Lines in JSON are written as text.
pub(super) fn tail(path: &Path, lines: usize) -> String {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|mut file| {
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(TAIL_BYTES)))?;
        file.take(TAIL_BYTES).read_to_end(&mut bytes)
    });
    if read.is_err() {
        return String::new();
    }
    let text = String::from_utf8_lossy(&bytes);
    let all: Vec<&str> = text.lines().collect();
    let last = &all[all.len().saturating_sub(lines)..];
    last.iter().map(|line| plain(line)).collect::<Vec<_>>().join("\n")
}

/// A line of a node's log for people: `TIME LEVEL MESSAGE NAME=VALUE …`.
fn plain(line: &str) -> String {
    let Ok(mut entry) = serde_json::from_str::<Map<String, Value>>(line) else {
        return line.to_owned();
    };
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let fields = entry.remove("fields");
    let mut words: Vec<_> = ["timestamp", "level", "message"]
        .iter()
        .filter_map(|name| entry.get(*name).map(text))
        .collect();
    let ids =
        ["job", "stream", "request"].iter().filter_map(|name| Some((*name, entry.get(*name)?)));
    let fields = fields.as_ref().and_then(Value::as_object);
    let fields = fields.into_iter().flatten().map(|(name, value)| (&**name, value));
    words.extend(ids.chain(fields).map(|(name, value)| format!("{name}={}", text(value))));
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_lines_are_shown() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node.log");
        assert_eq!(tail(&path, 2), "");
        std::fs::write(&path, format!("{}\none\ntwo\n", "x".repeat(20_000))).unwrap();
        assert_eq!(tail(&path, 2), "one\ntwo");
    }

    #[test]
    fn lines_in_json_are_shown_as_text() {
        let line = r#"{"timestamp":"T","level":"WARN","node":"n","target":"t","message":"a \"b\"","job":"j","fields":{"count":3,"why":"x"}}"#;
        assert_eq!(plain(line), "T WARN a \"b\" job=j count=3 why=x");
        for other in ["{", "[1]", "plain text"] {
            assert_eq!(plain(other), other);
        }
    }
}
