//! SMTP client (RFC 5321): one connection to a mail relay.

use std::io::{Error, ErrorKind};
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// Longest line of a reply, in bytes: four times what RFC 5321, 4.5.3.1.5, allows.
const LINE_BYTES_MAX: u64 = 2_048;

/// Most lines of a reply.
const LINES_MAX: usize = 100;

/// A connection that has said hello.
pub(crate) struct Connection {
    stream: BufReader<Box<dyn Stream>>,
    is_encrypted: bool,
    /// What the relay can do, in capital letters.
    extensions: Vec<String>,
}

trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for S {}

/// A user of a relay.
pub(crate) struct Login {
    pub(crate) user: String,
    pub(crate) password: String,
}

/// What a relay has replied.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) code: u16,
    lines: Vec<String>,
}

/// Why a step has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SmtpError {
    /// The connection is of no use any more.
    #[error(transparent)]
    Broken(#[from] Error),
    /// The relay has refused it.
    #[error("{} {}", .0.code, .0.lines.join(" "))]
    Refused(Reply),
    /// The relay cannot do what the settings want.
    #[error("{0}")]
    Unable(&'static str),
}

impl Connection {
    /// Connects, with TLS from the beginning if there is a configuration for it.
    pub(crate) async fn open(
        host: &str,
        port: u16,
        tls: Option<Arc<ClientConfig>>,
        hello: &str,
    ) -> Result<Self, SmtpError> {
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        let is_encrypted = tls.is_some();
        let stream: Box<dyn Stream> = match tls {
            Some(tls) => Box::new(encrypted(tls, host, stream).await?),
            None => Box::new(stream),
        };
        let (stream, extensions) = (BufReader::new(stream), Vec::new());
        let mut connection = Self { stream, is_encrypted, extensions };
        connection.reply().await?;
        connection.greet(hello).await?;
        Ok(connection)
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// Whether the relay has an extension.
    pub(crate) fn has(&self, extension: &str) -> bool {
        self.extensions.iter().any(|it| it.split(' ').next() == Some(extension))
    }

    /// Goes on with TLS.
    pub(crate) async fn start_tls(
        mut self,
        tls: Arc<ClientConfig>,
        host: &str,
        hello: &str,
    ) -> Result<Self, SmtpError> {
        self.command("STARTTLS").await?;
        // What came before TLS is dropped with the buffer: anyone could have said it.
        let stream = encrypted(tls, host, self.stream.into_inner()).await?;
        self.stream = BufReader::new(Box::new(stream));
        self.is_encrypted = true;
        self.greet(hello).await?;
        Ok(self)
    }

    /// Logs in.
    pub(crate) async fn log_in(&mut self, login: &Login) -> Result<(), SmtpError> {
        let Login { user, password } = login;
        let offered = self.extensions.iter().find_map(|it| it.strip_prefix("AUTH "));
        let offers = |name: &str| offered.is_some_and(|it| it.split(' ').any(|it| it == name));
        if offers("PLAIN") {
            let proof = BASE64_STANDARD.encode(format!("\0{user}\0{password}"));
            self.command(&format!("AUTH PLAIN {proof}")).await?;
        } else if offers("LOGIN") {
            self.command("AUTH LOGIN").await?;
            self.command(&BASE64_STANDARD.encode(user)).await?;
            self.command(&BASE64_STANDARD.encode(password)).await?;
        } else {
            return Err(SmtpError::Unable("the relay takes no password"));
        }
        Ok(())
    }

    /// Sends a command, and reads the reply.
    pub(crate) async fn command(&mut self, line: &str) -> Result<Reply, SmtpError> {
        if line.contains(['\r', '\n']) {
            return Err(Error::new(ErrorKind::InvalidInput, "a line break in a command").into());
        }
        self.stream.write_all(format!("{line}\r\n").as_bytes()).await?;
        self.stream.flush().await?;
        self.reply().await
    }

    /// Sends the content of a mail, whose lines end with CR and LF.
    pub(crate) async fn content(&mut self, content: &str) -> Result<Reply, SmtpError> {
        let content = content.replace("\r\n.", "\r\n..");
        self.stream.write_all(format!("{content}\r\n.\r\n").as_bytes()).await?;
        self.stream.flush().await?;
        self.reply().await
    }

    async fn greet(&mut self, hello: &str) -> Result<(), SmtpError> {
        let reply = self.command(&format!("EHLO {hello}")).await?;
        self.extensions = reply.lines.iter().map(|it| it.to_uppercase()).collect();
        Ok(())
    }

    async fn reply(&mut self) -> Result<Reply, SmtpError> {
        let mut lines = Vec::new();
        for _ in 0..LINES_MAX {
            let mut line = Vec::new();
            (&mut self.stream).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await?;
            let line = String::from_utf8_lossy(&line);
            let parts = line.trim_end().split_at_checked(3);
            let code = parts.and_then(|(code, rest)| Some((code.parse().ok()?, rest)));
            let Some((code, rest)) = code.filter(|_| line.ends_with('\n')) else {
                return Err(Error::new(ErrorKind::InvalidData, "this is no mail relay").into());
            };
            lines.push(rest.get(1..).unwrap_or_default().to_owned());
            if !rest.starts_with('-') {
                let reply = Reply { code, lines };
                let is_good = (200..400).contains(&code);
                return if is_good { Ok(reply) } else { Err(SmtpError::Refused(reply)) };
            }
        }
        Err(Error::new(ErrorKind::InvalidData, "the reply has no end").into())
    }
}

async fn encrypted<S: Stream + 'static>(
    tls: Arc<ClientConfig>,
    host: &str,
    stream: S,
) -> Result<impl Stream + use<S>, SmtpError> {
    let name = ServerName::try_from(host.to_owned());
    let name = name.map_err(|_malformed| SmtpError::Unable("the host of the relay is no name"))?;
    Ok(TlsConnector::from(tls).connect(name, stream).await?)
}
