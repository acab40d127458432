//! A client of the PostgreSQL port. It shows what drivers see: types, tags and SQLSTATEs.
//!
//! The messages: <https://www.postgresql.org/docs/current/protocol-message-formats.html>.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use bytes::{Buf, Bytes};
use data_encoding::BASE64;
use ring::{digest, hmac, pbkdf2};

const VERSION: u32 = 3 << 16;
const PATIENCE: Duration = Duration::from_secs(60);

/// A connection that has logged in.
pub struct Postgres {
    socket: TcpStream,
    /// The settings that the node has reported.
    pub settings: BTreeMap<String, String>,
    /// Whether [`Postgres::execute`] asks for binary values, which it gives in hexadecimal.
    pub is_binary: bool,
}

/// All that the node has sent until it was ready for the next query.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PostgresAnswer {
    /// The name and the type's OID of each column.
    pub columns: Vec<(String, u32)>,
    /// The values of each row with `|` between them, and `\N` for null. Or the lines of `COPY`.
    pub rows: Vec<String>,
    /// Of each statement that has succeeded, such as `INSERT 0 1`.
    pub tags: Vec<String>,
    /// The SQLSTATE and the message of an error.
    pub error: Option<(String, String)>,
    /// The messages of its notices and warnings.
    pub notices: Vec<String>,
    /// `I` outside of a transaction, `T` in one, and `E` in a failed one.
    pub status: char,
}

impl Postgres {
    /// Logs in by SCRAM-SHA-256 (RFC 5802 and 7677).
    ///
    /// # Errors
    /// The SQLSTATE of a refusal.
    ///
    /// # Panics
    /// If the connection breaks or the node violates the protocol, like all methods here. Also if it offers no SCRAM.
    pub fn log_in(address: SocketAddr, user: &str, token: &str) -> Result<Self, String> {
        let mut this = Self::start_up(address, user);
        assert!(this.authentication(10)?.contains("SCRAM-SHA-256\0"));

        let first = format!("n=,r={:032x}", rand::random::<u128>());
        let message = format!("n,,{first}");
        this.send("p", &[b"SCRAM-SHA-256\0", &sized(&message)]);
        let (response, signature) = prove(token, &first, &this.authentication(11)?);
        this.send("p", &[response.as_bytes()]);
        assert_eq!(this.authentication(12)?, signature, "the node does not know the token");
        this.logged_in()
    }

    /// Logs in by sending the token.
    ///
    /// # Errors
    /// The SQLSTATE of a refusal.
    pub fn log_in_plainly(address: SocketAddr, user: &str, token: &str) -> Result<Self, String> {
        let mut this = Self::start_up(address, user);
        this.authentication(3)?;
        this.send("p", &[token.as_bytes(), b"\0"]);
        this.logged_in()
    }

    fn start_up(address: SocketAddr, user: &str) -> Self {
        let socket = TcpStream::connect(address).expect("the node listens");
        socket.set_nodelay(true).expect("the socket is open");
        socket.set_read_timeout(Some(PATIENCE)).expect("the time is not zero");
        let mut this = Self { socket, settings: BTreeMap::new(), is_binary: false };
        let startup = format!("user\0{user}\0database\0cortado\0\0");
        this.send("", &[&VERSION.to_be_bytes(), startup.as_bytes()]);
        this
    }

    fn logged_in(mut self) -> Result<Self, String> {
        self.authentication(0)?;
        self.answer("").error.map_or(Ok(self), |(code, _)| Err(code))
    }

    /// Sends a simple query.
    pub fn query(&mut self, text: &str) -> PostgresAnswer {
        self.copy(text, "")
    }

    /// The same, with the input of a `COPY FROM STDIN`.
    pub fn copy(&mut self, text: &str, input: &str) -> PostgresAnswer {
        self.begin(text);
        self.answer(input)
    }

    /// Sends a simple query, and reads nothing.
    pub fn begin(&mut self, text: &str) {
        self.send("Q", &[text.as_bytes(), b"\0"]);
    }

    /// Reads the messages up to the first one of a kind.
    pub fn skip_to(&mut self, kind: u8) {
        while self.receive().0 != kind {}
    }

    /// Sends the input of a `COPY FROM STDIN` that the node has asked for.
    pub fn end_copy(&mut self, input: &str) -> PostgresAnswer {
        self.send("d", &[input.as_bytes()]);
        self.send("c", &[]);
        self.answer("")
    }

    /// Prepares a statement under a name.
    pub fn prepare(&mut self, name: &str, text: &str) -> PostgresAnswer {
        self.send("P", &[name.as_bytes(), b"\0", text.as_bytes(), &[0; 3]]);
        self.send("S", &[]);
        self.answer("")
    }

