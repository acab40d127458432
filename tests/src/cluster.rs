//! Clusters of real processes: the programs `cortado` and `cortado-node` as users run them, on free
//! ports of the loopback interface, in a temporary folder.
//!
//! Dropping a [`Cluster`] kills its processes by id; if the test failed, it first prints the end of
//! each node's log. Only one cluster runs on a machine at a time, also among different test
//! processes: their failure detectors need the processor. Tests without faults share one:
//! [`share_cluster!`](crate::share_cluster).

mod beside;
mod client;
mod clock;
mod coffee;
mod command;
mod disks;
mod faults;
mod gate;
mod groups;
mod http;
mod limited;
mod naming;
mod ports;
mod postgres;
mod preload;
mod processes;
mod programs;
mod queue;
mod released;
mod sharing;
mod shim;
mod stream;
mod turn;
mod wait;
mod watch;
mod webhook;

pub use beside::alongside;
pub use client::Client;
pub use clock::ShiftedClock;
pub use coffee::{Coffee, Shape};
pub use command::{Cortado, Finished, Running, path_text};
pub use groups::Limit;
pub use http::{Answer, Http, Sent};
pub use naming::{job_id, uploaded_percent};
pub use postgres::{Postgres, PostgresAnswer};
pub use processes::Cluster;
pub use programs::program;
pub(crate) use programs::programs;
pub use released::Released;
pub use sharing::{Case, run_cases};
pub use shim::{CatalogCrash, FailingSync, StarterKiller};
pub use stream::{case_line, plain_events, short_windows};
pub use wait::{Deadline, wait_for};
pub use watch::Watched;
pub use webhook::{Request as WebhookRequest, Webhook};

pub(crate) use turn::Turn;
