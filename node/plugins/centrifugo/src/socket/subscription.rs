//! Subscription of one connection to a channel, with recovery of missed items.

use std::sync::Arc;
use std::time::Duration;

use base::realtime::api::{ChannelPublication, ClientInfo};
use entity::Offset;
use entity::route::Access;
use futures::FutureExt;
use futures::future::BoxFuture;
use gateway::admission::{AdmissionRequest, Credentials, LimitTarget, Pass};
use gateway::limiter::LimitScope;
use gateway::middleware::RequestArrival;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::actor_session::ActorSession;
use super::command::{ChannelCommand, SubscribeCommand, SubscribeFeatures};
use super::identity::{ConnectionIdentity, ends_at};
use super::reply::{ClientReply, SubscribeReply, refused};
use super::session::{CompletedRequest, RealtimeSession, SessionSubscribeResult};
use super::transport::{PATH, RPCS_MAX, SUBSCRIPTIONS_MAX};
use crate::channels::hub::{
    ALREADY_SUBSCRIBED, INSUFFICIENT_STATE, LIMIT_EXCEEDED, NO_FILTERS, NOT_AVAILABLE,
    PERMISSION_DENIED, ProtocolErrorCode, TOKEN_EXPIRED, TOO_MANY_REQUESTS, UNKNOWN_CHANNEL,
    UNRECOVERABLE, UNSUBSCRIBED,
};
use crate::channels::{
    CHANNEL_BYTES_MAX, ChannelHistoryPage, ChannelHistoryQuery, ChannelHub, ChannelPush,
    ChannelSubscription, ClientPosition, ClientPublication, EncodedPush, ResolvedChannel,
    SendQueue, SubscribeError, TopicMembership,
};
use crate::namespaces::{
    ChannelAction, NamespaceBroker, NamespacedChannel, PresenceGuard, RealtimeClaims,
    RealtimeTokenError, json_line,
};
use crate::plugin::{RealtimeState, SessionLimits};

/// A channel as one connection follows it.
#[derive(Debug)]
pub(super) enum ClientSubscription {
    /// The subscription is being set up: pushes are held back until the client has its reply.
    Joining {
        /// Distinguishes this subscription from others to the same channel.
        number: u64,
        held: BufferedPushes,
        /// Closed when the client unsubscribes.
        _wanted: oneshot::Sender<()>,
    },
    /// The client has all items up to here, if it is a channel that has items.
    Live {
        position: Offset,
        membership: TopicMembership,
        extras: Option<Box<NamespaceSubscription>>,
    },
    /// An actor has admitted the client.
    Session(Box<ActorSession>),
}

/// Pushes that are held back.
#[derive(Debug, Default)]
pub(super) struct BufferedPushes {
    pub(super) pushes: Vec<ChannelPush>,
    bytes: usize,
}

/// Initial state of a new subscription, which is reported to the client.
#[derive(Debug)]
pub(super) struct SubscriptionStart {
    pub(super) membership: TopicMembership,
    /// None: the channel has no items, and only publishes its current state.
    pub(super) place: Option<SubscriptionCursor>,
}

/// A client's position in a stream.
#[derive(Debug)]
pub(super) struct SubscriptionCursor {
    pub(super) epoch: String,
    /// Items after this position are still to be sent.
    pub(super) position: Offset,
    /// The client's position before `publications`. It stores this at once: with a later one it
    /// would lose them if the connection ended meanwhile.
    pub(super) begins: Offset,
    pub(super) was_recovering: bool,
    /// Whether all missed publications were recovered.
    pub(super) is_recovered: bool,
    /// The publications that the client missed.
    pub(super) publications: Vec<ClientPublication>,
}

/// Action that the session takes for a push.
#[derive(Debug)]
pub(super) enum PushAction {
    /// Drop or hold the push: the client already has it, or must not get it yet.
    Nothing,
    /// Send this line.
    Line(Arc<EncodedPush>),
    /// The subscription ends. The code says whether the client should resubscribe.
    End { channel: Arc<str>, why: ProtocolErrorCode },
}

