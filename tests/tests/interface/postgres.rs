//! What the PostgreSQL port answers to the scripts of a release.
//!
//! A script runs on one connection. Its statements end like [those of the command](super::statements). As in psql,
//! `\bind A B` behind a statement gives it parameters. `\data` stands before the lines of a `COPY FROM STDIN`.

use std::fs;
use std::path::Path;

use tests::cluster::{Postgres, PostgresAnswer};

use super::build::Build;
use super::record::{Lines, entries};

const USER: &str = "billing";

pub(super) fn probe(build: &Build, folder: &Path) -> Lines {
    let (probed, mut lines) = (build.up(1), Lines::new());
    let made = probed.json("init token --role admin", &[USER]).remove(0);
    let (address, token) =
        (probed.cluster.nodes()[0].pg_addr().unwrap(), made["token"].as_str().unwrap());
    for (user, token, what) in
        [(USER, "wrong", "a wrong token"), ("nobody", token, "an unknown user")]
    {
        let code = Postgres::log_in(address, user, token).err().unwrap();
        lines.insert(format!("a login with {what} fails with {code}"));
    }
    for script in entries(folder) {
        let mut connection = Postgres::log_in(address, USER, token).unwrap();
        for (name, value) in &connection.settings {
            // It names the program.
            let value = if name == "server_version" { "a version" } else { value };
            lines.insert(format!("a login reports {name} as |{value}|"));
        }
        // The upgrade step of the changelog.
        connection.query("SET dialect = 'postgres-0.3'");
        let text = fs::read_to_string(&script).unwrap();
        for (number, statement) in (1..).zip(text.split_terminator(";\n")) {
            let place = format!("{} {number:02}", script.file_stem().unwrap().display());
            let answer = run(&mut connection, statement);
            eprintln!("{place}: {answer:?}");
            let words = Vec::from_iter(statement.split_whitespace()).join(" ");
            lines.insert(format!("{place} `{words}` ends in the state {}", answer.status));
            lines.extend(describe(answer).map(|fact| format!("{place} {fact}")));
        }
    }
    lines
}

fn run(connection: &mut Postgres, statement: &str) -> PostgresAnswer {
    if let Some((text, parameters)) = statement.split_once("\\bind ") {
        connection.execute(text, &Vec::from_iter(parameters.split_whitespace()))
    } else if let Some((text, input)) = statement.split_once("\\data\n") {
        connection.copy(text, &format!("{input}\n"))
    } else {
        connection.query(statement)
    }
}

fn describe(answer: PostgresAnswer) -> impl Iterator<Item = String> {
    let PostgresAnswer { columns, rows, tags, error, .. } = answer;
    let outcome = match error {
        Some((code, _)) => format!("fails with {code}"),
        None => format!("has {} rows, and the tags {}", rows.len(), tags.join(", ")),
    };
    let column = |(at, (name, oid))| format!("column {at:02} |{name}| has the type {oid}");
    let rows = rows.into_iter().enumerate().map(|(at, row)| format!("row {at:02} |{row}|"));
    columns.into_iter().enumerate().map(column).chain(rows).chain([outcome])
}
