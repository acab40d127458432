//! Nodes in containers are killed, paused, cut off, emptied and stopped during uploads. The engine
//! brings them back, no other node is started, and the reports equal the oracle's byte for byte.
//!
//! Without an engine, the tests print that they were skipped; `CORTADO_REQUIRE_DOCKER=1` makes that
//! a failure. `CORTADO_LONG=1` runs the long form: five rounds of restarts, and an engine that is
//! gone or hangs for 30 s. `CORTADO_UPGRADE_FROM=ed6a1c2` makes the restart of all nodes an upgrade
//! from that release.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use serde_json::json;
use tests::cluster::{Coffee, Http, Shape, alongside, job_id, path_text, wait_for};
use tests::containers::{Containers, Hit, compose_config, compose_files, repository};

/// Time limit for a supervisor to be elected, in seconds.
const SUPERVISOR: u64 = 60;

/// Whether to run the long form.
fn long() -> bool {
    std::env::var_os("CORTADO_LONG").is_some_and(|value| value == "1")
}

/// Uploads, causes a fault during the upload, and checks the result.
fn during_upload(cluster: &Containers, data: &Coffee, job: u64, fault: impl FnOnce(&str)) {
    let job = job_id(job);
    let run = cluster.run_coffee(data.dir(), &job, &job);
    data.upload_through(cluster, &job, run, |_| fault(&job));
}

/// Checks that the printed URL opens the page, and that its token only reads. Returns the token.
fn check_page(cluster: &Containers) -> String {
    let (address, token) = cluster.page();
    let (http, bearer) = (Http::at(address), format!("Bearer {token}"));
    assert!(http.get("/").body.contains("<title>"));
    let status = |method, path, headers: &[_], body: &str| {
        http.send(method, path, headers, body.as_bytes()).status
    };
    let shown = [("Authorization", bearer.as_str())];
    wait_for("the token to be known", 20, || {
        (status("GET", "/api/v1/streams", &shown, "") == 200).then_some(())
    });
    assert_eq!(status("POST", "/api/v1/sql", &shown, "CREATE TABLE t (a int)"), 403);
    // A node can't tell this host from another container: neither comes from its loopback.
    for path in ["/api/v1/streams", "/api/v1/jobs"] {
        assert_eq!(status("GET", path, &[], ""), 401, "{path}");
    }
    assert_eq!(status("POST", "/api/v1/sql", &[], "SELECT 1"), 401);
    token
}

/// Kills nodes and waits until they are back.
fn kill(cluster: &Containers, what: &'static str, names: &[&str]) {
    let hit = Hit::now(cluster, what);
    cluster.kill(names);
    hit.await_back(cluster, names);
}

#[test]
fn the_compose_file_is_what_the_script_writes() {
    let [written, kept] = compose_files(5);
    assert_eq!(written, kept, "run scripts/compose.sh");
}

#[test]
fn only_the_service_init_mounts_the_authority() {
    let [written, _] = compose_files(5);
    let (init, others) = written.split_once("\n  node-1:").unwrap();
    assert!(init.contains("'./compose:/compose'"));
    for mounted in others.split("'./compose").skip(1) {
        assert!(mounted.starts_with("/node-") || mounted.starts_with("/client:"), "{mounted}");
    }
}

#[test]
fn only_a_service_without_a_network_has_the_socket_of_the_engine() {
    let [written, _] = compose_files(5);
    let with_socket: Vec<_> =
        written.split("\n\n").filter(|service| service.contains("docker.sock")).collect();
    let [service] = with_socket[..] else { panic!("{with_socket:?}") };
    assert!(service.contains("\n  reviver:\n") && service.contains("network_mode: none"));
    assert!(!service.contains("cap_add") && !service.contains("./compose"), "{service}");
    assert_eq!(written.matches("'reviver:/run/cortado:ro'").count(), 5);
}

