//! Frames of an HTTP/2 stream: those of a request as a body, and a response as frames.

use std::error::Error;
use std::future::poll_fn;
use std::iter::successors;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, UNIX_EPOCH};

use axum::body::{Body, HttpBody};
use axum::http::header::{CONTENT_LENGTH, DATE};
use axum::http::{HeaderValue, Response};
use boot::world;
use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use hyper::body::{Frame, SizeHint};

use crate::bodies::ChunkedBody;

/// Headers that a response must not have. Source: RFC 9113, 8.2.2.
const OF_CONNECTION: [&str; 6] =
    ["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"];

/// The body of a request.
pub(crate) struct Http2RequestBody {
    pub(crate) stream: RecvStream,
    /// Remaining bytes of its `Content-Length`, which h2 enforces.
    pub(crate) left_bytes: Option<u64>,
}

/// Sends a response, as fast as its client reads.
pub(crate) async fn send(response: Response<Body>, mut reply: SendResponse<Bytes>) {
    let (mut head, body) = response.into_parts();
    for name in OF_CONNECTION {
        head.headers.remove(name);
    }
    head.headers.entry(DATE).or_insert_with(date);
    let is_empty = body.is_end_stream();
    if let Some(length) = body.size_hint().exact().filter(|_| !is_empty) {
        head.headers.entry(CONTENT_LENGTH).or_insert_with(|| length.into());
    }
    let Ok(mut stream) = reply.send_response(Response::from_parts(head, ()), is_empty) else {
        return reply.send_reset(Reason::INTERNAL_ERROR);
    };
    if !is_empty && let Err(error) = send_body(ChunkedBody::new(body), &mut stream).await {
        stream.send_reset(error.reason().unwrap_or(Reason::INTERNAL_ERROR));
    }
}

async fn send_body(mut body: ChunkedBody, stream: &mut SendStream<Bytes>) -> Result<(), h2::Error> {
    loop {
        let next = poll_fn(|cx| match stream.poll_reset(cx) {
            Poll::Ready(_) => Poll::Ready(Some(Err(Reason::CANCEL))),
            Poll::Pending => Pin::new(&mut body).poll_frame(cx).map_err(|it| reason(&it)),
        });
        let Some(frame) = next.await.transpose()? else {
            return stream.send_data(Bytes::new(), true);
        };
        let data = match frame.into_data() {
            Ok(data) => data,
            Err(frame) => return stream.send_trailers(frame.into_trailers().unwrap_or_default()),
        };
        if !data.is_empty() {
            // h2 buffers the rest of a chunk, and has capacity again when it has sent that.
            stream.reserve_capacity(1);
            while stream.capacity() == 0 {
                poll_fn(|cx| stream.poll_capacity(cx)).await.ok_or(Reason::CANCEL)??;
            }
        }
        if body.is_end_stream() {
            return stream.send_data(data, true);
        }
        stream.send_data(data, false)?;
    }
}

/// Why a stream is reset when its body has failed. The reason of an upstream is passed on.
pub(crate) fn reason(error: &(dyn Error + 'static)) -> Reason {
    successors(Some(error), |it| (*it).source())
        .find_map(|it| it.downcast_ref::<h2::Error>()?.reason())
        .unwrap_or(Reason::INTERNAL_ERROR)
}

fn date() -> HeaderValue {
    let now = UNIX_EPOCH + Duration::from_micros(world::now().0);
    HeaderValue::try_from(httpdate::fmt_http_date(now)).expect("a date is ASCII")
}

impl HttpBody for Http2RequestBody {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let Some(data) = ready!(self.stream.poll_data(cx)?) else {
            let trailers = ready!(self.stream.poll_trailers(cx))?;
            return Poll::Ready(trailers.map(|it| Ok(Frame::trailers(it))));
        };
        // A stream that has been reset has returned its capacity already.
        self.stream.flow_control().release_capacity(data.len()).ok();
        self.left_bytes = self.left_bytes.map(|it| it.saturating_sub(data.len() as u64));
        Poll::Ready(Some(Ok(Frame::data(data))))
    }

    fn is_end_stream(&self) -> bool {
        self.stream.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.left_bytes.map_or_default(SizeHint::with_exact)
    }
}
