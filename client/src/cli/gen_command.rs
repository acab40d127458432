//! `cortado gen`.

use super::args::GenCommand;
use super::output::{self, Output};
use crate::Error;
use crate::generate::coffee::generate;

pub(super) fn run(command: GenCommand, output: Output) -> Result<(), Error> {
    let GenCommand::Coffee { out, options } = command;
    let files = generate(&out, &options)?;
    let rows = files.iter().map(|file| (&*file.name, file.rows, file.bytes));
    output.show(&files, |_| output::files_table(rows))?;
    let bytes: u64 = files.iter().map(|file| file.bytes).sum();
    output::note(&format!("{} files, {} in {}", files.len(), output::bytes(bytes), out.display()));
    Ok(())
}
