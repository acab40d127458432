//! The tokens for HTTP, and the revoked certificates and tokens: a list that all nodes share. Each node
//! keeps it on disk and sends it to every node that it connects to. Two lists are merged, so the order
//! in which nodes receive changes does not matter.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::role::Role;

mod stored;

/// A token, as nodes keep it: they can check its secret, but do not know it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// Its id, which is the first half of the text that the holder sends.
    pub id: u64,
    /// SHA-256 of its secret, the second half.
    pub hash: [u8; 32],
    /// The name of its holder.
    pub name: String,
    /// What the holder may do.
    pub role: Role,
    /// When it was made, in milliseconds since the Unix epoch.
    pub made_ms: u64,
}

/// An admin's request about this list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessRequest {
    /// Asks for all tokens. Answered by [`crate::client::ClientResponse::Access`], with the streams of publishers
    /// as tail (postcard, [`Scopes`]).
    List,
    /// Adds a token. Answered by [`crate::client::ClientResponse::Accepted`] once enough members have it on
    /// disk.
    Add(Token),
    /// Revokes the certificate with this fingerprint. Answered by
    /// [`crate::client::ClientResponse::Accepted`] once enough members have it on disk.
    Revoke(u64),
    /// Revokes the token with this id. An error if there was never such a token.
    RevokeToken(u64),
    /// Like [`AccessRequest::Add`], for a token with the role publisher and the names of its streams.
    AddPublisher(Token, Vec<String>),
}

/// The names of the streams to which publishers may post, by the ids of their tokens.
pub type Scopes = BTreeMap<u64, Vec<String>>;

/// See the module's description.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "stored::Access", into = "stored::Access")]
pub struct Access {
    tokens: BTreeMap<u64, Token>,
    scopes: Scopes,
    revoked: BTreeSet<u64>,
}

/// Why nothing more can be added.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Full {
    /// Too many tokens.
    #[error("there are {} tokens, and no more can be: revoke some", Access::TOKENS)]
    Tokens,
    /// Too many revocations.
    #[error(
        "{} certificates and tokens are revoked, and no more can be: to shut out a certificate, replace the \
         authorities",
        Access::REVOKED
    )]
    Revoked,
}

impl Access {
    /// Most tokens.
    pub const TOKENS: usize = 1_000;
    /// Most revoked certificates and tokens.
    pub const REVOKED: usize = 10_000;
    /// Most streams of one publisher's token.
    pub const STREAMS: usize = 16;

    /// The first version of the protocol that can carry this list.
    #[must_use]
    pub fn since(&self) -> u32 {
        if self.scopes.is_empty() { 22 } else { 23 }
    }

    /// The streams of all valid tokens with the role publisher.
    #[must_use]
    pub fn scopes(&self) -> &Scopes {
        &self.scopes
    }

    /// Adds a token that may post to these streams; returns whether that is new.
    ///
    /// # Errors
    /// If there are too many.
    pub fn add_publisher(&mut self, token: Token, streams: Vec<String>) -> Result<bool, Full> {
        let id = token.id;
        let is_new = self.add(Token { role: Role::Publisher, ..token })?;
        if is_new {
            self.scopes.insert(id, streams);
        }
        Ok(is_new)
    }

    /// The valid tokens, ordered by id.
    pub fn tokens(&self) -> impl ExactSizeIterator<Item = &Token> {
        self.tokens.values()
    }

    /// The valid token with this id.
    #[must_use]
    pub fn token(&self, id: u64) -> Option<&Token> {
        self.tokens.get(&id)
    }

    /// The ids of revoked certificates and tokens.
    pub fn revoked(&self) -> impl Iterator<Item = u64> + '_ {
        self.revoked.iter().copied()
    }

    /// Whether this is the id of a valid token, or of anything that is revoked.
    #[must_use]
    pub fn knows(&self, id: u64) -> bool {
        self.tokens.contains_key(&id) || self.revoked.contains(&id)
    }

    /// Whether nothing was ever added.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.tokens.is_empty() && self.revoked.is_empty()
    }

    /// Adds a token; returns whether that is new.
    ///
    /// # Errors
    /// If there are too many.
    pub fn add(&mut self, token: Token) -> Result<bool, Full> {
        if self.revoked.contains(&token.id) || self.tokens.contains_key(&token.id) {
            return Ok(false);
        }
        if self.tokens.len() >= Self::TOKENS {
            return Err(Full::Tokens);
        }
        self.tokens.insert(token.id, token);
        Ok(true)
    }

    /// Revokes a certificate or a token; returns whether that is new.
    ///
    /// # Errors
    /// If too many are revoked.
    pub fn revoke(&mut self, id: u64) -> Result<bool, Full> {
        if self.revoked.contains(&id) {
            return Ok(false);
        }
        if self.revoked.len() >= Self::REVOKED {
            return Err(Full::Revoked);
        }
        self.tokens.remove(&id);
        self.scopes.remove(&id);
        self.revoked.insert(id);
        Ok(true)
    }

    /// Merges the list of another node; returns whether anything is new. Other nodes have the same
    /// limits. Two lists may exceed them together, because revocations are never dropped.
    pub fn join(&mut self, other: &Self) -> bool {
        let before = (self.tokens.len(), self.revoked.len());
        self.revoked.extend(&other.revoked);
        self.tokens.retain(|id, _| !self.revoked.contains(id));
        let gone = before.0 - self.tokens.len();
        for (id, token) in &other.tokens {
            if !self.revoked.contains(id) {
                self.tokens.entry(*id).or_insert_with(|| token.clone());
            }
        }
        self.scopes.extend(other.scopes.clone());
        self.scopes.retain(|id, _| self.tokens.contains_key(id));
        gone > 0 || before != (self.tokens.len(), self.revoked.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(id: u64) -> Token {
        Token { id, hash: [7; 32], name: "ci".into(), role: Role::Reader, made_ms: 1 }
    }

    #[test]
    fn two_lists_merge_to_the_same_list_in_either_order() {
        let (mut a, mut b) = (Access::default(), Access::default());
        assert_eq!(a.add(token(1)), Ok(true));
        assert_eq!(a.add(token(1)), Ok(false));
        assert!(b.join(&a) && !b.join(&a));
        assert_eq!(b.revoke(1), Ok(true));
        assert_eq!(a.add(token(2)), Ok(true));
        assert_eq!(b.add(token(1)), Ok(false), "what is revoked stays so");
        let (mut left, mut right) = (a.clone(), b.clone());
        assert!(left.join(&b) && right.join(&a));
        assert_eq!(left, right);
        assert_eq!(left.tokens().map(|token| token.id).collect::<Vec<_>>(), [2]);
        assert_eq!(left.revoked().collect::<Vec<_>>(), [1]);
    }

    #[test]
    fn tokens_and_revocations_have_limits() {
        let mut access = Access::default();
        for id in 0..Access::TOKENS as u64 {
            access.add(token(id)).unwrap();
        }
        assert!(access.add(token(5_000)).unwrap_err().to_string().contains("revoke some"));
        for id in 0..Access::REVOKED as u64 {
            access.revoke(id).unwrap();
        }
        assert_eq!(access.revoke(1 << 40), Err(Full::Revoked));
        assert_eq!(access.tokens().len(), 0);
    }
}
