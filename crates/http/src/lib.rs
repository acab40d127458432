//! The HTTP API of a node: the live page, the same reports as `cortado … --json`, SQL, datasets, events and the
//! outputs of streams. It also listens on the PostgreSQL port, which shares the tokens and limits of SQL over HTTP,
//! and runs the [`Sessions`] of clients under the same limits.
//!
//! It sends the same requests as any client, and only to its own node. What it needs from that node is handed in:
//! [`Config`] and [`Monitor`] at the start, and [`Started`] once the node has read its log.
//!
//! ```text
//! serve (connections) ──▶ guard (who asks, from where) ──▶ routes ──┬─▶ cache ──▶ ask this node
//!                                                                   └─▶ feeds: one reader of an
//!                                                                       output for all of its readers
//! ```

mod answer;
mod body;
mod cache;
mod claim;
mod cluster;
mod data;
mod datasets;
mod derived;
mod feed;
mod feeds;
mod guard;
mod jobs;
mod metrics;
mod names;
mod node;
mod openapi;
mod page;
mod postgres;
mod products;
mod publish;
mod publisher;
mod publishers;
mod reader;
mod request_id;
mod rollups;
mod routes;
mod runtime;
mod serve;
mod sessions;
mod site;
mod sql;
mod streams;
#[cfg(test)]
mod tests;
mod tls;
mod visit;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use cortado_engine::sql::SqlState;
use cortado_postgres::Failure;
use cortado_protocol::rights::{Caller, Role};
use cortado_session::inside::Inside;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::watch;

use datasets::cleanup::clean_up;
pub use datasets::reading::{READ_DATASET, read_dataset};
pub use metrics::sheet::{Sheet, Value};
pub use node::{Config, Metrics, Monitor, Readers, Started};
pub use runtime::SideRuntime;
pub use sessions::{Opened, Sessions};
use site::Site;
use sql::abandoned;
pub use tls::{Certificate, CertificateError};

/// Serves HTTP on threads of its own, so that HTTP requests and batches do not delay each other. Dropping it
/// closes its ports and connections.
pub struct Http {
    site: Arc<Site>,
    addr: Option<SocketAddr>,
    stopping: watch::Sender<bool>,
    runtime: &'static Handle,
}

impl Http {
    /// Starts to listen. Until [`Http::started`], only the health of the node is answered.
    ///
    /// # Errors
    /// If the port can't be used, or the system refuses a thread.
    pub fn open(config: Config, monitor: Arc<dyn Monitor>) -> io::Result<Self> {
        let handle = sql::threads::connections()?;
        let bind = |port: Option<u16>, purpose: &str| {
            let Some(addr) = port.map(|port| SocketAddr::new(config.bind, port)) else {
                return Ok(None);
            };
            let _entered = handle.enter();
            listen(addr).map(Some).map_err(|error| {
                let message = format!("can't listen on {addr} for {purpose}: {error}");
                io::Error::new(error.kind(), message)
            })
        };
        let http = bind(config.http_port, "HTTP")?;
        let addr = http.as_ref().map(TcpListener::local_addr).transpose()?;
        let postgres = bind(config.pg_port, "PostgreSQL clients")?;
        let site = Arc::new(Site::new(config, monitor));
        let (stopping, stop) = watch::channel(false);
        if let Some(listener) = postgres {
            let (places, site) = (site.places.beside(site.config.spare_files), Arc::clone(&site));
            let why = format!("this node has {} connections", places.limit);
            let refusal = Failure::fatal(SqlState::TOO_BUSY, why).encoded();
            let serve = move |socket, _| postgres::serve(Arc::clone(&site), socket);
            handle.spawn(serve::run(
                listener,
                (places, cortado_postgres::IDLE_TIME),
                serve,
                refusal,
                stop.clone(),
            ));
        }
        let router = routes::router(Arc::clone(&site));
        let certificate = site.config.certificate.clone();
        let serve =
            move |socket, from| serve::http(socket, from, router.clone(), certificate.clone());
        let (places, refusal) = (site.places.clone(), serve::refusal(site.places.limit));
        if let Some(listener) = http {
            handle.spawn(serve::run(
                listener,
                (places, serve::UNACKNOWLEDGED),
                serve,
                refusal,
                stop,
            ));
        }
        Ok(Self { site, addr, stopping, runtime: handle })
    }

    /// The address of HTTP, with the real port; `None` without that port.
    #[must_use]
    pub fn local_addr(&self) -> Option<SocketAddr> {
        self.addr
    }

    /// The URL of the page.
    #[must_use]
    pub fn page(&self) -> Option<String> {
        self.addr.map(|addr| format!("{}://{addr}/", self.site.scheme()))
    }

    /// Runs the statements that `cortado sql` leaves to this node.
    #[must_use]
    pub fn sessions(&self) -> Sessions {
        Sessions(Arc::clone(&self.site))
    }

    /// From now on, all requests are answered.
    pub fn started(&self, started: Started) {
        let inside = Inside::new(Arc::clone(&started.node), Caller::new("", Role::Admin));
        let abandoned = abandoned::take_over(&started.data, &inside, self.runtime);
        self.site.started(started);
        if let Ok(datasets) = self.site.datasets() {
            let mut stop = self.stopping.subscribe();
            self.runtime.spawn(async move {
                tokio::select! {
                    _ = clean_up(datasets, inside, abandoned) => {}
                    _ = stop.changed() => {}
                }
            });
        }
    }
}

fn listen(addr: SocketAddr) -> io::Result<TcpListener> {
    let listener = std::net::TcpListener::bind(addr)?;
    listener.set_nonblocking(true).and_then(|()| TcpListener::from_std(listener))
}

impl Drop for Http {
    fn drop(&mut self) {
        self.stopping.send_replace(true);
    }
}
