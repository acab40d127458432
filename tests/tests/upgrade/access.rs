//! Profiles, certificates, tokens and revocations stay valid.

use serde_json::{Value, json};
use tests::cluster::{Cortado, Released, job_id, path_text};

use super::answers::{self, also_after_a_restart, assert_keeps};
use super::jobs::{assert_result, id_of, ids};

/// The token of this client.
pub(super) fn token(cluster: &Released, name: &str) -> String {
    let made = std::fs::read(cluster.path(&format!("tokens/{name}.json"))).unwrap();
    let made: Value = serde_json::from_slice(&made).unwrap();
    made["token"].as_str().unwrap().to_owned()
}

/// The value of the header `Authorization` with that token.
pub(super) fn bearer(cluster: &Released, name: &str) -> String {
    format!("Bearer {}", token(cluster, name))
}

/// Checks that the cluster has the release's tokens and revocations. `local up` may add the token of the page.
pub(super) fn assert_listed_tokens(cluster: &Released) {
    let mut listed = cluster.json(&["tokens"]);
    listed["tokens"].as_array_mut().unwrap().retain(|token| token["name"] != "local-page");
    assert_keeps("tokens", &answers::json(cluster, "tokens.json"), &listed, &[]);
}

/// The certificate of 6ca0030 names no role; that of 10ae1ea is an admin's.
pub(super) fn the_profile_has_all_rights(cluster: &Released) {
    cluster.start_all();
    let (old_job, new_job) = (id_of(cluster, "coffee"), job_id(1));
    let (plan, data) = (cluster.path("inputs/rides.toml"), cluster.path("inputs/rides"));
    let run = ["run", &path_text(&plan), "--data", &path_text(&data), "--job", &new_job];
    cluster
        .cortado(&run)
        .args(&["--out", &path_text(&cluster.path("out")), "--max-rejects", "100%"])
        .run()
        .ok();
    cluster.cortado(&["delete", &old_job]).run().ok();
    let [kept, revoked] = ["kept", "revoked"]
        .map(|name| cluster.json(&["init", "token", name, "--role", "admin"])["id"].clone());
    cluster.cortado(&["revoke", revoked.as_str().unwrap()]).run().ok();
    // The old authority signs a certificate with a role.
    let reader = cluster.path("reader");
    let init = ["init", "client", "reader", "--role", "reader", "--out", &path_text(&reader)];
    cluster.cortado(&init).run().ok();
    also_after_a_restart(cluster, || {
        let tokens = cluster.json(&["tokens"]);
        let ids: Vec<_> =
            tokens["tokens"].as_array().unwrap().iter().map(|token| &token["id"]).collect();
        assert!(ids.contains(&&kept) && !ids.contains(&&revoked), "{tokens}");
        cluster.cortado(&["status", &old_job]).run().exits(3, &["deleted"]);
        assert_eq!(cluster.status(&new_job)["state"], "done");
        Cortado::at(&reader, &["verify", &id_of(cluster, "rides")]).run().ok();
    });
}

pub(super) fn certificates_and_tokens_keep_their_roles_and_revocations(cluster: &Released) {
    cluster.start_all();
    also_after_a_restart(cluster, || {
        assert_listed_tokens(cluster);
        assert_certificates(cluster);
        for node in cluster.nodes() {
            assert_tokens(cluster, node.name().as_str());
        }
        assert_result(cluster, &id_of(cluster, "of-alice"), "of-alice");
    });
}

fn jobs_of_alice(cluster: &Released) -> Value {
    json!([id_of(cluster, "of-alice"), id_of(cluster, "over-http")])
}

fn assert_certificates(cluster: &Released) {
    let ask = |name: &str, arguments: &[&str]| {
        Cortado::at(&cluster.path(&format!("profiles/{name}")), arguments).run()
    };
    let (coffee, upload) = (id_of(cluster, "coffee"), id_of(cluster, "orders-upload"));
    ask("adam", &["tokens"]).ok();
    assert_eq!(ids(&ask("alice", &["jobs", "--json"]).ok().json()), jobs_of_alice(cluster));
    ask("alice", &["tokens"]).exits(2, &["admin"]);
    ask("rita", &["verify", &coffee]).ok();
    ask("rita", &["cancel", &upload]).exits(2, &["reader"]);
    for node in cluster.nodes() {
        let refused = ask("mallory", &["jobs", "--connect", &node.client_addr().to_string()]);
        assert!(refused.code != Some(0) && refused.stderr.contains("was revoked"), "{refused:?}");
    }
}

fn assert_tokens(cluster: &Released, node: &str) {
    let ask = |name: &str, method: &str, path: &str| {
        let headers = [("Authorization", &*bearer(cluster, name))];
        cluster.http(node).send(method, &format!("/api/v1/{path}"), &headers, b"")
    };
    let coffee = format!("jobs/{}", id_of(cluster, "coffee"));
    assert_eq!(ask("adam", "GET", &coffee).json()["state"], "done");
    assert_eq!(ids(&ask("alice", "GET", "jobs").json()), jobs_of_alice(cluster));
    assert_eq!(ask("rita", "GET", &coffee).json()["state"], "done");
    assert_eq!(ask("rita", "DELETE", &coffee).status, 403);
    assert_eq!(ask("mallory", "DELETE", &coffee).status, 401);
}
