//! A client whose sessions break at any message, under the faults of a seed. The session that it has lost may live on for a
//! while. A statement that succeeds has to count once, one with an unknown outcome at most once, and any other never.

use std::future::pending;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::sql::SqlState;
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::frame::Channel;
use cortado_protocol::job::{JobSpec, JobStatus};
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::{Error, Observer, Progress, Reply, Requests, terms};
use cortado_session::connection::{self, NodeEnd, Nodes, Permit};
use cortado_session::inside::Inside;
use cortado_session::shares::{Share, Shares};
use cortado_session::{Answer, Event, Listener, Options, OwnFiles, Port, Script};
use futures_util::future::BoxFuture;
use tempfile::TempDir;
use tokio::sync::mpsc;

use crate::anywhere::{Unwatched, run};
use crate::hosted::{Connection, Hosted, Machine, Outside, SessionPort};

const TABLES: [&str; 2] = [
    "CREATE TABLE IF NOT EXISTS plain (k bigint)",
    // Only a session can commit the rows of a file to this one.
    "CREATE TABLE IF NOT EXISTS required (k bigint NOT NULL)",
];
/// Each adds one row with the number of the statement.
const STATEMENTS: [&str; 4] = [
    "INSERT INTO plain VALUES (K)",
    "INSERT INTO plain SELECT k + K FROM 'zero.csv'",
    "INSERT INTO required SELECT k + K FROM 'zero.csv'",
    "INSERT INTO required SELECT k + K FROM 'zero.csv' RETURNING k",
];
/// A stream breaks at one of so many messages.
const BREAKS_AT: u64 = 25;
/// The longest time for which a node misses that.
const UNNOTICED_MS: u64 = 10_000;

fn caller() -> Caller {
    Caller::new("mover", Role::Client)
}

/// The client that does this in a cluster of so many nodes.
pub(crate) fn mover(nodes: usize) -> Hosted {
    let program = async move |machine: Machine| {
        let caches = Vec::from_iter((0..nodes).map(|_| Arc::default()));
        let sql = async |sql: &str| {
            run(&machine, &caches, caller(), sql).await.map_err(|error| format!("{sql}: {error}"))
        };
        for table in TABLES {
            sql(table).await?;
        }
        let data = TempDir::new().map_err(|error| error.to_string())?;
        std::fs::write(data.path().join("zero.csv"), "k\n0\n")
            .map_err(|error| error.to_string())?;
        let cluster = Arc::new(Cluster {
            port: SessionPort::outside(Outside::new(machine.connect(None), caller()), 100),
            seats: (0..nodes).map(|seat| machine.connect(Some(seat))).collect(),
        });
        let mut allowed = Vec::new();
        for (k, statement) in STATEMENTS.iter().cycle().take(2 * STATEMENTS.len()).enumerate() {
            let statement = statement.replace('K', &k.to_string());
            machine.tell(statement.clone());
            // The session waits for the rows of that table all the same.
            let detach = k == STATEMENTS.len() + 2;
            let options = Options { data: data.path().to_owned(), detach, ..Options::default() };
            let mut client =
                connection::Connection::new(cluster.clone(), Arc::new(OwnFiles), options);
            let (script, left) = (Script::parse(&statement).expect("it is valid"), Left::default());
            let outcome = client.execute(&script, 0, &left).await;
            let counts: &[&str] = match &outcome {
                Ok(answer)
                    if statement.contains("RETURNING") != matches!(answer, Answer::Rows(_)) =>
                {
                    return Err(format!("{statement} has given {answer:?}"));
                }
                Ok(_) => &["1"],
                Err(error) if error.code() == SqlState::OUTCOME_UNKNOWN => &["0", "1"],
                Err(_) if left.0.load(Ordering::Relaxed) => &["0", "1"],
                Err(_) => &["0"],
            };
            allowed.push((format!("{statement}, after {outcome:?},"), counts));
        }
        // By then no lost session is left.
        tokio::time::sleep(Duration::from_millis(UNNOTICED_MS)).await;
        for (k, (statement, counts)) in allowed.into_iter().enumerate() {
            let all = "(FROM plain UNION ALL FROM required) t";
            let count = sql(&format!("SELECT count(*) FROM {all} WHERE k = {k}")).await?;
            if !counts.contains(&count.as_str()) {
                return Err(format!("{statement} counts {count} times"));
            }
        }
        Ok(())
    };
    Hosted::new(program).watched_by(Unwatched)
}

