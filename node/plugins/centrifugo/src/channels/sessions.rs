//! Sessions of actors on this node: their lease, the commands of their clients, and the pushes that their events become.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use entity::operation::UNREADABLE;
use entity::registry::EncodedOutcome;
use entity::session::lease::{ENDED_MAX, LEASE_TTL, RenewSessions};
use entity::session::{SESSION_CLOSED, SessionCommand, SessionEvent, SessionRefusal};
use entity::{Caller, Data, EntityAddress, Id, Offset, Problem, ProblemClass};
use gateway::driver::OperationDriver;
use gateway::problem::ProblemEffect;
use serde_json::value::RawValue;
use tasks::Shared;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::outbox::ChannelPush;
use super::publication::ClientPublication;
use super::topic::{PositionedItem, TopicPushes, background_scope};

/// Clients repeat a subscription that gets 503.
const NOT_DEPLOYED: ProblemClass = ProblemClass { status: 503, code: "sessions_not_deployed" };

/// Timeout of a command: shorter than clients wait for a reply.
const COMMAND_MAX: Duration = Duration::from_secs(4);

/// Pause before a failed renewal is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Holds the sessions of this node under one lease, for as long as it has any.
#[derive(Debug)]
pub(crate) struct SessionKeeper {
    driver: OperationDriver,
    lease: Shared<Option<NodeLease>>,
    has_ended: Notify,
}

struct NodeLease {
    id: Id,
    open: usize,
    /// Sessions whose end is not reported yet.
    ended: Vec<Id>,
}

/// A session lasts until this is dropped.
#[derive(Debug)]
pub(crate) struct SessionGuard {
    keeper: Arc<SessionKeeper>,
    pub(crate) id: Id,
    actor: EntityAddress,
    caller: Caller,
    lease: Id,
    /// Whether the actor has refused the session, so that it need not learn of its end.
    is_refused: bool,
    is_broken: AtomicBool,
}

/// The beginning or the end of a session, in the order of its messages.
#[derive(Debug)]
pub(crate) struct SessionBoundary {
    pub(crate) channel: Arc<str>,
    /// [`SessionEvent::Opened`] or [`SessionEvent::Closed`].
    pub(crate) event: SessionEvent,
}

impl SessionKeeper {
    pub(crate) fn new(driver: OperationDriver) -> Arc<Self> {
        Arc::new(Self { driver, lease: Shared::default(), has_ended: Notify::new() })
    }

    /// A session that is yet to be [opened](SessionGuard::open).
    pub(crate) fn guard(self: &Arc<Self>, actor: EntityAddress, caller: Caller) -> SessionGuard {
        let [id, fresh] = [(); 2].map(|()| self.driver.ports.id());
        let lease = self.lease.with(|lease| {
            let lease = lease.get_or_insert(NodeLease { id: fresh, open: 0, ended: Vec::new() });
            lease.open += 1;
            lease.id
        });
        if lease == fresh {
            let keeper = Arc::clone(self);
            let renew = move || Arc::clone(&keeper).renew(lease);
            self.driver.client.supervisor().keep("session-lease", renew);
        }
        let (is_refused, is_broken) = Default::default();
        SessionGuard { keeper: Arc::clone(self), id, actor, caller, lease, is_refused, is_broken }
    }

    /// Renews the lease and reports the sessions that end. If it expires all the same, their actors close them.
    async fn renew(self: Arc<Self>, lease: Id) {
        loop {
            timeout(LEASE_TTL / 3, self.has_ended.notified()).await.ok();
            let ended = self.lease.with(|lease| {
                lease.take_if(|it| it.open == 0 && it.ended.is_empty());
                lease.as_ref().map(|it| it.ended.iter().copied().take(ENDED_MAX).collect())
            });
            let Some(ended) = ended else { return };
            let (renewal, scope) =
                (RenewSessions { ended }, background_scope(Caller::Operator, COMMAND_MAX));
            let renewed = self.driver.run(&scope, async |cx| cx.call(&lease, &renewal).await).await;
            if let Err(problem) = &renewed {
                tracing::debug!(problem.detail, "renewing the lease of sessions failed");
                sleep(RETRY_PAUSE).await;
            }
            let reported = if renewed.is_ok() { renewal.ended.len() } else { 0 };
            let has_more = self.lease.with(|lease| {
                let ended = &mut lease.as_mut().expect("only this task ends it").ended;
                ended.drain(..reported);
                !ended.is_empty()
            });
            if has_more || renewed.is_err() {
                self.has_ended.notify_one();
            }
        }
    }
}

