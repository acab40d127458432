//! TLS for HTTP, with a certificate of the user, because browsers do not know the cluster's
//! authorities.

use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};

use cortado_postgres::Tls;
use rustls::ServerConfig;
use rustls_pki_types::pem::{self, PemObject};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

/// Which file the operator has to correct.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The chain can't be read.
    #[error("the certificate for HTTP in {}", .0.display())]
    Chain(PathBuf, #[source] pem::Error),
    /// The chain's file has no certificate.
    #[error("the certificate for HTTP in {} is missing", .0.display())]
    Missing(PathBuf),
    /// The key can't be read.
    #[error("the key for HTTP in {}", .0.display())]
    Key(PathBuf, #[source] pem::Error),
    /// The certificate is malformed, or is not that of the key.
    #[error("the certificate for HTTP in {}", .0.display())]
    Unusable(PathBuf, #[source] rustls::Error),
}

/// The configuration of new connections. Its files can be read again.
#[derive(Debug)]
pub struct Certificate(RwLock<(Arc<ServerConfig>, Tls)>);

impl Certificate {
    /// Reads a certificate with its chain, and its key (PEM).
    ///
    /// # Errors
    /// If a file can't be read, or the two do not fit.
    pub fn load(chain: &Path, key: &Path) -> Result<Self, CertificateError> {
        Ok(Self(RwLock::new(read(chain, key)?)))
    }

    /// Reads them again.
    ///
    /// # Errors
    /// As [`Certificate::load`]. Then nothing changes.
    pub fn renew(&self, chain: &Path, key: &Path) -> Result<(), CertificateError> {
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

fn read(chain: &Path, key: &Path) -> Result<(Arc<ServerConfig>, Tls), CertificateError> {
    let certificates: Vec<_> = CertificateDer::pem_file_iter(chain)
        .and_then(Iterator::collect)
        .map_err(|error| CertificateError::Chain(chain.to_owned(), error))?;
    let secret = PrivateKeyDer::from_pem_file(key)
        .map_err(|error| CertificateError::Key(key.to_owned(), error))?;
    let own = certificates.first().cloned();
    let own = own.ok_or_else(|| CertificateError::Missing(chain.to_owned()))?;
    let provider = Arc::new(cortado_transport::crypto_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .and_then(|config| config.with_no_client_auth().with_single_cert(certificates, secret))
        .map_err(|error| CertificateError::Unusable(chain.to_owned(), error))?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok((Arc::new(config.clone()), Tls::new(config, &own)))
}
