//! One node whose clock is far ahead, far behind or jumping, under the faults of a seed. Its sessions and publishers have that
//! clock, too. Whatever they do, nothing within a retention is lost, an idempotency key holds, and the other nodes take events.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cortado_engine::sql::SqlState;
use cortado_protocol::client::{BatchOutcome, ClientRequest, ClientResponse};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::time::ClusterTime;
use cortado_protocol::{JobId, Rules};
use cortado_sdk::publisher::{Events, Line, Live, LiveOptions, Naming, now_ms};
use cortado_sdk::upload::PublisherPort;
use cortado_sdk::{Error, requests, streams, terms};
use cortado_session::inside::{Answer, ClockCheck, Inside, Node};
use cortado_session::{Options, OwnFiles, Script, Session};
use cortado_stream::{StreamPlan, time_text};
use tokio::time::{sleep, timeout};

use crate::anywhere::Unwatched;
use crate::hosted::{Connection, Hosted, Machine, START_MS, with_clock};
use crate::scenario::WrongClock;

const DAY_MS: i64 = 86_400_000;
const ROUNDS: u64 = 4;
/// The node with the wrong clock gets so long for each request.
const PATIENCE: Duration = Duration::from_secs(4);

const DEFINITIONS: [&str; 4] = [
    "CREATE STREAM IF NOT EXISTS calls (id bigint PRIMARY KEY, time timestamptz DEFAULT now(), n bigint) \
     WITH (retention = '90d', seal = '5s', idle = '500ms')",
    "CREATE MATERIALIZED VIEW IF NOT EXISTS daily AS SELECT date_trunc('day', time) AS day, sum(n) AS n FROM calls GROUP BY ALL",
    "CREATE TABLE IF NOT EXISTS credits (id bigint PRIMARY KEY, n bigint, time timestamptz DEFAULT now())",
    "INSERT INTO credits (id, n) VALUES (0, 0) ON CONFLICT DO NOTHING",
];
const TOP_UP: &str = "UPDATE credits SET n = n + 1 WHERE id = 0";

impl WrongClock {
    /// The client that uses a cluster of so many nodes, and checks the outcome.
    pub(crate) fn user(self, nodes: usize) -> Hosted {
        let lacked_majority = Arc::default();
        Hosted::new(async move |machine| {
            User { machine, nodes, wrong: self, lacked_majority }.run().await
        })
        .watched_by(Unwatched)
    }
}

struct User {
    machine: Machine,
    nodes: usize,
    wrong: WrongClock,
    /// Whether the node with the wrong clock has ever known no agreeing majority. Then it may store its times.
    lacked_majority: Arc<AtomicBool>,
}

impl User {
    async fn run(self) -> Result<(), String> {
        for definition in DEFINITIONS {
            self.right(None, definition).await?;
        }
        let (began_ms, insert) =
            (now_ms(), |rows: &str| format!("INSERT INTO calls {rows} ON CONFLICT DO NOTHING"));
        let days = (1..=80)
            .step_by(10)
            .map(|day| format!("({day}, '{}', 1)", time_text(began_ms - day * DAY_MS)));
        self.right(None, &insert(&format!("VALUES {}", Vec::from_iter(days).join(", ")))).await?;
        for round in 0..ROUNDS {
            // The first use of a key may be at either node.
            let key = format!("top-up {round}");
            self.wrongly(|node| statement(node, Some(&key), TOP_UP)).await;
            self.right(Some(&key), TOP_UP).await?;
            let (id, earlier) = (100 * (round + 1), "top-up 0");
            self.wrongly(|node| statement(node, Some(earlier), TOP_UP)).await;
            self.wrongly(|node| post(node, id)).await;
            let event = insert(&format!("(id, n) VALUES ({}, 0)", id + 1));
            self.wrongly(|node| statement(node, None, &event)).await;
            let row = format!("INSERT INTO credits (id, n) VALUES ({id}, 0)");
            self.wrongly(|node| statement(node, None, &row)).await;
            sleep(Duration::from_secs(2)).await;
            self.right(None, &insert(&format!("(id, n) VALUES ({}, 1)", id + 2))).await?;
        }
        self.right(Some("top-up 0"), TOP_UP).await?;
        self.expect("SELECT sum(n) FROM credits", ROUNDS).await?;
        self.expect("SELECT sum(n) FROM calls", 8 + ROUNDS).await?;
        self.expect("SELECT sum(n) FROM daily", 8 + ROUNDS).await?;
        if self.lacked_majority.load(Ordering::Relaxed) {
            return Ok(());
        }
        for name in ["calls", "credits"] {
            let (from, to) = (time_text(began_ms), time_text(now_ms()));
            let query = format!(
                "SELECT count(*) FROM {name} WHERE id >= 100 AND time NOT BETWEEN '{from}' AND '{to}'"
            );
            self.expect(&query, 0).await?;
        }
        Ok(())
    }

