//! The port's side of TLS.

use std::sync::Arc;

use ring::digest::{self, Digest};
use tokio_rustls::rustls::ServerConfig;
use x509_parser::oid_registry as oids;

/// A node's certificate, ready for PostgreSQL's clients.
#[derive(Clone, Debug)]
pub struct Tls {
    pub(crate) config: Arc<ServerConfig>,
    /// What SCRAM binds a login to.
    pub(crate) binding: Option<Digest>,
}

impl Tls {
    /// `certificate` is the one that `config` shows, in DER.
    #[must_use]
    pub fn new(mut config: ServerConfig, certificate: &[u8]) -> Self {
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Self { config: Arc::new(config), binding: end_point(certificate) }
    }
}

/// The certificate's hash by the function of its signature (RFC 5929, 4.1). Some signatures, such as Ed25519, name none.
fn end_point(certificate: &[u8]) -> Option<Digest> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let functions = [
        ([oids::OID_PKCS1_SHA256WITHRSA, oids::OID_SIG_ECDSA_WITH_SHA256], &digest::SHA256),
        ([oids::OID_PKCS1_SHA384WITHRSA, oids::OID_SIG_ECDSA_WITH_SHA384], &digest::SHA384),
        ([oids::OID_PKCS1_SHA512WITHRSA, oids::OID_SIG_ECDSA_WITH_SHA512], &digest::SHA512),
    ];
    let (_, function) =
        functions.iter().find(|(ids, _)| ids.contains(&parsed.signature_algorithm.algorithm))?;
    Some(digest::digest(function, certificate))
}
