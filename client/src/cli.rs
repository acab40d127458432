//! The command `cortado`: reads its arguments, calls the library, prints, and turns errors into
//! exit codes.

mod access_command;
mod args;
mod audit_command;
mod audit_export;
mod backup_command;
mod catalog_command;
mod chaos_command;
mod cluster_commands;
mod confirm;
mod copies_command;
mod dead_letters;
mod destination;
mod events_command;
mod events_text;
mod gen_command;
mod help;
mod init_command;
mod job_commands;
mod job_text;
mod lag_file;
#[cfg(target_os = "linux")]
mod local_command;
mod log_command;
mod lost_commits;
mod output;
mod progress_bar;
mod publish_command;
mod publish_input;
mod read_options;
mod rejects;
mod results;
mod run_commands;
mod second_count;
mod signals;
mod spool;
mod sql_command;
mod sql_progress;

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::{CommandFactory, FromArgMatches};
use cortado_local::{explain_panics, explained};
use cortado_report::escaped;

use args::{Arguments, Command, GlobalArguments, InitArguments, InitCommand};
use destination::Destination;
use output::Output;

use crate::{Cluster, Error, Target};

/// Exit code of a usage error, the same as clap's.
const USAGE: u8 = 2;

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let matches = help::in_groups(Arguments::command()).try_get_matches();
    let arguments = match matches.and_then(|matches| Arguments::from_arg_matches(&matches)) {
        Ok(arguments) => arguments,
        Err(error) => {
            print_usage(&error);
            return if error.use_stderr() { USAGE.into() } else { ExitCode::SUCCESS };
        }
    };
    log_to_stderr();
    explain_panics();
    match run(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            if !matches!(error, Error::BrokenPipe | Error::Interrupted) {
                output::error(&explained(error.to_string()));
            }
            error.exit_code().into()
        }
    }
}

fn run(arguments: Arguments) -> Result<(), Error> {
    let output = Output { json: arguments.global.json };
    match arguments.command {
        Command::Gen(command) => gen_command::run(command, output),
        Command::Init(InitArguments {
            more: Some(InitCommand::Client { name, role, out, dir }),
            ..
        }) => {
            let cluster = init_command::cluster_folder(dir, &arguments.global)?;
            access_command::client(&cluster, (&name, role), &out, output)
        }
        Command::Init(InitArguments { more: Some(InitCommand::Node(node)), .. }) => {
            init_command::node(node, &arguments.global, output)
        }
        Command::Init(InitArguments { more: Some(InitCommand::Renew(renew)), .. }) => {
            let dir = init_command::cluster_folder(renew.dir, &arguments.global)?;
            init_command::renew(&dir, &renew.folders, &renew.http_hosts, output)
        }
        Command::Init(init @ InitArguments { more: None, .. }) => init_command::run(init, output),
        #[cfg(not(target_os = "linux"))]
        Command::Local(_) => Err(Error::bad_input(
            "`cortado local` needs Linux, as the nodes do: run `docker compose up` in a checkout, or name the \
             profile of a cluster on other hosts with --cluster",
        )),
        Command::Completions { shell } => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Arguments::command(), "cortado", &mut text);
            output.bytes(&text)
        }
        command => {
            cortado_transport::keep_freed_memory();
            // Files are read by other threads.
            let cores = std::thread::available_parallelism().map_or(1, usize::from);
            let runtime = tokio::runtime::Builder::new_multi_thread()
                .worker_threads(cores.div_ceil(2))
                .enable_all()
                .build()
                .map_err(|source| Error::io("start", "the runtime".as_ref(), source))?;
            let result = runtime.block_on(run_online(command, &arguments.global, output));
            // Reader threads may hang on a slow disk; the command does not wait for them.
            runtime.shutdown_background();
            result
        }
    }
}

/// Runs a command that may need a cluster.
async fn run_online(
    command: Command,
    global: &GlobalArguments,
    output: Output,
) -> Result<(), Error> {
    #[cfg(target_os = "linux")]
    if let Command::Local(command) = command {
        return local_command::run(command, global.cluster.as_deref(), output).await;
    }
    let command = match command {
        Command::Sql(arguments) if global.cluster.is_none() && global.connect.is_empty() => {
            return sql_command::run(None, arguments, output, false).await;
        }
        Command::Backup(args::BackupCommand::Offline(command)) => {
            return backup_command::run_offline(command, output).await;
        }
        command => command,
    };
    let cluster = Arc::new(Cluster::new(&Target {
        profile: global.cluster.clone(),
        addresses: global.connect.clone(),
        own_addresses: global.own_addresses,
        patience: Some(Duration::from_secs(global.timeout)),
        upload_rate: global.upload_rate,
        batch_bytes: global.batch_bytes,
    })?);
    let result = run_with(Arc::clone(&cluster), command, global, output).await;
    cluster.close().await;
    result
}