impl BufferedPushes {
    /// Buffers a push if there is room. After an overflow the client has to resubscribe once it has its reply.
    fn push(&mut self, push: ChannelPush, room: &mut usize) {
        let bytes = push.bytes();
        if bytes <= *room {
            self.bytes += bytes;
            *room -= bytes;
            self.pushes.push(push);
        } else {
            let channel = Arc::clone(push.channel());
            *room += std::mem::take(&mut self.bytes);
            self.pushes = vec![ChannelPush::Lost { channel }];
        }
    }
}

impl ClientSubscription {
    /// The namespace state of a live subscription in a namespace.
    pub(super) fn extras(&self) -> Option<&NamespaceSubscription> {
        match self {
            Self::Joining { .. } | Self::Session(_) => None,
            Self::Live { extras, .. } => extras.as_deref(),
        }
    }

    /// Size of the buffered pushes, in bytes.
    pub(super) fn held_bytes(&self) -> usize {
        match self {
            Self::Joining { held, .. } => held.bytes,
            Self::Live { .. } | Self::Session(_) => 0,
        }
    }

    /// Handles a push. One that has to be held back is deducted from the budget `room`.
    pub(super) fn pushed(&mut self, push: ChannelPush, room: &mut usize) -> PushAction {
        let end =
            |push: &ChannelPush, why| PushAction::End { channel: Arc::clone(push.channel()), why };
        match self {
            Self::Joining { held, .. } => {
                held.push(push, room);
                PushAction::Nothing
            }
            Self::Session(session) => session.pushed(&push),
            Self::Live { position, membership, extras } => match push {
                ChannelPush::Unsubscribed { .. } => end(&push, UNSUBSCRIBED),
                ChannelPush::Presence(line)
                    if extras.as_ref().is_some_and(|it| it.joins_and_leaves.is_some()) =>
                {
                    PushAction::Line(line)
                }
                ChannelPush::Denied { .. } if membership.is_removed() => end(&push, UNSUBSCRIBED),
                // The push was meant for an earlier subscription to the channel.
                ChannelPush::Denied { .. }
                | ChannelPush::Presence(_)
                | ChannelPush::Boundary(_) => PushAction::Nothing,
                ChannelPush::Lost { .. } => end(&push, INSUFFICIENT_STATE),
                ChannelPush::Item(line) if line.offset == Offset::NONE => PushAction::Line(line),
                ChannelPush::Item(line) if line.offset <= *position => PushAction::Nothing,
                ChannelPush::Item(ref line) if line.offset.0 > position.0 + 1 => {
                    end(&push, INSUFFICIENT_STATE)
                }
                ChannelPush::Item(line) => {
                    *position = line.offset;
                    PushAction::Line(match extras {
                        Some(extras) => extras.encode(line),
                        None => line,
                    })
                }
                ChannelPush::State(line) => PushAction::Line(line),
            },
        }
    }
}

/// Subscribes to a channel, and reads the items that the client has missed.
pub(super) async fn begin(
    hub: &ChannelHub,
    channel: &str,
    found: &ResolvedChannel,
    outbox: &Arc<SendQueue>,
    since: Option<ClientPosition>,
) -> Result<SubscriptionStart, ProtocolErrorCode> {
    // Subscribe first, so that no item is missed while the history is read.
    let ChannelSubscription { membership, position } = hub.follow(channel, found, outbox).await?;
    let Some(position) = position else { return Ok(SubscriptionStart { membership, place: None }) };
    if probe::buggify!(PastLate) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let (epoch, was_recovering) = (hub.epoch(), since.is_some());
    let is_needed = since.as_ref().is_some_and(|it| it.is_needed);
    let (is_recovered, publications) = (false, Vec::new());
    let begins = position;
    let mut place =
        SubscriptionCursor { epoch, position, begins, was_recovering, is_recovered, publications };
    let SessionLimits { recovered_max, .. } = *hub.knobs();
    if let Some(since) = since.filter(|it| it.is_of(&place.epoch)) {
        let is_skipped = probe::mutant!(RecoverySkipped);
        let seen = if is_skipped { position } else { since.offset };
        let from = Offset(seen.0.saturating_add(1));
        match hub.past(found, from, recovered_max + 1).await {
            // An oversized history counts as a gap, like one with too many items.
            Err(SubscribeError::TooLarge) => {}
            past => place.recover(seen, past?, recovered_max),
        }
        if probe::mutant!(RecoveryDoubled) {
            place.position = position;
        }
    }
    if is_needed && !place.is_recovered {
        return Err(UNRECOVERABLE);
    }
    probe::sometimes!(SocketRecovered, place.is_recovered);
    probe::sometimes!(SocketGapReported, place.was_recovering && !place.is_recovered);
    Ok(SubscriptionStart { membership, place: Some(place) })
}

