//! The two certificate authorities of a cluster: makes and loads them, and writes the files that
//! nodes and clients need. `cortado init` and the local cluster use it.

use std::collections::BTreeSet;
use std::fs;
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use cortado_protocol::NodeId;
use cortado_protocol::rights::Role;
use cortado_transport::{Authority, Issued, Party, Profile, fingerprint, host_names};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use serde::{Deserialize, Serialize};

use crate::{Error, files};

/// Names of the authorities' files, without their extension.
const PEERS: &str = "peer";
const CLIENTS: &str = "client";
/// Copies of the certificates of clients, in the folder of the authorities.
const ISSUED: &str = "clients";

/// The authority for nodes and the authority for clients.
pub(crate) struct Authorities {
    folder: PathBuf,
    peers: Authority,
    clients: Authority,
}

impl Authorities {
    /// Name of their folder in a cluster's folder.
    pub(crate) const FOLDER: &str = "authority";

    /// Makes both in a new folder that only its owner can read.
    pub(crate) fn make(folder: &Path, cluster: &str) -> Result<Self, Error> {
        let made = fs::DirBuilder::new().mode(0o700).create(folder);
        made.map_err(|source| Error::io("create", folder, source))?;
        let make = |role, name| {
            let authority = Authority::generate(cluster, role).map_err(internal)?;
            let (certificate, key) = paths(folder, name);
            authority.save(&certificate, &key).map_err(internal)?;
            Ok::<_, Error>(authority)
        };
        let (peers, clients) = (make(Party::Peer, PEERS)?, make(Party::Client, CLIENTS)?);
        Ok(Self { folder: folder.to_owned(), peers, clients })
    }

    /// Loads those in a folder that a user has named as a cluster's.
    pub(crate) fn of_cluster(dir: &Path) -> Result<Self, Error> {
        let folder = dir.join(Self::FOLDER);
        if !folder.is_dir() {
            return Err(Error::bad_input(format!(
                "{} has no authority: give the folder of a cluster, as `cortado init` or `cortado local up` \
                 makes one, with --dir or --cluster",
                dir.display()
            )));
        }
        Self::load(&folder)
    }

    /// Loads those of an existing cluster.
    pub(crate) fn load(folder: &Path) -> Result<Self, Error> {
        let load = |name| {
            let (certificate, key) = paths(folder, name);
            Authority::load(&certificate, &key).map_err(internal)
        };
        Ok(Self { folder: folder.to_owned(), peers: load(PEERS)?, clients: load(CLIENTS)? })
    }

    /// Writes a node's certificate and key and the certificates of both authorities into the node's
    /// folder. Clients and peers check the node's name in it; the host names and addresses in `names` are for
    /// HTTP and PostgreSQL clients.
    pub(crate) fn write_node(
        &self,
        folder: &Path,
        node: NodeId,
        names: &BTreeSet<String>,
    ) -> Result<(), Error> {
        let issued = self.issue_node(node, names)?;
        let own = NodeFiles::default();
        for (name, text, secret) in [
            (own.peer_ca, self.peers.certificate_pem(), false),
            (own.client_ca, self.clients.certificate_pem(), false),
            (own.cert, &issued.certificate_pem, false),
            (own.key, &issued.key_pem, true),
        ] {
            files::write(&folder.join(name), text.as_bytes(), secret)?;
        }
        Ok(())
    }

    fn issue_node(&self, node: NodeId, names: &BTreeSet<String>) -> Result<Issued, Error> {
        let addresses: Vec<IpAddr> = names.iter().filter_map(|name| name.parse().ok()).collect();
        let hosts = names.iter().filter(|name| name.parse::<IpAddr>().is_err());
        self.peers.issue_node(node, &Vec::from_iter(hosts.cloned()), &addresses).map_err(internal)
    }

    /// Whether the node in a folder trusts the authority for nodes.
    pub(crate) fn is_trusted_in(&self, folder: &Path) -> bool {
        let trusted = fs::read_to_string(folder.join(NodeFiles::default().peer_ca));
        trusted.is_ok_and(|trusted| trusted.contains(self.peers.certificate_pem().trim()))
    }

