//! The signals by which the user or the system interrupts a command.

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::output;
use crate::Error;

/// Tells the user what an interruption has left, and returns the error that ends the command.
pub(super) fn interrupted(outcome: &str) -> Error {
    output::error(&format!("{}; {outcome}", Error::Interrupted));
    Error::Interrupted
}

/// Who interrupts a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interruption {
    /// The user has pressed Ctrl-C.
    User,
    /// The process is to end, or its terminal is gone.
    System,
}

pub(super) fn handler(kind: SignalKind) -> Result<Signal, Error> {
    signal(kind).map_err(|source| Error::io("handle", "signals".as_ref(), source))
}

/// Catches the signals from its making on.
pub(super) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    hang_up: Signal,
}

impl Signals {
    pub(super) fn catch() -> Result<Self, Error> {
        Ok(Self {
            interrupt: handler(SignalKind::interrupt())?,
            terminate: handler(SignalKind::terminate())?,
            hang_up: handler(SignalKind::hangup())?,
        })
    }

    pub(super) async fn next(&mut self) -> Interruption {
        tokio::select! {
            _ = self.interrupt.recv() => Interruption::User,
            _ = self.terminate.recv() => Interruption::System,
            _ = self.hang_up.recv() => Interruption::System,
        }
    }
}
