//! The tokens for HTTP, and the revoked certificates and tokens: a list that all nodes share. Each node
//! keeps it on disk and sends it to every node that it connects to. Two lists are merged, so the order
//! in which nodes receive changes does not matter.
//!
//! Revocations are a list, because short-lived certificates would need an authority that is always online.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use crate::frame::to_postcard;
use crate::limits::HEAD_BYTES;
use crate::role::Role;

mod stored;

/// Most bytes of a merged list. A longer one would fit no message, so none of its revocations would reach a peer.
const LIST_BYTES: usize = HEAD_BYTES - (4 << 10);
/// Most bytes of an encoded id.
const ID_BYTES: usize = 10;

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

/// What a node needs to check a token by SCRAM-SHA-256 (RFC 5802). The password is the token's whole text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramKeys {
    /// `StoredKey`, which checks the client's proof.
    pub stored: [u8; 32],
    /// `ServerKey`, which makes the node's proof.
    pub server: [u8; 32],
}

impl ScramKeys {
    /// The rounds of PBKDF2: the least that RFC 7677 asks for, since nobody can guess a token.
    pub const ITERATIONS: NonZeroU32 = NonZeroU32::new(4_096).expect("it is not zero");

    /// The salt of all tokens with this name. A node sends it before it knows which token the client has, and it
    /// does not tell whether there is one.
    #[must_use]
    pub fn salt(name: &str) -> Vec<u8> {
        format!("cortado token of {name}").into_bytes()
    }
}

/// An admin's request about this list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessRequest {
    /// Asks for all tokens. Answered by [`crate::client::ClientResponse::Access`], with their [`Scopes`] and
    /// [`Expiries`] as tail.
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
    /// Like [`AccessRequest::Add`], for a token that can also log in by SCRAM.
    AddWithScram(Token, ScramKeys),
    /// Like [`AccessRequest::Add`], for a token that expires at a time, in milliseconds since the Unix epoch. A publisher has
    /// streams, and any other role has keys.
    AddExpiring(Token, Vec<String>, Option<ScramKeys>, u64),
}

/// When tokens expire, in milliseconds since the Unix epoch, by their ids.
pub type Expiries = BTreeMap<u64, u64>;

/// The names of the streams to which publishers may post, by the ids of their tokens.
pub type Scopes = BTreeMap<u64, Vec<String>>;

/// The tokens and revocations that a node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "stored::Access", into = "stored::Access")]
pub struct Access {
    tokens: BTreeMap<u64, Token>,
    scopes: Scopes,
    scram: BTreeMap<u64, ScramKeys>,
    expiries: Expiries,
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

    /// Adds a token that can also log in by SCRAM; returns whether that is new.
    ///
    /// # Errors
    /// If there are too many.
    pub fn add_with_scram(&mut self, token: Token, keys: ScramKeys) -> Result<bool, Full> {
        let id = token.id;
        let is_new = self.add(token)?;
        if is_new {
            self.scram.insert(id, keys);
        }
        Ok(is_new)
    }

    /// Lets a new token expire.
    pub fn expire_at(&mut self, id: u64, unix_ms: u64) {
        self.expiries.extend(self.tokens.contains_key(&id).then_some((id, unix_ms)));
    }

    /// The tokens that expire. They stay in the list afterwards, since a clock may be wrong.
    #[must_use]
    pub fn expiries(&self) -> &Expiries {
        &self.expiries
    }

    /// The keys of the valid token with this id, if it has some.
    #[must_use]
    pub fn scram_keys(&self, id: u64) -> Option<ScramKeys> {
        self.scram.get(&id).copied()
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
        self.scram.remove(&id);
        self.expiries.remove(&id);
        self.revoked.insert(id);
        Ok(true)
    }