    /// Replaces the certificate and key of the node in `folder`. If `original` is another folder with the same
    /// certificate, that one gets them, too: an admin revokes a node by the file there.
    pub(crate) fn reissue(
        &self,
        folder: &Path,
        original: &Path,
        node: NodeId,
        names: &BTreeSet<String>,
    ) -> Result<(), Error> {
        let (own, issued) = (NodeFiles::default(), self.issue_node(node, names)?);
        let old = own.fingerprint_in(folder)?;
        for place in [folder, original] {
            if own.fingerprint_in(place).is_ok_and(|found| found == old) {
                // The certificate comes last: after a crash in between, it still lacks a name, and is issued again.
                for (name, text) in
                    [(&own.key, &issued.key_pem), (&own.cert, &issued.certificate_pem)]
                {
                    let file = place.join(name);
                    // The admin may have kept no copy of the key.
                    if place == folder || file.exists() {
                        files::replace(&file, text.as_bytes())
                            .map_err(|source| Error::io("write", &file, source))?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Writes a client's certificate and key and the nodes' authority to the paths in its profile. Returns
    /// where a copy of the certificate is kept, by which it can be revoked.
    pub(crate) fn write_client(
        &self,
        profile: &Profile,
        name: &str,
        role: Role,
    ) -> Result<PathBuf, Error> {
        let dir = &profile.dir;
        files::write(&dir.join(&profile.ca), self.peers.certificate_pem().as_bytes(), false)?;
        let issued = self.clients.issue_client(name, role).map_err(internal)?;
        let kept = self.keep(name, &issued.certificate_pem)?;
        issued.save(&dir.join(&profile.cert), &dir.join(&profile.key)).map_err(internal)?;
        Ok(kept)
    }

    /// Keeps a copy of a client's certificate: its holder may lose it.
    fn keep(&self, name: &str, certificate: &str) -> Result<PathBuf, Error> {
        let folder = self.folder.join(ISSUED);
        fs::create_dir_all(&folder).map_err(|source| Error::io("create", &folder, source))?;
        let mark = cortado_protocol::content_hash(certificate.as_bytes());
        let file = folder.join(format!("{name}-{mark:016x}.pem"));
        files::write(&file, certificate.as_bytes(), false)?;
        Ok(file)
    }
}

/// Paths of a node's certificates, relative to its configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeFiles {
    peer_ca: PathBuf,
    client_ca: PathBuf,
    cert: PathBuf,
    key: PathBuf,
}

impl NodeFiles {
    /// The key of the node in this folder.
    pub(crate) fn key_in(&self, folder: &Path) -> PathBuf {
        folder.join(&self.key)
    }

    /// The fingerprint of its certificate.
    pub(crate) fn fingerprint_in(&self, folder: &Path) -> Result<u64, Error> {
        fingerprint_of(&folder.join(&self.cert))
    }

    /// The host names and addresses in its certificate.
    pub(crate) fn names_in(&self, folder: &Path) -> Result<BTreeSet<String>, Error> {
        Ok(host_names(&certificate_in(&folder.join(&self.cert))?))
    }
}

/// The fingerprint of the certificate in a file.
pub(crate) fn fingerprint_of(file: &Path) -> Result<u64, Error> {
    Ok(fingerprint(&certificate_in(file)?))
}

fn certificate_in(file: &Path) -> Result<CertificateDer<'static>, Error> {
    let pem = fs::read(file).map_err(|source| Error::io("read", file, source))?;
    CertificateDer::from_pem_slice(&pem)
        .map_err(|_| Error::bad_input(format!("{} holds no certificate (PEM)", file.display())))
}

impl Default for NodeFiles {
    fn default() -> Self {
        Self {
            peer_ca: "peer-ca.pem".into(),
            client_ca: "client-ca.pem".into(),
            cert: "node.pem".into(),
            key: "node.key".into(),
        }
    }
}

/// Certificate and key of an authority.
fn paths(folder: &Path, name: &str) -> (PathBuf, PathBuf) {
    let file = |extension: &str| folder.join(format!("{name}.{extension}"));
    (file("pem"), file("key"))
}

/// This program makes these certificates and profiles itself, so an error means a failing disk or a
/// damaged folder.
pub(crate) fn internal(error: impl std::error::Error) -> Error {
    Error::bad_input(error.to_string())
}
