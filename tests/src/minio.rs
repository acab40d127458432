//! MinIO on loopback, and proxies before it that a test can steer.

use std::io::{self, BufReader, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use cortado_transport::{Authority, Party};
use tempfile::TempDir;

use crate::cluster::{Cortado, Running, path_text, wait_for};
use crate::mock::{KEY, Request, SECRET, grant, serve};

/// A server with the empty bucket `books`.
pub struct Minio {
    _server: Running,
    _folder: TempDir,
    address: SocketAddr,
    /// The file with the authority of its certificate, if it speaks TLS.
    authority: Option<PathBuf>,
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

/// Writes a certificate under the names that MinIO expects. Returns the file of its authority.
fn certify(folder: &Path) -> PathBuf {
    let authority = Authority::generate("minio", Party::Peer).expect("a key can be made");
    let (node, names) =
        ("minio".parse().expect("a name"), ["localhost".into(), "books.localhost".into()]);
    let issued = authority.issue_node(node, &names, &[Ipv4Addr::LOCALHOST.into()]);
    let saved = issued
        .and_then(|issued| issued.save(&folder.join("public.crt"), &folder.join("private.key")));
    saved.expect("a certificate can be made");
    let file = folder.join("our authority.pem");
    std::fs::write(&file, authority.certificate_pem()).expect("a file can be written");
    file
}

impl Minio {
    /// A server with TLS. `None`, and a line that says so, if the program is missing.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start() -> Option<Self> {
        Self::with(|folder| Some(certify(folder)))
    }

    /// The same without TLS, for [`Minio::intercept`].
    #[must_use]
    pub fn start_plain() -> Option<Self> {
        Self::with(|_| None)
    }

    fn with(certify: impl FnOnce(&Path) -> Option<PathBuf>) -> Option<Self> {
        if Command::new("minio").arg("--version").output().is_err() {
            eprintln!("skipped: minio is missing");
            return None;
        }
        let folder = tempfile::tempdir().expect("a temporary folder can be made");
        let address = TcpListener::bind("127.0.0.1:0")
            .and_then(|free| free.local_addr())
            .expect("a free port");
        let (data, authority) = (folder.path().join("data"), certify(folder.path()));
        let server =
            Cortado::of(Path::new("minio"), &["server", "--address", &address.to_string()])
                .args(&["--certs-dir", &path_text(folder.path()), &path_text(&data)]);
        let server = ["MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"]
            .iter()
            .fold(server, |server, name| server.env(name, "off"));
        let server = server
            .env("MINIO_ROOT_USER", KEY)
            .env("MINIO_ROOT_PASSWORD", SECRET)
            .env("MINIO_DOMAIN", "localhost")
            .env("HOME", folder.path())
            .spawn();
        wait_for("MinIO to start", 60, || {
            (server.stdout() + &server.stderr()).contains("API: ").then_some(())
        });
        std::fs::create_dir(data.join("books")).expect("a folder can be made");
        Some(Self { _server: server, _folder: folder, address, authority })
    }

    /// Gives a command the address, the authority and the keys.
    #[must_use]
    pub fn grant(&self, command: Cortado) -> Cortado {
        match &self.authority {
            Some(file) => {
                grant(command, &format!("https://{}", self.address)).env("AWS_CA_BUNDLE", file)
            }
            None => grant(command, &format!("http://{}", self.address)),
        }
    }

    /// A signed request by curl to a server with TLS.
    ///
    /// # Panics
    /// If the server has no TLS.
    #[must_use]
    pub fn curl(&self, path: &str, arguments: &[&str]) -> Cortado {
        let authority = path_text(self.authority.as_ref().expect("the server speaks TLS"));
        Cortado::of(
            Path::new("curl"),
            &["-sS", "--fail-with-body", "--noproxy", "*", "--cacert", &authority],
        )
        .args(&["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", &format!("{KEY}:{SECRET}")])
        .args(&["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
        .args(arguments)
        .args(&[&format!("https://{}{path}", self.address)])
    }

    /// [`Minio::grant`] through a relay, which shows `treat` the head of each request.
    #[must_use]
    pub fn intercept(
        &self,
        command: Cortado,
        treat: impl Fn(&str) -> Treatment + Send + Sync + 'static,
    ) -> Cortado {
        let server = self.address;
        grant(command, &format!("http://{}", serve(move |client| relay(client, server, &treat))))
    }

    /// The address of a proxy whose tunnels all end at the server. It opens those that `admits` allows, and asks for a
    /// login otherwise.
    #[must_use]
    pub fn proxy(&self, admits: impl Fn(&Request) -> bool + Send + Sync + 'static) -> SocketAddr {
        let server = self.address;
        serve(move |mut client| {
            let mut from_client = BufReader::new(client);
            if !Request::read(&mut from_client)?.is_some_and(|request| admits(&request)) {
                return client.write_all(b"HTTP/1.1 407 Who\r\ncontent-length: 0\r\n\r\n");
            }
            client.write_all(b"HTTP/1.1 200 Open\r\n\r\n")?;
            let mut server = answering(client, server)?;
            io::copy(&mut from_client, &mut server)?;
            server.shutdown(Shutdown::Both)
        })
    }
}

/// A connection to the server, whose answers go to the client.
fn answering(client: &TcpStream, server: SocketAddr) -> io::Result<TcpStream> {
    let server = TcpStream::connect(server)?;
    let (mut answers, mut back) = (server.try_clone()?, client.try_clone()?);
    std::thread::spawn(move || {
        io::copy(&mut answers, &mut back).and_then(|_| back.shutdown(Shutdown::Both))
    });
    Ok(server)
}

fn relay(
    mut client: &TcpStream,
    server: SocketAddr,
    treat: &dyn Fn(&str) -> Treatment,
) -> io::Result<()> {
    let (mut server, mut requests) = (answering(client, server)?, BufReader::new(client));
    while let Some(Request { head, body }) = Request::read(&mut requests)? {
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
    server.shutdown(Shutdown::Both)
}
