//! Chooses between a node's own address and its published one.
//!
//! A published address usually leads through a proxy that copies every datagram. A handshake is too short to show that
//! cost, so the own address is preferred, as Happy Eyeballs prefers IPv6 (RFC 8305).

use std::pin::pin;
use std::time::Duration;

/// How much later than the published address the own one may answer, and still be chosen.
const GRACE: Duration = Duration::from_millis(25);

/// Tries both at once. If both fail, the error is that of `published`, the address that the user knows.
pub(super) async fn prefer_own<T, E>(
    own: impl Future<Output = Result<T, E>>,
    published: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let (mut own, mut published) = (pin!(own), pin!(published));
    tokio::select! {
        biased;
        direct = &mut own => match direct {
            Ok(direct) => Ok(direct),
            Err(_) => published.await,
        },
        proxied = &mut published => match tokio::time::timeout(GRACE, own).await {
            Ok(Ok(direct)) => Ok(direct),
            _ => proxied,
        },
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    type Dialled = Result<&'static str, &'static str>;

    async fn later(dialled: Dialled) -> Dialled {
        tokio::task::yield_now().await;
        dialled
    }

    #[tokio::test]
    async fn the_own_address_wins_also_if_it_is_a_little_later() {
        assert_eq!(prefer_own(later(Ok("own")), ready(Ok("published"))).await, Ok("own"));
        assert_eq!(prefer_own(later(Ok("own")), ready(Err("published"))).await, Ok("own"));
        assert_eq!(prefer_own(later(Ok("own")), pending()).await, Ok("own"));
    }

    #[tokio::test]
    async fn the_published_address_serves_if_the_own_one_is_silent_or_wrong() {
        assert_eq!(prefer_own(pending(), later(Ok("published"))).await, Ok("published"));
        assert_eq!(prefer_own(ready(Err("own")), later(Ok("published"))).await, Ok("published"));
        assert_eq!(prefer_own(later(Err("own")), ready(Err("published"))).await, Err("published"));
    }
}
