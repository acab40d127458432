//! What S3 and its imitators do, and MinIO does not.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use data_encoding::BASE64;
use percent_encoding::percent_decode_str;
use ring::digest::{SHA256, digest};
use tests::cluster::{Cluster, Cortado};
use tests::mock::{Mock, Request};

const COPY: &str = "COPY (SELECT 1 AS a) TO 's3://books/a.csv'";

fn sql(statements: &str) -> Cortado {
    Cortado::new(&["sql", statements])
}

fn refusal(status: u16, code: &str) -> (u16, Vec<u8>) {
    (status, format!("<Error><Code>{code}</Code></Error>").into())
}

fn listing<'k>(objects: impl Iterator<Item = (&'k str, usize)>) -> (u16, Vec<u8>) {
    let entry = |(key, size)| {
        format!(
            "<Contents><Key>{key}</Key><Size>{size}</Size><LastModified>2024-01-01T00:00:00Z</LastModified></Contents>"
        )
    };
    (
        200,
        format!("<ListBucketResult>{}</ListBucketResult>", String::from_iter(objects.map(entry)))
            .into(),
    )
}

#[test]
fn an_upload_has_a_checksum_unless_the_user_declines() {
    let locked = Mock::start(|request| {
        let sum = BASE64.encode(digest(&SHA256, &request.body).as_ref());
        match request.header("x-amz-checksum-sha256") == Some(&sum) {
            true => (200, Vec::new()),
            false => refusal(400, "InvalidRequest"),
        }
    });
    let without =
        |command: Cortado| command.env("AWS_REQUEST_CHECKSUM_CALCULATION", "WHEN_REQUIRED");
    locked.grant(sql(COPY)).run().ok();
    without(locked.grant(sql(COPY))).run().exits(2, &["Object Lock"]);

    let old = Mock::start(|request| match request.head.contains("x-amz-checksum") {
        true => refusal(501, "NotImplemented"),
        false => (200, Vec::new()),
    });
    old.grant(sql(COPY)).run().exits(2, &["AWS_REQUEST_CHECKSUM_CALCULATION=when_required"]);
    assert_eq!(old.heard().len(), 1);
    without(old.grant(sql(COPY))).run().ok();
}

#[test]
fn an_odd_key_fails_only_the_patterns_that_match_it() {
    let long = format!("sales/{}/x.txt", "n".repeat(300));
    let mock = Mock::start(move |request| {
        let odd = [
            "sales/logs//x.txt",
            "sales/../../up/x.txt",
            "sales/./x.txt",
            "sales/&#x1;.txt",
            "sales/a.csv/x.txt",
            "sales/c.csv ",
            &long,
        ];
        let objects =
            ["sales/a.csv", "sales/b&amp;.csv"].into_iter().chain(odd).map(|key| (key, 4));
        match request.line() {
            "GET /books/sales/a.csv" => (206, b"n\n1\n".into()),
            "GET /books/sales/b%26.csv" => (206, b"n\n2\n".into()),
            _ => listing(objects.chain([("sales/", 0), ("sales/d.csv/", 0)])),
        }
    });
    let root = tempfile::tempdir().unwrap();
    let run = |statement: &str| mock.grant(sql(statement)).env("TMPDIR", root.path()).run();
    assert_eq!(run("SELECT sum(n) AS n FROM 's3://books/sales/*.csv'").ok().stdout, "n\n3\n");
    run("FROM 's3://books/sales/**/*.txt'")
        .exits(2, &["\"sales/logs//x.txt\"", "narrow the pattern"]);
    assert_eq!(std::fs::read_dir(root.path()).unwrap().count(), 0);
}

