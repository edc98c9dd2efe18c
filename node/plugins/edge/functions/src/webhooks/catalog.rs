//! Copy of the catalog in the memory of a node, so that writes and deliveries do not depend on the shard that has it.

use std::sync::Arc;
use std::time::Duration;

use cluster::stream::StreamId;
use edge::upstreams::api::CatalogId;
use edge::webhooks::api::{
    LoadWebhooks, LoadedWebhooks, StoredWebhook, WebhookCatalogs, WebhookChanges,
};
use entity::{Id, Problem, Stream};
use gateway::changes::{Loaded, on_change};
use runtime::calls::{address, ask, reply};
use runtime::client::Client;
use tokio::sync::watch;

/// Poll interval for the first copy.
const RETRY: Duration = Duration::from_millis(250);

/// The webhooks and checks as this node knows them. Clones share state.
#[derive(Clone)]
pub(crate) struct WebhookCatalogCache {
    pub(crate) client: Client,
    /// None until it has been read once.
    pub(crate) copy: watch::Sender<Option<Arc<LoadedWebhooks>>>,
}

impl WebhookCatalogCache {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, copy: watch::Sender::new(None) }
    }

    /// Keeps the copy current until the node ends.
    pub(crate) async fn follow(self) {
        while self.load().await.is_err() {
            self.client.router().peers().context().sleep(RETRY).await;
        }
        let entity = address::<WebhookCatalogs>(&CatalogId::ONLY);
        let stream = StreamId { entity, stream: WebhookChanges::TAG };
        on_change(&self.client, stream, || self.refresh()).await;
    }

    /// The copy, which is read first if there is none.
    pub(crate) async fn current(&self) -> Result<Arc<LoadedWebhooks>, Problem> {
        let copy = self.copy.borrow().clone();
        match copy {
            Some(copy) => Ok(copy),
            None => self.load().await,
        }
    }

    /// Finds a webhook. Only the entity is believed that it is deleted or disabled, for either ends a delivery.
    pub(crate) async fn find(&self, id: Id) -> Result<Option<StoredWebhook>, Problem> {
        let pick =
            |all: Arc<LoadedWebhooks>| all.webhooks.iter().find(|it| it.webhook.id == id).cloned();
        let copied = pick(self.current().await?).filter(|it| !it.webhook.settings.is_disabled);
        if copied.is_some() { Ok(copied) } else { self.load().await.map(pick) }
    }

    /// Reads the entity, and updates the copy.
    pub(crate) async fn load(&self) -> Result<Arc<LoadedWebhooks>, Problem> {
        let loaded = Arc::new(reply(ask(&self.client, &CatalogId::ONLY, &LoadWebhooks {}).await)?);
        self.copy.send_if_modified(|copy| {
            let is_new =
                copy.as_ref().is_none_or(|it| it.version <= loaded.version && *it != loaded);
            if is_new {
                *copy = Some(Arc::clone(&loaded));
            }
            is_new
        });
        Ok(loaded)
    }

    async fn refresh(&self) -> Loaded {
        match self.load().await {
            Ok(all) if all.webhooks.iter().all(|it| it.secret.key().is_some()) => Loaded::Whole,
            Ok(_) => Loaded::Locked,
            Err(_) => Loaded::Failed,
        }
    }
}
