//! The identity in a certificate: a URI among its subject alternative names,
//! `urn:cortado:<cluster>:node:<id>` or `urn:cortado:<cluster>:client:<name>:<role>` (RFC 5280
//! §4.2.1.6). A client's certificate without a role was issued when there were no roles, and has all rights.
//! Authorities write it; verifiers and connections read it.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use cortado_protocol::NodeId;
use cortado_protocol::rights::{Caller, Role};
use rustls_pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};

/// Longest cluster or client name.
const NAME_BYTES: usize = 48;

/// Which of the two authorities issues a certificate: the one for nodes or the one for clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Party {
    /// Issues certificates of nodes.
    Peer,
    /// Issues certificates of clients.
    Client,
}

impl fmt::Display for Party {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Peer => "peer",
            Self::Client => "client",
        })
    }
}

/// The node, client or authority that a certificate identifies.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Identity {
    /// A node.
    Node {
        /// Its cluster.
        cluster: String,
        /// Its name.
        node: NodeId,
    },
    /// A client.
    Client {
        /// Its cluster.
        cluster: String,
        /// Its name and role.
        caller: Caller,
    },
    /// An authority itself; never accepted at the end of a connection.
    Authority {
        /// Its cluster.
        cluster: String,
        /// What it issues.
        party: Party,
    },
}

/// Why a certificate has no usable identity.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    /// The connection has no certificate.
    #[error("the other side showed no certificate")]
    NoCertificate,
    /// Not a certificate.
    #[error("the certificate can't be read")]
    Malformed,
    /// It does not have exactly one `urn:cortado:` name.
    #[error("the certificate names no node or client: issue one with this cluster's authority")]
    Unnamed,
    /// A client with a role that this program does not know.
    #[error(
        "the certificate names a role that this version does not know: `cortado init client NAME --role ROLE` issues a new one"
    )]
    NoRole,
    /// A name that can't be used.
    #[error("'{0}' can't be a name: expected 1 to {NAME_BYTES} of a-z, A-Z, 0-9, '-', '_' and '.'")]
    Name(String),
    /// It has an identity, but not that of a node of this cluster.
    #[error("the certificate is for {0}, not for a node of this cluster")]
    NotPeer(Identity),
}

/// The end of a certificate's validity, in seconds since the Unix epoch.
pub(crate) fn valid_until(certificate: &CertificateDer<'_>) -> Option<u64> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    u64::try_from(parsed.validity().not_after.timestamp()).ok()
}

/// The host names, in lower case, and the IP addresses for which a certificate is valid. Only HTTP and PostgreSQL
/// clients look at them. A malformed certificate has none.
#[must_use]
pub fn host_names(certificate: &CertificateDer<'_>) -> BTreeSet<String> {
    let Ok((_, parsed)) = X509Certificate::from_der(certificate) else { return BTreeSet::new() };
    let Ok(Some(names)) = parsed.subject_alternative_name() else { return BTreeSet::new() };
    let text = |name: &GeneralName<'_>| match *name {
        GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    };
    names.value.general_names.iter().filter_map(text).collect()
}

impl Identity {
    /// The cluster it belongs to.
    #[must_use]
    pub fn cluster(&self) -> &str {
        match self {
            Self::Node { cluster, .. }
            | Self::Client { cluster, .. }
            | Self::Authority { cluster, .. } => cluster,
        }
    }

    /// Reads the identity of a DER certificate. The certificate's chain is not checked here.
    ///
    /// # Errors
    /// If the certificate is malformed or does not have exactly one `urn:cortado:` name.
    pub fn of(certificate: &CertificateDer<'_>) -> Result<Self, IdentityError> {
        let (rest, parsed) =
            X509Certificate::from_der(certificate).map_err(|_| IdentityError::Malformed)?;
        let names = parsed.subject_alternative_name().map_err(|_| IdentityError::Malformed)?;
        if !rest.is_empty() {
            return Err(IdentityError::Malformed);
        }
        let names = names.map(|extension| extension.value.general_names.as_slice());
        let mut ours = names.unwrap_or_default().iter().filter_map(|name| match name {
            GeneralName::URI(uri) => uri.strip_prefix("urn:cortado:"),
            _ => None,
        });
        match (ours.next(), ours.next()) {
            (Some(name), None) => Self::parse(name),
            _ => Err(IdentityError::Unnamed),
        }
    }

