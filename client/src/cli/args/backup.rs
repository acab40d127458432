//! The arguments of `cortado backup`.

use std::num::NonZeroUsize;

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum BackupCommand {
    /// Add a backup of the running cluster; it copies only what the target lacks
    Create {
        #[command(flatten)]
        target: TargetArgument,
        #[command(flatten)]
        names: NameArguments,
    },
    /// Restore a backup into the cluster; it overwrites nothing
    Restore {
        #[command(flatten)]
        target: TargetArgument,
        /// The backup, instead of the newest one
        #[arg(long, value_name = "ID")]
        backup: Option<String>,
        #[command(flatten)]
        names: NameArguments,
        /// Leave out what has a name that is taken, instead of failing
        #[arg(long)]
        skip_existing: bool,
    },
    #[command(flatten)]
    Offline(OfflineCommand),
}

// These need no cluster.
#[derive(Debug, Subcommand)]
pub(in crate::cli) enum OfflineCommand {
    /// List the backups of a target
    List {
        #[command(flatten)]
        target: TargetArgument,
    },
    /// Read all files, and name those that are damaged or missing
    Verify {
        #[command(flatten)]
        target: TargetArgument,
        /// Only this backup
        #[arg(long, value_name = "ID")]
        backup: Option<String>,
    },
    /// Delete all but the newest backups
    Prune {
        #[command(flatten)]
        target: TargetArgument,
        /// How many backups stay
        #[arg(long, value_name = "N")]
        keep: NonZeroUsize,
    },
}

#[derive(Debug, Args)]
pub(in crate::cli) struct TargetArgument {
    /// A folder, or s3://BUCKET/PREFIX
    #[arg(value_name = "TARGET")]
    pub(in crate::cli) place: String,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct NameArguments {
    /// Only this table, plain view, snapshot, or stream with its views, also as OWNER:NAME; may be repeated
    #[arg(long, value_name = "NAME")]
    pub(in crate::cli) only: Vec<String>,
    /// All but this one; may be repeated
    #[arg(long, value_name = "NAME")]
    pub(in crate::cli) except: Vec<String>,
}
