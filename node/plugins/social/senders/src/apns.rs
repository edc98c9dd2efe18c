//! Apple Push Notification service: messages to apps on devices of Apple, over one connection with HTTP/2.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use entity::Time;
use entity::digest::sha256;
use http_body_util::Full;
use hyper::Request;
use hyper::header::AUTHORIZATION;
use jwt::SigningKey;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use rustls::pki_types::CertificateDer;
use serde_json::{Value, json};
use social::notifications::api::Urgency;
use tasks::Shared;

use crate::backoff::ProviderBackoffs;
use crate::dependencies::SenderDependencies;
use crate::http::{ProviderClient, ProviderResponse};
use crate::message::{SendFailure, SendReceipt, UserMessage, fit};
use crate::settings::{SenderSettings, needed, read_key, refuse};
use config::SettingError;

const NAME: &str = "apns";

/// How long a token is used. Apple wants a new one every 20 to 60 minutes.
const TOKEN_USED_MAX: Duration = Duration::from_mins(50);

/// Longest payload, in bytes. Source: Apple, "Generating a remote notification".
const PAYLOAD_BYTES_MAX: usize = 4_096;

/// Back-off for a device that got too many messages.
const BUSY: Duration = Duration::from_mins(1);

/// Sends to devices of Apple.
pub(crate) struct Apns {
    http: ProviderClient,
    url: String,
    key: SigningKey,
    key_id: String,
    team_id: String,
    /// The token that all requests share, and when it was made.
    token: Shared<Option<(String, Time)>>,
    holds: ProviderBackoffs,
    /// The apps of the team that messages were accepted for. With one, the settings name the right environment.
    accepted_topics: Shared<BTreeSet<String>>,
    ports: SenderDependencies,
}

/// The classification of a response.
enum ApnsVerdict {
    Done(Result<SendReceipt, SendFailure>),
    /// Retry the same request.
    Again,
}

