//! `FROM`, `COPY TO` and backups with a real S3 server.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, mpsc};

use tests::cluster::{Cluster, Cortado, path_text};
use tests::minio::{Minio, Treatment};

fn sql(statements: &str) -> Cortado {
    Cortado::new(&["sql", statements])
}

/// Lets each request pass only at its third attempt.
fn failing_twice() -> impl Fn(&str) -> Treatment {
    let attempts = Mutex::new(BTreeMap::<String, u32>::new());
    move |head| {
        let request = head
            .lines()
            .filter(|line| line.contains(" HTTP/") || line.starts_with("range"))
            .collect();
        match *attempts
            .lock()
            .expect("no thread panics")
            .entry(request)
            .and_modify(|made| *made += 1)
            .or_default()
        {
            0 => Treatment::Refuse,
            1 => Treatment::Cut,
            _ => Treatment::Pass,
        }
    }
}

#[test]
fn a_pattern_reads_more_objects_than_a_page_lists() {
    let Some(minio) = Minio::start() else { return };
    let run = |statements: &str| minio.grant(sql(statements)).within(150).run();
    run(&String::from_iter(
        (1..=1_001).map(|n| {
            format!("COPY (SELECT {n} AS n) TO 's3://books/a b/day={}/é+%{n}.csv';", n % 2)
        }),
    ))
    .ok();
    assert_eq!(
        run("SELECT day, sum(n) AS n FROM 's3://books/a b/**/*.csv' GROUP BY 1").ok().stdout,
        "day,n\n0,250500\n1,251001\n"
    );
    run("FROM 's3://books/a b/*.csv'").exits(2, &["no object matches"]);
    run("COPY (SELECT 1 AS n) TO 's3://books/a b/_delta_log/0.json'; FROM 's3://books/a b/day=1/*11.csv'").exits(2, &["a Delta table"]);
}

#[test]
fn requests_are_repeated_and_a_replaced_object_fails_the_query() {
    let Some(minio) = Minio::start_plain().map(Arc::new) else { return };
    let folder = tempfile::tempdir().unwrap();
    let rows = (0..10_000).map(|n| format!("{n},{}\n", "x".repeat(1_000)));
    std::fs::write(folder.path().join("long.csv"), format!("n,text\n{}", String::from_iter(rows)))
        .unwrap();
    let data = path_text(folder.path());
    let copy = move |n: &str| {
        sql(&format!("COPY (SELECT {n} AS n, text FROM 'long.csv') TO 's3://books/long.csv'"))
            .args(&["--data", &data])
    };
    let total = || sql("SELECT sum(n) AS n FROM 's3://books/l*.csv'");
    minio
        .intercept(copy("n"), failing_twice())
        .run()
        .exits(0, &["wrote 10,000 rows to s3://books/long.csv"]);
    assert_eq!(minio.intercept(total(), failing_twice()).run().ok().stdout, "n\n49995000\n");
    let server = Arc::downgrade(&minio);
    let replacing = move |head: &str| {
        if head.contains("range: bytes=8388608-") {
            server.upgrade().unwrap().grant(copy("n + 1")).run().ok();
        }
        Treatment::Pass
    };
    minio.intercept(total(), replacing).run().exits(2, &["s3://books/long.csv was replaced"]);
}

#[test]
fn wrong_keys_and_names_are_explained() {
    let Some(minio) = Minio::start_plain() else { return };
    for statement in [
        "FROM 's3://books/a.csv'",
        "FROM 's3://books/*.csv'",
        "COPY (SELECT 1) TO 's3://books/a.csv'",
    ] {
        let refused = minio
            .grant(sql(statement))
            .env("AWS_SECRET_ACCESS_KEY", "mistaken")
            .run()
            .exits(2, &["AWS_SECRET_ACCESS_KEY"]);
        assert!(!refused.stderr.contains("mistaken"));
    }
    let (heads, heard) = mpsc::channel();
    let anonymous = minio.intercept(sql("FROM 's3://books/*.csv'"), move |head| {
        heads.send(head.contains("authorization")).unwrap();
        Treatment::Pass
    });
    anonymous
        .env("AWS_ACCESS_KEY_ID", "")
        .env("AWS_SECRET_ACCESS_KEY", "")
        .run()
        .exits(2, &["AccessDenied"]);
    assert_eq!(Vec::from_iter(heard.try_iter()), [false]);
    for (url, error) in [
        ("books/a.csv", "does not exist"),
        ("other/*.csv", "the bucket does not exist"),
        ("books/../a.csv", "expected a key"),
        ("", "expected s3://BUCKET/KEY"),
    ] {
        minio.grant(sql(&format!("FROM 's3://{url}'"))).run().exits(2, &[error]);
    }
}

