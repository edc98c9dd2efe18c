//! Broker of the channels in namespaces: finds them, publishes, and reads their presence. Callers check permissions.

use std::sync::Arc;
use std::time::Duration;

use base::realtime::api::{
    AppendPublication, ChannelName, ChannelPublication, ClientInfo, CountPresence, NAME_BYTES_MAX,
    PUBLICATION_BYTES_MAX, PagePresence, PresenceStats, RemoveHistory, TAGS_MAX,
};
use entity::digest::{hex, sha256};
use entity::operation::{Operating, Stop};
use entity::{Caller, Offset};
use gateway::driver::{Driver, RequestScope};
use gateway::idempotency::IdempotencyKey;
use gateway::json;
use gateway::middleware::Arrival;
use serde_json::value::RawValue;

use super::connections::ConnectionRegistry;
use super::namespace::{Namespace, PRIVATE_PREFIX};
use super::presence::{PresenceGuard, PresenceTracker};
use super::settings::RealtimeSettings;
use super::token::{RealtimeClaims, TokenError};
use crate::channels::codes::{
    Code, INTERNAL_ERROR, NO_JSON, NOT_AVAILABLE, PUBLICATION_TOO_LARGE, REPLY_TOO_LARGE,
};
use crate::channels::{ChannelHub, REPLY_BYTES_MAX, ResolvedChannel, info_bytes};

/// All channels in namespaces.
#[derive(Debug)]
pub(crate) struct Broker {
    pub(super) settings: RealtimeSettings,
    pub(crate) connections: ConnectionRegistry,
    driver: Driver,
    hub: ChannelHub,
    tracker: PresenceTracker,
}

/// A channel in a namespace.
#[derive(Clone, Debug)]
pub(crate) struct NamespacedChannel {
    pub(crate) name: ChannelName,
    pub(crate) namespace: Arc<Namespace>,
}

impl NamespacedChannel {
    /// Its history, if it has one.
    pub(crate) fn history(&self) -> Result<ResolvedChannel, Code> {
        self.namespace
            .has_history()
            .then(|| ResolvedChannel::publications(&self.name))
            .ok_or(NOT_AVAILABLE)
    }

    fn presence(&self) -> Result<&ChannelName, Code> {
        self.namespace.presence.then_some(&self.name).ok_or(NOT_AVAILABLE)
    }
}

impl Broker {
    /// Starts no task: each one begins with the first client that needs it.
    pub(crate) fn new(settings: RealtimeSettings, driver: Driver, hub: ChannelHub) -> Self {
        let connections = ConnectionRegistry::new(driver.client.clone());
        let tracker = PresenceTracker::new(driver.clone(), settings.presence_ttl);
        Self { settings, connections, driver, hub, tracker }
    }

    /// Whether anything of it is configured.
    pub(crate) fn is_used(&self) -> bool {
        !self.settings.namespaces.is_empty() || self.settings.verifier.is_some()
    }

    /// Whether a WebSocket may negotiate compression.
    pub(crate) fn compresses(&self) -> bool {
        self.settings.websocket_compression
    }

    /// How long a client has to refresh a token that has expired.
    pub(crate) fn grace(&self) -> Duration {
        self.settings.expired_close_delay.into()
    }

    /// Verifies the subscription token of a channel; without a channel, a connection token.
    pub(crate) fn verify(
        &self,
        token: &str,
        channel: Option<&str>,
    ) -> Result<RealtimeClaims, TokenError> {
        let verifier = self.settings.verifier.as_ref().ok_or(TokenError::Invalid)?;
        verifier.verify(token, channel, self.driver.client.now())
    }

    /// The channel of a name; none if it is in no namespace, or belongs to a service.
    pub(crate) fn find(&self, name: &str) -> Option<NamespacedChannel> {
        let plain = name.strip_prefix(PRIVATE_PREFIX).unwrap_or(name);
        let namespace =
            self.settings.namespaces.get(plain.split_once(':').map_or("", |it| it.0))?;
        let is_name =
            (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control);
        (is_name && !self.hub.has(name)).then(|| NamespacedChannel {
            name: ChannelName(name.to_owned()),
            namespace: Arc::clone(namespace),
        })
    }

