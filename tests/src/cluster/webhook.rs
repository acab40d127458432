//! A webhook that a test can look into.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde_json::Value;

/// An HTTP server on loopback that takes rows, or refuses them.
pub struct Webhook {
    address: SocketAddr,
    scheme: &'static str,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

/// A request that a webhook has got.
#[derive(Clone, Debug)]
pub struct Request {
    /// Its headers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// Its body.
    pub body: String,
    /// When it came.
    pub at: Instant,
}

#[derive(Default)]
struct Shared {
    /// The status and the headers with which it refuses rows, if it does.
    refusal: Mutex<Option<String>>,
    requests: Mutex<Vec<Request>>,
    is_over: AtomicBool,
    taken: Mutex<Vec<(String, Value)>>,
}

impl Webhook {
    /// Begins to listen.
    ///
    /// # Panics
    /// If that fails.
    #[must_use]
    pub fn start() -> Self {
        Self::serve(None)
    }

    /// The same, over TLS.
    ///
    /// # Panics
    /// If that fails.
    #[must_use]
    pub fn over_tls(config: rustls::ServerConfig) -> Self {
        Self::serve(Some(Arc::new(config)))
    }

    fn serve(tls: Option<Arc<rustls::ServerConfig>>) -> Self {
        let scheme = if tls.is_some() { "https" } else { "http" };
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("it listens");
        let shared = Arc::new(Shared::default());
        let of_thread = Arc::clone(&shared);
        let thread = std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                if of_thread.is_over.load(Ordering::Relaxed) {
                    return;
                }
                let (shared, tls) = (Arc::clone(&of_thread), tls.clone());
                // It ends with its connection.
                std::thread::spawn(move || {
                    stream.set_read_timeout(Some(Duration::from_secs(60))).ok()?;
                    match tls {
                        None => serve(BufReader::new(stream), &shared),
                        Some(config) => {
                            let tls = rustls::ServerConnection::new(config).ok()?;
                            serve(BufReader::new(rustls::StreamOwned::new(tls, stream)), &shared)
                        }
                    }
                });
            }
        });
        Self { address, scheme, shared, thread: Some(thread) }
    }

    /// Its URL.
    #[must_use]
    pub fn url(&self) -> String {
        format!("{}://{}/rows", self.scheme, self.address)
    }

    /// Whether it refuses rows from now on.
    pub fn refuse(&self, refuses: bool) {
        self.refuse_with(refuses.then_some("503 Service Unavailable"));
    }

    /// The status with which it refuses rows from now on; lines with headers may follow.
    pub fn refuse_with(&self, refusal: Option<&str>) {
        *self.shared.refusal.lock().unwrap_or_else(PoisonError::into_inner) =
            refusal.map(Into::into);
    }

    /// All requests so far, taken or not.
    #[must_use]
    pub fn requests(&self) -> Vec<Request> {
        self.shared.requests.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// What it has taken: the key and the row of each request.
    #[must_use]
    pub fn taken(&self) -> Vec<(String, Value)> {
        self.shared.taken.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Drop for Webhook {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::Relaxed);
        // Wakes the thread.
        drop(TcpStream::connect(self.address));
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// Answers the requests of one connection.
fn serve(mut reader: BufReader<impl Read + Write>, shared: &Shared) -> Option<()> {
    loop {
        let mut headers = BTreeMap::new();
        let mut line = String::new();
        if reader.read_line(&mut line).ok()? == 0 {
            return None;
        }
        loop {
            line.clear();
            reader.read_line(&mut line).ok()?;
            let Some((name, value)) = line.trim_end().split_once(':') else { break };
            headers.insert(name.to_ascii_lowercase(), value.trim().to_owned());
        }
        let mut body = vec![0; headers.get("content-length")?.parse().ok()?];
        reader.read_exact(&mut body).ok()?;
        let refusal = shared.refusal.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if refusal.is_none() {
            let key = headers.get("idempotency-key").cloned().unwrap_or_default();
            let row = serde_json::from_slice(&body).ok()?;
            shared.taken.lock().unwrap_or_else(PoisonError::into_inner).push((key, row));
        }
        let request = Request { headers, body: String::from_utf8(body).ok()?, at: Instant::now() };
        shared.requests.lock().unwrap_or_else(PoisonError::into_inner).push(request);
        let status = refusal.as_deref().unwrap_or("204 No Content");
        let answer = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
        reader.get_mut().write_all(answer.as_bytes()).ok()?;
    }
}
