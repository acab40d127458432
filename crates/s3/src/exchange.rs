//! One request and its answer. They may take any time, as long as bytes move: requests share a link of unknown speed.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Limited};
use hyper::body::{Body, Frame, SizeHint};
use hyper::{Request, Response};
use object_store::client::{HttpError, HttpRequest, HttpRequestBody};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::error::Cause;

/// A request fails if nothing is sent or received for so long.
pub(crate) const SILENCE: Duration = Duration::from_secs(120);
/// Most bytes of an answer.
const ANSWER_BYTES: usize = 1 << 30;
/// The connection gets a body in pieces of this size, and takes one whenever it has room.
const PIECE_BYTES: usize = 16 << 10;

/// The body of a request, which tells when a piece of it is taken.
pub(crate) struct Upload {
    body: HttpRequestBody,
    rest: Bytes,
    moved: watch::Sender<()>,
}

impl Body for Upload {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        while self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)).transpose()? {
                Some(frame) => self.rest = frame.into_data().unwrap_or_default(),
                None => return Poll::Ready(None),
            }
        }
        self.moved.send_replace(());
        let bytes = self.rest.len().min(PIECE_BYTES);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(bytes)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.rest.len() as u64 + self.body.size_hint().lower())
    }
}

/// Hands a request to `send`, and reads the whole answer.
pub(crate) async fn exchange<B, E, F>(
    request: HttpRequest,
    send: impl FnOnce(Request<Upload>) -> F,
) -> Result<Response<Bytes>, Cause>
where
    B: Body<Data = Bytes, Error: Into<Cause>>,
    E: Into<Cause>,
    F: Future<Output = Result<Response<B>, E>>,
{
    let silent =
        |_| Cause::from(format!("nothing was sent or received for {} s", SILENCE.as_secs()));
    let (moved, mut moves) = watch::channel(());
    let upload = |body| Upload { body, rest: Bytes::new(), moved: moved.clone() };
    let mut sent = pin!(send(request.map(upload)));
    let (head, body) = loop {
        tokio::select! {
            biased;
            answer = &mut sent => break answer.map_err(Into::into)?.into_parts(),
            step = timeout(SILENCE, moves.changed()) => step.map_err(silent)??,
        }
    };
    let (mut body, mut bytes) = (pin!(Limited::new(body, ANSWER_BYTES)), Vec::new());
    while let Some(frame) = timeout(SILENCE, body.frame()).await.map_err(silent)? {
        bytes.extend_from_slice(&frame?.into_data().unwrap_or_default());
    }
    Ok(Response::from_parts(head, bytes.into()))
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt, stream};
    use http_body_util::StreamBody;
    use tokio::time::{Instant, sleep};

    use super::*;

    /// Sends ten pieces to a service that returns them. It pauses before it takes each, and before it gives each.
    async fn echo(taking: Duration, giving: Duration) -> Result<Response<Bytes>, Cause> {
        let serve = async |request: Request<Upload>| {
            let (mut body, mut pieces) = (request.into_body(), Vec::new());
            while !body.is_end_stream() {
                sleep(taking).await;
                pieces.extend(body.frame().await);
            }
            let give = move |piece| async move {
                sleep(giving).await;
                piece
            };
            Ok::<_, Cause>(Response::new(StreamBody::new(stream::iter(pieces).then(give))))
        };
        exchange(Request::new(vec![7; 10 * PIECE_BYTES].into()), serve).await
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_link_takes_its_time() {
        let began = Instant::now();
        let answer = echo(SILENCE / 2, SILENCE / 2).await.unwrap();
        assert_eq!(answer.into_body(), vec![7; 10 * PIECE_BYTES]);
        assert_eq!(began.elapsed(), 10 * SILENCE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_link_fails_in_either_direction() {
        for (taking, giving) in [(2 * SILENCE, Duration::ZERO), (Duration::ZERO, 2 * SILENCE)] {
            let began = Instant::now();
            let error = echo(taking, giving).await.unwrap_err();
            assert_eq!(error.to_string(), "nothing was sent or received for 120 s");
            assert_eq!(began.elapsed(), SILENCE);
        }
    }
}
