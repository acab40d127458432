//! Gateways, which check a customer's total and post its next event.

use std::sync::Arc;
use std::time::Duration;

use cortado_protocol::rights::{Caller, Role};
use cortado_sdk::Error;
use cortado_session::inside::Inside;
use cortado_session::{Answer, Options, OwnFiles, Script, Session};
use futures_util::future::try_join_all;

use super::{CUSTOMERS, Cost, PAUSE, SETUP, execute, hops_since, look_up, with_client};
use crate::actor::Actor;
use crate::anywhere::{Unwatched, run};
use crate::hosted::{Hosted, Machine, SessionPort, elapsed};
use crate::round_trips::LIMIT;
use crate::scenario::Scenario;
use crate::world::World;

/// The look-ups that wait together.
pub const GATEWAYS: usize = 32;
/// The views are saved five minutes after their first change.
const BEFORE_SAVE: Duration = Duration::from_secs(275);

async fn total(session: &mut Session, customer: usize) -> Result<String, Error> {
    let Answer::Rows(rows) = session.execute(&Script::parse(&look_up(customer))?, 0, &()).await?
    else {
        return Err(Error::unexpected());
    };
    Ok(rows.values(1)?.into_iter().flatten().flatten().collect())
}

/// What it costs at a node of so many: a total just after its post, the slowest of such totals while the views are
/// saved and while the stream is compacted, and the look-ups of all [`GATEWAYS`] at once.
///
/// # Errors
/// If a request fails, or a total lacks its post.
pub fn gateway_costs(seed: u64, nodes: usize) -> Result<Vec<Cost>, String> {
    with_client(seed, nodes, async move |mut client, machine| {
        client.send(0..CUSTOMERS, 30).await?;
        for customer in 0..4 {
            execute(&mut client.reader, &look_up(customer)).await?;
        }
        tokio::time::sleep(20 * PAUSE).await;
        let mut first = CUSTOMERS;
        for (name, posts, pause) in [
            ("a total after a post", 8, Duration::ZERO),
            ("the same during a save", 150, BEFORE_SAVE),
            ("the same during a compaction", 600, Duration::ZERO),
        ] {
            tokio::time::sleep(pause).await;
            client.traffic.take();
            let mut hops = 0;
            for _ in 0..posts {
                let before = total(&mut client.reader, first % CUSTOMERS).await?;
                client.send(first..first + 1, 30).await?;
                let began = elapsed();
                if total(&mut client.reader, first % CUSTOMERS).await? == before {
                    return Err(Error::ended(format!("a total lacks the event {first}")));
                }
                (first, hops) = (first + 1, hops.max(hops_since(began)));
            }
            client.note(name, posts, hops);
        }

        let (shared, caller) = (Arc::default(), Caller::new("reader", Role::Reader));
        let mut sessions = Vec::from_iter((0..GATEWAYS).map(|_| {
            let port =
                SessionPort::new(Inside::new(machine.connect(Some(client.node)), caller.clone()));
            Session::new(
                Arc::new(port),
                Arc::new(OwnFiles),
                Arc::clone(&shared),
                Options::default(),
            )
            .served()
        }));
        let mut alone = Vec::new();
        for (customer, session) in sessions.iter_mut().enumerate() {
            alone.push(total(session, customer).await?);
        }
        tokio::time::sleep(20 * PAUSE).await;
        client.traffic.take();
        let (began, all) = (elapsed(), sessions.iter_mut().enumerate());
        if try_join_all(all.map(|(customer, session)| total(session, customer))).await? != alone {
            return Err(Error::ended("a look-up has got the rows of another one"));
        }
        client.note("look-ups at once", GATEWAYS, hops_since(began));
        Ok(client.costs)
    })
}

/// Runs gateways side by side at any nodes, under the faults of a seed. Each one has a customer of its own.
///
/// # Errors
/// If a total is not that of the events before it.
pub fn gateways_under_faults(seed: u64) -> Result<(), String> {
    let Scenario { nodes, zones, faults, travel_us, sync_ms, repeats, .. } =
        Scenario::with_grants(seed);
    let program = async move |machine: Machine| {
        let caches = Vec::from_iter((0..nodes).map(|_| Arc::default()));
        let run = async |sql: &str| {
            let ran = run(&machine, &caches, Caller::new("admin", Role::Admin), sql).await;
            ran.map_err(|error| format!("{sql}: {error}"))
        };
        run(&SETUP.replace("STREAM", "STREAM IF NOT EXISTS").replace("VIEW", "VIEW IF NOT EXISTS"))
            .await?;
        let gateway = async |customer: usize| {
            for posted in 1..=12 {
                let event = format!(
                    "'{customer}-{posted}', '2023-11-14T20:00:00Z', 'c{customer}', {}",
                    customer + 1
                );
                run(&format!("INSERT INTO usage VALUES ({event}) ON CONFLICT DO NOTHING")).await?;
                for _ in 0..3 {
                    let total = run(&look_up(customer)).await?;
                    if total != (posted * (customer + 1)).to_string() {
                        return Err(format!(
                            "customer {customer} has {total} after {posted} events"
                        ));
                    }
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            Ok(())
        };
        try_join_all((0..6).map(gateway)).await.map(drop)
    };
    let scenario =
        Scenario { zones, faults, travel_us, sync_ms, repeats, ..Scenario::calm(nodes, 0) };
    let mut world = World::new(seed, scenario);
    world.clients.push(Actor::Hosted(Box::new(Hosted::new(program).watched_by(Unwatched))));
    world.run(LIMIT).map(drop)
}
