//! Makes and revokes the certificates and tokens of a cluster's users.

use std::fs;
use std::path::{Path, PathBuf};

use cortado_protocol::access::{Access, AccessRequest, Expiries, Scopes, ScramKeys, Token};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::frame;
use cortado_protocol::rights::Role;
use cortado_sdk::{Requests, requests};
use cortado_transport::{Profile, checked_name};
use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom, SystemRandom};
use ring::{hmac, pbkdf2};

use crate::authorities::{Authorities, fingerprint_of, internal};
use crate::{Cluster, Error};

/// The start of every token, by which people and scanners for secrets recognize one.
const TOKEN: &str = "cortado_";

/// Makes the profile of another client with the authority in a cluster's folder. Returns where a copy
/// of its certificate is kept.
///
/// # Errors
/// [`Error::BadInput`] if there is no authority, the name can't be one, the role is that of a
/// publisher, or `out` has a profile.
pub(crate) fn make_client(
    dir: &Path,
    name: &str,
    role: Role,
    out: &Path,
) -> Result<PathBuf, Error> {
    if role == Role::Publisher {
        return Err(Error::bad_input(format!(
            "only a token can have the role publisher: cortado init token {name} --role publisher --stream NAME"
        )));
    }
    let authorities = Authorities::of_cluster(dir)?;
    if out.join(Profile::FILE).exists() {
        return Err(Error::bad_input(format!(
            "{} has a profile already: choose another folder",
            out.display()
        )));
    }
    checked_name(name).map_err(internal)?;
    let original = Profile::load(dir).map_err(internal)?;
    fs::create_dir_all(out).map_err(|source| Error::io("create", out, source))?;
    let mut profile = Profile::new(out, &original.cluster, original.addresses);
    profile.published = original.published;
    let kept = authorities.write_client(&profile, name, role)?;
    // Written last: a folder with a profile is complete.
    profile.save().map_err(internal)?;
    Ok(kept)
}

/// A new token. Its text is not stored anywhere, so it can be shown only now.
pub(crate) struct NewToken {
    /// Its id.
    pub(crate) id: u64,
    /// The text for the header: `Authorization: Bearer TEXT`.
    pub(crate) text: String,
}

/// Makes a token that may expire, at a time in milliseconds since the Unix epoch. Only a publisher has streams.
pub(crate) async fn add_token(
    cluster: &Cluster,
    (name, role): (&str, Role),
    streams: &[String],
    expires_ms: Option<u64>,
) -> Result<NewToken, Error> {
    if role != Role::Publisher && !streams.is_empty() {
        return Err(Error::bad_input(format!(
            "--stream does not limit the role {role}: use --role publisher"
        )));
    }
    if role == Role::Publisher && !(1..=Access::STREAMS).contains(&streams.len()) {
        return Err(Error::bad_input(format!(
            "a publisher posts to 1 to {} streams: name each with --stream NAME",
            Access::STREAMS
        )));
    }
    let (token, made) = new_token(name, role)?;
    let keys = (role != Role::Publisher).then(|| scram_keys(name, &made.text));
    let request = match (expires_ms, keys) {
        (Some(unix_ms), _) => AccessRequest::AddExpiring(token, streams.to_vec(), keys, unix_ms),
        (None, Some(keys)) => AccessRequest::AddWithScram(token, keys),
        (None, None) => AccessRequest::AddPublisher(token, streams.to_vec()),
    };
    cluster.demand(ClientRequest::Access(request)).await?;
    let detail = format!("token {:016x} with the role {role}", made.id);
    let detail = [&[detail], streams].concat().join(", ");
    record(cluster, "CREATE TOKEN", name, detail).await;
    Ok(made)
}

/// The keys by RFC 5802, section 3.
fn scram_keys(name: &str, password: &str) -> ScramKeys {
    let (salt, mut salted) = (ScramKeys::salt(name), [0; 32]);
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        ScramKeys::ITERATIONS,
        &salt,
        password.as_bytes(),
        &mut salted,
    );
    let key = hmac::Key::new(hmac::HMAC_SHA256, &salted);
    let mut keys = ScramKeys { stored: [0; 32], server: [0; 32] };
    keys.stored.copy_from_slice(digest(&SHA256, hmac::sign(&key, b"Client Key").as_ref()).as_ref());
    keys.server.copy_from_slice(hmac::sign(&key, b"Server Key").as_ref());
    keys
}

