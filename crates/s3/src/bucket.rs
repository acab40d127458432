//! The requests to one bucket.

use std::fs::File;
use std::io::{self, Read, Write};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::path::Path;
use object_store::{
    BackoffConfig, GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig,
};

use crate::error::Error;
use crate::http::{ANSWER_WITHIN, Http};

/// How the URL of an object begins.
pub const SCHEME: &str = "s3://";
/// The bytes of a range, and the least ones of an upload's part.
const PIECE_BYTES: u64 = 8 << 20;
/// Most parts of an upload.
const PARTS: u64 = 10_000;
/// Ranges of one object that are read at the same time.
const AT_ONCE: usize = 4;

/// A bucket, and the keys for it. Cloning is cheap.
#[derive(Clone)]
pub struct Bucket {
    name: String,
    store: AmazonS3,
}

/// One version of an object.
#[derive(Clone, Debug)]
pub struct Listed {
    /// Its key.
    pub key: String,
    /// Its size.
    pub bytes: u64,
    /// When it was written, in milliseconds since the Unix epoch by the service's clock.
    pub written_ms: i64,
    tag: Option<String>,
}

impl From<ObjectMeta> for Listed {
    fn from(object: ObjectMeta) -> Self {
        Self {
            key: object.location.into(),
            bytes: object.size,
            written_ms: object.last_modified.timestamp_millis(),
            tag: object.e_tag,
        }
    }
}

/// The first of some variables of the environment that has a value.
fn variable(names: &[&str]) -> Result<Option<String>, Error> {
    let set = names
        .iter()
        .find_map(|name| Some((name, std::env::var(name).ok().filter(|value| !value.is_empty())?)));
    match set {
        Some((name, value)) if !value.bytes().all(|byte| byte.is_ascii_graphic()) => Err(
            Error::Refused(format!("{name} has a blank, a line break or a letter beyond ASCII")),
        ),
        set => Ok(set.map(|(_, value)| value)),
    }
}

fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
}

