//! The routes of OpenMeter, Lago and Stripe. `tests/clients/sdks/` sends to them with the products' own packages.

use serde_json::{Value, json};
use tests::cluster::{Answer, Cluster, wait_for};

use super::meter::Meter;
use super::strict::counts;

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [
        cloud_events_count_once_in_every_mode,
        openmeter_reads_encoded_data_and_takes_the_zero_time_for_none,
        lago_gets_its_events_back_and_its_own_refusals,
        both_versions_of_stripe_give_one_event,
        a_key_of_stripe_counts_once_for_each_account,
        a_refused_batch_counts_its_valid_events_and_keeps_the_others,
        a_timestamp_that_no_column_reads_is_the_time_of_its_event,
        only_the_token_of_a_publisher_for_one_stream_is_taken
    ]
);

const EVENTS: &str = "/api/v1/events";
const BATCH: &str = "/api/v1/events/batch";
const V1: &str = "/v1/billing/meter_events";
const V2: &str = "/v2/billing/meter_events";
const JSON: (&str, &str) = ("Content-Type", "application/json");
const FORM: (&str, &str) = ("Content-Type", "application/x-www-form-urlencoded");

/// A stream `usage`, and a client that asks the nodes in turn.
struct Product {
    meter: Meter,
    token: String,
    requests: std::cell::Cell<usize>,
}

impl Product {
    fn on(cluster: Cluster, definition: &str) -> Self {
        let meter = Meter::on(cluster, &[&format!("CREATE STREAM usage {definition}")]);
        Self { token: publisher(&meter, &["usage"]), meter, requests: 0.into() }
    }

    fn post(&self, path: &str, headers: &[(&str, &str)], body: impl ToString) -> Answer {
        let node = self.requests.replace(self.requests.get() + 1) % 3 + 1;
        let headers = [&[("Authorization", &*self.token)], headers].concat();
        self.meter.cluster.http(&format!("node-{node}")).send(
            "POST",
            path,
            &headers,
            body.to_string().as_bytes(),
        )
    }
}

/// A publisher's token that all nodes know, as a header.
fn publisher(meter: &Meter, streams: &[&str]) -> String {
    let make = meter.cluster.cortado(&["init", "token", "app", "--role", "publisher"]);
    let made = streams.iter().fold(make, |make, name| make.args(&["--stream", name]));
    let token = format!("Bearer {}", made.run().ok().stdout.trim());
    for node in meter.cluster.nodes() {
        let http = meter.cluster.http(node.name().as_str());
        wait_for("the token", 30, || {
            http.try_get("/version", &[("Authorization", &token)])
                .filter(|answer| answer.status != 401)
        });
    }
    token
}

fn refusal(answer: &Answer, status: u16) -> Value {
    assert_eq!(answer.status, status, "{}", answer.body);
    serde_json::from_str(&answer.body).unwrap()
}

fn with(mut event: Value, key: &str, value: Value) -> Value {
    event[key] = value;
    event
}

