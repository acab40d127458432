//! Events without times under the faults of a seed, in a stream with `DEFAULT now()`. Each is sent by a publisher and by a
//! statement, at any nodes. It has to count once, at a time before its first acknowledgement.

use std::sync::Arc;

use cortado_protocol::Rules;
use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::publisher::{Events, Line, Live, LiveOptions, Naming, now_ms};
use cortado_sdk::upload::PublisherPort;
use cortado_sdk::{Error, requests, streams, terms};
use cortado_session::inside::Inside;
use cortado_stream::{StreamPlan, time_text};

use crate::anywhere::{Unwatched, run};
use crate::hosted::{Hosted, Machine};

const DEFINITIONS: [&str; 2] = [
    "CREATE STREAM IF NOT EXISTS calls (id bigint PRIMARY KEY, time timestamptz DEFAULT now(), n bigint) WITH (seal = '5s')",
    "CREATE MATERIALIZED VIEW IF NOT EXISTS total AS SELECT sum(n) AS n FROM calls",
];
const EVENTS: u64 = 6;

fn caller() -> Caller {
    Caller::new("gateway", Role::Admin)
}

/// The client that does this in a cluster of so many nodes.
pub(crate) fn repeater(nodes: usize) -> Hosted {
    let program = async move |machine: Machine| {
        let caches = Vec::from_iter((0..nodes).map(|_| Arc::default()));
        let sql = async |sql: &str| {
            run(&machine, &caches, caller(), sql).await.map_err(|error| format!("{sql}: {error}"))
        };
        for definition in DEFINITIONS {
            sql(definition).await?;
        }
        let mut first = Vec::new();
        for round in 0..2 {
            for id in 0..EVENTS {
                let (n, before) = (1 << id, time_text(now_ms()));
                if (id + round) % 2 == 0 {
                    sql(&format!(
                        "INSERT INTO calls (id, n) VALUES ({id}, {n}) ON CONFLICT DO NOTHING"
                    ))
                    .await?;
                } else {
                    let line = format!(r#"{{"id":{id},"n":{n}}}"#);
                    let posted = machine.insist(&line, |_| false, || post(&machine, nodes, &line));
                    posted.await.map_err(|error| format!("{line}: {error}"))?;
                }
                first.push(format!(
                    "id = {id} AND time BETWEEN '{before}' AND '{}'",
                    time_text(now_ms())
                ));
            }
        }
        first.truncate(EVENTS as usize);
        let in_time = format!("SELECT sum(n) FROM calls WHERE {}", first.join(" OR "));
        for query in ["FROM total", "SELECT sum(n) FROM calls", &in_time] {
            let sum = sql(query).await?;
            if sum != ((1 << EVENTS) - 1).to_string() {
                return Err(format!("{query} has given {sum}"));
            }
        }
        Ok(())
    };
    Hosted::new(program).watched_by(Unwatched)
}

/// Sends an event as the HTTP server of some node does.
async fn post(machine: &Machine, nodes: usize, line: &str) -> Result<(), Error> {
    let node = Inside::new(machine.connect(Some(terms::random() as usize % nodes)), caller());
    let stream = streams::find(&node, "calls").await?;
    let job = stream.ok_or_else(|| Error::Unreachable("the node lacks the stream".into()))?.job;
    let plan = StreamPlan::parse(&requests::spec(&node, job).await?.plan_toml)
        .expect("a node took the plan");
    let mut events = Events::default();
    events.push(Line::new(&plan, Rules::NEWEST, line.as_bytes()));
    let name = format!("posts-{:x}", terms::random());
    let options = LiveOptions { name, naming: Naming::Exact, backfill: false, disorder_ms: 0 };
    Live::new(PublisherPort::new(Arc::new(node), job, &()), plan, options).send(&events).await?;
    Ok(())
}
