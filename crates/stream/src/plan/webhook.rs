//! The webhooks of a plan, and their secrets.
//!
//! The path of a URL is often all that authorizes a request. So it is a secret, like the key for signatures and the
//! values of headers: only the scheme and the host are shown.
//!
//! A webhook that names no secret is signed with a key that follows from its URL and its stream's seed. So the key
//! outlasts every change of a view, and no receiver can sign for another one.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use cortado_engine::CompileError;
use cortado_protocol::stream::WebhookSeed;
use cortado_protocol::{JobId, Rules};
use data_encoding::BASE64;
use ring::hmac;
use serde::Deserialize;

use super::identity::needs_upgrade;
use super::span::span_ms;

/// Longest URL, in bytes.
const URL_BYTES: usize = 2_048;
/// Most attempts that a webhook can name.
const ATTEMPTS: u32 = 100;
/// A webhook that names no number of attempts tries a row for so long: over a long weekend.
const TRIES_FOR: Duration = Duration::from_secs(4 * 86_400);
/// The start of a key for signatures, and the bytes that the key may have (Standard Webhooks).
const KEY_PREFIX: &str = "whsec_";
const KEY_BYTES: std::ops::RangeInclusive<usize> = 24..=64;
/// Most headers that a plan names for a webhook.
const HEADERS: usize = 16;
/// Headers that nodes set.
const OWN_HEADERS: [&str; 9] = [
    "connection",
    "content-length",
    "content-type",
    "host",
    "idempotency-key",
    "transfer-encoding",
    "webhook-id",
    "webhook-signature",
    "webhook-timestamp",
];
/// What stands for a secret.
const HIDDEN: &str = "...";

/// A webhook as it is written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WebhookTable {
    pub(super) output: String,
    webhook: String,
    secret: Option<String>,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    retry: Option<Retry>,
    first: Option<String>,
    longest: Option<String>,
    attempts: Option<u32>,
}

/// How the pauses between attempts grow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Retry {
    /// Each is twice as long as the one before.
    #[default]
    Exponential,
    /// Each is longer by the first one.
    Linear,
    /// All are equally long.
    Fixed,
}

/// A webhook that receives the rows of an output.
#[derive(Clone)]
pub struct Webhook {
    /// The output's name.
    pub output: String,
    /// An `http` or `https` URL. It is a secret: people get [`Webhook::shown`].
    pub url: String,
    attempts: Option<u32>,
    key: Option<Vec<u8>>,
    headers: Vec<(String, String)>,
    retry: Retry,
    first_ms: i64,
    longest_ms: i64,
}

impl Webhook {
    /// The keys of a view's webhook after a change of some of them. An empty URL removes the webhook, and an empty
    /// secret or header removes that.
    ///
    /// # Errors
    /// If either is no TOML, or no URL is left.
    pub fn changed(keys: Option<&str>, changes: &str) -> Result<Option<String>, String> {
        fn merge(keys: &mut toml::Table, changes: toml::Table) {
            for (key, value) in changes {
                match (keys.entry(key.clone()).or_insert_with(|| toml::Table::new().into()), value)
                {
                    (toml::Value::Table(own), toml::Value::Table(changes)) => merge(own, changes),
                    (_, value) if value.as_str() == Some("") => drop(keys.remove(&key)),
                    (own, value) => *own = value,
                }
            }
        }
        let read = |text: &str| {
            text.parse::<toml::Table>()
                .map_err(|_| "the options of the webhook can't be read".to_owned())
        };
        let (mut keys, changes) = (read(keys.unwrap_or_default())?, read(changes)?);
        let is_removed = changes.get("webhook").is_some_and(|url| url.as_str() == Some(""));
        merge(&mut keys, changes);
        match keys.contains_key("webhook") {
            true => Ok(Some(keys.to_string())),
            false if is_removed => Ok(None),
            false => Err("the view has no webhook; add webhook = 'URL'".to_owned()),
        }
    }

