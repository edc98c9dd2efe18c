//! Catalog entity: all webhooks and checks, and their validation.

use std::time::Duration;

use base::url::{URL_CHARS_MAX, normalize};
use entity::registry::{Items, Rows};
use entity::sealing::Credentials;
use entity::{Answer, Context, Entity, Handle, Id, Never, Stream, Table, data};

use crate::syntax::{Checked, NAME, is_name, need, within};
use crate::webhooks::api::{
    DeleteWebhook, DeleteWriteCheck, DisableWebhook, ExpirePayloads, ListWebhooks, ListWriteChecks,
    LoadWebhooks, LoadedWebhooks, PATTERNS_MAX, RETRIES_MAX, RETRY_SECONDS_MAX, RUNNING_MAX,
    ReadWebhook, ReadWebhookSecret, SetWriteCheck, StoreWebhook, StoreWebhookSecret, StoredWebhook,
    WEBHOOKS_MAX, Webhook, WebhookCatalogs, WebhookError, WebhookList, WebhookSecret,
    WebhookSettings, WriteCheck, WriteCheckList,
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
pub(super) struct WebhookCatalog {
    checks: Vec<WriteCheck>,
}

impl Entity for WebhookCatalog {
    type Kind = WebhookCatalogs;
    type Tables = (Rows<Webhooks>, Items<WebhookChanges>);
}

/// The webhooks by name.
pub(super) enum Webhooks {}

impl Table for Webhooks {
    const NAME: &'static str = "webhooks";
    const TAG: u8 = 1;
    type Key = String;
    type Row = StoredWebhook;
    const CREDENTIALS: Credentials<StoredWebhook> = Some(|row, visit| {
        visit("webhook secret", &mut row.secret.secret);
        if let Some((previous, _)) = &mut row.previous {
            visit("previous webhook secret", &mut previous.secret);
        }
    });
}

/// The stream that notifies nodes of a change.
pub enum WebhookChanges {}

impl Stream for WebhookChanges {
    const NAME: &'static str = "changes";
    const TAG: u8 = 2;
    const ITEMS_MAX: u64 = 1;
    type Item = ();
}

impl Handle<StoreWebhook> for WebhookCatalog {
    fn handle(&mut self, it: StoreWebhook, cx: &mut Cx<'_>) -> Result<Webhook, WebhookError> {
        let StoreWebhook { name, mut settings, secret } = it;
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
}

impl Handle<DeleteWebhook> for WebhookCatalog {
    fn handle(&mut self, it: DeleteWebhook, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Ok(row) = find(&it.name, cx) {
            cx.remove::<Webhooks>(&it.name);
            cx.append::<WebhookChanges>(&());
            cx.send(&row.webhook.id, &ExpirePayloads { from: Id::MIN, is_deleted: true });
        }
        Ok(())
    }
}

impl Handle<DisableWebhook> for WebhookCatalog {
    fn handle(&mut self, it: DisableWebhook, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Ok(mut row) = find(&it.webhook.name, cx)
            && row.webhook == it.webhook
        {
            row.webhook.settings.is_disabled = true;
            store(&row, cx);
        }
        Ok(())
    }
}

impl Handle<StoreWebhookSecret> for WebhookCatalog {
    fn handle(&mut self, it: StoreWebhookSecret, cx: &mut Cx<'_>) -> Result<(), WebhookError> {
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
}

impl Handle<SetWriteCheck> for WebhookCatalog {
    fn handle(&mut self, it: SetWriteCheck, cx: &mut Cx<'_>) -> Result<WriteCheck, WebhookError> {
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
}

impl Handle<DeleteWriteCheck> for WebhookCatalog {
    fn handle(&mut self, delete: DeleteWriteCheck, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(at) = self.checks.iter().position(|it| it.subject == delete.subject) {
            self.checks.remove(at);
            cx.append::<WebhookChanges>(&());
        }
        Ok(())
    }
}

impl Answer<ListWebhooks> for WebhookCatalog {
    fn answer(&self, _: ListWebhooks, cx: &Cx<'_>) -> Result<WebhookList, Never> {
        Ok(WebhookList { items: all(cx).into_iter().map(|it| it.webhook).collect() })
    }
}

impl Answer<ReadWebhook> for WebhookCatalog {
    fn answer(&self, it: ReadWebhook, cx: &Cx<'_>) -> Result<Webhook, WebhookError> {
        Ok(find(&it.name, cx)?.webhook)
    }
}

impl Answer<ReadWebhookSecret> for WebhookCatalog {
    fn answer(&self, it: ReadWebhookSecret, cx: &Cx<'_>) -> Result<WebhookSecret, WebhookError> {
        let secret = find(&it.name, cx)?.secret;
        if secret.key().is_some() { Ok(secret) } else { Err(WebhookError::Locked) }
    }
}

impl Answer<ListWriteChecks> for WebhookCatalog {
    fn answer(&self, _: ListWriteChecks, _: &Cx<'_>) -> Result<WriteCheckList, Never> {
        Ok(WriteCheckList { items: self.checks.clone() })
    }
}

impl Answer<LoadWebhooks> for WebhookCatalog {
    fn answer(&self, _: LoadWebhooks, cx: &Cx<'_>) -> Result<LoadedWebhooks, Never> {
        let version = cx.last::<WebhookChanges>();
        Ok(LoadedWebhooks { version, webhooks: all(cx), checks: self.checks.clone() })
    }
}

impl WebhookSettings {
    fn check(&self) -> Checked {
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
    is_name(name).then(|| cx.get::<Webhooks>(name)).flatten().ok_or(WebhookError::Unknown)
}

fn all(cx: &Cx<'_>) -> Vec<StoredWebhook> {
    cx.scan_all::<Webhooks>(WEBHOOKS_MAX as usize).into_iter().map(|it| it.1).collect()
}

fn store(row: &StoredWebhook, cx: &mut Cx<'_>) {
    cx.put::<Webhooks>(&row.webhook.name, row);
    cx.append::<WebhookChanges>(&());
}
