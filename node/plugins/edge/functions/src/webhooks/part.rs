//! The plugin: the section `[webhooks]`, the tasks of a node, and the route that sets a webhook.

use std::sync::Arc;

use client::operate::webhooks::Webhooks;
use config::{Config, Section, SettingError};
use edge::upstreams::api::CatalogId;
use edge::webhooks::api::{StoreWebhook, Webhook, WebhookError, WebhookSecret, WebhookSettings};
use entity::{Method, Permission, Problem, Refusal};
use gateway::action::Action;
use gateway::part::{Mount, OpenError, Part};
use gateway::plugin::DevCluster;
use gateway::{Gateway, Plugin};
use http::Uri;
use outbound::{Egress, EgressGuard};
use runtime::calls::{call, reply};
use serde::Deserialize;

use crate::webhooks::catalog::WebhookCatalogCache;
use crate::webhooks::{check, events, sender};

const SECTION: Section = Section::table("webhooks");

/// Adds webhooks and checks of writes, and the command `webhooks`.
pub fn plugin() -> Plugin {
    let about =
        "Sends events to your servers, shows and replays deliveries, and has writes checked.";
    Plugin::new("webhooks")
        .after("proxy")
        .services(edge::services())
        .part::<WebhooksPart>()
        .dev(allow_loopback)
        .command("webhooks", about, Webhooks::run)
}

struct WebhooksPart(EgressGuard);

/// The section; `config/roost.toml` explains it.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Settings {
    allowed_networks: String,
}

impl Part for WebhooksPart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        match EgressGuard::new(&SECTION.read::<Settings>(config)?.allowed_networks) {
            Ok(guard) => Ok(Self(guard)),
            Err(why) => Err(SECTION.refuse(format_args!("allowed_networks: {why}"))),
        }
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let gateway = Arc::clone(&node.gateway);
        let catalog = WebhookCatalogCache::new(gateway.client.clone());
        let web = node.need::<Egress>().client(Some(self.0.clone()));
        node.workers.push(sender::worker(catalog.clone(), web, &gateway.metrics));
        let checker = check::checker(catalog.clone(), node.find().unwrap_or_default());
        gateway.driver.write_checker.set(checker).expect("only this part checks writes");

        let (supervisor, followed) = (gateway.client.supervisor(), catalog.clone());
        supervisor.keep("webhooks.catalog", move || followed.clone().follow());
        supervisor.keep("webhooks.events", move || events::consume(catalog.clone()));

        let action = Action {
            name: "SetWebhook",
            method: Method::Put,
            path: "/v2/operator/webhooks/{name}",
            summary: "Creates a webhook with a new secret, or replaces its settings.",
            problems: WebhookError::PROBLEMS,
        };
        // A webhook copies events to a place that the caller names.
        node.permit(Permission::ALL.naming(&["events", "is_disabled"]), &[action.name]);
        node.action(&action, &Arc::new((gateway, self.0)), set_webhook);
        Ok(())
    }
}

/// Lets a development cluster reach receivers on its machine, unless other networks are set.
fn allow_loopback(cluster: &mut DevCluster<'_>) -> Result<(), SettingError> {
    if SECTION.read::<Settings>(cluster.config)?.allowed_networks.is_empty() {
        for variables in &mut cluster.variables {
            variables.push(
                ["ROOST_WEBHOOKS", "{allowed_networks = '127.0.0.0/8,::1/128'}"].map(str::to_owned),
            );
        }
    }
    Ok(())
}

async fn set_webhook(
    state: Arc<(Arc<Gateway>, EgressGuard)>,
    name: String,
    settings: WebhookSettings,
) -> Result<Webhook, Problem> {
    let (gateway, guard) = &*state;
    let invalid = |field: &str, expected| {
        WebhookError::Invalid { field: field.to_owned(), expected }.problem()
    };
    let known = &gateway.client.node().registry().events;
    for pattern in &settings.events {
        if !known.types().any(|it| events::matches(pattern, it.name)) {
            let expected =
                format!("events such as posts.published or chat.*; none matches {pattern:?}");
            return Err(invalid("events", expected));
        }
    }
    if settings
        .url
        .parse::<Uri>()
        .is_ok_and(|it| !guard.permits_host(it.host().unwrap_or_default()))
    {
        return Err(invalid("url", sender::PERMITTED.to_owned()));
    }

    let secret = WebhookSecret::of(&gateway.driver.ports.secret());
    reply(call(&gateway.client, &CatalogId::ONLY, &StoreWebhook { name, settings, secret }).await)
}
