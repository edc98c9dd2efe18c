//! The part: the section `[acme]`, the worker of orders, and the follower that gives the listener all certificates.

use std::sync::Arc;

use cluster::stream::StreamId;
use config::{Config, Section, SettingError};
use entity::Stream;
use gateway::certificates::{HostCertificates, Purpose};
use gateway::changes::{Loaded, on_change};
use gateway::part::{Mount, OpenError, Part};
use job_runner::Worker;
use outbound::Egress;
use runtime::calls::{address, ask};
use runtime::client::Client;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::CertifiedKey;
use serde::Deserialize;
use upstreams::certificates::api::{
    CertificateCatalogs, CertificateChanges, CertifiedChain, ReadCertificateKeys, orders_queue,
};
use upstreams::upstreams::api::CatalogId;

use crate::order::Orders;

const SECTION: Section = Section::table("acme");

/// Certificates by ACME; `config/roost.toml` explains the settings.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Acme {
    pub(crate) directory: String,
    pub(crate) contact: String,
}

impl Part for Acme {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let acme: Self = SECTION.read(config)?;
        if !acme.directory.is_empty() && !acme.directory.starts_with("https://") {
            return Err(SECTION.refuse("directory: expected a URL that begins with https://"));
        }
        Ok(acme)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (client, certificates) = (node.gateway.client.clone(), HostCertificates::default());
        let web = node.need::<Egress>().client(None);
        let orders = Arc::new(Orders { settings: self, client: client.clone(), web });
        node.workers.push(Worker::new(orders_queue(), move |job, _| Arc::clone(&orders).run(job)));
        node.provide(certificates.clone());
        let follow = move || follow(client.clone(), certificates.clone());
        node.gateway.client.supervisor().keep("certificates", follow);
        Ok(())
    }
}

async fn follow(client: Client, certificates: HostCertificates) {
    let catalog = address::<CertificateCatalogs>(&CatalogId::ONLY);
    let load = || async {
        let Ok(Ok(keys)) = ask(&client, &CatalogId::ONLY, &ReadCertificateKeys {}).await else {
            tracing::warn!("reading the certificates failed; the known ones stay");
            return Loaded::Failed;
        };
        let is_whole =
            keys.hosts.iter().all(|it| it.issued.is_some() || it.view.expires_at.is_none());
        let mut all = Vec::new();
        for it in keys.hosts {
            for (purpose, chain) in
                [(Purpose::Clients, it.issued), (Purpose::Challenge, it.challenge)]
            {
                all.extend(chain.and_then(usable).map(|key| (it.view.host.clone(), purpose, key)));
            }
        }
        certificates.replace(all);
        if is_whole { Loaded::Whole } else { Loaded::Locked }
    };
    on_change(&client, StreamId { entity: catalog, stream: CertificateChanges::TAG }, load).await;
}

/// The certificate of a challenge has a critical extension, which rustls would refuse if it looked.
fn usable(CertifiedChain { chain, key, .. }: CertifiedChain) -> Option<CertifiedKey> {
    let key = any_supported_type(&PrivateKeyDer::Pkcs8(key.into()))
        .inspect_err(|error| tracing::error!(%error, "the key of a certificate is unusable"));
    Some(CertifiedKey::new(chain.into_iter().map(Into::into).collect(), key.ok()?))
}
