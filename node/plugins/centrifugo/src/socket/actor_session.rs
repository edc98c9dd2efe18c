//! A connection's subscription to an actor that has [sessions](entity::session).

use std::future::pending;
use std::sync::Arc;

use base::realtime::api::PUBLICATION_BYTES_MAX;
use entity::session::SessionEvent;
use entity::{Caller, EntityAddress};
use tokio::sync::oneshot;

use super::reply::{ClientReply, SubscribeReply, replied};
use super::session::RealtimeSession;
use super::subscription::{ClientSubscription, DeferredCommand, PushAction};
use crate::channels::hub::{
    INSUFFICIENT_STATE, PUBLICATION_TOO_LARGE, ProtocolErrorCode, UNSUBSCRIBED,
};
use crate::channels::{ChannelPush, ResolvedChannel, SendQueue, SessionGuard, TopicMembership};
use crate::namespaces::json_line;
use crate::plugin::RealtimeState;

/// A session that its actor has admitted.
#[derive(Debug)]
pub(super) struct ActorSession {
    /// Shared with the messages under way, so that the session ends after them.
    guard: Arc<SessionGuard>,
    _membership: TopicMembership,
    /// Whether the push that opens it has come. Earlier ones were sent before the actor knew of it.
    is_open: bool,
    /// Closed when its latest message is handled.
    sending: Option<oneshot::Receiver<()>>,
}

impl ActorSession {
    /// Follows the actor's channel, and asks the actor to admit the client. `id` is that of the client's command, and
    /// `left` closes when the client unsubscribes.
    pub(super) async fn begin(
        realtime: &RealtimeState,
        (id, caller, left): (u64, &Caller, oneshot::Receiver<()>),
        (name, found, actor): (&str, ResolvedChannel, EntityAddress),
        outbox: &Arc<SendQueue>,
    ) -> Result<(ClientReply, Option<ClientSubscription>), ProtocolErrorCode> {
        let mut guard = realtime.sessions.guard(actor, caller.clone());
        let followed = realtime.hub.follow(name, &found.for_session(guard.id), outbox).await?;
        // A client that subscribes again must not get the pushes of this membership too.
        let mut membership = Some(followed.membership);
        let leaving = async {
            left.await.unwrap_or_default();
            membership = None;
            pending().await
        };
        let opened = tokio::select! {
            biased;
            never = leaving => never,
            opened = guard.open() => opened,
        };
        if let Err(problem) = opened {
            return Ok((replied(id, Err(problem)), None));
        }
        let guard = Arc::new(guard);
        let session = |it| Self { guard, _membership: it, is_open: false, sending: None };
        let reply = ClientReply::Subscribed { id, result: Box::<SubscribeReply>::default() };
        Ok((reply, membership.map(|it| ClientSubscription::Session(Box::new(session(it))))))
    }

    pub(super) fn pushed(&mut self, push: &ChannelPush) -> PushAction {
        let end = |why| PushAction::End { channel: Arc::clone(push.channel()), why };
        match push {
            ChannelPush::Item(line) if self.is_open => PushAction::Line(Arc::clone(line)),
            ChannelPush::Lost { .. } => end(INSUFFICIENT_STATE),
            ChannelPush::Unsubscribed { .. } => end(UNSUBSCRIBED),
            ChannelPush::Boundary(boundary) => match boundary.event {
                SessionEvent::Opened { session } => {
                    self.is_open |= session == self.guard.id;
                    PushAction::Nothing
                }
                SessionEvent::Closed { session, is_final }
                    if self.is_open && session.is_none_or(|it| it == self.guard.id) =>
                {
                    end(if is_final { UNSUBSCRIBED } else { INSUFFICIENT_STATE })
                }
                SessionEvent::Closed { .. } | SessionEvent::Message { .. } => PushAction::Nothing,
            },
            ChannelPush::Item(_)
            | ChannelPush::State(_)
            | ChannelPush::Presence(_)
            | ChannelPush::Denied { .. } => PushAction::Nothing,
        }
    }
}

const MESSAGE_TOO_LARGE: ProtocolErrorCode =
    (PUBLICATION_TOO_LARGE.0, "limit exceeded: a message has at most 60,000 bytes");

impl RealtimeSession {
    /// Handles `publish` on the channel of an actor. None if the client has no session there.
    pub(super) fn send_to_actor(
        &mut self,
        ticket: DeferredCommand,
        channel: &str,
        data: &[u8],
    ) -> Option<Result<(), ProtocolErrorCode>> {
        let ClientSubscription::Session(session) = self.subscriptions.get_mut(channel)? else {
            return None;
        };
        let json = match json_line(data) {
            Ok(json) if json.len() > PUBLICATION_BYTES_MAX => {
                return Some(Err(MESSAGE_TOO_LARGE));
            }
            Ok(json) => json,
            Err(why) => return Some(Err(why)),
        };
        let (guard, (turn, next)) = (Arc::clone(&session.guard), oneshot::channel());
        let before = session.sending.replace(next);
        let (outbox, channel) = (Arc::clone(&self.outbox), Arc::from(channel));
        self.work_in_turn(ticket, (before, turn), move |_, _| async move {
            let was_broken = guard.is_broken();
            let (id, received) = (ticket.id, guard.receive(json).await);
            if guard.is_broken() && !was_broken {
                outbox.push(ChannelPush::Lost { channel });
            }
            let published = |()| ClientReply::Published { id };
            Ok((received.map_or_else(|problem| replied(id, Err(problem)), published), None))
        });
        Some(Ok(()))
    }
}
