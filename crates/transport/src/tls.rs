//! TLS 1.3 settings of nodes and clients, read from PEM files; a node can read them again while it
//! runs. Endpoints use them. The provider is passed explicitly, and 0-RTT and session resumption
//! are off at both ends, so every connection shows its certificate.

use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};
use std::{fs, io};

use cortado_protocol::NodeId;
use cortado_protocol::rights::Caller;
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    CipherSuite, DigitallySignedStruct, DistinguishedName, NamedGroup, RootCertStore,
    SignatureScheme,
};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};

use crate::identity::{Identity, IdentityError, Party, valid_until};
use crate::register::Register;
use crate::settings::Kind;
use crate::verifier::Verifier;

/// Why certificates can't be used.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the fields")]
pub enum TlsError {
    /// A file could not be read.
    #[error("{path}: {source}")]
    File { path: PathBuf, source: io::Error },
    /// A file holds no certificate or key.
    #[error("{what} is not PEM of the expected kind: {reason}")]
    Pem { what: String, reason: String },
    /// Certificate and key do not belong together, or are of an unsupported kind.
    #[error("certificate and key can't be used together: {0}")]
    Key(rustls::Error),
    /// The certificate does not belong to this cluster.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The certificate has another identity than the expected one.
    #[error("the certificate is for {found}, expected {expected}")]
    Other { found: Identity, expected: String },
    /// The authority's certificate can't be used.
    #[error("authority can't be used: {0}")]
    Roots(String),
}

/// The TLS settings for all ports of a node.
#[derive(Clone, Debug)]
pub struct NodeTls {
    cluster: String,
    node: NodeId,
    files: Arc<RwLock<Arc<Files>>>,
    register: Register,
}

/// What was read from the files. A node may read them again; later handshakes use the new content.
#[derive(Debug)]
struct Files {
    own: Own,
    peers: Verifier,
    clients: Verifier,
}

impl Files {
    fn verifier(&self, party: Party) -> &Verifier {
        if party == Party::Peer { &self.peers } else { &self.clients }
    }
}

/// Gives a listening port the newest files.
#[derive(Debug)]
struct Newest {
    tls: NodeTls,
    party: Party,
}

impl ResolvesServerCert for Newest {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        ResolvesServerCert::resolve(&*self.tls.newest().own.certificate, hello)
    }
}

impl ClientCertVerifier for Newest {
    /// Hints would name the authorities at the start only, and no client uses them.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.tls.newest().verifier(self.party).verify_client_cert(end_entity, intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.tls.newest().verifier(self.party).verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.tls.newest().verifier(self.party).verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.tls.newest().verifier(self.party).supported_verify_schemes()
    }
}

/// The TLS settings with which a client dials nodes.
#[derive(Clone, Debug)]
pub struct ClientTls {
    caller: Caller,
    own: Own,
    peers: Verifier,
}

/// The own certificate and key, and what is derived from the key.
#[derive(Clone, Debug)]
struct Own {
    certificate: Arc<SingleCertAndKey>,
    provider: Arc<CryptoProvider>,
    reset_secret: [u8; 32],
    /// Seconds since the Unix epoch.
    valid_until: u64,
}

impl NodeTls {
    /// Reads PEM texts: own certificate and key, and the certificates of both authorities.
    ///
    /// # Errors
    /// If a text is malformed or the certificate is not for a node of `cluster`.
    pub fn from_pem(
        cluster: &str,
        certificate: &[u8],
        key: &[u8],
        peer_authority: &[u8],
        client_authority: &[u8],
    ) -> Result<Self, TlsError> {
        let (own, identity) = Own::from_pem(certificate, key)?;
        let node = match identity {
            Identity::Node { cluster: theirs, node } if theirs == cluster => node,
            found => {
                let expected = format!("a node of cluster '{cluster}'");
                return Err(TlsError::Other { found, expected });
            }
        };
        let register = Register::default();
        let peers = verifier(Party::Peer, peer_authority, cluster, &own.provider, &register)?;
        let clients = verifier(Party::Client, client_authority, cluster, &own.provider, &register)?;
        let files = Arc::new(RwLock::new(Arc::new(Files { own, peers, clients })));
        Ok(Self { cluster: cluster.to_owned(), node, files, register })
    }