    /// The webhook of a view. `keys` are those of a `[[webhooks]]` table without `output`, as TOML.
    ///
    /// # Errors
    /// A sentence that says which key is wrong.
    pub fn of_view(name: &str, keys: &str) -> Result<Self, String> {
        let sentence = |error: toml::de::Error| error.message().to_owned();
        let mut table: toml::Table = toml::from_str(keys).map_err(sentence)?;
        if table.insert("output".to_owned(), name.into()).is_some() {
            return Err("the webhook of a view has no 'output': it gets the view's rows".to_owned());
        }
        Ok(Self::new(table.try_into().map_err(sentence)?, Rules::V2)?)
    }

    /// Checks a webhook of a plan with these rules.
    pub(super) fn new(table: WebhookTable, rules: Rules) -> Result<Self, CompileError> {
        let WebhookTable { output, webhook: url, secret, headers, retry, first, longest, attempts } =
            table;
        let is_plain = url.len() <= URL_BYTES && url.bytes().all(|byte| byte.is_ascii_graphic());
        let is_host = |host: &str| !host.is_empty() && !host.contains(['@', '?', '#']);
        if !is_plain || !split(&url).is_some_and(|(_, authority, _)| is_host(authority)) {
            return Err(format!(
                "'webhook' is no URL: expected http://HOST:PORT/PATH or https://…, without a user name, in up \
                 to {URL_BYTES} bytes"
            ).into());
        }
        if rules == Rules::V1 && (secret.is_some() || !headers.is_empty()) {
            return Err(needs_upgrade("a webhook with 'secret' or 'headers'").into());
        }
        let key = secret.map(|secret| key_of(&secret)).transpose()?;
        if headers.len() > HEADERS {
            return Err(format!("'headers' names up to {HEADERS} headers").into());
        }
        let headers = headers.into_iter().map(|(name, value)| header(name, value));
        let headers = headers.collect::<Result<_, _>>()?;
        let first_ms = span_ms(first.as_deref().unwrap_or("1s"), 1)?;
        let longest_ms = span_ms(longest.as_deref().unwrap_or("1m"), 1)?;
        if longest_ms < first_ms || attempts.is_some_and(|named| !(1..=ATTEMPTS).contains(&named)) {
            return Err(format!(
                "'longest' is at least as long as 'first', and 'attempts' is 1 to {ATTEMPTS}"
            )
            .into());
        }
        let retry = retry.unwrap_or_default();
        Ok(Self { output, url, attempts, key, headers, retry, first_ms, longest_ms })
    }

    /// The pause before the next attempt, after this number of failed ones, in milliseconds.
    #[must_use]
    pub fn pause_ms(&self, failed: u32) -> i64 {
        let times = match self.retry {
            Retry::Exponential => 2_i64.saturating_pow(failed.saturating_sub(1)),
            Retry::Linear => i64::from(failed),
            Retry::Fixed => 1,
        };
        self.first_ms.saturating_mul(times.max(1)).min(self.longest_ms)
    }

    /// The longest pause between two attempts, in milliseconds.
    #[must_use]
    pub const fn longest_ms(&self) -> i64 {
        self.longest_ms
    }

    /// Whether a row is given up that has failed so often, and for so long.
    #[must_use]
    pub fn gives_up(&self, failed: u32, failing_for: Duration) -> bool {
        self.attempts.map_or(failing_for >= TRIES_FOR, |attempts| failed >= attempts)
    }

    /// Whether it names no secret, so that its stream's seed signs its requests.
    #[must_use]
    pub const fn needs_seed(&self) -> bool {
        self.key.is_none()
    }

    /// The keys with which requests are signed: its own, or else one for each seed of its stream.
    #[must_use]
    pub fn keys(&self, seeds: &[WebhookSeed]) -> Vec<Vec<u8>> {
        match &self.key {
            Some(key) => vec![key.clone()],
            None => seeds.iter().map(|seed| derive(seed, self.url.as_bytes()).to_vec()).collect(),
        }
    }

    /// The secret with which a receiver verifies what a seed signs.
    #[must_use]
    pub fn secret_of(&self, seed: &WebhookSeed) -> String {
        format!("{KEY_PREFIX}{}", BASE64.encode(&derive(seed, self.url.as_bytes())))
    }

