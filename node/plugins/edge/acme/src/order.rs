//! The job that orders a certificate. The challenge goes to all nodes, because the authority may contact any.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use edge::certificates::api::{
    AdoptAcmeDirectory, CertificateView, CertifiedChain, HostKeys, ListCertificates, OrderAttempt,
    OrderProgress, OrderRouteCertificate, ReadCertificateKeys, ReadOrderDetails, ReportAttempt,
    ReportOrder, ScheduleRenewal,
};
use edge::upstreams::api::UpstreamCatalogId;
use entity::{Refusal, Time};
use gateway::certificates::{HttpsHosts, wildcard};
use gateway::job_runner::{Failure, Job};
use instant_acme::{
    AuthorizationStatus, ChallengeType, KeyAuthorization, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use crate::authority::AcmeAuthority;
use crate::inventory::{CertificateInventory, InventoryState};
use crate::leaf::LeafCertificate;
use crate::settings::AcmeError;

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
        let AcmeAuthority { cx, settings, .. } = &self.authority;
        let mut hosts =
            cx.ask(&UpstreamCatalogId::ONLY, &ReadCertificateKeys {}).await?.hosts.into_iter();
        // An earlier attempt may have completed the order.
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
            && let Err(error) = run_dns_hook(&settings.dns_hook, "cleanup", &host, value).await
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
    ) -> Result<(), AcmeError> {
        if self.host.starts_with('*') && !challenges.contains(&ChallengeType::Dns01) {
            return Err("a wildcard host needs `dns_hook` in the section [acme], or a table [[certificates]]".into());
        }
        let details = self.authority.cx.ask(&UpstreamCatalogId::ONLY, &ReadOrderDetails {}).await?;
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
    ) -> Result<(), AcmeError> {
        if *kind == ChallengeType::Dns01 {
            let value = self.record.insert(answer.dns_value());
            return run_dns_hook(&self.authority.settings.dns_hook, "present", &self.host, value)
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
    ) -> Result<(), AcmeError> {
        let AcmeAuthority { cx, settings, .. } = &self.authority;
        let report = ReportOrder { host: self.host.clone(), progress };
        let (directory, retry_at) = (settings.directory.clone(), self.authority.retry_at());
        let attempt = OrderAttempt { directory, http_answer, retry_at };
        Ok(cx.call(&UpstreamCatalogId::ONLY, &ReportAttempt { report, attempt }).await?)
    }
}

/// The authority's reason for a failed challenge.
async fn reason(order: &mut Order) -> Option<AcmeError> {
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await?.ok()?;
    let challenges = &authorization.refresh().await.ok()?.challenges;
    challenges.iter().find_map(|it| Some(it.error.as_ref()?.to_string().into()))
}

fn certified(chain: Vec<Vec<u8>>, key: &KeyPair) -> Result<CertifiedChain, AcmeError> {
    let expires_at = LeafCertificate::of(&chain).ok_or("the certificate is malformed")?.expires_at;
    Ok(CertifiedChain { chain, key: key.serialize_der(), expires_at })
}

/// A key for a certificate. Handshakes with P-256 are much faster than with the library's default, P-384.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

/// Timeout of `dns_hook`, which includes waiting for all name servers.
const HOOK_MAX: Duration = Duration::from_mins(10);

/// Runs `dns_hook`, which sets (`present`) or removes (`cleanup`) the TXT record of a DNS-01 challenge.
pub(crate) async fn run_dns_hook(
    program: &str,
    verb: &str,
    host: &str,
    value: &str,
) -> Result<(), AcmeError> {
    let name = format!("_acme-challenge.{}.", host.trim_start_matches("*."));
    let mut command = Command::new(program);
    command.args([verb, &name, value]).stdin(Stdio::null()).kill_on_drop(true);
    let why = match timeout(HOOK_MAX, command.output()).await {
        Ok(Ok(it)) if it.status.success() => return Ok(()),
        Ok(Ok(it)) => format!("{}: {}", it.status, String::from_utf8_lossy(&it.stderr).trim()),
        Ok(Err(error)) => error.to_string(),
        Err(late) => late.to_string(),
    };
    Err(format!("dns_hook {verb} failed: {why}").into())
}

// Background tasks that make orders due: for new routes, for changed settings, and by renewal information.
// Every node runs them, and the catalog ignores repeats.

/// Poll interval for the routes and certificates in the memory of this node.
const POLL_PERIOD: Duration = Duration::from_secs(1);

/// Poll interval for renewal information without a `Retry-After`.
const CHECK_PERIOD: Duration = Duration::from_hours(6);

/// Shortest poll interval for renewal information.
const CHECK_PERIOD_MIN: Duration = Duration::from_mins(1);

/// Longest poll interval for renewal information.
const CHECK_PERIOD_MAX: Duration = Duration::from_hours(24);

/// Pause after a failed request to the authority.
const RETRY: Duration = Duration::from_mins(30);

/// The catalog decides by its own clock whether a renewal is due. A node requests all renewals that are due within this
/// margin.
const SKEW_MAX: Duration = Duration::from_hours(1);

/// State shared by the background tasks.
pub(crate) struct RenewalScheduler {
    pub(crate) authority: AcmeAuthority,
    pub(crate) inventory: Arc<CertificateInventory>,
}

