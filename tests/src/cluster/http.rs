//! Requests over HTTP.

use std::io::{BufRead, BufReader, Read};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use serde_json::Value;
use ureq::RequestBuilder;
use ureq::typestate::WithoutBody;

use super::{Cluster, Cortado, wait_for};

/// Longest time for an answer, and for the next line of one that goes on.
const PATIENCE: Duration = Duration::from_secs(20);

/// The paths that the host gets in full without a token.
const OPEN: [&str; 6] =
    ["/", "/healthz", "/readyz", "/version", "/api/v1/nodes", "/api/v1/openapi.json"];

/// An answer.
#[derive(Debug)]
pub struct Answer {
    /// Its status.
    pub status: u16,
    /// Its headers, by names in lower case.
    pub headers: Vec<(String, String)>,
    /// Its body.
    pub body: String,
}

impl Answer {
    /// The body, which is JSON.
    ///
    /// # Panics
    /// If it is not, or the status is no success.
    #[must_use]
    pub fn json(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.body);
        serde_json::from_str(&self.body).expect("JSON")
    }

    /// The receipt of a post.
    ///
    /// # Panics
    /// Unless the status is 200 for events that all count, and otherwise 422.
    #[must_use]
    pub fn receipt(&self) -> Value {
        let receipt: Value = serde_json::from_str(&self.body).expect("JSON");
        let expected = if receipt["accepted"] == receipt["received"] { 200 } else { 422 };
        assert_eq!(self.status, expected, "{}", self.body);
        receipt
    }

    /// Why the request was refused.
    ///
    /// # Panics
    /// If the body does not say.
    #[must_use]
    pub fn json_error(&self) -> String {
        let body: Value = serde_json::from_str(&self.body).expect("JSON");
        body["error"].as_str().expect("a reason").to_owned()
    }

    /// A header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}

/// A server-sent event: its id and its data.
pub type Sent = (String, String);

/// Asks one node. [`Http::get`], [`Http::events`] and their kin show a reader's token, unless they are given another one.
/// [`Http::send`] shows only what it is given.
pub struct Http {
    agent: ureq::Agent,
    addr: SocketAddr,
    /// The cluster's folder, which has that token.
    dir: Option<PathBuf>,
    reader: OnceLock<String>,
}

/// The token of a reader in the cluster with this folder: that of the page, or a new one if `local up` has made none.
fn reader_of(dir: &Path) -> String {
    let token = std::fs::read_to_string(dir.join("page.token")).unwrap_or_else(|_| {
        Cortado::at(dir, &["init", "token", "onlooker", "--role", "reader"]).run().ok().stdout
    });
    token.trim().to_owned()
}

impl Cluster {
    /// A token, as a header, that all nodes know.
    #[must_use]
    pub fn token(&self, name: &str, role: &str) -> String {
        let made = self.cortado(&["init", "token", name, "--role", role]).run().ok();
        let token = format!("Bearer {}", made.stdout.trim());
        for node in self.nodes() {
            let http = self.http(node.name().as_str());
            wait_for("the token to be known", 20, || {
                let answer = http.try_get("/api/v1/nodes", &[("Authorization", &token)])?;
                (answer.status == 200).then_some(())
            });
        }
        token
    }

    /// Asks a node over HTTP.
    ///
    /// # Panics
    /// If it has no port for that.
    #[must_use]
    pub fn http(&self, node: &str) -> Http {
        let addr = self.node(node).http_addr().expect("a node answers over HTTP");
        Http { dir: Some(self.dir()), ..Http::at(addr) }
    }
}

impl Http {
    /// Asks the node that listens there, without a token of its own.
    #[must_use]
    pub fn at(addr: SocketAddr) -> Self {
        let config = ureq::Agent::config_builder().http_status_as_error(false);
        let config = config.timeout_connect(Some(PATIENCE)).timeout_recv_response(Some(PATIENCE));
        Self { agent: config.build().into(), addr, dir: None, reader: OnceLock::new() }
    }

