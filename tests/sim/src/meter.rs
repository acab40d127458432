//! Counts what the requests to one meter cost, in a cluster of any size.

pub(crate) mod gateway;
pub(crate) mod progress;

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cortado_log::MemStorage;
use cortado_membership::ring;
use cortado_protocol::rights::{Caller, Role};
use cortado_protocol::stream::{Place, StreamRequest};
use cortado_protocol::{JobId, Rules, content_hash};
use cortado_sdk::publisher::{Events, Line, Live, LiveOptions, Naming, Port};
use cortado_sdk::upload::PublisherPort;
use cortado_sdk::{Error, requests, streams};
use cortado_session::inside::Inside;
use cortado_session::{Answer, Rows, Script, Session};
use cortado_stream::StreamPlan;

use crate::actor::Actor;
use crate::hosted::{Hosted, Machine, SessionPort, elapsed};
use crate::node::node_id;
use crate::round_trips::{LIMIT, ROUND_TRIP, far_apart};
use crate::traffic::Traffic;
use crate::world::World;

/// The view publishes rows only once, because all published rows go through the coordinator.
const SETUP: &str = "
    CREATE STREAM usage (id text PRIMARY KEY, time timestamptz, subject text, tokens bigint) WITH (time = 'time');
    CREATE MATERIALIZED VIEW hourly WITH (refresh = '1h') AS
      SELECT subject, date_trunc('hour', time) AS hour, sum(tokens) AS tokens FROM usage GROUP BY ALL;";
/// It fails for the events of one customer.
const FAILING: &str = "
    CREATE MATERIALIZED VIEW failing WITH (refresh = '1h') AS
      SELECT subject, sum(1 % (subject <> 'c100')::int) AS n FROM usage GROUP BY ALL";
const SCAN: &str = "SELECT max(subject), sum(tokens) FROM hourly";
const CUSTOMERS: usize = 2_000;
/// The batches of the bulk publish, and the events of each.
const BULK: (usize, usize) = (8, 4_000);
/// 2023-11-14T22:00:00Z: after all events, and before the simulation begins.
const AFTER_EVENTS_MS: i64 = 1_699_999_200_000;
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
    /// The same for each of them, if they had pauses between them.
    pub each: Vec<Traffic>,
    /// The node that coordinates the stream.
    pub coordinator: usize,
}

/// A client of a meter.
struct Client {
    session: Session,
    /// A session that may only read.
    reader: Session,
    publisher: Live<PublisherPort<'static>>,
    port: PublisherPort<'static>,
    plan: StreamPlan,
    /// The node that it asks.
    node: usize,
    coordinator: usize,
    /// The disk of each node.
    disks: Vec<Arc<MemStorage>>,
    traffic: Rc<RefCell<Traffic>>,
    costs: Vec<Cost>,
}

/// Publishes into a meter on so many nodes, and reads it. The client's node is not the coordinator, and stores summaries only if all nodes do.
///
/// # Errors
/// If a request fails.
pub fn meter_costs(seed: u64, nodes: usize) -> Result<Vec<Cost>, String> {
    with_client(seed, nodes, async |client, machine| {
        client.run(session_at(machine, 0, Role::Reader)).await
    })
}

fn with_client<T: Default + 'static>(
    seed: u64,
    nodes: usize,
    work: impl AsyncFnOnce(Client, &Machine) -> Result<T, Error> + 'static,
) -> Result<T, String> {
    let mut world = World::new(seed, far_apart(nodes));
    world.config.slots = 64;
    // A fold takes one bulk batch.
    world.config.memory.round_entry = 32 << 10;
    let (traffic, outcome) =
        (Rc::clone(world.traffic.get_or_insert_default()), Rc::<RefCell<T>>::default());
    let found = Rc::clone(&outcome);
    let disks = Vec::from_iter(world.nodes.iter().map(|node| Arc::clone(&node.storage)));
    let program = async move |machine: Machine| {
        let run = async { work(Client::open(&machine, disks, traffic).await?, &machine).await };
        run.await.map(|outcome| _ = found.replace(outcome)).map_err(|error| error.to_string())
    };
    world.clients.push(Actor::Hosted(Box::new(Hosted::new(program))));
    world.run(LIMIT).map(|_| outcome.take())
}

