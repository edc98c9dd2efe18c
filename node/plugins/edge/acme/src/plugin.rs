//! The ACME plugin: opens the plain HTTP port, answers HTTP-01, and starts the order worker and background tasks.

use std::future::ready;
use std::sync::Arc;

use axum::response::IntoResponse;
use config::{Config, Section, SettingError};
use edge::certificates::api::orders_queue;
use gateway::Plugin;
use gateway::certificates::HttpsHosts;
use gateway::job_runner::Worker;
use gateway::part::{Mount, OpenError, Part};
use gateway::problem::NOT_FOUND;
use instant_acme::ChallengeType;
use outbound::Egress;

use crate::authority::AcmeAuthority;
use crate::inventory::CertificateInventory;
use crate::order::{OrderWorker, RenewalScheduler};
use crate::settings::{ACME, AcmeSettings, CERTIFICATES, OperatorCertificateFiles};

/// Adds certificates that are ordered and renewed by ACME.
pub fn plugin() -> Plugin {
    Plugin::new("acme")
        .after("proxy")
        .services([edge::certificates::service()])
        .dev(crate::settings::prepare_dev)
        .part::<Acme>()
}

/// The name of the supervised tasks.
const TASKS: &str = "certificates";

/// Certificates by ACME and from files; `config/roost.toml` explains the settings.
#[derive(Debug)]
pub struct Acme {
    settings: AcmeSettings,
    files: Vec<OperatorCertificateFiles>,
}

impl Part for Acme {
    const SECTIONS: &[Section] = &[ACME, CERTIFICATES];

    fn read(config: &Config) -> Result<Self, SettingError> {
        Ok(Self {
            settings: AcmeSettings::read(config)?,
            files: OperatorCertificateFiles::read(config)?,
        })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let Self { settings, files } = self;
        let mut challenges = vec![ChallengeType::TlsAlpn01, ChallengeType::Http01];
        if open_plain_port(node, &settings)? {
            challenges.reverse();
            if settings.redirects_all(node.config) {
                node.redirect_plain_port();
            }
        }
        challenges.extend((!settings.dns_hook.is_empty()).then_some(ChallengeType::Dns01));
        // Later claims come first, so challenges pass the redirects of the plain port.
        let inventory = open_inventory(node, files);

        let client = node.gateway.client.clone();
        let authority =
            AcmeAuthority::new(settings, client.clone(), node.need::<Egress>().client(None));
        let orders = Arc::new(OrderWorker { authority: authority.clone(), challenges });
        node.workers.push(Worker::new(orders_queue(), move |job, _| Arc::clone(&orders).run(job)));
        let scheduler = Arc::new(RenewalScheduler { authority, inventory });
        if let Some(wanted) = node.find::<HttpsHosts>() {
            let scheduler = Arc::clone(&scheduler);
            client
                .supervisor()
                .keep(TASKS, move || Arc::clone(&scheduler).order_for_routes(wanted.clone()));
        }
        if !scheduler.authority.settings.directory.is_empty() {
            client.supervisor().keep(TASKS, move || Arc::clone(&scheduler).follow_authority());
        }
        Ok(())
    }
}

/// Returns whether the port is open. Failing to open the default one is no error.
fn open_plain_port(node: &mut Mount<'_>, settings: &AcmeSettings) -> Result<bool, OpenError> {
    if let Some(address) = settings.named_address() {
        return node.listen_plain(address).map(|()| true);
    }
    let Some(address) = settings.default_address(node.config) else { return Ok(false) };
    let opened = node.listen_plain(address);
    Ok(opened.inspect_err(|error| tracing::warn!(%error, "no redirects to HTTPS")).is_ok())
}

fn open_inventory(
    node: &mut Mount<'_>,
    files: Vec<OperatorCertificateFiles>,
) -> Arc<CertificateInventory> {
    let (cert_file, key_file) =
        (node.config.tls_cert_file.clone(), node.config.tls_key_file.clone());
    let fallback = (!cert_file.as_os_str().is_empty())
        .then_some(OperatorCertificateFiles { cert_file, key_file });
    let inventory =
        Arc::new(CertificateInventory { files, fallback, ..CertificateInventory::default() });
    inventory.load_files();
    node.provide(inventory.served.clone());
    node.claim_hosts(
        "acme_challenge",
        |inventory: &CertificateInventory, _, request| {
            inventory.http_answer(request.uri().path()).is_some()
        },
        &inventory,
        |inventory, request, _| {
            let answer = inventory.http_answer(request.head.uri.path());
            let answer = answer.ok_or_else(|| NOT_FOUND.because("The challenge has ended."));
            ready(answer.map(IntoResponse::into_response))
        },
    );

    let (scraped, client) = (Arc::clone(&inventory), node.gateway.client.clone());
    node.gateway.metrics.add_source(move || scraped.state.with(|it| it.metrics(client.now())));
    let (followed, client) = (Arc::clone(&inventory), node.gateway.client.clone());
    let (watched, supervisor) = (Arc::clone(&inventory), node.gateway.client.supervisor());
    supervisor.keep(TASKS, move || Arc::clone(&followed).follow(client.clone()));
    supervisor.keep(TASKS, move || Arc::clone(&watched).watch_files());
    inventory
}
