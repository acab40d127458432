//! What the environment says about a bucket: its address, its keys, and the way there.

use std::ffi::OsString;
use std::path::PathBuf;

use hyper::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use url::Url;

use crate::error::Error;

/// The variables of an environment, by name.
pub(crate) struct Variables<'v>(pub(crate) &'v dyn Fn(&str) -> Option<OsString>);

/// All that is needed to reach one bucket.
pub(crate) struct Settings {
    pub(crate) region: String,
    /// The id and the secret. Without them, requests are not signed.
    pub(crate) keys: Option<(String, String)>,
    pub(crate) token: Option<String>,
    /// The URL of the bucket, without a slash at its end.
    pub(crate) address: String,
    /// Whether uploads carry a checksum, without which a bucket with Object Lock refuses them.
    pub(crate) sends_checksums: bool,
    /// A file with the authorities that replace those of the system.
    pub(crate) authorities: Option<PathBuf>,
    pub(crate) proxy: Option<Intercept>,
}

fn refused<T>(why: impl Into<String>) -> Result<T, Error> {
    Err(Error::Refused(why.into()))
}

pub(crate) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
}

/// Whether a bucket's name is one part of a host's name, as a wildcard certificate needs it.
fn is_label(bucket: &str) -> bool {
    bucket.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

impl Variables<'_> {
    /// The first of some variables that has a value, with its name.
    fn first<'n>(&self, names: &[&'n str]) -> Option<(&'n str, OsString)> {
        names.iter().find_map(|name| Some((*name, self.0(name).filter(|value| !value.is_empty())?)))
    }

    /// The same for a value without blanks.
    fn word(&self, names: &[&str]) -> Result<Option<String>, Error> {
        let Some((name, value)) = self.first(names) else { return Ok(None) };
        match value.into_string() {
            Ok(value) if value.bytes().all(|byte| byte.is_ascii_graphic()) => Ok(Some(value)),
            _ => refused(format!("{name} has a blank, a line break or a letter beyond ASCII")),
        }
    }

    /// Whether a variable has the first or the second of its two values.
    fn choice(&self, name: &str, [yes, no]: [&str; 2]) -> Result<Option<bool>, Error> {
        match self.word(&[name])?.map(|value| value.to_ascii_lowercase()) {
            Some(value) if value != yes && value != no => {
                refused(format!("{name} is '{value}'; expected {yes} or {no}"))
            }
            value => Ok(value.map(|value| value == yes)),
        }
    }

    pub(crate) fn settings(&self, bucket: &str) -> Result<Settings, Error> {
        let region = self.word(&["AWS_REGION", "AWS_DEFAULT_REGION"])?;
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        if !is_name(&region) {
            return refused("AWS_REGION is no region");
        }
        let (id, secret) =
            (self.word(&["AWS_ACCESS_KEY_ID"])?, self.word(&["AWS_SECRET_ACCESS_KEY"])?);
        if id.is_some() != secret.is_some() {
            return refused(
                "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither for a public bucket",
            );
        }
        let address = self.address(bucket, &region)?;
        let Ok(uri) = address.parse::<Uri>() else { return refused(NO_ENDPOINT) };
        let checksums = ["when_supported", "when_required"];
        let authorities = self.first(&["AWS_CA_BUNDLE"]).filter(|_| address.starts_with("https:"));
        Ok(Settings {
            region,
            keys: id.zip(secret),
            token: self.word(&["AWS_SESSION_TOKEN"])?,
            sends_checksums: self
                .choice("AWS_REQUEST_CHECKSUM_CALCULATION", checksums)?
                .unwrap_or(true),
            authorities: authorities.map(|(_, path)| path.into()),
            proxy: self.proxy(&uri)?,
            address,
        })
    }

    /// Amazon gets the bucket's name in the host's, and other services in the path, unless the user chooses.
    fn address(&self, bucket: &str, region: &str) -> Result<String, Error> {
        let endpoint = self.word(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"])?;
        let is_virtual = self.choice("AWS_S3_ADDRESSING_STYLE", ["virtual", "path"])?;
        let is_virtual = is_virtual.unwrap_or(endpoint.is_none() && is_label(bucket));
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let Some(mut url) =
            Url::parse(&endpoint).ok().filter(|url| ["http", "https"].contains(&url.scheme()))
        else {
            return refused(NO_ENDPOINT);
        };
        if !is_virtual {
            return Ok(format!("{}/{bucket}", url.as_str().trim_end_matches('/')));
        }
        let host = url.domain().map(|domain| format!("{bucket}.{domain}"));
        if host.is_none_or(|host| url.set_host(Some(&host)).is_err()) {
            return refused(
                "AWS_S3_ADDRESSING_STYLE=virtual needs the name of a host in AWS_ENDPOINT_URL",
            );
        }
        Ok(url.as_str().trim_end_matches('/').to_owned())
    }

    fn proxy(&self, to: &Uri) -> Result<Option<Intercept>, Error> {
        let names = match to.scheme_str() {
            Some("https") => ["https_proxy", "HTTPS_PROXY"],
            _ => ["http_proxy", "HTTP_PROXY"],
        };
        let Some((name, proxy)) = self.first(&names) else { return Ok(None) };
        let (_, exempt) = self.first(&["no_proxy", "NO_PROXY"]).unwrap_or_default();
        let through = |proxy: &str| {
            Matcher::builder().all(proxy).no(&*exempt.to_string_lossy()).build_lossy().intercept(to)
        };
        // The matcher takes a proxy that it can't read for none, so a readable one tells whether the host is exempt.
        // It also takes `*` for all names, but for no address.
        let is_for_all = exempt.to_string_lossy().split(',').any(|host| host.trim() == "*");
        if is_for_all || through("http://proxy").is_none() {
            return Ok(None);
        }
        match through(&proxy.to_string_lossy()) {
            Some(proxy) if proxy.uri().scheme_str() == Some("http") => Ok(Some(proxy)),
            // Its value may hold a password.
            _ => refused(format!(
                "{name} is no URL such as http://proxy:3128; correct it, or name the host in NO_PROXY"
            )),
        }
    }
}

