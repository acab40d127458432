//! `cortado init client`, `init token`, `tokens` and `revoke`.

use std::path::Path;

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
    output: Output,
) -> Result<(), Error> {
    let made = match role {
        Role::Publisher => access::make_publisher_token(cluster, name, streams).await?,
        _ if streams.is_empty() => access::make_token(cluster, name, role).await?,
        _ => {
            let message = format!("--stream does not limit the role {role}: use --role publisher");
            return Err(Error::BadInput(message));
        }
    };
    let id = format!("{:016x}", made.id);
    if !output.json {
        output::note(&format!(
            "{name} may use HTTP as {role}; it is not shown again. To take it back: cortado revoke {id}"
        ));
    }
    let value =
        json!({ "id": id, "name": name, "role": role, "streams": streams, "token": made.text });
    output.show(&value, |_| made.text.clone())
}

pub(super) async fn tokens(cluster: &Cluster, output: Output) -> Result<(), Error> {
    let (tokens, scopes) = access::tokens_with_streams(cluster).await?;
    let streams = |id: u64| scopes.get(&id).map_or(&[][..], Vec::as_slice);
    let listed: Vec<_> = tokens
        .iter()
        .map(|token| {
            json!({
                "id": format!("{:016x}", token.id),
                "name": token.name,
                "role": token.role,
                "streams": streams(token.id),
                "made_ms": token.made_ms,
            })
        })
        .collect();
    output.show(&json!({ "tokens": listed }), |_| {
        if tokens.is_empty() {
            return "no tokens; `cortado init token NAME --role ROLE` makes one".into();
        }
        let rows = tokens
            .iter()
            .map(|token| {
                let (id, role) = (format!("{:016x}", token.id), token.role.to_string());
                vec![id, token.name.clone(), role, streams(token.id).join(", ")]
            })
            .collect();
        table(&["TOKEN", "NAME", "ROLE", "STREAMS"], &[], rows)
    })
}

pub(super) async fn revoke(cluster: &Cluster, what: &str, output: Output) -> Result<(), Error> {
    let revoked = access::revoke(cluster, what).await?;
    let value = match &revoked {
        Revoked::Certificate(file) => json!({ "certificate": file, "state": "revoked" }),
        Revoked::Token(id) => json!({ "token": format!("{id:016x}"), "state": "revoked" }),
    };
    output.show(&value, |_| match &revoked {
        Revoked::Certificate(file) => {
            format!("{} opens nothing any more, on any node", file.display())
        }
        Revoked::Token(id) => format!("the token {id:016x} opens nothing any more, on any node"),
    })
}
