//! Catalog entity: the certificate of each host, and when it is ordered. A host has at most one order under way.

use std::time::Duration;

use base::jobs::api::{JobId, NewJob};
use entity::registry::{Items, Rows};
use entity::sealing::{Credentials, is_sealed};
use entity::{Answer, Backoff, Context, Entity, Handle, Never, Table, data};

use crate::certificates::api::{
    AcmeAccount, AdoptAcmeDirectory, CERTIFICATES_MAX, CHAIN_BYTES_MAX, CertificateCatalogs,
    CertificateChanges, CertificateError, CertificateKeys, CertificateList, CertificateOwner,
    CertificateView, DeleteCertificate, ForgetAcmeAccount, HostKeys, KeepAcmeAccount,
    ListCertificates, OrderAttempt, OrderCertificate, OrderDetails, OrderProgress,
    OrderRouteCertificate, ReadCertificateKeys, ReadOrderDetails, RenewCertificate, ReportAttempt,
    ReportOrder, ScheduleRenewal, orders_queue,
};
use crate::syntax::is_host;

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
pub(super) struct CertificateCatalog {
    /// Where older catalogs have the account.
    account: Option<AcmeAccount>,
}

impl Entity for CertificateCatalog {
    type Kind = CertificateCatalogs;
    type Tables =
        (Rows<Hosts>, Items<CertificateChanges>, Rows<Accounts>, Rows<Attempts>, Rows<Owners>);
}

/// The certificates by host.
pub(super) enum Hosts {}

impl Table for Hosts {
    const NAME: &'static str = "hosts";
    const TAG: u8 = 1;
    type Key = String;
    type Row = HostKeys;
    const CREDENTIALS: Credentials<HostKeys> = Some(|row, visit| {
        for chain in row.issued.iter_mut().chain(&mut row.challenge) {
            visit("certificate key", &mut chain.key);
        }
    });
}

/// The account: one row at most.
pub(super) enum Accounts {}

impl Table for Accounts {
    const NAME: &'static str = "accounts";
    const TAG: u8 = 3;
    type Key = ();
    type Row = AcmeAccount;
    const CREDENTIALS: Credentials<AcmeAccount> =
        Some(|row, visit| visit("ACME account", &mut row.credentials));
}

/// The latest order by host. Older orders have no row.
pub(super) enum Attempts {}

impl Table for Attempts {
    const NAME: &'static str = "attempts";
    const TAG: u8 = 4;
    type Key = String;
    type Row = OrderAttempt;
}

/// The owner by host. Older orders have no row.
pub(super) enum Owners {}

impl Table for Owners {
    const NAME: &'static str = "owners";
    const TAG: u8 = 5;
    type Key = String;
    type Row = CertificateOwner;
}

impl CertificateCatalog {
    fn account(&self, cx: &Cx<'_>) -> Option<AcmeAccount> {
        self.account.clone().or_else(|| cx.get::<Accounts>(&()))
    }
}

impl Handle<OrderCertificate> for CertificateCatalog {
    fn handle(
        &mut self,
        OrderCertificate { host }: OrderCertificate,
        cx: &mut Cx<'_>,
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
}

impl Handle<OrderRouteCertificate> for CertificateCatalog {
    fn handle(
        &mut self,
        OrderRouteCertificate { host }: OrderRouteCertificate,
        cx: &mut Cx<'_>,
    ) -> Result<(), CertificateError> {
        let Some(row) = find(&host, cx) else {
            return add(host, CertificateOwner::Route, cx).map(drop);
        };
        if cx.get::<Owners>(&host).is_none() {
            // An order without an owner is that of an operator.
            Handle::<OrderCertificate>::handle(self, OrderCertificate { host }, cx)?;
        } else if is_due(&row, cx) {
            order(row, cx);
        }
        Ok(())
    }
}

impl Handle<RenewCertificate> for CertificateCatalog {
    fn handle(&mut self, it: RenewCertificate, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(row) = find(&it.host, cx).filter(|it| is_due(it, cx)) {
            renew(row, cx);
        }
        Ok(())
    }
}

impl Handle<ReportOrder> for CertificateCatalog {
    fn handle(&mut self, it: ReportOrder, cx: &mut Cx<'_>) -> Result<(), CertificateError> {
        report(it, None, cx)
    }
}

impl Handle<ReportAttempt> for CertificateCatalog {
    fn handle(&mut self, it: ReportAttempt, cx: &mut Cx<'_>) -> Result<(), CertificateError> {
        report(it.report, Some(it.attempt), cx)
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

impl Handle<ScheduleRenewal> for CertificateCatalog {
    fn handle(&mut self, it: ScheduleRenewal, cx: &mut Cx<'_>) -> Result<(), Never> {
        let ScheduleRenewal { host, expires_at, renews_at } = it;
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
        Ok(())
    }
}

impl Handle<AdoptAcmeDirectory> for CertificateCatalog {
    fn handle(&mut self, it: AdoptAcmeDirectory, cx: &mut Cx<'_>) -> Result<(), Never> {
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
        Ok(())
    }
}

impl Handle<DeleteCertificate> for CertificateCatalog {
    fn handle(&mut self, it: DeleteCertificate, cx: &mut Cx<'_>) -> Result<(), Never> {
        if find(&it.host, cx).is_some() {
            delete(&it.host, cx);
        }
        Ok(())
    }
}

impl Handle<KeepAcmeAccount> for CertificateCatalog {
    fn handle(&mut self, it: KeepAcmeAccount, cx: &mut Cx<'_>) -> Result<AcmeAccount, Never> {
        let stored = self.account(cx);
        let known =
            stored.filter(|own| own.directory == it.0.directory && !is_sealed(&own.credentials));
        if known.is_none() && !it.0.credentials.is_empty() {
            self.account = Some(it.0.clone());
        }
        if let Some(account) = self.account.take() {
            cx.put::<Accounts>(&(), &account);
        }
        Ok(known.unwrap_or(it.0))
    }
}

impl Handle<ForgetAcmeAccount> for CertificateCatalog {
    fn handle(&mut self, it: ForgetAcmeAccount, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.account(cx) == Some(it.0) && self.account.take().is_none() {
            cx.remove::<Accounts>(&());
        }
        Ok(())
    }
}

impl Answer<ReadOrderDetails> for CertificateCatalog {
    fn answer(&self, _: ReadOrderDetails, cx: &Cx<'_>) -> Result<OrderDetails, Never> {
        let attempts = cx.scan_all::<Attempts>(CERTIFICATES_MAX).into_iter();
        let owners = cx.scan_all::<Owners>(CERTIFICATES_MAX).into_iter().collect();
        Ok(OrderDetails { owners, answers: attempts.filter_map(|it| it.1.http_answer).collect() })
    }
}

impl Answer<ListCertificates> for CertificateCatalog {
    fn answer(&self, _: ListCertificates, cx: &Cx<'_>) -> Result<CertificateList, Never> {
        Ok(CertificateList { certificates: all(cx).into_iter().map(|it| it.view).collect() })
    }
}

impl Answer<ReadCertificateKeys> for CertificateCatalog {
    fn answer(&self, _: ReadCertificateKeys, cx: &Cx<'_>) -> Result<CertificateKeys, Never> {
        Ok(CertificateKeys { hosts: all(cx) })
    }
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
