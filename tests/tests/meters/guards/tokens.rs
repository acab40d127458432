//! Tokens that expire.

use tests::cluster::{Postgres, wait_for};

use super::{Team, prompt};

#[test]
fn an_expired_token_opens_no_door_also_after_a_restart() {
    let mut team = Team::up();
    let make = |arguments: &[&str]| {
        team.meter.cluster.cortado(&["init", "token", "--json"]).args(arguments).run().ok().json()
    };
    let lasting = make(&["ann", "--role", "client", "--expires", "90d"]);
    let [reader, publisher] = [
        make(&["rita", "--role", "reader", "--expires", "5s"]),
        make(&["shop", "--role", "publisher", "--stream", "usage", "--expires", "5s"]),
    ]
    .map(|made| made["token"].as_str().unwrap().to_owned());
    let mut rita = team.log_in("rita", &reader);
    team.meter.token = format!("Bearer {publisher}");
    let events = [prompt(1, "11-30T21:05", "acme", 5)];
    assert_eq!(team.meter.try_post(&events).status, 200);

    // The node ends the open connection.
    rita.skip_to(b'E');
    wait_for("the expiry", 30, || (team.meter.try_post(&events).status == 401).then_some(()));
    let cluster = &team.meter.cluster;
    cluster.kill("node-1");
    cluster.start("node-1");
    assert_eq!(
        team.log_in("ann", lasting["token"].as_str().unwrap()).query("SELECT 1").rows,
        ["1"]
    );
    assert!(team.meter.try_post(&events).json_error().contains("has expired"));
    let refusal = Postgres::log_in(cluster.nodes()[0].pg_addr().unwrap(), "rita", &reader).err();
    assert_eq!(refusal.as_deref(), Some("28P01"));

    let listed = cluster.cortado(&["tokens", "--json"]).run().ok().json()["tokens"].take();
    let ann = listed.as_array().unwrap().iter().find(|token| token["name"] == "ann").unwrap();
    let [made, expires] = ["made_ms", "expires_ms"].map(|field| ann[field].as_u64().unwrap());
    assert_eq!(
        ((expires - made).div_ceil(3_600_000), &ann["expires_ms"]),
        (90 * 24, &lasting["expires_ms"])
    );
    let shown = cluster.cortado(&["tokens"]).run().ok().stdout;
    assert_eq!(["expired", "never"].map(|word| shown.matches(word).count()), [2, 1], "{shown}");
}
