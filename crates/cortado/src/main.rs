//! The command `cortado`.

use std::process::ExitCode;

fn main() -> ExitCode {
    cortado_client::cli::main()
}
