//! Session: one connection, from its first frame to its last. Its commands are handled in `requests`.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use axum::http::{Method, Uri};
use bytes::Bytes;
use cluster::request::Trace;
use entity::{Caller, Problem};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use gateway::admission::{AdmissionRequest, Credentials};
use gateway::connections::Connection;
use gateway::endpoint::Endpoint;
use gateway::idempotency::{IdempotencyKey, checked_key, fingerprint};
use gateway::limiter::{LimitScope, RequestClient};
use gateway::middleware::{PanicMarker, RequestArrival, caught};
use gateway::peer::ForwardedClient;
use gateway::problem::{HTTP_ONLY, IDEMPOTENCY_KEY_INVALID, INTERNAL, OVERLOADED};
use runtime::traffic::OpenSocket;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use tokio::task::yield_now;
use tokio::time::{Instant, Sleep, sleep_until};

use super::client::{SocketAuthError, SocketClient, check_can_serve};
use super::command::{ClientCommand, KEY_FIELD, RpcData};
use super::disconnect::{BAD_REQUEST, DisconnectCode, NO_PONG, SHUTDOWN, SILENT, STALE};
use super::encoding::{FrameCommands, ReplyFrame};
use super::identity::ConnectionIdentity;
use super::poller::{EventPoller, EventSource};
use super::reply::{ClientReply, refused, replied};
use super::revocation::RevocationGuard;
use super::subscription::{ClientSubscription, DeferredCommand, PushAction};
use super::transport::{
    CONNECT_MAX, FRAME_BYTES, FrameSendResult, PING_PERIOD, PONG_MAX, RPC_BYTES, RPCS_MAX,
    SessionTransport,
};
use crate::channels::hub::{INSUFFICIENT_STATE, METHOD_NOT_FOUND};
use crate::channels::{ChannelPush, OutboxClosed, SendQueue};
use crate::plugin::RealtimeState;

/// Interval between two sockets that a stopping node disconnects.
const TURN: Duration = Duration::from_micros(250);

/// More sockets share turns: all have gone after three seconds, before the server closes what is left.
const TURNS_MAX: u64 = 12_000;

/// The supervisor's name for the tasks of sessions.
pub(super) const TASKS: &str = "sessions";

/// The state of one client connection.
pub(super) struct RealtimeSession {
    pub(super) realtime: Arc<RealtimeState>,
    /// Held until the session is over.
    connection: Arc<Connection>,
    _counted: OpenSocket,
    pub(super) trace: Trace,
    peer: ForwardedClient,
    pub(super) visitor: RequestClient,
    pub(super) cookie: Option<String>,
    /// The id under which the client sends commands, if those arrive on another connection.
    pub(super) name: Option<Box<str>>,
    /// The client, once it has identified itself.
    pub(super) client: Option<SocketClient>,
    /// The client's identity for channels in namespaces and the server API, where those are configured.
    pub(super) identity: Option<Box<ConnectionIdentity>>,
    /// Requests in flight.
    pub(super) running: FuturesUnordered<BoxFuture<'static, CompletedRequest>>,
    pub(super) running_bytes: usize,
    pub(super) outbox: Arc<SendQueue>,
    pub(super) subscriptions: BTreeMap<String, ClientSubscription>,
    /// Bytes that may still be held back while subscriptions begin.
    room: usize,
    /// Sequence number of the latest join, from 1.
    pub(super) joins: u64,
    /// Ends the connection when its token is not valid any more.
    pub(super) watching: Option<RevocationGuard>,
    /// When the client is disconnected because the node stops or is drained.
    ends_at: Option<Instant>,
    pub(super) heartbeat: HeartbeatTimer,
}

/// A request that is served.
pub(super) struct CompletedRequest {
    /// Size of the request.
    pub(super) bytes: usize,
    pub(super) reply: Result<ClientReply, DisconnectCode>,
    /// The channel that is followed from now on, or is not.
    pub(super) joined: Option<SessionSubscribeResult>,
}

