//! The token with which the live page of a local cluster opens. It only reads, and a cluster has one.

use std::path::Path;
use std::time::Duration;

use super::folder::{Folder, TOKEN_FILE};
use crate::{Cluster, Error, Target, page};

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
    let token = page::token(&cluster, &folder.path().join(TOKEN_FILE)).await;
    cluster.close().await;
    token
}
