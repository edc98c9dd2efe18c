//! Access tokens of OAuth 2.0 (RFC 6749): fetched when they are needed, and kept until shortly before they expire.

use std::time::Duration;

use bytes::Bytes;
use entity::Time;
use http_body_util::Full;
use hyper::Request;
use hyper::header::CONTENT_TYPE;
use serde::Deserialize;
use tokio::sync::Mutex;

use crate::http::ProviderClient;
use crate::outcome::NotSent;

/// How long before its end an access token is replaced.
const MARGIN: Duration = Duration::from_mins(5);

/// An access token and its end. Locked while one is fetched, so that others wait for it.
#[derive(Default)]
pub(crate) struct AccessToken(Mutex<Option<(String, Time)>>);

/// What a token endpoint answers.
#[derive(Deserialize)]
struct Granted {
    access_token: String,
    expires_in: u32,
}

impl AccessToken {
    /// The token. If there is none that lasts, the endpoint at `url` is sent the form that `grant` makes.
    pub(crate) async fn get(
        &self,
        http: &ProviderClient,
        url: &str,
        now: Time,
        grant: impl FnOnce() -> Result<String, NotSent>,
    ) -> Result<String, NotSent> {
        let mut token = self.0.lock().await;
        if let Some((text, until)) = &*token
            && now + MARGIN < *until
        {
            return Ok(text.clone());
        }
        let request = Request::post(url)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::new(Bytes::from(grant()?)));
        let request = request.map_err(|error| NotSent::Misconfigured(error.to_string()))?;
        let answer = http.send(request).await?;
        let Ok(granted) = serde_json::from_slice::<Granted>(&answer.body) else {
            return Err(match answer.status.as_u16() {
                429 | 500.. => answer.later(None),
                // Errors do not quote the grant.
                400.. => NotSent::Misconfigured(format!("no access token: {answer}")),
                // The body may have a token, which must not be logged.
                status => NotSent::later(format!("no access token: status {status}")),
            });
        };
        let until = now + Duration::from_secs(granted.expires_in.into());
        *token = Some((granted.access_token.clone(), until));
        Ok(granted.access_token)
    }

    /// Forgets a token that was refused, unless another one has taken its place.
    pub(crate) async fn forget(&self, refused: &str) {
        self.0.lock().await.take_if(|it| it.0 == refused);
    }
}

/// Fields as a form. Empty ones are left out.
pub(crate) fn form(fields: &[(&str, &str)]) -> String {
    let given = fields.iter().filter(|it| !it.1.is_empty());
    form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish()
}