#[test]
fn one_service_builds_the_image_and_a_variable_moves_a_page() {
    let Some(config) = compose_config(&[("HTTP_PORT_1", "5010"), ("HTTP_PORT_2", "")]) else {
        return;
    };
    // The current Compose also prints the file's templates.
    let services = config.split("\nx-").next().unwrap();
    assert_eq!(services.matches(" build:").count(), 1, "{config}");
    assert!(services.contains("127.0.0.1:5010,127.0.0.1:5001,"), "{config}");
    // As the published port, as the address that the node announces, and in the URL that is printed.
    let ports = services.lines().filter(|line| !line.contains("context:"));
    assert_eq!(ports.filter(|line| line.contains("5010")).count(), 3, "{config}");
}

#[test]
fn a_service_outlives_its_reading_process_and_a_pod_gets_new_secrets() {
    let read = |file| std::fs::read_to_string(repository().join("deploy").join(file)).unwrap();
    assert!(read("systemd/cortado-node.service").lines().any(|line| line == "OOMPolicy=continue"));
    assert!(!read("kubernetes/nodes.yaml").contains("subPath"), "such a mount is never updated");
}

#[test]
fn the_disruption_budget_spares_one_of_the_members() {
    let read =
        |file| std::fs::read_to_string(repository().join("deploy/kubernetes").join(file)).unwrap();
    let members = read("members.yaml").matches("kind: StatefulSet").count();
    let budget = read("disruption-budget.yaml");
    assert!(budget.contains(&format!("\n  minAvailable: {}\n", members - 1)), "{budget}");
}

#[test]
fn the_client_of_the_image_has_room_for_a_large_result() {
    let Some(rows) = tests::containers::run_client(&["sql", "FROM generate_series(1, 100000)"])
    else {
        return;
    };
    assert_eq!(rows.lines().last(), Some("100000"));
}

#[test]
fn a_node_is_revived_although_other_containers_have_its_labels() {
    let Some(cluster) = Containers::up(3) else { return };
    cluster.run_once("node-2");
    let _other = cluster.other_checkout("node-2");
    kill(&cluster, "a node with namesakes is killed", &["node-2"]);
}

#[test]
fn compose_alone_makes_a_cluster_and_says_where_it_is() {
    let Some(cluster) = Containers::up(2) else { return };
    let said = cluster.greeting();
    let profile = path_text(&cluster.dir());
    assert!(
        said.contains(&format!("2 nodes; the profile for clients is {profile} (new)")),
        "{said}"
    );
    let key = |node: &str| std::fs::read(cluster.dir().join(node).join("node.key")).unwrap();
    let (keys, nodes) = (["node-1", "node-2"].map(key), cluster.states());
    assert!(nodes.values().all(|node| node.confined), "{nodes:?}");
    let authorities = cluster.read_file("node-1", "/etc/ssl/certs/ca-certificates.crt");
    assert!(authorities.contains("-----BEGIN CERTIFICATE-----"));
    during_upload(&cluster, &Coffee::new(Shape::MIDDLE), 1, |_| ());
    // The live page of each node is where members say that it is: at a port of this host.
    let members = cluster.json(&["nodes"])["members"].clone();
    for member in members.as_array().unwrap() {
        let addr = member["http_addr"].as_str().unwrap().parse().unwrap();
        let page = Http::at(addr).get("/");
        assert!(page.status == 200 && page.body.contains("<title>"), "{page:?}");
        assert_eq!(Http::at(addr).get("/api/v1/nodes").json()["answered_by"], member["id"]);
        // Docker forwards the PostgreSQL port from another address than loopback, and SCRAM is offered all the same.
        let (mut port, mut answer) =
            (TcpStream::connect(member["pg_addr"].as_str().unwrap()).unwrap(), [0; 22]);
        port.write_all(b"\0\0\0\x12\0\x03\0\0user\0ann\0\0").unwrap();
        port.read_exact(&mut answer).unwrap();
        assert!(answer.ends_with(b"SCRAM-SHA-256"), "{answer:?}");
    }
    // A second start changes no file, restarts no node and makes no token.
    let token = check_page(&cluster);
    cluster.start_all();
    assert_eq!(cluster.page().1, token);
    assert!(cluster.greeting().contains("there already"), "{}", cluster.greeting());
    assert_eq!((["node-1", "node-2"].map(key), cluster.states()), (keys, nodes));
    cluster.start_events();
    wait_for("a window of events", 60, || {
        let status = cluster.json(&["events", "status"]);
        status["events"]["counted"].as_u64().filter(|counted| *counted > 0)
    });
    cluster.down();
    assert_eq!(cluster.remains(), Vec::<String>::new());
}

