//! Why a request fails.

use std::error::Error as StdError;
use std::io;

/// Any error of the HTTP client.
pub(crate) type Cause = Box<dyn StdError + Send + Sync>;

/// A failed request. Its text names the object, and says what to do.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// There is no such object.
    #[error("{0} does not exist")]
    Missing(String),
    /// An object is not the one that was listed.
    #[error("{0} was replaced or deleted while it was read; run the statement again")]
    Changed(String),
    /// The user can fix it.
    #[error("{0}")]
    Refused(String),
    /// The service has failed, also on retries.
    #[error("{0}")]
    Unreachable(String),
}

/// An error, and those that have caused it.
pub(crate) fn causes<'e>(
    error: &'e (dyn StdError + 'static),
) -> impl Iterator<Item = &'e (dyn StdError + 'static)> {
    std::iter::successors(Some(error), |error| {
        // `source` skips the error that an error of I/O wraps.
        match error.downcast_ref().and_then(io::Error::get_ref) {
            Some(wrapped) => Some(wrapped as &(dyn StdError + 'static)),
            None => (*error).source(),
        }
    })
}

/// The code in the XML of a refusal.
pub(crate) fn code_in(text: &str) -> Option<&str> {
    Some(text.split_once("<Code>")?.1.split_once('<')?.0)
}

impl Error {
    pub(crate) fn of(url: String, error: &object_store::Error) -> Self {
        use object_store::Error as Store;
        if let Some(Self::Refused(why)) = causes(error).find_map(|cause| cause.downcast_ref()) {
            return Self::Refused(format!("{url}: {why}"));
        }
        let text = error.to_string();
        // The body of a refusal may quote the request, with its token.
        let code = code_in(&text);
        let is_forbidden =
            matches!(error, Store::PermissionDenied { .. } | Store::Unauthenticated { .. });
        match (error, code) {
            (_, Some("NoSuchBucket")) => Self::Refused(format!(
                "{url}: the bucket does not exist; create it, or check AWS_ENDPOINT_URL"
            )),
            (Store::NotFound { .. }, _) => Self::Missing(url),
            (Store::Precondition { .. }, _) => Self::Changed(url),
            (Store::InvalidPath { .. }, _) => Self::Refused(format!("{url}: {text}")),
            (_, Some(code @ ("InvalidRequest" | "InvalidArgument" | "MissingContentMD5"))) => {
                Self::Refused(format!(
                    "{url}: the service refuses the request ({code}); AWS_REQUEST_CHECKSUM_CALCULATION must be \
                 when_supported for a bucket with Object Lock, and when_required for a service without checksums"
                ))
            }
            // Amazon redirects without a location, and the library drops the body of that answer.
            _ if text.contains("redirect")
                || matches!(code, Some("PermanentRedirect" | "AuthorizationHeaderMalformed")) =>
            {
                Self::Refused(format!(
                    "{url}: the bucket is in another region; set AWS_REGION to the bucket's, and check AWS_ENDPOINT_URL"
                ))
            }
            _ if is_forbidden
                || ["403 Forbidden", "400 Bad Request", "405 Method Not Allowed"]
                    .iter()
                    .any(|status| text.contains(status)) =>
            {
                Self::Refused(format!(
                    "{url}: the service refuses the request ({}); check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and AWS_REGION",
                    code.unwrap_or("no reason is given")
                ))
            }
            _ => Self::Unreachable(format!("{url}: {}", code.unwrap_or(&text))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_in_another_region_is_named_as_such() {
        for text in [
            "Received redirect without LOCATION",
            "400 Bad Request: <Code>AuthorizationHeaderMalformed</Code>",
        ] {
            let error = object_store::Error::Generic { store: "S3", source: text.into() };
            let told = Error::of("s3://b/k".to_owned(), &error).to_string();
            assert!(told.contains("another region; set AWS_REGION"), "{told}");
        }
    }
}
