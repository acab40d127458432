//! Reads the datasets that clients have sent to this node, in a process of its own. A malicious file, or one
//! that takes too much memory, ends that process and not the node.
//!
//! ```text
//! node                                  cortado-node read-dataset
//!  │ Question, by standard input ─────▶ │ looks at the files, or cuts them into batches
//!  │ ◀─ Told, Told, …, Told::All, by standard output
//! ```

use std::io::{self, BufReader, Read, Write};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use bytes::Bytes;
use cortado_dataset::{Depth, TableReader, scan, sniff};
use cortado_engine::{Budget, Plan};
use cortado_protocol::Rules;
use cortado_protocol::frame::{self, PREFIX_BYTES};
use cortado_protocol::job::{BatchHeader, JobSpec, TableFiles};
use cortado_stream::StreamPlan;
use futures_util::stream::{self, BoxStream, StreamExt};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, mpsc};

use crate::answer::Refused;

/// The command by which the program reads a dataset.
pub const READ_DATASET: &str = "read-dataset";
/// Datasets that are read at the same time.
const READ_AT_ONCE: usize = 2;
/// Largest message: the files of a dataset, or a batch.
const MESSAGE_BYTES: usize = 16 << 20;
/// Batches that are read ahead.
const AHEAD: usize = 2;

/// What the process has to read.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Question {
    /// The files that a new plan names in a folder, and the options that the plan leaves open: [`Files`].
    Files { folder: PathBuf, plan: String },
    /// How the files of a pattern are written, and their columns: [`cortado_dataset::Discovered`].
    Columns {
        folder: PathBuf,
        /// The pattern below the folder.
        pattern: String,
        /// What the client says about the files, as TOML.
        options: String,
        /// Names of columns with their types.
        types: Vec<(String, String)>,
        /// How much of the files is read.
        depth: Depth,
    },
    /// The [`TableFiles`] of each table of a plan that leaves no option open.
    Tables { folder: PathBuf, plan: String },
    /// The batches of some tables of a job.
    Batches { folder: PathBuf, spec: Box<JobSpec>, rules: Rules, tables: Vec<u16> },
}

/// A message of the process.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Told {
    /// The tail is the answer to a question about files, as JSON.
    Found,
    /// A batch; the tail is its payload.
    Batch(BatchHeader),
    /// A table was read completely.
    End {
        /// The table.
        table: u16,
        /// Its number of batches.
        batches: u64,
    },
    /// Everything was read.
    All,
    /// Reading has failed, for this reason.
    Failed(String),
}

/// The files of a dataset.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Files {
    /// The plan's name.
    pub(super) name: String,
    /// The plan's text, with the detected options of the files.
    pub(super) plan: String,
    /// The detected options, in a line.
    pub(super) note: String,
    /// The files of each table.
    pub(super) tables: Vec<TableFiles>,
}

/// Why a question about files has no answer.
pub(super) enum FindError {
    /// The system refuses a thread. The client may try again.
    NoThread(io::Error),
    /// The client has to correct the files or the plan, as the sentence says.
    BadFiles(String),
}

impl From<FindError> for Refused {
    fn from(error: FindError) -> Self {
        match error {
            FindError::NoThread(error) => error.into(),
            FindError::BadFiles(why) => Self::bad(why),
        }
    }
}

/// Starts the processes, a few at a time.
pub(crate) struct ReaderPool {
    /// One for each process that may run.
    permits: Arc<Semaphore>,
    /// The memory to which a process limits itself.
    memory_bytes: u64,
}

impl ReaderPool {
    pub(super) fn new(memory_bytes: u64) -> Self {
        Self { permits: Arc::new(Semaphore::new(READ_AT_ONCE)), memory_bytes }
    }

