//! Simulation workload: orders begin, fail and succeed in any order. A host has what was reported while its order was
//! under way, and no challenge outlives its order.

use std::collections::BTreeMap;
use std::convert::identity;
use std::time::Duration;

use entity::Time;
use entity::setting::Settings;
use workload::model::{Model, Step, Transition, workload_of};
use workload::{Rng, Workload};

use crate::certificates::api::{
    CertificateKeys, CertificateView, CertifiedChain, DeleteCertificate, HostKeys,
    OrderCertificate, OrderProgress, ReadCertificateKeys, ReportOrder,
};
use crate::certificates::catalog::RETRY_MIN;
use crate::upstreams::api::CatalogId;

const HOSTS: [&str; 2] = ["a.example", "b.example"];

/// The workload of certificates.
pub fn workload(_chance: &mut Rng, _settings: &Settings) -> Box<dyn Workload> {
    workload_of::<Hosts>()
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct Hosts(BTreeMap<String, Host>);

/// A private key stands for its certificate.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct Host {
    status: Status,
    issued: Option<Vec<u8>>,
    challenge: Option<Vec<u8>>,
    failures: u32,
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct Status {
    is_ordering: bool,
    expires_at: Option<Time>,
    error: Option<String>,
}

impl Model for Hosts {
    /// The longest pause before another order.
    const RETENTION: Duration = Duration::from_hours(6);

    fn command(&self, chance: &mut Rng) -> Step<Self> {
        let (host, number) = (HOSTS[usize::from(chance.below(5) == 0)], chance.below(1_000));
        let key = number.to_string().into_bytes();
        let chain = CertifiedChain { chain: vec![vec![1]], key, expires_at: Time(number) };
        match chance.below(12) {
            0 => delete(host),
            4.. if !self.0.contains_key(host) => order(host),
            1..3 => report(host, OrderProgress::Challenged(chain)),
            3..6 => report(host, OrderProgress::Issued(chain)),
            6..9 => report(host, OrderProgress::Failed(number.to_string())),
            _ => order(host),
        }
    }

    fn queries() -> Vec<Step<Self>> {
        let host = |HostKeys { view, issued, challenge, failures }| {
            let (issued, challenge) = (issued.map(|it| it.key), challenge.map(|it| it.key));
            (view.host.clone(), Host { status: status(view), issued, challenge, failures })
        };
        let hosts = move |it: CertificateKeys| Self(it.hosts.into_iter().map(host).collect());
        let all = |it: &Self| Some(it.clone());
        vec![Step::query(&CatalogId::ONLY, &ReadCertificateKeys {}, hosts, all)]
    }

    fn wake_ups() -> Vec<(Duration, Transition<Self>)> {
        HOSTS.map(|host| (RETRY_MIN, renew(host))).into()
    }
}

fn status(view: CertificateView) -> Status {
    Status { is_ordering: view.renews_at.is_none(), expires_at: view.expires_at, error: view.error }
}

fn order(host: &'static str) -> Step<Hosts> {
    let order = OrderCertificate { host: host.into() };
    Step::command(&CatalogId::ONLY, &order, status, move |Hosts(hosts)| {
        let host = hosts.entry(host.into()).or_default();
        host.status.is_ordering |= host.issued.is_none() || host.failures > 0;
        Some(host.status.clone())
    })
}

fn report(host: &'static str, progress: OrderProgress) -> Step<Hosts> {
    let report = ReportOrder { host: host.into(), progress: progress.clone() };
    Step::command(&CatalogId::ONLY, &report, identity, move |Hosts(hosts)| {
        let Some(host) = hosts.get_mut(host).filter(|it| it.status.is_ordering) else {
            return Some(());
        };
        match progress.clone() {
            OrderProgress::Challenged(chain) => host.challenge = Some(chain.key),
            OrderProgress::Issued(chain) => {
                *host = Host { issued: Some(chain.key), ..Host::default() };
                host.status.expires_at = Some(chain.expires_at);
            }
            OrderProgress::Failed(why) => {
                (host.status.is_ordering, host.status.error) = (false, Some(why));
                (host.challenge, host.failures) = (None, host.failures + 1);
            }
        }
        Some(())
    })
}

fn delete(host: &'static str) -> Step<Hosts> {
    let delete = DeleteCertificate { host: host.into() };
    Step::command(&CatalogId::ONLY, &delete, identity, move |Hosts(hosts)| {
        hosts.remove(host);
        Some(())
    })
}

fn renew(host: &'static str) -> Transition<Hosts> {
    Transition::wake_up(move |Hosts(hosts)| {
        if let Some(host) = hosts.get_mut(host) {
            host.status.is_ordering = true;
        }
    })
}
