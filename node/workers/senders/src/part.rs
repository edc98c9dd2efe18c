//! The part: opens the channels, and brings their workers.

use axum::response::Response;
use boot::world;
use config::{Config, Section, SettingError};
use futures::future::ok;
use gateway::page::Page;
use gateway::part::{Mount, OpenError, Part};
use serde_json::json;
use social::notifications::api::ResetByMail;

use crate::settings::SECTION;
use crate::workers::workers;
use crate::{Ports, Senders, Settings};

/// The notification channels of a node.
#[derive(Debug)]
pub struct Notifications(Settings);

impl Notifications {
    /// Turns the reset by mail off if no mail can be sent.
    pub fn inform(&self, services: &mut entity::setting::Settings) {
        if self.0.mail_relay.is_empty() {
            services.set::<ResetByMail>(0).expect("0 is allowed");
        }
    }
}

impl Part for Notifications {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        SECTION.read(config).map(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let context = node.gateway.client.router().peers().context().clone();
        let secret = node.secret.derive("web push");
        let senders = Senders::open(&self.0, &secret, &Ports::machine(context, world::now))?;
        node.gateway.metrics.add(senders.attempts());
        node.workers.extend(workers(&senders, &node.gateway.driver));

        let summary = "Yields the public key of this site for Web Push: the `applicationServerKey` of a subscription.";
        let properties = json!({ "key": { "type": "string" } });
        let schema = json!({ "type": "object", "required": ["key"], "properties": properties });
        let page = Page::json("WebPushKey", "/v1/notifications/web-push-key", summary);
        let body = json!({ "key": senders.web_push_key() }).to_string();
        node.page(&Page { schema, ..page }, move |_| ok(Response::new(body.clone().into())));
        Ok(())
    }
}