/// A random token: as nodes keep it, and as its holder gets it.
fn new_token(name: &str, role: Role) -> Result<(Token, NewToken), Error> {
    checked_name(name).map_err(internal)?;
    let mut random = [0u8; 40];
    SystemRandom::new()
        .fill(&mut random)
        .map_err(|_| Error::bad_input("the system has no random numbers"))?;
    let (id, secret) = random.split_at(8);
    let id = u64::from_be_bytes(id.try_into().expect("eight bytes"));
    let secret: String = secret.iter().map(|byte| format!("{byte:02x}")).collect();
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, secret.as_bytes()).as_ref());
    let made = cortado_sdk::terms::now();
    let made_ms = u64::try_from(made.as_millis()).unwrap_or_default();
    let token = Token { id, hash, name: name.to_owned(), role, made_ms };
    Ok((token, NewToken { id, text: format!("{TOKEN}{id:016x}_{secret}") }))
}

/// The valid tokens without their hashes, the streams of publishers, and the times at which tokens expire.
pub(crate) async fn tokens(cluster: &Cluster) -> Result<(Vec<Token>, (Scopes, Expiries)), Error> {
    match cluster.ask(ClientRequest::Access(AccessRequest::List)).await? {
        (ClientResponse::Access(tokens), tail) => {
            Ok((tokens, frame::from_postcard(&tail).map_err(internal)?))
        }
        _ => Err(Error::unexpected()),
    }
}

/// What can be revoked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Revoked {
    /// The certificate in this file.
    Certificate(PathBuf),
    /// The token of this id.
    Token(u64),
}

/// Revokes a certificate or a token.
///
/// # Errors
/// [`Error::BadInput`] if `what` is neither; [`Error::NotFound`] if there is no such token; otherwise like
/// [`Cluster::request`].
pub(crate) async fn revoke(cluster: &Cluster, what: &str) -> Result<Revoked, Error> {
    let path = Path::new(what);
    if path.exists() {
        let file = if path.is_dir() {
            let profile = Profile::load(path).map_err(internal)?;
            profile.dir.join(profile.cert)
        } else {
            path.to_owned()
        };
        let certificate = fingerprint_of(&file)?;
        cluster.demand(ClientRequest::Access(AccessRequest::Revoke(certificate))).await?;
        cluster.bar(certificate);
        record(cluster, "REVOKE CERTIFICATE", &format!("{certificate:016x}"), what.to_owned())
            .await;
        return Ok(Revoked::Certificate(file));
    }
    let id = token_id(what).ok_or_else(|| {
        Error::bad_input(format!(
            "'{what}' is no file of a certificate, no folder of a profile, and no token or its id (see \
             `cortado tokens`)"
        ))
    })?;
    // The name is only for the record, so the revocation does not depend on the list.
    let name = match tokens(cluster).await {
        Ok((all, _)) => all.into_iter().find(|token| token.id == id).map(|token| token.name),
        Err(_) => Some(format!("{id:016x}")),
    };
    cluster.demand(ClientRequest::Access(AccessRequest::RevokeToken(id))).await?;
    if let Some(name) = name {
        record(cluster, "REVOKE TOKEN", &name, format!("token {id:016x}")).await;
    }
    Ok(Revoked::Token(id))
}

/// Adds a change to `cortado_changes`. Tokens need no catalog, so the change holds in any case.
async fn record(cluster: &Cluster, action: &str, object: &str, detail: String) {
    let note = requests::note(action, object.to_owned(), detail);
    requests::record(cluster, note).await.inspect(|warning| tracing::error!("{warning}"));
}

/// The id of a token, from itself or from its id.
fn token_id(text: &str) -> Option<u64> {
    let id = match text.strip_prefix(TOKEN) {
        Some(rest) => rest.split_once('_').map_or(rest, |(id, _)| id),
        None => text,
    };
    let hexadecimal = id.len() == 16 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    hexadecimal.then(|| u64::from_str_radix(id, 16).ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_known_by_itself_and_by_its_id() {
        assert_eq!(token_id("cortado_00000000000000ff_abc"), Some(255));
        assert_eq!(token_id("00000000000000ff"), Some(255));
        for text in ["", "ff", "cortado_", "cortado_xyz_1", "alice", "+0000000000000ff"] {
            assert_eq!(token_id(text), None, "{text}");
        }
    }
}
