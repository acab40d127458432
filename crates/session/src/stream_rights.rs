//! What grants allow at the doors of streams that take no SQL: posts, outputs, states and dead letters.

use cortado_engine::sql::Privileges;
use cortado_protocol::JobId;
use cortado_sdk::Error;

use crate::views::directory::Directory;
use crate::views::named::NamedStream;

/// The streams as one caller has them at one moment.
pub struct StreamRights(Directory);

/// A stream that a caller has some right to, or to whose views it has one.
pub struct GrantedStream {
    /// Its job.
    pub job: JobId,
    /// The name by which the caller finds it.
    pub name: String,
    /// Whether the caller may read the stream itself, with its dead letters.
    pub is_readable: bool,
    /// The materialized views that the caller may read.
    pub views: Vec<String>,
}

impl StreamRights {
    pub(crate) const fn new(directory: Directory) -> Self {
        Self(directory)
    }

    /// The stream that a name in a schema stands for, whatever the caller's rights.
    #[must_use]
    pub fn in_schema(&self, name: &str) -> Option<JobId> {
        self.0.stream(name).filter(|stream| stream.is_in_schema).map(|stream| stream.job())
    }

    /// Whether the caller owns a stream; `None` if the job is none of these.
    #[must_use]
    pub fn owns(&self, job: JobId) -> Option<bool> {
        Some(self.0.access().check_owner(self.0.of_job(job)?.into()).is_ok())
    }

    /// Whether the caller may post to a stream; `None` if the job is none of these.
    #[must_use]
    pub fn may_post(&self, job: JobId) -> Option<bool> {
        Some(self.0.access().check(self.0.of_job(job)?.into(), Privileges::INSERT).is_ok())
    }

    /// The stream with a name, if the caller has these privileges; `None` if it finds none.
    ///
    /// # Errors
    /// [`Error::Forbidden`] if it lacks one.
    pub fn stream(&self, name: &str, needed: Privileges) -> Result<Option<JobId>, Error> {
        let Some(stream) = self.0.stream(name) else { return Ok(None) };
        self.0.access().check(stream.target(), needed)?;
        Ok(Some(stream.job()))
    }

    /// The same, if the caller may read one of its outputs. A materialized view has privileges of its own.
    ///
    /// # Errors
    /// [`Error::Forbidden`] if it may not.
    pub fn output(&self, name: &str, output: &str) -> Result<Option<JobId>, Error> {
        let stream = self.0.stream(name).or_else(|| self.0.inspected().stream(name));
        let mut views = stream.map(|stream| self.0.views_of(stream.job())).unwrap_or_default();
        views.retain(|view| view.bare == output);
        match views.iter().find(|view| self.0.access().finds(view.target())) {
            Some(view) => {
                self.0.access().check(view.target(), Privileges::SELECT)?;
                Ok(Some(view.stream.job()))
            }
            None if !views.is_empty() && self.0.stream(name).is_some() => {
                Err(self.0.access().denied(&format!("view {output}"), Privileges::SELECT).into())
            }
            None => self.stream(name, Privileges::SELECT),
        }
    }

    /// All streams that the caller has some right to, or to whose views it has one.
    #[must_use]
    pub fn streams(&self) -> Vec<GrantedStream> {
        let access = self.0.access();
        let granted = |stream: NamedStream| {
            let views = self.0.views_of(stream.job()).into_iter();
            let views =
                views.filter(|view| access.check(view.target(), Privileges::SELECT).is_ok());
            let views = Vec::from_iter(views.map(|view| view.bare));
            let is_readable = access.check(stream.target(), Privileges::SELECT).is_ok();
            (access.lists(stream.target()) || !views.is_empty()).then(|| GrantedStream {
                job: stream.job(),
                name: stream.full_name().to_owned(),
                is_readable,
                views,
            })
        };
        self.0.inspected().streams().into_iter().filter_map(granted).collect()
    }
}
