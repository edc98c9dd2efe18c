//! HTTP client of an external engine: its addresses, credentials and errors.
//!
//! Like S3, the engine is reached by `reqwest`: `outbound` neither trusts the system's authorities nor reads a password in a URL.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::time::Duration;
use std::{fs, io};

use bytes::Bytes;
use client::transport::causes;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Certificate, Client, Method, RequestBuilder};
use rustls::crypto::ring::default_provider;
use serde_json::Value;
use tasks::Shared;
use webpki_root_certs::TLS_SERVER_ROOT_CERTS;

use crate::settings::ExternalEngineSettings;

/// Time for a connection. It leaves a query the time to try another address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Most characters of an engine's error that are passed on.
const ERROR_CHARS_MAX: usize = 300;

pub(crate) struct EngineConnection {
    client: Client,
    pub settings: ExternalEngineSettings,
    /// The number of the address in use.
    current: Shared<usize>,
}

/// A request or an action that has failed.
pub(crate) struct EngineFailure {
    /// None if there was no response.
    pub status: Option<u16>,
    pub retry_after: Duration,
    text: String,
}

impl EngineConnection {
    /// Nodes begin with different addresses, by their `number`.
    pub(crate) fn new(settings: ExternalEngineSettings, number: usize) -> io::Result<Self> {
        // An error only means that the process has a provider already.
        default_provider().install_default().ok();
        let failed = |error: reqwest::Error| io::Error::other(causes(&error));
        let client = Client::builder().no_proxy().connect_timeout(CONNECT_TIMEOUT);
        let client = if let Some(file) = &settings.ca_file {
            client.tls_certs_only(Certificate::from_pem_bundle(&fs::read(file)?).map_err(failed)?)
        } else {
            let roots = TLS_SERVER_ROOT_CERTS.iter().map(|it| Certificate::from_der(it));
            client.tls_certs_merge(roots.collect::<Result<Vec<_>, _>>().map_err(failed)?)
        };
        let current = Shared::new(number % settings.urls.len());
        Ok(Self { client: client.build().map_err(failed)?, settings, current })
    }

    /// Sends a request to what follows the name of the index. It tries each address once, so the request must bear a repeat.
    pub(crate) async fn send(
        &self,
        method: Method,
        rest: &str,
        body: String,
        timeout: Duration,
    ) -> Result<Value, EngineFailure> {
        let ExternalEngineSettings { urls, index, .. } = &self.settings;
        let form =
            if rest.starts_with("/_bulk") { "application/x-ndjson" } else { "application/json" };
        let (body, first) = (Bytes::from(body), self.current.with(|it| *it));
        let mut at = first;
        loop {
            let url = format!("{}/{index}{rest}", urls[at].as_str().trim_end_matches('/'));
            let request = self.client.request(method.clone(), url).header(CONTENT_TYPE, form);
            let answer = self.exchange(request.timeout(timeout).body(body.clone())).await;
            at = (at + 1) % urls.len();
            if at == first
                || !matches!(answer, Err(EngineFailure { status: None | Some(502..=504), .. }))
            {
                return answer;
            }
            self.current.with(|it| *it = at);
        }
    }

    async fn exchange(&self, mut request: RequestBuilder) -> Result<Value, EngineFailure> {
        if let Some(key) = &self.settings.api_key {
            request = request.header(AUTHORIZATION, format!("ApiKey {key}"));
        }
        let mut request = request.build()?;
        if let Some(signer) = &self.settings.signer {
            signer.sign("es", &mut request).await.map_err(EngineFailure::unanswered)?;
        }
        let response = self.client.execute(request).await?;
        let (status, header) = (response.status(), response.headers().get(RETRY_AFTER));
        let seconds = header.and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
        let retry_after = Duration::from_secs(seconds.unwrap_or(0));
        match serde_json::from_slice::<Value>(&response.bytes().await?) {
            Ok(answer) if status.is_success() => Ok(answer),
            answer => {
                let refusal = EngineFailure::refusal(status.as_u16(), &answer.unwrap_or_default());
                Err(EngineFailure { retry_after, ..refusal })
            }
        }
    }
}

impl EngineFailure {
    /// Has only the type of the engine's error, because its reason may quote a user's text.
    pub(crate) fn refusal(status: u16, answer: &Value) -> Self {
        let kind = answer["error"]["type"].as_str().unwrap_or(match status {
            413 => "raise its limit for the size of a request",
            429 => "it is overloaded",
            _ => "no error of Elasticsearch or OpenSearch",
        });
        let text = format!("the engine answers {status}: {kind:.ERROR_CHARS_MAX$}");
        Self { status: Some(status), retry_after: Duration::ZERO, text }
    }

    fn unanswered(text: String) -> Self {
        Self { status: None, retry_after: Duration::ZERO, text }
    }
}

impl From<reqwest::Error> for EngineFailure {
    /// Leaves out the address, which may have a password.
    fn from(error: reqwest::Error) -> Self {
        let error = error.without_url();
        let causes =
            std::iter::successors(Some::<&dyn std::error::Error>(&error), |it| it.source());
        Self::unanswered(causes.map(ToString::to_string).collect::<Vec<_>>().join(": "))
    }
}

impl From<EngineFailure> for io::Error {
    fn from(EngineFailure { status, text, .. }: EngineFailure) -> Self {
        let kind = if status == Some(404) { io::ErrorKind::NotFound } else { io::ErrorKind::Other };
        Self::new(kind, text)
    }
}