    /// Adopts what `newer` has read from the files of the same node: all ports use it from the next
    /// handshake on. Open connections and the register of certificates stay.
    ///
    /// # Errors
    /// If the certificate is for another node. Then nothing changes.
    pub fn renew(&self, newer: &Self) -> Result<(), TlsError> {
        if newer.node != self.node {
            let found = Identity::Node { cluster: newer.cluster.clone(), node: newer.node };
            return Err(TlsError::Other { found, expected: format!("node '{}'", self.node) });
        }
        let newer = newer.newest();
        let [peers, clients] = [&newer.peers, &newer.clients].map(|theirs| {
            let (cluster, register) = (self.cluster.clone(), self.register.clone());
            Verifier { cluster, register, ..theirs.clone() }
        });
        let files = Files { own: newer.own.clone(), peers, clients };
        *self.files.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(files);
        Ok(())
    }

    fn newest(&self) -> Arc<Files> {
        Arc::clone(&self.files.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Like [`NodeTls::from_pem`], but reads files.
    ///
    /// # Errors
    /// If a file can't be read, or as [`NodeTls::from_pem`].
    pub fn load(
        cluster: &str,
        certificate: &Path,
        key: &Path,
        peer_authority: &Path,
        client_authority: &Path,
    ) -> Result<Self, TlsError> {
        let (certificate, key) = (read(certificate)?, read(key)?);
        let (peers, clients) = (read(peer_authority)?, read(client_authority)?);
        Self::from_pem(cluster, &certificate, &key, &peers, &clients)
    }

    /// The node in its certificate.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The cluster's name.
    #[must_use]
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// When its certificate or another of its chain expires, in seconds since the Unix epoch.
    #[must_use]
    pub fn valid_until(&self) -> u64 {
        self.newest().own.valid_until
    }

    /// The [`first_expiry`] of the authorities that it trusts for `party`.
    #[must_use]
    pub fn authority_valid_until(&self, party: Party) -> Option<u64> {
        self.newest().verifier(party).valid_until
    }

    /// The register of node certificates, shared by all ports.
    #[must_use]
    pub fn register(&self) -> &Register {
        &self.register
    }

    pub(crate) fn reset_secret(&self) -> [u8; 32] {
        self.newest().own.reset_secret
    }

    /// Settings for a listening port: the client port asks for certificates of the client
    /// authority, the other ports for those of the peer authority.
    pub(crate) fn listen(&self, kind: Kind) -> Result<QuicServerConfig, TlsError> {
        let party = match kind {
            Kind::Client => Party::Client,
            Kind::Peer | Kind::Gossip => Party::Peer,
        };
        let provider = &self.newest().own.provider;
        let newest = Arc::new(Newest { tls: self.clone(), party });
        let mut config = rustls::ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::Key)?
            .with_client_cert_verifier(newest.clone())
            .with_cert_resolver(newest);
        config.alpn_protocols = vec![kind.alpn().to_vec()];
        config.max_early_data_size = 0;
        config.send_half_rtt_data = false;
        config.send_tls13_tickets = 0;
        config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
        QuicServerConfig::try_from(config).map_err(|error| TlsError::Roots(error.to_string()))
    }

    pub(crate) fn dial(
        &self,
        kind: Kind,
        expect: Option<NodeId>,
    ) -> Result<QuicClientConfig, TlsError> {
        let files = self.newest();
        files.own.dial(&files.peers, kind, expect)
    }
}

impl ClientTls {
    /// Reads PEM texts: own certificate and key, and the certificate of the peer authority, which
    /// issues the certificates of nodes.
    ///
    /// # Errors
    /// If a text is malformed or the certificate is not for a client of `cluster`.
    pub fn from_pem(
        cluster: &str,
        certificate: &[u8],
        key: &[u8],
        peer_authority: &[u8],
    ) -> Result<Self, TlsError> {
        let (own, identity) = Own::from_pem(certificate, key)?;
        let caller = match identity {
            Identity::Client { cluster: theirs, caller } if theirs == cluster => caller,
            found => {
                let expected = format!("a client of cluster '{cluster}'");
                return Err(TlsError::Other { found, expected });
            }
        };
        let register = Register::default();
        let peers = verifier(Party::Peer, peer_authority, cluster, &own.provider, &register)?;
        Ok(Self { caller, own, peers })
    }

    /// Like [`ClientTls::from_pem`], but reads files.
    ///
    /// # Errors
    /// If a file can't be read, or as [`ClientTls::from_pem`].
    pub fn load(
        cluster: &str,
        certificate: &Path,
        key: &Path,
        peer_authority: &Path,
    ) -> Result<Self, TlsError> {
        Self::from_pem(cluster, &read(certificate)?, &read(key)?, &read(peer_authority)?)
    }

    /// The client, as its certificate names it.
    #[must_use]
    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    /// The register with the certificates of nodes that this client refuses.
    #[must_use]
    pub fn register(&self) -> &Register {
        &self.peers.register
    }