#[test]
fn a_bucket_keeps_backups_and_a_prune_gives_way_to_one() {
    let Some(minio) = Minio::start_plain() else { return };
    let cluster = Cluster::up(1);
    let backup = |arguments: &[&str]| {
        cluster.cortado(&["backup"]).args(arguments).args(&["s3://books/nightly/", "--json"])
    };
    let run =
        |statements: &str| minio.grant(cluster.cortado(&["sql", statements])).run().ok().stdout;
    run(
        "COPY (SELECT 1 AS n) TO 's3://books/t.parquet'; CREATE TABLE t AS FROM 's3://books/t.parquet'",
    );
    minio.intercept(backup(&["create"]), failing_twice()).run().ok();

    run("CREATE OR REPLACE TABLE t AS SELECT n + 1 AS n FROM t");
    let prune = || minio.grant(backup(&["prune", "--keep", "1"]));
    let (rival, (outcomes, outcome)) = (Mutex::new(Some(prune())), mpsc::channel());
    let before_the_index = move |head: &str| {
        if let Some(prune) =
            rival.lock().unwrap().take_if(|_| head.starts_with("PUT /books/nightly/backups/"))
        {
            outcomes.send(prune.run()).unwrap();
        }
        Treatment::Pass
    };
    minio.intercept(backup(&["create"]), before_the_index).run().ok();
    outcome.try_recv().unwrap().exits(5, &["is at work"]);
    assert!(prune().run().ok().json()["freed_bytes"].as_u64() > Some(0));
    assert_eq!(
        minio.grant(backup(&["verify"])).run().ok().json()["whole"].as_array().unwrap().len(),
        1
    );
    run("DROP TABLE t");
    minio.grant(backup(&["restore"])).run().ok();
    assert_eq!(run("FROM t"), "n\n2\n");
}

#[test]
fn only_the_authorities_of_the_bundle_are_trusted() {
    let Some(minio) = Minio::start() else { return };
    let copy = || minio.grant(sql("COPY (SELECT 1 AS n) TO 's3://books/a.csv'"));
    copy().run().ok();
    copy()
        .env("AWS_CA_BUNDLE", "")
        .run()
        .exits(2, &["certificate is not accepted", "AWS_CA_BUNDLE"]);
    copy().env("AWS_CA_BUNDLE", "missing.pem").run().exits(2, &["AWS_CA_BUNDLE names missing.pem"]);
}

#[test]
fn a_tunnel_leads_to_a_bucket_that_is_named_in_the_host() {
    let Some(minio) = Minio::start() else { return };
    let proxy = minio.proxy(|request| {
        request.line() == "CONNECT books.localhost:9000"
            && request.header("proxy-authorization") == Some("Basic YW5uOnNlc2FtZQ==")
    });
    let through = |login: &str| {
        minio
            .grant(sql("COPY (SELECT 7 AS n) TO 's3://books/d/a.csv'; FROM 's3://books/d/*.csv'"))
            .env("AWS_ENDPOINT_URL", "https://localhost:9000")
            .env("AWS_S3_ADDRESSING_STYLE", "virtual")
            .env("HTTPS_PROXY", format!("http://{login}@{proxy}"))
            .run()
    };
    assert_eq!(through("ann:sesame").ok().stdout, "n\n7\n");
    assert_eq!(minio.grant(sql("FROM 's3://books/d/a.csv'")).run().ok().stdout, "n\n7\n");
    assert!(!through("ann:mistaken").exits(2, &["a login is needed"]).stderr.contains("mistaken"));
}

#[test]
fn a_bucket_with_object_lock_takes_backups_and_large_files() {
    let Some(minio) = Minio::start() else { return };
    minio
        .curl("/locked", &["-X", "PUT", "-H", "x-amz-bucket-object-lock-enabled: true"])
        .run()
        .ok();
    let retention = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
        <Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    minio.curl("/locked?object-lock=", &["-X", "PUT", "--data-binary", retention]).run().ok();
    let cluster = Cluster::up(1);
    let run = |arguments: &[&str]| minio.grant(cluster.cortado(arguments)).run().ok().stdout;
    for n in 1..=2 {
        run(&["sql", &format!("CREATE OR REPLACE TABLE t AS SELECT {n} AS n")]);
        run(&["backup", "create", "s3://locked/b"]);
    }
    run(&["backup", "prune", "--keep", "1", "s3://locked/b"]);
    run(&["sql", "DROP TABLE t"]);
    run(&["backup", "restore", "s3://locked/b"]);
    assert_eq!(run(&["sql", "FROM t"]), "n\n2\n");

    let in_parts =
        "COPY (SELECT repeat('x', 1000) AS x FROM generate_series(1, 9000)) TO 's3://locked/a.csv';
        SELECT sum(length(x)) AS n FROM 's3://locked/a.csv'";
    assert_eq!(minio.grant(sql(in_parts)).run().ok().stdout, "n\n9000000\n");
    assert!(minio.curl("/locked/a.csv", &["--head"]).run().ok().stdout.contains("COMPLIANCE"));
}