async fn execute(session: &mut Session, text: &str) -> Result<(), Error> {
    let script = Script::parse(text).expect("the statements are valid");
    for at in 0..script.statements().len() {
        session.execute(&script, at, &()).await?;
    }
    Ok(())
}

fn session_at(machine: &Machine, node: usize, role: Role) -> Session {
    let name = if role == Role::Admin { "admin" } else { "reader" };
    let port = Inside::new(machine.connect(Some(node)), Caller::new(name, role));
    SessionPort::new(port).into_session().served()
}

/// The ends of the list from which the meta slot takes its owners.
fn first_and_last_owner(job: JobId, nodes: usize) -> [usize; 2] {
    let (members, mut ranked) = (Vec::from_iter((0..nodes).map(node_id)), Vec::new());
    ring::first_owners(ring::job_key(job), &members, nodes, &mut ranked);
    [ranked[0].1, ranked[nodes - 1].1]
}

fn hops_since(began: Duration) -> u32 {
    (elapsed() - began).div_duration_f64(ROUND_TRIP / 2).round() as u32
}

fn look_up(customer: usize) -> String {
    format!("SELECT sum(tokens) FROM hourly WHERE subject = 'c{customer}'")
}

impl Client {
    async fn open(
        machine: &Machine,
        disks: Vec<Arc<MemStorage>>,
        traffic: Rc<RefCell<Traffic>>,
    ) -> Result<Self, Error> {
        let at = |node| Inside::new(machine.connect(Some(node)), Caller::new("admin", Role::Admin));
        execute(&mut session_at(machine, 0, Role::Admin), SETUP).await?;
        let job = streams::find(&at(0), "usage").await?.expect("it was just created").job;
        let plan = StreamPlan::parse(&requests::spec(&at(0), job).await?.plan_toml)
            .expect("a node took the plan");
        let [coordinator, node] = first_and_last_owner(job, disks.len());
        let options = LiveOptions {
            name: "posts".to_owned(),
            naming: Naming::Exact,
            backfill: false,
            disorder_ms: 0,
        };
        let port = || PublisherPort::new(Arc::new(at(node)), job, &());
        let publisher = Live::new(port(), plan.clone(), options);
        Ok(Self {
            session: session_at(machine, node, Role::Admin),
            reader: session_at(machine, node, Role::Reader),
            publisher,
            port: port(),
            plan,
            node,
            coordinator,
            disks,
            traffic,
            costs: Vec::new(),
        })
    }

