//! Rows of a stream that go to a webhook, too.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_transport::{Authority, Party};
use data_encoding::BASE64;
use ring::hmac;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use tests::cluster::{
    Cluster, Cortado, Webhook, WebhookRequest, path_text, short_windows, wait_for,
};
use tests::packages::Python;

const OUTPUT: &str = "analytics.window";

fn start(cluster: &Cluster, webhook: &Webhook) -> String {
    let plan = format!(
        "{}\n[[webhooks]]\noutput = '{OUTPUT}'\nwebhook = '{}'\nretry = 'fixed'\nfirst = '100ms'\n\
         attempts = 3\n",
        short_windows(),
        webhook.url()
    );
    cluster.start_stream(&plan)
}

/// Each row reaches the webhook or is a dead letter, while it refuses rows and while the coordinator is
/// killed; equal rows have equal keys; and a dead letter's row is sent again when it is wanted.
#[test]
fn each_row_reaches_its_webhook_or_is_a_dead_letter() {
    let (cluster, webhook) = (Cluster::up(3), Webhook::start());
    let job = start(&cluster, &webhook);
    webhook.refuse(true);
    cluster.publish_plain("first", 0, 2);
    let letters = |least: usize| {
        wait_for("dead letters of rows", 30, || {
            let letters = cluster.rows("deadletter.processing");
            (letters.len() >= least).then_some(letters)
        })
    };
    let refused = letters(4);
    assert_eq!((&refused[0]["attempts"], &refused[0]["output"]), (&json!(3), &json!(OUTPUT)));
    assert!(refused[0]["reason"].as_str().unwrap().contains("503"), "{}", refused[0]);
    let status = cluster.json(&["events", "status"]);
    assert_eq!(status["webhooks"][0]["failed"], 4, "{status}");
    assert_eq!(webhook.taken().len(), 0);
    let shown = cluster.cortado(&["events", "status"]).run().ok().stdout;
    assert!(shown.contains("0 rows delivered, 4 failed"), "{shown}");
    let id = refused[0]["dead_id"].as_str().unwrap();
    let shown = cluster.cortado(&["events", "dead", "show", id]).run().ok().stdout;
    let row: Value = serde_json::from_str(&shown).unwrap();
    assert!(row["window_start"].is_string(), "{row}");

    webhook.refuse(false);
    assert_eq!(cluster.json(&["events", "dead", "replay"])["rows"], 4);
    wait_for("what was refused to be delivered", 20, || (webhook.taken().len() == 4).then_some(()));

    // The next coordinator continues at the position that the last one wrote down.
    cluster.publish_plain("second", 10, 4);
    let coordinator = cluster.coordinator(&job);
    wait_for("some rows to be delivered", 20, || (webhook.taken().len() > 4).then_some(()));
    cluster.kill_together(&[&coordinator]);
    cluster.publish_plain("third", 20, 4);
    cluster.cortado(&["events", "stop"]).run().ok();
    wait_for("the stream to end", 40, || {
        let status = cluster.cortado(&["events", "status", "--json"]).run();
        (status.code == Some(0)).then(|| status.json()).filter(|status| status["ended"] == true)
    });
    let mut taken: BTreeMap<String, Value> = BTreeMap::new();
    for (key, row) in webhook.taken() {
        let before = taken.insert(key, row.clone());
        assert!(before.is_none_or(|before| before == row), "{row}");
    }
    let status = cluster.json(&["events", "status"]);
    let published = cluster.rows(OUTPUT);
    let keys = published.iter().map(|row| {
        let row = row.as_object().unwrap().iter().filter(|(name, _)| *name != "cursor");
        let row: Value = row.map(|(name, value)| (name.clone(), value.clone())).collect();
        let key = cortado_stream::key_of(OUTPUT, &row.to_string()).unwrap();
        let key = format!("{}/{key}", status["job"].as_str().unwrap());
        assert_eq!(taken.get(&key), Some(&row), "{key}");
        key
    });
    assert_eq!(keys.collect::<BTreeSet<_>>().len(), taken.len());
    assert!(published.len() >= 20, "{}", published.len());
    cluster.cortado(&["events", "check"]).run().ok();
}

