//! How files are read in one run: `--read`.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use cortado_engine::Plan;
use toml::{Table, Value};

use super::output::quoted;
use crate::Error;
use crate::job::PlanSource;
use crate::sql::Reading;

/// An option of a plan's table that holds for one run: `KEY=VALUE` for all tables, or `TABLE.KEY=VALUE`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ReadOption {
    table: Option<String>,
    key: String,
    value: Value,
    text: String,
}

impl FromStr for ReadOption {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let (name, value) = text.split_once('=').ok_or_else(|| {
            Error::bad_input(format!(
                "'{text}': expected KEY=VALUE or TABLE.KEY=VALUE, such as delimiter=;"
            ))
        })?;
        // Messages also spell an option as a plan does. A blank may be a value, too.
        let value = if name.ends_with(' ') { value.trim_start() } else { value };
        let name = name.trim();
        let (table, key) = match name.rsplit_once('.') {
            Some((table, key)) => (Some(table.to_owned()), key),
            None => (None, name),
        };
        let value = match (key, value_of(value)) {
            ("null", word @ Value::String(_)) => Value::Array(vec![word]),
            (_, value) => value,
        };
        Ok(Self { table, key: key.to_owned(), value, text: text.to_owned() })
    }
}

impl From<ReadOption> for Reading {
    /// In SQL, a pattern stands for the table.
    fn from(ReadOption { table, key, value, .. }: ReadOption) -> Self {
        Self { pattern: table.map(|pattern| pattern.trim_matches('\'').to_owned()), key, value }
    }
}

impl fmt::Display for ReadOption {
    /// The argument again, for a shell.
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "--read {}", quoted(self.text.as_ref()))
    }
}

/// A value as in a plan, or a text without its quotes, in which `\t` is a tab.
fn value_of(text: &str) -> Value {
    let read = |value: &str| toml::from_str::<Table>(&format!("x = {value}")).ok()?.remove("x");
    let value = read(text).or_else(|| read(&format!("\"{text}\"")));
    value.unwrap_or_else(|| Value::String(text.to_owned()))
}

/// The plan with these options, which become part of the job.
pub(super) fn overrule(
    source: PlanSource,
    options: &[ReadOption],
    name: &str,
) -> Result<PlanSource, Error> {
    if options.is_empty() {
        return Ok(source);
    }
    let tables: Vec<_> = source.plan.tables().iter().map(|table| table.name.as_str()).collect();
    let mut sections: BTreeMap<&str, Table> = BTreeMap::new();
    for option in options {
        let meant = match &option.table {
            Some(table) => match tables.iter().find(|name| *name == table) {
                Some(table) => vec![*table],
                None => {
                    let known = tables.join(", ");
                    let message = format!("{option}: the plan has no such table; it has {known}");
                    return Err(Error::bad_input(message));
                }
            },
            None => tables.clone(),
        };
        for table in meant {
            let section = sections.entry(table).or_default();
            section.insert(option.key.clone(), option.value.clone());
        }
    }
    let mut text = source.text.trim_end().to_owned();
    let own_lines = text.lines().count();
    for (table, options) in sections {
        text.push_str(&format!("\n\n[given.{}]\n", Value::from(table)));
        // A table among the options would be written as a section.
        let (tables, plain): (Table, Table) =
            options.into_iter().partition(|(_, value)| value.is_table());
        text.push_str(&plain.to_string());
        text.extend(
            tables.into_iter().map(|(key, value)| format!("{} = {value}\n", Value::from(key))),
        );
    }
    match Plan::parse(&text) {
        Ok(plan) => Ok(PlanSource { plan, text }),
        Err(error) if error.line > own_lines => {
            Err(Error::bad_input(format!("--read: {}", error.message)))
        }
        Err(_) => PlanSource::parse(text, name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAN: &str = "name = 'p'\n[tables.a]\nfiles = 'a'\ndelimiter = ','\ncolumns = { k = 'text' }\n\
        [tables.b]\nfiles = 'b'\ncolumns = { k = 'text' }\n\
        [[queries]]\noutput = 'o.csv'\nfrom = 'a'\nselect = ['k']\n";

    fn read(options: &[&str]) -> Result<PlanSource, Error> {
        let options: Vec<ReadOption> = options.iter().map(|text| text.parse().unwrap()).collect();
        overrule(PlanSource::parse(PLAN.to_owned(), "p")?, &options, "p")
    }

    #[test]
    fn options_of_a_run_overrule_the_plan() {
        let source = read(&["delimiter=;", "b.delimiter=\\t", "skip=2", "null=NA", "trim=true"]);
        let plan = source.unwrap().plan;
        let files: Vec<_> = plan.tables().iter().map(|table| table.files.clone()).collect();
        assert_eq!((files[0].delimiter, files[1].delimiter), (Some(b';'), Some(b'\t')));
        for files in files {
            assert_eq!((files.skip, files.trim), (Some(2), Some(true)));
            assert_eq!(files.null, Some(vec!["NA".to_owned()]));
        }
    }

    #[test]
    fn a_wrong_option_is_named() {
        for (option, told) in [
            ("c.delimiter=;", "--read 'c.delimiter=;': the plan has no such table; it has a, b"),
            ("delimiter=;;", "--read: ';;' can't be used here"),
            ("separator=;", "--read: "),
            ("columns={}", "--read: "),
        ] {
            let error = read(&[option]).err().unwrap().to_string();
            assert!(error.starts_with(told), "{error}");
        }
        assert!("delimiter".parse::<ReadOption>().is_err());
    }
}
