//! Identity of a connection: `connect` and `refresh`, with the token of an account or of the operator's back end.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::SHORT_TTL_MAX;
use base::realtime::api::ClientInfo;
use entity::{Caller, Id};
use futures::future::try_join_all;
use gateway::keys::key_id;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::client::{SocketAuthError, SocketClient};
use super::disconnect::{
    BAD_REQUEST, CHANNEL_LIMIT, DisconnectCode, EXPIRED, INVALID_TOKEN, NOT_NOW, OTHER_CHANNELS,
};
use super::encoding::ReplyFrame;
use super::reply::{ClientReply, ConnectReply, refused};
use super::session::RealtimeSession;
use super::subscription::SubscriptionGrant;
use super::transport::SUBSCRIPTIONS_MAX;
use crate::channels::ClientPosition;
use crate::channels::hub::{SUBSCRIPTION_EXPIRED, TOKEN_EXPIRED, UNKNOWN_CHANNEL};
use crate::namespaces::{ClientRole, ConnectionRegistration, RealtimeClaims, RealtimeTokenError};
use crate::plugin::RealtimeState;

/// Time before a token's expiry at which the client is asked to refresh it.
const REFRESH_LEAD: Duration = Duration::from_secs(30);

/// A connection, as channels in namespaces and the server API know it.
pub(super) struct ConnectionIdentity {
    pub(super) registration: ConnectionRegistration,
    pub(super) role: ClientRole,
    info: Option<String>,
    /// When the connection ends unless its token is refreshed.
    ends_at: Option<Instant>,
    /// The earliest token expiry of the connection and its subscriptions.
    pub(super) due_at: Option<Instant>,
    /// Closed when its latest `publish` is done.
    pub(super) publishing: Option<oneshot::Receiver<()>>,
}

impl ConnectionIdentity {
    /// The connection as other subscribers see it.
    pub(super) fn client_info(&self, chan_info: Option<String>) -> ClientInfo {
        let (client, user) = (self.registration.client(), self.registration.user().to_owned());
        ClientInfo { client, user, conn_info: self.info.clone(), chan_info }
    }
}

/// When the permissions of a token expire, unless it is refreshed.
pub(super) fn ends_at(realtime: &RealtimeState, ttl_seconds: Option<u32>) -> Option<Instant> {
    ttl_seconds.map(|it| Instant::now() + Duration::from_secs(it.into()) + realtime.broker.grace())
}

/// Seconds until a client should send `refresh`, if its token expires soon. The tokens of users have no grace period.
async fn refresh_in(realtime: &RealtimeState, token: &str) -> Option<u32> {
    let gateway = &realtime.gateway;
    let left = gateway.authenticator.expiry(token).await?.since(gateway.client.now());
    let seconds = left.saturating_sub(REFRESH_LEAD).max(left / 2).as_secs().max(1);
    // The clock of the node that issued the longest token may be ahead.
    u32::try_from(seconds).ok().filter(|_| left <= SHORT_TTL_MAX + REFRESH_LEAD)
}

impl RealtimeSession {
    /// Handles `connect`: the client's token, and its positions in the channels that the token names.
    pub(super) async fn connect(
        &mut self,
        id: u64,
        token: String,
        positions: BTreeMap<String, ClientPosition>,
    ) -> Result<ClientReply, DisconnectCode> {
        if self.client.is_some() {
            return Err(BAD_REQUEST);
        }
        match self.realtime.broker.verify(&token, None) {
            Ok(claims) => {
                self.visitor.identify(&token);
                return self.connect_external(id, claims, positions).await;
            }
            Err(RealtimeTokenError::Expired) => return Ok(refused(id, TOKEN_EXPIRED)),
            // The token may have been issued by roost itself.
            Err(RealtimeTokenError::Invalid) => {}
        }
        let cookie = self.cookie.take().filter(|_| token.is_empty());
        // A page cannot read its cookie, so it has no token to refresh with.
        let can_refresh = cookie.is_none();
        let token = Arc::<str>::from(cookie.unwrap_or(token));
        let mut client = SocketClient::new(&self.realtime, Arc::clone(&token));
        let (role, user) = match client.verified(&self.realtime).await {
            Ok(Caller::Account(account)) => (ClientRole::Account, account.to_string()),
            Ok(Caller::Operator) => (ClientRole::Operator, String::new()),
            Ok(Caller::Anyone | Caller::Entity(_) | Caller::Itself) => {
                (ClientRole::Guest, String::new())
            }
            Err(SocketAuthError::Expired) => return Ok(refused(id, TOKEN_EXPIRED)),
            Err(why) => return Err(why.into()),
        };
        self.watch(&token);
        let ttl_seconds = refresh_in(&self.realtime, &token).await.filter(|_| can_refresh);
        let result = ConnectReply { ttl_seconds, ..self.admit(client) };
        if self.realtime.broker.is_used() {
            self.identity = Some(Box::new(self.register(role, user, result.client)));
        }
        Ok(ClientReply::Connected { id, result: Box::new(result) })
    }

