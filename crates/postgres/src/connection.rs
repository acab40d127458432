//! A connection after its login: takes messages in turn, and recovers from errors.

mod copying;
mod cursors;
mod extended;
mod results;
mod running;
mod tags;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cortado_engine::Type;
use cortado_engine::sql::{Parameter, SqlState, Variables};
use cortado_session::{RowsReader, Script, Session};
use pgwire::messages::PgWireFrontendMessage as Frontend;
use pgwire::messages::response::{ReadyForQuery, TransactionStatus};
use pgwire::messages::startup::{Authentication, BackendKeyData, ParameterStatus, SecretKey};

use crate::cancel::{Cancellation, Cancellers};
use crate::failure::{Failure, terminable};
use crate::host::{Held, Host};
use crate::login::Login;
use crate::values::Codec;
use crate::wire::{IDLE_TIME, MESSAGE_TIME, Wire};

/// Most bytes of a message. Those of `COPY` have no limit.
const MESSAGE_BYTES: usize = 20 << 20;
/// The variables that clients are told without asking.
const REPORTED: [&str; 11] = [
    "application_name",
    "client_encoding",
    "DateStyle",
    "default_transaction_read_only",
    "in_hot_standby",
    "integer_datetimes",
    "IntervalStyle",
    "server_encoding",
    "server_version",
    "standard_conforming_strings",
    "TimeZone",
];

/// The session of one client.
pub struct Connection {
    wire: Wire,
    session: Session,
    host: Arc<dyn Host>,
    cancellation: Arc<Cancellation>,
    prepared: HashMap<String, Arc<Prepared>>,
    portals: HashMap<String, Portal>,
    /// Whether the transaction has no `BEGIN`, and ends with the query or at Sync.
    is_implicit: bool,
    /// Whether an error has left the messages up to Sync without an effect.
    is_skipping: bool,
    /// What the client was told last.
    reported: Option<Variables>,
}

/// A longer message has no values for a look-up.
const LOOK_UP_BYTES: usize = 4 << 10;

type Columns = Vec<(String, Type)>;
/// By their places, the declared digits of columns.
type Digits = std::collections::BTreeMap<usize, u8>;

/// How long a portal lasts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hold {
    /// Until its transaction ends.
    No,
    /// Until it is closed, if its transaction commits.
    Pending,
    Committed,
}

struct Prepared {
    script: Script,
    /// The type of each parameter, and its id.
    parameters: Vec<(Type, u32)>,
    /// A statement may need its values for that, as `ntile($1)` does.
    columns: Result<Columns, Failure>,
    digits: Digits,
    room: Room,
}

/// The memory of a prepared statement or a portal.
struct Room {
    bytes: usize,
    _held: Option<Held>,
}

struct Portal {
    script: Script,
    parameters: Vec<Parameter>,
    room: Room,
    columns: Columns,
    digits: Digits,
    codecs: Vec<Codec>,
    hold: Hold,
    /// The rows that are left, once it has run.
    rows: Option<RowsReader>,
}

impl Connection {
    /// Accepts a login. `None` if the client has gone.
    pub async fn open(
        login: Login,
        session: Session,
        host: Arc<dyn Host>,
        cancellers: &Cancellers,
    ) -> Option<Box<Self>> {
        let Login { mut wire, variables, .. } = login;
        wire.set_host(Arc::clone(&host));
        let ((id, secret), cancellation) = cancellers.add();
        wire.send(&Authentication::Ok).ok()?;
        wire.send(&BackendKeyData::new(id, SecretKey::I32(secret))).ok()?;
        let mut connection = Box::new(Self {
            wire,
            session: session.served().beginning_with(variables),
            host,
            cancellation,
            prepared: HashMap::new(),
            portals: HashMap::new(),
            is_implicit: false,
            is_skipping: false,
            reported: None,
        });
        connection.report_ready().await.ok().map(|()| connection)
    }

