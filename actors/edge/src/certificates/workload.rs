//! Simulation workload: orders begin, fail and succeed in any order. A host has what was reported while its order was
//! under way, and no challenge outlives its order.

use std::collections::BTreeMap;
use std::convert::identity;
use std::time::Duration;

use entity::Time;
use entity::setting::SettingValues;
use workload::model::{Model, ModelStep, Transition, workload_of};
use workload::{Rng, Workload};

use crate::certificates::catalog::{
    AcmeAccount, AdoptAcmeDirectory, CertificateKeys, CertificateOwner, CertificateView,
    CertifiedChain, DeleteCertificate, ForgetAcmeAccount, GRACE, HostKeys, KeepAcmeAccount,
    OrderAttempt, OrderCertificate, OrderDetails, OrderProgress, OrderRouteCertificate, RETRY_MIN,
    ReadCertificateKeys, ReadOrderDetails, ReportAttempt, ReportOrder, ScheduleRenewal,
};
use crate::upstreams::api::UpstreamCatalogId;

const HOSTS: [&str; 2] = ["a.example", "b.example"];

const DIRECTORIES: [&str; 2] = ["production", "staging"];

pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<CertificatesModel>()
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct CertificatesModel {
    hosts: BTreeMap<String, HostModel>,
    credentials: Option<String>,
}

/// A certificate is identified by its private key.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct HostModel {
    status: HostStatus,
    issued: Option<Vec<u8>>,
    challenge: Option<Vec<u8>>,
    failures: u32,
    is_of_route: bool,
    is_due: bool,
    directory: Option<String>,
    http_answer: Option<String>,
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct HostStatus {
    is_ordering: bool,
    expires_at: Option<Time>,
    error: Option<String>,
}

impl HostModel {
    fn order_if(&mut self, is_needed: bool) {
        if is_needed {
            (self.status.is_ordering, self.is_due) = (true, false);
        }
    }

    fn renew(&mut self) {
        self.is_due = !self.status.is_ordering;
        self.order_if(!self.is_of_route);
    }
}

impl Model for CertificatesModel {
    /// The longest pause before another order.
    const RETENTION: Duration = Duration::from_hours(6);

    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        let (host, number) = (HOSTS[usize::from(chance.below(5) == 0)], chance.below(1_000));
        let key = number.to_string().into_bytes();
        let chain = CertifiedChain { chain: vec![vec![1]], key, expires_at: Time(number) };
        let directory = DIRECTORIES[chance.index(DIRECTORIES.len())];
        let http_answer = (number < 500).then(|| number.to_string());
        let attempt = OrderAttempt { directory: directory.into(), http_answer, retry_at: None };
        let attempt = (chance.below(4) > 0).then_some(attempt);
        let expires_at = self.hosts.get(host).and_then(|it| it.status.expires_at);
        match chance.below(18) {
            0 => delete(host),
            9.. if !self.hosts.contains_key(host) => order_for_route(host),
            1..3 => report(host, OrderProgress::Challenged(chain), attempt),
            3..6 => report(host, OrderProgress::Issued(chain), attempt),
            6..9 => report(host, OrderProgress::Failed(number.to_string()), attempt),
            9 => adopt(directory),
            10 => keep(account(number)),
            11 => forget(account(number)),
            12 | 13 => schedule_now(host, expires_at.unwrap_or(Time(number))),
            14 => order_for_route(host),
            _ => order(host),
        }
    }

    fn queries() -> Vec<ModelStep<Self>> {
        let host = |HostKeys { view, issued, challenge, failures }| {
            let (issued, challenge) = (issued.map(|it| it.key), challenge.map(|it| it.key));
            (view.host.clone(), status(view), issued, challenge, failures)
        };
        let hosts = move |it: CertificateKeys| it.hosts.into_iter().map(host).collect::<Vec<_>>();
        let all = |it: &Self| {
            let hosts = it.hosts.clone().into_iter();
            Some(
                hosts
                    .map(|(host, it)| (host, it.status, it.issued, it.challenge, it.failures))
                    .collect::<Vec<_>>(),
            )
        };
        let details = |it: &Self| {
            let owner = |it: &HostModel| {
                if it.is_of_route { CertificateOwner::Route } else { CertificateOwner::Operator }
            };
            Some(OrderDetails {
                owners: it.hosts.iter().map(|(host, it)| (host.clone(), owner(it))).collect(),
                answers: it.hosts.values().filter_map(|it| it.http_answer.clone()).collect(),
            })
        };
        vec![
            ModelStep::query(&UpstreamCatalogId::ONLY, &ReadCertificateKeys {}, hosts, all),
            ModelStep::query(&UpstreamCatalogId::ONLY, &ReadOrderDetails {}, identity, details),
        ]
    }

    fn wake_ups() -> Vec<(Duration, Transition<Self>)> {
        HOSTS.into_iter().flat_map(|it| [(RETRY_MIN, renew(it)), (GRACE, expire(it))]).collect()
    }
}