impl SessionGuard {
    /// Asks the actor to admit the session.
    pub(crate) async fn open(&mut self) -> Result<(), Problem> {
        // The cluster's catalog has the sessions of a kind once all nodes can handle their commands.
        let metadata = self.keeper.driver.client.router().metadata();
        let opened = if metadata.catalog.as_ref().is_none_or(|it| it.has_sessions(self.actor.kind))
        {
            self.send(&SessionCommand::Open { session: self.id, lease: Some(self.lease) }).await?
        } else {
            Err(NOT_DEPLOYED
                .because("Not all nodes run the program that has this channel. Try again later."))
        };
        self.is_refused = opened.is_err();
        opened
    }

    /// Passes a message of the client to the actor. After an unknown outcome it passes no other, which that one might
    /// overtake.
    pub(crate) async fn receive(&self, json: String) -> Result<(), Problem> {
        if self.is_broken() {
            return Err(
                SESSION_CLOSED.because("An earlier message has timed out. Subscribe again.")
            );
        }
        let sent = self.send(&SessionCommand::Receive { session: self.id, json }).await;
        sent.map_err(|problem| {
            self.is_broken.store(true, Ordering::Relaxed);
            problem.class.because("The actor may have got the message or not. Subscribe again.")
        })?
    }

    /// Whether the outcome of a message is unknown.
    pub(crate) fn is_broken(&self) -> bool {
        self.is_broken.load(Ordering::Relaxed)
    }

    /// The inner problem says that the command has had no effect.
    async fn send(&self, command: &SessionCommand) -> Result<Result<(), Problem>, Problem> {
        let scope = background_scope(self.caller.clone(), COMMAND_MAX);
        let sending = self.keeper.driver.run(&scope, async |cx| {
            cx.require::<RenewSessions>()?;
            cx.call_encoded(command.request(self.actor.clone())).await
        });
        match sending.await {
            Ok(EncodedOutcome::Reply(_)) => Ok(Ok(())),
            Ok(EncodedOutcome::Refusal(bytes)) => SessionRefusal::decode(&bytes)
                .map(|it| Err(it.into()))
                .map_err(|_layout| UNREADABLE.because("The actor's refusal cannot be decoded.")),
            Err(problem) if ProblemEffect::of(problem.class) == ProblemEffect::None => {
                Ok(Err(problem))
            }
            Err(problem) => Err(problem),
        }
    }
}

impl Drop for SessionGuard {
    fn drop(&mut self) {
        self.keeper.lease.with(|lease| {
            let lease = lease.as_mut().expect("it lasts while a session is open");
            lease.open -= 1;
            lease.ended.extend((!self.is_refused).then_some(self.id));
        });
        if !self.is_refused {
            self.keeper.has_ended.notify_one();
        }
    }
}

/// The pushes for all sessions of a channel, and for each of the `local` ones that gets others. None if an event is
/// unreadable.
pub(super) fn pushes(
    channel: &Arc<str>,
    events: &[PositionedItem],
    local: &[Id],
) -> Option<TopicPushes> {
    let (mut common, mut own) = (Vec::new(), BTreeMap::<Id, Vec<ChannelPush>>::new());
    for (_, event) in events {
        let event = SessionEvent::decode(event).ok()?;
        let to = match event {
            SessionEvent::Opened { session } => Some(session),
            SessionEvent::Message { to, .. } | SessionEvent::Closed { session: to, .. } => to,
        };
        if to.is_some_and(|it| local.binary_search(&it).is_err()) {
            continue;
        }
        let push = if let SessionEvent::Message { json, .. } = event {
            // Offsets would tell a client how much the others get.
            let message = ClientPublication::new(Offset::NONE, RawValue::from_string(json).ok()?);
            ChannelPush::Item(message.line(channel).into())
        } else {
            ChannelPush::Boundary(Arc::new(SessionBoundary { channel: Arc::clone(channel), event }))
        };
        match to {
            Some(session) => own.entry(session).or_insert_with(|| common.clone()).push(push),
            None => own.values_mut().chain([&mut common]).for_each(|it| it.push(push.clone())),
        }
    }
    Some((common, own))
}