    async fn run(mut self, mut scanner: Session) -> Result<Vec<Cost>, Error> {
        let (batches, each) = BULK;
        // Each node learns the stream, and the view publishes its rows.
        self.send(0..each, 30).await?;
        execute(&mut self.reader, &look_up(0)).await?;
        self.count("a batch of 4,000 events", batches, async |me, nth| {
            me.send((nth + 1) * each..(nth + 2) * each, 30).await
        })
        .await?;
        let Place { edge, batch: from, .. } = self.send(0..1, 30).await?;
        self.count("an audit of a batch", 1, async |me, _| {
            let request = StreamRequest::Events { edge, from, batches: 1 };
            Ok(me.port.ask(request).await?)
        })
        .await?;
        self.count("a vacuum after a batch", 1, async |me, _| {
            me.send(3 * batches * each..(3 * batches + 1) * each, 30).await?;
            me.traffic.take();
            execute(&mut me.session, "VACUUM usage").await
        })
        .await?;
        self.count("a look-up", POSTS, async |me, nth| {
            let script = Script::parse(&look_up(nth)).expect("the query is valid");
            match me.reader.execute(&script, 0, &()).await? {
                Answer::Rows(Rows { receipt: None, .. }) => Ok(()),
                _ => Err(Error::ended("a look-up has run through stages")),
            }
        })
        .await?;
        self.count("a scan", 1, async |me, _| execute(&mut me.reader, SCAN).await).await?;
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
            let rows = format!("SELECT md5('{nth}-' || n), '2023-11-14T21:00:00Z', 'c0', n");
            let insert = format!("INSERT INTO usage {rows} FROM generate_series(1, 1000) AS g(n)");
            execute(&mut me.session, &insert).await
        })
        .await?;
        self.count_beside_repairs(&mut scanner).await?;
        self.count("a look-up after 8 such batches without a pause", 1, async |me, _| {
            for nth in batches + 2..2 * batches + 2 {
                me.send(nth * each..(nth + 1) * each, 30).await?;
            }
            execute(&mut me.reader, &look_up(0)).await
        })
        .await?;
        self.count_beside_failures().await?;
        Ok(self.costs)
    }

    /// Looks other customers up after earlier retries, in panes with events that fail in a second view.
    async fn count_beside_failures(&mut self) -> Result<(), Error> {
        let of_failing = "SELECT n FROM failing WHERE subject = 'c0'";
        execute(&mut self.session, &format!("{FAILING}; {of_failing}; VACUUM usage")).await?;
        for (name, event, query) in [
            ("an earlier retry, and a look-up in a view with failed events", 99, of_failing),
            ("an earlier retry of a failed event, and a look-up in another view", 100, &look_up(0)),
        ] {
            self.count(name, 1, async |me, _| {
                me.send(event..event + 1, 20).await?;
                execute(&mut me.reader, query).await
            })
            .await?;
        }
        Ok(())
    }

    /// Reads while each repair is followed by the next one, and after a large correction.
    async fn count_beside_repairs(&mut self, scanner: &mut Session) -> Result<(), Error> {
        execute(&mut self.session, "VACUUM usage").await?;
        self.traffic.take();
        self.send(2..3, 20).await?;
        let (began, mut most) = (elapsed(), 0);
        let look_ups = async {
            for event in 3..3 + POSTS {
                let began = elapsed();
                self.send(event..event + 1, 20).await?;
                execute(&mut self.reader, &look_up(0)).await?;
                most = most.max(hops_since(began));
            }
            Ok(())
        };
        let scan = async { execute(scanner, SCAN).await.map(|()| hops_since(began)) };
        let ((), of_scan) = tokio::try_join!(look_ups, scan)?;
        self.note("earlier retries without a pause, and the slowest look-up", POSTS, most);
        self.note("a scan beside them", 1, of_scan);

        tokio::time::sleep(20 * PAUSE).await;
        execute(&mut self.session, "DELETE FROM usage WHERE subject = 'c0' AND tokens <= 40")
            .await?;
        self.traffic.take();
        let began = elapsed();
        execute(&mut self.reader, &look_up(1)).await?;
        self.note(
            "a look-up after a DELETE of 320 events of another customer",
            1,
            hops_since(began),
        );
        Ok(())
    }

    fn note(&mut self, name: &'static str, requests: usize, hops: u32) {
        let (traffic, coordinator) = (self.traffic.take(), self.coordinator);
        self.costs.push(Cost { name, requests, hops, traffic, each: Vec::new(), coordinator });
    }

    /// Sends the events with some numbers, at a minute of one of two hours.
    async fn send(&mut self, numbers: Range<usize>, minute: u8) -> Result<Place, Error> {
        self.send_each(numbers.map(|number| (number, minute))).await
    }

    /// A batch with an earlier minute than the usual one is stamped before all others, so its events displace theirs.
    async fn send_each(&mut self, all: impl Iterator<Item = (usize, u8)>) -> Result<Place, Error> {
        let (mut events, mut first_minute) = (Events::default(), u8::MAX);
        for (number, minute) in all {
            first_minute = first_minute.min(minute);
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
        let stamp_ms =
            (first_minute < 30).then_some(AFTER_EVENTS_MS - elapsed().as_millis() as i64);
        Ok(self.publisher.send_dated(&events, stamp_ms).await?.place)
    }

    /// Makes some requests one after the other, once the nodes are at rest.
    async fn count<T>(
        &mut self,
        name: &'static str,
        requests: usize,
        request: impl AsyncFn(&mut Self, usize) -> Result<T, Error>,
    ) -> Result<(), Error> {
        tokio::time::sleep(20 * PAUSE).await;
        self.traffic.take();
        let (mut hops, mut each, mut traffic) = (Vec::new(), Vec::new(), Traffic::default());
        for nth in 0..requests {
            self.publisher.look().await?;
            let began = elapsed();
            request(self, nth).await?;
            hops.push(hops_since(began));
            tokio::time::sleep(PAUSE).await;
            each.push(self.traffic.take());
        }
        hops.sort_unstable();
        each.iter().for_each(|own| traffic.append(own));
        let (hops, coordinator) = (hops[requests / 2], self.coordinator);
        self.costs.push(Cost { name, requests, hops, traffic, each, coordinator });
        Ok(())
    }
}
