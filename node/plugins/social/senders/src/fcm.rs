//! Firebase Cloud Messaging (HTTP v1): messages to apps on Android, and elsewhere.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::Request;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use jwt::SigningKey;
use ring::signature::RsaKeyPair;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use serde::Deserialize;
use serde_json::{Value, json};
use social::notifications::api::Urgency;

use crate::backoff::ProviderBackoffs;
use crate::dependencies::SenderDependencies;
use crate::http::{AccessToken, ProviderClient, ProviderResponse, form};
use crate::message::{SendFailure, SendReceipt, UserMessage, fit};
use crate::settings::{SenderSettings, needed, read_file, refuse};
use config::SettingError;

const NAME: &str = "fcm";

/// The audience of requests for access tokens, wherever they are sent. Source: Google, "Using OAuth 2.0 for
/// server-to-server applications".
const AUDIENCE: &str = "https://oauth2.googleapis.com/token";

const GRANT_TYPE: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";

const SCOPE: &str = "https://www.googleapis.com/auth/firebase.messaging";

/// Lifetime of an assertion: the most that Google accepts.
const ASSERTION_SECONDS: u64 = 3_600;

/// Longest payload, in bytes. Source: the documentation of `FcmError`.
const PAYLOAD_BYTES_MAX: usize = 4_096;

/// Longest time that FCM keeps a message: four weeks.
const KEPT_MAX: Duration = Duration::from_hours(4 * 7 * 24);

/// Back-off after exceeding the quota. Source: Google, "Scale FCM".
const BUSY: Duration = Duration::from_mins(1);

/// Sends to apps through Firebase.
pub(crate) struct Fcm {
    http: ProviderClient,
    url: String,
    account: FcmServiceAccount,
    key: SigningKey,
    token: AccessToken,
    /// Whether any token of a device was accepted so far: then the settings name the right project.
    has_worked: AtomicBool,
    holds: ProviderBackoffs,
    ports: SenderDependencies,
}

/// A service account, as Google's console writes it into a file.
#[derive(Deserialize)]
struct FcmServiceAccount {
    project_id: String,
    private_key_id: String,
    private_key: String,
    client_email: String,
    token_uri: String,
}

