//! The library of Cortado: connect to a cluster, run SQL or a job, publish events, and follow a stream.
//!
//! Its calls need the runtime of tokio, and fail with an [`Error`]. `docs/reference/compatibility.md` says what
//! later releases keep.
//!
//! # Connect
//! A [`Cluster`] needs a profile: the folder of `cortado local up`, or one that `cortado init client` has made.
//!
//! ```no_run
//! # async fn example() -> Result<(), cortado::Error> {
//! let cluster = std::sync::Arc::new(cortado::Cluster::from_folder("alice".as_ref())?);
//! // The examples below go here.
//! cluster.close().await;
//! # Ok(()) }
//! ```
//!
//! # Run SQL
//! [`Session::new`](sql::Session::new) takes a cluster. Without one, this process computes:
//!
//! ```
//! use cortado::sql::{Answer, Options, Session};
//!
//! # #[tokio::main] async fn main() -> Result<(), cortado::Error> {
//! let mut session = Session::in_process(Options::default());
//! let Answer::Rows(rows) = session.run("SELECT 1 + 1 AS two").await? else { panic!() };
//! assert_eq!(rows.csv()?, "two\n2\n");
//! # Ok(()) }
//! ```
//!
//! # Run a job
//! A job runs a TOML plan over the files of a folder. In place of `&()`, an [`Observer`] gets the progress.
//!
//! ```no_run
//! use std::{path::Path, sync::Arc};
//! use cortado::{dataset, job};
//!
//! # async fn example(cluster: Arc<cortado::Cluster>) -> Result<(), cortado::Error> {
//! let (source, data) = (job::PlanSource::load("coffee")?, Path::new("data"));
//! let files = dataset::scan(data, &source.plan)?;
//! let spec = Arc::new(job::submit(&cluster, job::new_job_id(), &source, files).await?);
//! job::send_missing(&cluster, &spec, data, &()).await?;
//! let status = job::wait(&cluster, &spec, data, &()).await?;
//! job::download(&cluster, &status, Path::new("reports")).await?;
//! # Ok(()) }
//! ```
//!
//! # Publish
//! After a failure, publish the same file under the same name: only what is missing is sent.
//!
//! ```no_run
//! use cortado::publish::{Options, Source, publish};
//!
//! # async fn example(cluster: std::sync::Arc<cortado::Cluster>) -> Result<(), cortado::Error> {
//! let usage = cortado::stream::find(&cluster, "usage").await?;
//! let source = Source::File("usage.ndjson".into());
//! let options = Options { publisher: "import".into(), backfill: false, disorder_ms: 0, source };
//! publish(&cluster, usage, &options, &()).await?;
//! # Ok(()) }
//! ```
//!
//! # Follow
//! A stream publishes the changed rows of its outputs. A cursor is valid at every node. When the stream gets another
//! coordinator, a row may come twice.
//!
//! ```no_run
//! use cortado::stream::{self, Cursor};
//!
//! # async fn example(cluster: cortado::Cluster) -> Result<(), cortado::Error> {
//! let (usage, mut cursor) = (stream::find(&cluster, "usage").await?, Cursor::default());
//! loop {
//!     let page = stream::rows(&cluster, usage, "totals", cursor.clone()).await?;
//!     page.rows.iter().for_each(|row| println!("{}", row.json));
//!     if page.cursor == cursor {
//!         if page.ended {
//!             break;
//!         }
//!         tokio::time::sleep(std::time::Duration::from_millis(200)).await;
//!     }
//!     cursor = page.cursor;
//! }
//! # Ok(()) }
//! ```

pub use cortado_client::{Cluster, Error, Observer, Progress, Target};
pub use cortado_engine::sql::{Diagnostic, SqlError, SqlState};
pub use cortado_protocol::JobId;

/// Finds the files of a job.
pub mod dataset {
    pub use cortado_client::job::scan;
    pub use cortado_protocol::job::TableFiles;
}

/// Runs a TOML plan over files.
pub mod job {
    pub use cortado_client::job::{PlanSource, download, new_job_id, send_missing, submit, wait};
    pub use cortado_protocol::job::{JobSpec, JobState, JobStatus};
}

/// Publishes events to a stream.
pub mod publish {
    pub use cortado_client::publish::{Input, Options, Source, publish};
    pub use cortado_dataset::Charset;
    pub use cortado_engine::Compression;
}

/// Runs SQL, on a cluster or in this process.
pub mod sql {
    pub use cortado_client::sql::{Answer, Kind, Options, Reading, Rows, Session, Stage};
}

/// Finds a stream, and reads the rows that it publishes.
pub mod stream {
    pub use cortado_client::stream::{Rows, find, rows};
    pub use cortado_protocol::stream::{Cursor, Row};
}