/// Outcome of subscribing to a channel.
pub(super) struct SessionSubscribeResult {
    pub(super) channel: String,
    pub(super) number: u64,
    pub(super) begun: Option<ClientSubscription>,
}

enum SessionEvent {
    Received(Result<Option<Bytes>, DisconnectCode>),
    Replied(CompletedRequest),
    Pushed(Result<Vec<ChannelPush>, OutboxClosed>),
    Due,
    Ending,
}

/// The futures that outlive a session's events, so that a push registers neither of them again.
struct SessionWaits<'a, F> {
    poller: EventPoller,
    timer: Pin<&'a mut Sleep>,
    shutdown: Pin<&'a mut F>,
}

impl RealtimeSession {
    /// A new connection. The token in the cookie of a browser counts if the client sends none.
    pub(super) fn new(
        realtime: Arc<RealtimeState>,
        connection: Arc<Connection>,
        trace: Trace,
        peer: ForwardedClient,
        cookie: Option<String>,
    ) -> Self {
        let room = realtime.hub.knobs().outbox_bytes_max;
        let outbox = Arc::new(SendQueue::new(room));
        Self {
            _counted: realtime.gateway.client.node().counters().opened(),
            realtime,
            connection,
            trace,
            visitor: RequestClient::of_peer(&peer),
            peer,
            cookie,
            name: None,
            client: None,
            identity: None,
            running: FuturesUnordered::new(),
            running_bytes: 0,
            outbox,
            subscriptions: BTreeMap::new(),
            room,
            joins: 0,
            watching: None,
            ends_at: None,
            heartbeat: HeartbeatTimer::new(),
        }
    }

    /// Starts its task. A panic closes the connection without a close frame: the client reconnects, and recovers its
    /// channels.
    pub(super) fn start(mut self, wire: SessionTransport) {
        let client = self.realtime.gateway.client.clone();
        // An async function that took the session by value would have room for it twice.
        client.supervisor().spawn(TASKS, async move { self.serve(wire).await });
    }

    /// Serves until either side closes. As on any broken connection, unanswered requests may or may not have taken effect.
    async fn serve(&mut self, mut wire: SessionTransport) {
        self.name = wire.name().map(Box::from);
        let Err(disconnect) = self.talk(&mut wire).await else { return wire.leave().await };
        let (DisconnectCode { code, reason }, client) = (&disconnect, self.peer.address);
        tracing::debug!(trace = %self.trace, %client, code, %reason, "closing client connection");
        // Actors and other subscribers learn of the leave without waiting for the close handshake.
        self.subscriptions.clear();
        wire.end(disconnect, self.heartbeat.due_at()).await;
    }

