//! Catalog entity: all webhooks and checks, and their validation.

use std::time::Duration;

use base::url::{URL_CHARS_MAX, normalize};
use entity::builtin::prelude::*;
use entity::sealing::CredentialVisitor;

use crate::syntax::{FieldCheckResult, NAME, is_name, need, within};
use crate::upstreams::api::UpstreamCatalogId;
use crate::webhooks::types::{
    CheckSubject, ExpirePayloads, LoadedWebhooks, PATTERNS_MAX, RETRIES_MAX, RETRY_SECONDS_MAX,
    RUNNING_MAX, SetWriteCheck, StoreWebhookSecret, StoredWebhook, WEBHOOKS_MAX, Webhook,
    WebhookError, WebhookList, WebhookSecret, WebhookSettings, WriteCheck, WriteCheckList,
};

type Cx<'a> = Context<'a, WebhookCatalog>;

/// Longest attempt, in seconds. Source: Standard Webhooks 1.0.
const TIMEOUT_SECONDS_MAX: u32 = 30;

/// Longest time in which two secrets sign, in seconds.
const OVERLAP_SECONDS_MAX: u32 = 7 * 86_400;

/// Shortest time limit of a check, in milliseconds.
const CHECK_MS_MIN: u32 = 10;

/// Longest time limit of a check, in milliseconds: a user waits for it.
const CHECK_MS_MAX: u32 = 5_000;

/// The checks; the webhooks are in a table.
#[data]
#[derive(Default)]
pub struct WebhookCatalog {
    checks: Vec<WriteCheck>,
}

pub enum WebhooksTable {}

impl Table for WebhooksTable {
    const NAME: &'static str = "webhooks";
    const TAG: u8 = 1;
    type Key = String;
    type Row = StoredWebhook;
    const CREDENTIALS: CredentialVisitor<StoredWebhook> = Some(|row, visit| {
        visit("webhook secret", &mut row.secret.secret);
        if let Some((previous, _)) = &mut row.previous {
            visit("previous webhook secret", &mut previous.secret);
        }
    });
}

streams! {
    /// The stream that notifies nodes of a change.
    2: pub WebhookChanges "changes": [(); 1];
}

#[actor("webhooks.catalog", key = UpstreamCatalogId, tables(WebhooksTable), streams(WebhookChanges))]
impl WebhookCatalog {
    /// Creates a webhook, or replaces its settings.
    #[command(1)]
    fn store_webhook(
        &mut self,
        cx: &mut Context,
        /// Its name, at most 63 characters.
        name: String,
        mut settings: WebhookSettings,
        /// Its secret, if it is new.
        secret: WebhookSecret,
    ) -> Result<Webhook, WebhookError> {
        need(is_name(&name), "name", NAME)?;
        settings.url = normalize(&settings.url).unwrap_or_default();
        settings.check()?;
        secret.check()?;

        let row = if let Ok(mut row) = find(&name, cx) {
            row.webhook.settings = settings;
            row
        } else if all(cx).len() < WEBHOOKS_MAX as usize {
            let webhook = Webhook { id: cx.id(), name, settings, created_at: cx.now() };
            StoredWebhook { webhook, secret, previous: None }
        } else {
            return Err(WebhookError::Full);
        };
        store(&row, cx);
        Ok(row.webhook)
    }

