//! An event or a progress on its way to a client.

use std::ffi::OsString;

use cortado_engine::Receipt;
use cortado_protocol::JobId;
use cortado_protocol::job::JobStatus;
use cortado_sdk::Progress;
use serde::{Deserialize, Serialize};

use crate::listener::{Event, Listener};

/// The variants have the names and the fields of those of [`Event`] and [`Progress`].
#[derive(Serialize, Deserialize)]
pub(crate) enum Step {
    Note(String),
    Warning(String),
    Submitted(JobId),
    Filling(String, u64, u64),
    Cut(String, String, u64),
    Again,
    Done(Option<JobId>, Box<Receipt>),
    Loaded(JobId, Box<Receipt>),
    Left(JobId, OsString),
    Waiting(String),
    Status(Box<JobStatus>),
}

impl Step {
    pub(super) fn of_event(event: Event<'_>) -> Option<Self> {
        Some(match event {
            Event::Note(text) => Self::Note(text.into()),
            Event::Warning(text) => Self::Warning(text.into()),
            Event::Submitted(job) => Self::Submitted(job),
            Event::Filling { view, batches, total } => Self::Filling(view.into(), batches, total),
            Event::Cut { stream, cut, batches } => Self::Cut(stream.into(), cut.into(), batches),
            Event::Again => Self::Again,
            Event::Done { job, receipt } => Self::Done(job, receipt.clone().into()),
            Event::Loaded { job, receipt } => Self::Loaded(job, receipt.clone().into()),
            Event::Left { job, data } => Self::Left(job, data.into()),
            // A node reads no files.
            Event::Read { .. } => return None,
        })
    }

    /// The client sees the progress of uploads itself.
    pub(super) fn of_progress(progress: &Progress<'_>) -> Option<Self> {
        match *progress {
            Progress::Waiting(why) => Some(Self::Waiting(why.into())),
            Progress::Status(status) => Some(Self::Status(status.clone().into())),
            _ => None,
        }
    }

    pub(crate) fn tell(&self, listener: &dyn Listener) {
        listener.tell(match self {
            Self::Note(text) => Event::Note(text),
            Self::Warning(text) => Event::Warning(text),
            Self::Submitted(job) => Event::Submitted(*job),
            &Self::Filling(ref view, batches, total) => Event::Filling { view, batches, total },
            Self::Cut(stream, cut, batches) => Event::Cut { stream, cut, batches: *batches },
            Self::Again => Event::Again,
            Self::Done(job, receipt) => Event::Done { job: *job, receipt },
            Self::Loaded(job, receipt) => Event::Loaded { job: *job, receipt },
            Self::Left(job, data) => Event::Left { job: *job, data: data.as_ref() },
            Self::Waiting(why) => return listener.note(Progress::Waiting(why)),
            Self::Status(status) => return listener.note(Progress::Status(status)),
        });
    }
}