fn cloud_events_count_once_in_every_mode(cluster: Cluster) {
    let product = Product::on(
        cluster,
        "(source text, id text, time timestamp DEFAULT now(), n numeric AS (data.n), PRIMARY KEY (source, id))
         WITH (events_at = 'data', idle = '1s')",
    );
    let event = |id: &str| json!({ "specversion": "1.0", "id": id, "source": "api", "type": "call", "subject": "acme", "data": { "n": 1 } });
    let digits = format!("{:#}", event("e")).replace(": 1\n", ": 0.10000000000000000000001\n");
    let binary = [
        JSON,
        ("ce-specversion", "1.0"),
        ("ce-id", "f"),
        ("ce-source", "api"),
        ("ce-type", "call"),
        ("ce-subject", "acme"),
    ];
    for _ in 0..2 {
        for (headers, body) in [
            (&[("Content-Type", "application/cloudevents+json")][..], event("a").to_string()),
            (
                &[("Content-Type", "application/cloudevents-batch+json")],
                json!([event("b"), event("c")]).to_string(),
            ),
            (&[JSON], with(event("d"), "event", json!({})).to_string()),
            (&[JSON], digits.clone()),
            (&binary, r#"{"n":1}"#.to_owned()),
            (&[JSON], "[]".to_owned()),
        ] {
            let answer = product.post(EVENTS, headers, body);
            assert_eq!((answer.status, &*answer.body), (204, ""));
        }
    }
    for (wrong, why) in [
        (with(event("y"), "data", json!({ "n": "many" })), "(at /data/n)"),
        (with(event("y"), "time", json!("2999-01-01T00:00:00Z")), "future"),
        (with(event("y"), "subject", json!(null)), "'subject' is missing"),
        (with(event("y"), "specversion", json!("0.3")), "CloudEvents 1.0"),
        (with(event("y"), "note", json!("x".repeat(70_000))), "at most"),
        (json!(7), "not a JSON object"),
    ] {
        let answer = product.post(EVENTS, &[JSON], json!([event("x"), wrong]));
        let said = refusal(&answer, 400);
        assert_eq!(
            (answer.header("content-type"), &said["status"], &said["title"]),
            (Some("application/problem+json"), &json!(400), &json!("Bad Request"))
        );
        let detail = said["detail"].as_str().unwrap();
        assert!(
            detail.starts_with("event 2 of 2 is not valid") && detail.contains(why),
            "{detail}"
        );
    }
    refusal(&product.post(EVENTS, &[JSON], format!("[{},", event("x"))), 400);
    assert_eq!(product.meter.csv("SELECT sum(n) FROM usage"), ["6.10000000000000000000001"]);
    assert_eq!(counts(&product.meter), [24, 7, 6]);
}

fn openmeter_reads_encoded_data_and_takes_the_zero_time_for_none(cluster: Cluster) {
    let product = Product::on(
        cluster,
        "(id text PRIMARY KEY, time timestamp DEFAULT now(), n bigint AS (data.n))",
    );
    let event = json!({ "id": "a", "source": "api", "type": "call", "subject": "acme", "time": "0001-01-01T00:00:00Z" });
    let encoded = |data: &str| {
        with(event.clone(), "data_base64", data_encoding::BASE64.encode(data.as_bytes()).into())
    };
    for wrong in [encoded("seven"), with(encoded("{}"), "data", json!({}))] {
        let said = refusal(&product.post(EVENTS, &[JSON], wrong), 400);
        assert!(said["detail"].as_str().unwrap().contains("(at /data_base64)"), "{said}");
    }
    assert_eq!(product.post(EVENTS, &[JSON], encoded("{\r\n  \"n\": 7\r\n}\n")).status, 204);
    assert_eq!(product.meter.csv("SELECT n FROM usage WHERE time > '2025-01-01'"), ["7"]);
}

fn lago_gets_its_events_back_and_its_own_refusals(cluster: Cluster) {
    let product = Product::on(
        cluster,
        "(transaction_id text PRIMARY KEY, timestamp timestamp FORMAT 'unix' DEFAULT now(), gb bigint AS (properties.gb)) WITH (idle = '1s')",
    );
    let event = |id: &str| json!({ "transaction_id": id, "external_subscription_id": "sub", "code": "storage", "properties": { "gb": 2 } });
    let one = |event: Value| product.post(EVENTS, &[JSON], json!({ "event": event }));
    let batch = |events: &[Value]| product.post(BATCH, &[JSON], json!({ "events": events }));
    let dated = with(event("a"), "timestamp", json!("1714896000.123"));
    let said = one(dated.clone()).json()["event"].take();
    assert_eq!(
        ["transaction_id", "external_subscription_id", "code", "timestamp", "properties"]
            .map(|key| &said[key]),
        [
            &json!("a"),
            &json!("sub"),
            &json!("storage"),
            &json!("2024-05-05T08:00:00.123Z"),
            &json!({ "gb": 2 })
        ]
    );
    let arrival = one(event("b")).json()["event"]["timestamp"].take();
    // One client sends null where another one leaves a field out.
    let again = batch(&[
        dated,
        with(event("b"), "timestamp", json!(null)),
        with(event("c"), "timestamp", json!(1_714_896_001)),
    ])
    .json();
    assert_eq!(
        [&again["events"][0]["lago_id"], &again["events"][2]["timestamp"]],
        [&said["lago_id"], &json!("2024-05-05T08:00:01Z")]
    );
    let at = |time: &str| {
        product.meter.csv(&format!("SELECT transaction_id FROM usage WHERE timestamp = '{time}'"))
    };
    assert_eq!([at("2024-05-05T08:00:00.123Z"), at(arrival.as_str().unwrap())], [["a"], ["b"]]);

    for (field, value) in [
        ("code", json!("")),
        ("timestamp", json!("soon")),
        ("timestamp", json!(1_714_896_000_123_u64)),
        ("properties", json!([])),
        ("properties", json!({ "gb": 0.5 })),
    ] {
        let wrong = with(event("y"), field, value);
        let said = refusal(&one(wrong.clone()), 422);
        assert_eq!([&said["status"], &said["code"]], [&json!(422), &json!("validation_errors")]);
        assert!(said["error_details"][field][0].is_string(), "{said}");
        assert_eq!(
            refusal(&batch(&[event("x"), wrong]), 422)["error_details"],
            json!({ "1": said["error_details"] })
        );
    }
    assert_eq!(refusal(&product.post(BATCH, &[JSON], json!({ "events": 7 })), 400)["status"], 400);
    refusal(&batch(&vec![json!({}); 10_001]), 413);
    assert_eq!(counts(&product.meter), [20, 4, 10]);
}

fn both_versions_of_stripe_give_one_event(cluster: Cluster) {
    let product = Product::on(
        cluster,
        "(identifier text PRIMARY KEY, timestamp timestamp DEFAULT now(), customer text AS (payload.customer),
          value bigint AS (payload.value)) WITH (idle = '1s')",
    );
    let form = "event_name=tokens&payload%5Bcustomer%5D=caf%C3%A9+%26+co&payload[value]=25";
    let event =
        json!({ "event_name": "tokens", "payload": { "value": "25", "customer": "café & co" } });
    let mut said = product
        .post(V1, &[FORM], format!("{form}&identifier=a&timestamp=1714896000&expand[0]=x"))
        .json();
    assert!(said["created"].take().as_i64().unwrap() > 1_714_896_000);
    let expected = json!({
        "object": "billing.meter_event", "identifier": "a", "event_name": "tokens", "payload": event["payload"],
        "timestamp": 1_714_896_000, "created": null, "livemode": true,
    });
    assert_eq!(said, expected);
    let dated = with(
        with(event.clone(), "identifier", json!("a")),
        "timestamp",
        json!("2024-05-05T10:00:00+02:00"),
    );
    let said = product.post(V2, &[JSON], dated).json();
    assert_eq!(
        [&said["object"], &said["timestamp"]],
        ["v2.billing.meter_event", "2024-05-05T08:00:00Z"]
    );

    for (path, media, body) in [(V1, FORM, form.to_owned()), (V2, JSON, event.to_string())] {
        let id = |more: &[_]| {
            product.post(path, &[&[media], more].concat(), &body).json()["identifier"].take()
        };
        let (key, other) = (format!("{path} café 08:00"), format!("{path} cafè 08:00"));
        let ids = [&key, &key, &other].map(|key| id(&[("Idempotency-Key", key)]));
        assert!(ids[0].is_string() && ids[0] == ids[1] && ids[0] != ids[2], "{ids:?}");
        assert_ne!(id(&[]), id(&[]));
    }
    for (wrong, param) in [
        ("event_name=tokens&payload[value]=many", json!("payload[value]")),
        ("event_name=tokens&payload[value][a]=1", json!("payload")),
        ("event_name=tokens&payload=1", json!("payload")),
        ("event_name=tokens", json!("payload")),
        ("payload[value]=1", json!("event_name")),
        ("event_name=tokens&payload[value]=1&identifier=", json!("identifier")),
        ("event_name=tokens&payload[value]=1&timestamp=soon", json!("timestamp")),
        ("event_name=tokens&payload[value]=1&value=1", json!("value")),
        ("event_name=tokens&payload[value]=1&payload[value]=2", json!(null)),
        ("event_name=tokens&payload[value]=1&identifier=%FF", json!(null)),
    ] {
        let said = refusal(&product.post(V1, &[FORM], wrong), 400)["error"].take();
        assert_eq!(
            [&said["type"], &said["param"]],
            [&json!("invalid_request_error"), &param],
            "{wrong}"
        );
    }
    assert!(refusal(&product.post(V2, &[JSON], "{"), 400)["error"]["message"].is_string());
    assert_eq!(
        product.meter.csv("SELECT customer, sum(value) FROM usage GROUP BY ALL"),
        ["café & co,225"]
    );
    assert_eq!(counts(&product.meter), [22, 9, 10]);
    let ended = product.post(V1, &[FORM], form);
    assert_eq!((ended.status, ended.header("stripe-should-retry")), (409, Some("false")));
}

