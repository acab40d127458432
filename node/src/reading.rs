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
use std::process::{Child, Command, ExitCode, Stdio};

use bytes::Bytes;
use cortado_dataset::{Survey, TableReader, scan, sniff};
use cortado_engine::{Budget, Plan};
use cortado_protocol::Rules;
use cortado_protocol::frame::{self, PREFIX_BYTES};
use cortado_protocol::job::{BatchHeader, JobSpec, TableFiles};
use cortado_stream::StreamPlan;
use rustix::process::{Resource, Rlimit, setrlimit};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::system::machine;

/// The command by which the program reads a dataset.
pub const COMMAND: &str = "read-dataset";
/// Most address space of the process, its program included.
const MEMORY: u64 = 1 << 30;
/// Where the kernel would end the node too, the process gets one of this many parts of the memory. Jobs
/// take half of it by default, several such processes run at once, and the node needs some for itself.
const PARTS: u64 = 8;
/// Largest message: the files of a dataset, or a batch.
const MESSAGE_BYTES: usize = 16 << 20;
/// Batches that are read ahead.
const AHEAD: usize = 2;

/// What the process has to read.
#[derive(Debug, Serialize, Deserialize)]
pub enum Question {
    /// The files that a plan names in a folder, and the options that the plan leaves open: [`Files`].
    Files {
        /// The folder.
        folder: PathBuf,
        /// The plan's text.
        plan: String,
        /// The rules that the job will have.
        rules: Rules,
    },
    /// How the files of a pattern are written, and their columns: [`cortado_dataset::Discovered`].
    Columns {
        /// The folder.
        folder: PathBuf,
        /// The pattern below it.
        pattern: String,
        /// What the client says about the files, as TOML.
        options: String,
        /// Names of columns with their types.
        types: Vec<(String, String)>,
        /// How much of the files is read.
        survey: Survey,
    },
    /// The [`TableFiles`] of each table of a plan that leaves no option open.
    Tables {
        /// The folder.
        folder: PathBuf,
        /// The plan's text.
        plan: String,
    },
    /// The batches of some tables of a job.
    Batches {
        /// The folder.
        folder: PathBuf,
        /// The job.
        spec: Box<JobSpec>,
        /// Its rules.
        rules: Rules,
        /// The tables.
        tables: Vec<u16>,
    },
}

/// A message of the process.
#[derive(Debug, Serialize, Deserialize)]
pub enum Told {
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
pub struct Files {
    /// The plan's name.
    pub name: String,
    /// The plan's text, with the detected options of the files.
    pub plan: String,
    /// The detected options, in a line.
    pub note: String,
    /// What may be meant otherwise than it is read.
    pub warnings: Vec<String>,
    /// The files of each table.
    pub tables: Vec<TableFiles>,
}

/// Starts a process that reads. It ends with the receiver.
///
/// # Errors
/// If the system refuses a thread.
pub fn read(question: Question) -> io::Result<mpsc::Receiver<(Told, Bytes)>> {
    let (sender, told) = mpsc::channel(AHEAD);
    std::thread::Builder::new().name("dataset".to_owned()).spawn(move || {
        let failed = match follow(&question, &sender) {
            Ok(()) => return,
            Err(error) => Told::Failed(error.to_string()),
        };
        // The receiver may be gone.
        let _ = sender.blocking_send((failed, Bytes::new()));
    })?;
    Ok(told)
}

/// The answer to a question about files, or what is wrong with them.
///
/// # Errors
/// Like [`read`].
pub async fn find<T: DeserializeOwned>(question: Question) -> io::Result<Result<T, String>> {
    Ok(match read(question)?.recv().await {
        Some((Told::Found, json)) => {
            serde_json::from_slice(&json).map_err(|error| error.to_string())
        }
        Some((Told::Failed(error), _)) => Err(error),
        _ => Err("the files can't be read".to_owned()),
    })
}

/// Passes on the messages of the process until the last one.
fn follow(question: &Question, sender: &mpsc::Sender<(Told, Bytes)>) -> io::Result<()> {
    let mut process = Process::start()?;
    let question = frame::to_postcard(question);
    if let Some(mut stdin) = process.0.stdin.take() {
        stdin.write_all(&question)?;
    }
    let told = process.0.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let mut told = BufReader::with_capacity(64 << 10, told);
    loop {
        let Some((message, tail)) = next(&mut told)? else { return Err(process.end()) };
        let is_last = matches!(message, Told::All | Told::Failed(_));
        if sender.blocking_send((message, tail)).is_err() || is_last {
            return Ok(());
        }
    }
}

/// The next message; `None` at the end.
fn next(told: &mut impl Read) -> io::Result<Option<(Told, Bytes)>> {
    let mut prefix = [0; PREFIX_BYTES];
    match told.read_exact(&mut prefix) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        read => read?,
    }
    let wrong = |error| io::Error::new(io::ErrorKind::InvalidData, error);
    let mut message = vec![0; frame::frame_len(prefix, MESSAGE_BYTES).map_err(wrong)?];
    match told.read_exact(&mut message) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        read => read?,
    }
    frame::decode(&message.into()).map(Some).map_err(wrong)
}

