//! Catalog entity: the certificate of each host, and when it is ordered. A host has at most one order under way.

use std::collections::BTreeMap;
use std::time::Duration;

use base::jobs::api::{JobId, NewJob, QueueId};
use entity::Backoff;
use entity::builtin::prelude::*;
use entity::sealing::{CredentialVisitor, is_sealed};

use crate::syntax::is_host;
use crate::upstreams::api::UpstreamCatalogId;

/// Most hosts. All their keys fit into one answer.
pub const CERTIFICATES_MAX: usize = 100;

/// Largest chain with its key, in bytes. Those of Let's Encrypt have about 2,500.
pub const CHAIN_BYTES_MAX: usize = 8_000;

/// The queue of orders. The payload of a job is the host, as JSON.
pub fn orders_queue() -> QueueId {
    QueueId::system("certificates.order")
}

streams! {
    /// Notifies nodes to reload the keys.
    2: pub CertificateChanges "changes": [(); 16];
}

/// Begins an order if one is due. The catalog sends this to itself.
#[data]
pub struct RenewCertificate {
    /// The host, at most 253 characters.
    pub host: String,
}

/// Says how far an order is. Changes nothing if the host has none under way.
#[data]
pub struct ReportOrder {
    /// The host, at most 253 characters.
    pub host: String,
    pub progress: OrderProgress,
}

/// As [`ReportOrder`], with the details of the attempt.
#[data]
pub struct ReportAttempt {
    /// The host, and how far its order is.
    pub report: ReportOrder,
    pub attempt: OrderAttempt,
}

/// Details of the latest order of a host.
#[data]
#[derive(Default)]
pub struct OrderAttempt {
    /// The URL of the authority's directory, at most as long as the setting.
    pub directory: String,
    /// The key authorization of a pending HTTP-01 challenge, at most 500 bytes.
    pub http_answer: Option<String>,
    /// The authority's retry time: no further order before it.
    pub retry_at: Option<Time>,
}

/// Orders anew for each host whose latest order went to another authority. The old certificates serve meanwhile.
#[data]
pub struct AdoptAcmeDirectory {
    /// The URL of the directory, at most as long as the setting.
    pub directory: String,
}

/// The progress of an order.
#[data]
pub enum OrderProgress {
    /// Nodes are to answer the challenge with this certificate (RFC 8737).
    Challenged(CertifiedChain),
    /// The authority has issued this one.
    Issued(CertifiedChain),
    /// It has failed for this reason, of which at most 500 characters are kept.
    Failed(String),
}

/// Certificates with their private key.
#[data(secret)]
pub struct CertifiedChain {
    /// Each in DER, that of the host first; with the key at most [`CHAIN_BYTES_MAX`].
    pub chain: Vec<Vec<u8>>,
    /// PKCS #8, with the chain at most [`CHAIN_BYTES_MAX`].
    pub key: Vec<u8>,
    /// When the first certificate of the chain expires.
    pub expires_at: Time,
}

/// The account of the cluster at an authority.
#[data(secret)]
pub struct AcmeAccount {
    /// The URL of the directory, at most as long as the setting.
    pub directory: String,
    /// Its URL and key as JSON, at most a few hundred bytes; empty if there is no account.
    pub credentials: String,
}

/// Stores an account unless there is one for its directory, and returns the one that counts.
#[data]
pub struct KeepAcmeAccount(pub AcmeAccount);

/// Removes an account that its authority no longer knows. Any other account stays.
#[data]
pub struct ForgetAcmeAccount(pub AcmeAccount);

/// The requester of a certificate.
#[data]
#[derive(Copy)]
pub enum CertificateOwner {
    /// The catalog renews it until it is deleted.
    Operator,
    /// The nodes that have the route renew it.
    Route,
}

