//! Tests without faults share a cluster: they are *cases* of one test, which runs them in turn.
//!
//! A case finds no table, stream, view, snapshot or job, and has a folder of its own for [`Client::path`]. Tokens,
//! datasets sent over HTTP, metrics and the nodes' logs and files outlast it, and so do the ids of its jobs, which it
//! takes from [`Cluster::job_id`]. A test that depends on one of these, or changes a node, starts its own cluster.
//!
//! [`Client::path`]: super::Client::path

use std::sync::Arc;

use cortado::sql::{Answer, Options, Session};
use cortado_protocol::client::ClientRequest;
use cortado_protocol::job::ListedJob;
use cortado_sdk::Requests;

use super::Cluster;

/// Only the cases with the value of this variable in their names run.
const FILTER: &str = "CORTADO_CASE";

/// A case's name and its function.
pub type Case = (&'static str, fn(Cluster));

/// Defines a test that runs these functions as cases on one cluster of so many nodes.
#[macro_export]
macro_rules! share_cluster {
    ($test:ident, $nodes:literal, [$($case:ident),+ $(,)?]) => {
        #[test]
        fn $test() {
            $crate::cluster::run_cases($nodes, &[$((stringify!($case), $case)),+]);
        }
    };
}

/// Runs cases on a cluster of so many nodes. After a failure, the other cases get a new cluster.
///
/// # Panics
/// At the end, with the names of the cases that have failed.
pub fn run_cases(nodes: usize, cases: &[Case]) {
    let filter = std::env::var(FILTER).unwrap_or_default();
    let chosen = Vec::from_iter(cases.iter().filter(|(name, _)| name.contains(&filter)));
    if chosen.is_empty() {
        return eprintln!("skipped: no case has '{filter}' in its name");
    }
    let (mut shared, mut failed) = (None, Vec::new());
    for (number, (name, case)) in (1..).zip(&chosen) {
        eprintln!("case {name}");
        let cluster = &*shared.get_or_insert_with(|| Cluster::up(nodes));
        let run = || {
            let processes = cluster.processes();
            case(cluster.lend(number));
            assert_eq!(cluster.processes(), processes, "a node has ended during the case");
            if number < chosen.len() as u64 {
                clear(cluster);
            }
        };
        // The message of a panic names its thread.
        let thread = std::thread::Builder::new().name((*name).to_owned());
        let outcome = std::thread::scope(|scope| {
            thread.spawn_scoped(scope, run).expect("a thread can be started").join()
        });
        if outcome.is_err() {
            failed.push(name);
            shared = None;
        }
    }
    drop(shared);
    assert!(failed.is_empty(), "these cases have failed; {FILTER}=NAME runs one: {failed:#?}");
}

/// Drops all streams, tables, views and snapshots, and deletes all jobs.
fn clear(cluster: &Cluster) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let cleared = runtime.expect("a runtime can be made").block_on(async {
        let connection = Arc::new(cortado::Cluster::from_folder(&cluster.dir())?);
        let mut session = Session::new(Arc::clone(&connection), Options::default());
        for kind in ["STREAM", "TABLE", "VIEW", "SNAPSHOT"] {
            while let Some(name) = first_listed(&mut session, kind).await? {
                let cascade = if kind == "SNAPSHOT" { "" } else { "CASCADE" };
                session.run(&format!("DROP {kind} \"{name}\" {cascade}")).await?;
            }
        }
        for ListedJob { job, is_stream, .. } in cortado_client::job::list(&connection).await? {
            let requests = match is_stream {
                true => [ClientRequest::DropStream(job), ClientRequest::DropStream(job)],
                false => [ClientRequest::Cancel(job), ClientRequest::Delete(job)],
            };
            for request in requests {
                match connection.ask(request).await {
                    // The nodes delete the loads of dropped tables, too.
                    Ok(_) | Err(cortado::Error::NotFound(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    });
    cleared.expect("the cluster can be cleared after the case");
}

/// An unambiguous name of the first object of a kind, if there is one.
async fn first_listed(session: &mut Session, kind: &str) -> Result<Option<String>, cortado::Error> {
    let Answer::Rows(rows) = session.run(&format!("SHOW {kind}S")).await? else {
        panic!("SHOW {kind}S has rows")
    };
    let Some(row) = rows.values(1)?.pop() else { return Ok(None) };
    let row = Vec::from_iter(row.into_iter().map(Option::unwrap_or_default));
    Ok(match (kind, &row[..]) {
        ("STREAM", [.., job]) => Some(job.clone()),
        ("TABLE" | "SNAPSHOT", [name, owner, ..]) => Some(format!("{owner}:{name}")),
        _ => row.first().cloned(),
    })
}
