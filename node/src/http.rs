//! HTTP: the live page, the same reports as `cortado … --json`, and the outputs of streams as they
//! are published. It uses the same requests as clients, and does not depend on other nodes.
//!
//! ```text
//! serve (connections) ──▶ guard (who asks, from where) ──▶ routes ──┬─▶ cache ──▶ ask this node
//!                                                                   └─▶ feeds: one reader of an
//!                                                                       output for all of its readers
//! ```

mod answer;
mod body;
mod cache;
mod cluster;
mod data;
mod datasets;
mod feed;
mod feeds;
mod guard;
mod jobs;
mod metrics;
mod names;
mod openapi;
mod page;
mod publish;
mod publisher;
mod publishers;
mod reader;
mod request_id;
mod rollups;
mod routes;
mod serve;
mod site;
mod sql;
mod streams;
#[cfg(test)]
mod tests;
mod tls;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;

use tokio::net::TcpListener;
use tokio::runtime::Builder;
use tokio::sync::watch;

use datasets::cleanup::clean_up;
use serve::Places;
use site::Site;
pub use site::{HttpConfig, Known, Started};
use sql::abandoned;
pub use tls::Certificate;

/// Serves HTTP on a thread of its own, so that HTTP requests and batches do not delay each other. Dropping it
/// ends the thread.
pub struct Http {
    site: Arc<Site>,
    addr: SocketAddr,
    stopping: watch::Sender<bool>,
    runtime: tokio::runtime::Handle,
    thread: Option<JoinHandle<()>>,
}

impl Http {
    /// Starts to listen. Until [`Http::started`], only the health of the node is answered.
    ///
    /// # Errors
    /// If the port can't be used, or the system refuses a thread.
    pub fn open(config: HttpConfig, known: Known) -> io::Result<Self> {
        let listener = std::net::TcpListener::bind(config.bind)?;
        listener.set_nonblocking(true)?;
        let addr = listener.local_addr()?;
        let places = Places::within(crate::system::machine::most_files());
        let site = Arc::new(Site::new(config, known, places.clone()));
        let (stopping, stop) = watch::channel(false);
        let router = routes::router(Arc::clone(&site));
        let connections = (places, site.certificate.clone());
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let thread = std::thread::Builder::new().name("http".to_owned()).spawn(move || {
            runtime.block_on(async {
                match TcpListener::from_std(listener) {
                    Ok(listener) => serve::run(listener, router, connections, stop).await,
                    Err(error) => tracing::error!(%error, "nothing is answered over HTTP"),
                }
            });
            // Does not wait for a check of a disk that hangs.
            runtime.shutdown_background();
        })?;
        Ok(Self { site, addr, stopping, runtime: handle, thread: Some(thread) })
    }

    /// The address it listens on, with the real port.
    #[must_use]
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// The URL of the page.
    #[must_use]
    pub fn page(&self) -> String {
        format!("{}://{}/", self.site.scheme(), self.addr)
    }

    /// From now on, all requests are answered.
    pub fn started(&self, started: Started) {
        let inside = started.inside.clone();
        let abandoned = abandoned::take_over(&started.data, &inside, &self.runtime);
        self.site.started(started);
        if let Ok(datasets) = self.site.datasets() {
            self.runtime.spawn(clean_up(datasets, inside, abandoned));
        }
    }
}

impl Drop for Http {
    fn drop(&mut self) {
        self.stopping.send_replace(true);
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread of HTTP had failed");
        }
    }
}