/// Pending HTTP-01 challenges, and the owners of certificates.
#[data]
#[derive(Default)]
pub struct OrderDetails {
    /// By host, at most [`CERTIFICATES_MAX`]. Older orders have none.
    pub owners: BTreeMap<String, CertificateOwner>,
    /// Key authorizations, each a token, a dot and a thumbprint; at most [`CERTIFICATES_MAX`].
    pub answers: Vec<String>,
}

/// Certificates.
#[data(json)]
pub struct CertificateList {
    /// At most [`CERTIFICATES_MAX`], by host.
    #[serde(rename = "items")]
    pub certificates: Vec<CertificateView>,
}

/// How the certificate of a host stands.
#[data(json)]
pub struct CertificateView {
    /// The host, at most 253 characters.
    pub host: String,
    /// When its certificate expires; none before the first one.
    pub expires_at: Option<Time>,
    /// When the next order begins; none while one is under way.
    pub renews_at: Option<Time>,
    /// Why the last order has failed, at most 500 characters.
    pub error: Option<String>,
}

/// The keys of all hosts.
#[data]
pub struct CertificateKeys {
    /// At most [`CERTIFICATES_MAX`].
    pub hosts: Vec<HostKeys>,
}

/// All that is known of a host.
#[data]
pub struct HostKeys {
    pub view: CertificateView,
    pub issued: Option<CertifiedChain>,
    /// The answer to a challenge.
    pub challenge: Option<CertifiedChain>,
    /// Orders that have failed in a row.
    pub failures: u32,
}

refusals! {
    /// Why a certificate stays as it is.
    pub CertificateError {
        Host => 422 "certificate_host" "Name a host in lower case, without a port. It may begin with `*.`. Addresses are not supported.",
        Size => 422 "certificate_size" "A chain with its key has at most {CHAIN_BYTES_MAX} bytes.",
        Full => 409 "certificates_full" "There are at most {CERTIFICATES_MAX} certificates; delete one.",
        RateLimited => 409 "certificate_rate_limited" "The authority has asked for a pause; the order is repeated at `renews_at`.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }
}

type Cx<'a> = Context<'a, CertificateCatalog>;

/// Pause after the first failure. Let's Encrypt allows five failures in an hour.
pub(super) const RETRY_MIN: Duration = Duration::from_mins(5);

/// Pauses after failures: up to about five hours.
const BACKOFF: Backoff = Backoff::new(RETRY_MIN, Duration::from_mins(320));

/// The nodes have at least this long to renew the certificate of a route, before it is deleted.
pub(super) const GRACE: Duration = Duration::from_mins(30);

/// Longest reason of a failure, in characters.
const ERROR_CHARS_MAX: usize = 500;

/// The certificates and the account are in tables.
#[data]
#[derive(Default)]
pub struct CertificateCatalog {
    /// Where older catalogs have the account.
    account: Option<AcmeAccount>,
}

pub enum Hosts {}

impl Table for Hosts {
    const NAME: &'static str = "hosts";
    const TAG: u8 = 1;
    type Key = String;
    type Row = HostKeys;
    const CREDENTIALS: CredentialVisitor<HostKeys> = Some(|row, visit| {
        for chain in row.issued.iter_mut().chain(&mut row.challenge) {
            visit("certificate key", &mut chain.key);
        }
    });
}

/// The account: one row at most.
pub enum Accounts {}

impl Table for Accounts {
    const NAME: &'static str = "accounts";
    const TAG: u8 = 3;
    type Key = ();
    type Row = AcmeAccount;
    const CREDENTIALS: CredentialVisitor<AcmeAccount> =
        Some(|row, visit| visit("ACME account", &mut row.credentials));
}

tables! {
    /// The latest order by host. Older orders have no row.
    4: pub Attempts "attempts": String => OrderAttempt;
    /// The owner by host. Older orders have no row.
    5: pub Owners "owners": String => CertificateOwner;
}

impl CertificateCatalog {
    fn account(&self, cx: &Cx<'_>) -> Option<AcmeAccount> {
        self.account.clone().or_else(|| cx.get::<Accounts>(&()))
    }
}

#[actor(
    "certificates.catalog", key = UpstreamCatalogId, tables(Hosts, Accounts, Attempts, Owners),
    streams(CertificateChanges)
)]
impl CertificateCatalog {
    /// Orders a certificate for a host, and renews it from then on. A repeat changes nothing, but tries a failed order again.
    #[command(1, json)]
    fn order_certificate(
        &mut self,
        cx: &mut Context,
        /// The host in lower case, which may begin with `*.`; at most 253 characters.
        host: String,
    ) -> Result<CertificateView, CertificateError> {
        let Some(row) = find(&host, cx) else { return add(host, CertificateOwner::Operator, cx) };
        let is_repeated = row.view.renews_at.is_some()
            && (row.failures > 0 || is_locked(&row) || is_of_route(&host, cx) && is_due(&row, cx));
        if is_repeated && cx.get::<Attempts>(&host).and_then(|it| it.retry_at) > Some(cx.now()) {
            return Err(CertificateError::RateLimited);
        }

        if cx.get::<Owners>(&host) != Some(CertificateOwner::Operator) {
            cx.put::<Owners>(&host, &CertificateOwner::Operator);
            cx.append::<CertificateChanges>(&());
        }
        Ok(if is_repeated { order(row, cx) } else { row.view })
    }