    async fn talk(&mut self, wire: &mut SessionTransport) -> Result<(), DisconnectCode> {
        let connection = Arc::clone(&self.connection);
        let (timer, shutdown) = (pin!(sleep_until(self.due_at())), pin!(connection.ended()));
        let mut waits = SessionWaits { poller: EventPoller::new(), timer, shutdown };
        loop {
            // Requests in progress are answered before the session ends.
            let is_ending = self.ends_at.is_some_and(|it| it <= Instant::now());
            if is_ending && self.running.is_empty() {
                return Err(SHUTDOWN);
            }
            let has_room = self.running.len() < RPCS_MAX && self.running_bytes < RPC_BYTES;
            let is_listening = has_room && !is_ending;
            if !is_listening {
                // A pong may be waiting unread, so the heartbeat must not time out.
                self.heartbeat.heard();
            }
            let waited = self.ends_at.filter(|_| !is_ending);
            let due_at = waited.into_iter().fold(self.due_at(), Instant::min);
            if waits.timer.deadline() != due_at {
                waits.timer.as_mut().reset(due_at);
                waits.poller.unpark();
            }
            let event = self.next_event(wire, &mut waits, is_listening).await;
            let mut replies = wire.encoding().frame();
            match event {
                SessionEvent::Received(Ok(Some(frame))) => {
                    // Boxed: an idle connection needs no room for it.
                    Box::pin(self.heard(wire.encoding().commands(&frame), &mut replies)).await?;
                }
                SessionEvent::Received(Ok(None)) => return Ok(()),
                SessionEvent::Received(Err(broken)) => return Err(broken),
                SessionEvent::Replied(answered) => {
                    // Lets the replies of one record leave in one frame.
                    if !self.running.is_empty() {
                        yield_now().await;
                    }
                    self.gather(answered, &mut replies)?;
                }
                SessionEvent::Pushed(Ok(pushes)) => self.pushed(pushes, &mut replies)?,
                SessionEvent::Pushed(Err(end)) => return Err(self.ended(end)),
                SessionEvent::Due if due_at < self.heartbeat.due_at() => {
                    self.expire(&mut replies)?;
                }
                SessionEvent::Due => {
                    self.heartbeat.due()?;
                    check_can_serve(&self.realtime)?;
                    replies.add(ClientReply::Ping);
                    // Pings are spread over their interval, and so are the clients that a drain sends away.
                    if self.realtime.gateway.client.router().is_drained() {
                        self.ends_at = Some(Instant::now());
                    }
                }
                SessionEvent::Ending => self.ends_at = Some(Instant::now() + self.turn_to_end()),
            }
            if replies.len() > 0 && wire.send(replies).await? == FrameSendResult::ClientGone {
                return Ok(());
            }
        }
    }

    async fn next_event(
        &mut self,
        wire: &mut SessionTransport,
        waits: &mut SessionWaits<'_, impl Future<Output = ()>>,
        is_listening: bool,
    ) -> SessionEvent {
        let mut pushes = pin!(self.outbox.take());
        poll_fn(|cx| {
            waits.poller.poll(cx, |source, cx| match source {
                EventSource::Requests => (!self.running.is_empty()).then(|| {
                    let answered = self.running.poll_next_unpin(cx);
                    answered.map(|it| SessionEvent::Replied(it.expect("a request is in flight")))
                }),
                EventSource::Outbox => Some(pushes.poll_unpin(cx).map(SessionEvent::Pushed)),
                EventSource::Input => {
                    is_listening.then(|| wire.poll_receive(cx).map(SessionEvent::Received))
                }
                EventSource::Timer => Some(waits.timer.poll_unpin(cx).map(|()| SessionEvent::Due)),
                EventSource::Shutdown if self.ends_at.is_some() => None,
                EventSource::Shutdown => {
                    Some(waits.shutdown.poll_unpin(cx).map(|()| SessionEvent::Ending))
                }
            })
        })
        .await
    }

    /// Delay before the session closes on a node that stops, so that the other nodes do not get all clients at once.
    fn turn_to_end(&self) -> Duration {
        let sockets = self.realtime.gateway.client.node().counters().traffic().sockets;
        let turn = self.trace.id % u128::from(sockets.clamp(1, TURNS_MAX));
        TURN * u32::try_from(turn).expect("a remainder")
    }

    /// When it is time for a ping, or a token runs out.
    fn due_at(&self) -> Instant {
        let (ping_at, expiry) =
            (self.heartbeat.due_at(), self.identity.as_ref().and_then(|it| it.due_at));
        expiry.map_or(ping_at, |it| it.min(ping_at))
    }

    fn ended(&self, end: OutboxClosed) -> DisconnectCode {
        match self.identity.as_ref().and_then(|it| it.registration.closed()) {
            Some(close) => DisconnectCode { code: close.code, reason: close.reason.clone().into() },
            None => DisconnectCode::when(end),
        }
    }