    /// The seed of a stream, from the random bytes of a process.
    #[must_use]
    pub fn seed(entropy: &WebhookSeed, stream: JobId) -> WebhookSeed {
        WebhookSeed(derive(entropy, &stream.0.to_be_bytes()))
    }

    /// The names and values of the headers that the plan adds.
    #[must_use]
    pub fn headers(&self) -> &[(String, String)] {
        &self.headers
    }

    /// The keys of a view's webhook without its secret, its headers and the path of its URL.
    #[must_use]
    pub fn without_secrets(keys: &str) -> String {
        let mut webhook = keys.parse().unwrap_or_default();
        hide_secrets(&mut webhook);
        webhook.to_string()
    }

    /// The URL without its path.
    #[must_use]
    pub fn shown(&self) -> String {
        without_path(&self.url)
    }

    /// The host, without brackets, and the port.
    #[must_use]
    pub fn host_and_port(&self) -> (&str, u16) {
        let (scheme, authority, _) = split(&self.url).unwrap_or_default();
        let with_port =
            authority.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) =
            with_port.unwrap_or((authority, if scheme == "https" { 443 } else { 80 }));
        (host.trim_start_matches('[').trim_end_matches(']'), port)
    }
}

impl fmt::Debug for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Webhook({} to {})", self.output, self.shown())
    }
}

/// HMAC-SHA256, so the result tells nothing of the seed, or of what it gives for other labels.
fn derive(seed: &WebhookSeed, label: &[u8]) -> [u8; 32] {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &seed.0), label);
    tag.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

/// The scheme, the authority, and the path without its first slash.
fn split(url: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) =
        url.split_once("://").filter(|(scheme, _)| ["http", "https"].contains(scheme))?;
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    Some((scheme, authority, path))
}

/// A URL with [`HIDDEN`] in place of its path.
pub(crate) fn without_path(url: &str) -> String {
    match split(url) {
        Some((_, _, "")) => url.to_owned(),
        Some((scheme, authority, _)) => format!("{scheme}://{authority}/{HIDDEN}"),
        None => HIDDEN.to_owned(),
    }
}

fn key_of(secret: &str) -> Result<Vec<u8>, CompileError> {
    let key = secret.strip_prefix(KEY_PREFIX).and_then(|key| BASE64.decode(key.as_bytes()).ok());
    key.filter(|key| KEY_BYTES.contains(&key.len())).ok_or_else(|| {
        let (least, most) = (KEY_BYTES.start(), KEY_BYTES.end());
        format!(
            "'secret' is {KEY_PREFIX} and {least} to {most} bytes in Base64: \
             echo {KEY_PREFIX}$(openssl rand -base64 32)"
        )
        .into()
    })
}

fn header(name: String, value: String) -> Result<(String, String), CompileError> {
    let is_token = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if name.is_empty() || name.len() > 100 || !name.bytes().all(is_token) {
        return Err(format!("'{name}' is no header: expected letters, digits, -, _ and .").into());
    }
    if OWN_HEADERS.contains(&name.to_ascii_lowercase().as_str()) {
        return Err(format!("nodes set the header '{name}' themselves").into());
    }
    if value.len() > URL_BYTES || !value.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic())
    {
        return Err(format!(
            "the header '{name}' has up to {URL_BYTES} printable ASCII characters"
        )
        .into());
    }
    Ok((name, value))
}

/// The text of a stream's plan for those who may not see its secrets. It is a plan with the same outputs. If it has
/// webhooks, it loses its comments, which may repeat the secrets.
#[must_use]
pub fn without_secrets(text: &str) -> String {
    let Ok(mut plan) = text.parse::<toml::Table>() else { return String::new() };
    let Some(toml::Value::Array(webhooks)) = plan.get_mut("webhooks") else {
        return text.to_owned();
    };
    webhooks.iter_mut().filter_map(toml::Value::as_table_mut).for_each(hide_secrets);
    plan.to_string()
}

fn hide_secrets(webhook: &mut toml::Table) {
    webhook.retain(|key, _| key != "secret" && key != "headers");
    if let Some(toml::Value::String(url)) = webhook.get_mut("webhook") {
        *url = without_path(url);
    }
}
