//! Client for the certificate authority: the account, new orders, rate limits and renewal information.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use edge::certificates::api::{AcmeAccount, ForgetAcmeAccount, KeepAcmeAccount};
use edge::upstreams::api::UpstreamCatalogId;
use entity::{RequestContext, Time};
use futures::future::BoxFuture;
use http::header::RETRY_AFTER;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use instant_acme::{
    Account, AccountBuilder, BodyWrapper, BytesResponse, CertificateIdentifier, HttpClient,
    Identifier, NewAccount, NewOrder, Order,
};
use outbound::{FetchError, WebClient, retry_after};
use runtime::client::Client;
use serde_json::Value;
use tasks::Shared;

use crate::leaf::LeafCertificate;
use crate::settings::{AcmeError, AcmeSettings};

/// How long an authority may take for a response.
const RESPONSE_MAX: Duration = Duration::from_secs(30);

/// Longest response, in bytes.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// Longest `Retry-After` that is heeded. The limits of Let's Encrypt span a week.
const PAUSE_MAX: Duration = Duration::from_hours(7 * 24);

/// Source: RFC 8555, 6.7.
const UNKNOWN_ACCOUNT: &str = "urn:ietf:params:acme:error:accountDoesNotExist";

#[derive(Clone)]
pub(crate) struct AcmeAuthority {
    pub(crate) settings: Arc<AcmeSettings>,
    pub(crate) client: Client,
    pub(crate) cx: RequestContext,
    web: WebClient,
    /// The latest `Retry-After` of the authority. Clones share it.
    retry_at: Arc<Shared<Option<Time>>>,
}

impl AcmeAuthority {
    pub(crate) fn new(settings: AcmeSettings, client: Client, web: WebClient) -> Self {
        let cx = client.context();
        Self { settings: Arc::new(settings), client, cx, web, retry_at: Arc::default() }
    }

    /// A client with a `Retry-After` of its own, since most limits are for one host.
    pub(crate) fn session(&self) -> Self {
        Self { retry_at: Arc::default(), ..self.clone() }
    }

    /// The end of the pause that a refusal or renewal information has demanded.
    pub(crate) fn retry_at(&self) -> Option<Time> {
        self.retry_at.with(|it| *it)
    }

    /// Begins an order. An account that the authority has forgotten is replaced.
    pub(crate) async fn new_order(
        &self,
        host: &str,
        replaced: Option<CertificateIdentifier<'static>>,
    ) -> Result<Order, AcmeError> {
        let names = [Identifier::Dns(host.into())];
        let (account, stored) = self.account().await?;
        if let Some(replaced) = replaced {
            // An authority may not know the certificate, or have another order for it. A plain order works then.
            let order = account.new_order(&NewOrder::new(&names).replaces(replaced)).await;
            if order.is_ok() || self.retry_at().is_some() {
                return Ok(order?);
            }
        }
        let order = account.new_order(&NewOrder::new(&names)).await;
        if !matches!(&order, Err(instant_acme::Error::Api(it)) if it.r#type.as_deref() == Some(UNKNOWN_ACCOUNT))
        {
            return Ok(order?);
        }
        tracing::warn!("the certificate authority does not know the account; creating a new one");
        self.cx.call(&UpstreamCatalogId::ONLY, &ForgetAcmeAccount(stored)).await?;
        let (account, _) = self.account().await?;
        Ok(account.new_order(&NewOrder::new(&names)).await?)
    }

    /// Sends the contact of the settings, if the cluster has an account.
    pub(crate) async fn update_contact(&self) -> Result<(), AcmeError> {
        let stored = self.store_account(String::new()).await?;
        if !stored.credentials.is_empty() {
            let account = self.open(&stored).await?;
            account.update_contacts(self.contact().as_deref().as_slice()).await?;
        }
        Ok(())
    }

    /// When to renew a certificate, if the authority has renewal information (RFC 9773).
    pub(crate) async fn suggested_renewal(
        &self,
        leaf: &LeafCertificate,
    ) -> Result<Option<Time>, AcmeError> {
        let directory = self.get(&self.settings.directory).await?;
        let (Some(base), Some(id)) = (directory["renewalInfo"].as_str(), &leaf.id) else {
            return Ok(None);
        };
        let url = format!("{}/{id}", base.trim_end_matches('/'));
        let info = self.get(&url).await?;
        let time = |name: &str| info["suggestedWindow"][name].as_str()?.parse::<Time>().ok();
        let window = time("start").zip(time("end")).filter(|(start, end)| start < end);
        let (start, end) = window.ok_or("the suggested window is malformed")?;
        Ok(Some(leaf.renewal_within(start, end)))
    }

    /// The account of the cluster, which the first order creates.
    async fn account(&self) -> Result<(Account, AcmeAccount), AcmeError> {
        let mut stored = self.store_account(String::new()).await?;
        if stored.credentials.is_empty() {
            let mail = self.contact();
            let mail = mail.as_deref();
            let new = NewAccount {
                contact: mail.as_slice(),
                terms_of_service_agreed: true,
                only_return_existing: false,
            };
            let (_, created) = self.builder().create(&new, stored.directory, None).await?;
            stored = self.store_account(serde_json::to_string(&created)?).await?;
        }
        Ok((self.open(&stored).await?, stored))
    }

    async fn open(&self, stored: &AcmeAccount) -> Result<Account, AcmeError> {
        Ok(self.builder().from_credentials(serde_json::from_str(&stored.credentials)?).await?)
    }

    async fn store_account(&self, credentials: String) -> Result<AcmeAccount, AcmeError> {
        let account = AcmeAccount { directory: self.settings.directory.clone(), credentials };
        Ok(self.cx.call(&UpstreamCatalogId::ONLY, &KeepAcmeAccount(account)).await?)
    }

    fn builder(&self) -> AccountBuilder {
        Account::builder_with_http(Box::new(self.clone()))
    }

    fn contact(&self) -> Option<String> {
        let contact = &self.settings.contact;
        (!contact.is_empty()).then(|| format!("mailto:{contact}"))
    }

    async fn get(&self, url: &str) -> Result<Value, AcmeError> {
        let response = self.fetch(Request::get(url).body(Bytes::new())?).await?;
        self.note_pause(&response);
        if !response.status().is_success() {
            return Err(format!("{url} answers {}", response.status()).into());
        }
        Ok(serde_json::from_slice(response.body())?)
    }

    async fn fetch(&self, request: Request<Bytes>) -> Result<Response<Bytes>, FetchError> {
        self.web.fetch(request, RESPONSE_BYTES_MAX, RESPONSE_MAX).await
    }

    fn note_pause(&self, response: &Response<Bytes>) {
        let header = response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok());
        let now = self.client.now();
        let retry_at = retry_after(header, now).map(|it| now + it.min(PAUSE_MAX));
        self.retry_at.with(|it| *it = retry_at.max(*it));
    }
}

impl HttpClient for AcmeAuthority {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, instant_acme::Error>> {
        let authority = self.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let response = authority.fetch(Request::from_parts(head, body.to_bytes())).await;
            let response = response.map_err(|it| instant_acme::Error::Other(it.into()))?;
            let status = response.status();
            if !status.is_success() {
                authority.note_pause(&response);
            }
            // The library would report the error page of a load balancer as malformed JSON.
            if status.is_server_error() {
                let why = format!("the authority answers {status}");
                return Err(instant_acme::Error::Other(why.into()));
            }
            Ok(response.map(Full::new).into())
        })
    }
}
