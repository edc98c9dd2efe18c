//! The job that orders a certificate. The challenge goes to all nodes, because the authority may ask any.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::Refusal;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, HttpClient,
    Identifier, NewAccount, NewOrder, OrderStatus, RetryPolicy,
};
use job_runner::{Failure, Job};
use outbound::WebClient;
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use runtime::calls::{ask, call};
use runtime::client::Client;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::time::sleep;
use upstreams::certificates::api::{
    AcmeAccount, CertifiedChain, KeepAcmeAccount, ListCertificates, OrderProgress, ReportOrder,
};
use upstreams::upstreams::api::CatalogId;

use crate::expiry::expiry;
use crate::part::Acme;

/// Within this time all nodes have a change.
const SPREAD: Duration = Duration::from_secs(2);

/// How long an authority may take for a response.
const RESPONSE_MAX: Duration = Duration::from_secs(30);

/// Longest response, in bytes.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// How long an authority may take to validate, and to issue.
const POLLING: RetryPolicy = RetryPolicy::new().timeout(Duration::from_mins(2));

type Failed = Box<dyn Error + Send + Sync>;

/// What all orders share.
pub(crate) struct Orders {
    pub(crate) settings: Acme,
    pub(crate) client: Client,
    pub(crate) web: WebClient,
}

struct Transport(WebClient);

impl Orders {
    /// An order that fails is reported, and the catalog decides when the next one begins.
    pub(crate) async fn run(self: Arc<Self>, job: Job) -> Result<(), Failure> {
        let host: String = job.read()?;
        let all = ask(&self.client, &CatalogId::ONLY, &ListCertificates {}).await;
        let Ok(all) = all.map_err(|it| Failure::retry(it.problem().detail))?;
        // An earlier attempt may have ended it.
        if !all.certificates.iter().any(|it| it.host == host && it.renews_at.is_none()) {
            return Ok(());
        }
        let Err(error) = self.order(&host).await else { return Ok(()) };
        tracing::warn!(host, %error, "ordering a certificate failed");
        self.report(&host, OrderProgress::Failed(error.to_string())).await.map_err(Failure::retry)
    }

    async fn order(&self, host: &str) -> Result<(), Failed> {
        let account = self.account().await?;
        let mut order = account.new_order(&NewOrder::new(&[Identifier::Dns(host.into())])).await?;
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status == AuthorizationStatus::Valid {
                continue;
            }
            let challenge = authorization.challenge(ChallengeType::TlsAlpn01);
            let mut challenge = challenge.ok_or("the authority does not offer TLS-ALPN-01")?;
            let (mut params, key) = (CertificateParams::new([host.into()])?, KeyPair::generate()?);
            let digest = challenge.key_authorization().digest().as_ref().to_vec();
            params.custom_extensions = vec![CustomExtension::new_acme_identifier(&digest)];
            let answer = certified(vec![params.self_signed(&key)?.der().to_vec()], &key)?;
            self.report(host, OrderProgress::Challenged(answer)).await?;
            sleep(SPREAD).await;
            challenge.set_ready().await?;
        }
        let ready = order.poll_ready(&POLLING).await;
        if !matches!(ready, Ok(OrderStatus::Ready)) {
            return Err(reason(&mut order)
                .await
                .or(ready.err().map(Into::into))
                .unwrap_or("the order is invalid".into()));
        }

        let (mut params, key) = (CertificateParams::new([host.into()])?, KeyPair::generate()?);
        params.distinguished_name = DistinguishedName::new();
        order.finalize_csr(params.serialize_request(&key)?.der()).await?;
        let pem = order.poll_certificate(&POLLING).await?;
        let chain =
            CertificateDer::pem_slice_iter(pem.as_bytes()).map(|it| it.map(|it| it.to_vec()));
        let issued =
            certified(chain.collect::<Result<_, _>>().map_err(|it| it.to_string())?, &key)?;
        self.report(host, OrderProgress::Issued(issued)).await
    }

    /// The account of the cluster, which the first order creates.
    async fn account(&self) -> Result<Account, Failed> {
        let Acme { directory, contact } = &self.settings;
        if directory.is_empty() {
            return Err("this node has no `directory` in the section [acme]".into());
        }
        let builder = || Account::builder_with_http(Box::new(Transport(self.web.clone())));
        let keep = async |credentials| {
            let keep = KeepAcmeAccount(AcmeAccount { directory: directory.clone(), credentials });
            let Ok(kept) = call(&self.client, &CatalogId::ONLY, &keep)
                .await
                .map_err(|it| it.problem().detail)?;
            Ok::<_, Failed>(kept.credentials)
        };
        let mut credentials = keep(String::new()).await?;
        if credentials.is_empty() {
            let mail = format!("mailto:{contact}");
            let contact = if contact.is_empty() { &[][..] } else { &[&*mail] };
            let new =
                NewAccount { contact, terms_of_service_agreed: true, only_return_existing: false };
            let (_, created) = builder().create(&new, directory.clone(), None).await?;
            credentials = keep(serde_json::to_string(&created)?).await?;
        }
        Ok(builder().from_credentials(serde_json::from_str(&credentials)?).await?)
    }

    async fn report(&self, host: &str, progress: OrderProgress) -> Result<(), Failed> {
        let report = ReportOrder { host: host.to_owned(), progress };
        let reported = call(&self.client, &CatalogId::ONLY, &report)
            .await
            .map_err(|it| it.problem().detail)?;
        reported.map_err(|it| it.problem().detail.into())
    }
}

/// What the authority says of a challenge that has failed.
async fn reason(order: &mut instant_acme::Order) -> Option<Failed> {
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await?.ok()?;
    let challenges = &authorization.refresh().await.ok()?.challenges;
    challenges.iter().find_map(|it| Some(it.error.as_ref()?.to_string().into()))
}

fn certified(chain: Vec<Vec<u8>>, key: &KeyPair) -> Result<CertifiedChain, Failed> {
    let expires_at =
        chain.first().and_then(|it| expiry(it)).ok_or("the certificate is malformed")?;
    Ok(CertifiedChain { chain, key: key.serialize_der(), expires_at })
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, instant_acme::Error>> {
        let client = self.0.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let request = http::Request::from_parts(head, body.to_bytes());
            let response = client.fetch(request, RESPONSE_BYTES_MAX, RESPONSE_MAX).await;
            Ok(response.map_err(|it| instant_acme::Error::Other(it.into()))?.map(Full::new).into())
        })
    }
}