    /// Runs a statement by the extended protocol, with parameters that have no types.
    pub fn execute(&mut self, text: &str, parameters: &[&str]) -> PostgresAnswer {
        let values = Vec::from_iter(parameters.iter().flat_map(|value| sized(value)));
        self.send("P", &[b"\0", text.as_bytes(), &[0; 3]]);
        let formats: &[u8] = if self.is_binary { &[0, 1, 0, 1] } else { &[0; 2] };
        self.send("B", &[&[0; 4], &(parameters.len() as u16).to_be_bytes(), &values, formats]);
        self.send("D", &[b"P\0"]);
        self.send("E", &[&[0; 5]]);
        self.send("S", &[]);
        self.answer("")
    }

    fn send(&mut self, kind: &str, parts: &[&[u8]]) {
        let body = parts.concat();
        let message = [kind.as_bytes(), &(body.len() as u32 + 4).to_be_bytes(), &body].concat();
        self.socket.write_all(&message).expect("the connection is open");
    }

    fn receive(&mut self) -> (u8, Bytes) {
        let mut head = [0; 5];
        self.socket.read_exact(&mut head).expect("the node answers");
        let mut body = vec![0; (&head[1..]).get_u32() as usize - 4];
        self.socket.read_exact(&mut body).expect("the message is whole");
        (head[0], body.into())
    }

    /// The text of the next message, which has to be this step of the login.
    fn authentication(&mut self, step: u32) -> Result<String, String> {
        let (kind, mut body) = self.receive();
        if kind == b'E' {
            return Err(error_of(body).0);
        }
        assert_eq!((kind, body.get_u32()), (b'R', step), "this is no step of the login");
        Ok(text_of(&body))
    }

    /// Reads the rest of an answer, and gives a `COPY FROM STDIN` this input.
    pub fn answer(&mut self, input: &str) -> PostgresAnswer {
        let mut answer = PostgresAnswer::default();
        loop {
            match self.receive() {
                (b'T', mut body) => {
                    answer.columns = (0..body.get_u16()).map(|_| take_column(&mut body)).collect();
                }
                (b'D', mut body) => {
                    let values = (0..body.get_u16()).map(|_| take_value(&mut body, self.is_binary));
                    answer.rows.push(Vec::from_iter(values).join("|"));
                }
                (b'd', body) => answer.rows.extend(text_of(&body).lines().map(str::to_owned)),
                (b'C', mut body) => answer.tags.push(take_text(&mut body)),
                (b'E', body) => answer.error = Some(error_of(body)),
                (b'N', body) => answer.notices.push(error_of(body).1),
                (b'S', mut body) => {
                    self.settings.insert(take_text(&mut body), take_text(&mut body));
                }
                (b'G', _) => {
                    self.send("d", &[input.as_bytes()]);
                    self.send("c", &[]);
                }
                (b'Z', body) => return PostgresAnswer { status: body[0].into(), ..answer },
                _ => {}
            }
        }
    }
}

/// The client's last message of SCRAM, and the node's answer if that has the token's keys.
fn prove(token: &str, first: &str, challenge: &str) -> (String, String) {
    let field = |name| challenge.split(',').find_map(|field| field.strip_prefix(name));
    let [nonce, salt, rounds] = ["r=", "s=", "i="].map(|name| field(name).expect("a challenge"));
    let salt = BASE64.decode(salt.as_bytes()).expect("a salt");
    let (rounds, mut salted) = (rounds.parse().expect("a number"), [0; 32]);
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, rounds, &salt, token.as_bytes(), &mut salted);
    let sign = |key: &[u8], text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
    };
    let (key, last) = (sign(&salted, "Client Key"), format!("c=biws,r={nonce}"));
    let exchange = format!("{first},{challenge},{last}");
    let signature = sign(digest::digest(&digest::SHA256, &key).as_ref(), &exchange);
    let proof = Vec::from_iter(key.iter().zip(signature).map(|(key, mask)| key ^ mask));
    let of_node = sign(&sign(&salted, "Server Key"), &exchange);
    (format!("{last},p={}", BASE64.encode(&proof)), format!("v={}", BASE64.encode(&of_node)))
}

/// A text behind its length.
fn sized(text: &str) -> Vec<u8> {
    [&(text.len() as u32).to_be_bytes(), text.as_bytes()].concat()
}

fn text_of(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn take_text(body: &mut Bytes) -> String {
    let len = body.iter().position(|byte| *byte == 0).expect("a text ends with a zero");
    text_of(&body.split_to(len + 1)[..len])
}

fn take_value(body: &mut Bytes, is_binary: bool) -> String {
    match usize::try_from(body.get_i32()).map(|len| body.split_to(len)) {
        Ok(value) if is_binary => format!("{value:x}"),
        Ok(value) => text_of(&value),
        Err(_) => "\\N".to_owned(),
    }
}

fn take_column(body: &mut Bytes) -> (String, u32) {
    let name = take_text(body);
    // The type follows the table and the place in it.
    (name, body.split_to(18).slice(6..).get_u32())
}

fn error_of(body: Bytes) -> (String, String) {
    let text = text_of(&body);
    let field = |kind| text.split('\0').find_map(|field| field.strip_prefix(kind));
    ['C', 'M'].map(|kind| field(kind).expect("an error has both").to_owned()).into()
}