const NO_ENDPOINT: &str = "AWS_ENDPOINT_URL is no URL such as https://host:9000";

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(bucket: &str, variables: &[(&str, &str)]) -> Result<Settings, Error> {
        let look = |name: &str| variables.iter().find(|set| set.0 == name).map(|set| set.1.into());
        Variables(&look).settings(bucket)
    }

    const ENDPOINT: (&str, &str) = ("AWS_ENDPOINT_URL", "https://store.example:9000/");
    const VIRTUAL: (&str, &str) = ("AWS_S3_ADDRESSING_STYLE", "virtual");

    #[test]
    fn a_bucket_is_named_in_the_host_or_in_the_path() {
        for (bucket, variables, address) in [
            (
                "books",
                &[("AWS_REGION", "eu-west-1")][..],
                "https://books.s3.eu-west-1.amazonaws.com",
            ),
            ("my.books", &[], "https://s3.us-east-1.amazonaws.com/my.books"),
            ("Books", &[], "https://s3.us-east-1.amazonaws.com/Books"),
            (
                "books",
                &[("AWS_S3_ADDRESSING_STYLE", "path")],
                "https://s3.us-east-1.amazonaws.com/books",
            ),
            ("books", &[ENDPOINT], "https://store.example:9000/books"),
            ("books", &[ENDPOINT, VIRTUAL], "https://books.store.example:9000"),
        ] {
            assert_eq!(settings(bucket, variables).unwrap().address, address);
        }
    }

    #[test]
    fn a_proxy_is_chosen_by_scheme_and_host() {
        let proxy = ("HTTPS_PROXY", "proxy.example:3128");
        for (variables, expected) in [
            (&[ENDPOINT, proxy][..], Some("http://proxy.example:3128/")),
            (&[ENDPOINT, ("HTTP_PROXY", proxy.1)], None),
            (&[ENDPOINT, proxy, ("NO_PROXY", "other.example, .example")], None),
            (&[("AWS_ENDPOINT_URL", "https://127.0.0.1:9000"), proxy, ("NO_PROXY", "*")], None),
            (&[ENDPOINT, ("HTTPS_PROXY", "socks5://a"), ("no_proxy", "store.example")], None),
        ] {
            let proxy = settings("books", variables).unwrap().proxy;
            assert_eq!(proxy.map(|proxy| proxy.uri().to_string()).as_deref(), expected);
        }
    }

    #[test]
    fn a_mistaken_variable_is_named() {
        for variables in [
            &[("AWS_S3_ADDRESSING_STYLE", "host")][..],
            &[VIRTUAL, ("AWS_ENDPOINT_URL", "http://127.0.0.1:9000")],
            &[("AWS_ENDPOINT_URL", "store:9000")],
            &[("AWS_REQUEST_CHECKSUM_CALCULATION", "never")],
            &[("HTTPS_PROXY", "socks5://user:hunter2@proxy")],
            &[("https_proxy", "http://user:hunter2@a b")],
        ] {
            let error = settings("books", variables).err().unwrap().to_string();
            assert!(error.starts_with(variables[0].0) && !error.contains("hunter2"), "{error}");
        }
    }
}