    /// A reader's token, as a header. The node knows it, if it answers.
    ///
    /// # Panics
    /// Unless this comes from [`Cluster::http`].
    #[must_use]
    pub fn reader(&self) -> &str {
        self.reader.get_or_init(|| {
            let dir = self.dir.as_ref().expect("the cluster is known");
            let token = format!("Bearer {}", reader_of(dir));
            wait_for("the reader's token to be known", 20, || {
                let answer = self.try_get("/version", &[("Authorization", &token)]);
                answer.is_none_or(|answer| ![401, 503].contains(&answer.status)).then_some(())
            });
            token
        })
    }

    /// A request to get a path.
    fn getting(&self, path: &str, headers: &[(&str, &str)]) -> RequestBuilder<WithoutBody> {
        let mut request = self.agent.get(format!("http://{}{path}", self.addr));
        let has_token = headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("authorization"));
        if self.dir.is_some() && !has_token && !OPEN.contains(&path) {
            request = request.header("Authorization", self.reader());
        }
        headers.iter().fold(request, |request, (name, value)| request.header(*name, *value))
    }

    /// Where the node listens.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Gets a path; `None` if the node does not answer.
    #[must_use]
    pub fn try_get(&self, path: &str, headers: &[(&str, &str)]) -> Option<Answer> {
        read(self.getting(path, headers).call().ok()?)
    }

    /// Asks with another method, a body, and a token.
    ///
    /// # Panics
    /// If the node does not answer.
    #[must_use]
    pub fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Answer {
        self.try_send(method, path, headers, body).expect("the node answers")
    }

    /// The same; `None` if the node does not answer.
    ///
    /// # Panics
    /// If a header is wrong.
    #[must_use]
    pub fn try_send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Option<Answer> {
        let mut request = ureq::http::Request::builder()
            .method(method)
            .uri(format!("http://{}{path}", self.addr));
        for (name, value) in headers {
            request = request.header(*name, value.as_bytes());
        }
        let request = request.body(body).expect("headers are right");
        read(self.agent.run(request).ok()?)
    }

    /// Gets a path.
    ///
    /// # Panics
    /// If the node does not answer.
    #[must_use]
    pub fn get(&self, path: &str) -> Answer {
        self.try_get(path, &[]).expect("the node answers")
    }

    /// The rows among the server-sent events of a path, until the stream or the answer ends.
    ///
    /// # Panics
    /// If the node does not answer with events.
    pub fn events(&self, path: &str, last: Option<&str>) -> impl Iterator<Item = Sent> + use<> {
        let last = last.map(|last| ("Last-Event-ID", last));
        self.events_with(path, last.as_slice())
    }

    /// The same, with headers.
    ///
    /// # Panics
    /// If the node does not answer with events.
    pub fn events_with(
        &self,
        path: &str,
        headers: &[(&str, &str)],
    ) -> impl Iterator<Item = Sent> + use<> {
        let request = self.getting(path, headers).header("Accept", "text/event-stream");
        let response = request.call().expect("the node answers");
        assert_eq!(response.status().as_u16(), 200);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        let mut lines = BufReader::new(response.into_body().into_reader()).lines();
        let mut sent = Sent::default();
        std::iter::from_fn(move || {
            loop {
                let line = lines.next()?.ok()?;
                if line == "event: ended" {
                    return None;
                } else if let Some(id) = line.strip_prefix("id: ") {
                    id.clone_into(&mut sent.0);
                } else if let Some(data) = line.strip_prefix("data: ") {
                    data.clone_into(&mut sent.1);
                } else if line.is_empty() && !sent.0.is_empty() {
                    return Some(std::mem::take(&mut sent));
                }
            }
        })
    }
}

fn read(mut response: ureq::http::Response<ureq::Body>) -> Option<Answer> {
    let headers = response.headers().iter();
    let headers = headers.map(|(name, value)| {
        (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned())
    });
    let headers = headers.collect();
    let mut body = Vec::new();
    response.body_mut().as_reader().read_to_end(&mut body).ok()?;
    let body = String::from_utf8_lossy(&body).into_owned();
    Some(Answer { status: response.status().as_u16(), headers, body })
}