    pub(crate) fn reset_secret(&self) -> &[u8; 32] {
        &self.own.reset_secret
    }

    pub(crate) fn dial(&self, expect: Option<NodeId>) -> Result<QuicClientConfig, TlsError> {
        self.own.dial(&self.peers, Kind::Client, expect)
    }
}

impl Own {
    fn from_pem(certificate: &[u8], key: &[u8]) -> Result<(Self, Identity), TlsError> {
        let chain = certificates(certificate, "the certificate")?;
        let identity = Identity::of(&chain[0])?;
        let valid_until = first_expiry(certificate).ok_or(IdentityError::Malformed)?;
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|error| TlsError::Pem {
            what: "the private key".into(),
            reason: error.to_string(),
        })?;
        // Derived from the key, so it is secret, differs between nodes and survives a restart.
        let salt = ring::hkdf::Salt::new(ring::hkdf::HKDF_SHA256, b"cortado stateless reset");
        let mut reset_secret = [0; 32];
        salt.extract(key.secret_der())
            .expand(&[b"v1"], ring::hkdf::HKDF_SHA256)
            .and_then(|okm| okm.fill(&mut reset_secret))
            .map_err(|_| TlsError::Roots("key derivation failed".into()))?;
        let mut provider = crypto_provider();
        // Of the TLS 1.3 cipher suites, the mandatory one (RFC 8446 §9.1) costs the least per byte.
        let mandatory = CipherSuite::TLS13_AES_128_GCM_SHA256;
        provider.cipher_suites.sort_by_key(|suite| suite.suite() != mandatory);
        // If both ends offer P-384, rustls chooses it, and a handshake takes several times as long.
        provider.kx_groups.retain(|group| group.name() != NamedGroup::secp384r1);
        let provider = Arc::new(provider);
        let certified = CertifiedKey::from_der(chain, key, &provider).map_err(TlsError::Key)?;
        let certificate = Arc::new(SingleCertAndKey::from(certified));
        Ok((Self { certificate, provider, reset_secret, valid_until }, identity))
    }

    fn dial(
        &self,
        peers: &Verifier,
        kind: Kind,
        expect: Option<NodeId>,
    ) -> Result<QuicClientConfig, TlsError> {
        let mut config = rustls::ClientConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::Key)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Verifier { expect, ..peers.clone() }))
            .with_client_cert_resolver(self.certificate.clone());
        config.alpn_protocols = vec![kind.alpn().to_vec()];
        config.enable_early_data = false;
        config.resumption = Resumption::disabled();
        config.enable_sni = false;
        QuicClientConfig::try_from(config).map_err(|error| TlsError::Roots(error.to_string()))
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    fs::read(path).map_err(|source| TlsError::File { path: path.into(), source })
}

fn certificates(pem: &[u8], what: &str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let error = |reason: String| TlsError::Pem { what: what.into(), reason };
    let chain = CertificateDer::pem_slice_iter(pem)
        .collect::<Result<Vec<_>, _>>()
        .map_err(|e| error(e.to_string()))?;
    if chain.is_empty() { Err(error("there is no certificate in it".into())) } else { Ok(chain) }
}

/// The cryptography of every TLS connection.
#[must_use]
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange; see docs/internals/dependencies.md"
)]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// The earliest end of the certificates in a PEM text, in seconds since the Unix epoch; `None` if
/// it has no readable one.
#[must_use]
pub fn first_expiry(pem: &[u8]) -> Option<u64> {
    certificates(pem, "the text").ok()?.iter().filter_map(valid_until).min()
}

/// A verifier that trusts an authority's certificates. A file may hold several while one authority replaces another.
pub(crate) fn verifier(
    party: Party,
    pem: &[u8],
    cluster: &str,
    provider: &Arc<CryptoProvider>,
    register: &Register,
) -> Result<Verifier, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(pem, &format!("the {party} authority"))? {
        match Identity::of(&certificate) {
            Ok(found @ Identity::Authority { party: theirs, .. }) if theirs != party => {
                return Err(TlsError::Other { found, expected: format!("the {party} authority") });
            }
            // An authority made by other tools has no `urn:cortado:` name; the chain is checked all
            // the same.
            _ => roots.add(certificate).map_err(|error| TlsError::Roots(error.to_string()))?,
        }
    }
    let (roots, provider, register) = (Arc::new(roots), provider.clone(), register.clone());
    let clients = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
    let clients = clients.build().map_err(|error| TlsError::Roots(error.to_string()))?;
    let (cluster, valid_until) = (cluster.to_owned(), first_expiry(pem));
    Ok(Verifier { party, cluster, expect: None, roots, valid_until, clients, provider, register })
}