#[test]
fn a_stalled_upload_is_repeated_and_a_mistaken_one_is_not() {
    let is_again = AtomicBool::new(false);
    let stalling = Mock::start(move |_| match is_again.swap(true, Ordering::Relaxed) {
        true => (200, Vec::new()),
        false => refusal(400, "RequestTimeout"),
    });
    stalling.grant(sql(COPY)).run().ok();
    let bodies = Vec::from_iter(stalling.heard().into_iter().map(|request| request.body));
    assert_eq!(bodies, [b"a\n1\n"; 2]);

    let refusing = Mock::start(|_| refusal(400, "ExpiredToken"));
    refusing.grant(sql(COPY)).run().exits(2, &["ExpiredToken"]);
    assert_eq!(refusing.heard().len(), 1);
}

#[test]
fn a_proxy_passes_requests_without_tls_on() {
    let proxy = Mock::start(|request| match request.header("proxy-authorization") {
        Some("Basic YW5uOnNlc2FtZQ==") => (200, Vec::new()),
        _ => (407, Vec::new()),
    });
    let service = Mock::start(|_| (200, Vec::new()));
    let through = |login: &str| {
        service.grant(sql(COPY)).env("HTTP_PROXY", format!("http://{login}@{}", proxy.address()))
    };
    through("ann:sesame").run().ok();
    assert_eq!(proxy.heard()[0].line(), format!("PUT http://{}/books/a.csv", service.address()));
    assert!(
        !through("ann:mistaken").run().exits(2, &["a login is needed"]).stderr.contains("mistaken")
    );
    assert_eq!(service.heard().len(), 0);
    through("ann:sesame").env("NO_PROXY", "127.0.0.0/8").run().ok();
    assert_eq!(service.heard()[0].header("proxy-authorization"), None);
}

type Objects = BTreeMap<String, Vec<u8>>;

/// A service that deletes only one object at a time, and minds if that is missing.
fn store(objects: &mut Objects, request: &Request) -> (u16, Vec<u8>) {
    let line = percent_decode_str(request.line()).decode_utf8().unwrap();
    let (method, target) = line.split_once(" /books").unwrap();
    let key = target.trim_start_matches('/');
    let found = match (method, target.split_once("prefix=")) {
        ("GET", Some((_, prefix))) => {
            let below = objects.iter().filter(|(key, _)| key.starts_with(prefix));
            return listing(below.map(|(key, bytes)| (key.as_str(), bytes.len())));
        }
        ("GET" | "HEAD", None) => objects.get(key).cloned(),
        ("PUT", _) => objects.insert(key.to_owned(), request.body.clone()).or(Some(Vec::new())),
        ("DELETE", _) => objects.remove(key),
        _ => return refusal(501, "NotImplemented"),
    };
    found.map_or(refusal(404, "NoSuchKey"), |bytes| (200, bytes))
}

#[test]
fn a_prune_does_without_bulk_deletes() {
    let objects = Arc::new(Mutex::new(Objects::from([("b/data//odd".to_owned(), vec![1])])));
    let held = Arc::clone(&objects);
    let (mock, cluster) =
        (Mock::start(move |request| store(&mut held.lock().unwrap(), request)), Cluster::up(1));
    let backup = |arguments: &[&str]| {
        mock.grant(cluster.cortado(&["backup"]).args(arguments).args(&["s3://books/b", "--json"]))
            .run()
            .ok()
            .json()
    };
    for n in 1..=2 {
        cluster
            .cortado(&["sql", &format!("CREATE OR REPLACE TABLE t AS SELECT {n} AS n")])
            .run()
            .ok();
        backup(&["create"]);
    }
    let data_bytes = || {
        let objects = objects.lock().unwrap();
        objects
            .iter()
            .filter(|(key, _)| key.starts_with("b/data/"))
            .map(|(_, bytes)| bytes.len())
            .sum::<usize>()
    };
    let (before, pruned) = (data_bytes(), backup(&["prune", "--keep", "1"]));
    assert!(data_bytes() < before);
    assert_eq!(pruned["freed_bytes"], before - data_bytes());
    assert_eq!(backup(&["verify"])["whole"], pruned["kept"]);
    assert!(!objects.lock().unwrap().keys().any(|key| key.starts_with("b/locks/")));
}
