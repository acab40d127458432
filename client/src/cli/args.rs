//! The arguments of the command line. Doc comments here are what `--help` prints.

mod backup;
mod chaos;
mod events;
mod init;
mod local;
mod sql;

use std::num::NonZeroU64;
use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};
use cortado_engine::MaxRejects;
use cortado_protocol::{JobId, NodeId};

use super::read_options::ReadOption;
use crate::Error;
use crate::generate::coffee::CoffeeOptions;

pub(super) use backup::{BackupCommand, NameArguments, OfflineCommand};
pub(super) use chaos::{ChaosCommand, Group};
pub(super) use events::{
    AuditArguments, DeadArguments, DeadCommand, EventsArguments, EventsCommand, PublishArguments,
    ReplayArguments,
};
pub(super) use init::{InitArguments, InitCommand, NewNodeArguments};
pub(super) use local::LocalCommand;
#[cfg(target_os = "linux")]
pub(super) use local::NodeArguments;
pub(super) use sql::{RowFormat, SqlArguments, Types};

/// Version, git revision and protocol version. A test compares the last with the protocol crate.
pub(super) const VERSION: &str =
    concat!(env!("CARGO_PKG_VERSION"), " (", env!("CORTADO_REVISION"), ", protocol 26)");

/// Count data exactly once on a cluster without a broker
///
/// Cortado answers SQL over files and streams of events on a cluster of equal nodes. It counts every
/// row once, even if nodes fail.
#[derive(Debug, Parser)]
#[command(
    name = "cortado",
    version = VERSION,
    propagate_version = true,
    after_help = "\
A cluster on this machine, for the next examples:
  cortado local up --dir demo && export CORTADO_CLUSTER=demo

A meter:
  cortado sql \"CREATE STREAM usage (id text PRIMARY KEY, time timestamp DEFAULT now(), n bigint)\"
  echo '{\"id\": \"a\", \"n\": 5}' | cortado events publish -
  cortado sql \"SELECT sum(n) FROM usage\"

SQL over files, also without a cluster:
  cortado gen coffee --out data
  cortado sql --data data \"SELECT count(*) FROM 'transactions/*.csv'\"

A job that writes reports:
  cortado run coffee --data data --out results

Stop the cluster, and delete its data:
  cortado local down --wipe

Exit codes:
  0 ok · 1 the job failed or was cancelled · 2 usage or bad input · 3 not found
  4 incomplete or mismatch · 5 cluster unreachable (safe to retry) · 130 interrupted

Manual:
  docs/ in the archive or the repository; the Debian package has it in /usr/share/doc/cortado"
)]
pub(super) struct Arguments {
    #[command(flatten)]
    pub(super) global: GlobalArguments,
    #[command(subcommand)]
    pub(super) command: Command,
}