async fn run_with(
    cluster: Arc<Cluster>,
    command: Command,
    global: &GlobalArguments,
    output: Output,
) -> Result<(), Error> {
    let asks = confirm::is_wanted(global);
    if asks {
        confirm::command(&cluster, &command).await?;
    }
    match command {
        Command::Sql(arguments) => sql_command::run(Some(cluster), arguments, output, asks).await,
        Command::Run(arguments) => run_commands::run(cluster, arguments, output).await,
        Command::Resume(arguments) => run_commands::resume(cluster, arguments, output).await,
        Command::Jobs => job_commands::jobs(&cluster, output).await,
        Command::Status { job } => job_commands::status(&cluster, job, output).await,
        Command::Cancel { job } => job_commands::cancel(&cluster, job, output).await,
        Command::Delete { job } => job_commands::delete(cluster, job, output).await,
        Command::Result { job, out, reports } => {
            let to = Destination::new(out, reports, output);
            job_commands::result(&cluster, job, &to, output).await
        }
        Command::Verify { job, recompute } => {
            job_commands::verify(&cluster, job, recompute.as_deref(), output).await
        }
        Command::Explain { job } => job_commands::explain(cluster, job, output).await,
        Command::Rules { job } => job_commands::rules(&cluster, job, output).await,
        Command::Rejects { job, table } => {
            job_commands::rejects(&cluster, job, table.as_deref(), output).await
        }
        Command::Backup(command) => backup_command::run(cluster, command, output).await,
        Command::Nodes { address: None, .. } => cluster_commands::nodes(&cluster, output).await,
        Command::Nodes { address: Some(port), all } => {
            cluster_commands::address(&cluster, port, all, output).await
        }
        Command::Ring => cluster_commands::ring(&cluster, output).await,
        Command::Log { follow } => log_command::log(&cluster, follow, output).await,
        Command::Drain { node } => cluster_commands::drain(&cluster, node, output).await,
        Command::Recover => catalog_command::recover(&cluster, asks || global.yes, output).await,
        Command::Forget { node } => cluster_commands::forget(&cluster, node, output).await,
        Command::RaiseCopies { replicas, min_copies } => {
            let copies = cortado_protocol::topology::Copies { replicas, min_copies };
            copies_command::raise(&cluster, copies, output).await
        }
        Command::AcceptLoss => copies_command::accept_loss(&cluster, output).await,
        Command::Events(arguments) => events_command::run(cluster, arguments, output).await,
        Command::Chaos(command) => {
            chaos_command::run(cluster, global.cluster.as_deref(), command, output).await
        }
        Command::Init(InitArguments {
            more: Some(InitCommand::Token { name, role, streams, expires }),
            ..
        }) => access_command::token(&cluster, (&name, role), &streams, expires, output).await,
        Command::Init(InitArguments {
            more: Some(InitCommand::Page { url, token_file }), ..
        }) => access_command::page(&cluster, &url, &token_file, output).await,
        Command::Tokens => access_command::tokens(&cluster, output).await,
        Command::Revoke { what } => access_command::revoke(&cluster, &what, output).await,
        Command::Local(_) | Command::Gen(_) | Command::Init(_) | Command::Completions { .. } => {
            Ok(())
        }
    }
}

/// Prints help, the version, or what is wrong with the arguments. The last quotes arguments, so it has
/// colours only if none of them needs escaping.
fn print_usage(error: &clap::Error) {
    let mut arguments = std::env::args_os().map(|text| text.to_string_lossy().into_owned());
    if error.use_stderr() && arguments.any(|text| escaped(&text) != text) {
        output::note(error.render().to_string().trim_end());
    } else {
        // A closed output is no error.
        let _ = error.print();
    }
}

/// Prints diagnostics of the libraries to standard error, filtered by `CORTADO_LOG`.
fn log_to_stderr() {
    let filter = std::env::var("CORTADO_LOG").unwrap_or_else(|_| "error".into());
    let _ = tracing_subscriber::fmt()
        .with_env_filter(tracing_subscriber::EnvFilter::new(filter))
        .with_writer(|| output::Notes)
        .with_ansi(false)
        .try_init();
}
