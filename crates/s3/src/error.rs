//! Why a request fails.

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

impl Error {
    pub(crate) fn of(url: String, error: &object_store::Error) -> Self {
        use object_store::Error as Store;
        let text = error.to_string();
        // The body of a refusal may quote the request, with its token.
        let code = text
            .split_once("<Code>")
            .and_then(|(_, rest)| rest.split_once('<'))
            .map(|(code, _)| code);
        let is_forbidden =
            matches!(error, Store::PermissionDenied { .. } | Store::Unauthenticated { .. });
        match (error, code) {
            (_, Some("NoSuchBucket")) => Self::Refused(format!(
                "{url}: the bucket does not exist; create it, or check AWS_ENDPOINT_URL"
            )),
            (Store::NotFound { .. }, _) => Self::Missing(url),
            (Store::Precondition { .. }, _) => Self::Changed(url),
            (Store::InvalidPath { .. }, _) => Self::Refused(format!("{url}: {text}")),
            _ if is_forbidden
                || ["403 Forbidden", "400 Bad Request", "redirect"]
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
