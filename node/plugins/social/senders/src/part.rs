//! The part: opens the channels, and brings their workers.

use axum::response::Response;
use boot::secret::Secret;
use boot::world;
use config::{Config, Section, SettingError};
use entity::{Service, setting};
use futures::future::ok;
use gateway::page::Page;
use gateway::part::{Mount, OpenError, Part};
use serde_json::json;
use social::notifications::api::ResetByMail;

use crate::settings::{SECTION, refuse};
use crate::workers::workers;
use crate::{SenderDependencies, Senders, Settings};

/// The notification channels of a node. It provides the [`Senders`].
#[derive(Debug)]
pub struct Notifications {
    settings: Settings,
    web_push_secret: Option<Secret>,
}

/// Turns the reset by mail off if no mail can be sent.
pub(crate) fn configure(
    config: &Config,
    _: &mut [Service],
    settings: &mut setting::Settings,
) -> Result<(), SettingError> {
    if SECTION.read::<Settings>(config)?.mail_relay.is_empty() {
        settings.set::<ResetByMail>(0).expect("0 is allowed");
    }
    Ok(())
}

impl Part for Notifications {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let settings = SECTION.read(config)?;
        Ok(Self { web_push_secret: web_push_secret(&settings, config)?, settings })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let context = node.gateway.client.router().peers().context().clone();
        let secret = self.web_push_secret.as_ref().unwrap_or(node.secret).derive("web push");
        let senders = Senders::open(
            &self.settings,
            &secret,
            &SenderDependencies::machine(context, world::now),
        )?;
        node.gateway.metrics.add(senders.attempts());
        node.workers.extend(workers(&senders, &node.gateway.driver));

        let summary = "Yields the public key of this site for Web Push: the `applicationServerKey` of a subscription.";
        let properties = json!({ "key": { "type": "string" } });
        let schema = json!({ "type": "object", "required": ["key"], "properties": properties });
        let page = Page::json("WebPushKey", "/v2/notifications/web-push-key", summary);
        let body = json!({ "key": senders.web_push_key() }).to_string();
        node.page(&Page { schema, ..page }, move |_| ok(Response::new(body.clone().into())));
        add_mail_page(&self.settings, node);
        node.provide(senders);
        Ok(())
    }
}

/// Adds the page from which apps learn whether to offer their forms for mail.
fn add_mail_page(settings: &Settings, node: &mut Mount<'_>) {
    let summary = "Reads whether this site sends notifications and reset links by mail.";
    let schema = json!({
        "type": "object",
        "required": ["sends_notifications", "sends_reset_links"],
        "properties": {
            "sends_notifications": { "type": "boolean" },
            "sends_reset_links": { "type": "boolean" },
        },
    });
    let page = Page::json("ReadMailSupport", "/v2/notifications/mail", summary);
    let has_relay = !settings.mail_relay.is_empty();
    let has_reset = node.gateway.client.node().registry().settings.get::<ResetByMail>() == 1;
    let body =
        json!({ "sends_notifications": has_relay, "sends_reset_links": has_reset }).to_string();
    node.page(&Page { schema, ..page }, move |_| ok(Response::new(body.clone().into())));
}

/// The secret that the key of Web Push is derived from instead of the cluster secret. Subscriptions end with their key,
/// so it does not change with the cluster secret unless the operator says so.
fn web_push_secret(settings: &Settings, config: &Config) -> Result<Option<Secret>, SettingError> {
    const FILE: &str = "web_push_secret_file";
    let file = &settings.web_push_secret_file;
    if !file.is_empty() {
        return Secret::read(file.as_ref()).map(Some).map_err(|error| refuse(FILE, error));
    }
    if !config.second_secret_file.as_os_str().is_empty() && settings.web_push_key_file.is_empty() {
        let why = "needed with second_secret_file: name the old secret to keep the subscriptions \
                   of browsers, or the new one to end them";
        return Err(refuse(FILE, why));
    }
    Ok(None)
}
