//! A server on loopback that plays an S3 service, for what MinIO can't show.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use crate::cluster::Cortado;

pub(crate) const KEY: &str = "testkey";
pub(crate) const SECRET: &str = "testsecret";

/// A request of HTTP/1.1.
#[derive(Clone, Debug)]
pub struct Request {
    /// Its first line and its headers, with the blank line.
    pub head: String,
    /// Its body.
    pub body: Vec<u8>,
}

impl Request {
    /// `None` at the end of the connection.
    pub(crate) fn read(from: &mut impl BufRead) -> io::Result<Option<Self>> {
        let mut request = Self { head: String::new(), body: Vec::new() };
        while !request.head.ends_with("\r\n\r\n") {
            if from.read_line(&mut request.head)? == 0 {
                return Ok(None);
            }
        }
        let length = request.header("content-length").and_then(|length| length.parse().ok());
        request.body.resize(length.unwrap_or(0), 0);
        from.read_exact(&mut request.body)?;
        Ok(Some(request))
    }

    /// Its method and its target.
    #[must_use]
    pub fn line(&self) -> &str {
        self.head.split(" HTTP/").next().unwrap_or_default()
    }

    /// The value of a header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(": "));
        headers.find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }
}

/// Serves each connection to a free port in a thread of its own.
pub(crate) fn serve(
    connection: impl Fn(&TcpStream) -> io::Result<()> + Send + Sync + 'static,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let (address, connection) = (listener.local_addr().expect("it listens"), Arc::new(connection));
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let connection = Arc::clone(&connection);
            std::thread::spawn(move || connection(&client));
        }
    });
    address
}

/// Gives a command an endpoint and keys, and none of the settings for S3 that the tests have inherited.
pub(crate) fn grant(command: Cortado, endpoint: &str) -> Cortado {
    let inherited = "AWS_ENDPOINT_URL_S3 AWS_SESSION_TOKEN AWS_CA_BUNDLE AWS_S3_ADDRESSING_STYLE \
        AWS_REQUEST_CHECKSUM_CALCULATION http_proxy HTTP_PROXY https_proxy HTTPS_PROXY no_proxy NO_PROXY";
    let command = inherited.split(' ').fold(command, |command, name| command.env(name, ""));
    command
        .env("AWS_ENDPOINT_URL", endpoint)
        .env("AWS_ACCESS_KEY_ID", KEY)
        .env("AWS_SECRET_ACCESS_KEY", SECRET)
}

/// The server.
pub struct Mock {
    address: SocketAddr,
    heard: Arc<Mutex<Vec<Request>>>,
}

impl Mock {
    /// `answer` gives the status and the body for each request. A status of 206 claims to be the whole object.
    ///
    /// # Panics
    /// If no port is free.
    #[must_use]
    pub fn start(answer: impl Fn(&Request) -> (u16, Vec<u8>) + Send + Sync + 'static) -> Self {
        let heard = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&heard);
        let address = serve(move |mut client| {
            let mut requests = BufReader::new(client);
            while let Some(request) = Request::read(&mut requests)? {
                let (status, body) = answer(&request);
                let (length, has_body) = (body.len(), !request.line().starts_with("HEAD "));
                noted.lock().expect("no thread panics").push(request);
                let range = match status {
                    206 => format!("content-range: bytes 0-{}/{length}\r\n", length - 1),
                    _ => String::new(),
                };
                let head = format!(
                    "HTTP/1.1 {status} Mock\r\ncontent-length: {length}\r\netag: \"1\"\r\n{range}\r\n"
                );
                client
                    .write_all(&[head.as_bytes(), if has_body { &body } else { &[] }].concat())?;
            }
            Ok(())
        });
        Self { address, heard }
    }

    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Gives a command the address and keys.
    #[must_use]
    pub fn grant(&self, command: Cortado) -> Cortado {
        grant(command, &format!("http://{}", self.address))
    }

    /// The requests since the last call.
    ///
    /// # Panics
    /// If an answer has panicked.
    #[must_use]
    pub fn heard(&self) -> Vec<Request> {
        std::mem::take(&mut self.heard.lock().expect("no thread panics"))
    }
}