fn status(view: CertificateView) -> HostStatus {
    HostStatus {
        is_ordering: view.renews_at.is_none(),
        expires_at: view.expires_at,
        error: view.error,
    }
}

fn order(host: &'static str) -> ModelStep<CertificatesModel> {
    let order = OrderCertificate { host: host.into() };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &order,
        status,
        move |model: &mut CertificatesModel| {
            let host = model.hosts.entry(host.into()).or_default();
            host.order_if(host.issued.is_none() || host.failures > 0 || host.is_due);
            host.is_of_route = false;
            Some(host.status.clone())
        },
    )
}

fn report(
    host: &'static str,
    progress: OrderProgress,
    attempt: Option<OrderAttempt>,
) -> ModelStep<CertificatesModel> {
    let report = ReportOrder { host: host.into(), progress: progress.clone() };
    let details = attempt.clone();
    let apply = move |model: &mut CertificatesModel| {
        let Some(host) = model.hosts.get_mut(host).filter(|it| it.status.is_ordering) else {
            return Some(());
        };
        if let Some(it) = details.clone() {
            (host.directory, host.http_answer) = (Some(it.directory), it.http_answer);
        }
        match progress.clone() {
            OrderProgress::Challenged(chain) => host.challenge = Some(chain.key),
            OrderProgress::Issued(chain) => {
                (host.issued, host.challenge, host.failures) = (Some(chain.key), None, 0);
                host.status =
                    HostStatus { expires_at: Some(chain.expires_at), ..HostStatus::default() };
            }
            OrderProgress::Failed(why) => {
                (host.status.is_ordering, host.status.error) = (false, Some(why));
                (host.challenge, host.failures) = (None, host.failures + 1);
            }
        }
        Some(())
    };
    match attempt {
        Some(attempt) => ModelStep::command(
            &UpstreamCatalogId::ONLY,
            &ReportAttempt { report, attempt },
            identity,
            apply,
        ),
        None => ModelStep::command(&UpstreamCatalogId::ONLY, &report, identity, apply),
    }
}

fn order_for_route(host: &'static str) -> ModelStep<CertificatesModel> {
    let order = OrderRouteCertificate { host: host.into() };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &order,
        identity,
        move |model: &mut CertificatesModel| {
            let new = HostModel { is_of_route: true, is_due: true, ..HostModel::default() };
            let host = model.hosts.entry(host.into()).or_insert(new);
            host.order_if(host.is_due);
            Some(())
        },
    )
}

fn schedule_now(host: &'static str, expires_at: Time) -> ModelStep<CertificatesModel> {
    let schedule = ScheduleRenewal { host: host.into(), expires_at, renews_at: Time(0) };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &schedule,
        identity,
        move |model: &mut CertificatesModel| {
            if let Some(host) = model.hosts.get_mut(host)
                && host.failures == 0
                && host.status.expires_at == Some(expires_at)
            {
                host.renew();
            }
            Some(())
        },
    )
}

fn adopt(directory: &'static str) -> ModelStep<CertificatesModel> {
    let adopt = AdoptAcmeDirectory { directory: directory.into() };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &adopt,
        identity,
        move |it: &mut CertificatesModel| {
            let of_account = it.credentials.is_some().then_some(DIRECTORIES[0]);
            for host in it.hosts.values_mut().filter(|it| !it.status.is_ordering) {
                if host.directory.as_deref().or(of_account) != Some(directory) {
                    (host.status.is_ordering, host.is_due, host.failures) = (true, false, 0);
                }
            }
            Some(())
        },
    )
}

fn account(number: u64) -> AcmeAccount {
    AcmeAccount { directory: DIRECTORIES[0].into(), credentials: format!("account {}", number % 2) }
}

fn keep(account: AcmeAccount) -> ModelStep<CertificatesModel> {
    let (keep, kept) = (KeepAcmeAccount(account.clone()), |it: AcmeAccount| it.credentials);
    ModelStep::command(&UpstreamCatalogId::ONLY, &keep, kept, move |it: &mut CertificatesModel| {
        Some(it.credentials.get_or_insert_with(|| account.credentials.clone()).clone())
    })
}

fn forget(account: AcmeAccount) -> ModelStep<CertificatesModel> {
    let forget = ForgetAcmeAccount(account.clone());
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &forget,
        identity,
        move |it: &mut CertificatesModel| {
            it.credentials.take_if(|it| *it == account.credentials);
            Some(())
        },
    )
}

fn delete(host: &'static str) -> ModelStep<CertificatesModel> {
    let delete = DeleteCertificate { host: host.into() };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &delete,
        identity,
        move |model: &mut CertificatesModel| {
            model.hosts.remove(host);
            Some(())
        },
    )
}

fn renew(host: &'static str) -> Transition<CertificatesModel> {
    Transition::wake_up(move |model: &mut CertificatesModel| {
        if let Some(host) = model.hosts.get_mut(host) {
            host.renew();
        }
    })
}

fn expire(host: &'static str) -> Transition<CertificatesModel> {
    Transition::wake_up(move |model: &mut CertificatesModel| {
        model.hosts.retain(|name, it| name != host || !it.is_due);
    })
}
