//! Counts what the requests to one meter cost, in a cluster of any size.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cortado_membership::ring;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::{JobId, Rules, content_hash};
use cortado_sdk::publisher::{Events, Line, Live, LiveOptions, Naming};
use cortado_sdk::upload::PublisherPort;
use cortado_sdk::{Error, requests, streams};
use cortado_session::inside::Inside;
use cortado_session::{Script, Session};
use cortado_stream::StreamPlan;

use crate::actor::Actor;
use crate::hosted::{Hosted, Machine, SessionPort, elapsed};
use crate::node::{node_id, node_index};
use crate::round_trips::{LIMIT, ROUND_TRIP, far_apart};
use crate::traffic::Traffic;
use crate::world::World;

/// The view publishes rows only once, because all published rows go through the coordinator.
const SETUP: &str = "
    CREATE STREAM usage (id text PRIMARY KEY, time timestamptz, subject text, tokens bigint) WITH (time = 'time');
    CREATE MATERIALIZED VIEW hourly WITH (refresh = '1h') AS
      SELECT subject, date_trunc('hour', time) AS hour, sum(tokens) AS tokens FROM usage GROUP BY ALL;";
const CUSTOMERS: usize = 2_000;
/// The batches of the bulk publish, and the events of each.
const BULK: (usize, usize) = (8, 4_000);
const POSTS: usize = 40;
const INSERTS: usize = 8;
/// In this time the nodes finish what a request has left them.
const PAUSE: Duration = Duration::from_millis(600);

/// What some requests of one kind have cost.
#[derive(Clone, Debug)]
pub struct Cost {
    /// The kind.
    pub name: &'static str,
    /// Their number.
    pub requests: usize,
    /// The messages that follow each other before an answer, as the median.
    pub hops: u32,
    /// What they have caused, also after their answers.
    pub traffic: Traffic,
    /// The node that coordinates the stream.
    pub coordinator: usize,
}

/// A client of a meter.
struct Client {
    session: Session,
    /// A session that may only read.
    reader: Session,
    publisher: Live<PublisherPort<'static>>,
    plan: StreamPlan,
    coordinator: usize,
    traffic: Rc<RefCell<Traffic>>,
    costs: Vec<Cost>,
}

/// Publishes into a meter on so many nodes, and reads it. The client's node is not the coordinator.
///
/// # Errors
/// If a request fails.
pub fn meter_costs(seed: u64, nodes: usize) -> Result<Vec<Cost>, String> {
    let mut world = World::new(seed, far_apart(nodes));
    world.config.slots = 64;
    // A fold takes one bulk batch.
    world.config.memory.round_part = 32 << 10;
    let (traffic, costs) =
        (Rc::clone(world.traffic.get_or_insert_default()), Rc::new(RefCell::new(Vec::new())));
    let found = Rc::clone(&costs);
    let program = async move |machine: Machine| {
        let run = async { Client::open(&machine, nodes, traffic).await?.run().await };
        run.await.map(|costs| _ = found.replace(costs)).map_err(|error| error.to_string())
    };
    world.clients.push(Actor::Hosted(Box::new(Hosted::new(program))));
    world.run(LIMIT).map(|_| costs.take())
}

async fn execute(session: &mut Session, text: &str) -> Result<(), Error> {
    let script = Script::parse(text).expect("the statements are valid");
    for at in 0..script.statements().len() {
        session.execute(&script, at, &()).await?;
    }
    Ok(())
}

fn coordinator_of(job: JobId, nodes: usize) -> usize {
    let members = Vec::from_iter((0..nodes).map(node_id));
    ring::first_owner(ring::job_key(job), &members).and_then(node_index).expect("there are nodes")
}

fn look_up(customer: usize) -> String {
    format!("SELECT sum(tokens) FROM hourly WHERE subject = 'c{customer}'")
}

