//! The requests to one bucket.

use std::fs::File;
use std::future::ready;
use std::io::{self, Read, Write};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use object_store::path::Path;
use object_store::{
    BackoffConfig, GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig,
};

use crate::error::Error;
use crate::exchange::SILENCE;
use crate::http::Http;
use crate::keys;
use crate::settings::{Settings, Variables, is_name};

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
    /// The same for a service that deletes only one object in a request.
    singly: AmazonS3,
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

impl Listed {
    fn new(key: String, object: ObjectMeta) -> Self {
        let written_ms = object.last_modified.timestamp_millis();
        Self { key, bytes: object.size, written_ms, tag: object.e_tag }
    }

    /// Whether its key is a relative path: no part is empty, `.` or `..`, or has a control character. Other objects can
    /// only be listed.
    #[must_use]
    pub fn is_path(&self) -> bool {
        Path::parse(&self.key).is_ok_and(|path| path.as_ref() == self.key)
    }

    /// Whether it is one of the empty objects by which consoles show a folder.
    fn is_folder(&self) -> bool {
        self.bytes == 0 && self.key.ends_with('/')
    }
}

fn builder(name: &str, settings: Settings) -> Result<AmazonS3Builder, Error> {
    let backoff =
        BackoffConfig { init_backoff: Duration::from_millis(250), ..BackoffConfig::default() };
    let mut builder = AmazonS3Builder::new()
        .with_http_connector(Http::new(&settings)?)
        .with_retry(RetryConfig { backoff, max_retries: 10, retry_timeout: 2 * SILENCE })
        .with_bucket_name(name)
        .with_region(settings.region)
        // In this style, the builder adds nothing to the address, which names the bucket already.
        .with_virtual_hosted_style_request(true)
        .with_endpoint(settings.address)
        .with_skip_signature(settings.keys.is_none());
    if let Some(token) = settings.token {
        builder = builder.with_token(token);
    }
    if settings.sends_checksums {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    // Without any keys, the builder would look for some at the cloud's metadata address.
    let (id, secret) = settings.keys.unwrap_or_default();
    Ok(builder.with_access_key_id(id).with_secret_access_key(secret))
}

impl Bucket {
    /// The bucket of `s3://BUCKET/KEY`, and that key.
    pub fn of(url: &str) -> Result<(Self, &str), Error> {
        let refused = |why: &str| Error::Refused(format!("{url}: {why}"));
        let named = url.strip_prefix(SCHEME).map(|rest| rest.split_once('/').unwrap_or((rest, "")));
        let (name, key) = named
            .filter(|(name, _)| is_name(name))
            .ok_or_else(|| refused("expected s3://BUCKET/KEY"))?;
        let settings = Variables(&|name| std::env::var_os(name)).settings(name);
        let builder = settings.and_then(|settings| builder(name, settings));
        let builder = builder.map_err(|error| refused(&error.to_string()))?;
        let build =
            |builder: AmazonS3Builder| builder.build().map_err(|error| refused(&error.to_string()));
        let singly = build(builder.clone().with_disable_bulk_delete(true))?;
        Ok((Self { name: name.to_owned(), store: build(builder)?, singly }, key))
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

    /// The first objects below a folder, whatever their keys are.
    pub async fn list(&self, folder: &str, most: usize) -> Result<Vec<Listed>, Error> {
        let (mut objects, mut all) =
            (self.store.list(Some(&self.path(folder)?)).take(most), Vec::new());
        while let Some(object) = objects.try_next().await.map_err(self.failed(folder))? {
            let key = keys::decode(object.location.as_ref()).ok_or_else(|| {
                Error::Unreachable(format!("{}: the listing can't be read", self.url(folder)))
            })?;
            all.extend(Some(Listed::new(key, object)).filter(|object| !object.is_folder()));
        }
        Ok(all)
    }

    /// The object with a key.
    pub async fn look(&self, key: &str) -> Result<Listed, Error> {
        let object = self.store.head(&self.path(key)?).await.map_err(self.failed(key))?;
        Ok(Listed::new(object.location.to_string(), object))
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

    /// Deletes objects, as far as they exist: a thousand in a request, or one by one if the service refuses that.
    pub async fn delete(&self, keys: &[String]) -> Result<(), Error> {
        let paths = keys.iter().map(|key| self.path(key)).collect::<Result<Vec<_>, _>>()?;
        let delete = |store: &AmazonS3| {
            let deleted = store.delete_stream(stream::iter(paths.clone()).map(Ok).boxed());
            deleted.map_ok(drop).map_err(self.failed(keys.first().map_or("", |key| key)))
        };
        match delete(&self.store).try_collect::<()>().await {
            Err(Error::Refused(_) | Error::Missing(_)) => {
                let exists =
                    |outcome: &Result<(), Error>| ready(!matches!(outcome, Err(Error::Missing(_))));
                delete(&self.singly).filter(exists).try_collect().await
            }
            outcome => outcome,
        }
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