/// Makes an authority, and writes its certificate into a file.
fn authority(cluster: &Cluster, file: &str) -> Authority {
    let authority = Authority::generate("hooks", Party::Peer).unwrap();
    std::fs::write(cluster.path(file), authority.certificate_pem()).unwrap();
    authority
}

/// Starts the nodes again, on a system whose authorities are in this file.
fn restart_with_system_authorities(cluster: &Cluster, file: &str) {
    cluster.local("down").run().ok();
    cluster.local("up").env("SSL_CERT_FILE", cluster.path(file)).run().ok();
}

#[test]
fn over_tls_the_authorities_of_the_configuration_replace_those_of_the_system() {
    let cluster = Cluster::up(3);
    let [known, unknown] = ["known.pem", "system.pem"].map(|file| authority(&cluster, file));
    let ca = path_text(&cluster.path("known.pem"));
    for node in ["node-1", "node-2", "node-3"] {
        cluster.configure(node, &format!("webhook_ca = '{ca}'"));
    }
    restart_with_system_authorities(&cluster, "system.pem");
    only_servers_of_the_known_authority_get_rows(&cluster, &known, &unknown);
}

#[test]
fn over_tls_the_authorities_of_the_system_are_read_at_the_first_request() {
    let cluster = Cluster::up(1);
    restart_with_system_authorities(&cluster, "system.pem");
    let [known, unknown] = ["system.pem", "unknown.pem"].map(|file| authority(&cluster, file));
    only_servers_of_the_known_authority_get_rows(&cluster, &known, &unknown);
}

/// Sends rows to a server of each authority. For the unknown one, the reason is reported.
fn only_servers_of_the_known_authority_get_rows(
    cluster: &Cluster,
    known: &Authority,
    unknown: &Authority,
) {
    let [trusted, other] = [known, unknown].map(|authority| {
        let addresses = [[127, 0, 0, 1].into()];
        let issued = authority.issue_node("hook".parse().unwrap(), &[], &addresses).unwrap();
        let chain = CertificateDer::from_pem_slice(issued.certificate_pem.as_bytes()).unwrap();
        let key = PrivateKeyDer::from_pem_slice(issued.key_pem.as_bytes()).unwrap();
        let provider = std::sync::Arc::new(cortado_transport::crypto_provider());
        let config = rustls::ServerConfig::builder_with_provider(provider);
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        Webhook::over_tls(config.with_single_cert(vec![chain], key).unwrap())
    });
    let hook = |output: &str, webhook: &Webhook| {
        let url = webhook.url();
        assert!(url.starts_with("https://"));
        format!(
            "\n[[webhooks]]\noutput = '{output}'\nwebhook = '{url}'\nretry = 'fixed'\nfirst = '100ms'\n\
             attempts = 2\n"
        )
    };
    let hooks = hook(OUTPUT, &trusted) + &hook("metrics.daily", &other);
    cluster.start_stream(&format!("{}{hooks}", short_windows()));
    cluster.publish_plain("first", 0, 2);
    let letters = wait_for("what the other server did not get", 30, || {
        let letters = cluster.rows("deadletter.processing");
        (!letters.is_empty()).then_some(letters)
    });
    let reason = letters[0]["reason"].as_str().unwrap();
    assert!(reason.contains("certificate") && reason.contains("UnknownIssuer"), "{reason}");
    assert!(letters.iter().all(|letter| letter["output"] == "metrics.daily"), "{letters:?}");
    wait_for("rows", 20, || (trusted.taken().len() >= 4).then_some(()));
    assert_eq!(other.taken().len(), 0);
}

/// Writes a plan with one window, and a webhook with further keys.
fn plan_with(cluster: &Cluster, url: &str, keys: &str) -> String {
    let plan = format!(
        "name = 'x'\n[stream]\nid = 'id'\ntime = 'time'\n[[windows]]\noutput = 'w'\nevery = '1s'\n\
         group_by = ['type']\n[[rollups]]\noutput = 'r'\nevery = '1d'\nper = ['webhook']\nby = 'type'\n\
         [[webhooks]]\noutput = 'r'\nwebhook = '{url}'\nfirst = '10ms'\n{keys}\n"
    );
    std::fs::write(cluster.path("hook.toml"), plan).unwrap();
    path_text(&cluster.path("hook.toml"))
}