    /// Deletes a webhook with its log and its pending deliveries. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn delete_webhook(
        &mut self,
        cx: &mut Context,
        /// Its name, at most 63 characters.
        name: String,
    ) {
        if let Ok(row) = find(&name, cx) {
            cx.remove::<WebhooksTable>(&name);
            cx.append::<WebhookChanges>(&());
            cx.send(&row.webhook.id, &ExpirePayloads { from: Id::MIN, is_deleted: true });
        }
    }

    /// Disables a webhook whose receiver is gone, unless it has changed meanwhile.
    #[command(3)]
    fn disable_webhook(
        &mut self,
        cx: &mut Context,
        /// The webhook as it was called.
        webhook: Webhook,
    ) {
        if let Ok(mut row) = find(&webhook.name, cx)
            && row.webhook == webhook
        {
            row.webhook.settings.is_disabled = true;
            store(&row, cx);
        }
    }

    #[command(4)]
    fn store_webhook_secret(
        &mut self,
        it: StoreWebhookSecret,
        cx: &mut Context,
    ) -> Result<(), WebhookError> {
        let StoredWebhook { webhook, secret, .. } = find(&it.name, cx)?;
        it.secret.check()?;
        within(it.overlap_seconds, 0, OVERLAP_SECONDS_MAX, "overlap_seconds")?;

        if secret != it.secret {
            let until = cx.now() + Duration::from_secs(it.overlap_seconds.into());
            let previous =
                (it.overlap_seconds > 0 && secret.key().is_some()).then_some((secret, until));
            store(&StoredWebhook { webhook, secret: it.secret, previous }, cx);
        }
        Ok(())
    }

    #[command(5)]
    fn set_write_check(
        &mut self,
        it: SetWriteCheck,
        cx: &mut Context,
    ) -> Result<WriteCheck, WebhookError> {
        let SetWriteCheck { subject, function, on_failure, timeout_ms } = it;
        need(is_name(&function), "function", NAME)?;
        within(timeout_ms, CHECK_MS_MIN, CHECK_MS_MAX, "timeout_ms")?;

        let check = WriteCheck { subject, function, on_failure, timeout_ms, created_at: cx.now() };
        self.checks.retain(|it| it.subject != subject);
        self.checks.push(check.clone());
        self.checks.sort_by_key(|it| it.subject as u8);
        cx.append::<WebhookChanges>(&());
        Ok(check)
    }

    /// Ends the check of posts or messages. A repeat changes nothing.
    #[command(6, frees_space, json)]
    fn delete_write_check(
        &mut self,
        cx: &mut Context,
        /// The writes that it sees.
        subject: CheckSubject,
    ) {
        if let Some(at) = self.checks.iter().position(|it| it.subject == subject) {
            self.checks.remove(at);
            cx.append::<WebhookChanges>(&());
        }
    }

    /// Lists the webhooks.
    #[query(1, json)]
    fn list_webhooks(&self, cx: &Context) -> WebhookList {
        WebhookList { items: all(cx).into_iter().map(|it| it.webhook).collect() }
    }

    /// Reads a webhook.
    #[query(2, json)]
    fn read_webhook(
        &self,
        cx: &Context,
        /// Its name, at most 63 characters.
        name: String,
    ) -> Result<Webhook, WebhookError> {
        Ok(find(&name, cx)?.webhook)
    }

    /// Reads the secret that signs the requests of a webhook.
    #[query(3, json)]
    fn read_webhook_secret(
        &self,
        cx: &Context,
        /// Its name, at most 63 characters.
        name: String,
    ) -> Result<WebhookSecret, WebhookError> {
        let secret = find(&name, cx)?.secret;
        if secret.key().is_some() { Ok(secret) } else { Err(WebhookError::Locked) }
    }

    /// Lists the functions that check writes.
    #[query(4, json)]
    fn list_write_checks(&self) -> WriteCheckList {
        WriteCheckList { items: self.checks.clone() }
    }

    /// Reads the whole catalog, which each node keeps in memory.
    #[query(5)]
    fn load_webhooks(&self, cx: &Context) -> LoadedWebhooks {
        let version = cx.last::<WebhookChanges>();
        LoadedWebhooks { version, webhooks: all(cx), checks: self.checks.clone() }
    }
}

impl WebhookSettings {
    fn check(&self) -> FieldCheckResult {
        let url = format!(
            "an http or https address of at most {URL_CHARS_MAX} bytes, without a user name"
        );
        need((1..=URL_CHARS_MAX).contains(&self.url.len()), "url", &url)?;
        let events = format!("1 to {PATTERNS_MAX} names");
        need((1..=PATTERNS_MAX).contains(&self.events.len()), "events", &events)?;
        within(self.timeout_seconds, 1, TIMEOUT_SECONDS_MAX, "timeout_seconds")?;
        within(self.concurrency, 1, RUNNING_MAX, "concurrency")?;
        let pauses = format!("at most {RETRIES_MAX} pauses");
        need(self.retry_seconds.len() <= RETRIES_MAX, "retry_seconds", &pauses)?;
        self.retry_seconds
            .iter()
            .try_for_each(|it| within(*it, 1, RETRY_SECONDS_MAX, "retry_seconds"))
    }
}

fn find(name: &String, cx: &Cx<'_>) -> Result<StoredWebhook, WebhookError> {
    is_name(name).then(|| cx.get::<WebhooksTable>(name)).flatten().ok_or(WebhookError::Unknown)
}

fn all(cx: &Cx<'_>) -> Vec<StoredWebhook> {
    cx.scan_all::<WebhooksTable>(WEBHOOKS_MAX as usize).into_iter().map(|it| it.1).collect()
}

fn store(row: &StoredWebhook, cx: &mut Cx<'_>) {
    cx.put::<WebhooksTable>(&row.webhook.name, row);
    cx.append::<WebhookChanges>(&());
}