#[test]
fn killed_containers_are_back_and_the_answers_are_right() {
    let Some(cluster) = Containers::up(5) else { return };
    let data = Coffee::new(Shape::MIDDLE);
    during_upload(&cluster, &data, 1, |job| {
        let roles = [cluster.coordinator(job), cluster.supervisor(SUPERVISOR)];
        let names = cluster.names();
        let worker = names.iter().find(|name| !roles.contains(name)).unwrap();
        kill(&cluster, "a worker is killed", &[worker]);
    });
    during_upload(&cluster, &data, 2, |job| {
        kill(&cluster, "a job's coordinator is killed", &[&cluster.coordinator(job)]);
    });
    during_upload(&cluster, &data, 3, |_| {
        kill(&cluster, "the supervisor is killed", &[&cluster.supervisor(SUPERVISOR)]);
    });
    during_upload(&cluster, &data, 4, |_| {
        kill(&cluster, "all but one are killed", &["node-1", "node-2", "node-4", "node-5"]);
    });
    // The operator removes the cluster: no node is brought back.
    cluster.down();
    assert_eq!(cluster.remains(), Vec::<String>::new());
}

#[test]
fn paused_cut_off_and_emptied_containers_are_whole_again() {
    let Some(cluster) = Containers::up(4) else { return };
    let data = Coffee::new(Shape::MIDDLE);
    during_upload(&cluster, &data, 1, |job| {
        let coordinator = cluster.coordinator(job);
        let hit = Hit::now(&cluster, "a node is paused");
        cluster.pause(&coordinator);
        // The pause is longer than the failure timeout: the node is killed and started.
        hit.await_back(&cluster, &[&coordinator]);
    });
    during_upload(&cluster, &data, 2, |_| {
        let cut = ["node-2", "node-3"];
        let before = Hit::now(&cluster, "two nodes are cut off");
        cut.iter().for_each(|name| cluster.disconnect(name));
        for name in cut {
            let left = cluster.await_event("left_alone", name);
            assert!(left["reason"].as_str().unwrap().contains("well"), "{left}");
        }
        let healed = Instant::now();
        // The engine gives out the lowest free address. In this order, each node gets the other's
        // old address.
        let mut turn = cut;
        turn.sort_by_key(|name| std::cmp::Reverse(before.address(name).to_owned()));
        turn.iter().for_each(|name| cluster.connect(name));
        cluster.await_whole();
        let whole = healed.elapsed().as_secs_f32();
        let moved = cut.map(|name| before.address(name) != cluster.state(name).address);
        println!(
            "two nodes are cut off: whole {whole:.2} s after that; other addresses: {moved:?}"
        );
        before.expect_others_untouched(&cluster, &[]);
    });
    // Data reaches the new addresses too: all copies get to their owners.
    cluster.await_moves();
    during_upload(&cluster, &data, 3, |_| {
        cluster.await_whole();
        cluster.stop("node-3");
        assert_eq!(cluster.state("node-3").exit_code, 0);
        let began = Instant::now();
        cluster.replace_disk("node-3");
        cluster.await_whole();
        let whole = began.elapsed();
        cluster.await_moves();
        println!(
            "a disk is replaced: whole {:.2} s after the start, all copies there after {:.2} s",
            whole.as_secs_f32(),
            began.elapsed().as_secs_f32()
        );
    });
    cluster.check_result(&data, &job_id(1), "node-3");
    // A node that the operator stopped is started only by the operator.
    assert!(
        cluster.events().iter().all(|seen| seen["event"] != "reviving" || seen["node"] != "node-3")
    );
}

