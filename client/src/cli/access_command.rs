//! `cortado init client`, `init token`, `init page`, `tokens` and `revoke`.

use std::path::Path;

use cortado_protocol::access::Token;
use cortado_protocol::rights::Role;
use serde_json::json;

use super::output::{self, Output, table};
use crate::access::{self, Revoked};
use crate::{Cluster, Error};

pub(super) fn client(
    cluster: &Path,
    (name, role): (&str, Role),
    out: &Path,
    output: Output,
) -> Result<(), Error> {
    let kept = access::make_client(cluster, name, role, out)?;
    let value = json!({ "name": name, "role": role, "profile": out, "certificate": kept });
    output.show(&value, |_| {
        format!(
            "{name} may use the cluster as {role}: give them {profile}\n\
             cortado --cluster {profile} nodes\n\
             to take it back: cortado --cluster {cluster} revoke {kept}",
            profile = output::quoted(out),
            cluster = output::quoted(cluster),
            kept = output::quoted(&kept),
        )
    })
}

pub(super) async fn token(
    cluster: &Cluster,
    (name, role): (&str, Role),
    streams: &[String],
    lasts_ms: Option<u64>,
    output: Output,
) -> Result<(), Error> {
    let expires_ms = lasts_ms.map(|lasts_ms| now_ms().saturating_add(lasts_ms));
    let made = access::add_token(cluster, (name, role), streams, expires_ms).await?;
    let id = format!("{:016x}", made.id);
    if !output.json {
        let until =
            expires_ms.map(|unix_ms| format!(" until {}", time(unix_ms))).unwrap_or_default();
        output::note(&format!(
            "{name} may use HTTP as {role}{until}; it is not shown again. To take it back: cortado revoke {id}"
        ));
    }
    let value = json!({ "id": id, "name": name, "role": role, "streams": streams, "expires_ms": expires_ms, "token": made.text });
    output.show(&value, |_| made.text.clone())
}

pub(super) async fn page(
    cluster: &Cluster,
    node: &str,
    token_file: &Path,
    output: Output,
) -> Result<(), Error> {
    let host = node.strip_prefix("http://").or_else(|| node.strip_prefix("https://"));
    if host.is_none_or(|host| host.is_empty() || host.contains(['#', '?'])) {
        return Err(Error::bad_input(format!(
            "'{node}' is no URL of a node: expected for example http://127.0.0.1:5000"
        )));
    }
    let token = crate::page::token(cluster, token_file).await?;
    // A browser sends the fragment to no server.
    let url = format!("{}/#token={token}", node.trim_end_matches('/'));
    output.show(&json!({ "url": url }), |_| url.clone())
}

pub(super) async fn tokens(cluster: &Cluster, output: Output) -> Result<(), Error> {
    let (tokens, (scopes, expiries)) = access::tokens(cluster).await?;
    let streams = |id: u64| scopes.get(&id).map_or(&[][..], Vec::as_slice);
    let listed = |token: &Token| {
        json!({
            "id": format!("{:016x}", token.id),
            "name": token.name,
            "role": token.role,
            "streams": streams(token.id),
            "made_ms": token.made_ms,
            "expires_ms": expiries.get(&token.id),
        })
    };
    let row = |Token { id, name, role, made_ms, .. }: &Token| {
        let expires = match expiries.get(id) {
            Some(unix_ms) if *unix_ms <= now_ms() => "expired".to_owned(),
            Some(unix_ms) => time(*unix_ms),
            None => "never".to_owned(),
        };
        let streams = streams(*id).join(", ");
        vec![format!("{id:016x}"), name.clone(), role.to_string(), time(*made_ms), expires, streams]
    };
    output.show(&json!({ "tokens": Vec::from_iter(tokens.iter().map(listed)) }), |_| {
        if tokens.is_empty() {
            return "no tokens; `cortado init token NAME --role ROLE` makes one".into();
        }
        let head = ["TOKEN", "NAME", "ROLE", "MADE", "EXPIRES", "STREAMS"];
        table(&head, &[], tokens.iter().map(row).collect())
    })
}

fn now_ms() -> u64 {
    cortado_sdk::terms::now().as_millis() as u64
}

/// A time in UTC, in whole seconds.
fn time(unix_ms: u64) -> String {
    cortado_stream::time_text((unix_ms - unix_ms % 1_000).cast_signed())
}

pub(super) async fn revoke(cluster: &Cluster, what: &str, output: Output) -> Result<(), Error> {
    let (value, what) = match access::revoke(cluster, what).await? {
        Revoked::Certificate(file) => {
            (json!({ "certificate": file, "state": "revoked" }), file.display().to_string())
        }
        Revoked::Token(id) => (
            json!({ "token": format!("{id:016x}"), "state": "revoked" }),
            format!("the token {id:016x}"),
        ),
    };
    output.show(&value, |_| format!("{what} opens nothing any more, on any node"))
}
