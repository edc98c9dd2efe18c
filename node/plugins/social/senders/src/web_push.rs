//! Web Push (RFC 8030): messages to browsers, through the push service that each has chosen.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use hyper::{Request, Uri};
use rustls::pki_types::CertificateDer;
use serde_json::json;
use social::notifications::api::Urgency;

use crate::encryption::{BrowserKeys, TEXT_BYTES_MAX};
use crate::endpoint::read_endpoint;
use crate::holds::ProviderBackoffs;
use crate::http::{ProviderClient, ProviderResponse};
use crate::message::{Message, fit};
use crate::outcome::{NotSent, Sent};
use crate::senders::SenderDependencies;
use crate::settings::Settings;
use crate::vapid::Vapid;
use config::SettingError;
use outbound::EgressGuard;

/// Longest time that push services keep a message: four weeks. Source: the documentation of FCM, which serves Chrome.
const KEPT_MAX: Duration = Duration::from_hours(4 * 7 * 24);

/// Longest text that all push services take, in bytes: Mozilla's adds its own encoding on the way to Android.
const TEXT_BYTES: usize = 2_700;

const _: () = assert!(TEXT_BYTES <= TEXT_BYTES_MAX);

/// How long a push service is left alone that is busy and does not say for how long.
const BUSY: Duration = Duration::from_mins(1);

/// Sends to push services of browsers.
#[derive(Debug)]
pub(crate) struct WebPush {
    http: ProviderClient,
    guard: Arc<EgressGuard>,
    vapid: Vapid,
    holds: ProviderBackoffs,
    ports: SenderDependencies,
}

impl WebPush {
    pub(crate) fn open(
        settings: &Settings,
        secret: &[u8],
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Self, SettingError> {
        let guard = EgressGuard::new(&settings.allowed_networks);
        let guard =
            Arc::new(guard.map_err(|why| crate::settings::refuse("allowed_networks", why))?);
        let http = ProviderClient::new(ports, roots, Some(Arc::clone(&guard)))?;
        let (vapid, holds) = (Vapid::new(settings, secret)?, ProviderBackoffs::default());
        Ok(Self { http, guard, vapid, holds, ports: ports.clone() })
    }

    /// The public key, as browsers want it for a subscription.
    pub(crate) fn key(&self) -> &str {
        self.vapid.public_key()
    }

    pub(crate) async fn send(
        &self,
        endpoint: &str,
        p256dh: &str,
        auth: &str,
        message: &Message,
    ) -> Result<Sent, NotSent> {
        let url = read_endpoint(&self.guard, endpoint)?;
        let origin = origin(&url);
        self.holds.check(&origin)?;
        let broken = || NotSent::Gone("the keys of the subscription are broken".to_owned());
        let keys = BrowserKeys::read(p256dh, auth).ok_or_else(broken)?;
        let text = fit(&message.body, TEXT_BYTES, |body| payload(message, body));
        if text.len() > TEXT_BYTES_MAX {
            return Err(NotSent::Refused(format!("it has {} bytes", text.len())));
        }
        let body = keys.encrypt(text.as_bytes()).map_err(|_malformed| broken())?;
        let request = self.request(url, message).header(AUTHORIZATION, {
            let now = (self.ports.clock)();
            self.vapid.authorization(&origin, now)
        });
        let request = request.body(Full::new(Bytes::from(body))).expect("headers are ASCII");
        let answer = self.http.send(request).await?;
        self.judge(&origin, &answer)
    }

    fn request(&self, url: Uri, message: &Message) -> hyper::http::request::Builder {
        let left = message.expires_at.since((self.ports.clock)()).min(KEPT_MAX);
        let urgency = match message.urgency {
            Urgency::Normal => "normal",
            Urgency::Urgent => "high",
        };
        Request::post(url)
            .header(CONTENT_ENCODING, "aes128gcm")
            .header(CONTENT_TYPE, "application/octet-stream")
            .header("ttl", left.as_secs())
            .header("topic", &message.collapse)
            .header("urgency", urgency)
    }

    /// Users choose push services: what one answers must not stop the others.
    fn judge(&self, origin: &str, answer: &ProviderResponse) -> Result<Sent, NotSent> {
        match answer.status.as_u16() {
            200..=299 => Ok(Sent),
            404 | 410 => Err(NotSent::Gone(answer.to_string())),
            // Microsoft's says 406 when there were too many.
            406 | 429 => {
                self.holds.hold(origin, answer.retry_after.unwrap_or(BUSY));
                Err(answer.later(Some(BUSY)))
            }
            500..=599 => Err(answer.later(None)),
            _ => Err(NotSent::Refused(answer.to_string())),
        }
    }
}

/// What the service worker of the web app gets.
fn payload(message: &Message, body: &str) -> String {
    let Message { title, link, notification, collapse, .. } = message;
    let (id, tag) = (notification, collapse);
    json!({ "title": title, "body": body, "link": link, "notification": id, "tag": tag })
        .to_string()
}

/// Scheme, host and port.
fn origin(url: &Uri) -> String {
    let authority = url.authority().expect("it was checked");
    format!("https://{}", authority.as_str().trim_end_matches(":443"))
}
