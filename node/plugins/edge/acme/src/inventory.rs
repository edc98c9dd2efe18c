//! Inventory of the certificates and challenges that this node serves, from the catalog and from files, with its metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::stream::StreamId;
use edge::certificates::api::{
    CertificateCatalog, CertificateChanges, CertificateOwner, CertifiedChain, HostKeys,
    OrderDetails, ReadCertificateKeys, ReadOrderDetails,
};
use edge::upstreams::api::UpstreamCatalogId;
use entity::{Problem, RequestContext, Stream, Time};
use gateway::certificates::{HostCertificates, TlsPurpose, wildcard};
use gateway::changes::{StateLoadOutcome, on_change};
use prometheus::proto::MetricFamily;
use prometheus::{GaugeVec, Opts, Registry};
use runtime::client::{Client, address};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::CertifiedKey;
use tasks::Shared;
use tokio::time::sleep;

use crate::leaf::LeafCertificate;
use crate::settings::OperatorCertificateFiles;

/// Poll interval for replaced files.
const RELOAD_PERIOD: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct CertificateInventory {
    /// The certificates that the listener serves.
    pub(crate) served: HostCertificates,
    /// The tables `[[certificates]]`.
    pub(crate) files: Vec<OperatorCertificateFiles>,
    /// `tls_cert_file`, which the listener serves itself.
    pub(crate) fallback: Option<OperatorCertificateFiles>,
    pub(crate) state: Shared<InventoryState>,
}

#[derive(Default)]
pub(crate) struct InventoryState {
    /// The catalog as of its last change.
    pub(crate) hosts: Vec<HostKeys>,
    /// Counts the changes of the catalog and of `wanted`.
    pub(crate) revision: u64,
    /// Hosts of routes that the catalog has refused.
    pub(crate) refused: BTreeSet<String>,
    /// Hosts of this node's routes that no file covers.
    pub(crate) wanted: BTreeSet<String>,
    pub(crate) details: OrderDetails,
    /// The last valid contents of the files by their index, with the fallback last.
    own: BTreeMap<usize, (LeafCertificate, CertifiedKey)>,
}

impl CertificateInventory {
    /// Applies each change of the catalog, until the node ends.
    pub(crate) async fn follow(self: Arc<Self>, client: Client) {
        let entity = address::<CertificateCatalog>(&UpstreamCatalogId::ONLY);
        let load = || async {
            self.load(&client.context()).await.unwrap_or_else(|error| {
                tracing::warn!(%error, "reading the certificates failed; the known ones stay");
                StateLoadOutcome::Failed
            })
        };
        on_change(&client, StreamId { entity, stream: CertificateChanges::TAG }, load).await;
    }

    /// Applies each change of the files, until the node ends.
    pub(crate) async fn watch_files(self: Arc<Self>) {
        loop {
            sleep(RELOAD_PERIOD).await;
            self.load_files();
        }
    }

    pub(crate) fn load_files(&self) {
        for (index, files) in self.files.iter().chain(&self.fallback).enumerate() {
            match files.load() {
                Ok((leaf, key)) => self.state.with(|state| {
                    if state.own.get(&index).is_none_or(|it| it.1.cert != key.cert) {
                        state.own.insert(index, (leaf, key));
                        self.publish(state);
                    }
                }),
                Err(error) => {
                    let file = files.cert_file.display();
                    tracing::warn!(%file, %error, "reading a certificate failed; the known one stays");
                }
            }
        }
    }

    /// The answer to a pending HTTP-01 challenge. Other tokens may be those of an upstream's own client.
    pub(crate) fn http_answer(&self, path: &str) -> Option<String> {
        let token = path.strip_prefix("/.well-known/acme-challenge/")?;
        self.state.with(|state| {
            state.details.answers.iter().find(|it| it.split('.').next() == Some(token)).cloned()
        })
    }

