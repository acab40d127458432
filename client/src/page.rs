//! The token with which the live page opens. It only reads, and a cluster has one.

use std::fs;
use std::path::Path;

use cortado_protocol::rights::Role;

use crate::{Cluster, Error, access, files};

/// The name of the token's holder.
const HOLDER: &str = "local-page";

/// The token in `file` while it is valid, or else a new one, which is kept there: nodes have only its hash. Revokes those
/// whose text is lost.
///
/// # Errors
/// If the cluster does not answer, or the file can't be written.
pub(crate) async fn token(cluster: &Cluster, file: &Path) -> Result<String, Error> {
    let kept = fs::read_to_string(file).unwrap_or_default();
    let mut valid = None;
    for token in access::tokens(cluster).await?.0 {
        let id = format!("{:016x}", token.id);
        if token.name != HOLDER || token.role != Role::Reader {
            continue;
        }
        if kept.split('_').nth(1) == Some(&id) {
            valid = Some(kept.trim().to_owned());
        } else {
            access::revoke(cluster, &id).await?;
        }
    }
    if let Some(token) = valid {
        return Ok(token);
    }
    let token = access::add_token(cluster, (HOLDER, Role::Reader), &[], None).await?.text;
    files::write(file, format!("{token}\n").as_bytes(), true)?;
    Ok(token)
}