/// Where the cluster is, and how to print.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Options of all commands")]
pub(super) struct GlobalArguments {
    /// Profile directory of the cluster, as `cortado local up` writes one
    #[arg(long, global = true, value_name = "PROFILE", env = "CORTADO_CLUSTER")]
    pub(super) cluster: Option<PathBuf>,
    /// Addresses of nodes, instead of the profile's
    #[arg(
        long,
        global = true,
        value_name = "HOST:PORT",
        value_delimiter = ',',
        env = "CORTADO_CONNECT"
    )]
    pub(super) connect: Vec<String>,
    /// Reach the nodes at their own addresses, not at those at which this host publishes them: for a
    /// client in a container beside them
    #[arg(long, global = true, hide_short_help = true, env = "CORTADO_OWN_ADDRESSES")]
    pub(super) own_addresses: bool,
    /// Seconds without any answer after which the cluster counts as unreachable
    #[arg(
        long,
        global = true,
        value_name = "SECONDS",
        default_value_t = 30,
        value_parser = clap::value_parser!(u64).range(1..=86_400),
        env = "CORTADO_TIMEOUT"
    )]
    pub(super) timeout: u64,
    /// Most bytes per second of an upload, for a network shared with others
    #[arg(
        long,
        global = true,
        value_name = "BYTES",
        hide_short_help = true,
        env = "CORTADO_UPLOAD_RATE"
    )]
    pub(super) upload_rate: Option<NonZeroU64>,
    /// Size of batches, for measurements. `resume` needs the same size, and `verify --recompute` the default
    #[arg(long, global = true, value_name = "BYTES", hide = true)]
    pub(super) batch_bytes: Option<usize>,
    /// Print JSON (see docs/reference/cli.md)
    #[arg(long, global = true)]
    pub(super) json: bool,
    /// Do not ask before ending or deleting views. Only a person at a terminal is asked
    #[arg(long, short = 'y', global = true, hide_short_help = true)]
    pub(super) yes: bool,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Run SQL over files, tables, streams and views
    ///
    /// Without statements it reads standard input, or opens a prompt on a terminal. Without a cluster it
    /// computes in this process. Rows go to standard output, everything else to standard error. Ctrl-C
    /// cancels the job. docs/reference/sql.md describes the language.
    #[command(after_help = "\
Examples:
  cortado sql \"SELECT city, count(*) FROM 'stores/*.csv' GROUP BY ALL\" --data data
  cortado sql \"DESCRIBE 'sales.csv'\" --types zip=text --read 'delimiter=;'
  cortado --cluster demo sql \"CREATE TABLE sales AS SELECT * FROM 'sales/*.parquet'\"
  cortado --cluster demo sql -f report.sql --out report.parquet

A stream of events, and a view that keeps its sums up to date:
  cortado --cluster demo sql \"
    CREATE STREAM usage (id text, time timestamp, tokens bigint, PRIMARY KEY (id))
      WITH (time = 'time');
    CREATE MATERIALIZED VIEW total AS SELECT sum(tokens) AS tokens FROM usage\"
  cortado --cluster demo events publish events.ndjson --stream usage
  cortado --cluster demo sql \"SELECT * FROM total\"")]
    Sql(SqlArguments),
    /// Run a cluster of node processes on this machine (Linux only)
    #[command(subcommand)]
    Local(LocalCommand),
    /// Make the certificates and settings of nodes, profiles of clients, and tokens
    #[command(after_help = "\
Examples:
  cortado init --dir c --hosts 10.0.0.1,10.0.0.2,10.0.0.3
  cortado init client alice --role client --dir c --out alice
  cortado --cluster c init token ci --role reader")]
    Init(InitArguments),
    /// Make a sample dataset
    #[command(subcommand)]
    Gen(GenCommand),
    /// Upload a dataset, wait, and write the reports
    ///
    /// The job's id is printed first, on standard output. Ctrl-C detaches: the job stays in the
    /// cluster, and the command that continues it is printed.
    #[command(after_help = "\
Examples:
  cortado run coffee --data data --out results
  cortado run plans/coffee.sql --data data --out results
  cortado run plans/mine.toml --data data --detach
  zcat sales.csv.gz | cortado run sales.toml --data - --format table")]
    Run(RunArguments),
    /// Continue an interrupted upload, sending only what is missing
    #[command(after_help = "\
Example:
  cortado resume 01890a5d-ac96-774b-bcce-b302099a8057 --data data --out results")]
    Resume(ResumeArguments),
    /// List all jobs
    Jobs,
    /// Show the state of a job
    Status {
        /// The job's id
        job: JobId,
    },
    /// Cancel a job
    ///
    /// A stream ends without waiting for its publishers, and its events and views stay readable.
    Cancel {
        /// The job's id
        job: JobId,
    },
    /// Delete a job that has ended, with its result
    ///
    /// Streams and the rows of tables go only by DROP and DELETE.
    Delete {
        /// The job's id
        job: JobId,
    },
    /// Fetch a job's reports again, from any node
    #[command(after_help = "\
