//! The arguments of `cortado init`.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use cortado_protocol::NodeId;
use cortado_protocol::rights::Role;

use crate::init::Options;

/// Arguments of `init`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(in crate::cli) struct InitArguments {
    #[command(subcommand)]
    pub(in crate::cli) more: Option<InitCommand>,
    /// Folder to make; the profile lies in it
    #[arg(long, value_name = "DIR", required = true)]
    pub(in crate::cli) dir: Option<PathBuf>,
    #[command(flatten)]
    pub(in crate::cli) options: Options,
    /// Tell clients to look for DIR here; for use in a container
    #[arg(long, value_name = "PATH")]
    pub(in crate::cli) seen_as: Option<PathBuf>,
}

/// Arguments of `init node`.
#[derive(Debug, Args)]
pub(in crate::cli) struct NewNodeArguments {
    /// The node's name; no other member may have it
    pub(in crate::cli) name: NodeId,
    /// Name or address of its host, as the other nodes reach it
    #[arg(long)]
    pub(in crate::cli) host: String,
    /// Folder for its files
    #[arg(long, value_name = "DIR")]
    pub(in crate::cli) out: PathBuf,
    /// Folder of the cluster, with its authority; without it that of --cluster
    #[arg(long, value_name = "DIR")]
    pub(in crate::cli) dir: Option<PathBuf>,
    /// Where clients reach the node, if not at its host
    #[arg(long, value_name = "IP:PORT")]
    pub(in crate::cli) published: Option<SocketAddr>,
    /// Where browsers reach the node, if not at its host
    #[arg(long, value_name = "IP:PORT")]
    pub(in crate::cli) published_http: Option<SocketAddr>,
    /// The node.toml whose settings it copies; without it the first one in the cluster's folder
    #[arg(long, value_name = "FILE")]
    pub(in crate::cli) like: Option<PathBuf>,
}

/// Arguments of `init renew`.
#[derive(Debug, Args)]
pub(in crate::cli) struct RenewArguments {
    /// Folders of nodes, such as copies from their hosts; without them all in the cluster's folder
    #[arg(value_name = "NODE_DIR")]
    pub(in crate::cli) folders: Vec<PathBuf>,
    /// Folder of the cluster, with its authority; without it that of --cluster
    #[arg(long, value_name = "DIR")]
    pub(in crate::cli) dir: Option<PathBuf>,
    /// Further names under which each node is asked over HTTP or by PostgreSQL clients
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(in crate::cli) http_hosts: Vec<String>,
}

/// `cortado init …`, for a cluster that is there.
#[derive(Debug, Subcommand)]
pub(in crate::cli) enum InitCommand {
    /// Make the certificate and configuration of one more node, with the cluster's authority
    #[command(after_help = "\
Example:
  cortado --cluster c init node node-4 --host 10.0.0.4 --out c/node-4")]
    Node(NewNodeArguments),
    /// Bring the generated settings and the certificates of nodes up to date; your own settings stay
    #[command(after_help = "\
Example:
  cortado --cluster c init renew --http-hosts cortado.example.com")]
    Renew(RenewArguments),
    /// Make the profile of another client, with the cluster's authority
    #[command(after_help = "\
Example:
  cortado --cluster demo init client alice --role client --out alice")]
    Client {
        /// The client's name: what it submits belongs to this name
        name: String,
        /// What it may do: client (its own jobs and streams), reader (look at everything), admin,
        /// member (what is granted to its name)
        #[arg(long)]
        role: Role,
        /// Folder for the profile
        #[arg(long, value_name = "PROFILE")]
        out: PathBuf,
        /// Folder of the cluster, with its authority; without it that of --cluster
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
    /// Make a token for HTTP, and register it with the running cluster
    ///
    /// The token is printed once; nodes keep only a hash of it.
    #[command(after_help = "\
Example:
  curl -H \"Authorization: Bearer $(cortado --cluster demo init token ci --role client)\" …
  cortado --cluster demo init token shop --role publisher --stream orders")]
    Token {
        /// The name of its holder: what it submits belongs to this name
        name: String,
        /// What it may do: client (its own jobs and streams), reader (look at everything), admin,
        /// member (what is granted to its name), publisher (post events to the streams of --stream, and nothing else)
        #[arg(long)]
        role: Role,
        /// A stream to which a publisher may post, by the name that `cortado jobs` shows; may be
        /// repeated
        #[arg(long = "stream", value_name = "NAME")]
        streams: Vec<String>,
        /// How long it is valid, such as 90d or 12h. Without this, it lasts until it is revoked
        #[arg(long, value_name = "SPAN", value_parser = lifetime_ms)]
        expires: Option<u64>,
    },
    /// Print a URL that opens the live page, with a token that only reads
    ///
    /// A cluster has one such token. It is kept in a file, and replaced if it is revoked or the file is lost.
    #[command(after_help = "\
Example:
  cortado --cluster c init page https://10.0.0.1:7403 --token-file c/page.token")]
    Page {
        /// Where browsers reach a node
        url: String,
        /// The file that keeps the token
        #[arg(long, value_name = "FILE")]
        token_file: PathBuf,
    },
}

fn lifetime_ms(text: &str) -> Result<u64, cortado_engine::CompileError> {
    match cortado_stream::parse_span(text)? {
        ..=0 => {
            Err("such a token would never be valid; leave --expires out for one that lasts".into())
        }
        span => Ok(span.unsigned_abs()),
    }
}
