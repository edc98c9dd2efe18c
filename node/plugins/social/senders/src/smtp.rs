//! Connections to a mail relay, by `lettre`, and what its errors mean.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::error::Error as _;
use std::{io, iter};

use lettre::transport::smtp::Error;
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::CertificateDer;

/// A relay's address, and how to connect to it.
pub(crate) struct SmtpEndpoint {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) security: SmtpTlsMode,
    pub(crate) tls: TlsParameters,
    /// The name that this client greets with.
    pub(crate) hello: ClientId,
}

/// When TLS begins.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum SmtpTlsMode {
    /// Immediately after connecting.
    Implicit,
    /// With `STARTTLS`, if the relay offers it.
    Opportunistic,
    /// Never.
    Off,
}

/// Why a step has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SmtpError {
    /// The connection is of no use any more.
    #[error("{0}")]
    Broken(String),
    /// The relay has rejected the message.
    #[error("{code} {text}")]
    Refused { code: u16, text: String },
    /// The settings do not fit the relay.
    #[error("{0}")]
    Unable(String),
}

/// TLS for a host, which trusts these authorities besides the public ones.
pub(crate) fn trusting(
    host: &str,
    roots: &[CertificateDer<'static>],
) -> Result<TlsParameters, Error> {
    // `lettre` takes the provider of the process. An error means that there is one already.
    default_provider().install_default().ok();
    let mut tls = TlsParameters::builder(host.to_owned());
    for root in roots {
        tls = tls.add_root_certificate(Certificate::from_der(root.to_vec())?);
    }
    tls.build_rustls()
}

impl SmtpEndpoint {
    /// Connects, greets, and begins TLS.
    pub(crate) async fn connect(&self) -> Result<AsyncSmtpConnection, Error> {
        let (place, hello) = ((self.host.as_str(), self.port), &self.hello);
        let tls = (self.security == SmtpTlsMode::Implicit).then(|| self.tls.clone());
        let mut connection =
            AsyncSmtpConnection::connect_tokio1(place, None, hello, tls, None).await?;
        if self.security == SmtpTlsMode::Opportunistic && connection.can_starttls() {
            connection.starttls(self.tls.clone(), hello).await?;
        }
        Ok(connection)
    }
}

impl From<Error> for SmtpError {
    fn from(error: Error) -> Self {
        if let Some(code) = error.status() {
            let text = error.source().map_or_default(ToString::to_string);
            return Self::Refused { code: code.into(), text };
        }
        let mut causes = iter::successors(error.source(), |it| (*it).source());
        // An untrusted certificate, or a port without TLS: no further attempt changes that.
        match causes.find_map(|it| {
            it.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref::<rustls::Error>()
        }) {
            Some(error) => Self::Unable(format!(
                "TLS with the relay failed: {error}; see root_cert_file and the schemes of mail_relay"
            )),
            // No common kind of login, or a challenge that has no answer: Gmail refuses an access token so.
            None if error.is_client() => {
                Self::Unable(format!("the relay refuses the login: {error}"))
            }
            None => Self::Broken(error.to_string()),
        }
    }
}