impl Client {
    async fn open(
        machine: &Machine,
        nodes: usize,
        traffic: Rc<RefCell<Traffic>>,
    ) -> Result<Self, Error> {
        let at = |node| Inside::new(machine.connect(Some(node)), Caller::new("admin", Role::Admin));
        let session = |node| SessionPort::new(at(node)).into_session().served();
        execute(&mut session(0), SETUP).await?;
        let job = streams::find(&at(0), "usage").await?.expect("it was just created").job;
        let plan = StreamPlan::parse(&requests::spec(&at(0), job).await?.plan_toml)
            .expect("a node took the plan");
        let coordinator = coordinator_of(job, nodes);
        let node = (coordinator + 1) % nodes;
        let options = LiveOptions {
            name: "posts".to_owned(),
            naming: Naming::Exact,
            backfill: false,
            disorder_ms: 0,
        };
        let publisher =
            Live::new(PublisherPort::new(Arc::new(at(node)), job, &()), plan.clone(), options);
        let reader = Inside::new(machine.connect(Some(node)), Caller::new("reader", Role::Reader));
        let reader = SessionPort::new(reader).into_session().served();
        Ok(Self {
            session: session(node),
            reader,
            publisher,
            plan,
            coordinator,
            traffic,
            costs: Vec::new(),
        })
    }

    async fn run(mut self) -> Result<Vec<Cost>, Error> {
        let (batches, each) = BULK;
        // Each node learns the stream, and the view publishes its rows.
        self.send(0..each, 30).await?;
        execute(&mut self.reader, &look_up(0)).await?;
        self.count("a batch of 4,000 events", batches, async |me, nth| {
            me.send((nth + 1) * each..(nth + 2) * each, 30).await
        })
        .await?;
        self.count("a vacuum", 1, async |me, _| execute(&mut me.session, "VACUUM usage").await)
            .await?;
        self.count("a look-up", POSTS, async |me, nth| {
            execute(&mut me.reader, &look_up(nth)).await
        })
        .await?;
        self.count("a scan", 1, async |me, _| {
            execute(&mut me.reader, "SELECT max(subject), sum(tokens) FROM hourly").await
        })
        .await?;
        let first = (batches + 1) * each;
        self.count("a post", POSTS, async |me, nth| {
            me.send(first + nth..first + nth + 1, 30).await
        })
        .await?;
        for (name, event) in [
            ("an earlier retry, and another customer's look-up", 1),
            ("the same, and its customer's look-up", 0),
        ] {
            self.count(name, 1, async |me, _| {
                me.send(event..event + 1, 20).await?;
                execute(&mut me.reader, &look_up(0)).await
            })
            .await?;
        }
        self.count("an INSERT of 1,000 events", INSERTS, async |me, nth| {
let insert = format!("INSERT INTO usage SELECT md5('{nth}-' || n), '2023-11-14T21:00:00Z', 'c0', n FROM generate_series(1, 1000) AS g(n)");
execute(&mut me.session, &insert).await
}).await?;
        Ok(self.costs)
    }

    /// Sends the events with some numbers, at a minute of one of two hours.
    async fn send(&mut self, numbers: Range<usize>, minute: u8) -> Result<(), Error> {
        let mut events = Events::default();
        for number in numbers {
            let (id, hour, customer) = (
                content_hash(&number.to_le_bytes()),
                20 + number / CUSTOMERS % 2,
                number % CUSTOMERS,
            );
            let line = format!(
                r#"{{"id":"{id:x}","time":"2023-11-14T{hour}:{minute}:00Z","subject":"c{customer}","tokens":{}}}"#,
                id % 4_000
            );
            events.push(Line::new(&self.plan, Rules::NEWEST, line.as_bytes()));
        }
        Ok(self.publisher.send(&events).await.map(drop)?)
    }

    /// Makes some requests one after the other, once the nodes are at rest.
    async fn count(
        &mut self,
        name: &'static str,
        requests: usize,
        request: impl AsyncFn(&mut Self, usize) -> Result<(), Error>,
    ) -> Result<(), Error> {
        tokio::time::sleep(20 * PAUSE).await;
        self.traffic.take();
        let mut hops = Vec::new();
        for nth in 0..requests {
            self.publisher.look().await?;
            let began = elapsed();
            request(self, nth).await?;
            hops.push((elapsed() - began).div_duration_f64(ROUND_TRIP / 2).round() as u32);
            tokio::time::sleep(PAUSE).await;
        }
        hops.sort_unstable();
        let (hops, traffic, coordinator) =
            (hops[requests / 2], self.traffic.take(), self.coordinator);
        self.costs.push(Cost { name, requests, hops, traffic, coordinator });
        Ok(())
    }
}
