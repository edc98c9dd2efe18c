//! Commands of a client about channels: subscribe, publish, history and presence.

use std::sync::Arc;

use base::realtime::api::ChannelPublication;
use entity::route::Access;
use futures::FutureExt;
use futures::future::BoxFuture;
use gateway::admission::{Credentials, Entry, Pass, Target};
use gateway::limiter::Scope;
use gateway::middleware::Arrival;
use tokio::sync::oneshot;

use super::command::{ChannelCommand, Subscribe};
use super::grant::{SubscriptionGrant, verify};
use super::identity::ends_at;
use super::reply::{Reply, Subscribed, refused};
use super::session::{CompletedRequest, RealtimeSession, SessionSubscribeResult};
use super::subscription::{BufferedPushes, Subscription, begin};
use super::upgrade::{PATH, RPCS_MAX, SUBSCRIPTIONS_MAX};
use crate::channels::codes::{
    ALREADY_SUBSCRIBED, Code, LIMIT_EXCEEDED, NOT_AVAILABLE, PERMISSION_DENIED, TOO_MANY_REQUESTS,
    UNKNOWN_CHANNEL,
};
use crate::channels::{CHANNEL_BYTES_MAX, ChannelHistoryQuery};
use crate::namespaces::{ChannelAction, NamespacedChannel, json_line};
use crate::part::RealtimeState;

/// What rate limits take a command about a channel for.
const TARGET: Target<'_> = Target { method: "GET", path: PATH, handle: None };

/// A command that is answered later.
#[derive(Clone, Copy, Debug)]
pub(super) struct DeferredCommand {
    /// Names the reply.
    pub(super) id: u64,
    /// Of the command.
    pub(super) bytes: usize,
}

impl RealtimeSession {
    /// Begins to follow a channel.
    pub(super) fn subscribe(
        &mut self,
        ticket: DeferredCommand,
        asked: Subscribe,
    ) -> Result<(), Code> {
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
        let (Subscribe { channel, since, .. }, number) = (asked, self.joins);
        self.subscriptions.insert(
            channel.clone(),
            Subscription::Joining { number, held: BufferedPushes::default() },
        );
        let joined = SessionSubscribeResult { channel: channel.clone(), number, begun: None };
        let outbox = Arc::clone(&self.outbox);
        self.work(ticket, Some(joined), move |realtime, pass| async move {
            let (result, subscription) = if let Some(grant) = grant {
                Box::pin(grant.begin(&realtime, &outbox, since)).await?
            } else {
                let found = realtime.hub.find(&channel, &pass).await?;
                let (place, live) =
                    begin(&realtime.hub, &channel, &found, &outbox, since).await?.live(None);
                (
                    Subscribed { is_recoverable: place.is_some(), place, ..Subscribed::default() },
                    live,
                )
            };
            Ok((Reply::Subscribed { id: ticket.id, result: Box::new(result) }, Some(subscription)))
        });
        Ok(())
    }

    /// The client has another token for a subscription.
    pub(super) fn refresh_subscription(
        &mut self,
        id: u64,
        channel: &str,
        token: &str,
    ) -> Result<Reply, Code> {
        let identity = self.identity.as_ref().ok_or(NOT_AVAILABLE)?;
        let Some(Subscription::Live { extras: Some(extras), .. }) =
            self.subscriptions.get_mut(channel)
        else {
            return Err(PERMISSION_DENIED);
        };
        let ttl_seconds = verify(&self.realtime.broker, identity, channel, token)?.ttl_seconds;
        extras.ends_at = ends_at(&self.realtime, ttl_seconds);
        self.plan_expiry();
        Ok(Reply::SubscriptionRefreshed { id, ttl_seconds })
    }

