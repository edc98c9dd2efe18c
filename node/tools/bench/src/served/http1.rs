//! A minimal HTTP/1.1 client. A load generator shares the cores with the nodes, so it has no task or channel for a
//! connection, and no map for headers.

use std::io;

use axum::http::StatusCode;
use bytes::{Buf, Bytes, BytesMut};
use httparse::{EMPTY_HEADER, Status};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Room that each read has at least.
const READ_BYTES: usize = 8 * 1024;

/// Most headers of a response.
const HEADERS_MAX: usize = 64;

const LINE_END: &str = "\r\n";

/// A connection with one request at a time. It must not be used after an error or a cancelled exchange.
#[derive(Debug)]
pub struct Http1Client<S> {
    stream: S,
    received: BytesMut,
}

#[derive(Debug)]
pub struct Http1Response {
    pub status: StatusCode,
    pub body: Bytes,
    /// Whether the connection takes another request.
    pub is_reusable: bool,
}

struct ResponseHead {
    status: StatusCode,
    /// Zero without `Content-Length`: the measured servers end no body by closing the connection.
    body_bytes: usize,
    is_chunked: bool,
    is_closing: bool,
}

/// The head of a request, without the headers whose value is empty.
pub fn request_head(method: &str, path: &str, headers: &[(&str, &str)]) -> String {
    let mut head = String::with_capacity(512);
    head.extend([method, " ", path, " HTTP/1.1", LINE_END]);
    for &(name, value) in headers.iter().filter(|it| !it.1.is_empty()) {
        head.extend([name, ": ", value, LINE_END]);
    }
    head + LINE_END
}

impl<S: AsyncRead + AsyncWrite + Unpin> Http1Client<S> {
    pub fn new(stream: S) -> Self {
        Self { stream, received: BytesMut::new() }
    }

    /// Sends a request, and waits for its response without a limit.
    pub async fn exchange(&mut self, head: &str, body: &[u8]) -> io::Result<Http1Response> {
        // A server may refuse a large body and close before it is sent, so the response is read even after a failure.
        let is_sent =
            self.stream.write_all_buf(&mut Buf::chain(head.as_bytes(), body)).await.is_ok();
        let ResponseHead { status, body_bytes, is_chunked, is_closing } =
            self.parse(response_head).await?;
        let body = if is_chunked { self.chunks().await? } else { self.take(body_bytes).await? };
        Ok(Http1Response { status, body, is_reusable: is_sent && !is_closing })
    }

    /// Reads a chunked body. It has no trailers, because no request allows them.
    async fn chunks(&mut self) -> io::Result<Bytes> {
        let mut body = BytesMut::new();
        loop {
            let length = self.parse(chunk_length).await?;
            body.extend_from_slice(&self.take(length).await?);
            self.take(LINE_END.len()).await?;
            if length == 0 {
                return Ok(body.freeze());
            }
        }
    }

    /// Reads until `parser` finds a complete value, and consumes the bytes of that.
    async fn parse<T>(&mut self, parser: fn(&[u8]) -> ParseProgress<T>) -> io::Result<T> {
        loop {
            if let Some((length, value)) = parser(&self.received)? {
                self.received.advance(length);
                return Ok(value);
            }
            self.read().await?;
        }
    }

    async fn take(&mut self, length: usize) -> io::Result<Bytes> {
        while self.received.len() < length {
            self.read().await?;
        }
        Ok(self.received.split_to(length).freeze())
    }

    async fn read(&mut self) -> io::Result<()> {
        self.received.reserve(READ_BYTES);
        match self.stream.read_buf(&mut self.received).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(()),
        }
    }
}

/// A value and the number of its bytes, or `None` if it is incomplete.
type ParseProgress<T> = io::Result<Option<(usize, T)>>;

fn response_head(bytes: &[u8]) -> ParseProgress<ResponseHead> {
    let mut headers = [EMPTY_HEADER; HEADERS_MAX];
    let mut response = httparse::Response::new(&mut headers);
    let Status::Complete(length) = response.parse(bytes).map_err(io::Error::other)? else {
        return Ok(None);
    };
    let header = |name| {
        let found = response.headers.iter().find(|it| it.name.eq_ignore_ascii_case(name));
        found.and_then(|it| str::from_utf8(it.value).ok())
    };
    let head = ResponseHead {
        status: StatusCode::from_u16(response.code.unwrap_or(0)).map_err(io::Error::other)?,
        body_bytes: header("content-length").map_or(Ok(0), str::parse).map_err(io::Error::other)?,
        is_chunked: header("transfer-encoding").is_some(),
        is_closing: header("connection").is_some_and(|it| it.eq_ignore_ascii_case("close")),
    };
    Ok(Some((length, head)))
}

fn chunk_length(bytes: &[u8]) -> ParseProgress<usize> {
    match httparse::parse_chunk_size(bytes) {
        Ok(Status::Complete((length, size))) => {
            Ok(Some((length, size.try_into().map_err(io::Error::other)?)))
        }
        Ok(Status::Partial) => Ok(None),
        Err(httparse::InvalidChunkSize) => Err(io::ErrorKind::InvalidData.into()),
    }
}