#[test]
fn nodes_are_restarted_one_after_the_other_under_load() {
    let Some(cluster) = Containers::up(4) else { return };
    let data = Coffee::new(Shape::MIDDLE);
    let patience = cluster.state("node-1").stop_seconds;
    assert!(patience > Some(20), "less than a drain may take: {patience:?}");
    data.uploads_during(&cluster, Shape::SLOW / 3, || {
        for _ in 0..if long() { 5 } else { 1 } {
            for name in cluster.names() {
                let began = Instant::now();
                cluster.stop(&name);
                let stopped = began.elapsed();
                assert_eq!(cluster.state(&name).exit_code, 0, "handed over in time");
                cluster.start(&name);
                cluster.await_whole();
                let whole = began.elapsed();
                cluster.await_moves();
                println!(
                    "{name} is restarted: stopped after {:.2} s, whole after {:.2} s, all in place after {:.2} s",
                    stopped.as_secs_f32(),
                    whole.as_secs_f32(),
                    began.elapsed().as_secs_f32()
                );
            }
        }
    });
    assert!(
        cluster.events().iter().all(|seen| seen["event"] != "reviving"),
        "who was stopped stays down"
    );
}

#[test]
fn all_nodes_are_restarted_with_the_new_programs_under_load() {
    let Some((cluster, former)) = Containers::up_as_before(3) else { return };
    let _ = former.cortado(&[
        "sql",
        "CREATE STREAM usage (id text, time timestamp, units bigint, PRIMARY KEY (id))
           WITH (time = 'time', retention = '36500d');
         CREATE MATERIALIZED VIEW total AS SELECT count(*) AS events, sum(units) AS units FROM usage",
    ]);
    let token = former.cortado(&["init", "token", "shop", "--role", "admin"]);
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "application/json")];
    let nodes: Vec<_> = cluster.names().iter().map(|name| cluster.http_address(name)).collect();
    let sent = AtomicU64::new(0);
    // Like a sender of bills: it repeats each event at the next node until one has acknowledged it.
    let post = |over: &AtomicBool| {
        let (mut nodes, mut longest) = (nodes.iter().cycle(), Duration::ZERO);
        while !over.load(Ordering::Relaxed) {
            let (number, began) = (sent.load(Ordering::Relaxed) + 1, Instant::now());
            let event = json!({ "id": number.to_string(), "time": "2025-10-07T09:15:00Z", "units": number });
            wait_for("an event to be acknowledged", 180, || {
                let (http, path) = (Http::at(*nodes.next()?), "/api/v1/streams/usage/events");
                let answer = http.try_send("POST", path, &headers, event.to_string().as_bytes())?;
                (answer.status == 200).then_some(())
            });
            longest = longest.max(began.elapsed());
            sent.store(number, Ordering::Relaxed);
        }
        longest
    };
    let await_more = || {
        let wanted = sent.load(Ordering::Relaxed) + 50;
        wait_for("more events", 180, || (sent.load(Ordering::Relaxed) >= wanted).then_some(()));
    };
    cluster.check_out();
    let before = cluster.states();
    let ((), longest) = alongside(post, || {
        await_more();
        cluster.restart_all();
        await_more();
    });
    println!("all nodes are restarted: posts have paused for {:.2} s", longest.as_secs_f32());
    cluster.await_whole();
    for (name, state) in cluster.states() {
        assert!(state.confined && state.id != before[&name].id, "{name}: {state:?}");
    }
    let sent = sent.into_inner();
    let total = cluster.cortado(&["sql", "--format", "csv", "FROM total"]).run().ok().stdout;
    assert_eq!(total, format!("events,units\n{sent},{}\n", sent * (sent + 1) / 2));
    check_page(&cluster);
    kill(&cluster, "a node is killed after the restart", &["node-2"]);
}

