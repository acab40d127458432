//! Sets up the HTTP client: its proxy, and the authorities that it trusts.

use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use reqwest::{Client, Proxy, redirect};
use rustls::{ClientConfig, RootCertStore};

use crate::error::Error;
use crate::settings::Settings;

/// Time for a connection, with its tunnel and its handshake.
const CONNECT_WITHIN: Duration = Duration::from_secs(10);

/// A client that follows no redirect. It leaves it to [`exchange`](crate::exchange) to give a silent connection up.
pub(crate) fn client(settings: &Settings) -> Result<Client, Error> {
    let tls = ClientConfig::builder_with_provider(Arc::new(cortado_transport::crypto_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::Refused(error.to_string()))?
        .with_root_certificates(authorities(settings.authorities.as_deref())?)
        .with_no_client_auth();
    let refused = |error: reqwest::Error| Error::Refused(error.to_string());
    let mut builder = Client::builder()
        .tls_backend_preconfigured(tls)
        .connect_timeout(CONNECT_WITHIN)
        .tcp_keepalive(None)
        .redirect(redirect::Policy::none())
        .no_proxy();
    #[cfg(target_os = "linux")]
    {
        builder = builder.tcp_user_timeout(None);
    }
    if let Some(chosen) = &settings.proxy {
        let mut proxy = Proxy::all(chosen.uri().to_string()).map_err(refused)?;
        if let Some(login) = chosen.basic_auth() {
            proxy = proxy.custom_http_auth(login.clone());
        }
        builder = builder.proxy(proxy);
    }
    builder.build().map_err(refused)
}

/// The authorities in a file, or else those of the system.
fn authorities(file: Option<&Path>) -> Result<Arc<RootCertStore>, Error> {
    static OF_SYSTEM: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Arc::new(roots)
    });
    let Some(file) = file else { return Ok(Arc::clone(&OF_SYSTEM)) };
    let (loaded, mut roots) =
        (rustls_native_certs::load_certs_from_paths(Some(file), None), RootCertStore::empty());
    roots.add_parsable_certificates(loaded.certs);
    if roots.is_empty() {
        let why = loaded.errors.first().map(|error| format!(" ({error})")).unwrap_or_default();
        return Err(Error::Refused(format!(
            "AWS_CA_BUNDLE names {}, which has no certificate in PEM format{why}",
            file.display()
        )));
    }
    Ok(Arc::new(roots))
}
