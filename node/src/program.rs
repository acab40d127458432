//! The program `cortado-node`: reads flags and settings, handles signals, and runs one node.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use cortado_local::explained;
use cortado_report::escaped;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::config::{Command, Flags, Settings};
use crate::driver::Stop;
use crate::supervision::revive::service;
use crate::system::priority::step_back;
use crate::system::{confinement, machine};
use crate::telemetry::error_text::sentence;
use crate::telemetry::health::{self, Health};
use crate::telemetry::logging::{self, Log};

/// Pause between two checks for dropped log lines.
const LOG_LOOK: Duration = Duration::from_secs(60);
/// How long unfinished tasks may block the end of the process.
const END_LIMIT: Duration = Duration::from_secs(1);
/// The core runs on the runtime's threads. Only the pages that are used take memory.
const STACK_BYTES: usize = 8 << 20;

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    let flags = Flags::parse();
    if flags.version {
        println!(
            "cortado-node {} ({}, protocol {})",
            env!("CARGO_PKG_VERSION"),
            env!("CORTADO_REVISION"),
            cortado_protocol::PROTOCOL_VERSION
        );
        return ExitCode::SUCCESS;
    }
    match (&flags.command, &flags.data) {
        (Some(Command::ReadDataset), _) => return read_dataset(),
        (Some(Command::Reviver(service)), _) => return reviver(&flags, service),
        (Some(Command::Health { ready }), Some(data)) => return health(data, *ready),
        _ => {}
    }
    let mut settings = match Settings::load(&flags) {
        Ok(settings) => settings,
        Err(error) => {
            logging::decide(flags.log_format.unwrap_or_default(), "");
            complain(&error);
            return ExitCode::from(2);
        }
    };
    if let Some(Command::Health { ready }) = flags.command {
        return health(&settings.data, ready);
    }
    machine::reserve_files();
    let log = Log::start(settings.log_format, settings.node.as_str(), &settings.log);
    if settings.docker_host.is_some() {
        tracing::warn!(
            "docker_host has no effect: remove it; nodes ask `cortado-node reviver` at reviver_socket"
        );
    }
    if let Err(error) = settings.find_own_address() {
        complain(&error);
        return ExitCode::from(2);
    }
    let ended = run(&flags, settings, &log);
    // The queued lines come first, so that the last line has the reason for the end.
    drop(log);
    exit_code(ended)
}

/// Runs the service that restarts the containers of nodes.
fn reviver(flags: &Flags, service: &service::Flags) -> ExitCode {
    let _log = Log::start(flags.log_format.unwrap_or_default(), "reviver", "info");
    exit_code(service::run(service))
}

fn exit_code(ended: anyhow::Result<()>) -> ExitCode {
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            complain(&error);
            ExitCode::FAILURE
        }
    }
}

/// Reads a dataset for the node that has started this process.
fn read_dataset() -> ExitCode {
    match confinement::enter().and_then(|()| cortado_http::read_dataset()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!(
                "cortado-node {}: {}",
                cortado_http::READ_DATASET,
                escaped(&error.to_string())
            );
            ExitCode::FAILURE
        }
    }
}

/// Writes the reason for the node's end to standard error.
fn complain(error: &anyhow::Error) {
    logging::last_words(explained(format!("cortado-node: {}", sentence(error))));
}

/// Prints the health of the node with this data folder.
fn health(data: &Path, ready: bool) -> ExitCode {
    let health = health::check(data);
    println!("{}", escaped(&health.to_string()));
    match health {
        Health::Ok => ExitCode::SUCCESS,
        Health::Starting | Health::NotReady(_) if !ready => ExitCode::SUCCESS,
        Health::Starting | Health::NotReady(_) | Health::Ill(_) => ExitCode::FAILURE,
    }
}

/// Reads configuration and certificates again, and applies the settings that can change while a
/// node runs.
fn reload(flags: &Flags, log: &Log, reloads: &watch::Sender<Option<Settings>>) {
    match Settings::load(flags) {
        Ok(settings) => {
            log.follow(&settings.log);
            reloads.send_replace(Some(settings));
        }
        Err(error) => tracing::error!("SIGHUP: nothing was read again: {}", sentence(&error)),
    }
}

fn run(flags: &Flags, settings: Settings, log: &Log) -> anyhow::Result<()> {
    // The worker threads can use all cores, so a runtime thread per core would only compete with
    // them.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(machine::cores().div_ceil(2))
        .thread_stack_size(STACK_BYTES)
        .on_thread_start(step_back)
        .enable_all()
        .build()?;
    let ended = runtime.block_on(async {
        let (stop, stopped) = watch::channel(Stop::No);
        let mut term = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut hang_up = signal(SignalKind::hangup())?;
        let (reloads, reloaded) = watch::channel(None);
        let mut look = tokio::time::interval(LOG_LOOK);
        let node = crate::start::run(settings, stopped, reloaded);
        tokio::pin!(node);
        loop {
            tokio::select! {
                ended = &mut node => return ended,
                _ = term.recv() => {
                    // A second SIGTERM ends the drain.
                    let at_once = flags.no_drain || *stop.borrow() == Stop::Drain;
                    stop.send_replace(if at_once { Stop::Now } else { Stop::Drain });
                }
                _ = interrupt.recv() => {
                    stop.send_replace(Stop::Now);
                }
                _ = hang_up.recv() => reload(flags, log, &reloads),
                _ = look.tick() => log.tell_dropped(),
            }
        }
    });
    // The node has ended. Only blocking calls, such as a name lookup, can still be running.
    runtime.shutdown_timeout(END_LIMIT);
    ended
}
