//! Certificates: those that nodes have shown since the start, and those of nodes and clients that are
//! barred. Owned by the TLS settings, filled by the verifiers, and used when a node is forgotten
//! or a certificate is revoked.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use cortado_protocol::{NodeId, content_hash};
use quinn::Connection;
use rustls_pki_types::CertificateDer;
use tokio::sync::watch;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::identity::peer_certificate;
use crate::refusal::{ConnectError, Refusal, Side};

/// How many certificates of one node are remembered.
const SEEN: usize = 4;

#[derive(Debug, Default)]
struct Certificates {
    /// For each node, the fingerprints of its certificates, newest last.
    seen: BTreeMap<NodeId, Vec<u64>>,
    barred: BTreeSet<u64>,
}

/// The certificates of nodes that this node has seen or barred. A certificate is valid for years,
/// so a forgotten node must be kept from joining again with it. Clones share one register.
#[derive(Clone, Default)]
pub struct Register {
    held: Arc<RwLock<Certificates>>,
    /// Changes with each certificate that is barred.
    barred: watch::Sender<()>,
}

impl fmt::Debug for Register {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Register")
    }
}

/// A hash of the part of a certificate that its authority has signed, which stands for it in the register.
/// The signature does not count: its holder can make another valid one from an ECDSA signature
/// (r, s), which is (r, -s), and would be another client with a hash of the whole.
#[must_use]
pub fn fingerprint(certificate: &CertificateDer<'_>) -> u64 {
    match X509Certificate::from_der(certificate) {
        Ok((_, parsed)) => content_hash(parsed.tbs_certificate.as_ref()),
        // TLS has read it before.
        Err(_) => content_hash(certificate),
    }
}

impl Register {
    /// Fingerprints of the certificates that the node has shown since this process started, newest
    /// last.
    #[must_use]
    pub fn seen(&self, node: NodeId) -> Vec<u64> {
        self.read().seen.get(&node).cloned().unwrap_or_default()
    }

    /// Bars these certificates: connections with them are refused from now on.
    pub fn bar(&self, certificates: impl IntoIterator<Item = u64>) {
        self.held.write().unwrap_or_else(PoisonError::into_inner).barred.extend(certificates);
        self.barred.send_replace(());
    }

    /// Whether a certificate (its fingerprint) is barred.
    #[must_use]
    pub fn is_barred(&self, fingerprint: u64) -> bool {
        self.read().barred.contains(&fingerprint)
    }

    /// Closes a connection if the certificate of its other side is barred; returns whether it is.
    pub fn close_if_barred(&self, connection: &Connection) -> bool {
        let is_barred = peer_certificate(connection)
            .is_ok_and(|certificate| self.is_barred(fingerprint(&certificate)));
        if is_barred {
            connection.close(Refusal::Revoked.code(), b"the certificate was revoked");
        }
        is_barred
    }

    /// Waits until the certificate of a connection's other side is barred, and closes the connection.
    pub async fn close_once_barred(&self, connection: &Connection) -> ConnectError {
        let mut news = self.barred.subscribe();
        while !self.close_if_barred(connection) {
            // It can't fail: this register has the sender.
            let _ = news.changed().await;
        }
        ConnectError::by(Side::Us, Refusal::Revoked)
    }

    /// Records a valid certificate that a node has shown.
    pub(crate) fn note(&self, node: NodeId, certificate: &CertificateDer<'_>) {
        let mark = fingerprint(certificate);
        if self.read().seen.get(&node).is_some_and(|seen| seen.last() == Some(&mark)) {
            return;
        }
        let mut held = self.held.write().unwrap_or_else(PoisonError::into_inner);
        let seen = held.seen.entry(node).or_default();
        seen.retain(|other| *other != mark);
        seen.push(mark);
        if seen.len() > SEEN {
            seen.remove(0);
        }
    }

    fn read(&self) -> RwLockReadGuard<'_, Certificates> {
        self.held.read().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::rights::Role;
    use rustls_pki_types::pem::PemObject;

    use super::*;
    use crate::{Authority, Party};

    /// The same certificate with the other signature that its holder can make: s becomes n - s.
    fn with_other_signature(certificate: &[u8]) -> Vec<u8> {
        // Order of P-256 (FIPS 186-5, D.1.2.3).
        const N: [u8; 32] = [
            0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
            0xbc, 0xe6, 0xfa, 0xad, 0xa7, 0x17, 0x9e, 0x84, 0xf3, 0xb9, 0xca, 0xc2, 0xfc, 0x63,
            0x25, 0x51,
        ];
        let (_, parsed) = X509Certificate::from_der(certificate).unwrap();
        let tbs = parsed.tbs_certificate.as_ref();
        let signature = parsed.signature_value.data.as_ref();
        // SEQUENCE { INTEGER r, INTEGER s }.
        let r_len = usize::from(signature[3]);
        let r = &signature[4..4 + r_len];
        let s = &signature[6 + r_len..];
        let mut wide = [0u8; 32];
        let s = s.strip_prefix(&[0]).unwrap_or(s);
        wide[32 - s.len()..].copy_from_slice(s);
        let mut borrow = 0;
        let mut other = [0u8; 32];
        for at in (0..32).rev() {
            let difference = i16::from(N[at]) - i16::from(wide[at]) - borrow;
            borrow = i16::from(difference < 0);
            other[at] = difference.rem_euclid(256) as u8;
        }
        let first = other.iter().position(|byte| *byte != 0).unwrap();
        let mut integer = other[first..].to_vec();
        if integer[0] >= 0x80 {
            integer.insert(0, 0);
        }
        let mut pair = vec![2, r_len as u8];
        pair.extend_from_slice(r);
        pair.extend([2, integer.len() as u8]);
        pair.extend(integer);
        let mut sequence = vec![0x30, pair.len() as u8];
        sequence.extend(pair);
        let mut bits = vec![3, sequence.len() as u8 + 1, 0];
        bits.extend(sequence);
        // The head has two bytes of length; the algorithm is what stands between the other parts.
        let algorithm = &certificate[4 + tbs.len()..certificate.len() - signature.len() - 3];
        let inner = [tbs, algorithm, &bits].concat();
        let mut whole = vec![0x30, 0x82];
        whole.extend((inner.len() as u16).to_be_bytes());
        whole.extend(inner);
        whole
    }

    #[test]
    fn another_signature_of_the_same_certificate_is_the_same_certificate() {
        let clients = Authority::generate("dev", Party::Client).unwrap();
        let issued = clients.issue_client("alice", Role::Client).unwrap();
        let der = CertificateDer::from_pem_slice(issued.certificate_pem.as_bytes()).unwrap();
        let other = CertificateDer::from(with_other_signature(&der));
        assert_ne!(der, other);
        let (_, parsed) = X509Certificate::from_der(&other).unwrap();
        let authority = CertificateDer::from_pem_slice(clients.certificate_pem().as_bytes());
        let authority = authority.unwrap();
        let (_, authority) = X509Certificate::from_der(&authority).unwrap();
        let key = ring::signature::UnparsedPublicKey::new(
            &ring::signature::ECDSA_P256_SHA256_ASN1,
            &authority.public_key().subject_public_key.data,
        );
        key.verify(parsed.tbs_certificate.as_ref(), &parsed.signature_value.data).unwrap();
        assert_eq!(fingerprint(&der), fingerprint(&other));
        let again = clients.issue_client("alice", Role::Client).unwrap();
        let again = CertificateDer::from_pem_slice(again.certificate_pem.as_bytes()).unwrap();
        assert_ne!(fingerprint(&der), fingerprint(&again));
    }
}
