//! What the headers of a request say about its body: compression, media type and charset.

use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use cortado_dataset::Charset;

use super::cloud_event::{Attributes, Data};
use crate::answer::Refused;

/// Media types of JSON and of sequences of JSON values, beside those that end in `+json`.
const JSON: [&str; 12] = [
    "application/json",
    "text/json",
    "application/x-ndjson",
    "application/ndjson",
    "text/x-ndjson",
    "application/jsonl",
    "application/x-jsonl",
    "application/jsonlines",
    "application/x-jsonlines",
    "application/json-lines",
    "application/x-json-stream",
    "application/json-seq",
];
/// The media type that `curl -d` and other clients send if they are told none.
const FORM: &str = "application/x-www-form-urlencoded";
/// Media types that say nothing about the content.
const UNSPECIFIC: [&str; 4] = ["", "text/plain", "application/octet-stream", FORM];

/// A content coding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coding {
    Identity,
    Gzip,
    /// With the header of zlib, as the standard says, or without, as some clients send it.
    Deflate,
    Zstd,
}

/// How a body is written, as its headers say.
#[derive(Debug)]
pub(super) struct Form {
    pub(super) coding: Coding,
    pub(super) charset: Charset,
    /// The attributes of a CloudEvent in binary mode, whose data the body is.
    pub(super) cloud_event: Option<Attributes>,
}

impl Form {
    pub(super) fn of(headers: &HeaderMap) -> Result<Self, Refused> {
        let content_type = headers.get(CONTENT_TYPE).map(|value| value.as_bytes());
        let content_type = String::from_utf8_lossy(content_type.unwrap_or_default());
        let mut parts = content_type.split(';').map(str::trim);
        let media = parts.next().unwrap_or_default().to_ascii_lowercase();
        let charset = charset(parts)?;
        let is_json = JSON.contains(&&*media) || media.ends_with("+json");
        let data = match &*media {
            "" | FORM => Data::Unknown,
            _ if media.ends_with("/json") || media.ends_with("+json") => Data::Json,
            _ if media.starts_with("text/") || media.ends_with("xml") || charset.is_some() => {
                Data::Text
            }
            _ => Data::Binary,
        };
        // In structured mode the body has all attributes, even if headers repeat some.
        let cloud_event = match media.starts_with("application/cloudevents") {
            true => None,
            false => Attributes::of(headers, &content_type, data)?,
        };
        if cloud_event.is_none() && !is_json && !UNSPECIFIC.contains(&&*media) {
            return Err(unsupported(format!(
                "events are JSON, not '{media}': send application/json, application/x-ndjson or CloudEvents"
            )));
        }
        Ok(Self { coding: coding(headers)?, charset: charset.unwrap_or_default(), cloud_event })
    }
}

/// The charset that the parameters of a media type name.
fn charset<'p>(parameters: impl Iterator<Item = &'p str>) -> Result<Option<Charset>, Refused> {
    let mut parameters = parameters.filter_map(|parameter| parameter.split_once('='));
    let label = parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("charset"));
    let known = |(_, label): (&str, &str)| {
        let unknown = || unsupported(format!("the charset {label} is unknown: send UTF-8"));
        Charset::for_label(label.trim().trim_matches('"')).ok_or_else(unknown)
    };
    label.map(known).transpose()
}

fn coding(headers: &HeaderMap) -> Result<Coding, Refused> {
    let values = headers.get_all(CONTENT_ENCODING).iter();
    let values: Vec<_> = values.map(|value| String::from_utf8_lossy(value.as_bytes())).collect();
    let all = values.join(",").to_ascii_lowercase();
    let names = all.split(',').map(str::trim).filter(|name| !["", "identity"].contains(name));
    match names.collect::<Vec<_>>()[..] {
        [] => Ok(Coding::Identity),
        ["gzip" | "x-gzip"] => Ok(Coding::Gzip),
        ["deflate"] => Ok(Coding::Deflate),
        ["zstd"] => Ok(Coding::Zstd),
        _ => Err(unsupported(format!(
            "the Content-Encoding '{all}' can't be read: send one of gzip, deflate and zstd, or none"
        ))),
    }
}

fn unsupported(message: String) -> Refused {
    Refused::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, message)
}