    /// Waits for the client.
    ///
    /// # Errors
    /// If the connection has to end.
    pub async fn wait(&mut self) -> Result<(), Failure> {
        self.wire.shrink();
        let is_idle = !self.wire.has_input() && !self.is_implicit;
        let limit = if self.session.is_in_transaction() { IDLE_TIME } else { Duration::MAX };
        self.wire.fill(1, limit).await?;
        // A request that has found no statement has no effect on a later one.
        if is_idle {
            self.cancellation.clear();
        }
        Ok(())
    }

    /// Answers the messages that have come, up to the end of a query. Returns whether the client stays.
    ///
    /// # Errors
    /// If the connection has to end.
    pub async fn work(&mut self) -> Result<bool, Failure> {
        while self.wire.has_input() {
            let (kind, bytes) = self.wire.peek(MESSAGE_TIME).await?;
            if kind == b'X' {
                return Ok(false);
            }
            let is_last = kind == b'S' || kind == b'Q' && !self.is_skipping;
            if let Err(failure) = self.answer(kind, bytes).await {
                self.recover(failure)?;
            }
            if is_last {
                // A request may have come behind the last statement, while its rows were sent.
                if self.is_implicit
                    && let Err(failure) = self.cancellation.check()
                {
                    self.recover(failure)?;
                }
                if let Err(failure) = self.end_implicit().await {
                    self.recover(failure)?;
                }
                return self.report_ready().await.map(|()| true);
            }
            if kind == b'H' || self.is_skipping || self.wire.is_full() {
                self.wire.flush().await?;
            }
        }
        Ok(true)
    }

    /// Gives up the statement and the transaction, and tells the client why.
    pub async fn close(mut self: Box<Self>, why: Option<Failure>) {
        // The nodes also end a query whose client has vanished.
        let _ = self.session.cancel().await;
        self.wire.end(why).await;
    }

    async fn answer(&mut self, kind: u8, bytes: usize) -> Result<(), Failure> {
        // A client may still send the rows of a `COPY` that has failed.
        if self.is_skipping || b"dcf".contains(&kind) {
            return self.wire.skip(bytes).await;
        }
        // Only a prepared look-up may stay.
        if !b"BDES".contains(&kind) || bytes > LOOK_UP_BYTES || self.session.is_in_transaction() {
            self.session.leave_connection().await;
        }
        if let Err(refused) = self.host.make_room(bytes).await {
            return self.wire.skip(bytes).await.and(Err(refused.into()));
        }
        let message = self.wire.next(MESSAGE_BYTES).await?;
        self.wire.hold_beside(2 * bytes);
        match message {
            Frontend::Query(query) => self.query(&query.query).await,
            Frontend::Parse(parse) => self.parse(parse).await,
            Frontend::Bind(bind) => self.bind(bind).await,
            Frontend::Describe(describe) => self.describe(describe),
            Frontend::Execute(execute) => self.execute(execute).await,
            Frontend::Close(close) => self.forget(close),
            Frontend::Sync(_) | Frontend::Flush(_) => Ok(()),
            _ => {
                Err(Failure::fatal(SqlState::PROTOCOL, "this message has no place after the login"))
            }
        }
    }

    fn recover(&mut self, failure: Failure) -> Result<(), Failure> {
        if failure.is_fatal {
            return Err(failure);
        }
        self.session.fail_transaction();
        self.cancellation.clear();
        self.is_skipping = true;
        self.wire.fail(&failure)
    }

    async fn report_ready(&mut self) -> Result<(), Failure> {
        let now = self.session.variables();
        if self.reported.as_ref() != Some(now) {
            let before = self.reported.replace(now.clone());
            for name in REPORTED.into_iter().filter(|name| {
                before.as_ref().is_none_or(|before| before.get(name) != now.get(name))
            }) {
                self.wire
                    .send(&ParameterStatus::new(name.to_owned(), terminable(now.get(name))))?;
            }
        }
        let status = match self.session.is_in_transaction() {
            true if self.session.has_failed() => TransactionStatus::Error,
            true => TransactionStatus::Transaction,
            false => {
                self.end_portals(false);
                TransactionStatus::Idle
            }
        };
        self.is_skipping = false;
        self.cancellation.clear();
        self.session.bind(Vec::new());
        self.wire.hold_nothing_beside();
        self.wire.send(&ReadyForQuery::new(status))?;
        self.wire.flush().await
    }
}