impl Bucket {
    /// The bucket of `s3://BUCKET/KEY`, and that key.
    pub fn of(url: &str) -> Result<(Self, &str), Error> {
        let refused = |why: &str| Error::Refused(format!("{url}: {why}"));
        let named = url.strip_prefix(SCHEME).map(|rest| rest.split_once('/').unwrap_or((rest, "")));
        let (name, key) = named
            .filter(|(name, _)| is_name(name))
            .ok_or_else(|| refused("expected s3://BUCKET/KEY"))?;
        let region = variable(&["AWS_REGION", "AWS_DEFAULT_REGION"])?
            .unwrap_or_else(|| "us-east-1".to_owned());
        let keys = (variable(&["AWS_ACCESS_KEY_ID"])?, variable(&["AWS_SECRET_ACCESS_KEY"])?);
        if keys.0.is_some() != keys.1.is_some() {
            return Err(refused(
                "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither for a public bucket",
            ));
        }
        let backoff =
            BackoffConfig { init_backoff: Duration::from_millis(250), ..BackoffConfig::default() };
        let mut builder = AmazonS3Builder::new()
            .with_http_connector(Http::new().map_err(|error| refused(&error.to_string()))?)
            .with_retry(RetryConfig { backoff, max_retries: 10, retry_timeout: 2 * ANSWER_WITHIN })
            .with_bucket_name(name)
            .with_region(
                Some(region)
                    .filter(|region| is_name(region))
                    .ok_or_else(|| refused("AWS_REGION is no region"))?,
            )
            .with_skip_signature(keys.0.is_none())
            // Without any keys, the builder would look for some at the cloud's metadata address.
            .with_access_key_id(keys.0.unwrap_or_default())
            .with_secret_access_key(keys.1.unwrap_or_default());
        if let Some(token) = variable(&["AWS_SESSION_TOKEN"])? {
            builder = builder.with_token(token);
        }
        if let Some(endpoint) = variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"])? {
            let parsed = url::Url::parse(&endpoint).ok().filter(|address| {
                ["http", "https"].contains(&address.scheme())
                    && address.as_str().parse::<hyper::Uri>().is_ok()
            });
            builder =
                builder.with_endpoint(parsed.ok_or_else(|| {
                    refused("AWS_ENDPOINT_URL is no URL such as https://host:9000")
                })?);
        }
        Ok((
            Self {
                name: name.to_owned(),
                store: builder.build().map_err(|error| refused(&error.to_string()))?,
            },
            key,
        ))
    }

    /// The URL of a key.
    #[must_use]
    pub fn url(&self, key: &str) -> String {
        format!("{SCHEME}{}/{key}", self.name)
    }

    fn failed(&self, key: &str) -> impl Fn(object_store::Error) -> Error {
        move |error| Error::of(self.url(key), &error)
    }

    fn not_copied(&self, key: &str) -> impl Fn(io::Error) -> Error {
        move |error| {
            Error::Refused(format!(
                "{}: its temporary copy fails: {error}; TMPDIR names another folder",
                self.url(key)
            ))
        }
    }

    /// It has no empty part, no `.` and no `..`.
    fn path(&self, key: &str) -> Result<Path, Error> {
        Path::parse(key).map_err(|error| self.failed(key)(error.into()))
    }

    /// The first objects below a folder.
    pub async fn list(&self, folder: &str, most: usize) -> Result<Vec<Listed>, Error> {
        self.store
            .list(Some(&self.path(folder)?))
            .take(most)
            .map_ok(Listed::from)
            .try_collect()
            .await
            .map_err(self.failed(folder))
    }

    /// The object with a key.
    pub async fn look(&self, key: &str) -> Result<Listed, Error> {
        self.store.head(&self.path(key)?).await.map(Listed::from).map_err(self.failed(key))
    }

    /// The bytes of a small object.
    pub async fn get(&self, key: &str) -> Result<Bytes, Error> {
        self.get_with(key, GetOptions::default()).await
    }

    async fn get_with(&self, key: &str, options: GetOptions) -> Result<Bytes, Error> {
        let answer =
            self.store.get_opts(&self.path(key)?, options).await.map_err(self.failed(key))?;
        answer.bytes().await.map_err(self.failed(key))
    }

    /// Writes a small object.
    pub async fn put(&self, key: &str, bytes: Bytes) -> Result<(), Error> {
        self.store.put(&self.path(key)?, bytes.into()).await.map(drop).map_err(self.failed(key))
    }

    /// Deletes objects, as far as they exist.
    pub async fn delete(&self, keys: &[String]) -> Result<(), Error> {
        let paths = keys.iter().map(|key| self.path(key)).collect::<Result<Vec<_>, _>>()?;
        let deleted = self
            .store
            .delete_stream(stream::iter(paths).map(Ok).boxed())
            .try_collect::<Vec<_>>()
            .await;
        deleted.map(drop).map_err(self.failed(keys.first().map_or("", |key| key)))
    }

    /// Copies exactly this version of an object into a new file.
    pub async fn download(
        &self,
        Listed { key, bytes, tag, .. }: &Listed,
        to: &std::path::Path,
    ) -> Result<(), Error> {
        let mut file = File::create(to).map_err(self.not_copied(key))?;
        let read = |start: u64| {
            let range = Some((start..(start + PIECE_BYTES).min(*bytes)).into());
            self.get_with(key, GetOptions { range, if_match: tag.clone(), ..GetOptions::default() })
        };
        let mut ranges =
            stream::iter((0..*bytes).step_by(PIECE_BYTES as usize)).map(read).buffered(AT_ONCE);
        while let Some(range) = ranges.next().await {
            match range {
                Err(Error::Missing(url)) => return Err(Error::Changed(url)),
                range => file.write_all(&range?).map_err(self.not_copied(key))?,
            }
        }
        Ok(())
    }

    /// Copies a file into an object, which appears when it is complete.
    pub async fn upload(&self, from: &std::path::Path, key: &str) -> Result<(), Error> {
        let file = File::open(from).map_err(self.not_copied(key))?;
        let bytes = file.metadata().map_err(self.not_copied(key))?.len();
        let size = bytes.div_ceil(PARTS).max(PIECE_BYTES);
        let next = || {
            let mut part = Vec::new();
            (&file)
                .take(size)
                .read_to_end(&mut part)
                .map(|_| Bytes::from(part))
                .map_err(self.not_copied(key))
        };
        if bytes <= size {
            return self.put(key, next()?).await;
        }
        let mut upload =
            self.store.put_multipart(&self.path(key)?).await.map_err(self.failed(key))?;
        let sent = async {
            for _ in 0..bytes.div_ceil(size) {
                upload.put_part(next()?.into()).await.map_err(self.failed(key))?;
            }
            upload.complete().await.map(drop).map_err(self.failed(key))
        };
        let sent = sent.await;
        if sent.is_err() {
            // The first error says more.
            let _ = upload.abort().await;
        }
        sent
    }
}