impl Fcm {
    /// Opens the channel if there is a key for it.
    pub(crate) fn open(
        settings: &SenderSettings,
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Option<Self>, SettingError> {
        const FILE: &str = "fcm_key_file";
        if settings.fcm_key_file.is_empty() {
            return Ok(None);
        }
        let file = read_file(FILE, &settings.fcm_key_file)?;
        let account = serde_json::from_slice(&file);
        // The error of serde could quote the key, so it is dropped.
        let expected = |_| refuse(FILE, "expected the key of a service account, as JSON");
        let account: FcmServiceAccount = account.map_err(expected)?;
        let der = PrivatePkcs8KeyDer::from_pem_slice(account.private_key.as_bytes());
        let der = der.map_err(|_malformed| refuse(FILE, "private_key is no PKCS#8 key as PEM"))?;
        let key = RsaKeyPair::from_pkcs8(der.secret_pkcs8_der());
        let wrong = |error| refuse(FILE, format!("expected an RSA key: {error}"));
        let url = needed("fcm_url", &settings.fcm_url)?.trim_end_matches('/');
        Ok(Some(Self {
            http: ProviderClient::new(ports, roots, None)?,
            url: format!("{url}/v1/projects/{}/messages:send", account.project_id),
            account,
            key: SigningKey::Rs256(key.map_err(wrong)?),
            token: AccessToken::default(),
            has_worked: AtomicBool::new(false),
            holds: ProviderBackoffs::default(),
            ports: ports.clone(),
        }))
    }

    pub(crate) async fn send(
        &self,
        to: &str,
        message: &UserMessage,
    ) -> Result<SendReceipt, SendFailure> {
        self.holds.check(NAME)?;
        let left = message.expires_at.since((self.ports.clock)()).min(KEPT_MAX);
        let (ttl, tag) = (format!("{}s", left.as_secs()), &message.collapse);
        let priority = match message.urgency {
            Urgency::Normal => "normal",
            Urgency::Urgent => "high",
        };
        let UserMessage { title, link, notification, .. } = message;
        // All data are strings.
        let id = notification.as_deref().unwrap_or_default();
        let android = json!({
            "priority": priority, "ttl": ttl, "collapse_key": tag, "notification": { "tag": tag },
        });
        let body = fit(&message.body, PAYLOAD_BYTES_MAX, |body| {
            let notification = json!({ "title": title, "body": body });
            let data = json!({ "link": link, "notification": id });
            let message = json!({
                "token": to, "notification": notification, "data": data, "android": android,
            });
            json!({ "message": message }).to_string()
        });
        for _ in 0..2 {
            let token = self.token().await?;
            let request = Request::post(&self.url)
                .header(AUTHORIZATION, format!("Bearer {token}"))
                .header(CONTENT_TYPE, "application/json");
            let request = request.body(Full::new(Bytes::from(body.clone())));
            let request = request.map_err(|error| SendFailure::Refused(error.to_string()))?;
            let answer = self.http.send(request).await?;
            match self.judge(&answer) {
                // The access token has ended early.
                None => self.token.forget(&token).await,
                Some(outcome) => return outcome,
            }
        }
        Err(self.holds.pause(NAME, "access tokens are refused".to_owned()))
    }

    /// The access token, fetched if the cached one is missing or about to expire.
    async fn token(&self) -> Result<String, SendFailure> {
        let FcmServiceAccount { client_email, private_key_id, token_uri, .. } = &self.account;
        let now = (self.ports.clock)();
        let grant = || {
            self.holds.check(NAME)?;
            let seconds = now.micros() / 1_000_000;
            let claims = json!({
                "iss": client_email, "scope": SCOPE, "aud": AUDIENCE,
                "iat": seconds, "exp": seconds + ASSERTION_SECONDS,
            });
            let assertion = self.key.token(Some(private_key_id), &claims);
            Ok(form(&[("grant_type", GRANT_TYPE), ("assertion", &assertion)]))
        };
        match self.token.get(&self.http, token_uri, now, grant).await {
            Err(SendFailure::Misconfigured(why)) => Err(self.holds.pause(NAME, why)),
            token => token,
        }
    }

    /// None if the access token is refused.
    fn judge(&self, answer: &ProviderResponse) -> Option<Result<SendReceipt, SendFailure>> {
        let body: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        let details = body["error"]["details"].as_array().map_or_default(Vec::as_slice);
        let code = details.iter().find_map(|it| it["errorCode"].as_str()).unwrap_or_default();
        Some(match (answer.status.as_u16(), code) {
            (200, _) => {
                self.has_worked.store(true, Ordering::Relaxed);
                Ok(SendReceipt)
            }
            (400, "INVALID_ARGUMENT") if is_about_token(&body["error"], details) => {
                Err(SendFailure::Gone(answer.to_string()))
            }
            // The token is of another project. Where none was ever accepted, the settings may name the wrong one.
            (403, "SENDER_ID_MISMATCH") if self.has_worked.load(Ordering::Relaxed) => {
                Err(SendFailure::Gone(answer.to_string()))
            }
            // The second error means that the project has no key for this token's platform. Other tokens are not affected.
            (403, "SENDER_ID_MISMATCH") | (401, "THIRD_PARTY_AUTH_ERROR") => {
                Err(SendFailure::Refused(answer.to_string()))
            }
            (404, "UNREGISTERED") => Err(SendFailure::Gone(answer.to_string())),
            (401, _) => return None,
            (403 | 404, _) => Err(self.holds.pause(NAME, answer.to_string())),
            (429, _) => {
                self.holds.hold(NAME, answer.retry_after.unwrap_or(BUSY));
                Err(answer.later(Some(BUSY)))
            }
            (500..=599, _) => Err(answer.later(None)),
            _ => Err(SendFailure::Refused(answer.to_string())),
        })
    }
}

/// Whether the invalid argument is the token of the device: the error names no other field, and not the size.
fn is_about_token(error: &Value, details: &[Value]) -> bool {
    let mut violations = details.iter().filter_map(|it| it["fieldViolations"].as_array()).flatten();
    violations.all(|it| it["field"] == "message.token")
        && !error["message"].as_str().is_some_and(|it| it.contains("too big"))
}

impl fmt::Debug for Fcm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fcm").field("url", &self.url).finish_non_exhaustive()
    }
}
