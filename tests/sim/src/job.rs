//! A user with one job, which the shipped uploader sends. The user starts a new process whenever one dies or gives up.

use std::cell::RefCell;
use std::num::NonZeroU64;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::Durability;
use cortado_protocol::Rules;
use cortado_protocol::client::{ClientRequest, ClientResponse, ErrorKind};
use cortado_protocol::content_hash;
use cortado_protocol::job::{JobState, JobStatus, Manifest};
use cortado_protocol::rights::Caller;
use cortado_sdk::requests::status_after;
use cortado_sdk::upload::Uploader;
use cortado_sdk::{Chunks, Error, Requests};
use tokio::sync::Notify;

use crate::data::Dataset;
use crate::hosted::{Hosted, Machine, Message, Outside, POLLING, Returned, Witness, elapsed};

/// A user who cancels does so after so many acknowledgements.
const CANCEL_AFTER: usize = 3;

/// What a user does beside running the job, and what the scenario may do to the job.
#[derive(Clone, Copy, Default)]
pub(crate) struct Habits {
    pub(crate) cancels: bool,
    /// It has the job deleted when that is over.
    pub(crate) deletes: bool,
    /// It declares the ends of its tables before their batches are durable.
    pub(crate) ends_early: bool,
    /// How long the upload takes, at least.
    pub(crate) upload: Duration,
    /// After so many acknowledgements it stands still for so long, like a laptop that is closed.
    pub(crate) stop: Option<(usize, Duration)>,
    /// The job may be gone before it is done.
    pub(crate) may_expire: bool,
    /// A node's scratch space may fail it.
    pub(crate) may_abort: bool,
    /// A node that has just joined may not know how many others there are, and say that there is no such job.
    pub(crate) nodes_join: bool,
}

/// What has become of a job.
#[derive(Default)]
pub(crate) struct Fate {
    /// All files of the result, and the length of the first one.
    result: Option<(Bytes, usize)>,
    /// The time from the first question to the result.
    pub(crate) took: Duration,
    pub(crate) is_aborted: bool,
    pub(crate) asked_to_delete: bool,
    pub(crate) has_deleted: bool,
}

pub(crate) struct JobClient {
    pub(crate) hosted: Hosted,
    pub(crate) data: Rc<Dataset>,
    pub(crate) fate: Rc<RefCell<Fate>>,
}

impl JobClient {
    pub(crate) fn new(data: Dataset, caller: Caller, habits: Habits) -> Self {
        let (data, fate, cancel): (_, Rc<RefCell<Fate>>, Rc<Notify>) =
            (Rc::new(data), Rc::default(), Rc::default());
        let user = User { data: data.clone(), fate: fate.clone(), habits, cancel };
        let watch = Watch { user: user.clone(), acknowledged: 0, rests_until: Duration::ZERO };
        let hosted = Hosted::new(async move |machine| user.run(machine, caller).await);
        Self { hosted: hosted.watched_by(watch), data, fate }
    }

    /// The first file of the result.
    pub(crate) fn report(&self) -> Option<Bytes> {
        self.fate.borrow().result.as_ref().map(|(files, first)| files.slice(..first))
    }

    /// Compares the result, if there is one, with the model's.
    pub(crate) fn compare(&self, durability: Durability) -> Result<(), String> {
        let Some((got, _)) = &self.fate.borrow().result else { return Ok(()) };
        let files = self.data.answer(durability);
        let expected = Vec::from_iter(files.iter().flat_map(|file| file.bytes.iter().copied()));
        if *got == expected {
            return Ok(());
        }
        let [expected, got] = [&expected[..], got].map(String::from_utf8_lossy);
        let differs = expected.lines().zip(got.lines()).find(|(expected, got)| expected != got);
        Err(format!("the result is not the model's: expected and got {differs:?}"))
    }
}

#[derive(Clone)]
struct User {
    data: Rc<Dataset>,
    fate: Rc<RefCell<Fate>>,
    habits: Habits,
    cancel: Rc<Notify>,
}

impl User {
    async fn run(self, machine: Machine, caller: Caller) -> Result<(), String> {
        let mut port = Outside::new(machine.connect(None), caller);
        let bytes: u64 =
            self.data.tables.iter().flatten().map(|(_, payload)| payload.len() as u64).sum();
        port.ends = self.data.tables.iter().map(|batches| batches.len() as u64).collect();
        port.rate = bytes.checked_div(self.habits.upload.as_secs()).and_then(NonZeroU64::new);
        match self.see_through(&machine, &Arc::new(port)).await {
            Err(Error::NotFound(why)) if self.is_expiry(&why.message) => {}
            Err(Error::Ended(why))
                if self.habits.may_abort && why.message.contains("scratch file") =>
            {
                self.fate.borrow_mut().is_aborted = true;
            }
            outcome => outcome.map_err(|error| error.to_string())?,
        }
        Ok(())
    }

