//! Rows of a stream that go to a webhook, too.
#![expect(clippy::unwrap_used, reason = "helpers of tests may panic")]

use std::collections::{BTreeMap, BTreeSet};

use cortado_transport::{Authority, Party};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use tests::cluster::{Cluster, Webhook, path_text, short_windows, wait_for};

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
    let published = cluster.rows(OUTPUT);
    let keys = published.iter().map(|row| {
        let row = row.as_object().unwrap().iter().filter(|(name, _)| *name != "cursor");
        let row: Value = row.map(|(name, value)| (name.clone(), value.clone())).collect();
        let key = cortado_stream::key_of(OUTPUT, &row.to_string()).unwrap();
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
        let provider = std::sync::Arc::new(rustls::crypto::ring::default_provider());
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