impl SubscriptionStart {
    /// The position to report to the client, and its subscription.
    pub(super) fn live(
        self,
        extras: Option<Box<NamespaceSubscription>>,
    ) -> (Option<SubscriptionCursor>, ClientSubscription) {
        let Self { membership, place } = self;
        let position = place.as_ref().map_or(Offset(0), |it| it.position);
        (place, ClientSubscription::Live { position, membership, extras })
    }
}

impl SubscriptionCursor {
    fn recover(&mut self, seen: Offset, past: ChannelHistoryPage, limit: usize) {
        let ChannelHistoryPage { last, publications } = past;
        let is_next = publications.first().is_none_or(|it| it.offset.0 == seen.0 + 1);
        let is_known = seen <= last && is_next && (publications.is_empty() == (seen == last));
        if !is_known || publications.len() > limit {
            return;
        }
        let end = publications.last().map_or(seen, |it| it.offset);
        // This node may be behind the one that the client comes from.
        (self.position, self.publications) = (end.max(self.position), publications);
        (self.begins, self.is_recovered) = (seen, true);
    }
}

/// A subscription that a client may have.
pub(super) struct SubscriptionGrant {
    channel: NamespacedChannel,
    info: ClientInfo,
    /// The requested features, in addition to those that the namespace forces.
    features: SubscribeFeatures,
    ttl_seconds: Option<u32>,
    is_server_side: bool,
}

/// The extra state of a subscription to a channel in a namespace.
#[derive(Debug)]
pub(super) struct NamespaceSubscription {
    pub(super) chan_info: Option<String>,
    /// When the subscription ends unless its token is refreshed.
    pub(super) ends_at: Option<Instant>,
    /// Whether it came with the connection token. The client can renew it only by reconnecting.
    pub(super) is_server_side: bool,
    pub(super) joins_and_leaves: Option<TopicMembership>,
    has_deltas: bool,
    /// The last publication, which the next patch is against.
    base: Option<Arc<EncodedPush>>,
    _presence: Option<PresenceGuard>,
}

impl SubscriptionGrant {
    /// The grant for a channel that a connection token names.
    pub(super) fn server_side(channel: NamespacedChannel, info: ClientInfo) -> Self {
        Self {
            channel,
            info,
            features: SubscribeFeatures::default(),
            ttl_seconds: None,
            is_server_side: true,
        }
    }