    /// Merges the list of another node; returns whether anything is new. The sides of a partition may exceed the
    /// limits together, so a merged list may have twice the tokens, and as many revocations as fit a message. Tokens
    /// always leave room for twice the limit of revocations, and no revocation is ever removed. [`Access::covers`]
    /// tells whether something was left out.
    pub fn join(&mut self, other: &Self) -> bool {
        let before = (self.tokens.len(), self.revoked.len());
        // These take less room than their tokens did.
        let gone = self.tokens.extract_if(.., |id, _| other.revoked.contains(id));
        self.revoked.extend(gone.map(|(id, _)| id));
        self.scopes.retain(|id, _| self.tokens.contains_key(id));
        self.scram.retain(|id, _| self.tokens.contains_key(id));
        self.expiries.retain(|id, _| self.tokens.contains_key(id));

        let mut room =
            LIST_BYTES.saturating_sub(self.tokens.values().map(|token| self.bytes_of(token)).sum());
        let free = (room / ID_BYTES).saturating_sub(self.revoked.len());
        let new: Vec<_> = other.revoked.difference(&self.revoked).copied().take(free).collect();
        self.revoked.extend(new);

        room = room.saturating_sub(ID_BYTES * self.revoked.len().max(2 * Self::REVOKED));
        for (id, token) in &other.tokens {
            let is_new = *id == token.id && !self.knows(*id) && !other.revoked.contains(id);
            if is_new
                && self.tokens.len() < 2 * Self::TOKENS
                && let Some(left) = room.checked_sub(other.bytes_of(token))
            {
                room = left;
                self.tokens.insert(*id, token.clone());
                self.scopes.extend(other.scopes.get(id).map(|streams| (*id, streams.clone())));
                self.scram.extend(other.scram_keys(*id).map(|keys| (*id, keys)));
                self.expiries.extend(other.expiries.get_key_value(id));
            }
        }
        before != (self.tokens.len(), self.revoked.len())
    }

    /// Whether it has every revocation of another list, and has or revokes every token.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        self.revoked.is_superset(&other.revoked) && other.tokens.keys().all(|id| self.knows(*id))
    }

    /// At least the bytes that one of its tokens takes in a message.
    fn bytes_of(&self, token: &Token) -> usize {
        let (id, expiry) = (token.id, self.expiries.get(&token.id));
        ID_BYTES + to_postcard(&(token, self.scopes.get(&id), self.scram_keys(id), expiry)).len()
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
    fn the_keys_of_scram_come_and_go_with_their_token() {
        let (mut a, mut b) = (Access::default(), Access::default());
        let keys = ScramKeys { stored: [1; 32], server: [2; 32] };
        a.add_with_scram(token(1), keys).unwrap();
        assert!(b.join(&crate::frame::from_postcard(&to_postcard(&a)).unwrap()));
        assert_eq!((b.token(1), b.scram_keys(1)), (Some(&token(1)), Some(keys)));
        b.revoke(1).unwrap();
        assert!(a.join(&b));
        assert_eq!((a.scram_keys(1), &a), (None, &b));
    }

    #[test]
    fn an_expiry_comes_and_goes_with_its_token() {
        let (mut a, mut b) = (Access::default(), Access::default());
        a.add_with_scram(token(1), ScramKeys { stored: [1; 32], server: [2; 32] }).unwrap();
        a.add_publisher(token(2), vec!["usage".to_owned()]).unwrap();
        (1..4).for_each(|id| a.expire_at(id, 10 * id));
        assert!(b.join(&crate::frame::from_postcard(&to_postcard(&a)).unwrap()));
        assert_eq!((&b, b.expiries()), (&a, &[(1, 10), (2, 20)].into()));
        b.revoke(1).unwrap();
        assert!(a.join(&b));
        assert_eq!((&a, a.expiries()), (&b, &[(2, 20)].into()));
    }

    /// A list with so many tokens and revocations, whose ids no other side has.
    fn side(side: u64, tokens: usize, revoked: usize) -> Access {
        let mut ids = (0..).map(|at| u64::MAX - (side << 32) - at);
        let tokens = ids.by_ref().take(tokens).map(|id| (id, token(id))).collect();
        Access { tokens, revoked: ids.take(revoked).collect(), ..Access::default() }
    }

    #[test]
    fn full_lists_of_many_sides_lose_no_revocation() {
        let mut merged = Access::default();
        for at in 0..10 {
            let list = side(at, Access::TOKENS, Access::REVOKED);
            assert!(merged.join(&list));
            assert_eq!(merged.covers(&list), at < 2);
        }
        assert_eq!(
            (merged.tokens.len(), merged.revoked.len()),
            (2 * Access::TOKENS, 10 * Access::REVOKED)
        );
    }

    #[test]
    fn a_merged_list_fits_a_message_and_still_revokes_its_tokens() {
        let (mut own, flood) = (side(0, 5, 5), side(1, 3_000, 300_000));
        let mut merged = own.clone();
        assert!(merged.join(&flood) && !merged.covers(&flood) && merged.covers(&own));
        assert!(to_postcard(&merged).len() < HEAD_BYTES);
        own.revoke(u64::MAX).unwrap();
        assert!(merged.join(&own) && merged.covers(&own) && merged.token(u64::MAX).is_none());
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