fn publish_one(cluster: &Cluster, id: &str) {
    let event = json!({ "id": id, "time": "2026-01-01T00:00:00Z", "type": "call", "webhook": id });
    cluster.publish_lines(id, &[event.to_string()]);
}

/// The receiver is the reference library of Standard Webhooks.
#[test]
fn requests_are_signed_and_have_the_plans_headers_and_wait_as_long_as_the_receiver_asks() {
    const SECRET: &str = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYX";
    let (cluster, webhook) = (Cluster::up(1), Webhook::start());
    let keys = format!("secret = '{SECRET}'\nheaders = {{ Authorization = 'Bearer hush' }}");
    cluster.cortado(&["events", "start", &plan_with(&cluster, &webhook.url(), &keys)]).run().ok();
    webhook.refuse_with(Some("429 Too Many Requests\r\nretry-after: 2"));
    publish_one(&cluster, "a");
    wait_for("the first attempt", 30, || webhook.requests().pop());
    webhook.refuse(false);
    wait_for("the second attempt", 30, || webhook.taken().pop());
    let [first, second] = webhook.requests().try_into().unwrap();
    assert!(second.at - first.at >= Duration::from_secs(2));
    assert_eq!(first.headers["webhook-id"], second.headers["webhook-id"]);
    assert_eq!(second.headers["authorization"], "Bearer hush");

    webhook.refuse_with(Some("410 Gone"));
    publish_one(&cluster, "b");
    let letter = wait_for("a dead letter", 30, || cluster.rows("deadletter.processing").pop());
    assert_eq!((&letter["attempts"], webhook.requests().len()), (&json!(1), 3), "{letter}");

    let Some(python) = Python::with(&["standardwebhooks==1.4.2"]) else { return };
    let given = json!([SECRET, second.body, second.headers]).to_string();
    let script = format!(
        "import json, standardwebhooks\nsecret, body, headers = json.loads({given:?})\n\
         print(standardwebhooks.Webhook(secret).verify(body, headers)['webhook'])"
    );
    assert_eq!(python.run(&script).trim(), "a");
}

/// Whether a request has the signature that a secret gives.
fn is_signed_by(request: &WebhookRequest, secret: &str) -> bool {
    let key = BASE64.decode(secret.strip_prefix("whsec_").unwrap().as_bytes()).unwrap();
    let WebhookRequest { headers, body, .. } = request;
    let signed = format!("{}.{}.{body}", headers["webhook-id"], headers["webhook-timestamp"]);
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), signed.as_bytes());
    let expected = format!("v1,{}", BASE64.encode(tag.as_ref()));
    headers["webhook-signature"].split(' ').any(|signature| signature == expected)
}

#[test]
fn a_webhook_that_names_no_secret_and_no_attempts_is_signed_and_gives_no_row_up() {
    let (cluster, webhook, other) = (Cluster::up(1), Webhook::start(), Webhook::start());
    let sql = |text: &str| cluster.cortado(&["sql", text]).run().ok();
    let view = |name: &str, url: String| {
        format!(
            "CREATE MATERIALIZED VIEW {name} WITH (webhook = '{url}', first = '10ms', longest = '20ms') AS
             SELECT id, count(*) AS n FROM events GROUP BY ALL"
        )
    };
    let insert = |id: u32| sql(&format!("INSERT INTO events VALUES ('{id}', '2025-10-07')"));
    sql("CREATE STREAM events (id text PRIMARY KEY, time timestamp) WITH (time = 'time')");
    sql(&format!("{}; {}", view("calls", webhook.url()), view("others", other.url())));
    webhook.refuse(true);
    insert(1);
    wait_for("more attempts than can be named", 60, || {
        (webhook.requests().len() > 100).then_some(())
    });
    webhook.refuse(false);
    wait_for("the row", 30, || webhook.taken().pop());
    assert_eq!(cluster.rows("deadletter.processing").len(), 0);

    let secret_of = |name: &str| cluster.json(&["events", "secret", name])["secret"].take();
    let [secret, others] = ["calls", "others"].map(secret_of);
    let [secret, others] = [&secret, &others].map(|secret| secret.as_str().unwrap());
    assert!(is_signed_by(&other.requests()[0], others) && others != secret);
    for (name, role) in [("rita", "reader"), ("eve", "client")] {
        let said = Cortado::at(&cluster.profile(name, role), &["events", "secret", "calls"]).run();
        assert!(said.code != Some(0) && !said.stdout.contains("whsec_"), "{role}");
    }
    assert!(!sql("SHOW CREATE VIEW calls").stdout.contains("whsec_"));

    sql("ALTER MATERIALIZED VIEW calls RENAME TO renamed");
    cluster.local("down").run().ok();
    cluster.local("up").run().ok();
    insert(2);
    wait_for("a row after the restart", 60, || {
        webhook.taken().into_iter().find(|(_, row)| row["id"] == "2")
    });
    assert_eq!(secret_of("renamed"), secret);
    assert!(webhook.requests().iter().all(|request| is_signed_by(request, secret)));
}