    fn is_expiry(&self, message: &str) -> bool {
        self.habits.may_expire && message.contains("gone")
    }

    async fn see_through(&self, machine: &Machine, port: &Arc<Outside>) -> Result<(), Error> {
        let (job, began) = (self.data.spec.job, elapsed());
        // A job that is lost runs into the time limit.
        let may_pass = |error: &Error| matches!(error, Error::NotFound(why) if self.habits.nodes_join && !self.is_expiry(&why.message));
        let complete = || machine.insist("running its job", may_pass, || self.complete(port));
        let result = tokio::select! {
            biased;
            () = self.cancel.notified() => None,
            result = complete() => Some(result?),
        };
        let result = match result {
            None if machine.insist("cancelling", may_pass, || self.cancel(port)).await? => None,
            None => Some(complete().await?),
            result => result,
        };
        let (took, asked_to_delete) = (elapsed() - began, self.habits.deletes);
        self.fate.replace(Fate { result, took, asked_to_delete, ..Fate::default() });
        if asked_to_delete {
            machine.insist("deleting", may_pass, || port.ask(ClientRequest::Delete(job))).await?;
            self.fate.borrow_mut().has_deleted = true;
        }
        Ok(())
    }

    /// Returns `false` if the job was done first.
    async fn cancel(&self, port: &Outside) -> Result<bool, Error> {
        let status = status_after(port, ClientRequest::Cancel(self.data.spec.job)).await?;
        match &status.state {
            JobState::Cancelled => Ok(true),
            JobState::Done => Ok(false),
            other => Err(Error::of_job(&status).unwrap_or_else(|| {
                Error::incomplete(format!("cancelled, and told it is {other:?}"))
            })),
        }
    }

    /// One process, which knows only the dataset and the job's id.
    async fn complete(&self, port: &Arc<Outside>) -> Result<(Bytes, usize), Error> {
        let (data, job) = (&*self.data, self.data.spec.job);
        let (spec, uploader) = (Arc::new(data.spec.clone()), Uploader::new(port.clone(), job, &()));
        status_after(&**port, ClientRequest::Submit(Rules::V1, data.spec.clone())).await?;
        let declare = async {
            for (table, all) in (0..).zip(&data.tables).filter(|_| self.habits.ends_early) {
                port.ask(ClientRequest::EndTable { job, table, batches: all.len() as u64 }).await?;
            }
            Ok(())
        };
        tokio::try_join!(uploader.send_missing(&spec, data), declare)?;
        fetch(port, uploader.wait(&spec, data, POLLING).await?).await
    }
}

async fn fetch(port: &Arc<Outside>, status: JobStatus) -> Result<(Bytes, usize), Error> {
    let Some(Manifest::Done { files, chunks, hash, .. }) = status.manifest else {
        return Err(Error::incomplete("a job is done, and has no manifest"));
    };
    let (mut chunks, mut all) = (Chunks::new(port.clone(), status.job, chunks), Vec::new());
    while let Some(chunk) = chunks.next().await? {
        all.extend(chunk);
    }
    if content_hash(&all) != hash {
        return Err(Error::incomplete("the chunks are not the manifest's"));
    }
    Ok((all.into(), files.first().map_or(0, |file| file.bytes as usize)))
}

/// Checks the answers that the uploader would forgive, and tells the user when to stop or cancel.
struct Watch {
    user: User,
    acknowledged: usize,
    rests_until: Duration,
}

impl Witness for Watch {
    fn answered(&mut self, now: Duration, _: &Message, returned: &Returned) -> Result<(), String> {
        let User { habits, data, fate, cancel } = &mut self.user;
        self.acknowledged += usize::from(returned.is_durable());
        if self.acknowledged >= CANCEL_AFTER && std::mem::take(&mut habits.cancels) {
            cancel.notify_one();
        }
        if let Some((_, time)) = habits.stop.take_if(|(after, _)| self.acknowledged >= *after) {
            self.rests_until = now + time;
        }
        let may_be_unknown = habits.nodes_join || fate.borrow().asked_to_delete;
        match returned.response() {
            Some(ClientResponse::Status(status)) if status.job != data.spec.job => {
                Err(format!("answered with the status of job {}", status.job))
            }
            Some(ClientResponse::Error(error))
                if error.kind == ErrorKind::NotFound
                    && !may_be_unknown
                    && !self.user.is_expiry(&error.message) =>
            {
                Err(error.message.clone())
            }
            _ => Ok(()),
        }
    }

    fn rests(&self, now: Duration) -> bool {
        now < self.rests_until
    }
}
