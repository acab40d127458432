//! The server's side of SCRAM-SHA-256 (RFC 5802 and 7677): a client proves that it has a token, and does not send it.

use cortado_protocol::access::ScramKeys;
use data_encoding::BASE64;
use ring::digest::{SHA256, digest};
use ring::hmac;

use crate::failure::Failure;

const PLAIN: &str = "SCRAM-SHA-256";
/// The same with channel binding: the proof holds only for the certificate that the client has seen.
const BOUND: &str = "SCRAM-SHA-256-PLUS";

/// The mechanisms that a client may choose. `binding` is the hash of the connection's certificate.
pub(crate) fn mechanisms(binding: Option<&[u8]>) -> Vec<String> {
    binding.map(|_| BOUND).into_iter().chain([PLAIN]).map(str::to_owned).collect()
}

/// An exchange between the two messages of the client.
pub(crate) struct Exchange {
    /// The client's first message without its header.
    first: String,
    /// The answer to it.
    pub(crate) challenge: String,
    /// The channel and the nonce, with which the client's last message must begin.
    expected: [String; 2],
}

fn malformed() -> Failure {
    Failure::violation("a message of SCRAM is malformed")
}

impl Exchange {
    /// Reads the client's first message. As in PostgreSQL, the user's name in it does not count.
    pub(crate) fn begin(
        mechanism: &str,
        message: &[u8],
        binding: Option<&[u8]>,
        salt: &[u8],
        own_nonce: &str,
    ) -> Result<Self, Failure> {
        let message = str::from_utf8(message).map_err(|_| malformed())?;
        let (flag, first) = message.split_once(",,").ok_or_else(malformed)?;
        let bound = match (mechanism, flag, binding) {
            (BOUND, "p=tls-server-end-point", Some(hash)) => hash,
            // `y` says that the client was offered no binding. If there was an offer, somebody has removed it.
            (PLAIN, "n", _) | (PLAIN, "y", None) => &[],
            _ => {
                return Err(Failure::violation(
                    "the client's mechanism or channel binding is not what the node has offered",
                ));
            }
        };
        let nonce = first
            .strip_prefix("n=")
            .and_then(|rest| rest.split(',').nth(1)?.strip_prefix("r="))
            .filter(|nonce| !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic()))
            .ok_or_else(malformed)?;
        let nonce = format!("r={nonce}{own_nonce}");
        let channel = BASE64.encode(&[flag.as_bytes(), b",,", bound].concat());
        Ok(Self {
            first: first.to_owned(),
            challenge: format!("{nonce},s={},i={}", BASE64.encode(salt), ScramKeys::ITERATIONS),
            expected: [format!("c={channel}"), nonce],
        })
    }

    /// Reads the client's last message. Returns the id of the token that it proves, and the node's own proof.
    pub(crate) fn finish(
        &self,
        message: &[u8],
        tokens: impl IntoIterator<Item = (u64, ScramKeys)>,
    ) -> Result<(u64, String), Failure> {
        let message = str::from_utf8(message).map_err(|_| malformed())?;
        let (last, proof) = message.rsplit_once(",p=").ok_or_else(malformed)?;
        let proof = BASE64.decode(proof.as_bytes()).map_err(|_| malformed())?;
        let proof: [u8; 32] = proof.try_into().map_err(|_| malformed())?;
        if !last.split(',').take(2).eq(&self.expected) {
            return Err(Failure::violation(
                "the proof is for another connection; behind a proxy that ends TLS, set channel_binding=disable",
            ));
        }
        let signed = format!("{},{},{last}", self.first, self.challenge);
        let sign =
            |key: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), signed.as_bytes());
        let is_proved = |(_, keys): &(u64, ScramKeys)| {
            let mask = sign(&keys.stored);
            let client_key: [u8; 32] = std::array::from_fn(|at| proof[at] ^ mask.as_ref()[at]);
            // The client can't know this hash, so the time of the comparison tells it nothing.
            digest(&SHA256, &client_key).as_ref() == keys.stored
        };
        let (id, keys) = tokens.into_iter().find(is_proved).ok_or_else(Failure::wrong_password)?;
        Ok((id, format!("v={}", BASE64.encode(sign(&keys.server).as_ref()))))
    }
}

#[cfg(test)]
mod tests {
    use cortado_engine::sql::SqlState;

    use super::*;

    /// The values are those of Python's `hashlib` and `hmac` for the password `secret`.
    const LAST: &str = "c=cD10bHMtc2VydmVyLWVuZC1wb2ludCwsaGFzaA==,r=abcdef,p=vhb/yNPpU7u9ulIKjEJtl5+0HveGTd/789bqnzVgjUA=";
    const FIRST: (&str, &[u8]) = (BOUND, b"p=tls-server-end-point,,n=,r=abc");

    fn keys() -> ScramKeys {
        let key = |text: &str| BASE64.decode(text.as_bytes()).unwrap().try_into().unwrap();
        ScramKeys {
            stored: key("ZgOBnT3e4m6ug0RaWAjT+wbbWyjyg4tRSVs5YRrlckg="),
            server: key("aIEiGy0bV5Pa1w1/Ak6ms8TZoqDzKpnevZGpLsFZbek="),
        }
    }

    #[test]
    fn a_proof_names_its_token_among_those_of_a_user() {
        let exchange = Exchange::begin(FIRST.0, FIRST.1, Some(b"hash"), b"salt", "def").unwrap();
        let other = (1, ScramKeys { stored: [1; 32], ..keys() });
        assert_eq!(
            exchange.finish(LAST.as_bytes(), [other, (2, keys())]),
            Ok((2, "v=ARZQDxwdnIPdhRj+HZiFe+GkoZB98QF2ROJmEiKwofY=".to_owned()))
        );
        for tokens in [vec![other], Vec::new()] {
            assert_eq!(exchange.finish(LAST.as_bytes(), tokens), Err(Failure::wrong_password()));
        }
    }

    #[test]
    fn a_proof_holds_for_no_other_certificate_or_nonce() {
        for (binding, nonce) in [(b"else", "def"), (b"hash", "de")] {
            let exchange =
                Exchange::begin(FIRST.0, FIRST.1, Some(binding), b"salt", nonce).unwrap();
            assert_eq!(
                exchange.finish(LAST.as_bytes(), [(2, keys())]).unwrap_err().code,
                SqlState::PROTOCOL
            );
        }
    }

    #[test]
    fn a_client_that_has_missed_the_offer_of_a_binding_is_refused() {
        let begins = |(mechanism, message), binding| {
            Exchange::begin(mechanism, message, binding, b"salt", "def").is_ok()
        };
        let unaware = (PLAIN, &b"y,,n=,r=abc"[..]);
        assert!(begins(unaware, None) && !begins(unaware, Some(b"hash")));
        assert!(!begins(FIRST, None) && !begins((BOUND, b"n,,n=,r=abc"), Some(b"hash")));
    }
}