    async fn expect(&self, query: &str, expected: u64) -> Result<(), String> {
        match self.right(None, query).await? {
            value if value == expected.to_string() => Ok(()),
            value => {
                Err(format!("{query} has given {value}, not {expected}, with {:?}", self.wrong))
            }
        }
    }

    /// Runs a statement at nodes with right clocks, until one answers.
    async fn right(&self, key: Option<&str>, sql: &str) -> Result<String, String> {
        let may_pass = |error: &Error| {
            matches!(error, Error::Conflict(_)) || error.code() == SqlState::CANCELLED
        };
        let attempt = || {
            let seat =
                (self.wrong.node + 1 + terms::random() as usize % (self.nodes - 1)) % self.nodes;
            statement(self.inside(seat, Arc::default()), key, sql)
        };
        self.machine.insist(sql, may_pass, attempt).await.map_err(|error| format!("{sql}: {error}"))
    }

    /// Tries something once at the node with the wrong clock, which may refuse it.
    async fn wrongly<T, F: Future<Output = Result<T, Error>>>(
        &self,
        work: impl FnOnce(Inside) -> F,
    ) {
        let wrong = self.wrong;
        let shows = move |right: Duration| {
            let off_ms = wrong.off_ms(wrong.node, right - Duration::from_millis(START_MS));
            Duration::from_millis((right.as_millis() as u64).saturating_add_signed(off_ms))
        };
        let work = Box::pin(work(self.inside(wrong.node, Arc::clone(&self.lacked_majority))));
        let outcome = timeout(PATIENCE, with_clock(shows, work)).await;
        self.machine.tell(format!("with the wrong clock: {:?}", outcome.map(Result::err)));
    }

    fn inside(&self, seat: usize, lacked_majority: Arc<AtomicBool>) -> Inside {
        let node = AtNode {
            connection: self.machine.connect(Some(seat)),
            check: ClockCheck::default(),
            lacked_majority,
        };
        Inside::new(Arc::new(node), Caller::new("gateway", Role::Admin))
            .with_patience(Duration::from_secs(2))
    }
}

/// Runs a statement as the HTTP server of a node does. Returns the values of its rows.
async fn statement(node: Inside, key: Option<&str>, sql: &str) -> Result<String, Error> {
    let session =
        Session::new(Arc::new(node), Arc::new(OwnFiles), Arc::default(), Options::default());
    let mut session = session.served().idempotent(key.map(str::to_owned));
    Ok(match session.execute(&Script::parse(sql)?, 0, &()).await? {
        cortado_session::Answer::Rows(rows) => {
            rows.values(usize::MAX)?.into_iter().flatten().flatten().collect()
        }
        _ => String::new(),
    })
}

/// Posts an event without a time, as the HTTP server of a node does.
async fn post(node: Inside, id: u64) -> Result<(), Error> {
    let stream = streams::find(&node, "calls").await?;
    let job = stream.ok_or_else(|| Error::unreachable("the node lacks the stream"))?.job;
    let plan = StreamPlan::parse(&requests::spec(&node, job).await?.plan_toml)
        .expect("a node took the plan");
    let (mut events, line) = (Events::default(), format!(r#"{{"id":{id},"n":0}}"#));
    events.push(Line::new(&plan, Rules::NEWEST, line.as_bytes()));
    let options = LiveOptions {
        name: format!("posts-{id}"),
        naming: Naming::Exact,
        backfill: false,
        disorder_ms: 0,
    };
    Live::new(PublisherPort::new(Arc::new(node), job, &()), plan, options).send(&events).await?;
    Ok(())
}

/// The connection of a process that has the clock of its node.
struct AtNode {
    connection: Arc<Connection>,
    check: ClockCheck,
    lacked_majority: Arc<AtomicBool>,
}

impl Node for AtNode {
    fn ask(&self, caller: Caller, request: ClientRequest) -> Answer<'_, (ClientResponse, Bytes)> {
        Box::pin(async move {
            let answer = self.connection.ask(caller, request).await?;
            let lacks =
                matches!(answer.0, ClientResponse::Time(ClusterTime { agreed_ms: None, .. }));
            self.lacked_majority.fetch_or(lacks, Ordering::Relaxed);
            Ok(answer)
        })
    }

    fn send(
        &self,
        caller: Caller,
        job: JobId,
        header: BatchHeader,
        payload: Bytes,
    ) -> Answer<'_, BatchOutcome> {
        self.connection.send(caller, job, header, payload)
    }

    fn clock_check(&self) -> Option<&ClockCheck> {
        Some(&self.check)
    }
}
