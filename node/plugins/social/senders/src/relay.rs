//! Mail relay: an SMTP server that takes mails and delivers them. Connections are reused.

use std::fmt;
use std::future::Future;
use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};
use std::time::Duration;

use config::SettingError;
use hyper::Uri;
use lettre::transport::smtp::Error;
use lettre::transport::smtp::client::AsyncSmtpConnection as Connection;
use lettre::transport::smtp::commands::{Noop, Rset};
use lettre::transport::smtp::extension::{ClientId, Extension};
use rustls::pki_types::CertificateDer;
use tasks::Shared;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use crate::dependencies::SenderDependencies;
use crate::login::SmtpLogin;
use crate::message::{SendFailure, SendReceipt};
use crate::settings::{SenderSettings, refuse};
use crate::smtp::{SmtpEndpoint, SmtpError, SmtpTlsMode, trusting};

/// The range of `mail_connections_max`. Relays refuse clients that open many.
const CONNECTIONS: RangeInclusive<u32> = 1..=100;

/// An idle connection is kept this long, and at most twice as long. Relays close theirs after some minutes.
const IDLE: Duration = Duration::from_secs(15);

/// Timeout for the content, as a multiple of a step's: the relay scans it for spam and viruses.
const CONTENT_STEPS: u32 = 4;

/// A relay, and the connections to it.
pub(crate) struct SmtpRelay {
    endpoint: SmtpEndpoint,
    login: Option<SmtpLogin>,
    /// The address that mails come from.
    sender: String,
    /// Timeout of each step.
    deadline: Duration,
    permits: Semaphore,
    idle: Shared<Vec<(Connection, Instant)>>,
}