    async fn load(&self, cx: &RequestContext) -> Result<StateLoadOutcome, Problem> {
        let hosts = cx.ask(&UpstreamCatalogId::ONLY, &ReadCertificateKeys {}).await?.hosts;
        let details = cx.ask(&UpstreamCatalogId::ONLY, &ReadOrderDetails {}).await?;
        let is_whole = hosts.iter().all(|it| it.issued.is_some() || it.view.expires_at.is_none());
        self.state.with(|state| {
            (state.hosts, state.details) = (hosts, details);
            state.revision += 1;
            self.publish(state);
        });
        Ok(if is_whole { StateLoadOutcome::Whole } else { StateLoadOutcome::Locked })
    }

    fn publish(&self, state: &InventoryState) {
        let mut all = Vec::new();
        for it in &state.hosts {
            for (purpose, chain) in
                [(TlsPurpose::Clients, &it.issued), (TlsPurpose::Challenge, &it.challenge)]
            {
                let key = chain.clone().and_then(usable);
                all.extend(key.map(|key| (it.view.host.clone(), purpose, key)));
            }
        }
        for (_, (leaf, key)) in state.own.range(..self.files.len()) {
            all.extend(leaf.names.iter().map(|it| (it.clone(), TlsPurpose::Clients, key.clone())));
        }
        self.served.replace(all);
    }
}

impl InventoryState {
    /// Whether a certificate of the operator covers a host.
    pub(crate) fn has_own(&self, host: &str) -> bool {
        let wildcard = wildcard(host);
        let mut names = self.own.values().flat_map(|it| &it.0.names);
        names.any(|it| it == host || Some(it) == wildcard.as_ref())
    }

    /// Whether a certificate was ordered for a route that this node does not have.
    pub(crate) fn is_unused(&self, host: &str) -> bool {
        self.details.owners.get(host) == Some(&CertificateOwner::Route)
            && !self.wanted.contains(host)
    }

    fn used(&self) -> impl Iterator<Item = &HostKeys> {
        self.hosts.iter().filter(|it| !self.is_unused(&it.view.host))
    }

    /// The ordered certificates that are in use, by host.
    pub(crate) fn issued(&self) -> BTreeMap<String, LeafCertificate> {
        let read = |it: &HostKeys| {
            Some((it.view.host.clone(), LeafCertificate::of(&it.issued.as_ref()?.chain)?))
        };
        self.used().filter_map(read).collect()
    }

    pub(crate) fn metrics(&self, now: Time) -> Vec<MetricFamily> {
        let registry = Registry::new();
        let [left, used, failures] = [
            ("roost_certificate_remaining_seconds", "Time until a TLS certificate expires."),
            ("roost_certificate_lifetime_used_ratio", "Elapsed share of a certificate's lifetime."),
            ("roost_certificate_order_failures", "Consecutive failed orders of a certificate."),
        ]
        .map(|(name, help)| {
            let gauge = GaugeVec::new(Opts::new(name, help), &["host"]).expect("sound names");
            gateway::metrics::add(&registry, gauge.clone());
            move |host: &str, value: f64| gauge.with_label_values(&[host]).set(value)
        });
        let own =
            self.own.values().filter_map(|(it, _)| Some((it.names.first()?.clone(), it.clone())));
        for (host, leaf) in self.issued().into_iter().chain(own) {
            let seconds = leaf.expires_at.since(now).as_secs_f64();
            left(&host, seconds);
            used(&host, 1.0 - seconds / leaf.lifetime.as_secs_f64().max(1.0));
        }
        for host in &self.refused {
            failures(host, 1.0);
        }
        for it in self.used() {
            failures(&it.view.host, f64::from(it.failures));
        }
        registry.gather()
    }
}

/// The certificate of a challenge has a critical extension, which rustls would refuse if it looked.
fn usable(CertifiedChain { chain, key, .. }: CertifiedChain) -> Option<CertifiedKey> {
    let key = any_supported_type(&PrivateKeyDer::Pkcs8(key.into()))
        .inspect_err(|error| tracing::error!(%error, "the key of a certificate is unusable"));
    Some(CertifiedKey::new(chain.into_iter().map(Into::into).collect(), key.ok()?))
}