impl Apns {
    /// Opens the channel if there is a key for it.
    pub(crate) fn open(
        settings: &SenderSettings,
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Option<Self>, SettingError> {
        const FILE: &str = "apns_key_file";
        if settings.apns_key_file.is_empty() {
            return Ok(None);
        }
        let der = read_key(FILE, &settings.apns_key_file)?;
        let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
        let key = EcdsaKeyPair::from_pkcs8(algorithm, der.secret_pkcs8_der(), &SystemRandom::new());
        let expected = |error| refuse(FILE, format!("expected a P-256 key: {error}"));
        Ok(Some(Self {
            http: ProviderClient::new(ports, roots, None)?,
            url: needed("apns_url", &settings.apns_url)?.trim_end_matches('/').to_owned(),
            key: SigningKey::Es256(key.map_err(expected)?),
            key_id: needed("apns_key_id", &settings.apns_key_id)?.to_owned(),
            team_id: needed("apns_team_id", &settings.apns_team_id)?.to_owned(),
            token: Shared::default(),
            holds: ProviderBackoffs::default(),
            accepted_topics: Shared::default(),
            ports: ports.clone(),
        }))
    }

    pub(crate) async fn send(
        &self,
        device: &str,
        topic: &str,
        message: &UserMessage,
        key: &str,
    ) -> Result<SendReceipt, SendFailure> {
        if device.is_empty() || !device.bytes().all(|it| it.is_ascii_hexdigit()) {
            return Err(SendFailure::Gone("the device token is none".to_owned()));
        }
        self.holds.check(NAME)?;
        let body = fit(&message.body, PAYLOAD_BYTES_MAX, |body| payload(message, body));
        for _ in 0..2 {
            let request = self.request(device, message, key).header("apns-topic", topic);
            let request = request.body(Full::new(Bytes::from(body.clone())));
            let request = request.map_err(|error| SendFailure::Refused(error.to_string()))?;
            let answer = self.http.send(request).await?;
            match self.judge(topic, &answer) {
                ApnsVerdict::Done(outcome) => return outcome,
                ApnsVerdict::Again => {}
            }
        }
        Err(SendFailure::later("refused twice"))
    }

    fn request(
        &self,
        device: &str,
        message: &UserMessage,
        key: &str,
    ) -> hyper::http::request::Builder {
        let priority = match message.urgency {
            Urgency::Normal => "5",
            Urgency::Urgent => "10",
        };
        Request::post(format!("{}/3/device/{device}", self.url))
            .header(AUTHORIZATION, format!("bearer {}", self.token()))
            .header("apns-id", uuid(key))
            .header("apns-push-type", "alert")
            .header("apns-priority", priority)
            .header("apns-expiration", message.expires_at.micros() / 1_000_000)
            .header("apns-collapse-id", &message.collapse)
    }

    fn token(&self) -> String {
        let now = (self.ports.clock)();
        self.token.with(|token| {
            if let Some((text, made)) = token
                && now.since(*made) < TOKEN_USED_MAX
            {
                return text.clone();
            }
            let claims = json!({ "iss": self.team_id, "iat": now.micros() / 1_000_000 });
            let text = self.key.token(Some(&self.key_id), &claims);
            *token = Some((text.clone(), now));
            text
        })
    }

    fn judge(&self, topic: &str, answer: &ProviderResponse) -> ApnsVerdict {
        let body: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        let reason = body["reason"].as_str().unwrap_or_default();
        let (has_worked, is_known) =
            self.accepted_topics.with(|it| (!it.is_empty(), it.contains(topic)));
        let outcome = match (answer.status.as_u16(), reason) {
            (200, _) => {
                self.accepted_topics.with(|it| it.insert(topic.to_owned()));
                Ok(SendReceipt)
            }
            (410, _) => Err(SendFailure::Gone(answer.to_string())),
            // If no token was ever accepted, the settings may name the wrong environment, so
            // targets are kept.
            (_, "BadDeviceToken" | "DeviceTokenNotForTopic") => {
                let why = answer.to_string();
                Err(if has_worked { SendFailure::Gone(why) } else { SendFailure::Refused(why) })
            }
            (_, "ExpiredProviderToken") => {
                self.token.with(Option::take);
                return ApnsVerdict::Again;
            }
            (_, "UnrelatedKeyIdInToken" | "IdleTimeout") => {
                answer.abandon_connection();
                return ApnsVerdict::Again;
            }
            // Users name the topic: that of another team must not pause the channel.
            (403, _) if has_worked && !is_known => Err(SendFailure::Refused(answer.to_string())),
            (403, _) => Err(self.holds.pause(NAME, answer.to_string())),
            (429, "TooManyProviderTokenUpdates") => {
                answer.abandon_connection();
                Err(answer.later(Some(BUSY)))
            }
            (429, _) => Err(answer.later(Some(BUSY))),
            (500..=599, _) => {
                answer.abandon_connection();
                Err(answer.later(None))
            }
            _ => Err(SendFailure::Refused(answer.to_string())),
        };
        ApnsVerdict::Done(outcome)
    }
}

fn payload(message: &UserMessage, body: &str) -> String {
    let UserMessage { title, link, notification, .. } = message;
    let aps = json!({ "alert": { "title": title, "body": body }, "sound": "default" });
    json!({ "aps": aps, "link": link, "notification": notification }).to_string()
}

/// A UUID that follows from the key: the same in each attempt.
fn uuid(key: &str) -> String {
    let digest = sha256(key.as_bytes());
    let mut bytes: [u8; 16] = *digest.first_chunk().expect("a digest is longer");
    // Version 8, which has no other meaning. Source: RFC 9562, 5.8.
    bytes[6] = 0x80 | bytes[6] & 0x0f;
    bytes[8] = 0x80 | bytes[8] & 0x3f;
    let number = format!("{:032x}", u128::from_be_bytes(bytes));
    let parts = [&number[..8], &number[8..12], &number[12..16], &number[16..20], &number[20..]];
    parts.join("-")
}

impl fmt::Debug for Apns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Apns").field("url", &self.url).finish_non_exhaustive()
    }
}