    /// The grant for a client's `subscribe` command.
    pub(super) fn asked(
        broker: &NamespaceBroker,
        identity: &ConnectionIdentity,
        channel: NamespacedChannel,
        asked: &SubscribeCommand,
    ) -> Result<Self, ProtocolErrorCode> {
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
    ) -> Result<(SubscribeReply, ClientSubscription), ProtocolErrorCode> {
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
        Ok((SubscribeReply { place, is_recoverable, has_deltas, ttl_seconds }, subscription))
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
    broker: &NamespaceBroker,
    identity: &ConnectionIdentity,
    channel: &str,
    token: &str,
) -> Result<RealtimeClaims, ProtocolErrorCode> {
    match broker.verify(token, Some(channel)) {
        Ok(claims) if claims.user == identity.registration.user() => Ok(claims),
        Ok(_) | Err(RealtimeTokenError::Invalid) => Err(PERMISSION_DENIED),
        Err(RealtimeTokenError::Expired) => Err(TOKEN_EXPIRED),
    }
}

/// The route that rate limits attribute channel commands to.
const TARGET: LimitTarget<'_> = LimitTarget { method: "GET", path: PATH, handle: None };

/// A command that is answered later.
#[derive(Clone, Copy, Debug)]
pub(super) struct DeferredCommand {
    /// Id of the command, which its reply repeats.
    pub(super) id: u64,
    /// Size of the command.
    pub(super) bytes: usize,
}

impl RealtimeSession {
    /// Handles `subscribe`.
    pub(super) fn subscribe(
        &mut self,
        ticket: DeferredCommand,
        asked: SubscribeCommand,
    ) -> Result<(), ProtocolErrorCode> {
        if asked.channel.is_empty() || asked.channel.len() > CHANNEL_BYTES_MAX {
            return Err(UNKNOWN_CHANNEL);
        }
        if self.subscriptions.contains_key(&asked.channel) {
            return Err(ALREADY_SUBSCRIBED);
        }
        if self.subscriptions.len() >= SUBSCRIPTIONS_MAX {
            return Err(LIMIT_EXCEEDED);
        }
        self.check_room()?;
        let broker = &self.realtime.broker;
        let found = self.identity.as_ref().zip(broker.find(&asked.channel));
        let grant = found
            .map(|(identity, it)| SubscriptionGrant::asked(broker, identity, it, &asked))
            .transpose()?;

        self.joins += 1;
        let (SubscribeCommand { channel, since, .. }, number) = (asked, self.joins);
        let (held, (wanted, left)) = (BufferedPushes::default(), oneshot::channel());
        let joining = ClientSubscription::Joining { number, held, _wanted: wanted };
        self.subscriptions.insert(channel.clone(), joining);
        let joined = SessionSubscribeResult { channel: channel.clone(), number, begun: None };
        let outbox = Arc::clone(&self.outbox);
        self.work(ticket, Some(joined), move |realtime, pass| async move {
            let (result, subscription) = if let Some(grant) = grant {
                Box::pin(grant.begin(&realtime, &outbox, since)).await?
            } else {
                let found = realtime.hub.find(&channel, &pass).await?;
                if let Some(actor) = found.session_actor() {
                    let (client, channel) =
                        ((ticket.id, pass.caller(), left), (&*channel, found, actor));
                    return Box::pin(ActorSession::begin(&realtime, client, channel, &outbox))
                        .await;
                }
                let (place, live) =
                    begin(&realtime.hub, &channel, &found, &outbox, since).await?.live(None);
                (
                    SubscribeReply {
                        is_recoverable: place.is_some(),
                        place,
                        ..SubscribeReply::default()
                    },
                    live,
                )
            };
            Ok((
                ClientReply::Subscribed { id: ticket.id, result: Box::new(result) },
                Some(subscription),
            ))
        });
        Ok(())
    }

    /// Replaces the token of a subscription.
    pub(super) fn refresh_subscription(
        &mut self,
        id: u64,
        channel: &str,
        token: &str,
    ) -> Result<ClientReply, ProtocolErrorCode> {
        let identity = self.identity.as_ref().ok_or(NOT_AVAILABLE)?;
        let Some(ClientSubscription::Live { extras: Some(extras), .. }) =
            self.subscriptions.get_mut(channel)
        else {
            return Err(PERMISSION_DENIED);
        };
        let ttl_seconds = verify(&self.realtime.broker, identity, channel, token)?.ttl_seconds;
        extras.ends_at = ends_at(&self.realtime, ttl_seconds);
        self.plan_expiry();
        Ok(ClientReply::SubscriptionRefreshed { id, ttl_seconds })
    }

    /// Begins to serve another command about a channel.
    pub(super) fn ask(
        &mut self,
        ticket: DeferredCommand,
        name: String,
        what: ChannelCommand,
    ) -> Result<(), ProtocolErrorCode> {
        self.check_room()?;
        match what {
            ChannelCommand::History(wanted) => self.history(ticket, name, wanted),
            ChannelCommand::Publish(data) => self
                .send_to_actor(ticket, &name, &data)
                .unwrap_or_else(|| self.publish(ticket, &name, &data)),
            ChannelCommand::Presence | ChannelCommand::PresenceStats => {
                let channel =
                    self.permitted(&name, ChannelAction::Presence)?.ok_or(NOT_AVAILABLE)?;
                let (id, arrival) = (ticket.id, RequestArrival::untraced(&self.realtime.gateway));
                self.work(ticket, None, move |realtime, _| async move {
                    let reply = if what == ChannelCommand::Presence {
                        ClientReply::Presence {
                            id,
                            clients: realtime.broker.presence(&channel, arrival).await?,
                        }
                    } else {
                        ClientReply::PresenceStats {
                            id,
                            stats: realtime.broker.presence_stats(&channel, arrival).await?,
                        }
                    };
                    Ok((reply, None))
                });
                Ok(())
            }
        }
    }