impl RenewalScheduler {
    /// Orders and renews the certificates of routes, until the node ends.
    pub(crate) async fn order_for_routes(self: Arc<Self>, wanted: HttpsHosts) {
        let mut done = None;
        loop {
            sleep(POLL_PERIOD).await;
            let mut hosts = (wanted.0)();
            let revision = self.inventory.state.with(|state| {
                hosts.retain(|it| !state.has_own(it));
                state.revision += u64::from(state.wanted != hosts);
                state.wanted.clone_from(&hosts);
                state.revision
            });
            let inputs = (hosts, revision);
            if done.as_ref() != Some(&inputs)
                && let Ok(refused) = self.order_missing(&inputs.0).await
            {
                self.inventory.state.with(|it| it.refused = refused);
                done = Some(inputs);
            }
        }
    }

    /// Returns the hosts that the catalog refuses.
    async fn order_missing(&self, hosts: &BTreeSet<String>) -> Result<BTreeSet<String>, AcmeError> {
        let (AcmeAuthority { client, cx, .. }, mut refused) = (&self.authority, BTreeSet::new());
        if hosts.is_empty() {
            return Ok(refused);
        }
        let known = cx.ask(&UpstreamCatalogId::ONLY, &ListCertificates {}).await?;
        for host in hosts {
            let soon = client.now() + SKEW_MAX;
            if !self.inventory.state.with(|it| needs_order(host, &known.certificates, it, soon)) {
                continue;
            }
            let ordered = cx
                .try_call(&UpstreamCatalogId::ONLY, &OrderRouteCertificate { host: host.clone() })
                .await;
            if let Err(refusal) = ordered? {
                let error = refusal.problem().detail;
                tracing::warn!(%host, %error, "the certificate of a route cannot be ordered");
                refused.insert(host.clone());
            }
        }
        Ok(refused)
    }

    /// Applies directory and contact, and then follows the renewal information until the node ends.
    pub(crate) async fn follow_authority(self: Arc<Self>) {
        let AcmeAuthority { client, cx, settings, .. } = &self.authority;
        // Only once for each start: nodes whose settings differ must not replace each other's certificates for ever.
        let adopt = AdoptAcmeDirectory { directory: settings.directory.clone() };
        let is_needed = |state: &mut InventoryState| {
            state.hosts.iter().any(|it| settings.has_authority(&it.view.host, &state.details))
        };
        while !self.inventory.state.with(is_needed)
            || cx.try_call(&UpstreamCatalogId::ONLY, &adopt).await.is_err()
        {
            sleep(POLL_PERIOD).await;
        }
        // The times are kept by host, so an authority that calls every certificate due causes one order in each interval.
        let (mut checks, mut contact_at) = (BTreeMap::<String, Time>::new(), Time(0));
        let (mut revision, mut issued) = (0, BTreeMap::<String, LeafCertificate>::new());
        loop {
            if contact_at <= client.now() {
                contact_at = Time::MAX;
                if let Err(error) = self.authority.session().update_contact().await {
                    tracing::warn!(%error, "sending the contact to the certificate authority failed");
                    contact_at = client.now() + RETRY;
                }
            }
            self.inventory.state.with(|state| {
                if state.revision != revision {
                    (revision, issued) = (state.revision, state.issued());
                    issued.retain(|host, _| settings.has_authority(host, &state.details));
                }
            });
            let now = client.now();
            checks.retain(|_, at| *at > now);
            for (host, leaf) in &issued {
                if leaf.expires_at > now && !checks.contains_key(host) {
                    let pause = self.check_renewal(host, leaf).await;
                    checks.insert(host.clone(), client.now() + pause);
                }
            }
            sleep(POLL_PERIOD).await;
        }
    }

    /// Moves a renewal to the suggested time, and returns the pause before the next check.
    async fn check_renewal(&self, host: &str, leaf: &LeafCertificate) -> Duration {
        let (authority, client) = (self.authority.session(), &self.authority.client);
        let check = async {
            let Some(renews_at) = authority.suggested_renewal(leaf).await? else { return Ok(()) };
            let schedule =
                ScheduleRenewal { host: host.to_owned(), expires_at: leaf.expires_at, renews_at };
            Ok::<_, AcmeError>(authority.cx.call(&UpstreamCatalogId::ONLY, &schedule).await?)
        };
        let usual = match check.await {
            Ok(()) => CHECK_PERIOD,
            Err(error) => {
                tracing::warn!(host, %error, "reading the renewal information failed");
                RETRY
            }
        };
        let pause = authority.retry_at().map_or(usual, |at| at.since(client.now()));
        pause.clamp(CHECK_PERIOD_MIN, CHECK_PERIOD_MAX)
    }
}

/// Whether the certificate of a route is missing, due by `soon`, or so old that it has no owner.
fn needs_order(host: &str, known: &[CertificateView], state: &InventoryState, soon: Time) -> bool {
    let find = |host: &str| known.iter().find(|it| it.host == host);
    if let Some(view) = find(host) {
        return !state.details.owners.contains_key(host)
            || view.renews_at.is_some_and(|at| at <= soon);
    }
    let covering = wildcard(host).and_then(|it| find(&it));
    covering.is_none_or(|it| it.expires_at.is_none() || state.is_unused(&it.host))
}
