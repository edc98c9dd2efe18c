//! The job that orders a certificate. The challenge goes to all nodes, because the authority may ask any.

use std::sync::Arc;
use std::time::Duration;

use edge::certificates::api::{
    CertifiedChain, HostKeys, OrderAttempt, OrderProgress, ReadCertificateKeys, ReportAttempt,
    ReportOrder,
};
use edge::upstreams::api::CatalogId;
use gateway::job_runner::{Failure, Job};
use instant_acme::{
    AuthorizationStatus, ChallengeType, KeyAuthorization, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use runtime::calls::{ask, call};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::time::sleep;

use crate::authority::{AcmeAuthority, Failed, answered, read_details};
use crate::dns_hook;
use crate::leaf::LeafCertificate;

/// Within this time all nodes have a change.
const SPREAD: Duration = Duration::from_secs(2);

/// Longest key authorization, in bytes. Those of Let's Encrypt have 87.
const ANSWER_BYTES_MAX: usize = 500;

/// How long an authority may take to validate, and to issue.
const POLLING: RetryPolicy = RetryPolicy::new().timeout(Duration::from_mins(2));

/// State shared by all certificate orders.
pub(crate) struct OrderWorker {
    pub(crate) authority: AcmeAuthority,
    /// The challenges that this node can meet, the most promising first.
    pub(crate) challenges: Vec<ChallengeType>,
}

/// One order.
struct AcmeOrderAttempt {
    authority: AcmeAuthority,
    host: String,
    /// The value of a TXT record that has to be removed.
    record: Option<String>,
}

impl OrderWorker {
    /// An order that fails is reported, and the catalog decides when the next one begins.
    pub(crate) async fn run(self: Arc<Self>, job: Job) -> Result<(), Failure> {
        let host: String = job.read()?;
        let AcmeAuthority { client, settings, .. } = &self.authority;
        let all = answered(ask(client, &CatalogId::ONLY, &ReadCertificateKeys {}).await);
        let mut hosts = all.map_err(Failure::retry)?.hosts.into_iter();
        // An earlier attempt may have ended it.
        let Some(keys) = hosts.find(|it| it.view.host == host && it.view.renews_at.is_none())
        else {
            return Ok(());
        };

        let mut attempt = AcmeOrderAttempt {
            authority: self.authority.session(),
            host: host.clone(),
            record: None,
        };
        let outcome = Box::pin(attempt.order(keys, self.challenges.clone())).await;
        if let Some(value) = &attempt.record
            && let Err(error) = dns_hook::run(&settings.dns_hook, "cleanup", &host, value).await
        {
            tracing::warn!(host, %error, "removing the record of a challenge failed");
        }
        let Err(error) = outcome else { return Ok(()) };
        tracing::warn!(host, %error, "ordering a certificate failed");
        attempt.report(OrderProgress::Failed(error.to_string()), None).await.map_err(Failure::retry)
    }
}

impl AcmeOrderAttempt {
    async fn order(
        &mut self,
        keys: HostKeys,
        mut challenges: Vec<ChallengeType>,
    ) -> Result<(), Failed> {
        if self.host.starts_with('*') && !challenges.contains(&ChallengeType::Dns01) {
            return Err("a wildcard host needs `dns_hook` in the section [acme], or a table [[certificates]]".into());
        }
        let details = read_details(&self.authority.client).await?;
        if !self.authority.settings.has_authority(&self.host, &details) {
            return Err("this node has no `directory` in the section [acme]".into());
        }
        let replaced = keys.issued.and_then(|it| LeafCertificate::of(&it.chain)?.id);
        let mut order = self.authority.new_order(&self.host, replaced).await?;
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status == AuthorizationStatus::Valid {
                continue;
            }
            challenges.retain(|kind| authorization.challenges.iter().any(|it| it.r#type == *kind));
            // After a failure the next kind has its turn: one of the ports may be closed.
            let kind = challenges.iter().cycle().nth(usize::try_from(keys.failures)?);
            let kind = kind.ok_or("the authority offers no challenge that this node can meet")?;
            let mut challenge = authorization.challenge(kind.clone()).expect("it is offered");
            let answer = challenge.key_authorization();
            self.present(kind, &answer).await?;
            challenge.set_ready().await?;
        }
        let ready = order.poll_ready(&POLLING).await;
        if !matches!(ready, Ok(OrderStatus::Ready)) {
            return Err(reason(&mut order)
                .await
                .or(ready.err().map(Into::into))
                .unwrap_or("the order is invalid".into()));
        }

        let (mut params, key) = (CertificateParams::new([self.host.clone()])?, new_key()?);
        params.distinguished_name = DistinguishedName::new();
        order.finalize_csr(params.serialize_request(&key)?.der()).await?;
        let pem = order.poll_certificate(&POLLING).await?;
        let chain =
            CertificateDer::pem_slice_iter(pem.as_bytes()).map(|it| it.map(|it| it.to_vec()));
        let issued =
            certified(chain.collect::<Result<_, _>>().map_err(|it| it.to_string())?, &key)?;
        self.report(OrderProgress::Issued(issued), None).await
    }

    /// Publishes the answer to a challenge: in the DNS, or on all nodes for both HTTP-01 and TLS-ALPN-01.
    async fn present(
        &mut self,
        kind: &ChallengeType,
        answer: &KeyAuthorization,
    ) -> Result<(), Failed> {
        if *kind == ChallengeType::Dns01 {
            let value = self.record.insert(answer.dns_value());
            return dns_hook::run(&self.authority.settings.dns_hook, "present", &self.host, value)
                .await;
        }
        if answer.as_str().len() > ANSWER_BYTES_MAX {
            return Err("the token of the challenge is too long".into());
        }
        let (mut params, key) = (CertificateParams::new([self.host.clone()])?, new_key()?);
        params.custom_extensions =
            vec![CustomExtension::new_acme_identifier(answer.digest().as_ref())];
        let chain = certified(vec![params.self_signed(&key)?.der().to_vec()], &key)?;
        self.report(OrderProgress::Challenged(chain), Some(answer.as_str().to_owned())).await?;
        sleep(SPREAD).await;
        Ok(())
    }

    async fn report(
        &self,
        progress: OrderProgress,
        http_answer: Option<String>,
    ) -> Result<(), Failed> {
        let AcmeAuthority { client, settings, .. } = &self.authority;
        let report = ReportOrder { host: self.host.clone(), progress };
        let (directory, retry_at) = (settings.directory.clone(), self.authority.retry_at());
        let attempt = OrderAttempt { directory, http_answer, retry_at };
        answered(call(client, &CatalogId::ONLY, &ReportAttempt { report, attempt }).await)
    }
}

/// What the authority says of a challenge that has failed.
async fn reason(order: &mut Order) -> Option<Failed> {
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await?.ok()?;
    let challenges = &authorization.refresh().await.ok()?.challenges;
    challenges.iter().find_map(|it| Some(it.error.as_ref()?.to_string().into()))
}

fn certified(chain: Vec<Vec<u8>>, key: &KeyPair) -> Result<CertifiedChain, Failed> {
    let expires_at = LeafCertificate::of(&chain).ok_or("the certificate is malformed")?.expires_at;
    Ok(CertifiedChain { chain, key: key.serialize_der(), expires_at })
}

/// A key for a certificate. Handshakes with P-256 are much faster than with the library's default, P-384.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}
