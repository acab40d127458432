//! The text of a derived token: `cortado_ID_CLAIM.SIGNATURE`, with the id of its parent.
//!
//! The signature is an HMAC under the hash of the parent's secret, which only the nodes and the parent's holder have.

use cortado_protocol::access::Token;
use data_encoding::BASE64URL_NOPAD;
use ring::hmac;

/// What a derived token says.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) subject: String,
    /// In milliseconds since the Unix epoch.
    pub(crate) expires_ms: u64,
}

impl Claim {
    /// The whole token.
    pub(crate) fn signed_by(&self, parent: &Token) -> String {
        let claim = [&self.expires_ms.to_be_bytes(), self.subject.as_bytes()].concat();
        let signature = hmac::sign(&key_of(parent), &claim);
        let [claim, signature] =
            [&claim, signature.as_ref()].map(|bytes| BASE64URL_NOPAD.encode(bytes));
        format!("cortado_{:016x}_{claim}.{signature}", parent.id)
    }

    /// The claim in the text behind a token's id, if that parent has signed it.
    pub(crate) fn verified(text: &str, parent: &Token) -> Option<Self> {
        let (claim, signature) = text.split_once('.')?;
        let [claim, signature] =
            [claim, signature].map(|text| BASE64URL_NOPAD.decode(text.as_bytes()).ok());
        let claim = claim?;
        hmac::verify(&key_of(parent), &claim, &signature?).ok()?;
        let (expiry, subject) = claim.split_first_chunk()?;
        Some(Self {
            subject: str::from_utf8(subject).ok()?.to_owned(),
            expires_ms: u64::from_be_bytes(*expiry),
        })
    }
}

fn key_of(parent: &Token) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &parent.hash)
}

#[cfg(test)]
mod tests {
    use cortado_protocol::rights::Role;

    use super::*;

    #[test]
    fn only_the_signed_text_holds_and_only_under_its_parent() {
        let parent =
            Token { id: 1, hash: [7; 32], name: "portal".into(), role: Role::Member, made_ms: 0 };
        let claim = Claim { subject: "acme".into(), expires_ms: 1_800_000_000_000 };
        let token = claim.signed_by(&parent);
        // Python's hmac and base64 give this.
        assert_eq!(
            token,
            "cortado_0000000000000001_AAABoxhcUABhY21l.hkR-SNhNsvA3X-KjgH8VEDFAF1QmUMsofzNxASS6Vp8"
        );
        let text = &token["cortado_0000000000000001_".len()..];
        assert_eq!(Claim::verified(text, &parent), Some(claim));
        assert_eq!(Claim::verified(text, &Token { hash: [8; 32], ..parent.clone() }), None);
        for at in 0..text.len() {
            let other = if &text[at..=at] == "A" { "B" } else { "A" };
            let changed = [&text[..at], other, &text[at + 1..]].concat();
            assert_eq!(
                (Claim::verified(&changed, &parent), Claim::verified(&text[..at], &parent)),
                (None, None)
            );
        }
    }
}