    /// Publishes. A repeat with the same key and channel yields the same offset, whatever its data are.
    pub(crate) async fn publish(
        &self,
        channel: &NamespacedChannel,
        publication: ChannelPublication,
        key: Option<&str>,
        arrival: Arrival,
    ) -> Result<Offset, Code> {
        let ChannelPublication { data, tags, .. } = &publication;
        let tag_bytes: usize = tags.iter().map(|it| it.name.len() + it.value.len()).sum();
        if data.len() + tag_bytes > PUBLICATION_BYTES_MAX || tags.len() > TAGS_MAX {
            return Err(PUBLICATION_TOO_LARGE);
        }
        let key = key.map(|key| {
            let fingerprint = sha256(format!("{}\n{key}", channel.name).as_bytes());
            IdempotencyKey::new(&Caller::Operator, hex(&fingerprint), fingerprint)
        });
        let Namespace { history_size, history_ttl, .. } = *channel.namespace;
        let append =
            AppendPublication { publication, history_size, history_ttl_seconds: history_ttl.0 };
        self.run(arrival, key, |cx| Ok(cx.call(&channel.name, &append)??)).await
    }

    /// Empties the history of a channel.
    pub(super) async fn remove_history(
        &self,
        channel: &NamespacedChannel,
        arrival: Arrival,
    ) -> Result<(), Code> {
        channel.history()?;
        self.run(arrival, None, |cx| Ok(cx.call(&channel.name, &RemoveHistory {})??)).await
    }

    /// Enters a subscriber into the presence set of a channel.
    pub(crate) async fn enter(
        &self,
        channel: &NamespacedChannel,
        info: ClientInfo,
    ) -> Result<PresenceGuard, Code> {
        self.tracker.enter(&channel.name, info).await.ok_or(INTERNAL_ERROR)
    }

    /// The subscribers of a channel, on all nodes.
    pub(crate) async fn presence(
        &self,
        channel: &NamespacedChannel,
        arrival: Arrival,
    ) -> Result<Vec<ClientInfo>, Code> {
        let name = channel.presence()?;
        let (mut all, mut bytes, mut next) = (Vec::new(), 0, Some(PagePresence::FIRST));
        while let Some(from) = next {
            let page = self.run(arrival, None, |cx| Ok(cx.ask(name, &from)??)).await?;
            bytes += page.clients.iter().map(info_bytes).sum::<usize>();
            if bytes > REPLY_BYTES_MAX {
                return Err(REPLY_TOO_LARGE);
            }
            all.extend(page.clients);
            next = page.next;
        }
        Ok(all)
    }

    /// How many they are.
    pub(crate) async fn presence_stats(
        &self,
        channel: &NamespacedChannel,
        arrival: Arrival,
    ) -> Result<PresenceStats, Code> {
        let name = channel.presence()?;
        self.run(arrival, None, |cx| Ok(cx.ask(name, &CountPresence {})??)).await
    }

    async fn run<T>(
        &self,
        Arrival { deadline, trace, .. }: Arrival,
        key: Option<IdempotencyKey>,
        operation: impl Fn(&mut Operating<'_>) -> Result<T, Stop>,
    ) -> Result<T, Code> {
        let drive =
            RequestScope { caller: Caller::Operator, key, deadline, trace, is_counted: false };
        self.driver.run(&drive, operation).await.map_err(|problem| {
            tracing::debug!(%trace, problem.detail, "request to a channel failed");
            INTERNAL_ERROR
        })
    }
}

/// JSON as it was written, but in one line: line breaks separate the replies to a client.
pub(crate) fn json_line(data: &[u8]) -> Result<String, Code> {
    let value = serde_json::from_slice::<&RawValue>(data).ok();
    let value = value.filter(|_| json::depth(data) <= json::DEPTH_MAX).ok_or(NO_JSON)?;
    Ok(value.get().replace(['\n', '\r'], ""))
}
