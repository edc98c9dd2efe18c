//! Mail relay: an SMTP server that takes mails and delivers them. Connections are reused.

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use hyper::Uri;
use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use tasks::Shared;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::outcome::{NotSent, Sent};
use crate::settings::trusting;
use crate::settings::{Settings, read_line, refuse};
use crate::smtp::{Connection, Login, SmtpError};
use config::SettingError;

/// Most connections at once. Relays refuse clients that open many.
pub(crate) const CONNECTIONS_MAX: u32 = 10;

/// How long a connection is kept that has nothing to do. Relays end theirs after some minutes.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// How many times longer than a step the relay may look at the content: it searches it for spam and viruses.
const CONTENT_STEPS: u32 = 4;

/// What a relay says of a mailbox that does not exist. Source: RFC 3463, 3.2.
const NO_MAILBOX: [&str; 5] = ["5.1.1", "5.1.2", "5.1.3", "5.1.6", "5.1.10"];

/// A relay, and the connections to it.
pub(crate) struct Relay {
    host: String,
    port: u16,
    /// Whether TLS comes first (`smtps:`). With `smtp:` it is started if the relay offers it.
    is_secure: bool,
    tls: Arc<ClientConfig>,
    login: Option<Login>,
    /// The domain that it knows us by.
    hello: String,
    /// How long each step may take.
    deadline: Duration,
    permits: Semaphore,
    idle: Shared<Vec<(Connection, Instant)>>,
}

/// A mail as it is sent, with sender and recipient.
pub(crate) struct Envelope {
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) content: String,
}

/// The last step of the dialogue with the relay.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Stage {
    Connection,
    Sender,
    Recipient,
    Content,
}

impl Relay {
    /// The relay that the settings name.
    pub(crate) fn open(
        settings: &Settings,
        hello: &str,
        deadline: Duration,
        roots: &[CertificateDer<'static>],
    ) -> Result<Self, SettingError> {
        let expected = || {
            let expected = "expected smtps://host:465 or smtp://host:587; the user is in mail_user";
            refuse("mail_relay", expected)
        };
        let url: Uri = settings.mail_relay.parse().map_err(|_malformed| expected())?;
        let (is_secure, port) = match url.scheme_str() {
            Some("smtps") => (true, 465),
            Some("smtp") => (false, 587),
            _ => return Err(expected()),
        };
        let authority = url.authority().filter(|it| !it.as_str().contains('@'));
        let authority = authority.ok_or_else(expected)?;
        let login = if settings.mail_user.is_empty() {
            None
        } else {
            let password = read_line("mail_password_file", &settings.mail_password_file)?;
            Some(Login { user: settings.mail_user.clone(), password })
        };
        Ok(Self {
            host: authority.host().trim_start_matches('[').trim_end_matches(']').to_owned(),
            port: authority.port_u16().unwrap_or(port),
            is_secure,
            tls: Arc::new(trusting(roots)?),
            login,
            hello: hello.to_owned(),
            deadline,
            permits: Semaphore::new(CONNECTIONS_MAX as usize),
            idle: Shared::default(),
        })
    }

    /// Hands a mail to the relay. Let it finish: what is dropped half-way may have been sent.
    pub(crate) async fn deliver(&self, envelope: &Envelope) -> Result<Sent, NotSent> {
        let _permit = self.permits.acquire().await.expect("it is never closed");
        let mut connection = self.connection().await?;
        let Envelope { from, to, content } = envelope;
        let is_ascii = to.is_ascii();
        if !is_ascii && !connection.has("SMTPUTF8") {
            let why = "the relay does not take addresses with such letters";
            return Err(NotSent::Refused(why.to_owned()));
        }
        let option = if is_ascii { "" } else { " SMTPUTF8" };
        let steps = [
            (Stage::Sender, format!("MAIL FROM:<{from}>{option}")),
            (Stage::Recipient, format!("RCPT TO:<{to}>")),
            (Stage::Content, "DATA".to_owned()),
        ];
        for (stage, line) in steps {
            self.step(stage, connection.command(&line)).await?;
        }
        let unknown = |why: &dyn fmt::Display| NotSent::Unknown(format!("no reply: {why}"));
        match timeout(CONTENT_STEPS * self.deadline, connection.content(content)).await {
            Ok(Ok(_reply)) => {
                self.idle.with(|idle| idle.push((connection, Instant::now())));
                Ok(Sent)
            }
            Ok(Err(error @ SmtpError::Refused(_))) => Err(consequence(&error, Stage::Content)),
            Ok(Err(error)) => Err(unknown(&error)),
            Err(elapsed) => Err(unknown(&elapsed)),
        }
    }

    /// A connection that is ready for a mail.
    async fn connection(&self) -> Result<Connection, NotSent> {
        while let Some((mut connection, since)) = self.idle.with(Vec::pop) {
            // The relay may have ended it meanwhile.
            let is_young = since.elapsed() < IDLE_MAX;
            if is_young && self.step(Stage::Connection, connection.command("NOOP")).await.is_ok() {
                return Ok(connection);
            }
        }
        self.step(Stage::Connection, self.connect()).await
    }

    async fn connect(&self) -> Result<Connection, SmtpError> {
        let first = self.is_secure.then(|| Arc::clone(&self.tls));
        let (host, hello) = (self.host.as_str(), self.hello.as_str());
        let mut connection = Connection::open(host, self.port, first, hello).await?;
        if !connection.is_encrypted() && connection.has("STARTTLS") {
            connection = connection.start_tls(Arc::clone(&self.tls), host, hello).await?;
        }
        if let Some(login) = &self.login {
            if !connection.is_encrypted() {
                return Err(SmtpError::Unable(
                    "the relay has no TLS; passwords are not sent without",
                ));
            }
            connection.log_in(login).await?;
        }
        Ok(connection)
    }

    /// A step of a conversation. Until the content is sent, one that fails has sent nothing.
    async fn step<T>(
        &self,
        stage: Stage,
        step: impl Future<Output = Result<T, SmtpError>>,
    ) -> Result<T, NotSent> {
        let done = timeout(self.deadline, step).await;
        let done = done.map_err(|_late| NotSent::later("the relay does not answer"))?;
        done.map_err(|error| consequence(&error, stage))
    }
}

/// What an error means for the mail.
fn consequence(error: &SmtpError, stage: Stage) -> NotSent {
    let why = error.to_string();
    let code = match error {
        SmtpError::Broken(_) => return NotSent::later(why),
        SmtpError::Unable(_) => return NotSent::Misconfigured(why),
        SmtpError::Refused(reply) => reply.code,
    };
    match (code, stage) {
        // 503: the relay has lost the thread.
        (..=499 | 503, _) => NotSent::later(why),
        (_, Stage::Recipient) if NO_MAILBOX.iter().any(|it| why.contains(it)) => NotSent::Gone(why),
        (_, Stage::Recipient | Stage::Content) => NotSent::Refused(why),
        (_, Stage::Connection | Stage::Sender) => NotSent::Misconfigured(why),
    }
}

impl fmt::Debug for Relay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, .. } = self;
        f.debug_struct("Relay").field("host", host).field("port", port).finish_non_exhaustive()
    }
}
