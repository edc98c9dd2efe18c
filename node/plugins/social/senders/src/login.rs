//! Login at a mail relay: with a password, or with an access token (XOAUTH2).

use config::SettingError;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use rustls::pki_types::CertificateDer;

use crate::dependencies::SenderDependencies;
use crate::http::{AccessToken, ProviderClient, form};
use crate::message::SendFailure;
use crate::settings::{SenderSettings, needed, read_line, refuse};

/// A user of a relay.
pub(crate) struct SmtpLogin {
    user: String,
    proof: SmtpCredentials,
}

enum SmtpCredentials {
    Password(String),
    OAuth(Box<OAuthClient>),
}

struct OAuthClient {
    http: ProviderClient,
    url: String,
    /// The form that requests a token.
    grant: String,
    token: AccessToken,
    ports: SenderDependencies,
}

impl SmtpLogin {
    /// The login that the settings name, if there is one.
    pub(crate) fn read(
        settings: &SenderSettings,
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Option<Self>, SettingError> {
        let has_oauth =
            !settings.mail_oauth_token_url.is_empty() || !settings.mail_oauth_client_id.is_empty();
        if settings.mail_user.is_empty() && !has_oauth {
            return Ok(None);
        }
        let user = needed("mail_user", &settings.mail_user)?.to_owned();
        let proof = if has_oauth {
            SmtpCredentials::OAuth(Box::new(OAuthClient::read(settings, ports, roots)?))
        } else {
            SmtpCredentials::Password(read_line(
                "mail_password_file",
                &settings.mail_password_file,
            )?)
        };
        Ok(Some(Self { user, proof }))
    }

    /// The mechanisms that it can use, the best first.
    pub(crate) fn mechanisms(&self) -> &'static [Mechanism] {
        match self.proof {
            SmtpCredentials::Password(_) => &[Mechanism::Plain, Mechanism::Login],
            SmtpCredentials::OAuth(_) => &[Mechanism::Xoauth2],
        }
    }

    /// The password, or a current access token.
    pub(crate) async fn secret(&self) -> Result<String, SendFailure> {
        match &self.proof {
            SmtpCredentials::Password(password) => Ok(password.clone()),
            SmtpCredentials::OAuth(client) => {
                let OAuthClient { http, url, grant, token, ports } = &**client;
                token.get(http, url, (ports.clock)(), || Ok(grant.clone())).await
            }
        }
    }

    pub(crate) fn credentials(&self, secret: &str) -> Credentials {
        Credentials::new(self.user.clone(), secret.to_owned())
    }

    /// Notes that a secret was refused: the next login gets another access token.
    pub(crate) async fn forget(&self, secret: &str) {
        if let SmtpCredentials::OAuth(client) = &self.proof {
            client.token.forget(secret).await;
        }
    }
}

impl OAuthClient {
    fn read(
        settings: &SenderSettings,
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Self, SettingError> {
        let url = &settings.mail_oauth_token_url;
        if !url.starts_with("https://") {
            return Err(refuse("mail_oauth_token_url", "expected a URL with https"));
        }
        if !settings.mail_password_file.is_empty() {
            return Err(refuse("mail_password_file", "it is not used with OAuth; leave it out"));
        }
        let id = needed("mail_oauth_client_id", &settings.mail_oauth_client_id)?;
        let secret =
            read_line("mail_oauth_client_secret_file", &settings.mail_oauth_client_secret_file)?;
        let (grant_type, refresh_token) = match settings.mail_oauth_refresh_token_file.as_str() {
            "" => ("client_credentials", String::new()),
            file => ("refresh_token", read_line("mail_oauth_refresh_token_file", file)?),
        };
        let grant = form(&[
            ("grant_type", grant_type),
            ("client_id", id),
            ("client_secret", &secret),
            ("refresh_token", &refresh_token),
            ("scope", &settings.mail_oauth_scope),
        ]);
        let (http, token) = (ProviderClient::new(ports, roots, None)?, AccessToken::default());
        Ok(Self { http, url: url.clone(), grant, token, ports: ports.clone() })
    }
}