    /// Orders the certificate of a route if it is missing or due. Nothing else renews it, so it ends with its route.
    #[command(10, frees_space)]
    fn order_route_certificate(
        &mut self,
        cx: &mut Context,
        /// The host, at most 253 characters.
        host: String,
    ) -> Result<(), CertificateError> {
        let Some(row) = find(&host, cx) else {
            return add(host, CertificateOwner::Route, cx).map(drop);
        };
        if cx.get::<Owners>(&host).is_none() {
            // An order without an owner is that of an operator.
            self.order_certificate(cx, host)?;
        } else if is_due(&row, cx) {
            order(row, cx);
        }
        Ok(())
    }

    #[command(4, frees_space)]
    fn renew_certificate(&mut self, it: RenewCertificate, cx: &mut Context) {
        if let Some(row) = find(&it.host, cx).filter(|it| is_due(it, cx)) {
            renew(row, cx);
        }
    }

    #[command(3, frees_space)]
    fn report_order(&mut self, it: ReportOrder, cx: &mut Context) -> Result<(), CertificateError> {
        report(it, None, cx)
    }

    #[command(7, frees_space)]
    fn report_attempt(
        &mut self,
        it: ReportAttempt,
        cx: &mut Context,
    ) -> Result<(), CertificateError> {
        report(it.report, Some(it.attempt), cx)
    }

    /// Moves a renewal to the time that the authority suggests. Changes nothing once the renewal has begun.
    #[command(8, frees_space)]
    fn schedule_renewal(
        &mut self,
        cx: &mut Context,
        /// The host, at most 253 characters.
        host: String,
        /// The expiry of the certificate that the suggestion is about.
        expires_at: Time,
        /// When to renew it.
        renews_at: Time,
    ) {
        let renews_at = renews_at.max(cx.now());
        let is_moved = |HostKeys { view, failures, .. }: &HostKeys| {
            *failures == 0
                && view.expires_at == Some(expires_at)
                && view.renews_at.is_some_and(|at| at != renews_at && at > cx.now())
        };
        if let Some(mut row) = find(&host, cx).filter(is_moved) {
            row.view.renews_at = Some(renews_at);
            cx.put::<Hosts>(&host, &row);
            if is_due(&row, cx) {
                renew(row, cx);
            } else {
                cx.wake_at(renews_at, &RenewCertificate { host });
            }
        }
    }