/// The process. Dropping it ends the process.
struct Process(Child);

impl Process {
    fn start() -> io::Result<Self> {
        // The running program, even if its file was replaced.
        let mut command = Command::new("/proc/self/exe");
        command.arg(COMMAND).stdin(Stdio::piped()).stdout(Stdio::piped());
        command.spawn().map(Self)
    }

    /// The reason why the process sent no more messages.
    fn end(&mut self) -> io::Error {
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
            memory() >> 20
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

/// Most memory of the process, in bytes.
fn memory() -> u64 {
    memory_below(Path::new("/"), machine::memory())
}

/// `all` is the memory of the node and its processes together.
fn memory_below(root: &Path, all: Option<u64>) -> u64 {
    all.filter(|_| machine::ends_as_a_group(root)).map_or(MEMORY, |all| MEMORY.min(all / PARTS))
}

/// The main function of the process: answers the question on standard input.
pub fn answer() -> ExitCode {
    let limit = |bytes| Rlimit { current: Some(bytes), maximum: Some(bytes) };
    // If memory runs out all the same, the kernel has to end this process and not the node.
    let last = setrlimit(Resource::As, limit(MEMORY))
        // Unlike the address space, this does not count the program, which the node has loaded anyway.
        .and_then(|()| setrlimit(Resource::Data, limit(memory())))
        .map_err(io::Error::from)
        .and_then(|()| std::fs::write("/proc/self/oom_score_adj", "1000"))
        .and_then(|()| {
            let mut question = Vec::new();
            io::stdin().lock().read_to_end(&mut question)?;
            let question = frame::from_postcard::<Question>(&question);
            question.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
        })
        .and_then(|question| match question {
            Question::Files { folder, plan, rules } => tell_found(files(&folder, &plan, rules)),
            Question::Columns { folder, pattern, options, types, survey } => {
                let options = options.parse().map_err(io::Error::other)?;
                let found = survey.discover(&folder, &pattern, &options, &types);
                tell_found(found.map_err(|error| failed(&folder, &error)))
            }
            Question::Tables { folder, plan } => {
                let plan = Plan::parse(&plan).map_err(io::Error::other)?;
                tell_found(scan(&folder, &plan).map_err(|error| failed(&folder, &error)))
            }

            Question::Batches { folder, spec, rules, tables } => {
                tell_batches(&folder, (&spec, rules), &tables)
            }
        });
    match last.and_then(|last| tell(&last, &[])) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("cortado-node {COMMAND}: {}", cortado_report::escaped(&error.to_string()));
            ExitCode::FAILURE
        }
    }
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

fn files(folder: &Path, text: &str, rules: Rules) -> Result<Files, Told> {
    if StreamPlan::is_stream(text) {
        return Err(Told::Failed("this is the plan of a stream: `cortado events start`".into()));
    }
    let parse = |text: &str| {
        let wrong = |error: cortado_engine::PlanError| {
            Told::Failed(format!("line {} of the plan: {}", error.line, error.message))
        };
        Plan::parse(text).map(|plan| plan.under(rules)).map_err(wrong)
    };
    let wrong = |error: cortado_dataset::Error| failed(folder, &error);
    let sniffed = sniff(folder, &parse(text)?).map_err(wrong)?;
    let plan = sniffed.complete(text);
    let parsed = parse(&plan)?;
    parsed.check_rules().map_err(Told::Failed)?;
    let tables = scan(folder, &parsed).map_err(wrong)?;
    Ok(Files {
        name: parsed.name().to_owned(),
        plan,
        note: sniffed.note,
        warnings: sniffed.warnings,
        tables,
    })
}

fn tell_batches(
    folder: &Path,
    (spec, rules): (&JobSpec, Rules),
    tables: &[u16],
) -> io::Result<Told> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_gets_a_part_of_a_group_that_ends_as_a_whole() {
        let root = tempfile::tempdir().unwrap();
        let write = |file: &str, text: &str| {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let mib = |all: u64| memory_below(root.path(), Some(all << 20)) >> 20;
        assert_eq!(mib(2048), 1024, "without groups of version 2");
        // A container sees its group at the top.
        write("proc/self/cgroup", "0::/\n");
        write("sys/fs/cgroup/memory.oom.group", "1\n");
        assert_eq!((mib(2048), mib(65_536)), (256, 1024));
        write("sys/fs/cgroup/memory.oom.group", "0\n");
        assert_eq!(mib(2048), 1024, "the kernel ends only the process");
        write("proc/self/cgroup", "0::/slice/service\n");
        write("sys/fs/cgroup/slice/memory.oom.group", "1\n");
        assert_eq!(mib(2048), 256);
    }
}
