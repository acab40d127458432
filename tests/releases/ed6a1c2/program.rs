//! A program that is written against the library of release ed6a1c2. It compiles against that release,
//! so it must not change.

use std::path::Path;
use std::sync::Arc;

use cortado::sql::{Answer, Options, Rows, Session};
use cortado::{Cluster, Error};

const REPORTS: &str = include_str!("plans/coffee.sql");

/// Connects to the cluster in `dir`, and writes the coffee reports of `data` to `out`. Returns the number of
/// rows that were stored.
pub(crate) async fn run(dir: &Path, data: &Path, out: &Path) -> Result<u64, Error> {
    let cluster = Arc::new(Cluster::from_folder(dir)?);
    let options = Options { data: data.to_owned(), ..Options::default() };
    let mut session = Session::new(Arc::clone(&cluster), options).keeping(false);

    std::fs::create_dir_all(out).unwrap();
    for statement in REPORTS.split_terminator(";\n") {
        let Answer::Copy { rows, to, .. } = session.run(statement).await? else {
            panic!("{statement}")
        };
        std::fs::copy(rows.path(), out.join(to)).unwrap();
    }
    let mut stored = 0;
    for name in ["transactions", "transaction_items", "users", "stores", "menu_items"] {
        session.run(&format!("CREATE TABLE {name} AS SELECT * FROM '{name}/*.csv'")).await?;
        let rows = query(&mut session, &format!("FROM {name}")).await?;
        stored += rows.csv()?.lines().count() as u64 - 1;
    }
    // The upgrade step of the changelog.
    session.run("SET dialect = 'cortado'").await?;
    change_a_table(&mut session).await?;
    correct_a_stream(&mut session).await?;
    for _ in 0..2 {
        let session = Session::new(Arc::clone(&cluster), Options::default());
        let insert = "INSERT INTO kept VALUES (3, 'c')";
        let answer = session.idempotent(Some("once".into())).run(insert).await?;
        assert!(matches!(answer, Answer::Inserted { rows: 1, .. }));
    }
    cluster.close().await;
    Ok(stored)
}

async fn query(session: &mut Session, text: &str) -> Result<Rows, Error> {
    match session.run(text).await? {
        Answer::Rows(rows) => Ok(rows),
        other => panic!("{other:?}"),
    }
}

async fn change_a_table(session: &mut Session) -> Result<(), Error> {
    session.run("CREATE TABLE notes (id bigint PRIMARY KEY, note varchar(3))").await?;
    session.run("INSERT INTO notes VALUES (1, 'a'), (2, 'too long')").await?;
    assert_eq!(session.warnings().len(), 1);
    assert!(session.run("INSERT INTO notes VALUES (1, 'b')").await.is_err());

    assert!(matches!(session.run("BEGIN").await?, Answer::Began));
    assert!(matches!(session.run("DELETE FROM notes").await?, Answer::Deleted { rows: 2, .. }));
    assert!(matches!(session.run("ROLLBACK").await?, Answer::RolledBack));
    let updated = session.run("UPDATE notes SET note = 'b' WHERE id = 2").await?;
    assert!(matches!(updated, Answer::Updated { rows: 1, .. }));
    assert!(matches!(
        session.run("ALTER TABLE notes RENAME TO kept").await?,
        Answer::AlteredTable(_)
    ));

    assert!(matches!(session.run("SET dialect = 'postgres'").await?, Answer::Set));
    let halves = query(session, "SELECT id / 2 AS half, note FROM kept").await?;
    assert_eq!(halves.csv()?, "half,note\n0,a\n1,b\n");
    session.run("RESET dialect").await.map(drop)
}

async fn correct_a_stream(session: &mut Session) -> Result<(), Error> {
    let meter = "CREATE STREAM usage (id text, time timestamp, tokens bigint, PRIMARY KEY (id)) WITH (time = 'time');
                 CREATE MATERIALIZED VIEW total AS SELECT sum(tokens) AS tokens FROM usage;
                 INSERT INTO usage VALUES ('a', '2025-10-07 09:15', 1200), ('b', '2025-10-07 09:16', 30)";
    assert!(matches!(session.run(meter).await?, Answer::Inserted { rows: 2, .. }));
    session.run("CREATE SNAPSHOT billed").await?;
    let deleted = session.run("DELETE FROM usage WHERE id = 'b'").await?;
    assert!(matches!(deleted, Answer::Deleted { rows: 1, .. }));
    assert!(matches!(session.run("VACUUM usage").await?, Answer::Vacuumed));
    let both = "SELECT total.tokens AS now, billed.tokens AS billed FROM total, total AT (SNAPSHOT => 'billed') AS billed";
    assert_eq!(query(session, both).await?.csv()?, "now,billed\n1200,1230\n");
    Ok(())
}