    #[command(9)]
    fn adopt_acme_directory(&mut self, it: AdoptAcmeDirectory, cx: &mut Context) {
        // All rows together may exceed the usual limit of a command.
        cx.allow_bulk();
        let of_account = self.account(cx).map(|it| it.directory);
        for (host, row) in cx.scan_all::<Hosts>(CERTIFICATES_MAX) {
            let asked = cx.get::<Attempts>(&host).map(|it| it.directory);
            if row.view.renews_at.is_some()
                && asked.as_ref().or(of_account.as_ref()) != Some(&it.directory)
            {
                order(HostKeys { failures: 0, ..row }, cx);
            }
        }
    }

    /// Deletes a certificate, without revoking it. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn delete_certificate(
        &mut self,
        cx: &mut Context,
        /// The host, at most 253 characters.
        host: String,
    ) {
        if find(&host, cx).is_some() {
            delete(&host, cx);
        }
    }

    #[command(5)]
    fn keep_acme_account(&mut self, it: KeepAcmeAccount, cx: &mut Context) -> AcmeAccount {
        let stored = self.account(cx);
        let known =
            stored.filter(|own| own.directory == it.0.directory && !is_sealed(&own.credentials));
        if known.is_none() && !it.0.credentials.is_empty() {
            self.account = Some(it.0.clone());
        }
        if let Some(account) = self.account.take() {
            cx.put::<Accounts>(&(), &account);
        }
        known.unwrap_or(it.0)
    }

    #[command(6)]
    fn forget_acme_account(&mut self, it: ForgetAcmeAccount, cx: &mut Context) {
        if self.account(cx) == Some(it.0) && self.account.take().is_none() {
            cx.remove::<Accounts>(&());
        }
    }

    /// Reads the pending HTTP-01 challenges, and the owners of certificates.
    #[query(3)]
    fn read_order_details(&self, cx: &Context) -> OrderDetails {
        let attempts = cx.scan_all::<Attempts>(CERTIFICATES_MAX).into_iter();
        let owners = cx.scan_all::<Owners>(CERTIFICATES_MAX).into_iter().collect();
        OrderDetails { owners, answers: attempts.filter_map(|it| it.1.http_answer).collect() }
    }

    /// Asks for the hosts with certificates.
    #[query(1, json)]
    fn list_certificates(&self, cx: &Context) -> CertificateList {
        CertificateList { certificates: all(cx).into_iter().map(|it| it.view).collect() }
    }

    /// Reads the keys that nodes need in handshakes. Never leaves the cluster.
    #[query(2)]
    fn read_certificate_keys(&self, cx: &Context) -> CertificateKeys {
        CertificateKeys { hosts: all(cx) }
    }
}

fn report(
    it: ReportOrder,
    attempt: Option<OrderAttempt>,
    cx: &mut Cx<'_>,
) -> Result<(), CertificateError> {
    let ReportOrder { host, progress } = it;
    if let OrderProgress::Challenged(it) | OrderProgress::Issued(it) = &progress
        && it.chain.iter().map(Vec::len).sum::<usize>() + it.key.len() > CHAIN_BYTES_MAX
    {
        return Err(CertificateError::Size);
    }
    let is_under_way =
        |it: &HostKeys| it.view.renews_at.is_none() || probe::mutant!(LateOrderReportCounts);
    let Some(mut row) = find(&host, cx).filter(is_under_way) else {
        return Ok(());
    };

    row.challenge = None;
    match progress {
        OrderProgress::Challenged(challenge) => row.challenge = Some(challenge),
        OrderProgress::Issued(issued) => {
            let pause = issued.expires_at.since(cx.now()) / 3 * 2;
            row.view.renews_at = Some(cx.now() + if pause.is_zero() { RETRY_MIN } else { pause });
            (row.view.expires_at, row.view.error) = (Some(issued.expires_at), None);
            (row.issued, row.failures) = (Some(issued), 0);
        }
        OrderProgress::Failed(why) => {
            let retry_at = attempt.as_ref().and_then(|it| it.retry_at);
            row.view.renews_at = retry_at.max(Some(cx.now() + BACKOFF.delay(row.failures)));
            row.view.error = Some(why.chars().take(ERROR_CHARS_MAX).collect());
            row.failures += 1;
        }
    }
    cx.put::<Hosts>(&host, &row);
    if let Some(attempt) = attempt {
        cx.put::<Attempts>(&host, &attempt);
    }

    cx.append::<CertificateChanges>(&());
    if let Some(at) = row.view.renews_at {
        cx.wake_at(at, &RenewCertificate { host });
    }
    Ok(())
}

