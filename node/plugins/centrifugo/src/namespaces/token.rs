//! Connection and subscription tokens: JSON Web Tokens (RFC 7519) that the operator's back end signs with HMAC.

use std::collections::BTreeMap;
use std::time::Duration;

use base::realtime::api::{INFO_BYTES_MAX, USER_BYTES_MAX};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use entity::Time;
use jwt::Secret;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::broker::json_line;

/// Longest time that a token counts without being refreshed. Timers of browsers overflow after 24 days.
const TTL_MAX: Duration = Duration::from_hours(24 * 24);

/// Verifies tokens.
#[derive(Debug)]
pub(crate) struct RealtimeTokenVerifier {
    secret: Secret,
    /// Empty: any.
    audience: String,
    /// Empty: any.
    issuer: String,
}

/// What a valid token says.
#[derive(Debug)]
pub(crate) struct RealtimeClaims {
    /// Empty for an anonymous one.
    pub(crate) user: String,
    /// JSON that other subscribers see.
    pub(crate) info: Option<String>,
    /// For how many seconds it counts, unless it does for ever.
    pub(crate) ttl_seconds: Option<u32>,
    /// Channels that the server subscribes the connection to, each with the `info` of the subscription.
    pub(crate) subscriptions: BTreeMap<String, Option<String>>,
}

/// Why a token is refused.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum TokenError {
    Invalid,
    Expired,
}

/// The claims of a token. Others are ignored (RFC 7519, 4): among Centrifugo's `meta`, which only proxies get, and
/// `client`, `iat` and `jti`, which it does not check.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Payload {
    sub: Option<String>,
    aud: Value,
    iss: Option<String>,
    nbf: Option<f64>,
    exp: Option<f64>,
    /// When what it allows ends, if not with `exp`. 0: never.
    expire_at: Option<f64>,
    info: Option<Box<RawValue>>,
    b64info: Option<String>,
    r#override: Value,
    channel: Option<String>,
    channels: Option<Vec<String>>,
    subs: Option<BTreeMap<String, Options>>,
}

/// Options of a subscription.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Options {
    info: Option<Box<RawValue>>,
    b64info: Option<String>,
    r#override: Value,
    data: Value,
    b64data: Value,
}

impl RealtimeTokenVerifier {
    pub(super) fn new(secret: &[u8], audience: String, issuer: String) -> Self {
        Self { secret: Secret::new(secret), audience, issuer }
    }

