//! TLS for HTTP, with a certificate of the user, because browsers do not know the cluster's
//! authorities.

use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock};

use anyhow::Context;
use cortado_postgres::Tls;
use rustls::ServerConfig;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

/// The configuration of new connections. Its files can be read again.
#[derive(Debug)]
pub struct Certificate(RwLock<(Arc<ServerConfig>, Tls)>);

impl Certificate {
    /// Reads a certificate with its chain, and its key (PEM).
    ///
    /// # Errors
    /// A sentence that names the file.
    pub fn load(chain: &Path, key: &Path) -> anyhow::Result<Self> {
        Ok(Self(RwLock::new(read(chain, key)?)))
    }

    /// Reads them again.
    ///
    /// # Errors
    /// As [`Certificate::load`]. Then nothing changes.
    pub fn renew(&self, chain: &Path, key: &Path) -> anyhow::Result<()> {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = read(chain, key)?;
        Ok(())
    }

    /// The configuration of the next connection.
    pub(crate) fn config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner).0)
    }

    /// The same for the PostgreSQL port.
    pub(crate) fn for_postgres(&self) -> Tls {
        self.0.read().unwrap_or_else(PoisonError::into_inner).1.clone()
    }
}

fn read(chain: &Path, key: &Path) -> anyhow::Result<(Arc<ServerConfig>, Tls)> {
    let of = |path: &Path| format!("the certificate for HTTP in {}", path.display());
    let certificates = CertificateDer::pem_file_iter(chain).with_context(|| of(chain))?;
    let certificates: Vec<_> = certificates.collect::<Result<_, _>>().with_context(|| of(chain))?;
    let secret = PrivateKeyDer::from_pem_file(key)
        .with_context(|| format!("the key for HTTP in {}", key.display()))?;
    let own = certificates.first().cloned().with_context(|| format!("{} is missing", of(chain)))?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_no_client_auth()
        .with_single_cert(certificates, secret)
        .with_context(|| of(chain))?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok((Arc::new(config.clone()), Tls::new(config, &own)))
}