    /// Begins to serve another command about a channel.
    pub(super) fn ask(
        &mut self,
        ticket: DeferredCommand,
        name: String,
        what: ChannelCommand,
    ) -> Result<(), Code> {
        self.check_room()?;
        match what {
            ChannelCommand::History(wanted) => self.history(ticket, name, wanted),
            ChannelCommand::Publish(data) => self.publish(ticket, &name, &data),
            ChannelCommand::Presence | ChannelCommand::PresenceStats => {
                let channel =
                    self.permitted(&name, ChannelAction::Presence)?.ok_or(NOT_AVAILABLE)?;
                let (id, arrival) = (ticket.id, Arrival::untraced(&self.realtime.gateway));
                self.work(ticket, None, move |realtime, _| async move {
                    let reply = if what == ChannelCommand::Presence {
                        Reply::Presence {
                            id,
                            clients: realtime.broker.presence(&channel, arrival).await?,
                        }
                    } else {
                        Reply::PresenceStats {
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
    ) -> Result<(), Code> {
        let in_namespace = self.permitted(&name, ChannelAction::History)?;
        self.work(ticket, None, move |realtime, pass| async move {
            let found = match in_namespace {
                Some(channel) => channel.history()?,
                None => realtime.hub.find(&name, &pass).await?,
            };
            Ok((
                Reply::Past { id: ticket.id, page: wanted.read(&realtime.hub, &found).await? },
                None,
            ))
        });
        Ok(())
    }

    fn publish(&mut self, ticket: DeferredCommand, name: &str, data: &[u8]) -> Result<(), Code> {
        let channel = self.permitted(name, ChannelAction::Publish)?.ok_or(NOT_AVAILABLE)?;
        let identity = self.identity.as_mut().ok_or(NOT_AVAILABLE)?;
        let chan_info = self.subscriptions.get(name).and_then(|it| it.extras()?.chan_info.clone());
        let publisher = Some(identity.client_info(chan_info));
        let publication =
            ChannelPublication { data: json_line(data)?, tags: Vec::new(), publisher };

        let (turn, next) = oneshot::channel::<()>();
        let before = identity.publishing.replace(next);
        let answering = self.answer(ticket, None, move |realtime, _| async move {
            realtime
                .broker
                .publish(&channel, publication, None, Arrival::untraced(&realtime.gateway))
                .await?;
            Ok((Reply::Published { id: ticket.id }, None))
        });
        // The publications of a connection keep their order, also if one between them is refused.
        let in_turn = async move {
            if let Some(before) = before {
                before.await.unwrap_or_default();
            }
            let _turn = turn;
            answering.await
        };
        self.running.push(in_turn.boxed());
        Ok(())
    }

    /// The channel of a name, if the client may do this with it; none if it is in no namespace.
    fn permitted(
        &self,
        name: &str,
        action: ChannelAction,
    ) -> Result<Option<NamespacedChannel>, Code> {
        let Some((identity, channel)) = self.identity.as_ref().zip(self.realtime.broker.find(name))
        else {
            return Ok(None);
        };
        let (role, user) = (identity.role, identity.registration.user());
        let is_allowed = match self.subscriptions.get(name) {
            // It was granted before it began to join.
            Some(_) => channel.namespace.allows_subscriber(action, role, user),
            None => channel.namespace.allows(action, role, user, name),
        };
        if is_allowed { Ok(Some(channel)) } else { Err(PERMISSION_DENIED) }
    }

    fn check_room(&self) -> Result<(), Code> {
        if self.running.len() < RPCS_MAX { Ok(()) } else { Err(TOO_MANY_REQUESTS) }
    }

    fn work<W, F>(
        &mut self,
        ticket: DeferredCommand,
        joined: Option<SessionSubscribeResult>,
        work: W,
    ) where
        W: FnOnce(Arc<RealtimeState>, Arc<Pass>) -> F + Send + 'static,
        F: Future<Output = Result<(Reply, Option<Subscription>), Code>> + Send + 'static,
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
        F: Future<Output = Result<(Reply, Option<Subscription>), Code>> + Send + 'static,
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
            let (arrival, visitor) = (Arrival::untraced(&realtime.gateway), &visitor);
            let entry = Entry {
                arrival,
                visitor,
                target: TARGET,
                access: Access::Anyone,
                scope: Scope::All,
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
