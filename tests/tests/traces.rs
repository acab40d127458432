//! Traces of jobs.

use std::collections::BTreeSet;

use serde_json::Value;
use tests::cluster::{Cluster, Coffee, Shape, Webhook, job_id, wait_for};

/// A span: the node that sent it, and what it sent.
type Span = (String, Value);

/// All spans that the collector got.
fn spans(collector: &Webhook) -> Vec<Span> {
    let mut all = Vec::new();
    for (_, request) in collector.taken() {
        let resource = &request["resourceSpans"][0];
        let mut attributes = resource["resource"]["attributes"].as_array().unwrap().iter();
        let node = attributes.find(|attribute| attribute["key"] == "service.instance.id").unwrap();
        let node = node["value"]["stringValue"].as_str().unwrap().to_owned();
        let spans = resource["scopeSpans"][0]["spans"].as_array().unwrap();
        all.extend(spans.iter().map(|span| (node.clone(), span.clone())));
    }
    all
}

/// A job is one trace with the steps of all nodes; a collector that refuses them holds nothing up.
#[test]
fn a_job_is_one_trace_through_all_nodes() {
    let (cluster, collector) = (Cluster::up(3), Webhook::start());
    let coffee = Coffee::new(Shape { transactions_per_month: 3_000, users: 500, seed: 7 });
    collector.refuse(true);
    for node in ["node-1", "node-2", "node-3"] {
        cluster.restart_with(node, &format!("otlp_endpoint = \"{}\"", collector.url()));
    }
    cluster.await_members();
    let (first, job) = (job_id(1), job_id(2));
    cluster.run_coffee(coffee.dir(), &first, "first").run().ok();
    wait_for("a node to say that its traces are lost", 20, || {
        let is_lost = |node: &&str| cluster.log(node).contains("did not take traces");
        ["node-1", "node-2", "node-3"].iter().find(|node| is_lost(node)).map(|_| ())
    });
    collector.refuse(false);
    cluster.run_coffee(coffee.dir(), &job, "second").run().ok();
    coffee.check(&cluster, &job, "second");

    let trace = job.replace('-', "");
    let in_trace = |spans: Vec<Span>| -> Vec<Span> {
        spans.into_iter().filter(|(_, span)| span["traceId"] == trace).collect()
    };
    let nodes = |spans: &[Span], name: &str| -> BTreeSet<String> {
        let named = spans.iter().filter(|(_, span)| span["name"] == name);
        named.map(|(node, _)| node.clone()).collect()
    };
    let ids = |spans: &[Span], name: &str, field: &str| -> BTreeSet<String> {
        let named = spans.iter().filter(|(_, span)| span["name"] == name);
        named.map(|(node, span)| format!("{node} {}", span[field])).collect()
    };
    let spans = wait_for("all nodes' spans, and the batch of each mapping", 20, || {
        let spans = in_trace(spans(&collector));
        let (batches, maps) = (ids(&spans, "batch", "spanId"), ids(&spans, "map", "parentSpanId"));
        let is_whole =
            ["scan", "fold", "top", "join"].iter().all(|stage| !nodes(&spans, stage).is_empty())
                && nodes(&spans, "merge").len() == 1
                && nodes(&spans, "merge") == nodes(&spans, "finish")
                && !maps.is_empty()
                && maps.is_subset(&batches);
        is_whole.then_some(spans)
    });
    for (node, span) in &spans {
        let at = |name: &str| span[name].as_str().unwrap().parse::<u64>().unwrap();
        assert!(at("startTimeUnixNano") <= at("endTimeUnixNano"), "{node}: {span}");
    }
}
