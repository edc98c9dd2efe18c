//! One connection to a mail relay (RFC 5321). `lettre` reads replies and extensions, and makes the logins.

use std::fmt::{Display, Write as _};
use std::io;
use std::sync::Arc;

use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::commands::{Auth, Ehlo, Quit, Starttls};
use lettre::transport::smtp::extension::{ClientId, Extension, ServerInfo};
use lettre::transport::smtp::response::Response;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// Longest reply, in bytes: many times what relays say.
const REPLY_BYTES_MAX: u64 = 64 << 10;

/// Most challenges of a login: LOGIN has two.
const CHALLENGES_MAX: usize = 2;

/// Where a relay is, and how it is spoken to.
#[derive(Debug)]
pub(crate) struct Endpoint {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) security: Security,
    pub(crate) tls: Arc<ClientConfig>,
    /// The domain that it knows us by.
    pub(crate) hello: String,
}

/// When a connection uses TLS.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Security {
    /// From its beginning.
    Implicit,
    /// After STARTTLS, if the relay offers that.
    Opportunistic,
    /// Never.
    Off,
}

/// A connection that has said hello.
pub(crate) struct Connection {
    stream: BufReader<Box<dyn Stream>>,
    /// What the relay can do.
    server: ServerInfo,
    pub(crate) is_encrypted: bool,
}

trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for S {}

/// Why a step has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SmtpError {
    /// The connection is of no use any more.
    #[error("{0}")]
    Broken(String),
    /// The relay has refused it.
    #[error("{code} {text}")]
    Refused { code: u16, text: String },
    /// The relay cannot do what the settings want.
    #[error("{0}")]
    Unable(String),
}

impl Endpoint {
    /// Connects, and says hello.
    pub(crate) async fn connect(&self) -> Result<Connection, SmtpError> {
        let socket = TcpStream::connect((self.host.as_str(), self.port)).await?;
        socket.set_nodelay(true)?;
        let (stream, server) = (BufReader::new(Box::new(socket) as _), ServerInfo::default());
        let mut connection = Connection { stream, server, is_encrypted: false };
        if self.security == Security::Implicit {
            connection = self.encrypt(connection).await?;
        }
        connection.reply().await?;
        self.greet(&mut connection).await?;
        let can_start = connection.server.supports_feature(Extension::StartTls);
        if self.security == Security::Opportunistic && can_start {
            connection.send(Starttls).await?;
            connection = self.encrypt(connection).await?;
            self.greet(&mut connection).await?;
        }
        Ok(connection)
    }

    async fn encrypt(&self, plain: Connection) -> Result<Connection, SmtpError> {
        let name = ServerName::try_from(self.host.clone());
        let name = name.map_err(|error| SmtpError::Unable(format!("{}: {error}", self.host)))?;
        // What came before TLS is dropped with the buffer: anyone could have said it.
        let socket = plain.stream.into_inner();
        let stream = TlsConnector::from(Arc::clone(&self.tls)).connect(name, socket).await?;
        let (stream, server) = (BufReader::new(Box::new(stream) as _), ServerInfo::default());
        Ok(Connection { stream, server, is_encrypted: true })
    }

    async fn greet(&self, connection: &mut Connection) -> Result<(), SmtpError> {
        let reply = connection.send(Ehlo::new(ClientId::Domain(self.hello.clone()))).await?;
        connection.server = ServerInfo::from_response(&reply).map_err(broken)?;
        Ok(())
    }
}

impl Connection {
    /// Whether the relay takes addresses that are not ASCII.
    pub(crate) fn has_utf8(&self) -> bool {
        self.server.supports_feature(Extension::SmtpUtfEight)
    }

    /// Logs in with the first of `mechanisms` that the relay offers.
    pub(crate) async fn log_in(
        &mut self,
        mechanisms: &[Mechanism],
        credentials: &Credentials,
    ) -> Result<(), SmtpError> {
        let unable = || SmtpError::Unable(format!("the relay takes no login by {mechanisms:?}"));
        let mechanism = self.server.get_auth_mechanism(mechanisms).ok_or_else(unable)?;
        let mut next = Auth::new(mechanism, credentials.clone(), None);
        for _ in 0..=CHALLENGES_MAX {
            // Gmail refuses an access token with a challenge, which has no answer.
            let refused =
                |error| SmtpError::Unable(format!("the relay refuses the login: {error}"));
            let reply = self.send(next.map_err(refused)?).await?;
            if !reply.has_code(334) {
                return Ok(());
            }
            next = Auth::new_from_response(mechanism, credentials.clone(), &reply);
        }
        Err(unable())
    }

    /// Sends a command, and reads the reply.
    pub(crate) async fn command(&mut self, line: &str) -> Result<(), SmtpError> {
        if line.contains(['\r', '\n']) {
            return Err(broken("a line break in a command"));
        }
        self.send(format!("{line}\r\n")).await.map(drop)
    }

    /// Sends the content of a mail, whose lines end with CR and LF.
    pub(crate) async fn content(&mut self, content: &str) -> Result<(), SmtpError> {
        self.send(content.replace("\r\n.", "\r\n..") + "\r\n.\r\n").await.map(drop)
    }

    /// Says QUIT, and closes it.
    pub(crate) async fn quit(mut self) -> Result<(), SmtpError> {
        self.send(Quit).await?;
        Ok(self.stream.shutdown().await?)
    }

    async fn send(&mut self, lines: impl Display) -> Result<Response, SmtpError> {
        let lines = lines.to_string();
        self.stream.write_all(lines.as_bytes()).await?;
        self.stream.flush().await?;
        self.reply().await
    }

    async fn reply(&mut self) -> Result<Response, SmtpError> {
        let (mut stream, mut text) = ((&mut self.stream).take(REPLY_BYTES_MAX), String::new());
        loop {
            let mut line = Vec::new();
            stream.read_until(b'\n', &mut line).await?;
            if !line.ends_with(b"\n") {
                return Err(broken("the reply of the relay has no end"));
            }
            // Relays are less strict than the parser: about line ends, encodings, and a code without a text.
            let words = String::from_utf8_lossy(&line);
            write!(text, "{:4}\r\n", words.trim_end()).expect("a string takes any text");
            if line.get(3) != Some(&b'-') {
                break;
            }
        }
        let reply: Response = text.parse().map_err(broken)?;
        if reply.is_positive() {
            return Ok(reply);
        }
        let text = reply.message().collect::<Vec<_>>().join(" ");
        Err(SmtpError::Refused { code: reply.code().into(), text })
    }
}

fn broken(why: impl Display) -> SmtpError {
    SmtpError::Broken(why.to_string())
}

impl From<io::Error> for SmtpError {
    fn from(error: io::Error) -> Self {
        // An untrusted certificate, or a port without TLS: no further attempt changes that.
        match error.get_ref().and_then(|it| it.downcast_ref::<rustls::Error>()) {
            Some(error) => Self::Unable(format!(
                "TLS with the relay failed: {error}; see root_cert_file and the schemes of mail_relay"
            )),
            None => Self::Broken(error.to_string()),
        }
    }
}
