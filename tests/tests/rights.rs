//! Rights: certificates and tokens with roles, owners of jobs and streams, revocations, and a
//! malicious client.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use serde_json::json;
use tests::cluster::{
    Cluster, Coffee, Cortado, Shape, case_line, job_id, path_text, short_windows, wait_for,
};
use tests::hostile::{Victims, attack};

fn small() -> Coffee {
    Coffee::new(Shape { transactions_per_month: 3_000, users: 500, seed: 7 })
}

/// A token, as a header.
fn token(cluster: &Cluster, name: &str, role: &str) -> String {
    let made = cluster.cortado(&["init", "token", name, "--role", role]).run().ok();
    format!("Bearer {}", made.stdout.trim())
}

/// Each command, and whether a client (for what is another one's), a reader and an admin may use it.
#[test]
fn each_request_takes_its_role() {
    let (cluster, coffee) = (Cluster::up(3), small());
    let job = job_id(1);
    let [alice, eve, rita] = [("alice", "client"), ("eve", "client"), ("rita", "reader")]
        .map(|(name, role)| cluster.profile(name, role));
    let data = path_text(coffee.dir());
    let out = path_text(&cluster.path("out"));
    let run = ["run", "coffee", "--data", &data, "--job", &job, "--out", &out];
    Cortado::at(&rita, &run).run().exits(2, &["the role client", "'rita' is a reader"]);
    Cortado::at(&alice, &run).run().ok();
    cluster.start_stream(&short_windows());

    let other = path_text(&cluster.path("other"));
    let events = path_text(&cluster.path("events.ndjson"));
    std::fs::write(cluster.path("events.ndjson"), case_line(1, 0, "norte")).unwrap();
    let (refused, fine) = (Some(2), Some(0));
    let commands: &[(&[&str], [Option<i32>; 3])] = &[
        (&["nodes"], [fine; 3]),
        (&["ring"], [fine; 3]),
        (&["log"], [fine; 3]),
        (&["jobs"], [fine; 3]),
        (&["status", &job], [refused, fine, fine]),
        (&["explain", &job], [refused, fine, fine]),
        (&["result", &job, "--out", &other], [refused, fine, fine]),
        (&["rejects", &job], [refused, fine, fine]),
        (&["verify", &job], [refused, fine, fine]),
        (&["resume", &job, "--data", &data], [refused, Some(0), Some(0)]),
        (&["cancel", &job], [refused, refused, None]),
        (&["events", "tail", "analytics.window", "--no-follow"], [Some(3), fine, fine]),
        (&["events", "publish", "--publisher", "p", "--from", &events], [Some(3), refused, fine]),
        (&["events", "status"], [Some(3), fine, fine]),
        (&["events", "reload"], [Some(3), refused, fine]),
        (&["events", "stop"], [Some(3), refused, fine]),
        (&["tokens"], [refused, refused, fine]),
        (&["init", "token", "x", "--role", "admin"], [refused, refused, fine]),
        (&["forget", "node-9"], [refused, refused, Some(3)]),
        (&["delete", &job], [refused, refused, fine]),
    ];
    for (command, codes) in commands {
        let admin = cluster.dir();
        for ((who, profile), code) in
            [("eve", &eve), ("rita", &rita), ("root", &admin)].iter().zip(codes)
        {
            let said = Cortado::at(profile, command).run();
            let what = format!("{who} {command:?}: {} {}", said.stdout, said.stderr);
            match code {
                Some(code) => assert_eq!(said.code, Some(*code), "{what}"),
                None => assert_ne!(said.code, Some(2), "{what}"),
            }
            if *code == refused {
                assert!(said.stderr.contains("the role"), "{what}");
            }
        }
    }
    // No client can take the name of another one's stream.
    let started = Cortado::at(&eve, &["events", "start", "--json"]).run().ok().json();
    assert_eq!(
        Cortado::at(&eve, &["events", "status", "--json"]).run().ok().json()["job"],
        started["job"]
    );
    cluster.cortado(&["events", "start"]).run().ok();
    assert_ne!(cluster.json(&["events", "status"])["job"], started["job"]);
    let theirs = cluster.json(&["events", "status", "--stream", "eve:events"]);
    assert_eq!(theirs["job"], started["job"]);
    cluster.cortado(&["events", "stop", "--stream", "eve:events"]).run().ok();
    // A list shows what one may look at.
    let listed = |profile: &PathBuf| {
        let jobs = Cortado::at(profile, &["jobs", "--json"]).run().ok().json();
        jobs.as_array().unwrap().iter().map(|job| job["owner"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(listed(&eve), ["eve"]);
    assert_eq!(listed(&rita), ["local", "eve", "local"]);
    // A profile that is there is not written over, and names that can't be are refused.
    for (arguments, why) in [
        (
            &["init", "client", "eve", "--role", "admin", "--out", &path_text(&eve)][..],
            "a profile already",
        ),
        (&["init", "client", "a:b", "--role", "client", "--out", &other], "can't be a name"),
        (
            &["init", "client", "x", "--role", "root", "--out", &other],
            "expected client, reader, admin, member or publisher",
        ),
        (&["revoke", "nothing"], "no token or its id"),
    ] {
        cluster.cortado(arguments).run().exits(2, &[why]);
    }
    Cortado::at(&eve, &["init", "client", "x", "--role", "admin", "--out", &other])
        .run()
        .exits(2, &["has no authority"]);
}

/// The same over HTTP, by tokens.
#[test]
fn over_http_tokens_have_roles() {
    let (cluster, coffee) = (Cluster::up(3), small());
    let job = job_id(1);
    let run = cluster.run_coffee(coffee.dir(), &job, "out").gate(coffee.dir(), 90).spawn();
    cluster.await_upload(&job, 10);
    let [alice, rita, root] = [("alice", "client"), ("rita", "reader"), ("root", "admin")]
        .map(|(name, role)| token(&cluster, name, role));
    let http = cluster.http("node-2");
    let (path, cancel) = (format!("/api/v1/jobs/{job}"), format!("/api/v1/jobs/{job}/cancel"));
    let shows = |token: &str, path: &str| {
        // A node receives a new token later than the one that made it.
        let look = || {
            let answer = http.try_get(path, &[("Authorization", token)]).unwrap();
            (answer.status != 401).then_some(answer)
        };
        wait_for("the token to be known", 20, look)
    };
    assert_eq!(http.get(&path).status, 200);
    let refused = shows(&alice, &path);
    assert_eq!(refused.status, 403);
    assert!(refused.body.contains("the role reader or admin"), "{}", refused.body);
    assert_eq!(shows(&alice, "/api/v1/jobs").json(), json!([]));
    assert_eq!(shows(&rita, "/api/v1/jobs").json()[0]["owner"], "local");
    assert_eq!(shows(&rita, &path).status, 200);
    shows(&root, &path);
    let post = |headers: &[(&str, &str)]| http.send("POST", &cancel, headers, b"").status;
    let unknown = format!("Bearer cortado_{:016x}_{}", 5, "0".repeat(64));
    for (headers, status) in [
        (&[][..], 401),
        (&[("Authorization", "Basic YTpi")], 401),
        (&[("Authorization", &*unknown)], 401),
        (&[("Authorization", &format!("{root}0"))], 401),
        (&[("Authorization", &*alice)], 403),
        (&[("Authorization", &*rita)], 403),
        (&[("Authorization", &*root), ("Origin", "http://evil.example")], 403),
        (&[("Authorization", &*root), ("Host", "evil.example")], 421),
        (&[("Authorization", &*root)], 200),
    ] {
        assert_eq!(post(headers), status, "{headers:?}");
    }
    assert_eq!(run.wait().code, Some(1), "it was cancelled");
    assert_eq!(http.get(&path).json()["state"], "cancelled");
    // Nodes keep hashes: nothing on a disk opens anything.
    let secret = root.rsplit_once('_').unwrap().1.as_bytes().to_vec();
    for node in cluster.nodes() {
        let state = std::fs::read(node.path().join("data/access")).unwrap_or_default();
        assert!(!state.windows(secret.len()).any(|bytes| bytes == secret));
    }
    let gone = |token: &str| {
        let id = token.split('_').nth(1).unwrap();
        cluster.cortado(&["revoke", id]).run().ok();
        // A client that did not receive the answer may ask again.
        cluster.cortado(&["revoke", id]).run().ok();
        let look = || {
            let answer = http.try_get(&path, &[("Authorization", token)]).unwrap();
            (answer.status == 401).then_some(())
        };
        wait_for("the token to be refused", 20, look);
    };
    // What a reader is being sent ends with the token.
    cluster.start_stream(&short_windows());
    let rows = "/api/v1/streams/events/analytics.window";
    wait_for("the stream to be known", 20, || (http.get(rows).status == 200).then_some(()));
    let sent = http.events_with(rows, &[("Authorization", &rita)]);
    let reading = std::thread::spawn(move || sent.count());
    gone(&rita);
    assert_eq!(reading.join().unwrap(), 0);
    // A browser asks before it shows a token.
    let page = format!("http://{}", cluster.http("node-1").addr());
    let asks = [("Origin", &*page), ("Access-Control-Request-Method", "POST")];
    let may = http.send("OPTIONS", &cancel, &asks, b"");
    assert_eq!((may.status, may.header("access-control-allow-origin")), (204, Some(&*page)));
    assert!(may.header("access-control-allow-headers").unwrap().contains("authorization"));
    let evil = [("Origin", "http://evil.example"), ("Access-Control-Request-Method", "POST")];
    assert_eq!(
        http.send("OPTIONS", &cancel, &evil, b"").header("access-control-allow-origin"),
        None
    );
    assert_eq!(http.send("DELETE", &path, &[("Authorization", &*alice)], b"").status, 403);
    assert_eq!(http.send("DELETE", &path, &[("Authorization", &*root)], b"").status, 204);
    assert_eq!(http.get(&path).status, 404);
}

/// A revoked certificate opens nothing, also at a node that was down meanwhile; what was open ends.
#[test]
fn what_is_revoked_opens_nothing() {
    let (cluster, coffee) = (Cluster::up(3), small());
    let alice = cluster.profile("alice", "client");
    let job = job_id(1);
    let data = path_text(coffee.dir());
    let out = path_text(&cluster.path("out"));
    let run = ["run", "coffee", "--data", &data, "--job", &job, "--out", &out];
    let upload = Cortado::at(&alice, &run).gate(coffee.dir(), 90).spawn();
    cluster.await_upload(&job, 10);
    cluster.kill("node-3");
    cluster.cortado(&["revoke", &path_text(&alice)]).run().ok();
    let said = upload.wait_at_gate();
    assert!(said.code != Some(0) && said.stderr.contains("was revoked"), "{}", said.stderr);
    cluster.start("node-3");
    cluster.await_members();
    for node in ["node-1", "node-2", "node-3"] {
        let at = cluster.address(node);
        let look = || {
            let said = Cortado::at(&alice, &["nodes", "--connect", &at, "--timeout", "2"]).run();
            said.stderr.contains("was revoked").then_some(said.code)
        };
        assert_ne!(wait_for("the certificate to be refused", 20, look), Some(0));
    }
    // Others continue, and the same name may return with another certificate: the job is its own.
    std::fs::rename(&alice, cluster.path("lost")).unwrap();
    let alice = cluster.profile("alice", "client");
    let resumed = ["resume", &job, "--data", &data, "--out", &out];
    Cortado::at(&alice, &resumed).run().ok();
    coffee.check(&cluster, &job, "out");
}

/// A client that means harm changes nothing of others, and hardly slows them.
#[test]
fn a_hostile_client_changes_no_job_of_other_clients() {
    let (cluster, coffee) = (Cluster::up(3), small());
    let eve = cluster.profile("eve", "client");
    let stream = cluster.start_stream(&short_windows());
    let waiting = job_id(1);
    let upload = cluster.run_coffee(coffee.dir(), &waiting, "waiting").upload_rate(40_000);
    let upload = upload.gate(coffee.dir(), 90).spawn();
    cluster.await_upload(&waiting, 1);
    let names = ["node-1", "node-2", "node-3"];
    let victims = Victims {
        jobs: vec![stream.parse().unwrap(), waiting.parse().unwrap()],
        nodes: names.map(|name| name.parse().unwrap()).into(),
        addresses: names.map(|name| cluster.address(name).parse().unwrap()).into(),
    };
    let harm = std::thread::scope(|scope| {
        let attacked = scope.spawn(|| attack(&eve, &victims, Duration::from_secs(15), 1));
        let mut number = 2;
        let begun = Instant::now();
        while !attacked.is_finished() || begun.elapsed() < Duration::from_secs(1) {
            let job = job_id(number);
            cluster.run_coffee(coffee.dir(), &job, "during").run().ok();
            coffee.check(&cluster, &job, "during");
            number += 1;
        }
        cluster.publish_plain("main", 0, 3);
        attacked.join().unwrap()
    });
    println!("{:?}", harm.answers);
    assert_eq!(harm.obeyed, Vec::<String>::new());
    assert!(harm.answers["Forbidden"] > 100, "{:?}", harm.answers);
    assert!(upload.wait().code == Some(0), "the upload went on all the time");
    coffee.check(&cluster, &waiting, "waiting");
    cluster.cortado(&["events", "stop"]).run().ok();
    cluster.cortado(&["events", "check"]).run().ok();
    let nodes = cluster.json(&["nodes"]);
    for member in nodes["members"].as_array().unwrap() {
        assert_eq!(member["state"], "alive", "{nodes}");
    }
    assert_eq!(cluster.json(&["tokens"])["tokens"], json!([]));
}

#[test]
fn the_metrics_name_only_the_streams_that_the_caller_may_see() {
    let cluster = Cluster::up(1);
    for name in ["alice", "eve"] {
        Cortado::at(&cluster.profile(name, "client"), &["events", "start"]).run().ok();
    }
    let http = cluster.http("node-1");
    let names = |name: &str, role: &str| {
        let token = token(&cluster, name, role);
        wait_for("the figures of streams", 20, || {
            let body = http.try_get("/metrics", &[("Authorization", &token)])?.body;
            body.contains("eve:events").then(|| body.contains("alice:events"))
        })
    };
    assert_eq!((names("rita", "reader"), names("eve", "client")), (true, false));
}
