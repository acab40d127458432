//! The results of a release's SQL over the files in `tests/releases/inputs/sql/`.
//!
//! A statement of a script ends with a semicolon at the end of a line. The scripts in the folder `cluster` run on a
//! cluster, and there `PUBLISH stream file;` stands for `cortado events publish`.

use std::fs;
use std::path::Path;

use tests::cluster::{Cortado, path_text};

use super::build::{Build, values};
use super::record::{Lines, entries, releases_folder};
use super::shape;

/// Columns of `SHOW` that differ from run to run or describe the storage, and sentences.
const OF_ONE_RUN: [&str; 4] = ["job", "bytes", "loads", "error"];

/// The upgrade steps of the changelog, as they change the last release's statements. With them, all results stay.
const UPGRADE_STEPS: [(&str, &str); 7] = [
    ("dialect = 'postgres'", "dialect = 'postgres-0.3'"),
    ("AS (data.tokens)", "AS (data.tokens) NULL"),
    ("AS (data.fee)", "AS (data.fee) NULL"),
    ("AS (data.seconds)", "AS (data.seconds) NULL"),
    (r#"AS (data."a.b")"#, r#"AS (data."a.b") NULL"#),
    ("VIEW spent AS", "VIEW spent WITH (tables = 'frozen') AS"),
    (
        "0.0001 WHERE model = 'large'",
        "0.0001 WHERE model = 'large'; ALTER MATERIALIZED VIEW spent ACKNOWLEDGE WARNINGS",
    ),
];

/// Runs all scripts of a folder.
pub(super) fn probe(build: &Build, folder: &Path) -> Lines {
    let mut lines = Lines::new();
    for script in entries(folder).iter().filter(|path| path.is_file()) {
        run_script(&mut lines, script, || build.call("cortado", &[]));
    }
    for script in entries(&folder.join("cluster")) {
        let probed = build.up(1);
        let client = || build.call("cortado", &[]).env("CORTADO_CLUSTER", probed.cluster.dir());
        run_script(&mut lines, &script, client);
    }
    lines
}

/// Adds each statement with its exit code and its rows. These lines begin with the statement's number.
fn run_script(lines: &mut Lines, script: &Path, client: impl Fn() -> Cortado) {
    let data = path_text(&releases_folder().join("inputs/sql"));
    for (number, statement) in
        (1..).zip(fs::read_to_string(script).unwrap().split_terminator(";\n"))
    {
        let place = format!("{} {number:02}", script.file_stem().unwrap().display());
        let words: Vec<_> = statement.split_whitespace().collect();
        if let ["PUBLISH", stream, file] = words[..] {
            let file = format!("{data}/{file}");
            client()
                .args(&["events", "publish", "--stream", stream, "--from", &file])
                .args(&["--max-rejects", "100%"])
                .run()
                .ok();
            continue;
        }
        let may_gain_columns = matches!(words[0], "SHOW" | "DESCRIBE");
        let format = if may_gain_columns { "ndjson" } else { "csv" };
        let upgraded = UPGRADE_STEPS
            .iter()
            .fold(statement.to_owned(), |text, (old, new)| text.replace(old, new));
        let ran = client()
            .args(&["sql", &upgraded, "--data", &data, "--format", format])
            .args(&["--dialect", "cortado"])
            .run();
        eprint!("{place}: {}{}", ran.stdout, ran.stderr);
        let (code, rows) = (ran.code.unwrap(), ran.stdout.lines());
        lines.insert(format!("{place} `{}` exits with {code}", words.join(" ")));
        if may_gain_columns {
            let mut rows = values(&ran.stdout);
            for row in &mut rows {
                row.as_object_mut().unwrap().retain(|key, _| !OF_ONE_RUN.contains(&key.as_str()));
            }
            shape::contents(lines, &format!("{place} rows"), &rows.into());
        } else if code == 0 && !matches!(words[0], "CREATE" | "INSERT" | "ALTER" | "DROP") {
            lines.insert(format!("{place} has {} lines", rows.clone().count()));
            lines.extend(rows.enumerate().map(|(at, row)| format!("{place} line {at:02} |{row}|")));
        }
    }
}