fn add(
    host: String,
    owner: CertificateOwner,
    cx: &mut Cx<'_>,
) -> Result<CertificateView, CertificateError> {
    let is_address = host.rsplit('.').next().is_some_and(|it| it.parse::<u8>().is_ok());
    if !is_host_or_wildcard(&host)
        || is_address
        || host.contains(['[', '_'])
        || host.split('.').any(|it| it.trim_matches('-') != it)
    {
        return Err(CertificateError::Host);
    }
    if all(cx).len() == CERTIFICATES_MAX {
        return Err(CertificateError::Full);
    }

    cx.put::<Owners>(&host, &owner);
    let view = CertificateView { host, expires_at: None, renews_at: None, error: None };
    Ok(order(HostKeys { view, issued: None, challenge: None, failures: 0 }, cx))
}

/// Begins a due renewal. That of a route is left to the nodes; if none has the route, the certificate ends at its expiry.
fn renew(row: HostKeys, cx: &mut Cx<'_>) {
    let ends_at = row.view.renews_at.map(|at| at + GRACE).max(row.view.expires_at);
    if !is_of_route(&row.view.host, cx) {
        order(row, cx);
    } else if let Some(at) = ends_at.filter(|at| *at > cx.now()) {
        cx.append::<CertificateChanges>(&());
        cx.wake_at(at, &RenewCertificate { host: row.view.host });
    } else {
        delete(&row.view.host, cx);
    }
}

fn delete(host: &String, cx: &mut Cx<'_>) {
    cx.remove::<Hosts>(host);
    cx.remove::<Attempts>(host);
    cx.remove::<Owners>(host);
    cx.append::<CertificateChanges>(&());
}

fn order(mut row: HostKeys, cx: &mut Cx<'_>) -> CertificateView {
    let host = &row.view.host;
    row.view.renews_at = None;
    cx.put::<Hosts>(host, &row);
    NewJob { group: Some("orders".to_owned()), ..NewJob::new(JobId(cx.id()), host) }
        .enqueue(cx, &orders_queue());
    row.view
}

fn find(host: &String, cx: &Cx<'_>) -> Option<HostKeys> {
    is_host_or_wildcard(host).then(|| cx.get::<Hosts>(host)).flatten()
}

fn is_host_or_wildcard(host: &str) -> bool {
    is_host(host.strip_prefix("*.").unwrap_or(host))
}

fn is_due(row: &HostKeys, cx: &Cx<'_>) -> bool {
    row.view.renews_at.is_some_and(|at| at <= cx.now())
}

fn is_of_route(host: &String, cx: &Cx<'_>) -> bool {
    cx.get::<Owners>(host) == Some(CertificateOwner::Route)
}

fn is_locked(row: &HostKeys) -> bool {
    row.issued.as_ref().is_some_and(|it| is_sealed(&it.key))
}

/// All hosts, without the certificates whose keys are locked.
fn all(cx: &Cx<'_>) -> Vec<HostKeys> {
    let usable = |(_, mut row): (String, HostKeys)| {
        if is_locked(&row) {
            row.issued = None;
            row.view.error.get_or_insert_with(|| "its key is locked; order it again".to_owned());
        }
        HostKeys { challenge: row.challenge.filter(|it| !is_sealed(&it.key)), ..row }
    };
    cx.scan_all::<Hosts>(CERTIFICATES_MAX).into_iter().map(usable).collect()
}
