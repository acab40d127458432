//! Brings the folders of nodes up to date with what `init` generates today, and keeps the operator's own settings.
//! Every way to restart a whole cluster calls [`renew`] first. Running nodes do not notice it.

use std::fs;
use std::path::{Path, PathBuf};

use cortado_protocol::NodeId;
use cortado_transport::Profile;
use serde::Serialize;

use super::folder::{CONFIG, node_folders};
use super::host::check_names;
use super::settings::Settings;
use crate::Error;
use crate::authorities::{Authorities, NodeFiles, internal};
use crate::cluster::REVOKED_FILE;

/// What has become of a node's folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Renewed {
    /// The node.
    pub(crate) node: NodeId,
    /// Whether its configuration has changed.
    pub(crate) settings: bool,
    /// Whether it has a new certificate and key.
    pub(crate) certificate: bool,
    /// Whether HTTP and PostgreSQL clients get the node's own certificate, and so must trust the cluster's authority.
    pub(crate) shows_certificate: bool,
    /// Names that these clients will miss in the certificate, because the authority could not issue a new one.
    pub(crate) lacking: Vec<String>,
}

/// Renews the `folders` of nodes of the cluster in `dir`, or else all that are in `dir`. Each node gets `http_hosts` as
/// further names. A node that shows its certificate to HTTP clients gets a new one if a name is missing in it.
///
/// # Errors
/// [`Error::BadInput`] if a name or a configuration is malformed, or of another cluster: then nothing has changed.
/// [`Error::Io`] if a file can't be read or written: then call it again.
pub(crate) fn renew(
    dir: &Path,
    folders: &[PathBuf],
    http_hosts: &[String],
) -> Result<Vec<Renewed>, Error> {
    check_names(http_hosts)?;
    let cluster = Profile::load(dir).map_err(internal)?.cluster;
    let folders = if folders.is_empty() { node_folders(dir)? } else { folders.to_vec() };
    let read = |folder: PathBuf| {
        let file = folder.join(CONFIG);
        let settings = Settings::read(&file)?;
        match settings.string("node").and_then(|name| name.parse::<NodeId>().ok()) {
            Some(node) if settings.string("cluster") == Some(&cluster) => {
                Ok((folder, node, settings))
            }
            _ => Err(Error::bad_input(format!(
                "{} is not of a node of the cluster {cluster}",
                file.display()
            ))),
        }
    };
    let nodes = folders.into_iter().map(read).collect::<Result<Vec<_>, _>>()?;
    let grown_to = grown_to(dir, &cluster, nodes.iter().map(|(.., settings)| settings))?;
    let renew = |(folder, node, settings): (PathBuf, NodeId, Settings)| {
        renew_node(dir, (&folder, node), settings, http_hosts, grown_to)
    };
    nodes.into_iter().map(renew).collect()
}

/// The members that the first added nodes wait for, if these configurations or those in `dir` show that the cluster has
/// more than one node.
fn grown_to<'s>(
    dir: &Path,
    cluster: &str,
    named: impl Iterator<Item = &'s Settings>,
) -> Result<Option<u16>, Error> {
    let in_dir = node_folders(dir)?.into_iter();
    let in_dir = in_dir.filter_map(|folder| Settings::read(&folder.join(CONFIG)).ok());
    let in_dir = in_dir.filter(|settings| settings.string("cluster") == Some(cluster));
    let expected = in_dir.filter_map(|settings| settings.expected_nodes());
    Ok(expected.chain(named.filter_map(Settings::expected_nodes)).filter(|nodes| *nodes > 1).min())
}

fn renew_node(
    dir: &Path,
    (folder, node): (&Path, NodeId),
    mut settings: Settings,
    http_hosts: &[String],
    grown_to: Option<u16>,
) -> Result<Renewed, Error> {
    let (file, before) = (folder.join(CONFIG), settings.text().to_owned());
    settings.renew();
    settings.add_hosts(http_hosts);
    if let Some(members) = grown_to {
        settings.expect_others(members);
    }
    // Names are given for a node that a variable opens, as on Kubernetes.
    let is_open = settings.is_open() || !http_hosts.is_empty();
    let mut renewed = Renewed {
        node,
        settings: settings.text() != before,
        certificate: false,
        shows_certificate: is_open && settings.shows_own_certificate(),
        lacking: Vec::new(),
    };
    if renewed.settings {
        settings.save(&file)?;
    }
    if renewed.shows_certificate && settings.has_generated_files() {
        let (had, wanted) = (NodeFiles::default().names_in(folder)?, settings.names());
        if !wanted.is_subset(&had) {
            match issuer(dir, folder)? {
                Some(authorities) => {
                    authorities.reissue(
                        folder,
                        &dir.join(node.as_str()),
                        node,
                        &(&had | &wanted),
                    )?;
                    renewed.certificate = true;
                }
                None => renewed.lacking = wanted.difference(&had).cloned().collect(),
            }
        }
    }
    Ok(renewed)
}

/// The authorities in `dir`, if they may give the node in `folder` a new certificate. They may have been moved to a safer
/// place or replaced, and a node that is forgotten or revoked must stay shut out.
fn issuer(dir: &Path, folder: &Path) -> Result<Option<Authorities>, Error> {
    let own = format!("{:016x}", NodeFiles::default().fingerprint_in(folder)?);
    let revoked = fs::read_to_string(dir.join(REVOKED_FILE)).unwrap_or_default();
    if revoked.lines().any(|line| line == own) {
        return Ok(None);
    }
    Ok(Authorities::of_cluster(dir).ok().filter(|authorities| authorities.is_trusted_in(folder)))
}