#[test]
fn a_cluster_grows_and_shrinks_under_an_upload_and_a_stream() {
    let Some(cluster) = Containers::up_with_room(3, 7) else { return };
    let (data, first) = (Coffee::new(Shape::MIDDLE), cluster.states());
    let owners = || {
        let slots = cluster.json(&["ring"])["slots"].as_array().unwrap().clone();
        let owners = slots.iter().flat_map(|slot| slot["owners"].as_array().unwrap());
        owners.map(|name| name.as_str().unwrap().to_owned()).collect::<BTreeSet<_>>().len()
    };
    let _ = cluster.cortado(&["events", "start"]).run().ok();
    let publish = |over: &AtomicBool| {
        let mut sent = 0;
        while !over.load(Ordering::Relaxed) {
            let published =
                cluster.json(&["events", "publish", "--rate", "200", "--count", "1000"]);
            sent += published["events"].as_u64().unwrap();
        }
        sent
    };
    let ((), sent) = alongside(publish, || {
        during_upload(&cluster, &data, 1, |_| {
            cluster.resize(7);
            wait_for("the new nodes to own slots", 60, || (owners() == 7).then_some(()));
        });
        cluster.check_result(&data, &job_id(1), "node-7");
        during_upload(&cluster, &data, 2, |_| {
            for name in &cluster.names()[3..] {
                let _ = cluster.cortado(&["drain", name]).run().ok();
                wait_for("its end", 60, || (cluster.state(name).status == "exited").then_some(()));
            }
            cluster.resize(3);
        });
    });
    assert_eq!((owners(), cluster.states()), (3, first), "the first nodes were never restarted");
    cluster.check_result(&data, &job_id(1), "node-1");
    let _ = cluster.cortado(&["events", "stop"]).run().ok();
    let check = cluster.json(&["events", "check"]);
    assert!(sent > 0 && check["ok"] == true && check["received"] == sent, "{sent}: {check}");
}

#[test]
fn the_engine_is_gone_for_a_while_and_the_data_path_does_not_care() {
    let Some(mut cluster) = Containers::up_behind_proxy(3) else { return };
    without_engine(&mut cluster, Containers::close_engine, Containers::open_engine, 6);
}

#[test]
fn the_engine_hangs_for_a_while_and_the_data_path_does_not_care() {
    let Some(mut cluster) = Containers::up_behind_proxy(3) else { return };
    let (stall, wake) =
        (|c: &mut Containers| c.stall_engine(), |c: &mut Containers| c.wake_engine());
    without_engine(&mut cluster, stall, wake, 0);
}

/// Uploads while the engine is away, for at least so many seconds. A node that is killed meanwhile
/// stays down until the engine is back.
fn without_engine(
    cluster: &mut Containers,
    take: impl FnOnce(&mut Containers),
    give: impl FnOnce(&mut Containers),
    seconds: u64,
) {
    let data = Coffee::new(Shape::MIDDLE);
    let job = job_id(1);
    let run = data.start_upload(cluster, &job, "out");
    cluster.await_upload(&job, 30);
    take(cluster);
    let gone = Instant::now();
    let hit = Hit::now(cluster, "the engine is away, a node is killed");
    cluster.kill(&["node-1"]);
    run.wait().ok();
    data.check(cluster, &job, "out");
    let left = cluster.await_event("left_alone", "node-1");
    let reason = left["reason"].as_str();
    assert!(reason.is_some_and(|why| why.contains("nothing is known")), "{left}");
    let limit = Duration::from_secs(if long() { 30 } else { seconds });
    wait_for("the engine to have been away for long enough", 60, || {
        (gone.elapsed() >= limit).then_some(())
    });
    assert_eq!(cluster.state("node-1").status, "exited", "nobody could start it");
    let away = gone.elapsed().as_secs_f32();
    give(cluster);
    let back = Instant::now();
    hit.await_back(cluster, &["node-1"]);
    let healed = back.elapsed().as_secs_f32();
    println!("… {healed:.2} s after the engine was back, which was away for {away:.2} s");
    cluster.check_result(&data, &job, "node-1");
}
