//! Simulation workload: orders begin, fail and succeed in any order. No challenge outlives its order.

use entity::Time;
use entity::setting::Settings;
use workload::{Call, Chance, View, Workload, Wrong, holds};

use crate::certificates::api::{
    CertifiedChain, DeleteCertificate, HostKeys, OrderCertificate, OrderProgress,
    ReadCertificateKeys, ReportOrder,
};
use crate::random_calls::random_calls;
use crate::upstreams::api::CatalogId;

/// The workload of certificates.
pub fn workload(chance: &mut Chance, _settings: &Settings) -> Box<dyn Workload> {
    random_calls(chance, next, check)
}

fn next(chance: &mut Chance) -> Call {
    let (host, only) = (format!("host{}", chance.below(2)), &CatalogId::ONLY);
    let chain = CertifiedChain { chain: vec![vec![1]], key: vec![2], expires_at: Time(0) };
    let progress = match chance.below(6) {
        0 => return Call::command(only, &DeleteCertificate { host }),
        1 => OrderProgress::Challenged(chain),
        2 => OrderProgress::Issued(chain),
        3 => OrderProgress::Failed("refused".to_owned()),
        _ => return Call::command(only, &OrderCertificate { host }),
    };
    Call::command(only, &ReportOrder { host, progress })
}

fn check(view: &mut View<'_>) -> Result<(), Wrong> {
    let hosts = view.ask(&CatalogId::ONLY, &ReadCertificateKeys {})?.hosts;
    let is_sound = |it: &HostKeys| {
        (it.challenge.is_none() || it.view.renews_at.is_none())
            && it.issued.is_some() == it.view.expires_at.is_some()
    };
    Ok(holds(hosts.iter().all(is_sound), || format!("{hosts:?}"))?)
}
