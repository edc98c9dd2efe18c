//! Text messages through a webhook of the operator, signed as Standard Webhooks 1.0 says.

use std::fmt;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http_body_util::Full;
use hyper::Request;
use hyper::header::CONTENT_TYPE;
use ring::hmac;
use rustls::pki_types::CertificateDer;
use serde_json::json;

use crate::backoff::ProviderBackoffs;
use crate::dependencies::SenderDependencies;
use crate::http::{ProviderClient, ProviderResponse};
use crate::message::{SendFailure, SendReceipt, UserMessage, short_name};
use crate::settings::{SenderSettings, needed, read_line, refuse};
use config::SettingError;

const NAME: &str = "sms";

/// Fewest and most bytes of the secret. Source: Standard Webhooks 1.0.
const SECRET_BYTES: std::ops::RangeInclusive<usize> = 24..=64;

/// Longest text of a message without its link, in characters: two parts of an SMS with any script.
const TEXT_CHARS_MAX: usize = 134;

/// Back-off when the webhook is busy.
const BUSY: Duration = Duration::from_secs(30);

/// Sends to a webhook that passes messages on to phones.
pub(crate) struct Sms {
    http: ProviderClient,
    url: String,
    key: hmac::Key,
    holds: ProviderBackoffs,
    ports: SenderDependencies,
}

impl Sms {
    /// Opens the channel if there is a webhook.
    pub(crate) fn open(
        settings: &SenderSettings,
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Option<Self>, SettingError> {
        const FILE: &str = "sms_secret_file";
        if settings.sms_url.is_empty() {
            return Ok(None);
        }
        needed("public_url", &settings.public_url)?;
        let text = read_line(FILE, &settings.sms_secret_file)?;
        let secret = text.strip_prefix("whsec_").and_then(|it| BASE64_STANDARD.decode(it).ok());
        let secret = secret.filter(|it| SECRET_BYTES.contains(&it.len()));
        let expected = "expected whsec_ and 24 to 64 random bytes as base64";
        let secret = secret.ok_or_else(|| refuse(FILE, expected))?;
        Ok(Some(Self {
            http: ProviderClient::new(ports, roots, None)?,
            url: settings.sms_url.clone(),
            key: hmac::Key::new(hmac::HMAC_SHA256, &secret),
            holds: ProviderBackoffs::default(),
            ports: ports.clone(),
        }))
    }

    pub(crate) async fn send(
        &self,
        number: &str,
        message: &UserMessage,
        key: &str,
    ) -> Result<SendReceipt, SendFailure> {
        self.holds.check(NAME)?;
        let now = (self.ports.clock)();
        let text = text(message);
        let data = json!({ "to": number, "text": text });
        let body = json!({ "type": "sms.send", "timestamp": now.to_string(), "data": data });
        let (id, seconds, body) = (short_name(key), now.micros() / 1_000_000, body.to_string());
        let signature = hmac::sign(&self.key, format!("{id}.{seconds}.{body}").as_bytes());
        let request = Request::post(&self.url)
            .header(CONTENT_TYPE, "application/json")
            .header("webhook-id", id)
            .header("webhook-timestamp", seconds)
            .header("webhook-signature", format!("v1,{}", BASE64_STANDARD.encode(signature)))
            .body(Full::new(Bytes::from(body)));
        let request = request.map_err(|error| self.holds.pause(NAME, error.to_string()))?;
        let answer = self.http.send(request).await?;
        self.judge(&answer)
    }

    fn judge(&self, answer: &ProviderResponse) -> Result<SendReceipt, SendFailure> {
        match answer.status.as_u16() {
            200..=299 => Ok(SendReceipt),
            400 | 413 => Err(SendFailure::Refused(answer.to_string())),
            422 => Err(SendFailure::Gone(answer.to_string())),
            429 | 502 | 504 => {
                self.holds.hold(NAME, answer.retry_after.unwrap_or(BUSY));
                Err(answer.later(Some(BUSY)))
            }
            500..=599 => Err(answer.later(None)),
            _ => Err(self.holds.pause(NAME, answer.to_string())),
        }
    }
}

fn text(message: &UserMessage) -> String {
    let UserMessage { title, body, link, .. } = message;
    let text = if body.is_empty() { title.clone() } else { format!("{title}: {body}") };
    let is_long = text.chars().nth(TEXT_CHARS_MAX).is_some();
    let kept: String = text.chars().take(TEXT_CHARS_MAX - usize::from(is_long)).collect();
    format!("{kept}{} {link}", if is_long { "…" } else { "" })
}

impl fmt::Debug for Sms {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sms").finish_non_exhaustive()
    }
}
