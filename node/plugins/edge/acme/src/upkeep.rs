//! Background tasks that make orders due: for new routes, for changed settings, and by renewal information.
//! Every node runs them, and the catalog ignores repeats.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use edge::certificates::api::{
    AdoptAcmeDirectory, CertificateView, ListCertificates, OrderRouteCertificate, ScheduleRenewal,
};
use edge::upstreams::api::CatalogId;
use entity::{Refusal, Time};
use gateway::certificates::{HttpsHosts, wildcard};
use runtime::calls::{ask, call};
use tokio::time::sleep;

use crate::authority::{AcmeAuthority, Failed, answered};
use crate::inventory::{CertificateInventory, InventoryState};
use crate::leaf::LeafCertificate;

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

/// The catalog decides by its own clock whether a renewal is due. A node asks for all that are this near.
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

    /// Yields the hosts that the catalog refuses.
    async fn order_missing(&self, hosts: &BTreeSet<String>) -> Result<BTreeSet<String>, Failed> {
        let (client, mut refused) = (&self.authority.client, BTreeSet::new());
        if hosts.is_empty() {
            return Ok(refused);
        }
        let known = answered(ask(client, &CatalogId::ONLY, &ListCertificates {}).await)?;
        for host in hosts {
            let soon = client.now() + SKEW_MAX;
            if !self.inventory.state.with(|it| needs_order(host, &known.certificates, it, soon)) {
                continue;
            }
            let ordered =
                call(client, &CatalogId::ONLY, &OrderRouteCertificate { host: host.clone() }).await;
            if let Err(refusal) = ordered.map_err(|it| it.problem().detail)? {
                let error = refusal.problem().detail;
                tracing::warn!(%host, %error, "the certificate of a route cannot be ordered");
                refused.insert(host.clone());
            }
        }
        Ok(refused)
    }

    /// Applies directory and contact, and then follows the renewal information until the node ends.
    pub(crate) async fn follow_authority(self: Arc<Self>) {
        let AcmeAuthority { client, settings, .. } = &self.authority;
        // Only once for each start: nodes whose settings differ must not replace each other's certificates for ever.
        let adopt = AdoptAcmeDirectory { directory: settings.directory.clone() };
        let is_needed = |state: &mut InventoryState| {
            state.hosts.iter().any(|it| settings.has_authority(&it.view.host, &state.details))
        };
        while !self.inventory.state.with(is_needed)
            || call(client, &CatalogId::ONLY, &adopt).await.is_err()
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

    /// Moves a renewal to the suggested time, and yields the pause before the next check.
    async fn check_renewal(&self, host: &str, leaf: &LeafCertificate) -> Duration {
        let (authority, client) = (self.authority.session(), &self.authority.client);
        let check = async {
            let Some(renews_at) = authority.suggested_renewal(leaf).await? else { return Ok(()) };
            let schedule =
                ScheduleRenewal { host: host.to_owned(), expires_at: leaf.expires_at, renews_at };
            answered(call(client, &CatalogId::ONLY, &schedule).await)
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