    /// Collects a reply, and all others that are already complete.
    fn gather(
        &mut self,
        first: CompletedRequest,
        replies: &mut ReplyFrame,
    ) -> Result<(), DisconnectCode> {
        let mut next = Some(first);
        while let Some(CompletedRequest { bytes, reply, joined }) = next {
            self.running_bytes -= bytes;
            replies.add(reply?);
            if let Some(joined) = joined {
                self.joined(joined, replies)?;
            }
            let is_full = replies.len() >= FRAME_BYTES;
            next = if is_full { None } else { self.running.next().now_or_never().flatten() };
        }
        Ok(())
    }

    /// Completes a subscription, successful or not. The pushes that were held back follow the reply.
    fn joined(
        &mut self,
        joined: SessionSubscribeResult,
        replies: &mut ReplyFrame,
    ) -> Result<(), DisconnectCode> {
        let SessionSubscribeResult { channel, number, begun } = joined;
        // The client may have unsubscribed and resubscribed meanwhile.
        let current = self.subscriptions.get(&channel);
        if !matches!(current, Some(ClientSubscription::Joining { number: it, .. }) if *it == number)
        {
            return Ok(());
        }
        let Some(ClientSubscription::Joining { held, .. }) = self.leave(&channel) else {
            return Ok(());
        };
        let Some(live) = begun else { return Ok(()) };
        self.subscriptions.insert(channel, live);
        self.plan_expiry();
        self.pushed(held.pushes, replies)
    }

    /// Unsubscribes from a channel.
    pub(super) fn leave(&mut self, channel: &str) -> Option<ClientSubscription> {
        let left = self.subscriptions.remove(channel);
        self.room += left.as_ref().map_or(0, ClientSubscription::held_bytes);
        left
    }

    /// Appends the pushes that are to be sent.
    fn pushed(
        &mut self,
        pushes: Vec<ChannelPush>,
        replies: &mut ReplyFrame,
    ) -> Result<(), DisconnectCode> {
        let mut items = 0;
        replies.reserve(&pushes);
        for push in pushes {
            let is_item = matches!(push, ChannelPush::Item(_));
            let Some(subscription) = self.subscriptions.get_mut(&**push.channel()) else {
                continue;
            };
            match subscription.pushed(push, &mut self.room) {
                PushAction::Nothing => {}
                PushAction::Line(line) => {
                    items += u64::from(is_item);
                    replies.publish(&line);
                }
                PushAction::End { why: INSUFFICIENT_STATE, .. }
                    if subscription.extras().is_some_and(|it| it.is_server_side) =>
                {
                    return Err(SILENT);
                }
                PushAction::End { channel, why } => {
                    self.subscriptions.remove(&*channel);
                    replies.add(ClientReply::Removed { channel: channel.to_string(), why });
                }
            }
        }
        self.realtime.gateway.client.node().counters().delivered(items);
        Ok(())
    }
}

// Heartbeat of a connection: pings at a fixed interval, and how long the client may be silent after one.
//
// Clients rely on the interval: one that gets no ping for that long and some seconds reconnects, whatever else
// comes.

/// The timer that runs while a connection is silent.
#[derive(Clone, Copy, Debug)]
pub(super) enum HeartbeatTimer {
    /// The client has to send `connect`.
    Connecting { until: Instant },
    /// The client has answered.
    Alive {
        /// When the next ping is due.
        ping_at: Instant,
    },
    /// The client was pinged, and has sent nothing since.
    Pinged {
        /// The deadline for its next message.
        until: Instant,
        /// When the next ping is due.
        ping_at: Instant,
    },
}

impl HeartbeatTimer {
    pub(super) fn new() -> Self {
        Self::Connecting { until: Instant::now() + CONNECT_MAX }
    }

    /// Starts the pings, after the client's `connect`.
    pub(super) fn connected(&mut self) {
        *self = Self::Alive { ping_at: Instant::now() + PING_PERIOD };
    }

    /// Notes a message from the client, which also counts as a pong.
    pub(super) fn heard(&mut self) {
        if let Self::Pinged { ping_at, .. } = *self {
            *self = Self::Alive { ping_at };
        }
    }