fn a_timestamp_that_no_column_reads_is_the_time_of_its_event(cluster: Cluster) {
    let product =
        Product::on(cluster, "(identifier text PRIMARY KEY, time timestamp DEFAULT now())");
    let form = "event_name=x&payload[value]=1&identifier=a&timestamp=1714896000";
    assert_eq!(product.post(V1, &[FORM], form).status, 200);
    assert_eq!(product.meter.csv("SELECT time FROM usage"), ["2024-05-05 08:00:00+00"]);
}

fn only_the_token_of_a_publisher_for_one_stream_is_taken(cluster: Cluster) {
    let product =
        Product::on(cluster, "(identifier text PRIMARY KEY, timestamp timestamp DEFAULT now())");
    let (meter, form) = (&product.meter, b"event_name=tokens&payload[value]=1");
    let send = |path, token: &str| {
        let headers = Vec::from_iter((!token.is_empty()).then_some(("Authorization", token)));
        meter.cluster.http("node-1").send("POST", path, &headers, form)
    };
    for (token, status, why) in [
        ("", 401, "token"),
        ("Bearer sk_test_1", 401, "no token of this cluster"),
        (&meter.token, 403, "exactly one"),
        (&publisher(meter, &["usage", "other"]), 403, "exactly one"),
        (&publisher(meter, &["other"]), 404, "no stream 'other'"),
    ] {
        for (path, pointer) in [
            (EVENTS, "/detail"),
            (EVENTS, "/error"),
            (BATCH, "/error"),
            (V1, "/error/message"),
            (V2, "/error/message"),
        ] {
            let said = refusal(&send(path, token), status);
            assert!(
                said.pointer(pointer)
                    .and_then(Value::as_str)
                    .is_some_and(|said| said.contains(why)),
                "{path}: {said}"
            );
        }
    }
    assert!(refusal(&send("/v1/customers", &product.token), 404)["error"]["message"].is_string());
    let user = format!("{}:", &product.token["Bearer ".len()..]);
    let basic = format!("Basic {}", data_encoding::BASE64.encode(user.as_bytes()));
    assert_eq!(
        [V1, "/api/v1/streams/usage/events"].map(|path| send(path, &basic).status),
        [200, 401]
    );
    assert_eq!(meter.csv("SELECT count(*) FROM usage"), ["1"]);
}

