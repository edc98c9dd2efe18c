//! Grant of a subscription to a channel in a namespace: what the subscriber gets, by its token and the options.

use std::sync::Arc;

use base::realtime::api::ClientInfo;
use tokio::time::Instant;

use super::command::{Subscribe, SubscribeFeatures};
use super::identity::{ConnectionIdentity, ends_at};
use super::reply::Subscribed;
use super::subscription::{Subscription, begin};
use crate::channels::codes::{Code, NO_FILTERS, PERMISSION_DENIED, TOKEN_EXPIRED};
use crate::channels::{ClientPosition, EncodedPush, ResolvedChannel, SendQueue, TopicMembership};
use crate::namespaces::{
    Broker, ChannelAction, NamespacedChannel, PresenceGuard, RealtimeClaims, TokenError,
};
use crate::part::RealtimeState;

/// A subscription that a client may have.
pub(super) struct SubscriptionGrant {
    channel: NamespacedChannel,
    info: ClientInfo,
    /// Besides those that the namespace forces.
    features: SubscribeFeatures,
    ttl_seconds: Option<u32>,
    is_server_side: bool,
}

/// What a subscription in a namespace has beyond one to the channel of a service.
#[derive(Debug)]
pub(super) struct NamespaceSubscription {
    pub(super) chan_info: Option<String>,
    /// When it ends unless its token is refreshed.
    pub(super) ends_at: Option<Instant>,
    /// Whether it has come with the connection token. The client begins it again only by reconnecting.
    pub(super) is_server_side: bool,
    pub(super) joins_and_leaves: Option<TopicMembership>,
    has_deltas: bool,
    /// The last publication, which the next patch is against.
    base: Option<Arc<EncodedPush>>,
    _presence: Option<PresenceGuard>,
}

impl SubscriptionGrant {
    /// For a channel that a connection token names.
    pub(super) fn server_side(channel: NamespacedChannel, info: ClientInfo) -> Self {
        Self {
            channel,
            info,
            features: SubscribeFeatures::default(),
            ttl_seconds: None,
            is_server_side: true,
        }
    }

    /// For a client that subscribes.
    pub(super) fn asked(
        broker: &Broker,
        identity: &ConnectionIdentity,
        channel: NamespacedChannel,
        asked: &Subscribe,
    ) -> Result<Self, Code> {
        let (namespace, role, user) =
            (&channel.namespace, identity.role, identity.registration.user());
        let (chan_info, ttl_seconds) = if !asked.token.is_empty() {
            let claims = verify(broker, identity, &asked.channel, &asked.token)?;
            (claims.info, claims.ttl_seconds)
        } else if namespace.allows(ChannelAction::Subscribe, role, user, &asked.channel) {
            (None, None)
        } else {
            return Err(PERMISSION_DENIED);
        };
        let mut features = asked.features;
        if features.filter {
            return Err(NO_FILTERS);
        }
        let may = |action| namespace.allows_subscriber(action, role, user);
        let reads_history = !namespace.force_recovery
            && (features.recoverable || features.positioned && !namespace.force_positioning);
        let reads_presence = features.join_leave && !namespace.force_push_join_leave;
        if reads_history && !may(ChannelAction::History)
            || reads_presence && !may(ChannelAction::Presence)
        {
            return Err(PERMISSION_DENIED);
        }
        features.recoverable |= asked.since.is_some() && may(ChannelAction::History);
        let info = identity.client_info(chan_info);
        Ok(Self { channel, info, features, ttl_seconds, is_server_side: false })
    }

    /// Follows the channel, recovers what was missed, and enters the subscriber into the presence set.
    pub(super) async fn begin(
        self,
        realtime: &RealtimeState,
        outbox: &Arc<SendQueue>,
        since: Option<ClientPosition>,
    ) -> Result<(Subscribed, Subscription), Code> {
        let Self { channel, info, features, ttl_seconds, is_server_side } = self;
        let (NamespacedChannel { name, namespace }, hub) = (&channel, &realtime.hub);
        let is_recoverable =
            namespace.force_recovery || features.recoverable && namespace.has_history();
        let is_positioned =
            namespace.force_positioning || features.positioned && namespace.has_history();
        let has_deltas = features.delta && namespace.has_deltas();

        let since = since.filter(|_| is_recoverable);
        let begun =
            begin(hub, &name.0, &ResolvedChannel::publications(name), outbox, since).await?;
        let mut joins_and_leaves = None;
        if namespace.join_leave && (features.join_leave || namespace.force_push_join_leave) {
            let followed =
                hub.follow(&name.0, &ResolvedChannel::joins_and_leaves(name), outbox).await?;
            joins_and_leaves = Some(followed.membership);
        }
        let (chan_info, mut presence) = (info.chan_info.clone(), None);
        if namespace.presence || namespace.join_leave {
            presence = Some(realtime.broker.enter(&channel, info).await?);
        }

        let ends_at = ends_at(realtime, ttl_seconds);
        let extras = NamespaceSubscription {
            chan_info,
            ends_at,
            is_server_side,
            joins_and_leaves,
            has_deltas,
            base: None,
            _presence: presence,
        };
        let (place, subscription) = begun.live(Some(Box::new(extras)));
        let mut place = place.filter(|_| is_recoverable || is_positioned);
        if has_deltas && let Some(place) = &mut place {
            // In full: patches would be made for this client alone.
            place.publications.iter_mut().for_each(|it| *it = it.delta(None));
        }
        Ok((Subscribed { place, is_recoverable, has_deltas, ttl_seconds }, subscription))
    }
}

impl NamespaceSubscription {
    /// The next publication as this subscriber gets it.
    pub(super) fn encode(&mut self, line: Arc<EncodedPush>) -> Arc<EncodedPush> {
        if !self.has_deltas {
            return line;
        }
        let delta = line.delta(self.base.as_deref());
        self.base = Some(line);
        delta
    }
}

/// Verifies a subscription token, which has to be for this user and this channel.
pub(super) fn verify(
    broker: &Broker,
    identity: &ConnectionIdentity,
    channel: &str,
    token: &str,
) -> Result<RealtimeClaims, Code> {
    match broker.verify(token, Some(channel)) {
        Ok(claims) if claims.user == identity.registration.user() => Ok(claims),
        Ok(_) | Err(TokenError::Invalid) => Err(PERMISSION_DENIED),
        Err(TokenError::Expired) => Err(TOKEN_EXPIRED),
    }
}