impl SmtpRelay {
    /// The relay that the settings name, for mails from the address `sender`.
    pub(crate) fn open(
        settings: &SenderSettings,
        sender: &str,
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Arc<Self>, SettingError> {
        let expected = || {
            let expected = "expected smtps://host:465, smtp://host:587 or smtp+insecure://host:25; the user is in mail_user";
            refuse("mail_relay", expected)
        };
        let url: Uri = settings.mail_relay.parse().map_err(|_malformed| expected())?;
        let (security, port) = match url.scheme_str() {
            Some("smtps") => (SmtpTlsMode::Implicit, 465),
            Some("smtp") => (SmtpTlsMode::Opportunistic, 587),
            Some("smtp+insecure") => (SmtpTlsMode::Off, 25),
            _ => return Err(expected()),
        };
        let authority = url.authority().filter(|it| !it.as_str().contains('@'));
        let authority = authority.ok_or_else(expected)?;
        if security == SmtpTlsMode::Off && !settings.mail_user.is_empty() {
            return Err(refuse("mail_user", "a login needs TLS, which smtp+insecure turns off"));
        }
        if !CONNECTIONS.contains(&settings.mail_connections_max) {
            let (from, to) = CONNECTIONS.into_inner();
            return Err(refuse("mail_connections_max", format!("expected {from} to {to}")));
        }
        let host = authority.host().trim_start_matches('[').trim_end_matches(']');
        let endpoint = SmtpEndpoint {
            host: host.to_owned(),
            port: authority.port_u16().unwrap_or(port),
            security,
            tls: trusting(host, roots).map_err(|error| refuse("mail_relay", error))?,
            hello: ClientId::Domain(
                sender.rsplit_once('@').expect("it is an address").1.to_owned(),
            ),
        };
        let relay = Arc::new(Self {
            endpoint,
            login: SmtpLogin::read(settings, ports, roots)?,
            sender: sender.to_owned(),
            deadline: ports.deadline,
            permits: Semaphore::new(settings.mail_connections_max as usize),
            idle: Shared::default(),
        });
        ports.context.spawn(close_idle(Arc::downgrade(&relay)));
        Ok(relay)
    }

    /// Submits a mail to the relay. Not cancel-safe: a mail that is dropped half-way may have been sent.
    pub(crate) async fn deliver(
        &self,
        to: &str,
        content: &[u8],
    ) -> Result<SendReceipt, SendFailure> {
        let _permit = self.permits.acquire().await.expect("it is never closed");
        let mut connection = self.connection().await?;
        if !to.is_ascii() && !connection.server_info().supports_feature(Extension::SmtpUtfEight) {
            self.keep(connection);
            let why = "the relay does not take addresses with such letters";
            return Err(SendFailure::Refused(why.to_owned()));
        }
        let option = if to.is_ascii() { "" } else { " SMTPUTF8" };
        let steps = [
            (SmtpStage::Sender, format!("MAIL FROM:<{}>{option}", self.sender)),
            (SmtpStage::Recipient, format!("RCPT TO:<{to}>")),
            (SmtpStage::Content, "DATA".to_owned()),
        ];
        for (stage, line) in steps {
            if let Err(error) = self.step(connection.command(format!("{line}\r\n"))).await {
                return Err(self.fail(connection, &error, stage).await);
            }
        }
        let unknown = |why: &dyn fmt::Display| SendFailure::Unknown(format!("no reply: {why}"));
        let taken = timeout(CONTENT_STEPS * self.deadline, connection.message(content)).await;
        match taken.map_err(|elapsed| unknown(&elapsed))?.map_err(SmtpError::from) {
            Ok(_) => {
                self.keep(connection);
                Ok(SendReceipt)
            }
            Err(error @ SmtpError::Refused { .. }) => {
                Err(self.fail(connection, &error, SmtpStage::Content).await)
            }
            Err(error) => Err(unknown(&error)),
        }
    }

    /// A connection that is ready for a mail.
    async fn connection(&self) -> Result<Connection, SendFailure> {
        while let Some((mut connection, _)) = self.idle.with(Vec::pop) {
            // The relay may have ended it meanwhile.
            if self.step(connection.command(Noop)).await.is_ok() {
                return Ok(connection);
            }
        }
        let connected = self.step(self.endpoint.connect()).await;
        let failed = |error| consequence(&error, SmtpStage::Connection, &self.sender);
        let Some(login) = &self.login else { return connected.map_err(failed) };
        let mut connection = connected.map_err(failed)?;
        match self.log_in(login, &mut connection).await {
            Ok(()) => Ok(connection),
            Err(error) => {
                self.quit(connection).await;
                Err(error)
            }
        }
    }

    async fn log_in(
        &self,
        login: &SmtpLogin,
        connection: &mut Connection,
    ) -> Result<(), SendFailure> {
        if !connection.is_encrypted() {
            let why = "the relay has no TLS; passwords and tokens are not sent without";
            return Err(SendFailure::Misconfigured(why.to_owned()));
        }
        let secret = login.secret().await?;
        let credentials = login.credentials(&secret);
        let done = self.step(connection.auth(login.mechanisms(), &credentials)).await.map(drop);
        let done = done.map_err(|error| consequence(&error, SmtpStage::Connection, &self.sender));
        if matches!(done, Err(SendFailure::Misconfigured(_))) {
            login.forget(&secret).await;
        }
        done
    }

    /// A step of a conversation. Until the content is sent, one that fails has sent nothing.
    async fn step<T>(&self, step: impl Future<Output = Result<T, Error>>) -> Result<T, SmtpError> {
        let late = |_| SmtpError::Broken("the relay does not answer".to_owned());
        Ok(timeout(self.deadline, step).await.map_err(late)??)
    }

    /// Ends the transaction of a failed mail, and classifies the failure.
    async fn fail(
        &self,
        mut connection: Connection,
        error: &SmtpError,
        stage: SmtpStage,
    ) -> SendFailure {
        let outcome = consequence(error, stage, &self.sender);
        if !matches!(error, SmtpError::Refused { .. }) {
            return outcome;
        }
        let is_paused = matches!(outcome, SendFailure::Misconfigured(_));
        if !is_paused && self.step(connection.command(Rset)).await.is_ok() {
            self.keep(connection);
        } else {
            self.quit(connection).await;
        }
        outcome
    }

    fn keep(&self, connection: Connection) {
        self.idle.with(|idle| idle.push((connection, Instant::now())));
    }

    async fn quit(&self, mut connection: Connection) {
        if let Err(error) = self.step(connection.quit()).await {
            tracing::debug!(%error, "QUIT failed");
        }
    }
}

/// Closes the connections that have had nothing to do, for as long as there is the relay.
async fn close_idle(relay: Weak<SmtpRelay>) {
    loop {
        sleep(IDLE).await;
        let Some(relay) = relay.upgrade() else { return };
        let is_old = |it: &mut (Connection, Instant)| it.1.elapsed() >= IDLE;
        let old: Vec<_> = relay.idle.with(|idle| idle.extract_if(.., is_old).collect());
        for (connection, _) in old {
            relay.quit(connection).await;
        }
    }
}

impl fmt::Debug for SmtpRelay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SmtpEndpoint { host, port, .. } = &self.endpoint;
        f.debug_struct("Relay").field("host", host).field("port", port).finish_non_exhaustive()
    }
}

