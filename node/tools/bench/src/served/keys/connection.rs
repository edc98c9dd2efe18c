//! A RESP2 client for commands with scalar replies. It allocates nothing for a reply that is no error.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Longest wait for the replies to a pipeline.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Where a store or a Redis serves.
#[derive(Clone, Debug)]
pub(in crate::served) struct Endpoint {
    /// Clients are spread evenly over these.
    pub(super) addresses: Vec<SocketAddr>,
    /// The password of `AUTH`, if one is needed.
    pub(super) secret: Option<String>,
}

pub(in crate::served) struct Connection {
    stream: BufReader<TcpStream>,
    pipeline: Vec<u8>,
    command_count: u64,
    scratch: Vec<u8>,
}

#[derive(Debug, Default)]
pub(super) struct PipelineReplies {
    /// Replies that were errors or nil.
    pub(super) failed: u64,
    /// The last failed reply.
    pub(super) failure: Option<String>,
    /// The last integer among the successful replies.
    pub(super) integer: Option<u64>,
}

impl Endpoint {
    /// Connects and authenticates the client with this number.
    pub(in crate::served) async fn connect(&self, client: usize) -> io::Result<Connection> {
        let stream = TcpStream::connect(self.addresses[client % self.addresses.len()]).await?;
        stream.set_nodelay(true)?;
        let (stream, pipeline, scratch) = (BufReader::new(stream), Vec::new(), Vec::new());
        let mut connection = Connection { stream, pipeline, command_count: 0, scratch };
        if let Some(secret) = &self.secret {
            connection.call(&["AUTH", secret]).await?;
        }
        Ok(connection)
    }
}

impl Connection {
    /// Adds a command to the pipeline.
    pub(super) fn push(&mut self, words: &[&str]) {
        write!(self.pipeline, "*{}\r\n", words.len()).expect("a vector grows");
        for word in words {
            write!(self.pipeline, "${}\r\n{word}\r\n", word.len()).expect("a vector grows");
        }
        self.command_count += 1;
    }

    /// Sends the pipeline, and reads all its replies.
    pub(super) async fn flush(&mut self) -> io::Result<PipelineReplies> {
        let late = |_| io::Error::other(format!("no reply within {TIMEOUT:?}"));
        timeout(TIMEOUT, self.exchange()).await.map_err(late)?
    }

    /// Sends a command that has to succeed. Returns its reply if that is an integer.
    pub(in crate::served) async fn call(&mut self, words: &[&str]) -> io::Result<Option<u64>> {
        self.push(words);
        let PipelineReplies { failure, integer, .. } = self.flush().await?;
        failure.map_or(Ok(integer), |it| Err(io::Error::other(format!("{}: {it}", words[0]))))
    }

    /// Sends a command `count` times, and returns the socket with the replies unread.
    pub(in crate::served) async fn send_unread(
        mut self,
        words: &[&str],
        count: usize,
    ) -> io::Result<TcpStream> {
        self.push(words);
        self.stream.write_all(&self.pipeline.repeat(count)).await?;
        Ok(self.stream.into_inner())
    }

    async fn exchange(&mut self) -> io::Result<PipelineReplies> {
        self.stream.write_all(&self.pipeline).await?;
        self.pipeline.clear();
        let mut replies = PipelineReplies::default();
        for _ in 0..std::mem::take(&mut self.command_count) {
            if let Some(failure) = self.read(&mut replies.integer).await? {
                replies.failed += 1;
                replies.failure = Some(failure);
            }
        }
        Ok(replies)
    }

    /// Reads one reply. Returns its text if it is an error or nil.
    async fn read(&mut self, integer: &mut Option<u64>) -> io::Result<Option<String>> {
        self.scratch.clear();
        if self.stream.read_until(b'\n', &mut self.scratch).await? == 0 {
            return Err(io::Error::other("the server has closed the connection"));
        }
        let line = String::from_utf8_lossy(self.scratch.trim_ascii_end());
        let unexpected = || io::Error::other(format!("unexpected reply: {line}"));
        match line.split_at_checked(1).ok_or_else(unexpected)? {
            ("+", _) => {}
            ("-", error) => return Ok(Some(error.to_owned())),
            (":", number) => *integer = Some(number.parse().ok().ok_or_else(unexpected)?),
            ("$", "-1") => return Ok(Some("nil".to_owned())),
            ("$", length) => {
                let length: u16 = length.parse().ok().ok_or_else(unexpected)?;
                self.scratch.resize(usize::from(length) + "\r\n".len(), 0);
                self.stream.read_exact(&mut self.scratch).await?;
            }
            _ => return Err(unexpected()),
        }
        Ok(None)
    }
}
