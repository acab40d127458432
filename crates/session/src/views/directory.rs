//! Finds streams and views by their names.
//!
//! The name of a client's stream begins with the client's name, as in `alice:usage`, and so do the names of the
//! stream's views. That client may leave the prefix out.

use std::sync::Arc;

use cortado_engine::view::View;
use cortado_protocol::JobId;
use cortado_protocol::job::{JobState, ListedJob};
use cortado_protocol::rights::Caller;
use cortado_protocol::stream::SchemaFile;
use cortado_protocol::view::{ViewId, ViewRequest, ViewResponse, ViewStatus};
use cortado_report::{newest, of_name};
use cortado_stream::{Columns, StreamPlan};
use futures_util::{StreamExt, TryStreamExt, stream};

use super::requests as views;
use crate::requests::{self, Requests};
use crate::{Error, streams};

/// Streams that are asked for their views at the same time.
const AT_ONCE: usize = 8;

/// A stream that runs, or has ended and keeps its data.
#[derive(Clone, Debug)]
pub(crate) struct NamedStream {
    /// The shortest name by which the caller finds it.
    pub(crate) name: String,
    pub(crate) listed: ListedJob,
}

/// What a stream's events look like now.
pub(crate) struct StreamSchema {
    pub(crate) plan: StreamPlan,
    pub(crate) slots: u8,
    /// The number of the newest schema set; `None` if the stream's creation was interrupted.
    pub(crate) set: Option<u32>,
    pub(crate) files: Vec<SchemaFile>,
    pub(crate) columns: Columns,
}

/// A view, and its state when it was listed.
#[derive(Clone, Debug)]
pub(crate) struct NamedView {
    pub(crate) stream: NamedStream,
    pub(crate) status: ViewStatus,
}

/// A view with its compiled definition.
#[derive(Debug)]
pub(crate) struct OpenView {
    pub(crate) stream: NamedStream,
    pub(crate) id: ViewId,
    pub(crate) view: View,
    /// The length of its definition.
    pub(crate) bytes: usize,
}

impl NamedStream {
    pub(crate) fn job(&self) -> JobId {
        self.listed.job
    }

    pub(crate) fn is_running(&self) -> bool {
        self.listed.state == JobState::Running
    }

    /// Checks that its columns and views may change.
    pub(crate) fn check_running(&self) -> Result<(), Error> {
        if self.is_running() {
            return Ok(());
        }
        Err(Error::Conflict(format!(
            "the stream '{}' has ended, so its columns and views stay as they are; DROP STREAM … CASCADE deletes it",
            self.name
        )))
    }

    /// The caller's name for a view of this stream.
    pub(crate) fn name_of(&self, view: &str) -> String {
        format!("{}{view}", prefix(&self.name))
    }

    pub(crate) async fn schema(&self, cluster: &dyn Requests) -> Result<StreamSchema, Error> {
        let unreadable = |why: String| unreadable("stream", &self.name, &why);
        let spec = requests::spec(cluster, self.job()).await?;
        let plan = StreamPlan::parse(&spec.plan_toml).map_err(|error| unreadable(error.message))?;
        let (set, files) = match streams::schemas(cluster, self.job()).await {
            Ok((set, files)) => (Some(set), files),
            Err(Error::NotFound(_)) => (None, Vec::new()),
            Err(error) => return Err(error),
        };
        let columns = plan.columns_in(&files).map_err(unreadable)?;
        Ok(StreamSchema { plan, slots: spec.slots, set, files, columns })
    }

    /// The schema of a stream that SQL can read, and the number of its set.
    pub(crate) async fn typed_schema(
        &self,
        cluster: &dyn Requests,
    ) -> Result<(StreamSchema, u32), Error> {
        let (name, schema) = (&self.name, self.schema(cluster).await?);
        match schema.set {
            _ if !schema.plan.has_columns() => Err(Error::BadInput(format!(
                "the stream '{name}' has no columns, because a TOML plan has made it; read it with `cortado events`, \
                 or make another one with CREATE STREAM"
            ))),
            Some(set) => Ok((schema, set)),
            None => Err(Error::Conflict(format!(
                "the stream '{name}' is not complete yet. If its client was stopped, run the same CREATE STREAM again"
            ))),
        }
    }

    pub(crate) async fn views(&self, cluster: &dyn Requests) -> Result<Vec<NamedView>, Error> {
        let views = views::list(cluster, self.job()).await?.into_iter();
        Ok(views.map(|status| NamedView { stream: self.clone(), status }).collect())
    }
}

impl NamedView {
    pub(crate) fn name(&self) -> String {
        self.stream.name_of(&self.status.name)
    }

    /// The name that means it to all callers.
    pub(crate) fn full_name(&self) -> String {
        format!("{}{}", prefix(&self.stream.listed.plan), self.status.name)
    }

    /// Drops it. A view that is gone already is no error.
    pub(crate) async fn delete(&self, cluster: &dyn Requests) -> Result<(), Error> {
        match views::record(cluster, self.stream.job(), ViewRequest::Drop(self.status.id)).await {
            Err(Error::NotFound(_)) => Ok(()),
            other => other,
        }
    }

