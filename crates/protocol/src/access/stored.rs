//! The list as nodes store and send it. The streams of a publisher, the keys of SCRAM and an expiry are a part of the role here,
//! so a list without them has the bytes that every release reads.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Expiries, Scopes, ScramKeys};
use crate::role;

#[derive(Serialize, Deserialize)]
pub(super) struct Access {
    tokens: BTreeMap<u64, Token>,
    revoked: BTreeSet<u64>,
}

#[derive(Serialize, Deserialize)]
struct Token {
    id: u64,
    hash: [u8; 32],
    name: String,
    role: Role,
    made_ms: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Role {
    Client,
    Reader,
    Admin,
    Publisher(Vec<String>),
    WithScram(role::Role, ScramKeys),
    Expiring(role::Role, Option<Vec<String>>, Option<ScramKeys>, u64),
    Member,
}

impl From<super::Access> for Access {
    fn from(super::Access { tokens, mut scopes, scram, expiries, revoked }: super::Access) -> Self {
        let stored = |(key, super::Token { id, hash, name, role, made_ms })| {
            let role = match (role, scram.get(&key)) {
                (role, keys) if expiries.contains_key(&key) => {
                    Role::Expiring(role, scopes.remove(&key), keys.copied(), expiries[&key])
                }
                (role, Some(keys)) => Role::WithScram(role, *keys),
                (role::Role::Client, None) => Role::Client,
                (role::Role::Reader, None) => Role::Reader,
                (role::Role::Admin, None) => Role::Admin,
                (role::Role::Member, None) => Role::Member,
                (role::Role::Publisher, None) => {
                    Role::Publisher(scopes.remove(&key).unwrap_or_default())
                }
            };
            (key, Token { id, hash, name, role, made_ms })
        };
        Self { tokens: tokens.into_iter().map(stored).collect(), revoked }
    }
}

impl From<Access> for super::Access {
    fn from(Access { tokens, revoked }: Access) -> Self {
        let (mut scopes, mut scram, mut expiries) =
            (Scopes::new(), BTreeMap::new(), Expiries::new());
        let token = |(key, Token { id, hash, name, role, made_ms })| {
            let role = match role {
                Role::Client => role::Role::Client,
                Role::Reader => role::Role::Reader,
                Role::Admin => role::Role::Admin,
                Role::Member => role::Role::Member,
                Role::WithScram(role, keys) => {
                    scram.insert(key, keys);
                    role
                }
                Role::Expiring(role, streams, keys, unix_ms) => {
                    scopes.extend(streams.map(|streams| (key, streams)));
                    scram.extend(keys.map(|keys| (key, keys)));
                    expiries.insert(key, unix_ms);
                    role
                }
                Role::Publisher(streams) => {
                    scopes.insert(key, streams);
                    role::Role::Publisher
                }
            };
            (key, super::Token { id, hash, name, role, made_ms })
        };
        let tokens = tokens.into_iter().map(token).collect();
        Self { tokens, scopes, scram, expiries, revoked }
    }
}