    fn parse(name: &str) -> Result<Self, IdentityError> {
        let mut parts = name.splitn(3, ':');
        let (Some(cluster), Some(kind), Some(name)) = (parts.next(), parts.next(), parts.next())
        else {
            return Err(IdentityError::Unnamed);
        };
        let cluster = checked_name(cluster)?.to_owned();
        match (kind, name) {
            ("node", name) => {
                let node = name.parse().map_err(|_| IdentityError::Unnamed)?;
                Ok(Self::Node { cluster, node })
            }
            ("client", name) => {
                let (name, role) = match name.split_once(':') {
                    Some((name, role)) => (name, role.parse().map_err(|_| IdentityError::NoRole)?),
                    None => (name, Role::Admin),
                };
                Ok(Self::Client { cluster, caller: Caller::new(checked_name(name)?, role) })
            }
            ("authority", "peer") => Ok(Self::Authority { cluster, party: Party::Peer }),
            ("authority", "client") => Ok(Self::Authority { cluster, party: Party::Client }),
            _ => Err(IdentityError::Unnamed),
        }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node { cluster, node } => write!(f, "urn:cortado:{cluster}:node:{node}"),
            Self::Client { cluster, caller: Caller { name, role } } => {
                write!(f, "urn:cortado:{cluster}:client:{name}:{role}")
            }
            Self::Authority { cluster, party } => {
                write!(f, "urn:cortado:{cluster}:authority:{party}")
            }
        }
    }
}

/// Checks a cluster's or client's name: it becomes a part of a URN.
///
/// # Errors
/// If it is empty or too long, or has other characters.
pub fn checked_name(name: &str) -> Result<&str, IdentityError> {
    let ok = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.');
    if name.is_empty() || name.len() > NAME_BYTES || !name.bytes().all(ok) {
        return Err(IdentityError::Name(name.chars().take(64).collect()));
    }
    Ok(name)
}

/// The identity at the other end of a connection. TLS has checked the chain; see
/// [`crate::Endpoint`].
///
/// # Errors
/// If the certificate is missing or has no usable identity.
pub fn peer_identity(connection: &quinn::Connection) -> Result<Identity, IdentityError> {
    Identity::of(&peer_certificate(connection)?)
}

/// The certificate at the other end of a connection.
///
/// # Errors
/// If there is none.
pub fn peer_certificate(
    connection: &quinn::Connection,
) -> Result<CertificateDer<'static>, IdentityError> {
    let chain = connection
        .peer_identity()
        .and_then(|any| any.downcast::<Vec<CertificateDer<'static>>>().ok())
        .ok_or(IdentityError::NoCertificate)?;
    chain.into_iter().next().ok_or(IdentityError::NoCertificate)
}

/// The node at the other end of a connection.
///
/// # Errors
/// If the other end is not a node, or is a node of another cluster.
pub fn peer_node(connection: &quinn::Connection, cluster: &str) -> Result<NodeId, IdentityError> {
    match peer_identity(connection)? {
        Identity::Node { cluster: theirs, node } if theirs == cluster => Ok(node),
        other => Err(IdentityError::NotPeer(other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip_and_strange_ones_are_refused() {
        for text in ["dev:node:node-1", "dev:client:alice:reader", "dev:authority:peer"] {
            let identity = Identity::parse(text).unwrap();
            assert_eq!(identity.to_string(), format!("urn:cortado:{text}"));
        }
        for text in ["", "dev", "dev:node", "dev:node:NODE", "dev:x:y", ":node:a", "a b:node:a"] {
            assert!(Identity::parse(text).is_err(), "{text}");
        }
        assert_eq!(Identity::parse("dev:client:a"), Identity::parse("dev:client:a:admin"));
        for text in ["dev:client:a:", "dev:client:a:root", "dev:client:a:admin:x"] {
            assert_eq!(Identity::parse(text), Err(IdentityError::NoRole), "{text}");
        }
        assert!(Identity::of(&CertificateDer::from(vec![0x30, 0x80, 1, 2, 3])).is_err());
    }
}
