//! The routes and fields of HTTP, and the metrics. The OpenAPI description is made from the handlers;
//! the answers that it leaves open are probed by requests.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tests::cluster::{Webhook, wait_for};

use super::build::Build;
use super::record::{Lines, demand, entries};
use super::{sample, shape};

/// Labels of metrics whose values are a fixed set of words.
const FIXED_LABELS: [&str; 5] = ["outcome", "state", "queue", "part", "reason"];
/// A node has these metrics once it is the supervisor and has gathered the metrics of the stream.
const LAST_METRICS: [&str; 2] = ["cortado_supervisor_term{", "cortado_stream_part_events{"];

pub(super) fn probe(build: &Build) -> Lines {
    let mut lines = Lines::new();
    let probed = build.up(1);
    let (http, webhook) = (probed.cluster.http("node-1"), Webhook::start());
    let made = probed.json("init token --role reader", &["dashboard"]).remove(0);
    let bearer = format!("Bearer {}", made["token"].as_str().unwrap());
    let get = |path| http.try_get(path, &[("Authorization", &bearer)]).unwrap();
    let (plan, data) = sample::rides();
    probed.json("run", &[&plan, "--data", &data]);
    sample::stream(&probed, &webhook);

    let description = get("/api/v1/openapi.json").json();
    for (path, methods) in members(&description["paths"]) {
        for (method, operation) in members(methods) {
            let route = format!("{} {path}", method.to_uppercase());
            Description(&description).operation(&mut lines, &route, operation);
        }
    }
    let data = wait_for("a window in /data", 30, || {
        Some(get("/data").json())
            .filter(|data| data["totals"]["counted"] == 100 && data["total"] == 60)
    });
    shape::fields(&mut lines, "GET /data answers ", &data);
    for path in ["/", "/api/v1/openapi.json"] {
        lines.insert(format!("GET {path} answers {}", http.get(path).status));
    }
    let text = wait_for("all metrics", 30, || {
        let text = http.get("/metrics").body;
        LAST_METRICS.iter().all(|metric| text.contains(metric)).then_some(text)
    });
    metrics(&mut lines, &text);
    for folder in ["node/src", "crates/http/src"] {
        metrics_in_sources(&mut lines, &build.sources.join(folder));
    }
    lines
}

/// Adds the names of the metrics that the sources below a folder write, without their prefix. A healthy
/// node lacks some of them, for example those of ill members.
fn metrics_in_sources(lines: &mut Lines, folder: &Path) {
    for file in entries(folder) {
        if file.is_dir() {
            metrics_in_sources(lines, &file);
        }
        if file.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }
        let text: String = fs::read_to_string(file).unwrap().split_whitespace().collect();
        let code = text.split("#[cfg(test)]modtests{").next().unwrap();
        for (call, suffix) in [("sheet.set(\"", ""), ("sheet.count(\"", "_total")] {
            let names = code.split(call).skip(1).filter_map(|rest| rest.split('"').next());
            lines.extend(names.map(|name| format!("metric …_{name}{suffix}")));
        }
    }
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// An OpenAPI document.
struct Description<'a>(&'a Value);

impl Description<'_> {
    fn operation(&self, lines: &mut Lines, route: &str, operation: &Value) {
        lines.insert(route.to_owned());
        for parameter in items(&operation["parameters"]) {
            let [place, name] = ["in", "name"].map(|key| parameter[key].as_str().unwrap());
            self.schema(lines, &format!("{route} {place} {name}"), &parameter["schema"]);
            if parameter["required"] == true {
                demand(lines, route, &format!("{place} {name}"));
            }
        }
        for (media, body) in members(&operation["requestBody"]["content"]) {
            self.schema(lines, &format!("{route} takes {media} "), &body["schema"]);
        }
        for (status, response) in members(&operation["responses"]) {
            lines.insert(format!("{route} {status}"));
            // All errors have one form, which is recorded once.
            let answer =
                if status.as_str() < "400" { &format!("{route} {status}") } else { "error" };
            for (media, body) in members(&response["content"]) {
                self.schema(lines, &format!("{answer} {media} "), &body["schema"]);
            }
        }
    }

    /// Describes a JSON schema. A field that may be null is another type than one that may not.
    fn schema(&self, lines: &mut Lines, path: &str, schema: &Value) {
        if let Some(reference) = schema["$ref"].as_str() {
            let target = self.0.pointer(reference.trim_start_matches('#')).unwrap();
            return self.schema(lines, path, target);
        }
        let kinds = items(&schema["type"]).chain([&schema["type"]]).filter_map(Value::as_str);
        let kinds = kinds.collect::<Vec<_>>().join(" or ");
        lines.insert(if kinds.is_empty() { path.to_owned() } else { format!("{path}: {kinds}") });
        for choice in items(&schema["oneOf"]) {
            self.schema(lines, path, choice);
        }
        for (name, property) in members(&schema["properties"]) {
            self.schema(lines, &format!("{path}.{name}"), property);
        }
        for (at, item) in items(&schema["prefixItems"]).enumerate() {
            self.schema(lines, &format!("{path}[{at}]"), item);
        }
        if schema["items"].is_object() {
            self.schema(lines, &format!("{path}[]"), &schema["items"]);
        }
    }
}

/// Describes the text format of Prometheus: the type and the labels of each metric.
fn metrics(lines: &mut Lines, text: &str) {
    let mut metric = "";
    for line in text.lines() {
        if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|it| it.split_once(' ')) {
            metric = name;
            lines.insert(format!("metric {metric}: {kind}"));
        } else if let Some((_, labels)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            let labels = labels.rsplit_once("\"}").unwrap().0.split("\",");
            for (label, value) in labels.filter_map(|label| label.split_once("=\"")) {
                lines.insert(format!("metric {metric} label {label}"));
                if FIXED_LABELS.contains(&label) {
                    lines.insert(format!("metric {metric} label {label}={value}"));
                }
            }
        }
    }
}