    /// Verifies the subscription token of a channel; without a channel, a connection token.
    pub(super) fn verify(
        &self,
        token: &str,
        channel: Option<&str>,
        now: Time,
    ) -> Result<RealtimeClaims, TokenError> {
        let payload: Payload = self.secret.open(token).or(Err(TokenError::Invalid))?;
        let now = Duration::from_micros(now.micros()).as_secs_f64();
        let is_valid = self.is_addressed(&payload)
            && payload.channel.as_deref().filter(|it| !it.is_empty()) == channel
            && payload.sub.as_ref().is_none_or(|it| it.len() <= USER_BYTES_MAX);
        if !is_valid {
            return Err(TokenError::Invalid);
        }
        let ends_at = payload.expire_at.map_or(payload.exp, |it| (it != 0.0).then_some(it));
        // Clients try an expired token again, and an invalid one never: the signer's clock may be a little ahead.
        let is_early = payload.nbf.is_some_and(|it| now < it);
        if is_early || payload.exp.into_iter().chain(ends_at).any(|it| it <= now) {
            return Err(TokenError::Expired);
        }

        let ttl =
            ends_at.map(|it| Duration::from_secs_f64((it - now).ceil().min(TTL_MAX.as_secs_f64())));
        let ttl_seconds = ttl.map(|it| u32::try_from(it.as_secs()).expect("some days"));
        let Payload { sub, channels, subs, info, b64info, r#override, .. } = payload;
        let plain = || channels.into_iter().flatten().map(|it| (it, Options::default())).collect();
        let subs = subs.filter(|it| !it.is_empty()).unwrap_or_else(plain).into_iter();
        let subscriptions = subs.map(|(channel, options)| Ok((channel, options.info()?)));
        let subscriptions = subscriptions.collect::<Result<_, _>>()?;
        let info = Options { info, b64info, r#override, ..Options::default() }.info()?;
        Ok(RealtimeClaims { user: sub.unwrap_or_default(), info, ttl_seconds, subscriptions })
    }

    fn is_addressed(&self, Payload { aud, iss, .. }: &Payload) -> bool {
        let mut audiences = aud.as_array().into_iter().flatten().chain([aud]);
        (self.audience.is_empty() || audiences.any(|it| *it == self.audience))
            && (self.issuer.is_empty() || iss.as_ref() == Some(&self.issuer))
    }
}

impl Options {
    /// The JSON that other subscribers see. Options that cannot be honoured make the token invalid.
    fn info(self) -> Result<Option<String>, TokenError> {
        let Self { info, b64info, r#override, data, b64data } = self;
        let is_empty =
            |it: &Value| it.is_null() || *it == "" || it.as_object().is_some_and(Map::is_empty);
        if ![r#override, data, b64data].iter().all(is_empty) {
            tracing::warn!("token refused: `override`, `data` and `b64data` are not supported");
            return Err(TokenError::Invalid);
        }
        let written = match (b64info.filter(|it| !it.is_empty()), info) {
            (Some(encoded), _) => STANDARD.decode(encoded).or(Err(TokenError::Invalid))?,
            (None, Some(info)) => info.get().into(),
            (None, None) => return Ok(None),
        };
        let line = json_line(&written).ok().filter(|it| it.len() <= INFO_BYTES_MAX);
        line.map(Some).ok_or(TokenError::Invalid)
    }
}

#[cfg(test)]
mod tests {
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use ring::hmac;
    use serde_json::json;

    use super::TokenError::{Expired, Invalid};
    use super::*;

    const NOW: Time = Time(100_000_000);

    fn sign(alg: &str, secret: &[u8], payload: &Value) -> String {
        let signed = [&json!({ "alg": alg }), payload]
            .map(|it| URL_SAFE_NO_PAD.encode(it.to_string()))
            .join(".");
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    #[test]
    fn claims_decide_how_long_a_token_counts() {
        let verifier = RealtimeTokenVerifier::new(b"secret", String::new(), String::new());
        let cases = [
            (json!({}), None, Ok(None)),
            (json!({ "exp": 100.5 }), None, Ok(Some(1))),
            (json!({ "exp": 1e300 }), None, Ok(Some(2_073_600))),
            (json!({ "exp": 100 }), None, Err(Expired)),
            (json!({ "exp": "200" }), None, Err(Invalid)),
            (json!({ "exp": 200, "expire_at": 0 }), None, Ok(None)),
            (json!({ "exp": 200, "expire_at": 300 }), None, Ok(Some(200))),
            (json!({ "exp": 50, "expire_at": 300 }), None, Err(Expired)),
            (json!({ "expire_at": -1 }), None, Err(Expired)),
            (json!({ "nbf": 101 }), None, Err(Expired)),
            (json!({ "sub": null, "iss": null, "channel": "", "meta": 1 }), None, Ok(None)),
            (json!({ "b64info": "e30=", "override": {} }), None, Ok(None)),
            (json!({ "b64info": "/w==" }), None, Err(Invalid)),
            (json!({ "subs": { "a": { "data": 1 } } }), None, Err(Invalid)),
            (json!({ "channel": "a", "override": { "presence": {} } }), Some("a"), Err(Invalid)),
            (json!({ "sub": "x".repeat(256) }), None, Err(Invalid)),
            (json!({ "info": "x".repeat(1_024) }), None, Err(Invalid)),
            (json!({ "channel": "a" }), Some("a"), Ok(None)),
            (json!({ "channel": "a" }), Some("b"), Err(Invalid)),
            (json!({ "channel": "a" }), None, Err(Invalid)),
            (json!({}), Some("a"), Err(Invalid)),
        ];
        for (payload, channel, expected) in cases {
            let claims = verifier.verify(&sign("HS256", b"secret", &payload), channel, NOW);
            assert_eq!(claims.map(|it| it.ttl_seconds), expected, "{payload}");
        }
    }

    #[test]
    fn channels_count_only_without_subs() {
        let verifier = RealtimeTokenVerifier::new(b"secret", String::new(), String::new());
        for (subs, expected) in [(json!({ "b": {} }), "b"), (json!({}), "a")] {
            let token = sign("HS256", b"secret", &json!({ "channels": ["a"], "subs": subs }));
            let claims = verifier.verify(&token, None, NOW).unwrap();
            assert!(claims.subscriptions.keys().eq([expected]), "{claims:?}");
        }
    }

    #[test]
    fn signature_audience_and_issuer_have_to_be_right() {
        let verifier = RealtimeTokenVerifier::new(b"secret", "us".to_owned(), "them".to_owned());
        let cases = [
            ("HS256", "secret", json!("us"), "them", true),
            ("HS256", "secret", json!(["other", "us"]), "them", true),
            ("HS256", "secret", json!(null), "them", false),
            ("HS256", "secret", json!("us"), "other", false),
            ("HS256", "other", json!("us"), "them", false),
            ("HS512", "secret", json!("us"), "them", false),
            ("none", "secret", json!("us"), "them", false),
        ];
        for (alg, secret, aud, iss, expected) in cases {
            let token = sign(alg, secret.as_bytes(), &json!({ "aud": aud, "iss": iss }));
            assert_eq!(
                verifier.verify(&token, None, NOW).is_ok(),
                expected,
                "{alg} {secret} {aud} {iss}"
            );
        }
    }
}