    /// When [`HeartbeatTimer::due`] is to be called.
    pub(super) fn due_at(&self) -> Instant {
        match self {
            Self::Connecting { until } | Self::Pinged { until, .. } => *until,
            Self::Alive { ping_at } => *ping_at,
        }
    }

    /// Called when a ping is due. Fails if the connection has timed out.
    pub(super) fn due(&mut self) -> Result<(), DisconnectCode> {
        match self {
            Self::Connecting { .. } => Err(STALE),
            Self::Pinged { .. } => Err(NO_PONG),
            Self::Alive { .. } => {
                let now = Instant::now();
                *self = Self::Pinged { until: now + PONG_MAX, ping_at: now + PING_PERIOD };
                Ok(())
            }
        }
    }
}

impl RealtimeSession {
    /// Executes the commands of a frame, and appends the immediate replies.
    pub(super) async fn heard(
        &mut self,
        input: FrameCommands<'_>,
        replies: &mut ReplyFrame,
    ) -> Result<(), DisconnectCode> {
        check_can_serve(&self.realtime)?;
        self.heartbeat.heard();
        for read in input {
            let (command, bytes) = read.map_err(|problem| {
                tracing::debug!(trace = %self.trace, detail = problem.detail, "malformed command");
                BAD_REQUEST
            })?;
            let reply = match command {
                ClientCommand::Pong | ClientCommand::Send => None,
                ClientCommand::Connect { id, token, positions } => {
                    // Boxed, as is `refresh`: a frame of requests needs no room for them.
                    replies.add(Box::pin(self.connect(id, token, positions)).await?);
                    if self.client.is_none() {
                        // Later commands assume that the client is connected.
                        return Ok(());
                    }
                    None
                }
                _ if self.client.is_none() => return Err(BAD_REQUEST),
                ClientCommand::Refresh { id, token } => {
                    Some(Box::pin(self.refresh(id, token)).await?)
                }
                ClientCommand::Rpc { id, method, data } => self.rpc(id, &method, data, bytes)?,
                ClientCommand::Ping { id } => Some(ClientReply::Pong { id }),
                ClientCommand::Refused { id, why } => Some(refused(id, why)),
                ClientCommand::Subscribe { id, asked } => self
                    .subscribe(DeferredCommand { id, bytes }, asked)
                    .err()
                    .map(|why| refused(id, why)),
                ClientCommand::Unsubscribe { id, channel } => {
                    self.leave(&channel);
                    Some(ClientReply::Unsubscribed { id })
                }
                ClientCommand::RefreshSubscription { id, channel, token } => {
                    let refreshed = self.refresh_subscription(id, &channel, &token);
                    Some(refreshed.unwrap_or_else(|why| refused(id, why)))
                }
                ClientCommand::Channel { id, channel, what } => self
                    .ask(DeferredCommand { id, bytes }, channel, what)
                    .err()
                    .map(|why| refused(id, why)),
            };
            if let Some(reply) = reply {
                replies.add(reply);
            }
        }
        Ok(())
    }