Examples:
  cortado result JOB --out results --format parquet
  cortado result JOB --format ndjson | jq .total
  cortado result JOB --show 20")]
    Result {
        /// The job's id
        job: JobId,
        /// Folder for the reports
        #[arg(long, value_name = "DIR", required_unless_present_any = ["show", "format"])]
        out: Option<PathBuf>,
        #[command(flatten)]
        reports: ReportArguments,
    },
    /// Check a job's receipt; with the data, compute everything again and compare
    Verify {
        /// The job's id
        job: JobId,
        /// The dataset, to compute the reports again in this process
        #[arg(long, value_name = "DIR")]
        recompute: Option<PathBuf>,
    },
    /// Say in one sentence what a job waits for
    Explain {
        /// The job's id
        job: JobId,
    },
    /// Show the rules by which a job's rows are read, or the newest events of a stream
    Rules {
        /// The job's id
        job: JobId,
    },
    /// Show the rows that were rejected, and why
    Rejects {
        /// The job's id
        job: JobId,
        /// Only this table
        #[arg(long, value_name = "TABLE")]
        table: Option<String>,
    },
    /// Show the members and their states
    Nodes {
        /// Print only HOST:PORT of one live node
        #[arg(long, value_enum, value_name = "PORT")]
        address: Option<Port>,
        /// With --address: of all live nodes, separated by commas
        #[arg(long, requires = "address")]
        all: bool,
    },
    /// Show the owners of the slots, the nodes' shares of streams, and moves in progress
    Ring,
    /// Show events of the cluster: members that came and went, elections, revivals
    ///
    /// Each node reports what it saw since it started, up to 1,000 events.
    Log {
        /// Continue with new events
        #[arg(long, short)]
        follow: bool,
    },
    /// Publish events to a stream, follow its rows, and check them
    Events(EventsArguments),
    /// Cause faults on purpose: kill nodes, cut their network, fill their disks
    ///
    /// For clusters that were started with --allow-chaos. Clients are never cut off, only nodes from
    /// each other. All faults end by themselves.
    #[command(subcommand)]
    Chaos(ChaosCommand),
    /// Move everything off a node and let it leave
    Drain {
        /// The node's name
        node: NodeId,
    },
    /// List the tokens for HTTP
    Tokens,
    /// Revoke a certificate or a token
    ///
    /// All nodes refuse it from then on, and open connections with it end.
    #[command(after_help = "\
Examples:
  cortado --cluster demo revoke demo/authority/clients/alice-0123456789abcdef.pem
  cortado --cluster demo revoke 00f1e2d3c4b5a697        a token, by its id")]
    Revoke {
        /// File of a certificate, folder of a profile, or a token or its id
        what: String,
    },
    /// Forget a dead node that will not come back: it leaves every list and count, for good
    Forget {
        /// The node's name
        node: NodeId,
    },
    /// Keep more copies of all data, and wait until they are made. Their number never falls
    RaiseCopies {
        /// Copies of each batch
        #[arg(long, default_value_t = 3)]
        replicas: u8,
        /// Copies on disk before a batch is acknowledged
        #[arg(long, default_value_t = 2)]
        min_copies: u8,
    },
    /// Let streams answer again after lost disks may have taken acknowledged events along
    AcceptLoss,
    /// Back up to a folder or to S3, and restore
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Recover the catalog after most of its voters were lost for good
    Recover,
    /// Print a completion script
    #[command(after_help = "\
Example:
  cortado completions bash > ~/.local/share/bash-completion/completions/cortado")]
    Completions {
        /// For which shell
        shell: clap_complete::Shell,
    },
}