    fn history(
        &mut self,
        ticket: DeferredCommand,
        name: String,
        wanted: ChannelHistoryQuery,
    ) -> Result<(), ProtocolErrorCode> {
        let in_namespace = self.permitted(&name, ChannelAction::History)?;
        self.work(ticket, None, move |realtime, pass| async move {
            let found = match in_namespace {
                Some(channel) => channel.history()?,
                None => realtime.hub.find(&name, &pass).await?,
            };
            Ok((
                ClientReply::History {
                    id: ticket.id,
                    page: wanted.read(&realtime.hub, &found).await?,
                },
                None,
            ))
        });
        Ok(())
    }

    fn publish(
        &mut self,
        ticket: DeferredCommand,
        name: &str,
        data: &[u8],
    ) -> Result<(), ProtocolErrorCode> {
        let channel = self.permitted(name, ChannelAction::Publish)?.ok_or(NOT_AVAILABLE)?;
        let identity = self.identity.as_mut().ok_or(NOT_AVAILABLE)?;
        let chan_info = self.subscriptions.get(name).and_then(|it| it.extras()?.chan_info.clone());
        let publisher = Some(identity.client_info(chan_info));
        let publication =
            ChannelPublication { data: json_line(data)?, tags: Vec::new(), publisher };

        let (turn, next) = oneshot::channel::<()>();
        let before = identity.publishing.replace(next);
        self.work_in_turn(ticket, (before, turn), move |realtime, _| async move {
            realtime
                .broker
                .publish(&channel, publication, None, RequestArrival::untraced(&realtime.gateway))
                .await?;
            Ok((ClientReply::Published { id: ticket.id }, None))
        });
        Ok(())
    }

    /// Runs a command once `before` is closed, and then closes `turn`. So publications keep their order, also if one
    /// between them is refused.
    pub(super) fn work_in_turn<W, F>(
        &mut self,
        ticket: DeferredCommand,
        (before, turn): (Option<oneshot::Receiver<()>>, oneshot::Sender<()>),
        work: W,
    ) where
        W: FnOnce(Arc<RealtimeState>, Arc<Pass>) -> F + Send + 'static,
        F: Future<Output = Result<(ClientReply, Option<ClientSubscription>), ProtocolErrorCode>>
            + Send
            + 'static,
    {
        let answering = self.answer(ticket, None, work);
        let in_turn = async move {
            if let Some(before) = before {
                before.await.unwrap_or_default();
            }
            let _turn = turn;
            answering.await
        };
        self.running.push(in_turn.boxed());
    }

    /// The channel of a name, if the client may do this with it; none if it is in no namespace.
    fn permitted(
        &self,
        name: &str,
        action: ChannelAction,
    ) -> Result<Option<NamespacedChannel>, ProtocolErrorCode> {
        let Some((identity, channel)) = self.identity.as_ref().zip(self.realtime.broker.find(name))
        else {
            return Ok(None);
        };
        let (role, user) = (identity.role, identity.registration.user());
        let is_allowed = match self.subscriptions.get(name) {
            // The subscription was authorized before it began to join.
            Some(_) => channel.namespace.allows_subscriber(action, role, user),
            None => channel.namespace.allows(action, role, user, name),
        };
        if is_allowed { Ok(Some(channel)) } else { Err(PERMISSION_DENIED) }
    }

    fn check_room(&self) -> Result<(), ProtocolErrorCode> {
        if self.running.len() < RPCS_MAX { Ok(()) } else { Err(TOO_MANY_REQUESTS) }
    }

    fn work<W, F>(
        &mut self,
        ticket: DeferredCommand,
        joined: Option<SessionSubscribeResult>,
        work: W,
    ) where
        W: FnOnce(Arc<RealtimeState>, Arc<Pass>) -> F + Send + 'static,
        F: Future<Output = Result<(ClientReply, Option<ClientSubscription>), ProtocolErrorCode>>
            + Send
            + 'static,
    {
        let answering = self.answer(ticket, joined, work);
        self.running.push(answering);
    }