    /// Begins to serve a request, if there is a route for it.
    fn rpc(
        &mut self,
        id: u64,
        method: &str,
        data: RpcData,
        bytes: usize,
    ) -> Result<Option<ClientReply>, DisconnectCode> {
        let realtime = Arc::clone(&self.realtime);
        let client = self.client.as_mut().ok_or(BAD_REQUEST)?;
        let verified = client.verified(&realtime);
        let Some(endpoint) = realtime.gateway.endpoint_named(method).cloned() else {
            return Ok(Some(refused(id, METHOD_NOT_FOUND)));
        };
        if self.running.len() >= RPCS_MAX {
            let detail = format!("A connection has at most {RPCS_MAX} requests at once.");
            return Ok(Some(replied(id, Err(OVERLOADED.because(detail)))));
        }
        let (arrival, visitor) =
            (RequestArrival::new(&realtime.gateway, None), self.visitor.clone());
        self.running.push(Box::pin(async move {
            let served = caught(async {
                match verified.await {
                    Ok(caller) => {
                        Ok(serve(&realtime, &endpoint, &arrival, &visitor, caller, data).await)
                    }
                    Err(SocketAuthError::Later(problem)) => Ok(Err(problem)),
                    Err(why) => Err(why.into()),
                }
            });
            let answer = match served.await {
                Ok(Ok(answer)) => answer,
                Ok(Err(disconnect)) => {
                    return CompletedRequest { bytes, reply: Err(disconnect), joined: None };
                }
                Err(PanicMarker) => {
                    tracing::error!(trace = %arrival.trace, "request handler panicked");
                    let detail = "Internal error: the request handler panicked. Report it.";
                    Err(INTERNAL.because(detail))
                }
            };
            let status = answer.as_ref().map_or_else(|it| it.class.status, |_| 200);
            realtime.gateway.metrics.answered(endpoint.route.name, status, arrival.at.elapsed());
            let (route, problem) = (endpoint.route.name, answer.as_ref().err());
            let outcome =
                gateway::middleware::RequestOutcome { method: "rpc", route, status, problem };
            arrival.end(&realtime.gateway, format_args!("rpc {route}"), outcome);
            CompletedRequest { bytes, reply: Ok(replied(id, answer)), joined: None }
        }));
        self.running_bytes += bytes;
        Ok(None)
    }
}

async fn serve(
    realtime: &RealtimeState,
    endpoint: &Endpoint,
    arrival: &RequestArrival,
    visitor: &RequestClient,
    caller: Caller,
    RpcData { fields: mut data, custom }: RpcData,
) -> Result<Box<RawValue>, Problem> {
    let access = endpoint.route.access;
    // Built for each call, so that the future does not keep it.
    let entry = |target| AdmissionRequest {
        arrival: *arrival,
        visitor,
        target,
        access,
        scope: LimitScope::All,
    };
    let gateway = &realtime.gateway;
    // Before the input is read: its errors would reveal routes that the caller must not know.
    let credentials = Credentials::Authenticated(caller);
    let (caller, _) = gateway.authorize(entry(endpoint.bare_target()), credentials).await?;
    let key = key(endpoint, &caller, &mut data)?;
    endpoint.keep_custom(&mut data, || custom.as_deref());
    let input = endpoint.input_of(data)?;
    let credentials = Credentials::Authenticated(caller);
    let mut pass = gateway.enter(entry(endpoint.target(&input)), credentials).await?;
    pass.set_key(key);
    let reply = pass.serve(endpoint, &input).await?;
    let json = reply.into_json();
    let json = json.ok_or_else(|| HTTP_ONLY.because("Bytes are sent over HTTP only."))?;
    Ok(RawValue::from_string(json).expect("a route has serialized it"))
}

/// The key of the request, if it has one and could change something. The same request over HTTP is
/// another one: clients do not repeat a request by other means.
pub(super) fn key(
    endpoint: &Endpoint,
    caller: &Caller,
    data: &mut Map<String, Value>,
) -> Result<Option<IdempotencyKey>, Problem> {
    let Some(text) = data.remove(KEY_FIELD) else { return Ok(None) };
    let text = text.as_str().ok_or_else(|| {
        IDEMPOTENCY_KEY_INVALID.because(format!("The field {KEY_FIELD} has to be a text."))
    })?;
    let text = checked_key(text)?;
    if endpoint.route.method == entity::Method::Get {
        return Ok(None);
    }
    let input = serde_json::to_vec(data).expect("it was JSON");
    let uri = Uri::try_from(format!("/{}", endpoint.route.name)).expect("names are plain ASCII");
    let fingerprint = fingerprint(&Method::CONNECT, &uri, &input);
    Ok(Some(IdempotencyKey::new(caller, text, fingerprint)))
}
