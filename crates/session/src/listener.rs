//! What a session reports while a statement runs.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Mutex;

use cortado_engine::Receipt;
use cortado_protocol::JobId;

use crate::lock::lock;
use crate::{Observer, Progress};

/// A step of a statement.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// What files are taken for, or what a statement has found or left as it is.
    Note(&'a str),
    /// What may be meant otherwise than it is read.
    Warning(&'a str),
    /// The cluster has accepted a job, or keeps a result under this id.
    Submitted(JobId),
    /// A job in this process has read a part of its files. Compressed files give more bytes than they have.
    Read {
        /// The bytes so far.
        bytes: u64,
        /// The bytes of all files.
        total: u64,
    },
    /// A query waits for a new view, which is filled from the events that its stream has kept.
    Filling {
        /// The view.
        view: &'a str,
        /// The batches that were read since the query began.
        batches: u64,
        /// The batches that were left then.
        total: u64,
    },
    /// A query reads a stream, or views of it, as of this cut.
    Cut {
        /// The stream.
        stream: &'a str,
        /// The hash of the cut, as published rows have it.
        cut: &'a str,
        /// Its number of batches.
        batches: u64,
    },
    /// The statement begins again, so what it has reported does not count.
    Again,
    /// A job is done.
    Done {
        /// The job, if a cluster has it.
        job: Option<JobId>,
        /// Its receipt.
        receipt: &'a Receipt,
    },
    /// A small load is committed. It was no job, so nothing is reported before this.
    Loaded {
        /// The id of its rows.
        job: JobId,
        /// Its receipt.
        receipt: &'a Receipt,
    },
    /// The cluster can't be reached, and a job stays in it.
    Left {
        /// The job.
        job: JobId,
        /// The folder from which it can be resumed.
        data: &'a Path,
    },
}

/// Receives the steps of statements, and the progress of their jobs in a cluster.
pub trait Listener: Observer {
    /// Takes one step.
    fn tell(&self, event: Event<'_>);
}

/// Ignores everything.
impl Listener for () {
    fn tell(&self, _: Event<'_>) {}
}

/// Passes on only the warnings, and each of them once.
pub(crate) struct Warnings<'l> {
    to: &'l dyn Listener,
    told: Mutex<BTreeSet<String>>,
}

impl<'l> Warnings<'l> {
    pub(crate) fn new(to: &'l dyn Listener) -> Self {
        Self { to, told: Mutex::default() }
    }

    pub(crate) fn told(&self) -> Vec<String> {
        lock(&self.told).iter().cloned().collect()
    }
}

impl Observer for Warnings<'_> {
    fn note(&self, _: Progress<'_>) {}
}

impl Listener for Warnings<'_> {
    fn tell(&self, event: Event<'_>) {
        if let Event::Warning(warning) = event
            && lock(&self.told).insert(warning.to_owned())
        {
            self.to.tell(event);
        }
    }
}

/// Collects the notes and the warnings of a statement's last attempt.
#[derive(Default)]
pub struct Notices(Mutex<Vec<(bool, String)>>);

impl Notices {
    /// Removes them, each with whether it is a warning.
    pub fn take(&self) -> Vec<(bool, String)> {
        std::mem::take(&mut lock(&self.0))
    }

    pub(crate) fn pass_on(self, to: &dyn Listener) {
        for (is_warning, text) in &self.take() {
            to.tell(if *is_warning { Event::Warning(text) } else { Event::Note(text) });
        }
    }
}

impl Observer for Notices {
    fn note(&self, _: Progress<'_>) {}
}

impl Listener for Notices {
    fn tell(&self, event: Event<'_>) {
        let mut all = lock(&self.0);
        match event {
            Event::Note(text) => all.push((false, text.to_owned())),
            Event::Warning(text) => all.push((true, text.to_owned())),
            Event::Again => all.clear(),
            _ => {}
        }
    }
}

/// Listens to a job that only prepares a statement. Nobody is advised to resume that job, since its end stores nothing.
pub(crate) struct Unresumable<'l>(pub(crate) &'l dyn Listener);

impl Observer for Unresumable<'_> {
    fn note(&self, progress: Progress<'_>) {
        self.0.note(progress);
    }
}

impl Listener for Unresumable<'_> {
    fn tell(&self, event: Event<'_>) {
        self.0.tell(match event {
            Event::Left { .. } => Event::Note("nothing was stored; run the statement again"),
            other => other,
        });
    }
}