    /// Waits for a permit, and starts a process that reads. The process ends with the stream of its messages.
    ///
    /// # Errors
    /// If the system refuses a thread.
    pub(super) async fn read(
        &self,
        question: Question,
    ) -> io::Result<BoxStream<'static, (Told, Bytes)>> {
        let permit = Arc::clone(&self.permits).acquire_owned().await.map_err(io::Error::other)?;
        let memory_bytes = self.memory_bytes;
        let (sender, told) = mpsc::channel(AHEAD);
        std::thread::Builder::new().name("dataset".to_owned()).spawn(move || {
            if let Err(error) = follow(&question, &sender, memory_bytes) {
                // The receiver may be gone.
                let _ = sender.blocking_send((Told::Failed(error.to_string()), Bytes::new()));
            }
        })?;
        let next = |(mut told, permit): (mpsc::Receiver<_>, _)| async move {
            Some((told.recv().await?, (told, permit)))
        };
        Ok(stream::unfold((told, permit), next).boxed())
    }

    /// The answer to a question about files.
    pub(super) async fn find<T: DeserializeOwned>(
        &self,
        question: Question,
    ) -> Result<T, FindError> {
        match self.read(question).await.map_err(FindError::NoThread)?.next().await {
            Some((Told::Found, json)) => serde_json::from_slice(&json)
                .map_err(|error| FindError::BadFiles(error.to_string())),
            Some((Told::Failed(error), _)) => Err(FindError::BadFiles(error)),
            _ => Err(FindError::BadFiles("the files can't be read".to_owned())),
        }
    }
}

/// Passes on the messages of the process until the last one.
fn follow(
    question: &Question,
    sender: &mpsc::Sender<(Told, Bytes)>,
    memory_bytes: u64,
) -> io::Result<()> {
    let mut process = Process::start()?;
    let question = frame::to_postcard(question);
    if let Some(mut stdin) = process.0.stdin.take() {
        stdin.write_all(&question)?;
    }
    let told = process.0.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let mut told = BufReader::with_capacity(64 << 10, told);
    loop {
        let (message, tail) = next(&mut told).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => process.end(memory_bytes),
            _ => error,
        })?;
        let is_last = matches!(message, Told::All | Told::Failed(_));
        if sender.blocking_send((message, tail)).is_err() || is_last {
            return Ok(());
        }
    }
}

fn next(told: &mut impl Read) -> io::Result<(Told, Bytes)> {
    let mut prefix = [0; PREFIX_BYTES];
    told.read_exact(&mut prefix)?;
    let wrong = |error| io::Error::new(io::ErrorKind::InvalidData, error);
    let mut message = vec![0; frame::frame_len(prefix, MESSAGE_BYTES).map_err(wrong)?];
    told.read_exact(&mut message)?;
    frame::decode(&message.into()).map_err(wrong)
}

/// The limits of the process count what it has mapped. By default, its allocator maps 1 GiB before they are set.
const FRUGAL_ALLOCATOR: [(&str, &str); 3] = [
    ("MIMALLOC_ARENA_RESERVE", "32MiB"),
    ("MIMALLOC_ARENA_MAX_OBJECT_SIZE", "4MiB"),
    ("MIMALLOC_ARENA_EAGER_COMMIT", "0"),
];

/// The process. Dropping it ends the process.
struct Process(Child);

impl Process {
    fn start() -> io::Result<Self> {
        // The running program, even if its file was replaced.
        let mut command = Command::new("/proc/self/exe");
        command.arg(READ_DATASET).stdin(Stdio::piped()).stdout(Stdio::piped());
        command.envs(FRUGAL_ALLOCATOR);
        command.spawn().map(Self)
    }