/// Arguments of `run`.
#[derive(Clone, Debug, Args)]
pub(super) struct RunArguments {
    /// `coffee`, the path of a plan file, or a file NAME.sql with a COPY (query) TO 'name.csv' for each report
    pub(super) plan: String,
    /// Folder of the dataset; - reads standard input, for a plan with one table
    #[arg(long, value_name = "DIR")]
    pub(super) data: PathBuf,
    /// Folder for the reports
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    /// Read files in another way than the plan says: delimiter=; or encoding=latin1 for all tables,
    /// TABLE.KEY=VALUE for one. docs/reference/formats.md has the keys
    #[arg(long, value_name = "KEY=VALUE")]
    pub(super) read: Vec<ReadOption>,
    /// For SQL: types of the files' columns, instead of guessed ones
    #[arg(long, value_name = "COLUMN=TYPE,…")]
    pub(super) types: Vec<Types>,
    /// Id of the job, a UUID; one that exists is resumed
    #[arg(long, value_name = "ID", value_parser = new_id)]
    pub(super) job: Option<JobId>,
    #[command(flatten)]
    pub(super) end: EndArguments,
}

/// The destination and the format of the reports.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct ReportArguments {
    /// Format of the reports; without --out, csv and ndjson go to standard output
    #[arg(long, value_enum)]
    pub(super) format: Option<ReportFormat>,
    /// Print the first N rows of each report as a table
    #[arg(long, value_name = "N")]
    pub(super) show: Option<u32>,
    /// Write CSV in which no text can be taken for a formula: such texts get an apostrophe before them
    #[arg(long)]
    pub(super) spreadsheet: bool,
}

/// The format of reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum ReportFormat {
    /// The default; its bytes are those that the receipt names
    Csv,
    /// A JSON object on each line
    Ndjson,
    /// Apache Parquet
    Parquet,
    /// The first 20 rows as a table on the terminal; files in --out are CSV
    Table,
}

/// What `run` and `resume` do once everything is uploaded.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct EndArguments {
    /// Do not wait for the reports once everything is uploaded
    #[arg(long)]
    pub(super) detach: bool,
    #[command(flatten)]
    pub(super) reports: ReportArguments,
    /// Fail (exit code 1) if more rows are rejected: a number, or a share such as 0.5%. The reports
    /// are written all the same. By default the plan's max_rejects, or else 0
    #[arg(long, value_name = "N|N%")]
    pub(super) max_rejects: Option<MaxRejects>,
}

/// Arguments of `resume`.
#[derive(Debug, Args)]
pub(super) struct ResumeArguments {
    /// The job's id
    pub(super) job: JobId,
    /// Folder of the dataset, the same as before
    #[arg(long, value_name = "DIR")]
    pub(super) data: PathBuf,
    /// Folder for the reports
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<PathBuf>,
    #[command(flatten)]
    pub(super) end: EndArguments,
}

/// `cortado gen …`
#[derive(Debug, Subcommand)]
pub(super) enum GenCommand {
    /// The dataset of a coffee-shop chain: the same bytes for the same options
    #[command(after_help = "\
Examples:
  cortado gen coffee --out data
  cortado gen coffee --out small --months 202401 --transactions-per-month 1000 --users 500")]
    Coffee {
        /// Folder for the dataset
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
        #[command(flatten)]
        options: CoffeeOptions,
    },
}

/// Parses an id for a new job.
fn new_id(text: &str) -> Result<JobId, Error> {
    let id = text.parse::<JobId>().map_err(|error| Error::bad_input(error.to_string()))?;
    if id == JobId(0) {
        return Err(Error::bad_input(
            "the nil UUID stands for no job; without --job an id is made",
        ));
    }
    Ok(id)
}

/// A port that nodes have for other programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Port {
    /// The HTTP API and the live page
    Http,
    /// The port for psql and PostgreSQL's drivers
    Postgres,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_definition_is_sound() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn the_version_names_the_protocol() {
        let protocol = format!("protocol {})", cortado_protocol::PROTOCOL_VERSION);
        assert!(VERSION.ends_with(&protocol), "{VERSION}");
    }
}
