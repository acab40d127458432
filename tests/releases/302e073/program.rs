//! A program that is written against the library of release 302e073. It compiles against that release,
//! so it must not change.

use std::path::Path;
use std::sync::Arc;

use cortado::publish::{self, Source};
use cortado::sql::{Answer, Kind, Options, Rows, Session};
use cortado::{Cluster, Error, Timing, local, verify};

const REPORTS: &str = include_str!("plans/coffee.sql");
const EVENT: &str = "{\"id\":\"a\",\"time\":\"2025-10-07T09:15:00Z\",\"tokens\":1200}\n";

/// Starts a cluster in `dir`, and writes the coffee reports of `data` to `out`. Returns the number of
/// rows that were stored.
pub(crate) async fn run(dir: &Path, data: &Path, out: &Path) -> Result<u64, Error> {
    let nodes = local::Options {
        nodes: Some(1),
        replicas: 3,
        min_copies: 2,
        timing: Timing::Auto,
        revive: false,
        allow_chaos: false,
    };
    local::up(dir, &nodes).await?;
    let cluster = Arc::new(Cluster::from_folder(dir)?);
    let options = Options {
        data: data.to_owned(),
        types: Vec::new(),
        read: Vec::new(),
        detach: false,
        memory: 64 << 20,
        parameters: Vec::new(),
        temporary: std::env::temp_dir(),
    };
    write_reports(&mut Session::in_process(options.clone()), out).await?;

    let mut session = Session::new(Arc::clone(&cluster), options);
    let mut stored = 0;
    for name in ["transactions", "transaction_items", "users", "stores", "menu_items"] {
        match session.run(&format!("CREATE TABLE {name} AS SELECT * FROM '{name}/*.csv'")).await? {
            Answer::Created { table, rows, .. } if table == name => stored += rows,
            other => panic!("{other:?}"),
        }
    }
    let both = "SELECT count(*) AS n FROM stores JOIN 'stores/*.csv' USING (store_id)";
    let rows = query(&mut session, both).await?;
    assert_eq!((rows.count, rows.columns[0].0.as_str(), rows.csv()?.as_str()), (1, "n", "n\n10\n"));
    assert!(verify::verify(&cluster, rows.job.unwrap(), None).await?.problems.is_empty());
    assert!(matches!(session.run("EXPLAIN SELECT * FROM users").await?, Answer::Plan(_)));
    assert!(matches!(session.run("SELECT nothing FROM users").await, Err(Error::BadInput(_))));

    meter(&cluster, &mut session).await?;
    session.cancel().await?;
    cluster.close().await;
    local::down(dir, true)?;
    Ok(stored)
}

async fn query(session: &mut Session, text: &str) -> Result<Rows, Error> {
    match session.run(text).await? {
        Answer::Rows(rows) => Ok(rows),
        other => panic!("{other:?}"),
    }
}

async fn write_reports(session: &mut Session, out: &Path) -> Result<(), Error> {
    std::fs::create_dir_all(out).unwrap();
    for statement in REPORTS.split_terminator(";\n") {
        let Answer::Copy { rows, to, .. } = session.run(statement).await? else {
            panic!("{statement}")
        };
        std::fs::copy(rows.path(), out.join(to)).unwrap();
    }
    Ok(())
}

async fn meter(cluster: &Arc<Cluster>, session: &mut Session) -> Result<(), Error> {
    let meter = "CREATE STREAM usage (id text, time timestamp, tokens bigint, PRIMARY KEY (id)) WITH (time = 'time');
                 CREATE MATERIALIZED VIEW total AS SELECT sum(tokens) AS tokens FROM usage";
    assert!(matches!(session.run(meter).await?, Answer::Defined { kind: Kind::View, .. }));
    let streams = query(session, "SHOW STREAMS").await?;
    let at = streams.columns.iter().position(|(name, _)| name == "job").unwrap();
    let job = streams.values(1)?[0][at].as_ref().unwrap().parse().unwrap();
    let source = Source::Lines(EVENT.repeat(2).into());
    let options =
        publish::Options { publisher: "first".into(), backfill: false, disorder_ms: 0, source };
    publish::publish(cluster, job, &options, &()).await?;
    assert_eq!(
        query(session, "SELECT * FROM total").await?.values(9)?,
        [[Some("1200".to_owned())]]
    );
    let dropped = session.run("DROP STREAM usage CASCADE").await?;
    assert!(matches!(dropped, Answer::Dropped { kind: Kind::Stream, .. }));
    Ok(())
}
