//! Reads what a released program answered, and compares today's answers with it.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;
use tests::cluster::{Deadline, Released};

/// The text of a file below `answers/`.
pub(super) fn text(cluster: &Released, name: &str) -> String {
    let path = cluster.path("answers").join(name);
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("answers/{name}: {error}"))
}

/// The JSON value in such a file.
pub(super) fn json(cluster: &Released, name: &str) -> Value {
    serde_json::from_str(&text(cluster, name)).unwrap()
}

/// The JSON values in the lines of such a file.
pub(super) fn lines(cluster: &Released, name: &str) -> Vec<Value> {
    text(cluster, name).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The names in a folder, in order.
pub(super) fn names(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// The files of a folder by their names.
pub(super) fn files(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let read = |name: String| {
        let bytes = std::fs::read(folder.join(&name)).unwrap();
        (name, bytes)
    };
    names(folder).into_iter().map(read).collect()
}

/// Checks that today's answer has everything that the old one has, except fields with the `ignored` names.
/// It may have new fields.
#[track_caller]
pub(super) fn assert_keeps(what: &str, old: &Value, now: &Value, ignored: &[&str]) {
    if let Some(difference) = difference(old, now, ignored) {
        panic!("{what}{difference}");
    }
}

/// The same for an answer that is complete only when a coordinator has read its logs.
#[track_caller]
pub(super) fn await_keeps(what: &str, old: &Value, ignored: &[&str], now: impl Fn() -> Value) {
    let deadline = Deadline::after(30);
    while let Some(difference) = difference(old, &now(), ignored) {
        assert!(deadline.next_look(), "after 30 s, {what}{difference}");
    }
}

/// The path of the first value that was lost or has changed, with both values.
fn difference(old: &Value, now: &Value, ignored: &[&str]) -> Option<String> {
    match (old, now) {
        (Value::Object(old), Value::Object(now)) => {
            let mut fields = old.iter().filter(|(name, _)| !ignored.contains(&name.as_str()));
            fields.find_map(|(name, old)| match now.get(name) {
                Some(now) => Some(format!(".{name}{}", difference(old, now, ignored)?)),
                None => Some(format!(".{name} was {old}, and is missing")),
            })
        }
        (Value::Array(old), Value::Array(now)) if old.len() == now.len() => {
            let mut pairs = old.iter().zip(now).enumerate();
            pairs.find_map(|(at, (old, now))| {
                Some(format!("[{at}]{}", difference(old, now, ignored)?))
            })
        }
        _ => (old != now).then(|| format!(" was {old}, and is {now}")),
    }
}

/// Runs a check, kills and starts all nodes, and runs it again.
pub(super) fn also_after_a_restart(cluster: &Released, check: impl Fn()) {
    check();
    eprintln!("all nodes are killed and started again");
    cluster.restart();
    check();
}

/// Checks that no node has logged an error, such as a record that it can't read or two different entries
/// under one number.
pub(super) fn assert_no_errors(cluster: &Released) {
    for node in cluster.nodes() {
        let log = cluster.log(node.name().as_str());
        let lines = log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let errors: Vec<_> = lines.filter(|line| line["level"] == "ERROR").collect();
        assert!(errors.is_empty(), "{} has logged {errors:#?}", node.name());
    }
}