    /// Runs a command once the client is authenticated and its rate limits allow it.
    fn answer<W, F>(
        &mut self,
        ticket: DeferredCommand,
        joined: Option<SessionSubscribeResult>,
        work: W,
    ) -> BoxFuture<'static, CompletedRequest>
    where
        W: FnOnce(Arc<RealtimeState>, Arc<Pass>) -> F + Send + 'static,
        F: Future<Output = Result<(ClientReply, Option<ClientSubscription>), ProtocolErrorCode>>
            + Send
            + 'static,
    {
        let DeferredCommand { id, bytes } = ticket;
        let verified = self.client.as_mut().expect("it is connected").verified(&self.realtime);
        let (realtime, visitor) = (Arc::clone(&self.realtime), self.visitor.clone());
        self.running_bytes += bytes;
        Box::pin(async move {
            let caller = match verified.await {
                Ok(caller) => caller,
                Err(why) => {
                    return CompletedRequest { bytes, reply: Err(why.into()), joined: None };
                }
            };
            let (arrival, visitor) = (RequestArrival::untraced(&realtime.gateway), &visitor);
            let entry = AdmissionRequest {
                arrival,
                visitor,
                target: TARGET,
                access: Access::Anyone,
                scope: LimitScope::All,
            };
            let done = match realtime.gateway.enter(entry, Credentials::Authenticated(caller)).await
            {
                Ok(pass) => {
                    // Limits on parallel requests count it until its work is done.
                    let pass = Arc::new(pass);
                    work(Arc::clone(&realtime), Arc::clone(&pass)).await
                }
                Err(problem) if problem.class.status == 401 => Err(PERMISSION_DENIED),
                Err(_limit) => Err(TOO_MANY_REQUESTS),
            };
            let (reply, begun) = done.unwrap_or_else(|code| (refused(id, code), None));
            CompletedRequest {
                bytes,
                reply: Ok(reply),
                joined: joined.map(|it| SessionSubscribeResult { begun, ..it }),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(offset: u64) -> ChannelPush {
        let data = serde_json::value::to_raw_value("0123456789").expect("it is JSON");
        let publication = ClientPublication::new(Offset(offset), data);
        ChannelPush::Item(publication.line(&"feed:1".into()).into())
    }

    /// The buffered pushes: the offset of each item, or `None` where the client has to start over.
    fn held(subscription: &ClientSubscription) -> Vec<Option<u64>> {
        let ClientSubscription::Joining { held, .. } = subscription else { return Vec::new() };
        let offset = |push: &ChannelPush| match push {
            ChannelPush::Item(line) => Some(line.offset.0),
            ChannelPush::State(_)
            | ChannelPush::Lost { .. }
            | ChannelPush::Denied { .. }
            | ChannelPush::Presence(_)
            | ChannelPush::Boundary(_)
            | ChannelPush::Unsubscribed { .. } => None,
        };
        held.pushes.iter().map(offset).collect()
    }

    fn joining() -> ClientSubscription {
        ClientSubscription::Joining {
            number: 1,
            held: BufferedPushes::default(),
            _wanted: oneshot::channel().0,
        }
    }

    #[test]
    fn what_comes_while_a_subscription_begins_is_held_back_and_takes_of_the_room() {
        let bytes = item(1).bytes();
        let (mut subscription, mut room) = (joining(), 3 * bytes);
        for offset in 1..=3 {
            assert!(matches!(subscription.pushed(item(offset), &mut room), PushAction::Nothing));
        }
        assert_eq!(held(&subscription), [Some(1), Some(2), Some(3)]);
        assert_eq!((subscription.held_bytes(), room), (3 * bytes, 0));
    }

    #[test]
    fn what_has_no_room_makes_the_client_begin_again_and_gives_the_room_to_others() {
        let bytes = item(1).bytes();
        let (mut subscription, mut other, mut room) = (joining(), joining(), 2 * bytes);
        for offset in 1..=3 {
            subscription.pushed(item(offset), &mut room);
        }
        assert_eq!((held(&subscription), subscription.held_bytes()), (vec![None], 0));
        assert_eq!(room, 2 * bytes);
        for offset in 1..=2 {
            other.pushed(item(offset), &mut room);
        }
        // The other subscription has used up the budget, and keeps its pushes.
        subscription.pushed(item(4), &mut room);
        assert_eq!((held(&other), held(&subscription)), (vec![Some(1), Some(2)], vec![None]));
        assert_eq!((other.held_bytes(), room), (2 * bytes, 0));
    }
}
