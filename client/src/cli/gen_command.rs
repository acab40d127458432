//! `cortado gen`.

use super::args::{CoffeeArguments, GenCommand};
use super::output::{self, Output};
use crate::Error;
use crate::generate::coffee::{CoffeeOptions, generate};

pub(super) fn run(command: GenCommand, output: Output) -> Result<(), Error> {
    let GenCommand::Coffee(arguments) = command;
    let CoffeeArguments { out, months, transactions_per_month, users, seed } = arguments;
    let options = CoffeeOptions { months, transactions_per_month, users, seed };
    let files = generate(&out, &options)?;
    let rows = files.iter().map(|file| (&*file.name, file.rows, file.bytes));
    output.show(&files, |_| output::files_table(rows))?;
    let bytes: u64 = files.iter().map(|file| file.bytes).sum();
    output::note(&format!("{} files, {} in {}", files.len(), output::bytes(bytes), out.display()));
    Ok(())
}