    /// Fetches and compiles its definition; `None` if it was dropped since it was listed.
    pub(crate) async fn open(
        &self,
        cluster: &dyn Requests,
    ) -> Result<Option<Arc<OpenView>>, Error> {
        let (stream, id) = (self.stream.clone(), self.status.id);
        let definition =
            match views::ask(cluster, stream.job(), ViewRequest::Definition(id)).await? {
                Some((ViewResponse::Definition, definition)) => definition,
                Some(_) => return Err(Error::unexpected()),
                None => return Ok(None),
            };
        let view = View::open(&definition).map_err(|why| unreadable("view", &self.name(), &why))?;
        Ok(Some(Arc::new(OpenView { stream, id, view, bytes: definition.len() })))
    }
}

/// The streams that a caller may see, at one moment.
pub(crate) struct Directory {
    cluster: Arc<dyn Requests>,
    jobs: Vec<ListedJob>,
}

impl Directory {
    pub(crate) async fn list(cluster: Arc<dyn Requests>) -> Result<Self, Error> {
        Ok(Self { jobs: streams::list(&*cluster).await?, cluster })
    }

    fn newest(&self, name: &str) -> Option<&ListedJob> {
        newest(&self.jobs, name, &self.cluster.caller().name)
    }

    pub(crate) fn stream(&self, name: &str) -> Option<NamedStream> {
        self.named(self.newest(name)?)
    }

    /// A stream with its name, if it has data.
    fn named(&self, listed: &ListedJob) -> Option<NamedStream> {
        if !matches!(listed.state, JobState::Running | JobState::Done) {
            return None;
        }
        let short = &listed.plan[prefix(&listed.plan).len()..];
        let is_short = self.newest(short).is_some_and(|newest| are_namesakes(newest, listed));
        let name = if is_short { short } else { &listed.plan };
        Some(NamedStream { name: name.to_owned(), listed: listed.clone() })
    }

    /// All streams, the oldest first.
    pub(crate) fn streams(&self) -> Vec<NamedStream> {
        self.jobs
            .iter()
            .filter(|job| self.has_name(job))
            .filter_map(|job| self.named(job))
            .collect()
    }

    /// All jobs that have had a name. The one that has it now is the last.
    pub(crate) fn jobs_of(&self, name: &str) -> Vec<ListedJob> {
        let Some(last) = self.newest(name) else { return Vec::new() };
        let earlier = self.jobs.iter().filter(|of| are_namesakes(of, last) && of.job != last.job);
        earlier.chain([last]).cloned().collect()
    }

    /// All streams that may have views. `events start` can take the name of an ended stream, whose views stay.
    fn streams_with_views(&self) -> Vec<NamedStream> {
        let mut streams = self.streams();
        let ended = self.jobs.iter().rev().filter(|job| job.state == JobState::Done);
        let earlier = ended.filter(|job| !self.has_name(job) && !self.is_shadowed(job));
        streams.extend(earlier.filter_map(|job| self.named(job)));
        streams
    }

    fn has_name(&self, job: &ListedJob) -> bool {
        [self.newest(&job.plan), of_name(&self.jobs, &job.plan)].contains(&Some(job))
    }

    /// Whether the name of a job stands for the stream of another owner.
    fn is_shadowed(&self, job: &ListedJob) -> bool {
        self.newest(&job.plan).is_some_and(|newest| !are_namesakes(newest, job))
    }

    /// The view with a name. Of two such views, the caller's own has it, or else that of the older stream.
    pub(crate) async fn view(&self, name: &str) -> Result<Option<NamedView>, Error> {
        let (owner, bare) = name.split_at(prefix(name).len());
        let mut streams = self.streams_with_views();
        streams.retain(|of| prefix(&of.name) == owner || prefix(&of.listed.plan) == owner);
        streams.sort_by_key(|of| of.listed.owner != self.cluster.caller().name);
        Ok(self.views_of(streams).await?.into_iter().find(|view| view.status.name == bare))
    }

    /// The views of all streams.
    pub(crate) async fn views(&self) -> Result<Vec<NamedView>, Error> {
        self.views_of(self.streams_with_views()).await
    }

    /// The views of all streams that have had a name.
    pub(crate) async fn views_under(&self, name: &str) -> Result<Vec<NamedView>, Error> {
        self.views_of(self.jobs_of(name).iter().filter_map(|job| self.named(job)).collect()).await
    }

    async fn views_of(&self, streams: Vec<NamedStream>) -> Result<Vec<NamedView>, Error> {
        let asked = stream::iter(streams).map(|of| async move { of.views(&*self.cluster).await });
        asked.buffered(AT_ONCE).try_concat().await
    }
}

/// Whether one stream takes the name over from the other. An admin's stream and a client's never do.
fn are_namesakes(one: &ListedJob, other: &ListedJob) -> bool {
    let is_admins = |of: &ListedJob| Caller::is_admins_stream(&of.owner, &of.plan);
    one.plan == other.plan && is_admins(one) == is_admins(other)
}

/// The client's name and the colon with which a name begins, or nothing.
fn prefix(name: &str) -> &str {
    name.find(':').map_or("", |at| &name[..=at])
}

fn unreadable(kind: &str, name: &str, why: &str) -> Error {
    Error::Incomplete(format!("the {kind} '{name}' can't be read; is it of a newer version? {why}"))
}
