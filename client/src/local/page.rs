//! The token with which the live page of a local cluster opens. It only reads, and a cluster has one.

use std::fs;
use std::path::Path;
use std::time::Duration;

use cortado_protocol::rights::Role;

use super::folder::{Folder, TOKEN_FILE};
use crate::{Cluster, Error, Target, access, files};

/// The name of the token's holder.
const HOLDER: &str = "local-page";
/// How long the nodes may be silent. They have just answered.
const PATIENCE: Duration = Duration::from_secs(5);

/// The page's token: the kept one while it is valid, or else a new one. Revokes those whose text is lost.
///
/// # Errors
/// If the cluster does not answer, or its folder can't be written to.
pub(crate) async fn page_token(path: &Path) -> Result<String, Error> {
    let folder = Folder::open_locked(path)?;
    let profile = Some(folder.path().to_owned());
    let cluster = Cluster::new(&Target { profile, patience: Some(PATIENCE), ..Target::default() })?;
    let token = only_token(&cluster, &folder.path().join(TOKEN_FILE)).await;
    cluster.close().await;
    token
}

async fn only_token(cluster: &Cluster, file: &Path) -> Result<String, Error> {
    let kept = fs::read_to_string(file).unwrap_or_default();
    let mut valid = None;
    for token in access::tokens(cluster).await? {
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
    let token = access::make_token(cluster, HOLDER, Role::Reader).await?.text;
    files::write(file, format!("{token}\n").as_bytes(), true)
        .map_err(|source| Error::io("write", file, source))?;
    Ok(token)
}
