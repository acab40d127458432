//! The arguments of `cortado sql`.

use std::path::PathBuf;
use std::str::FromStr;

use clap::{Args, ValueEnum};
use cortado_engine::MaxRejects;
use cortado_engine::sql::Dialect;

use crate::Error;
use crate::cli::read_options::ReadOption;

const READING: &str = "Reading files";
const WRITING: &str = "Writing rows";

/// Arguments of `sql`.
#[derive(Debug, Args)]
pub(in crate::cli) struct SqlArguments {
    /// Statements, separated by semicolons
    #[arg(conflicts_with = "file", allow_hyphen_values = true, value_parser = statements)]
    pub(in crate::cli) statements: Option<String>,
    /// File with the statements
    #[arg(short, long, value_name = "FILE")]
    pub(in crate::cli) file: Option<PathBuf>,
    /// Folder in which the paths of FROM begin
    #[arg(long, value_name = "DIR", default_value = ".", help_heading = READING)]
    pub(in crate::cli) data: PathBuf,
    /// File for the rows, instead of standard output
    #[arg(long, value_name = "FILE", help_heading = WRITING)]
    pub(in crate::cli) out: Option<PathBuf>,
    /// Format of the rows. By default a file's extension decides; a terminal gets a table, and a pipe CSV
    #[arg(long, value_enum, help_heading = WRITING)]
    pub(in crate::cli) format: Option<RowFormat>,
    /// Types of the files' columns, instead of guessed ones: zip=text,price=decimal(10,2)
    #[arg(long, value_name = "COLUMN=TYPE,…", help_heading = READING)]
    pub(in crate::cli) types: Vec<Types>,
    /// Say how files are written: delimiter=; or encoding=latin1 for all, PATTERN.KEY=VALUE for one pattern.
    /// docs/reference/formats.md has the keys
    #[arg(long, value_name = "KEY=VALUE", help_heading = READING)]
    pub(in crate::cli) read: Vec<ReadOption>,
    /// Leave out so many malformed rows of files: a number, or a share such as 0.5%. With more, a statement fails
    #[arg(long, value_name = "N|N%", default_value = "0", help_heading = READING)]
    pub(in crate::cli) max_rejects: MaxRejects,
    /// Print the job's id once everything is uploaded, and do not wait for the rows
    #[arg(long, conflicts_with_all = ["out", "format", "spreadsheet"])]
    pub(in crate::cli) detach: bool,
    /// Leave no result in the cluster: queries without files get no job id
    #[arg(long, conflicts_with = "detach")]
    pub(in crate::cli) no_keep: bool,
    /// Like SET dialect: a script that was written for an earlier release keeps its results
    #[arg(long, value_parser = Dialect::ALL.map(Dialect::name))]
    pub(in crate::cli) dialect: Option<String>,
    /// If the same statements run again with this key within a day, they change their tables once
    #[arg(long, value_name = "KEY")]
    pub(in crate::cli) idempotency_key: Option<String>,
    /// Write CSV in which no text can be taken for a formula: such texts get an apostrophe before them
    #[arg(long, help_heading = WRITING)]
    pub(in crate::cli) spreadsheet: bool,
}

/// Statements may begin with a comment, so they may begin like an option. A single word like that is none.
fn statements(text: &str) -> Result<String, Error> {
    if text.starts_with('-') && !text.contains(char::is_whitespace) {
        return Err(Error::bad_input("there is no such option; see cortado sql --help"));
    }
    Ok(text.to_owned())
}

/// The format of a statement's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(in crate::cli) enum RowFormat {
    /// Aligned columns, for people
    Table,
    /// With a header. An empty field is null, and "" is the empty text
    Csv,
    /// A JSON object on each line
    Ndjson,
    /// Apache Parquet; needs --out
    Parquet,
}

/// Names of columns with their types: `COLUMN=TYPE,…`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cli) struct Types {
    pub(in crate::cli) pairs: Vec<(String, String)>,
    /// The argument as it was typed.
    pub(in crate::cli) text: String,
}

impl FromStr for Types {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let (mut pairs, mut rest) = (Vec::new(), text);
        while !rest.trim().is_empty() {
            let (name, behind) = rest.split_once('=').ok_or_else(|| {
                Error::bad_input(format!(
                    "'{rest}': expected COLUMN=TYPE, such as zip=text,price=decimal(10,2)"
                ))
            })?;
            // A type's parentheses may hold commas.
            let mut is_within = false;
            let ends = |c: char| {
                is_within = c == '(' || (is_within && c != ')');
                c == ',' && !is_within
            };
            let ty;
            (ty, rest) = behind.split_once(ends).unwrap_or((behind, ""));
            pairs.push((name.trim().to_owned(), ty.trim().to_owned()));
        }
        Ok(Self { pairs, text: text.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_separate_types_except_in_parentheses_and_names() {
        let types: Types = "zip=text, price (€)=decimal(10, 2),a,b=date,".parse().unwrap();
        let pairs: Vec<_> = types.pairs.iter().map(|(a, b)| (a.as_str(), b.as_str())).collect();
        assert_eq!(pairs, [("zip", "text"), ("price (€)", "decimal(10, 2)"), ("a,b", "date")]);
        assert!(
            "zip=text,price"
                .parse::<Types>()
                .unwrap_err()
                .to_string()
                .starts_with("'price': expected")
        );
    }
}