    /// Connects a user of the operator's back end. To routes and to channels of services it has no account.
    async fn connect_external(
        &mut self,
        id: u64,
        claims: RealtimeClaims,
        mut positions: BTreeMap<String, ClientPosition>,
    ) -> Result<ClientReply, DisconnectCode> {
        let RealtimeClaims { user, info, ttl_seconds, subscriptions } = claims;
        if subscriptions.len() > SUBSCRIPTIONS_MAX {
            return Err(CHANNEL_LIMIT);
        }
        let realtime = Arc::clone(&self.realtime);
        let channels = subscriptions.keys().map(|it| realtime.broker.find(it));
        let Some(channels) = channels.collect::<Option<Vec<_>>>() else {
            return Ok(refused(id, UNKNOWN_CHANNEL));
        };

        let mut result =
            ConnectReply { ttl_seconds, ..self.admit(SocketClient::new(&realtime, Arc::from(""))) };
        let ends_at = ends_at(&realtime, ttl_seconds);
        let identity = ConnectionIdentity {
            info,
            ends_at,
            due_at: ends_at,
            ..self.register(ClientRole::External, user, result.client)
        };
        let mut beginning = Vec::new();
        for (channel, (name, info)) in channels.into_iter().zip(&subscriptions) {
            let grant = SubscriptionGrant::server_side(channel, identity.client_info(info.clone()));
            beginning.push(grant.begin(&realtime, &self.outbox, positions.remove(name)));
        }
        let begun = try_join_all(beginning).await.map_err(|_code| NOT_NOW)?;
        for (name, (subscribed, subscription)) in subscriptions.into_keys().zip(begun) {
            result.subscriptions.insert(name.clone(), subscribed);
            self.subscriptions.insert(name, subscription);
        }
        self.identity = Some(Box::new(identity));
        Ok(ClientReply::Connected { id, result: Box::new(result) })
    }

    fn admit(&mut self, client: SocketClient) -> ConnectReply {
        self.client = Some(client);
        self.heartbeat.connected();
        let router = self.realtime.gateway.client.router();
        let node = router.metadata().nodes.get(&router.peers().me()).map(|it| it.name.clone());
        ConnectReply {
            client: self.realtime.gateway.driver.ports.id(),
            node: node.unwrap_or_default(),
            session: self.name.take(),
            ttl_seconds: None,
            subscriptions: BTreeMap::new(),
        }
    }

    fn register(&self, role: ClientRole, user: String, client: Id) -> ConnectionIdentity {
        let registration = self.realtime.broker.connections.register(user, client, &self.outbox);
        ConnectionIdentity {
            registration,
            role,
            info: None,
            ends_at: None,
            due_at: None,
            publishing: None,
        }
    }

    /// Handles `refresh`: replaces the token with another one of the same user.
    pub(super) async fn refresh(
        &mut self,
        id: u64,
        token: String,
    ) -> Result<ClientReply, DisconnectCode> {
        if let Some(identity) = self.identity.as_mut().filter(|it| it.role == ClientRole::External)
        {
            let RealtimeClaims { ttl_seconds, subscriptions, .. } =
                match self.realtime.broker.verify(&token, None) {
                    Ok(claims) if claims.user == identity.registration.user() => claims,
                    Ok(_) | Err(RealtimeTokenError::Invalid) => return Err(INVALID_TOKEN),
                    Err(RealtimeTokenError::Expired) => return Err(EXPIRED),
                };
            let has_new = subscriptions.keys().any(|it| !self.subscriptions.contains_key(it));
            let has_lost = self.subscriptions.iter().any(|(name, it)| {
                it.extras().is_some_and(|it| it.is_server_side) && !subscriptions.contains_key(name)
            });
            if has_new || has_lost {
                return Err(OTHER_CHANNELS);
            }
            identity.ends_at = ends_at(&self.realtime, ttl_seconds);
            self.plan_expiry();
            return Ok(ClientReply::Refreshed { id, ttl_seconds });
        }
        let before = self.client.as_mut().ok_or(BAD_REQUEST)?;
        // Subscriptions made with a key end with that key.
        if key_id(&before.token) != key_id(&token) {
            return Err(INVALID_TOKEN);
        }
        let before = before.verified(&self.realtime).await?;
        let token = Arc::<str>::from(token);
        let mut client = SocketClient::new(&self.realtime, Arc::clone(&token));
        if client.verified(&self.realtime).await? != before {
            return Err(INVALID_TOKEN);
        }
        self.client = Some(client);
        self.watch(&token);
        Ok(ClientReply::Refreshed { id, ttl_seconds: refresh_in(&self.realtime, &token).await })
    }

    fn watch(&mut self, token: &Arc<str>) {
        self.visitor.identify(token);
        if !token.is_empty() {
            self.watching = Some(self.realtime.watchlist.watch(token, &self.outbox));
        }
    }

    /// Notes when the next token runs out.
    pub(super) fn plan_expiry(&mut self) {
        if let Some(identity) = &mut self.identity {
            let ends = self.subscriptions.values().filter_map(|it| it.extras()?.ends_at);
            identity.due_at = ends.chain(identity.ends_at).min();
        }
    }

    /// Ends the subscriptions, or the connection, whose tokens were not refreshed in time.
    pub(super) fn expire(&mut self, replies: &mut ReplyFrame) -> Result<(), DisconnectCode> {
        let is_over = |end: Option<Instant>| end.is_some_and(|it| it <= Instant::now());
        if self.identity.as_ref().is_some_and(|it| is_over(it.ends_at)) {
            return Err(EXPIRED);
        }
        let expired = self
            .subscriptions
            .extract_if(.., |_, it| it.extras().is_some_and(|it| is_over(it.ends_at)));
        for (channel, _) in expired {
            replies.add(ClientReply::Removed { channel, why: SUBSCRIPTION_EXPIRED });
        }
        self.plan_expiry();
        Ok(())
    }
}
