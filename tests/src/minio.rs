//! MinIO on loopback, and a proxy before it that a test can steer.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use tempfile::TempDir;

use crate::cluster::{Cortado, Running, path_text, wait_for};

const KEY: &str = "testkey";
const SECRET: &str = "testsecret";

/// A server with the empty bucket `books`.
pub struct Minio {
    _server: Running,
    _folder: TempDir,
    address: SocketAddr,
}

/// What the proxy does with a request.
pub enum Treatment {
    /// The server gets it.
    Pass,
    /// The answer is 503.
    Refuse,
    /// The connection ends in the middle of an answer.
    Cut,
}

fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("it listens");
    (listener, address)
}

impl Minio {
    /// `None`, and a line that says so, if the program is missing.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start() -> Option<Self> {
        if Command::new("minio").arg("--version").output().is_err() {
            eprintln!("skipped: minio is missing");
            return None;
        }
        let (folder, (_, address)) =
            (tempfile::tempdir().expect("a temporary folder can be made"), listen());
        let data = folder.path().join("data");
        let server = Cortado::of(
            Path::new("minio"),
            &["server", "--address", &address.to_string(), &path_text(&data)],
        );
        let server = ["MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"]
            .iter()
            .fold(server, |server, name| server.env(name, "off"));
        let server = server
            .env("MINIO_ROOT_USER", KEY)
            .env("MINIO_ROOT_PASSWORD", SECRET)
            .env("HOME", folder.path())
            .spawn();
        wait_for("MinIO to start", 60, || {
            (server.stdout() + &server.stderr()).contains("API: ").then_some(())
        });
        std::fs::create_dir(data.join("books")).expect("a folder can be made");
        Some(Self { _server: server, _folder: folder, address })
    }

    /// Gives a command the address and the keys.
    #[must_use]
    pub fn grant(&self, command: Cortado) -> Cortado {
        let command = command
            .env("AWS_ENDPOINT_URL", format!("http://{}", self.address))
            .env("AWS_ACCESS_KEY_ID", KEY)
            .env("AWS_SECRET_ACCESS_KEY", SECRET);
        ["AWS_ENDPOINT_URL_S3", "AWS_SESSION_TOKEN"]
            .iter()
            .fold(command, |command, name| command.env(name, ""))
    }

    /// The same through a proxy, which shows `treat` the head of each request.
    #[must_use]
    pub fn intercept(
        &self,
        command: Cortado,
        treat: impl Fn(&str) -> Treatment + Send + Sync + 'static,
    ) -> Cortado {
        let ((listener, address), server, treat) = (listen(), self.address, Arc::new(treat));
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let treat = Arc::clone(&treat);
                std::thread::spawn(move || relay(&client, server, &*treat));
            }
        });
        self.grant(command).env("AWS_ENDPOINT_URL", format!("http://{address}"))
    }
}

fn relay(
    mut client: &TcpStream,
    server: SocketAddr,
    treat: &dyn Fn(&str) -> Treatment,
) -> io::Result<()> {
    let (mut server, mut requests) = (TcpStream::connect(server)?, BufReader::new(client));
    let (mut answers, mut back) = (server.try_clone()?, client.try_clone()?);
    std::thread::spawn(move || {
        io::copy(&mut answers, &mut back).and_then(|_| back.shutdown(Shutdown::Both))
    });
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if requests.read_line(&mut head)? == 0 {
                return server.shutdown(Shutdown::Both);
            }
        }
        let mut body = vec![
            0;
            head.lines()
                .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok())
                .unwrap_or(0)
        ];
        requests.read_exact(&mut body)?;
        match treat(&head) {
            Treatment::Pass => server.write_all(&[head.as_bytes(), &body].concat())?,
            Treatment::Refuse => {
                client.write_all(b"HTTP/1.1 503 Slow Down\r\ncontent-length: 0\r\n\r\n")?
            }
            Treatment::Cut => {
                client.write_all(b"HTTP/1.1 200 OK\r\ncontent-len")?;
                return client.shutdown(Shutdown::Both);
            }
        }
    }
}
