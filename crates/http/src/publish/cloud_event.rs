//! A CloudEvent in binary mode (CloudEvents 1.0, HTTP protocol binding, section 3.1): its attributes are in `ce-`
//! headers, and the body is its data. It becomes the JSON object that structured mode would have sent.

use axum::http::HeaderMap;
use data_encoding::BASE64;
use percent_encoding::percent_decode;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::answer::Refused;

/// The attributes that every CloudEvent has.
const REQUIRED: [&str; 4] = ["specversion", "id", "source", "type"];

/// What the media type says that the data are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Data {
    Json,
    Text,
    Binary,
    /// The sender has named no media type: the first of the others that fits.
    Unknown,
}

/// All of a CloudEvent but its data.
#[derive(Debug)]
pub(super) struct Attributes {
    all: Map<String, Value>,
    data: Data,
}

impl Attributes {
    /// The attributes in the headers; `None` if the request is no CloudEvent in binary mode.
    pub(super) fn of(
        headers: &HeaderMap,
        content_type: &str,
        data: Data,
    ) -> Result<Option<Self>, Refused> {
        if !REQUIRED.iter().any(|name| headers.contains_key(format!("ce-{name}"))) {
            return Ok(None);
        }
        let mut all = Map::new();
        for (header, value) in headers {
            let Some(name) = header.as_str().strip_prefix("ce-") else { continue };
            let value =
                decoded(value.as_bytes()).filter(|_| !["data", "data_base64"].contains(&name));
            let wrong = || {
                Refused::bad(format!(
                    "the header {header} is no attribute of a CloudEvent: expected percent-encoded UTF-8, and \
                     the data in the body"
                ))
            };
            all.insert(name.to_owned(), value.ok_or_else(wrong)?.into());
        }
        if let Some(name) =
            REQUIRED.iter().find(|name| all.get(**name).is_none_or(|value| value == ""))
        {
            return Err(Refused::bad(format!(
                "the header ce-{name} is missing: a CloudEvent has ce-specversion, ce-id, ce-source and ce-type"
            )));
        }
        if all.get("specversion").is_none_or(|version| version != "1.0") {
            return Err(Refused::bad("this node reads CloudEvents 1.0: send ce-specversion: 1.0"));
        }
        if data != Data::Unknown {
            all.insert("datacontenttype".to_owned(), content_type.into());
        }
        Ok(Some(Self { all, data }))
    }

    /// Whether the data are bytes, which no charset or byte-order mark may change.
    pub(super) fn has_bytes(&self) -> bool {
        matches!(self.data, Data::Binary | Data::Unknown)
    }

    /// The event with this body as its data.
    pub(super) fn event(&self, body: &[u8]) -> Result<Vec<u8>, Refused> {
        let mut event = Value::Object(self.all.clone()).to_string();
        if body.is_empty() {
            return Ok(event.into_bytes());
        }
        let text = std::str::from_utf8(body).ok();
        let json = text.filter(|text| serde_json::from_str::<IgnoredAny>(text).is_ok());
        let (name, value) = match (self.data, json, text) {
            // As it was sent, so that numbers keep all their digits.
            (Data::Json | Data::Unknown, Some(json), _) => ("data", json.to_owned()),
            (Data::Json, None, _) => {
                return Err(Refused::bad(
                    "the data of this CloudEvent are not one JSON value: fix them, or send another \
                     Content-Type",
                ));
            }
            (Data::Text | Data::Unknown, _, Some(text)) => ("data", Value::from(text).to_string()),
            _ => ("data_base64", format!("\"{}\"", BASE64.encode(body))),
        };
        event.pop();
        Ok(format!("{event},\"{name}\":{}}}", value.replace('\r', "")).into_bytes())
    }
}

/// The value of a header without its quotes (RFC 7230, section 3.2.6) and its percent-encoding.
fn decoded(value: &[u8]) -> Option<String> {
    let unquoted = match value {
        [b'"', quoted @ .., b'"'] => {
            let mut bytes = quoted.iter().copied();
            let next = || {
                bytes.next().and_then(|byte| if byte == b'\\' { bytes.next() } else { Some(byte) })
            };
            std::iter::from_fn(next).collect()
        }
        _ => value.to_vec(),
    };
    percent_decode(&unquoted).decode_utf8().ok().map(String::from)
}