#[test]
fn readers_see_neither_the_path_nor_the_secrets_of_a_webhook() {
    let (cluster, webhook) = (Cluster::up(1), Webhook::start());
    let url = format!("{}/hush?hush", webhook.url());
    let plan = plan_with(&cluster, &url, "attempts = 1\nheaders = { X-Key = 'hush' } # hush");
    cluster.cortado(&["events", "start", &plan]).run().ok();
    webhook.refuse(true);
    publish_one(&cluster, "a");
    wait_for("a dead letter", 30, || cluster.rows("deadletter.processing").pop());
    let reader = cluster.profile("rita", "reader");
    let audit = path_text(&cluster.path("audit.sqlite"));
    for command in [
        &["events", "status", "--json"][..],
        &["events", "tail", "deadletter.processing", "--no-follow"],
        &["events", "dead", "--json"],
        &["events", "audit", "--out", &audit],
    ] {
        let said = Cortado::at(&reader, command).run().ok();
        assert!(!said.stdout.contains("hush") && !said.stdout.is_empty(), "{}", said.stdout);
    }
    assert!(!String::from_utf8_lossy(&std::fs::read(audit).unwrap()).contains("hush"));
}

#[test]
fn a_clients_webhook_reaches_a_private_address_only_if_the_operator_lists_it() {
    let (cluster, webhook) = (Cluster::up(1), Webhook::start());
    let client = cluster.profile("eve", "client");
    let start = |url: &str, name: &str| {
        let plan = plan_with(&cluster, url, "attempts = 1");
        Cortado::at(&client, &["events", "start", &plan, "--stream", name]).run()
    };
    start(&webhook.url(), "plain").exits(2, &["private", "webhook_allow"]);
    // Only the resolver says that this is the same address.
    start(&webhook.url().replace("127.0.0.1", "2130706433"), "events").ok();
    let event = r#"{"id":"a","time":"2026-01-01T00:00:00Z","type":"call"}"#;
    std::fs::write(cluster.path("one.ndjson"), event).unwrap();
    let publish = ["events", "publish", "--from", &path_text(&cluster.path("one.ndjson"))];
    Cortado::at(&client, &publish).run().ok();
    let letter = wait_for("a dead letter", 30, || {
        let tail = ["events", "tail", "deadletter.processing", "--no-follow"];
        Cortado::at(&client, &tail).run().ok().json_lines().pop()
    });
    assert!(letter["reason"].as_str().unwrap().contains("webhook_allow"), "{letter}");
    assert_eq!(webhook.requests().len(), 0);

    cluster.restart_with("node-1", "webhook_allow = ['127.0.0.1/32']");
    start(&webhook.url(), "listed").ok();
    Cortado::at(&client, &publish).args(&["--stream", "listed"]).run().ok();
    wait_for("the row", 30, || webhook.taken().pop());
    // The list binds admins, too.
    let plan = plan_with(&cluster, &webhook.url().replace("127.0.0.1", "127.0.0.2"), "");
    cluster
        .cortado(&["events", "start", &plan, "--stream", "own"])
        .run()
        .exits(2, &["webhook_allow"]);
}