/// Enhanced codes of a mailbox that does not exist. Source: RFC 3463, 3.2; RFC 7505.
const NO_MAILBOX: [&str; 5] = ["5.1.1", "5.1.2", "5.1.3", "5.1.6", "5.1.10"];

/// Enhanced codes that concern all mails: the sender's address (RFC 3463), the login (RFC 4954), the daily quota of
/// Gmail, the login and the right to send of Microsoft 365.
const ALL_MAILS_CODES: [&str; 7] =
    ["5.1.7", "5.1.8", "5.7.8", "5.4.5", "5.7.57", "5.7.60", "5.7.64"];

/// How Postfix, Sendmail, Exim, Exchange and SES refuse sender, client or account, in lower case: their codes for that
/// are those of single mails. Each has a space, so no recipient's address, which replies quote, can contain it.
const ALL_MAILS_PHRASES: [&str; 10] = [
    "client host ",
    "helo command rejected",
    "relay access denied",
    "relay not permitted",
    "relaying denied",
    "sender address rejected",
    "sender verify failed",
    "sending paused",
    "sending suspended",
    "unable to relay",
];

/// The last step of the dialogue with the relay.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum SmtpStage {
    Connection,
    Sender,
    Recipient,
    Content,
}

/// Classifies an error for a mail from `sender`.
pub(crate) fn consequence(error: &SmtpError, stage: SmtpStage, sender: &str) -> SendFailure {
    let why = error.to_string();
    let (code, text) = match error {
        SmtpError::Broken(_) => return SendFailure::later(why),
        SmtpError::Unable(_) => return SendFailure::Misconfigured(why),
        SmtpError::Refused { code, text } => (*code, text.to_lowercase()),
    };
    // It is the first word (RFC 2034, 4). Further on the same digits may be part of an IP address.
    let enhanced = text.split(' ').next().unwrap_or_default();
    let concerns_all = ALL_MAILS_CODES.contains(&enhanced)
        || ALL_MAILS_PHRASES.iter().any(|it| text.contains(it))
        // SES lists the addresses that are not verified; in its sandbox those may be recipients.
        || (text.contains("is not verified") && text.contains(&sender.to_lowercase()));
    match (code, stage) {
        // 503: the relay has lost track of the command sequence.
        (..=499 | 503, _) => SendFailure::later(why),
        // 530: it wants a login or TLS.
        (530, _) | (_, SmtpStage::Connection | SmtpStage::Sender) => {
            SendFailure::Misconfigured(why)
        }
        _ if concerns_all => SendFailure::Misconfigured(why),
        (_, SmtpStage::Recipient) if NO_MAILBOX.contains(&enhanced) => SendFailure::Gone(why),
        (_, SmtpStage::Recipient | SmtpStage::Content) => SendFailure::Refused(why),
    }
}

#[cfg(test)]
mod tests {
    use super::SmtpStage::{Content, Recipient, Sender};
    use super::*;

    #[test]
    fn a_refusal_concerns_a_mailbox_a_mail_or_the_channel() {
        let unverified = "Message rejected: Email address is not verified. These failed:";
        let cases = [
            (Recipient, 550, "5.1.1 <ann@example.com>: no such user", "gone"),
            (Recipient, 556, "5.1.10 null MX", "gone"),
            (Recipient, 550, "5.1.12 something else", "refused"),
            (Recipient, 550, "5.7.1 <5.1.1@example.com>: blocked at 10.5.1.2", "refused"),
            (Content, 550, "5.1.1 in the content", "refused"),
            (Recipient, 554, "5.7.1 <unknown[10.5.1.12]>: Client host rejected", "misconfigured"),
            (Recipient, 554, "5.7.1 <ann@example.com>: Relay access denied", "misconfigured"),
            (Recipient, 550, "5.1.1 <us@example.com>: Sender address rejected", "misconfigured"),
            (Recipient, 530, "5.7.0 Authentication required", "misconfigured"),
            (Content, 550, "5.4.5 Over the limit for today", "misconfigured"),
            (Content, 554, &format!("{unverified} Us@example.com"), "misconfigured"),
            (Content, 554, &format!("{unverified} ann@example.com"), "refused"),
            (Sender, 550, "no", "misconfigured"),
            (Recipient, 454, "4.7.1 Relay access denied", "later"),
        ];
        for (stage, code, text, expected) in cases {
            let error = SmtpError::Refused { code, text: text.to_owned() };
            assert_eq!(consequence(&error, stage, "us@example.com").name(), expected, "{text}");
        }
    }
}