    /// The reason why the process sent no more messages.
    fn end(&mut self, memory_bytes: u64) -> io::Error {
        let how = match self.0.wait() {
            Ok(status) => match status.signal() {
                Some(signal) => format!("was ended by signal {signal}"),
                None => format!("ended with {status}"),
            },
            Err(error) => format!("is lost: {error}"),
        };
        io::Error::other(format!(
            "the process that reads the files {how}: they are damaged, or take more than {} MiB of memory; \
             unpack or convert them, or use `cortado run`",
            memory_bytes >> 20
        ))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both calls fail only if the process has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Answers the question on standard input. The daemon calls it for [`READ_DATASET`], once it has limited the memory.
///
/// # Errors
/// If the question can't be read, or the answer can't be written.
pub fn read_dataset() -> io::Result<()> {
    let mut question = Vec::new();
    io::stdin().lock().read_to_end(&mut question)?;
    let question = frame::from_postcard::<Question>(&question)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    let last = match question {
        Question::Files { folder, plan } => tell_found(files(&folder, &plan)),
        Question::Columns { folder, pattern, options, types, depth } => {
            let options = options.parse().map_err(io::Error::other)?;
            let found = cortado_dataset::discover(&folder, &pattern, &options, &types, depth);
            tell_found(found.map_err(|error| failed(&folder, &error)))
        }
        Question::Tables { folder, plan } => {
            let plan = Plan::parse(&plan).map_err(io::Error::other)?;
            tell_found(scan(&folder, &plan).map_err(|error| failed(&folder, &error)))
        }
        Question::Batches { folder, spec, rules, tables } => {
            tell_batches(&folder, &spec, rules, &tables)
        }
    };
    tell(&last?, &[])
}

fn tell(told: &Told, tail: &[u8]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(&frame::encode_head(told, tail.len()))?;
    out.write_all(tail)?;
    out.flush()
}

/// An error in the files or the plan. Paths start at the dataset's folder.
fn failed(folder: &Path, error: &dyn ToString) -> Told {
    let folder = folder.display().to_string();
    let message = error.to_string().replace(&format!("{folder}/"), "");
    Told::Failed(message.replace(&folder, "the dataset"))
}

fn tell_found(found: Result<impl Serialize, Told>) -> io::Result<Told> {
    match found {
        Ok(found) => {
            tell(&Told::Found, &serde_json::to_vec(&found)?)?;
            Ok(Told::All)
        }
        Err(told) => Ok(told),
    }
}

fn files(folder: &Path, text: &str) -> Result<Files, Told> {
    if StreamPlan::is_stream(text) {
        return Err(Told::Failed("this is the plan of a stream: `cortado events start`".into()));
    }
    let parse = |text: &str| {
        let wrong = |error: cortado_engine::PlanError| {
            Told::Failed(format!("line {} of the plan: {}", error.line, error.message))
        };
        Plan::parse(text).map(|plan| plan.under(Rules::NEWEST)).map_err(wrong)
    };
    let wrong = |error: cortado_dataset::Error| failed(folder, &error);
    let sniffed = sniff(folder, &parse(text)?).map_err(wrong)?;
    let plan = sniffed.complete(text);
    let parsed = parse(&plan)?;
    parsed.check_rules().map_err(Told::Failed)?;
    let (name, tables) = (parsed.name().to_owned(), scan(folder, &parsed).map_err(wrong)?);
    Ok(Files { name, plan, note: sniffed.note, tables })
}

fn tell_batches(folder: &Path, spec: &JobSpec, rules: Rules, tables: &[u16]) -> io::Result<Told> {
    let plan = match Plan::parse_within(&spec.plan_toml, Budget::ACCEPTED) {
        Ok(plan) => plan.under(rules),
        Err(error) => return Ok(Told::Failed(error.to_string())),
    };
    for &table in tables {
        let index = usize::from(table);
        let (Some(schema), Some(files)) = (plan.tables().get(index), spec.tables.get(index)) else {
            return Ok(Told::Failed(format!("the plan has no table {index}")));
        };
        let mut reader = TableReader::new(folder, spec.job, table, schema, files);
        loop {
            match reader.next_batch() {
                Ok(Some(batch)) => tell(&Told::Batch(batch.header), &batch.payload)?,
                Ok(None) => break,
                Err(error) => return Ok(failed(folder, &error)),
            }
        }
        tell(&Told::End { table, batches: reader.count() }, &[])?;
    }
    Ok(Told::All)
}