fn a_key_of_stripe_counts_once_for_each_account(cluster: Cluster) {
    let product = Product::on(
        cluster,
        "(identifier text PRIMARY KEY, timestamp timestamp DEFAULT now(), account text, n bigint AS (payload.value))",
    );
    for seconds in [1_730_000_000, 1_730_000_020] {
        let form = format!("event_name=tokens&payload[value]=25&timestamp={seconds}");
        assert_eq!(product.post(V1, &[FORM, ("Idempotency-Key", "job 7")], form).status, 200);
    }
    for account in ["acct_1", "acct_2", "acct_1"] {
        let form = "event_name=tokens&identifier=a&payload[value]=1";
        let answer = product.post(V1, &[FORM, ("Stripe-Account", account)], form);
        assert_eq!(answer.json()["identifier"], "a");
    }
    let sums = product.meter.csv("SELECT account, sum(n) FROM usage GROUP BY ALL ORDER BY 1");
    assert_eq!(sums, ["acct_1,1", "acct_2,1", ",25"]);
    assert!(
        refusal(&product.post("/v1/customers", &[FORM], ""), 404)["error"]["message"].is_string()
    );
}

fn a_refused_batch_counts_its_valid_events_and_keeps_the_others(cluster: Cluster) {
    let product = Product::on(
        cluster,
        "(id text PRIMARY KEY, time timestamp DEFAULT now(), n bigint AS (data.n)) WITH (quota_bytes = 20000)",
    );
    let event = |id: &str, n: Value| json!({ "id": id, "source": "api", "type": "call", "subject": "acme", "data": { "n": n } });
    let nameless = with(event("c", json!(1)), "subject", json!(""));
    for _ in 0..2 {
        let batch = json!([event("a", json!(120)), event("b", json!("NaN")), nameless]);
        let detail = refusal(&product.post(EVENTS, &[JSON], batch), 400)["detail"].to_string();
        assert!(
            detail.contains("2 of 3") && detail.contains("the dead letters keep that"),
            "{detail}"
        );
    }
    assert_eq!(product.meter.csv("SELECT sum(n) FROM usage"), ["120"]);
    let letters = product.meter.rows("SELECT path, raw FROM dead_letters('usage') ORDER BY 1");
    assert_eq!(letters[1], json!(["/subject", nameless.to_string()]));
    assert_eq!(letters.as_array().unwrap().len(), 2);

    let large = with(event("d", json!(1)), "note", json!("x".repeat(30_000)));
    let as_cloud_event = ("Content-Type", "application/cloudevents+json");
    wait_for("a full stream", 30, || {
        (product.post(EVENTS, &[as_cloud_event], &large).status == 503).then_some(())
    });
    let lago = json!({ "events": [{ "transaction_id": "t", "external_subscription_id": "s", "code": "c" }] });
    wait_for("Lago's status", 30, || {
        (product.post(BATCH, &[JSON], &lago).status == 429).then_some(())
    });
}