/// Whether the user was told that a job stays in the cluster.
#[derive(Default)]
struct Left(AtomicBool);

impl Observer for Left {
    fn note(&self, _: Progress<'_>) {}
}

impl Listener for Left {
    fn tell(&self, event: Event<'_>) {
        self.0.fetch_or(matches!(event, Event::Left { .. }), Ordering::Relaxed);
    }
}

/// The client's way to all nodes, and the way of a session in each node.
struct Cluster {
    port: SessionPort,
    seats: Vec<Arc<Connection>>,
}

impl Requests for Cluster {
    fn ask(&self, request: ClientRequest) -> Reply<'_, (ClientResponse, Bytes)> {
        self.port.ask(request)
    }

    fn caller(&self) -> &Caller {
        self.port.caller()
    }

    fn patience(&self) -> Duration {
        self.port.patience()
    }
}

impl Port for Cluster {
    fn upload<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, ()> {
        self.port.upload(spec, root, observer)
    }

    fn wait<'a>(
        &'a self,
        spec: &'a Arc<JobSpec>,
        root: &'a Path,
        observer: &'a dyn Observer,
    ) -> Reply<'a, JobStatus> {
        self.port.wait(spec, root, observer)
    }
}

impl Nodes for Cluster {
    fn open(&self, _: bool) -> Reply<'_, Box<dyn Channel>> {
        let seat = self.seats[terms::random() as usize % self.seats.len()].clone();
        let (own, other) = End::pair();
        tokio::spawn(serve(seat, other));
        Box::pin(async { Ok(Box::new(own) as _) })
    }

    fn silence(&self) -> BoxFuture<'_, String> {
        Box::pin(pending())
    }
}

/// Runs a session as a node does.
async fn serve(seat: Arc<Connection>, channel: End) -> Result<(), Error> {
    let (client, connect) = NodeEnd::open(Arc::new(Unlimited::default()));
    let inside = Inside::new(seat, caller()).for_session(Some(Arc::clone(&client)));
    let mut session = SessionPort::new(inside).into_session().serving(Arc::clone(&client));
    let (mut end, mut script) = (connect(Box::new(channel)), Script::default());
    loop {
        let (mut call, ..) = end.next_call(&mut session).await?;
        script = call.text.take().map_or(Ok(script), |text| Script::parse(&text))?;
        let served = session.serve(call, Ok(script.clone()), &client);
        let attended = end.attend(served).await;
        if let Some(returned) = end.settle(attended, &mut session).await? {
            end.give(returned).await?;
        }
    }
}

#[derive(Default)]
struct Unlimited(Arc<Shares>);

impl Permit for Unlimited {
    fn aside<'a>(&'a self, client: Reply<'a, String>) -> Reply<'a, String> {
        client
    }

    fn admit(&self, _: usize) -> Result<Share, Error> {
        Ok(self.0.nothing(""))
    }
}

/// One end of a stream. Once a message is lost, all later ones of both ends are.
struct End {
    out: Option<mpsc::UnboundedSender<Bytes>>,
    from: mpsc::UnboundedReceiver<Bytes>,
    /// When it notices that the other end is gone.
    notices_at: Option<tokio::time::Instant>,
}

impl End {
    fn pair() -> (Self, Self) {
        let ((there, from_here), (back, from_there)) =
            (mpsc::unbounded_channel(), mpsc::unbounded_channel());
        let end = |out, from| Self { out: Some(out), from, notices_at: None };
        (end(there, from_there), end(back, from_here))
    }
}

impl Channel for End {
    fn send(&mut self, piece: Bytes) -> BoxFuture<'_, bool> {
        self.out.take_if(|_| terms::random().is_multiple_of(BREAKS_AT));
        // The other end may be gone.
        self.out.iter().for_each(|out| drop(out.send(piece.clone())));
        Box::pin(async { true })
    }

    fn receive(&mut self) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(async {
            if self.out.is_some()
                && let Some(piece) = self.from.recv().await
            {
                return Some(piece);
            }
            self.out = None;
            let delay =
                || Duration::from_millis(terms::random() % UNNOTICED_MS * (terms::random() % 2));
            let at = *self.notices_at.get_or_insert_with(|| tokio::time::Instant::now() + delay());
            tokio::time::sleep_until(at).await;
            None
        })
    }
}
